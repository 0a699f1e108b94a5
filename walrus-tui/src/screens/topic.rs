//! The screens of one topic: its records, and its flow and its partitions with their skew.

use walrus_admin_api::{
    finding::{ObjectKind, count},
    snapshot::{PartitionEntry, TopicEntry},
    topic::{PartitionStatus, TopicStatus},
    usage::Flow,
};

use super::{charts, flow, kafka, objects, panels, partitions, records, topics};
use crate::{
    app::{App, records::Records},
    format::text,
    model::{Fetched, trends::Of},
    place::Location,
    source::Detail,
    view::{Block, Cell, Column, Content, Line, Page, Panel, Table, Window, numbers, words},
};

/// The most lines about schemas. `walrusctl topic describe` shows all of them.
const SCHEMA_LINES_MAX: usize = 6;
const COLUMNS: &[Column] = &[
    numbers("P", 4, 0),
    words("STATE", 14, 0),
    words("LEADER", 6, 0),
    words("REPLICAS", 12, 2),
    numbers("SIZE", 9, 0),
    numbers("SKEW", 4, 0),
    numbers("IN/s", 9, 0),
    numbers("OUT/s", 9, 1),
    numbers("ERRORS/s", 8, 5),
    numbers("LOG START", 14, 4),
    numbers("END", 13, 1),
    numbers("WRITTEN", 11, 3),
];

/// The first tab. A trouble of the topic stands above its records.
pub(super) fn records<'a>(app: &'a App, name: &str) -> Page<'a> {
    if app.model.topic_entry(name).is_none() {
        return panels::notice(name, "The topic does not exist.");
    }
    let mut page = records::page(app, name);
    let is_unread = |records: &Records| records.failed.is_some() && records.items().is_empty();
    let status = Fetched::about(app.model.topic.as_ref(), &name.to_owned());
    if let Some(status) = status
        && app.records.as_ref().is_some_and(is_unread)
    {
        let main = summary(app, status, &Detail::Topic(name.to_owned()));
        page.push(Block::Beside { main, side: charts(app, status) });
    } else if let Some(trouble) = objects::trouble(app, ObjectKind::Topic, name) {
        page.insert(0, Panel::new(name, vec![trouble]).rank(1).into());
    }
    page
}

/// The first tab in the past, which has no records.
pub(super) fn without_records<'a>(app: &'a App, name: &str) -> Page<'a> {
    let why = "Records can only be read in the present, from a running cluster.";
    let mut all = panels::notice("No records", Cell::dim(why));
    all.extend(page(app, name));
    all
}

/// The size and the rates of a topic, for the row of its tabs.
#[must_use]
pub fn figures(app: &App, name: &str) -> String {
    let Some(topic) = app.model.topic_entry(name) else { return String::new() };
    let mut figures = count(topic.partitions.len(), "partition");
    if let Some(status) = Fetched::about(app.model.topic.as_ref(), &name.to_owned()) {
        if app.kind().is_kafka() {
            return figures + &kafka::topics::figures(status);
        }
        let size = status.at_least(text::size(status.bytes));
        figures += &format!(", {size}, in {}/s", text::count(status.now.records_in));
    }
    figures
}

/// The tab of the partitions.
pub(super) fn page<'a>(app: &'a App, name: &str) -> Page<'a> {
    let Some(topic) = app.model.topic_entry(name) else {
        return panels::notice(name, "The topic does not exist.");
    };
    let detail = Detail::Topic(name.to_owned());
    let seen = app.model.topic.as_ref().filter(|seen| seen.of == name);
    // The history of a node has only the list of all topics.
    let listed = || {
        let list = app.model.topics.as_ref().filter(|_| app.past.is_some())?.known()?;
        list.items.iter().find(|status| status.topic == name)
    };
    let status = seen.and_then(|seen| seen.known()).or_else(listed);
    let partitions = if app.kind().is_kafka() {
        kafka::partitions::list(app, topic, status)
    } else {
        let row = move |at: usize| cells(app, topic, &topic.partitions[at], status);
        let table =
            Table::new(COLUMNS, topic.partitions.len(), row).selecting(Window::at(app.link));
        Panel::new("Partitions", table)
    };
    let above = match status {
        Some(status) => {
            Block::Beside { main: summary(app, status, &detail), side: charts(app, status) }
        }
        None => panels::waiting(app, &detail, name).into(),
    };
    vec![above, partitions.into()]
}

