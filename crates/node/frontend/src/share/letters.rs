//! Writes dead letters (KIP-1191), at least once. A record is archived when its letter is committed.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use walrus_admin_api::queue::LETTER_HEADER;
use walrus_broker::{TopicView, partition::remote_read::read_committed};
use walrus_config::topic::TAKES_LETTERS;
use walrus_queues::{Cause, Queue, State};
use walrus_storage::segment::HeldFor;
use walrus_types::{Offset, PartitionIndex, TopicPartition, batch, limits::INFLATED_BYTES_MAX};
use walrus_wire::records::{NewRecord, Record, Records, encode_record};

use super::peers::{AppendLetters, ask, leader, unknown};
use crate::{
    Frontend, Refusal,
    api::topics::{check_letters_name, find_or_create},
    share::Live,
};

/// Of one batch.
const LETTERS_MAX: usize = 500;
const BYTES_MAX: usize = 1 << 20;
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// A failure is reported when it has happened this often in a row, which a change of leader does not.
const FAILURES_MAX: u32 = 6;

/// Offsets with their delivery counts.
type Owed = BTreeMap<Offset, (u8, Cause)>;

pub(crate) async fn write(frontend: &Arc<Frontend>, live: &Live) {
    let mut changed = live.changed.subscribe();
    let mut failures = 0_u32;
    loop {
        let owed = live.with(|queue, _| owed(queue)).unwrap_or_default();
        let done = if owed.is_empty() {
            Ok(())
        } else {
            Box::pin(write_some(frontend, live, &owed)).await
        };
        failures = if done.is_ok() { 0 } else { failures.saturating_add(1) };
        let why = done.err().map(|it| it.message).filter(|_| failures >= FAILURES_MAX);
        if failures == FAILURES_MAX {
            tracing::warn!(
                group = &*live.group,
                why,
                "dead letters cannot be written; their records wait"
            );
        }
        live.progress.send_if_modified(|it| {
            it.unwritten = why;
            false
        });
        if failures > 0 {
            tokio::time::sleep(RETRY_AFTER).await;
        } else if owed.is_empty() && changed.changed().await.is_err() {
            return;
        }
    }
}

fn owed(queue: &Queue) -> Owed {
    let runs = queue.runs().iter().filter_map(|run| {
        if let State::Archiving(cause) = run.state { Some((run, cause)) } else { None }
    });
    runs.flat_map(|(run, cause)| {
        (run.offsets.start.0..run.offsets.end.0).map(move |at| (Offset(at), (run.count, cause)))
    })
    .take(LETTERS_MAX)
    .collect()
}

async fn write_some(frontend: &Arc<Frontend>, live: &Live, owed: &Owed) -> Result<(), Refusal> {
    let broker = &frontend.broker;
    let id = live.partition.id();
    let source = broker.topic_by_id(id.topic).ok_or_else(Refusal::unknown_topic_id)?;
    let rules = broker.settings.group(&live.group).queues;
    let name = rules
        .letters
        .ok_or_else(|| Refusal::invalid("the group has no dead letter topic any more"))?;
    let target = target(frontend, &name, &source).await?;
    let first = owed.keys().next().copied().unwrap_or_default();
    let whose = Arc::new("a dead letter") as HeldFor;
    // One batch is decompressed at a time. A record that is gone from the log gets a letter without it.
    let read = if rules.letters_have_record {
        read_committed(broker, &live.partition, first, 1, &whose).await.map_err(unknown)?
    } else {
        None
    };
    let batch = read
        .iter()
        .flat_map(|(_, chunk)| &chunk.bytes)
        .find_map(|it| batch::batches(it).next())
        .transpose()
        .map_err(unknown)?;
    let decoded = batch
        .map(|(_, bytes)| Records::decode(bytes, INFLATED_BYTES_MAX))
        .transpose()
        .map_err(unknown)?;
    let wanted = decoded
        .iter()
        .flatten()
        .filter(|it| it.as_ref().map_or(true, |it| owed.contains_key(&it.offset)));
    let records: Vec<Record<'_>> = wanted.collect::<Result<_, _>>().map_err(unknown)?;

    let limit = usize::try_from(target.config.batch_bytes_max)
        .unwrap_or(0)
        .saturating_sub(batch::HEADER_BYTES);
    let mut body = Vec::new();
    let mut written = Vec::new();
    let mut count = 0;
    for (offset, fate) in owed.range(..batch.map_or(Offset(i64::MAX), |(header, _)| header.end())) {
        let letter = letter(
            live,
            &source,
            (*offset, *fate),
            records.iter().find(|it| it.offset == *offset),
            count,
        );
        if body.len() + letter.len() > limit || body.len() > BYTES_MAX {
            break;
        }
        body.extend(letter);
        written.push(*offset);
        count += 1;
    }
    if count == 0 {
        return Err(Refusal::invalid(format!(
            "the letter for offset {first} is too large: raise max.message.bytes of {name}"
        )));
    }
    send(frontend, &target, id.partition, &body, count).await?;
    live.with(|queue, now| queue.archive(&written, now));
    Ok(())
}

