//! DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets, at the coordinator.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_admin_api::queue::QueueStatus;
use walrus_broker::TopicView;
use walrus_groups::{QueueChange, records::StoredQueue};
use walrus_metadata::{
    Metadata,
    journal::{Subject, Value},
};
use walrus_queues::{Saved, Stored};
use walrus_types::{Offset, PartitionIndex, TopicId, TopicPartition};
use walrus_wire::{
    kafka_protocol::messages::{
        AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse,
        DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse,
        alter_share_group_offsets_request::{
            AlterShareGroupOffsetsRequestPartition as PartitionToAlter,
            AlterShareGroupOffsetsRequestTopic as TopicToAlter,
        },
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

use super::queue::{serve, tools::statuses};
use crate::{
    Frontend, Refusal,
    api::{
        Head,
        groups::{convert::code, coordinator, journal},
    },
    net::{client::Client, replies::Reply},
};

/// The most partitions that one request describes, in all its groups.
const PARTITIONS_MAX: usize = 200_000;

/// The queues of one group, as its coordinator stores them.
type Queues = BTreeMap<TopicPartition, StoredQueue>;

/// Handles DescribeShareGroupOffsets.
pub(crate) async fn describe(
    frontend: &Arc<Frontend>,
    head: Head,
    request: DescribeOffsetsRequest,
) -> Reply {
    let mut groups = Vec::new();
    let mut partitions_left = PARTITIONS_MAX;
    for WantedGroup { group, topics } in request.groups {
        let result = describe_group(frontend, &head, &group, topics, &mut partitions_left).await;
        groups.push(match result {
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

/// Describes the wanted topics of a group, or for `None` all that the client may see.
async fn describe_group(
    frontend: &Arc<Frontend>,
    head: &Head,
    group: &str,
    wanted: Option<Vec<WantedTopic>>,
    partitions_left: &mut usize,
) -> Result<Vec<TopicOffsets>, Refusal> {
    let stored = coordinator::look(frontend, head, group, |coordinator| {
        let queues = coordinator.queues(group).cloned().unwrap_or_default();
        let start = |id: &TopicPartition| Some((*id, coordinator.committed_start(group, *id)?));
        let starts: BTreeMap<_, _> = queues.keys().filter_map(start).collect();
        Ok((queues, starts))
    });
    let (queues, starts) = stored.await?;
    let named: usize = wanted.iter().flatten().map(|topic| topic.partitions.len()).sum();
    let Some(left) = partitions_left.checked_sub(queues.len() + named) else {
        let why = format!("a request describes {PARTITIONS_MAX} partitions at most");
        return Err(Refusal::invalid(why));
    };
    *partitions_left = left;

    let statuses = statuses(frontend, group, &queues).await;
    let metadata = frontend.broker.metadata();
    let view = GroupView { head, metadata: &metadata, queues, starts, statuses };
    let wanted = wanted.unwrap_or_else(|| view.visible_topics());
    Ok(wanted.into_iter().map(|topic| view.describe_topic(topic)).collect())
}

/// The queues of a group, as one client may see them.
struct GroupView<'a> {
    head: &'a Head,
    metadata: &'a Metadata,
    queues: Queues,
    starts: BTreeMap<TopicPartition, Offset>,
    statuses: BTreeMap<TopicPartition, Result<QueueStatus, Refusal>>,
}

impl GroupView<'_> {
    /// The partitions that have a queue, in the topics that exist and that the client may see.
    fn visible_topics(&self) -> Vec<WantedTopic> {
        let mut by_name: BTreeMap<String, Vec<i32>> = BTreeMap::new();
        for (id, queue) in &self.queues {
            if self.metadata.topic(id.topic).is_some() && self.head.access.sees_topic(&queue.topic)
            {
                by_name.entry(queue.topic.clone()).or_default().push(id.partition.0);
            }
        }
        by_name.into_iter().map(|(name, partitions)| WantedTopic { name, partitions }).collect()
    }

    fn describe_topic(&self, wanted: WantedTopic) -> TopicOffsets {
        let WantedTopic { name, partitions } = wanted;
        let permission = self.head.access.topic(&name);
        // No topic has the default id, so a client without permission learns nothing.
        let topic = match self.metadata.topic_named(&name) {
            Some(topic) if permission.is_ok() => topic.id,
            _ => TopicId::default(),
        };
        let partitions = partitions.into_iter().map(|index| {
            let id = TopicPartition { topic, partition: PartitionIndex(index) };
            self.describe_partition(id, code(&permission))
        });
        TopicOffsets { partitions: partitions.collect(), name, id: topic }
    }

    /// The protocol has -1 for each value that is not known.
    fn describe_partition(&self, id: TopicPartition, error_code: i16) -> PartitionOffset {
        let lag = match self.statuses.get(&id) {
            Some(Ok(status)) => status.lag.cast_signed(),
            Some(Err(_)) | None => -1,
        };
        PartitionOffset {
            index: id.partition.0,
            start: self.starts.get(&id).copied().unwrap_or(Offset(-1)),
            leader_epoch: self.metadata.partition(id).map_or(-1, |chain| chain.leader_epoch().0),
            lag,
            error_code,
            error_message: None,
        }
    }
}

/// Handles AlterShareGroupOffsets. The valid partitions are reset together, or not at all.
pub(crate) async fn alter(
    frontend: &Frontend,
    client: &Client,
    head: Head,
    request: AlterShareGroupOffsetsRequest,
) -> Reply {
    let mut new_queues = Queues::new();
    let mut topics = Vec::new();
    for topic in request.topics {
        topics.push(plan_topic_reset(frontend, &head, topic, &mut new_queues));
    }
    let change = QueueChange::Reset(new_queues.into_iter().collect());
    let response = AlterShareGroupOffsetsResponse::default();
    let response = match apply(frontend, client, &head, &request.group_id, change).await {
        Ok(()) => response.with_responses(topics),
        Err(why) => response.with_error_code(why.code.code()).with_error_message(why.words()),
    };
    head.ready(&response)
}

/// Adds the valid partitions of a topic to `new_queues`. Returns its part of the response.
fn plan_topic_reset(
    frontend: &Frontend,
    head: &Head,
    topic: TopicToAlter,
    new_queues: &mut Queues,
) -> AlteredTopic {
    let view = frontend.topic_for(&head.access, &topic.topic_name);
    let mut partitions = Vec::new();
    for partition in &topic.partitions {
        let result = match &view {
            Ok(view) => plan_partition_reset(frontend, view, partition, new_queues),
            Err(why) => Err(why.clone()),
        };
        let altered = AlteredPartition::default()
            .with_partition_index(partition.partition_index)
            .with_error_code(code(&result))
            .with_error_message(result.err().and_then(|why| why.words()));
        partitions.push(altered);
    }
    AlteredTopic::default()
        .with_partitions(partitions)
        .with_topic_name(topic.topic_name)
        .with_topic_id(view.map(|view| view.id().0).unwrap_or_default())
}

/// Adds an empty queue that starts at the requested offset to `new_queues`.
fn plan_partition_reset(
    frontend: &Frontend,
    view: &TopicView,
    request: &PartitionToAlter,
    new_queues: &mut Queues,
) -> Result<(), Refusal> {
    let partition = PartitionIndex(request.partition_index);
    let chain = view.topic.partition(partition).ok_or_else(Refusal::unknown_topic)?;
    if request.start_offset < 0 {
        return Err(Refusal::invalid("the start offset is negative"));
    }
    let now = frontend.broker.clock.now();
    let saved = Saved::starting(Offset(request.start_offset), chain.open().key.epoch, now);
    let queue =
        StoredQueue { topic: view.topic.name.to_string(), stored: Stored::unclaimed(saved) };
    new_queues.insert(TopicPartition { topic: view.id(), partition }, queue);
    Ok(())
}

/// Handles DeleteShareGroupOffsets.
pub(crate) async fn delete(
    frontend: &Frontend,
    client: &Client,
    head: Head,
    request: DeleteShareGroupOffsetsRequest,
) -> Reply {
    let mut topic_ids = BTreeSet::new();
    let mut topics = Vec::new();
    for topic in request.topics {
        let deleted = match frontend.topic_for(&head.access, &topic.topic_name) {
            Ok(view) => {
                topic_ids.insert(view.id());
                DeletedTopic::default().with_topic_id(view.id().0)
            }
            Err(why) => DeletedTopic::default()
                .with_error_code(why.code.code())
                .with_error_message(why.words()),
        };
        topics.push(deleted.with_topic_name(topic.topic_name));
    }
    let change = QueueChange::Delete(topic_ids);
    let response = DeleteShareGroupOffsetsResponse::default();
    let response = match apply(frontend, client, &head, &request.group_id, change).await {
        Ok(()) => response.with_responses(topics),
        Err(why) => response.with_error_code(why.code.code()).with_error_message(why.words()),
    };
    head.ready(&response)
}

/// Commits a reset or a deletion, and writes the start offsets that it changes to the journal.
async fn apply(
    frontend: &Frontend,
    client: &Client,
    head: &Head,
    group: &str,
    change: QueueChange,
) -> Result<(), Refusal> {
    coordinator::check(frontend, head, group)?;
    let before = stored_queues(frontend, head, group).await?;
    let mut after = before.clone();
    match &change {
        QueueChange::Reset(new_queues) => after.extend(new_queues.clone()),
        QueueChange::Delete(topics) => after.retain(|id, _| !topics.contains(&id.topic)),
        QueueChange::Claim { .. } | QueueChange::Write { .. } => {}
    }
    serve::change_queues(frontend, group, change).await?;

    let entries =
        Value::between(Subject::Group, group, &start_offsets(&before), &start_offsets(&after));
    journal::write(frontend, client.connection.author(), entries).await;
    Ok(())
}

/// The start offset of each queue, under the name that the journal shows.
fn start_offsets(queues: &Queues) -> BTreeMap<String, String> {
    let mut offsets = BTreeMap::new();
    for (id, queue) in queues {
        let name = format!("offset of {}/{}", queue.topic, id.partition);
        offsets.insert(name, queue.stored.saved.start().to_string());
    }
    offsets
}

/// As in Kafka, a group that does not exist has no queues and causes no error.
async fn stored_queues(frontend: &Frontend, head: &Head, group: &str) -> Result<Queues, Refusal> {
    let queues = coordinator::look(frontend, head, group, |coordinator| {
        Ok(coordinator.queues(group).cloned().unwrap_or_default())
    });
    queues.await
}
