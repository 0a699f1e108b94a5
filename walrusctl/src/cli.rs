//! The command line: nouns, verbs, flags. Doc comments are the help text.

mod action;
mod bucket;
mod client;
mod cluster;
mod completions;
mod config;
mod consume;
mod context;
mod definition;
mod disk;
mod event;
mod gc;
mod group;
mod habits;
mod history;
mod kafka;
mod link;
mod listing;
mod node;
mod op;
mod order;
mod playbook;
mod playbook_run;
mod produce;
mod quarantine;
mod raft;
mod reach;
mod restart;
mod schema;
mod security;
mod segment;
mod shell;
mod timeline;
mod tls;
mod topic;
mod txn;
mod verbs;
mod why;

use std::{path::PathBuf, time::Duration};

use clap::{CommandFactory, Parser, Subcommand, ValueEnum};
use walrus_admin_api::Endpoint;

pub use self::{
    action::{Action, InForm, Permission, WayBack},
    bucket::{Bucket, FromBucket, Restore},
    client::Client,
    cluster::{Cluster, Found, Health, Join, Resize, Upgrade},
    completions::{Complete, Shells},
    config::{Config, Quota, QuotaOf, SettingOf},
    consume::{Consume, Format, Isolation, Start},
    context::{Context, NewContext},
    definition::{Apply, Export, Files},
    disk::{Disk, OneDisk},
    event::{Event, EventFilter, EventWatch, Events},
    gc::Gc,
    group::{DeleteOffsets, Group, Position},
    history::History,
    kafka::{Bootstrap, KafkaFlags},
    link::{Assess, Link, LinkSettings, LinkTopics, SourceLogin},
    listing::{ListFlags, Listing},
    node::{Change, Node, Remove},
    op::Op,
    order::{Consent, Follow, Planned},
    playbook::{Chosen, Playbook},
    playbook_run::PlaybookRun,
    produce::Produce,
    quarantine::{Entries, Quarantine, Recover},
    raft::Raft,
    restart::{Impact, Restart},
    schema::{Schema, SchemaFile, SchemaImport, Versioned},
    security::{Acl, Login, Role, RoleOrNone, Token, User, Who},
    segment::{PartitionSelector, Rollover, Segment},
    shell::Shell,
    timeline::{FollowRecords, Timeline, Trace},
    tls::{Invite, Issue, Tls},
    topic::{ConfigChanges, Topic},
    txn::Txn,
    why::Why,
};
pub(crate) use self::{
    habits::{command_tip, flag_tip},
    reach::{Reach, name_works_on_kafka, noun_works_on_kafka, on_kafka_text},
    verbs::rows as verb_rows,
};
use crate::pace::duration;

/// The heading of the flags that every command has.
const GLOBAL: &str = "Global options";

/// Operate a Walrus cluster
///
/// Results go to standard output, everything else to standard error. Every command that changes the
/// cluster takes --dry-run and --reason. Most of these commands show their plan and ask for
/// confirmation, unless you give --yes.
#[derive(Debug, clap::Args)]
#[command(version, max_term_width = 100)]
pub struct Args {
    /// Admin port of a node, as host:port; may be repeated [default: 127.0.0.1:7071]
    #[arg(long = "endpoint", global = true, value_name = "HOST:ADMINPORT", help_heading = GLOBAL)]
    pub endpoints: Vec<Endpoint>,
    /// Use the cluster of this context; walrusctl context list shows them
    #[arg(
        long,
        global = true,
        value_name = "NAME",
        conflicts_with = "endpoints",
        help_heading = GLOBAL
    )]
    pub context: Option<String>,
    #[command(flatten)]
    pub kafka: KafkaFlags,
    /// File with the contexts [default: walrus/config.toml in $XDG_CONFIG_HOME or ~/.config]
    #[arg(long, global = true, value_name = "FILE", value_parser = context::contexts_file, help_heading = GLOBAL)]
    pub config: Option<PathBuf>,
    /// Connect with TLS as the administrator, using this directory from walrusctl tls init [env:
    /// WALRUS_TLS_DIR]
    #[arg(long, global = true, value_name = "DIR", help_heading = GLOBAL)]
    pub tls_dir: Option<PathBuf>,
    /// Output format; json is the interface for scripts
    #[arg(
        short,
        long,
        global = true,
        value_name = "FORM",
        default_value = "table",
        ignore_case = true,
        help_heading = GLOBAL
    )]
    pub output: Output,
    /// Write only errors and questions to standard error
    #[arg(short, long, global = true, help_heading = GLOBAL)]
    pub quiet: bool,
    /// How long to wait for a response of a node
    #[arg(
        long,
        global = true,
        value_name = "DURATION",
        default_value = "15s",
        value_parser = duration,
        help_heading = GLOBAL
    )]
    pub answer_timeout: Duration,
    // This must come before the command, whose parser takes the matches away.
    #[command(flatten)]
    pub list_flags: ListFlags,
    #[command(subcommand)]
    pub command: Command,
}

