//! The table of all partitions.

use walrus_admin_api::{
    node::NodeState,
    snapshot::{PartitionEntry, TopicEntry},
};

use super::title::title;
use crate::{
    app::{
        App,
        lists::{Listing, partition_at},
    },
    model::change::Level,
    ui::{
        chain::place_of,
        paint::Canvas,
        table::{self, Cell, Column, numbers, words},
        text,
    },
};

pub(super) const COLUMNS: &[Column] = &[
    words("TOPIC/P", 28, 0),
    words("STATE", 14, 1),
    words("LEADER", 6, 0),
    numbers("EPOCH", 6, 1),
    numbers("SEGMENTS", 8, 2),
    numbers("BASE", 14, 3),
    numbers("LOG START", 14, 5),
    numbers("SEALED", 9, 2),
    words("REPLICAS", 12, 1),
    words("OPEN REASON", 12, 4),
];

/// Draws the list of partitions with its filter and sort order.
pub(super) fn list(app: &App, canvas: &mut Canvas<'_>) {
    let Some(snapshot) = app.model.seen() else { return };
    let theme = canvas.theme;
    let listed = app.lists.of(Listing::Partitions);
    let rows = &listed.rows;
    let title = title(app, Listing::Partitions, "partitions");
    let mut inside = canvas.framed(&title);
    let window = listed.window.fitted(rows.len(), inside.height().saturating_sub(1));
    table::draw(&mut inside, COLUMNS, (rows.len(), Some(window)), |at| {
        let Some((topic, partition)) = rows.get(at).and_then(|at| partition_at(snapshot, *at))
        else {
            return Vec::new();
        };
        let (level, state) = state(app, topic, partition);
        let leader = theme.node(place_of(Some(snapshot), partition.leader));
        vec![
            Cell::from(format!("{}/{}", topic.topic, partition.partition)),
            Cell::new(format!("{} {state}", theme.sign(level)), theme.level(level)),
            Cell::new(leader_of(app, partition), leader),
            Cell::from(partition.epoch.to_string()),
            Cell::from(partition.segments.to_string()),
            Cell::from(text::whole(partition.base.0)),
            Cell::new(text::whole(partition.log_start.0), theme.dim()),
            Cell::from(text::bytes(partition.sealed_bytes as f64)),
            Cell::from(copies_of(&partition.members)),
            Cell::new(partition.reason.clone(), theme.dim()),
        ]
    });
}

/// Formats node IDs, separated by spaces.
pub(super) fn copies_of(members: &[walrus_types::NodeId]) -> String {
    members.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

pub(super) fn state(
    app: &App,
    topic: &TopicEntry,
    partition: &PartitionEntry,
) -> (Level, &'static str) {
    if app.model.lacks_quorum() {
        return (Level::Error, "no quorum");
    }
    if !partition.leader_serves {
        return (Level::Error, "leaderless");
    }
    let nodes = app.model.seen().map_or(0, |seen| {
        seen.nodes.iter().filter(|entry| entry.node.state != NodeState::Removed).count()
    });
    if partition.members.len() < usize::from(topic.replicas_target).min(nodes) {
        return (Level::Warn, "few replicas");
    }
    (Level::Info, "ok")
}

pub(super) fn leader_of(app: &App, partition: &PartitionEntry) -> String {
    if app.model.lacks_quorum() { "?".to_owned() } else { partition.leader.to_string() }
}
