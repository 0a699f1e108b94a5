//! Dispatches a request of a Kafka client to its handler.
//!
//! The part of a handler that must run in the order of the connection's requests (such as checking
//! and appending a batch) runs in [`begin`]. The part that may take long (waiting for replicas or
//! new records) is returned as [`Reply::Later`].

mod absent;
mod catch_up;
mod changes;
mod cluster;
mod configs;
mod denied;
pub(crate) mod failed_nodes;
pub(crate) mod fetch;
pub(crate) mod find_coordinator;
pub mod groups;
mod head;
pub(crate) mod leader_wait;
pub(crate) mod list_offsets;
pub mod manage;
pub(crate) mod metadata;
pub(crate) mod offset_for_leader_epoch;
pub(crate) mod produce;
mod quirks;
mod quotas;
mod reporter;
mod response_errors;
pub(crate) mod security;
pub mod share;
mod telemetry;
pub(crate) mod topics;
pub mod transactions;
pub(crate) mod versions;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures::FutureExt as _;
use tracing::{debug, info, warn};
use walrus_quotas::Kind;
use walrus_raft::on_behalf_of;
use walrus_wire::{Api, Body, Request, RequestError};

pub use self::head::Head;
use self::{
    absent::{share_state, tokens},
    reporter::Reporter,
    security::{acls, sasl, users},
};
use crate::{
    api::quirks::Library,
    frontend::Frontend,
    net::{client::Client, replies::Reply},
    rejections::reasons,
    throttle::Throttle,
};

/// The interval in which a client that is far over its quota is checked again.
const OVERDRAWN_PAUSE: Duration = Duration::from_millis(100);
/// The memory that a list waits for. With less, one response that is sent would admit hundreds of lists.
const LISTING_BYTES: usize = 256 << 10;

/// Whether the response can be large although the request is small, and has no records.
const fn is_listing(api: Api) -> bool {
    matches!(
        api,
        Api::Metadata
            | Api::DescribeTopicPartitions
            | Api::DescribeConfigs
            | Api::DescribeLogDirs
            | Api::DescribeAcls
            | Api::ListGroups
            | Api::DescribeGroups
            | Api::ConsumerGroupDescribe
            | Api::OffsetFetch
            | Api::ListTransactions
            | Api::DescribeProducers
    )
}

/// Processes one request until the next one of the connection may start.
pub async fn begin(frontend: &Arc<Frontend>, client: &mut Client, frame: Bytes) -> Reply {
    if client.session.expects_raw() {
        return sasl::raw_message(frontend, client, &frame).await;
    }
    if !sasl::may_ask(client, &frame) {
        if !client.connection.is_own() {
            frontend.rejections.closed(client.connection.caller(), reasons::NOT_LOGGED_IN, None);
        }
        let address = client.peer.ip().to_canonical();
        let now = frontend.broker.clock.uptime();
        if let Some(count) =
            frontend.warnings.failed_logins.note(format!("{address} no login"), now)
        {
            info!(
                %address, count,
                "a client that did not log in was rejected; next: set \
                 security.protocol=SASL_SSL, or a client certificate"
            );
        }
        return Reply::Close;
    }
    match walrus_wire::decode(frame.clone()) {
        // The test of another node is no client, and counts in no figure of requests.
        Ok(Request { api: Api::ApiVersions, client_id: Some(id), .. })
            if frontend.knocks.take(&id) =>
        {
            Reply::Close
        }
        Ok(request) => {
            frontend.broker.metrics.request(request.api);
            client.connection.count_request(request.api, request.client_id.as_deref());
            frontend.overload.identify(&client.connection);
            let mut throttle = frontend.throttle(client, request.client_id.as_deref());
            while throttle.is_overdrawn(request.api) {
                tokio::time::sleep(OVERDRAWN_PAUSE).await;
                // The operator may have changed the quota.
                throttle = frontend.throttle(client, request.client_id.as_deref());
            }
            if is_listing(request.api) {
                // The size of the response is not known before it is made, and it is charged then.
                drop(client.connection.response_memory.reserve(LISTING_BYTES).await);
            }
            if request.api == Api::Produce {
                throttle.charge(Kind::Produce, frame.len());
            }
            let api = request.api;
            let began = Instant::now();
            let author = changes::author(client, request.api);
            if !throttle.is_timed() {
                let reply =
                    on_behalf_of(author, dispatch(frontend, client, request, frame, throttle))
                        .await;
                return measured(frontend, api, began, reply);
            }
            let work =
                on_behalf_of(author, dispatch(frontend, client, request, frame, throttle.clone()));
            match measured(frontend, api, began, throttle.timed(work.boxed()).await) {
                Reply::Later(rest) => Reply::later(async move { throttle.timed(rest).await }),
                reply => reply,
            }
        }
        Err(refused) => refuse(frontend, client, refused),
    }
}

