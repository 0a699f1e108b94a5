//! `walrusctl link assess`: shows what a move from a Kafka cluster takes.
//!
//! This file asks the source, as any client may, and `sample.rs` reads some of its records.
//! `advice.rs` judges what they find, and `report.rs` collects the findings and estimates the copy.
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
use walrus_admin_api::{definition::Definition, link::SiteComparison};
use walrus_admin_client::Client;
use walrus_kafka_client::{At, Client as Kafka, Config, Error, GroupOffset, Purpose, Topic};
use walrus_link::settings::{self, Patterns};
use walrus_types::units;

use self::{
    advice::{Advice, Formats},
    report::{Assessment, TopicSize},
    sample::{Offsets, Sample},
};
use super::{
    absolute, compare,
    source::{self, Source},
};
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
/// The committed offsets of each group, by its name.
type GroupOffsets = BTreeMap<String, Vec<GroupOffset>>;
/// The sample of each topic whose offsets the source has shown, by its name.
type Samples<'a> = BTreeMap<&'a str, Sample<'a>>;

/// # Errors
/// [`Exit::Refused`] if something blocks the move, and [`Exit::NotProven`] if not all was seen.
pub(super) async fn run(client: &Client, console: &Console, args: &Assess) -> Result<(), Failure> {
    let usage = |why: String| Failure::new(Exit::Usage, "nothing was assessed", why);
    let patterns = settings::check("topics", &args.topics).map_err(usage)?;
    let patterns = Patterns(patterns.unwrap_or_default());
    let Some(rate) = units::bytes(&args.rate) else {
        return Err(usage("--rate takes bytes per second, like 50MiB".to_owned()));
    };
    let Some(addresses) = &args.source else {
        let failure = usage("no source is named".to_owned());
        return Err(failure.next("name its brokers: walrusctl link assess HOST:PORT"));
    };
    let properties = args.login.source_config.as_deref();
    let Source { client: source, cluster_id, mut topics } =
        source::connect_with_token(addresses, properties, args.token_command.as_deref()).await?;
    topics.retain(|topic| !topic.is_internal && patterns.matches(&topic.name));

    let mut report = Assessment::new(cluster_id, rate);
    for warning in source.warnings() {
        report.add("--source-config", Advice::changes(warning, "see docs/links.md"));
    }
    assess_versions(&source, &mut report).await;
    let sizes = source.sizes().await;
    let (partition_bytes, log_directories) =
        report.seen("the sizes of topics", "Describe on the cluster", sizes).unzip();
    let samples = sample_topics(&source, console, &topics, &mut report).await;
    for topic in &topics {
        let sample = samples.get(topic.name.as_str());
        assess_topic(&source, topic, sample, partition_bytes.as_ref(), &mut report).await;
    }
    let committed = assess_groups(&source, &patterns, &mut report).await;
    assess_committed_offsets(&source, &samples, &committed, &mut report).await;
    for topics in topics_by_producer(&samples).into_values() {
        report.move_together(topics);
    }
    assess_broker_configs(&source, &mut report).await;
    assess_access(&source, &mut report).await;
    report.finish(log_directories.unwrap_or(1));

    if args.compare {
        report.comparison = Some(compare_with(client, addresses, args).await?);
    }

    console.show(&report, Assessment::text)?;
    report.verdict()
}

/// A node compares, so it needs the file with the login too.
async fn compare_with(
    client: &Client,
    source: &str,
    args: &Assess,
) -> Result<SiteComparison, Failure> {
    let mut settings = BTreeMap::from([
        ("source".to_owned(), source.to_owned()),
        ("topics".to_owned(), args.topics.clone()),
    ]);
    if let Some(path) = args.login.source_config.clone() {
        settings.insert("source-config".to_owned(), absolute(path));
    }
    compare::request(client, "LINK".to_owned(), settings).await
}

/// Reports what the source is too old for.
async fn assess_versions(source: &Kafka, report: &mut Assessment) {
    for purpose in [Purpose::Copy, Purpose::WayBack] {
        let too_old = source.too_old_for(purpose).await;
        let Some(too_old) = report.seen("versions", "Describe on the cluster", too_old) else {
            return;
        };
        if let Some(why) = too_old {
            report.add("brokers", advice::on_version(purpose, &why));
        }
    }
}

/// Samples the topics, and reports what their records show.
async fn sample_topics<'a>(
    source: &Kafka,
    console: &Console,
    topics: &'a [Topic],
    report: &mut Assessment,
) -> Samples<'a> {
    let mut progress = Progress::new(console, "topics", topics.len() as u64);
    let mut results = stream::iter(topics)
        .map(async |topic| (topic, sample_topic(source, topic).await))
        .buffered(AT_ONCE_MAX)
        .enumerate();
    let mut samples = Samples::new();
    while let Some((done, (topic, result))) = results.next().await {
        progress.at(done as u64, "");
        let permission = "Read on the topic";
        let Some((sample, read)) = report.seen(&topic.name, permission, result) else { continue };
        report.seen(&topic.name, permission, read);
        for obstacle in &sample.obstacles {
            report.add(&topic.name, obstacle.clone());
        }
        samples.insert(topic.name.as_str(), sample);
    }
    samples
}

