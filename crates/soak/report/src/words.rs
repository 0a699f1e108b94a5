//! Formats numbers, times and durations.

use walrus_checker::verdict::Example;
use walrus_playbook::verdict::{Outcome, Unit};

/// Keeps a number and its unit on one line.
fn tight(text: &str) -> String {
    text.replace(' ', "\u{a0}")
}

/// With normal spaces, for programs and terminals.
pub(crate) fn plain(text: &str) -> String {
    text.replace('\u{a0}', " ")
}

/// A verdict. `None`: the run was not judged.
pub(crate) const fn outcome(outcome: Option<Outcome>) -> &'static str {
    match outcome {
        Some(Outcome::Pass) => "pass",
        Some(Outcome::Fail) => "fail",
        Some(Outcome::NotProven) => "not proven",
        None => "not judged",
    }
}

/// `1 fault`, `2 100 faults`.
pub(crate) fn count(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", whole(number), if number == 1 { "" } else { "s" })
}

/// A whole number with spaces between groups of three digits.
pub(crate) fn whole(number: u64) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            out.push('\u{a0}');
        }
        out.push(digit);
    }
    out
}

/// In thousands or millions: `950`, `12.3 k`.
pub(crate) fn short(number: u64) -> String {
    scaled(number, 1_000, &["", " k", " M", " G", " T", " P"])
}

/// In the largest unit that gives at least 1.
pub(crate) fn bytes(number: u64) -> String {
    scaled(number, 1_024, &[" B", " KiB", " MiB", " GiB", " TiB", " PiB"])
}

fn scaled(number: u64, step: u64, units: &[&str]) -> String {
    let mut unit = 0;
    let mut unit_size = 1;
    while number / unit_size >= step && unit + 1 < units.len() {
        unit += 1;
        unit_size *= step;
    }
    let whole = number / unit_size;
    let tenth = number % unit_size * 10 / unit_size;
    let is_exact = unit == 0 || whole >= 100 || tenth == 0;
    let rest = if is_exact { String::new() } else { format!(".{tenth}") };
    tight(&format!("{whole}{rest}{}", units[unit]))
}

/// A duration: `340 ms`, `3.4 s`, `2 min 5 s`, `8 h`.
pub(crate) fn span(ms: u64) -> String {
    let two = |great: u64, great_unit: &str, small: u64, small_unit: &str| match small {
        0 => format!("{great} {great_unit}"),
        _ => format!("{great} {great_unit} {small} {small_unit}"),
    };
    let seconds = ms / 1_000;
    let text = match ms {
        0..1_000 => format!("{ms} ms"),
        1_000..60_000 if ms % 1_000 < 100 => format!("{seconds} s"),
        1_000..60_000 => format!("{seconds}.{} s", ms % 1_000 / 100),
        60_000..3_600_000 => two(seconds / 60, "min", seconds % 60, "s"),
        _ => two(seconds / 3_600, "h", seconds / 60 % 60, "min"),
    };
    tight(&text)
}

/// A latency in microseconds.
pub(crate) fn micros(us: u64) -> String {
    match us {
        0..1_000 => tight(&format!("{us} µs")),
        1_000..100_000 if us % 1_000 >= 100 => {
            tight(&format!("{}.{} ms", us / 1_000, us % 1_000 / 100))
        }
        _ => span(us / 1_000),
    }
}

pub(crate) fn latency(us: Option<u64>) -> String {
    us.map_or_else(|| "–".to_owned(), micros)
}

/// A time since the run began: `0:02:14`.
pub(crate) fn clock(ms: u64) -> String {
    let seconds = ms / 1_000;
    format!("{}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60)
}

/// The limit or the measured value of a budget.
pub(crate) fn amount(value: u64, unit: Unit) -> String {
    match unit {
        Unit::Ms => span(value),
        Unit::Bytes => bytes(value),
        Unit::Records => whole(value),
        Unit::PerMillion => format!("{} per million", whole(value)),
    }
}

/// The place of an anomaly: `orders/0, offset 1200, at 0:00:12`.
pub(crate) fn place(example: &Example) -> String {
    let Example { topic, partition, offset, t, .. } = example;
    let offset = offset.map(|offset| format!(", offset {offset}")).unwrap_or_default();
    let at = t.map(|us| format!(", at {}", clock(us / 1_000))).unwrap_or_default();
    format!("{topic}/{partition}{offset}{at}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_times_are_short() {
        type Form = fn(u64) -> String;
        let cases: [(Form, &[(u64, &str)]); 6] = [
            (whole, &[(0, "0"), (999, "999"), (1_000, "1 000"), (1_234_567, "1 234 567")]),
            (short, &[(999, "999"), (1_000, "1 k"), (12_345, "12.3 k"), (u64::MAX, "18446 P")]),
            (bytes, &[(1_023, "1023 B"), (1_536, "1.5 KiB"), (1 << 30, "1 GiB")]),
            (
                span,
                &[
                    (999, "999 ms"),
                    (1_000, "1 s"),
                    (3_456, "3.4 s"),
                    (59_999, "59.9 s"),
                    (125_000, "2 min 5 s"),
                    (28_800_000, "8 h"),
                    (u64::MAX, "5124095576030 h 25 min"),
                ],
            ),
            (
                micros,
                &[(999, "999 µs"), (2_140, "2.1 ms"), (250_000, "250 ms"), (4_000_000, "4 s")],
            ),
            (clock, &[(0, "0:00:00"), (28_799_999, "7:59:59")]),
        ];
        for (form, values) in cases {
            for (value, expected) in values {
                assert_eq!(plain(&form(*value)), *expected);
            }
        }
    }
}
