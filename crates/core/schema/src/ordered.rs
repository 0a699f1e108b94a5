//! JSON whose keys keep their order. serde_json has that only as a feature, which would reorder the
//! output of every program, so the tree is that of the YAML crate.

pub(crate) use serde_yaml::{Mapping, Value as Ordered};

use crate::fault::Fault;

/// How a print arranges the parts of a schema whose order has no meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    AsGiven,
    Sorted,
}

pub(crate) fn parse(text: &str) -> Result<Ordered, Fault> {
    serde_json::from_str(text).map_err(|why| Fault::new(format_args!("it is not JSON: {why}")))
}

/// Prints `value` as JSON without white space.
pub(crate) fn print(value: &Ordered) -> Result<String, Fault> {
    serde_json::to_string(value).map_err(Fault::new)
}

/// Converts `value` to the tree of serde_json, which sorts the keys at every level.
pub(crate) fn sorted(value: &Ordered) -> Result<serde_json::Value, Fault> {
    serde_json::to_value(value).map_err(Fault::new)
}
