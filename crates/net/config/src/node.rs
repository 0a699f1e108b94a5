//! Sections `node`, `cluster` and `log`: identity, the cluster to join, and log output.

pub(crate) mod zookeeper;

use std::{fmt, path::PathBuf, str::FromStr};

use walrus_types::{ClusterId, NodeId};

use self::zookeeper::ZooKeeper;
use super::{
    HostPort, LogFilter,
    cluster_name::{self, ClusterName},
    kafka_kind::KafkaKind,
    setting::{
        Conflict, MaybePlace, PathSlot, Section, Setting, Slot, Switch, ValueList, maybe, millis,
        parsed,
    },
};

/// Most entries of `cluster.peers`. More nodes can join later.
const PEERS_MAX: usize = 100;

/// The help of `--join`.
pub(super) const JOIN: &str = "Join the cluster of this node, given by its peer port (--raft-port)";
/// The help of `--peers`.
pub(super) const PEERS: &str = "Form a cluster of these nodes, given by their peer ports; the \
                                first one creates it, the others join";

/// `node`: identity and data folder.
#[derive(Debug, Clone)]
pub struct NodeConfig {
    /// Kafka's broker id.
    pub id: NodeId,
    /// Contains `node_<id>/`. Created if it does not exist.
    pub data_dir: PathBuf,
    /// Kafka's `broker.rack`.
    pub rack: Option<Rack>,
    /// Whether the node refuses to start without a rack.
    pub rack_required: bool,
    /// Leads to the peer port of this node as long as the node is meant to run.
    pub gate_address: Option<HostPort>,
    /// How long a shutdown waits in all: for leaders to move, then for requests and tasks.
    pub stop_ms: u64,
    /// Whether the admin port serves fault injection.
    pub test_hooks: bool,
    /// Whether the node only votes on the metadata.
    pub controller_only: bool,
    /// The settings of Kafka that the node does not obey, although they protect something.
    pub unkept_promises: Vec<String>,
}

impl NodeConfig {
    /// A node keeps this file in its directory while `node.unkept-promises` is set.
    pub const UNKEPT_PROMISES_FILE: &str = "unkept_promises";
}

impl Default for NodeConfig {
    fn default() -> Self {
        Self {
            id: NodeId(1),
            data_dir: PathBuf::from("./walrus-data"),
            rack: None,
            rack_required: false,
            gate_address: None,
            // Docker kills a container ten seconds after SIGTERM.
            stop_ms: 7_000,
            test_hooks: false,
            controller_only: false,
            unkept_promises: Vec::new(),
        }
    }
}

/// A rack or zone: up to 255 characters, none of them a control character.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rack(String);

impl Rack {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for Rack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for Rack {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        let fits = given.len() <= 255 && !given.chars().any(char::is_control);
        if fits { Ok(Self(given.into())) } else { Err(()) }
    }
}

/// A node id: parsed as `1` or `n1`, shown as `1`, as Kafka does.
struct Id<'a>(&'a mut NodeId);

impl Slot for Id<'_> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        *self.0 = given.parse().ok().ok_or_else(|| self.allowed())?;
        Ok(())
    }

    fn show(&self) -> serde_json::Value {
        self.0.0.into()
    }

    fn allowed(&self) -> String {
        "a number from 0 to 2147483647, like 1 or n1".into()
    }

    fn holds(&self) -> bool {
        self.0.0 >= 0
    }
}

