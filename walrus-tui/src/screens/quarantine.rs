//! The panel of the disks screen for nodes whose quarantine waits for an operator.

use walrus_admin_api::snapshot::{NodeEntry, Snapshot};

use super::node_row::NodeRow;
use crate::{
    app::App,
    format::text,
    model::change::Level,
    view::{Cell, Column, Panel, Table, numbers, words},
};

const COLUMNS: &[Column] =
    &[words("ID", 4, 0), numbers("ENTRIES", 8, 0), numbers("SIZE", 9, 0), words("RECORDS", 18, 0)];

pub(super) fn panel<'a>(app: &'a App, snapshot: &'a Snapshot) -> Option<Panel<'a>> {
    let of_node = |entry: &'a NodeEntry| {
        let view = entry.vitals.as_ref()?.store.quarantine?;
        (view.entries > 0).then_some((NodeRow { app, entry }, view))
    };
    let all: Vec<_> = snapshot.nodes.iter().filter_map(of_node).collect();
    if all.is_empty() {
        return None;
    }
    let table = Table::new(COLUMNS, all.len(), move |at| {
        let (row, view) = &all[at];
        let records = if view.committed_entries > 0 {
            Cell::state(Level::Error, "COMMITTED")
        } else {
            Cell::state(Level::Warn, "maybe committed")
        };
        vec![
            row.name(),
            row.cell(Some(text::amount(view.entries))),
            row.cell(Some(text::size(view.bytes))),
            records,
        ]
    });
    Some(Panel::new("Quarantine: see walrusctl quarantine list", table))
}
