//! A parsed and checked playbook, with all defaults.

use std::{collections::BTreeMap, time::Duration};

use serde::{Deserialize, Serialize};
use walrus_types::NodeId;

use crate::{ms, rounds::Rounds, witnessed::Witnessed};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Playbook {
    /// Name in reports and in the console.
    pub name: String,
    /// Its purpose in a sentence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about: Option<String>,
    /// Seed of all random choices. Without it each run uses a random seed and reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// Where it runs, unless `--against` is given.
    pub cluster: Target,
    /// Topics that are created before the load begins.
    pub topics: Vec<Topic>,
    pub workloads: Vec<Workload>,
    /// One after the other.
    pub phases: Vec<Phase>,
    /// The budgets, in addition to the invariants.
    pub expect: Expect,
    /// In place of phases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rounds: Option<Box<Rounds>>,
}

/// Where a playbook runs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// Nodes on this machine, only for this run.
    Local(Local),
    /// A running Walrus cluster.
    Existing(Existing),
    /// A running Kafka cluster. It has no faults that need the admin API or local nodes.
    Kafka(Kafka),
}

/// A local cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Local {
    /// Number of nodes; their IDs begin at 1.
    pub nodes: u32,
    /// Racks, assigned to the nodes in turn. Empty: no racks.
    pub racks: Vec<String>,
    /// Settings of `walrusd` by their dotted names.
    pub settings: BTreeMap<String, serde_json::Value>,
    /// Path of `walrusd`. Default: the one beside `walrusctl`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub walrusd: Option<String>,
    /// The URL of the cluster's bucket, or [`BUCKET_FOLDER`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bucket: Option<String>,
    /// Whether all ports have TLS, and clients log in.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub secured: bool,
    /// Whether schemas are registered and read during the run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub schemas: bool,
    /// A topic that is a mirror of one more node, with forwarded writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mirror: Option<String>,
    /// Quotas by client id, each with Kafka's name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub quotas: BTreeMap<String, BTreeMap<String, f64>>,
}

/// In place of a URL: a bucket in the folder of the run.
pub const BUCKET_FOLDER: &str = "folder";

impl Local {
    /// So many nodes with the default settings.
    #[must_use]
    pub const fn new(nodes: u32) -> Self {
        Self {
            nodes,
            racks: Vec::new(),
            settings: BTreeMap::new(),
            walrusd: None,
            bucket: None,
            secured: false,
            schemas: false,
            mirror: None,
            quotas: BTreeMap::new(),
        }
    }
}

/// A running Walrus cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Existing {
    /// A context of `walrusctl`. Default: the cluster of the command line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub context: Option<String>,
    /// Shell commands for process faults, by node. Without them only faults by the admin API are
    /// possible.
    pub commands: BTreeMap<NodeId, Commands>,
}

/// A running Kafka cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kafka {
    /// As in `bootstrap.servers`.
    pub bootstrap: Vec<String>,
    /// Shell commands for process faults, by node.
    pub commands: BTreeMap<NodeId, Commands>,
}

/// Shell commands for one node, like `ssh n2 systemctl kill -s KILL walrusd`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commands {
    /// Ends the process by SIGKILL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kill: Option<String>,
    /// Ends the process by SIGTERM.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop: Option<String>,
    /// Starts the process after `kill` or `stop`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
    /// Suspends the process by SIGSTOP.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pause: Option<String>,
    /// Resumes the process after `pause`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resume: Option<String>,
}

/// A topic that the run creates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Topic {
    pub name: String,
    pub partitions: u32,
    /// Replicas of each partition. Default: the cluster's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication_factor: Option<u16>,
    pub config: BTreeMap<String, String>,
}

/// Clients with the same task.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Workload {
    pub name: String,
    /// The phases in which it runs. Empty: all.
    pub phases: Vec<String>,
    pub does: Does,
}

impl Workload {
    #[must_use]
    pub fn runs_in(&self, phase: &str) -> bool {
        self.phases.is_empty() || self.phases.iter().any(|name| name == phase)
    }
}

/// The task of clients.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Does {
    /// Write records.
    Produce(Produce),
    /// Read records.
    Consume(Consume),
    /// Write and read by the text protocol.
    Text(Text),
    /// Create topics, write and read a few records, and delete the topics.
    Churn(Churn),
}

/// Producers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Produce {
    /// The topic, one of [`Playbook::topics`].
    pub topic: String,
    /// Producers, which share the rate. There are at least as many as codecs.
    pub clients: u32,
    /// Records per second of all producers together, even if the brokers do not keep up. 0:
    /// unlimited.
    pub rate: u64,
    /// Bytes of a value. At least 32, which identify the record.
    pub value_bytes: Sizes,
    /// Zipf exponent of the keys. Without it all partitions receive the same load.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skew: Option<f64>,
    /// Compression codecs, assigned to the producers in turn. Empty: no compression.
    pub compression: Vec<Codec>,
    pub acks: Acks,
    /// Additional settings of librdkafka.
    pub client_config: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<Keys>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<Transactions>,
    /// Default: librdkafka.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub library: Option<Library>,
    /// How often a new version of the topic's subject is registered. Values have the newest id.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "ms::optional")]
    pub new_schema: Option<Duration>,
}

