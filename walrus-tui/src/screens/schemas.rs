//! The schemas screen: the subjects of the registry, and the newest schema of the selected one.

use walrus_admin_api::{
    finding::count,
    schema::{SchemaVersion, SubjectDefinition},
};

use super::panels;
use crate::{
    app::{App, lists::Listing},
    format::schema,
    place::{Location, Subject},
    source::Detail,
    view::{Cell, Column, Line, Page, Panel, numbers, rest, words},
};

const COLUMNS: &[Column] = &[
    words("SUBJECT", 24, 0),
    words("TYPE", 8, 0),
    numbers("VERSIONS", 8, 1),
    numbers("NEWEST", 6, 0),
    numbers("ID", 7, 0),
    rest("CONFIG", 16, 1),
];
/// The most lines of a schema. `walrusctl schema get` prints all.
const LINES_MAX: usize = 1_000;

pub(super) fn page(app: &App) -> Page<'_> {
    let Some(definition) = app.model.defined() else {
        return vec![panels::waiting(app, &Detail::Definition, "Schemas").into()];
    };
    let subjects = Vec::from_iter(&definition.schemas);
    let chosen = app.lists.of(Listing::Subjects).chosen_row();
    let preview = chosen.and_then(|(at, _)| {
        let (name, subject) = subjects.get(at)?;
        Some(text(name, current(subject).next_back()?, 0))
    });
    let list = panels::list(app, Listing::Subjects, COLUMNS, move |(at, _)| {
        subjects.get(at).map(|(name, subject)| cells(name, subject))
    });
    let mut page = vec![panels::loaded(app, &Detail::Definition, list).into()];
    page.extend(preview.map(Into::into));
    page
}

/// The versions that are not deleted.
fn current(subject: &SubjectDefinition) -> impl DoubleEndedIterator<Item = &SchemaVersion> {
    subject.versions.iter().filter(|version| !version.deleted)
}

fn cells(name: &str, subject: &SubjectDefinition) -> Vec<Cell> {
    let newest = current(subject).next_back();
    let config: Vec<String> =
        subject.config.iter().map(|(key, value)| format!("{key}={value}")).collect();
    vec![
        if name.is_empty() {
            Cell::dim("the whole registry")
        } else {
            Cell::strong(name).linked(Location::Versions(Subject::named(name.to_owned())))
        },
        newest.map(|version| version.format.clone()).into(),
        current(subject).count().to_string().into(),
        newest.map(|version| version.version.to_string()).into(),
        newest.and_then(|version| version.id).map(|id| id.to_string()).into(),
        Cell::dim(config.join(" ")),
    ]
}

/// The text of a version from the line `top` on.
pub(super) fn text<'a>(subject: &str, version: &SchemaVersion, top: usize) -> Panel<'a> {
    let lines = schema::lines(&version.schema);
    let top = top.min(lines.len().saturating_sub(1));
    let mut title = format!("{subject}, version {}", version.version);
    if top > 0 {
        title += &format!(", from line {}", top + 1);
    }
    code_panel(title, lines.into_iter().skip(top).map(Cell::code).collect())
}

/// A panel with lines of a schema, up to their limit.
pub(super) fn code_panel<'a>(title: String, lines: Vec<Cell>) -> Panel<'a> {
    let hidden = lines.len().saturating_sub(LINES_MAX);
    let lines = Vec::from_iter(lines.into_iter().take(LINES_MAX).map(Line::sentence));
    let mut panel = Panel::new(title, lines);
    if hidden > 0 {
        panel
            .notes
            .push(format!("{} not shown; walrusctl schema get prints all", count(hidden, "line")));
    }
    panel
}
