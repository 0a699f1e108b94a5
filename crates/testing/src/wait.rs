//! Waits for what another thread or process does.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};

/// The limit of every wait. It only ends a test that is broken, so it says nothing about speed. A
/// test whose rule is a time names that time itself.
pub const PATIENCE: Duration = Duration::from_secs(60);

/// Most waits end within this time, so attempts follow each other quickly at first.
const QUICK_FOR: Duration = Duration::from_secs(1);
const QUICK_PAUSE: Duration = Duration::from_millis(5);
/// A long wait leaves the processors to the nodes, and to other tests.
const SLOW_PAUSE: Duration = Duration::from_millis(100);

/// Repeats `attempt` until it succeeds, and returns its value. An attempt describes the state that it
/// has seen in its error, usually with `ensure!`.
///
/// # Errors
/// After [`PATIENCE`], with the error of the last attempt.
pub fn eventually<T>(what: &str, mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let began = Instant::now();
    loop {
        let last_state = match attempt() {
            Ok(value) => return Ok(value),
            Err(why) => why,
        };
        let waited = began.elapsed();
        if waited >= PATIENCE {
            return Err(last_state.context(format!("waited {PATIENCE:?} for {what}")));
        }
        thread::sleep(if waited < QUICK_FOR { QUICK_PAUSE } else { SLOW_PAUSE });
    }
}

/// As [`eventually`], for a condition that has no state to show. Returns how long the wait took.
///
/// # Errors
/// After [`PATIENCE`].
pub fn until(what: &str, mut is_true: impl FnMut() -> bool) -> Result<Duration> {
    let began = Instant::now();
    eventually(what, || {
        ensure!(is_true(), "the condition is still false");
        Ok(began.elapsed())
    })
}
