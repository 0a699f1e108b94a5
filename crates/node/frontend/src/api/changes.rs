//! Which requests change something, for the audit log and the journal.

use walrus_wire::{Api, Body};

use crate::{Frontend, audit::Event, net::client::Client};

/// Names of a request that are written; of the rest only their number is.
const NAMES_MAX: usize = 20;

/// Writes a request that changes something to the audit log.
pub(super) fn audit(frontend: &Frontend, client: &Client, api: Api, body: &Body) {
    if !frontend.audit.is_on() {
        return;
    }
    let Some(resource) = &subjects(body) else { return };
    let event = Event {
        event: "request",
        result: "ok",
        principal: &client.session.identity().principal,
        address: Some(client.peer.ip().to_canonical()),
        method: &format!("{api:?}"),
        resource,
        ..Event::default()
    };
    frontend.audit.record(frontend.broker.clock.now(), event);
}

/// What a request wants to change, such as `topic:orders`. `None` if it changes no topic, group,
/// config, user or rule.
fn subjects(body: &Body) -> Option<String> {
    Some(match body {
        Body::CreateTopics(body) => {
            list("topic", body.topics.iter().map(|topic| topic.name.as_str()))
        }
        Body::DeleteTopics(body) => {
            let by_id: Vec<String> = body
                .topics
                .iter()
                .map(|topic| match &topic.name {
                    Some(name) => name.to_string(),
                    None => topic.topic_id.to_string(),
                })
                .collect();
            let by_name = body.topic_names.iter().map(|name| name.as_str());
            list("topic", by_name.chain(by_id.iter().map(String::as_str)))
        }
        Body::CreatePartitions(body) => {
            list("topic", body.topics.iter().map(|topic| topic.name.as_str()))
        }
        Body::DeleteRecords(body) => {
            list("topic", body.topics.iter().map(|topic| topic.name.as_str()))
        }
        Body::DeleteGroups(body) => {
            list("group", body.groups_names.iter().map(|name| name.as_str()))
        }
        Body::OffsetDelete(body) => list("group", [body.group_id.as_str()].into_iter()),
        Body::AlterShareGroupOffsets(body) => list("group", [body.group_id.as_str()].into_iter()),
        Body::DeleteShareGroupOffsets(body) => list("group", [body.group_id.as_str()].into_iter()),
        Body::AlterConfigs(body) => {
            list("config", body.resources.iter().map(|resource| resource.resource_name.as_str()))
        }
        Body::IncrementalAlterConfigs(body) => {
            list("config", body.resources.iter().map(|resource| resource.resource_name.as_str()))
        }
        Body::CreateAcls(body) => {
            list("rule", body.creations.iter().map(|creation| creation.principal.as_str()))
        }
        Body::DeleteAcls(body) => {
            let principals = body.filters.iter().map(|filter| filter.principal_filter.as_deref());
            list("rule", principals.map(|principal| principal.unwrap_or("*")))
        }
        Body::AlterUserScramCredentials(body) => {
            let deleted = body.deletions.iter().map(|deletion| deletion.name.as_str());
            list(
                "user",
                deleted.chain(body.upsertions.iter().map(|upsertion| upsertion.name.as_str())),
            )
        }
        Body::WriteTxnMarkers(body) => {
            let topics = body.markers.iter().flat_map(|marker| &marker.topics);
            list("topic", topics.map(|topic| topic.name.as_str()))
        }
        Body::AlterClientQuotas(body) => {
            let parts = body.entries.iter().flat_map(|entry| &entry.entity);
            list("quota", parts.map(|part| part.entity_name.as_deref().unwrap_or("<default>")))
        }
        _ => return None,
    })
}

fn list<'a>(kind: &str, names: impl Iterator<Item = &'a str>) -> String {
    let mut names = names.map(|name| format!("{kind}:{name}"));
    let mut shown: Vec<String> = names.by_ref().take(NAMES_MAX).collect();
    let rest = names.count();
    if rest > 0 {
        shown.push(format!("and {rest} more"));
    }
    shown.join(" ")
}

/// The author of the changes that a request makes. The most frequent requests make none.
pub(super) fn author(client: &Client, api: Api) -> String {
    let is_routine = matches!(
        api,
        Api::Produce
            | Api::Fetch
            | Api::OffsetCommit
            | Api::Heartbeat
            | Api::ShareFetch
            | Api::ShareAcknowledge
    );
    if is_routine { String::new() } else { client.connection.author() }
}

#[cfg(test)]
mod tests {
    use walrus_wire::kafka_protocol::{
        messages::{DeleteTopicsRequest, ListGroupsRequest, TopicName},
        protocol::StrBytes,
    };

    use super::*;

    #[test]
    fn a_change_names_what_it_changes_and_other_requests_are_none() {
        let names = |count: usize| {
            let name = |at| TopicName(StrBytes::from_string(format!("t{at}")));
            let request =
                DeleteTopicsRequest::default().with_topic_names((0..count).map(name).collect());
            subjects(&Body::DeleteTopics(request))
        };
        assert_eq!(names(2).as_deref(), Some("topic:t0 topic:t1"));
        assert!(names(NAMES_MAX + 5).unwrap().ends_with("topic:t19 and 5 more"));
        assert_eq!(subjects(&Body::ListGroups(ListGroupsRequest::default())), None);
    }
}
