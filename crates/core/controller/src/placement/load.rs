//! What weighs on a node beside its number of partitions: traffic, and the use of its disk.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use walrus_types::UptimeMs;

const WINDOW_MS: u64 = 15_000;
/// Fewer bytes per second count as none.
const RATE_MIN: u64 = 16 << 10;
/// No leader moves for the sake of fewer bytes per second on a node.
pub(super) const BUSY_MIN: u64 = 1 << 20;

/// How much of a disk is used. Segments go from tight disks to roomy ones only, so that none
/// swings between two.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum Fullness {
    #[default]
    Roomy,
    /// From 80 %: other nodes get new segments first.
    Filling,
    /// From 85 %: its open segments roll to other nodes, and its oldest ones follow.
    Tight,
}

impl Fullness {
    #[must_use]
    pub fn of(free_bytes: u64, total_bytes: u64) -> Self {
        let used = u128::from(total_bytes.saturating_sub(free_bytes));
        match used * 100 / u128::from(total_bytes.max(1)) {
            0..80 => Self::Roomy,
            80..85 => Self::Filling,
            85.. => Self::Tight,
        }
    }
}

/// The lasting rates of partitions or nodes: the lower of two windows, so a burst counts nothing.
/// It has only the keys of the last three windows.
#[derive(Debug, Default)]
pub struct Traffic<K> {
    window: u64,
    /// Bytes, the current window first.
    windows: [BTreeMap<K, u64>; 3],
}

impl<K: Ord + Copy> Traffic<K> {
    pub fn add(&mut self, written: impl IntoIterator<Item = (K, u64)>, now: UptimeMs) {
        let window = self.window.max(now.0 / WINDOW_MS);
        for _ in (self.window..window).take(self.windows.len()) {
            self.windows.rotate_right(1);
            self.windows[0].clear();
        }
        self.window = window;
        for (key, bytes) in written {
            let sum = self.windows[0].entry(key).or_default();
            *sum = sum.saturating_add(bytes);
        }
    }

    /// Bytes per second.
    #[must_use]
    pub fn rates(&self) -> BTreeMap<K, u64> {
        let [_, last, before] = &self.windows;
        let rate = |(key, bytes): (&K, &u64)| {
            let rate = bytes.min(before.get(key)?) / (WINDOW_MS / 1_000);
            // Sums of rates must not overflow, whatever a node reports.
            (rate >= RATE_MIN).then_some((*key, rate.min(1 << 40)))
        };
        last.iter().filter_map(rate).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_traffic_that_lasts_counts() {
        for (why, seconds, rate, expected) in [
            ("it lasts", 0..60, 50_000, Some(50_000)),
            ("a burst", 46..59, 9_000_000, None),
            ("it has ended", 0..45, 50_000, None),
            ("a trickle", 0..60, 1_000, None),
        ] {
            let mut traffic = Traffic::default();
            for second in 0..=60 {
                traffic
                    .add(seconds.contains(&second).then_some(((), rate)), UptimeMs(second * 1_000));
            }
            assert_eq!(traffic.rates().get(&()).copied(), expected, "{why}");
        }
    }

    #[test]
    fn a_disk_is_tight_from_85_percent() {
        use Fullness::{Filling, Roomy, Tight};
        assert_eq!(
            [21, 20, 16, 15].map(|free| Fullness::of(free, 100)),
            [Roomy, Filling, Filling, Tight]
        );
    }
}
