//! Draws a panel, and says how much room it needs.

use walrus_admin_api::finding::count;

use super::{
    chart, flow, layout::Need, paint::Canvas, pictures, table, text, theme::Theme, writing,
};
use crate::{
    model::change::Level,
    view::{Chart, Content, Panel},
};

/// The rows and the columns that the box takes.
const BOX: usize = 2;
/// Further notes are counted in the last one.
const NOTES_MAX: usize = 3;
/// The rows that a preview of a record asks for.
const RECORD_ROWS: usize = 20;
/// The map of partitions gives way to their list.
const MAP_ROWS: usize = 8;

/// The rows that a panel of this width needs, on a page of this height.
pub(super) fn need(panel: &Panel<'_>, width: usize, height: usize, theme: Theme) -> Need {
    let width = width.saturating_sub(BOX);
    let rows = |least: usize, wanted: usize| (least.min(wanted), wanted, wanted);
    let (least, wanted, most) = match &panel.content {
        Content::Table(table) if table.window.is_some() => rows(height * 2 / 5, table.rows + 1),
        Content::Table(table) => rows(4, table.rows + 1),
        Content::Text(text) => rows(4, writing::height(text, width, theme)),
        Content::Chart(chart) if is_flat(chart) => rows(2 + chart::BELOW, 3 + chart::BELOW),
        Content::Chart(_) => (2 + chart::BELOW, 7 + chart::BELOW, 16 + chart::BELOW),
        Content::Flow(streams, _) => {
            let close = flow::close_height(streams);
            (close.min(4), close, flow::height(streams))
        }
        Content::Lanes(lanes) => rows(7, pictures::lanes_height(lanes)),
        Content::Map(fields) => rows(1, fields.len().div_ceil(width.max(3) - 2).clamp(1, MAP_ROWS)),
        Content::Record(_, _, Some(_)) => rows(1, height),
        Content::Record(item, format, None) => {
            rows(6, writing::record_height(item, *format, width, RECORD_ROWS))
        }
    };
    let short = match &panel.content {
        Content::Text(text) if text.chosen.is_some() => {
            Some(writing::short_height(text, width, theme))
        }
        Content::Flow(..) => Some(wanted),
        _ => None,
    };
    let around = BOX + panel.notes.len().min(NOTES_MAX);
    Need {
        least: least + around,
        wanted: wanted + around,
        most: most + around,
        short: short.map(|short| short + around),
        rank: panel.rank,
        grows: matches!(&panel.content, Content::Chart(chart) if !is_flat(chart)),
    }
}

/// The columns below which a panel cuts names; 0 for one that wraps its text or drops columns.
pub(super) fn width(panel: &Panel<'_>) -> usize {
    match &panel.content {
        Content::Flow(streams, _) => flow::width(streams) + BOX,
        _ => 0,
    }
}

/// Whether a chart has nothing above zero, so that more rows would be empty.
fn is_flat(chart: &Chart<'_>) -> bool {
    let mut points = chart.curves.iter().flat_map(|curve| curve.series.iter());
    !points.any(|point| point.value > Some(0.0))
}

pub(super) fn draw(canvas: &mut Canvas<'_>, panel: &Panel<'_>) {
    let theme = canvas.theme;
    let mut inside = canvas.framed(&panel.title, panel.level);
    let width = inside.width();
    let notes = panel.notes.len().min(NOTES_MAX);
    let rows = inside.height().saturating_sub(notes);
    for (at, note) in panel.notes.iter().take(notes).enumerate() {
        let note = match panel.notes.len() - notes {
            more @ 1.. if at + 1 == notes => {
                format!("! {note} (and {})", count(more, "more warning"))
            }
            _ => format!("! {note}"),
        };
        inside.put(1, rows + at, &note, theme.level(Level::Warn));
    }
    let below = content(&mut inside.part(0, 0, width, rows), &panel.content);
    let right = canvas.width().saturating_sub(2);
    if below > 0 {
        let more = format!(" {} more ", text::amount(below as u64));
        canvas.put_right(right, canvas.height().saturating_sub(1), &more, theme.dim());
    }
    if let Some(ms) = panel.old_ms {
        canvas.put_right(right, 0, &format!(" {} old ", text::span(ms)), theme.level(Level::Warn));
    }
}

/// Returns how many rows or items follow below the visible ones.
fn content(canvas: &mut Canvas<'_>, content: &Content<'_>) -> usize {
    match content {
        Content::Table(table) => return table::draw(canvas, table),
        Content::Text(text) => return writing::draw(canvas, text),
        Content::Flow(streams, chosen) => return flow::draw(canvas, streams, *chosen),
        Content::Map(fields) => return pictures::draw_map(canvas, fields),
        Content::Record(item, format, top) => {
            return writing::draw_record(canvas, item, *format, *top);
        }
        Content::Chart(chart) => chart::draw(canvas, chart),
        Content::Lanes(lanes) => pictures::draw_lanes(canvas, lanes),
    }
    0
}
