//! The journal: changes of the cluster, from the nodes or observed by this console.

use walrus_admin_api::finding::ObjectKind;
use walrus_types::time::Utc;

use super::{objects, panels};
use crate::{
    app::{App, lists::Listing},
    format::text,
    model::change::{Change, Level, Subject},
    view::{Cell, Column, Line, Page, Panel, Table, rest, words},
};

const COLUMNS: &[Column] = &[words("TIME", 8, 0), words("SUBJECT", 20, 0), rest("EVENT", 10, 0)];

pub(super) fn page(app: &App) -> Page<'_> {
    let listed = app.lists.of(Listing::Changes);
    let change = move |(at, _)| listed.change(&app.model, at);
    let list =
        panels::list(app, Listing::Changes, COLUMNS, move |at| Some(cells(app, &change(at)?)));
    let mut page = vec![list.into()];
    if let Some(change) = listed.chosen_row().and_then(change) {
        let mut lines = vec![Line::sentence(change.text.as_str())];
        if let Some(entry) = change.entry {
            lines.push(Line::sentence(Cell::dim(format!(
                "This is entry {entry}; it can be undone."
            ))));
        }
        let title = format!("{}  {}", Utc::from(change.at), change.subject);
        page.push(Panel::new(title, lines).rank(1).into());
    }
    page
}

/// Some changes, for another screen.
pub(super) fn recent<'a>(app: &'a App, title: &str, changes: Vec<Change>) -> Panel<'a> {
    let table = Table::new(COLUMNS, changes.len(), move |at| cells(app, &changes[at]));
    Panel::new(title, table.or("no changes yet"))
}

fn cells(app: &App, change: &Change) -> Vec<Cell> {
    let name = change.subject.to_string();
    let subject = match &change.subject {
        Subject::Topic(_) => objects::name(app, ObjectKind::Topic, &name),
        Subject::Partition(_) => objects::name(app, ObjectKind::Partition, &name),
        Subject::Node(_) if let Ok(node) = name.parse() => objects::node(app, node),
        Subject::Node(_) | Subject::Cluster | Subject::Other(_) => Cell::strong(name),
    };
    let event = match change.level {
        Level::Info => Cell::from(change.text.as_str()),
        level => Cell::state(level, &change.text),
    };
    vec![Cell::dim(text::clock(change.at)), subject, event]
}
