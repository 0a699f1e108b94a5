//! AlterPartitionReassignments (0 and 1) and ListPartitionReassignments (0): moves partitions to
//! other nodes.
//!
//! The request only stores the assignment in the metadata. The controller carries it out: it rolls
//! the open segment to the new nodes, copies the older segments there, removes the old replicas,
//! and finally deletes the assignment. The partition stays pinned there. `reassign/plan.rs` checks requests.

mod plan;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use tracing::warn;
use walrus_broker::Broker;
use walrus_metadata::{
    Assign, Assignment, Chain, Command, Feature, Metadata, Outstanding, Reply as Answer, Topic,
};
use walrus_types::{
    NodeId, PartitionIndex, TopicId, TopicPartition, limits::CHANGES_PER_COMMAND_MAX,
};
use walrus_wire::kafka_protocol::{
    messages::{
        AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, BrokerId,
        ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, TopicName,
        alter_partition_reassignments_response::{
            ReassignablePartitionResponse, ReassignableTopicResponse,
        },
        list_partition_reassignments_response::{
            OngoingPartitionReassignment, OngoingTopicReassignment,
        },
    },
    protocol::StrBytes,
};

use self::plan::{PlannedAssignment, plan};
use crate::{Frontend, api::Head, codes::Refusal, net::replies::Reply};

/// The first version that can forbid a change of the replication factor (KIP-860).
const FACTOR_SINCE: i16 = 1;

/// Stores assignments. As in Kafka, the response does not wait until the replicas have moved.
pub(crate) async fn alter(
    frontend: &Arc<Frontend>,
    head: Head,
    request: &AlterPartitionReassignmentsRequest,
) -> Reply {
    let may_change = head.version < FACTOR_SINCE || request.allow_replication_factor_change;
    let metadata = frontend.broker.metadata();
    let mut planned = plan(&metadata, request, may_change);
    let mut sound: Vec<&mut PlannedAssignment> =
        planned.iter_mut().filter(|assignment| matches!(assignment.outcome, Ok(Some(_)))).collect();
    for some in sound.chunks_mut(CHANGES_PER_COMMAND_MAX) {
        propose(frontend, &metadata, some).await;
    }
    let response = altered(planned);
    head.ready(&response.with_allow_replication_factor_change(
        head.version < FACTOR_SINCE || request.allow_replication_factor_change,
    ))
}

/// Pins new partitions to the nodes that their creator has named. `first` is the number of the first.
pub(crate) async fn pin_new(broker: &Broker, topic: TopicId, first: usize, nodes: &[Vec<NodeId>]) {
    if !broker.metadata().features().allows(Feature::Pins) {
        return;
    }
    let mut pins = Vec::new();
    for (index, to) in (i32::try_from(first).unwrap_or(i32::MAX)..i32::MAX).zip(nodes) {
        pins.push(Assign {
            partition: TopicPartition { topic, partition: PartitionIndex(index) },
            expected: None,
            assignment: Some(Assignment { to: to.clone(), from: to.clone() }),
        });
    }
    for some in pins.chunks(CHANGES_PER_COMMAND_MAX) {
        // The partitions exist, so the client must not be made to believe that their creation failed.
        if let Err(why) = broker.raft.propose(&Command::Pin(some.to_vec())).await {
            warn!(%topic, %why, "cannot pin new partitions, so the balance may move them: reassign them to pin them");
        }
    }
}

/// Before the upgrade is finished, a reassignment leaves no pin.
fn command(metadata: &Metadata, assigns: Vec<Assign>) -> Command {
    if metadata.features().allows(Feature::Pins) {
        Command::Pin(assigns)
    } else {
        Command::Assign(assigns)
    }
}

async fn propose(frontend: &Frontend, metadata: &Metadata, planned: &mut [&mut PlannedAssignment]) {
    let assigns: Vec<Assign> = planned
        .iter()
        .filter_map(|assignment| assignment.outcome.as_ref().ok().cloned().flatten())
        .collect();
    let outcomes = match frontend.broker.raft.propose(&command(metadata, assigns)).await {
        Ok(Answer::Assigned(outcomes)) => outcomes,
        Ok(other) => return all_refused(planned, &Refusal::unexpected(&other)),
        Err(why) => return all_refused(planned, &why.into()),
    };
    for (assignment, outcome) in planned.iter_mut().zip(outcomes) {
        if let Err(refusal) = outcome {
            assignment.outcome = Err(refusal.into());
        }
    }
}

