//! Undo files: they say how to undo the faults of a run if its runner is killed.
//!
//! The runner holds a lock on its undo file. When the cleanup process or the next run gets this
//! lock, the runner has ended, and they undo what is left in the file.

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, File, TryLockError},
    io::{self, Read as _, Write as _},
    os::unix::fs::{DirBuilderExt as _, MetadataExt as _},
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};

use serde::{Deserialize, Serialize};
use walrus_admin_client::LoginSettings;
use walrus_types::NodeId;

use crate::error::Error;

/// Larger files are not undo files.
const FILE_BYTES_MAX: u64 = 64 << 20;

/// One thing to undo, and how.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Undo {
    /// Stop the nodes and clients that use this directory of a run, and delete their data.
    Local { folder: PathBuf },
    /// Run a shell command of the playbook.
    Shell { node: NodeId, command: String },
    /// Activate a drained node.
    Undrain {
        /// Admin ports of the cluster.
        endpoints: Vec<String>,
        node: NodeId,
    },
    /// Restore a topic config. Without a value it gets its default.
    Config {
        /// Client ports of the cluster.
        bootstrap: Vec<String>,
        topic: String,
        name: String,
        value: Option<String>,
    },
    /// Delete a topic that the run created.
    Topic {
        /// Client ports of the cluster.
        bootstrap: Vec<String>,
        topic: String,
    },
}

/// A line of an undo file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Line {
    /// The first line: the files with which the run logs in. It has no secret.
    Login(Box<LoginSettings>),
    Add {
        id: u32,
        undo: Undo,
    },
    Done {
        id: u32,
    },
}

/// The undo file of this run.
#[derive(Debug)]
pub struct Undos {
    path: PathBuf,
    inner: Mutex<(File, u32)>,
}

/// The directory of the undo files: in the user's state directory, or in the temporary directory if
/// the home directory is not writable (build servers, containers).
///
/// # Errors
/// The directory cannot be created, or another user could write to it and so have commands run.
pub fn folder() -> Result<PathBuf, Error> {
    let set = |name| std::env::var_os(name).filter(|path| !path.is_empty()).map(PathBuf::from);
    if let Some(state) = set("XDG_STATE_HOME") {
        return own_folder(state.join("walrus/runs"));
    }
    let at_home = set("HOME").map(|home| own_folder(home.join(".local/state/walrus/runs")));
    if let Some(Ok(folder)) = at_home {
        return Ok(folder);
    }
    let uid = rustix::process::getuid().as_raw();
    own_folder(std::env::temp_dir().join(format!("walrus-runs-{uid}")))
}

/// Creates the directory, to which only this user may write.
fn own_folder(folder: PathBuf) -> Result<PathBuf, Error> {
    let uid = rustix::process::getuid().as_raw();
    let failed = |why: io::Error| {
        let what = format!("cannot use {} for undo files", folder.display());
        Error::failed(what, why).next(
            "set XDG_STATE_HOME to a directory that only you can write \
             to",
        )
    };
    DirBuilder::new().recursive(true).mode(0o700).create(&folder).map_err(failed)?;
    let found = fs::symlink_metadata(&folder).map_err(failed)?;
    if !found.is_dir() || found.uid() != uid || found.mode() & 0o022 != 0 {
        let why = "other users can write to it";
        return Err(failed(io::Error::new(io::ErrorKind::PermissionDenied, why)));
    }
    Ok(folder)
}

impl Undos {
    /// Creates the undo file of a new run, with the lock held from the start.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn create(folder: &Path, run: u64, login: &LoginSettings) -> Result<Self, Error> {
        let path = folder.join(format!("{run}-{}.jsonl", std::process::id()));
        let new = path.with_extension("new");
        let create = || {
            let mut file = File::options().create_new(true).append(true).read(true).open(&new)?;
            file.lock()?;
            write(&mut file, &Line::Login(Box::new(login.clone())))?;
            fs::rename(&new, &path)?;
            Ok(file)
        };
        let failed = |why: io::Error| Error::failed("cannot create the undo file", why);
        let file = create().map_err(failed)?;
        Ok(Self { path, inner: Mutex::new((file, 0)) })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Saves how to undo a fault; call this before the fault begins. Returns the number for
    /// [`Undos::done`].
    ///
    /// # Errors
    /// The file cannot be written. The fault must not begin then.
    pub fn add(&self, undo: Undo) -> Result<u32, Error> {
        let mut inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
        inner.1 += 1;
        let id = inner.1;
        write(&mut inner.0, &Line::Add { id, undo })
            .map_err(|why| Error::failed("cannot write the undo file", why))?;
        Ok(id)
    }

