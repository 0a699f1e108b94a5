//! Decodes OffsetCommit and OffsetFetch of version 10, which name topics by id (KIP-848).
//!
//! kafka-protocol has the fields and the responses of this version, but no decoder for the requests.

use bytes::Bytes;
use kafka_protocol::{
    messages::{
        GroupId, OffsetCommitRequest, OffsetFetchRequest,
        offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
        offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
    },
    protocol::StrBytes,
};
use uuid::Uuid;
use walrus_types::fields::{DecodeError, Reader};

/// The first version of both requests that names topics by id.
pub const OFFSETS_BY_ID_SINCE: i16 = 10;

fn reader(body: &Bytes) -> Reader<'_> {
    let mut reader = Reader::new(body, "request");
    reader.set_flexible();
    reader
}

fn nullable_text(from: &mut Reader<'_>) -> Result<Option<StrBytes>, DecodeError> {
    Ok(from.nullable_text()?.map(StrBytes::from_string))
}

pub(crate) fn commit(body: &Bytes) -> Result<OffsetCommitRequest, DecodeError> {
    let partition = |from: &mut Reader<'_>| {
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(from.i32()?)
            .with_committed_offset(from.i64()?)
            .with_committed_leader_epoch(from.i32()?)
            .with_committed_metadata(nullable_text(from)?);
        from.tags().map(|()| partition)
    };
    let topic = |from: &mut Reader<'_>| {
        let topic = OffsetCommitRequestTopic::default()
            .with_topic_id(Uuid::from_bytes(from.fixed()?))
            .with_partitions(from.array(partition)?);
        from.tags().map(|()| topic)
    };
    let from = &mut reader(body);
    Ok(OffsetCommitRequest::default()
        .with_group_id(GroupId(from.text()?.into()))
        .with_generation_id_or_member_epoch(from.i32()?)
        .with_member_id(from.text()?.into())
        .with_group_instance_id(nullable_text(from)?)
        .with_topics(from.array(topic)?))
}

pub(crate) fn fetch(body: &Bytes) -> Result<OffsetFetchRequest, DecodeError> {
    let topic = |from: &mut Reader<'_>| {
        let topic = OffsetFetchRequestTopics::default()
            .with_topic_id(Uuid::from_bytes(from.fixed()?))
            .with_partition_indexes(from.array(Reader::i32)?);
        from.tags().map(|()| topic)
    };
    let group = |from: &mut Reader<'_>| {
        let group = OffsetFetchRequestGroup::default()
            .with_group_id(GroupId(from.text()?.into()))
            .with_member_id(nullable_text(from)?)
            .with_member_epoch(from.i32()?)
            .with_topics(from.nullable_array(topic)?);
        from.tags().map(|()| group)
    };
    let from = &mut reader(body);
    Ok(OffsetFetchRequest::default()
        .with_groups(from.array(group)?)
        .with_require_stable(from.fixed()? != [0]))
}
