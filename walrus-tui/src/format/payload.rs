//! Formats keys, values and headers of records as text, JSON or hex.

use unicode_width::UnicodeWidthChar as _;
use walrus_admin_api::printable_bytes;

use super::text;
use crate::source::latest::{PAYLOAD_BYTES_MAX, Payload};

/// Format of payloads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Format {
    /// Text; bytes that are not UTF-8 are shown as `\xff`.
    #[default]
    Text,
    /// Indented JSON; a payload that is not JSON is shown as text.
    Json,
    /// Hexadecimal bytes.
    Hex,
}

/// Bytes per line of hex.
const HEX_BYTES: usize = 16;
/// Maximum number of bytes that are read for a one-line preview of JSON.
const LINE_BYTES_MAX: usize = 16 << 10;
/// Maximum number of lines of a payload.
pub const LINES_MAX: usize = 10_000;
/// Maximum indentation of JSON, in cells.
const INDENT_MAX: usize = 40;

impl Format {
    /// The next format in the cycle.
    #[must_use]
    pub const fn next(self) -> Self {
        match self {
            Self::Text => Self::Json,
            Self::Json => Self::Hex,
            Self::Hex => Self::Text,
        }
    }

    /// The name in titles.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Text => "text",
            Self::Json => "JSON",
            Self::Hex => "hex",
        }
    }
}

/// Formats the start of a payload as one line that fills at least `cells` cells, if it is that
/// long.
#[must_use]
pub fn one_line(payload: &Payload, format: Format, cells: usize) -> String {
    let first = |bytes: usize| &payload.bytes[..payload.bytes.len().min(bytes)];
    match format {
        Format::Hex => hex(&payload.raw().bytes[..payload.raw().bytes.len().min(cells / 3 + 2)]),
        Format::Json if payload.is_json => {
            let json = spaced(first(LINE_BYTES_MAX.max(cells.saturating_mul(4))), None, 1);
            printable_bytes(&json).into_owned()
        }
        Format::Text | Format::Json => printable_bytes(first(enough(cells))).into_owned(),
    }
}

/// Formats a payload as at most `most` lines, each up to `cells` wide.
#[must_use]
pub fn lines(payload: &Payload, format: Format, cells: usize, most: usize) -> Vec<String> {
    if format == Format::Hex {
        let rows = payload.raw().bytes.chunks(HEX_BYTES).take(most).enumerate();
        return rows.map(|(row, bytes)| hex_row(row * HEX_BYTES, bytes)).collect();
    }
    let spaced = ((format == Format::Json || payload.encoded.is_some()) && payload.is_json)
        .then(|| spaced(&payload.bytes, Some(INDENT_MAX.min(cells / 2)), most));
    let bytes = spaced.as_ref().unwrap_or(&payload.bytes);
    let bytes = bytes.strip_suffix(b"\n").unwrap_or(bytes);
    let mut lines = Vec::new();
    for line in bytes.split(|byte| *byte == b'\n') {
        let room = most - lines.len();
        if room == 0 {
            break;
        }
        let line = &line[..line.len().min(enough(cells.saturating_mul(room)))];
        lines.extend(broken(&printable_bytes(line), cells).take(room));
    }
    lines
}

/// Formats a payload for a file or the clipboard, without line wrapping.
#[must_use]
pub fn whole(payload: &Payload, format: Format) -> String {
    lines(payload, format, PAYLOAD_BYTES_MAX, LINES_MAX).join("\n")
}

/// Number of bytes that always fill `cells` + 1 cells, since a character has at most 4 bytes.
const fn enough(cells: usize) -> usize {
    cells.saturating_add(1).saturating_mul(4)
}

/// Wraps a text at `cells`, also within words, and escapes control characters.
pub fn broken(text: &str, cells: usize) -> impl Iterator<Item = String> {
    let text = text::clean(text);
    let mut begin = Some(0);
    std::iter::from_fn(move || {
        let rest = &text[begin?..];
        let mut used = 0;
        let end = rest.char_indices().find(|(at, c)| {
            used += c.width().unwrap_or(0);
            used > cells && *at > 0
        });
        let line = end.map_or(rest, |(end, _)| &rest[..end]).to_owned();
        begin = end.and_then(|(end, _)| Some(begin? + end));
        Some(line)
    })
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().join(" ")
}

