//! Describes each route of `ROUTES`: parameters, request body and response.

use walrus_admin_api::{
    bucket::{BucketStatus, BucketTask, TaskRequest},
    cluster::{BootstrapRequest, ClusterStatus, FormAnswer, JoinRequest, SelfStatus},
    connection::ClientList,
    definition::{Definition, SettingList},
    disk::{DiskChanged, DiskList, DiskRequest},
    edit::{EditPlan, EditRequest, Edited},
    event::EventList,
    features::{ClusterFeatures, FinishRequest},
    gc::{GcStatus, ResumeRequest, Resumed},
    group::{GroupList, GroupStatus},
    health::ClusterHealth,
    history::{Diagnostics, History, HistoryPart},
    impact::NodeImpact,
    link::{LinkList, LinkPlan, LinkRequest},
    node::NodeList,
    operation::{CancelRequest, Operation, OperationList},
    partition::{Chain, PartitionList},
    plan::{Plan, RunRequest, Wanted},
    playbook::{PlaybookList, PlaybookRun, StopRequest},
    queue::Redelivery,
    raft::RaftStatus,
    schema::{RegistryRequest, RegistryResponse},
    security::{
        DeleteRequest, RevocationList, RevocationRequest, RuleDecision, RuleList, RuleQuestion,
        RuleRequest, RulesChanged, Token, TokenList, TokenRequest, User, UserList, UserRequest,
    },
    snapshot::{NodeStats, NodeStatsList, Snapshot},
    topic::{TopicList, TopicStatus},
    transaction::{
        AbortHangingRequest, AbortRequest, HangingTransaction, TransactionList, TransactionStatus,
    },
    why::Why,
};

use super::describe::{Query, Route};

const VERSION: (u64, u64) = (0, u64::MAX);

const fn number(name: &'static str, bounds: (u64, u64), what: &'static str) -> Query {
    Query { name, bounds: Some(bounds), what }
}

const fn text(name: &'static str, what: &'static str) -> Query {
    Query { name, bounds: None, what }
}

pub(super) fn routes() -> Vec<Route> {
    of_the_cluster()
        .into_iter()
        .chain(of_diagnosis())
        .chain(of_edits())
        .chain(of_disks())
        .chain(of_links())
        .chain(of_schemas())
        .chain(of_the_bucket())
        .chain(of_security())
        .collect()
}

