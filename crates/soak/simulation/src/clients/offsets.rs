//! The offsets of logs and of groups. Each function makes one attempt: see [`Session::persist`].

use std::{collections::BTreeMap, ops::Range};

use walrus_wire::kafka_protocol::messages::{
    BrokerId, DescribeShareGroupOffsetsRequest, GroupId, ListOffsetsRequest, OffsetCommitRequest,
    OffsetFetchRequest, OffsetForLeaderEpochRequest,
    describe_share_group_offsets_request::{
        DescribeShareGroupOffsetsRequestGroup, DescribeShareGroupOffsetsRequestTopic,
    },
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_fetch_request::OffsetFetchRequestTopic,
    offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
};

use super::{
    connection::{text, topic_name},
    error::{Error, only},
    session::{ANSWER_MAX, Leader, Session, Target},
};
use crate::scenario::workloads::Isolation;

/// The timestamps of ListOffsets for the two ends of a log.
pub(super) const EARLIEST: i64 = -2;
pub(super) const LATEST: i64 = -1;
pub(super) const NO_EPOCH: i32 = -1;
/// The replica id of a consumer.
const CONSUMER: BrokerId = BrokerId(-1);

/// The next offset to read, and the leader epoch of the batch before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Position {
    pub(crate) offset: i64,
    pub(crate) epoch: i32,
}

/// Who commits offsets.
#[derive(Debug, Clone)]
pub(crate) struct Committer {
    pub(super) group: String,
    pub(super) member: String,
    /// The generation of a classic group, or the member epoch.
    pub(super) epoch: i32,
}

impl Position {
    /// A position without a leader epoch.
    pub(crate) const fn at(offset: i64) -> Self {
        Self { offset, epoch: NO_EPOCH }
    }
}

impl Committer {
    /// A consumer that is not a member of the group.
    pub(crate) fn outside(group: &str) -> Self {
        Self { group: group.to_owned(), member: String::new(), epoch: NO_EPOCH }
    }
}

/// From the log start offset to the high watermark or the last stable offset.
pub(crate) async fn bounds(
    session: &mut Session,
    topic: &str,
    partition: i32,
    isolation: Isolation,
) -> Result<Range<i64>, Error> {
    let start = list_offset(session, topic, partition, isolation, EARLIEST).await?;
    let end = list_offset(session, topic, partition, isolation, LATEST).await?;
    Ok(start..end)
}

/// The first offset with this timestamp or a later one; -1 if there is none.
pub(super) async fn list_offset(
    session: &mut Session,
    topic: &str,
    partition: i32,
    isolation: Isolation,
    timestamp: i64,
) -> Result<i64, Error> {
    let leader = session.leader(topic, partition).await?;
    let wanted = ListOffsetsPartition::default()
        .with_partition_index(partition)
        .with_current_leader_epoch(leader.epoch)
        .with_timestamp(timestamp);
    let wanted =
        ListOffsetsTopic::default().with_name(topic_name(topic)).with_partitions(vec![wanted]);
    let request = ListOffsetsRequest::default()
        .with_replica_id(CONSUMER)
        .with_isolation_level(isolation as i8)
        .with_topics(vec![wanted]);
    let response = session.ask_node(leader.node, 7, request, ANSWER_MAX).await?;
    let about = format!("ListOffsets {timestamp} of {topic}/{partition} at node {}", leader.node);
    let found = response.topics.first().and_then(|topic| topic.partitions.first());
    let found = found.ok_or_else(|| Error::missing(&about))?;
    match Error::check(found.error_code, &about) {
        Ok(()) => Ok(found.offset),
        Err(why) if session.damage_explains(&why) => Err(Error::Excused(why.to_string())),
        Err(why) => Err(why),
    }
}

