//! `walrusctl bucket drill`: restores a read-only cluster of one temporary node, and reads from it.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use serde::Serialize;
use tokio::signal::unix::{SignalKind, signal};
use walrus_admin_api::{
    Kind,
    bucket::{RestorePlan, RestoredPartition, TaskRequest},
    health::count,
};
use walrus_kafka_client::{Client as Kafka, Error, Reader};
use walrus_runner::local::TemporaryNode;
use walrus_types::{TimestampMs, time::Span};

use super::{bucket, kafka::connect_to_look};
use crate::{
    failure::{Exit, Failure},
    out::Console,
    progress::Progress,
};

/// The partitions that are read.
const SAMPLE_MAX: usize = 16;

/// The result of a drill. Its times count from the start of the node.
#[derive(Debug, Serialize)]
struct Drill {
    plan: RestorePlan,
    restored_ms: u64,
    first_read_ms: u64,
    partitions_read: usize,
}

impl Kind for Drill {
    const KIND: &'static str = "Drill";
}

/// SIGTERM, like Ctrl+C, drops the drill and so ends its node.
pub(super) async fn run(
    url: String,
    cluster: Option<String>,
    answer_max: Duration,
    console: &Console,
) -> Result<(), Failure> {
    let mut terminate = signal(SignalKind::terminate())
        .map_err(|why| Failure::new(Exit::Failed, "cannot receive signals", why))?;
    tokio::select! {
        drilled = Box::pin(drill(url, cluster, answer_max, console)) => drilled,
        _ = terminate.recv() => Err(Failure::interrupted(None)),
    }
}

async fn drill(
    url: String,
    cluster: Option<String>,
    answer_max: Duration,
    console: &Console,
) -> Result<(), Failure> {
    let began = Instant::now();
    let ms = || u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
    let node = TemporaryNode::start().await?;
    let admin = node.admin(answer_max);
    let request = TaskRequest::Restore {
        url,
        cluster,
        // All that the bucket has now, and nothing that comes later.
        at_ms: Some(TimestampMs(i64::MAX)),
        verify: false,
        take_over: false,
        hold_ms: 0,
        read_only: true,
        only_plan: false,
    };
    let task = bucket::run_task(&admin, console, &request).await?;
    task.notes.iter().for_each(|note| console.note(walrus_admin_api::printable(note)));
    let plan = task.plan.unwrap_or_default();
    let restored_ms = ms();
    let kafka = connect_to_look(&admin, &Default::default()).await?;
    let sample = sample(&plan);
    let mut progress = Progress::new(console, "reading samples", sample.len() as u64);
    let mut first_read_ms = None;
    for (done, (topic, partition)) in (0..).zip(&sample) {
        progress.at(done, "");
        for offset in [partition.start.0, partition.end.0 - 1] {
            read(&kafka, topic, partition.partition.0, offset).await.map_err(|why| {
                let what =
                    format!("cannot read offset {offset} of {topic}/{}", partition.partition);
                Failure::new(Exit::Failed, what, format_args!("{why}; {}", node.last_log_lines()))
                    .next("on the cluster: walrusctl bucket verify --all")
            })?;
            first_read_ms.get_or_insert_with(ms);
        }
    }
    drop(progress);
    let first_read_ms = first_read_ms.ok_or_else(|| {
        let why = "the bucket has no sealed segment of any topic";
        Failure::new(Exit::Failed, "the drill has read nothing", why)
            .next("seal one: walrusctl rollover TOPIC")
    })?;
    let partitions_read = sample.len();
    console.show(&Drill { plan, restored_ms, first_read_ms, partitions_read }, text)
}

/// Partitions with records, evenly spread over the topics.
fn sample(plan: &RestorePlan) -> Vec<(&str, &RestoredPartition)> {
    let mut with_records = Vec::new();
    for topic in &plan.topics {
        for partition in &topic.partitions {
            if partition.start < partition.end {
                with_records.push((&*topic.name, partition));
            }
        }
    }
    let step = with_records.len().div_ceil(SAMPLE_MAX).max(1);
    with_records.into_iter().step_by(step).collect()
}

/// Reads the batch at `offset` and decodes its records.
async fn read(kafka: &Kafka, topic: &str, index: i32, offset: i64) -> Result<(), Error> {
    let from = BTreeMap::from([(index, offset)]);
    let until = BTreeMap::from([(index, offset + 1)]);
    let mut reader = Reader::new(kafka, topic, &from, Some(&until), None);
    while let Some(page) = reader.next().await? {
        page.visit(|_, _| true)?;
    }
    Ok(())
}

fn text(drill: &Drill) -> String {
    format!(
        "{}\nThe restore took {}, and the first record was read after {}.\n\
         The oldest and the newest batch of {} are intact. The drill reads only sealed segments: \
         a real restore adds the newest records.\n",
        bucket::plan_text(&drill.plan),
        Span(drill.restored_ms),
        Span(drill.first_read_ms),
        count(drill.partitions_read, "partition"),
    )
}
