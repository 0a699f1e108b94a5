//! Finds and decodes the files of `-f`.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
};

use walrus_admin_api::settings;

use crate::failure::{Exit, Failure};

const FILE_BYTES_MAX: u64 = 64 << 20;
/// Links can make a circle of folders.
const DEPTH_MAX: usize = 16;

/// Each file with its text.
pub(crate) fn read(paths: &[PathBuf]) -> Result<Vec<(PathBuf, String)>, Failure> {
    let mut all = Vec::new();
    for path in paths {
        let before = all.len();
        add(path, 0, &mut all)?;
        if all.len() == before {
            return Err(unreadable(path, "it has no .yaml or .yml file"));
        }
    }
    Ok(all)
}

fn unreadable(path: &Path, why: impl std::fmt::Display) -> Failure {
    Failure::new(Exit::Usage, format_args!("cannot read {}", path.display()), why)
}

fn add(path: &Path, depth: usize, all: &mut Vec<(PathBuf, String)>) -> Result<(), Failure> {
    let failed = |why| unreadable(path, why);
    let is_yaml = path
        .extension()
        .is_some_and(|it| it.eq_ignore_ascii_case("yaml") || it.eq_ignore_ascii_case("yml"));
    if path == Path::new("-") {
        all.push(("standard input".into(), text(io::stdin()).map_err(failed)?));
    } else if depth > DEPTH_MAX {
        return Err(unreadable(path, format!("it is more than {DEPTH_MAX} folders deep")));
    } else if fs::metadata(path).map_err(failed)?.is_dir() {
        let mut entries: Vec<_> = fs::read_dir(path).and_then(Iterator::collect).map_err(failed)?;
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in
            entries.iter().filter(|it| !it.file_name().as_encoded_bytes().starts_with(b"."))
        {
            add(&entry.path(), depth + 1, all)?;
        }
    } else if depth == 0 || is_yaml {
        all.push((path.to_owned(), File::open(path).and_then(text).map_err(failed)?));
    }
    Ok(())
}

fn text(from: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    if from.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it is longer than {FILE_BYTES_MAX} bytes")));
    }
    settings::text(&bytes).map_err(io::Error::other)
}
