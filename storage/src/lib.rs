//! The storage engine of Walrus, and a log that other programs embed.
//!
#![doc = include_str!("../README.md")]
//!
//! ## Modules
//!
//! [`embedded`] is the log above, the part for other programs. Below it, from the bottom up:
//! [`disk`] is the only access to the file system, [`wal`] makes entries durable, [`store`] keeps
//! the records of many partitions behind one write-ahead log, and [`segment`] is one file of them.
//! None of them knows leaders, replicas or the network.

pub mod disk;
pub mod embedded;
pub mod selftest;
pub mod store;
pub mod wal;

#[doc(inline)]
pub use embedded::{Entry, FsyncSchedule, ReadConsistency, Walrus, WalrusBuilder, WalrusError};
#[doc(inline)]
pub use store::segment;

/// The released name of [`embedded`].
#[doc(hidden)]
pub use embedded as walrus;

use walrus_types::planted;

/// Compiles the code of the manual's page as tests.
#[cfg(doctest)]
#[doc = include_str!("../../docs/embedded.md")]
struct Manual;
