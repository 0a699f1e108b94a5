//! The partitions of a Kafka cluster, with their in-sync replicas.

use walrus_admin_api::{
    finding::ObjectKind,
    observed::{NO_LEADER, NO_MINIMUM},
    snapshot::{PartitionEntry, Snapshot, TopicEntry},
    topic::TopicStatus,
};

use super::{topics, unknown, unknown_because};
use crate::{
    app::App,
    format::text,
    model::{Fetched, PartitionName, change::Level, find},
    screens::{charts, objects, panels},
    source::Detail,
    view::{Block, Cell, Column, Line, Page, Panel, Table, Window, numbers, words},
};

const COLUMNS: &[Column] = &[
    numbers("P", 4, 0),
    words("STATE", 18, 0),
    words("LEADER", 6, 0),
    words("REPLICAS", 12, 1),
    words("IN SYNC", 12, 0),
    numbers("MIN ISR", 7, 3),
    numbers("SIZE", 9, 1),
    numbers("RECORDS/s", 9, 2),
    numbers("LOG START", 14, 4),
    numbers("END", 13, 1),
];

/// What is wrong with the replicas of a partition, the worst last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Replication {
    InSync,
    UnderReplicated,
    BelowMinimum,
    Offline,
}

impl Replication {
    fn of(partition: &PartitionEntry) -> Self {
        let in_sync = partition.in_sync.as_ref().map_or(0, Vec::len);
        if partition.leader == NO_LEADER {
            Self::Offline
        } else if in_sync >= partition.members.len() {
            Self::InSync
        } else if in_sync < usize::from(partition.write_quorum) {
            Self::BelowMinimum
        } else {
            Self::UnderReplicated
        }
    }

    /// It is green only if the object of its row has no finding either.
    fn cell(self, app: &App, kind: ObjectKind, name: &str) -> Cell {
        match (self, app.model.troubles.of(kind, name)) {
            (Self::Offline, _) => Cell::state(Level::Error, "offline"),
            (Self::BelowMinimum, _) => Cell::state(Level::Error, "below min ISR"),
            (Self::UnderReplicated, _) => Cell::state(Level::Warn, "under-replicated"),
            (Self::InSync, Some(finding)) => objects::short(finding),
            (Self::InSync, None) => Cell::state(Level::Info, "in sync"),
        }
    }
}

pub(super) fn worst_state(app: &App, topic: &TopicEntry) -> Cell {
    let worst = topic.partitions.iter().map(Replication::of).max();
    worst.map_or_else(unknown, |worst| worst.cell(app, ObjectKind::Topic, &topic.topic))
}

/// The table of a topic's partitions.
pub(in crate::screens) fn list<'a>(
    app: &'a App,
    topic: &'a TopicEntry,
    status: Option<&'a TopicStatus>,
) -> Panel<'a> {
    let row = move |at: usize| cells(app, topic, &topic.partitions[at], status);
    let table = Table::new(COLUMNS, topic.partitions.len(), row).selecting(Window::at(app.link));
    Panel { notes: topics::notes(status.into_iter()), ..Panel::new("Partitions", table) }
}

/// The same without the figures that a list of topics lacks.
pub(super) fn preview<'a>(app: &'a App, topic: &'a TopicEntry) -> Panel<'a> {
    let row = move |at: usize| cells(app, topic, &topic.partitions[at], None);
    let table = Table::new(COLUMNS, topic.partitions.len(), row);
    Panel::new("Its partitions", table.without(&["SIZE", "RECORDS/s", "LOG START", "END"]))
}

/// The screen of one partition.
pub(in crate::screens) fn page<'a>(
    app: &'a App,
    snapshot: &'a Snapshot,
    name: &PartitionName,
) -> Page<'a> {
    let Some((topic, partition)) = find(snapshot, name) else {
        let why = "The partition does not exist, or this user may not describe its topic.";
        return panels::notice(&name.to_string(), why);
    };
    let detail = Detail::Topic(name.topic.clone());
    let status = Fetched::about(app.model.topic.as_ref(), &name.topic);
    let mut lines = Vec::from_iter(objects::trouble(app, ObjectKind::Partition, &name.to_string()));
    for (column, cell) in COLUMNS.iter().zip(cells(app, topic, partition, status)).skip(1) {
        let why = match column.title.as_ref() {
            "SIZE" => status.and_then(topics::why_no_size),
            "RECORDS/s" => status.and_then(topics::why_no_rate),
            _ => None,
        };
        lines.push(Line::fact(column.title.to_lowercase(), why.map_or(cell, unknown_because)));
    }
    let mut page = vec![panels::loaded(app, &detail, Panel::new(name.to_string(), lines)).into()];
    if let Some(status) = status {
        let side = charts::of_observed_topic(app, &name.topic, 3);
        page.push(Block::Beside { main: topics::summary(app, status, &detail), side });
    }
    page
}

fn cells(
    app: &App,
    topic: &TopicEntry,
    entry: &PartitionEntry,
    status: Option<&TopicStatus>,
) -> Vec<Cell> {
    let name = format!("{}/{}", topic.topic, entry.partition);
    let offsets = status.and_then(|status| status.partition(entry.partition));
    let sized = offsets.filter(|_| status.and_then(topics::why_no_size).is_none());
    let rated = offsets.filter(|_| status.and_then(topics::why_no_rate).is_none());
    let figure = |text: Option<String>| text.map_or_else(unknown, Cell::from);
    let minimum = Some(entry.write_quorum).filter(|minimum| *minimum != NO_MINIMUM);
    let index = entry.partition.to_string();
    vec![
        Cell { text: index, ..objects::name(app, ObjectKind::Partition, &name) },
        Replication::of(entry).cell(app, ObjectKind::Partition, &name),
        if entry.leader == NO_LEADER {
            Cell::dim("none")
        } else {
            objects::node(app, entry.leader)
        },
        objects::nodes(&entry.members).into(),
        figure(entry.in_sync.as_deref().map(objects::nodes)),
        figure(minimum.map(|minimum| minimum.to_string())),
        figure(sized.map(|known| text::size(known.bytes))),
        figure(rated.map(|known| text::count(known.now.records_in))),
        figure(offsets.map(|known| text::whole(known.log_start.0))),
        figure(offsets.map(|known| text::whole(known.end.0))),
    ]
}
