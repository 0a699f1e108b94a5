//! The ports that scripts for Redpanda wait for.
//!
//! Compose files publish these ports to the whole network, so they can change nothing.

use axum::{Json, Router, http::StatusCode, routing::get};
use serde_json::json;
use walrus_config::{ClientListener, Config, HostPort};

use super::{State, sources::Sources};

const NO_ADMIN_API: &str = "This is Walrus, which does not have Redpanda's admin API. \
                            This port serves only GET /v1/status/ready.";
const NO_PROXY: &str = "This is Walrus, which has no HTTP proxy. Use a Kafka client.";

/// The response names a Kafka port, because `rpk` in the container has no other way to find one.
pub(super) fn admin_router(sources: Sources, config: &Config) -> Router {
    let kafka = local_listener(config.client_listeners()).map(|address| address.to_string());
    let ready = async move || {
        // The registry serves requests from the same moment as the client ports.
        let (code, status) = match sources.state() {
            State::Ready => (StatusCode::OK, "ready"),
            State::Starting(_) | State::WaitsForCluster(_) => {
                (StatusCode::SERVICE_UNAVAILABLE, "booting")
            }
            State::NoQuorum | State::Draining | State::Failed(_) => {
                (StatusCode::SERVICE_UNAVAILABLE, "unavailable")
            }
        };
        (code, Json(json!({ "status": status, "kafka": kafka })))
    };
    refusing(StatusCode::NOT_FOUND, NO_ADMIN_API).route("/v1/status/ready", get(ready))
}

pub(super) fn proxy_router() -> Router {
    refusing(StatusCode::NOT_IMPLEMENTED, NO_PROXY)
}

fn refusing(code: StatusCode, message: &'static str) -> Router {
    Router::new()
        .fallback(async move || (code, Json(json!({ "code": code.as_u16(), "message": message }))))
}

/// The listener whose advertised addresses most likely work inside the container. A port that
/// differs from the bound one exists only on the host, and a loopback address does not lead to the
/// other nodes.
fn local_listener(listeners: Vec<ClientListener>) -> Option<HostPort> {
    let best = listeners.into_iter().min_by_key(|listener| match &listener.advertise {
        Some(address) => (address.port != listener.bind.port, address.host.is_loopback()),
        None => (false, false),
    });
    best.map(|listener| listener.bind)
}
