//! Dispatches a request of a Kafka client to its handler.
//!
//! The part of a handler that must run in the order of the connection's requests (such as checking
//! and appending a batch) runs in [`begin`]. The part that may take long (waiting for replicas or
//! new records) is returned as [`Reply::Later`].

pub mod failed_nodes;
pub mod fetch;
pub mod find_coordinator;
pub mod groups;
mod head;
pub mod leader_wait;
pub mod list_offsets;
pub mod metadata;
pub mod offset_for_leader_epoch;
pub mod produce;
pub mod sasl;
pub mod topics;
pub mod transactions;
pub mod versions;

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt as _;
use tracing::{debug, info, warn};
use walrus_quotas::Kind;
use walrus_wire::{Api, Body, Request, RequestError};

pub use self::head::Head;

use crate::{
    frontend::Frontend,
    net::{client::Client, replies::Reply},
    throttle::Throttle,
};

/// Processes one request until the next one of the connection may start.
pub async fn begin(frontend: &Arc<Frontend>, client: &mut Client, frame: Bytes) -> Reply {
    if client.session.expects_raw() {
        return sasl::raw_message(frontend, client, &frame).await;
    }
    if !sasl::may_ask(client, &frame) {
        let (address, now) = (client.peer.ip().to_canonical(), frontend.clock.uptime());
        if let Some(count) = frontend.failed_logins.note(format!("{address} no login"), now) {
            info!(
                %address, count,
                "a client that did not log in was refused; next: set security.protocol=SASL_SSL, or \
                 a client certificate"
            );
        }
        return Reply::Close;
    }
    let bytes = frame.len();
    match walrus_wire::decode(frame) {
        Ok(request) => {
            frontend.metrics.request(request.api);
            client.connection.count_request(request.api, request.client_id.as_deref());
            let throttle = frontend.throttle(client, request.client_id.as_deref());
            if request.api == Api::Produce {
                throttle.charge(Kind::Produce, bytes);
            }
            if !throttle.is_timed() {
                return dispatch(frontend, client, (request, throttle)).await;
            }
            match throttle
                .timed(dispatch(frontend, client, (request, throttle.clone())).boxed())
                .await
            {
                Reply::Later(rest) => Reply::later(async move { throttle.timed(rest).await }),
                reply => reply,
            }
        }
        Err(refused) => refuse(frontend, client, refused),
    }
}

/// Rejects a request that could not be decoded.
pub fn refuse(frontend: &Frontend, client: &Client, refused: RequestError) -> Reply {
    frontend.metrics.refused_frame();
    if let RequestError::UnknownKey { key, version } = &refused {
        frontend.unsupported_requests.note(client, *key, *version);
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

/// The handlers are boxed, because one function with all of them in it takes seconds to compile.
async fn dispatch(
    frontend: &Arc<Frontend>,
    client: &mut Client,
    (request, throttle): (Request, Throttle),
) -> Reply {
    let Request { api, version, correlation_id, client_id, body } = request;
    let Some(access) = frontend.access(client, api) else {
        debug!(peer = %client.peer, "the user was deleted; the connection is closed");
        return Reply::Close;
    };
    let head = Head { api, version, correlation_id, access, throttle };
    let handler = match body {
        Body::Produce(body) => return produce::begin(frontend, client, head, body).await,
        Body::Fetch(body) => return fetch::begin(frontend, client, head, body),
        Body::ListOffsets(body) => return list_offsets::begin(frontend, head, body),
        Body::Metadata(body) => metadata::begin(frontend, client, head, body).boxed(),
        Body::FindCoordinator(body) => {
            return find_coordinator::begin(frontend, client, head, body);
        }
        Body::OffsetCommit(body) => groups::commit(frontend, head, body).boxed(),
        Body::OffsetFetch(body) => groups::fetch(frontend, client, head, body).boxed(),
        Body::JoinGroup(body) => {
            groups::join(frontend, (client, client_id.as_deref()), head, body).boxed()
        }
        Body::Heartbeat(body) => groups::heartbeat(frontend, head, body).boxed(),
        Body::ConsumerGroupHeartbeat(body) => {
            groups::consumer_heartbeat(frontend, (client, client_id.as_deref()), head, body).boxed()
        }
        Body::LeaveGroup(body) => groups::leave(frontend, head, body).boxed(),
        Body::SyncGroup(body) => groups::sync(frontend, head, body).boxed(),
        Body::SaslHandshake(body) => return sasl::handshake(client, &head, &body),
        Body::SaslAuthenticate(body) => {
            async move { sasl::authenticate(frontend, client, &head, &body).await }.boxed()
        }
        Body::ApiVersions(body) => {
            return versions::begin(frontend, (client, client_id.as_deref()), head, &body);
        }
        Body::InitProducerId(body) => transactions::init(frontend, client, head, body).boxed(),
        Body::AddPartitionsToTxn(body) => {
            transactions::add_partitions(frontend, client, head, body).boxed()
        }
        Body::AddOffsetsToTxn(body) => {
            transactions::add_offsets(frontend, client, head, body).boxed()
        }
        Body::EndTxn(body) => transactions::end(frontend, client, head, body).boxed(),
        Body::TxnOffsetCommit(body) => groups::commit_in_transaction(frontend, head, body).boxed(),
        Body::OffsetForLeaderEpoch(body) => {
            offset_for_leader_epoch::begin(frontend, head, body, client.is_librdkafka()).boxed()
        }
        Body::Admin(body) => (frontend.admin_requests)(frontend, client, head, body),
    };
    handler.await
}
