//! The flow of the overview: from producers through topics to groups.

use std::{cmp::Reverse, collections::BTreeSet};

use walrus_admin_api::{
    finding::ObjectKind,
    topic::{TopicLag, TopicStatus},
};
use walrus_types::internal_topics::is_internal;

use super::{objects, panels};
use crate::{
    app::App,
    format::text,
    model::{Fetched, change::Level, flow},
    source::Detail,
    view::{Cell, Content, Line, Panel, Reader, Stream, Tone},
};

/// The producers and the groups of one topic that are named; the others are counted.
const NAMED_MAX: usize = 3;
const TITLE: &str = "Flow from producers through topics to groups";

/// `chosen` is the index of the selected topic.
pub(super) fn panel(app: &App, chosen: Option<usize>) -> Panel<'_> {
    let Some(list) = app.model.topics.as_ref().and_then(Fetched::known) else {
        return panels::waiting(app, &Detail::Topics, TITLE);
    };
    let topics = flow::topics(&app.model);
    if topics.is_empty() {
        let next = Some("walrusctl topic create NAME".to_owned());
        return Panel::new(TITLE, vec![Line { next, ..Line::sentence("There are no topics.") }]);
    }
    let most = topics.iter().map(|topic| topic.now.bytes_in).fold(0.0, f64::max);
    let streams = topics.iter().map(|topic| stream(app, topic, most)).collect();
    let mut panel = Panel::new(TITLE, Content::Flow(streams, chosen));
    let all = list.items.iter().filter(|topic| !is_internal(&topic.topic)).count();
    if all > topics.len() {
        panel.title += &format!(": {} of {} topics", topics.len(), text::amount(all as u64));
    }
    panel.notes.extend(panels::missing("figures", &list.missing));
    panels::loaded(app, &Detail::Topics, panel)
}

/// `most` is the rate into the busiest topic.
pub(super) fn stream(app: &App, topic: &TopicStatus, most: f64) -> Stream {
    let bytes_in = topic.now.bytes_in;
    let weight = [0.0, most / 16.0, most / 3.0].map(|least| u8::from(bytes_in > least));
    Stream {
        producers: producers(app, topic),
        inflow: rate(app, topic, bytes_in, topic.now.errors_in),
        topic: objects::name(app, ObjectKind::Topic, &topic.topic),
        outflow: rate(app, topic, topic.now.bytes_out, topic.now.errors_out),
        readers: readers(app, topic),
        weight: weight.iter().sum(),
    }
}

/// The label of a connection. Failovers cause errors too, so errors alone are only a warning.
fn rate(app: &App, topic: &TopicStatus, bytes: f64, errors: f64) -> Cell {
    let rate = topic.at_least(format_args!("{}/s", text::bytes(bytes)));
    if errors <= 0.0 {
        return if bytes > 0.0 { Cell::from(rate) } else { Cell::dim(rate) };
    }
    let level = match objects::name(app, ObjectKind::Topic, &topic.topic).tone {
        Tone::Level(level) => level,
        _ => Level::Warn,
    };
    let rejected = format!("{}/s rejected", text::count(errors));
    Cell::state(level, if bytes > 0.0 { format!("{rejected}, {rate}") } else { rejected })
}

fn producers(app: &App, topic: &TopicStatus) -> Vec<Cell> {
    let mut names: BTreeSet<&String> = topic.writers.iter().collect();
    // A client whose records are all rejected is no writer, but the finding names it.
    if topic.now.errors_in > 0.0
        && let Some(finding) = app.model.troubles.of(ObjectKind::Topic, &topic.topic)
    {
        let clients = finding.objects().filter(|object| object.kind == ObjectKind::Client);
        names.extend(clients.map(|client| &client.name));
    }
    let mut cells: Vec<Cell> = names.into_iter().map(|name| client(app, name)).collect();
    cells.sort_by_key(|cell| Reverse(level_of(cell)));
    if cells.len() > NAMED_MAX + 1 {
        let more = cells.split_off(NAMED_MAX).len();
        cells.push(Cell::dim(format!("and {more} more")));
    }
    cells
}

/// The groups, the troubled ones and those with most lag first. Without groups, the consumers.
pub(super) fn readers(app: &App, topic: &TopicStatus) -> Vec<Reader> {
    let mut groups = Vec::from_iter(&topic.groups);
    groups.sort_by_key(|(_, lag)| Reverse(lag.lag_records.checked_ilog10()));
    let group = |(name, behind): (&String, &TopicLag)| {
        let name = objects::name(app, ObjectKind::Group, name);
        let tone = level_of(&name).map_or(Tone::Plain, Tone::Level);
        Reader { lag: Cell::new(format!("lag {}", lag(behind)), tone), name }
    };
    let mut readers: Vec<Reader> = groups.into_iter().map(group).collect();
    if readers.is_empty() {
        let consumer =
            |name: &String| Reader { lag: Cell::dim("no group"), name: client(app, name) };
        readers.extend(topic.readers.iter().map(consumer));
    }
    readers.sort_by_key(|reader| Reverse(level_of(&reader.name)));
    if readers.len() > NAMED_MAX + 1 {
        let more = readers.split_off(NAMED_MAX).len();
        readers.push(Reader { lag: Cell::default(), name: Cell::dim(format!("and {more} more")) });
    }
    readers
}

/// The records that a group has not read. With unknown partitions that is a lower bound.
pub(super) fn lag(lag: &TopicLag) -> String {
    let more_than = if lag.unknown > 0 { ">" } else { "" };
    format!("{more_than}{}", text::amount(lag.lag_records))
}

/// Topics and groups stand out more than clients, unless those are in trouble.
fn client(app: &App, name: &str) -> Cell {
    let cell = objects::name(app, ObjectKind::Client, name);
    if cell.tone == Tone::Strong { Cell { tone: Tone::Plain, ..cell } } else { cell }
}

const fn level_of(cell: &Cell) -> Option<Level> {
    if let Tone::Level(level) = cell.tone { Some(level) } else { None }
}
