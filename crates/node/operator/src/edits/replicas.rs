//! Edits of where the partitions of a topic are: another replication factor, which is a reassignment
//! of them all, and the release of pins. Pure.

use walrus_admin_api::finding::count;
use walrus_broker::nodes;
use walrus_controller::placement::{self, LeaderPolicy, Nodes, Occasion, Previous, Request};
use walrus_metadata::{Assign, Assignment, Metadata, ReplicaId, Topic};
use walrus_replication::RollReason;
use walrus_types::{NodeId, PartitionIndex, TopicPartition};

/// Each partition keeps its leader, and as many of its replicas as it can.
pub(super) fn assignments(
    metadata: &Metadata,
    nodes: Nodes,
    topic: &Topic,
    to: i16,
    min_insync: i64,
) -> Result<Vec<Assign>, String> {
    if i64::from(to) < min_insync.max(1) {
        return Err(format!(
            "the replication factor must not be below min.insync.replicas, which is {min_insync}"
        ));
    }
    let target = usize::from(to.unsigned_abs());
    let nodes = &nodes.with_vacated(&metadata.emptied_nodes());
    let ids = |replicas: &[ReplicaId]| -> Vec<NodeId> {
        replicas.iter().map(|replica| replica.node).collect()
    };
    let each = topic.partitions().iter().map(|(index, chain)| {
        let open = chain.open();
        let pinned = chain.pin().map_or(&[][..], |pin| &pin.nodes);
        let home = metadata.home(chain);
        let leader = open.leader.node;
        let previous = Previous { replicas: &open.replicas, leader, short: &[], home: &home };
        let request = Request {
            partition: *index,
            target,
            min_insync: 1,
            previous: Some(previous),
            policy: LeaderPolicy::Keep,
            occasion: Occasion::Planned(RollReason::Reshape),
            salt: nodes::salt(topic.id),
            assigned: pinned,
            leader_racks: &[],
        };
        let placed =
            nodes::placement(&placement::place(nodes, &request).map_err(|why| why.to_string())?);
        let mut chosen = ids(&placed.replicas);
        chosen.sort_by_key(|node| *node != placed.leader.node);
        // A pin keeps its nodes, also those that are down.
        chosen.retain(|node| !pinned.contains(node));
        let mut to = [pinned, &chosen].concat();
        if to.len() < target {
            return Err(format!(
                "only {} can take replicas now, not {target}",
                count(to.len(), "node")
            ));
        }
        to.truncate(target);
        Ok(Assign {
            partition: TopicPartition { topic: topic.id, partition: *index },
            expected: chain.assignment().map(|known| Assignment::clone(known)),
            assignment: Some(Assignment { to, from: metadata.origin(topic, chain) }),
        })
    });
    each.collect()
}

/// Releases the pins of these partitions, or of all if none is named. Each has a line for the plan.
pub(super) fn releases(
    metadata: &Metadata,
    topic: &Topic,
    named: &[PartitionIndex],
) -> Result<Vec<(Assign, String)>, String> {
    if let Some(missing) = named.iter().find(|index| topic.partition(**index).is_none()) {
        return Err(format!("it has no partition {missing}"));
    }
    let mut releases = Vec::new();
    for (index, chain) in topic.partitions() {
        let Some(pin) = chain.pin() else { continue };
        if !named.is_empty() && !named.contains(index) {
            continue;
        }
        let nodes: Vec<String> = pin.nodes.iter().map(NodeId::to_string).collect();
        let mut line = format!("{}/{index}: release the pin to {}", topic.name, nodes.join(","));
        if metadata.is_reassigning(chain) {
            line += "; its reassignment ends unfinished";
        }
        if topic.factor_of(chain) != topic.replicas_target {
            line += &format!("; replication factor: {} -> {}", nodes.len(), topic.replicas_target);
        }
        let release = Assign {
            partition: TopicPartition { topic: topic.id, partition: *index },
            expected: chain.assignment().map(|known| Assignment::clone(known)),
            assignment: None,
        };
        releases.push((release, line));
    }
    Ok(releases)
}