#[rustfmt::skip]
fn of_the_cluster() -> Vec<Route> {
    vec![
        Route::get("/v1/self", "State of this node; available before it joins a cluster").returns::<SelfStatus>(),
        Route::get("/v1/self/vitals", "Stats that only this node has: disk, memory, write-ahead log, leases").returns::<NodeStats>(),
        Route::get("/v1/snapshot", "The whole cluster at one moment, for consoles")
            .query(number("since", VERSION, "returns only changes since this metadata version, if the node still knows it"))
            .returns::<Snapshot>(),
        Route::get("/v1/events", "Events, oldest first, in pages")
            .query(number("routine", (0, 1), "0 leaves out rolls and deletions of segments"))
            .query(number("after", VERSION, "only events after this metadata version; by default the newest events"))
            .query(number("limit", (1, 1_000), "events in the page; it is longer if that completes a metadata version"))
            .returns::<EventList>(),
        Route::get("/v1/stream", "Snapshots, events and node stats as server-sent events, as they change")
            .query(text("kinds", "comma-separated messages to send: snapshot, event, vitals, group, client; by default the first three"))
            .query(number("every_ms", (250, 60_000), "milliseconds between two snapshots (up to three may follow each other after a pause) and between two messages with node stats; by default 1000"))
            .query(number("after", VERSION, "continue after this metadata version; the header Last-Event-ID takes precedence"))
            .query(text("topics", "only these topics, comma-separated"))
            .query(text("partitions", "only these partitions, as TOPIC/PARTITION, comma-separated"))
            .query(text("nodes", "only these nodes, comma-separated"))
            .streams::<Snapshot>("snapshot").streams::<EventList>("events").streams::<NodeStatsList>("vitals")
            .streams::<GroupList>("groups").streams::<ClientList>("clients"),
        Route::get("/v1/openapi.json", "This description").returns_itself(),
        Route::get("/v1/cluster", "State of the cluster, from this node's metadata").returns::<ClusterStatus>(),
        Route::get("/v1/cluster/health", "Health of the cluster: verdict, findings, and trouble of clients").returns::<ClusterHealth>(),
        Route::get("/v1/cluster/features", "Progress of an upgrade: the feature level of the cluster and those that its nodes support").returns::<ClusterFeatures>(),
        Route::post("/v1/cluster/upgrade/finish", "Finishes an upgrade: raises the cluster to the newest feature level that all nodes support").takes::<FinishRequest>().returns::<ClusterFeatures>(),
        Route::post("/v1/cluster/bootstrap", "Creates a new cluster with a node that was started with --await-bootstrap").takes::<BootstrapRequest>().returns::<FormAnswer>(),
        Route::post("/v1/cluster/join", "Makes a node that was started with --await-bootstrap join a cluster").takes::<JoinRequest>().returns::<FormAnswer>(),
        Route::get("/v1/nodes", "Nodes, with the replicas that each one has").returns::<NodeList>(),
        Route::get("/v1/partitions", "Partitions, in pages")
            .query(text("topic", "only this topic"))
            .query(text("leader", "only partitions that this node leads"))
            .query(text("after", "the `next` of the previous page, as TOPIC/PARTITION"))
            .query(number("limit", (1, 1_000), "partitions in the page"))
            .returns::<PartitionList>(),
        Route::get("/v1/topics/{topic}/partitions/{partition}/segments", "Segments of a partition, newest page first")
            .query(number("before", (0, i32::MAX as u64), "only segments with a lower leader epoch"))
            .query(number("limit", (1, 1_000), "segments in the page"))
            .returns::<Chain>(),
        Route::get("/v1/groups", "Consumer groups with their lag, in pages")
            .query(text("after", "the `next` of the previous page: the name of a group"))
            .query(number("limit", (1, 1_000), "groups in the page"))
            .returns::<GroupList>(),
        Route::get("/v1/groups/{group}", "A consumer group with its members and its lag in each partition").returns::<GroupStatus>(),
        Route::post("/v1/groups/{group}/redeliver", "Has a share group deliver records again: held, delayed or finished ones").takes::<Redelivery>().returns::<Redelivery>(),
        Route::get("/v1/transactions", "Open transactions, in pages, and those that hang in a partition")
            .query(number("all", (0, 1), "1: also transactional ids without an open transaction"))
            .query(text("after", "the `next` of the previous page: a transactional id"))
            .query(number("limit", (1, 1_000), "transactional ids in the page"))
            .returns::<TransactionList>(),
        Route::get("/v1/transactions/{id}", "A transactional id with all partitions of its open transaction").returns::<TransactionStatus>(),
        Route::post("/v1/transactions/{id}/abort", "Aborts an open transaction, as its timeout would").takes::<AbortRequest>().returns::<TransactionStatus>(),
        Route::post("/v1/topics/{topic}/partitions/{partition}/abort-hanging", "Aborts a hanging transaction in this partition").takes::<AbortHangingRequest>().returns::<HangingTransaction>(),
        Route::get("/v1/clients", "Client connections of all nodes, oldest first, in pages")
            .query(text("node", "only connections to this node"))
            .query(text("after", "the `next` of the previous page, as NODE/CONNECTION"))
            .query(number("limit", (1, 1_000), "connections in the page"))
            .returns::<ClientList>(),
        Route::get("/v1/gc", "Segment deletion on every node: done, pending and blocked").returns::<GcStatus>(),
        Route::post("/v1/gc/resume", "Resumes retention.ms on this node after its clock jumped ahead: confirms that the clock is right").takes::<ResumeRequest>().returns::<Resumed>(),
        Route::get("/v1/raft", "The metadata quorum as this node sees it").returns::<RaftStatus>(),
        Route::post("/v1/plans", "Plans a change: returns its effects and changes nothing").takes::<Wanted>().returns::<Plan>(),
        Route::get("/v1/plans/{plan}", "A plan that can still be run").returns::<Plan>(),
        Route::post("/v1/plans/{plan}/run", "Runs a plan: starts a long-running operation").takes::<RunRequest>().returns::<Operation>(),
        Route::get("/v1/operations", "Running operations and the last finished ones").returns::<OperationList>(),
        Route::get("/v1/operations/{operation}", "An operation").returns::<Operation>(),
        Route::post("/v1/operations/{operation}/cancel", "Cancels an operation; steps that were done are not undone").takes::<CancelRequest>().returns::<Operation>(),
        Route::get("/v1/playbooks", "Playbook runs that were reported to this node, newest first").returns::<PlaybookList>(),
        Route::put("/v1/playbooks/{run}", "Reports the state of a playbook run, once a second; the response says whether to stop").takes::<PlaybookRun>().returns::<PlaybookRun>(),
        Route::post("/v1/playbooks/{run}/stop", "Stops a playbook run: its runner ends the faults and writes the report").takes::<StopRequest>().returns::<PlaybookRun>(),
    ]
}

#[rustfmt::skip]
fn of_disks() -> Vec<Route> {
    vec![
        Route::get("/v1/disks", "The disks of each node").returns::<DiskList>(),
        Route::post("/v1/disks", "Adds, drains or removes a disk of a node").takes::<DiskRequest>().returns::<DiskChanged>(),
    ]
}

