//! Checks reassignments and computes the new assignment of each partition. Pure.
//!
//! All partitions of a topic have the same replication factor. It changes only if one request
//! assigns all of them to the same number of nodes.

use std::collections::{BTreeMap, BTreeSet};

use walrus_metadata::{
    Assign, Assignment, Chain, Metadata, NodeState, Topic, limits::REPLICAS_MAX,
};
use walrus_types::{NodeId, PartitionIndex, TopicPartition};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        AlterPartitionReassignmentsRequest, BrokerId, TopicName,
        alter_partition_reassignments_request::ReassignableTopic,
    },
};

use crate::codes::Refusal;

/// A partition of the request.
#[derive(Debug)]
pub(super) struct PlannedAssignment {
    pub(super) topic: TopicName,
    pub(super) index: i32,
    /// The change; `None` if the partition already has this assignment.
    pub(super) outcome: Result<Option<Assign>, Refusal>,
}

/// Plans every partition of a request, in its order.
pub(super) fn plan(
    metadata: &Metadata,
    request: &AlterPartitionReassignmentsRequest,
    may_change_factor: bool,
) -> Vec<PlannedAssignment> {
    let mut times: BTreeMap<(&TopicName, i32), usize> = BTreeMap::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            *times.entry((&topic.name, partition.partition_index)).or_default() += 1;
        }
    }
    let is_twice = |topic, index| times.get(&(topic, index)).is_some_and(|times| *times > 1);
    let mut planned = Vec::new();
    for topic in &request.topics {
        let before = planned.len();
        let known = metadata.topic_named(&topic.name);
        for partition in &topic.partitions {
            let index = partition.partition_index;
            let outcome = if is_twice(&topic.name, index) {
                Err(Refusal::invalid("the request assigns this partition twice"))
            } else {
                judge(metadata, known.map(|known| &**known), index, partition.replicas.as_deref())
            };
            planned.push(PlannedAssignment { topic: topic.name.clone(), index, outcome });
        }
        if let Some(known) = known {
            check_factor(known, topic, &mut planned[before..], may_change_factor);
        }
    }
    planned
}

fn judge(
    metadata: &Metadata,
    topic: Option<&Topic>,
    index: i32,
    replicas: Option<&[BrokerId]>,
) -> Result<Option<Assign>, Refusal> {
    let unknown = || {
        let why = "The partition does not exist.";
        Refusal::new(ResponseError::UnknownTopicOrPartition, why)
    };
    let topic = topic.ok_or_else(unknown)?;
    let partition = PartitionIndex(index);
    let chain = topic.partition(partition).ok_or_else(unknown)?;
    let id = TopicPartition { topic: topic.id, partition };
    let known = chain.assignment().map(|known| Assignment::clone(known));
    match replicas {
        None => {
            let assignment = cancel(topic, chain, known.as_ref())?;
            Ok(Some(Assign { partition: id, expected: known, assignment }))
        }
        Some(replicas) => {
            let to = check_nodes(metadata, replicas)?;
            let here = || chain.open().replicas.iter().map(|member| member.node).collect();
            // A changed reassignment keeps its origin, so that it can still be cancelled.
            let from = known.as_ref().map_or_else(here, |known| known.from.clone());
            let assignment = Assignment { to, from };
            let is_as_it_is = known.as_ref() == Some(&assignment);
            let assignment = Some(assignment);
            Ok((!is_as_it_is).then_some(Assign { partition: id, expected: known, assignment }))
        }
    }
}

/// The assignment after a reassignment was cancelled: back to the original nodes if their number is
/// still the replication factor; otherwise the partition stays where it is.
fn cancel(
    topic: &Topic,
    chain: &Chain,
    known: Option<&Assignment>,
) -> Result<Option<Assignment>, Refusal> {
    let Some(Assignment { from, .. }) = known else {
        let why = "No partition reassignment is in progress.";
        return Err(Refusal::new(ResponseError::NoReassignmentInProgress, why));
    };
    let is_back = chain.sealed().is_empty()
        && chain.open().replicas.iter().map(|member| &member.node).eq(from);
    let goes_back = from.len() == usize::from(topic.replicas_target) && !is_back;
    Ok(goes_back.then(|| Assignment { to: from.clone(), from: from.clone() }))
}

/// Checks the nodes of an assignment.
fn check_nodes(metadata: &Metadata, replicas: &[BrokerId]) -> Result<Vec<NodeId>, Refusal> {
    let refuse = |why: String| {
        let message = format!("The manual partition assignment includes {why}");
        Err(Refusal::new(ResponseError::InvalidReplicaAssignment, message))
    };
    let nodes: Vec<NodeId> = replicas.iter().map(|broker| NodeId(broker.0)).collect();
    if nodes.is_empty() {
        return refuse("an empty replica list.".into());
    }
    if nodes.len() > REPLICAS_MAX {
        return refuse(format!("more than {REPLICAS_MAX} brokers."));
    }
    let mut seen = BTreeSet::new();
    for id in &nodes {
        if !seen.insert(*id) {
            return refuse(format!("the broker {} more than once.", id.0));
        }
        match metadata.node(*id).map(|node| node.state) {
            None | Some(NodeState::Removed) => {
                return refuse(format!("broker {}, but no such broker is registered.", id.0));
            }
            Some(NodeState::Draining) => {
                return refuse(format!(
                    "broker {}, which is being drained and gets no new replicas.",
                    id.0
                ));
            }
            Some(NodeState::Active | NodeState::Fenced) => {}
        }
    }
    Ok(nodes)
}

/// Rejects partitions that would have another replication factor than their topic.
fn check_factor(
    topic: &Topic,
    asked: &ReassignableTopic,
    planned: &mut [PlannedAssignment],
    may_change: bool,
) {
    let target = usize::from(topic.replicas_target);
    let size = |change: &PlannedAssignment| match &change.outcome {
        Ok(Some(Assign { assignment: Some(assignment), .. })) => Some(assignment.to.len()),
        Ok(_) | Err(_) => None,
    };
    let others: Vec<usize> = planned.iter().filter_map(size).filter(|n| *n != target).collect();
    let Some(other) = others.first() else { return };
    let is_whole = others.len() == topic.partitions().len() && others.iter().all(|n| n == other);
    if may_change && is_whole {
        return;
    }
    for change in planned {
        let Some(given) = size(change).filter(|given| *given != target) else { continue };
        let why = if may_change {
            format!(
                "the partition would have {given} replicas, but the topic {} has the replication \
                 factor {target}: to change it, assign all partitions of the topic to the same \
                 number of brokers in one request",
                &*asked.name
            )
        } else {
            format!(
                "The replication factor is changed from {target} to {given}, which the request \
                 does not allow."
            )
        };
        change.outcome = Err(Refusal::new(ResponseError::InvalidReplicationFactor, why));
    }
}
