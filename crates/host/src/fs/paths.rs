//! What is done to a file or directory by its name.

use std::{
    ffi::OsString,
    fs::{DirBuilder, Permissions},
    io::{self, Read as _, Write as _},
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
    vec,
};

use walrus_disk::OpenMode;

use super::file::{File, Metadata};
use crate::machine::simulated;

/// An entry of a directory.
#[derive(Debug)]
pub struct DirEntry(PathBuf);

impl DirEntry {
    pub fn path(&self) -> PathBuf {
        self.0.clone()
    }

    pub fn file_name(&self) -> OsString {
        self.0.file_name().unwrap_or_default().into()
    }
}

pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    if simulated().is_none() {
        return std::fs::read(path);
    }
    let mut bytes = Vec::new();
    File::open(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    io::read_to_string(read(path)?.as_slice())
}

/// Replaces the content of a file, without a flush.
pub fn write(path: impl AsRef<Path>, bytes: impl AsRef<[u8]>) -> io::Result<()> {
    File::create(path)?.write_all(bytes.as_ref())
}

pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    match simulated() {
        None => std::fs::rename(from, to),
        Some(machine) => machine.disk().rename(from.as_ref(), to.as_ref()),
    }
}

pub fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    match simulated() {
        None => std::fs::remove_file(path),
        Some(machine) => machine.disk().remove_file(path.as_ref()),
    }
}

pub fn remove_dir_all(dir: impl AsRef<Path>) -> io::Result<()> {
    match simulated() {
        None => std::fs::remove_dir_all(dir),
        Some(machine) => machine.disk().remove_dir_all(dir.as_ref()),
    }
}

pub fn create_dir_all(dir: impl AsRef<Path>) -> io::Result<()> {
    match simulated() {
        None => std::fs::create_dir_all(dir),
        Some(machine) => machine.disk().create_dir_all(dir.as_ref()),
    }
}

/// Creates a directory that does not exist, in one that does.
pub fn create_dir(dir: impl AsRef<Path>) -> io::Result<()> {
    create_dir_with_mode(dir.as_ref(), 0o777)
}

/// As [`create_dir`], with these permissions at most.
pub fn create_dir_with_mode(dir: &Path, mode: u32) -> io::Result<()> {
    let Some(machine) = simulated() else { return DirBuilder::new().mode(mode).create(dir) };
    if try_exists(dir)? {
        return Err(io::ErrorKind::AlreadyExists.into());
    }
    if let Some(parent) = dir.parent() {
        machine.disk().list(parent)?;
    }
    machine.disk().create_dir_all(dir)
}

/// The entries of a directory, in any order.
pub fn read_dir(dir: impl AsRef<Path>) -> io::Result<vec::IntoIter<io::Result<DirEntry>>> {
    let dir = dir.as_ref();
    let entries: Vec<_> = match simulated() {
        None => std::fs::read_dir(dir)?.map(|entry| Ok(DirEntry(entry?.path()))).collect(),
        Some(machine) => {
            let listed = machine.disk().list(dir)?;
            listed.iter().map(|entry| Ok(DirEntry(dir.join(&entry.name)))).collect()
        }
    };
    Ok(entries.into_iter())
}

pub fn metadata(path: impl AsRef<Path>) -> io::Result<Metadata> {
    let path = path.as_ref();
    let Some(machine) = simulated() else { return Ok(Metadata::of_real(&path.metadata()?)) };
    let disk = machine.disk();
    match disk.open(path, OpenMode::Read) {
        Ok(file) => Metadata::of_simulated(&*file),
        // A simulated disk opens only files.
        Err(why) if why.kind() == io::ErrorKind::NotFound => {
            disk.list(path).map(|_entries| Metadata::SIMULATED_DIR)
        }
        Err(why) => Err(why),
    }
}

pub fn try_exists(path: impl AsRef<Path>) -> io::Result<bool> {
    match metadata(path) {
        Ok(_) => Ok(true),
        Err(why) if why.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(why) => Err(why),
    }
}

/// False also if the path cannot be examined.
pub fn is_dir(path: impl AsRef<Path>) -> bool {
    metadata(path).is_ok_and(|found| found.is_dir)
}

/// Whether two paths name one directory, perhaps through a link or a second mount.
pub fn is_same(first: &Path, second: &Path) -> bool {
    if first == second {
        return true;
    }
    let inode_of = |path: &Path| path.metadata().ok().map(|file| (file.dev(), file.ino()));
    simulated().is_none() && inode_of(first).is_some_and(|inode| Some(inode) == inode_of(second))
}

/// Sets the permissions of owner, group and others.
pub fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    match simulated() {
        None => std::fs::set_permissions(path, Permissions::from_mode(mode)),
        Some(_) => Ok(()),
    }
}

/// Puts the working directory before a relative path.
pub fn absolute(path: impl AsRef<Path>) -> io::Result<PathBuf> {
    match simulated() {
        None => std::path::absolute(path),
        Some(_) => Ok(path.as_ref().into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_names_the_same_directory_as_its_target() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let dir = root.path().join("dir");
        let link = root.path().join("link");
        create_dir_with_mode(&dir, 0o700)?;
        assert!(!try_exists(&link)? && !is_same(&dir, &link));
        std::os::unix::fs::symlink(&dir, &link)?;
        assert!(is_dir(&link) && is_same(&dir, &link) && !is_same(&dir, root.path()));
        assert_eq!(metadata(&link)?.mode, 0o700);
        Ok(())
    }
}
