//! FindCoordinator, versions 0 to 6: the coordinator of a group or a transactional id.
//!
//! The coordinator is the leader of a partition of `__consumer_offsets` or `__transaction_state`.
//! The first request creates that topic. There are no share groups.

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

use super::{
    Head,
    leader_wait::{LeaderWait, Tries},
    transactions,
};
use crate::{
    api::quirks::Library,
    cluster_view::Endpoint,
    codes::Refusal,
    frontend::Frontend,
    net::{client::Client, replies::Reply},
    shards::Unready,
};

/// The first version with several keys in one request.
const BATCH_SINCE: i16 = 4;
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;

/// Returns the coordinators of the given groups or transactional ids.
pub(crate) fn begin(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: FindCoordinatorRequest,
) -> Reply {
    let keys =
        if head.version >= BATCH_SINCE { request.coordinator_keys } else { vec![request.key] };
    let kind = request.key_type;
    if kind == GROUP
        && let Some(mut observer) = frontend.timeline.observe(&client.connection)
    {
        observer.looks_for_group();
    }
    let served = match kind {
        GROUP => Ok(()),
        TRANSACTION => transactions::check_available(frontend, Library::of(client)),
        SHARE => {
            Err(Refusal::invalid("Walrus does not support share groups: use a consumer group"))
        }
        other => Err(Refusal::invalid(format!(
            "unknown coordinator type {other}: use 0 (group) or 1 (transaction)"
        ))),
    };
    if let Err(refusal) = served {
        let refused = keys.into_iter().map(|key| (key, Err(refusal.clone())));
        return head.ready(&respond(head.version, refused.collect()));
    }
    // Responses leave in order, and a Fetch of an idle partition waits for half a second. If the next
    // coordinator comes later than librdkafka's retry of a commit, that retry fails and makes it ask
    // again: in a loop, until its session expires.
    client.end_fetch_waits.notify_waiters();
    let tries =
        if kind == GROUP { Library::of(client).coordinator_tries() } else { Tries::Unlimited };
    let frontend = Arc::clone(frontend);
    let local = client.local;
    let began = Instant::now();
    Reply::later(async move {
        let endpoints = frontend.endpoints(local);
        let mut leader_wait = frontend.leader_wait(began).with_tries(tries);
        let mut found = Vec::with_capacity(keys.len());
        for key in keys {
            let access = &head.access;
            let may =
                if kind == GROUP { access.group(&key) } else { access.transactional_id(&key) };
            let outcome = match may {
                Ok(()) => endpoint(&frontend, &endpoints, kind, &key, &mut leader_wait).await,
                Err(refusal) => Err(refusal),
            };
            found.push((key, outcome));
        }
        head.frames(&respond(head.version, found))
    })
}

async fn endpoint(
    frontend: &Arc<Frontend>,
    endpoints: &[Endpoint],
    kind: i8,
    key: &str,
    leader_wait: &mut LeaderWait<'_>,
) -> Result<Endpoint, Refusal> {
    let coordinator = coordinator(frontend, kind, key, leader_wait).await;
    let coordinator = coordinator.map_err(|why| Refusal::from(&why))?;
    let known = endpoints.iter().find(|endpoint| Some(endpoint.id) == coordinator);
    known.cloned().ok_or_else(|| {
        let why = match coordinator {
            Some(node) => format!(
                "the coordinator {node} has no listener of the name that this client uses: start \
                 it with the same --listener names as the other nodes"
            ),
            None => {
                "there is no coordinator at the moment, a new one is being elected: retry".into()
            }
        };
        Refusal::new(ResponseError::CoordinatorNotAvailable, why)
    })
}

/// Finds a coordinator. When one fails, its clients look for the next one at
/// once. A client that gets the failed node again retries only after a second. So the response
/// waits a moment for the new coordinator, and then reports that there is none.
async fn coordinator(
    frontend: &Arc<Frontend>,
    kind: i8,
    key: &str,
    leader_wait: &mut LeaderWait<'_>,
) -> Result<Option<NodeId>, Unready> {
    loop {
        leader_wait.metadata();
        let found = if kind == GROUP {
            frontend.groups.coordinator(&frontend.broker, key).await?
        } else {
            frontend.transactions.coordinator(&frontend.broker, key).await?
        };
        let lost = frontend.failed_nodes();
        let found = found.filter(|node| !lost.contains(node));
        if found.is_some() || !leader_wait.wait(true).await {
            return Ok(found);
        }
    }
}

fn respond(
    version: i16,
    found: Vec<(StrBytes, Result<Endpoint, Refusal>)>,
) -> FindCoordinatorResponse {
    let mut coordinators = found.into_iter().map(|(key, outcome)| match outcome {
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
    let coordinator = coordinators.next().unwrap_or_default();
    FindCoordinatorResponse::default()
        .with_error_code(coordinator.error_code)
        .with_error_message(coordinator.error_message)
        .with_node_id(coordinator.node_id)
        .with_host(coordinator.host)
        .with_port(coordinator.port)
}

#[cfg(test)]
mod tests {
    use walrus_wire::response;

    use super::*;

    #[test]
    fn every_version_returns_the_coordinator_or_an_error() {
        let node = Endpoint { id: NodeId(2), host: "h".into(), port: 9092, rack: None };
        for version in 0..=6 {
            let refused = Refusal::invalid("why");
            for (outcome, expected) in
                [(Ok(node.clone()), (0, 2, 9092)), (Err(refused), (42, -1, -1))]
            {
                let keyed_outcome = || (StrBytes::from_static_str("g"), outcome.clone());
                let found = if version >= BATCH_SINCE {
                    vec![keyed_outcome(), keyed_outcome()]
                } else {
                    vec![keyed_outcome()]
                };
                let asked = found.len();
                let response = respond(version, found);
                response::encode(1, version, &response).unwrap();
                let told: Vec<_> = if version >= BATCH_SINCE {
                    let many = response.coordinators.iter();
                    many.map(|coordinator| {
                        (coordinator.error_code, coordinator.node_id.0, coordinator.port)
                    })
                    .collect()
                } else {
                    vec![(response.error_code, response.node_id.0, response.port)]
                };
                assert_eq!(told, vec![expected; asked], "v{version}");
            }
        }
    }
}
