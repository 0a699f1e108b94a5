//! The command line. Values are text here: `load.rs` parses them like those of the file and the
//! environment, so that error messages are the same for all three.

use std::path::PathBuf;

use clap::{Parser, Subcommand};

use super::{
    DevSurroundings, DevTopic, Output,
    node::{JOIN, PEERS},
    recover_command::RecoverCommand,
    storage_commands::{self, StorageCommand, StorageOutput},
};

const EXAMPLES: &str = "\
Examples:
  walrusd
      Run a broker on 127.0.0.1:9091 with its data in ./walrus-data
  walrusd --dev --topic orders:3
      Run a broker for tests on 127.0.0.1:9092; its data is removed when it stops
  walrusd --data-dir /var/lib/walrus --client-host 0.0.0.0 --client-advertise kafka.example.org:9091
      Accept clients from other machines, which connect to kafka.example.org
  walrusd --client-host 0.0.0.0 --listener inside=0.0.0.0:19091,advertise=node1:19091
      Add a second port for clients that reach the nodes by other addresses
  walrusd --config /etc/walrus.yaml --log-format json
      Read settings from a file; flags and environment variables override it
  walrusd --port 9191 --raft-port 6101 --admin-port 7171 --data-dir /tmp/second
      Run a second broker on the same machine
  walrusd --node-id 2 --join node1:6001 --raft-host 0.0.0.0 --raft-advertise-host node2
      Join the cluster of node1 as node 2
  walrusd --node-id 2 --raft-host 10.0.0.2 --peers 10.0.0.1:6001,10.0.0.2:6001,10.0.0.3:6001
      Form a cluster of three nodes; start each of them with the same list
  walrusctl tls init certs && walrusd --tls-dir certs --login scram
      Encrypt every port, and ask clients for user and password
  walrusd config print --config /etc/walrus.yaml
      Show the value of every setting and where it comes from
  walrusd config keys
      Describe every setting: range, default, flag, variable, when to change it
  walrusd config import server.properties > walrus.yaml
      Translate the settings of a Kafka broker
  walrusd storage selftest --data-dir /var/lib/walrus
      Measure what this disk gives a node
  echo hello | kcat -P -b 127.0.0.1:9091 -t greetings
      Write the first record of a new topic

Environment:
  RUST_LOG, WALRUS_CLIENT_HOST, WALRUS_CLUSTER_NAME, WALRUS_CLUSTER_REPLACE_LOST_DISK,
  WALRUS_DATA_DIR, WALRUS_DISABLE_IO_URING, WALRUS_JOIN, WALRUS_LISTENERS, WALRUS_LOGIN,
  WALRUS_MAX_SEGMENT_BYTES, WALRUS_MAX_SEGMENT_ENTRIES, WALRUS_MONITOR_CHECK_MS,
  WALRUS_NODE_GATE_ADDRESS, WALRUS_NODE_RACK_REQUIRED, WALRUS_PEERS, WALRUS_PRUNED_KEEP_MS,
  WALRUS_RETENTION_BYTES, WALRUS_RETENTION_GENERATIONS, WALRUS_TLS_DIR; an empty variable counts
  as unset.
  Precedence, highest first: flag, environment variable, file, default.

Exit status:
  0    clean shutdown after SIGTERM or SIGINT
  1    the node could not start, or stopped after a failure, for example of its disk
  2    invalid flags or configuration; no file was changed
  130  killed by a second SIGTERM or SIGINT, without a clean shutdown";

const CHECK_EXAMPLES: &str = "\
Example:
  walrusd config check --config /etc/walrus.yaml --tls-dir /etc/walrus/tls
      Run this with the node's flags and variables before you restart the node

Exit status:
  0    a node would accept these settings
  2    it would not; standard error says why";

const IMPORT_EXAMPLES: &str = "\
Examples:
  walrusd config import /etc/kafka/server.properties > walrus.yaml
      Write a file for --config; standard error lists what is left out, and why
  KAFKA_NUM_PARTITIONS=4 walrusd config import --variables
      Translate the variables of a container
  walrusd config import --redpanda -- --mode dev-container --kafka-addr 0.0.0.0:19092
      Translate the command line of a Redpanda container, with its variables and files

