//! Snapshots of the whole cluster, for consoles.

use std::sync::Arc;

use walrus_admin_api::{
    Document,
    cluster::MetadataQuorum,
    health::ClusterHealth,
    node::NodeState,
    operation::{Operation, OperationState},
    snapshot::{
        Keeps, NodeEntry, NodeStats, NodeStatsEntry, NodeStatsList, OPERATIONS_MAX, PartitionEntry,
        Snapshot, TopicEntry,
    },
};
use walrus_broker::controller::monitor;
use walrus_controller::retention;
use walrus_diagnosis::health::judge;
use walrus_frontend::groups;
use walrus_metadata::{Chain, Metadata, Topic};
use walrus_types::{PartitionIndex, TimestampMs, UptimeMs};

use super::changes::{self, Changed};
use crate::{
    node_stats,
    operations::{census::Census, census_of, documents, node_change::Facts},
    operator::Operator,
};

/// One metadata version with the state of the nodes at that moment.
#[derive(Debug)]
pub struct Look {
    pub metadata: Arc<Metadata>,
    /// In uptime of this node.
    pub at: UptimeMs,
    pub group: MetadataQuorum,
    cluster_name: Option<String>,
    at_ms: TimestampMs,
    pub(crate) nodes: Vec<NodeEntry>,
    pub health: ClusterHealth,
    census: Arc<Census>,
}

/// The metadata version that a client has, and the newest remembered version that is not greater.
/// The changes since the second one include those since the first.
#[derive(Debug, Clone)]
pub struct Known {
    pub version: u64,
    view: Arc<Metadata>,
}

impl Look {
    /// Counts segments and queries the file system: do not call it on a thread that serves clients.
    pub fn take(operator: &Arc<Operator>, metadata: Arc<Metadata>) -> Self {
        let status = super::cluster::status(operator, &metadata);
        let census = census_of(operator, &metadata);
        let now = operator.broker.clock.uptime();
        let entry = |node: walrus_admin_api::node::Node| {
            if node.node == operator.broker.identity.node {
                let vitals = Some(node_stats::of_self(operator));
                return NodeEntry { node, vitals, vitals_age_ms: Some(0), silent: None };
            }
            let cached = operator.node_stats.of(node.node);
            let age = cached.stats.as_ref().map(|(_, at)| now.since(*at));
            let vitals = cached.stats.map(|(stats, _)| NodeStats::clone(&stats));
            NodeEntry { node, vitals, vitals_age_ms: age, silent: cached.error.map(Into::into) }
        };
        let nodes: Vec<NodeEntry> = status.nodes.iter().cloned().map(entry).collect();
        let members = nodes.iter().filter(|entry| entry.node.state != NodeState::Removed);
        let health = judge(&status, members.filter_map(NodeEntry::check).collect());
        Self {
            at: now,
            at_ms: operator.broker.clock.now(),
            group: status.group,
            cluster_name: status.name,
            nodes,
            health,
            census,
            metadata,
        }
    }

    fn verdict(&self) -> Arc<ClusterHealth> {
        Arc::new(ClusterHealth { checks: Vec::new(), ..self.health.clone() })
    }

    pub fn version(&self) -> u64 {
        self.metadata.applied()
    }

    /// Whether an operation runs. Its progress changes without a new metadata version.
    pub fn has_operations(&self) -> bool {
        self.metadata.operations().iter().any(|(_, known)| known.is_running())
    }

    /// The version that a client has; `None` if this node does not remember enough about it.
    pub fn known(&self, operator: &Operator, version: u64) -> Option<Known> {
        let view = operator.events.views.not_after(version, &self.metadata)?;
        Some(Known { version, view })
    }

    /// The complete snapshot, or the changes since a known version.
    pub fn snapshot(&self, operator: &Operator, known: Option<&Known>) -> Snapshot {
        let metadata = &self.metadata;
        let changed = known.and_then(|known| changes::since(metadata, &known.view));
        let keeps = |topic: &Arc<Topic>| monitor::keep(&operator.broker.view(topic).config);
        let topics = topics(metadata, changed.as_ref(), keeps);
        let has_news = changed.as_ref().is_none_or(|changed| changed.operations);
        let operations = operations(operator, metadata, &self.census, has_news);
        Snapshot {
            since: if changed.is_some() { known.map(|known| known.version) } else { None },
            gone: changed.map_or_else(Vec::new, |changed| changed.gone.into_iter().collect()),
            cluster: operator.broker.identity.cluster.to_string(),
            name: self.cluster_name.clone(),
            answered_by: operator.broker.identity.node,
            metadata_version: metadata.applied(),
            at_ms: self.at_ms,
            group: self.group.clone(),
            nodes: self.nodes.clone(),
            health: Some(self.verdict()),
            every_ms: None,
            observed: None,
            topics,
            operations,
        }
    }

