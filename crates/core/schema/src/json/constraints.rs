//! Compares the keywords of two nodes that contain no further nodes: types, sizes and ranges.

use serde_json::Value;

use super::model::{Side, SizeKeywords, Type, is_multiple};
use crate::fault::{Fault, require};

/// Checks that no such keyword of `reader` rejects a value that `writer` allows.
pub(super) fn compare_constraints(reader: &Value, writer: &Value) -> Result<(), Fault> {
    // In this order a fault names `number` and not `integer`, which the writer does not mention.
    for value_type in Type::ALL.into_iter().rev() {
        require!(
            value_type.is_allowed_by(reader) || !value_type.is_allowed_by(writer),
            "the reader refuses {value_type}; keep this type in both"
        );
    }
    // A writer that lists its values is compared value by value, and does not get here.
    for keyword in ["enum", "const"] {
        if reader.get(keyword).is_some() {
            return Err(stricter(keyword));
        }
    }
    for value_type in Type::ALL {
        if let Some(keywords) = value_type.size_keywords()
            && value_type.is_allowed_by(writer)
        {
            compare_sizes(reader, writer, &keywords)?;
        }
    }
    if reader["uniqueItems"] == true && writer["uniqueItems"] != true {
        return Err(stricter("uniqueItems"));
    }
    // A writer that allows any numbers allows integers.
    if Type::Integer.is_allowed_by(writer) {
        compare_bounds(reader, writer)?;
        compare_factors(reader, writer)?;
    }
    Ok(())
}

fn compare_sizes(reader: &Value, writer: &Value, keywords: &SizeKeywords) -> Result<(), Fault> {
    let min_of = |node: &Value| node[keywords.min].as_f64().unwrap_or(0.0);
    if min_of(reader) > min_of(writer) {
        return Err(stricter(keywords.min));
    }
    let max_of = |node: &Value| node[keywords.max].as_f64().unwrap_or(f64::MAX);
    if max_of(reader) < max_of(writer) {
        return Err(stricter(keywords.max));
    }
    Ok(())
}

/// Each bound of the reader needs one of the writer that is at least as strict.
fn compare_bounds(reader: &Value, writer: &Value) -> Result<(), Fault> {
    for side in Side::BOTH {
        for reader_bound in side.bounds(reader) {
            if !side.bounds(writer).any(|writer_bound| reader_bound.covers(writer_bound)) {
                return Err(stricter(side.inclusive_keyword()));
            }
        }
    }
    Ok(())
}

/// A reader of multiples of 2 reads multiples of 6.
fn compare_factors(reader: &Value, writer: &Value) -> Result<(), Fault> {
    let Some(reader_factor) = reader["multipleOf"].as_number() else { return Ok(()) };
    match writer["multipleOf"].as_number() {
        Some(writer_factor) if is_multiple(writer_factor, reader_factor) => Ok(()),
        _ => Err(stricter("multipleOf")),
    }
}

fn stricter(keyword: &str) -> Fault {
    Fault::new(format_args!(
        "the reader's {keyword} is new or stricter; remove it, or keep the writer's"
    ))
}
