//! Reports which replicas are out of sync from the leaders to all nodes. Kafka's in-sync replicas
//! are the live replicas without these.
//!
//! Only the leader decides which replicas are in sync, in [`Senders`](crate::Senders). Heartbeats
//! carry the replicas that are not to the controller, and its responses carry them to every node. A
//! list is sent only until the other side has acknowledged it:
//!
//! ```text
//!  leader: OwnOutOfSync ──version, list──> controller: Board ──edition, list──> every node: Shown
//!                       <──version──────                   <──edition──────
//! ```
//!
//! These lists only inform clients. They are about two seconds late, which is little compared with
//! the lag that puts a replica on them. Lists of a segment that has a successor are ignored. A new
//! controller publishes nothing until all live leaders have reported; until then nodes show the
//! lists of the previous controller.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_types::{BrokerEpoch, Epoch, NodeId, TopicPartition};

use crate::roll::UptimeMs;

/// Segments in one list. All live replicas of further segments are shown as in sync.
pub const OUT_OF_SYNC_MAX: usize = 10_000;
/// Interval at which a leader checks its followers, and at which the controller publishes a new
/// edition.
pub const LOOK_EACH_MS: u64 = 1_000;
/// Delay before a new controller publishes. In this time all live nodes send a heartbeat, and dead
/// ones are fenced.
pub const WHOLE_AFTER_MS: u64 = 1_500;

/// The replicas of an open segment that are out of sync.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutOfSync {
    pub partition: TopicPartition,
    pub epoch: Epoch,
    pub replicas: Vec<NodeId>,
}

/// The leader's part of a heartbeat.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct LagReport {
    /// The version of its list. Increases with each change within a broker epoch; 0 is the empty
    /// list at the start.
    pub version: u64,
    /// The list, until the controller has acknowledged this version.
    pub list: Option<Vec<OutOfSync>>,
    /// The edition that this node has.
    pub edition: Edition,
}

/// One version of the controller's published list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Edition {
    /// The Raft term of that controller.
    pub term: u64,
    /// Increases with each change within the term.
    pub number: u64,
}

/// The controller's part of a heartbeat response.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Published {
    /// The version of the node's own list that the controller has.
    pub version: u64,
    /// The current edition.
    pub edition: Edition,
    /// Its content, if the node has another edition.
    pub list: Option<Vec<OutOfSync>>,
}

/// The list of one leader.
#[derive(Debug, Clone, Default)]
pub struct OwnOutOfSync {
    list: Vec<OutOfSync>,
    version: u64,
    /// The version that the controller has acknowledged.
    acknowledged: u64,
    looked_at: Option<UptimeMs>,
}

impl OwnOutOfSync {
    /// Whether the leader should check its followers again.
    #[must_use]
    pub fn is_due(&self, now: UptimeMs) -> bool {
        self.looked_at.is_none_or(|at| now.since(at) >= LOOK_EACH_MS)
    }

    /// Replaces the list after a check. The order of `behind` does not matter.
    pub fn update(&mut self, mut behind: Vec<OutOfSync>, now: UptimeMs) {
        self.looked_at = Some(now);
        behind.sort_by_key(|behind| (behind.partition, behind.epoch));
        behind.truncate(OUT_OF_SYNC_MAX);
        if behind != self.list {
            self.list = behind;
            self.version += 1;
        }
    }

    /// The report for the next heartbeat. `shown` is what this node has received.
    #[must_use]
    pub fn report(&self, shown: &Shown) -> LagReport {
        let is_had = self.acknowledged == self.version;
        let list = (!is_had).then(|| self.list.clone());
        LagReport { version: self.version, list, edition: shown.edition }
    }

    /// The controller acknowledged a version.
    pub const fn acknowledged(&mut self, version: u64) {
        self.acknowledged = version;
    }
}

#[derive(Debug, Clone)]
struct Reported {
    broker_epoch: BrokerEpoch,
    version: u64,
    list: Vec<OutOfSync>,
}

/// The reports that a controller received, and the list that it publishes.
#[derive(Debug, Clone)]
pub struct Board {
    reports: BTreeMap<NodeId, Reported>,
    edition: Edition,
    /// Whether the edition contains all reports.
    is_current: bool,
    /// The earliest time of the next edition.
    next_at: UptimeMs,
}

impl Board {
    /// The state of a new controller in this Raft term.
    #[must_use]
    pub const fn begin(term: u64, now: UptimeMs) -> Self {
        let next_at = UptimeMs(now.0.saturating_add(WHOLE_AFTER_MS));
        let edition = Edition { term, number: 0 };
        Self { reports: BTreeMap::new(), edition, is_current: false, next_at }
    }

    /// Adds the report of a node. Outdated reports, and those of an earlier broker epoch, are
    /// ignored.
    pub fn receive(&mut self, node: NodeId, broker_epoch: BrokerEpoch, report: &LagReport) {
        let Some(list) = &report.list else { return };
        let known = self.reports.get(&node).map(|known| (known.broker_epoch, known.version));
        if known.is_some_and(|known| known >= (broker_epoch, report.version)) {
            return;
        }
        let list = list.iter().take(OUT_OF_SYNC_MAX).cloned().collect();
        self.reports.insert(node, Reported { broker_epoch, version: report.version, list });
        self.is_current = false;
    }

    /// Drops the reports of all other broker epochs.
    pub fn retain(&mut self, lives: impl Fn(NodeId, BrokerEpoch) -> bool) {
        let before = self.reports.len();
        self.reports.retain(|node, known| lives(*node, known.broker_epoch));
        self.is_current &= self.reports.len() == before;
    }

    /// The response to a node in this broker epoch that has the edition `shown`.
    pub fn publish(
        &mut self,
        node: NodeId,
        broker_epoch: BrokerEpoch,
        shown: Edition,
        now: UptimeMs,
    ) -> Published {
        if !self.is_current && now >= self.next_at {
            self.edition.number += 1;
            self.is_current = true;
            self.next_at = UptimeMs(now.0.saturating_add(LOOK_EACH_MS));
        }
        let known = self.reports.get(&node).filter(|known| known.broker_epoch == broker_epoch);
        let version = known.map_or(0, |known| known.version);
        let is_out = self.edition.number > 0;
        if !is_out || shown == self.edition {
            return Published { version, edition: shown, list: None };
        }
        let all = self.reports.values().flat_map(|known| &known.list);
        let list = all.take(OUT_OF_SYNC_MAX).cloned().collect();
        Published { version, edition: self.edition, list: Some(list) }
    }
}

/// What a node shows of all segments, whoever leads them. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Shown {
    edition: Edition,
    behind: Arc<BTreeMap<(TopicPartition, Epoch), Vec<NodeId>>>,
}

impl Shown {
    /// The version of the list: the same one has the same replicas.
    #[must_use]
    pub const fn edition(&self) -> Edition {
        self.edition
    }

    /// Applies the controller's response.
    pub fn apply(&mut self, published: &Published) {
        let Some(list) = &published.list else { return };
        let each =
            list.iter().map(|behind| ((behind.partition, behind.epoch), behind.replicas.clone()));
        *self = Self { edition: published.edition, behind: Arc::new(each.collect()) };
    }

    /// Whether a replica of that open segment is in sync, as far as this node knows.
    #[must_use]
    pub fn is_in_sync(&self, partition: TopicPartition, epoch: Epoch, replica: NodeId) -> bool {
        !self.behind.get(&(partition, epoch)).is_some_and(|behind| behind.contains(&replica))
    }
}

#[cfg(test)]
mod tests;
