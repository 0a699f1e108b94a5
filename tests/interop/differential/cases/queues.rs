//! Share groups and Streams groups.

use anyhow::{Result, bail, ensure};
use walrus_types::{Offset, TopicId};
use walrus_wire::{
    kafka_protocol::messages::{
        AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, ShareGroupDescribeRequest,
        ShareGroupHeartbeatRequest,
        alter_share_group_offsets_request::{
            AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
        },
        delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic,
    },
    share::*,
    streams::{DescribeRequest, HeartbeatRequest, Subtopology, Topology},
};

use super::{ALL, Case, case};
use crate::scene::{Scene, coordinator, records, text};

const MEMBER: &str = "AAAAAAAAAAAAAAAAAAABAA";

fn beat(scene: &Scene, epoch: i32) -> ShareGroupHeartbeatRequest {
    let request = ShareGroupHeartbeatRequest::default().with_group_id(scene.group.clone());
    request.with_member_id(text(MEMBER)).with_member_epoch(epoch)
}

fn reset(scene: &Scene, partition: i32) -> AlterShareGroupOffsetsRequest {
    let partition =
        AlterShareGroupOffsetsRequestPartition::default().with_partition_index(partition);
    let topic = AlterShareGroupOffsetsRequestTopic::default()
        .with_topic_name(scene.topic.clone())
        .with_partitions(vec![partition]);
    AlterShareGroupOffsetsRequest::default()
        .with_group_id(scene.group.clone())
        .with_topics(vec![topic])
}

fn delete(scene: &Scene) -> DeleteShareGroupOffsetsRequest {
    let topic = DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(scene.topic.clone());
    DeleteShareGroupOffsetsRequest::default()
        .with_group_id(scene.group.clone())
        .with_topics(vec![topic])
}

fn offsets(scene: &Scene) -> DescribeOffsetsRequest {
    DescribeOffsetsRequest {
        groups: vec![WantedGroup { group: scene.group.to_string(), topics: None }],
    }
}

/// Ranges are first offset, last offset and type.
fn fetch(scene: &Scene, session_epoch: i32, ranges: &[(i64, i64, i8)]) -> ShareFetchRequest {
    let ranges = ranges.iter().map(|&(first, last, kind)| Acknowledgement {
        first: Offset(first),
        last: Offset(last),
        types: vec![kind],
    });
    let partitions = vec![NamedPartition { index: 0, acknowledgements: ranges.collect() }];
    ShareFetchRequest {
        group: Some(scene.group.to_string()),
        member: Some(MEMBER.into()),
        session_epoch,
        max_wait_ms: 200,
        max_bytes: 1 << 20,
        max_records: 100,
        batch_size: 100,
        topics: vec![NamedTopic { id: TopicId(scene.topic_id), partitions }],
        ..ShareFetchRequest::default()
    }
}

fn acknowledge(scene: &Scene, epoch: i32, ranges: &[(i64, i64, i8)]) -> ShareAcknowledgeRequest {
    let ShareFetchRequest { group, member, topics, .. } = fetch(scene, epoch, ranges);
    ShareAcknowledgeRequest { group, member, session_epoch: epoch, is_renewal: false, topics }
}

fn thread(scene: &Scene, source: &str) -> HeartbeatRequest {
    let part =
        Subtopology { id: "0".into(), sources: vec![source.into()], ..Subtopology::default() };
    HeartbeatRequest {
        group: scene.group.to_string(),
        member: MEMBER.into(),
        process: Some("process".into()),
        rebalance_timeout_ms: 30_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![part] }),
        active: Some(vec![]),
        standby: Some(vec![]),
        warmup: Some(vec![]),
        ..HeartbeatRequest::default()
    }
}

fn ready(scene: &mut Scene) -> Result<()> {
    records(scene)?;
    coordinator(scene)
}

