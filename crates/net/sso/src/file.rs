//! The file in which all programs of a user keep one login.

use std::{
    fmt::Display,
    fs::{self, DirBuilder, File, OpenOptions, TryLockError},
    io::{ErrorKind, Read as _, Write as _},
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use serde::{Deserialize, Serialize};
use tempfile::NamedTempFile;

use crate::{Provider, SsoError, Tokens, http::REQUEST_MAX};

/// Two tokens, and the certificates of `oauth.ca`.
const FILE_BYTES_MAX: u64 = 4 << 20;
/// Whoever holds the lock sends one request.
const LOCK_WAIT_MAX: Duration = REQUEST_MAX.saturating_mul(2);
const LOCK_POLL: Duration = Duration::from_millis(20);

/// Where a login is stored. The file need not exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoginFile(PathBuf);

/// The tokens go only to the provider that stands beside them, whatever a cluster says later.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Stored {
    pub(crate) provider: Provider,
    pub(crate) tokens: Tokens,
}

/// No other program changes the file until this is dropped.
#[derive(Debug)]
pub(crate) struct Locked {
    _lock: File,
}

impl LoginFile {
    pub const fn at(path: PathBuf) -> Self {
        Self(path)
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Stores a new login in place of the earlier one.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn store(&self, provider: Provider, tokens: Tokens) -> Result<(), SsoError> {
        let locked = self.lock()?;
        self.replace(self.prepare(&locked)?, &Stored { provider, tokens })
    }

    /// Finds out before a login whether it could be stored.
    ///
    /// # Errors
    /// It could not.
    pub fn check_writable(&self) -> Result<(), SsoError> {
        self.prepare(&self.lock()?).map(drop)
    }

    /// Removes the login, and returns it if there was one. One that others can read is returned too,
    /// because it needs a revocation most.
    ///
    /// # Errors
    /// The file cannot be removed. Or it is removed, and was damaged.
    pub fn remove(&self) -> Result<Option<(Provider, Tokens)>, SsoError> {
        let _locked = self.lock()?;
        let Some(file) = self.open()? else { return Ok(None) };
        let stored = self.parse(file);
        fs::remove_file(&self.0).map_err(|why| self.error(why))?;
        stored.map(|Stored { provider, tokens }| Some((provider, tokens)))
    }

    /// This needs no lock, because the file is only ever replaced as a whole.
    pub(crate) fn read(&self) -> Result<Option<Stored>, SsoError> {
        let Some(file) = self.open()? else { return Ok(None) };
        let mode = file.metadata().map_err(|why| self.error(why))?.permissions().mode();
        if mode & 0o077 != 0 {
            return Err(SsoError::Exposed { path: self.0.clone() });
        }
        self.parse(file).map(Some)
    }

    fn open(&self) -> Result<Option<File>, SsoError> {
        match File::open(&self.0) {
            Ok(file) => Ok(Some(file)),
            Err(why) if matches!(why.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                Ok(None)
            }
            Err(why) => Err(self.error(why)),
        }
    }

    fn parse(&self, file: File) -> Result<Stored, SsoError> {
        let mut bytes = Vec::new();
        file.take(FILE_BYTES_MAX).read_to_end(&mut bytes).map_err(|why| self.error(why))?;
        // The parser's error may quote a token.
        serde_json::from_slice(&bytes)
            .map_err(|_quoting| SsoError::Damaged { path: self.0.clone() })
    }

    /// Makes the file for [`LoginFile::replace`]. A renewal does this before its request, so that it
    /// does not spend the refresh token if it cannot store the next one.
    pub(crate) fn prepare(&self, _locked: &Locked) -> Result<NamedTempFile, SsoError> {
        NamedTempFile::new_in(self.directory()).map_err(|why| self.error(why))
    }

    pub(crate) fn replace(&self, mut next: NamedTempFile, stored: &Stored) -> Result<(), SsoError> {
        let bytes = serde_json::to_vec(stored).map_err(|why| self.error(why))?;
        next.write_all(&bytes)
            .and_then(|()| next.as_file().sync_all())
            .map_err(|why| self.error(why))?;
        next.persist(&self.0).map(drop).map_err(|why| self.error(why.error))
    }

    /// `None` if another program has the lock. It is a file of its own, because the other is replaced.
    pub(crate) fn try_lock(&self) -> Result<Option<Locked>, SsoError> {
        let made = DirBuilder::new().recursive(true).mode(0o700).create(self.directory());
        made.map_err(|why| self.error(why))?;
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).mode(0o600);
        let lock = options.open(self.0.with_extension("lock")).map_err(|why| self.error(why))?;
        match lock.try_lock() {
            Ok(()) => Ok(Some(Locked { _lock: lock })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(why)) => Err(self.error(why)),
        }
    }

    pub(crate) fn lock(&self) -> Result<Locked, SsoError> {
        let began = Instant::now();
        while began.elapsed() < LOCK_WAIT_MAX {
            if let Some(locked) = self.try_lock()? {
                return Ok(locked);
            }
            thread::sleep(LOCK_POLL);
        }
        Err(SsoError::Locked { path: self.0.with_extension("lock") })
    }

    fn directory(&self) -> &Path {
        self.0.parent().unwrap_or(Path::new("."))
    }

    fn error(&self, why: impl Display) -> SsoError {
        SsoError::File { path: self.0.clone(), why: why.to_string() }
    }
}
