//! The cluster as a file: reads and writes it, and finds the edits that make a cluster equal to it.
//!
//! ```text
//!  apply, diff:  files ── read ── Declaration ──┬── diff ── edits
//!                       admin API ── Definition ┘
//!  export:       admin API or kafka ── Definition ── write ── YAML
//! ```
//!
//! `read.rs` knows the sections of a file, and `tree.rs` the shapes of YAML. `stored.rs` brings
//! values into the form in which the cluster stores them, so that equal values compare as equal.

pub mod diff;
pub mod read;
pub mod stored;
mod tree;
pub mod write;

/// Configs, settings or limits, by their names.
pub type Configs = std::collections::BTreeMap<String, String>;
