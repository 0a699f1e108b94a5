//! The harness of the tests that run real processes.
//!
//! [`Node`] is one `walrusd` with free ports and a directory of its own. It is killed when it is
//! dropped. [`Cluster`] is several nodes that know each other, and [`NodeSettings`] says how they
//! differ from shipped ones. Waits, the admin client and the running of programs are in
//! `walrus_testing`.
//!
//! | module | has |
//! |---|---|
//! | [`raw`], [`batches`], [`offsets`], [`transactions`] | Kafka requests by hand |
//! | [`text`], [`stream`], [`terminal`] | the text protocol, the admin stream, a program in a terminal |
//! | [`load`], [`reading`], [`files`] | records that are all accounted for, and the files that hold them |
//! | [`fault`], [`reach`] | the victim of a fault, and what the fault has caused |
//! | [`lab`], [`clocks`] | a network and a wall clock for each node |
//! | [`released`] | data of released versions |
//!
//! Nothing here connects to anything but loopback and the namespaces that it has made.

pub mod batches;
pub mod clocks;
mod cluster;
pub mod fault;
pub mod files;
pub mod lab;
pub mod left_out;
pub mod load;
mod node;
pub mod offsets;
mod programs;
pub mod raw;
pub mod reach;
pub mod reading;
pub mod released;
mod settings;
pub mod stream;
pub mod terminal;
pub mod text;
pub mod transactions;

pub use cluster::{Cluster, Shown, folder};
pub use node::{Addresses, Node};
pub use programs::{command, program};
pub use settings::NodeSettings;