    /// Marks an entry as undone.
    pub fn done(&self, id: u32) {
        let mut inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
        // An error is ignored: undoing it again is safe.
        drop(write(&mut inner.0, &Line::Done { id }));
    }

    /// Entries that are not undone yet, the latest first.
    pub fn left(&self) -> Vec<Undo> {
        fs::read_to_string(&self.path).map(|text| left(&text)).unwrap_or_default()
    }

    /// Deletes the file after everything was undone.
    pub fn finish(self) {
        drop(fs::remove_file(&self.path));
    }
}

fn write(file: &mut File, line: &Line) -> io::Result<()> {
    let mut bytes = serde_json::to_vec(line)?;
    bytes.push(b'\n');
    file.write_all(&bytes)?;
    file.sync_data()
}

/// Entries that are not undone yet, the latest first. The fault of an incomplete line never began.
fn left(text: &str) -> Vec<Undo> {
    let mut open = BTreeMap::new();
    for line in text.lines() {
        match serde_json::from_str(line) {
            Ok(Line::Add { id, undo }) => {
                open.insert(id, undo);
            }
            Ok(Line::Done { id }) => {
                open.remove(&id);
            }
            Ok(Line::Login(_)) | Err(_) => {}
        }
    }
    open.into_values().rev().collect()
}

/// The undo file of a runner that has ended, locked.
#[derive(Debug)]
pub struct Leftover {
    pub path: PathBuf,
    _locked: File,
    /// What to undo, in this order.
    pub undos: Vec<Undo>,
    pub login: LoginSettings,
}

impl Leftover {
    /// Waits until the runner of this file has ended. `None`: everything is already undone.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn wait(path: &Path) -> io::Result<Option<Self>> {
        let file = match File::open(path) {
            Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        file.lock()?;
        Self::read(path, file)
    }

    /// The undo files of this directory whose runners have ended.
    ///
    /// # Errors
    /// The directory or a file cannot be read.
    pub fn all(folder: &Path) -> io::Result<Vec<Self>> {
        let mut found = Vec::new();
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            if path.extension().is_none_or(|kind| kind != "jsonl") {
                continue;
            }
            let file = match File::open(&path) {
                Err(why) if why.kind() == io::ErrorKind::NotFound => continue,
                opened => opened?,
            };
            match file.try_lock() {
                Ok(()) => found.extend(Self::read(&path, file)?),
                Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(why)) => return Err(why),
            }
        }
        Ok(found)
    }

    fn read(path: &Path, mut file: File) -> io::Result<Option<Self>> {
        if !path.try_exists()? {
            return Ok(None);
        }
        let mut text = String::new();
        (&mut file).take(FILE_BYTES_MAX).read_to_string(&mut text)?;
        let login = match text.lines().next().map(serde_json::from_str) {
            Some(Ok(Line::Login(login))) => *login,
            _ => LoginSettings::default(),
        };
        Ok(Some(Self { path: path.to_path_buf(), _locked: file, undos: left(&text), login }))
    }

    /// Deletes the file after everything was undone.
    pub fn finish(self) {
        drop(fs::remove_file(&self.path));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(command: &str) -> Undo {
        Undo::Shell { node: NodeId(1), command: command.into() }
    }

    #[test]
    fn what_was_not_undone_is_left_for_others_once_the_runner_is_gone() {
        let folder = tempfile::tempdir().unwrap();
        let login = LoginSettings { user: Some("ops".into()), ..LoginSettings::default() };
        let with_token = login.clone().with_own(None, Some("secret".into()));
        let undos = Undos::create(folder.path(), 7, &with_token).unwrap();
        let [first, _, _] = ["a", "b", "c"].map(|name| undos.add(shell(name)).unwrap());
        undos.done(first);
        assert!(Leftover::all(folder.path()).unwrap().is_empty(), "the runner lives");
        let path = undos.path().to_path_buf();
        drop(undos);
        let left = Leftover::all(folder.path()).unwrap().remove(0);
        assert_eq!(left.undos, [shell("c"), shell("b")]);
        assert_eq!(left.login, login, "the login is kept, without its token");
        left.finish();
        assert!(Leftover::wait(&path).unwrap().is_none());
    }

    #[test]
    fn a_run_that_undid_everything_leaves_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let undos = Undos::create(folder.path(), 7, &LoginSettings::default()).unwrap();
        undos.add(shell("a")).unwrap();
        undos.finish();
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
    }

    #[test]
    fn a_line_that_was_cut_off_is_left_out() {
        let text = r#"{"add":{"id":1,"undo":{"shell":{"node":1,"command":"a"}}}}
{"add":{"id":2,"undo":{"she"#;
        assert_eq!(left(text), [shell("a")]);
    }
}
