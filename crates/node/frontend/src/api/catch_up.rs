//! Lets this node catch up with the metadata quorum before it computes a change from its metadata.
//!
//! A node that lags would otherwise acknowledge the removal of a config that it does not know yet,
//! and remove nothing. Requests that only pass their content to the quorum, such as CreateAcls and
//! AlterClientQuotas, do not need this.

use std::time::Duration;

use tokio::time::timeout;
use walrus_raft::NotCurrent;
use walrus_wire::{
    Body,
    kafka_protocol::messages::{
        AlterConfigsResponse, CreatePartitionsResponse, CreateTopicsResponse, DeleteTopicsResponse,
        IncrementalAlterConfigsResponse, alter_configs_response,
        create_partitions_response::CreatePartitionsTopicResult,
        create_topics_response::CreatableTopicResult, delete_topics_response::DeletableTopicResult,
        incremental_alter_configs_response,
    },
};

use super::{Head, denied};
use crate::{Frontend, codes::Refusal, net::replies::Reply};

/// The shortest timeout that is applied, so that the quorum can respond.
const WAIT_MIN: Duration = Duration::from_millis(500);
/// The longest wait, and that of a request without a timeout. Clients usually wait for 30 s.
const WAIT_MAX: Duration = Duration::from_secs(5);

/// How long a request may wait for current metadata. `None` if it does not need that.
pub(super) fn time_limit(body: &Body) -> Option<Duration> {
    let timeout_ms = match body {
        Body::CreateTopics(request) => request.timeout_ms,
        Body::DeleteTopics(request) => request.timeout_ms,
        Body::CreatePartitions(request) => request.timeout_ms,
        Body::AlterPartitionReassignments(request) => request.timeout_ms,
        Body::ElectLeaders(request) => request.timeout_ms,
        Body::AlterConfigs(_)
        | Body::IncrementalAlterConfigs(_)
        | Body::DeleteAcls(_)
        | Body::AlterUserScramCredentials(_) => return Some(WAIT_MAX),
        _ => return None,
    };
    match u64::try_from(timeout_ms) {
        Ok(0) | Err(_) => Some(WAIT_MAX),
        Ok(ms) => Some(Duration::from_millis(ms).clamp(WAIT_MIN, WAIT_MAX)),
    }
}

/// Waits until this node has every change that was acknowledged before the call.
pub(super) async fn within(frontend: &Frontend, limit: Duration) -> Result<(), NotCurrent> {
    let current = timeout(limit, frontend.broker.raft.current_for_change()).await;
    current.map_err(|_elapsed| NotCurrent)?.map(drop)
}

/// The response that has this error for every part of the request.
pub(super) fn failed(head: &Head, body: &Body, refusal: &Refusal) -> Reply {
    let code = refusal.code.code();
    let words = refusal.words();
    match body {
        Body::CreateTopics(request) => {
            let result =
                CreatableTopicResult::default().with_error_code(code).with_error_message(words);
            let results =
                request.topics.iter().map(|topic| result.clone().with_name(topic.name.clone()));
            head.ready(&CreateTopicsResponse::default().with_topics(results.collect()))
        }
        Body::DeleteTopics(request) => {
            let result =
                DeletableTopicResult::default().with_error_code(code).with_error_message(words);
            // The version of the request decides which of the two lists has the topics.
            let mut results = Vec::new();
            for name in &request.topic_names {
                results.push(result.clone().with_name(Some(name.clone())));
            }
            for topic in &request.topics {
                results.push(
                    result.clone().with_name(topic.name.clone()).with_topic_id(topic.topic_id),
                );
            }
            head.ready(&DeleteTopicsResponse::default().with_responses(results))
        }
        Body::CreatePartitions(request) => {
            let result = CreatePartitionsTopicResult::default()
                .with_error_code(code)
                .with_error_message(words);
            let results =
                request.topics.iter().map(|topic| result.clone().with_name(topic.name.clone()));
            head.ready(&CreatePartitionsResponse::default().with_results(results.collect()))
        }
        Body::AlterConfigs(request) => {
            let results = request.resources.iter().map(|resource| {
                alter_configs_response::AlterConfigsResourceResponse::default()
                    .with_error_code(code)
                    .with_error_message(words.clone())
                    .with_resource_type(resource.resource_type)
                    .with_resource_name(resource.resource_name.clone())
            });
            head.ready(&AlterConfigsResponse::default().with_responses(results.collect()))
        }
        Body::IncrementalAlterConfigs(request) => {
            let results = request.resources.iter().map(|resource| {
                incremental_alter_configs_response::AlterConfigsResourceResponse::default()
                    .with_error_code(code)
                    .with_error_message(words.clone())
                    .with_resource_type(resource.resource_type)
                    .with_resource_name(resource.resource_name.clone())
            });
            head.ready(
                &IncrementalAlterConfigsResponse::default().with_responses(results.collect()),
            )
        }
        // This version has no error for the whole request. Clients retry after a closed connection.
        Body::ElectLeaders(_) if head.version == 0 => Reply::Close,
        _ => denied::response(head, body, refusal).unwrap_or(Reply::Close),
    }
}
