//! `rpk cluster`.

use std::{collections::BTreeSet, time::Duration};

use clap::Subcommand;
use tokio::time::sleep;
use walrus_config::import::redpanda::cluster_property;
use walrus_kafka_client::{Client, ConfigChange, Configured, Limits, Overview};

use super::{
    report::{list, section, sections},
    target::{Found, Target},
    topic,
};
use crate::{
    arguments::pair,
    cluster::{POLL, await_brokers},
    failure::{Failure, Result},
    output::{Table, note, print},
};

/// A check asks once, because its caller repeats it.
const CHECK: Limits = Limits {
    connect: Duration::from_secs(2),
    answer: Duration::from_secs(4),
    retry: Duration::ZERO,
};
/// The pause between two checks of a cluster that is watched while it is healthy.
const WATCH_PAUSE: Duration = Duration::from_secs(2);
/// The most partitions that a line of the report names.
const PARTITIONS_SHOWN_MAX: usize = 128;

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Say whether the cluster is healthy, and fail if it is not
    Health {
        /// Continue, and print each change
        #[arg(short, long)]
        watch: bool,
        /// Continue until the cluster is healthy
        #[arg(short, long)]
        exit_when_healthy: bool,
    },
    /// Show the brokers and topics, and fail if the cluster cannot be used yet
    #[command(visible_aliases = ["metadata", "status"])]
    Info(Sections),
    /// Change properties of the cluster
    #[command(subcommand)]
    Config(Config),
}

/// Without any of these, all sections are printed.
#[derive(Debug, clap::Args)]
pub(super) struct Sections {
    /// Print the id of the cluster
    #[arg(short = 'c', long = "print-cluster")]
    cluster: bool,
    /// Print the brokers
    #[arg(short = 'b', long = "print-brokers", id = "print_brokers")]
    brokers: bool,
    /// Print the topics
    #[arg(short = 't', long = "print-topics")]
    topics: bool,
}

#[derive(Debug, Subcommand)]
pub(super) enum Config {
    /// Set properties: NAME VALUE, or several NAME=VALUE
    Set {
        #[arg(required = true, allow_negative_numbers = true, value_name = "NAME VALUE")]
        words: Vec<String>,
        /// Accepted: this tool asks no questions
        #[arg(long = "no-confirm")]
        _no_confirm: bool,
    },
}

pub(super) async fn run(command: Command, target: &Target) -> Result<()> {
    match command {
        Command::Health { watch: false, exit_when_healthy: false } => {
            let health = Health::check(target).await?;
            print(health.report())?;
            health.causes.first().map_or(Ok(()), |cause| Err(not_ready(cause)))
        }
        Command::Health { exit_when_healthy, .. } => watch(target, exit_when_healthy).await,
        Command::Info(wanted) => info(&target.find(CHECK).await?, &wanted).await,
        Command::Config(Config::Set { words, .. }) => set(target, &words).await,
    }
}

fn not_ready(cause: &Cause) -> Failure {
    Failure::new(format!("the cluster of Walrus is not ready: {}", cause.detail))
        .next("wait, or run walrusctl cluster health in the broker's container")
}

async fn watch(target: &Target, ends_when_healthy: bool) -> Result<()> {
    let mut shown = String::new();
    loop {
        let health = Health::check(target).await?;
        let report = health.report();
        if report != shown {
            print(&report)?;
            for cause in &health.causes {
                note(format_args!("rpk: {}", cause.detail));
            }
            shown = report;
        }
        match (health.causes.is_empty(), ends_when_healthy) {
            (true, true) => return Ok(()),
            (true, false) => sleep(WATCH_PAUSE).await,
            (false, _) => sleep(POLL).await,
        }
    }
}

/// Why a cluster is not healthy.
#[derive(Debug)]
struct Cause {
    /// The word in the report.
    code: &'static str,
    detail: String,
}

impl Cause {
    fn new(code: &'static str, detail: impl ToString) -> Self {
        Self { code, detail: detail.to_string() }
    }

    fn of_starting_node() -> Self {
        Self::new("not_ready", "the node or its schema registry does not serve yet")
    }
}

#[derive(Debug, Default)]
struct Health {
    /// Empty for a healthy cluster.
    causes: Vec<Cause>,
    controller: Option<i32>,
    nodes: BTreeSet<i32>,
    down: Vec<i32>,
    leaderless: Vec<String>,
    under_replicated: Vec<String>,
}

impl Health {
    /// There is a report even if no broker responds. Some compose files start their further nodes as
    /// soon as the first one prints any, and it cannot become healthy without them.
    async fn check(target: &Target) -> Result<Self> {
        let found = target.find(CHECK).await?;
        let cause = if found.may_be_ready {
            match Self::of(&found).await {
                Ok(health) => return Ok(health),
                Err(failure) => Cause::new("no_broker", failure.message),
            }
        } else {
            // Its Kafka port would not respond either, and the caller's time limit is short.
            Cause::of_starting_node()
        };
        Ok(Self { causes: vec![cause], ..Self::default() })
    }

