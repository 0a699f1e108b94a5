//! `/v1`: the admin API. Each route is one row at the end of this file, with its role, its handler
//! and its description for `GET /v1/openapi.json`.
//!
//! | file | routes |
//! |---|---|
//! | `cluster.rs` | `/v1/self`, `/v1/why`, `/v1/cluster` with health, features, upgrade, bootstrap and join |
//! | `snapshot.rs` | `/v1/snapshot`, `/v1/self/vitals` |
//! | `history.rs` | `/v1/self/history`, `/v1/self/diagnostics` |
//! | `events.rs`, `stream/` | `/v1/events`, `/v1/journal`, `/v1/undo`, `/v1/stream` |
//! | `nodes.rs`, `partitions.rs`, `raft.rs`, `gc.rs` | `/v1/nodes`, `/v1/partitions`, segments, `/v1/raft`, `/v1/gc` |
//! | `topics.rs`, `groups.rs`, `clients.rs` | `/v1/topics`, `/v1/groups`, `/v1/clients`, `/v1/rejections` |
//! | `timeline.rs` | `/v1/timeline`, `/v1/instances`, `/v1/follow`, `/v1/trace` |
//! | `charts.rs` | `/v1/charts` |
//! | `transactions.rs` | `/v1/transactions`, and the abort of hanging ones |
//! | `disks.rs`, `links.rs`, `schemas.rs` | `/v1/disks`, `/v1/links`, `/v1/schemas` |
//! | `quarantine.rs` | `/v1/quarantine` |
//! | `bucket.rs` | `/v1/bucket` and its tasks |
//! | `operations.rs` | `/v1/plans`, `/v1/operations` |
//! | `edits.rs` | `/v1/definition`, `/v1/settings`, `/v1/edits`, `/v1/impact` |
//! | `gate.rs` | `/v1/gate` |
//! | `playbooks/` | `/v1/playbooks` |
//! | `login.rs` | `/v1/login`, `/v1/whoami` |
//! | `users.rs`, `rules.rs`, `revocations.rs` | `/v1/users`, `/v1/tokens`, `/v1/rules`, `/v1/revocations` |
//!
//! Any node answers all requests. Most read its own metadata. For data that only other nodes have
//! (groups, clients, plans), it asks them. Each change of the cluster starts with a plan and can be
//! repeated safely. The documents are those of `walrus-admin-api`. Read next: `answer.rs` for the form
//! of requests and responses, `walrus_operator::operations` for changes.

mod answer;
mod boxed;
mod bucket;
mod charts;
mod clients;
mod cluster;
mod disks;
mod edits;
mod events;
mod gate;
mod gc;
mod groups;
mod history;
mod links;
mod login;
mod nodes;
mod openapi;
mod operations;
mod partitions;
mod playbooks;
mod quarantine;
mod raft;
mod revocations;
mod rules;
mod schemas;
mod snapshot;
mod stream;
mod timeline;
mod topics;
mod transactions;
mod users;

use axum::{
    Extension, Router,
    routing::{MethodFilter, on},
};
use walrus_metadata::security::Role;

pub(super) use self::answer::{Refused, Sent, live, refusal};
use self::{boxed::Boxed, playbooks::Playbooks, stream::Hub};
use super::sources::Sources;

/// What a caller needs for a route. Each includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Needed {
    Nothing,
    /// Any login, with or without a role.
    Login,
    Viewer,
    Operator,
    Admin,
}

impl Needed {
    pub(super) const fn role(self) -> Option<Role> {
        match self {
            Self::Nothing | Self::Login => None,
            Self::Viewer => Some(Role::Viewer),
            Self::Operator => Some(Role::Operator),
            Self::Admin => Some(Role::Admin),
        }
    }
}

