//! The table of all partitions.

use walrus_admin_api::{
    finding::ObjectKind,
    node::NodeState,
    snapshot::{PartitionEntry, Snapshot, TopicEntry},
};

use super::{green, objects, panels, rolls};
use crate::{
    app::{
        App,
        lists::{Listing, partition_at},
    },
    format::text,
    model::{Fetched, change::Level},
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
    words("OPENED BECAUSE", 21, 2),
];
/// The screens of the internals have the rest.
const PREVIEW: &[Column] = &[
    words("TOPIC/P", 28, 0),
    words("STATE", 14, 0),
    words("LEADER", 6, 0),
    words("REPLICAS", 12, 1),
    numbers("FIRST OFFSET", 14, 2),
];

pub(super) fn list<'a>(app: &'a App, snapshot: &'a Snapshot) -> Panel<'a> {
    panels::list(app, Listing::Partitions, COLUMNS, move |at| {
        let (topic, partition) = partition_at(snapshot, at)?;
        Some(cells(app, topic, partition))
    })
}

/// The partitions of one topic, for its preview.
pub(super) fn of_topic<'a>(app: &'a App, topic: &'a TopicEntry) -> Panel<'a> {
    let row = move |at: usize| {
        let partition = &topic.partitions[at];
        let name = format!("{}/{}", topic.topic, partition.partition);
        vec![
            objects::name(app, ObjectKind::Partition, &name),
            state(app, topic, partition, ObjectKind::Partition, &name),
            leader(app, partition),
            objects::nodes(&partition.members).into(),
            text::whole(partition.log_start.0).into(),
        ]
    };
    Panel::new("Its partitions", Table::new(PREVIEW, topic.partitions.len(), row))
}

fn cells(app: &App, topic: &TopicEntry, partition: &PartitionEntry) -> Vec<Cell> {
    let name = format!("{}/{}", topic.topic, partition.partition);
    vec![
        objects::name(app, ObjectKind::Partition, &name),
        state(app, topic, partition, ObjectKind::Partition, &name),
        leader(app, partition),
        partition.epoch.to_string().into(),
        text::amount(partition.segments).into(),
        text::whole(partition.base.0).into(),
        Cell::dim(text::whole(partition.log_start.0)),
        text::size(partition.sealed_bytes).into(),
        objects::nodes(&partition.members).into(),
        Cell::dim(rolls::in_words(&partition.reason)),
    ]
}

/// The state of a partition. It is "ok" only if the object of its row has no finding either.
pub(super) fn state(
    app: &App,
    topic: &TopicEntry,
    partition: &PartitionEntry,
    kind: ObjectKind,
    name: &str,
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
    let cell = Cell::state(Level::Info, if partition.pinned.is_empty() { "ok" } else { "pinned" });
    let opened = Fetched::about(app.model.topic.as_ref(), &topic.topic);
    let Some(status) = opened.or_else(|| app.model.topic_status(&topic.topic)) else { return cell };
    // Health needs some seconds before it calls errors a trouble.
    let errors = match status.partition(partition.partition) {
        _ if kind == ObjectKind::Topic => status.now.errors(),
        Some(own) => own.now.errors(),
        // The list of topics does not say which partition has them.
        None if status.now.errors() > 0.0 => return green::without(cell),
        None => 0.0,
    };
    if errors > 0.0 { Cell::state(Level::Warn, "errors") } else { cell }
}

pub(super) fn leader(app: &App, partition: &PartitionEntry) -> Cell {
    if app.model.lacks_quorum() { Cell::dim("?") } else { objects::node(app, partition.leader) }
}
