//! OffsetFetch, versions 1 to 10: the committed offsets of groups; -1 for partitions without one.
//!
//! With `require_stable`, a partition for which an open transaction has an offset returns
//! `UNSTABLE_OFFSET_COMMIT`. Such a client must not get outdated offsets either. So the response
//! waits until a quorum of replicas has confirmed that this node was still the coordinator; for other
//! clients its lease is enough (L6).

use std::{collections::BTreeSet, sync::Arc};

use tokio::sync::SemaphorePermit;
use walrus_groups::{CommittedOffset, Identity};
use walrus_metadata::Metadata;
use walrus_types::{Offset, PartitionIndex};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        OffsetFetchRequest, OffsetFetchResponse, TopicName,
        offset_fetch_request::OffsetFetchRequestTopics,
        offset_fetch_response::{
            OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
            OffsetFetchResponseTopic, OffsetFetchResponseTopics,
        },
    },
    protocol::StrBytes,
};

use super::convert::{OFFSETS_BY_ID_SINCE, name_of, text, told};
use crate::{
    access::Access,
    api::{Head, LISTING_BYTES, quirks::Library},
    codes::Refusal,
    frontend::Frontend,
    net::{accounts::in_line, client::Client, clients::shown, replies::Reply},
};

/// The first version with several groups in one request.
const MANY_SINCE: i16 = 8;
/// The first version with an error code for the whole group.
const GROUP_ERROR_SINCE: i16 = 2;
/// The first version with `require_stable`.
const STABLE_SINCE: i16 = 7;

/// Topics and partitions of a request; `None`: all that the group has.
type RequestedPartitions = Option<Vec<(TopicName, Vec<i32>)>>;
/// Topics and partitions with their committed offsets.
type FoundOffsets = Vec<(TopicName, Vec<(i32, Found)>)>;

#[derive(Debug, Clone)]
enum Found {
    Committed(CommittedOffset),
    Nothing,
    /// An open transaction has an offset for the partition.
    Unstable,
}

impl Found {
    /// The error code of the partition, if that of its topic is `code`.
    fn code(&self, code: i16) -> i16 {
        let is_unstable = matches!(self, Self::Unstable) && code == 0;
        if is_unstable { ResponseError::UnstableOffsetCommit.code() } else { code }
    }
}

/// Returns committed offsets.
pub async fn fetch(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: OffsetFetchRequest,
) -> Reply {
    let _place = wait_for_memory(frontend, client, head.version, &request).await;
    // Older versions do not know unstable offsets.
    let library = if head.version >= STABLE_SINCE { Library::of(client) } else { Library::Other };
    if head.version < MANY_SINCE {
        let topics = request.topics.map(|topics| {
            topics.into_iter().map(|topic| (topic.name, topic.partition_indexes)).collect()
        });
        let found = find(
            frontend,
            &head.access,
            request.group_id.as_str(),
            None,
            &topics,
            request.require_stable,
        )
        .await;
        observe(frontend, client, &request.group_id, &topics, &found);
        return head.ready(&one(&head, library, topics, found));
    }
    let mut groups = Vec::with_capacity(request.groups.len());
    let by_id = (head.version >= OFFSETS_BY_ID_SINCE).then(|| frontend.broker.metadata());
    for mut group in request.groups {
        let asked = by_id.as_ref().zip(group.topics.as_mut());
        let unknown = asked.map(|(metadata, topics)| give_names(metadata, topics));
        let topics = group.topics.map(|topics| {
            topics.into_iter().map(|topic| (topic.name, topic.partition_indexes)).collect()
        });
        let who = |member| Identity { member, instance: None, generation: group.member_epoch };
        let who = if group.member_epoch >= 0 { group.member_id.as_deref().map(who) } else { None };
        let found = find(
            frontend,
            &head.access,
            group.group_id.as_str(),
            who,
            &topics,
            request.require_stable,
        )
        .await;
        observe(frontend, client, &group.group_id, &topics, &found);
        let mut answer = one_of_many(&head, library, topics, found);
        if let Some(metadata) = &by_id {
            give_ids(metadata, &mut answer, unknown.unwrap_or_default());
        }
        groups.push(answer.with_group_id(group.group_id));
    }
    head.ready(&OffsetFetchResponse::default().with_groups(groups))
}

