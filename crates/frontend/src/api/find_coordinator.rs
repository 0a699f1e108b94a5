//! FindCoordinator, versions 0 to 6: the coordinator of a group.
//!
//! The coordinator is the leader of the group's partition of `__consumer_offsets`. The first
//! request creates that topic. There are no coordinators of transactions or share groups yet.

use std::sync::Arc;

use tokio::time::Instant;
use walrus_types::NodeId;
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        BrokerId, FindCoordinatorRequest, FindCoordinatorResponse,
        find_coordinator_response::Coordinator,
    },
    protocol::StrBytes,
};

use super::{Head, leader_wait::LeaderWait};
use crate::{
    cluster_view::Endpoint,
    codes::Refusal,
    frontend::Frontend,
    groups::Unready,
    net::{client::Client, replies::Reply},
};

/// The message for producers with a transactional id.
pub(super) const NO_TRANSACTIONS: &str =
    "Walrus does not support transactions yet: remove transactional.id from the producer";

/// The first version with several keys in one request.
const BATCH_SINCE: i16 = 4;
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;

/// Returns the coordinators of the given groups.
pub fn begin(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: FindCoordinatorRequest,
) -> Reply {
    let keys =
        if head.version >= BATCH_SINCE { request.coordinator_keys } else { vec![request.key] };
    if let Some(refusal) = refusal(request.key_type, client.connection.software().as_deref()) {
        let refused = keys.into_iter().map(|key| (key, Err(refusal.clone())));
        return head.ready(&respond(head.version, refused.collect()));
    }
    let (frontend, local, began) = (Arc::clone(frontend), client.local, Instant::now());
    Reply::later(async move {
        let endpoints = frontend.endpoints(local);
        let mut leader_wait = frontend.leader_wait(began);
        let mut found = Vec::with_capacity(keys.len());
        for key in keys {
            let one = match head.access.group(&key) {
                Ok(()) => group(&frontend, &endpoints, &key, &mut leader_wait).await,
                Err(refusal) => Err(refusal),
            };
            found.push((key, one));
        }
        head.frames(&respond(head.version, found))
    })
}

async fn group(
    frontend: &Arc<Frontend>,
    endpoints: &[Endpoint],
    group: &str,
    leader_wait: &mut LeaderWait<'_>,
) -> Result<Endpoint, Refusal> {
    let coordinator = coordinator(frontend, group, leader_wait).await;
    let coordinator = coordinator.map_err(|why| Refusal::from(&why))?;
    let known = endpoints.iter().find(|endpoint| Some(endpoint.id) == coordinator);
    known.cloned().ok_or_else(|| {
        let why = match coordinator {
            Some(node) => format!(
                "the coordinator {node} has no listener of the name that this client uses: start \
                 it with the same --listener names as the other nodes"
            ),
            None => "the group has no coordinator at the moment, a new one is being elected: retry"
                .into(),
        };
        Refusal::new(ResponseError::CoordinatorNotAvailable, why)
    })
}

/// Finds the coordinator of a group. When a coordinator fails, its members look for the next one at
/// once. A client that gets the failed node again retries only after a second. So the response
/// waits a moment for the new coordinator, and then reports that there is none.
async fn coordinator(
    frontend: &Arc<Frontend>,
    group: &str,
    leader_wait: &mut LeaderWait<'_>,
) -> Result<Option<NodeId>, Unready> {
    loop {
        leader_wait.metadata();
        let found = frontend.groups.coordinator(frontend, group).await?;
        let lost = frontend.failed_nodes();
        let found = found.filter(|node| !lost.contains(node));
        if found.is_some() || !leader_wait.wait(true).await {
            return Ok(found);
        }
    }
}

/// The error for types that have no coordinator; `None` for groups.
fn refusal(key_type: i8, software: Option<&str>) -> Option<Refusal> {
    match key_type {
        GROUP => None,
        TRANSACTION => Some(no_transactions(software)),
        other => Some(Refusal::invalid(format!("unknown coordinator type {other}: use 0 (group)"))),
    }
}

/// The error for clients with a transactional id, chosen so that the client stops and shows it.
///
/// librdkafka stops only at authorization errors, whose message it shows, and retries all others
/// for ever. The Java client stops at every fatal code, but shows the message only of codes that it
/// does not expect. The Java client sends its name in ApiVersions.
pub(super) fn no_transactions(software: Option<&str>) -> Refusal {
    let is_java = software.is_some_and(|name| name.starts_with("apache-kafka-java"));
    let code = if is_java {
        ResponseError::InvalidRequest
    } else {
        ResponseError::TransactionalIdAuthorizationFailed
    };
    Refusal::new(code, NO_TRANSACTIONS)
}

fn respond(
    version: i16,
    found: Vec<(StrBytes, Result<Endpoint, Refusal>)>,
) -> FindCoordinatorResponse {
    let mut coordinators = found.into_iter().map(|(key, one)| match one {
        Ok(node) => Coordinator::default()
            .with_key(key)
            .with_node_id(BrokerId(node.id.0))
            .with_host(StrBytes::from_string(node.host))
            .with_port(i32::from(node.port)),
        Err(refusal) => Coordinator::default()
            .with_key(key)
            .with_node_id(BrokerId(-1))
            .with_port(-1)
            .with_error_code(refusal.code.code())
            .with_error_message(refusal.words()),
    });
    if version >= BATCH_SINCE {
        return FindCoordinatorResponse::default().with_coordinators(coordinators.collect());
    }
    let one = coordinators.next().unwrap_or_default();
    FindCoordinatorResponse::default()
        .with_error_code(one.error_code)
        .with_error_message(one.error_message)
        .with_node_id(one.node_id)
        .with_host(one.host)
        .with_port(one.port)
}

#[cfg(test)]
mod tests {
    use walrus_wire::response;

    use super::*;

    #[test]
    fn every_version_returns_the_coordinator_or_an_error() {
        let node = Endpoint { id: NodeId(2), host: "h".into(), port: 9092, rack: None };
        for version in 0..=6 {
            for (key_type, expected) in [
                (GROUP, (0, 2, 9092)),
                (TRANSACTION, (53, -1, -1)),
                (2, (ResponseError::InvalidRequest.code(), -1, -1)),
            ] {
                let one = || {
                    (
                        StrBytes::from_static_str("g"),
                        refusal(key_type, None).map_or(Ok(node.clone()), Err),
                    )
                };
                let found = if version >= BATCH_SINCE { vec![one(), one()] } else { vec![one()] };
                let asked = found.len();
                let response = respond(version, found);
                response::encode(1, version, &response).unwrap();
                let told: Vec<_> = if version >= BATCH_SINCE {
                    let many = response.coordinators.iter();
                    many.map(|one| (one.error_code, one.node_id.0, one.port)).collect()
                } else {
                    vec![(response.error_code, response.node_id.0, response.port)]
                };
                assert_eq!(told, vec![expected; asked], "v{version} {key_type}");
            }
        }
    }
    #[test]
    fn a_transactional_producer_gets_a_fatal_error_code() {
        for (software, expected) in [
            (None, ResponseError::TransactionalIdAuthorizationFailed),
            (Some("librdkafka 2.12.1"), ResponseError::TransactionalIdAuthorizationFailed),
            (Some("confluent-kafka-python 2.1"), ResponseError::TransactionalIdAuthorizationFailed),
            (Some("apache-kafka-java 4.1.0"), ResponseError::InvalidRequest),
        ] {
            let refusal = no_transactions(software);
            assert_eq!(refusal.code, expected, "{software:?}");
            assert!(refusal.words().is_some_and(|why| why.contains("transactional.id")));
        }
    }
}
