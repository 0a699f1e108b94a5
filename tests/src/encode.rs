//! Encodes requests in all versions that nodes serve, also in those that kafka-protocol lacks.

use std::any::Any;

use anyhow::Result;
use walrus_types::fields::Writer;
use walrus_wire::{
    Api, OFFSETS_BY_ID_SINCE,
    kafka_protocol::{
        messages::{OffsetCommitRequest, OffsetFetchRequest},
        protocol::Request,
    },
};

/// The version in which kafka-protocol reads and writes the messages of `version`.
pub fn layout<R: Request>(version: i16) -> i16 {
    Api::from_key(R::KEY).map_or(version, |api| api.layout(version))
}

/// The body of a request.
///
/// # Errors
/// When the version lacks a field that is set.
pub fn body<R: Request + Any>(version: i16, request: &R) -> Result<Vec<u8>> {
    let mut out = Writer::default();
    let any: &dyn Any = request;
    match (any.downcast_ref(), any.downcast_ref()) {
        (Some(request), _) if version >= OFFSETS_BY_ID_SINCE => commit(request, &mut out),
        (_, Some(request)) if version >= OFFSETS_BY_ID_SINCE => fetch(request, &mut out),
        _ => request.encode(&mut out.0, layout::<R>(version))?,
    }
    Ok(out.0)
}

fn commit(request: &OffsetCommitRequest, out: &mut Writer) {
    out.text(&request.group_id);
    out.fixed(request.generation_id_or_member_epoch.to_be_bytes());
    out.text(&request.member_id);
    out.nullable_text(request.group_instance_id.as_deref());
    out.array(&request.topics, |out, topic| {
        out.fixed(topic.topic_id.into_bytes());
        out.array(&topic.partitions, |out, partition| {
            out.fixed(partition.partition_index.to_be_bytes());
            out.fixed(partition.committed_offset.to_be_bytes());
            out.fixed(partition.committed_leader_epoch.to_be_bytes());
            out.nullable_text(partition.committed_metadata.as_deref());
            out.tags(&[]);
        });
        out.tags(&[]);
    });
    out.tags(&[]);
}

fn fetch(request: &OffsetFetchRequest, out: &mut Writer) {
    out.array(&request.groups, |out, group| {
        out.text(&group.group_id);
        out.nullable_text(group.member_id.as_deref());
        out.fixed(group.member_epoch.to_be_bytes());
        match &group.topics {
            None => out.fixed([0]),
            Some(topics) => out.array(topics, |out, topic| {
                out.fixed(topic.topic_id.into_bytes());
                out.array(&topic.partition_indexes, |out, index| out.fixed(index.to_be_bytes()));
                out.tags(&[]);
            }),
        }
        out.tags(&[]);
    });
    out.fixed([request.require_stable.into()]);
    out.tags(&[]);
}
