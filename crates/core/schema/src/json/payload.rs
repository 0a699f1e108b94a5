//! Reads JSON from bytes.

use std::fmt::Display;

use serde::de::{DeserializeOwned, IgnoredAny};

use crate::fault::Fault;

pub(crate) fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Fault> {
    let text = str::from_utf8(bytes).map_err(not_json)?;
    serde_json::from_str(text).map_err(not_json)
}

/// Appends `payload` to `out` as one line, if it is JSON. It is not compared with its schema.
pub(crate) fn decode(payload: &[u8], out: &mut Vec<u8>) -> Result<(), Fault> {
    read::<IgnoredAny>(payload)?;
    // A line end in a string is escaped, so each of these bytes is only white space.
    out.extend(payload.iter().filter(|byte| !matches!(byte, b'\n' | b'\r')));
    Ok(())
}

fn not_json(why: impl Display) -> Fault {
    Fault::new(format_args!("it is not JSON: {why}"))
}
