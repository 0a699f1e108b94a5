//! DeleteTopics, versions 1 to 6: by name, or by id from version 6 on.

use std::{collections::BTreeMap, sync::Arc};

use uuid::Uuid;
use walrus_config::dynamic::{DELETION, DELETION_IS_OFF};
use walrus_metadata::{Command, Metadata, Reply as Answer};
use walrus_security::{Operation, ResourceType};
use walrus_types::{TopicId, limits::CHANGES_PER_COMMAND_MAX};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        DeleteTopicsRequest, DeleteTopicsResponse, TopicName,
        delete_topics_response::DeletableTopicResult,
    },
    protocol::StrBytes,
};

use crate::{Frontend, api::Head, codes::Refusal, net::replies::Reply};

/// The first version with topic ids.
const BY_ID_SINCE: i16 = 6;

/// The first version with `TOPIC_DELETION_DISABLED`.
const DISABLED_ERROR_SINCE: i16 = 3;
/// The first version with `THROTTLING_QUOTA_EXCEEDED`.
const QUOTA_ERROR_SINCE: i16 = 5;

/// A topic of the request, with its id or an error.
#[derive(Debug)]
struct Target {
    name: Option<TopicName>,
    id: Uuid,
    outcome: Result<TopicId, Refusal>,
}

/// Deletes the topics. Their files are deleted in the background.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: DeleteTopicsRequest,
) -> Reply {
    let metadata = frontend.broker.metadata();
    let is_strict = head.version >= QUOTA_ERROR_SINCE;
    let may = head.throttle.may_mutate(is_strict);
    let mut partitions = 0;
    let mut targets = targets(request, &head, &metadata);
    if !frontend.broker.settings().config.topics.deletion {
        for target in &mut targets {
            target.outcome = Err(disabled(head.version));
        }
    }
    for target in &mut targets {
        target.outcome = target.outcome.clone().and_then(|id| may.clone().map(|()| id));
        let topic = target.outcome.as_ref().ok().and_then(|id| metadata.topic(*id));
        partitions += topic.map_or(0, |topic| topic.partitions().len());
    }
    let response = DeleteTopicsResponse::default()
        .with_throttle_time_ms(head.throttle.mutated(partitions, is_strict));
    let mut found: Vec<&mut Target> =
        targets.iter_mut().filter(|target| target.outcome.is_ok()).collect();
    for some in found.chunks_mut(CHANGES_PER_COMMAND_MAX) {
        propose(frontend, some).await;
    }
    let responses = targets.into_iter().map(|target| result(target, head.version));
    head.ready(&response.with_responses(responses.collect()))
}

/// As in Kafka, every topic gets this error, also one that does not exist.
fn disabled(version: i16) -> Refusal {
    let code = if version >= DISABLED_ERROR_SINCE {
        ResponseError::TopicDeletionDisabled
    } else {
        ResponseError::InvalidRequest
    };
    Refusal::new(code, DELETION_IS_OFF).decided_by(&[DELETION])
}

fn targets(request: DeleteTopicsRequest, head: &Head, metadata: &Metadata) -> Vec<Target> {
    let asked: Vec<(Option<TopicName>, Uuid)> = if head.version >= BY_ID_SINCE {
        request.topics.into_iter().map(|topic| (topic.name, topic.topic_id)).collect()
    } else {
        request.topic_names.into_iter().map(|name| (Some(name), Uuid::nil())).collect()
    };
    let target = |(name, id): (Option<TopicName>, Uuid)| {
        let (outcome, name) = match (name, id.is_nil()) {
            (Some(name), true) => {
                let topic = metadata.topic_named(&name).map(|topic| topic.id);
                // A mistyped name must not look like a missing right.
                let is_missing = topic.is_none()
                    && head.access.may(Operation::Describe, ResourceType::Topic, &name);
                let found = if is_missing { Ok(()) } else { head.access.topic(&name) };
                (found.and_then(|()| topic.ok_or_else(Refusal::unknown_topic)), Some(name))
            }
            (None, false) => match metadata.topic(TopicId(id)) {
                Some(topic) => match head.access.topic(&topic.name) {
                    Ok(()) => {
                        let name = StrBytes::from_string(topic.name.to_string());
                        (Ok(topic.id), Some(TopicName(name)))
                    }
                    // The client may not learn the name.
                    Err(refusal) => (Err(refusal), None),
                },
                None => (Err(Refusal::unknown_topic_id()), None),
            },
            (Some(name), false) => {
                let why = "You may not specify both topic name and topic id.";
                (Err(Refusal::invalid(why)), Some(name))
            }
            (None, true) => {
                (Err(Refusal::invalid("Neither topic name nor id were specified.")), None)
            }
        };
        Target { name, id, outcome }
    };
    let mut targets: Vec<Target> = asked.into_iter().map(target).collect();
    refuse_repeated(&mut targets);
    targets
}

