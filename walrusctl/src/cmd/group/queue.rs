//! `walrusctl group release` and `walrusctl group resend`: a share group delivers records again.
//!
//! `release` ends the locks and delays of unfinished records. `resend` starts finished records
//! again: those that the dead letters of the group name.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use walrus_admin_api::{
    Kind,
    definition::Definition,
    escape,
    finding::count,
    plan::Danger,
    preview::Preview,
    queue::{LETTER_HEADER, OFFSETS_MAX, Redelivery},
};
use walrus_admin_client::Client;
use walrus_config::group::DEAD_LETTER_TOPIC;
use walrus_kafka_client::{At, Client as Kafka, Reader, Record};
use walrus_types::{Offset, PartitionIndex, TimestampMs};

use crate::{
    cli::{Bootstrap, Consent, Place},
    cmd::kafka,
    consent::{Prompt, Proposal},
    failure::{Exit, Failure},
    journal::Journal,
    out::{Console, Flush, list, table},
    progress::Progress,
};

/// The most dead letters of one command, whose offsets are all kept in memory.
const LETTERS_MAX: usize = 1_000_000;

/// Offsets of records, by topic and partition.
type OffsetsByPartition = BTreeMap<(String, i32), BTreeSet<Offset>>;

/// The plan or the result of `group resend`.
#[derive(Debug, Default, Serialize)]
struct Resend {
    /// False for a plan.
    done: bool,
    /// The requests. None is without offsets.
    items: Vec<Redelivery>,
    /// The number of dead letters whose records are not in the log any more.
    gone: usize,
}

impl Kind for Resend {
    const KIND: &'static str = "GroupResend";
}

/// Makes the records at `offsets` available to the members of `group` at once.
pub(in crate::cmd) async fn release(
    client: &Client,
    console: &Console,
    group: &str,
    Place { topic, partition }: Place,
    offsets: Vec<i64>,
    consent: &Consent,
) -> Result<(), Failure> {
    let Some(partition) = partition else {
        let why = format!("write it like {topic}/0");
        return Err(Failure::new(Exit::Usage, "the partition is missing", why));
    };
    let change =
        format!("release offsets {} of {topic}/{partition} in group {group}", list(&offsets));
    let preview = Preview::new(Danger::Low, change)
        .unknown("whether the group exists, and has locked or delayed these records");
    let request = Redelivery {
        topic,
        partition: PartitionIndex(partition),
        offsets: offsets.into_iter().map(Offset).collect(),
        finished: false,
    };
    let proposal = Proposal::new(consent, Journal::Note(client), preview).prompt(Prompt::Nothing);
    let send = async || redeliver(client, group, &request).await;
    let Some(released) = proposal.carry_out(console, send).await? else { return Ok(()) };
    console.show(&released, |released| {
        format!("released {}\n", count(released.offsets.len(), "record"))
    })
}

/// Delivers the records again that have become dead letters of `group` from `since` on.
pub(in crate::cmd) async fn resend(
    client: &Client,
    console: &Console,
    group: &str,
    bootstrap: &Bootstrap,
    since: TimestampMs,
    consent: &Consent,
) -> Result<(), Failure> {
    let letter_topic = dead_letter_topic(client, group).await?;
    let kafka = kafka::connect(client, bootstrap).await?;
    let origins = read_origins(&kafka, &letter_topic, group, since).await?;
    let mut plan = plan_resend(&kafka, origins).await?;
    let records = records_of(&plan.items);
    let mut preview = Preview::empty(Danger::Moderate);
    if !plan.items.is_empty() {
        preview.changes.push(format!("deliver {records} again to group {group}"));
    }
    if plan.gone > 0 {
        preview.warnings.push(format!(
            "leaving out {} that retention has deleted; copy them from {letter_topic}",
            count(plan.gone, "record")
        ));
    }
    // A run without records counts as done, and not as a plan.
    if plan.items.is_empty() && !consent.dry_run {
        for warning in &preview.warnings {
            console.note(warning);
        }
    } else {
        let proposal = Proposal::new(consent, Journal::Note(client), preview)
            .document(&plan)
            .details(plan_text(&plan))
            .question(format!("Deliver {records} again?"));
        let send = async || redeliver_all(client, console, group, &plan.items).await;
        if proposal.carry_out(console, send).await?.is_none() {
            return Ok(());
        }
    }
    plan.done = true;
    console.show(&plan, |_| format!("sent {records} again\n"))
}

async fn redeliver_all(
    client: &Client,
    console: &Console,
    group: &str,
    requests: &[Redelivery],
) -> Result<(), Failure> {
    let mut progress = None;
    for (sent, request) in requests.iter().enumerate() {
        if sent > 0 {
            let new_line = || Progress::new(console, "requests", requests.len() as u64);
            progress.get_or_insert_with(new_line).at(sent as u64, "");
        }
        if let Err(mut failure) = redeliver(client, group, request).await {
            let records = records_of(&requests[..sent]);
            failure.message += &format!(" (the first {records} of the plan were sent)");
            return Err(failure);
        }
    }
    Ok(())
}

