//! `walrusctl link assess`: looks at a cluster as a client does. `report.rs` judges what it finds.

mod report;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, SystemTime},
};

use futures::{StreamExt as _, stream};
use tokio::time::{Instant, sleep_until};
use walrus_admin_api::definition::Definition;
use walrus_kafka_client::{At, Client, Error, Isolation, Topic};
use walrus_link::{
    settings::{self, Patterns},
    whole_batches,
};
use walrus_types::{Offset, TimestampMs, batch, units};

use self::report::{Assessment, Class, Size};
use super::both;
use crate::{
    cli::Assess,
    definition::kafka,
    failure::{Exit, Failure},
    out::Console,
    progress::Progress,
};

/// Between the two looks at the ends of the partitions.
const RATE_OVER: Duration = Duration::from_secs(2);
const SAMPLE_BYTES: i32 = 256 << 10;
/// The offsets before the end of a partition in which transactional producers are looked for.
const SAMPLED_OFFSETS: i64 = 100;
/// Kafka's `transaction.max.timeout.ms`.
const HANGS_AFTER_MS: i64 = 900_000;
const AT_ONCE_MAX: usize = 16;

pub(super) async fn run(console: &Console, what: &Assess) -> Result<(), Failure> {
    let usage = |why| Failure::new(Exit::Usage, "nothing was assessed", why);
    let wanted =
        Patterns(settings::check("topics", &what.topics).map_err(usage)?.unwrap_or_default());
    let rate = units::bytes(&what.rate)
        .ok_or_else(|| usage("--rate takes bytes per second, like 50MiB".into()))?;
    let (source, cluster, mut topics) =
        both::connect(&what.source, what.login.source_config.as_deref()).await?;
    topics.retain(|it| !it.is_internal && wanted.matches(&it.name));
    let mut report = Assessment { cluster, rate, ..Assessment::default() };
    let sizes = source.sizes().await;
    let (sizes, folders) =
        report.seen("the sizes of topics", "Describe on the cluster", sizes).unzip();
    let mut progress = Progress::new(console, "topics", topics.len() as u64);
    let mut transactional = BTreeMap::<_, BTreeSet<_>>::new();
    let mut looks = stream::iter(&topics)
        .map(async |topic| (topic, look(&source, topic).await))
        .buffered(AT_ONCE_MAX)
        .enumerate();
    let mut first = Vec::new();
    while let Some((done, (topic, looked))) = looks.next().await {
        progress.at(done as u64, "");
        let Some(looked) = report.seen(&topic.name, "Read on the topic", looked) else { continue };
        looked
            .producers
            .iter()
            .for_each(|id| _ = transactional.entry(*id).or_default().insert(topic.name.clone()));
        looked
            .blocks
            .iter()
            .for_each(|(why, remedy)| report.add(Class::Blocks, &topic.name, why, remedy));
        first.push((topic, looked));
    }
    drop(progress);
    for (topic, looked) in first {
        sleep_until(looked.at + RATE_OVER).await;
        let grown = total(&offsets(&source, topic, At::End).await?).saturating_sub(looked.end);
        let of_topic = |all: &BTreeMap<_, u64>| {
            all.range((topic.name.clone(), 0)..=(topic.name.clone(), i32::MAX))
                .fold(0, |sum, (_, it)| it.saturating_add(sum))
        };
        let size = Size::new(
            topic,
            sizes.as_ref().map(of_topic),
            looked.end.saturating_sub(looked.start),
            (grown, looked.at.elapsed()),
        );
        let configs = report.seen(
            &topic.name,
            "DescribeConfigs on the topic",
            source.topic_configs(&topic.name).await,
        );
        report.topic(size, &configs.unwrap_or_default());
    }
    let mut sets = groups(&source, &wanted, &mut report).await;
    sets.extend(transactional.into_values());
    brokers(&source, &mut report).await;
    report.finish(sets, folders.unwrap_or(1));
    console.show(&report, Assessment::text)?;
    report.verdict()
}

