//! DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets, at the coordinator.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_groups::{QueueChange, records::StoredQueue};
use walrus_metadata::journal::{Subject, Value};
use walrus_queues::{Saved, Stored};
use walrus_types::{Offset, PartitionIndex, TopicPartition};
use walrus_wire::{
    kafka_protocol::messages::{
        AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
        DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
        alter_share_group_offsets_response::{
            AlterShareGroupOffsetsResponsePartition as AlteredPartition,
            AlterShareGroupOffsetsResponseTopic as AlteredTopic,
        },
        delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic as DeletedTopic,
    },
    share::{
        DescribeOffsetsRequest, DescribeOffsetsResponse, GroupOffsets, PartitionOffset,
        TopicOffsets, WantedGroup, WantedTopic,
    },
};

use crate::share::{serve, statuses};
use crate::{
    Frontend, Refusal,
    api::{
        Head,
        groups::{convert::code, coordinator, journal},
    },
    net::{client::Client, replies::Reply},
};

/// That one request describes.
const PARTITIONS_MAX: usize = 200_000;

/// As in Kafka, a missing group has none.
async fn queues(
    frontend: &Frontend,
    head: &Head,
    group: &str,
) -> Result<BTreeMap<TopicPartition, StoredQueue>, Refusal> {
    coordinator::look(frontend, head, group, |it| Ok(it.queues(group).cloned().unwrap_or_default()))
        .await
}

pub(crate) async fn describe(
    frontend: &Arc<Frontend>,
    head: Head,
    request: DescribeOffsetsRequest,
) -> Reply {
    let mut groups = Vec::new();
    let mut room = PARTITIONS_MAX;
    for WantedGroup { group, topics } in request.groups {
        groups.push(match of_group(frontend, &head, &group, topics, &mut room).await {
            Ok(topics) => GroupOffsets { group, topics, ..GroupOffsets::default() },
            Err(why) => GroupOffsets {
                group,
                topics: Vec::new(),
                error_code: why.code.code(),
                error_message: Some(why.message),
            },
        });
    }
    head.ready(&DescribeOffsetsResponse { throttle_time_ms: 0, groups })
}

async fn of_group(
    frontend: &Arc<Frontend>,
    head: &Head,
    group: &str,
    wanted: Option<Vec<WantedTopic>>,
    room: &mut usize,
) -> Result<Vec<TopicOffsets>, Refusal> {
    let queues = queues(frontend, head, group).await?;
    let count = queues.len() + wanted.iter().flatten().map(|it| it.partitions.len()).sum::<usize>();
    *room = room.checked_sub(count).ok_or_else(|| {
        Refusal::invalid(format!("a request describes {PARTITIONS_MAX} partitions at most"))
    })?;
    let statuses = statuses(frontend, group, &queues).await;
    let metadata = frontend.broker.metadata();
    let wanted = wanted.unwrap_or_else(|| {
        let mut all: BTreeMap<String, Vec<i32>> = BTreeMap::new();
        for (id, queue) in queues.iter().filter(|(id, it)| {
            metadata.topic(id.topic).is_some() && head.access.sees_topic(&it.topic)
        }) {
            all.entry(queue.topic.clone()).or_default().push(id.partition.0);
        }
        all.into_iter().map(|(name, partitions)| WantedTopic { name, partitions }).collect()
    });
    let topics = wanted.into_iter().map(|WantedTopic { name, partitions }| {
        let allowed = head.access.topic(&name);
        let topic = metadata
            .topic_named(&name)
            .filter(|_| allowed.is_ok())
            .map(|it| it.id)
            .unwrap_or_default();
        let partitions = partitions.into_iter().map(|index| {
            let id = TopicPartition { topic, partition: PartitionIndex(index) };
            PartitionOffset {
                index,
                start: queues.get(&id).map_or(Offset(-1), |it| it.stored.saved.start()),
                leader_epoch: metadata.partition(id).map_or(-1, |it| it.leader_epoch().0),
                lag: statuses
                    .get(&id)
                    .and_then(|it| it.as_ref().ok())
                    .map_or(-1, |it| it.lag.cast_signed()),
                error_code: code(&allowed),
                error_message: None,
            }
        });
        TopicOffsets { partitions: partitions.collect(), name, id: topic }
    });
    Ok(topics.collect())
}

