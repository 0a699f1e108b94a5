//! JSON Schema, drafts 4 to 2020-12. `format` is not checked, and dynamic references are static.

mod compare;
mod model;
mod parse;
mod validate;

pub(crate) use self::{compare::reads, model::Schema, parse::parse};
use crate::fault::Fault;

pub(crate) fn read<T: serde::de::DeserializeOwned>(payload: &[u8]) -> Result<T, Fault> {
    let not = |why: &dyn std::fmt::Display| Fault::new(format_args!("it is not JSON: {why}"));
    serde_json::from_str(str::from_utf8(payload).map_err(|why| not(&why))?).map_err(|why| not(&why))
}

pub(crate) fn decode(payload: &[u8], out: &mut Vec<u8>) -> Result<(), Fault> {
    read::<serde::de::IgnoredAny>(payload)?;
    // No string of JSON contains a line end.
    out.extend(payload.iter().filter(|byte| !matches!(byte, b'\n' | b'\r')));
    Ok(())
}
