//! The clocks of the machine.

use std::time::{Duration, SystemTime};

use rustix::time::{ClockId, clock_gettime};

use crate::machine::simulated;

/// The wall clock, which can jump. A simulation replaces it below the standard library.
#[inline]
pub fn wall() -> SystemTime {
    SystemTime::now()
}

/// The time since the machine was switched on, including the time in which it was suspended.
#[inline]
pub fn since_boot() -> Duration {
    match simulated() {
        None => clock_gettime(ClockId::Boottime).try_into().unwrap_or_default(),
        Some(machine) => machine.since_boot(),
    }
}
