//! What a store's user can do with the kept files that are left.

use std::io;

use super::{
    left::LeftFile,
    names::{self, if_found},
};
use crate::{disk::OpenMode, store::Store};

impl Store {
    /// The kept files of version 0.4.0 that this start could not account for. Does not access the disk.
    #[must_use]
    pub fn left_files(&self) -> Vec<LeftFile> {
        self.shared().left_files.lock().clone()
    }

    /// Takes those from [`Store::left_files`] that an operator has deleted. Blocks on the disk.
    pub fn forget_missing_left_files(&self) {
        let shared = self.shared();
        for file in self.left_files() {
            // A file that cannot be opened for another reason is still there.
            if let Ok(None) = if_found(shared.disk.open(&file.path, OpenMode::Read)) {
                shared.left_files.lock().retain(|other| other.path != file.path);
            }
        }
    }

    /// Deletes one of [`Store::left_files`]. Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn delete_left_file(&self, file: &LeftFile) -> io::Result<()> {
        let shared = self.shared();
        if_found(shared.disk.remove_file(&file.path))?;
        shared.disk.sync_dir(&names::directory(&shared.dir))?;
        shared.left_files.lock().retain(|other| other.path != file.path);
        Ok(())
    }
}
