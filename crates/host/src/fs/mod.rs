//! Files and directories, with the names that the standard library uses.
//!
//! A simulated machine has no permissions, no links and no working directory.

#![expect(clippy::missing_errors_doc, reason = "each function fails with the error of the system")]

mod file;
mod paths;
#[cfg(target_os = "linux")]
mod volume;

pub use file::{File, Metadata, OpenOptions};
pub use paths::{
    DirEntry, absolute, create_dir, create_dir_all, create_dir_with_mode, is_dir, is_same,
    metadata, read, read_dir, read_to_string, remove_dir_all, remove_file, rename, set_mode,
    try_exists, write,
};
#[cfg(target_os = "linux")]
pub use volume::{disk, file_system, sync_dir, sync_file_system};

pub use crate::machine::{FileSystem, Lock};