fn all_refused(planned: &mut [&mut PlannedAssignment], refusal: &Refusal) {
    for assignment in planned {
        assignment.outcome = Err(refusal.clone());
    }
}

fn altered(planned: Vec<PlannedAssignment>) -> AlterPartitionReassignmentsResponse {
    let mut topics: Vec<ReassignableTopicResponse> = Vec::new();
    for PlannedAssignment { topic, index, outcome, .. } in planned {
        let answer = ReassignablePartitionResponse::default().with_partition_index(index);
        let answer = match outcome {
            Ok(_) => answer.with_error_message(None),
            Err(refusal) => {
                answer.with_error_code(refusal.code.code()).with_error_message(refusal.words())
            }
        };
        match topics.last_mut() {
            Some(last) if last.name == topic => last.partitions.push(answer),
            _ => {
                let new = ReassignableTopicResponse::default().with_name(topic);
                topics.push(new.with_partitions(vec![answer]));
            }
        }
    }
    let response = AlterPartitionReassignmentsResponse::default().with_error_message(None);
    response.with_responses(topics)
}

/// Returns the reassignments that are not finished.
pub(crate) fn list(
    frontend: &Arc<Frontend>,
    head: Head,
    request: &ListPartitionReassignmentsRequest,
) -> Reply {
    head.ready(&listed(&frontend.broker.metadata(), request))
}

fn listed(
    metadata: &Metadata,
    request: &ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    let mut topics = Vec::new();
    match &request.topics {
        None => {
            for topic in metadata.topics() {
                topics.extend(of_topic(metadata, topic, topic.partitions().iter()));
            }
        }
        Some(asked) => {
            let mut wanted: BTreeMap<&TopicName, BTreeSet<i32>> = BTreeMap::new();
            for topic in asked {
                wanted.entry(&topic.name).or_default().extend(&topic.partition_indexes);
            }
            for (name, indexes) in wanted {
                let Some(topic) = metadata.topic_named(name) else { continue };
                let all = topic.partitions().iter();
                let asked = all.filter(|(index, _)| indexes.contains(&index.0));
                topics.extend(of_topic(metadata, topic, asked));
            }
        }
    }
    ListPartitionReassignmentsResponse::default().with_error_message(None).with_topics(topics)
}

/// The unfinished reassignments of a topic, if there are any.
fn of_topic<'m>(
    metadata: &Metadata,
    topic: &Topic,
    partitions: impl Iterator<Item = (&'m PartitionIndex, &'m Arc<Chain>)>,
) -> Option<OngoingTopicReassignment> {
    let under_way: Vec<OngoingPartitionReassignment> = partitions
        .filter_map(|(index, chain)| {
            let outstanding = metadata.outstanding(chain)?;
            (!outstanding.is_done()).then(|| shown(*index, outstanding))
        })
        .collect();
    (!under_way.is_empty()).then(|| {
        let name = TopicName(StrBytes::from_string(topic.name.to_string()));
        OngoingTopicReassignment::default().with_name(name).with_partitions(under_way)
    })
}

/// As in Kafka, `replicas` contains all nodes that have, or will have, a replica.
fn shown(index: PartitionIndex, outstanding: Outstanding) -> OngoingPartitionReassignment {
    let Outstanding { to, adding, removing, is_open_there: _ } = outstanding;
    let ids = |nodes: &[NodeId]| nodes.iter().map(|node| BrokerId(node.0)).collect::<Vec<_>>();
    let replicas: Vec<NodeId> = to.into_iter().chain(removing.iter().copied()).collect();
    OngoingPartitionReassignment::default()
        .with_partition_index(index.0)
        .with_replicas(ids(&replicas))
        .with_adding_replicas(ids(&adding))
        .with_removing_replicas(ids(&removing))
}

#[cfg(test)]
mod tests;
