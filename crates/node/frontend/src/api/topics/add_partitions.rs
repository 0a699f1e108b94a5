//! CreatePartitions, versions 0 to 3: adds partitions to topics.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_metadata::{AddPartitions, AddRefusal, Command, Metadata, Reply as Answer, Topic};
use walrus_types::{NodeId, limits::TOPIC_PARTITIONS_MAX};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        CreatePartitionsRequest, CreatePartitionsResponse,
        create_partitions_response::CreatePartitionsTopicResult,
    },
};

use crate::{
    Frontend,
    api::{
        Head,
        cluster::reassign,
        topics::{
            place,
            place::{PLACEMENT_RETRIES_MAX, PartitionsToPlace},
            plan::{PARTITIONS_PER_REQUEST_MAX, check_assignments},
            spec::PartitionsSpec,
        },
    },
    codes::Refusal,
    net::replies::Reply,
};

/// The first version with `THROTTLING_QUOTA_EXCEEDED`.
const QUOTA_ERROR_SINCE: i16 = 3;

/// Adds the partitions.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: CreatePartitionsRequest,
) -> Reply {
    let mut times: BTreeMap<_, usize> = BTreeMap::new();
    for topic in &request.topics {
        *times.entry(topic.name.clone()).or_default() += 1;
    }
    let mut asked = BTreeSet::new();
    let mut added = 0;
    let is_strict = head.version >= QUOTA_ERROR_SINCE;
    let may = head.throttle.may_mutate(is_strict);
    let mut results = Vec::with_capacity(times.len());
    for topic in request.topics {
        // As in Kafka, a duplicate topic gets one error and is not changed.
        if !asked.insert(topic.name.clone()) {
            continue;
        }
        let outcome = if times.get(&topic.name).is_some_and(|times| *times > 1) {
            Err(Refusal::invalid("Duplicate topic name."))
        } else if let Err(refusal) = head.access.topic(&topic.name).and(may.clone()) {
            Err(refusal)
        } else {
            add(frontend, &PartitionsSpec::from(&topic), request.validate_only, &mut added).await
        };
        let (code, message) = match outcome {
            Ok(()) => (0, None),
            Err(refusal) => (refusal.code.code(), refusal.words()),
        };
        let result = CreatePartitionsTopicResult::default();
        let result = result.with_name(topic.name).with_error_code(code);
        results.push(result.with_error_message(message));
    }
    let throttle_ms =
        head.throttle.mutated(if request.validate_only { 0 } else { added }, is_strict);
    head.ready(
        &CreatePartitionsResponse::default()
            .with_throttle_time_ms(throttle_ms)
            .with_results(results),
    )
}

/// Checks and adds the partitions of one topic. `added` counts those of the whole request.
pub(crate) async fn add(
    frontend: &Frontend,
    asked: &PartitionsSpec<'_>,
    validate_only: bool,
    added: &mut usize,
) -> Result<(), Refusal> {
    let metadata = frontend.broker.metadata();
    let topic = metadata.topic_named(asked.topic).ok_or_else(Refusal::unknown_topic)?;
    let assignments = asked.assignments.as_deref();
    let more = judge(&metadata, topic, asked.count, assignments)?;
    *added += more;
    if *added > PARTITIONS_PER_REQUEST_MAX {
        let message = format!(
            "a request can add {PARTITIONS_PER_REQUEST_MAX} partitions at most: use several \
             requests"
        );
        return Err(Refusal::new(ResponseError::PolicyViolation, message));
    }
    if validate_only {
        return Ok(());
    }
    let has = topic.partitions().len();
    let wanted = PartitionsToPlace {
        topic: topic.id,
        has,
        more,
        target: topic.replicas_target,
        min_insync: frontend.broker.view(topic).config.min_insync_replicas,
        assigned: assignments.unwrap_or_default(),
    };
    let mut round = 0;
    loop {
        let add = AddPartitions {
            topic: topic.id,
            expected: u32::try_from(has).expect("few partitions"),
            partitions: place::place(&frontend.broker.nodes(), wanted)?,
            at: frontend.broker.clock.now(),
        };
        match frontend.broker.raft.propose(&Command::AddPartitions(add)).await? {
            Answer::PartitionsAdded(Err(AddRefusal::Placement { why, .. }))
                if why.is_overtaken() && round < PLACEMENT_RETRIES_MAX =>
            {
                tracing::info!(topic = %topic.name, %why, "a node joined or left: placing the new partitions again");
                round += 1;
            }
            Answer::PartitionsAdded(added) => {
                added?;
                reassign::pin_new(&frontend.broker, topic.id, has, wanted.assigned).await;
                return Ok(());
            }
            other => return Err(Refusal::unexpected(&other)),
        }
    }
}

