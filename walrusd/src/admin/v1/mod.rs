//! `/v1`: the admin API. Each route is described in `openapi/routes.rs`, which becomes
//! `GET /v1/openapi.json`.
//!
//! | file | routes |
//! |---|---|
//! | `cluster.rs` | `/v1/self`, `/v1/why`, `/v1/cluster` with health, features, upgrade, bootstrap and join |
//! | `snapshot.rs` | `/v1/snapshot`, `/v1/self/vitals` |
//! | `history.rs` | `/v1/self/history`, `/v1/self/diagnostics` |
//! | `events.rs`, `stream/` | `/v1/events`, `/v1/stream` |
//! | `nodes.rs`, `partitions.rs`, `raft.rs`, `gc.rs` | `/v1/nodes`, `/v1/partitions`, segments, `/v1/raft`, `/v1/gc` |
//! | `topics.rs`, `groups.rs`, `clients.rs` | `/v1/topics`, `/v1/groups`, `/v1/clients` |
//! | `transactions.rs` | `/v1/transactions`, and the abort of hanging ones |
//! | `disks.rs`, `links.rs`, `schemas.rs` | `/v1/disks`, `/v1/links`, `/v1/schemas` |
//! | `bucket.rs` | `/v1/bucket` and its tasks |
//! | `operations.rs` | `/v1/plans`, `/v1/operations` |
//! | `edits.rs` | `/v1/definition`, `/v1/settings`, `/v1/edits`, `/v1/impact` |
//! | `playbooks/` | `/v1/playbooks` |
//! | `users.rs`, `rules.rs`, `revocations.rs` | `/v1/users`, `/v1/tokens`, `/v1/rules`, `/v1/revocations` |
//!
//! Any node answers all requests. Most read its own metadata. For data that only other nodes have
//! (groups, clients, plans), it asks them. Each change of the cluster starts with a plan and can be
//! repeated safely. The documents are those of `walrus-admin-api`. Read next: `answer.rs` for the form
//! of requests and responses, `walrus_operator::operations` for changes.

mod answer;
mod bucket;
mod clients;
mod cluster;
mod disks;
mod edits;
mod events;
mod gc;
mod groups;
mod history;
mod links;
mod nodes;
mod openapi;
mod operations;
mod partitions;
mod playbooks;
mod raft;
mod revocations;
mod rules;
mod schemas;
mod snapshot;
mod stream;
mod topics;
mod transactions;
mod users;

use axum::{
    Extension, Router,
    routing::{MethodFilter, on},
};
use walrus_metadata::security::Role;

pub(super) use self::answer::{Refused, Sent, live, refusal};
use self::{playbooks::Playbooks, stream::Hub};
use super::sources::Sources;

/// Makes the router and the list of roles from the same rows, so that no route lacks its role.
macro_rules! routes {
    ($($method:ident $path:literal $role:ident $handler:path,)+) => {
        /// Each route, as `GET /v1/self`, with the smallest role that may use it.
        pub(super) const ROUTES: &[(&str, Role)] =
            &[$((concat!(stringify!($method), " ", $path), Role::$role)),+];

        pub(super) fn router() -> Router<Sources> {
            Router::new()
                $(.route($path, on(MethodFilter::$method, $handler)))+
                .layer(Extension(Hub::default()))
                .layer(Extension(Playbooks::default()))
        }
    };
}

