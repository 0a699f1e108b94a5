//! ListGroups, versions 0 to 5: the groups that this node coordinates, by state (KIP-518) and type
//! (KIP-848).

use std::sync::Arc;

use walrus_groups::Listed;
use walrus_wire::kafka_protocol::{
    messages::{GroupId, ListGroupsRequest, ListGroupsResponse, list_groups_response::ListedGroup},
    protocol::StrBytes,
};

use crate::{
    Frontend,
    api::{Head, groups::convert::text},
    codes::Refusal,
    net::replies::Reply,
};

/// Lists the groups that this node coordinates.
pub(crate) async fn list(
    frontend: &Arc<Frontend>,
    head: Head,
    request: ListGroupsRequest,
) -> Reply {
    let shards = match frontend.groups.all(&frontend.broker).await {
        Ok(shards) => shards,
        Err(why) => {
            let code = Refusal::from(&why).code.code();
            return head.ready(&ListGroupsResponse::default().with_error_code(code));
        }
    };
    let mut groups = Vec::new();
    for shard in shards {
        // If another node leads the partition now, that node lists its groups.
        let listed =
            shard.ask_now(|coordinator, _, _| coordinator.list().collect::<Vec<_>>()).await;
        let wanted = listed.unwrap_or_default().into_iter();
        let wanted = wanted.filter(|group| head.access.sees_group(&group.group));
        groups.extend(wanted.filter(|group| is_wanted(&request, group)).map(|group| {
            ListedGroup::default()
                .with_group_type(StrBytes::from_static_str(group.kind.name()))
                .with_group_id(GroupId(text(group.group)))
                .with_protocol_type(text(group.protocol_type))
                .with_group_state(StrBytes::from_static_str(group.state.name()))
        }));
    }
    head.ready(&ListGroupsResponse::default().with_groups(groups))
}

/// An empty filter selects all groups. As in Kafka, filters ignore the letter case.
fn is_wanted(request: &ListGroupsRequest, group: &Listed) -> bool {
    let passes = |filter: &[StrBytes], name: &str| {
        filter.is_empty() || filter.iter().any(|wanted| wanted.eq_ignore_ascii_case(name))
    };
    passes(&request.states_filter, group.state.name())
        && passes(&request.types_filter, group.kind.name())
}

#[cfg(test)]
mod tests {
    use walrus_groups::State;

    use super::*;

    #[test]
    fn filters_by_state_and_type_are_combined() {
        let group = Listed {
            kind: walrus_groups::GroupType::Classic,
            group: "g".into(),
            protocol_type: "consumer".into(),
            state: State::Stable,
        };
        for (states, types, wanted) in [
            (&[][..], &[][..], true),
            (&["Stable"], &[], true),
            (&["stable", "Empty"], &["Classic"], true),
            (&["Empty"], &[], false),
            (&[], &["consumer"], false),
        ] {
            let texts = |texts: &[&str]| {
                texts.iter().map(|text| StrBytes::from_string((*text).to_owned())).collect()
            };
            let request = ListGroupsRequest::default()
                .with_states_filter(texts(states))
                .with_types_filter(texts(types));
            assert_eq!(is_wanted(&request, &group), wanted, "{states:?} {types:?}");
        }
    }
}
