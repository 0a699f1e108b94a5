//! Where a program writes its history, and the clock of that.

use std::path::PathBuf;

/// The history file and its clock.
#[derive(Debug, Clone, clap::Args)]
pub struct Records {
    /// Start of the run: CLOCK_MONOTONIC in microseconds [default: now]
    #[arg(long, value_name = "N")]
    pub origin_us: Option<u64>,
    /// History file to append to
    #[arg(long, value_name = "FILE")]
    pub history: PathBuf,
}
