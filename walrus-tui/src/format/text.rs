//! Formats numbers, times and names.
//!
//! Each kind of number has one form. Amounts and rates are rounded (`1.2 k`, `1.5 KiB`). Offsets,
//! indexes and versions are exact (`41 882 310`), because people compare and type them.

use unicode_width::UnicodeWidthChar as _;
pub use walrus_admin_api::finding::whole;
use walrus_admin_api::printable;
use walrus_types::TimestampMs;

/// Makes a name safe to draw: escapes control and invisible characters, and replaces characters of
/// zero width by question marks.
#[must_use]
pub fn clean(name: &str) -> String {
    let shown = printable(name);
    shown.chars().map(|c| if c.width().unwrap_or(0) == 0 { '?' } else { c }).collect()
}

/// Whether the text is printable ASCII, where each byte is one cell.
#[must_use]
pub fn is_plain(text: &str) -> bool {
    text.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}

/// The width of a text after [`clean`], in cells.
#[must_use]
pub fn width_cleaned(text: &str) -> usize {
    if is_plain(text) { text.len() } else { width(&clean(text)) }
}

/// The width of a text, in cells.
#[must_use]
pub fn width(text: &str) -> usize {
    if is_plain(text) {
        return text.len();
    }
    text.chars().map(|c| c.width().unwrap_or(0)).sum()
}

/// Truncates a text to `cells`, with an ellipsis.
#[must_use]
pub fn cut(text: &str, cells: usize, ascii: bool) -> String {
    if width(text) <= cells {
        return text.to_owned();
    }
    let sign = cut_sign(ascii);
    let mut out = String::new();
    let mut used = 1;
    if cells == 0 {
        return out;
    }
    for c in text.chars() {
        used += c.width().unwrap_or(0);
        if used > cells {
            break;
        }
        out.push(c);
    }
    out.push_str(sign);
    out
}

/// The ellipsis.
#[must_use]
pub const fn cut_sign(ascii: bool) -> &'static str {
    if ascii { "~" } else { "…" }
}

/// Wraps a text at `cells`, between words if possible.
#[must_use]
pub fn wrapped(text: &str, cells: usize) -> Vec<String> {
    let cells = cells.max(1);
    let mut lines = Vec::new();
    let mut line = String::new();
    let mut used = 0;
    for word in text.split_inclusive(' ') {
        let mut begins_line = used > 0 && used + width(word.trim_end()) > cells;
        for c in word.chars() {
            let wide = c.width().unwrap_or(0);
            if std::mem::take(&mut begins_line) || used + wide > cells {
                lines.push(std::mem::take(&mut line));
                used = 0;
            }
            line.push(c);
            used += wide;
        }
    }
    lines.push(line);
    lines
}

/// Formats bytes, like `1.5 KiB`.
#[must_use]
pub fn bytes(bytes: f64) -> String {
    scaled(bytes, 1024.0, &["B", "KiB", "MiB", "GiB", "TiB", "PiB"])
}

/// Formats a size, like `1.5 KiB`.
#[must_use]
pub fn size(size: u64) -> String {
    bytes(size as f64)
}

/// Formats a number of things, like `1.2 k`.
#[must_use]
pub fn amount(amount: u64) -> String {
    count(amount as f64)
}

/// Formats an index or a version with all its digits.
#[must_use]
pub fn position(position: u64) -> String {
    whole(i64::try_from(position).unwrap_or(i64::MAX))
}

/// Formats a count or a rate, like `1.2 k`. A rate that is not 0 never looks like 0.
#[must_use]
pub fn count(count: f64) -> String {
    if count > 0.0 && count < 0.95 {
        return format!("{:.1}", count.max(0.1));
    }
    scaled(count, 1000.0, &["", "k", "M", "G", "T"])
}

fn scaled(mut value: f64, step: f64, units: &[&str]) -> String {
    let mut at = 0;
    while value >= step * 0.9995 && at + 1 < units.len() {
        value /= step;
        at += 1;
    }
    let digits = if at == 0 || value >= 99.95 { 0 } else { 1 };
    let blank = if units[at].is_empty() { "" } else { " " };
    format!("{value:.digits$}{blank}{}", units[at])
}

