//! StreamsGroupHeartbeat and StreamsGroupDescribe, version 0 (KIP-1071).

use walrus_groups::{Answer, GroupError};
use walrus_wire::{
    kafka_protocol::{
        error::ResponseError,
        messages::{
            TopicName,
            create_topics_request::{CreatableTopic, CreatableTopicConfig},
        },
    },
    streams::{
        DescribeRequest, DescribeResponse, DescribedGroup, HeartbeatRequest, HeartbeatResponse,
        InternalTopic, Topology,
    },
};

use super::{
    convert::{text, unexpected},
    coordinator,
};
use crate::{
    Frontend, Refusal,
    api::{
        Head,
        topics::{check_name, creation, is_internal},
    },
    net::{client::Client, replies::Reply},
};

pub(crate) async fn heartbeat(
    frontend: &Frontend,
    client: &Client,
    client_id: Option<&str>,
    head: Head,
    request: HeartbeatRequest,
) -> Reply {
    let done = async {
        let group = &request.group;
        coordinator::check(frontend, &head, group)?;
        request.topology.iter().try_for_each(|it| check_topics(&head, it))?;
        let client =
            coordinator::admit(frontend, client, client_id, (group, request.epoch)).await?;
        let answer = coordinator::ask(frontend, group, |it, waiter, at, out| {
            it.streams_heartbeat(&request, client, waiter, at, out);
        });
        let Answer::Streams(tasked) = answer.await? else { return Err(unexpected()) };
        let tasked = tasked.map_err(|why| Refusal::from(&why))?;
        if !tasked.missing.is_empty()
            && let Err(why) = create(frontend, &head, tasked.missing).await
        {
            coordinator::look(frontend, &head, group, |it| {
                it.note_not_created(group, why.message);
                Ok(())
            })
            .await?;
        }
        Ok(tasked.response)
    };
    head.ready(&done.await.unwrap_or_else(|why| HeartbeatResponse {
        error_code: why.code.code(),
        error_message: Some(why.message),
        ..HeartbeatResponse::default()
    }))
}

fn check_topics(head: &Head, topology: &Topology) -> Result<(), Refusal> {
    if topology.topics().any(|name| is_internal(name) || check_name(name).is_err()) {
        return Err(Refusal::from(&GroupError::InvalidTopology(
            "it names an invalid topic, or an internal one of the brokers",
        )));
    }
    topology.topics().try_for_each(|name| head.access.topic(name))
}

/// With the rights and the quota of the member.
async fn create(
    frontend: &Frontend,
    head: &Head,
    missing: Vec<InternalTopic>,
) -> Result<(), Refusal> {
    head.throttle.may_mutate(true)?;
    let mut topics = Vec::new();
    for InternalTopic { name, partitions, replication_factor, configs } in missing {
        head.access.create_topic(&name)?;
        let configs = configs.into_iter().map(|it| {
            CreatableTopicConfig::default().with_name(text(it.key)).with_value(Some(text(it.value)))
        });
        topics.push(
            CreatableTopic::default()
                .with_name(TopicName(text(name)))
                .with_num_partitions(partitions)
                .with_replication_factor(if replication_factor == 0 {
                    -1
                } else {
                    replication_factor
                })
                .with_configs(configs.collect()),
        );
    }
    let made = creation::create(&frontend.broker, &topics, false).await;
    head.throttle.mutated(made.iter().flatten().map(|it| it.planned.partitions).sum(), true);
    made.into_iter()
        .filter_map(Result::err)
        .find(|why| why.code != ResponseError::TopicAlreadyExists)
        .map_or(Ok(()), Err)
}

pub(crate) async fn describe(frontend: &Frontend, head: Head, request: DescribeRequest) -> Reply {
    let mut groups = Vec::new();
    for group in request.groups {
        let found = coordinator::look(frontend, &head, &group, |it| it.describe_streams(&group))
            .await
            .and_then(|found| {
                for part in found.topology.iter().flat_map(|it| it.subtopologies.iter().flatten()) {
                    let internal =
                        part.changelogs.iter().chain(&part.repartition_sources).map(|it| &it.name);
                    coordinator::check_sees(
                        &head,
                        internal.chain(&part.sources).chain(&part.repartition_sinks),
                    )?;
                }
                Ok(found)
            });
        let authorized_operations = coordinator::operations(
            &head,
            &group,
            request.include_authorized_operations && found.is_ok(),
        );
        let found = found.unwrap_or_else(|why| DescribedGroup {
            error_code: why.code.code(),
            error_message: Some(why.message),
            ..DescribedGroup::default()
        });
        groups.push(DescribedGroup { group, authorized_operations, ..found });
    }
    head.ready(&DescribeResponse { throttle_time_ms: 0, groups })
}
