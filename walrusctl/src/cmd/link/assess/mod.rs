//! `walrusctl link assess`: shows what a move from a Kafka cluster takes.
//!
//! This file asks the source, as any client may, and `sample.rs` reads some of its records.
//! `advice.rs` judges configs, and `report.rs` collects the findings and estimates the copy.
//!
//! A request that the source refuses becomes a finding, so that a user with few permissions still
//! gets the rest of the report.

mod advice;
mod report;
mod sample;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::{StreamExt as _, stream};
use tokio::time::sleep_until;
use walrus_admin_api::definition::Definition;
use walrus_kafka_client::{Client as Kafka, Config, Error, Topic};
use walrus_link::settings::{self, Patterns};
use walrus_types::units;

use self::{
    advice::Advice,
    report::{Assessment, TopicSize},
    sample::Sample,
};
use super::source::{self, Source};
use crate::{
    cli::Assess,
    definition::kafka,
    failure::{Exit, Failure},
    out::Console,
    progress::Progress,
};

/// The shortest time over which the growth of a topic is measured.
const MEASURE_FOR: Duration = Duration::from_secs(2);
/// The topics that are sampled at the same time.
const AT_ONCE_MAX: usize = 16;

/// The bytes of each partition, by topic and index.
type PartitionBytes = BTreeMap<(String, i32), u64>;

/// # Errors
/// [`Exit::Refused`] if something blocks the move, and [`Exit::NotProven`] if not all was seen.
pub(super) async fn run(console: &Console, args: &Assess) -> Result<(), Failure> {
    let usage = |why: String| Failure::new(Exit::Usage, "nothing was assessed", why);
    let patterns = settings::check("topics", &args.topics).map_err(usage)?;
    let patterns = Patterns(patterns.unwrap_or_default());
    let Some(rate) = units::bytes(&args.rate) else {
        return Err(usage("--rate takes bytes per second, like 50MiB".to_owned()));
    };
    let Source { client: source, cluster_id, mut topics } =
        source::connect(&args.source, args.login.source_config.as_deref()).await?;
    topics.retain(|topic| !topic.is_internal && patterns.matches(&topic.name));

    let mut report = Assessment::new(cluster_id, rate);
    let sizes = source.sizes().await;
    let (partition_bytes, log_directories) =
        report.seen("the sizes of topics", "Describe on the cluster", sizes).unzip();
    let samples = sample_topics(&source, console, &topics, &mut report).await;
    for sample in &samples {
        assess_topic(&source, sample, partition_bytes.as_ref(), &mut report).await?;
    }
    assess_groups(&source, &patterns, &mut report).await;
    for topics in topics_by_producer(&samples).into_values() {
        report.move_together(topics);
    }
    assess_broker_configs(&source, &mut report).await;
    assess_access(&source, &mut report).await;
    report.finish(log_directories.unwrap_or(1));

    console.show(&report, Assessment::text)?;
    report.verdict()
}

/// Returns a sample of each topic that the user may read, and reports what they show.
async fn sample_topics<'a>(
    source: &Kafka,
    console: &Console,
    topics: &'a [Topic],
    report: &mut Assessment,
) -> Vec<Sample<'a>> {
    let mut progress = Progress::new(console, "topics", topics.len() as u64);
    let mut results = stream::iter(topics)
        .map(async |topic| (topic, Sample::take(source, topic).await))
        .buffered(AT_ONCE_MAX)
        .enumerate();
    let mut samples = Vec::new();
    while let Some((done, (topic, result))) = results.next().await {
        progress.at(done as u64, "");
        let Some(sample) = report.seen(&topic.name, "Read on the topic", result) else { continue };
        for obstacle in &sample.obstacles {
            report.add(&topic.name, obstacle.clone());
        }
        samples.push(sample);
    }
    samples
}

/// Measures how fast a topic has grown since its sample, and reports its size and its configs.
async fn assess_topic(
    source: &Kafka,
    sample: &Sample<'_>,
    partition_bytes: Option<&PartitionBytes>,
    report: &mut Assessment,
) -> Result<(), Error> {
    let topic = sample.topic;
    sleep_until(sample.taken_at + MEASURE_FOR).await;
    let growth = sample.growth(source).await?;
    let bytes = partition_bytes.map(|partition_bytes| bytes_of(&topic.name, partition_bytes));
    let configs = source.topic_configs(&topic.name).await;
    let configs = report.seen(&topic.name, "DescribeConfigs on the topic", configs);
    let configs = configs.unwrap_or_default();
    for advice in advice::on_topic(topic, &configs) {
        report.add(&topic.name, advice);
    }
    report.add_topic(TopicSize::new(topic, bytes, growth, &configs));
    Ok(())
}

fn bytes_of(topic: &str, partition_bytes: &PartitionBytes) -> u64 {
    let partitions = partition_bytes.range((topic.to_owned(), 0)..=(topic.to_owned(), i32::MAX));
    partitions.map(|(_, bytes)| *bytes).fold(0, u64::saturating_add)
}

/// Reports the groups that read a topic of `patterns`, and those whose topics are not known.
async fn assess_groups(source: &Kafka, patterns: &Patterns, report: &mut Assessment) {
    let permission = "Describe on groups";
    let groups = report.seen("groups", permission, source.groups().await);
    for group in groups.unwrap_or_default() {
        let subject = format!("group {}", group.name);
        let offsets = report.seen(&subject, permission, source.group_offsets(&group.name).await);
        let topics: BTreeSet<String> =
            offsets.unwrap_or_default().into_iter().map(|offset| offset.topic).collect();
        if !topics.is_empty() && !topics.iter().any(|topic| patterns.matches(topic)) {
            continue;
        }
        if group.kind == "share" {
            let advice = Advice::changes(
                "only its start offsets are copied; records that were finished after them come \
                 again",
                "let it finish its records, and repeat its configs with walrusctl config set \
                 --group",
            );
            report.add(&subject, advice);
        }
        report.add_group(group.name);
        report.move_together(topics);
    }
}

/// The topics that each transactional producer writes, by its id.
fn topics_by_producer(samples: &[Sample<'_>]) -> BTreeMap<i64, BTreeSet<String>> {
    let mut topics = BTreeMap::<i64, BTreeSet<String>>::new();
    for sample in samples {
        for producer in &sample.transactional_producers {
            topics.entry(*producer).or_default().insert(sample.topic.name.clone());
        }
    }
    topics
}

async fn assess_broker_configs(source: &Kafka, report: &mut Assessment) {
    let configs = configs_of_first_broker(source).await;
    let configs = report.seen("broker configs", "DescribeConfigs on the cluster", configs);
    for config in configs.unwrap_or_default() {
        if let Some(advice) = advice::on_broker_config(&config) {
            report.add(&config.name, advice);
        }
    }
}

/// One broker stands for all, because the configs that matter here are usually the same on each.
async fn configs_of_first_broker(source: &Kafka) -> Result<Vec<Config>, Error> {
    let first = source.nodes().await?.into_keys().next().unwrap_or(0);
    source.changed_broker_configs(first).await
}

/// Reports ACLs, quotas and users. After an error, it still reports those that were read before.
async fn assess_access(source: &Kafka, report: &mut Assessment) {
    let mut access = Definition::default();
    let result = kafka::add_access(source, &mut access).await;
    report.seen("ACLs, quotas and users", "Describe and DescribeConfigs on the cluster", result);
    report.add_access(&access);
}