impl Section for NodeConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self {
            id,
            data_dir,
            rack,
            rack_required,
            gate_address,
            stop_ms,
            test_hooks,
            controller_only,
            unkept_promises,
        } = self;
        let mut settings = vec![
            Setting::new(
                "node.id",
                "Number of this node in its cluster: Kafka's broker id",
                "The default suits a cluster of one. Give every node of a larger cluster its own \
                 number and never change it: the data directory belongs to that number.",
                Id(id),
            )
            .flag("--node-id")
            .kafka("node.id", KafkaKind::Int),
            Setting::new(
                "node.data-dir",
                "Directory for all data of the node, in a subdirectory node_<id>; created if it \
                 does not exist",
                "The default is relative to the working directory, for trying things out. In \
                 production name an absolute path on a local disk of its own.",
                PathSlot(data_dir),
            )
            .flag("--data-dir")
            .env("WALRUS_DATA_DIR")
            .kafka("log.dirs", KafkaKind::String),
            Setting::new(
                "node.rack",
                "Rack or availability zone of the node; replicas of a partition are placed in \
                 different ones",
                "By default, all nodes count as one rack. Set it on every node if the cluster \
                 spans several racks or zones. Clients see it as broker.rack.",
                maybe(rack, "up to 255 characters without control characters"),
            )
            .flag("--rack")
            .kafka("broker.rack", KafkaKind::String),
            Setting::new(
                "node.rack-required",
                "Do not start if node.rack is empty",
                "Off. Enable it if a template or a label supplies the rack, so that a missing \
                 value does not put all replicas of a partition into one zone.",
                Switch(rack_required),
            )
            .env("WALRUS_NODE_RACK_REQUIRED"),
            Setting::new(
                "node.gate-address",
                "An address that leads to this node's peer port, such as its Kubernetes service",
                "When this address no longer leads to the node, the stop gate lets the node stop.",
                maybe(gate_address, "host:peerport, like node1:6001"),
            )
            .env("WALRUS_NODE_GATE_ADDRESS"),
            Setting::new(
                "node.stop-ms",
                "How long a shutdown waits for partition leaders to move and for running requests \
                 to end, in milliseconds; the final flush comes on top",
                "The default fits the 10 seconds after which Docker kills a container. Raise it \
                 together with the grace period of the service manager if partitions have long \
                 queues of requests.",
                millis(stop_ms, 0..=3_600_000),
            ),
        ];
        settings.extend(special_nodes(test_hooks, controller_only, unkept_promises));
        settings
    }
}

/// The settings of section `node` for tests, and for nodes that stand in for Kafka's processes.
fn special_nodes<'a>(
    test_hooks: &'a mut bool,
    controller_only: &'a mut bool,
    unkept_promises: &'a mut Vec<String>,
) -> [Setting<'a>; 3] {
    [
        Setting::new(
            "node.test-hooks",
            "Enable the fault-injection routes of the admin port, for tests",
            "Off, because anyone who reaches the admin port could damage the node with them. \
             Never enable it in production.",
            Switch(test_hooks),
        )
        .flag("--enable-test-hooks"),
        Setting::new(
            "node.controller-only",
            "Only vote on the metadata: store no partitions, and open no client port",
            "Off, because every node can be the controller. Enable it on a new node that \
             replaces one of Kafka's separate controllers.",
            Switch(controller_only),
        ),
        Setting::new(
            "node.unkept-promises",
            "Settings of Kafka that protect something and that this node does not obey; health \
             reports them",
            "walrusd config import sets it for a node with data from 0.4.0 or earlier, which \
             starts where a new node is refused.",
            ValueList { at: unkept_promises, allowed: "a list of names, separated by commas" },
        )
        .env("WALRUS_UNKEPT_PROMISES"),
    ]
}

/// `cluster`: its name, and how a node without data finds it. A node that has data already belongs
/// to a cluster and uses the addresses only to find the other nodes.
#[derive(Debug, Clone, Default)]
pub struct ClusterConfig {
    /// What people call the cluster.
    pub name: Option<ClusterName>,
    /// Any node of the cluster to join.
    pub join: Option<HostPort>,
    /// All nodes of a cluster that is to be formed, including this one.
    pub peers: Vec<HostPort>,
    /// Whether a node without data waits for `walrusctl cluster bootstrap`.
    pub await_bootstrap: bool,
    /// Whether a cluster without topics serves no clients before `walrusctl cluster restore`.
    pub await_restore: bool,
    /// Whether a node without data may create a cluster beside the data of another node.
    pub new: bool,
    /// The id of a cluster that this node creates; `None`: a random one.
    pub id: Option<ClusterId>,
    /// Whether a node without data asks the cluster to remove the node that had its id.
    pub replace_lost_disk: bool,
    /// The ZooKeeper at which nodes without `join` and `peers` find each other.
    pub zookeeper: Option<ZooKeeper>,
    /// Whether a node without data fails if that ZooKeeper does not respond.
    pub zookeeper_required: bool,
}

