//! Draws the lanes of segments or terms, and the map of partitions.

use super::{cell, paint::Canvas, text};
use crate::view::{Field, FieldState, Holding, Lanes};

/// The width of the names of the lanes.
const NAMES: usize = 8;
/// The least width of a span, with the gap behind it.
const SPAN_MIN: usize = 4;

/// The lanes, the labels above them, the times below them, and the legend.
pub(super) fn lanes_height(lanes: &Lanes) -> usize {
    lanes.names.len() + 2 + usize::from(has_copies(lanes))
}

fn has_copies(lanes: &Lanes) -> bool {
    lanes.spans.iter().any(|span| span.holdings.contains(&Holding::Copy))
}

pub(super) fn draw_lanes(canvas: &mut Canvas<'_>, lanes: &Lanes) {
    let theme = canvas.theme;
    let [leader, open, copy] = if theme.ascii { ["#", ":", "="] } else { ["█", "▒", "━"] };
    let times = lanes.names.len() + 1;
    for (lane, name) in lanes.names.iter().enumerate() {
        cell::put(canvas, 1, 1 + lane, name);
    }
    let mut x = NAMES;
    // A time is left out if it would touch the one before it.
    let mut free_from = 0;
    for (span, width) in lanes.widths(canvas.width().saturating_sub(NAMES + 1), SPAN_MIN) {
        let end = x + width - 1;
        let mut label = canvas.part(x, 0, width - 1, 1);
        let after = cell::put(&mut label, 0, 0, &span.label);
        if after + 1 + text::width_cleaned(&span.reason) <= label.width() {
            label.put(after + 1, 0, &span.reason, theme.dim());
        }
        if span.is_chosen {
            label.restyle(0, theme.chosen());
        }
        for (lane, (holding, name)) in span.holdings.iter().zip(&lanes.names).enumerate() {
            let sign = match holding {
                Holding::Nothing => continue,
                Holding::Copy => copy,
                Holding::Leader if span.is_open => open,
                Holding::Leader => leader,
            };
            canvas.repeat(x..end, 1 + lane, sign, theme.tone(name.tone));
            if span.is_open {
                canvas.sign(end, 1 + lane, theme.glyph("▶", ">"), theme.tone(name.tone));
            }
        }
        if let Some(clock) = span.began.map(text::clock)
            && x >= free_from
            && x + clock.len() < canvas.width()
        {
            free_from = canvas.put(x, times, &clock, theme.dim()) + 1;
        }
        x += width;
    }
    if has_copies(lanes) {
        let legend = format!("{leader} led by this node   {open} still open   {copy} a copy");
        canvas.put(NAMES, times + 1, &legend, theme.dim());
    }
}

/// Returns the number of fields that have no room.
pub(super) fn draw_map(canvas: &mut Canvas<'_>, fields: &[Field<'_>]) -> usize {
    let theme = canvas.theme;
    let width = canvas.width().saturating_sub(2).max(1);
    let room = width * canvas.height();
    for (at, field) in fields.iter().take(room).enumerate() {
        let sign = match field.state {
            FieldState::Unknown => "?",
            FieldState::Leaderless => theme.glyph("×", "x"),
            FieldState::Changed => theme.glyph("◆", "@"),
            FieldState::Led => theme.glyph("■", "o"),
        };
        canvas.sign(1 + at % width, at / width, sign, theme.tone(field.tone));
    }
    fields.len().saturating_sub(room)
}
