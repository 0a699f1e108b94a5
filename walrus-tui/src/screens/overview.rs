//! The overview: the verdict with its reasons, the flow of data, charts, nodes and recent changes.

use walrus_admin_api::snapshot::Snapshot;

use super::{charts, events, flow, journeys, node_row::NodeRow, nodes};
use crate::{
    app::App,
    format::text,
    model::{
        change::{Change, Level},
        verdict::{self, Fact, HealthSummary},
    },
    place::Link,
    view::{Block, Cell, Column, Content, Line, Page, Panel, Table, Text, numbers, rest, words},
};

/// The journal has the older ones.
const CHANGES_SHOWN: usize = 8;
const NODES: &[Column] = &[
    words("RACK", 12, 0),
    words("ID", 4, 0),
    rest("STATE", 11, 0),
    numbers("LEADS", 6, 2),
    numbers("IN/s", 9, 1),
    numbers("OUT/s", 9, 3),
    numbers("CPU", 5, 4),
    words("DISK", 16, 2),
    numbers("AGE", 7, 0),
];

pub(super) fn page<'a>(app: &'a App, snapshot: &'a Snapshot) -> Page<'a> {
    let verdict = verdict::verdict(&app.model, app.now);
    // The selection goes through the findings, and then through the topics of the flow.
    let topic = app.link.checked_sub(verdict.facts.len());
    let health = health(app, &verdict);
    // Segments roll all the time. The journal has those changes.
    let changes = app.model.headlines.lines().rev().map(Change::from);
    let notable = changes.filter(|change| !change.is_routine || change.level > Level::Info);
    let recent = Vec::from_iter(notable.take(CHANGES_SHOWN));
    let mut main = vec![flow::panel(app, topic)];
    // A small terminal has room for the times or for the nodes, and the selection decides.
    let rank = if topic.is_some() { 1 } else { 2 };
    main.extend(journeys::of_flow(app, topic).map(|panel| panel.rank(rank)));
    main.push(by_rack(app, snapshot).rank(1));
    if !recent.is_empty() {
        main.push(events::recent(app, "Recent changes", recent).rank(4));
    }
    let all: Vec<_> = snapshot.nodes.iter().map(|entry| entry.node.node).collect();
    let charts = charts::of_nodes(app, &all).into_iter().zip([2, 3].into_iter().chain(5..));
    let side = charts.map(|(chart, rank)| chart.rank(rank)).collect();
    vec![health.into(), Block::Beside { main, side }]
}

/// The verdict with its reasons.
pub(super) fn health<'a>(app: &App, verdict: &HealthSummary) -> Panel<'a> {
    let mut lines: Vec<Line> = verdict.facts.iter().map(line).collect();
    // A consequence often has the same remedy as its cause, which is said once.
    let mut remedy = None;
    for line in &mut lines {
        if line.is_nested {
            line.next.take_if(|next| Some(&*next) == remedy.as_ref());
        } else {
            remedy.clone_from(&line.next);
        }
    }
    let chosen = (app.link < verdict.facts.len()
        && verdict.facts.iter().any(|fact| fact.finding.is_some()))
    .then_some(app.link);
    let mut health = Panel::new(verdict.title(), Content::Text(Text { lines, chosen }));
    health.level = Some(verdict.level);
    health
}

fn line(fact: &Fact) -> Line {
    let Some(finding) = &fact.finding else {
        return Line::sentence(Cell::state(fact.level, &fact.text));
    };
    let mut cell = match fact.level {
        Level::Info => Cell::from(format!("- {}", fact.text)),
        level => Cell::state(level, &fact.text),
    };
    if let Some(object) = &finding.object {
        cell = cell.linked(Link::to(object.kind, &object.name));
    }
    let is_nested = finding.caused_by.is_some();
    Line { is_nested, ..Line::of_finding(cell, finding) }
}

fn by_rack<'a>(app: &'a App, snapshot: &'a Snapshot) -> Panel<'a> {
    let mut entries = Vec::from_iter(&snapshot.nodes);
    entries.sort_by_key(|entry| &entry.node.rack);
    let has_racks = entries.iter().any(|entry| entry.node.rack.is_some());
    let skipped = usize::from(!has_racks);
    let table = Table::new(&NODES[skipped..], entries.len(), move |at| {
        let entry = entries[at];
        let row = NodeRow { app, entry };
        let is_first_of_rack = at == 0 || entries[at - 1].node.rack != entry.node.rack;
        let rack = if is_first_of_rack { entry.node.rack.clone().into() } else { Cell::default() };
        let mut cells = vec![
            rack,
            row.name(),
            row.state(nodes::state(entry)),
            text::amount(app.model.figures.leads(entry.node.node)).into(),
            row.per_second(|rate| rate.bytes_in, text::bytes),
            row.per_second(|rate| rate.bytes_out, text::bytes),
            row.cpu(),
            row.bar(row.disk().map(|disk| (disk.used_bytes(), disk.total_bytes))),
            row.age(),
        ];
        cells.split_off(skipped)
    });
    Panel::new(if has_racks { "Nodes by rack" } else { "Nodes" }, table)
}