/// Formats a duration in milliseconds, like `1.4 s` or `2 h`.
#[must_use]
pub fn span(ms: u64) -> String {
    let seconds = ms / 1000;
    match seconds {
        0..=9 => format!("{}.{} s", seconds, ms % 1000 / 100),
        10..=119 => format!("{seconds} s"),
        120..=7_199 => format!("{} min", seconds / 60),
        7_200..=172_799 => format!("{} h", seconds / 3600),
        _ => format!("{} d", seconds / 86_400),
    }
}

/// Formats a duration in microseconds.
#[must_use]
pub fn micros(us: u64) -> String {
    let ms = us as f64 / 1_000.0;
    match us {
        0..=994 => format!("{ms:.2} ms"),
        995..=99_949 => format!("{ms:.1} ms"),
        99_950..=999_499 => format!("{ms:.0} ms"),
        _ => span(us.saturating_add(500) / 1_000),
    }
}

/// Formats a duration in seconds.
#[must_use]
#[expect(clippy::cast_possible_truncation, reason = "casts of floats stop at the ends")]
#[expect(clippy::cast_sign_loss, reason = "casts of floats stop at the ends")]
pub fn seconds(seconds: f64) -> String {
    span((seconds * 1_000.0) as u64)
}

/// Formats a fraction; a dash if `whole` is 0.
#[must_use]
pub fn percent(part: u64, whole: u64) -> String {
    if whole == 0 {
        return "-".to_owned();
    }
    format!("{:.0} %", part as f64 * 100.0 / whole as f64)
}

/// Formats bytes that may be negative.
#[must_use]
pub fn signed_bytes(more: f64) -> String {
    let sign = if more < 0.0 { "-" } else { "" };
    format!("{sign}{}", bytes(more.abs()))
}

/// The time of day, UTC.
#[must_use]
pub fn clock(at: TimestampMs) -> String {
    let seconds = at.0.div_euclid(1000).rem_euclid(86_400);
    format!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_read_by_people() {
        for (value, expected) in [
            (0.0, "0 B"),
            (1023.0, "1023 B"),
            (1536.0, "1.5 KiB"),
            (1_073_741_824.0, "1.0 GiB"),
            (1_073_700_000.0, "1.0 GiB"),
            (150.0 * 1024.0 * 1024.0, "150 MiB"),
        ] {
            assert_eq!(bytes(value), expected);
        }
        assert_eq!([count(999.0), count(1_250.0), count(3e9)], ["999", "1.2 k", "3.0 G"]);
        assert_eq!([whole(0), whole(1_000), whole(-41_882_310)], ["0", "1 000", "-41 882 310"]);
        let spans = [0, 1_449, 11_000, 150_000, 7_300_000, 200_000_000].map(span);
        assert_eq!(spans, ["0.0 s", "1.4 s", "11 s", "2 min", "2 h", "2 d"]);
        let times = [0, 410, 999, 1_500, 99_949, 250_000, 3_000_000].map(micros);
        assert_eq!(times, ["0.00 ms", "0.41 ms", "1.0 ms", "1.5 ms", "99.9 ms", "250 ms", "3.0 s"]);
        assert_eq!([count(0.0), count(0.01), count(0.4), count(2.5)], ["0", "0.1", "0.4", "2"]);
        assert_eq!([percent(1, 3), percent(5, 0)], ["33 %", "-"]);
        assert_eq!([signed_bytes(-2048.0), signed_bytes(10.0)], ["-2.0 KiB", "10 B"]);
        assert_eq!(clock(TimestampMs(1_767_268_861_000)), "12:01:01");
        assert_eq!(clock(TimestampMs(-1)), "23:59:59");
    }

    #[test]
    fn what_does_not_fit_is_cut_where_it_shows() {
        for (text, cells, expected) in [
            ("orders", 6, "orders"),
            ("orders", 5, "orde…"),
            ("日本語", 5, "日本…"),
            ("日本語", 4, "日…"),
            ("a", 0, ""),
        ] {
            assert_eq!(cut(text, cells, false), expected, "{text} in {cells}");
            assert!(width(&cut(text, cells, false)) <= cells);
        }
        assert_eq!(cut("orders", 5, true), "orde~");
        let name = "a\x1b[2J\u{200b}b\ne\u{301}";
        assert_eq!(clean(name), "a\\u{1b}[2J\\u{200b}b\\ne?");
        assert_eq!(width_cleaned(name), 23);
    }
}
