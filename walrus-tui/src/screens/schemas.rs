//! The schemas screen: the subjects of the registry, and the newest schema of the selected one.

use walrus_admin_api::schema::{SchemaVersion, SubjectDefinition};

use super::panels;
use crate::{
    app::{App, lists::Listing},
    format::payload::{self, Format},
    source::{Detail, latest::Payload},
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
        Some(schema(name, current(subject).next_back()?))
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
        if name.is_empty() { Cell::dim("the whole registry") } else { Cell::strong(name) },
        newest.map(|version| version.format.clone()).into(),
        current(subject).count().to_string().into(),
        newest.map(|version| version.version.to_string()).into(),
        newest.and_then(|version| version.id).map(|id| id.to_string()).into(),
        Cell::dim(config.join(" ")),
    ]
}

fn schema<'a>(subject: &str, version: &SchemaVersion) -> Panel<'a> {
    let text = payload::whole(&Payload::of(version.schema.as_bytes()), Format::Json);
    let lines = text.lines().take(LINES_MAX).map(|line| Line::sentence(Cell::code(line)));
    Panel::new(format!("{subject}, version {}", version.version), Vec::from_iter(lines))
}
