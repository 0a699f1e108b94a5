//! Totals over all partitions. For each snapshot only the topics are counted that differ from the
//! previous one.

use std::{collections::BTreeMap, sync::Arc};

use walrus_admin_api::snapshot::{PartitionEntry, Snapshot, TopicEntry, unshared};
use walrus_types::NodeId;

/// Identifies a version of some data. Only copies of the same mark are equal.
#[derive(Debug, Clone, Default)]
pub struct Mark(Arc<()>);

impl PartialEq for Mark {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Mark {}

/// Totals over all partitions of a snapshot.
#[derive(Debug, Clone, Default)]
pub struct Figures {
    pub partitions: u64,
    /// Partitions without a running leader.
    pub leaderless: u64,
    /// Under-replicated partitions.
    pub narrow: u64,
    leads: BTreeMap<NodeId, u64>,
    /// Changes when any partition changes.
    pub changed: Mark,
    /// Changes when partitions are added, removed or reordered.
    pub listed: Mark,
}

impl Figures {
    /// Updates the totals. `before` is the snapshot of the previous call.
    pub fn take(&mut self, before: Option<&Snapshot>, now: &Snapshot) {
        let Some(before) = before else {
            *self = Self::default();
            for topic in &now.topics {
                self.count(topic, Direction::In);
            }
            return;
        };
        let mut is_other = false;
        let mut stands = true;
        for (was, is) in unshared(before, now) {
            if let Some(was) = was {
                self.count(was, Direction::Out);
            }
            if let Some(is) = is {
                self.count(is, Direction::In);
            }
            is_other = true;
            stands &= was.zip(is).is_some_and(|(was, is)| stand_alike(was, is));
        }
        if is_other {
            self.changed = Mark::default();
        }
        if !stands {
            self.listed = Mark::default();
        }
    }

    /// Number of partitions that a node leads.
    #[must_use]
    pub fn leads(&self, node: NodeId) -> u64 {
        self.leads.get(&node).copied().unwrap_or(0)
    }

    /// Number of partitions that each node leads, in the order of the snapshot.
    #[must_use]
    pub fn leases(&self, snapshot: &Snapshot) -> Vec<(NodeId, u64)> {
        let nodes = snapshot.nodes.iter().map(|entry| entry.node.node);
        nodes.map(|node| (node, self.leads(node))).collect()
    }

    fn count(&mut self, topic: &TopicEntry, way: Direction) {
        for partition in &topic.partitions {
            let is_narrow = partition.members.len() < topic.factor_of(partition);
            way.count(&mut self.partitions, true);
            way.count(&mut self.leaderless, !partition.leader_serves);
            way.count(&mut self.narrow, is_narrow);
            let leads = self.leads.entry(partition.leader).or_default();
            way.count(leads, true);
            if *leads == 0 {
                self.leads.remove(&partition.leader);
            }
        }
    }
}

/// Whether two versions of a topic have the same partitions in the same order.
fn stand_alike(was: &TopicEntry, is: &TopicEntry) -> bool {
    let index_of = |entry: &PartitionEntry| entry.partition;
    was.partitions.iter().map(index_of).eq(is.partitions.iter().map(index_of))
}

/// Whether to add or to subtract.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Direction {
    In,
    Out,
}

impl Direction {
    fn count(self, sum: &mut u64, counts: bool) {
        *sum = match self {
            Self::In => *sum + u64::from(counts),
            Self::Out => *sum - u64::from(counts),
        };
    }
}