/// Checks whether a topic can grow to `count` partitions. Returns the number of partitions to add.
pub(crate) fn judge(
    metadata: &Metadata,
    topic: &Topic,
    count: i32,
    assignments: Option<&[Vec<NodeId>]>,
) -> Result<usize, Refusal> {
    let refuse = |why: String| Err(Refusal::new(ResponseError::InvalidPartitions, why));
    let has = topic.partitions().len();
    let wanted = usize::try_from(count).unwrap_or(0);
    if wanted == has {
        return refuse(format!("Topic already has {has} partition(s)."));
    }
    let Some(more) = wanted.checked_sub(has) else {
        return refuse(format!(
            "The topic {} currently has {has} partition(s); {count} would not be an increase.",
            topic.name
        ));
    };
    if count > TOPIC_PARTITIONS_MAX {
        return refuse(format!("a topic can have {TOPIC_PARTITIONS_MAX} partitions at most"));
    }
    if let Some(assignments) = assignments {
        if assignments.len() != more {
            let message = format!(
                "Attempted to add {more} additional partition(s), but only {} assignment(s) were \
                 specified.",
                assignments.len()
            );
            return Err(Refusal::new(ResponseError::InvalidReplicaAssignment, message));
        }
        check_assignments(assignments.iter().map(Vec::as_slice), metadata)?;
    }
    Ok(more)
}

#[cfg(test)]
mod tests {
    use walrus_testing::cluster::TestCluster;
    use walrus_wire::kafka_protocol::messages::{
        BrokerId,
        create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsTopic},
    };

    use super::*;

    #[test]
    fn partitions_are_only_added_and_assignments_must_match_their_number() {
        use ResponseError::{InvalidPartitions, InvalidReplicaAssignment};
        let TestCluster { metadata, .. } = TestCluster::with_topics(&[("t", 3)]);
        let topic = metadata.topic_named("t").unwrap();
        let none: Option<&[i32]> = None;
        for (count, brokers, expected) in [
            (4, none, Ok(1)),
            (10_000, none, Ok(9_997)),
            (3, none, Err(InvalidPartitions)),
            (2, none, Err(InvalidPartitions)),
            (0, none, Err(InvalidPartitions)),
            (-1, none, Err(InvalidPartitions)),
            (i32::MIN, none, Err(InvalidPartitions)),
            (10_001, none, Err(InvalidPartitions)),
            (i32::MAX, none, Err(InvalidPartitions)),
            (5, Some(&[1, 1][..]), Ok(2)),
            (5, Some(&[1]), Err(InvalidReplicaAssignment)),
            (5, Some(&[1, 1, 1]), Err(InvalidReplicaAssignment)),
            (5, Some(&[1, 2]), Err(InvalidReplicaAssignment)),
            (5, Some(&[]), Err(InvalidReplicaAssignment)),
        ] {
            let assignments = brokers.map(|brokers| {
                let single_replica = |id: &i32| vec![BrokerId(*id)];
                let list = brokers.iter().map(single_replica);
                list.map(|ids| CreatePartitionsAssignment::default().with_broker_ids(ids)).collect()
            });
            let asked = CreatePartitionsTopic::default();
            let asked = asked.with_count(count).with_assignments(assignments);
            let spec = PartitionsSpec::from(&asked);
            let judged = judge(&metadata, topic, spec.count, spec.assignments.as_deref());
            assert_eq!(judged.map_err(|refusal| refusal.code), expected, "{count} {brokers:?}");
        }
    }
}