/// Notes the offsets at which a consumer is about to begin. A tool that asks for all is none.
fn observe(
    frontend: &Frontend,
    client: &Client,
    group: &str,
    wanted: &RequestedPartitions,
    found: &Result<FoundOffsets, Refusal>,
) {
    let (Some(_), Ok(found)) = (wanted, found) else { return };
    let Some(mut observer) = frontend.timeline.observe(&client.connection) else { return };
    let metadata = frontend.broker.metadata();
    let existing = found.iter().filter(|(topic, _)| metadata.topic_named(topic).is_some());
    let offsets = existing.flat_map(|(topic, partitions)| {
        partitions.iter().filter_map(|(index, found)| {
            let offset = match found {
                Found::Committed(committed) => Some(Offset(committed.offset)),
                Found::Nothing => None,
                Found::Unstable => return None,
            };
            Some((topic.as_str(), PartitionIndex(*index), offset))
        })
    });
    observer.resumes(&shown(group), offsets);
}

/// A small request for all offsets has a large response, which is charged only when it is complete.
/// So only a few are in progress at once, and each begins when the pool has room.
async fn wait_for_memory<'a>(
    frontend: &'a Frontend,
    client: &Client,
    version: i16,
    request: &OffsetFetchRequest,
) -> Option<SemaphorePermit<'a>> {
    let wants_all = if version < MANY_SINCE {
        request.topics.is_none()
    } else {
        request.groups.iter().any(|group| group.topics.is_none())
    };
    if !wants_all {
        return None;
    }
    let place =
        in_line(client.connection.account(), frontend.overload.offset_lists.acquire()).await;
    drop(client.connection.response_memory.reserve(LISTING_BYTES).await);
    Some(place.expect("nobody closes the semaphore"))
}

/// Sets the names of topics from their ids. Removes and returns those that do not exist.
fn give_names(
    metadata: &Metadata,
    topics: &mut Vec<OffsetFetchRequestTopics>,
) -> Vec<OffsetFetchRequestTopics> {
    for topic in topics.iter_mut() {
        topic.name = name_of(metadata, topic.topic_id).unwrap_or_default();
    }
    topics.extract_if(.., |topic| topic.name.is_empty()).collect()
}

/// Sets the ids of topics from their names, leaves out deleted ones, and adds the `unknown` ones.
fn give_ids(
    metadata: &Metadata,
    group: &mut OffsetFetchResponseGroup,
    unknown: Vec<OffsetFetchRequestTopics>,
) {
    group.topics.retain_mut(|topic| {
        metadata.topic_named(&topic.name).map(|known| topic.topic_id = known.id.0).is_some()
    });
    if group.error_code == 0 {
        group.topics.extend(unknown.into_iter().map(|topic| {
            let none = topic.partition_indexes.iter().map(|index| (*index, Found::Nothing));
            let code = ResponseError::UnknownTopicId.code();
            topic_of_many(code, topic.name, none.collect()).with_topic_id(topic.topic_id)
        }));
    }
}