    /// The stats of all nodes.
    pub fn node_stats(&self, operator: &Operator) -> NodeStatsList {
        let of = |entry: &NodeEntry| NodeStatsEntry {
            node: entry.node.node,
            vitals: entry.vitals.clone(),
            vitals_age_ms: entry.vitals_age_ms,
            silent: entry.silent.clone(),
        };
        NodeStatsList {
            answered_by: operator.broker.identity.node,
            metadata_version: self.metadata.applied(),
            at_ms: self.at_ms,
            items: self.nodes.iter().map(of).collect(),
            health: Some(self.verdict()),
        }
    }
}

/// A snapshot as a JSON document.
pub fn json(snapshot: &Snapshot) -> Vec<u8> {
    serde_json::to_vec(&Document::of(snapshot)).expect("plain data")
}

/// Running operations and the last finished ones. `None` if none runs and the client knows the
/// finished ones.
fn operations(
    operator: &Operator,
    metadata: &Metadata,
    census: &Census,
    has_news: bool,
) -> Option<Vec<Operation>> {
    let runs = metadata.operations().iter().any(|(_, known)| known.is_running());
    if !has_news && !runs {
        return None;
    }
    let group = operator.broker.raft.quorum();
    let members = group.members();
    let leader = group.leader();
    let disks = crate::disks::last_reported(operator, metadata);
    let failing = operator.broker.controller.failing_repairs(operator.broker.clock.uptime());
    let facts =
        Facts { metadata, census, members: &members, leader, disks: &disks, failing: &failing };
    let mut operations = documents::all(facts, operator.broker.clock.now());
    let mut ended = 0;
    operations.retain(|operation| {
        ended += usize::from(operation.state != OperationState::Running);
        operation.state == OperationState::Running || ended <= OPERATIONS_MAX
    });
    Some(operations)
}

/// All topics or the changed ones, ordered by name. `keeps` returns the retention limits of a
/// topic.
fn topics(
    metadata: &Metadata,
    changed: Option<&Changed>,
    keeps: impl Fn(&Arc<Topic>) -> retention::Keep,
) -> Vec<Arc<TopicEntry>> {
    let keep = |topic: &Arc<Topic>| {
        // Only coordinators know which offsets are still needed, so retention does not apply to
        // their topic.
        let is_kept = *topic.name == *groups::TOPIC;
        if is_kept { retention::Keep::default() } else { keeps(topic) }
    };
    let mut topics: Vec<Arc<TopicEntry>> = match changed {
        None => metadata
            .topics()
            .map(|topic| topic_of(metadata, topic, topic.partitions().iter(), keep(topic)))
            .collect(),
        Some(changed) => changed
            .topics
            .iter()
            .filter_map(|(id, partitions)| {
                let topic = metadata.topic(*id)?;
                let changed = partitions
                    .iter()
                    .filter_map(|index| topic.partitions().get(index).map(|chain| (index, chain)));
                Some(topic_of(metadata, topic, changed, keep(topic)))
            })
            .collect(),
    };
    topics.sort_by(|entry, other| entry.topic.cmp(&other.topic));
    topics
}

pub(crate) fn topic_of<'a>(
    metadata: &Metadata,
    topic: &Topic,
    partitions: impl Iterator<Item = (&'a PartitionIndex, &'a Arc<Chain>)>,
    keep: retention::Keep,
) -> Arc<TopicEntry> {
    let partition = |(index, chain): (&PartitionIndex, &Arc<Chain>)| {
        let open = chain.open();
        PartitionEntry {
            partition: *index,
            epoch: open.key.epoch,
            base: open.key.base,
            leader: open.leader.node,
            leader_serves: metadata.is_led(chain),
            members: open.replicas.iter().map(|member| member.node).collect(),
            pinned: chain.pin().map_or_else(Vec::new, |pin| pin.nodes.clone()),
            in_sync: None,
            write_quorum: open.write_quorum,
            log_start: chain.log_start(),
            segments: u64::try_from(chain.segments()).unwrap_or(u64::MAX),
            sealed_bytes: chain.sealed().iter().map(|(_, sealed)| sealed.bytes).sum(),
            oldest_ms: chain
                .sealed()
                .first()
                .map(|(_, sealed)| sealed.max_timestamp)
                .filter(|newest| *newest != TimestampMs::NONE),
            reason: open.reason.to_string(),
        }
    };
    Arc::new(TopicEntry {
        topic: topic.name.to_string(),
        replicas_target: topic.replicas_target,
        keeps: Some(keeps_of(&keep)),
        partitions: partitions.map(partition).collect(),
    })
}

pub(crate) fn keeps_of(keep: &retention::Keep) -> Keeps {
    Keeps {
        ms: keep.ms,
        bytes: keep.bytes,
        segments: keep.generations.map(|segments| u64::try_from(segments).unwrap_or(u64::MAX)),
    }
}

#[cfg(test)]
mod tests;
