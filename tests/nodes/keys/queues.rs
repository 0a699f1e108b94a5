//! The rows of share groups and Streams groups. Each row builds on those before it.

use walrus_wire::{
    Api,
    kafka_protocol::messages::{
        AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, GroupId,
        ShareGroupDescribeRequest, ShareGroupHeartbeatRequest,
    },
    share::*,
    streams::*,
};

use super::{
    Ask,
    requests::{text, topic},
    row,
};

const NON_EMPTY_GROUP: i16 = 68;
const SHARE_SESSION_NOT_FOUND: i16 = 122;

fn group() -> GroupId {
    GroupId(text("share"))
}

pub(super) fn share() -> Vec<(Api, Ask)> {
    vec![
        row(
            Api::ShareGroupHeartbeat,
            |_, _| {
                ShareGroupHeartbeatRequest::default()
                    .with_group_id(group())
                    .with_member_id(text("m"))
                    .with_subscribed_topic_names(Some(vec![topic()]))
            },
            |r| vec![r.error_code],
            &[0],
            Default::default(),
        ),
        row(
            Api::ShareGroupDescribe,
            |_, _| ShareGroupDescribeRequest::default().with_group_ids(vec![group()]),
            |r| vec![r.groups[0].error_code],
            &[0],
            Default::default(),
        ),
        row(
            Api::ShareFetch,
            |world, _| ShareFetchRequest {
                group: Some("share".into()),
                member: Some("m".into()),
                max_records: 1,
                topics: vec![NamedTopic {
                    id: world.topic,
                    partitions: vec![NamedPartition::default()],
                }],
                ..Default::default()
            },
            |r| vec![r.error_code, r.topics[0].partitions[0].error_code],
            &[0, 0],
            Default::default(),
        ),
        row(
            Api::ShareAcknowledge,
            |_, _| ShareAcknowledgeRequest {
                group: Some("share".into()),
                member: Some("n".into()),
                session_epoch: 1,
                ..Default::default()
            },
            |r| vec![r.error_code],
            &[SHARE_SESSION_NOT_FOUND],
            Default::default(),
        ),
    ]
}

pub(super) fn share_offsets() -> Vec<(Api, Ask)> {
    vec![
        row(
            Api::DescribeShareGroupOffsets,
            |_, _| DescribeOffsetsRequest {
                groups: vec![WantedGroup { group: "share".into(), topics: None }],
            },
            |r| vec![r.groups[0].topics[0].partitions[0].error_code],
            &[0],
            Default::default(),
        ),
        row(
            Api::AlterShareGroupOffsets,
            |_, _| AlterShareGroupOffsetsRequest::default().with_group_id(group()),
            |r| vec![r.error_code],
            &[NON_EMPTY_GROUP],
            Default::default(),
        ),
        row(
            Api::DeleteShareGroupOffsets,
            |_, _| DeleteShareGroupOffsetsRequest::default().with_group_id(group()),
            |r| vec![r.error_code],
            &[NON_EMPTY_GROUP],
            Default::default(),
        ),
    ]
}

pub(super) fn streams() -> Vec<(Api, Ask)> {
    vec![
        row(
            Api::StreamsGroupHeartbeat,
            |_, _| HeartbeatRequest {
                group: "streams".into(),
                member: "m".into(),
                topology: Some(Topology::default()),
                active: Some(vec![]),
                standby: Some(vec![]),
                warmup: Some(vec![]),
                ..Default::default()
            },
            |r| vec![r.error_code],
            &[0],
            Default::default(),
        ),
        row(
            Api::StreamsGroupDescribe,
            |_, _| DescribeRequest { groups: vec!["streams".into()], ..Default::default() },
            |r| vec![r.groups[0].error_code],
            &[0],
            Default::default(),
        ),
    ]
}