impl ClusterConfig {
    /// Whether addresses of other nodes are configured. Such a node never creates a cluster of one
    /// because they do not respond.
    pub fn names_others(&self) -> bool {
        self.join.is_some() || !self.peers.is_empty()
    }

    /// Whether other nodes will connect to this one, so that it needs an address that they reach.
    pub fn expects_others(&self) -> bool {
        self.names_others() || self.await_bootstrap
    }

    /// The setting because of which [`Self::expects_others`] is true, for error messages.
    pub(super) fn key(&self) -> &'static str {
        match (&self.join, self.peers.as_slice()) {
            (Some(_), _) => "cluster.join",
            (None, [_, ..]) => "cluster.peers",
            (None, []) => "cluster.await-bootstrap",
        }
    }

    /// Settings that contradict each other, and lists of peers that do not name each node once.
    fn contradictions(&self) -> Vec<Conflict> {
        let Self { join, peers, await_bootstrap, .. } = self;
        let mut found = Vec::new();
        if *await_bootstrap && self.names_others() {
            found.push(Conflict {
                key: "cluster.await-bootstrap",
                why: "contradicts cluster.join and cluster.peers, with which a node does not \
                      wait: remove one of them"
                    .into(),
            });
        }
        let mut reject_peers = |why: String| found.push(Conflict { key: "cluster.peers", why });
        if !peers.is_empty()
            && let Some(join) = join
        {
            reject_peers(format!(
                "and cluster.join ({join}) are both set: keep cluster.peers to form a new cluster, \
                 cluster.join to join one"
            ));
        }
        let repeated = peers.iter().enumerate().find(|(at, peer)| peers[..*at].contains(peer));
        if let Some((_, peer)) = repeated {
            reject_peers(format!(
                "contains {peer} twice: list every node once, in the same order on all"
            ));
        }
        if peers.len() > PEERS_MAX {
            reject_peers(format!(
                "lists {} nodes, and {PEERS_MAX} is the maximum: let the others join later with \
                 cluster.join",
                peers.len()
            ));
        }
        found
    }
}

/// The id for a new cluster; empty text unsets it.
struct NewClusterId<'a>(&'a mut Option<ClusterId>);

impl Slot for NewClusterId<'_> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        *self.0 = match given {
            "" => None,
            id => Some(ClusterId::parse(id).ok_or_else(|| self.allowed())?),
        };
        Ok(())
    }

    fn show(&self) -> serde_json::Value {
        self.0.map(|id| id.to_string()).into()
    }

    fn allowed(&self) -> String {
        "22 characters of URL-safe base64, like 4L6g3nShT-eMCtK--X86sw".into()
    }
}

