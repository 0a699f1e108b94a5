//! Playbooks: YAML files with the load, the faults and the expected results of a test run, and the
//! verdict on a run. Without I/O, except for [`parse::load`].
//!
//! [`parse`] reads a file into a [`spec::Playbook`], and [`timeline`] schedules its faults. Runner
//! and simulator carry them out and write a run log ([`run`]). [`judge`] makes the [`verdict`] from
//! it. [`rounds`] makes a series of small playbooks from one.

pub mod counts;
pub mod does;
pub mod explain;
pub mod judge;
pub mod language;
pub mod latencies;
pub mod loss;
mod ms;
pub mod parse;
pub mod requires;
pub mod rounds;
pub mod run;
pub mod schema;
pub mod simulation;
pub mod spec;
pub mod template;
pub mod timeline;
pub mod verdict;
pub mod witnessed;
pub mod words;