/// Records the time until the response is complete. Produce and Fetch do that themselves.
fn measured(frontend: &Frontend, api: Api, began: Instant, reply: Reply) -> Reply {
    match reply {
        _ if matches!(api, Api::Produce | Api::Fetch) => reply,
        Reply::Later(rest) => {
            let metrics = frontend.broker.metrics.clone();
            Reply::later(rest.inspect(move |_| metrics.request_took(api, began.elapsed())))
        }
        reply => {
            frontend.broker.metrics.request_took(api, began.elapsed());
            reply
        }
    }
}

/// Rejects a request that could not be decoded.
fn refuse(frontend: &Frontend, client: &Client, refused: RequestError) -> Reply {
    frontend.broker.metrics.refused_frame();
    if let RequestError::UnknownKey { key, version } = &refused {
        frontend.warnings.unsupported_requests.note(client, *key, *version);
    }
    // Clients find the versions of a node by trying their newest ApiVersions.
    if !matches!(refused, RequestError::UnsupportedVersion { api: Api::ApiVersions, .. }) {
        let why = refused.to_string();
        let caller = client.connection.caller();
        frontend.rejections.closed(caller, reasons::UNSUPPORTED_REQUEST, Some(&why));
    }
    match refused {
        RequestError::UnsupportedVersion { reply: Some(frame), .. } => Reply::Ready(frame.into()),
        RequestError::UnsupportedVersion { .. }
        | RequestError::UnknownKey { .. }
        | RequestError::Malformed { .. }
        | RequestError::Headless(_) => {
            warn!(peer = %client.peer, why = %refused, "invalid or unsupported request; the connection is closed");
            Reply::Close
        }
    }
}