/// Checks that the log of a new leader has all records before a position (KIP-320).
pub(super) async fn validate(
    session: &mut Session,
    topic: &str,
    partition: i32,
    leader: Leader,
    position: Position,
) -> Result<(), Error> {
    let Position { offset, epoch } = position;
    let about =
        format!("OffsetForLeaderEpoch {epoch} of {topic}/{partition} at node {}", leader.node);
    if leader.epoch < epoch {
        return Err(Error::Excused(format!("{about}: the metadata has epoch {}", leader.epoch)));
    }
    let wanted = OffsetForLeaderPartition::default()
        .with_partition(partition)
        .with_current_leader_epoch(leader.epoch)
        .with_leader_epoch(epoch);
    let wanted =
        OffsetForLeaderTopic::default().with_topic(topic_name(topic)).with_partitions(vec![wanted]);
    let request =
        OffsetForLeaderEpochRequest::default().with_replica_id(CONSUMER).with_topics(vec![wanted]);
    let response = session.ask_node(leader.node, 4, request, ANSWER_MAX).await?;
    let found = response.topics.first().and_then(|topic| topic.partitions.first());
    let found = found.ok_or_else(|| Error::missing(&about))?;
    Error::check(found.error_code, &about)?;
    if found.end_offset < offset {
        let end = found.end_offset;
        return Err(Error::Invalid(format!(
            "{about}: the log is truncated from {offset} to {end}"
        )));
    }
    session.count("validated positions");
    Ok(())
}

/// Commits positions, which are given by partition.
pub(crate) async fn commit_offsets(
    session: &mut Session,
    committer: &Committer,
    topic: &str,
    positions: &BTreeMap<i32, Position>,
) -> Result<(), Error> {
    let partitions = positions.iter().map(|(partition, position)| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(*partition)
            .with_committed_offset(position.offset)
            .with_committed_leader_epoch(position.epoch)
    });
    let offsets = OffsetCommitRequestTopic::default()
        .with_name(topic_name(topic))
        .with_partitions(partitions.collect());
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId(text(&committer.group)))
        .with_member_id(text(&committer.member))
        .with_generation_id_or_member_epoch(committer.epoch)
        .with_topics(vec![offsets]);
    let response = session.ask(Target::Group(&committer.group), 9, &request).await?;
    let about = format!("OffsetCommit of {}", committer.group);
    let results = response.topics.iter().flat_map(|topic| &topic.partitions);
    check_each(results.map(|result| result.error_code).collect(), positions.len(), &about)
}

/// The positions of a group in those partitions that have one. No transaction is about to change them.
pub(crate) async fn committed_offsets(
    session: &mut Session,
    group: &str,
    topic: &str,
    partitions: &[i32],
) -> Result<BTreeMap<i32, Position>, Error> {
    let wanted = OffsetFetchRequestTopic::default()
        .with_name(topic_name(topic))
        .with_partition_indexes(partitions.to_vec());
    let request = OffsetFetchRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(Some(vec![wanted]))
        .with_require_stable(true);
    let response = session.ask(Target::Group(group), 7, &request).await?;
    let about = format!("OffsetFetch of {group}");
    Error::check(response.error_code, &about)?;
    let results: Vec<_> = response.topics.iter().flat_map(|topic| &topic.partitions).collect();
    check_each(results.iter().map(|result| result.error_code).collect(), partitions.len(), &about)?;
    let mut positions = BTreeMap::new();
    for result in results {
        if result.committed_offset >= 0 {
            let position =
                Position { offset: result.committed_offset, epoch: result.committed_leader_epoch };
            positions.insert(result.partition_index, position);
        }
    }
    Ok(positions)
}

/// The start offset of a share group in a partition; -1 if it has none.
pub(super) async fn queue_start(
    session: &mut Session,
    group: &str,
    topic: &str,
    partition: i32,
) -> Result<i64, Error> {
    let wanted = DescribeShareGroupOffsetsRequestTopic::default()
        .with_topic_name(topic_name(topic))
        .with_partitions(vec![partition]);
    let wanted = DescribeShareGroupOffsetsRequestGroup::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(Some(vec![wanted]));
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![wanted]);
    let response = session.ask(Target::Group(group), 0, &request).await?;
    let about = format!("DescribeShareGroupOffsets of {group}");
    let described = only(&about, &response.groups)?;
    Error::check(described.error_code, &about)?;
    let found = only(&about, &only(&about, &described.topics)?.partitions)?;
    Error::check(found.error_code, &about)?;
    Ok(found.start_offset)
}

/// Checks that a response has a code for each of the `requested` partitions, and that all are 0.
pub(super) fn check_each(codes: Vec<i16>, requested: usize, about: &str) -> Result<(), Error> {
    if codes.len() != requested {
        return Err(Error::missing(about));
    }
    Error::worst(codes.into_iter().filter_map(|code| Error::check(code, about).err()).collect())
}
