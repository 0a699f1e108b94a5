//! Draws tables. Only visible rows are formatted.

use ratatui::style::Style;

use super::{hits::TableHit, paint::Canvas};
pub use crate::app::window::Window;

/// Alignment of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// For text.
    Left,
    /// For numbers.
    Right,
}

#[derive(Debug, Clone, Copy)]
pub struct Column {
    pub title: &'static str,
    /// Width in cells.
    pub width: usize,
    pub side: Side,
    /// Columns with a higher rank are dropped first if there is not enough room.
    pub rank: u8,
    /// Whether the column takes the remaining width.
    pub grows: bool,
}

#[must_use]
pub const fn words(title: &'static str, width: usize, rank: u8) -> Column {
    Column { title, width, side: Side::Left, rank, grows: false }
}

#[must_use]
pub const fn numbers(title: &'static str, width: usize, rank: u8) -> Column {
    Column { title, width, side: Side::Right, rank, grows: false }
}

/// A text column that takes the remaining width, at least `width`.
#[must_use]
pub const fn rest(title: &'static str, width: usize, rank: u8) -> Column {
    Column { title, width, side: Side::Left, rank, grows: true }
}

/// A text with its style.
#[derive(Debug, Clone)]
pub struct Cell {
    pub text: String,
    pub style: Style,
}

impl Cell {
    pub fn new(text: impl Into<String>, style: Style) -> Self {
        Self { text: text.into(), style }
    }
}

impl From<String> for Cell {
    fn from(text: String) -> Self {
        Self::new(text, Style::new())
    }
}

/// Indexes of the columns that fit into `width`.
#[must_use]
pub fn fitting(columns: &[Column], width: usize) -> Vec<usize> {
    let mut kept: Vec<usize> = (0..columns.len()).collect();
    let needed = |kept: &[usize]| kept.iter().map(|at| columns[*at].width + 1).sum::<usize>();
    while kept.len() > 1 && needed(&kept) > width + 1 {
        let goes = kept.iter().copied().max_by_key(|at| (columns[*at].rank, *at)).unwrap_or(0);
        kept.retain(|at| *at != goes);
    }
    kept
}

/// Gives the remaining width to the first column that grows.
fn grown(columns: &[Column], kept: &[usize], width: usize) -> Vec<Column> {
    let mut columns = columns.to_vec();
    let needed: usize = kept.iter().map(|at| columns[*at].width + 1).sum();
    if let Some(at) = kept.iter().find(|at| columns[**at].grows) {
        columns[*at].width += (width + 1).saturating_sub(needed);
    }
    columns
}

/// Draws the titles and the rows from `window.top` on. `row` returns a cell for each column.
pub fn draw(
    canvas: &mut Canvas<'_>,
    columns: &[Column],
    (rows, window): (usize, Option<Window>),
    mut row: impl FnMut(usize) -> Vec<Cell>,
) {
    let theme = canvas.theme;
    let kept = fitting(columns, canvas.width().saturating_sub(2));
    let columns = grown(columns, &kept, canvas.width().saturating_sub(2));
    let mut x = 1;
    let mut titles = Vec::with_capacity(kept.len());
    for at in &kept {
        let column = &columns[*at];
        let mut part = canvas.part(x, 0, column.width, 1);
        let area = part.area();
        titles.push((column.title, area.left(), area.right()));
        column.put(&mut part, &Cell::new(column.title, theme.dim()));
        x += column.width + 1;
    }
    if let Some(window) = window {
        canvas.hit(TableHit { area: canvas.area(), top: window.top, rows, titles });
    }
    let seen = canvas.height().saturating_sub(1);
    let top = window.map_or(0, |window| window.top);
    for line in 0..seen.min(rows.saturating_sub(top)) {
        let cells = row(top + line);
        let mut x = 1;
        for at in &kept {
            if let Some(cell) = cells.get(*at) {
                columns[*at].put(&mut canvas.part(x, line + 1, columns[*at].width, 1), cell);
            }
            x += columns[*at].width + 1;
        }
        if window.is_some_and(|window| window.chosen == top + line) {
            canvas.restyle(line + 1, theme.chosen());
        }
    }
}

impl Column {
    /// Draws a cell with the column's alignment.
    fn put(&self, part: &mut Canvas<'_>, cell: &Cell) {
        match self.side {
            Side::Left => {
                part.put(0, 0, &cell.text, cell.style);
            }
            Side::Right => part.put_right(self.width, 0, &cell.text, cell.style),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_of_the_highest_rank_go_first() {
        let columns = [words("A", 5, 0), words("B", 5, 2), words("C", 5, 1)];
        assert_eq!(fitting(&columns, 17), [0, 1, 2]);
        assert_eq!(fitting(&columns, 16), [0, 2]);
        assert_eq!(fitting(&columns, 11), [0, 2]);
        assert_eq!(fitting(&columns, 1), [0]);
    }
}
