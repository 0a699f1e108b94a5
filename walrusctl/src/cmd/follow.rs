//! `walrusctl follow`: finds records over the client port, and asks the nodes what became of them.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use serde::Serialize;
use walrus_admin_api::{
    Kind,
    finding::count,
    follow::{FollowRequest, Followed, FollowedRecord, RecordPlace, SENT_IS_NOT_PROCESSED},
    printable,
    timeline::MemoryEnd,
    topic::TopicStatus,
};
use walrus_admin_client::Client;
use walrus_kafka_client::{At, Filter, Isolation, Reader, Uncommitted};
use walrus_types::{Offset, PartitionIndex, TimestampMs};

use super::kafka::connect_to_look;
use crate::{
    cli::FollowRecords,
    failure::{Exit, Failure},
    lines::{Decoders, Search},
    out::{Console, clock},
    progress::Progress,
};

/// A shorter search shows no progress.
const QUIET_SEARCH: Duration = Duration::from_secs(1);

/// The result of `walrusctl follow`.
#[derive(Debug, Serialize)]
struct Trail {
    topic: String,
    items: Vec<Step>,
    /// The offsets that were searched, and the older matches that the limit leaves out.
    searched: u64,
    left_out: u64,
    /// What the search could not see, a sentence each.
    notes: Vec<String>,
    hidden_groups: u64,
    memory: MemoryEnd,
}

impl Kind for Trail {
    const KIND: &'static str = "Trail";
}

#[derive(Debug, Serialize)]
struct Step {
    #[serde(flatten)]
    record: FollowedRecord,
    state: State,
    #[serde(skip_serializing_if = "Option::is_none")]
    timestamp_ms: Option<TimestampMs>,
}

