//! The command line of `walrusctl history`.

use std::{path::PathBuf, time::Duration};

use clap::{Subcommand, ValueHint};

use crate::pace::duration;

/// `walrusctl history`.
#[derive(Debug, Subcommand)]
pub enum History {
    /// Find anomalies: lost, duplicate and reordered records, offsets that go back, and more
    ///
    /// All files together are one history: give every file of a run, including those of the
    /// consumers that read all records after the run. Exit status 0 if there are no anomalies, 1 if
    /// there are, 2 if the files cannot be checked.
    #[command(after_help = "\
Examples:
  walrusctl history check report/history
  walrusctl history check producers.jsonl consumers.jsonl read-back.jsonl
  walrusctl history check report -o json | jq -r '.anomalies[] | [.kind, .count] | @tsv'
  TMPDIR=/var/tmp walrusctl history check report
      Sort a history that is larger than memory in a directory other than /tmp")]
    Check {
        /// Files, directories with .jsonl files, or the report directory of a playbook run
        #[arg(value_name = "FILE", required = true, value_hint = ValueHint::AnyPath)]
        files: Vec<PathBuf>,
        /// How long two members of a group may read the same partition during a rebalance
        #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = duration)]
        handover: Duration,
    },
}