impl Parser for Args {}

/// The declared commands, with the flags and the aliases that follow from rules.
impl CommandFactory for Args {
    fn command() -> clap::Command {
        let declared = <Self as clap::Args>::augment_args(clap::Command::new("walrusctl"));
        let complete =
            declared.mut_subcommands(|noun| verbs::add_aliases(listing::add_flags(noun)));
        habits::add_aliases(complete)
    }

    fn command_for_update() -> clap::Command {
        Self::command()
    }
}

/// Format of standard output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// Text for people; on a terminal, lists are fitted to its width
    Table,
    /// The same with all columns
    Wide,
    /// The documents of the admin API
    Json,
    /// The same documents as YAML
    Yaml,
}

/// The commands, most of them nouns with verbs.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// List, show, create, alter and delete topics
    Topic {
        #[command(subcommand)]
        verb: Topic,
    },
    /// Write records to a topic, one for each line
    ///
    /// Lines are written byte for byte, without their line endings (LF or CRLF). Exit status 0
    /// means that every record is committed and on disk. The cluster creates a missing topic if its
    /// settings allow that. With --value or --tombstone, the command instead writes one record to
    /// an existing topic.
    #[command(after_help = "\
Examples:
  echo hello | walrusctl produce greetings
  walrusctl produce orders --key 17 --value '{\"id\": 17}' --header source=manual
  walrusctl produce orders --file orders.csv --compression lz4
  printf 'k1:v1\\nk2:v2\\n' | walrusctl produce orders --key-separator :
  tail -F app.log | walrusctl produce logs --header host=web1")]
    #[command(add = Action::new(
        "write a record",
        Permission::Acls("write to the topic"),
        WayBack::Never,
    ).needs_one_of(&["value", "tombstone"]))]
    Produce(Produce),
    /// Show the records of a topic
    ///
    /// Without --follow, the command stops after the last record that existed when it started.
    #[command(after_help = "\
Examples:
  walrusctl consume greetings
  walrusctl consume orders --from -10 --follow
  walrusctl consume orders --key customer-17
  walrusctl consume orders --grep timeout --where '@.amount > 100' --count 5
  walrusctl consume orders --from 2026-01-31T08:00:00Z --count 100
  walrusctl consume orders --format json | jq -r '[.partition, .offset, .key] | @tsv'
  walrusctl consume jobs --queue workers --follow --exec ./handle-job
  walrusctl consume orders --group import --format json >> orders.json
      What this group has not read yet; the next run continues from there")]
    Consume(Consume),
    /// Explain what is wrong now, or why a group lags, a client fails, or a topic or node is in
    /// trouble
    ///
    /// Prints what happens, why, since which change, the next step, and the evidence. If it finds
    /// no cause, it lists what it has ruled out. The exit status is 0 whatever the cause is.
    #[command(after_help = "\
Examples:
  walrusctl why
  walrusctl why billing
  walrusctl why billing --at 03:12
  walrusctl why client checkout-api
  walrusctl why orders/2
  walrusctl why node 3
  walrusctl --bootstrap kafka1:9092 why billing")]
    Why(Why),
    Timeline(Timeline),
    Follow(FollowRecords),
    Trace(Trace),
    /// Undo a change of a config, a setting, an ACL or a quota
    ///
    /// Shows the plan that restores the old value, and asks for confirmation. Deleted records do
    /// not come back. After an apply, it takes back all changes that it can without deleting
    /// records, and names the others. An undo is itself a change, so a second undo without ENTRY reverts the first.
    #[command(after_help = "\