routes! {
    GET "/v1/self" Viewer cluster::myself,
    GET "/v1/self/vitals" Viewer snapshot::vitals,
    GET "/v1/self/history" Viewer history::list,
    GET "/v1/self/history/{part}" Viewer history::part,
    GET "/v1/self/diagnostics" Operator history::diagnostics,
    GET "/v1/snapshot" Viewer snapshot::snapshot,
    GET "/v1/events" Viewer events::list,
    GET "/v1/stream" Viewer stream::stream,
    GET "/v1/openapi.json" Viewer openapi::description,
    GET "/v1/cluster" Viewer cluster::status,
    GET "/v1/cluster/health" Viewer cluster::health,
    GET "/v1/cluster/features" Viewer cluster::features,
    POST "/v1/cluster/upgrade/finish" Admin cluster::finish_upgrade,
    POST "/v1/cluster/bootstrap" Admin cluster::bootstrap,
    POST "/v1/cluster/join" Admin cluster::join,
    GET "/v1/nodes" Viewer nodes::list,
    GET "/v1/why/{kind}/{name}" Viewer cluster::why,
    GET "/v1/topics" Viewer topics::list,
    GET "/v1/topics/{topic}" Viewer topics::one,
    GET "/v1/partitions" Viewer partitions::list,
    GET "/v1/topics/{topic}/partitions/{partition}/segments" Viewer partitions::chain,
    GET "/v1/groups" Viewer groups::list,
    GET "/v1/groups/{group}" Viewer groups::one,
    // Records are processed again, as after a reset.
    POST "/v1/groups/{group}/redeliver" Admin groups::redeliver,
    GET "/v1/transactions" Viewer transactions::list,
    GET "/v1/transactions/{id}" Viewer transactions::one,
    POST "/v1/transactions/{id}/abort" Operator transactions::abort,
    POST "/v1/topics/{topic}/partitions/{partition}/abort-hanging" Admin transactions::abort_hanging,
    GET "/v1/clients" Viewer clients::list,
    GET "/v1/disks" Viewer disks::list,
    POST "/v1/disks" Admin disks::change,
    GET "/v1/links" Viewer links::list,
    // Even a plan connects to the address that it names.
    POST "/v1/links" Admin links::change,
    GET "/v1/schemas" Viewer schemas::read,
    // Changes need more: see `schemas.rs`.
    POST "/v1/schemas" Viewer schemas::send,
    GET "/v1/gc" Viewer gc::status,
    // With a wrong clock it deletes records.
    POST "/v1/gc/resume" Admin gc::resume,
    GET "/v1/bucket" Viewer bucket::status,
    POST "/v1/bucket/tasks" Admin bucket::start,
    GET "/v1/bucket/tasks/{task}" Viewer bucket::task,
    GET "/v1/raft" Viewer raft::status,
    POST "/v1/plans" Viewer operations::plan,
    GET "/v1/plans/{plan}" Viewer operations::planned,
    // Some plans need more: see `operations.rs`.
    POST "/v1/plans/{plan}/run" Operator operations::run,
    GET "/v1/definition" Viewer edits::definition,
    GET "/v1/settings" Operator edits::settings,
    POST "/v1/edits/plan" Viewer edits::plan,
    POST "/v1/edits" Admin edits::carry_out,
    GET "/v1/impact" Viewer edits::impact,
    GET "/v1/operations" Viewer operations::list,
    GET "/v1/operations/{operation}" Viewer operations::one,
    POST "/v1/operations/{operation}/cancel" Operator operations::cancel,
    GET "/v1/playbooks" Viewer playbooks::list,
    PUT "/v1/playbooks/{run}" Operator playbooks::report,
    POST "/v1/playbooks/{run}/stop" Operator playbooks::stop,
    GET "/v1/users" Viewer users::list,
    PUT "/v1/users/{user}" Admin users::set,
    POST "/v1/users/{user}/delete" Admin users::delete,
    GET "/v1/rules" Viewer rules::list,
    POST "/v1/rules" Admin rules::alter,
    POST "/v1/rules/test" Viewer rules::test,
    GET "/v1/revocations" Viewer revocations::list,
    POST "/v1/revocations" Admin revocations::alter,
    GET "/v1/tokens" Viewer users::tokens,
    PUT "/v1/tokens/{token}" Admin users::set_token,
    POST "/v1/tokens/{token}/delete" Admin users::delete_token,
}
