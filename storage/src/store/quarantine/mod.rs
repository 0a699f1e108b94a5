//! The quarantine: records that nobody has deleted, and that have no place in the log.
//!
//! ```text
//!  <dir>/quarantine/<id>.<topic uuid>.<partition>.<base>.<epoch>.<revision>.<first>.batches
//!  <dir>/quarantine/<id>.<earlier name>.file       any other file
//!  <dir>/quarantine/<id>.about                     the description of either
//! ```
//!
//! The name of an entry has all that is needed to read it, so it outlasts the loss of its
//! description. The directory's name is not a topic's, so versions that do not know it leave it
//! alone. The store never deletes an entry by itself, not even on a full disk.
//!
//! `entry.rs` has the names and the description, `directory.rs` the order of writes and flushes,
//! `put.rs` the ways into the quarantine, and `read.rs` reads the batches of an entry.

mod directory;
mod entry;
mod put;
mod read;

use std::{io, sync::Arc};

pub(crate) use self::directory::{FOLDER, Quarantine};
pub use self::{
    entry::{QuarantineContent, QuarantineId, QuarantineNote, QuarantineReason, Quarantined},
    put::QuarantineError,
    read::{QuarantineCursor, QuarantinePage},
};
use super::Store;

impl Store {
    /// The entries of the quarantine, by id. Only the first call reads the disk.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn quarantined(&self) -> io::Result<Vec<Arc<Quarantined>>> {
        self.shared().quarantine.list()
    }

    /// Deletes these entries for good, and returns those that existed. Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk; some entries may be deleted then.
    pub fn discard_quarantined(&self, ids: &[QuarantineId]) -> io::Result<Vec<Arc<Quarantined>>> {
        self.shared().quarantine.discard(ids)
    }
}