impl Section for ClusterConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self {
            name,
            join,
            peers,
            await_bootstrap,
            await_restore,
            new,
            id,
            replace_lost_disk,
            zookeeper,
            zookeeper_required,
        } = self;
        let allowed = "host:peerport, like node1:6001";
        let mut settings = vec![
            cluster_name::setting(name),
            Setting::new(
                "cluster.join",
                JOIN,
                "By default, a node without data creates a cluster of its own. Set it to add a \
                 node to a running cluster; any node of it will do.",
                maybe(join, allowed),
            )
            .flag("--join")
            .env("WALRUS_JOIN"),
            Setting::new(
                "cluster.peers",
                PEERS,
                "By default, a node without data creates a cluster of its own. Set the same list \
                 on all nodes that start a cluster together.",
                ValueList { at: peers, allowed: "a list of host:peerport, separated by commas" },
            )
            .flag("--peers")
            .env("WALRUS_PEERS"),
            Setting::new(
                "cluster.await-bootstrap",
                "If the node has no data, wait for walrusctl cluster bootstrap or walrusctl \
                 cluster join",
                "Off, so that a node without other settings is a working cluster of one. Enable \
                 it if an orchestrator starts nodes before it knows their addresses.",
                Switch(await_bootstrap),
            )
            .flag("--await-bootstrap"),
            Setting::new(
                "cluster.await-restore",
                "If the cluster has no topics, serve no clients until walrusctl cluster restore",
                "Off. Enable it on new nodes that replace a lost cluster, so that its clients do \
                 not create its topics again before the restore.",
                Switch(await_restore),
            )
            .flag("--await-restore"),
            Setting::new(
                "cluster.new",
                "Create a new cluster even if node.data-dir has the data of another node that is \
                 not running",
                "Off, because that data usually means a wrong node.id, and clients would write to \
                 an empty cluster. Enable it only if you want a second cluster.",
                Switch(new),
            )
            .flag("--new-cluster"),
            Setting::new(
                "cluster.id",
                "Id of the cluster, if this node creates one; an existing cluster keeps its id",
                "By default, the id is random. Set it only if a test expects a certain id: nodes \
                 tell clusters apart by their ids, so two clusters must not share one.",
                NewClusterId(id),
            ),
            replace_lost_disk_setting(replace_lost_disk),
        ];
        settings.extend(zookeeper::settings(zookeeper, zookeeper_required));
        settings
    }

    fn conflicts(&self) -> Vec<Conflict> {
        self.contradictions()
    }
}

fn replace_lost_disk_setting(replace_lost_disk: &mut bool) -> Setting<'_> {
    Setting::new(
        "cluster.replace-lost-disk",
        "Let a node with an empty disk replace the old node with the same id, if the old node is \
         down and no record depends on it",
        "Off, because an empty directory may be a disk that is not mounted, and the old data \
         cannot return afterwards. Enable it where machines are replaced together with their \
         disks, as on Kubernetes.",
        Switch(replace_lost_disk),
    )
    .env("WALRUS_CLUSTER_REPLACE_LOST_DISK")
}

/// The format of log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LogFormat {
    /// One line of text per event, for people.
    #[default]
    Text,
    /// One JSON object per line, for log collectors.
    Json,
}

impl fmt::Display for LogFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Text => "text",
            Self::Json => "json",
        })
    }
}

impl FromStr for LogFormat {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        match given.to_ascii_lowercase().as_str() {
            "text" => Ok(Self::Text),
            "json" => Ok(Self::Json),
            _ => Err(()),
        }
    }
}

/// `log`: log output. Log lines never contain what clients send.
#[derive(Debug, Clone, Default)]
pub struct LogConfig {
    /// The file that is appended to; `None`: standard error.
    pub file: Option<PathBuf>,
    /// Set with `--log-format`.
    pub format: LogFormat,
    /// Set with `RUST_LOG`; changes with SIGHUP.
    pub filter: LogFilter,
}

impl Section for LogConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self { file, format, filter } = self;
        vec![
            Setting::new(
                "log.file",
                "File to append log lines to; unset: standard error",
                "Standard error suits containers and systemd, which collect it. With a file, \
                 rotate it by renaming it and sending SIGHUP.",
                MaybePlace(file),
            )
            .flag("--log-file"),
            Setting::new(
                "log.format",
                "Format of log lines: text or json",
                "Text is for people. Use json if a log collector reads the lines.",
                parsed(format, "text or json"),
            )
            .flag("--log-format"),
            Setting::new(
                "log.filter",
                "Which log lines are written, by level and module, in the syntax of RUST_LOG",
                "The default shows what operators need and hides openraft's repeated warnings \
                 about nodes that are down. Use debug, or a module such as walrusd::net=trace, \
                 while you look into a problem.",
                parsed(filter, "a filter like info, debug or info,walrusd::net=trace"),
            )
            .env("RUST_LOG"),
        ]
    }
}