async fn redeliver(
    client: &Client,
    group: &str,
    request: &Redelivery,
) -> Result<Redelivery, Failure> {
    Ok(client.send(&format!("/v1/groups/{}/redeliver", escape(group)), request).await?)
}

async fn dead_letter_topic(client: &Client, group: &str) -> Result<String, Failure> {
    let definition: Definition = client.get("/v1/definition").await?;
    let topic = definition.groups.get(group).and_then(|configs| configs.get(DEAD_LETTER_TOPIC));
    match topic {
        Some(topic) if !topic.is_empty() => Ok(topic.clone()),
        _ => {
            let why = format!("group {group} has no {DEAD_LETTER_TOPIC}");
            Err(Failure::new(Exit::NotFound, "nothing to send", why))
        }
    }
}

/// Reads the dead letters of `group` in `topic`, and returns the records that they name.
async fn read_origins(
    kafka: &Kafka,
    topic: &str,
    group: &str,
    since: TimestampMs,
) -> Result<OffsetsByPartition, Failure> {
    let partitions = kafka.topic(topic).await?.partitions;
    let indexes: Vec<i32> = partitions.iter().map(|partition| partition.index).collect();
    let from = kafka.offsets(topic, &indexes, At::Time(since.0.max(0))).await?;
    let until = kafka.offsets(topic, &indexes, At::End).await?;
    let mut reader = Reader::new(kafka, topic, &from, Some(&until), None);
    let mut origins = OffsetsByPartition::new();
    while let Some(page) = reader.next().await? {
        page.visit(|letter, _| {
            if let Some(Origin { topic, partition, offset }) = Origin::of(letter, group) {
                origins.entry((topic, partition)).or_default().insert(offset);
            }
            true
        })?;
        if origins.values().map(BTreeSet::len).sum::<usize>() > LETTERS_MAX {
            let why = format!("there are more than {LETTERS_MAX} letters");
            let failure = Failure::new(Exit::Refused, "nothing was sent", why);
            return Err(failure.next("choose a later --since, or use walrusctl group reset"));
        }
    }
    Ok(origins)
}

/// Makes requests for those of the records that are still in their logs.
async fn plan_resend(kafka: &Kafka, origins: OffsetsByPartition) -> Result<Resend, Failure> {
    let mut plan = Resend::default();
    for ((topic, index), offsets) in origins {
        let log_start = kafka.offset(&topic, index, At::Beginning).await?;
        let stored: Vec<Offset> = offsets.range(log_start..).copied().collect();
        plan.gone += offsets.len() - stored.len();
        for offsets in stored.chunks(OFFSETS_MAX) {
            plan.items.push(Redelivery {
                topic: topic.clone(),
                partition: PartitionIndex(index),
                offsets: offsets.to_vec(),
                finished: true,
            });
        }
    }
    Ok(plan)
}

/// The record that a dead letter stands for.
struct Origin {
    topic: String,
    partition: i32,
    offset: Offset,
}

impl Origin {
    /// `None` unless `letter` is a dead letter of `group`. Several groups may share the topic.
    fn of(letter: &Record<'_>, group: &str) -> Option<Self> {
        if letter_header(letter, "group")? != group {
            return None;
        }
        Some(Self {
            topic: letter_header(letter, "topic")?.to_owned(),
            partition: letter_header(letter, "partition")?.parse().ok()?,
            offset: Offset(letter_header(letter, "offset")?.parse().ok()?),
        })
    }
}

/// The text of the first header whose name is [`LETTER_HEADER`] followed by `field`.
fn letter_header<'a>(letter: &Record<'a>, field: &str) -> Option<&'a str> {
    let is_field =
        |name: &[u8]| name.strip_prefix(LETTER_HEADER.as_bytes()) == Some(field.as_bytes());
    let (_, value) = letter.headers().flatten().find(|(name, _)| is_field(name))?;
    str::from_utf8(value?).ok()
}

/// The number of records in these requests, like `3 records`.
fn records_of(requests: &[Redelivery]) -> String {
    count(requests.iter().map(|request| request.offsets.len()).sum::<usize>(), "record")
}

fn plan_text(plan: &Resend) -> String {
    let head =
        [("TOPIC/P", Flush::Left), ("RECORDS", Flush::Right), ("FIRST OFFSET", Flush::Right)];
    let mut rows = Vec::new();
    for Redelivery { topic, partition, offsets, .. } in &plan.items {
        let name = format!("{topic}/{partition}");
        rows.push(vec![name, offsets.len().to_string(), offsets[0].to_string()]);
    }
    table(&head, &rows)
}
