//! Partitions in pages, and the segments of a partition.

use std::sync::Arc;

use axum::{
    extract::{Path, rejection::PathRejection},
    http::Uri,
};
use walrus_admin_api::{
    ApiError, Code,
    partition::{self, Chain, Loss, PAGE_MAX, PartitionList},
};
use walrus_host::spawn_blocking;
use walrus_metadata::{Metadata, Segment, Topic};
use walrus_operator::{node_stats, operations::refusal::broken_off};
use walrus_types::{Epoch, NodeId, PartitionIndex, TimestampMs, TopicPartition};

use super::answer::{Answer, Live, Reply, node_id, parameter, parameters};

/// The filters of the request.
#[derive(Debug, Default)]
struct Wanted {
    topic: Option<String>,
    leader: Option<NodeId>,
    only_pinned: bool,
    after: Option<(String, PartitionIndex)>,
    limit: usize,
}

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<PartitionList> {
    let given = parameters(&uri, &["topic", "leader", "pinned", "after", "limit"])?;
    let after = given.get("after").map(|after| place(after)).transpose()?;
    let wanted = Wanted {
        topic: parameter(&given, "topic")?,
        leader: given.get("leader").map(|leader| node_id(leader)).transpose()?,
        only_pinned: parameter(&given, "pinned")?.unwrap_or(false),
        after,
        limit: parameter(&given, "limit")?.unwrap_or(PAGE_MAX).clamp(1, PAGE_MAX),
    };
    let metadata = operator.broker.metadata();
    if let Some(topic) = &wanted.topic {
        topic_of(&metadata, topic)?;
    }
    // Runs on a thread of its own, because the filter may skip very many partitions.
    let page = spawn_blocking(move || page(&metadata, &wanted)).await;
    let mut page = page.map_err(|why| broken_off(&why))?;
    let has_quorum = operator.silent_ms().is_none();
    for partition in &mut page.items {
        partition.leader_serves &= has_quorum;
    }
    Ok(Reply(page))
}

/// Parses `topic/partition`.
fn place(given: &str) -> Result<(String, PartitionIndex), ApiError> {
    let parts = given.rsplit_once('/').and_then(|(topic, partition)| {
        Some((topic.to_owned(), PartitionIndex(partition.parse().ok()?)))
    });
    parts
        .ok_or_else(|| ApiError::new(Code::BadRequest, format!("{given:?} is not TOPIC/PARTITION")))
}

fn page(metadata: &Metadata, wanted: &Wanted) -> PartitionList {
    let Wanted { topic, leader, only_pinned, after, limit } = wanted;
    let mut items = Vec::new();
    let mut next = None;
    let topics = metadata.topics().filter(|candidate| {
        topic.as_deref().is_none_or(|wanted| *candidate.name == *wanted)
            && after.as_ref().is_none_or(|(name, _)| *candidate.name >= **name)
    });
    let partitions = topics.flat_map(|topic| {
        topic.partitions().iter().map(move |(index, chain)| (topic, *index, chain))
    });
    let wanted = partitions.filter(|(topic, index, chain)| {
        let is_after =
            after.as_ref().is_none_or(|(name, last)| *topic.name > **name || index > last);
        is_after
            && (!only_pinned || chain.pin().is_some())
            && leader.is_none_or(|leader| chain.open().leader.node == leader)
    });
    for (topic, index, chain) in wanted {
        if items.len() == *limit {
            let last: &partition::Partition = items.last().expect("the limit is at least 1");
            next = Some(format!("{}/{}", last.topic, last.partition));
            break;
        }
        items.push(shown(metadata, topic, index, chain));
    }
    let mut emptied = Vec::new();
    if *only_pinned {
        emptied.extend(metadata.emptied_nodes());
    }
    PartitionList { metadata_version: metadata.applied(), items, emptied, next }
}

fn shown(
    metadata: &Metadata,
    topic: &Topic,
    index: PartitionIndex,
    chain: &walrus_metadata::Chain,
) -> partition::Partition {
    let open = chain.open();
    partition::Partition {
        topic: topic.name.to_string(),
        partition: index,
        epoch: open.key.epoch,
        base: open.key.base,
        leader: open.leader.node,
        leader_serves: metadata.is_led(chain),
        members: open.replicas.iter().map(|member| member.node).collect(),
        write_quorum: open.write_quorum,
        replicas_target: topic.factor_of(chain),
        pinned: pinned(chain),
        log_start: chain.log_start(),
        segments: u64::try_from(chain.segments()).unwrap_or(u64::MAX),
    }
}

fn pinned(chain: &walrus_metadata::Chain) -> Vec<NodeId> {
    chain.pin().map_or_else(Vec::new, |pin| pin.nodes.clone())
}

pub(super) fn topic_of<'a>(metadata: &'a Metadata, name: &str) -> Result<&'a Arc<Topic>, ApiError> {
    metadata.topic_named(name).ok_or_else(|| {
        ApiError::new(Code::NotFound, format!("there is no topic {name:?}"))
            .hint("list topics with any Kafka client, like kcat -L")
    })
}

