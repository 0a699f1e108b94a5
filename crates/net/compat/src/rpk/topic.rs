//! `rpk topic`, except for the records.

use clap::Subcommand;
use walrus_kafka_client::{At, Client, ConfigChange, Error, NewTopic, Topic};

use super::{
    records,
    report::{list, sections},
    target::Target,
};
use crate::{
    arguments::pair_or_colon,
    cluster::{create_topic, indexes, is_unknown_topic, matching_topics},
    failure::{Failure, Result},
    output::{Table, print},
};

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Create topics, and fail if one exists
    Create(Create),
    /// List topics
    #[command(visible_alias = "ls")]
    List {
        /// Only these topics
        topics: Vec<String>,
        /// The names are regular expressions
        #[arg(short, long, requires = "topics")]
        regex: bool,
        /// Also list internal topics
        #[arg(short, long)]
        internal: bool,
    },
    /// Describe topics; by default their summary and their configs
    #[command(visible_alias = "info")]
    Describe(Describe),
    /// Delete topics
    Delete {
        #[arg(required = true)]
        topics: Vec<String>,
        /// The names are regular expressions
        #[arg(short, long)]
        regex: bool,
    },
    /// Set and remove configs of topics
    AlterConfig(AlterConfig),
    /// Write a record for each line of standard input
    Produce(records::Produce),
    /// Print records
    Consume(records::Consume),
}

#[derive(Debug, clap::Args)]
#[command(allow_negative_numbers = true, args_override_self = true)]
pub(super) struct Create {
    #[arg(required = true)]
    topics: Vec<String>,
    /// Number of partitions; -1 is the cluster's default
    #[arg(short, long, value_name = "N")]
    partitions: Option<i32>,
    /// Number of replicas; -1 is the cluster's default
    #[arg(short, long, value_name = "N")]
    replicas: Option<i16>,
    /// Config of the topics; may be repeated
    #[arg(short = 'c', long, value_name = "NAME=VALUE", value_parser = pair_or_colon)]
    topic_config: Vec<(String, String)>,
    /// Succeed if a topic exists
    #[arg(long)]
    if_not_exists: bool,
}

#[derive(Debug, clap::Args)]
pub(super) struct Describe {
    #[arg(required = true)]
    topics: Vec<String>,
    /// Print the summary
    #[arg(short = 's', long = "print-summary")]
    summary: bool,
    /// Print the configs
    #[arg(short = 'c', long = "print-configs")]
    configs: bool,
    /// Print the partitions
    #[arg(short = 'p', long = "print-partitions")]
    partitions: bool,
    /// Print all three
    #[arg(short = 'a', long = "print-all")]
    all: bool,
}

#[derive(Debug, clap::Args)]
pub(super) struct AlterConfig {
    #[arg(required = true)]
    topics: Vec<String>,
    /// Config to set; may be repeated
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = pair_or_colon)]
    #[arg(required_unless_present = "delete")]
    set: Vec<(String, String)>,
    /// Config to remove; may be repeated
    #[arg(short, long, value_name = "NAME")]
    delete: Vec<String>,
    /// Accepted: this tool asks no questions
    #[arg(long = "no-confirm")]
    _no_confirm: bool,
}

pub(super) async fn run(command: Command, target: &Target) -> Result<()> {
    let client = target.connect().await?;
    match command {
        Command::Create(args) => create(&client, &args).await,
        Command::List { topics, regex, internal } => {
            let mut found = if regex {
                matching_topics(&client, &topics).await?
            } else {
                client.topics().await?
            };
            if regex || topics.is_empty() {
                found.retain(|topic| internal || !topic.is_internal);
            } else {
                found.retain(|topic| topics.contains(&topic.name));
            }
            print(table(&found))
        }
        Command::Describe(args) => describe(&client, &args).await,
        Command::Delete { topics, regex: false } => delete(&client, &topics).await,
        Command::Delete { topics, regex: true } => {
            let found = matching_topics(&client, &topics).await?;
            let own = found.into_iter().filter(|topic| !topic.is_internal);
            delete(&client, &own.map(|topic| topic.name).collect::<Vec<_>>()).await
        }
        Command::AlterConfig(args) => alter_config(&client, args).await,
        Command::Produce(args) => records::produce(&client, &args).await,
        Command::Consume(args) => records::consume(&client, &args).await,
    }
}

/// The result of a change for each topic.
struct Statuses {
    table: Table,
    failed: Vec<String>,
}

impl Statuses {
    fn new() -> Self {
        Self { table: Table::titled("TOPIC STATUS"), failed: Vec::new() }
    }

    fn pass(&mut self, topic: &str, status: &str) {
        self.table.row(&[&topic, &status]);
    }

