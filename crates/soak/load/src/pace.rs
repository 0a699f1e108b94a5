//! The schedule of an open-loop workload.
//!
//! Record `i` is scheduled at `i / rate`, independent of earlier records. Latency counts from that
//! time, not from when the client sent the record. So if a broker stalls for a second, all records
//! of that second count as slow, not only the one in flight (which would be coordinated omission).

use std::time::Duration;

const NANOS_PER_SECOND: u64 = 1_000_000_000;

/// The rate of a workload.
#[derive(Debug, Clone, Copy)]
pub enum Pace {
    /// Records per second.
    PerSecond(u64),
    /// No schedule.
    AsFastAsPossible,
}

impl Pace {
    /// When record `index` is scheduled, in nanoseconds since the start; `None` without a schedule.
    pub fn due_ns(self, index: u64) -> Option<u64> {
        match self {
            Self::PerSecond(rate) => {
                let whole = index / rate * NANOS_PER_SECOND;
                Some(whole + index % rate * NANOS_PER_SECOND / rate)
            }
            Self::AsFastAsPossible => None,
        }
    }
}

/// The measured part of a run, after the warm-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    pub start_ns: u64,
    pub end_ns: u64,
}

impl Window {
    pub fn new(warmup: Duration, measured: Duration) -> Self {
        let start_ns = nanos(warmup);
        Self { start_ns, end_ns: start_ns + nanos(measured) }
    }

    pub fn contains(self, at_ns: u64) -> bool {
        (self.start_ns..self.end_ns).contains(&at_ns)
    }

    pub fn seconds(self) -> f64 {
        Duration::from_nanos(self.end_ns - self.start_ns).as_secs_f64()
    }
}

/// A duration in nanoseconds.
pub fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).expect("a run is shorter than 584 years")
}

/// A duration in microseconds.
pub fn micros(duration: Duration) -> u64 {
    nanos(duration) / 1000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn due_times_do_not_drift() {
        for rate in [1, 3, 7, 5000, 1_300_000] {
            let pace = Pace::PerSecond(rate);
            for second in [0, 1, 3600] {
                let due = pace.due_ns(second * rate).expect("a rate has due times");
                assert_eq!(due, second * NANOS_PER_SECOND, "rate {rate}");
            }
            let next = pace.due_ns(1).expect("a rate has due times");
            assert_eq!(next, NANOS_PER_SECOND / rate);
        }
    }

    #[test]
    fn at_full_speed_there_are_no_due_times() {
        assert_eq!(Pace::AsFastAsPossible.due_ns(17), None);
    }

    #[test]
    fn the_window_excludes_the_warm_up_and_the_end() {
        let window = Window::new(Duration::from_secs(2), Duration::from_secs(3));
        for (at, inside) in [(0, false), (2, true), (4, true), (5, false)] {
            assert_eq!(window.contains(at * NANOS_PER_SECOND), inside, "second {at}");
        }
        assert!((window.seconds() - 3.0).abs() < 1e-9);
    }
}