Examples:
  walrusctl undo --dry-run
  walrusctl undo 17 --yes")]
    #[command(add = Action::new("take back a change", Permission::Admin, WayBack::Undo))]
    Undo {
        /// The number in the column ENTRY of walrusctl event list [default: the last change]
        #[arg(value_name = "ENTRY")]
        entry: Option<u64>,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
    /// Pack history, journal, settings, logs and metrics of all nodes into one file
    ///
    /// The file is a .tar.gz without records and secrets. It has the names of topics, groups, users
    /// and hosts. Its missing.txt lists anything that could not be collected.
    #[command(after_help = "\
Examples:
  walrusctl bundle incident.tar.gz
  walrusctl bundle incident.tar.gz --since 2h
  walrus-tui replay incident.tar.gz")]
    Bundle {
        /// The file to create
        #[arg(value_name = "FILE")]
        file: PathBuf,
        /// Start of the history: 03:12 (UTC), 2026-01-31T08:00:00Z, or 2h for two hours ago
        #[arg(long, value_name = "TIME", default_value = "1d", value_parser = walrus_types::units::past_flag)]
        since: walrus_types::TimestampMs,
    },
    /// Show and change settings of the cluster, of a node or of a group
    Config {
        #[command(subcommand)]
        verb: Config,
    },
    /// Limit the rates of users, client IDs and addresses
    Quota {
        #[command(subcommand)]
        verb: Option<Quota>,
    },
    /// Write settings, topics, group configs, users, ACLs and quotas as YAML, without secrets
    ///
    /// Standard error lists anything that the file cannot express.
    #[command(after_help = "\
Examples:
  walrusctl export > cluster.yaml
  walrusctl export --bootstrap kafka1:9092 > cluster.yaml
  walrusctl export --schema > cluster.schema.json")]
    Export(Export),
    /// Show how the cluster differs from files; the exit status is 10 if it does
    #[command(after_help = "\
Example:
  walrusctl diff -f cluster.yaml")]
    Diff(Files),
    /// Change the cluster to match YAML files
    ///
    /// Shows one plan, with its effects on records and clients. It is safe to repeat.
    #[command(after_help = "\
Examples:
  walrusctl apply -f cluster.yaml --check
  walrusctl apply -f cluster.yaml --dry-run
  walrusctl apply -f clusters/prod --yes
  walrusctl apply -f cluster.yaml --prune --confirm=delete-2")]
    #[command(add = Action::new("apply files from git", Permission::Admin, WayBack::Undo)
        .only_in_a_shell("it reads files of the machine on which it runs"))]
    Apply(Apply),
    /// Show what would stop or be at risk if nodes were gone now
    ///
    /// The exit status is 0 if it is safe to stop them, and 7 if it is not.
    #[command(after_help = "\
Examples:
  walrusctl impact 2 --wait
  walrusctl impact --rack zone-a")]
    Impact(Impact),
    /// Same as cluster health
    #[command(
        hide = true,
        after_help = "\
Example:
  walrusctl health --wait"
    )]
    Health(Health),
    /// Same as cluster status
    #[command(
        hide = true,
        after_help = "\
Example:
  walrusctl status"
    )]
    Status,
    /// Same as cluster bootstrap
    #[command(
        hide = true,
        after_help = "\
Example:
  walrusctl --endpoint node1:7071 bootstrap --yes --wait"
    )]
    #[command(add = Action::new("found a cluster", Permission::Admin, WayBack::Never)
        .only_in_a_shell("a console needs a cluster that is already running"))]
    Bootstrap(Found),
    /// Same as cluster join
    #[command(
        hide = true,
        after_help = "\
Example:
  walrusctl --endpoint node2:7071 join node1:6001 --yes --wait"
    )]
    #[command(add = Action::new(
        "join a cluster",
        Permission::Admin,
        WayBack::Command("node remove"),
    ).only_in_a_shell("a console needs a cluster that is already running"))]
    Join(Join),
    /// Same as node remove
    #[command(
        hide = true,
        after_help = "\
Example:
  walrusctl remove 1 --confirm=1 --wait"
    )]
    #[command(add = Action::new("remove a node permanently", Permission::Admin, WayBack::Never)
        .only_in_a_shell("it is an old spelling of node remove"))]
    Remove(Remove),
    /// Check the health and status of the cluster, upgrade and restore it
    Cluster {
        #[command(subcommand)]
        verb: Cluster,
    },
    /// List, drain and remove nodes
    Node {
        #[command(subcommand)]
        verb: Node,
    },
    /// Seal the open segments of partitions and open new ones
    ///
    /// Producers may pause briefly. Existing records are not moved.
    #[command(after_help = "\
Examples:
  walrusctl rollover orders/3 orders/4 --wait
  walrusctl rollover orders --yes
  walrusctl rollover --node 2 --rate 5/s --yes --wait
  walrusctl rollover --all --rate 20/s --yes --wait")]
    #[command(add = Action::new(
        "seal segments and open new ones",
        Permission::Operator,
        WayBack::NotNeeded,
    ))]
    Rollover(Rollover),
    /// Show the segments and pins of partitions, and recover one that lost its replicas
    Segment {
        #[command(subcommand)]
        verb: Segment,
    },
    /// Show the lag of consumer groups, reset and delete groups
    Group {
        #[command(subcommand)]
        verb: Group,
    },
    /// Keep segments and backups in object storage
    Bucket {
        #[command(subcommand)]
        verb: Bucket,
    },
    /// Show and abort transactions
    Txn {
        #[command(subcommand)]
        verb: Txn,
    },
    /// Check the recordings of test clients for lost, duplicate or reordered records
    ///
    /// For the past of a cluster, use walrusctl timeline or walrusctl event list.
    History {
        #[command(subcommand)]
        verb: History,
    },
    Login(Login),
    /// End the login at the identity provider, and remove its tokens from this machine
    #[command(after_help = "\
