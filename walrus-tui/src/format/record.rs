//! The text of a record as lines.

use walrus_admin_api::printable;

use super::{
    payload::{Format, broken, lines, one_line},
    text,
};
use crate::source::latest::{Item, Payload};

/// Width of the labels `key` and `header`, in cells.
pub(crate) const LABEL: usize = 8;

/// Formats a header as `name=value`.
pub(crate) fn header(
    (name, value): &(Payload, Option<Payload>),
    format: Format,
    cells: usize,
) -> String {
    let value =
        value.as_ref().map_or_else(|| "null".to_owned(), |value| one_line(value, format, cells));
    // In Kafka, header names are always text.
    format!("{}={value}", one_line(name, Format::Text, cells))
}

/// A line of a record.
pub(crate) struct Line {
    /// `key` or `header` on the first line of each.
    pub(crate) label: &'static str,
    pub(crate) text: String,
    /// Whether this is a note, such as "null", and not data.
    pub(crate) is_note: bool,
}

/// Formats a record as lines: key, headers, value.
pub(crate) fn detail(item: &Item, format: Format, cells: usize, most: usize) -> Vec<Line> {
    let mut all = Vec::new();
    let narrow = cells.saturating_sub(LABEL).max(1);
    let room = narrow.saturating_mul(most);
    let mut labelled = |label: &'static str, text: &str, is_note| {
        for (at, text) in broken(text, narrow).take(most).enumerate() {
            all.push(Line { label: if at == 0 { label } else { " " }, text, is_note });
        }
    };
    match &item.key {
        Some(key) if key.length == 0 => labelled("key", "empty", true),
        Some(key) => labelled("key", &one_line(key, format, room), false),
        None => labelled("key", "null", true),
    }
    for entry in &item.headers {
        labelled("header", &header(entry, format, room), false);
    }
    if item.more_headers > 0 {
        labelled("header", &format!("and {} more", item.more_headers), true);
    }
    for (of, part) in [("key: ", &item.key), ("", &item.value)] {
        if let Some(schema) = part.as_ref().and_then(|payload| payload.schema.as_ref()) {
            labelled("schema", &format!("{of}{schema}"), true);
        }
        if let Some(doubt) = part.as_ref().and_then(|payload| payload.doubt.as_ref()) {
            labelled("doubt", &format!("{of}{}", printable(doubt)), true);
        }
    }
    let note = |text: String| Line { label: "", text, is_note: true };
    match &item.value {
        None => all.push(note("null (a tombstone: deletes the key in a compacted topic)".into())),
        Some(value) if value.length == 0 => all.push(note("The value is empty.".to_owned())),
        Some(value) => {
            let text = lines(value, format, cells, most.saturating_sub(all.len()));
            let text = text.into_iter();
            all.extend(text.map(|text| Line { label: "", text, is_note: false }));
            let kept = value.bytes.len();
            if kept < value.length {
                let kept = text::bytes(kept as f64);
                all.push(note(format!("The value is truncated to {kept}.")));
            }
        }
    }
    all.truncate(most);
    all
}
