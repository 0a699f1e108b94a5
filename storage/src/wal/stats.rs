//! The counters of a WAL.

use std::time::Duration;

use super::Lsn;

/// The number of buckets of [`Latency`]. The last one counts everything from about 18 minutes up.
pub const LATENCY_BUCKETS: usize = 32;

/// A histogram of flush times. Bucket `i` counts those below `2^i` microseconds that are not in a
/// lower bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Latency {
    /// The count of each bucket.
    pub buckets: [u64; LATENCY_BUCKETS],
    /// The number of flushes.
    pub count: u64,
    /// The sum of all times, in microseconds.
    pub sum_us: u64,
    /// The longest time, in microseconds.
    pub max_us: u64,
}

impl Latency {
    /// Adds one flush.
    pub fn record(&mut self, took: Duration) {
        let us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        let bucket = (u64::BITS - us.leading_zeros()) as usize;
        self.buckets[bucket.min(LATENCY_BUCKETS - 1)] += 1;
        self.count += 1;
        self.sum_us = self.sum_us.saturating_add(us);
        self.max_us = self.max_us.max(us);
    }

    /// An upper bound for the given share of all flushes, in microseconds; 0 when there were none.
    #[must_use]
    pub fn quantile_us(&self, share: f64) -> u64 {
        let mut seen = 0u64;
        for (bucket, count) in self.buckets.iter().enumerate() {
            seen += count;
            if *count > 0 && seen as f64 >= share * self.count as f64 {
                return (1u64 << bucket).min(self.max_us.max(1));
            }
        }
        0
    }
}

/// The counters and state of a WAL since it was opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct WalStats {
    /// Groups that became durable, marks included.
    pub groups: u64,
    /// Entries that became durable.
    pub entries: u64,
    /// Bytes that became durable, with heads and padding.
    pub bytes: u64,
    /// The time from submitting a group until it was durable.
    pub flush: Latency,
    /// Bytes of entries that wait for a group.
    pub queued_bytes: u64,
    /// Appends that were refused because the queue was full.
    pub refused_full: u64,
    /// Bytes of files with groups that are not released.
    pub ring_used_bytes: u64,
    /// Bytes of all files.
    pub ring_bytes: u64,
    /// The number of files that exist.
    pub files_ready: u32,
    /// All groups below this one are released.
    pub released: Lsn,
    /// The oldest group in the files.
    pub oldest: Lsn,
    /// All groups up to this one are durable.
    pub durable: Lsn,
    /// The number of the next group.
    pub next: Lsn,
    /// The age of the oldest group in flight.
    pub oldest_flush_age: Option<Duration>,
    /// A durable group records everything that is durable and released.
    pub settled: bool,
    /// Entries wait because the next file has groups that are not released.
    pub ring_full: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_latency_falls_into_the_bucket_of_its_power_of_two() {
        let mut latency = Latency::default();
        for (us, bucket) in
            [(0, 0), (1, 1), (2, 2), (3, 2), (127, 7), (128, 8), (u64::MAX / 4096, 31)]
        {
            let before = latency.buckets[bucket];
            latency.record(Duration::from_micros(us));
            assert_eq!(latency.buckets[bucket], before + 1, "{us} us");
        }
        assert_eq!(latency.count, 7);
    }

    #[test]
    fn a_quantile_is_an_upper_bound() {
        let mut latency = Latency::default();
        for _ in 0..99 {
            latency.record(Duration::from_micros(100));
        }
        latency.record(Duration::from_micros(5000));
        assert_eq!(latency.quantile_us(0.5), 128);
        assert_eq!(latency.quantile_us(1.0), 5000);
        assert_eq!(Latency::default().quantile_us(0.5), 0);
    }
}
