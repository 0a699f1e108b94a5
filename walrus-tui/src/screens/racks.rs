//! The panel with the bytes that cross racks, by cause.

use walrus_admin_api::{rack::Cause, snapshot::Snapshot, topic::listed};

use crate::{
    app::App,
    format::text,
    model::rates::RackRate,
    view::{Cell, Column, Panel, Table, numbers, rest},
};

const COLUMNS: &[Column] = &[
    rest("CAUSE", 11, 0),
    numbers("ACROSS/s", 9, 0),
    numbers("ACROSS/day", 10, 2),
    numbers("WITHIN/s", 9, 1),
    numbers("UNKNOWN/s", 9, 0),
];

const DAY_SECONDS: f64 = 86_400.0;

/// The sums of all nodes. `None` if no node has a rack, or while there are no rates.
pub(super) fn panel<'a>(app: &App, snapshot: &Snapshot) -> Option<Panel<'a>> {
    if snapshot.nodes.iter().all(|entry| entry.node.rack.is_none()) {
        return None;
    }
    let rates = app.model.rates.total()?.racks;
    let table = Table::new(COLUMNS, rates.len(), move |at| cells(Cause::ALL[at], rates[at]));
    let across: f64 = rates.iter().map(|rate| rate.other).sum();
    let title = format!("All nodes: {}/s across racks", text::bytes(across));
    let mut panel = Panel::new(title, table);
    let mut missing = Vec::new();
    for entry in &snapshot.nodes {
        let is_reported = entry.vitals.as_ref().is_some_and(|stats| stats.racks.is_some());
        if entry.node.state.serves() && (!is_reported || entry.silent.is_some()) {
            missing.push(entry.node.node.to_string());
        }
    }
    if !missing.is_empty() {
        panel.notes.push(format!("without the bytes of {}", listed(missing.into_iter(), "")));
    }
    if [Cause::Produce, Cause::Fetch].iter().any(|cause| rates[*cause as usize].unknown > 0.0) {
        panel.notes.push("some clients have no known rack: set client.racks".to_owned());
    }
    Some(panel)
}

fn cells(cause: Cause, rate: RackRate) -> Vec<Cell> {
    let mut cells = vec![Cell::from(cause.name().to_owned())];
    for bytes in [rate.other, rate.other * DAY_SECONDS, rate.same, rate.unknown] {
        let shown = text::bytes(bytes);
        cells.push(if bytes > 0.0 { Cell::from(shown) } else { Cell::dim(shown) });
    }
    cells
}
