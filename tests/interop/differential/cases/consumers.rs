//! Groups with the consumer protocol (KIP-848), and quotas.

use anyhow::{Result, ensure};
use walrus_wire::kafka_protocol::messages::{
    alter_client_quotas_request::{EntityData, EntryData, OpData},
    consumer_group_heartbeat_request::TopicPartitions,
    *,
};

use super::{ALL, Case, case};
use crate::scene::{Scene, coordinator, nothing, text, topic};

fn beat(scene: &Scene, epoch: i32) -> ConsumerGroupHeartbeatRequest {
    let request = ConsumerGroupHeartbeatRequest::default().with_group_id(scene.group.clone());
    request.with_member_id(text("member")).with_member_epoch(epoch)
}

fn join(scene: &Scene) -> ConsumerGroupHeartbeatRequest {
    beat(scene, 0)
        .with_rebalance_timeout_ms(30_000)
        .with_subscribed_topic_names(Some(vec![scene.topic.clone()]))
        .with_topic_partitions(Some(Vec::new()))
}

fn describe(scene: &Scene) -> ConsumerGroupDescribeRequest {
    ConsumerGroupDescribeRequest::default().with_group_ids(vec![scene.group.clone()])
}

fn ready(scene: &mut Scene) -> Result<()> {
    topic(scene)?;
    coordinator(scene)
}

/// A static member that reads both partitions.
fn member(scene: &mut Scene) -> Result<()> {
    ready(scene)?;
    let mut request = join(scene).with_instance_id(Some(text("instance")));
    for _ in 0..600 {
        let answer = scene.client.ask(1, &request)?;
        ensure!(answer.error_code == 0, "{answer:?}");
        scene.generation = answer.member_epoch;
        request.member_epoch = answer.member_epoch;
        if answer.assignment.is_some_and(|given| !given.topic_partitions.is_empty()) {
            return Ok(());
        }
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    anyhow::bail!("the member gets no partitions")
}

/// Only validates, so that no other case is throttled.
fn quota(entity: &[(&str, &str)], ops: &[(&str, f64)]) -> AlterClientQuotasRequest {
    let part = |(kind, name): &(&str, &str)| {
        EntityData::default().with_entity_type(text(kind)).with_entity_name(Some(text(name)))
    };
    let op = |(key, value): &(&str, f64)| OpData::default().with_key(text(key)).with_value(*value);
    let entry = EntryData::default()
        .with_entity(entity.iter().map(part).collect())
        .with_ops(ops.iter().map(op).collect());
    AlterClientQuotasRequest::default().with_validate_only(true).with_entries(vec![entry])
}

pub(super) fn cases() -> Vec<Case> {
    const USER: &[(&str, &str)] = &[("user", "u")];
    const RATE: &[(&str, f64)] = &[("producer_byte_rate", 1_000.0)];
    vec![
        case("join as a consumer without topics", ALL, ready, |s| {
            join(s).with_subscribed_topic_names(None)
        }),
        case("join as a consumer without a member id", &[1], ready, |s| {
            join(s).with_member_id(text(""))
        }),
        case("join as a consumer without a rebalance timeout", &[1], ready, |s| {
            join(s).with_rebalance_timeout_ms(-1)
        }),
        case("join as a consumer that has partitions", &[1], ready, |s| {
            join(s).with_topic_partitions(Some(vec![
                TopicPartitions::default().with_topic_id(s.topic_id).with_partitions(vec![0]),
            ]))
        }),
        case("join as a consumer with an unknown assignor", &[1], ready, |s| {
            join(s).with_server_assignor(Some(text("none")))
        }),
        case("join as a consumer with a broken expression", &[1], ready, |s| {
            join(s).with_subscribed_topic_regex(Some(text("(")))
        }),
        case("join as a consumer with the instance id of another", &[1], member, |s| {
            join(s).with_member_id(text("other")).with_instance_id(Some(text("instance")))
        }),
        case("beat as a consumer", ALL, member, |s| beat(s, s.generation)),
        case("beat as a consumer with all fields", &[1], member, |s| {
            join(s).with_member_epoch(s.generation)
        }),
        case("beat as a consumer with a later epoch", &[1], member, |s| beat(s, s.generation + 1)),
        case("beat as an unknown consumer", &[1], member, |s| {
            beat(s, 1).with_member_id(text("other"))
        }),
        case("beat as a consumer of an unknown group", &[1], ready, |s| beat(s, 1)),
        case("leave as a consumer", ALL, member, |s| beat(s, -1)),
        case("leave as a consumer that will return", &[1], member, |s| {
            beat(s, -2).with_instance_id(Some(text("instance")))
        }),
        case("describe a group of consumers", ALL, member, describe),
        case("describe an unknown group of consumers", ALL, ready, describe),
        case("delete a group of consumers", &[2], member, |s| {
            DeleteGroupsRequest::default().with_groups_names(vec![s.group.clone()])
        }),
        case("set a quota", ALL, nothing, |_| quota(USER, RATE)),
        case("set a quota of 0", &[1], nothing, |_| quota(USER, &[("producer_byte_rate", 0.0)])),
        case("set a fraction of a byte as a quota", &[1], nothing, |_| {
            quota(USER, &[("producer_byte_rate", 1.5)])
        }),
        case("set an unknown quota", &[1], nothing, |_| quota(USER, &[("luck", 1.0)])),
        case("set a quota twice", &[1], nothing, |_| quota(USER, &[RATE[0], RATE[0]])),
        case("set a quota of nobody", &[1], nothing, |_| quota(&[], RATE)),
        case("set a quota of an unknown kind of client", &[1], nothing, |_| {
            quota(&[("planet", "p")], RATE)
        }),
        case("set a byte rate of an address", &[1], nothing, |_| {
            quota(&[("ip", "127.0.0.9")], RATE)
        }),
        case("set a connection rate of an address", &[1], nothing, |_| {
            quota(&[("ip", "127.0.0.9")], &[("connection_creation_rate", 5.0)])
        }),
    ]
}