/// A client library beside librdkafka.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Library {
    Java,
    FranzGo,
}

impl Library {
    /// The program that runs its clients.
    #[must_use]
    pub const fn program(self) -> &'static str {
        match self {
            Self::Java => "walrus-load-java",
            Self::FranzGo => "walrus-load-franz-go",
        }
    }
}

/// The keys of records, which the history has too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keys {
    /// All workloads of a topic draw from the same keys.
    pub count: u32,
    /// Records without a value.
    pub tombstones_per_million: u64,
}

/// The transactions of a producer. Those that it does not abort or leave open are committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transactions {
    #[serde(with = "ms")]
    pub lasts: Duration,
    pub aborts_per_million: u64,
    /// Transactions in which the producer ends, so that a new one takes its place.
    pub deaths_per_million: u64,
}

/// A range of sizes, uniformly distributed, both ends included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sizes {
    pub least: u32,
    pub most: u32,
}

/// Kafka's compression codecs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Codec {
    None,
    Gzip,
    Snappy,
    /// LZ4.
    Lz4,
    /// Zstandard.
    Zstd,
}

/// What a producer waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Acks {
    /// `acks=all` with idempotence.
    Idempotent,
    /// `acks=all`.
    All,
    /// `acks=1`.
    One,
    /// `acks=0`.
    Zero,
}

/// Consumers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Consume {
    /// The topic, one of [`Playbook::topics`].
    pub topic: String,
    pub clients: u32,
    /// The consumer group. Without it each consumer reads its own partitions and does not commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The share group. Then `client_config` has its group configs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub queue: Option<String>,
    /// How often a member of the group is replaced.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "ms::optional")]
    pub churn: Option<Duration>,
    /// Additional settings of librdkafka.
    pub client_config: BTreeMap<String, String>,
    /// A consumer without a group takes a record only when it has this age.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "ms::optional")]
    pub lag: Option<Duration>,
    /// How often a consumer without a group starts again at the log start offset.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "ms::optional")]
    pub reread: Option<Duration>,
    /// Consume-transform-produce.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<CopyTo>,
    /// Default: librdkafka.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub library: Option<Library>,
    /// Whether the schema ids of the records are looked up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub resolve_schemas: bool,
}

/// Members of a group write a record for each that they receive, and commit in that transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyTo {
    /// The topic, one of [`Playbook::topics`].
    pub topic: String,
    pub transactions: Transactions,
}

/// Clients of the text protocol.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Text {
    /// The topic, which the text protocol creates.
    pub topic: String,
    /// Number of clients that PUT, and of clients that GET. Each waits for a reply before the next
    /// command.
    pub clients: u32,
    /// PUTs per second of all clients together.
    pub rate: u64,
}

/// Short-lived topics.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Churn {
    /// Topics are named `<prefix>-<number>`.
    pub prefix: String,
    /// Topics at a time.
    pub topics: u32,
    pub partitions: u32,
    /// Lifetime of a topic.
    #[serde(with = "ms")]
    pub lifetime: Duration,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Phase {
    pub name: String,
    /// Its length. All of its actions end with it.
    #[serde(with = "ms")]
    pub lasts: Duration,
    /// Actions at known times.
    pub steps: Vec<Step>,
    /// Random faults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub random: Option<Random>,
    /// Whether `produce` sends nothing in it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub quiet: bool,
    /// What it waits for after its time. All later phases begin later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Until>,
}

/// What a phase waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Until {
    /// All actions are over, and the cluster has recovered.
    Healthy,
    /// After that, every client has handled a new record in each of its partitions.
    Progress,
}

/// An action at a known time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// Time since the phase began.
    #[serde(with = "ms")]
    pub at: Duration,
    pub action: Action,
}

/// Random faults, one after the other.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Random {
    /// Shortest and longest time without a fault before each of them.
    #[serde(with = "ms::range")]
    pub quiet: (Duration, Duration),
    /// The possible faults, each with the same probability.
    pub any_of: Vec<Action>,
}

/// A fault with its target and duration.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Action {
    pub fault: Fault,
    /// The target nodes, which are chosen when the action begins. Faults of the whole cluster have
    /// none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on: Option<Who>,
    /// It is undone after this time. Actions without it end by themselves.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "ms::optional")]
    pub lasts: Option<Duration>,
}

/// The target nodes of an action.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Who {
    /// The leader of a partition.
    Leader(String, i32),
    /// A follower of a partition.
    Follower(String, i32),
    /// The leader of the metadata quorum.
    Controller,
    /// The coordinator of a group.
    Coordinator(String),
    /// A number of random nodes.
    Random(u32),
    Nodes(Vec<NodeId>),
    /// All nodes of a rack.
    Rack(String),
    /// All nodes.
    All,
}