async fn find(
    frontend: &Arc<Frontend>,
    access: &Access,
    group: &str,
    who: Option<Identity<'_>>,
    wanted: &RequestedPartitions,
    surely: bool,
) -> Result<FoundOffsets, Refusal> {
    access.group(group)?;
    let shard =
        frontend.groups.shard(&frontend.broker, group).await.map_err(|why| Refusal::from(&why))?;
    if let Some(who) = who {
        told(shard.ask_now(|coordinator, _, _| coordinator.check_fetch(group, who)).await)?;
    }
    let found = shard.ask_now(|coordinator, _, _| {
        let unstable = if surely { coordinator.unstable(group) } else { BTreeSet::new() };
        let of = |topic: &str, index: i32| match coordinator.offset(group, topic, index) {
            _ if unstable.contains(&(topic, index)) => (index, Found::Unstable),
            Some(offset) => (index, Found::Committed(offset.clone())),
            None => (index, Found::Nothing),
        };
        let Some(wanted) = wanted else {
            let all = coordinator.offsets(group).map(|(topic, index, _)| (topic, index));
            let all: Vec<_> = all.filter(|(topic, _)| access.sees_topic(topic)).collect();
            let topic = |some: &[(&str, i32)]| {
                let each = some.iter().map(|(topic, index)| of(topic, *index));
                (TopicName(text(some[0].0.to_owned())), each.collect())
            };
            return all.chunk_by(|a, b| a.0 == b.0).map(topic).collect();
        };
        let topic = |(topic, partitions): &(TopicName, Vec<i32>)| {
            let may = access.topic(topic).is_ok();
            let look_up =
                |index: &i32| if may { of(topic, *index) } else { (*index, Found::Nothing) };
            (topic.clone(), partitions.iter().map(look_up).collect())
        };
        wanted.iter().map(topic).collect()
    });
    let found = found.await.map_err(|why| Refusal::from(&why))?;
    let confirmed = if surely { shard.confirm().await } else { shard.confirm_read().await };
    confirmed.map_err(|why| Refusal::from(&why))?;
    Ok(found)
}

/// Offset, leader epoch and metadata of a partition as Kafka writes them.
fn parts(offset: Found) -> (i64, i32, StrBytes) {
    match offset {
        Found::Committed(offset) => (offset.offset, offset.leader_epoch, text(offset.metadata)),
        Found::Nothing | Found::Unstable => (-1, -1, StrBytes::default()),
    }
}

/// The error code of a topic whose offsets the client may not see.
fn code_of(access: &Access, topic: &str) -> i16 {
    if access.sees_topic(topic) { 0 } else { ResponseError::TopicAuthorizationFailed.code() }
}

fn without_offsets(wanted: RequestedPartitions) -> FoundOffsets {
    let none = |(topic, indexes): (TopicName, Vec<i32>)| {
        (topic, indexes.into_iter().map(|index| (index, Found::Nothing)).collect())
    };
    wanted.into_iter().flatten().map(none).collect()
}

fn one(
    head: &Head,
    library: Library,
    wanted: RequestedPartitions,
    found: Result<FoundOffsets, Refusal>,
) -> OffsetFetchResponse {
    let (found, code, for_all) = match found {
        Ok(found) => (found, 0, None),
        Err(refusal) => {
            // A partition without an error would say that the group has never committed.
            let code = refusal.code.code();
            (without_offsets(wanted), code, library.code_for_retry(&refusal).or(Some(code)))
        }
    };
    let topics = found.into_iter().map(|(name, partitions)| {
        let each = for_all.unwrap_or_else(|| code_of(&head.access, &name));
        let partitions = partitions.into_iter().map(|(index, offset)| {
            let each = offset.code(each);
            let (offset, epoch, metadata) = parts(offset);
            OffsetFetchResponsePartition::default()
                .with_partition_index(index)
                .with_committed_offset(offset)
                .with_committed_leader_epoch(epoch)
                .with_metadata(Some(metadata))
                .with_error_code(each)
        });
        OffsetFetchResponseTopic::default().with_name(name).with_partitions(partitions.collect())
    });
    let answer = OffsetFetchResponse::default().with_topics(topics.collect());
    if head.version < GROUP_ERROR_SINCE { answer } else { answer.with_error_code(code) }
}

