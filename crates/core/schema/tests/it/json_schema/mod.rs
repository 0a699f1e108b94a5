//! JSON Schema: patterns, validation, comparison and numbers.

mod comparison;
mod numbers;
mod patterns;
mod validation;

use walrus_schema::{Format::Json, Parsed, Policy};

use crate::samples::{body, json, parse};

/// Why `payload` is rejected. It is empty for a valid one.
fn rejection(schema: &Parsed, payload: &str) -> String {
    let bytes = [&[0, 0, 0, 0, 1], payload.as_bytes()].concat();
    schema.check(body(&bytes)).err().map(|why| why.to_string()).unwrap_or_default()
}

/// Each case has a schema, a payload, and how the rejection begins.
fn validate(cases: &[(&str, &str, &str)]) {
    for (schema, payload, expected) in cases {
        let why = rejection(&parse(Json, schema), &json(payload));
        assert!(begins(&why, expected), "{schema:.200} for {payload:.200}: {why}");
    }
}

/// Each case has the writer, the reader, and how the rejection begins.
fn compare(cases: &[(&str, &str, &str)]) {
    for (writer, reader, expected) in cases {
        let verdict = parse(Json, reader).reads(&parse(Json, writer), Policy::Strict);
        let why = verdict.err().map(|why| why.to_string()).unwrap_or_default();
        assert!(begins(&why, expected), "{writer:.200} to {reader:.200}: {why}");
    }
}

fn begins(why: &str, expected: &str) -> bool {
    why.starts_with(expected) && why.is_empty() == expected.is_empty()
}

/// The texts for the numbers below `count`, with commas between them.
fn listed(count: usize, text: impl Fn(usize) -> String) -> String {
    (0..count).map(text).collect::<Vec<_>>().join(",")
}
