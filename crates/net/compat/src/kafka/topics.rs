//! `kafka-topics` and `kafka-get-offsets`.

use clap::{ArgGroup, Parser};
use walrus_kafka_client::{At, Client, Config, NewTopic, Partition, Topic};

use super::common::{Connection, id_text, topic_pattern};
use crate::{
    arguments::pair,
    cluster::{create_topic, indexes, matching_topics},
    failure::{Failure, Result},
    output::{joined, print},
};

/// List, create, describe, alter and delete topics. It waits up to 60 s for a broker.
#[derive(Debug, Parser)]
#[command(infer_long_args = true, allow_negative_numbers = true)]
#[command(group = ArgGroup::new("action").required(true))]
#[command(group = ArgGroup::new("filter").conflicts_with_all(["list", "create", "alter", "delete"]))]
pub(super) struct Args {
    #[command(flatten)]
    connection: Connection,
    /// List the names of topics
    #[arg(long, group = "action")]
    list: bool,
    /// Create a topic
    #[arg(long, group = "action", requires = "topic")]
    create: bool,
    /// Show partitions, replicas and configs
    #[arg(long, group = "action")]
    describe: bool,
    /// Add partitions
    #[arg(long, group = "action", requires_all = ["topic", "partitions"])]
    alter: bool,
    /// Delete topics
    #[arg(long, group = "action", requires = "topic")]
    delete: bool,
    /// Name of the topic; a regular expression except with --create
    #[arg(long)]
    topic: Option<String>,
    /// Number of partitions; -1 is the broker's default
    #[arg(long, value_name = "N", conflicts_with_all = ["list", "describe", "delete"])]
    partitions: Option<i32>,
    /// Number of replicas; -1 is the broker's default
    #[arg(long, value_name = "N", conflicts_with_all = ["list", "describe", "alter", "delete"])]
    replication_factor: Option<i16>,
    /// Config of the new topic; may be repeated
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    #[arg(conflicts_with_all = ["list", "describe", "alter", "delete"])]
    config: Vec<(String, String)>,
    /// Succeed if the new topic exists
    #[arg(long, conflicts_with_all = ["list", "describe", "alter", "delete"])]
    if_not_exists: bool,
    /// Succeed if no topic matches
    #[arg(long, conflicts_with_all = ["list", "create"])]
    if_exists: bool,
    /// Leave out internal topics
    #[arg(long)]
    exclude_internal: bool,
    /// Describe only partitions with a replica that is not in sync
    #[arg(long, group = "filter")]
    under_replicated_partitions: bool,
    /// Describe only partitions without a leader
    #[arg(long, group = "filter")]
    unavailable_partitions: bool,
    /// Describe only partitions with fewer in-sync replicas than min.insync.replicas
    #[arg(long, group = "filter")]
    under_min_isr_partitions: bool,
}

pub(super) async fn run(args: Args) -> Result<()> {
    let client = args.connection.open().await?;
    if args.create {
        return create(&client, &args).await;
    }
    let mut topics = matching_topics(&client, &topic_pattern(args.topic.as_deref())).await?;
    if args.exclude_internal {
        topics.retain(|topic| !topic.is_internal);
    }
    if args.list {
        return print(joined(topics.iter().map(|topic| format!("{}\n", topic.name)), ""));
    }
    if let Some(name) = &args.topic
        && topics.is_empty()
        && !args.if_exists
    {
        let failure = Failure::new(format!("Topic '{name}' does not exist as expected"));
        return Err(failure.next("list the topics with --list, or add --if-exists"));
    }
    let mut text = String::new();
    for topic in &topics {
        if args.delete {
            client.delete_topic(&topic.name).await?;
        } else if let Some(count) = args.partitions {
            client.add_partitions(&topic.name, count, false).await?;
        } else {
            text += &description(&args, topic, &client.topic_configs(&topic.name).await?);
        }
    }
    print(text)
}

async fn create(client: &Client, args: &Args) -> Result<()> {
    let name = args.topic.clone().unwrap_or_default();
    let new = NewTopic {
        name: name.clone(),
        partitions: args.partitions,
        replication_factor: args.replication_factor,
        configs: args.config.iter().cloned().collect(),
    };
    if create_topic(client, &new).await? {
        print(format!("Created topic {name}.\n"))
    } else if args.if_not_exists {
        Ok(())
    } else {
        let failure = Failure::new(format!("Topic '{name}' already exists."));
        Err(failure.next("add --if-not-exists, or choose another name"))
    }
}

fn description(args: &Args, topic: &Topic, configs: &[Config]) -> String {
    let name = &topic.name;
    let in_sync_min = configs.iter().find(|config| config.name == "min.insync.replicas");
    let in_sync_min = in_sync_min.and_then(|config| config.value.as_ref()?.parse().ok());
    let mut partitions: Vec<&Partition> = topic.partitions.iter().collect();
    let mut text = String::new();
    if args.under_replicated_partitions {
        partitions.retain(|partition| partition.in_sync.len() < partition.replicas.len());
    } else if args.unavailable_partitions {
        partitions.retain(|partition| partition.leader.is_none());
    } else if args.under_min_isr_partitions {
        partitions.retain(|partition| partition.in_sync.len() < in_sync_min.unwrap_or(1));
    } else {
        let own = configs.iter().filter(|config| config.is_set).filter_map(Config::parts);
        text = format!(
            "Topic: {name}\tTopicId: {}\tPartitionCount: {}\tReplicationFactor: {}\tConfigs: {}\n",
            id_text(topic.id),
            topic.partitions.len(),
            topic.replication_factor().unwrap_or(0),
            joined(own.map(|(name, value, _)| format!("{name}={value}")), ","),
        );
    }
    for partition in partitions {
        text += &format!(
            "\tTopic: {name}\tPartition: {}\tLeader: {}\tReplicas: {}\tIsr: {}\n",
            partition.index,
            partition.leader.map_or("none".to_owned(), |leader| leader.to_string()),
            joined(&partition.replicas, ","),
            joined(&partition.in_sync, ","),
        );
    }
    text
}

/// Print an offset of each partition. It waits up to 60 s for a broker.
#[derive(Debug, Parser)]
#[command(infer_long_args = true, allow_negative_numbers = true)]
pub(super) struct OffsetsArgs {
    #[command(flatten)]
    connection: Connection,
    /// Regular expression for the names of topics
    #[arg(long)]
    topic: Option<String>,
    /// Which offset: latest or -1, earliest or -2
    #[arg(long, default_value = "latest", value_parser = end)]
    time: At,
}

fn end(given: &str) -> Result<At, String> {
    match given {
        "latest" | "-1" => Ok(At::End),
        "earliest" | "-2" => Ok(At::Beginning),
        _ => Err("only latest, -1, earliest and -2 are supported".into()),
    }
}

pub(super) async fn offsets(args: OffsetsArgs) -> Result<()> {
    let client = args.connection.open().await?;
    let topics = matching_topics(&client, &topic_pattern(args.topic.as_deref())).await?;
    if topics.is_empty() {
        return Err(Failure::new("no topic matches").next("list them: kafka-topics --list"));
    }
    let mut text = String::new();
    for topic in &topics {
        for (index, offset) in client.offsets(&topic.name, &indexes(topic), args.time).await? {
            text += &format!("{}:{index}:{offset}\n", topic.name);
        }
    }
    print(text)
}
