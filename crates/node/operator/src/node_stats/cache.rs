//! The last stats that other nodes reported.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use tokio::sync::Notify;
use walrus_admin_api::snapshot::NodeStats;
use walrus_types::{NodeId, UptimeMs};

use crate::unavailable::Unavailable;

/// Newer stats than this are not requested again.
const FRESH_MS: u64 = 700;

/// The last stats of the other nodes. One entry for each node of the metadata.
#[derive(Debug, Default)]
pub struct StatsCache(Mutex<BTreeMap<NodeId, Cached>>, Notify);

/// The last stats of one node.
#[derive(Debug, Clone, Default)]
pub struct Cached {
    /// With the time at which they arrived.
    pub stats: Option<(Arc<NodeStats>, UptimeMs)>,
    /// Why the last request failed, if it did.
    pub error: Option<Unavailable>,
    requested_at: Option<UptimeMs>,
    is_awaited: bool,
}

impl StatsCache {
    /// The last stats of a node.
    pub fn of(&self, node: NodeId) -> Cached {
        self.0.lock().get(&node).cloned().unwrap_or_default()
    }

    /// Whether to request the stats of a node now. If so, the next request is due [`FRESH_MS`]
    /// later.
    pub fn is_due(&self, node: NodeId, now: UptimeMs) -> bool {
        let mut all = self.0.lock();
        let cached = all.entry(node).or_default();
        let is_due = cached.requested_at.is_none_or(|at| now.since(at) >= FRESH_MS);
        if is_due {
            cached.requested_at = Some(now);
            cached.is_awaited = true;
        }
        is_due
    }

    pub fn received(&self, node: NodeId, stats: Result<NodeStats, Unavailable>, now: UptimeMs) {
        let mut all = self.0.lock();
        let cached = all.entry(node).or_default();
        cached.is_awaited = false;
        self.1.notify_waiters();
        match stats {
            Ok(stats) => (cached.stats, cached.error) = (Some((Arc::new(stats), now)), None),
            Err(why) => cached.error = Some(why),
        }
    }

    /// Waits until no request to a `wanted` node is under way, whoever has sent it.
    pub async fn settled(&self, wanted: impl Fn(NodeId) -> bool) {
        loop {
            let received = self.1.notified();
            if !self.0.lock().iter().any(|(node, cached)| cached.is_awaited && wanted(*node)) {
                return;
            }
            received.await;
        }
    }

    pub fn keep_only(&self, nodes: &[NodeId]) {
        self.0.lock().retain(|node, _| nodes.contains(node));
    }
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::snapshot::{LeaseView, RaftView, StoreView, Traffic, WalView};

    use super::*;

    #[test]
    fn stats_are_requested_once_for_all_clients_at_the_same_time() {
        let cache = StatsCache::default();
        let node = NodeId(1);
        let now = UptimeMs(5_000);
        assert!(cache.is_due(node, now));
        assert!(!cache.is_due(node, UptimeMs(now.0 + FRESH_MS - 1)));
        assert!(cache.is_due(node, UptimeMs(now.0 + FRESH_MS)));
    }

    #[test]
    fn the_last_stats_stay_when_a_node_does_not_respond() {
        let cache = StatsCache::default();
        let node = NodeId(2);
        cache.received(node, Err(Unavailable::because("refused")), UptimeMs(1));
        assert!(cache.of(node).stats.is_none());
        cache.received(node, Ok(vitals()), UptimeMs(2));
        assert_eq!(cache.of(node).error, None);
        cache.received(node, Err(Unavailable::because("gone")), UptimeMs(3));
        let cached = cache.of(node);
        assert_eq!(cached.stats.map(|(_, at)| at), Some(UptimeMs(2)));
        assert_eq!(cached.error, Some(Unavailable::because("gone")));
        cache.keep_only(&[]);
        assert!(cache.of(node).error.is_none());
    }

    fn vitals() -> NodeStats {
        NodeStats {
            bucket: None,
            version: "0".into(),
            at_ms: walrus_types::TimestampMs(0),
            uptime_ms: 1,
            metadata_version: 1,
            raft: RaftView::default(),
            leases: LeaseView::default(),
            traffic: Traffic::default(),
            wal: WalView::default(),
            store: StoreView::default(),
            gc: None,
            disk: None,
            resident_bytes: None,
            cpu_ms: None,
            busiest: None,
            security: None,
            transactions: None,
            latencies: None,
            links: Vec::new(),
            disks: Vec::new(),
            status: None,
            racks: None,
            load: None,
        }
    }
}
