//! ConsumerGroupDescribe, versions 0 and 1. A classic group is not found here: tools then send
//! DescribeGroups.

use std::{collections::BTreeSet, sync::Arc};

use walrus_groups::{DescribedConsumer, DescribedConsumers};
use walrus_metadata::Metadata;
use walrus_security::ResourceType;
use walrus_types::TopicPartition;
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, TopicName,
        consumer_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions},
    },
    protocol::StrBytes,
};

use super::coordinator::check_sees;
use crate::{
    Frontend,
    api::{
        Head,
        groups::{
            convert::{by_topic, text},
            describe::GROUP_OPERATIONS,
        },
    },
    codes::Refusal,
    net::replies::Reply,
};

/// Describes the groups of the request.
pub(crate) async fn consumer_describe(
    frontend: &Arc<Frontend>,
    head: Head,
    request: ConsumerGroupDescribeRequest,
) -> Reply {
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for group in request.group_ids {
        let mut answer = match find(frontend, &head, &group).await {
            Ok(found) => found,
            Err(why) => DescribedGroup::default()
                .with_error_code(why.code.code())
                .with_error_message(why.words()),
        };
        if answer.error_code == 0 && request.include_authorized_operations {
            answer.authorized_operations =
                head.access.operations(ResourceType::Group, &group, GROUP_OPERATIONS);
        }
        groups.push(answer.with_group_id(group));
    }
    head.ready(&ConsumerGroupDescribeResponse::default().with_groups(groups))
}

async fn find(
    frontend: &Arc<Frontend>,
    head: &Head,
    group: &str,
) -> Result<DescribedGroup, Refusal> {
    head.access.group(group)?;
    let shard =
        frontend.groups.shard(&frontend.broker, group).await.map_err(|why| Refusal::from(&why))?;
    let found = shard.ask_now(|coordinator, _, _| coordinator.describe_consumers(group)).await;
    let unknown = || {
        Refusal::new(
            ResponseError::GroupIdNotFound,
            "the group does not exist, or has another type",
        )
    };
    let DescribedConsumers { state, epoch, target_epoch, assignor, members } =
        found.map_err(|why| Refusal::from(&why))?.ok_or_else(unknown)?;
    let metadata = frontend.broker.metadata();
    let members: Vec<Member> =
        members.into_iter().map(|consumer| member(&metadata, consumer)).collect();
    let assignments =
        members.iter().flat_map(|member| [&member.assignment, &member.target_assignment]);
    let topics = assignments.flat_map(|assignment| &assignment.topic_partitions);
    check_sees(head, topics.map(|topic| topic.topic_name.as_str()))?;
    Ok(DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(state.name()))
        .with_group_epoch(epoch)
        .with_assignment_epoch(target_epoch)
        .with_assignor_name(StrBytes::from_static_str(assignor.name()))
        .with_members(members))
}

fn member(
    metadata: &Metadata,
    DescribedConsumer { member, epoch, value, assigned, target }: DescribedConsumer,
) -> Member {
    Member::default()
        .with_member_id(text(member))
        .with_instance_id(value.instance.map(text))
        .with_rack_id(value.rack.map(text))
        .with_member_epoch(epoch)
        .with_client_id(text(value.client_id))
        .with_client_host(text(value.client_host))
        .with_subscribed_topic_names(
            value.topics.into_iter().map(|name| TopicName(text(name))).collect(),
        )
        .with_subscribed_topic_regex(value.pattern.map(text))
        .with_assignment(assignment(metadata, &assigned))
        .with_target_assignment(assignment(metadata, &target))
        .with_member_type(value.classic.is_none().into())
}

fn assignment(metadata: &Metadata, partitions: &BTreeSet<TopicPartition>) -> Assignment {
    let topics = by_topic(partitions).into_iter().filter_map(|(id, indexes)| {
        let name = TopicName(text(metadata.topic(id)?.name.to_string()));
        Some(
            TopicPartitions::default()
                .with_topic_id(id.0)
                .with_topic_name(name)
                .with_partitions(indexes),
        )
    });
    Assignment::default().with_topic_partitions(topics.collect())
}
