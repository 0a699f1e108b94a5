//! Standard output, standard error, and tables.

use std::{
    fmt::Display,
    io::{self, Write as _},
};

use crate::failure::{Failure, Result};

/// The narrowest column, and the least space after a cell.
const COLUMN_MIN: usize = 6;
const GAP: usize = 2;

pub(crate) fn print(text: impl AsRef<[u8]>) -> Result<()> {
    let mut out = io::stdout().lock();
    let written = out.write_all(text.as_ref()).and_then(|()| out.flush());
    written.map_err(|why| Failure::new(format!("cannot write to standard output: {why}")))
}

/// Writes a line to standard error. If that fails, there is no other place to say so.
pub(crate) fn note(line: impl Display) {
    drop(writeln!(io::stderr(), "{line}"));
}

/// Rows whose cells are aligned by spaces.
#[derive(Debug, Default)]
pub(crate) struct Table(Vec<Vec<String>>);

impl Table {
    /// A table whose first row has these titles, which are separated by spaces.
    pub(crate) fn titled(titles: &str) -> Self {
        Self(vec![titles.split(' ').map(str::to_owned).collect()])
    }

    pub(crate) fn row(&mut self, cells: &[&dyn Display]) {
        self.0.push(cells.iter().map(ToString::to_string).collect());
    }

    pub(crate) fn text(&self) -> String {
        let mut widths = Vec::new();
        for row in &self.0 {
            widths.resize(widths.len().max(row.len()), COLUMN_MIN);
            for (width, cell) in widths.iter_mut().zip(row) {
                *width = (cell.chars().count() + GAP).max(*width);
            }
        }
        let mut text = String::new();
        for row in &self.0 {
            let mut line = String::new();
            for (width, cell) in widths.iter().zip(row) {
                line += cell;
                line += &" ".repeat(width - cell.chars().count());
            }
            text += line.trim_end();
            text.push('\n');
        }
        text
    }
}

pub(crate) fn joined(items: impl IntoIterator<Item = impl Display>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}