    fn fail(&mut self, topic: &str, status: &str) {
        self.table.row(&[&topic, &status]);
        self.failed.push(topic.to_owned());
    }

    fn add(&mut self, topic: &str, result: Result<(), Error>) {
        match result {
            Ok(()) => self.pass(topic, "OK"),
            Err(why) => self.fail(topic, &status(&why)),
        }
    }

    fn finish(self, verb: &str) -> Result<()> {
        print(self.table.text())?;
        if self.failed.is_empty() {
            return Ok(());
        }
        Err(Failure::new(format!("Walrus did not {verb} {}", self.failed.join(", "))))
    }
}

/// Scripts search for the name of the error.
fn status(why: &Error) -> String {
    match (why.name(), why) {
        (Some(name), Error::Refused { message: Some(message), .. }) => format!("{name}: {message}"),
        _ => why.to_string(),
    }
}

async fn create(client: &Client, args: &Create) -> Result<()> {
    let mut statuses = Statuses::new();
    for name in &args.topics {
        let new = NewTopic {
            name: name.clone(),
            partitions: args.partitions,
            replication_factor: args.replicas,
            configs: args.topic_config.iter().cloned().collect(),
        };
        match create_topic(client, &new).await {
            Ok(false) if args.if_not_exists => statuses.pass(name, "OK (topic already exists)"),
            Ok(false) => statuses.fail(name, "TOPIC_ALREADY_EXISTS: the topic already exists"),
            created => statuses.add(name, created.map(drop)),
        }
    }
    statuses.finish("create")
}

async fn delete(client: &Client, topics: &[String]) -> Result<()> {
    let mut statuses = Statuses::new();
    for name in topics {
        match client.delete_topic(name).await {
            // Scripts delete a topic before they create it, also at their first run.
            Err(why) if is_unknown_topic(&why) => statuses.pass(name, &status(&why)),
            deleted => statuses.add(name, deleted),
        }
    }
    statuses.finish("delete")
}

async fn alter_config(client: &Client, args: AlterConfig) -> Result<()> {
    let set = args.set.into_iter().map(|(name, value)| ConfigChange { name, value: Some(value) });
    let deleted = args.delete.into_iter().map(|name| ConfigChange { name, value: None });
    let changes: Vec<ConfigChange> = set.chain(deleted).collect();
    let mut statuses = Statuses::new();
    for name in &args.topics {
        statuses.add(name, client.alter_topic(name, &changes, false).await);
    }
    statuses.finish("alter")
}

pub(super) fn table(topics: &[Topic]) -> String {
    let mut table = Table::titled("NAME PARTITIONS REPLICAS");
    for topic in topics {
        table.row(&[
            &topic.name,
            &topic.partitions.len(),
            &topic.replication_factor().unwrap_or(0),
        ]);
    }
    table.text()
}

async fn describe(client: &Client, args: &Describe) -> Result<()> {
    let is_default = !(args.summary || args.configs || args.partitions);
    for name in &args.topics {
        let topic = client.topic(name).await?;
        let mut parts = Vec::new();
        if args.summary || args.all || is_default {
            let mut table = Table::default();
            table.row(&[&"NAME", name]);
            table.row(&[&"PARTITIONS", &topic.partitions.len()]);
            table.row(&[&"REPLICAS", &topic.replication_factor().unwrap_or(0)]);
            parts.push(("SUMMARY", table.text()));
        }
        if args.configs || args.all || is_default {
            let mut table = Table::titled("KEY VALUE SOURCE");
            for config in client.topic_configs(name).await? {
                let source = if config.is_set { "DYNAMIC_TOPIC_CONFIG" } else { "DEFAULT_CONFIG" };
                table.row(&[&config.name, &config.value.unwrap_or_default(), &source]);
            }
            parts.push(("CONFIGS", table.text()));
        }
        if args.partitions || args.all {
            parts.push(("PARTITIONS", partitions(client, &topic).await?));
        }
        print(sections(&parts))?;
    }
    Ok(())
}

async fn partitions(client: &Client, topic: &Topic) -> Result<String> {
    let starts = client.offsets(&topic.name, &indexes(topic), At::Beginning).await?;
    let ends = client.offsets(&topic.name, &indexes(topic), At::End).await?;
    let mut table =
        Table::titled("PARTITION LEADER EPOCH REPLICAS LOG-START-OFFSET HIGH-WATERMARK");
    for partition in &topic.partitions {
        table.row(&[
            &partition.index,
            &partition.leader.unwrap_or(-1),
            &partition.leader_epoch,
            &list(&partition.replicas),
            starts.get(&partition.index).unwrap_or(&-1),
            ends.get(&partition.index).unwrap_or(&-1),
        ]);
    }
    Ok(table.text())
}
