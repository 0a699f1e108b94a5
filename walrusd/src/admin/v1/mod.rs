//! `/v1`: the admin API. Each route is described in `openapi/routes.rs`, which becomes
//! `GET /v1/openapi.json`.
//!
//! | file | routes |
//! |---|---|
//! | `cluster.rs` | `/v1/self`, `/v1/cluster` with health, features, upgrade, bootstrap and join |
//! | `snapshot.rs` | `/v1/snapshot`, `/v1/self/vitals` |
//! | `events.rs`, `stream/` | `/v1/events`, `/v1/stream` |
//! | `nodes.rs`, `partitions.rs`, `raft.rs`, `gc.rs` | `/v1/nodes`, `/v1/partitions`, segments, `/v1/raft`, `/v1/gc` |
//! | `groups.rs`, `clients.rs` | `/v1/groups`, `/v1/clients` |
//! | `transactions.rs` | `/v1/transactions`, and the abort of hanging ones |
//! | `bucket.rs` | `/v1/bucket` and its tasks |
//! | `operations.rs` | `/v1/plans`, `/v1/operations` |
//! | `playbooks/` | `/v1/playbooks` |
//! | `users.rs`, `rules.rs` | `/v1/users`, `/v1/tokens`, `/v1/rules` |
//!
//! Any node answers all requests. Most read its own metadata. For data that only other nodes have
//! (groups, clients, plans), it asks them. Each change of the cluster starts with a plan and can be
//! repeated safely. The documents are those of `walrus-admin-api`. Read next: `answer.rs` for the form
//! of requests and responses, `walrus_operator::operations` for changes.

mod answer;
mod bucket;
mod clients;
mod cluster;
mod events;
mod gc;
mod groups;
mod nodes;
mod openapi;
mod operations;
mod partitions;
mod playbooks;
mod raft;
mod rules;
mod snapshot;
mod stream;
mod transactions;
mod users;

use axum::{
    Extension, Router,
    routing::{get, post, put},
};

pub(super) use self::answer::{Refused, Sent, refusal};
use self::{playbooks::Playbooks, stream::Hub};
use super::sources::Sources;

/// All routes, for the error response of unknown paths.
pub(super) const ROUTES: [&str; 46] = [
    "GET /v1/self",
    "GET /v1/self/vitals",
    "GET /v1/snapshot",
    "GET /v1/events",
    "GET /v1/stream",
    "GET /v1/openapi.json",
    "GET /v1/cluster",
    "GET /v1/cluster/health",
    "GET /v1/cluster/features",
    "POST /v1/cluster/upgrade/finish",
    "POST /v1/cluster/bootstrap",
    "POST /v1/cluster/join",
    "GET /v1/nodes",
    "GET /v1/partitions",
    "GET /v1/topics/{topic}/partitions/{partition}/segments",
    "GET /v1/groups",
    "GET /v1/groups/{group}",
    "GET /v1/transactions",
    "GET /v1/transactions/{id}",
    "POST /v1/transactions/{id}/abort",
    "POST /v1/topics/{topic}/partitions/{partition}/abort-hanging",
    "GET /v1/clients",
    "GET /v1/gc",
    "POST /v1/gc/resume",
    "GET /v1/bucket",
    "POST /v1/bucket/tasks",
    "GET /v1/bucket/tasks/{task}",
    "GET /v1/raft",
    "POST /v1/plans",
    "GET /v1/plans/{plan}",
    "POST /v1/plans/{plan}/run",
    "GET /v1/operations",
    "GET /v1/operations/{operation}",
    "POST /v1/operations/{operation}/cancel",
    "GET /v1/playbooks",
    "PUT /v1/playbooks/{run}",
    "POST /v1/playbooks/{run}/stop",
    "GET /v1/users",
    "PUT /v1/users/{user}",
    "POST /v1/users/{user}/delete",
    "GET /v1/rules",
    "POST /v1/rules",
    "POST /v1/rules/test",
    "GET /v1/tokens",
    "PUT /v1/tokens/{token}",
    "POST /v1/tokens/{token}/delete",
];

pub(super) fn router() -> Router<Sources> {
    Router::new()
        .route("/v1/self", get(cluster::myself))
        .route("/v1/self/vitals", get(snapshot::vitals))
        .route("/v1/snapshot", get(snapshot::snapshot))
        .route("/v1/events", get(events::list))
        .route("/v1/stream", get(stream::stream))
        .route("/v1/openapi.json", get(openapi::description))
        .route("/v1/cluster", get(cluster::status))
        .route("/v1/cluster/health", get(cluster::health))
        .route("/v1/cluster/features", get(cluster::features))
        .route("/v1/cluster/upgrade/finish", post(cluster::finish_upgrade))
        .route("/v1/cluster/bootstrap", post(cluster::bootstrap))
        .route("/v1/cluster/join", post(cluster::join))
        .route("/v1/nodes", get(nodes::list))
        .route("/v1/partitions", get(partitions::list))
        .route("/v1/topics/{topic}/partitions/{partition}/segments", get(partitions::chain))
        .route("/v1/groups", get(groups::list))
        .route("/v1/groups/{group}", get(groups::one))
        .route("/v1/transactions", get(transactions::list))
        .route("/v1/transactions/{id}", get(transactions::one))
        .route("/v1/transactions/{id}/abort", post(transactions::abort))
        .route(
            "/v1/topics/{topic}/partitions/{partition}/abort-hanging",
            post(transactions::abort_hanging),
        )
        .route("/v1/clients", get(clients::list))
        .route("/v1/gc", get(gc::status))
        .route("/v1/gc/resume", post(gc::resume))
        .route("/v1/bucket", get(bucket::status))
        .route("/v1/bucket/tasks", post(bucket::start))
        .route("/v1/bucket/tasks/{task}", get(bucket::task))
        .route("/v1/raft", get(raft::status))
        .route("/v1/plans", post(operations::plan))
        .route("/v1/plans/{plan}", get(operations::planned))
        .route("/v1/plans/{plan}/run", post(operations::run))
        .route("/v1/operations", get(operations::list))
        .route("/v1/operations/{operation}", get(operations::one))
        .route("/v1/operations/{operation}/cancel", post(operations::cancel))
        .route("/v1/playbooks", get(playbooks::list))
        .route("/v1/playbooks/{run}", put(playbooks::report))
        .route("/v1/playbooks/{run}/stop", post(playbooks::stop))
        .route("/v1/users", get(users::list))
        .route("/v1/users/{user}", put(users::set))
        .route("/v1/users/{user}/delete", post(users::delete))
        .route("/v1/rules", get(rules::list).merge(post(rules::alter)))
        .route("/v1/rules/test", post(rules::test))
        .route("/v1/tokens", get(users::tokens))
        .route("/v1/tokens/{token}", put(users::set_token))
        .route("/v1/tokens/{token}/delete", post(users::delete_token))
        .layer(Extension(Hub::default()))
        .layer(Extension(Playbooks::default()))
}
