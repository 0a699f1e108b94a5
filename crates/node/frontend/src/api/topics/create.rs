//! CreateTopics, versions 2 to 7. The response is sent when the topics exist, even after the
//! request's timeout: a late response is better than a topic that is created after its client gave
//! up.

use std::sync::Arc;

use walrus_security::{Operation, ResourceType};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        CreateTopicsRequest, CreateTopicsResponse, TopicName,
        create_topics_response::{CreatableTopicConfigs, CreatableTopicResult},
    },
    protocol::StrBytes,
};

use crate::{
    Frontend,
    api::{
        Head,
        configs::show::{self, ConfigView},
        topics::{creation, creation::Created, spec::TopicSpec},
    },
    codes::Refusal,
    net::replies::Reply,
};

/// The first version whose response has partitions, replication factor and configs.
const DETAILS_SINCE: i16 = 5;
/// The first version with `THROTTLING_QUOTA_EXCEEDED`.
const QUOTA_ERROR_SINCE: i16 = 6;

/// Creates the topics.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: CreateTopicsRequest,
) -> Reply {
    let is_strict = head.version >= QUOTA_ERROR_SINCE;
    let may = head.throttle.may_mutate(is_strict);
    let denied: Vec<Option<Refusal>> = request
        .topics
        .iter()
        .map(|topic| head.access.topic(&topic.name).and(may.clone()).err())
        .collect();
    let allowed = request.topics.iter().zip(&denied).filter(|(_, denied)| denied.is_none());
    let allowed: Vec<_> = allowed.map(|(topic, _)| TopicSpec::from(topic)).collect();
    let made = creation::create(&frontend.broker, &allowed, request.validate_only).await;
    let planned_partitions: usize =
        made.iter().flatten().map(|topic| topic.planned.partitions).sum();
    let created_partitions = if request.validate_only { 0 } else { planned_partitions };
    let throttle_ms = head.throttle.mutated(created_partitions, is_strict);
    let mut made = made.into_iter();
    let made = denied.into_iter().map(|denied| match denied {
        Some(refusal) => Err(refusal),
        None => made.next().expect("each allowed topic has a result"),
    });
    let results = request.topics.into_iter().zip(made).map(|(topic, made)| match made {
        Ok(made) if head.version >= DETAILS_SINCE => {
            if !head.access.may(Operation::DescribeConfigs, ResourceType::Topic, &topic.name) {
                return without_details(topic.name, &made);
            }
            let shown = show::of_topic(frontend, &topic.name, &made.planned.configs);
            detailed(topic.name, &made, shown)
        }
        Ok(_made) => CreatableTopicResult::default().with_name(topic.name).with_error_message(None),
        Err(refusal) => refused(topic.name, &refusal),
    });
    head.ready(
        &CreateTopicsResponse::default()
            .with_throttle_time_ms(throttle_ms)
            .with_topics(results.collect()),
    )
}

fn detailed(name: TopicName, made: &Created, shown: Vec<ConfigView>) -> CreatableTopicResult {
    let configs = shown.into_iter().map(|entry| {
        CreatableTopicConfigs::default()
            .with_name(StrBytes::from_static_str(entry.name))
            .with_value(entry.value.map(StrBytes::from_string))
            .with_read_only(entry.read_only)
            .with_config_source(entry.source.code())
    });
    CreatableTopicResult::default()
        .with_name(name)
        .with_topic_id(made.id.0)
        .with_error_message(None)
        .with_num_partitions(i32::try_from(made.planned.partitions).unwrap_or(i32::MAX))
        .with_replication_factor(i16::try_from(made.replicas).unwrap_or(i16::MAX))
        .with_configs(Some(configs.collect()))
}

/// For a client that may create the topic, but not see its configs.
fn without_details(name: TopicName, made: &Created) -> CreatableTopicResult {
    CreatableTopicResult::default()
        .with_name(name)
        .with_topic_id(made.id.0)
        .with_error_message(None)
        .with_topic_config_error_code(ResponseError::TopicAuthorizationFailed.code())
        .with_configs(None)
}

fn refused(name: TopicName, refusal: &Refusal) -> CreatableTopicResult {
    CreatableTopicResult::default()
        .with_name(name)
        .with_error_code(refusal.code.code())
        .with_error_message(refusal.words())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use uuid::Uuid;
    use walrus_types::TopicId;
    use walrus_wire::response;

    use super::*;
    use crate::api::topics::plan::PlannedTopic;

    #[test]
    fn every_version_can_encode_success_and_errors() {
        let planned = PlannedTopic {
            name: "t".into(),
            partitions: 4,
            replicas_target: 3,
            assigned: Vec::new(),
            configs: BTreeMap::new(),
        };
        let made = Created { id: TopicId(Uuid::max()), planned, replicas: 1 };
        let refusal = Refusal::new(ResponseError::InvalidPartitions, "no");
        for version in 2..=7 {
            let good = detailed(TopicName::default(), &made, Vec::new());
            let bad = refused(TopicName::default(), &refusal);
            let hidden = without_details(TopicName::default(), &made);
            assert_eq!((hidden.num_partitions, hidden.replication_factor), (-1, -1));
            assert_eq!((good.num_partitions, good.replication_factor), (4, 1));
            let response = CreateTopicsResponse::default().with_topics(vec![good, bad, hidden]);
            response::encode(1, version, &response).unwrap();
        }
    }
}