/// Rejects topics that the request contains more than once, as Kafka does.
fn refuse_repeated(targets: &mut [Target]) {
    let mut named = BTreeMap::<TopicId, usize>::new();
    for id in targets.iter().filter_map(|target| target.outcome.as_ref().ok()) {
        *named.entry(*id).or_default() += 1;
    }
    for target in targets {
        let times = target.outcome.as_ref().ok().and_then(|id| named.get(id));
        if times.is_some_and(|times| *times > 1) {
            target.outcome = Err(Refusal::invalid("Duplicate topic name."));
        }
    }
}

async fn propose(frontend: &Frontend, targets: &mut [&mut Target]) {
    let ids = targets.iter().filter_map(|target| target.outcome.as_ref().ok().copied()).collect();
    let deleted = match frontend.broker.raft.propose(&Command::DeleteTopics(ids)).await {
        Ok(Answer::TopicsDeleted(deleted)) => deleted,
        Ok(other) => return all_refused(targets, &Refusal::unexpected(&other)),
        Err(why) => return all_refused(targets, &why.into()),
    };
    for (target, deleted) in targets.iter_mut().zip(deleted) {
        if deleted.is_err() {
            // Another request deleted the topic meanwhile.
            let by_id = !target.id.is_nil();
            target.outcome =
                Err(if by_id { Refusal::unknown_topic_id() } else { Refusal::unknown_topic() });
        }
    }
}

fn all_refused(targets: &mut [&mut Target], refusal: &Refusal) {
    for target in targets {
        target.outcome = Err(refusal.clone());
    }
}

fn result(target: Target, version: i16) -> DeletableTopicResult {
    let Target { name, id, outcome } = target;
    // Before version 6 the name cannot be null, and it never is.
    let name = if version >= BY_ID_SINCE { name } else { Some(name.unwrap_or_default()) };
    match outcome {
        Ok(id) => DeletableTopicResult::default()
            .with_name(name)
            .with_topic_id(id.0)
            .with_error_message(None),
        Err(refusal) => DeletableTopicResult::default()
            .with_name(name)
            .with_topic_id(id)
            .with_error_code(refusal.code.code())
            .with_error_message(refusal.words()),
    }
}

#[cfg(test)]
mod tests {
    use walrus_testing::cluster::TestCluster;
    use walrus_wire::{
        Api, kafka_protocol::messages::delete_topics_request::DeleteTopicState, response,
    };

    use super::*;

    fn judged(request: DeleteTopicsRequest, version: i16) -> Vec<Option<ResponseError>> {
        let TestCluster { metadata, .. } = TestCluster::with_topics(&[("there", 1)]);
        let head = Head::of_test(Api::DeleteTopics, version);
        let targets = targets(request, &head, &metadata);
        let codes: Vec<_> = targets
            .iter()
            .map(|target| target.outcome.as_ref().err().map(|why| why.code))
            .collect();
        let results = targets.into_iter().map(|target| result(target, version)).collect();
        let response = DeleteTopicsResponse::default().with_responses(results);
        response::encode(1, version, &response).unwrap();
        codes
    }

    #[test]
    fn a_topic_is_deleted_by_name_or_id_and_not_if_repeated() {
        use ResponseError::{InvalidRequest, UnknownTopicId, UnknownTopicOrPartition};
        let name = |name| TopicName(StrBytes::from_static_str(name));
        let there = TestCluster::with_topics(&[("there", 1)]).partition("there").topic.0;
        for version in 1..BY_ID_SINCE {
            let names = vec![name("there"), name("missing"), name("there")];
            let request = DeleteTopicsRequest::default().with_topic_names(names);
            let expected =
                [Some(InvalidRequest), Some(UnknownTopicOrPartition), Some(InvalidRequest)];
            assert_eq!(judged(request, version), expected, "version {version}");
        }
        let topics = [
            (Some(name("there")), Uuid::nil(), Some(InvalidRequest)),
            (None, there, Some(InvalidRequest)), // repeated
            (Some(name("missing")), Uuid::nil(), Some(UnknownTopicOrPartition)),
            (None, Uuid::max(), Some(UnknownTopicId)),
            (Some(name("there")), there, Some(InvalidRequest)),
            (None, Uuid::nil(), Some(InvalidRequest)),
        ];
        let asked = topics.iter().map(|(name, id, _)| {
            DeleteTopicState::default().with_name(name.clone()).with_topic_id(*id)
        });
        let request = DeleteTopicsRequest::default().with_topics(asked.collect());
        assert_eq!(judged(request, 6), topics.map(|(_, _, expected)| expected));
        let once = DeleteTopicState::default().with_topic_id(there);
        let request = DeleteTopicsRequest::default().with_topics(vec![once]);
        assert_eq!(judged(request, 6), [None]);
    }
}
