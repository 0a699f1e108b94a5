//! A schema with its imports, and the keywords whose form differs between drafts.

use std::{cmp::Ordering, collections::BTreeMap};

use regex_lite::Regex;
use serde_json::{Number, Value};

use crate::{budget::Budget, fault::Fault};

pub(super) const TYPES: [&str; 7] =
    ["null", "boolean", "integer", "number", "string", "array", "object"];
pub(super) const REFS: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];
/// The keywords for the least and the greatest size of each type.
pub(super) const SIZES: [(&str, &str, &str); 3] = [
    ("string", "minLength", "maxLength"),
    ("array", "minItems", "maxItems"),
    ("object", "minProperties", "maxProperties"),
];
/// The keywords of each bound, and on which side of it the values are.
pub(super) const BOUNDS: [(&str, &str, Ordering); 2] = [
    ("minimum", "exclusiveMinimum", Ordering::Greater),
    ("maximum", "exclusiveMaximum", Ordering::Less),
];

/// An absent keyword is null, which accepts everything as `true` does.
#[derive(Debug)]
pub(crate) struct Schema {
    /// A list: the schema, then its imports. Each reference is a JSON pointer into it.
    pub(super) files: Value,
    /// Those that can be matched in linear time.
    pub(super) patterns: BTreeMap<String, Option<Regex>>,
    /// Until draft 7, keywords beside `$ref` do not count.
    pub(super) is_ref_alone: bool,
}

impl Schema {
    pub(crate) fn title(&self) -> Option<&str> {
        self.files[0]["title"].as_str()
    }

    pub(super) fn target(&self, of: &Value, budget: &Budget) -> Result<Option<&Value>, Fault> {
        let Some(pointer) = REFS.iter().find_map(|key| of[key].as_str()) else { return Ok(None) };
        budget.scan(pointer.len())?;
        Ok(self.files.pointer(pointer))
    }

    pub(super) fn matches(
        &self,
        pattern: &str,
        text: &str,
        budget: &Budget,
    ) -> Result<bool, Fault> {
        budget.spend(1 + text.len())?;
        let regex = self.patterns.get(pattern).and_then(Option::as_ref);
        Ok(regex
            .ok_or_else(|| budget.end(format_args!("the pattern {pattern:?} is not supported")))?
            .is_match(text))
    }

    /// The schemas of a property; none if `of` says nothing about it.
    pub(super) fn of_property<'a>(
        &self,
        of: &'a Value,
        name: &str,
        budget: &Budget,
    ) -> Result<Vec<&'a Value>, Fault> {
        budget.scan(1 + name.len())?;
        let mut all = Vec::from_iter(of["properties"].get(name));
        for (pattern, schema) in entries(&of["patternProperties"]) {
            all.extend(self.matches(pattern, name, budget)?.then_some(schema));
        }
        Ok(if all.is_empty() { Vec::from_iter(of.get("additionalProperties")) } else { all })
    }
}

pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// The schemas of the first items, and that of the rest.
pub(super) fn items(of: &Value) -> (&[Value], &Value) {
    match &of["items"] {
        Value::Array(first) => (first, &of["additionalItems"]),
        rest => (list(&of["prefixItems"]), rest),
    }
}

pub(super) fn allows(of: &Value, kind: &str) -> bool {
    let is = |named: &Value| named == kind || kind == "integer" && named == "number";
    of.get("type").is_none_or(|named| is(named) || list(named).iter().any(is))
}

/// Each with whether it is exclusive.
pub(super) fn bounds<'a>(
    of: &'a Value,
    inclusive: &str,
    exclusive: &str,
) -> impl Iterator<Item = (&'a Number, bool)> {
    let first = of[inclusive].as_number().map(|it| (it, of[exclusive] == true));
    first.into_iter().chain(of[exclusive].as_number().map(|it| (it, true)))
}

pub(super) fn order(one: &Number, other: &Number) -> Option<Ordering> {
    match (one.as_i128(), other.as_i128()) {
        (Some(one), Some(other)) => Some(one.cmp(&other)),
        _ => one.as_f64().partial_cmp(&other.as_f64()),
    }
}

pub(super) fn is_multiple(number: &Number, of: &Number) -> bool {
    if let (Some(number), Some(of)) = (number.as_i128(), of.as_i128()) {
        return number.checked_rem(of) == Some(0);
    }
    // 19.99 is meant as a multiple of 0.01, which it is not in binary.
    let times = number.as_f64().zip(of.as_f64()).map(|(number, of)| number / of);
    times.is_some_and(|it| (it - it.round()).abs() <= it.abs() * 4.0 * f64::EPSILON)
}
