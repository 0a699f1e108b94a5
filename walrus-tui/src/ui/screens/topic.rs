//! The screen of one topic: its clients and configs, and its partitions with their skew.

use walrus_admin_api::{
    snapshot::{PartitionEntry, TopicEntry},
    topic::{PartitionStatus, TopicStatus},
};

use super::{
    lines::{self, paragraph},
    notice::said,
    partitions,
    title::aged,
    topics::ago,
};
use crate::{
    app::App,
    model::{Fetched, STALE_MS},
    ui::{
        paint::Canvas,
        table::{self, Cell, Column, Window, numbers, words},
        text,
    },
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
    numbers("WRITTEN", 9, 3),
    numbers("SEGMENTS", 8, 2),
    words("OPEN REASON", 12, 3),
];

pub(in crate::ui) fn draw(app: &App, name: &str, canvas: &mut Canvas<'_>) {
    let Some(topic) = app.model.topic_entry(name) else {
        return said(canvas, name, "the topic does not exist");
    };
    let seen = app.model.topic.as_ref();
    let theme = canvas.theme;
    let width = canvas.width();
    if let Some((_, at)) = seen.and_then(|seen| seen.newest.as_ref()) {
        aged(app, *at, STALE_MS, canvas);
    }
    let status = seen.and_then(Fetched::known);
    let mut labelled = Vec::new();
    if let Some(why) = seen.and_then(|seen| seen.failed.clone()) {
        labelled.push(("missing", why));
    }
    if let Some(status) = status {
        labelled.extend(facts(status));
        labelled.extend(status.schema_lines().take(SCHEMA_LINES_MAX));
    }
    let mut facts = Vec::new();
    for (label, what) in labelled {
        facts.extend(paragraph(&format!("{label:9}"), &what, theme.text(), width));
    }
    let mut below = lines::above(canvas, name, &facts);
    let mut inside = below.framed("Partitions");
    let rows = topic.partitions.len();
    let window =
        Window { top: 0, chosen: app.link }.fitted(rows, inside.height().saturating_sub(1));
    table::draw(&mut inside, COLUMNS, (rows, Some(window)), |at| {
        cells(app, topic, &topic.partitions[at], status)
    });
}

fn facts(status: &TopicStatus) -> [(&'static str, String); 6] {
    let bytes = status.at_least(text::bytes(status.bytes as f64));
    let records = status.at_least(text::count(status.records as f64));
    let configs: Vec<String> =
        status.configs.iter().map(|(key, value)| format!("{key}={value}")).collect();
    [
        ("size", format!("{bytes}, {records} records; retention: {}", status.retention())),
        ("10 s", status.now.to_string()),
        ("5 min", status.minutes.to_string()),
        ("writers", status.written_by()),
        ("readers", status.read_by()),
        ("configs", if configs.is_empty() { "the defaults".to_owned() } else { configs.join(" ") }),
    ]
}

fn cells(
    app: &App,
    topic: &TopicEntry,
    entry: &PartitionEntry,
    status: Option<&TopicStatus>,
) -> Vec<Cell> {
    let (level, state) = partitions::state(app, topic, entry);
    let led = status.and_then(|status| status.partition(entry.partition));
    let figure = |of: &dyn Fn(&PartitionStatus) -> String| {
        Cell::from(led.map_or_else(|| "?".to_owned(), of))
    };
    let skew = |led: &PartitionStatus| match status.and_then(|status| status.skew(led)) {
        Some(skew) => format!("{skew:.1}"),
        None => "-".to_owned(),
    };
    vec![
        Cell::from(entry.partition.to_string()),
        Cell::new(format!("{} {state}", app.theme.sign(level)), app.theme.level(level)),
        Cell::from(partitions::leader_of(app, entry)),
        Cell::from(partitions::copies_of(&entry.members)),
        figure(&|led| text::bytes(led.bytes as f64)),
        figure(&skew),
        figure(&|led| text::bytes(led.now.bytes_in)),
        figure(&|led| text::bytes(led.now.bytes_out)),
        figure(&|led| format!("{:.1}", led.now.errors())),
        Cell::from(text::whole(entry.log_start.0)),
        figure(&|led| text::whole(led.end.0)),
        figure(&|led| ago(app, led.last_write_ms)),
        Cell::from(entry.segments.to_string()),
        Cell::new(entry.reason.clone(), app.theme.dim()),
    ]
}
