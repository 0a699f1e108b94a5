//! Decides how many groups are in flight, by the time that flushes take.
//!
//! On a fast disk the log's thread flushes by itself, which costs least. On a slow one, an entry would
//! then wait for the flush in progress and for its own. So there the flushes overlap: a group begins
//! while earlier ones are on their way.
//!
//! That helps only if the disk serves them side by side, as network volumes do. If overlapping makes each
//! flush slower, the log goes back, and tries again less and less often. There is no clock here.

use std::time::Duration;

/// A disk is slow if its flushes take this long.
pub(super) const SLOW_FLUSH: Duration = Duration::from_millis(1);
/// Each decision is based on this many flushes.
const SAMPLES: u32 = 8;
/// One group is packed and written while the one before it is flushed.
const UNPACED_MAX: usize = 2;
/// Further groups that are not full begin this often in the time of a flush. More would use up the
/// operations that a volume allows, and would shorten the wait very little.
const STARTS_PER_FLUSH: u32 = 4;
/// The most decisions between two attempts.
const SKIP_MAX: u32 = 1024;

/// When the next group may begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Start {
    Now,
    After(Duration),
    AfterFlush,
}

#[derive(Debug, Default)]
pub(super) struct Overlap {
    /// While flushes overlap, the time that one has taken without that.
    alone: Option<Duration>,
    samples: Samples,
    /// Decisions that still make no attempt, and their number after the next failure.
    skip: u32,
    next_skip: u32,
}

#[derive(Debug, Default)]
struct Samples {
    count: u32,
    sum: Duration,
    has_quick: bool,
}

impl Overlap {
    /// The time of a flush, while flushes overlap.
    pub(super) const fn flush_time(&self) -> Option<Duration> {
        self.alone
    }

    /// Decides for a group while others are `in_flight`, the last of them `since_last`.
    pub(super) fn start(&self, in_flight: usize, since_last: Duration, is_full: bool) -> Start {
        if in_flight < UNPACED_MAX {
            return Start::Now;
        }
        let Some(alone) = self.alone else { return Start::AfterFlush };
        let rest = (alone / STARTS_PER_FLUSH).saturating_sub(since_last);
        if is_full || rest.is_zero() { Start::Now } else { Start::After(rest) }
    }

    /// Reports the time from the start of a group until it was durable.
    pub(super) fn flushed(&mut self, took: Duration) {
        self.samples.count += 1;
        self.samples.sum += took;
        self.samples.has_quick |= took < SLOW_FLUSH;
        if self.samples.count < SAMPLES {
            return;
        }
        let Samples { count, sum, has_quick } = std::mem::take(&mut self.samples);
        let mean = sum / count;
        // A busy processor delays many flushes of a fast disk, but rarely all of them.
        if has_quick {
            self.alone = None;
            return;
        }
        match self.alone {
            None if self.skip > 0 => self.skip -= 1,
            None => self.alone = Some(mean),
            Some(alone) if mean > alone + alone / 2 => {
                self.alone = None;
                self.skip = self.next_skip;
                self.next_skip = (self.next_skip * 4).clamp(1, SKIP_MAX);
            }
            Some(alone) => {
                self.alone = Some(alone.min(mean));
                self.next_skip /= 2;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FLUSH: Duration = Duration::from_millis(8);

    /// The share of 100,000 flushes that overlap, in percent. `disk` gets the number of a flush and
    /// whether it overlaps, and returns its time.
    fn overlapping_percent(disk: impl Fn(u32, bool) -> Duration) -> u32 {
        let mut overlap = Overlap::default();
        let mut count = 0;
        for number in 0..100_000 {
            let overlaps = overlap.flush_time().is_some();
            count += u32::from(overlaps);
            overlap.flushed(disk(number, overlaps));
        }
        count / 1000
    }

    #[test]
    fn flushes_overlap_only_on_a_slow_disk_that_serves_them_side_by_side() {
        let quick = SLOW_FLUSH / 10;
        assert_eq!(overlapping_percent(|_, _| FLUSH), 99);
        assert_eq!(overlapping_percent(|_, _| quick), 0);
        let beside_busy_processor = |number, _| if number % 5 == 0 { quick } else { FLUSH };
        assert_eq!(overlapping_percent(beside_busy_processor), 0);
        let one_at_a_time = |_, overlaps| if overlaps { 4 * FLUSH } else { FLUSH };
        assert_eq!(overlapping_percent(one_at_a_time), 0);
        let becomes_slower = |number, _| if number < 500 { FLUSH } else { 10 * FLUSH };
        assert_eq!(overlapping_percent(becomes_slower), 99);
    }

    #[test]
    fn only_full_groups_begin_without_a_distance_to_two_others() {
        let mut overlap = Overlap::default();
        assert_eq!(overlap.start(1, Duration::ZERO, false), Start::Now);
        assert_eq!(overlap.start(2, FLUSH, true), Start::AfterFlush);
        for _ in 0..SAMPLES {
            overlap.flushed(FLUSH);
        }
        assert_eq!(overlap.start(2, FLUSH / 8, false), Start::After(FLUSH / 8));
        assert_eq!(overlap.start(2, FLUSH / 4, false), Start::Now);
        assert_eq!(overlap.start(7, Duration::ZERO, true), Start::Now);
    }
}
