//! The versions of a subject, with the text of the selected one and its changes.

use walrus_admin_api::{finding::count, schema::SchemaVersion};

use super::{panels, schemas};
use crate::{
    app::App,
    format::schema::{self, Compared},
    place::{Link, Location, Subject},
    source::Detail,
    view::{Block, Cell, Column, Line, Page, Panel, Table, Tone, Window, numbers, rest, words},
};

const COLUMNS: &[Column] = &[
    numbers("VERSION", 7, 0),
    numbers("ID", 7, 0),
    words("TYPE", 8, 0),
    words("COMPARISON", 19, 0),
    rest("REFERENCES", 10, 1),
];
/// Scrolling leaves this number of lines of the changes.
const LAST_LINES: usize = 10;
/// Red and green are for levels, so changes have other colours, and their signs.
const ADDED: Tone = Tone::Node(2);
const REMOVED: Tone = Tone::Node(3);

pub(super) fn page<'a>(app: &'a App, subject: &Subject) -> Page<'a> {
    if app.model.defined().is_none() {
        return vec![panels::waiting(app, &Detail::Definition, &subject.name).into()];
    }
    let versions = app.versions(&subject.name);
    let at = app.link.min(versions.len().saturating_sub(1));
    let Some(chosen) = versions.get(at).copied() else {
        return panels::notice(&subject.name, "The subject does not exist, or has no versions.");
    };
    let base = match subject.base {
        Some(number) => versions.iter().find(|version| version.version == number).copied(),
        None => versions.get(at + 1).copied(),
    };
    let title = format!("{} of {}", count(versions.len(), "version"), subject.name);
    let name = subject.name.clone();
    let rows = versions.len();
    let row = move |row: usize| cells(&name, versions[row], chosen, base);
    let table = Table::new(COLUMNS, rows, row).selecting(Window::at(at));
    let list = panels::loaded(app, &Detail::Definition, Panel::new(title, table));
    let changes = match (base, subject.base) {
        (Some(base), _) => changes(base, chosen, app.schema_top),
        (None, Some(number)) => no_changes(format!("The subject has no version {number}.")),
        (None, None) => no_changes("This is the oldest version.".to_owned()),
    };
    let text = schemas::text(&subject.name, chosen, app.schema_top);
    vec![list.into(), Block::Beside { main: vec![changes], side: vec![text] }]
}

fn cells(
    name: &str,
    version: &SchemaVersion,
    chosen: &SchemaVersion,
    base: Option<&SchemaVersion>,
) -> Vec<Cell> {
    let comparison = if base.is_some_and(|base| base.version == version.version) {
        Cell::strong("base of the changes")
    } else if version.version == chosen.version {
        Cell::dim("selected")
    } else {
        let place =
            Location::Versions(Subject { name: name.to_owned(), base: Some(version.version) });
        let link = Link { row: Some(chosen.version.to_string()), ..place.into() };
        Cell::new("compare with this", Tone::Node(0)).linked(link)
    };
    let references = Vec::from_iter(version.references.iter().map(|other| other.name.as_str()));
    vec![
        version.version.to_string().into(),
        version.id.map(|id| id.to_string()).into(),
        version.format.as_str().into(),
        comparison,
        Cell::dim(references.join(", ")),
    ]
}

fn no_changes<'a>(why: String) -> Panel<'a> {
    Panel::new("Changes", vec![Line::sentence(Cell::dim(why))])
}

/// The changes from the line `top` on, as far as that leaves some in view.
fn changes<'a>(base: &SchemaVersion, chosen: &SchemaVersion, top: usize) -> Panel<'a> {
    let line = |compared| {
        let (text, tone) = match compared {
            Compared::Same(line) => (format!("  {line}"), Tone::Dim),
            Compared::Removed(line) => (format!("- {line}"), REMOVED),
            Compared::Added(line) => (format!("+ {line}"), ADDED),
            Compared::Gap => ("...".to_owned(), Tone::Dim),
        };
        Cell { tone, ..Cell::code(text) }
    };
    let mut cells =
        Vec::from_iter(schema::compare(&base.schema, &chosen.schema).into_iter().map(line));
    cells.drain(..top.min(cells.len().saturating_sub(LAST_LINES)));
    if cells.is_empty() {
        cells.push(Cell::dim("The texts are the same."));
    }
    let title = format!("Changes from version {} to {}", base.version, chosen.version);
    schemas::code_panel(title, cells)
}
