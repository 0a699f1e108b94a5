//! Checks reassignments and computes the new assignment of each partition. Pure.
//!
//! A pinned partition has as many replicas as its pin has nodes. Before the upgrade to pins is finished,
//! the replication factor changes only if one request assigns all partitions of a topic.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::finding::count;
use walrus_metadata::{
    Assign, Assignment, Chain, Feature, Metadata, NodeState, Topic, limits::REPLICAS_MAX,
};
use walrus_types::{NodeId, PartitionIndex, TopicPartition};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{AlterPartitionReassignmentsRequest, BrokerId, TopicName},
};

use crate::{api::metadata::replicas::Partition, codes::Refusal};

/// A partition of the request.
#[derive(Debug)]
pub(super) struct PlannedAssignment {
    pub(super) topic: TopicName,
    pub(super) index: i32,
    is_cancellation: bool,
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
            planned.push(PlannedAssignment {
                topic: topic.name.clone(),
                index,
                is_cancellation: partition.replicas.is_none(),
                outcome,
            });
        }
        if let Some(known) = known {
            if !may_change_factor {
                refuse_other_factors(metadata, known, &mut planned[before..]);
            } else if !metadata.features().allows(Feature::Pins) {
                refuse_partial_change(known, &mut planned[before..]);
            }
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
            let assignment = cancel(metadata, topic, chain)?;
            Ok(Some(Assign { partition: id, expected: known, assignment }))
        }
        Some(replicas) => {
            let to = check_nodes(metadata, replicas)?;
            let assignment = Assignment { to, from: metadata.origin(topic, chain) };
            let is_as_it_is = known.as_ref() == Some(&assignment);
            let assignment = Some(assignment);
            Ok((!is_as_it_is).then_some(Assign { partition: id, expected: known, assignment }))
        }
    }
}

/// The assignment after a reassignment was cancelled: back to the original nodes if that is possible;
/// otherwise the partition stays where it is, without a pin.
fn cancel(
    metadata: &Metadata,
    topic: &Topic,
    chain: &Chain,
) -> Result<Option<Assignment>, Refusal> {
    if !metadata.is_reassigning(chain) {
        let why = "No partition reassignment is in progress.";
        return Err(Refusal::new(ResponseError::NoReassignmentInProgress, why));
    }
    let from = &metadata.origin(topic, chain);
    let is_member =
        |id: &NodeId| metadata.node(*id).is_some_and(|node| node.state != NodeState::Removed);
    let is_back = chain.sealed().is_empty()
        && chain.open().replicas.iter().map(|member| &member.node).eq(from);
    // Without a pin, the number of nodes would become the replication factor of the whole topic.
    let fits = metadata.features().allows(Feature::Pins)
        || from.len() == usize::from(topic.replicas_target) && !is_back;
    let goes_back = fits && from.iter().all(is_member);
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
        let broker = metadata.node(*id).filter(|node| !node.is_controller_only());
        match broker.map(|node| node.state) {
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

impl PlannedAssignment {
    /// The number of nodes that the partition is to have, if it gets a new assignment.
    fn factor(&self) -> Option<usize> {
        let assign = self.outcome.as_ref().ok()?.as_ref()?;
        Some(assign.assignment.as_ref()?.to.len())
    }
}

/// Rejects partitions whose replication factor would change, unless a cancellation takes it back.
fn refuse_other_factors(metadata: &Metadata, topic: &Topic, planned: &mut [PlannedAssignment]) {
    for change in planned {
        let Some(chain) = topic.partition(PartitionIndex(change.index)) else { continue };
        let present = usize::from(topic.factor_of(chain));
        if let Some(given) = change.factor()
            && given != present
            && given != listed_factor(metadata, chain, present)
            && !change.is_cancellation
        {
            let why = format!(
                "The replication factor is changed from {present} to {given}, which the request \
                 does not allow."
            );
            change.outcome = Err(Refusal::new(ResponseError::InvalidReplicationFactor, why));
        }
    }
}

/// The replication factor that tools read from Metadata. They must be able to send that list back.
fn listed_factor(metadata: &Metadata, chain: &Chain, factor: usize) -> usize {
    if chain.assignment().is_some() {
        return factor;
    }
    let sealed = chain.sum_by_replicas();
    Partition { metadata, chain, sealed: &sealed, factor }.listed(|_node| true).replicas.len()
}

/// Rejects partitions that would have another replication factor than the rest of their topic.
fn refuse_partial_change(topic: &Topic, planned: &mut [PlannedAssignment]) {
    let target = usize::from(topic.replicas_target);
    let factors = planned.iter().filter_map(PlannedAssignment::factor);
    let others: Vec<usize> = factors.filter(|factor| *factor != target).collect();
    if others.len() == topic.partitions().len() && others.iter().all(|other| *other == others[0]) {
        return;
    }
    for change in planned {
        let Some(given) = change.factor().filter(|given| *given != target) else { continue };
        let why = format!(
            "the partition would have {}, but the topic {} has the replication factor \
             {target}: assign all its partitions to the same number of brokers in one request, or \
             finish the upgrade first (walrusctl cluster features)",
            count(given, "replica"),
            topic.name
        );
        change.outcome = Err(Refusal::new(ResponseError::InvalidReplicationFactor, why));
    }
}
