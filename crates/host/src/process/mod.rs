//! This process: its surroundings, its use of resources and its signals.
//!
//! A simulated process gets fixed values or none. A real value could reach a message between nodes,
//! and then a seed would not repeat its run.

mod facts;
mod pressure;
mod signals;
mod surroundings;

pub use facts::{ProcessFacts, open_files_limit, raise_open_files};
pub use pressure::{CpuPeriods, CpuQuota, anonymous_bytes, cpu_quota, cpu_time};
pub use signals::{Hangup, Signal, hangup};
#[cfg(target_os = "linux")]
pub use surroundings::set_niceness;
pub use surroundings::{
    add_niceness, boot_id, control_groups, cores, exit, host_name, id, is_terminal,
    physical_memory, stderr, stdout, var, var_os, vars_os,
};
