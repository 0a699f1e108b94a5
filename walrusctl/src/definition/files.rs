//! Finds and decodes the files of `-f`.

use std::{
    fmt::Display,
    fs::{self, DirEntry, File},
    io::{self, Read},
    path::{Path, PathBuf},
};

use walrus_admin_api::settings;

use crate::failure::{Exit, Failure};

/// The greatest size of one file.
const FILE_BYTES_MAX: u64 = 64 << 20;
/// The deepest nesting of directories. It ends the search where symbolic links form a circle.
const DEPTH_MAX: usize = 16;

/// Returns the path and the text of each file. A path is a file, a directory, or `-`.
///
/// # Errors
/// A file cannot be read, or a directory has no YAML file.
pub(crate) fn read(paths: &[PathBuf]) -> Result<Vec<(PathBuf, String)>, Failure> {
    let mut files = Vec::new();
    for path in paths {
        let found = read_path(path, 0)?;
        if found.is_empty() {
            return Err(unreadable(path, "it has no .yaml or .yml file"));
        }
        files.extend(found);
    }
    Ok(files)
}

/// `depth` is 0 for a path of the command line.
fn read_path(path: &Path, depth: usize) -> Result<Vec<(PathBuf, String)>, Failure> {
    let failed = |why| unreadable(path, why);
    if path == Path::new("-") {
        return Ok(vec![("standard input".into(), text(io::stdin()).map_err(failed)?)]);
    }
    if depth > DEPTH_MAX {
        return Err(unreadable(path, format!("it is more than {DEPTH_MAX} directories deep")));
    }
    if fs::metadata(path).map_err(failed)?.is_dir() {
        let mut files = Vec::new();
        for entry in visible_entries(path).map_err(failed)? {
            files.extend(read_path(&entry.path(), depth + 1)?);
        }
        return Ok(files);
    }
    // A file that the user names is read with any extension.
    if depth > 0 && !is_yaml(path) {
        return Ok(Vec::new());
    }
    let text = File::open(path).and_then(text).map_err(failed)?;
    Ok(vec![(path.to_owned(), text)])
}

/// The entries of a directory by name, without hidden ones such as `.github`, whose YAML files are
/// for other programs.
fn visible_entries(directory: &Path) -> io::Result<Vec<DirEntry>> {
    let mut entries: Vec<DirEntry> = fs::read_dir(directory)?.collect::<io::Result<_>>()?;
    entries.retain(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    entries.sort_by_key(DirEntry::file_name);
    Ok(entries)
}

fn is_yaml(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    extension.eq_ignore_ascii_case("yaml") || extension.eq_ignore_ascii_case("yml")
}

fn text(input: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    // One more byte tells a file that is too long from one that has exactly the greatest size.
    input.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it is longer than {FILE_BYTES_MAX} bytes")));
    }
    settings::text(&bytes).map_err(io::Error::other)
}

fn unreadable(path: &Path, why: impl Display) -> Failure {
    Failure::new(Exit::Usage, format_args!("cannot read {}", path.display()), why)
}
