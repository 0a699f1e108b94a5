//! The work that a broker does by itself, beside the requests of clients and other brokers.
//!
//! ```text
//!  controller   heartbeats, fences, seals, balance, retention   walrus-controller decides
//!  compaction   replaces sealed segments by smaller ones        walrus-compaction decides
//!  backup       writes to the bucket                            walrus-backup decides
//!  scrub        checks sealed segments
//! ```
//!
//! Start reading at [`start`]. Nothing here runs for each record or request, and `cargo build
//! --release` does not optimise this crate: loops over records belong in the crates below.

pub mod backup;
pub mod compaction;
pub mod controller;
pub mod gc;
pub mod scrub;
mod start;

pub use start::start;
