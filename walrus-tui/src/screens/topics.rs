//! The topics screen: size, rates, retention, who writes and who reads, and a preview.

use walrus_admin_api::{
    finding::ObjectKind,
    snapshot::{Snapshot, TopicEntry},
    topic::{TopicStatus, listed},
    usage::Flow,
};
use walrus_types::TimestampMs;

use super::{flow, objects, panels, partitions, topic};
use crate::{
    app::{App, lists::Listing},
    format::text,
    model::{Fetched, change::Level},
    source::Detail,
    view::{Block, Cell, Column, Page, Tone, numbers, rest, words},
};

const COLUMNS: &[Column] = &[
    words("TOPIC", 12, 0),
    words("STATE", 14, 0),
    numbers("PARTS", 5, 3),
    numbers("SIZE", 9, 0),
    numbers("RECORDS", 8, 2),
    numbers("IN/s", 9, 0),
    numbers("OUT/s", 9, 2),
    numbers("RECORDS/s", 9, 6),
    numbers("ERRORS/s", 8, 6),
    numbers("WRITTEN", 11, 3),
    words("RETENTION", 18, 5),
    words("WRITERS", 20, 4),
    rest("READERS", 18, 0),
];

pub(super) fn page<'a>(app: &'a App, snapshot: &'a Snapshot) -> Page<'a> {
    let mut list = panels::list(app, Listing::Topics, COLUMNS, move |(at, _)| {
        Some(cells(app, snapshot.topics.get(at)?))
    });
    if let Some(statuses) = app.model.topics.as_ref().and_then(Fetched::known) {
        list.notes.extend(panels::missing("figures", &statuses.missing));
    }
    let mut page = vec![panels::loaded(app, &Detail::Topics, list).into()];
    let chosen = app.lists.of(Listing::Topics).chosen_row();
    if let Some(entry) = chosen.and_then(|(at, _)| snapshot.topics.get(at))
        && let Some(status) = app.model.topic_status(&entry.topic)
    {
        let mut main = topic::summary(app, status, &Detail::Topics);
        main.push(partitions::of_topic(app, entry).rank(5));
        page.push(Block::Beside { main, side: topic::charts(app, status) });
    }
    page
}

fn cells(app: &App, topic: &TopicEntry) -> Vec<Cell> {
    let worst =
        topic.partitions.iter().min_by_key(|entry| (entry.leader_serves, entry.members.len()));
    let state = |entry| partitions::state(app, topic, entry, ObjectKind::Topic, &topic.topic);
    let mut cells = vec![
        objects::name(app, ObjectKind::Topic, &topic.topic),
        worst.map(state).unwrap_or_default(),
        text::amount(topic.partitions.len() as u64).into(),
    ];
    if let Some(status) = app.model.topic_status(&topic.topic) {
        cells.extend(figures(app, status));
    }
    cells
}

/// The columns from SIZE on.
fn figures(app: &App, status: &TopicStatus) -> [Cell; 10] {
    let stream = flow::stream(app, status, 0.0);
    let writers = stream.producers.iter().map(|producer| (producer.text.clone(), producer.tone));

    [
        status.at_least(text::size(status.bytes)).into(),
        status.at_least(text::amount(status.records)).into(),
        status.at_least(text::bytes(status.now.bytes_in)).into(),
        status.at_least(text::bytes(status.now.bytes_out)).into(),
        status.at_least(text::count(status.now.records_in)).into(),
        errors(status.now),
        ago(app, status.last_write_ms).into(),
        status.retention().into(),
        joined(writers.collect()),
        readers(app, status),
    ]
}

/// The groups of a topic with their lag, in one cell.
pub(super) fn readers(app: &App, status: &TopicStatus) -> Cell {
    let readers =
        flow::readers(app, status).into_iter().map(|reader| match reader.lag.text.as_str() {
            "" => (reader.name.text, reader.name.tone),
            lag => (format!("{} ({lag})", reader.name.text), reader.name.tone),
        });
    joined(readers.collect())
}

/// Several names in one cell, of which those in most trouble come first. The cell has their colour,
/// so it does not name the others.
fn joined(names: Vec<(String, Tone)>) -> Cell {
    let Some(&(_, tone @ Tone::Level(_))) = names.first() else {
        return listed(names.into_iter().map(|(name, _)| name), "-").into();
    };
    let (troubled, others): (Vec<_>, Vec<_>) = names.into_iter().partition(|(_, own)| *own == tone);
    let mut text = listed(troubled.into_iter().map(|(name, _)| name), "-");
    if !others.is_empty() {
        text += " and others";
    }
    Cell::new(text, tone)
}

/// Errors per second.
pub(super) fn errors(flow: Flow) -> Cell {
    let tone = if flow.errors() > 0.0 { Tone::Level(Level::Warn) } else { Tone::Dim };
    Cell::new(text::count(flow.errors()), tone)
}

pub(super) fn ago(app: &App, at: Option<TimestampMs>) -> String {
    let age = at.zip(app.wall()).map(|(at, now)| now.0.max(at.0).abs_diff(at.0));
    age.map_or_else(|| "-".to_owned(), |ms| format!("{} ago", text::span(ms)))
}
