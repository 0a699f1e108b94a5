//! The latest stats of each node, over all sources.
//!
//! After a switch to another endpoint, that node may have no stats of a node that has failed, while
//! the previous endpoint had them.

use std::{collections::BTreeMap, sync::Arc};

use walrus_admin_api::snapshot::{NodeEntry, NodeStats, Snapshot};
use walrus_types::{NodeId, UptimeMs};

/// The latest stats of each node, with their time on the console's clock.
#[derive(Debug, Clone, Default)]
pub struct LastStats(BTreeMap<NodeId, (NodeStats, UptimeMs)>);

impl LastStats {
    /// Stores the stats of a snapshot, and adds newer stats to it that are known here. Only then a
    /// shared snapshot is copied.
    pub fn exchange(&mut self, snapshot: &mut Arc<Snapshot>, now: UptimeMs) {
        for at in 0..snapshot.nodes.len() {
            if let Some((vitals, age_ms)) = self.exchange_one(&snapshot.nodes[at], now) {
                let entry = &mut Arc::make_mut(snapshot).nodes[at];
                entry.vitals = Some(vitals);
                entry.vitals_age_ms = Some(age_ms);
            }
        }
        self.0.retain(|node, _| snapshot.nodes.iter().any(|entry| entry.node.node == *node));
    }

    /// Stores the stats of one node, or returns newer ones with their age.
    fn exchange_one(&mut self, entry: &NodeEntry, now: UptimeMs) -> Option<(NodeStats, u64)> {
        let node = entry.node.node;
        let told = entry.vitals.as_ref().zip(entry.vitals_age_ms);
        let told = told.map(|(vitals, age)| (vitals, UptimeMs(now.0.saturating_sub(age))));
        match (told, self.0.get(&node)) {
            (Some((told, told_at)), known) if known.is_none_or(|(_, at)| *at <= told_at) => {
                self.0.insert(node, (told.clone(), told_at));
                None
            }
            (_, known) => known.map(|(known, at)| (known.clone(), now.since(*at))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::source::simulated::{Simulated, Size};

    #[test]
    fn the_newer_of_what_was_told_and_what_is_known_is_shown() {
        let at = |age: Option<u64>| {
            let mut snapshot = Simulated::new(1, Size { nodes: 1, partitions: 1 }).snapshot();
            let entry = &mut snapshot.nodes[0];
            entry.vitals_age_ms = age;
            if age.is_none() {
                entry.vitals = None;
            }
            snapshot
        };
        // When, how old what is told is then, and how old what is shown is.
        let told = [
            (1_000, None, None),
            (2_000, Some(500), Some(500)),
            (3_000, None, Some(1_500)),
            (4_000, Some(4_000), Some(2_500)),
            (5_000, Some(0), Some(0)),
        ];
        let mut last_stats = LastStats::default();
        for (now, age, expected) in told {
            let mut snapshot = Arc::new(at(age));
            let before = Arc::clone(&snapshot);
            last_stats.exchange(&mut snapshot, UptimeMs(now));
            assert_eq!(snapshot.nodes[0].vitals_age_ms, expected, "at {now}");
            assert_eq!(snapshot.nodes[0].vitals.is_some(), expected.is_some());
            assert_eq!(Arc::ptr_eq(&snapshot, &before), age == expected, "copied for nothing");
        }
    }
}
