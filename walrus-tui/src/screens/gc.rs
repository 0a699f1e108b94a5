//! The GC screen: deleted segments, pending deletions and what blocks them, and the retention of
//! each topic.

use walrus_admin_api::{
    finding::{ObjectKind, count, lasting},
    gc::{HeldSegment, NextSegment},
    snapshot::{Keeps, NodeEntry, Snapshot, TopicEntry},
};
use walrus_types::TimestampMs;

use super::{
    node_row::{NodeRow, each_node},
    objects, panels,
};
use crate::{
    app::{
        App,
        deletions::{self, Entry},
        lists::Listing,
    },
    format::text,
    model::{PartitionName, change::Level, find},
    place::Location,
    view::{Cell, Column, Page, Panel, Table, numbers, rest, words},
};

const TOPICS: &[Column] = &[
    words("TOPIC", 24, 0),
    numbers("PARTITIONS", 10, 3),
    numbers("SEGMENTS", 9, 1),
    numbers("SEALED", 9, 0),
    rest("RETENTION", 14, 0),
    numbers("LARGEST", 9, 2),
    numbers("OF LIMIT", 8, 1),
    numbers("OLDEST", 7, 1),
    words("STATE", 23, 1),
];
const NODES: &[Column] = &[
    words("ID", 4, 0),
    numbers("FREE", 9, 0),
    numbers("DISK", 6, 1),
    numbers("GROWS/s", 9, 3),
    numbers("FULL IN", 8, 0),
    numbers("DELETED", 9, 1),
    numbers("FREED", 9, 2),
    numbers("FREED/s", 9, 1),
    numbers("DUE", 5, 0),
    numbers("IN USE", 6, 0),
    numbers("KEPT", 9, 2),
    numbers("COMPACTED", 9, 2),
    words("STATE", 16, 1),
    numbers("AGE", 7, 0),
];
const GOING: &[Column] = &[
    words("NODE", 4, 0),
    words("STATE", 9, 0),
    words("SEGMENT", 22, 0),
    numbers("BYTES", 9, 2),
    numbers("FOR", 7, 3),
    rest("REASON", 34, 0),
];

pub(super) fn page<'a>(app: &'a App, snapshot: &'a Snapshot) -> Page<'a> {
    let nodes = each_node(app, snapshot, "Disks and deleted segments", NODES, node);
    let pending = panels::list(app, Listing::Deletions, GOING, move |at| {
        let (node, entry) = deletions::entry_at(snapshot, at)?;
        Some(deletion(app, snapshot, node, entry))
    });
    let mut topics: Vec<(u64, &TopicEntry)> =
        snapshot.topics.iter().map(|topic| (sealed(topic), &**topic)).collect();
    topics.sort_by_key(|(bytes, _)| std::cmp::Reverse(*bytes));
    let table = Table::new(TOPICS, topics.len(), move |at| {
        topic(app, snapshot, topics[at].1, topics[at].0)
    });
    let title = format!("Topics and the retention of their partitions{}", at_risk(snapshot));
    vec![nodes.into(), pending.into(), Panel::new(title, table).rank(1).into()]
}

/// What a loss of all nodes would cost; empty without a bucket.
fn at_risk(snapshot: &Snapshot) -> String {
    let views = || snapshot.nodes.iter().filter_map(|node| node.vitals.as_ref()?.bucket.as_ref());
    if views().next().is_none() {
        return String::new();
    }
    let fails = if views().any(|view| view.problem.is_some()) {
        "; uploads fail"
    } else if views().any(|view| !view.unreadable.is_empty()) {
        "; reads fail"
    } else {
        ""
    };
    match views().flat_map(|view| &view.exposed).max_by_key(|exposure| exposure.age_ms) {
        Some(exposure) => {
            format!(
                ": the bucket lacks {} of {}{fails}",
                text::span(exposure.age_ms),
                exposure.topic
            )
        }
        None => format!(": the bucket has all records{fails}"),
    }
}

fn deletion(app: &App, snapshot: &Snapshot, node: &NodeEntry, entry: Entry<'_>) -> Vec<Cell> {
    let (level, time, why) = match entry {
        Entry::Held(segment) => {
            let level = if segment.on_disk { Level::Warn } else { Level::Info };
            (level, Some(segment.since_ms), holders(segment))
        }
        Entry::Leftover(leftover) => (Level::Error, Some(leftover.since_ms), leftover.why.clone()),
        Entry::Due(segment) => {
            (Level::Warn, None, format!("for {}; {}", segment.waits_for, segment.why))
        }
        Entry::Next(segment) => (Level::Info, None, goes(segment, snapshot)),
        Entry::Compaction(compaction) => {
            let level = if compaction.waits_for.is_some() { Level::Warn } else { Level::Info };
            (level, Some(compaction.for_ms), compaction.state())
        }
    };
    let state = match level {
        Level::Info => Cell::from(entry.word()),
        level => Cell::state(level, entry.word()),
    };
    let mut name = Cell::strong(entry.name());
    if let Some(partition) = entry.partition() {
        name = name.linked(Location::Partition(partition));
    }
    vec![
        objects::node(app, node.node.node),
        state,
        name,
        entry.bytes().map(text::size).into(),
        time.map(text::span).into(),
        why.into(),
    ]
}

