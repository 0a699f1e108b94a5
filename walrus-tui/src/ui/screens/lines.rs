//! Sentences that are wrapped and not cut off.

use ratatui::style::Style;

use crate::ui::{paint::Canvas, table::Cell, text};

/// A text in a box of this width. `lead` stands before its first line, and blanks before the others.
pub(super) fn paragraph(lead: &str, what: &str, style: Style, width: usize) -> Vec<Cell> {
    let indent = text::width(lead);
    let mut cells = Vec::new();
    for line in text::wrapped(&text::clean(what), width.saturating_sub(indent + 4)) {
        if line.trim().is_empty() {
            continue;
        }
        let lead = if cells.is_empty() { lead } else { "" };
        cells.push(Cell::new(format!("{lead:indent$}{line}"), style));
    }
    cells
}

pub(super) fn put(canvas: &mut Canvas<'_>, lines: &[Cell]) {
    for (row, line) in lines.iter().enumerate() {
        canvas.put(1, row, &line.text, line.style);
    }
}

/// Draws a box with the lines at the top, and returns the room below it: at least half.
pub(super) fn above<'a>(canvas: &'a mut Canvas<'_>, title: &str, lines: &[Cell]) -> Canvas<'a> {
    let width = canvas.width();
    let height = canvas.height();
    let rows = rows(lines, height);
    put(&mut canvas.part(0, 0, width, rows).framed(title), lines);
    canvas.part(0, rows, width, height - rows)
}

/// The same with the box at the bottom.
pub(super) fn below<'a>(canvas: &'a mut Canvas<'_>, title: &str, lines: &[Cell]) -> Canvas<'a> {
    let width = canvas.width();
    let height = canvas.height();
    let rows = rows(lines, height);
    put(&mut canvas.part(0, height - rows, width, rows).framed(title), lines);
    canvas.part(0, 0, width, height - rows)
}

fn rows(lines: &[Cell], height: usize) -> usize {
    if lines.is_empty() { 0 } else { (lines.len() + 2).min(height / 2) }
}
