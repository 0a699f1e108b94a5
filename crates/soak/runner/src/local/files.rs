//! Finds and damages the files of local nodes and of their bucket.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use walrus_scenes::Harm;

/// The files in a directory and in all of its subfolders.
pub(crate) fn below(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        let entries = match fs::read_dir(folder) {
            // A node may remove a directory at any time.
            Err(why) if why.kind() == io::ErrorKind::NotFound => continue,
            entries => entries?,
        };
        for entry in entries {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                folders.push(entry.path());
            } else {
                files.push(entry.path());
            }
        }
    }
    Ok(files)
}

/// Deletes or damages a file.
pub(crate) fn inflict(path: &Path, harm: Harm) -> io::Result<()> {
    match harm {
        Harm::Lost => fs::remove_file(path),
        Harm::FlippedBit => flip_bit(path),
    }
}

/// Flips a bit in the middle of a file.
pub(crate) fn flip_bit(path: &Path) -> io::Result<()> {
    let file = File::options().read(true).write(true).open(path)?;
    let middle = file.metadata()?.len() / 2;
    let mut byte = [0];
    file.read_exact_at(&mut byte, middle)?;
    file.write_all_at(&[byte[0] ^ 1], middle)
}
