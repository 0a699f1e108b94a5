//! Redpanda's `rpk`, as far as health checks and init containers use it.

mod cluster;
mod records;
mod report;
mod target;
mod topic;

use clap::{Parser, Subcommand, error::ErrorKind};

use self::target::Target;
use crate::{
    failure::{Failure, Result},
    output::print,
};

const VERSION: &str = concat!("(Walrus ", env!("CARGO_PKG_VERSION"), ")");

/// What does the job of a command that is missing here. The first entry that matches applies.
const INSTEAD: &[(&str, &str)] = &[
    ("acl user", "walrusctl user"),
    ("acl", "walrusctl acl"),
    ("security user", "walrusctl user"),
    ("security", "walrusctl acl"),
    ("group", "walrusctl group"),
    ("registry", "walrusctl schema"),
    ("profile", "walrusctl context"),
    ("debug", "walrusctl bundle"),
    ("topic add-partitions", "walrusctl topic add-partitions"),
    ("topic", "walrusctl topic"),
    ("cluster config", "walrusctl config"),
    ("cluster quotas", "walrusctl quota"),
    ("cluster txn", "walrusctl txn"),
    ("cluster logdirs", "walrusctl disk"),
    ("cluster maintenance", "walrusctl node"),
    ("cluster", "walrusctl cluster"),
    ("redpanda admin", "walrusctl node"),
    ("redpanda", "walrusctl config"),
    ("config", "walrusctl config"),
];

/// A part of Redpanda's rpk, for Walrus.
///
/// It also takes the settings -X brokers=HOST:PORT and -X admin.hosts=HOST:PORT, and the variables
/// RPK_BROKERS and RPK_ADMIN_HOSTS.
#[derive(Debug, Parser)]
#[command(name = "rpk", version = VERSION)]
struct Args {
    #[command(flatten)]
    target: target::Flags,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Check, describe and configure the cluster
    #[command(subcommand)]
    Cluster(cluster::Command),
    /// Manage topics, and write and read their records
    #[command(subcommand)]
    Topic(topic::Command),
    /// Print the version of Walrus
    Version,
}

pub(crate) async fn run(words: &[String]) -> Result<()> {
    let (words, settings) = target::take_settings(words)?;
    let args: Args =
        crate::arguments::parse(&words).map_err(|failure| with_advice(failure, &words))?;
    let target = Target::of(args.target, &settings)?;
    match args.command {
        Command::Cluster(command) => cluster::run(command, &target).await,
        Command::Topic(command) => topic::run(command, &target).await,
        Command::Version => print(format!("rpk {VERSION}\n")),
    }
}

/// Names the command of `walrusctl`, if the command line has one that is missing here.
fn with_advice(failure: Failure, words: &[String]) -> Failure {
    let error = Args::try_parse_from(words).err();
    if error.is_none_or(|error| error.kind() != ErrorKind::InvalidSubcommand) {
        return failure;
    }
    let line = format!(" {} ", words.join(" "));
    let found = INSTEAD
        .iter()
        .filter_map(|(command, instead)| Some((line.find(&format!(" {command} "))?, *instead)));
    // A later word may be a name that only looks like a command.
    let instead = found.min_by_key(|(at, _)| *at).map_or("walrusctl", |(_, name)| name);
    failure.next(format!("in the broker's container, see {instead} --help"))
}