Exit status:
  0    the settings were printed
  2    nothing was printed: Kafka's settings are invalid, or a node would not keep their promises";

/// A Kafka-compatible broker on an io_uring write-ahead log
///
/// Without flags it runs a cluster of one node that stores its data in ./walrus-data and accepts
/// clients on 127.0.0.1:9091.
#[derive(Debug, Parser)]
#[command(name = "walrusd", version, after_help = EXAMPLES, max_term_width = 100)]
#[command(args_conflicts_with_subcommands = false, subcommand_negates_reqs = true)]
pub struct Args {
    /// Flags that set a value of the configuration.
    #[command(flatten)]
    pub flags: Flags,
    /// `None` runs the broker.
    #[command(subcommand)]
    pub command: Option<Command>,
}

/// Commands other than running the broker.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Show or check the settings, or translate those of Kafka
    Config {
        /// What to do.
        #[command(subcommand)]
        command: ConfigCommand,
    },
    /// Measure the disk, read and check the data of a stopped node, or copy a segment
    #[command(after_help = storage_commands::EXAMPLES)]
    Storage {
        /// What to do.
        #[command(subcommand)]
        command: StorageCommand,
        /// Output format
        #[arg(
            short,
            long,
            global = true,
            value_name = "FORM",
            default_value = "text",
            ignore_case = true
        )]
        output: StorageOutput,
    },
    /// Recover the cluster from this stopped node after most voters are permanently lost (may lose
    /// records)
    Recover(RecoverCommand),
    /// Write the man page to standard output
    Man,
}

/// The subcommands of `walrusd config`.
#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Print the value of every setting, with these flags, environment variables and file
    Print {
        /// Output format; yaml can be used with --config
        #[arg(short, long, value_name = "FORM", default_value = "table", ignore_case = true)]
        output: Output,
    },
    /// Check that a node would accept these flags, environment variables and file
    ///
    /// The check also reads the certificates and keys that the settings name. It uses no data
    /// directory and no port, so you can run it while the node runs.
    #[command(after_help = CHECK_EXAMPLES)]
    Check,
    /// Describe every setting: range, default, flag, variable, when to change it
    Keys,
    /// Translate the settings of a Kafka broker into a file for --config
    #[command(after_help = IMPORT_EXAMPLES)]
    Import {
        /// The broker's server.properties
        #[arg(required_unless_present_any = ["variables", "redpanda"])]
        file: Option<PathBuf>,
        /// Read the KAFKA_* variables and CLUSTER_ID as Kafka's images do; they override FILE
        #[arg(long)]
        variables: bool,
        /// Directory to create for the keys and passwords of TLS and SASL; the settings name it
        #[arg(long, value_name = "DIR", requires = "variables")]
        secrets_dir: Option<PathBuf>,
        /// Translate Redpanda's settings instead: ARGUMENTS, the REDPANDA_* variables, and
        /// redpanda.yaml and .bootstrap.yaml in /etc/redpanda
        #[arg(long, conflicts_with_all = ["file", "variables"])]
        redpanda: bool,
        /// The arguments of `redpanda start`
        #[arg(last = true, requires = "redpanda")]
        arguments: Vec<String>,
    },
}

