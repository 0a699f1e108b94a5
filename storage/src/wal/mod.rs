//! The write-ahead log (WAL): a ring of files in which every entry becomes durable first.
//!
//! ```text
//!  append ──> shared.rs ──> driver.rs ──> disk: one write and flush for a whole group
//!             the queue     packs, reports      │
//!                  core.rs decides which, <─────┘
//!                  where, and what is durable
//! ```
//!
//! An entry is a kind, a short head and a body. The WAL does not interpret them.
//!
//! `core.rs` has the rules, `format.rs` the byte format, and `recover.rs` the recovery after a
//! restart. `overlap.rs` adapts to slow flushes. `erase.rs` overwrites released groups on request.

mod caller;
mod completion;
mod config;
mod core;
mod driver;
mod erase;
mod fill;
pub(crate) mod find;
pub(crate) mod format;
mod handle;
mod open;
mod overlap;
pub(crate) mod reader;
mod recover;
pub(crate) mod ring;
pub(crate) mod salvage;
mod shared;
mod stale;
mod stats;
mod types;

pub use self::caller::{Caller, WriteTurn};
pub(crate) use completion::Completion;
pub use config::WalConfig;
pub use erase::Erasure;
pub use find::exists;
pub use handle::{Wal, WalDriver, WalStep};
pub use stats::{LATENCY_BUCKETS, Latency, WalStats};
pub use types::{
    AppendRefused, Cut, Damage, Done, Entry, EntryHead, HEAD_BYTES_MAX, KIND_FIRST, Lsn, Replayed,
    ReplayedBody, WalFailed, WalFault, WalOpenError, WalOpened,
};
