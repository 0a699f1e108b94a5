//! What a node has measured of its delays, and the timeouts that follow from that.
//!
//! A delay is the time that an answer has taken, whatever the cause: the network, a flush, or a
//! process that waited for a core.

use walrus_types::UptimeMs;

/// A longer wait is an outage. It says nothing about the next answer, so it stretches no timeout.
pub const DELAY_MAX_MS: u64 = 5_000;
/// The longest timeout that delays can cause.
pub const PATIENCE_MAX_MS: u64 = 2 * DELAY_MAX_MS;
/// A delay stretches timeouts for this many seconds.
const REMEMBERED_SECONDS: u64 = 10;

/// The longest delays of the last seconds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Delays {
    /// The oldest comes first. Each is longer than those after it, and no two are of the same second.
    peaks: Vec<Peak>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Peak {
    second: u64,
    delay_ms: u64,
}

impl Peak {
    const fn is_remembered(self, now: UptimeMs) -> bool {
        now.0 / 1_000 < self.second + REMEMBERED_SECONDS
    }
}

impl Delays {
    /// No delay has been measured.
    #[must_use]
    pub const fn none() -> Self {
        Self { peaks: Vec::new() }
    }

    pub fn note(&mut self, delay_ms: u64, now: UptimeMs) {
        if delay_ms > DELAY_MAX_MS {
            return;
        }
        let second = now.0 / 1_000;
        self.peaks.retain(|peak| peak.is_remembered(now) && peak.delay_ms > delay_ms);
        if self.peaks.last().is_none_or(|peak| peak.second < second) {
            self.peaks.push(Peak { second, delay_ms });
        }
    }

    #[must_use]
    pub fn longest_ms(&self, now: UptimeMs) -> u64 {
        let longest = self.peaks.iter().find(|peak| peak.is_remembered(now));
        longest.map_or(0, |peak| peak.delay_ms)
    }

    /// How long to wait for the next answer: twice the longest delay, and at least `least_ms`.
    #[must_use]
    pub fn patience_ms(&self, least_ms: u64, now: UptimeMs) -> u64 {
        least_ms.max(2 * self.longest_ms(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patience_follows_the_longest_recent_delay_and_returns_with_it() {
        let mut delays = Delays::none();
        assert_eq!(delays.patience_ms(1_000, UptimeMs(0)), 1_000);
        delays.note(2_000, UptimeMs(3_000));
        delays.note(800, UptimeMs(6_000));
        delays.note(100, UptimeMs(7_000));
        for (now, expected) in [(7_000, 4_000), (12_999, 4_000), (13_000, 1_600), (16_000, 1_000)] {
            assert_eq!(delays.patience_ms(1_000, UptimeMs(now)), expected, "at {now}");
        }
    }

    #[test]
    fn an_outage_stretches_nothing() {
        let mut delays = Delays::none();
        delays.note(DELAY_MAX_MS + 1, UptimeMs(9_000));
        assert_eq!(delays.patience_ms(1_000, UptimeMs(9_000)), 1_000);
        delays.note(DELAY_MAX_MS, UptimeMs(9_000));
        assert_eq!(delays.patience_ms(1_000, UptimeMs(9_000)), PATIENCE_MAX_MS);
    }

    #[test]
    fn any_number_of_delays_takes_one_entry_for_each_remembered_second() {
        let mut delays = Delays::none();
        for step in 0..5_000 {
            delays.note(DELAY_MAX_MS - step, UptimeMs(step * 10));
            assert!(delays.peaks.len() as u64 <= REMEMBERED_SECONDS);
        }
    }
}
