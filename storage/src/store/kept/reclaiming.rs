//! What the rest of the store has to do with the thread that frees kept files.

use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// Wakes and stops the thread, and has its last problem.
#[derive(Debug, Default)]
pub(crate) struct Reclaiming {
    state: Mutex<State>,
    changed: Condvar,
    /// Held while a log is flushed, until a failure has stopped the store.
    pub(super) flushing: Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    is_nudged: bool,
    is_stopped: bool,
    problem: Option<String>,
}

impl Reclaiming {
    /// A checkpoint has released groups, so a file may leave the log.
    pub(crate) fn nudge(&self) {
        self.state.lock().is_nudged = true;
        self.changed.notify_all();
    }

    pub(crate) fn stop(&self) {
        self.state.lock().is_stopped = true;
        self.changed.notify_all();
    }

    /// Waits for a flush in progress. It may take the report of a write error that a checkpoint
    /// would have got.
    pub(crate) fn wait_for_flush(&self) {
        drop(self.flushing.lock());
    }

    /// Why the last step has failed.
    pub(crate) fn problem(&self) -> Option<String> {
        self.state.lock().problem.clone()
    }

    /// Sets the problem, and returns whether there was none before.
    pub(super) fn set_problem(&self, problem: Option<String>) -> bool {
        std::mem::replace(&mut self.state.lock().problem, problem).is_none()
    }

    /// Pauses for `time`, and returns false when the thread must stop.
    pub(super) fn pause(&self, time: Duration) -> bool {
        let mut state = self.state.lock();
        if !time.is_zero() {
            self.changed.wait_while_for(&mut state, |state| !state.is_stopped, time);
        }
        !state.is_stopped
    }

    /// Waits for a nudge, and at most for `patience`. Returns false when the thread must stop.
    pub(super) fn wait(&self, patience: Duration) -> bool {
        let mut state = self.state.lock();
        let is_quiet = |state: &mut State| !state.is_stopped && !state.is_nudged;
        self.changed.wait_while_for(&mut state, is_quiet, patience);
        state.is_nudged = false;
        !state.is_stopped
    }
}
