//! One segment: a log file of record batches, its newest batches in memory, and its index.
//!
//! An append adds a batch to the WAL's queue and to the hot tail, the batches in memory. When the
//! WAL has flushed it, the background writer writes it to the segment's file, and the hot tail may
//! drop it. `handle.rs` is the segment's handle; `state.rs` shows the positions that a byte passes.
//!
//! ```text
//!  append.rs  cut.rs  read.rs  lookup.rs     operations for users
//!  check.rs  restore.rs  reach.rs            damage; a deleted file; the record of ends
//!  foreign.rs                                batches of other segments in a file
//!  load.rs  piece.rs  flush.rs  hold.rs      state on disk; the writers' side; current users
//!  state.rs   index.rs  scan.rs              positions; the sparse index; checks of a batch
//!  tail_memory.rs                            the memory of small batches
//!  path.rs    index_file.rs  state_file.rs   names and byte formats
//! ```
//!
//! The store's files beside this directory have the threads and decide when something is written.

mod append;
mod check;
mod cut;
mod error;
mod flush;
mod foreign;
mod handle;
mod hold;
pub(crate) mod index;
pub(crate) mod index_file;
mod load;
mod lookup;
pub(crate) mod path;
mod piece;
mod reach;
mod read;
mod restore;
pub(crate) mod scan;
pub(crate) mod sizes;
pub(crate) mod state;
pub(crate) mod state_file;
mod tail_memory;

pub use append::{Admission, Stored};
pub use check::{Boundary, Check, Checked, DamagedPart, SideFile};
pub use error::{AppendError, CutError, ReadError, StoreFailed};
pub(crate) use flush::{IndexWhen, Swept};
pub use handle::{Extent, Segment, StateError};
pub use hold::{HOLDERS_MAX, Held, HeldFor, Holder, Purpose};
pub(crate) use piece::Piece;
pub use read::{CHUNK_BYTES_MAX, Chunk};