/// The first look at a topic.
struct Look {
    at: Instant,
    /// Sums over its partitions.
    start: u64,
    end: u64,
    /// Those with transactions.
    producers: BTreeSet<i64>,
    blocks: Vec<(String, &'static str)>,
}

async fn offsets(source: &Client, topic: &Topic, at: At) -> Result<BTreeMap<i32, i64>, Error> {
    source
        .offsets(&topic.name, &topic.partitions.iter().map(|it| it.index).collect::<Vec<_>>(), at)
        .await
}

fn total(offsets: &BTreeMap<i32, i64>) -> u64 {
    offsets.values().fold(0, |sum, it| sum.saturating_add(it.unsigned_abs()))
}

async fn look(source: &Client, topic: &Topic) -> Result<Look, Error> {
    let starts = offsets(source, topic, At::Beginning).await?;
    let stable = offsets(source, topic, At::Stable).await?;
    let ends = offsets(source, topic, At::End).await?;
    let mut look = Look {
        at: Instant::now(),
        start: total(&starts),
        end: total(&ends),
        producers: BTreeSet::new(),
        blocks: Vec::new(),
    };
    for index in
        topic.partitions.iter().map(|it| it.index).filter(|index| starts[index] < ends[index])
    {
        let start = Offset(starts[&index]);
        let end = Offset(ends[&index]);
        let sample = async |from| {
            Ok::<_, Error>(
                source
                    .fetch((&topic.name, index), from, SAMPLE_BYTES, Isolation::Uncommitted)
                    .await?
                    .batches,
            )
        };
        if let Some(why) = whole_batches(&sample(start).await?, start).find_map(Result::err) {
            look.blocks.push((
                format!("partition {index}: {why}"),
                "begin the mirror after it, with --from",
            ));
        }
        let last = sample(end.plus(-SAMPLED_OFFSETS).max(start)).await?;
        look.producers.extend(
            batch::batches(&last)
                .flatten()
                .filter(|(it, _)| it.is_transactional())
                .map(|(it, _)| it.producer_id.0),
        );
        if let Some(located) = topic.locate(index).filter(|_| stable[&index] < end.0) {
            let old = TimestampMs(TimestampMs::from(SystemTime::now()).0 - HANGS_AFTER_MS);
            let hanging = source
                .producers(&located)
                .await?
                .into_iter()
                .filter(|it| it.last_timestamp < old)
                .filter_map(|it| it.open_since);
            look.blocks.extend(hanging.map(|first| {
                (
                    format!("partition {index}: the transaction at offset {first} hangs"),
                    "end it with kafka-transactions abort",
                )
            }));
        }
    }
    Ok(look)
}

/// Returns the topics of each group that reads one of `wanted`.
async fn groups(
    source: &Client,
    wanted: &Patterns,
    report: &mut Assessment,
) -> Vec<BTreeSet<String>> {
    let mut sets = Vec::new();
    let right = "Describe on groups";
    for group in report.seen("groups", right, source.groups().await).unwrap_or_default() {
        let subject = format!("group {}", group.name);

        let offsets = report.seen(&subject, right, source.group_offsets(&group.name).await);
        let topics: BTreeSet<_> = offsets.into_iter().flatten().map(|it| it.topic).collect();
        if topics.is_empty() || topics.iter().any(|it| wanted.matches(it)) {
            if group.kind == "share" {
                report.add(Class::Changes, &subject, "only its start offsets are copied; records that were finished after them come again", "let it finish its records, and repeat its configs with walrusctl config set --group");
            }
            report.groups.push(group.name);
            sets.push(topics);
        }
    }
    sets
}

async fn brokers(source: &Client, report: &mut Assessment) {
    let configs = async {
        source.changed_broker_configs(source.nodes().await?.into_keys().next().unwrap_or(0)).await
    };
    let configs = report.seen("broker configs", "DescribeConfigs on the cluster", configs.await);
    configs.iter().flatten().for_each(|config| report.broker_config(config));
    let mut access = Definition::default();
    report.seen(
        "ACLs, quotas and users",
        "Describe and DescribeConfigs on the cluster",
        kafka::add_access(source, &mut access).await,
    );
    report.access(&access);
}
