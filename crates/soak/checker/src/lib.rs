//! The history of a run: what its clients saw of the log, as lines in a file, and a checker that
//! finds out whether a log may behave like that. Knows neither brokers nor client libraries.
//!
//! [`entry`] is the format, which `walrus-load`, the simulator and `walrusctl history check` share.
//! [`check`] reads it, and [`verdict`] is the result.

pub mod check;
pub mod entry;
pub mod files;
mod kind;
pub mod verdict;