/// Makes the router, the list of roles and the descriptions from the same rows, so that no route
/// lacks one of them. Only tests compile the descriptions: the program serves the checked-in file.
macro_rules! routes {
    ($($method:ident $path:literal $role:ident $handler:path { $summary:literal $($details:tt)+ })+) => {
        /// Each route, as `GET /v1/self`, with what its caller needs.
        pub(super) const ROUTES: &[(&str, Needed)] =
            &[$((concat!(stringify!($method), " ", $path), Needed::$role)),+];

        pub(super) fn router() -> Router<Sources> {
            Router::new()
                $(.route($path, on(MethodFilter::$method, Boxed::new($handler))))+
                .layer(Extension(Hub::default()))
                .layer(Extension(Playbooks::default()))
        }

        #[cfg(test)]
        fn described_routes() -> Vec<openapi::describe::Route> {
            use openapi::describe::{Route, VERSION, number, text};
            use walrus_admin_api as api;

            vec![$(Route::new(stringify!($method), $path, $summary) $($details)+),+]
        }
    };
}

routes! {
    GET "/v1/self" Viewer cluster::myself {
        "State of this node; available before it joins a cluster"
        .returns::<api::cluster::SelfStatus>()
    }
    GET "/v1/self/vitals" Viewer snapshot::vitals {
        "Stats that only this node has: disk, memory, write-ahead log, leases"
        .returns::<api::snapshot::NodeStats>()
    }
    GET "/v1/self/history" Viewer history::list {
        "Lists the parts of this node's history"
        .returns::<api::history::History>()
    }
    GET "/v1/self/history/{part}" Viewer history::part {
        "One part of this node's history"
        .returns::<api::history::HistoryPart>()
    }
    GET "/v1/self/diagnostics" Operator history::diagnostics {
        "Settings and last log lines of this node"
        .returns::<api::history::Diagnostics>()
    }
    GET "/v1/snapshot" Viewer snapshot::snapshot {
        "The whole cluster at one moment, for consoles"
        .query(number("since", VERSION, "returns only changes since this metadata version, if the node still knows it"))
        .returns::<api::snapshot::Snapshot>()
    }
    GET "/v1/events" Viewer events::list {
        "Events, oldest first, in pages"
        .query(number("routine", (0, 1), "0 leaves out rolls and deletions of segments"))
        .query(number("after", VERSION, "only events after this metadata version; by default the newest events"))
        .query(number("limit", (1, 1_000), "events in the page; it is longer if that completes a metadata version"))
        .returns::<api::event::EventList>()
    }
    POST "/v1/journal" Operator events::note {
        "Adds an entry to the journal: a change that the caller has made, and its reason"
        .query(number("after", VERSION, "the caller's changes after this metadata version are one command, which is undone as a whole"))
        .takes::<api::event::JournalNote>()
        .returns::<api::event::Noted>()
    }
    GET "/v1/undo" Viewer events::undo {
        "The edits that take back an entry of the journal; changes nothing"
        .query(number("entry", VERSION, "the `entry` of an event; by default the last change that somebody has made"))
        .returns::<api::edit::Undo>()
    }
    GET "/v1/stream" Viewer stream::stream {
        "Snapshots, events and node stats as server-sent events, as they change"
        .query(text("kinds", "comma-separated messages to send: snapshot, event, vitals, group, client; by default the first three"))
        .query(number("every_ms", (250, 60_000), "milliseconds between two snapshots (up to three may follow each other after a pause) and between two messages with node stats; by default 1000"))
        .query(number("after", VERSION, "continue after this metadata version; the header Last-Event-ID takes precedence"))
        .query(text("topics", "only these topics, comma-separated"))
        .query(text("partitions", "only these partitions, as TOPIC/PARTITION, comma-separated"))
        .query(text("nodes", "only these nodes, comma-separated"))
        .streams::<api::snapshot::Snapshot>("snapshot")
        .streams::<api::event::EventList>("events")
        .streams::<api::snapshot::NodeStatsList>("vitals")
        .streams::<api::group::GroupList>("groups")
        .streams::<api::connection::ClientList>("clients")
    }
    GET "/v1/openapi.json" Viewer openapi::description {
        "This description"
        .returns_itself()
    }
    GET "/v1/cluster" Viewer cluster::status {
        "State of the cluster, from this node's metadata"
        .returns::<api::cluster::ClusterStatus>()
    }
    GET "/v1/cluster/health" Viewer cluster::health {
        "Health of the cluster: verdict, findings, and trouble of clients"
        .returns::<api::health::ClusterHealth>()
    }
    GET "/v1/cluster/features" Viewer cluster::features {
        "Progress of an upgrade: the feature level of the cluster and those that its nodes support"
        .returns::<api::features::ClusterFeatures>()
    }
    POST "/v1/cluster/upgrade/finish" Admin cluster::finish_upgrade {
        "Finishes an upgrade: raises the cluster to the newest feature level that all nodes support"
        .takes::<api::features::FinishRequest>()
        .returns::<api::features::ClusterFeatures>()
    }
    POST "/v1/cluster/bootstrap" Admin cluster::bootstrap {
        "Creates a new cluster with a node that was started with --await-bootstrap"
        .takes::<api::cluster::BootstrapRequest>()
        .returns::<api::cluster::FormAnswer>()
    }
    POST "/v1/cluster/join" Admin cluster::join {
        "Makes a node that was started with --await-bootstrap join a cluster"
        .takes::<api::cluster::JoinRequest>()
        .returns::<api::cluster::FormAnswer>()
    }
    GET "/v1/nodes" Viewer nodes::list {
        "Nodes, with the replicas that each one has"
        .returns::<api::node::NodeList>()
    }
    GET "/v1/why" Viewer cluster::why_any {
        "What is wrong now, or the diagnosis of the named object"
        .query(text("name", "a group, client, topic, partition, node, user or transactional id"))
        .query(number("since_ms", VERSION, "also explains what has happened since this time; by default the last hour"))
        .query(number("at_ms", VERSION, "explains only what happened around this time"))
        .returns::<api::why::Why>()
    }
    GET "/v1/why/{kind}/{name}" Viewer cluster::why {
        "Diagnosis of a group, client, topic, partition or node"
        .query(number("since_ms", VERSION, "also explains what has happened since this time; by default the last hour"))
        .query(number("at_ms", VERSION, "explains only what happened around this time"))
        .returns::<api::why::Why>()
    }
    GET "/v1/timeline" Viewer timeline::lines {
        "The turning points of a group, client, topic or node, or of the cluster, oldest first"
        .query(text("name", "the object; without it, the cluster"))
        .query(text("kind", "group, client, topic or node, if several have this name"))
        .query(number("since_ms", VERSION, "only from this time on"))
        .query(number("until_ms", VERSION, "only up to this time"))
        .query(number("limit", (1, 1_000), "the newest lines, at most"))
        .returns::<api::timeline::Timeline>()
    }
    GET "/v1/instances" Viewer timeline::instances {
        "Client instances with their settings, and where the time of their records goes"
        .query(text("name", "a client id, user, address, instance, member, group or topic; without it, all that are connected"))
        .query(number("since_ms", VERSION, "only those that were connected after this time"))
        .query(number("until_ms", VERSION, "only those that were connected before this time"))
        .returns::<api::instance::InstanceList>()
    }
    // The ACLs of the topic and of each group apply too: see `timeline.rs`.
    POST "/v1/follow" Viewer timeline::follow {
        "Who has written these records, and which groups have got them; changes nothing"
        .takes::<api::follow::FollowRequest>()
        .returns::<api::follow::Followed>()
    }
    // It costs the traced clients time.
    POST "/v1/trace" Operator timeline::trace {
        "Starts or continues a trace of a client on all nodes, and returns its new lines"
        .takes::<api::trace::TraceRequest>()
        .returns::<api::trace::TracePage>()
    }
    GET "/v1/charts" Viewer charts::charts {
        "Rates, lag, latency and disks over time: of the cluster, or of one node, topic or group"
        .query(text("range", "hour, day or week; by default hour"))
        .query(text("node", "a node, like n1"))
        .query(text("topic", "a topic"))
        .query(text("group", "a group"))
        .returns::<walrus_charts::Charts>()
    }
    GET "/v1/topics" Viewer topics::list {
        "Topics with sizes, rates, writers and readers"
        .query(text("after", "the `next` of the previous page"))
        .query(number("limit", (1, 10_000), "topics in the page, at most"))
        .returns::<api::topic::TopicList>()
    }
    GET "/v1/topics/{topic}" Viewer topics::one {
        "One topic, with its partitions"
        .returns::<api::topic::TopicStatus>()
    }
    GET "/v1/partitions" Viewer partitions::list {
        "Partitions, in pages"
        .query(text("topic", "only this topic"))
        .query(text("leader", "only partitions that this node leads"))
        .query(text("pinned", "true: only partitions that are pinned to nodes"))
        .query(text("after", "the `next` of the previous page, as TOPIC/PARTITION"))
        .query(number("limit", (1, 1_000), "partitions in the page"))
        .returns::<api::partition::PartitionList>()
    }
    GET "/v1/topics/{topic}/partitions/{partition}/segments" Viewer partitions::chain {
        "Segments of a partition, newest page first"
        .query(number("before", (0, i32::MAX as u64), "only segments with a lower leader epoch"))
        .query(number("limit", (1, 1_000), "segments in the page"))
        .returns::<api::partition::Chain>()
    }
    GET "/v1/groups" Viewer groups::list {
        "Consumer groups with their lag, in pages"
        .query(text("after", "the `next` of the previous page: the name of a group"))
        .query(number("limit", (1, 1_000), "groups in the page"))
        .returns::<api::group::GroupList>()
    }
    GET "/v1/groups/{group}" Viewer groups::one {
        "A consumer group with its members and its lag in each partition"
        .returns::<api::group::GroupStatus>()
    }
    // Records are processed again, as after a reset.
    POST "/v1/groups/{group}/redeliver" Admin groups::redeliver {
        "Redelivers held, delayed or finished records of a share group"
        .takes::<api::queue::Redelivery>()
        .returns::<api::queue::Redelivery>()
    }
    GET "/v1/transactions" Viewer transactions::list {
        "Open transactions, in pages, and those that hang in a partition"
        .query(number("all", (0, 1), "1: also transactional ids without an open transaction"))
        .query(text("after", "the `next` of the previous page: a transactional id"))
        .query(number("limit", (1, 1_000), "transactional ids in the page"))
        .returns::<api::transaction::TransactionList>()
    }
    GET "/v1/transactions/{id}" Viewer transactions::one {
        "A transactional id with all partitions of its open transaction"
        .returns::<api::transaction::TransactionStatus>()
    }
    POST "/v1/transactions/{id}/abort" Operator transactions::abort {
        "Aborts an open transaction, as its timeout would"
        .takes::<api::transaction::AbortRequest>()
        .returns::<api::transaction::TransactionStatus>()
    }
    POST "/v1/topics/{topic}/partitions/{partition}/abort-hanging" Admin transactions::abort_hanging {
        "Aborts a hanging transaction in this partition"
        .takes::<api::transaction::AbortHangingRequest>()
        .returns::<api::transaction::HangingTransaction>()
    }
    GET "/v1/clients" Viewer clients::list {
        "Client connections of all nodes, oldest first, in pages"
        .query(text("node", "only connections to this node"))
        .query(text("after", "the `next` of the previous page, as NODE/CONNECTION"))
        .query(number("limit", (1, 1_000), "connections in the page"))
        .returns::<api::connection::ClientList>()
    }
    GET "/v1/rejections" Viewer clients::rejections {
        "Errors returned to clients by all nodes, newest first"
        .query(text("name", "only those of this client id, user, address, topic, group or transactional id"))
        .returns::<api::rejection::RejectionList>()
    }
    GET "/v1/disks" Viewer disks::list {
        "The disks of each node"
        .returns::<api::disk::DiskList>()
    }
    POST "/v1/disks" Admin disks::change {
        "Adds, drains or removes a disk of a node"
        .takes::<api::disk::DiskRequest>()
        .returns::<api::disk::DiskChanged>()
    }
    GET "/v1/quarantine" Viewer quarantine::list {
        "The entries in the quarantine of each node, in pages"
        .query(text("node", "only this node"))
        .query(text("after", "the `next` of that node's previous page"))
        .returns::<api::quarantine::QuarantineList>()
    }
    // No ACL protects these records, because their topic may be unknown.
    GET "/v1/quarantine/batches" Admin quarantine::batches {
        "The intact record batches of an entry of the quarantine, in pages"
        .query(text("node", "the node that has the entry; required"))
        .query(text("entry", "the `id` of the entry; required"))
        .query(number("position", VERSION, "from the `next` of the previous page"))
        .query(number("offset", VERSION, "from the `next` of the previous page"))
        .returns::<api::quarantine::QuarantineBatches>()
    }
    POST "/v1/quarantine/discard" Admin quarantine::discard {
        "Deletes entries of a node's quarantine for good"
        .takes::<api::quarantine::DiscardRequest>()
        .returns::<api::quarantine::Discarded>()
    }
    GET "/v1/links" Viewer links::list {
        "Each link with its topics, groups and findings"
        .returns::<api::link::LinkList>()
    }
    // Even a plan connects to the address that it names.
    POST "/v1/links" Admin links::change {
        "Plans or makes a change of a link or its topics"
        .takes::<api::link::LinkRequest>()
        .returns::<api::link::LinkPlan>()
    }
    GET "/v1/schemas" Viewer schemas::read {
        "Reads from the schema registry"
        .query(text("path", "a path of its REST API, with the query; default: /subjects"))
        .returns::<api::schema::RegistryResponse>()
    }
    // Changes need more: see `schemas.rs`.
    POST "/v1/schemas" Viewer schemas::send {
        "Sends any request to the schema registry; changes need the role admin"
        .takes::<api::schema::RegistryRequest>()
        .returns::<api::schema::RegistryResponse>()
    }
    GET "/v1/gc" Viewer gc::status {
        "Segment deletion on every node: done, pending and blocked"
        .returns::<api::gc::GcStatus>()
    }
    // With a wrong clock it deletes records.
    POST "/v1/gc/resume" Admin gc::resume {
        "Resumes retention.ms on this node after its clock jumped ahead: confirms that the clock \
         is correct"
        .takes::<api::gc::ResumeRequest>()
        .returns::<api::gc::Resumed>()
    }
    GET "/v1/bucket" Viewer bucket::status {
        "Backup status: what would be lost with all nodes"
        .returns::<api::bucket::BucketStatus>()
    }
    POST "/v1/bucket/tasks" Admin bucket::start {
        "Starts a task on this node: adds, checks, verifies, replaces or removes a bucket, restores, forks, purges or skips"
        .takes::<api::bucket::TaskRequest>()
        .returns::<api::bucket::BucketTask>()
    }
    GET "/v1/bucket/tasks/{task}" Viewer bucket::task {
        "The progress or the result of a task of this node"
        .returns::<api::bucket::BucketTask>()
    }
    GET "/v1/raft" Viewer raft::status {
        "The metadata quorum as this node sees it"
        .returns::<api::raft::RaftStatus>()
    }
    // Some plans need more: see `Wanted::permission`.
    POST "/v1/plans" Viewer operations::plan {
        "Plans a change: returns its effects and changes nothing"
        .takes::<api::plan::Wanted>()
        .returns::<api::plan::Plan>()
    }
    GET "/v1/plans/{plan}" Viewer operations::planned {
        "A plan that can still be run"
        .returns::<api::plan::Plan>()
    }
    // Some plans need more: see `Wanted::permission`.
    POST "/v1/plans/{plan}/run" Operator operations::run {
        "Runs a plan: starts a long-running operation"
        .takes::<api::plan::RunRequest>()
        .returns::<api::operation::Operation>()
    }
    GET "/v1/definition" Viewer edits::definition {
        "Settings, topics, group configs, users, ACLs and quotas, without secrets"
        .returns::<api::definition::Definition>()
    }
    GET "/v1/settings" Operator edits::settings {
        "The settings of all nodes, with their sources"
        .returns::<api::definition::SettingList>()
    }
    POST "/v1/edits/plan" Viewer edits::plan {
        "Previews how edits would affect records and clients; changes nothing"
        .takes::<api::edit::EditRequest>()
        .returns::<api::edit::EditPlan>()
    }
    POST "/v1/edits" Admin edits::carry_out {
        "Carries out edits of the definition; can be repeated"
        .takes::<api::edit::EditRequest>()
        .returns::<api::edit::Edited>()
    }
    GET "/v1/impact" Viewer edits::impact {
        "What would stop or be at risk if some nodes were gone now"
        .query(text("nodes", "the nodes, comma-separated"))
        .query(number("accept_unreplicated", (0, 1), "1: topics with the replication factor 1 may stop"))
        .returns::<api::impact::NodeImpact>()
    }
    // A release needs more: see `gate.rs`.
    POST "/v1/gate" Operator gate::request {
        "Takes the stop lock for a node, gives it back, or releases a node that waits; can be repeated"
        .takes::<api::gate::GateRequest>()
        .returns::<api::gate::GateAnswer>()
    }
    GET "/v1/operations" Viewer operations::list {
        "Running operations and the last finished ones"
        .returns::<api::operation::OperationList>()
    }
    GET "/v1/operations/{operation}" Viewer operations::one {
        "An operation"
        .returns::<api::operation::Operation>()
    }
    // Some kinds need more: see `operations.rs`.
    POST "/v1/operations/{operation}/cancel" Operator operations::cancel {
        "Cancels an operation; steps that were done are not undone"
        .takes::<api::operation::CancelRequest>()
        .returns::<api::operation::Operation>()
    }
    GET "/v1/playbooks" Viewer playbooks::list {
        "Playbook runs that were reported to this node, newest first"
        .returns::<api::playbook::PlaybookList>()
    }
    PUT "/v1/playbooks/{run}" Operator playbooks::report {
        "Reports the state of a playbook run, once a second; the response says whether to stop"
        .takes::<api::playbook::PlaybookRun>()
        .returns::<api::playbook::PlaybookRun>()
    }
    POST "/v1/playbooks/{run}/stop" Operator playbooks::stop {
        "Stops a playbook run: its runner ends the faults and writes the report"
        .takes::<api::playbook::StopRequest>()
        .returns::<api::playbook::PlaybookRun>()
    }
    GET "/v1/login" Nothing login::offer {
        "The identity provider at which people log in; needs no login"
        .returns::<api::login::LoginOffer>()
    }
    GET "/v1/whoami" Login login::whoami {
        "The caller's user, user groups, role and ACLs, and where each comes from; needs no role"
        .returns::<api::login::Whoami>()
    }
    GET "/v1/users" Viewer users::list {
        "Users with a password or a role"
        .returns::<api::security::UserList>()
    }
    PUT "/v1/users/{user}" Admin users::set {
        "Creates a user, or changes password or role"
        .takes::<api::security::UserRequest>()
        .returns::<api::security::User>()
    }
    POST "/v1/users/{user}/compare" Admin users::compare_password {
        "Says whether a user has this password; changes nothing"
        .takes::<api::security::PasswordQuestion>()
        .returns::<api::security::PasswordComparison>()
    }
    POST "/v1/users/{user}/delete" Admin users::delete {
        "Deletes a user and ends its connections"
        .takes::<api::security::DeleteRequest>()
        .returns::<api::security::User>()
    }
    GET "/v1/rules" Viewer rules::list {
        "Rules (ACLs): who may do what"
        .returns::<api::security::RuleList>()
    }
    POST "/v1/rules" Admin rules::alter {
        "Adds and removes rules"
        .takes::<api::security::RuleRequest>()
        .returns::<api::security::RulesChanged>()
    }
    POST "/v1/rules/test" Viewer rules::test {
        "Tells whether a user may do something, and which rule decides; changes nothing"
        .takes::<api::security::RuleQuestion>()
        .returns::<api::security::RuleDecision>()
    }
    GET "/v1/revocations" Viewer revocations::list {
        "Certificates that the cluster has revoked"
        .returns::<api::security::RevocationList>()
    }
    POST "/v1/revocations" Admin revocations::alter {
        "Revokes a certificate on every port and ends its connections, or takes that back"
        .takes::<api::security::RevocationRequest>()
        .returns::<api::security::RevocationList>()
    }
    GET "/v1/tokens" Viewer users::tokens {
        "Tokens of the admin API, without their secrets"
        .returns::<api::security::TokenList>()
    }
    PUT "/v1/tokens/{token}" Admin users::set_token {
        "Creates a token, or replaces the one with this name; only this response has the secret"
        .takes::<api::security::TokenRequest>()
        .returns::<api::security::Token>()
    }
    POST "/v1/tokens/{token}/delete" Admin users::delete_token {
        "Deletes a token"
        .takes::<api::security::DeleteRequest>()
        .returns::<api::security::Token>()
    }
}
