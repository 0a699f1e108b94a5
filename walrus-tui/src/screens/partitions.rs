//! The table of all partitions.

use walrus_admin_api::{
    finding::ObjectKind,
    node::NodeState,
    snapshot::{PartitionEntry, Snapshot, TopicEntry},
};

use super::{objects, panels};
use crate::{
    app::{
        App,
        lists::{Listing, partition_at},
    },
    format::text,
    model::change::Level,
    view::{Cell, Column, Panel, Table, numbers, words},
};

const COLUMNS: &[Column] = &[
    words("TOPIC/P", 28, 0),
    words("STATE", 14, 1),
    words("LEADER", 6, 0),
    numbers("EPOCH", 6, 1),
    numbers("SEGMENTS", 8, 2),
    numbers("BASE", 14, 3),
    numbers("LOG START", 14, 5),
    numbers("SEALED", 9, 2),
    words("REPLICAS", 12, 1),
    words("OPEN REASON", 12, 2),
];

pub(super) fn list<'a>(app: &'a App, snapshot: &'a Snapshot) -> Panel<'a> {
    panels::list(app, Listing::Partitions, COLUMNS, move |at| {
        let (topic, partition) = partition_at(snapshot, at)?;
        Some(cells(app, topic, partition))
    })
}

/// The partitions of one topic, for its preview.
pub(super) fn of_topic<'a>(app: &'a App, topic: &'a TopicEntry) -> Panel<'a> {
    let row = move |at: usize| cells(app, topic, &topic.partitions[at]);
    Panel::new("Its partitions", Table::new(COLUMNS, topic.partitions.len(), row))
}

fn cells(app: &App, topic: &TopicEntry, partition: &PartitionEntry) -> Vec<Cell> {
    let name = format!("{}/{}", topic.topic, partition.partition);
    vec![
        objects::name(app, ObjectKind::Partition, &name),
        state(app, topic, partition, (ObjectKind::Partition, &name)),
        leader(app, partition),
        partition.epoch.to_string().into(),
        text::amount(partition.segments).into(),
        text::whole(partition.base.0).into(),
        Cell::dim(text::whole(partition.log_start.0)),
        text::size(partition.sealed_bytes).into(),
        objects::nodes(&partition.members).into(),
        Cell::dim(&partition.reason),
    ]
}

/// The state of a partition. It is "ok" only if the object of its row has no finding either.
pub(super) fn state(
    app: &App,
    topic: &TopicEntry,
    partition: &PartitionEntry,
    (kind, name): (ObjectKind, &str),
) -> Cell {
    if app.model.lacks_quorum() {
        return Cell::state(Level::Error, "no quorum");
    }
    if !partition.leader_serves {
        return Cell::state(Level::Error, "leaderless");
    }
    if let Some(finding) = app.model.troubles.of(kind, name) {
        return objects::short(finding);
    }
    let nodes = app.model.seen().map_or(0, |seen| {
        seen.nodes.iter().filter(|entry| entry.node.state != NodeState::Removed).count()
    });
    if partition.members.len() < topic.factor_of(partition).min(nodes) {
        return Cell::state(Level::Warn, "few replicas");
    }
    if !partition.pinned.is_empty() {
        return Cell::state(Level::Info, "pinned");
    }
    Cell::state(Level::Info, "ok")
}

pub(super) fn leader(app: &App, partition: &PartitionEntry) -> Cell {
    if app.model.lacks_quorum() { Cell::dim("?") } else { objects::node(app, partition.leader) }
}