/// A group without members, at the beginning of partition 0.
fn queue(scene: &mut Scene) -> Result<()> {
    ready(scene)?;
    let answer = scene.client.ask(0, &reset(scene, 0))?;
    ensure!(answer.error_code == 0, "{answer:?}");
    Ok(())
}

fn member(scene: &mut Scene) -> Result<()> {
    queue(scene)?;
    let answer = scene
        .client
        .ask(1, &beat(scene, 0).with_subscribed_topic_names(Some(vec![scene.topic.clone()])))?;
    ensure!(answer.error_code == 0, "{answer:?}");
    Ok(())
}

/// A session that holds all records, and whose next epoch is 1.
fn holder(scene: &mut Scene) -> Result<()> {
    queue(scene)?;
    for _ in 0..100 {
        let answer = scene.client.ask(1, &fetch(scene, 0, &[]))?;
        let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        if partitions.any(|partition| !partition.acquired.is_empty()) {
            return Ok(());
        }
    }
    bail!("the member gets no records")
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        case("share: join without topics", ALL, ready, |s| beat(s, 0)),
        case("share: beat in an unknown group", ALL, ready, |s| beat(s, 1)),
        case("share: beat as an unknown member", ALL, queue, |s| beat(s, 1)),
        case("share: beat with a later epoch", ALL, member, |s| beat(s, 99)),
        case("share: leave", ALL, member, |s| beat(s, -1)),
        case("share: describe an unknown group", ALL, ready, |s| {
            ShareGroupDescribeRequest::default().with_group_ids(vec![s.group.clone()])
        }),
        case("share: fetch and accept", ALL, holder, |s| fetch(s, 1, &[(0, 0, 1)])),
        case("share: fetch without a session", ALL, queue, |s| fetch(s, 1, &[])),
        case("share: fetch with a wrong epoch", &[2], holder, |s| fetch(s, 2, &[])),
        case("share: fetch first and accept", &[2], queue, |s| fetch(s, 0, &[(0, 0, 1)])),
        case("share: accept", ALL, holder, |s| acknowledge(s, 1, &[(0, 0, 1)])),
        case("share: accept and close", &[2], holder, |s| acknowledge(s, -1, &[(0, 0, 1)])),
        case("share: accept with epoch 0", &[2], holder, |s| acknowledge(s, 0, &[(0, 0, 1)])),
        case("share: accept beyond the end", &[2], holder, |s| acknowledge(s, 1, &[(900, 900, 1)])),
        case("share: accept backwards", &[2], holder, |s| acknowledge(s, 1, &[(1, 0, 1)])),
        case("share: acknowledge with an unknown type", &[2], holder, |s| {
            acknowledge(s, 1, &[(0, 0, 9)])
        }),
        case("share: renew without the flag", &[2], holder, |s| acknowledge(s, 1, &[(0, 0, 4)])),
        case("share: offsets", ALL, queue, offsets),
        case("share: offsets of an unknown group", &[1], ready, offsets),
        case("share: reset", ALL, queue, |s| reset(s, 1)),
        case("share: reset an unknown partition", ALL, queue, |s| reset(s, 9)),
        case("share: reset with members", ALL, member, |s| reset(s, 0)),
        case("share: delete offsets", ALL, queue, delete),
        case("share: delete offsets with members", ALL, member, delete),
        case("share: delete offsets of an unknown group", ALL, ready, delete),
        case("streams: join without a topology", ALL, ready, |s| HeartbeatRequest {
            topology: None,
            ..thread(s, "t")
        }),
        case("streams: join without a list of tasks", ALL, ready, |s| HeartbeatRequest {
            active: None,
            ..thread(s, "t")
        }),
        case("streams: join with an internal source", ALL, ready, |s| {
            thread(s, "__consumer_offsets")
        }),
        case("streams: join a share group", ALL, member, |s| thread(s, "t")),
        case("streams: describe an unknown group", ALL, ready, |s| DescribeRequest {
            groups: vec![s.group.to_string()],
            ..DescribeRequest::default()
        }),
    ]
}