/// Formats a line of a hex dump: offset, bytes, printable characters.
fn hex_row(at: usize, bytes: &[u8]) -> String {
    let sign = |byte: &u8| if matches!(byte, b' '..=b'~') { char::from(*byte) } else { '.' };
    let signs: String = bytes.iter().map(sign).collect();
    format!("{at:06x}  {:<width$}  {signs}", hex(bytes), width = HEX_BYTES * 3 - 1)
}

/// Changes only the white space of valid JSON: one line, or with `indent_max` one line per member.
/// Stops after `lines_max` lines.
fn spaced(json: &[u8], indent_max: Option<usize>, lines_max: usize) -> Vec<u8> {
    let mut out = Vec::new();
    let mut lines = 1;
    let mut depth = 0_usize;
    let mut in_string = false;
    let mut is_escaped = false;
    let mut before = b' ';
    for byte in json {
        if in_string {
            out.push(*byte);
            in_string = is_escaped || *byte != b'"';
            is_escaped = !is_escaped && *byte == b'\\';
            continue;
        }
        if byte.is_ascii_whitespace() {
            continue;
        }
        let has_opened = matches!(before, b'{' | b'[');
        let closes = matches!(byte, b'}' | b']');
        depth = depth.saturating_sub(usize::from(closes));
        // A line break comes before the first member, between members, and after the last.
        match indent_max {
            Some(max) if before == b',' || has_opened != closes => {
                if lines == lines_max {
                    break;
                }
                lines += 1;
                out.push(b'\n');
                out.resize(out.len() + max.min(depth * 2), b' ');
            }
            _ if matches!(before, b',' | b':') => out.push(b' '),
            _ => {}
        }
        out.push(*byte);
        depth += usize::from(matches!(byte, b'{' | b'['));
        in_string = *byte == b'"';
        before = *byte;
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    const JSON: &[u8] = br#" {"b":1.50,"a":[1 ,{}, "x, \"y\": {"],
        "b":null}"#;

    #[test]
    fn a_payload_is_shown_as_text_json_or_hex() {
        let indented = [
            "{",
            "  \"b\": 1.50,",
            "  \"a\": [",
            "    1,",
            "    {},",
            "    \"x, \\\"y\\\": {\"",
            "  ],",
            "  \"b\": null",
            "}",
        ];
        let hex = [
            "000000  67 72 c3 bc 6e 0a 61 62 63 64 65 66 67 68 69 6a  gr..n.abcdefghij",
            "000010  6b                                               k",
        ];
        for (bytes, format, expected) in [
            (JSON, Format::Json, &indented[..]),
            (b"[]", Format::Json, &["[]"]),
            (b"not JSON\n", Format::Json, &["not JSON"]),
            ("gr\u{fc}n\nabcdefghijk".as_bytes(), Format::Hex, &hex),
            ("gr\u{fc}n\n\nb\t\x1b".as_bytes(), Format::Text, &["gr\u{fc}n", "", "b\\t\\u{1b}"]),
            (b"\xff{", Format::Text, &["\\xff{"]),
            (b"", Format::Text, &[""]),
            (b"", Format::Hex, &[]),
        ] {
            assert_eq!(lines(&Payload::of(bytes), format, 80, 99), expected, "{format:?}");
        }
    }

    #[test]
    fn one_line_has_all_of_a_short_payload() {
        for (bytes, format, expected) in [
            (JSON, Format::Json, r#"{"b": 1.50, "a": [1, {}, "x, \"y\": {"], "b": null}"#),
            (b"a\r\nb\xfe", Format::Text, "a\\r\\nb\\xfe"),
            (b"a b", Format::Json, "a b"),
            (b"a b", Format::Hex, "61 20 62"),
        ] {
            assert_eq!(one_line(&Payload::of(bytes), format, 80), expected, "{format:?}");
        }
    }

    #[test]
    fn lines_fit_their_cells_and_number_and_lose_nothing() {
        let text = "\u{65e5}\u{672c}\u{8a9e} abc".repeat(9);
        let payload = Payload::of(text.as_bytes());
        for cells in 2..20 {
            let all = lines(&payload, Format::Text, cells, usize::MAX);
            assert_eq!(all.concat(), text, "{cells}");
            assert!(all.iter().all(|line| text::width(line) <= cells), "{cells}: {all:?}");
            assert_eq!(lines(&payload, Format::Text, cells, 3), all[..3], "{cells}");
        }
        let deep = Payload::of(format!("{}{}", "[".repeat(90), "]".repeat(90)).as_bytes());
        let lines = lines(&deep, Format::Json, 20, 50);
        assert!(lines.len() == 50 && lines.iter().all(|line| line.len() <= 20), "{lines:?}");
    }
}