/// The facts and the flow of a topic whose figures have come as `detail`.
pub(super) fn summary<'a>(app: &App, status: &TopicStatus, detail: &Detail) -> Vec<Panel<'a>> {
    if app.kind().is_kafka() {
        return kafka::topics::summary(app, status, detail);
    }
    let stream = flow::stream(app, status, status.now.bytes_in);
    vec![
        panels::loaded(app, detail, Panel::new(&status.topic, facts(app, status))).rank(1),
        Panel::new("Writers and readers", Content::Flow(vec![stream], None)).rank(2),
    ]
}

pub(super) fn charts<'a>(app: &'a App, status: &TopicStatus) -> Vec<Panel<'a>> {
    if app.kind().is_kafka() {
        return charts::of_observed_topic(app, &status.topic, 3);
    }
    charts::traffic(app, Of::Topic(status.topic.clone()), 3)
}

fn facts(app: &App, status: &TopicStatus) -> Vec<Line> {
    let bytes = status.at_least(text::size(status.bytes));
    let records = count(status.at_least(text::amount(status.records)), "record");
    let mut lines = Vec::from_iter(objects::trouble(app, ObjectKind::Topic, &status.topic));
    lines.extend([
        Line::fact("size", format!("{bytes}, {records}; retention: {}", status.retention())),
        Line::fact("10 s", rates(status.now)),
        Line::fact("5 min", rates(status.minutes)),
    ]);

    lines.push(Line::fact(
        "configs",
        Cell::from(own_configs(status)).linked(Location::Configs(status.topic.clone())),
    ));
    let schemas = status.schema_lines().take(SCHEMA_LINES_MAX);
    lines.extend(schemas.map(|(label, line)| Line::fact(label, line)));
    lines
}

/// The configs that are set for a topic, in one line.
pub(super) fn own_configs(status: &TopicStatus) -> String {
    let configs: Vec<String> =
        status.configs.iter().map(|(key, value)| format!("{key}={value}")).collect();
    if configs.is_empty() { "the defaults".into() } else { configs.join(" ") }
}

fn rates(flow: Flow) -> String {
    let [records_in, records_out] = [flow.records_in, flow.records_out].map(text::count);
    let [bytes_in, bytes_out] = [flow.bytes_in, flow.bytes_out].map(text::bytes);
    let mut rates =
        format!("in {records_in}/s ({bytes_in}/s), out {records_out}/s ({bytes_out}/s)");
    if flow.errors() > 0.0 {
        rates += &format!(", {} errors/s", text::count(flow.errors()));
    }
    rates
}

fn cells(
    app: &App,
    topic: &TopicEntry,
    entry: &PartitionEntry,
    status: Option<&TopicStatus>,
) -> Vec<Cell> {
    let name = format!("{}/{}", topic.topic, entry.partition);
    let led = status.and_then(|status| status.partition(entry.partition));
    let figure = |of: &dyn Fn(&PartitionStatus) -> String| {
        Cell::from(led.map_or_else(|| "?".to_owned(), of))
    };
    let skew = |led: &PartitionStatus| match status.and_then(|status| status.skew(led)) {
        Some(skew) => format!("{skew:.1}"),
        None => "-".to_owned(),
    };
    vec![
        Cell {
            text: entry.partition.to_string(),
            ..objects::name(app, ObjectKind::Partition, &name)
        },
        partitions::state(app, topic, entry, ObjectKind::Partition, &name),
        partitions::leader(app, entry),
        objects::nodes(&entry.members).into(),
        figure(&|led| text::size(led.bytes)),
        figure(&skew),
        figure(&|led| text::bytes(led.now.bytes_in)),
        figure(&|led| text::bytes(led.now.bytes_out)),
        led.map_or_else(|| Cell::from("?"), |led| topics::errors(led.now)),
        text::whole(entry.log_start.0).into(),
        figure(&|led| text::whole(led.end.0)),
        figure(&|led| topics::ago(app, led.last_write_ms)),
    ]
}