pub(super) fn index_of(given: &str) -> Result<PartitionIndex, ApiError> {
    given.parse().map(PartitionIndex).map_err(|_error| {
        ApiError::new(Code::BadRequest, format!("{given:?} is not a partition number"))
    })
}

pub(super) fn partition_of(
    topic: &Topic,
    index: PartitionIndex,
) -> Result<&Arc<walrus_metadata::Chain>, ApiError> {
    topic.partition(index).ok_or_else(|| {
        let name = &topic.name;
        let count = topic.partitions().len();
        ApiError::new(
            Code::NotFound,
            format!(
                "{name} has no partition {index}: it has {}",
                walrus_admin_api::finding::count(count, "partition")
            ),
        )
    })
}

pub(super) async fn chain(
    Live(operator): Live,
    place: Result<Path<(String, String)>, PathRejection>,
    uri: Uri,
) -> Answer<Chain> {
    let Path((name, index)) =
        place.map_err(|why| ApiError::new(Code::BadRequest, why.body_text()))?;
    let given = parameters(&uri, &["before", "limit"])?;
    let before: Option<i32> = parameter(&given, "before")?;
    let limit = parameter(&given, "limit")?.unwrap_or(PAGE_MAX).clamp(1, PAGE_MAX);
    let index = index_of(&index)?;
    let metadata = operator.broker.metadata();
    let topic = topic_of(&metadata, &name)?;
    let chain = partition_of(topic, index)?;
    let id = TopicPartition { topic: topic.id, partition: index };
    let end = match before {
        None => node_stats::others::open_at(&operator, chain.open().leader.node, id).await,
        Some(_) => None,
    };
    let newest_folded = |chain: &walrus_metadata::Chain| {
        newest(chain, before, limit)
            .into_iter()
            .rfind(|link| link.reason().depth() > 0)
            .map(Segment::key)
    };
    let chain = operator.broker.bucket.unfolded(id, chain, newest_folded).await.map_err(|why| {
        ApiError::new(
            Code::Unavailable,
            format!("the older segments are listed in the bucket: {why}"),
        )
        .hint("ask for fewer with --limit, or see walrusctl bucket status")
    })?;
    Ok(Reply(Chain {
        metadata_version: metadata.applied(),
        topic: topic.name.to_string(),
        topic_id: topic.id.to_string(),
        partition: index,
        log_start: chain.log_start(),
        segments: u64::try_from(chain.segments()).unwrap_or(u64::MAX),
        replicas_target: topic.factor_of(&chain),
        pinned: pinned(&chain),
        items: newest(&chain, before, limit)
            .into_iter()
            .map(|segment| link(&chain, segment, end))
            .collect(),
        losses: chain
            .losses()
            .iter()
            .map(|(key, loss)| Loss { epoch: key.epoch, from: loss.from, seen: loss.seen })
            .collect(),
        gaps: chain
            .gaps()
            .iter()
            .flat_map(|(_, gaps)| gaps.iter())
            .map(|gap| partition::Gap { from: gap.from, to: gap.to })
            .collect(),
    }))
}

/// The newest entries before an epoch, oldest first.
fn newest(chain: &walrus_metadata::Chain, before: Option<i32>, limit: usize) -> Vec<Segment<'_>> {
    let is_wanted = |link: &Segment<'_>| before.is_none_or(|epoch| link.key().epoch < Epoch(epoch));
    let mut wanted: Vec<_> = chain.chain().filter(is_wanted).collect();
    wanted.split_off(wanted.len().saturating_sub(limit))
}

/// A segment for the response. `open` is what the leader reports; it is ignored if the partition
/// was rolled since.
fn link(
    chain: &walrus_metadata::Chain,
    segment: Segment<'_>,
    open: Option<node_stats::others::Open>,
) -> partition::Segment {
    let key = segment.key();
    let (bytes, max_timestamp, digest) = match segment {
        Segment::Sealed(_, sealed) => (
            Some(sealed.bytes),
            sealed.max_timestamp,
            sealed.digest.map(|digest| digest.to_string()),
        ),
        Segment::Open(_) => (None, TimestampMs::NONE, None),
    };
    let mut link = partition::Segment {
        epoch: key.epoch,
        open: matches!(segment, Segment::Open(_)),
        base: key.base,
        end: segment.end(),
        bytes,
        max_timestamp_ms: (max_timestamp != TimestampMs::NONE).then_some(max_timestamp),
        leader: segment.leader(),
        members: segment.replicas().iter().map(|member| member.node).collect(),
        unconfirmed: chain.unconfirmed(key).iter().map(|member| member.node).collect(),
        reason: segment.reason().to_string(),
        digest,
        in_bucket: matches!(segment, Segment::Sealed(_, sealed) if sealed.folder > 0),
    };
    if link.open
        && let Some(open) = open.filter(|open| open.epoch == key.epoch)
    {
        link.end = Some(open.end);
        link.bytes = Some(open.bytes);
        let none = open.max_timestamp == TimestampMs::NONE;
        link.max_timestamp_ms = (!none).then_some(open.max_timestamp);
    }
    link
}