/// The settings that have a flag.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Flags {
    /// Number of this node in its cluster: Kafka's broker id [default: 1]
    #[arg(long, global = true, value_name = "ID", help_heading = "Node")]
    pub node_id: Option<String>,
    /// Directory for the data, in a subdirectory node_<id> [default: ./walrus-data]
    #[arg(long, global = true, value_name = "DIR", help_heading = "Node")]
    pub data_dir: Option<String>,
    /// YAML file with settings
    #[arg(long, global = true, value_name = "FILE", help_heading = "Node")]
    pub config: Option<PathBuf>,
    /// Check all sealed segments after the start, and repair damaged ones from other nodes
    #[arg(long, global = true, help_heading = "Node")]
    pub scrub: bool,
    /// Rack or availability zone of this node; replicas are placed in different ones
    #[arg(long, global = true, value_name = "NAME", help_heading = "Node")]
    pub rack: Option<String>,
    /// Address for Kafka clients and the text protocol [default: 127.0.0.1]
    #[arg(long, global = true, value_name = "HOST", help_heading = "Clients")]
    pub client_host: Option<String>,
    /// Port for Kafka clients and the text protocol; 0: any free [default: 9091]
    #[arg(
        long,
        global = true,
        visible_alias = "port",
        value_name = "PORT",
        help_heading = "Clients"
    )]
    pub client_port: Option<String>,
    /// Address that clients are given to connect to [default: --client-host; if that is a wildcard,
    /// the address they connected to]
    #[arg(long, global = true, value_name = "HOST:PORT", help_heading = "Clients")]
    pub client_advertise: Option<String>,
    /// Additional port for clients, with the address that they are given to connect to; repeatable.
    /// Clients of this port get each node's address for the same NAME. Append ,tls= and ,login= to
    /// give the port its own security: tls=off,login=scram+plain
    #[arg(
        long,
        global = true,
        value_name = "NAME=HOST:PORT[,advertise=HOST:PORT]",
        help_heading = "Clients"
    )]
    pub listener: Vec<String>,
    /// Directory with the certificates of this node, made by `walrusctl tls init`: every port uses
    /// TLS
    #[arg(long, global = true, value_name = "DIR", help_heading = "Security")]
    pub tls_dir: Option<String>,
    /// Whether connections must be encrypted: off, optional or required [default: required with
    /// --tls-dir]
    #[arg(long, global = true, value_name = "WHETHER", help_heading = "Security")]
    pub tls: Option<String>,
    /// How clients log in: a list of scram, plain and oauthbearer; add none to make the login
    /// optional
    #[arg(long, global = true, value_name = "WAY,…", help_heading = "Security")]
    pub login: Option<String>,
    /// Do not warn when other machines can reach this node without TLS and login
    #[arg(long, global = true, help_heading = "Security")]
    pub insecure: bool,
    /// Address for operators, Prometheus and health checks [default: 127.0.0.1]
    #[arg(long, global = true, value_name = "HOST", help_heading = "Operators")]
    pub admin_host: Option<String>,
    /// Port for operators, Prometheus and health checks; 0: any free port [default: 7071]
    #[arg(long, global = true, value_name = "PORT", help_heading = "Operators")]
    pub admin_port: Option<String>,
    /// Address on which to accept clients of the schema registry [default: --client-host]
    #[arg(long, global = true, value_name = "HOST", help_heading = "Clients")]
    pub registry_host: Option<String>,
    /// Port for the schema registry, usually 8081 [default: none]
    #[arg(long, global = true, value_name = "PORT", help_heading = "Clients")]
    pub registry_port: Option<String>,
    /// File to append log lines to [default: standard error]
    #[arg(long, global = true, value_name = "FILE", help_heading = "Operators")]
    pub log_file: Option<String>,
    /// Format of log lines: text or json [default: text]
    #[arg(long, global = true, value_name = "FORM", help_heading = "Operators")]
    pub log_format: Option<String>,
    /// Address for other nodes: Raft and replication [default: 127.0.0.1]
    #[arg(long, global = true, value_name = "HOST", help_heading = "Cluster")]
    pub raft_host: Option<String>,
    /// Port for other nodes; 0: any free port [default: 6001]
    #[arg(long, global = true, value_name = "PORT", help_heading = "Cluster")]
    pub raft_port: Option<String>,
    /// Host name or address by which other nodes connect to this one [default: --raft-host]
    #[arg(long, global = true, value_name = "HOST", help_heading = "Cluster")]
    pub raft_advertise_host: Option<String>,
    /// See [`JOIN`].
    #[arg(
        long,
        global = true,
        help = JOIN,
        alias = "initial-peer",
        value_name = "HOST:PORT",
        help_heading = "Cluster"
    )]
    pub join: Option<String>,
    /// See [`PEERS`].
    #[arg(long, global = true, help = PEERS, value_name = "HOST:PORT,…", help_heading = "Cluster")]
    pub peers: Option<String>,
    /// If the node has no data, wait for `walrusctl cluster bootstrap` or `walrusctl cluster join`
    #[arg(long, global = true, help_heading = "Cluster")]
    pub await_bootstrap: bool,
    /// If the cluster has no topics, serve no clients until `walrusctl cluster restore`
    #[arg(long, global = true, help_heading = "Cluster")]
    pub await_restore: bool,
    /// Create a new cluster even if --data-dir has the data of another node that is not running
    #[arg(long, global = true, help_heading = "Cluster")]
    pub new_cluster: bool,
    /// Enable the fault-injection routes of the admin port, for tests; never use it in production
    #[arg(long, global = true, hide_short_help = true, help_heading = "Operators")]
    pub enable_test_hooks: bool,
    /// Run a node for tests, not for production: port 9092, the schema registry, no delay for new
    /// groups, and a temporary data directory that is removed at the end. When it is ready, it
    /// prints one line with its addresses. With --port 0 all its ports are free ones
    #[arg(long, global = true, help_heading = "Tests")]
    pub dev: bool,
    /// With --dev: a topic that exists when the node is ready; repeatable
    #[arg(
        long,
        global = true,
        requires = "dev",
        alias = "topics",
        value_delimiter = ',',
        value_name = "NAME[:PARTITIONS]",
        help_heading = "Tests"
    )]
    pub topic: Vec<DevTopic>,
    /// It is kept with the flags, so that a reload gives the same settings.
    #[arg(skip)]
    pub dev_surroundings: DevSurroundings,
}

