//! Creates and deletes topics, and waits until they have leaders.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication, TopicResult};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::error::{KafkaResult, RDKafkaErrorCode};
use serde::Serialize;

use crate::client::Cluster;
use crate::retry::retried;

/// Long enough to create thousands of partitions.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(120);
const METADATA_TIMEOUT: Duration = Duration::from_secs(20);

/// The topics of one run: `name`, or `name-0` to `name-(count-1)` when there are several.
#[derive(Debug, Clone, Serialize, clap::Args)]
pub struct Topics {
    /// Name of the topic; with --topics N the names are NAME-0, NAME-1 and so on
    #[arg(long, short = 't', default_value = "load")]
    pub topic: String,
    /// Number of topics
    #[arg(long, default_value_t = 1)]
    pub topics: usize,
    /// Number of partitions of each topic
    #[arg(long, short = 'p', default_value_t = 6)]
    pub partitions: usize,
}

impl Topics {
    pub fn one(topic: impl Into<String>, partitions: usize) -> Self {
        Self { topic: topic.into(), topics: 1, partitions }
    }

    pub fn names(&self) -> Vec<String> {
        match self.topics {
            1 => vec![self.topic.clone()],
            count => (0..count).map(|index| format!("{}-{index}", self.topic)).collect(),
        }
    }
}

/// Creates the topics and waits until every partition has a leader. An existing topic is used if it
/// has the right number of partitions.
pub fn create(
    cluster: &Cluster,
    topics: &Topics,
    replication: i32,
    configs: &[(String, String)],
) -> Result<()> {
    create_within(OPERATION_TIMEOUT, cluster, topics, replication, configs)
}

/// [`create`] with a timeout.
pub(crate) fn create_within(
    time: Duration,
    cluster: &Cluster,
    topics: &Topics,
    replication: i32,
    configs: &[(String, String)],
) -> Result<()> {
    let names = topics.names();
    let partitions = i32::try_from(topics.partitions).context("too many partitions")?;
    let mut wanted = Vec::with_capacity(names.len());
    for name in &names {
        let mut topic = NewTopic::new(name, partitions, TopicReplication::Fixed(replication));
        for (key, value) in configs {
            topic = topic.set(key, value);
        }
        wanted.push(topic);
    }
    let admin: AdminClient<DefaultClientContext> = cluster.admin()?.create()?;
    let results = send(time, |options| admin.create_topics(&wanted, options))?;
    accept(results, RDKafkaErrorCode::TopicAlreadyExists)?;
    wait_until_led(cluster, topics, time)
}

/// Deletes the topics, if they exist.
pub fn delete(cluster: &Cluster, topics: &Topics) -> Result<()> {
    delete_within(OPERATION_TIMEOUT, cluster, topics)
}

/// [`delete`] with a timeout.
pub(crate) fn delete_within(time: Duration, cluster: &Cluster, topics: &Topics) -> Result<()> {
    let names = topics.names();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let admin: AdminClient<DefaultClientContext> = cluster.admin()?.create()?;
    let results = send(time, |options| admin.delete_topics(&names, options))?;
    accept(results, RDKafkaErrorCode::UnknownTopicOrPartition)
}

fn accept(results: Vec<TopicResult>, tolerated: RDKafkaErrorCode) -> Result<()> {
    for result in results {
        match result {
            Ok(_) => {}
            Err((_, code)) if code == tolerated => {}
            Err((name, code)) => bail!("topic {name}: {code}"),
        }
    }
    Ok(())
}

/// Sends a request of the admin client, and again if its connection ends. The first one may have been
/// carried out.
fn send<T, F: Future<Output = KafkaResult<T>>>(
    time: Duration,
    request: impl Fn(&AdminOptions) -> F,
) -> Result<T> {
    // Without an operation timeout Kafka responds before the topic exists.
    let options = AdminOptions::new().operation_timeout(Some(time)).request_timeout(Some(time));
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    Ok(retried(time, |_| runtime.block_on(request(&options)))?)
}

fn wait_until_led(cluster: &Cluster, topics: &Topics, time: Duration) -> Result<()> {
    let client: BaseConsumer = cluster.admin()?.create()?;
    let deadline = Instant::now() + time;
    for name in topics.names() {
        loop {
            let metadata = retried(time.min(METADATA_TIMEOUT), |limit| {
                client.fetch_metadata(Some(&name), limit)
            })?;
            let found =
                metadata.topics().first().context("the metadata does not contain the topic")?;
            let led = found
                .partitions()
                .iter()
                .filter(|partition| partition.leader() >= 0 && partition.error().is_none())
                .count();
            let there = found.partitions().len();
            if there == topics.partitions && led == there {
                break;
            }
            if there > topics.partitions {
                bail!("topic {name} has {there} partitions, not {}", topics.partitions);
            }
            if Instant::now() > deadline {
                bail!("topic {name}: only {led} of {} partitions have a leader", topics.partitions);
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }
    Ok(())
}
