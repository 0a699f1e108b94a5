//! The [`Waker`] of the writers that need no ring.

use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use crate::Waker;

/// Ends one wait for any number of wake-ups.
#[derive(Debug, Default)]
pub struct WakeFlag {
    pending: Mutex<bool>,
    changed: Condvar,
}

impl WakeFlag {
    /// Returns when [`Waker::wake`] was called since the last wait, or after `at_most`.
    pub fn wait(&self, at_most: Option<Duration>) {
        let mut pending = self.pending.lock();
        match at_most {
            Some(at_most) => {
                self.changed.wait_while_for(&mut pending, |pending| !*pending, at_most);
            }
            None => self.changed.wait_while(&mut pending, |pending| !*pending),
        }
        *pending = false;
    }
}

impl Waker for WakeFlag {
    fn wake(&self) {
        *self.pending.lock() = true;
        self.changed.notify_one();
    }
}
