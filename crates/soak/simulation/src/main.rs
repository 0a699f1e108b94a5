//! `walrus-simulation`: clusters of real nodes on the simulated machines of `walrus-machines`.
//!
//! ```text
//!  seed ──> scenario ──> course ──> outcome
//!                          │
//!           cluster, node  │  the shipped node, started on machines
//!           clients        │  produce and consume with Kafka's protocol, and write the history
//!           faults         │  kill, pause, cut and damage
//!           operator       │  drains, removes and cuts through the admin API
//!           scenes         │  cut the logs of topics of their own, before a witness
//!           checks         │  judge, while the run lasts and after it
//! ```
//!
//! Each run has a process of its own: `search` starts them, and shrinks a scenario that fails.
//! Read next: `course.rs`, and `docs/internals/simulation.md`.

mod census;
mod checks;
mod cli;
mod clients;
mod cluster;
mod course;
mod faults;
mod first_failure;
mod history;
mod layers;
mod logs;
mod node;
mod operator;
mod outcome;
mod run;
mod scenario;
mod scenes;
mod search;
mod wal_groups;

use walrus_deps as _;

fn main() -> std::process::ExitCode {
    cli::main()
}