#[rustfmt::skip]
fn of_links() -> Vec<Route> {
    vec![
        Route::get("/v1/links", "Each link with its topics, groups and findings").returns::<LinkList>(),
        Route::post("/v1/links", "Plans or makes a change of a link or its topics").takes::<LinkRequest>().returns::<LinkPlan>(),
    ]
}

#[rustfmt::skip]
fn of_the_bucket() -> Vec<Route> {
    vec![
        Route::get("/v1/bucket", "What the bucket has, and what a loss of all nodes would cost").returns::<BucketStatus>(),
        Route::post("/v1/bucket/tasks", "Starts a task on this node: adds, checks, verifies, replaces or removes a bucket, restores, forks, purges or skips").takes::<TaskRequest>().returns::<BucketTask>(),
        Route::get("/v1/bucket/tasks/{task}", "The progress or the result of a task of this node").returns::<BucketTask>(),
    ]
}

#[rustfmt::skip]
fn of_security() -> Vec<Route> {
    vec![
        Route::get("/v1/users", "Users with a password or a role").returns::<UserList>(),
        Route::put("/v1/users/{user}", "Creates a user, or changes password or role").takes::<UserRequest>().returns::<User>(),
        Route::post("/v1/users/{user}/delete", "Deletes a user and ends its connections").takes::<DeleteRequest>().returns::<User>(),
        Route::get("/v1/rules", "Rules (ACLs): who may do what").returns::<RuleList>(),
        Route::post("/v1/rules", "Adds and removes rules").takes::<RuleRequest>().returns::<RulesChanged>(),
        Route::post("/v1/rules/test", "Tells whether a user may do something, and which rule decides; changes nothing").takes::<RuleQuestion>().returns::<RuleDecision>(),
        Route::get("/v1/revocations", "Certificates that the cluster has revoked").returns::<RevocationList>(),
        Route::post("/v1/revocations", "Revokes a certificate on every port and ends its connections, or takes that back").takes::<RevocationRequest>().returns::<RevocationList>(),
        Route::get("/v1/tokens", "Tokens of the admin API, without their secrets").returns::<TokenList>(),
        Route::put("/v1/tokens/{token}", "Creates a token, or replaces the one with this name; only this response has the secret").takes::<TokenRequest>().returns::<Token>(),
        Route::post("/v1/tokens/{token}/delete", "Deletes a token").takes::<DeleteRequest>().returns::<Token>(),
    ]
}

#[rustfmt::skip]
fn of_diagnosis() -> Vec<Route> {
    vec![
        Route::get("/v1/why/{kind}/{name}", "Why a group, client, topic, partition or node is as it is").returns::<Why>(),
        Route::get("/v1/topics", "Topics with sizes, rates, writers and readers")
            .query(text("after", "the `next` of the previous page"))
            .query(number("limit", (1, 10_000), "topics in the page, at most"))
            .returns::<TopicList>(),
        Route::get("/v1/topics/{topic}", "The same for one topic, with its partitions").returns::<TopicStatus>(),
        Route::get("/v1/self/history", "The parts of the samples that this node has kept, up to this moment").returns::<History>(),
        Route::get("/v1/self/history/{part}", "One part of this node's history").returns::<HistoryPart>(),
        Route::get("/v1/self/diagnostics", "Settings and last log lines of this node").returns::<Diagnostics>(),
    ]
}

#[rustfmt::skip]
fn of_edits() -> Vec<Route> {
    vec![
        Route::get("/v1/definition", "Settings, topics, group configs, users, ACLs and quotas, without secrets").returns::<Definition>(),
        Route::get("/v1/settings", "The settings of all nodes, with their sources").returns::<SettingList>(),
        Route::post("/v1/edits/plan", "Says what edits of the definition would do to records and clients; changes nothing").takes::<EditRequest>().returns::<EditPlan>(),
        Route::post("/v1/edits", "Carries out edits of the definition; can be repeated").takes::<EditRequest>().returns::<Edited>(),
        Route::get("/v1/impact", "What would stop or be at risk if some nodes were gone now")
            .query(text("nodes", "the nodes, comma-separated"))
            .query(number("accept_unreplicated", (0, 1), "1: topics with the replication factor 1 may stop"))
            .returns::<NodeImpact>(),
    ]
}

#[rustfmt::skip]
fn of_schemas() -> Vec<Route> {
    vec![
        Route::get("/v1/schemas", "Reads from the schema registry").query(text("path", "a path of its REST API, with the query; default: /subjects")).returns::<RegistryResponse>(),
        Route::post("/v1/schemas", "Sends any request to the schema registry; changes need the role admin").takes::<RegistryRequest>().returns::<RegistryResponse>(),
    ]
}
