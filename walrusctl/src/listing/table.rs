//! Tables, and their layout as text.

use std::fmt;

use unicode_width::UnicodeWidthStr as _;
use walrus_admin_api::printable;
use walrus_diagnosis::why::nearest;

use crate::failure::{Exit, Failure};

/// What stands between two columns.
pub(super) const GAP: &str = "  ";

/// Alignment of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flush {
    /// For text.
    Left,
    /// For numbers.
    Right,
}

/// The result of a command that lists something. Unless it is [`Self::nested`], each row stands for
/// the item at the same position in the field `items` of the command's document.
#[derive(Debug)]
pub struct Table {
    pub(super) head: Vec<(&'static str, Flush)>,
    pub(super) rows: Vec<Vec<String>>,
    pub(super) origins: Vec<Origin>,
    pub(super) spare: Vec<&'static str>,
    pub(super) footer: String,
    pub(super) empty_text: Option<&'static str>,
}

/// What a row stands for in the document.
#[derive(Debug, Clone, Copy)]
pub struct Origin {
    pub(super) field: &'static str,
    pub(super) item: usize,
    pub(super) part: Option<(&'static str, usize)>,
}

impl Origin {
    /// The item at this position of the field `items`.
    pub const fn item(position: usize) -> Self {
        Self::in_field("items", position)
    }

    /// The item at this position of another field.
    pub const fn in_field(field: &'static str, position: usize) -> Self {
        Self { field, item: position, part: None }
    }

    /// The element at this position of a list in the item.
    #[must_use]
    pub const fn part(self, field: &'static str, position: usize) -> Self {
        Self { part: Some((field, position)), ..self }
    }
}

impl Table {
    pub fn new(head: &[(&'static str, Flush)], rows: Vec<Vec<String>>) -> Self {
        let origins = (0..rows.len()).map(Origin::item).collect();
        let head = head.to_vec();
        Self { head, rows, origins, spare: Vec::new(), footer: String::new(), empty_text: None }
    }

    /// Sets a line that stands in place of the table if that has no rows.
    #[must_use]
    pub fn if_empty(self, line: &'static str) -> Self {
        let empty_text = if self.rows.is_empty() { Some(line) } else { None };
        Self { empty_text, ..self }
    }

    /// Names the columns that a narrow terminal hides first, in that order.
    #[must_use]
    pub fn spare(mut self, titles: &[&'static str]) -> Self {
        self.spare.extend(titles);
        self
    }

    /// Removes the columns with these titles, which the cluster cannot fill.
    #[must_use]
    pub fn without(mut self, titles: &[&str]) -> Self {
        for column in (0..self.head.len()).rev() {
            if !titles.contains(&self.head[column].0) {
                continue;
            }
            self.head.remove(column);
            for row in self.rows.iter_mut().filter(|row| column < row.len()) {
                row.remove(column);
            }
        }
        self
    }

    /// Adds whole lines below the table. No filter hides them, because they report problems.
    #[must_use]
    pub fn footer(mut self, lines: &str) -> Self {
        self.footer += lines;
        self
    }

    /// For a document whose items are not the rows: sets the origin of each row.
    #[must_use]
    pub fn nested(self, origins: Vec<Origin>) -> Self {
        assert_eq!(origins.len(), self.rows.len(), "each row has an origin");
        Self { origins, ..self }
    }

    pub(super) fn cell(&self, row: usize, column: usize) -> &str {
        self.rows[row].get(column).map_or("", String::as_str)
    }

    /// Finds a column by its title. Only letters and digits count, in any case.
    pub(super) fn column(&self, name: &str) -> Result<usize, Failure> {
        let letters = |text: &str| text.to_lowercase().replace(|c: char| !c.is_alphanumeric(), "");
        let wanted = letters(name);
        if !wanted.is_empty()
            && let Some(column) = self.head.iter().position(|(title, _)| letters(title) == wanted)
        {
            return Ok(column);
        }
        let titles = self.head.iter().filter(|(title, _)| !title.is_empty());
        let names: Vec<String> = titles.map(|(title, _)| flag_name(title)).collect();
        let mut why = format!("{name:?}");
        if let Some(similar) = nearest(name, names.iter().map(String::as_str)) {
            why += &format!("; did you mean {similar}?");
        }
        let failure = Failure::new(Exit::Usage, "this list has no such column", why);
        Err(failure.next(format!("use one of {}", names.join(", "))))
    }
}

/// The title of a column as people type it in a flag.
pub(super) fn flag_name(title: &str) -> String {
    title.to_lowercase().replace(' ', "-")
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.empty_text {
            Some(line) => write!(f, "{line}\n{}", self.footer),
            None => write!(f, "{}{}", table(&self.head, &self.rows), self.footer),
        }
    }
}

/// A cell as it is printed.
pub(super) fn shown(cell: &str) -> String {
    if cell.is_empty() { "-".to_owned() } else { printable(cell).into_owned() }
}

/// Formats a table. An empty cell becomes a dash. Control characters are escaped, so that each row
/// is one line.
pub fn table(head: &[(&str, Flush)], rows: &[Vec<String>]) -> String {
    let mut lines = vec![head.iter().map(|(title, _)| (*title).to_owned()).collect()];
    for row in rows {
        let cell = |column| shown(row.get(column).map_or("", String::as_str));
        lines.push((0..head.len()).map(cell).collect());
    }
    let flushes: Vec<Flush> = head.iter().map(|(_, flush)| *flush).collect();
    aligned(&flushes, &lines)
}

/// Pads the cells of all lines, so that they form columns.
pub(super) fn aligned(flushes: &[Flush], lines: &[Vec<String>]) -> String {
    let widest = |column: usize| lines.iter().map(|line| line[column].width()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..flushes.len()).map(widest).collect();
    let mut text = String::new();
    for line in lines {
        let mut cells = Vec::new();
        for (column, cell) in line.iter().enumerate() {
            let blanks = " ".repeat(widths[column] - cell.width());
            cells.push(match flushes[column] {
                Flush::Left => format!("{cell}{blanks}"),
                Flush::Right => format!("{blanks}{cell}"),
            });
        }
        text += cells.join(GAP).trim_end();
        text.push('\n');
    }
    text
}
