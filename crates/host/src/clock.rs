//! The clocks of the machine.

use std::time::SystemTime;

/// The wall clock, which can jump. A simulation replaces it below the standard library.
#[inline]
pub fn wall() -> SystemTime {
    SystemTime::now()
}

/// The time since the machine was switched on, including the time in which it was suspended.
#[cfg(target_os = "linux")]
#[inline]
pub fn since_boot() -> std::time::Duration {
    use rustix::time::{ClockId, clock_gettime};

    match crate::machine::simulated() {
        None => clock_gettime(ClockId::Boottime).try_into().unwrap_or_default(),
        Some(machine) => machine.since_boot(),
    }
}
