//! Runs a playbook: starts or finds the cluster, creates the topics, starts the clients, injects
//! and undoes the faults of the timeline, reads all records back and makes the verdict.
//!
//! ```text
//! run.rs           a run from its preparation to its verdict
//! rounds.rs        a run for each round of a playbook
//! shared.rs        what the parts of a run share
//! setup.rs         starts or finds the cluster, creates the topics
//! course.rs        clients, faults at their times, reading back
//! progress.rs      whether all clients go on
//! cluster.rs       nodes, leaders and health
//! act/             the actions: each fault, its effect, its end
//! net/             network faults between local nodes
//! local/           local nodes
//! node_process.rs  ends, pauses and starts the process of a node
//! needs.rs         which faults a cluster supports
//! load.rs          the clients
//! plans.rs         writes the cuts that plans have named to the history
//! log.rs           the run log, run.jsonl
//! undo.rs          the undo file
//! cleanup.rs       undoes what a killed runner left
//! ```

pub mod act;
pub mod admin;
pub mod cleanup;
pub mod cluster;
pub mod counts;
pub mod course;
mod disks;
pub mod error;
pub mod judge;
pub mod load;
pub mod local;
pub mod log;
pub mod login;
mod mirror;
pub mod needs;
pub mod net;
pub mod node_process;
mod plans;
pub mod programs;
pub mod progress;
pub mod report;
mod rounds;
pub mod run;
mod schemas;
pub mod setup;
pub mod shared;
pub mod state;
pub mod undo;
pub mod view;

pub use self::{
    error::{Error, Kind},
    run::{Done, Options, run},
    state::State,
    view::View,
};
