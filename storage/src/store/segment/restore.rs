//! Gives a log its name back when somebody has deleted or moved it while the store has it open.
//!
//! The store could go on reading and writing the deleted file, but would destroy it by closing it. No
//! system call links such a file again, so its bytes are copied.

use std::{io, path::Path, sync::Arc};

use super::{
    Segment,
    path::{self, FileKind},
    sizes::in_file,
};
use crate::{
    disk::{DiskFile, OpenMode, unreadable::read_readable},
    planted,
    store::{QuarantineNote, QuarantineReason},
};

/// The size of one read and write of the copy.
const STEP_BYTES: usize = 1 << 20;

impl Segment {
    /// Restores the log if it has lost its name. The caller holds the file lock, and one of the locks
    /// for which a deletion waits. After a failure the old file stays in use.
    pub(crate) fn restore_if_deleted(&self) -> io::Result<()> {
        let Some(deleted) = self.shared.files.get_open(self.id) else { return Ok(()) };
        let path = path::file(&self.shared.dir, self.id, FileKind::Log);
        if deleted.is_at(&path)? || self.is_pruned() || planted::is("deleted-file-closed") {
            return Ok(());
        }
        // A check follows, because the file may have been harmed in other ways too.
        self.shared.note_damage(self.id);
        let other = match self.shared.disk.open(&path, OpenMode::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            other => Some(other?.len_bytes()?),
        };
        let bytes = deleted.len_bytes()?;
        if other.is_none_or(|other| self.is_better_than(bytes, other)) {
            self.copy_to_name(&*deleted, &path, other.is_some())?;
            tracing::warn!(
                file = %path.display(),
                "the file of a segment was deleted or moved while it was in use, and is written \
                 again; find out what changes files in the data directory"
            );
        }
        self.shared.files.forget(self.id);
        Ok(())
    }

    /// As [`Segment::restore_if_deleted`], for a writer. Returns the old file if that stays in use.
    /// Opening the log by its name would then split the segment between two files.
    pub(crate) fn try_to_restore(&self) -> Option<Arc<dyn DiskFile>> {
        let error = self.restore_if_deleted().err()?;
        tracing::error!(
            segment = %self.id, %error,
            "the file of a segment was deleted or moved while it is in use, and cannot be written \
             again; will retry; make room on the disk, and do not stop the node until then"
        );
        self.shared.files.get_open(self.id)
    }

    /// Whether the deleted file gets its name back from another one, which an operator may have taken
    /// from a backup. It does if it is longer, or has all that an open segment has reached.
    fn is_better_than(&self, bytes: u64, other_bytes: u64) -> bool {
        let reached = self.shared.ends.get(self.id);
        bytes > other_bytes || reached.is_some_and(|reached| bytes >= reached.bytes)
    }

    fn copy_to_name(&self, deleted: &dyn DiskFile, path: &Path, is_taken: bool) -> io::Result<()> {
        let disk = &self.shared.disk;
        let dir = &self.shared.dir;
        // This also fails if the store's directory is gone, as after an unmount. Nothing is created then.
        let free = disk.free_bytes(dir)?.saturating_sub(self.shared.config.reserve_bytes / 2);
        if free < deleted.len_bytes()? {
            return Err(io::ErrorKind::StorageFull.into());
        }
        if is_taken {
            let note = QuarantineNote { reason: QuarantineReason::SecondCopy, is_committed: false };
            self.shared.quarantine.move_file(path, note)?;
        }
        let partition_dir = path::partition_dir(dir, self.id.partition);
        disk.create_dir_all(&partition_dir)?;
        let restored = disk.open(path, OpenMode::Create)?;
        if let Err(error) = copy(deleted, &*restored) {
            // The next attempt would take a part of the file for somebody else's.
            disk.remove_file(path)?;
            return Err(error);
        }
        for above in partition_dir.ancestors().take_while(|above| above.starts_with(dir)) {
            disk.sync_dir(above)?;
        }
        Ok(())
    }
}

fn copy(from: &dyn DiskFile, to: &dyn DiskFile) -> io::Result<()> {
    let mut buffer = vec![0; STEP_BYTES];
    let mut at = 0;
    while let read @ 1.. = read_readable(from, &mut buffer, at)? {
        to.write_at(&buffer[..read], at)?;
        at += in_file(read);
    }
    to.sync()
}
