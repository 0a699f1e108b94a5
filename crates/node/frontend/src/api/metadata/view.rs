//! Describes a topic to Kafka clients. The replicas of a partition are those of its open segment.
//! Replicas on nodes that are down are offline; the others are in sync if their leader reports that
//! they do not lag.

use std::sync::Arc;

use uuid::Uuid;
use walrus_broker::nodes::is_up;
use walrus_metadata::{Metadata, Open, ReplicaId, Topic};
use walrus_replication::isr::Shown;
use walrus_security::ResourceType;
use walrus_types::{NodeId, TopicPartition};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        BrokerId, TopicName,
        metadata_response::{MetadataResponsePartition, MetadataResponseTopic},
    },
    protocol::StrBytes,
};

use crate::{access::Access, api::topics, codes::Refusal};

/// All operations on a topic, which Kafka returns without an authorizer: one bit for each
/// `AclOperation` by its code (3 Read to 8 Describe, 10 and 11 for configs).
const TOPIC_OPERATIONS: i32 = 0b1101_1111_1000;

/// The state of the cluster, as this node sees it.
#[derive(Debug)]
pub(crate) struct ClusterView {
    pub metadata: Arc<Metadata>,
    /// Nodes that failed a moment ago.
    pub lost: Vec<NodeId>,
    /// Replicas that lag.
    pub lag: Shown,
    /// Nodes without the listener that the client uses.
    pub without_listener: Vec<NodeId>,
}

impl ClusterView {
    /// Whether a node that failed a moment ago leads a partition of the topic.
    pub(super) fn is_led_by_lost(&self, topic: &Topic) -> bool {
        let mut partitions = topic.partitions().iter();
        partitions.any(|(_, chain)| self.lost.contains(&chain.open().leader.node))
    }
}

/// An existing topic.
pub(crate) fn show(seen: &ClusterView, topic: &Topic) -> MetadataResponseTopic {
    let partitions = topic.partitions().iter();
    let partitions = partitions.map(|(index, chain)| {
        let id = TopicPartition { topic: topic.id, partition: *index };
        partition(seen, id, chain.open()).with_leader_epoch(chain.leader_epoch().0)
    });
    MetadataResponseTopic::default()
        .with_name(Some(TopicName(StrBytes::from_string(topic.name.to_string()))))
        .with_topic_id(topic.id.0)
        .with_is_internal(topics::is_internal(&topic.name))
        .with_partitions(partitions.collect())
}

/// A topic with an error.
pub(crate) fn refused(
    name: Option<TopicName>,
    id: Uuid,
    refusal: &Refusal,
) -> MetadataResponseTopic {
    let is_internal = name.as_ref().is_some_and(|name| topics::is_internal(name));
    MetadataResponseTopic::default()
        .with_error_code(refusal.code.code())
        .with_name(name)
        .with_topic_id(id)
        .with_is_internal(is_internal)
}

/// Sets the operations on existing topics that the client may do.
pub(crate) fn tell_operations(access: &Access, topics: &mut [MetadataResponseTopic]) {
    for topic in topics.iter_mut().filter(|topic| topic.error_code == 0) {
        let name = topic.name.as_ref().map_or("", |name| name.as_str());
        topic.topic_authorized_operations =
            access.operations(ResourceType::Topic, name, TOPIC_OPERATIONS);
    }
}

/// Replaces `LISTENER_NOT_FOUND` by `LEADER_NOT_AVAILABLE`, for clients that do not know it.
pub(super) fn forget_listeners(topics: &mut [MetadataResponseTopic]) {
    let partitions = topics.iter_mut().flat_map(|topic| &mut topic.partitions);
    for partition in partitions {
        if partition.error_code == ResponseError::ListenerNotFound.code() {
            partition.error_code = ResponseError::LeaderNotAvailable.code();
        }
    }
}

fn partition(seen: &ClusterView, of: TopicPartition, open: &Open) -> MetadataResponsePartition {
    let ClusterView { metadata, lost, lag, without_listener } = seen;
    let id = |node: NodeId| BrokerId(node.0);
    let (up, away): (Vec<ReplicaId>, Vec<ReplicaId>) =
        open.replicas.iter().partition(|member| is_up(metadata, **member));
    let in_sync = up.iter().filter(|member| lag.is_in_sync(of, open.key.epoch, member.node));
    // A restarted node still counts as the leader: its old segment is sealed at the next request
    // for the partition. A node that failed a moment ago does not: a client retries sooner if it
    // gets no leader than if it gets the failed one.
    let led = up.iter().any(|member| member.node == open.leader.node)
        && !lost.contains(&open.leader.node);
    let (error_code, leader) = match led {
        true if without_listener.contains(&open.leader.node) => {
            (ResponseError::ListenerNotFound.code(), BrokerId(-1))
        }
        true => (0, id(open.leader.node)),
        false => (ResponseError::LeaderNotAvailable.code(), BrokerId(-1)),
    };
    MetadataResponsePartition::default()
        .with_error_code(error_code)
        .with_partition_index(of.partition.0)
        .with_leader_id(leader)
        .with_replica_nodes(open.replicas.iter().map(|member| id(member.node)).collect())
        .with_isr_nodes(in_sync.map(|member| id(member.node)).collect())
        .with_offline_replicas(away.iter().map(|member| id(member.node)).collect())
}