/// The faults. `docs/playbooks.md` describes them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum Fault {
    /// SIGKILL, then a new start at the end.
    Kill,
    /// SIGTERM, then a new start.
    Restart,
    /// Restarts node after node, each once the cluster is healthy.
    RollingRestart,
    /// A rolling restart with another `walrusd`.
    Upgrade {
        /// Path of the program.
        walrusd: String,
    },
    /// Raises the feature level of the cluster.
    FinishUpgrade,
    /// SIGSTOP; SIGCONT at the end.
    Pause,
    /// No connection between these nodes and the others.
    Isolate { direction: Direction },
    /// No connection between these nodes and one other node.
    Cut,
    /// No new connection of other nodes reaches these nodes. Open ones continue.
    Unreachable,
    /// Delays the traffic between these nodes and the others, by one to two times this.
    Delay {
        /// By so much, and up to as much again.
        #[serde(with = "ms")]
        by: Duration,
    },
    /// Resets the connections between these nodes and the others repeatedly.
    Reset {
        /// Average lifetime of a connection.
        #[serde(with = "ms")]
        every: Duration,
    },
    /// Loses packets between these nodes and the others; [`crate::loss`] says what that does.
    Loss {
        /// Lost packets per million.
        per_million: u64,
    },
    /// Limits the bandwidth between these nodes and the others.
    Throttle {
        /// Bytes per second in each direction.
        bytes_per_second: u64,
    },
    /// Delays every flush.
    SlowDisk {
        #[serde(with = "ms")]
        by: Duration,
    },
    /// The disk is full.
    FullDisk,
    /// The next flush fails, which ends the node. It is started again at the end.
    FailingDisk,
    /// The node gets a further disk.
    AddDisk,
    /// A further disk is added, fills, fails and is replaced.
    ReplaceDisk,
    /// Shifts the wall clock.
    Clock {
        /// Negative: into the past.
        seconds: i64,
    },
    /// Suspends the processes whenever they have used their share of one core.
    LimitCpu { per_million: u64 },
    /// Restarts the nodes with a memory limit, which they must keep.
    LimitMemory { bytes: u64 },
    /// Further clients that misbehave.
    CarelessClients { habit: Habit },
    /// A new node joins.
    Join,
    /// Drains the nodes, and activates them at the end.
    Drain,
    /// Drains and removes the nodes, and deletes their data.
    Remove,
    /// Adds a new node for each, then removes them.
    Replace,
    /// Rolls the segments of all partitions.
    Rollover {
        /// Partitions per second.
        per_second: u32,
    },
    /// Makes another voter the controller.
    TransferController,
    /// Moves the leaders of a topic's partitions to other replicas.
    MoveLeaders { topic: String },
    /// Lowers `retention.bytes` of a topic until the end.
    Retention { topic: String, bytes: u64 },
    /// Sets a setting of the cluster, and removes it at the end.
    Configure { key: String, value: String },
    /// Kills all nodes, recovers the cluster from one, and starts the others empty.
    Recover,
    /// Kills all nodes, and restores the cluster from its bucket on empty ones.
    Restore { case: RestoreCase },
    /// A fault of a topic of its own.
    #[serde(untagged)]
    Witnessed(Witnessed),
}

/// What happens beside a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RestoreCase {
    /// Nothing: it takes all that the bucket has.
    Latest,
    /// The cluster runs on for the time of the fault, and is restored to the start of that time.
    EarlierTime,
    /// An object in the bucket is damaged.
    DamagedSegment,
    /// The old nodes start again for the time of the fault, where no client finds them.
    OldCluster,
}

/// What careless clients do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Habit {
    /// They ask for the metadata of all topics.
    Flood,
    /// They open a connection for each request.
    Reconnect,
    /// They commit an offset for a new group each time.
    InventGroups,
    /// They ask for records, and never read the response.
    Freeze,
}

/// The blocked directions of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Direction {
    Both,
    /// The nodes can send, but receive nothing.
    In,
    /// The nodes receive, but can send nothing.
    Out,
}

/// Budgets. Without a budget a value is only measured.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Expect {
    /// The longest time without an acknowledgement in a partition with producers.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "ms::optional")]
    pub longest_pause: Option<Duration>,
    /// 99th percentile of the time until a record is acknowledged, faults included.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "ms::optional")]
    pub p99: Option<Duration>,
    /// Sends per million that failed or have an unknown outcome.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub errors_per_million: Option<u64>,
    /// Time from the end of a fault until the cluster is healthy.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "ms::optional")]
    pub recovery: Option<Duration>,
    /// Bytes that nodes copy to restore missing replicas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes_moved: Option<u64>,
    /// Minimum number of acknowledged records. With fewer the run proves nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub records: Option<u64>,
    /// How long a phase waits for [`Until::Progress`]. Default: [`PROGRESS_MAX`].
    #[serde(default, skip_serializing_if = "Option::is_none", with = "ms::optional")]
    pub progress: Option<Duration>,
}

/// The default of [`Expect::progress`].
pub const PROGRESS_MAX: Duration = Duration::from_secs(60);