    async fn of(found: &Found) -> Result<Self> {
        let client = &found.client;
        let overview = await_brokers(client, 1, Duration::ZERO).await?;
        let serving: BTreeSet<i32> = overview.brokers.iter().map(|broker| broker.id).collect();
        let mut health = Self { nodes: serving.clone(), ..Self::default() };
        match client.quorum().await {
            Ok(quorum) => {
                health.controller = Some(quorum.leader);
                let members = quorum.voters.iter().chain(&quorum.observers);
                health.nodes.extend(members.map(|member| member.id));
            }
            Err(why) => health.causes.push(Cause::new("no_elected_controller", why)),
        }
        health.causes.extend(why_unusable(found).await);
        health.down = health.nodes.difference(&serving).copied().collect();
        health.add_partitions(client).await?;
        for (code, what, count) in [
            ("nodes_down", "nodes that are down", health.down.len()),
            ("leaderless_partitions", "partitions without a leader", health.leaderless.len()),
            (
                "under_replicated_partitions",
                "partitions that lack a replica",
                health.under_replicated.len(),
            ),
        ] {
            if count > 0 {
                health.causes.push(Cause::new(code, format_args!("{what}: {count}")));
            }
        }
        Ok(health)
    }

    async fn add_partitions(&mut self, client: &Client) -> Result<()> {
        for topic in client.topics().await? {
            for partition in &topic.partitions {
                let name = || format!("kafka/{}/{}", topic.name, partition.index);
                if partition.leader.is_none() {
                    self.leaderless.push(name());
                } else if partition.in_sync.len() < partition.replicas.len() {
                    self.under_replicated.push(name());
                }
            }
        }
        Ok(())
    }

    fn report(&self) -> String {
        let mut table = Table::default();
        table.row(&[&"Healthy:", &self.causes.is_empty()]);
        table.row(&[&"Unhealthy reasons:", &list(self.causes.iter().map(|cause| cause.code))]);
        table.row(&[&"Controller ID:", &self.controller.unwrap_or(-1)]);
        table.row(&[&"All nodes:", &list(&self.nodes)]);
        table.row(&[&"Nodes down:", &list(&self.down)]);
        for (title, names) in [
            ("Leaderless partitions", &self.leaderless),
            ("Under-replicated partitions", &self.under_replicated),
        ] {
            let shown = list(names.iter().take(PARTITIONS_SHOWN_MAX));
            table.row(&[&format!("{title} ({}):", names.len()), &shown]);
        }
        table.row(&[&"Software:", &"Walrus"]);
        section("CLUSTER HEALTH OVERVIEW", &table.text())
    }
}

/// Services that depend on the broker start after a check, and expect to produce at once.
async fn why_unusable(found: &Found) -> Option<Cause> {
    if !found.may_be_ready {
        return Some(Cause::of_starting_node());
    }
    let checked = found.client.check_producer_ids().await;
    checked.err().map(|why| Cause::new("no_producer_ids", why))
}

async fn info(found: &Found, wanted: &Sections) -> Result<()> {
    let overview = await_brokers(&found.client, 1, Duration::ZERO).await?;
    if let Some(cause) = why_unusable(found).await {
        return Err(not_ready(&cause));
    }
    let all = !(wanted.cluster || wanted.brokers || wanted.topics);
    let mut parts = Vec::new();
    if all || wanted.cluster {
        parts.push(("CLUSTER", format!("{}\n", overview.cluster_id)));
    }
    if all || wanted.brokers {
        parts.push(("BROKERS", brokers(&overview)));
    }
    if all || wanted.topics {
        let mut topics = found.client.topics().await?;
        topics.retain(|topic| !topic.is_internal);
        if wanted.topics || !topics.is_empty() {
            parts.push(("TOPICS", topic::table(&topics)));
        }
    }
    print(sections(&parts))
}

fn brokers(overview: &Overview) -> String {
    let mut table = Table::titled("ID HOST PORT");
    for broker in &overview.brokers {
        let mark = if overview.controller == Some(broker.id) { "*" } else { "" };
        table.row(&[&format!("{}{mark}", broker.id), &broker.host, &broker.port]);
    }
    table.text()
}

async fn set(target: &Target, words: &[String]) -> Result<()> {
    let properties = match words {
        [name, value] if !name.contains('=') => vec![(name.clone(), value.clone())],
        _ => {
            let pairs: Result<Vec<_>, _> = words.iter().map(|word| pair(word)).collect();
            pairs.map_err(|why| Failure::new(format!("a property is not complete: {why}")))?
        }
    };
    let mut changes = Vec::new();
    for (name, value) in &properties {
        match cluster_property(name, value) {
            Ok(Some((config, value))) => {
                changes.push(ConfigChange { name: config.to_owned(), value: Some(value) });
            }
            Ok(None) => note(format_args!("rpk: {name} has no effect in Walrus")),
            Err(why) => return Err(Failure::new(why)),
        }
    }
    let client = target.connect().await?;
    if changes.is_empty() {
        return Ok(());
    }
    client.alter_configs(Configured::Cluster, &changes, false).await?;
    print("Successfully updated configuration.\n")
}
