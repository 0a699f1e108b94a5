//! Places the first segments of new partitions: on the brokers that the client chose, otherwise
//! evenly.

use walrus_broker::nodes;
use walrus_controller::placement::{self, Availability, NewPartitions, Node, Nodes};
use walrus_metadata::{Leader, Placement, ReplicaId};
use walrus_replication::write_quorum;
use walrus_types::{NodeId, PartitionIndex, TopicId};
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::codes::Refusal;

/// How often new partitions are placed again if a node joined or left before their command was
/// applied. After that the client gets an error.
pub(crate) const PLACEMENT_RETRIES_MAX: usize = 3;

/// New partitions of one topic.
#[derive(Debug, Clone, Copy)]
pub(crate) struct PartitionsToPlace<'a> {
    pub topic: TopicId,
    /// Number of existing partitions.
    pub has: usize,
    /// Number of new partitions.
    pub more: usize,
    /// The replication factor. With fewer nodes there are fewer replicas.
    pub target: u8,
    /// `min.insync.replicas`.
    pub min_insync: i64,
    /// The nodes of each partition, if the client chose them; otherwise empty.
    pub assigned: &'a [Vec<NodeId>],
}

/// Places all new partitions.
pub(crate) fn place(
    nodes: &Nodes,
    wanted: PartitionsToPlace<'_>,
) -> Result<Vec<Placement>, Refusal> {
    let PartitionsToPlace { topic, has, more, target, min_insync, assigned } = wanted;
    let min_insync = usize::try_from(min_insync).unwrap_or(1);
    if !assigned.is_empty() {
        return assigned.iter().map(|chosen| as_chosen(nodes, chosen, min_insync)).collect();
    }
    let new = NewPartitions {
        first: PartitionIndex(i32::try_from(has).expect("a topic has few partitions")),
        count: u16::try_from(more).expect("a topic has few partitions"),
        target: target.into(),
        min_insync,
        salt: nodes::salt(topic),
    };
    let placed = placement::create(nodes, new).map_err(|why| Refusal::from(&why))?;
    Ok(placed.iter().map(nodes::placement).collect())
}

/// Uses the chosen nodes. As in Kafka, the first one that is alive leads.
fn as_chosen(nodes: &Nodes, chosen: &[NodeId], min_insync: usize) -> Result<Placement, Refusal> {
    let known = |id: &NodeId| {
        nodes.get(*id).ok_or_else(|| {
            let why = format!("the broker {id} left the cluster meanwhile: choose another one");
            Refusal::new(ResponseError::BrokerNotAvailable, why)
        })
    };
    let chosen: Vec<&Node> = chosen.iter().map(known).collect::<Result<_, _>>()?;
    let leads =
        |node: &&&Node| node.availability == Availability::Active && node.silent_ms.is_none();
    let leader = chosen.iter().find(leads).or(chosen.first());
    let leader =
        leader.ok_or_else(|| Refusal::invalid("the assignment of a partition is empty"))?;
    let w = write_quorum(chosen.len(), min_insync);
    Ok(Placement {
        leader: Leader { node: leader.id, broker_epoch: leader.broker_epoch },
        replicas: chosen
            .iter()
            .map(|node| ReplicaId { node: node.id, storage: node.storage })
            .collect(),
        write_quorum: u8::try_from(w).expect("no more than there are replicas"),
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use uuid::Uuid;
    use walrus_types::{BrokerEpoch, StorageId};

    use super::*;

    fn nodes(count: i32, away: &[i32]) -> Nodes {
        let node = |number: i32| Node {
            id: NodeId(number),
            storage: StorageId(Uuid::from_u128(number.unsigned_abs().into())),
            broker_epoch: BrokerEpoch(7),
            may_take_leases: true,
            silent_ms: away.contains(&number).then_some(500),
            ..Node::default()
        };
        (1..=count).map(node).collect()
    }

    fn wanted(more: usize, target: u8, assigned: &[Vec<NodeId>]) -> PartitionsToPlace<'_> {
        let topic = TopicId(Uuid::from_u128(5));
        PartitionsToPlace { topic, has: 0, more, target, min_insync: 1, assigned }
    }

    fn ids(placement: &Placement) -> Vec<i32> {
        placement.replicas.iter().map(|member| member.node.0).collect()
    }

    #[test]
    fn partitions_have_at_most_as_many_replicas_as_there_are_nodes() {
        for (count, target, members, w) in [(1, 3, 1, 1), (2, 3, 2, 2), (3, 3, 3, 2), (5, 3, 3, 2)]
        {
            let placed = place(&nodes(count, &[]), wanted(30, target, &[])).unwrap();
            assert_eq!(placed.len(), 30);
            let mut led: BTreeMap<NodeId, usize> = BTreeMap::new();
            for placement in &placed {
                assert_eq!(
                    (placement.replicas.len(), placement.write_quorum),
                    (members, w),
                    "{count} nodes"
                );
                assert!(ids(placement).contains(&placement.leader.node.0));
                *led.entry(placement.leader.node).or_default() += 1;
            }
            let each = 30 / usize::try_from(count).unwrap();
            assert!(led.values().all(|led| *led == each), "{count} nodes: {led:?}");
        }
    }

    #[test]
    fn assignments_of_the_client_are_kept_and_the_first_live_broker_leads() {
        let chosen = [vec![NodeId(3), NodeId(1)], vec![NodeId(1), NodeId(2)]];
        let placed = place(&nodes(3, &[1]), wanted(2, 2, &chosen)).unwrap();
        let seen: Vec<_> = placed
            .iter()
            .map(|placement| (ids(placement), placement.leader.node.0, placement.write_quorum))
            .collect();
        assert_eq!(seen, [(vec![3, 1], 3, 2), (vec![1, 2], 2, 2)]);
        assert_eq!(placed[0].leader.broker_epoch, BrokerEpoch(7));
        let gone = place(&nodes(1, &[]), wanted(1, 1, &[vec![NodeId(2)]])).unwrap_err();
        assert_eq!(gone.code, ResponseError::BrokerNotAvailable);
    }

    #[test]
    fn without_live_nodes_nothing_is_placed() {
        let refused = place(&nodes(0, &[]), wanted(1, 3, &[])).unwrap_err();
        assert_eq!(refused.code, ResponseError::BrokerNotAvailable);
    }
}
