//! Decides whether the write-ahead log goes to kept files. Times are those since any fixed instant.
//!
//! A flush of a new file costs more than one of the ring, and small parts of many segments are slow
//! to read. So files are kept only while few segments get nearly all bytes, in large groups.

use std::time::Duration;

/// The time over which the load is measured.
const WINDOW: Duration = Duration::from_millis(500);
/// A segment is hot if so much of it waits to be written. This also limits the number of segments
/// that share a file.
const HOT_BYTES_MIN: u64 = 256 << 10;
/// The least mean size of the batches of a hot segment.
const BATCH_BYTES_MIN: u64 = 8 << 10;
/// The least mean size of the log's groups, to begin with and to go on.
const GROUP_BYTES_MIN: [u64; 2] = [32 << 10, 24 << 10];
/// The least share of hot segments in all bytes, in per cent, to begin with and to go on.
const HOT_PERCENT_MIN: [u64; 2] = [90, 85];

/// Which files of the write-ahead log are kept as the home of their batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Keeping {
    /// None. Files that were kept before are still read, and given up in time.
    #[default]
    Never,
    /// Those that a few busy partitions fill.
    WhenHot,
    /// All, whatever they have. This makes most workloads slower, and is meant for tests.
    Always,
}

/// What a segment has waiting to be written.
#[derive(Debug, Clone, Copy)]
pub(super) struct Waiting {
    /// All its bytes that wait.
    pub(super) bytes: u64,
    /// The mean size of the batches that are written next.
    pub(super) batch_bytes: u64,
    /// It has bytes in the kept file of those batches already.
    pub(super) is_user: bool,
}

impl Keeping {
    /// Whether these batches stay in a kept file if they lie in one.
    pub(super) const fn is_hot(self, waiting: Waiting) -> bool {
        match self {
            Self::Never => false,
            Self::WhenHot => {
                waiting.batch_bytes >= BATCH_BYTES_MIN
                    && (waiting.bytes >= HOT_BYTES_MIN || waiting.is_user)
            }
            Self::Always => true,
        }
    }
}

/// The counters of a store. They only increase.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Load {
    /// The bytes of batches that have gone from the log to their segments, and the hot ones of them.
    pub(super) bytes: u64,
    pub(super) hot_bytes: u64,
    /// The groups of the log, and their bytes.
    pub(super) groups: u64,
    pub(super) group_bytes: u64,
}

#[derive(Debug)]
pub(super) struct Heat {
    /// The least rate of hot bytes to begin with. Half of it is enough to go on.
    bytes_per_s_min: u64,
    window_began: Duration,
    before: Load,
    wants_files: bool,
}

impl Heat {
    pub(super) fn new(bytes_per_s_min: u64) -> Self {
        let before = Load::default();
        Self { bytes_per_s_min, window_began: Duration::ZERO, before, wants_files: false }
    }

    /// Whether the next turn of the log should go to a kept file.
    pub(super) fn wants_files(&mut self, keeping: Keeping, load: Load, now: Duration) -> bool {
        let passed = now.saturating_sub(self.window_began);
        if passed >= WINDOW {
            self.wants_files = match keeping {
                Keeping::Never => false,
                Keeping::WhenHot => self.was_hot(load, passed),
                Keeping::Always => load.hot_bytes > self.before.hot_bytes,
            };
            self.window_began = now;
            self.before = load;
        }
        self.wants_files
    }

    /// Wants no file until the next window has been judged.
    pub(super) const fn pause(&mut self) {
        self.wants_files = false;
    }

    fn was_hot(&self, load: Load, passed: Duration) -> bool {
        let goes_on = usize::from(self.wants_files);
        let hot_bytes = load.hot_bytes - self.before.hot_bytes;
        let bytes = load.bytes - self.before.bytes;
        let groups = load.groups - self.before.groups;
        let group_bytes = load.group_bytes - self.before.group_bytes;
        let bytes_per_s = u128::from(hot_bytes) * 1000 / passed.as_millis();
        hot_bytes > 0
            && bytes_per_s >= u128::from(self.bytes_per_s_min >> goes_on)
            && hot_bytes * 100 >= bytes * HOT_PERCENT_MIN[goes_on]
            && group_bytes >= groups * GROUP_BYTES_MIN[goes_on]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;
    /// A second of a producer with default settings.
    const HOT: Load =
        Load { bytes: 100 * MIB, hot_bytes: 100 * MIB, groups: 600, group_bytes: 102 * MIB };

    /// What is wanted after each of these seconds.
    fn wanted(keeping: Keeping, seconds: &[Load]) -> Vec<bool> {
        let mut heat = Heat::new(8 * MIB);
        let mut sum = Load::default();
        let mut wanted = Vec::new();
        for (second, load) in (1..).zip(seconds) {
            sum.bytes += load.bytes;
            sum.hot_bytes += load.hot_bytes;
            sum.groups += load.groups;
            sum.group_bytes += load.group_bytes;
            wanted.push(heat.wants_files(keeping, sum, Duration::from_secs(second)));
        }
        wanted
    }

    #[test]
    fn files_are_kept_only_for_many_hot_bytes_in_large_groups() {
        let slow = Load { bytes: MIB, hot_bytes: MIB, groups: 6, group_bytes: MIB };
        let mixed = Load { hot_bytes: 70 * MIB, ..HOT };
        let small_groups = Load { groups: 6_000, ..HOT };
        for other in [slow, mixed, small_groups, Load::default()] {
            assert_eq!(wanted(Keeping::WhenHot, &[other, HOT, other]), [false, true, false]);
        }
        assert_eq!(wanted(Keeping::Never, &[HOT]), [false]);
    }

    #[test]
    fn a_load_near_a_limit_changes_nothing() {
        let near = Load { hot_bytes: 87 * MIB, ..HOT };
        assert_eq!(wanted(Keeping::WhenHot, &[near, HOT, near]), [false, true, true]);
    }

    #[test]
    fn only_large_batches_of_a_busy_segment_stay_in_a_kept_file() {
        let busy = Waiting { bytes: MIB, batch_bytes: 15_000, is_user: false };
        let rest = Waiting { bytes: 15_000, ..busy };
        assert!(Keeping::WhenHot.is_hot(busy));
        assert!(!Keeping::WhenHot.is_hot(Waiting { batch_bytes: 1_000, ..busy }));
        assert!(!Keeping::WhenHot.is_hot(rest));
        assert!(Keeping::WhenHot.is_hot(Waiting { is_user: true, ..rest }));
    }
}