#[expect(clippy::too_many_lines, reason = "a table, with a row for each API")]
async fn dispatch(
    frontend: &Arc<Frontend>,
    client: &mut Client,
    request: Request,
    frame: Bytes,
    throttle: Throttle,
) -> Reply {
    let trace = frontend.traces.begin(&client.connection, &request, &|id| frontend.topic_name(id));
    let Request { api, version, correlation_id, client_id, body } = request;
    let Some(access) = frontend.access(client, api) else {
        frontend.rejections.closed(client.connection.caller(), reasons::USER_DELETED, None);
        debug!(peer = %client.peer, "the user was deleted; the connection is closed");
        return Reply::Close;
    };
    let is_client = !client.connection.is_own();
    let reporter = is_client.then(|| Reporter::new(frontend, &client.connection, &body, trace));
    let head = Head { api, version, correlation_id, access, throttle, reporter };
    changes::audit(frontend, client, api, &body);
    if let Some(reply) = denied::check(&head, &body) {
        return reply;
    }
    if let Some(limit) = catch_up::time_limit(&body)
        && let Err(why) = catch_up::within(frontend, limit).boxed().await
    {
        return catch_up::failed(&head, &body, &why.into());
    }
    match body {
        Body::Produce(body) => produce::begin(frontend, client, head, body, frame).await,
        Body::Fetch(body) => fetch::begin(frontend, client, head, body),
        Body::ListOffsets(body) => list_offsets::begin(frontend, client, head, body),
        Body::Metadata(body) => metadata::begin(frontend, client, head, body).await,
        Body::FindCoordinator(body) => find_coordinator::begin(frontend, client, head, body),
        Body::OffsetCommit(body) => {
            groups::commit(frontend, client, client_id.as_deref(), head, body).await
        }
        Body::OffsetFetch(body) => groups::fetch(frontend, client, head, body).await,
        Body::JoinGroup(body) => {
            groups::join(frontend, client, client_id.as_deref(), head, body).await
        }
        Body::Heartbeat(body) => groups::heartbeat(frontend, client, head, body).await,
        Body::ConsumerGroupHeartbeat(body) => {
            groups::consumer_heartbeat(frontend, client, client_id.as_deref(), head, body).await
        }
        Body::ShareGroupHeartbeat(body) => {
            groups::share::heartbeat(frontend, client, client_id.as_deref(), head, body)
                .boxed()
                .await
        }
        Body::StreamsGroupHeartbeat(body) => {
            groups::streams::heartbeat(frontend, client, client_id.as_deref(), head, body)
                .boxed()
                .await
        }
        Body::ShareGroupDescribe(body) => {
            groups::share::describe(frontend, head, body).boxed().await
        }
        Body::StreamsGroupDescribe(body) => {
            groups::streams::describe(frontend, head, body).boxed().await
        }
        Body::ShareFetch(body) => share::fetch(frontend, client, head, body),
        Body::ShareAcknowledge(body) => share::acknowledge(frontend, client, head, body),
        Body::DescribeShareGroupOffsets(body) => {
            share::offsets::describe(frontend, head, body).boxed().await
        }
        Body::AlterShareGroupOffsets(body) => {
            share::offsets::alter(frontend, client, head, body).boxed().await
        }
        Body::DeleteShareGroupOffsets(body) => {
            share::offsets::delete(frontend, client, head, body).boxed().await
        }
        Body::LeaveGroup(body) => groups::leave(frontend, client, head, body).await,
        Body::SyncGroup(body) => groups::sync(frontend, head, body).await,
        Body::SaslHandshake(body) => sasl::handshake(client, &head, &body),
        Body::SaslAuthenticate(body) => sasl::authenticate(frontend, client, &head, &body).await,
        Body::ApiVersions(body) => {
            versions::begin(frontend, client, client_id.as_deref(), head, &body)
        }
        Body::InitProducerId(body) => transactions::init(frontend, client, head, body).await,
        Body::AddPartitionsToTxn(body) => {
            transactions::add_partitions(frontend, client, head, body).await
        }
        Body::AddOffsetsToTxn(body) => {
            transactions::add_offsets(frontend, client, head, body).await
        }
        Body::EndTxn(body) => transactions::end(frontend, client, head, body).await,
        Body::TxnOffsetCommit(body) => {
            groups::commit_in_transaction(frontend, client, head, body).await
        }
        Body::OffsetForLeaderEpoch(body) => {
            offset_for_leader_epoch::begin(frontend, head, body, Library::of(client)).await
        }
        Body::CreateTopics(body) => topics::create(frontend, head, body).await,
        Body::DeleteTopics(body) => topics::delete(frontend, head, body).await,
        Body::CreatePartitions(body) => topics::add_partitions(frontend, head, body).await,
        Body::DeleteRecords(body) => topics::delete_records::begin(frontend, head, body).await,
        Body::DescribeGroups(body) => groups::describe(frontend, head, body).await,
        Body::ConsumerGroupDescribe(body) => groups::consumer_describe(frontend, head, body).await,
        Body::ListGroups(body) => groups::list(frontend, head, body).await,
        Body::DeleteGroups(body) => groups::delete(frontend, client, head, body).await,
        Body::OffsetDelete(body) => groups::delete_offsets(frontend, client, head, body).await,
        Body::DescribeConfigs(body) => configs::describe(frontend, head, body),
        Body::AlterConfigs(body) => configs::alter(frontend, head, body).await,
        Body::IncrementalAlterConfigs(body) => {
            configs::alter_incrementally(frontend, head, body).await
        }
        Body::DescribeCluster(body) => cluster::describe::begin(frontend, client, head, &body),
        Body::DescribeAcls(body) => acls::describe(frontend, &head, &body),
        Body::CreateAcls(body) => acls::create(frontend, &head, &body).await,
        Body::DeleteAcls(body) => acls::delete(frontend, &head, &body).await,
        Body::DescribeClientQuotas(body) => quotas::describe(frontend, &head, &body),
        Body::AlterClientQuotas(body) => quotas::alter(frontend, &head, &body).await,
        Body::DescribeLogDirs(body) => cluster::log_dirs::begin(frontend, head, body).await,
        Body::ElectLeaders(body) => cluster::elect::begin(frontend, head, body).await,
        Body::AlterPartitionReassignments(body) => {
            cluster::reassign::alter(frontend, head, &body).await
        }
        Body::ListPartitionReassignments(body) => cluster::reassign::list(frontend, head, &body),
        Body::DescribeUserScramCredentials(body) => users::describe(frontend, &head, &body),
        Body::AlterUserScramCredentials(body) => {
            users::alter(frontend, client.session.identity(), &head, &body).await
        }
        Body::DescribeQuorum(body) => cluster::quorum::begin(frontend, head, &body).await,
        Body::UpdateFeatures(body) => cluster::features::begin(frontend, head, &body).await,
        Body::DescribeProducers(body) => transactions::producers::begin(frontend, head, body).await,
        Body::UnregisterBroker(body) => cluster::unregister::begin(frontend, head, &body).await,
        Body::DescribeTransactions(body) => {
            transactions::describe::describe(frontend, head, body).await
        }
        Body::ListTransactions(body) => transactions::describe::list(frontend, head, &body).await,
        Body::WriteTxnMarkers(body) => transactions::markers::begin(frontend, head, &body).await,
        Body::GetTelemetrySubscriptions(body) => {
            telemetry::subscriptions(frontend, client, &head, &body)
        }
        Body::PushTelemetry(body) => telemetry::push(frontend, client, &head, body).boxed().await,
        Body::ListConfigResources(body) => configs::resources::begin(frontend, head, &body),
        Body::DescribeTopicPartitions(body) => {
            topics::describe_partitions::begin(frontend, client.local, head, &body)
        }
        Body::AlterReplicaLogDirs(body) => cluster::move_dirs::begin(frontend, &head, &body),
        Body::CreateDelegationToken(body) => tokens::create(client, &head, &body),
        Body::RenewDelegationToken(_) => tokens::renew(client, &head),
        Body::ExpireDelegationToken(_) => tokens::expire(client, &head),
        Body::DescribeDelegationToken(_) => tokens::describe(client, &head),
        Body::AddRaftVoter(_) => absent::add_voter(&head),
        Body::RemoveRaftVoter(_) => absent::remove_voter(&head),
        Body::UnregisterController(_) => absent::unregister_controller(&head),
        Body::StreamsGroupTopologyDescriptionUpdate(body) => {
            absent::describe_topology(&head, &body)
        }
        Body::InitializeShareGroupState(body) => share_state::initialize(&head, &body),
        Body::ReadShareGroupState(body) => share_state::read(&head, &body),
        Body::WriteShareGroupState(body) => share_state::write(&head, &body),
        Body::DeleteShareGroupState(body) => share_state::delete(&head, &body),
        Body::ReadShareGroupStateSummary(body) => share_state::summarize(&head, &body),
    }
}
