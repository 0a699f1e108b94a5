//! A table. A renderer asks only for the rows that it shows.

use std::borrow::Cow;

use super::Cell;
pub use crate::window::Window;

/// Alignment of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// For text.
    Left,
    /// For numbers.
    Right,
}

#[derive(Debug, Clone)]
pub struct Column {
    pub title: Cow<'static, str>,
    /// The usual number of characters.
    pub width: usize,
    pub side: Side,
    /// Columns with a higher rank are dropped first if there is not enough room.
    pub rank: u8,
    /// Whether the column takes the remaining width.
    pub grows: bool,
}

#[must_use]
pub const fn words(title: &'static str, width: usize, rank: u8) -> Column {
    Column { title: Cow::Borrowed(title), width, side: Side::Left, rank, grows: false }
}

#[must_use]
pub const fn numbers(title: &'static str, width: usize, rank: u8) -> Column {
    Column { title: Cow::Borrowed(title), width, side: Side::Right, rank, grows: false }
}

/// A text column that takes the remaining width, at least `width`.
#[must_use]
pub const fn rest(title: &'static str, width: usize, rank: u8) -> Column {
    Column { title: Cow::Borrowed(title), width, side: Side::Left, rank, grows: true }
}

pub struct Table<'a> {
    pub columns: Vec<Column>,
    pub rows: usize,
    /// Returns a cell for each column of a row.
    pub row: Box<dyn Fn(usize) -> Vec<Cell> + 'a>,
    /// Set for the one table of a screen whose rows can be selected.
    pub window: Option<Window>,
    /// What is shown if there are no rows.
    pub empty: &'static str,
}

impl<'a> Table<'a> {
    #[must_use]
    pub fn new(columns: &[Column], rows: usize, row: impl Fn(usize) -> Vec<Cell> + 'a) -> Self {
        Self { columns: columns.to_vec(), rows, row: Box::new(row), window: None, empty: "none" }
    }

    #[must_use]
    pub fn selecting(self, window: Window) -> Self {
        Self { window: Some(window), ..self }
    }

    /// The same table without the columns of these titles.
    #[must_use]
    pub fn without(mut self, titles: &[&str]) -> Self {
        let is_kept = |column: &Column| !titles.contains(&column.title.as_ref());
        let kept: Vec<bool> = self.columns.iter().map(is_kept).collect();
        self.columns.retain(is_kept);
        let whole_row = self.row;
        let row = move |at| {
            let cells = whole_row(at).into_iter().zip(&kept);
            cells.filter_map(|(cell, is_kept)| is_kept.then_some(cell)).collect()
        };
        Self { row: Box::new(row), ..self }
    }

    #[must_use]
    pub fn or(self, empty: &'static str) -> Self {
        Self { empty, ..self }
    }
}
