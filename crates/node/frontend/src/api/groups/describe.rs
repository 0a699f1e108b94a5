//! DescribeGroups, versions 0 to 6: groups and their members.

use std::sync::Arc;

use walrus_groups::{Described, GroupType, State};
use walrus_security::ResourceType;
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        DescribeGroupsRequest, DescribeGroupsResponse, GroupId,
        describe_groups_response::{DescribedGroup, DescribedGroupMember},
    },
    protocol::StrBytes,
};

use crate::{
    Frontend,
    api::{Head, groups::convert::text},
    codes::Refusal,
    groups::Unready,
    net::replies::Reply,
};

/// Read, delete, describe, and describe and alter configs, as bits of Kafka's `AclOperation`.
pub(super) const GROUP_OPERATIONS: i32 = 1 << 3 | 1 << 6 | 1 << 8 | 1 << 10 | 1 << 11;
/// From this version on an unknown group is an error. Before, its state is `Dead`.
const NOT_FOUND_SINCE: i16 = 6;

/// Describes the groups of the request.
pub(crate) async fn describe(
    frontend: &Arc<Frontend>,
    head: Head,
    request: DescribeGroupsRequest,
) -> Reply {
    let mut groups = Vec::with_capacity(request.groups.len());
    for group in request.groups {
        let access = head.access.group(&group);
        let is_allowed = access.is_ok();
        let found = match access {
            Ok(()) => find(frontend, &group).await.map_err(|why| Refusal::from(&why)),
            Err(refusal) => Err(refusal),
        };
        let mut answer = match found {
            Ok(found) => found_or_not(head.version, found),
            Err(refusal) => DescribedGroup::default()
                .with_error_code(refusal.code.code())
                .with_error_message(words(head.version, &refusal)),
        };
        if is_allowed && request.include_authorized_operations {
            answer.authorized_operations =
                head.access.operations(ResourceType::Group, &group, GROUP_OPERATIONS);
        }
        answer.group_id = GroupId(group.0);
        groups.push(answer);
    }
    head.ready(&DescribeGroupsResponse::default().with_groups(groups))
}

async fn find(frontend: &Arc<Frontend>, group: &str) -> Result<Option<Described>, Unready> {
    let shard = frontend.groups.shard(&frontend.broker, group).await?;
    // As in Kafka, the other types have requests of their own.
    let is_known = |kind| matches!(kind, GroupType::Classic | GroupType::Consumer);
    shard
        .ask_now(|coordinator, _, _| {
            if !coordinator.kind(group).is_some_and(is_known) {
                return None;
            }
            coordinator.describe(group)
        })
        .await
}

fn words(version: i16, refusal: &Refusal) -> Option<StrBytes> {
    if version >= NOT_FOUND_SINCE { refusal.words() } else { None }
}

fn found_or_not(version: i16, found: Option<Described>) -> DescribedGroup {
    let dead = StrBytes::from_static_str(State::Dead.name());
    let Some(group) = found else {
        let answer = DescribedGroup::default().with_group_state(dead);
        if version < NOT_FOUND_SINCE {
            return answer;
        }
        let refusal = Refusal::new(ResponseError::GroupIdNotFound, "the group does not exist");
        return answer
            .with_error_code(refusal.code.code())
            .with_error_message(words(version, &refusal));
    };
    let members = group.members.into_iter().map(|member| {
        DescribedGroupMember::default()
            .with_member_id(text(member.member))
            .with_group_instance_id(member.instance.map(text))
            .with_client_id(text(member.client_id))
            .with_client_host(text(member.client_host))
            .with_member_metadata(member.metadata)
            .with_member_assignment(member.assignment)
    });
    // Tools that send this request know only the states of classic groups.
    let is_moving = matches!(group.state, State::Assigning | State::Reconciling);
    let state = if is_moving { State::CompletingRebalance } else { group.state };
    DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str(state.name()))
        .with_protocol_type(text(group.protocol_type))
        .with_protocol_data(text(group.protocol))
        .with_members(members.collect())
}

#[cfg(test)]
mod tests {
    use walrus_groups::DescribedMember;
    use walrus_wire::response;

    use super::*;

    #[test]
    fn a_missing_group_is_dead_in_old_versions_and_an_error_in_new_ones() {
        for version in 0..=6 {
            let answer = found_or_not(version, None);
            let expected = if version < 6 { 0 } else { ResponseError::GroupIdNotFound.code() };
            assert_eq!((answer.error_code, answer.group_state.as_str()), (expected, "Dead"));
            let answer = DescribeGroupsResponse::default().with_groups(vec![answer]);
            response::encode(1, version, &answer).unwrap();
        }
    }

    #[test]
    fn every_version_can_encode_members() {
        let member = DescribedMember {
            member: "m".into(),
            instance: Some("i".into()),
            client_id: "c".into(),
            client_host: "/h".into(),
            metadata: bytes::Bytes::new(),
            assignment: bytes::Bytes::new(),
        };
        let group = Described {
            state: State::Stable,
            protocol_type: "consumer".into(),
            protocol: "range".into(),
            generation: 1,
            leader: None,
            members: vec![member],
        };
        for version in 0..=6 {
            let answer = found_or_not(version, Some(group.clone()));
            let answer = DescribeGroupsResponse::default().with_groups(vec![answer]);
            response::encode(1, version, &answer).unwrap();
        }
    }
}
