//! The Raft screen: the metadata quorum as each node sees it, its leaders over time, and changes.

use walrus_admin_api::snapshot::Snapshot;

use super::{
    changes::changes_where,
    node_row::NodeRow,
    nodes::{lines, part},
    notice::nothing_yet,
};
use crate::{
    app::App,
    model::change::{Level, Subject},
    ui::{
        paint::Canvas,
        table::{self, Cell, Column, numbers, words},
        terms, text,
    },
};

const COLUMNS: &[Column] = &[
    words("ID", 4, 0),
    words("ROLE", 8, 0),
    words("STATE", 10, 2),
    numbers("TERM", 6, 0),
    words("LEADER", 6, 1),
    numbers("LAST", 12, 2),
    numbers("COMMITTED", 12, 2),
    numbers("APPLIED", 12, 1),
    numbers("BEHIND", 8, 0),
    numbers("LAG", 11, 3),
    numbers("SNAPSHOT", 12, 4),
    numbers("PURGED", 12, 5),
    words("STATUS", 17, 1),
    numbers("AGE", 6, 0),
];

/// Minimum height of the list of changes.
const CHANGES_LEAST: usize = 4;

pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) {
    let Some(snapshot) = app.model.seen() else { return nothing_yet(app, canvas) };
    let width = canvas.width();
    let height = canvas.height();
    group(snapshot, &mut canvas.part(0, 0, width, 5));
    let rows = (snapshot.nodes.len() + 3).min(height.saturating_sub(9).max(4));
    nodes(app, snapshot, &mut canvas.part(0, 5, width, rows));
    let mut above = 5 + rows;
    if height >= above + terms::ROWS + CHANGES_LEAST {
        terms::draw(&mut canvas.part(0, above, width, terms::ROWS), &app.model.terms, snapshot);
        above += terms::ROWS;
    }
    let mut below = canvas.part(0, above, width, height.saturating_sub(above));
    let mut inside = below.framed("Recent changes of the cluster");
    changes_where(app, &mut inside, |change| change.subject == Subject::Cluster);
}

fn group(snapshot: &Snapshot, canvas: &mut Canvas<'_>) {
    let group = &snapshot.group;
    let mut inside = canvas.framed(&format!("Metadata quorum, term {}", group.term));
    let leader = group.leader.map_or_else(|| "none".to_owned(), |leader| leader.to_string());
    let serve = snapshot.nodes.iter().filter(|entry| {
        entry.silent.is_none() && entry.node.raft.as_ref().is_some_and(|raft| raft.votes)
    });
    let votes = format!("{}, {} respond, quorum {}", group.voters, serve.count(), group.quorum);
    let applied = text::whole(i64::try_from(snapshot.metadata_version).unwrap_or(i64::MAX));
    let told = format!("{applied}, reported by {}", snapshot.answered_by);
    let room = inside.width().saturating_sub(1);
    lines(
        &mut inside.part(1, 0, room, 3),
        &[("leader", leader), ("voters", votes), ("version", told)],
    );
}

fn nodes(app: &App, snapshot: &Snapshot, canvas: &mut Canvas<'_>) {
    let mut inside = canvas.framed("As each node sees it");
    let views = snapshot.nodes.iter().filter_map(|entry| entry.vitals.as_ref());
    let last = views.map(|vitals| vitals.raft.last).max().unwrap_or(0);
    table::draw(&mut inside, COLUMNS, (snapshot.nodes.len(), None), |at| {
        node(snapshot, &NodeRow::new(app, at, &snapshot.nodes[at]), last)
    });
}

fn node(snapshot: &Snapshot, row: &NodeRow<'_>, last: u64) -> Vec<Cell> {
    let entry = row.entry;
    let whole = |number: u64| text::whole(i64::try_from(number).unwrap_or(i64::MAX));
    let raft = entry.vitals.as_ref().map(|vitals| &vitals.raft);
    let said = raft.map(|raft| raft.state.clone()).filter(|state| !state.is_empty());
    let leader =
        raft.map(|raft| raft.leader.map_or_else(|| "none".to_owned(), |leader| leader.to_string()));
    let lag = entry.node.raft.as_ref().and_then(|raft| raft.lag_entries);
    let view = match raft {
        _ if entry.silent.is_some() => (Level::Warn, "no response"),
        None => (Level::Warn, "unknown"),
        Some(raft) if raft.term != snapshot.group.term => (Level::Warn, "another term"),
        Some(raft) if raft.leader != snapshot.group.leader => (Level::Warn, "another leader"),
        Some(raft) if raft.leader.is_none() => (Level::Warn, "no leader"),
        Some(_) => (Level::Info, "ok"),
    };
    vec![
        row.name(),
        Cell::new(part(snapshot, entry), row.app.theme.strong()),
        row.cell(said),
        row.cell(raft.map(|raft| raft.term.to_string())),
        row.cell(leader),
        row.cell(raft.map(|raft| whole(raft.last))),
        row.cell(raft.map(|raft| whole(raft.committed))),
        row.cell(raft.map(|raft| whole(raft.applied))),
        row.cell(raft.map(|raft| whole(last.saturating_sub(raft.applied)))),
        row.cell(lag.map(whole)),
        row.cell(raft.map(|raft| whole(raft.snapshot))),
        row.cell(raft.map(|raft| whole(raft.purged))),
        row.state(view),
        row.age(),
    ]
}