Example:
  walrusctl logout")]
    Logout,
    /// Show who you are to the cluster: user, user groups, role and ACLs, and where each comes from
    #[command(after_help = "\
Example:
  walrusctl whoami")]
    Whoami,
    /// Create users, and set what they may do through the admin API
    User {
        #[command(subcommand)]
        verb: User,
    },
    /// Manage ACLs: allow or deny access to topics, groups and the cluster
    Acl {
        #[command(subcommand)]
        verb: Acl,
    },
    /// Create tokens for programs that use the admin API
    Token {
        #[command(subcommand)]
        verb: Token,
    },
    /// Make certificates for nodes, clients and administrators
    Tls {
        #[command(subcommand)]
        verb: Tls,
    },
    /// Show client connections, and the errors that clients get
    Client {
        #[command(subcommand)]
        verb: Client,
    },
    /// Show, check, register, delete and import schemas
    Schema {
        #[command(subcommand)]
        verb: Schema,
    },
    /// Mirror topics with their offsets: migrate from or to Kafka, or keep a second site
    Link {
        #[command(subcommand)]
        verb: Link,
    },
    /// Show, add, drain and remove the disks of nodes
    Disk {
        #[command(subcommand)]
        verb: Disk,
    },
    /// List, inspect, recover and discard records that nodes have set aside instead of deleting them
    Quarantine {
        #[command(subcommand)]
        verb: Quarantine,
    },
    /// Show segment deletion and compaction: done, pending, blocked
    Gc {
        #[command(subcommand)]
        verb: Gc,
    },
    /// Show and follow changes of the cluster
    Event {
        #[command(subcommand)]
        verb: Event,
    },
    /// Show the metadata quorum (Raft), and move its leader
    Raft {
        #[command(subcommand)]
        verb: Raft,
    },
    /// Manage long-running operations
    ///
    /// Drains, removals, rollovers and promotions run in the cluster. They continue when the
    /// controller changes and when the command that started them ends.
    #[command(after_help = "\
Examples:
  walrusctl op list
  walrusctl op list --all -o json | jq -r '.items[] | [.actor, .verb, .subject, .reason] | @tsv'
  walrusctl op wait 4711 --timeout 30m
  walrusctl op cancel 4711 --yes")]
    Op {
        #[command(subcommand)]
        verb: Op,
    },
    /// Test a cluster with load and faults that a file describes, and check that no record is lost
    #[command(after_help = "\
Examples:
  walrusctl playbook new storm.yaml
  walrusctl playbook validate playbooks/*.yaml
  walrusctl playbook explain playbooks/smoke.yaml --seed 7
  walrusctl playbook run playbooks/smoke.yaml")]
    Playbook {
        #[command(subcommand)]
        verb: Playbook,
    },
    /// Choose between named clusters
    Context {
        #[command(subcommand)]
        verb: Context,
    },
    /// Enter commands of the text protocol: REGISTER, PUT, GET, STATE, METRICS
    ///
    /// At a terminal this is a prompt with history and completion. From a pipe each line is a
    /// command with one response: OK, OK and a payload, EMPTY, or ERR and the reason. The payload
    /// of a PUT is the rest of its line, byte for byte. The exit status is 1 if a command failed.
    #[command(after_help = "\
Examples:
  walrusctl shell
  walrusctl shell --addr node2:9092
  echo 'GET jobs' | walrusctl shell
  printf 'REGISTER jobs\\nPUT jobs first\\n' | walrusctl shell
  echo 'STATE jobs' | walrusctl shell -o json | jq .payload")]
    Shell(Shell),
    /// Write a shell completion script for commands, flags and names in the cluster
    ///
    /// The script also completes settings and topic configs. It gets names, such as topics, from
    /// the cluster that the command line selects. Those names are left out if the cluster does not
    /// respond within half a second.
    #[command(after_help = "\
Examples:
  source <(walrusctl completions bash)        # in ~/.bashrc
  source <(walrusctl completions zsh)         # in ~/.zshrc, after compinit
  walrusctl completions fish | source         # in ~/.config/fish/config.fish")]
    Completions {
        /// Which shell
        #[arg(value_name = "SHELL")]
        shell: Shells,
    },
    /// Show the version of walrusctl and of each node
    #[command(after_help = "\
Examples:
  walrusctl version
  walrusctl version --client")]
    Version {
        /// Do not ask the cluster
        #[arg(long)]
        client: bool,
    },
    /// The scripts of `completions` call this at each Tab.
    #[command(name = "__complete", hide = true)]
    Complete(Complete),
    /// Write the man page to standard output, or the pages of all commands to a directory
    #[command(after_help = "\
Examples:
  walrusctl man | man -l -
  walrusctl man --dir /usr/local/share/man/man1")]
    Man {
        /// Directory to write one page per command to
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_sound() {
        Args::command().debug_assert();
    }
}