/// Describes the readers and writers that use a segment.
fn holders(segment: &HeldSegment) -> String {
    let named = segment.holders.iter().map(|holder| {
        let whose = holder.whose.as_ref().map_or_else(String::new, |whose| format!(" by {whose}"));
        let time = holder.for_ms.map_or_else(String::new, |ms| format!(" for {}", text::span(ms)));
        format!("{}{whose}{time}", holder.purpose.word())
    });
    let unnamed = (segment.unnamed > 0).then(|| format!("{} unnamed", segment.unnamed));
    let mut who: Vec<String> = named.chain(unnamed).collect();
    if who.is_empty() {
        who.push(if segment.on_disk { "its file is still open" } else { "-" }.to_owned());
    }
    let on_disk = if segment.on_disk { "" } else { " (its disk space is free)" };
    who.join(", ") + on_disk
}

/// Describes when a segment will be deleted.
fn goes(segment: &NextSegment, snapshot: &Snapshot) -> String {
    let now = snapshot.at_ms;
    let name = PartitionName { topic: segment.topic.clone(), partition: segment.partition };
    let is_open = find(snapshot, &name).is_some_and(|(_, entry)| entry.epoch == segment.epoch);
    // The time counts from the newest record, so each further one moves it.
    let condition = if is_open { " if no more is written to it" } else { "" };
    let span = |at: TimestampMs| lasting(u64::try_from(at.0.saturating_sub(now.0)).unwrap_or(0));
    let parts = [
        segment.at_ms.map(|at| format!("in {}{condition}", span(at))),
        segment.lacking_bytes.map(|bytes| format!("after {} more", text::size(bytes))),
        segment.lacking_segments.map(|more| format!("after {more} more sealed segments")),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", or ")
}

fn sealed(topic: &TopicEntry) -> u64 {
    topic.partitions.iter().fold(0, |sum, partition| sum.saturating_add(partition.sealed_bytes))
}

fn node(row: &NodeRow<'_>) -> Vec<Cell> {
    let disk = row.disk();
    let grows = row.app.model.disks.grows(row.entry.node.node);
    let gc = row.entry.vitals.as_ref().and_then(|vitals| vitals.gc.as_ref());
    let look = gc.and_then(|gc| gc.look.as_ref());
    let is_stuck = gc.is_some_and(|gc| !gc.leftovers.is_empty());
    let state = match &row.entry.vitals {
        _ if row.entry.silent.is_some() => (Level::Warn, "no response"),
        None => (Level::Warn, "unknown"),
        Some(vitals) if vitals.store.disk_full => (Level::Error, "DISK FULL"),
        Some(_) if is_stuck => (Level::Error, "removal fails"),
        Some(_) if gc.is_some_and(|gc| gc.pause.is_some()) => (Level::Warn, "clock jumped"),
        Some(_) => (Level::Info, "ok"),
    };
    vec![
        row.name(),
        row.cell(disk.map(|disk| text::size(disk.free_bytes))),
        row.cell(disk.map(|disk| text::percent(disk.used_bytes(), disk.total_bytes))),
        row.cell(grows.map(text::signed_bytes)),
        row.full_in(),
        row.cell(gc.map(|gc| text::amount(gc.freed_segments))),
        row.cell(gc.map(|gc| text::size(gc.freed_bytes))),
        row.cell(gc.and_then(|gc| gc.freed_bytes_per_s).map(text::size)),
        row.cell(look.map(|look| text::amount(look.due_segments))),
        row.own(|vitals| vitals.store.pruned_held.to_string()),
        row.cell(gc.and_then(|gc| gc.kept).map(|kept| text::size(kept.bytes))),
        row.cell(gc.and_then(|gc| gc.compaction.as_ref()).map(|view| text::size(view.saved_bytes))),
        row.state(state),
        row.age(),
    ]
}

fn topic(app: &App, snapshot: &Snapshot, topic: &TopicEntry, sealed: u64) -> Vec<Cell> {
    let segments = topic
        .partitions
        .iter()
        .fold(0_u64, |sum, partition| sum.saturating_add(partition.segments));
    let largest =
        topic.partitions.iter().map(|partition| partition.sealed_bytes).max().unwrap_or(0);
    let oldest = topic.partitions.iter().filter_map(|partition| partition.oldest_ms).min();
    let age = oldest.map(|at| u64::try_from(snapshot.at_ms.0.saturating_sub(at.0)).unwrap_or(0));
    let limit = topic.keeps.and_then(|keeps| keeps.bytes);
    let is_late = topic.keeps.and_then(|keeps| keeps.ms).zip(age).is_some_and(|(ms, age)| age > ms);
    let is_large = limit.is_some_and(|limit| largest > limit);
    let (level, state) = match (is_late, is_large) {
        (true, _) => (Level::Warn, "older than limit"),
        (false, true) => (Level::Warn, "larger than limit"),
        (false, false) => (Level::Info, "within limits"),
    };
    let unknown = || "-".to_owned();
    vec![
        objects::name(app, ObjectKind::Topic, &topic.topic),
        Cell::from(topic.partitions.len().to_string()),
        text::amount(segments).into(),
        Cell::from(text::size(sealed)),
        Cell::from(topic.keeps.map_or_else(unknown, keeps)),
        Cell::from(text::size(largest)),
        Cell::from(limit.map_or_else(unknown, |limit| text::percent(largest, limit))),
        Cell::from(age.map_or_else(unknown, text::span)),
        Cell::state(level, state),
    ]
}

/// Describes the retention of a topic.
fn keeps(keeps: Keeps) -> String {
    let parts = [
        keeps.ms.map(text::span),
        keeps.bytes.map(text::size),
        keeps.segments.map(|segments| count(segments, "segment")),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    if parts.is_empty() { "unlimited".to_owned() } else { parts.join(", ") }
}
