//! The file of `security.users-file`: users that a node knows from its start.

use std::{
    fmt, io,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use walrus_host::fs;
use walrus_security::Mechanism;
use walrus_settings_file::text;

/// Each password takes milliseconds of the start.
const USERS_MAX: usize = 1_000;
/// The permissions of everybody but the owner and the group.
const MODE_OF_OTHERS: u32 = 0o007;

/// The SASL mechanisms that use a password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PasswordMechanism {
    #[serde(rename = "PLAIN")]
    Plain,
    #[serde(rename = "SCRAM-SHA-256")]
    ScramSha256,
    #[serde(rename = "SCRAM-SHA-512")]
    ScramSha512,
}

impl PasswordMechanism {
    pub const ALL: [Self; 3] = [Self::Plain, Self::ScramSha256, Self::ScramSha512];

    /// Kafka's name.
    pub fn name(self) -> &'static str {
        self.scram().map_or("PLAIN", Mechanism::name)
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|mechanism| mechanism.name().eq_ignore_ascii_case(name))
    }

    pub fn scram(self) -> Option<Mechanism> {
        match self {
            Self::Plain => None,
            Self::ScramSha256 => Some(Mechanism::ScramSha256),
            Self::ScramSha512 => Some(Mechanism::ScramSha512),
        }
    }
}

/// The password of a user for one mechanism.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FileUser {
    pub name: String,
    pub password: String,
    pub mechanism: PasswordMechanism,
    /// The only listener that accepts it; `None`: all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listener: Option<String>,
}

impl fmt::Debug for FileUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FileUser").field("name", &self.name).finish_non_exhaustive()
    }
}

/// Why the users cannot be read. No message has a part of the file.
#[derive(Debug, thiserror::Error)]
pub enum UsersFileError {
    #[error("security.users-file {0:?} cannot be read: {1}\n  next: correct the path")]
    Unread(PathBuf, io::Error),
    #[error("security.users-file {0:?} is open to every user of this machine\n  next: chmod 600")]
    Open(PathBuf),
    #[error(
        "security.users-file {0:?} is invalid at line {1}\n  next: write a list of {{name, \
         password, mechanism, listener}}, with the mechanism PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"
    )]
    Invalid(PathBuf, usize),
    #[error(
        "security.users-file {0:?} has more than {USERS_MAX} entries\n  next: create the users \
         with walrusctl user create"
    )]
    TooMany(PathBuf),
    #[error(
        "security.users-file {0:?} has an empty name or password, or an unknown listener, in \
         entry {1}\n  next: correct it; the first listener is called client"
    )]
    Entry(PathBuf, usize),
}

impl crate::Config {
    /// Reads `security.users-file`, if it is set.
    ///
    /// # Errors
    /// [`UsersFileError`].
    pub fn file_users(&self) -> Result<Vec<FileUser>, UsersFileError> {
        let Some(path) = &self.security.users_file else { return Ok(Vec::new()) };
        let users = read(path)?;
        let listeners = self.client_listeners();
        let exists = |name: &String| listeners.iter().any(|listener| listener.name == *name);
        for (index, user) in users.iter().enumerate() {
            if user.name.is_empty() || user.password.is_empty() || !user.listener.iter().all(exists)
            {
                return Err(UsersFileError::Entry(path.clone(), index + 1));
            }
        }
        Ok(users)
    }
}

fn read(path: &Path) -> Result<Vec<FileUser>, UsersFileError> {
    let unread = |error| UsersFileError::Unread(path.into(), error);
    if fs::metadata(path).map_err(unread)?.mode & MODE_OF_OTHERS != 0 {
        return Err(UsersFileError::Open(path.into()));
    }
    let text = fs::File::open(path).and_then(text::verbatim).map_err(unread)?;
    let users: Vec<FileUser> = serde_yaml::from_str(&text).map_err(|error| {
        UsersFileError::Invalid(path.into(), error.location().map_or(1, |at| at.line()))
    })?;
    if users.len() > USERS_MAX { Err(UsersFileError::TooMany(path.into())) } else { Ok(users) }
}
