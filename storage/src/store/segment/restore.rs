//! Gives a log its name back when somebody has deleted it while the store has it open.
//!
//! The store could go on reading and writing the deleted file, but would destroy it by closing it. No
//! system call links such a file again, so its bytes are copied.

use std::{io, path::Path};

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
    /// Restores the log if it was deleted. The caller holds the file lock, and one of the locks for
    /// which a deletion waits. After a failure the deleted file stays in use.
    pub(crate) fn restore_if_deleted(&self) -> io::Result<()> {
        let Some(deleted) = self.shared.files.get_open(self.id) else { return Ok(()) };
        if !deleted.is_deleted()? || self.is_pruned() || planted::is("deleted-file-closed") {
            return Ok(());
        }
        // A check follows, because the file may have been harmed in other ways too.
        self.shared.note_damage(self.id);
        let path = path::file(&self.shared.dir, self.id, FileKind::Log);
        if self.clear_name(&*deleted, &path)? {
            self.copy_to_name(&*deleted, &path)?;
            tracing::warn!(
                file = %path.display(),
                "the file of a segment was deleted while it was in use, and is written again; find \
                 out what deletes files in the data directory"
            );
        }
        self.shared.files.forget(self.id);
        Ok(())
    }

    /// As [`Segment::restore_if_deleted`], for a caller that can go on without it.
    pub(crate) fn try_to_restore(&self) {
        if let Err(error) = self.restore_if_deleted() {
            tracing::error!(
                segment = %self.id, %error,
                "the file of a segment was deleted while it is in use, and cannot be written again; \
                 will retry; make room on the disk, and do not stop the node until then"
            );
        }
    }

    /// Returns whether the deleted file should get its name back. Another file may have it now, which
    /// an operator has put back from a backup. That one stays, unless the deleted one is all that an
    /// open segment has reached.
    fn clear_name(&self, deleted: &dyn DiskFile, path: &Path) -> io::Result<bool> {
        match self.shared.disk.open(path, OpenMode::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(true),
            other => drop(other?),
        }
        let bytes = deleted.len_bytes()?;
        let reached = self.shared.ends.get(self.id);
        if reached.is_none_or(|reached| bytes < reached.bytes) {
            return Ok(false);
        }
        let note = QuarantineNote { reason: QuarantineReason::SecondCopy, is_committed: false };
        self.shared.quarantine.move_file(path, note)?;
        Ok(true)
    }

    fn copy_to_name(&self, deleted: &dyn DiskFile, path: &Path) -> io::Result<()> {
        let disk = &self.shared.disk;
        let dir = &self.shared.dir;
        if disk.free_bytes(dir)? < deleted.len_bytes()? {
            return Err(io::ErrorKind::StorageFull.into());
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
