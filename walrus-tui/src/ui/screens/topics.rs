//! The topics screen: size, rates, retention, who writes and who reads.

use walrus_admin_api::{snapshot::TopicEntry, topic::TopicStatus};
use walrus_types::TimestampMs;

use super::{
    notice::nothing_yet,
    partitions,
    title::{aged, title},
};
use crate::{
    app::{App, lists::Listing},
    model::{STALE_MS, change::Level},
    ui::{
        paint::Canvas,
        table::{self, Cell, Column, numbers, rest, words},
        text,
    },
};

const COLUMNS: [Column; 13] = [
    words("TOPIC", 12, 0),
    words("STATE", 14, 0),
    numbers("PARTS", 5, 3),
    numbers("SIZE", 9, 0),
    numbers("RECORDS", 8, 2),
    numbers("IN/s", 9, 0),
    numbers("OUT/s", 9, 1),
    numbers("RECORDS/s", 9, 6),
    numbers("ERRORS/s", 8, 6),
    numbers("WRITTEN", 9, 2),
    words("RETENTION", 18, 5),
    words("WRITERS", 20, 4),
    rest("READERS", 18, 1),
];

pub(super) fn draw(app: &App, canvas: &mut Canvas<'_>) {
    let Some(snapshot) = app.model.seen() else { return nothing_yet(app, canvas) };
    let listed = app.lists.of(Listing::Topics);
    let seen = app.model.topics.as_ref();
    let mut note = seen
        .and_then(|seen| seen.failed.as_ref())
        .map(|why| format!("! sizes and rates are missing: {why}"));
    if let Some((list, at)) = seen.and_then(|seen| seen.newest.as_ref()) {
        aged(app, *at, STALE_MS, canvas);
        if note.is_none()
            && let Some(missing) = list.missing.first()
        {
            note = Some(format!("! the figures of {} are missing: {}", missing.node, missing.why));
        }
    }
    let mut inside = canvas.framed(&title(app, Listing::Topics, "topics"));
    let width = inside.width();
    let theme = inside.theme;
    let height = inside.height().saturating_sub(usize::from(note.is_some()));
    let window = listed.window.fitted(listed.rows.len(), height.saturating_sub(1));
    let shown = listed.rows.iter().skip(window.top).take(height);
    let rows: Vec<Vec<Cell>> =
        shown.filter_map(|row| snapshot.topics.get(row.0)).map(|topic| cells(app, topic)).collect();
    // Names and states get the room that they need.
    let mut columns = COLUMNS;
    for at in [0, 1, 10, 11, 12] {
        let widths = rows.iter().filter_map(|row| row.get(at)).map(|cell| text::width(&cell.text));
        columns[at].width =
            widths.max().unwrap_or(0).min(width * 2 / 5).max(columns[at].title.len());
    }
    table::draw(
        &mut inside.part(0, 0, width, height),
        &columns,
        (listed.rows.len(), Some(window)),
        |at| rows.get(at - window.top).cloned().unwrap_or_default(),
    );
    inside.put(1, height, &note.unwrap_or_default(), theme.level(Level::Warn));
}

fn cells(app: &App, topic: &TopicEntry) -> Vec<Cell> {
    let theme = app.theme;
    let worst =
        topic.partitions.iter().min_by_key(|entry| (entry.leader_serves, entry.members.len()));
    let (level, state) =
        worst.map_or((Level::Info, ""), |entry| partitions::state(app, topic, entry));
    let mut cells = vec![
        Cell::new(topic.topic.clone(), theme.strong()),
        Cell::new(format!("{} {state}", theme.sign(level)), theme.level(level)),
        Cell::from(topic.partitions.len().to_string()),
    ];
    if let Some(status) = app.model.topic_status(&topic.topic) {
        cells.extend(figures(app, status).map(Cell::from));
    }
    cells
}

/// The columns from SIZE on.
fn figures(app: &App, status: &TopicStatus) -> [String; 10] {
    [
        status.at_least(text::bytes(status.bytes as f64)),
        status.at_least(text::count(status.records as f64)),
        status.at_least(text::bytes(status.now.bytes_in)),
        status.at_least(text::bytes(status.now.bytes_out)),
        status.at_least(text::count(status.now.records_in)),
        format!("{:.1}", status.now.errors()),
        ago(app, status.last_write_ms),
        status.retention(),
        status.written_by(),
        status.read_by(),
    ]
}

pub(super) fn ago(app: &App, at: Option<TimestampMs>) -> String {
    let age = at.zip(app.wall()).map(|(at, now)| now.0.max(at.0).abs_diff(at.0));
    age.map_or_else(|| "-".to_owned(), |ms| format!("{} ago", text::span(ms)))
}
