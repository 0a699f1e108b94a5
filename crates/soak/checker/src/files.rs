//! Finds the files of a history.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// The files of a history, in the order of their names: `named` itself if it is a file, otherwise
/// the `.jsonl` files in it, or in its directory `history` if it is the report directory of a run.
///
/// # Errors
/// The file or the directory cannot be read.
pub fn find(named: &Path) -> io::Result<Vec<PathBuf>> {
    if !fs::metadata(named)?.is_dir() {
        return Ok(vec![named.to_owned()]);
    }
    let of_clients = named.join("history");
    let folder = if of_clients.is_dir() { &of_clients } else { named };
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "jsonl") {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}
