//! Describes a topic to Kafka clients. `replicas.rs` has the rules for the replicas of a partition.

use std::sync::Arc;

use uuid::Uuid;
use walrus_metadata::{Chain, Metadata, Topic};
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

use super::{replicas::Partition, sums::Sums};
use crate::{access::Access, api::topics, codes::Refusal, frontend::Frontend};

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
    pub sums: Sums,
}

impl ClusterView {
    /// A view in which no node has any trouble beyond what the metadata says.
    #[cfg(test)]
    pub(crate) fn of(metadata: Metadata) -> Self {
        Self {
            metadata: Arc::new(metadata),
            lost: Vec::new(),
            lag: Shown::default(),
            without_listener: Vec::new(),
            sums: Sums::default(),
        }
    }

    /// Whether a node that failed a moment ago leads a partition of the topic.
    pub(super) fn is_led_by_lost(&self, topic: &Topic) -> bool {
        let mut partitions = topic.partitions().iter();
        partitions.any(|(_, chain)| self.lost.contains(&chain.open().leader.node))
    }
}

impl Frontend {
    /// Whether Metadata names the node as a replica of the partition.
    pub(crate) fn lists(&self, metadata: &Metadata, id: TopicPartition, node: NodeId) -> bool {
        let Some(topic) = metadata.topic(id.topic) else { return false };
        let Some(chain) = topic.partition(id.partition) else { return false };
        let lag = self.broker.controller.lag();
        let sealed = self.sums.of(metadata, id, chain);
        let factor = topic.factor_of(chain).into();
        let listed = Partition { metadata, chain, sealed: &sealed, factor }
            .listed(|follower| lag.is_in_sync(id, chain.open().key.epoch, follower));
        listed.replicas.contains(&node)
    }
}

/// An existing topic.
pub(crate) fn show(seen: &ClusterView, topic: &Topic) -> MetadataResponseTopic {
    let partitions = topic.partitions().iter();
    let partitions = partitions.map(|(index, chain)| {
        let id = TopicPartition { topic: topic.id, partition: *index };
        partition(seen, id, chain, topic.factor_of(chain))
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

fn partition(
    seen: &ClusterView,
    of: TopicPartition,
    chain: &Arc<Chain>,
    factor: u8,
) -> MetadataResponsePartition {
    let ClusterView { metadata, lost, lag, without_listener, sums } = seen;
    let open = chain.open();
    let id = |node: NodeId| BrokerId(node.0);
    let sealed = sums.of(metadata, of, chain);
    let listed = Partition { metadata, chain, sealed: &sealed, factor: factor.into() }
        .listed(|node| lag.is_in_sync(of, open.key.epoch, node));
    // A restarted node still counts as the leader: its old segment is sealed at the next request
    // for the partition. A node that failed a moment ago does not: a client retries sooner if it
    // gets no leader than if it gets the failed one.
    let led = !listed.offline.contains(&open.leader.node) && !lost.contains(&open.leader.node);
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
        .with_leader_epoch(chain.leader_epoch().0)
        .with_replica_nodes(listed.replicas.into_iter().map(id).collect())
        .with_isr_nodes(listed.in_sync.into_iter().map(id).collect())
        .with_offline_replicas(listed.offline.into_iter().map(id).collect())
}

#[cfg(test)]
mod tests {
    use walrus_replication::isr::{Edition, OutOfSync, Published};
    use walrus_testing::metadata as fake;
    use walrus_types::Epoch;

    use super::*;

    /// The one partition of the fake cluster, which node 1 leads.
    fn shown(seen: &ClusterView) -> MetadataResponsePartition {
        show(seen, topic(seen)).partitions.remove(0)
    }

    fn topic(seen: &ClusterView) -> &Topic {
        seen.metadata.topic(fake::partition(0).topic).unwrap()
    }

    #[test]
    fn a_leader_that_has_just_failed_is_not_returned() {
        let mut seen = ClusterView::of(fake::cluster(1, 1));
        for (lost, waits) in [(2, false), (1, true)] {
            seen.lost = vec![NodeId(lost)];
            let shown = shown(&seen);
            assert_eq!(shown.leader_id.0 == -1, waits);
            assert_eq!(shown.error_code == ResponseError::LeaderNotAvailable.code(), waits);
            // It may return at once, so it does not count as offline.
            assert_eq!((shown.isr_nodes.len(), shown.offline_replicas.len()), (1, 0));
            assert_eq!(seen.is_led_by_lost(topic(&seen)), waits);
        }
    }

    #[test]
    fn a_leader_without_the_client_s_listener_is_not_returned() {
        let mut seen = ClusterView::of(fake::cluster(1, 1));
        seen.without_listener = vec![NodeId(1)];
        let without = shown(&seen);
        let expected = (ResponseError::ListenerNotFound.code(), BrokerId(-1));
        assert_eq!((without.error_code, without.leader_id), expected);
        seen.lost = vec![NodeId(1)];
        assert_eq!(shown(&seen).error_code, ResponseError::LeaderNotAvailable.code());
    }

    #[test]
    fn fenced_replicas_are_offline_and_a_fenced_leader_is_not_returned() {
        let mut metadata = fake::cluster(1, 1);
        let before = shown(&ClusterView::of(metadata.clone()));
        assert_eq!((before.error_code, before.leader_id.0), (0, 1));
        assert_eq!((before.isr_nodes.len(), before.offline_replicas.len()), (1, 0));

        fake::apply(&mut metadata, &fake::fence(1, 1));
        let after = shown(&ClusterView::of(metadata));
        assert_eq!(after.error_code, ResponseError::LeaderNotAvailable.code());
        assert_eq!(after.leader_id.0, -1);
        assert_eq!((after.isr_nodes.len(), after.offline_replicas.len()), (0, 1));
        assert_eq!(after.replica_nodes.len(), 1);
    }

    #[test]
    fn a_lagging_replica_is_not_in_sync_and_not_offline() {
        let mut seen = ClusterView::of(fake::cluster(3, 1));
        let of = fake::partition(0);
        let open = seen.metadata.partition(of).unwrap().open().key.epoch;
        for (epoch, isr) in [(open, &[1, 3][..]), (Epoch(9), &[1, 2, 3])] {
            let lags = OutOfSync { partition: of, epoch, replicas: vec![NodeId(2)] };
            let edition = Edition { term: 1, number: 1 };
            seen.lag = Shown::default();
            seen.lag.apply(&Published { version: 0, edition, list: Some(vec![lags]) });
            let shown = shown(&seen);
            let in_sync: Vec<i32> = shown.isr_nodes.iter().map(|node| node.0).collect();
            assert_eq!(in_sync, isr, "lag in {epoch}");
            assert_eq!((shown.replica_nodes.len(), shown.offline_replicas.len()), (3, 0));
        }
    }

    #[test]
    fn the_lists_follow_each_change_of_the_sealed_segments() {
        let mut metadata = fake::cluster(3, 1);
        let sums = Sums::default();
        for (holders, in_sync) in [(&[1, 2, 3][..], 3), (&[1], 1)] {
            fake::seal(&mut metadata, holders, &[1, 2, 3]);
            let seen = ClusterView { sums: sums.clone(), ..ClusterView::of(metadata.clone()) };
            assert_eq!(shown(&seen).isr_nodes.len(), in_sync, "sealed on {holders:?}");
        }
    }
}