impl Step {
    fn of(mut record: FollowedRecord, found: &Found) -> Self {
        // The nodes know only when a range was sent, and no record was sent before it was made.
        for sending in record.readers.iter_mut().flat_map(|reader| &mut reader.sent) {
            let made_at = found.timestamp.filter(|at| *at <= sending.latest_at_ms);
            sending.earliest_at_ms = sending.earliest_at_ms.max(made_at.unwrap_or_default());
        }
        Self { record, state: found.state, timestamp_ms: found.timestamp }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum State {
    Stored,
    Tombstone,
    Aborted,
    InOpenTransaction,
    Deleted,
    /// Its offset is in the log, and has no record.
    Compacted,
    Marker,
}

/// A record, or the place of one.
struct Found {
    place: RecordPlace,
    state: State,
    timestamp: Option<TimestampMs>,
}

/// The offsets of each partition that exist, and those that are searched.
struct Ranges {
    log_starts: BTreeMap<i32, i64>,
    from: BTreeMap<i32, i64>,
    until: BTreeMap<i32, i64>,
}

pub(super) async fn run(
    what: FollowRecords,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    let topic = &what.place.topic;
    super::kafka::check_one_cluster(client, &what.bootstrap).await?;
    let status: TopicStatus = client.get(&format!("/v1/topics/{topic}")).await?;
    let kafka = connect_to_look(client, &what.bootstrap).await?;
    let ranges = ranges(&kafka, &what, &status).await?;
    let searched = ranges
        .from
        .iter()
        .map(|(index, from)| {
            ranges.until.get(index).map_or(0, |until| Offset(*until).since(Offset(*from)))
        })
        .sum();
    let (mut found, matches) = search(
        &kafka,
        &what,
        &ranges,
        decoders(client, &what)?,
        Progress::new(console, format!("searching {topic}"), searched),
    )
    .await?;
    let is_compacted = status.compacted == Some(true);
    if found.is_empty() {
        found.extend(missing_offset(&what, &ranges, is_compacted));
    }
    let records = found.iter().map(|one| one.place).collect();
    let followed: Followed = client
        .send("/v1/follow", &FollowRequest { topic: topic.clone(), records })
        .await
        .map_err(Failure::of_new_route)?;
    let left_out = matches.saturating_sub(found.len() as u64);
    let steps = followed.items.into_iter().zip(found);
    let items = steps.map(|(record, found)| Step::of(record, &found)).collect();
    let notes = if what.offset.is_some() { Vec::new() } else { unseen(&ranges, is_compacted) };
    let Followed { topic, hidden_groups, memory, .. } = followed;
    console.show(&Trail { topic, items, searched, left_out, notes, hidden_groups, memory }, text)
}

fn decoders(client: &Client, what: &FollowRecords) -> Result<Decoders, Failure> {
    let registry = super::schema::of_records(client, &what.bootstrap)?;
    Ok(registry
        .map(|registry| Decoders::new(&registry, &what.place.topic, None))
        .unwrap_or_default())
}

async fn ranges(
    kafka: &walrus_kafka_client::Client,
    what: &FollowRecords,
    status: &TopicStatus,
) -> Result<Ranges, Failure> {
    let topic = &what.place.topic;
    let all = 0..i32::try_from(status.partitions).unwrap_or(i32::MAX);
    let partitions: Vec<i32> = match what.place.partition {
        Some(index) if all.contains(&index) => vec![index],
        Some(index) => {
            let why = format!("the topic has {}", count(status.partitions, "partition"));
            return Err(Failure::new(
                Exit::NotFound,
                format!("there is no partition {topic}/{index}"),
                why,
            ));
        }
        None if what.offset.is_some() && status.partitions > 1 => {
            let why = "each partition has offsets of its own";
            let failure = Failure::new(Exit::Usage, "--offset needs a partition", why);
            return Err(failure.next(format!("walrusctl follow {topic}/PARTITION --offset OFFSET")));
        }
        None => all.collect(),
    };
    let log_starts = kafka.offsets(topic, &partitions, At::Beginning).await?;
    let mut until = kafka.offsets(topic, &partitions, At::End).await?;
    let mut from = match what.since {
        Some(since) => kafka.offsets(topic, &partitions, At::Time(since.0)).await?,
        None => log_starts.clone(),
    };
    if let Some(offset) = what.offset {
        for (index, end) in &mut until {
            if offset >= *end {
                let what = format!("{topic}/{index} has no record at offset {offset}");
                return Err(Failure::new(
                    Exit::NotFound,
                    what,
                    format!("its next record will get the offset {end}"),
                ));
            }
            *end = offset + 1;
            from.entry(*index).and_modify(|from| *from = offset.max(*from));
        }
    }
    Ok(Ranges { log_starts, from, until })
}

/// The newest matches, oldest first, and the number of all.
async fn search(
    kafka: &walrus_kafka_client::Client,
    what: &FollowRecords,
    ranges: &Ranges,
    mut decoders: Decoders,
    mut progress: Progress<'_>,
) -> Result<(Vec<Found>, u64), Failure> {
    let mut filter = Filter::default();
    filter.key.clone_from(&what.key);
    filter.headers.clone_from(&what.header);
    let search = Search { filter, newest: None };
    let mut reader = Reader::new(
        kafka,
        &what.place.topic,
        &ranges.from,
        Some(&ranges.until),
        Some(Isolation::Uncommitted),
    );
    let mut newest = BTreeMap::new();
    let mut matches = 0;
    let mut visited = 0;
    let searched_for = Instant::now();
    while let Some(page) = reader.next().await? {
        page.visit(|record, uncommitted| {
            visited += 1;
            if !search.wants(page.partition, &decoders.decode(record)) {
                return true;
            }
            matches += 1;
            let state = match (uncommitted, record.value) {
                (Some(Uncommitted::Aborted), _) => State::Aborted,
                (Some(Uncommitted::Open), _) => State::InOpenTransaction,
                (None, None) => State::Tombstone,
                (None, Some(_)) => State::Stored,
            };
            let partition = PartitionIndex(page.partition);
            let place = RecordPlace {
                partition,
                offset: record.offset,
                producer_id: page.producer_at(record.offset.0),
            };
            let found = Found { place, state, timestamp: Some(record.timestamp) };
            newest.insert((record.timestamp, partition, record.offset), found);
            if newest.len() > what.limit.into() {
                newest.pop_first();
            }
            true
        })?;
        if searched_for.elapsed() >= QUIET_SEARCH {
            progress.at(visited, &format!("{matches} found so far"));
        }
    }
    Ok((newest.into_values().collect(), matches))
}

/// The nodes may remember the way of a record that is no longer there.
fn missing_offset(what: &FollowRecords, ranges: &Ranges, is_compacted: bool) -> Option<Found> {
    let offset = what.offset?;
    let (index, log_start) = ranges.log_starts.first_key_value()?;
    let state = match is_compacted {
        _ if offset < *log_start => State::Deleted,
        true => State::Compacted,
        false => State::Marker,
    };
    let place = RecordPlace {
        partition: PartitionIndex(*index),
        offset: Offset(offset),
        producer_id: None,
    };
    Some(Found { place, state, timestamp: None })
}

/// Where a matching record can have been, although the search has not found it.
fn unseen(ranges: &Ranges, is_compacted: bool) -> Vec<String> {
    let mut notes = Vec::new();
    let deleted: i64 = ranges.log_starts.values().sum();
    if deleted > 0 {
        notes.push(format!(
            "the search cannot see {} that retention or a client has deleted",
            count(deleted, "older record")
        ));
    }
    if is_compacted {
        notes.push(
            "the topic is compacted: of each key, only the newest record is sure to remain"
                .to_owned(),
        );
    }
    notes
}

fn text(trail: &Trail) -> String {
    let mut text = String::new();
    for Step { record, state, timestamp_ms } in &trail.items {
        let time = timestamp_ms.map(|at| format!(" {}", clock(at))).unwrap_or_default();
        text += &format!(
            "{}/{} @{}{time}{}\n",
            trail.topic,
            record.partition,
            record.offset,
            state_words(*state)
        );
        if *state == State::Marker {
            continue;
        }
        for line in record.sentences() {
            text += &format!("  {}\n", printable(&line));
        }
    }
    let mut notes = Vec::new();
    if trail.items.is_empty() {
        text += &format!(
            "{} has no such record among {}\n",
            trail.topic,
            count(trail.searched, "offset")
        );
    } else {
        notes.push(SENT_IS_NOT_PROCESSED.to_owned());
    }
    if trail.left_out > 0 {
        notes.push(format!("not shown: {}; use --limit", count(trail.left_out, "older record")));
    }
    notes.extend(trail.notes.iter().cloned());
    if trail.hidden_groups > 0 {
        notes.push(format!(
            "not shown: {} that you have no permission to describe",
            count(trail.hidden_groups, "group")
        ));
    }
    if trail.items.is_empty() {
        notes
            .push(format!("walrusctl timeline {} shows its writers and their errors", trail.topic));
    } else {
        notes.extend(trail.memory.sentences());
    }
    for note in notes {
        text += &format!("note: {}\n", printable(&note));
    }
    text
}

const fn state_words(state: State) -> &'static str {
    match state {
        State::Stored => "",
        State::Tombstone => ": a tombstone, without a value",
        State::Aborted => ": ABORTED; a read_committed consumer is sent it, but drops it",
        State::InOpenTransaction => {
            ": IN AN OPEN TRANSACTION; read_committed consumers wait for its end"
        }
        State::Deleted => ": DELETED; it is before the log start offset",
        State::Compacted => {
            ": COMPACTED, unless it is a marker; a Fetch after the compaction has covered its offset without it"
        }
        State::Marker => ": no record, but the marker of a transaction",
    }
}
