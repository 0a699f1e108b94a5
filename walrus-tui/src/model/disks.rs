//! Estimates how fast disks fill, from the free space of the last minutes.

use std::collections::{BTreeMap, VecDeque};

use walrus_admin_api::snapshot::Snapshot;
use walrus_types::{NodeId, UptimeMs};

/// Minimum time between two samples.
const EVERY_MS: u64 = 5_000;
/// Samples per disk: five minutes.
const SAMPLES_MAX: usize = 60;
/// Minimum time between the first and the last sample for an estimate.
const LEAST_MS: u64 = 10_000;

/// Samples of free space by node.
#[derive(Debug, Clone, Default)]
pub struct Disks(BTreeMap<NodeId, VecDeque<(UptimeMs, u64)>>);

impl Disks {
    /// Adds samples from a snapshot of `now`, for nodes that respond.
    pub fn take(&mut self, snapshot: &Snapshot, now: UptimeMs) {
        for entry in snapshot.nodes.iter().filter(|entry| entry.silent.is_none()) {
            let Some(disk) = entry.vitals.as_ref().and_then(|vitals| vitals.disk) else { continue };
            let samples = self.0.entry(entry.node.node).or_default();
            if samples.back().is_some_and(|(at, _)| now.since(*at) < EVERY_MS) {
                continue;
            }
            if samples.len() == SAMPLES_MAX {
                samples.pop_front();
            }
            samples.push_back((now, disk.free_bytes));
        }
        self.0.retain(|node, _| snapshot.nodes.iter().any(|entry| entry.node.node == *node));
    }

    /// Growth of the used space in bytes per second, negative if it shrinks; `None` without enough
    /// samples.
    #[must_use]
    pub fn grows(&self, node: NodeId) -> Option<f64> {
        let samples = self.0.get(&node)?;
        let (from, before) = samples.front()?;
        let (to, now) = samples.back()?;
        let ms = to.since(*from);
        (ms >= LEAST_MS).then(|| (*before as f64 - *now as f64) * 1_000.0 / ms as f64)
    }
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::snapshot::DiskView;

    use super::*;
    use crate::source::simulated::{Simulated, Size};

    #[test]
    fn a_disk_fills_as_what_is_free_shrinks_over_ten_seconds_at_least() {
        let mut disks = Disks::default();
        let mut tell = |seconds: u64, free: u64| {
            let mut snapshot = Simulated::new(1, Size { nodes: 1, partitions: 1 }).snapshot();
            let vitals = snapshot.nodes[0].vitals.as_mut().unwrap();
            vitals.disk = Some(DiskView { total_bytes: 20_000, free_bytes: free });
            disks.take(&snapshot, UptimeMs(seconds * 1_000));
            disks.grows(NodeId(1))
        };
        assert_eq!(tell(0, 10_000), None);
        assert_eq!(tell(5, 9_500), None);
        assert_eq!(tell(10, 9_000), Some(100.0));
        assert_eq!(tell(20, 14_000), Some(-200.0));
    }
}
