//! The rules that only Protobuf has.

mod files;
mod indexes;
mod values;

use walrus_schema::{Doubt, Format::Protobuf, Parsed};

use crate::samples::{body, parse};

const PREFIX: &[u8] = &[0, 0, 0, 0, 1];

fn proto3(text: &str) -> Parsed {
    parse(Protobuf, &format!("syntax = 'proto3'; {text}"))
}

/// The JSON of `payload`, which begins with its indexes, and the doubt about it or an empty text.
#[track_caller]
fn shown(schema: &Parsed, payload: &[u8]) -> (String, String) {
    let mut out = Vec::new();
    let doubt = schema.decode(body(&[PREFIX, payload].concat()), &mut out).expect("it decodes");
    let json = String::from_utf8(out).expect("JSON is text");
    (json, doubt.map(|Doubt(why)| why).unwrap_or_default())
}
