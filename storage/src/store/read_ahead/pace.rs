//! Decides whether the disk is quick enough to be read past the page cache.
//!
//! A slow disk is as quick through the cache, and the cache then spares it the next reader of the
//! same records. A quick one serves that reader about as well as memory does.

use std::time::Duration;

/// A disk that reads fewer bytes in a microsecond is slow: 400 MB/s.
const QUICK_BYTES_PER_US: u128 = 400;
/// The rate is measured over this many bytes.
const WINDOW_BYTES: u64 = 64 << 20;
/// A slow disk is measured again after this time.
const PAUSE: Duration = Duration::from_secs(30);

/// The rate of all streams together, in the time in which at least one of them reads. Times count from
/// any fixed instant.
#[derive(Debug, Default)]
pub(super) struct Pace {
    reads: usize,
    counted_until: Duration,
    busy: Duration,
    bytes: u64,
    slow_until: Duration,
}

impl Pace {
    pub(super) fn is_quick(&self, now: Duration) -> bool {
        now >= self.slow_until
    }

    pub(super) fn read_begins(&mut self, now: Duration) {
        self.count_until(now);
        self.reads += 1;
    }

    pub(super) fn read_ends(&mut self, bytes: u64, now: Duration) {
        self.count_until(now);
        self.reads -= 1;
        self.bytes += bytes;
        if self.bytes < WINDOW_BYTES {
            return;
        }
        if u128::from(self.bytes) < self.busy.as_micros() * QUICK_BYTES_PER_US {
            self.slow_until = now + PAUSE;
        }
        self.bytes = 0;
        self.busy = Duration::ZERO;
    }

    fn count_until(&mut self, now: Duration) {
        if self.reads > 0 {
            self.busy += now.saturating_sub(self.counted_until);
        }
        self.counted_until = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads one window in pieces of 2 MiB; returns the time at its end.
    fn read_window(pace: &mut Pace, streams: u64, read_ms: u64, rest_ms: u64) -> Duration {
        let mut now = Duration::ZERO;
        for _ in 0..32 / streams {
            now += Duration::from_millis(rest_ms);
            (0..streams).for_each(|_| pace.read_begins(now));
            now += Duration::from_millis(read_ms);
            (0..streams).for_each(|_| pace.read_ends(2 << 20, now));
        }
        now
    }

    #[test]
    fn a_disk_is_slow_by_the_rate_of_all_its_reads_and_is_tried_again() {
        for (what, streams, read_ms, rest_ms, is_quick) in [
            ("2 GB/s", 1, 1, 0, true),
            ("200 MB/s", 1, 10, 0, false),
            ("a slow reader of a quick disk", 1, 1, 1000, true),
            ("eight streams share 1.6 GB/s", 8, 10, 0, true),
            ("eight streams share 200 MB/s", 8, 80, 0, false),
        ] {
            let mut pace = Pace::default();
            let now = read_window(&mut pace, streams, read_ms, rest_ms);
            assert_eq!(pace.is_quick(now), is_quick, "{what}");
            assert!(pace.is_quick(now + PAUSE), "{what}");
        }
    }
}
