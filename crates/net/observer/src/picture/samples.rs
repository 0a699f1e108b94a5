//! An offset over the last minutes.

use std::collections::VecDeque;

use walrus_types::{Offset, UptimeMs};

/// Older samples are dropped.
pub(super) const WINDOW_MS: u64 = 300_000;
/// With more, every second one of the older half is dropped.
const SAMPLES_MAX: usize = 16;

/// The times and offsets, the oldest first. An offset that stays the same takes two samples.
#[derive(Debug, Default)]
pub(super) struct Samples(VecDeque<(UptimeMs, Offset)>);

impl Samples {
    pub(super) fn add(&mut self, now: UptimeMs, offset: Offset) {
        // The topic was created again, or the group was reset.
        if self.0.back().is_some_and(|(_, last)| *last > offset) {
            self.0.clear();
        }
        if self.0.iter().rev().take(2).filter(|(_, same)| *same == offset).count() == 2 {
            self.0.pop_back();
        }
        while self.0.get(1).is_some_and(|(at, _)| now.since(*at) >= WINDOW_MS) {
            self.0.pop_front();
        }
        if self.0.len() == SAMPLES_MAX {
            for at in 1..=SAMPLES_MAX / 4 {
                self.0.remove(at);
            }
        }
        self.0.push_back((now, offset));
    }

    /// The time from the first sample to the last.
    pub(super) fn span_ms(&self) -> u64 {
        self.0.back().zip(self.0.front()).map_or(0, |(last, first)| last.0.since(first.0))
    }

    /// The growth per second over about the last `window_ms`; `None` before the second sample.
    pub(super) fn per_second(&self, window_ms: u64) -> Option<f64> {
        let (now, last) = *self.0.back()?;
        let at = self.0.iter().rposition(|(at, _)| now.since(*at) >= window_ms).unwrap_or(0);
        let (then, first) = self.0[at];
        let (_, following) = *self.0.get(at + 1)?;
        // An offset that had not changed by the next sample was the same when the window began.
        let over_ms =
            if following == first { now.since(then).min(window_ms) } else { now.since(then) };
        Some((last.since(first) as f64 * 1e6 / over_ms.max(1) as f64).round() / 1e3)
    }

    /// The first time at which the offset was greater than this one.
    pub(super) fn first_beyond(&self, offset: Offset) -> Option<UptimeMs> {
        self.0.iter().find(|(_, seen)| *seen > offset).map(|(at, _)| *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rate_needs_two_samples_and_follows_a_change_within_its_window() {
        let mut samples = Samples::default();
        samples.add(UptimeMs(0), Offset(5));
        assert_eq!(samples.per_second(10_000), None);
        for second in 1..=600_u32 {
            let written = i64::from(second.saturating_sub(595)) * 100;
            samples.add(UptimeMs(u64::from(second) * 1_000), Offset(5 + written));
        }
        assert_eq!(samples.per_second(10_000), Some(50.0));
    }

    #[test]
    fn a_busy_partition_has_a_bounded_number_of_samples_and_its_true_rate() {
        let mut samples = Samples::default();
        for second in 0..1_000_u32 {
            samples.add(UptimeMs(u64::from(second) * 1_000), Offset(i64::from(second) * 7));
            assert!(samples.0.len() <= SAMPLES_MAX);
        }
        assert_eq!(samples.per_second(WINDOW_MS), Some(7.0));
    }
}