pub(crate) async fn alter(
    frontend: &Frontend,
    client: &Client,
    head: Head,
    request: AlterShareGroupOffsetsRequest,
) -> Reply {
    let mut new = BTreeMap::new();
    let mut response = AlterShareGroupOffsetsResponse::default();
    for topic in request.topics {
        let view = frontend.topic_for(&head.access, &topic.topic_name);
        let partitions = topic.partitions.iter().map(|it| {
            let done = view.clone().and_then(|view| {
                let id = TopicPartition {
                    topic: view.id(),
                    partition: PartitionIndex(it.partition_index),
                };
                let epoch = view
                    .topic
                    .partition(id.partition)
                    .ok_or_else(Refusal::unknown_topic)?
                    .open()
                    .key
                    .epoch;
                if it.start_offset < 0 {
                    return Err(Refusal::invalid("the start offset is negative"));
                }
                let stored = Stored::unclaimed(Saved::starting(
                    Offset(it.start_offset),
                    epoch,
                    frontend.broker.clock.now(),
                ));
                new.insert(id, StoredQueue { topic: view.topic.name.to_string(), stored });
                Ok(())
            });
            AlteredPartition::default()
                .with_partition_index(it.partition_index)
                .with_error_code(code(&done))
                .with_error_message(done.err().and_then(|it| it.words()))
        });
        let altered = AlteredTopic::default()
            .with_partitions(partitions.collect())
            .with_topic_name(topic.topic_name);
        response
            .responses
            .push(altered.with_topic_id(view.map(|it| it.id().0).unwrap_or_default()));
    }
    match change(
        frontend,
        client,
        &head,
        &request.group_id,
        QueueChange::Reset(new.into_iter().collect()),
    )
    .await
    {
        Ok(()) => head.ready(&response),
        Err(why) => head.ready(
            &response
                .with_responses(Vec::new())
                .with_error_code(why.code.code())
                .with_error_message(why.words()),
        ),
    }
}

pub(crate) async fn delete(
    frontend: &Frontend,
    client: &Client,
    head: Head,
    request: DeleteShareGroupOffsetsRequest,
) -> Reply {
    let mut ids = BTreeSet::new();
    let mut response = DeleteShareGroupOffsetsResponse::default();
    for topic in request.topics {
        let deleted = match frontend.topic_for(&head.access, &topic.topic_name) {
            Ok(view) => {
                ids.insert(view.id());
                DeletedTopic::default().with_topic_id(view.id().0)
            }
            Err(why) => DeletedTopic::default()
                .with_error_code(why.code.code())
                .with_error_message(why.words()),
        };
        response.responses.push(deleted.with_topic_name(topic.topic_name));
    }
    match change(frontend, client, &head, &request.group_id, QueueChange::Delete(ids)).await {
        Ok(()) => head.ready(&response),
        Err(why) => head.ready(
            &response
                .with_responses(Vec::new())
                .with_error_code(why.code.code())
                .with_error_message(why.words()),
        ),
    }
}

/// With its entries in the journal.
async fn change(
    frontend: &Frontend,
    client: &Client,
    head: &Head,
    group: &str,
    change: QueueChange,
) -> Result<(), Refusal> {
    coordinator::check(frontend, head, group)?;
    let before = queues(frontend, head, group).await?;
    let mut after = before.clone();
    match &change {
        QueueChange::Reset(new) => after.extend(new.clone()),
        QueueChange::Delete(topics) => after.retain(|id, _| !topics.contains(&id.topic)),
        QueueChange::Claim { .. } | QueueChange::Write { .. } => {}
    }
    serve::change(frontend, group, change).await?;
    let [before, after] = [before, after].map(|all| {
        all.iter()
            .map(|(id, it)| {
                (
                    format!("offset of {}/{}", it.topic, id.partition),
                    it.stored.saved.start().to_string(),
                )
            })
            .collect()
    });
    journal::write(
        frontend,
        client.connection.author(),
        Value::between(Subject::Group, group, &before, &after),
    )
    .await;
    Ok(())
}
