//! The only access of the engine to the machine: files, directories, and flushes.
//!
//! `walrus-disk` has the traits, and [`RealDisk`], which uses the file system. `sim.rs` is a seeded
//! simulation that loses power, fails writes and flushes, runs full, is slow and flips bytes.
//! `faulty.rs` makes the real one slow, full or failing for tests of whole nodes. `untouched.rs`
//! keeps all changes in memory, for tools.
//!
//! The formats of the files are defined in `wal/` and `segment/`.

mod aligned;
mod faulty;
mod sim;
mod sim_file;
pub(crate) mod unreadable;
mod untouched;

pub(crate) use aligned::Aligned;
pub use faulty::{DiskFault, DiskFaults, FaultyDisk};
pub use sim::{SimDisk, SimFaults, SimOpenFile};
pub use unreadable::is_unreadable;
pub use untouched::UntouchedDisk;
#[doc(inline)]
pub use walrus_disk::{
    ALIGN_BYTES, AlignedBuffer, Backend, DirEntry, Disk, DiskFile, GroupWriter, GroupWritten,
    OpenMode, RealDisk, Waker, sync_dir,
};
pub(crate) use walrus_disk::{SMALL_GROUP_BYTES, WakeFlag};
