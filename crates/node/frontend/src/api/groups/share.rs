//! ShareGroupHeartbeat and ShareGroupDescribe, version 1 (KIP-932).

use walrus_groups::{Answer, Heartbeat};
use walrus_wire::kafka_protocol::messages::{
    ShareGroupDescribeRequest, ShareGroupDescribeResponse, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse, TopicName,
    share_group_describe_response::{self as described, DescribedGroup, Member},
    share_group_heartbeat_response::{Assignment, TopicPartitions},
};

use super::{
    convert::{by_topic, kept, kept_if, name_of, text, unexpected},
    coordinator,
};
use crate::{
    Frontend, Refusal,
    api::Head,
    net::{client::Client, replies::Reply},
};

pub(crate) async fn heartbeat(
    frontend: &Frontend,
    client: &Client,
    client_id: Option<&str>,
    head: Head,
    request: ShareGroupHeartbeatRequest,
) -> Reply {
    let done = async {
        let group = kept(&request.group_id);
        let epoch = request.member_epoch;
        let names = request.subscribed_topic_names.as_ref();
        coordinator::check(frontend, &head, &group)?;
        names.into_iter().flatten().try_for_each(|topic| head.access.topic(topic))?;
        let (client_id, client_host) =
            coordinator::admit(frontend, client, client_id, (&group, epoch)).await?;
        let topics = names.map(|names| names.iter().map(|name| kept(name)).collect());
        let beat = Heartbeat {
            group,
            epoch,
            client_id,
            client_host,
            topics,
            member: kept(&request.member_id),
            rack: kept_if(request.rack_id.as_ref()).filter(|it| !it.is_empty()),
            ..Heartbeat::default()
        };
        match coordinator::ask(frontend, &beat.group, |it, waiter, at, out| {
            it.share_heartbeat(&beat, waiter, at, out);
        })
        .await?
        {
            Answer::Heartbeat(done) => done.map_err(|why| Refusal::from(&why)),
            _ => Err(unexpected()),
        }
    };
    let response = ShareGroupHeartbeatResponse::default();
    head.ready(&match done.await {
        Err(why) => response.with_error_code(why.code.code()).with_error_message(why.words()),
        Ok(done) => {
            let assignment = done.assignment.map(|all| {
                let topics = by_topic(&all).into_iter().map(|(id, indexes)| {
                    TopicPartitions::default().with_topic_id(id.0).with_partitions(indexes)
                });
                Assignment::default().with_topic_partitions(topics.collect())
            });
            response
                .with_member_id(Some(request.member_id))
                .with_member_epoch(done.epoch)
                .with_heartbeat_interval_ms(done.interval_ms.cast_signed())
                .with_assignment(assignment)
        }
    })
}

pub(crate) async fn describe(
    frontend: &Frontend,
    head: Head,
    request: ShareGroupDescribeRequest,
) -> Reply {
    let mut groups = Vec::new();
    for group in request.group_ids {
        let found = match find(frontend, &head, &group).await {
            Ok(it) => it.with_authorized_operations(coordinator::operations(
                &head,
                &group,
                request.include_authorized_operations,
            )),
            Err(why) => DescribedGroup::default()
                .with_error_code(why.code.code())
                .with_error_message(why.words()),
        };
        groups.push(found.with_group_id(group));
    }
    head.ready(&ShareGroupDescribeResponse::default().with_groups(groups))
}

async fn find(frontend: &Frontend, head: &Head, group: &str) -> Result<DescribedGroup, Refusal> {
    let found = coordinator::look(frontend, head, group, |it| it.describe_share(group)).await?;
    let metadata = frontend.broker.metadata();
    coordinator::check_sees(head, found.members.values().flat_map(|it| &it.own.topics))?;
    let members = found.members.into_iter().map(|(id, seat)| {
        let topics = by_topic(&seat.own.assigned).into_iter().filter_map(|(id, indexes)| {
            Some(
                described::TopicPartitions::default()
                    .with_topic_id(id.0)
                    .with_topic_name(name_of(&metadata, id.0)?)
                    .with_partitions(indexes),
            )
        });
        Member::default()
            .with_member_id(text(id))
            .with_rack_id(seat.rack.map(text))
            .with_member_epoch(seat.epoch)
            .with_client_id(text(seat.client_id))
            .with_client_host(text(seat.client_host))
            .with_subscribed_topic_names(
                seat.own.topics.into_iter().map(|name| TopicName(text(name))).collect(),
            )
            .with_assignment(
                described::Assignment::default().with_topic_partitions(topics.collect()),
            )
    });
    Ok(DescribedGroup::default()
        .with_group_state(found.state.name().into())
        .with_group_epoch(found.epoch)
        .with_assignment_epoch(found.target_epoch)
        .with_assignor_name("simple".into())
        .with_members(members.collect()))
}
