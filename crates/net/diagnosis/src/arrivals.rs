//! When the records that a group has not read have arrived, by the uptime of whoever watches it.
//!
//! Timestamps of records come from the clocks of producers, and a backfill has old ones on purpose.
//! The log end offsets that were seen set limits to the age of a record.

use std::collections::VecDeque;

use walrus_types::{Offset, UptimeMs};

/// With more, every second one is dropped, so the limits only become wider.
const SAMPLES_MAX: usize = 16;
/// A timestamp within this time of the limits is believed, because producers collect batches.
const TOLERANCE_MS: u64 = 5_000;

/// Log end offsets with the times at which they were seen, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct Arrivals(VecDeque<(UptimeMs, Offset)>);

impl Arrivals {
    /// Notes that the group has to read `next` of the records before `end`.
    pub(crate) fn observe(&mut self, next: Offset, end: Offset, now: UptimeMs) {
        // A cut has shortened the log, so the earlier samples are about other records.
        if self.0.back().is_some_and(|(_, last)| *last > end) {
            self.0.clear();
        }
        self.0.push_back((now, end));
        while self.0.get(1).is_some_and(|(_, end)| *end <= next) {
            self.0.pop_front();
        }
        if self.0.len() > SAMPLES_MAX {
            // The first two enclose the arrival of the next record, so they stay.
            let mut at = 0;
            self.0.retain(|_| {
                at += 1;
                at <= 2 || at % 2 == 1
            });
        }
    }

    /// The age of the record at `next`, which is `by_timestamp_ms` unless that is impossible.
    pub(crate) fn age_ms(&self, next: Offset, by_timestamp_ms: u64, now: UptimeMs) -> u64 {
        if let Some((absent_at, _)) = self.0.iter().rfind(|(_, end)| *end <= next)
            && by_timestamp_ms > now.since(*absent_at) + TOLERANCE_MS
        {
            return now.since(*absent_at);
        }
        if let Some((present_at, _)) = self.0.iter().find(|(_, end)| *end > next)
            && by_timestamp_ms + TOLERANCE_MS < now.since(*present_at)
        {
            return now.since(*present_at);
        }
        by_timestamp_ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timestamp_that_contradicts_the_arrival_of_its_record_is_corrected() {
        let mut arrivals = Arrivals::default();
        for second in 0..=100 {
            arrivals.observe(Offset(10), Offset(second), UptimeMs(second.unsigned_abs() * 1_000));
        }
        assert!(arrivals.0.len() <= SAMPLES_MAX);
        let age_ms =
            |by_timestamp_ms| arrivals.age_ms(Offset(10), by_timestamp_ms, UptimeMs(100_000));
        assert_eq!(age_ms(89_500), 89_500);
        assert_eq!(age_ms(7_200_000), 90_000, "the clock of the producer is behind");
        assert_eq!(age_ms(0), 89_000, "the clock of the producer is ahead");
    }
}
