//! Writes the run log, and keeps the current state of the run.

use std::{
    fs::File,
    io::Write as _,
    path::Path,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use rustix::time::{ClockId, clock_gettime};
use walrus_playbook::run::RunEntry;

use crate::{error::Error, state::State};

/// The run log. Each call writes its line before it returns.
#[derive(Debug)]
pub struct Log {
    began: Instant,
    origin_us: u64,
    inner: Mutex<Inner>,
}

#[derive(Debug)]
struct Inner {
    file: File,
    state: State,
    lost: Option<String>,
}

impl Log {
    /// Creates the log; the run begins now.
    ///
    /// # Errors
    /// The file exists, or cannot be created.
    pub fn create(path: &Path) -> Result<Self, Error> {
        let file = File::options().create_new(true).write(true).open(path);
        let failed = |why| Error::failed(format_args!("cannot write {}", path.display()), why);
        let inner = Inner { file: file.map_err(failed)?, state: State::default(), lost: None };
        let now = clock_gettime(ClockId::Monotonic);
        let us = i128::from(now.tv_sec) * 1_000_000 + i128::from(now.tv_nsec) / 1_000;
        let origin_us = u64::try_from(us).unwrap_or(0);
        Ok(Self { began: Instant::now(), origin_us, inner: Mutex::new(inner) })
    }

    /// When the run began.
    pub const fn began(&self) -> Instant {
        self.began
    }

    /// When the run began, in microseconds of `CLOCK_MONOTONIC`, for the clients.
    pub const fn origin_us(&self) -> u64 {
        self.origin_us
    }

    /// Milliseconds since the run began.
    pub fn now(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    pub fn write(&self, entry: &RunEntry) {
        let mut line = serde_json::to_vec(entry).expect("an entry has only plain data");
        line.push(b'\n');
        let mut inner = self.lock();
        if let Err(why) = inner.file.write_all(&line) {
            inner.lost.get_or_insert_with(|| why.to_string());
        }
        inner.state.update(entry);
    }

    pub fn note(&self, text: impl Into<String>) {
        self.write(&RunEntry::Note { t: self.now(), text: text.into() });
    }

    /// The current state of the run.
    pub fn state(&self) -> State {
        self.lock().state.clone()
    }

    /// The first error of writing a line.
    pub fn lost(&self) -> Option<String> {
        self.lock().lost.clone()
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The wall clock, in milliseconds since 1970.
pub(crate) fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(0)
}