/// Returns the sample, and whether all its records could be read.
async fn sample_topic<'a>(
    source: &Kafka,
    topic: &'a Topic,
) -> Result<(Sample<'a>, Result<(), Error>), Error> {
    let mut sample = Sample::take(source, topic).await?;
    let read = sample.read_records(source).await;
    Ok((sample, read))
}

/// Measures how fast a topic has grown since its sample, and reports its size and its configs. A
/// topic without a sample counts too, because a link would copy it.
async fn assess_topic(
    source: &Kafka,
    topic: &Topic,
    sample: Option<&Sample<'_>>,
    partition_bytes: Option<&PartitionBytes>,
    report: &mut Assessment,
) {
    let mut growth = None;
    let mut formats = Formats::default();
    if let Some(sample) = sample {
        sleep_until(sample.taken_at + MEASURE_FOR).await;
        growth = report.seen(&topic.name, "Describe on the topic", sample.growth(source).await);
        formats = sample.formats;
    }
    let mut bytes = partition_bytes.map(|partition_bytes| bytes_of(&topic.name, partition_bytes));
    let configs = source.topic_configs(&topic.name).await;
    let configs = report.seen(&topic.name, "DescribeConfigs on the topic", configs);
    let configs = configs.unwrap_or_default();
    if advice::is_tiered(&configs) {
        // The source shows only what its disks have, which may be a small part.
        let estimate = sample.and_then(Sample::estimated_bytes);
        bytes = estimate.map(|estimate| estimate.max(bytes.unwrap_or(0)));
    }
    for advice in advice::on_topic(topic, &configs, formats) {
        report.add(&topic.name, advice);
    }
    report.add_topic(TopicSize::new(topic, bytes, growth, &configs));
}

fn bytes_of(topic: &str, partition_bytes: &PartitionBytes) -> u64 {
    let partitions = partition_bytes.range((topic.to_owned(), 0)..=(topic.to_owned(), i32::MAX));
    partitions.map(|(_, bytes)| *bytes).fold(0, u64::saturating_add)
}

/// Reports the groups that read a topic of `patterns`, and those whose topics are not known.
/// Returns their offsets.
async fn assess_groups(
    source: &Kafka,
    patterns: &Patterns,
    report: &mut Assessment,
) -> GroupOffsets {
    let mut committed = GroupOffsets::new();
    let permission = "Describe on groups";
    let groups = report.seen("groups", permission, source.groups().await);
    for group in groups.unwrap_or_default() {
        let subject = format!("group {}", group.name);
        let offsets = report.seen(&subject, permission, source.group_offsets(&group.name).await);
        let offsets = offsets.unwrap_or_default();
        let topics: BTreeSet<String> = offsets.iter().map(|offset| offset.topic.clone()).collect();
        if !topics.is_empty() && !topics.iter().any(|topic| patterns.matches(topic)) {
            continue;
        }
        if group.kind == "share" {
            let advice = Advice::changes(
                "only its start offsets are copied; records that were finished after them come \
                 again",
                "let it finish its records before it moves; the link copies its configs",
            );
            report.add(&subject, advice);
        }
        committed.insert(group.name.clone(), offsets);
        report.add_group(group.name);
        report.move_together(topics);
    }
    committed
}

/// Reports the groups that have an offset beyond the end of a log, as a copy by MirrorMaker or a
/// topic that was created again leaves them.
async fn assess_committed_offsets(
    source: &Kafka,
    samples: &Samples<'_>,
    committed: &GroupOffsets,
    report: &mut Assessment,
) {
    // The ends are read after all offsets, so a busy group does not seem to be ahead of its log.
    let read_topics: BTreeSet<&str> =
        committed.values().flatten().map(|offset| offset.topic.as_str()).collect();
    let mut ends = BTreeMap::<&str, Offsets>::new();
    for name in read_topics {
        let Some(sample) = samples.get(name) else { continue };
        let result = sample::offsets(source, sample.topic, At::End).await;
        if let Some(found) = report.seen(name, "Describe on the topic", result) {
            ends.insert(name, found);
        }
    }
    for (group, offsets) in committed {
        let mut beyond = offsets.iter().filter_map(|committed| {
            let end = *ends.get(committed.topic.as_str())?.get(&committed.partition)?;
            (committed.offset > end).then_some((committed, end))
        });
        if let Some((first, end)) = beyond.next() {
            let advice = advice::on_offset_beyond_end(first, end, beyond.count());
            report.add(&format!("group {group}"), advice);
        }
    }
}

/// The topics that each transactional producer writes, by its id.
fn topics_by_producer(samples: &Samples<'_>) -> BTreeMap<i64, BTreeSet<String>> {
    let mut topics = BTreeMap::<i64, BTreeSet<String>>::new();
    for sample in samples.values() {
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
    let mut warnings = Vec::new();
    let result = kafka::add_access(source, &mut access, &mut warnings).await;
    report.seen("ACLs, quotas and users", "Describe and DescribeConfigs on the cluster", result);
    for warning in warnings {
        report.add("wider access", Advice::changes(warning, "see docs/move-from-redpanda.md"));
    }
    report.add_access(&access);
}
