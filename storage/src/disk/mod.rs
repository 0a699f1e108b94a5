//! The only access of the engine to the machine: files, directories, and flushes.
//!
//! There are two implementations. `real.rs` uses the file system, and `uring.rs` for the writes of
//! the WAL. `sim.rs` is a seeded simulation that loses power, fails writes and flushes, runs full,
//! is slow and flips bytes. `faulty.rs` makes the real one slow, full or failing for tests of whole
//! nodes. `untouched.rs` keeps all changes in memory, for tools.
//!
//! The traits are defined in `walrus-disk`, and the formats of the files in `wal/` and `segment/`.

mod aligned;
mod descriptors;
mod direct;
mod faulty;
mod flush;
mod real;
mod sim;
mod sim_file;
pub(crate) mod unreadable;
mod untouched;
mod uring;
mod writeback;

pub(crate) use aligned::Aligned;
pub(crate) use direct::WakeFlag;
pub use faulty::{DiskFault, DiskFaults, FaultyDisk};
pub use flush::sync_dir;
pub use real::{Backend, RealDisk};
pub use sim::{SimDisk, SimFaults, SimOpenFile};
pub use unreadable::is_unreadable;
pub use untouched::UntouchedDisk;
#[doc(inline)]
pub use walrus_disk::{
    ALIGN_BYTES, AlignedBuffer, DirEntry, Disk, DiskFile, GroupWriter, GroupWritten, OpenMode,
    Waker,
};

/// Up to this size, a group is written with a plain write, which any thread may do. It holds the
/// five requests that a producer has in flight. Larger groups go through io_uring, so that the next
/// one is packed meanwhile.
pub(crate) const SMALL_GROUP_BYTES: usize = 512 << 10;