/// Appends `count` letters to the partition of `target` that takes those of the partition `source`.
async fn send(
    frontend: &Arc<Frontend>,
    target: &TopicView,
    source: PartitionIndex,
    body: &[u8],
    count: i32,
) -> Result<(), Refusal> {
    let now = frontend.broker.clock.now();
    let header = batch::BatchHeader {
        base_timestamp: now,
        max_timestamp: now,
        ..batch::plain_header(count)
    };
    let partitions = i32::try_from(target.topic.partitions().len()).unwrap_or(i32::MAX).max(1);
    let to =
        TopicPartition { topic: target.id(), partition: PartitionIndex(source.0 % partitions) };
    let letters = AppendLetters { id: to, batch: batch::build(&header, body) };
    ask(frontend, leader(frontend, to)?, letters).await
}

async fn target(frontend: &Frontend, name: &str, source: &TopicView) -> Result<TopicView, Refusal> {
    let broker = &frontend.broker;
    let settings = frontend.broker.settings();
    check_letters_name(&settings.config, name)?;
    if settings.config.groups.creates_letter_topics {
        find_or_create(broker, name, 1, &[(TAKES_LETTERS, "true")]).await?;
    }
    Err(Refusal::invalid(match broker.topic_by_name(name) {
        None => format!(
            "topic {name} does not exist: walrusctl topic create {name} --set {TAKES_LETTERS}=true"
        ),
        Some(it) if !it.config.takes_letters => format!(
            "topic {name} does not allow them: walrusctl topic alter {name} --set {TAKES_LETTERS}=true"
        ),
        Some(it) if it.config.cleanup.compact => {
            format!("topic {name} is compacted, which would remove letters: choose another one")
        }
        Some(it) if it.id() == source.id() => {
            format!("the group reads its own dead letter topic {name}: choose another one")
        }
        Some(it) => return Ok(it),
    }))
}

/// The encoded record with this `index` in its batch.
fn letter(
    live: &Live,
    source: &TopicView,
    (offset, (count, cause)): (Offset, (u8, Cause)),
    record: Option<&Record<'_>>,
    index: i32,
) -> Vec<u8> {
    let message = match cause {
        Cause::Rejected => "a member rejected the record",
        Cause::Exhausted => "the record reached share.delivery.count.limit",
    };
    let own = [
        ("topic", source.topic.name.to_string()),
        ("partition", live.partition.id().partition.to_string()),
        ("offset", offset.to_string()),
        ("group", live.group.to_string()),
        ("delivery.count", count.to_string()),
        ("message", message.to_owned()),
    ];
    let own = own.map(|(name, value)| (format!("{LETTER_HEADER}{name}"), value));
    let copied = record
        .into_iter()
        .flat_map(Record::headers)
        .flatten()
        .filter_map(|(name, value)| Some((str::from_utf8(name).ok()?, value)));
    let headers: Vec<_> = copied
        .filter(|(name, _)| !name.starts_with(LETTER_HEADER))
        .chain(own.iter().map(|(name, value)| (&**name, Some(value.as_bytes()))))
        .collect();
    let mut out = Vec::new();
    let (key, value) = record.map(|it| (it.key, it.value)).unwrap_or_default();
    encode_record(
        &mut out,
        index,
        0,
        &NewRecord { key, value, headers: &headers, ..NewRecord::default() },
    );
    out
}