impl Flags {
    /// The flags that are set, with their values. `--config` and those of `--dev` are not
    /// settings and not included.
    pub(super) fn given(&self) -> Vec<(&'static str, String)> {
        let Self {
            node_id,
            data_dir,
            config: _,
            scrub,
            rack,
            client_host,
            client_port,
            client_advertise,
            listener,
            tls_dir,
            tls,
            login,
            insecure,
            admin_host,
            admin_port,
            registry_host,
            registry_port,
            log_file,
            log_format,
            raft_host,
            raft_port,
            raft_advertise_host,
            join,
            peers,
            await_bootstrap,
            await_restore,
            new_cluster,
            enable_test_hooks,
            dev: _,
            topic: _,
            dev_surroundings: _,
        } = self.clone();
        let listeners = (!listener.is_empty()).then(|| listener.join(","));
        let set = |given: bool| given.then(|| "true".into());
        let all = [
            ("--node-id", node_id),
            ("--data-dir", data_dir),
            ("--scrub", set(scrub)),
            ("--rack", rack),
            ("--client-host", client_host),
            ("--client-port", client_port),
            ("--client-advertise", client_advertise),
            ("--listener", listeners),
            ("--tls-dir", tls_dir),
            ("--tls", tls),
            ("--login", login),
            ("--insecure", set(insecure)),
            ("--admin-host", admin_host),
            ("--admin-port", admin_port),
            ("--registry-host", registry_host),
            ("--registry-port", registry_port),
            ("--log-file", log_file),
            ("--log-format", log_format),
            ("--raft-host", raft_host),
            ("--raft-port", raft_port),
            ("--raft-advertise-host", raft_advertise_host),
            ("--join", join),
            ("--peers", peers),
            ("--await-bootstrap", set(await_bootstrap)),
            ("--await-restore", set(await_restore)),
            ("--new-cluster", set(new_cluster)),
            ("--enable-test-hooks", set(enable_test_hooks)),
        ];
        all.into_iter().filter_map(|(flag, given)| Some((flag, given?))).collect()
    }
}