#[cfg(test)]
mod tests {
    use walrus_replication::isr::{Edition, OutOfSync, Published};
    use walrus_testing::{cluster::TestCluster, metadata as fake};
    use walrus_types::{Epoch, PartitionIndex, StorageId};

    use super::*;

    fn one_partition() -> (ClusterView, TopicPartition, Open) {
        let TestCluster { metadata, .. } = TestCluster::with_topics(&[("t", 1)]);
        let topic = metadata.topic_named("t").unwrap();
        let of = TopicPartition { topic: topic.id, partition: PartitionIndex(0) };
        let open = topic.partition(of.partition).unwrap().open().clone();
        let lost = Vec::new();
        let lag = Shown::default();
        (
            ClusterView { metadata: Arc::new(metadata), lost, lag, without_listener: Vec::new() },
            of,
            open,
        )
    }

    #[test]
    fn a_leader_that_has_just_failed_is_not_returned() {
        let (mut seen, of, open) = one_partition();
        for (lost, waits) in [(open.leader.node.0 + 1, false), (open.leader.node.0, true)] {
            seen.lost = vec![NodeId(lost)];
            let shown = partition(&seen, of, &open);
            assert_eq!(shown.leader_id.0 == -1, waits);
            assert_eq!(shown.error_code == ResponseError::LeaderNotAvailable.code(), waits);
            // It may return at once, so it does not count as offline.
            assert_eq!((shown.isr_nodes.len(), shown.offline_replicas.len()), (1, 0));
            let topic = seen.metadata.topic_named("t").unwrap();
            assert_eq!(seen.is_led_by_lost(topic), waits);
        }
    }

    #[test]
    fn a_leader_without_the_client_s_listener_is_not_returned() {
        let (mut seen, of, open) = one_partition();
        seen.without_listener = vec![open.leader.node];
        let shown = partition(&seen, of, &open);
        let expected = (ResponseError::ListenerNotFound.code(), BrokerId(-1));
        assert_eq!((shown.error_code, shown.leader_id), expected);
        seen.lost = vec![open.leader.node];
        let shown = partition(&seen, of, &open);
        assert_eq!(shown.error_code, ResponseError::LeaderNotAvailable.code());
    }

    #[test]
    fn fenced_replicas_are_offline_and_a_fenced_leader_is_not_returned() {
        let (seen, of, open) = one_partition();
        let shown = partition(&seen, of, &open);
        let node = open.leader.node.0;
        assert_eq!((shown.error_code, shown.leader_id.0), (0, node));
        assert_eq!((shown.isr_nodes.len(), shown.offline_replicas.len()), (1, 0));

        let other_disk = ReplicaId { node: open.leader.node, storage: StorageId(Uuid::max()) };
        let gone = ReplicaId { node: NodeId(node + 1), storage: open.replicas[0].storage };
        for members in [vec![other_disk], vec![gone]] {
            let open = Open { replicas: members.into(), ..open.clone() };
            let shown = partition(&seen, of, &open);
            assert_eq!(shown.error_code, ResponseError::LeaderNotAvailable.code());
            assert_eq!(shown.leader_id.0, -1);
            assert_eq!((shown.isr_nodes.len(), shown.offline_replicas.len()), (0, 1));
            assert_eq!(shown.replica_nodes.len(), 1);
        }
    }

    #[test]
    fn a_lagging_replica_is_not_in_sync_and_not_offline() {
        let metadata = Arc::new(fake::cluster(3, 1));
        let of = fake::partition(0);
        let open = metadata.partition(of).unwrap().open().clone();
        for (epoch, isr) in [(open.key.epoch, &[1, 3][..]), (Epoch(9), &[1, 2, 3])] {
            let lags = OutOfSync { partition: of, epoch, replicas: vec![NodeId(2)] };
            let edition = Edition { term: 1, number: 1 };
            let mut lag = Shown::default();
            lag.apply(&Published { version: 0, edition, list: Some(vec![lags]) });
            let lost = Vec::new();
            let without_listener = Vec::new();
            let seen = ClusterView { metadata: Arc::clone(&metadata), lost, lag, without_listener };
            let shown = partition(&seen, of, &open);
            let in_sync: Vec<i32> = shown.isr_nodes.iter().map(|node| node.0).collect();
            assert_eq!(in_sync, isr, "lag in {epoch}");
            assert_eq!((shown.replica_nodes.len(), shown.offline_replicas.len()), (3, 0));
        }
    }
}
