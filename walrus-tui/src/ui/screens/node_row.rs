//! Rows of nodes, as the tables of several screens show them.

use ratatui::style::Style;
use walrus_admin_api::snapshot::{DiskView, NodeEntry, NodeStats, Snapshot};

use crate::{
    app::App,
    model::{change::Level, rates::Rate},
    ui::{
        paint::Canvas,
        table::{self, Cell, Column},
        text,
    },
};

/// Draws a table of all nodes at the top. Returns its height.
pub(super) fn nodes_above(
    app: &App,
    snapshot: &Snapshot,
    canvas: &mut Canvas<'_>,
    title: &str,
    columns: &[Column],
    cells: impl Fn(&NodeRow<'_>) -> Vec<Cell>,
) -> usize {
    let width = canvas.width();
    let height = canvas.height();
    let rows = (snapshot.nodes.len() + 3).min(height / 2);
    let mut top = canvas.part(0, 0, width, rows);
    let nodes = (snapshot.nodes.len(), None);
    table::draw(&mut top.framed(title), columns, nodes, |at| {
        cells(&NodeRow::new(app, at, &snapshot.nodes[at]))
    });
    rows
}

/// Formats the cells of one node. An unknown value is a dash. Data of a node that does not respond
/// is dim.
pub(super) struct NodeRow<'a> {
    pub(super) app: &'a App,
    pub(super) entry: &'a NodeEntry,
    /// Index in the list of nodes, which selects its colour.
    pub(super) at: usize,
    style: Style,
}

impl<'a> NodeRow<'a> {
    pub(super) fn new(app: &'a App, at: usize, entry: &'a NodeEntry) -> Self {
        let style = if entry.silent.is_some() { app.theme.dim() } else { app.theme.text() };
        Self { app, entry, at, style }
    }

    pub(super) fn name(&self) -> Cell {
        Cell::new(self.entry.node.node.to_string(), self.app.theme.node(self.at))
    }

    pub(super) fn address(&self) -> Cell {
        Cell::new(self.entry.node.addresses.client.clone(), self.app.theme.dim())
    }

    pub(super) fn cell(&self, shown: Option<String>) -> Cell {
        Cell::new(shown.unwrap_or_else(|| "-".to_owned()), self.style)
    }

    /// A value from the node's own stats.
    pub(super) fn own(&self, shown: impl FnOnce(&NodeStats) -> String) -> Cell {
        self.cell(self.entry.vitals.as_ref().map(shown))
    }

    /// A time in microseconds; 0 stands for nothing to measure.
    pub(super) fn latency(&self, of: fn(&NodeStats) -> u64) -> Cell {
        let us = self.entry.vitals.as_ref().map(of).filter(|us| *us > 0);
        self.cell(us.map(|us| text::micros(us, self.app.theme.ascii)))
    }

    pub(super) fn disk(&self) -> Option<DiskView> {
        self.entry.vitals.as_ref().and_then(|vitals| vitals.disk)
    }

    pub(super) fn rate(&self) -> Option<Rate> {
        self.app.model.rates.of(self.entry.node.node)
    }

    pub(super) fn per_second(&self, of: impl FnOnce(Rate) -> f64, unit: fn(f64) -> String) -> Cell {
        self.cell(self.rate().map(of).map(unit))
    }

    pub(super) fn state(&self, (level, state): (Level, &str)) -> Cell {
        let theme = self.app.theme;
        Cell::new(format!("{} {state}", theme.sign(level)), theme.level(level))
    }

    /// Age of the node's stats: their age in the snapshot, plus the age of the snapshot.
    pub(super) fn age_text(&self) -> Option<String> {
        let age = self.entry.vitals_age_ms.zip(self.app.model.age_ms(self.app.now));
        age.map(|(then, since)| text::span(then.saturating_add(since)))
    }

    pub(super) fn age(&self) -> Cell {
        Cell::new(self.age_text().unwrap_or_else(|| "-".to_owned()), self.app.theme.dim())
    }
}
