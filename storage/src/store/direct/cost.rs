//! Decides from how many bytes on a direct write is cheaper, by what the disk has shown.
//!
//! A direct write saves writing the bytes a second time, and costs a flush of the file. So it pays
//! from the number of bytes that the disk writes in the time of that flush.

use std::time::Duration;

/// Below this, the entries and the file system's own writes eat up the saving.
const FROM_BYTES_MIN: u64 = 48 << 10;
const FROM_BYTES_MAX: u64 = 4 << 20;
/// Small appends wait for a round, so it should take no longer than this.
const ROUND_US: u64 = 25_000;
const ROUND_BYTES_MIN: u64 = 1 << 20;
const ROUND_BYTES_MAX: u64 = 8 << 20;

/// The rate is that of about this many recent bytes.
const WINDOW_BYTES: u64 = 48 << 20;
/// Fewer measurements could all be from one slow moment.
const ROUNDS_MIN: u32 = 16;

/// What the disk has shown. Without measurements, direct writes are tried from the least size on.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Cost {
    /// The shortest recent flush. Longer ones have waited for other writes.
    flush_us: Option<u64>,
    /// The time of the WAL's flushes while they overlap. The files of a round are then flushed
    /// together too.
    overlapping_us: Option<u64>,
    /// Sums over the recent rounds. An average of their rates would overlook the pauses of a disk
    /// that is throttled.
    bytes: u64,
    writing_us: u64,
    rounds: u32,
}

impl Cost {
    /// Reports the time of a flush: of a file, or of a few bytes in the WAL.
    pub(super) fn flushed(&mut self, took: Duration) {
        let us = micros(took);
        self.flush_us = Some(self.flush_us.map_or(us, |before| us.min(before + before / 32 + 1)));
    }

    /// Takes what the WAL has found out about the disk. It sees many more flushes than rounds do.
    pub(super) fn follow(&mut self, overlapping_flush: Option<Duration>) {
        self.overlapping_us = overlapping_flush.map(micros);
    }

    pub(super) const fn flushes_together(&self) -> bool {
        self.overlapping_us.is_some()
    }

    fn one_flush_us(&self) -> u64 {
        self.overlapping_us.or(self.flush_us).unwrap_or(0)
    }

    /// Reports the time in which `bytes` were written to `files` files and flushed.
    pub(super) fn written(&mut self, files: u64, bytes: u64, took: Duration) {
        let us = micros(took);
        let in_turn = if self.flushes_together() { 1 } else { files };
        let flushes = self.one_flush_us().saturating_mul(in_turn);
        // Where the flushes take most of the time, the rest says little.
        let writing = us.saturating_sub(flushes).max(us / 2).max(1);
        let old = |sum: u64| sum - sum / (WINDOW_BYTES / bytes.max(1)).max(2);
        self.bytes = old(self.bytes).saturating_add(bytes);
        self.writing_us = old(self.writing_us).saturating_add(writing);
        self.rounds = self.rounds.saturating_add(1);
    }

    /// The bytes of one segment from which a direct write is cheaper.
    pub(super) fn least_bytes(&self) -> u64 {
        self.bytes_in(self.file_us()).clamp(FROM_BYTES_MIN, FROM_BYTES_MAX)
    }

    /// The fixed cost of one file: its bytes and its new length are two writes, then a flush.
    fn file_us(&self) -> u64 {
        self.one_flush_us().saturating_mul(2)
    }

    /// The greatest size of a round.
    pub(super) fn round_bytes(&self) -> u64 {
        // Each further round would cost a slow flush.
        if self.flushes_together() && self.rounds < ROUNDS_MIN {
            return ROUND_BYTES_MAX;
        }
        self.bytes_in(ROUND_US).clamp(ROUND_BYTES_MIN, ROUND_BYTES_MAX).max(2 * self.least_bytes())
    }

    pub(super) const fn is_measured(&self) -> bool {
        self.flush_us.is_some()
    }

    fn bytes_in(&self, us: u64) -> u64 {
        if self.rounds < ROUNDS_MIN {
            return 0;
        }
        (self.bytes / self.writing_us.max(1)).saturating_mul(us)
    }
}

fn micros(took: Duration) -> u64 {
    u64::try_from(took.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn measured(flush_us: u64, megabytes_per_s: u64) -> Cost {
        let mut cost = Cost::default();
        for _ in 0..100 {
            cost.flushed(Duration::from_micros(flush_us));
            let took = 2 * flush_us + 8_000_000 / megabytes_per_s;
            cost.written(2, 8_000_000, Duration::from_micros(took));
        }
        cost
    }

    #[test]
    fn a_direct_write_pays_from_the_bytes_that_the_disk_writes_during_one_flush() {
        for (disk, flush_us, megabytes_per_s, least, round) in [
            ("flushes cost nothing", 10, 1000, FROM_BYTES_MIN, ROUND_BYTES_MAX),
            ("fast", 100, 2000, 400_000, ROUND_BYTES_MAX),
            ("on the network", 1000, 200, 400_000, 5_000_000),
            ("spinning", 10_000, 160, 3_200_000, 6_400_000),
            ("throttled", 1000, 10, FROM_BYTES_MIN, ROUND_BYTES_MIN),
        ] {
            let cost = measured(flush_us, megabytes_per_s);
            for (found, expected) in [(cost.least_bytes(), least), (cost.round_bytes(), round)] {
                assert!(
                    found.abs_diff(expected) <= expected / 50,
                    "{disk}: {found} for {expected}"
                );
            }
        }
    }

    #[test]
    fn the_pauses_of_a_throttled_disk_count() {
        let mut cost = measured(100, 2000);
        for round in 1..=200 {
            let took = if round % 4 == 0 { 116_000 } else { 4000 };
            cost.written(0, 8_000_000, Duration::from_micros(took));
        }
        assert!(cost.least_bytes() < 64 << 10, "{cost:?}");
    }

    #[test]
    fn one_slow_flush_changes_little_and_many_do() {
        let mut cost = measured(100, 2000);
        cost.flushed(Duration::from_secs(1));
        assert!(cost.least_bytes() < 420_000, "{cost:?}");
        (0..200).for_each(|_| cost.flushed(Duration::from_millis(1)));
        assert!(cost.least_bytes() > 3_800_000, "{cost:?}");
    }
}