fn one_of_many(
    head: &Head,
    library: Library,
    wanted: RequestedPartitions,
    found: Result<FoundOffsets, Refusal>,
) -> OffsetFetchResponseGroup {
    let (found, code, for_all) = match found {
        Ok(found) => (found, 0, None),
        Err(refusal) => {
            let for_all = library.code_for_retry(&refusal);
            (without_offsets(for_all.and(wanted)), refusal.code.code(), for_all)
        }
    };
    let topics = found.into_iter().map(|(name, partitions)| {
        let topic_code = for_all.unwrap_or_else(|| code_of(&head.access, &name));
        topic_of_many(topic_code, name, partitions)
    });
    OffsetFetchResponseGroup::default().with_error_code(code).with_topics(topics.collect())
}

fn topic_of_many(
    code: i16,
    name: TopicName,
    partitions: Vec<(i32, Found)>,
) -> OffsetFetchResponseTopics {
    let partitions = partitions.into_iter().map(|(index, offset)| {
        let code = offset.code(code);
        let (offset, epoch, metadata) = parts(offset);
        OffsetFetchResponsePartitions::default()
            .with_error_code(code)
            .with_partition_index(index)
            .with_committed_offset(offset)
            .with_committed_leader_epoch(epoch)
            .with_metadata(Some(metadata))
    });
    OffsetFetchResponseTopics::default().with_name(name).with_partitions(partitions.collect())
}

#[cfg(test)]
mod tests {
    use walrus_types::TimestampMs;
    use walrus_wire::{Api, response};

    use super::*;

    fn name() -> TopicName {
        TopicName(StrBytes::from_static_str("t"))
    }

    #[test]
    fn a_missing_offset_is_minus_one_without_an_error() {
        let offset = CommittedOffset {
            offset: 5,
            leader_epoch: 2,
            metadata: "words".into(),
            committed_at: TimestampMs(1),
            expires_at: None,
            committed_in: None,
        };
        for version in 1..MANY_SINCE {
            let found =
                vec![(name(), vec![(0, Found::Committed(offset.clone())), (1, Found::Nothing)])];
            let head = Head::of_test(Api::OffsetFetch, version);
            let answer = one(&head, Library::Other, None, Ok(found));
            response::encode(1, version, &answer).unwrap();
            let told: Vec<_> = answer.topics[0]
                .partitions
                .iter()
                .map(|partition| {
                    (
                        partition.committed_offset,
                        partition.error_code,
                        partition.metadata.as_deref(),
                    )
                })
                .collect();
            assert_eq!(told, [(5, 0, Some("words")), (-1, 0, Some(""))], "version {version}");
        }
    }

    #[test]
    fn no_partition_of_a_refused_request_is_without_an_error() {
        use ResponseError::{GroupAuthorizationFailed as Denied, NotCoordinator};
        for (version, library, error, expected) in [
            (1, Library::Other, NotCoordinator, (0, Some(16))),
            (2, Library::Other, NotCoordinator, (16, Some(16))),
            (7, Library::Librdkafka, NotCoordinator, (16, Some(88))),
            (7, Library::Librdkafka, Denied, (30, Some(30))),
            (9, Library::Other, NotCoordinator, (16, None)),
            (9, Library::Librdkafka, NotCoordinator, (16, Some(88))),
            (9, Library::Librdkafka, Denied, (30, None)),
        ] {
            let head = Head::of_test(Api::OffsetFetch, version);
            let wanted = Some(vec![(name(), vec![0])]);
            let refused = Err(Refusal::new(error, ""));
            let codes = if version < MANY_SINCE {
                let answer = one(&head, library, wanted, refused);
                response::encode(1, version, &answer).unwrap();
                (answer.error_code, Some(answer.topics[0].partitions[0].error_code))
            } else {
                let group = one_of_many(&head, library, wanted, refused);
                (group.error_code, group.topics.first().map(|topic| topic.partitions[0].error_code))
            };
            assert_eq!(codes, expected, "version {version}, {library:?}, {error:?}");
        }
    }
}
