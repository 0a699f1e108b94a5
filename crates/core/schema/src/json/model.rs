//! A JSON Schema with its imports, and the keywords whose form differs between drafts.

use std::{cmp::Ordering, collections::BTreeMap, fmt};

use serde_json::{Number, Value};

use super::pattern::Pattern;
use crate::{budget::Budget, fault::Fault};

/// The keywords that refer to another node.
pub(super) const REFERENCE_KEYWORDS: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];

/// A schema with its imports.
///
/// Indexing a node with a keyword that it lacks gives null. As a node, null accepts everything, as
/// `true` does, so an absent keyword mostly needs no case of its own.
#[derive(Debug)]
pub(crate) struct Schema {
    /// A list of the schema and then its imports. Each reference is a JSON pointer into this list.
    pub(super) files: Value,
    /// All patterns. One that cannot be compiled has `None`.
    pub(super) patterns: BTreeMap<String, Option<Pattern>>,
    /// Whether the keywords beside a `$ref` do not count, as until draft 7.
    pub(super) ignores_ref_siblings: bool,
}

impl Schema {
    pub(crate) fn title(&self) -> Option<&str> {
        self.root()["title"].as_str()
    }

    pub(super) fn root(&self) -> &Value {
        &self.files[0]
    }

    /// The node that `node` refers to, if it has a reference.
    pub(super) fn target(&self, node: &Value, budget: &Budget) -> Result<Option<&Value>, Fault> {
        let Some(pointer) = REFERENCE_KEYWORDS.iter().find_map(|keyword| node[keyword].as_str())
        else {
            return Ok(None);
        };
        budget.scan(pointer.len())?;
        Ok(self.files.pointer(pointer))
    }

    /// Whether `text` matches a pattern of this schema. An unsupported pattern aborts the walk,
    /// because neither answer would be safe below a `not`.
    pub(super) fn matches(
        &self,
        pattern: &str,
        text: &str,
        budget: &Budget,
    ) -> Result<bool, Fault> {
        match self.patterns.get(pattern) {
            Some(Some(compiled)) => compiled.matches(text, budget),
            _ => Err(budget.abort(format_args!("the pattern {pattern:?} is not supported"))),
        }
    }

    /// The nodes that the property `name` must fit in an object of `node`. The list is empty if
    /// `node` says nothing about the property.
    pub(super) fn property_nodes<'a>(
        &self,
        node: &'a Value,
        name: &str,
        budget: &Budget,
    ) -> Result<Vec<&'a Value>, Fault> {
        budget.scan(1 + name.len())?;
        let mut nodes = Vec::from_iter(node["properties"].get(name));
        for (pattern, pattern_node) in entries(&node["patternProperties"]) {
            if self.matches(pattern, name, budget)? {
                nodes.push(pattern_node);
            }
        }
        if nodes.is_empty() {
            nodes.extend(node.get("additionalProperties"));
        }
        Ok(nodes)
    }
}

/// A value of the keyword `type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    Null,
    Boolean,
    Integer,
    Number,
    String,
    Array,
    Object,
}

/// The keywords that limit the size of the values of one type.
pub(super) struct SizeKeywords {
    pub(super) min: &'static str,
    pub(super) max: &'static str,
}

impl Type {
    pub(super) const ALL: [Self; 7] = [
        Self::Null,
        Self::Boolean,
        Self::Integer,
        Self::Number,
        Self::String,
        Self::Array,
        Self::Object,
    ];

    /// The narrowest type of `value`. 1.0 is an integer.
    pub(super) fn of(value: &Value) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Bool(_) => Self::Boolean,
            Value::Number(number) => {
                let is_whole = number.as_f64().is_some_and(|number| number.fract() == 0.0);
                if is_whole { Self::Integer } else { Self::Number }
            }
            Value::String(_) => Self::String,
            Value::Array(_) => Self::Array,
            Value::Object(_) => Self::Object,
        }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Integer => "integer",
            Self::Number => "number",
            Self::String => "string",
            Self::Array => "array",
            Self::Object => "object",
        }
    }

    /// Returns `None` for the types whose values have no size.
    pub(super) const fn size_keywords(self) -> Option<SizeKeywords> {
        match self {
            Self::String => Some(SizeKeywords { min: "minLength", max: "maxLength" }),
            Self::Array => Some(SizeKeywords { min: "minItems", max: "maxItems" }),
            Self::Object => Some(SizeKeywords { min: "minProperties", max: "maxProperties" }),
            Self::Null | Self::Boolean | Self::Integer | Self::Number => None,
        }
    }

    /// Whether the keyword `type` of `node` allows this type. It has one name, or a list of names.
    pub(super) fn is_allowed_by(self, node: &Value) -> bool {
        let Some(allowed) = node.get("type") else { return true };
        let includes_self = |name: &Value| {
            name == self.name() || (self == Self::Integer && name == Self::Number.name())
        };
        includes_self(allowed) || list(allowed).iter().any(includes_self)
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The two ends of a range of numbers.
#[derive(Debug, Clone, Copy)]
pub(super) enum Side {
    Lower,
    Upper,
}

/// A minimum or a maximum.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bound<'a> {
    side: Side,
    pub(super) limit: &'a Number,
    is_exclusive: bool,
}

impl Side {
    pub(super) const BOTH: [Self; 2] = [Self::Lower, Self::Upper];

    pub(super) const fn inclusive_keyword(self) -> &'static str {
        match self {
            Self::Lower => "minimum",
            Self::Upper => "maximum",
        }
    }

    const fn exclusive_keyword(self) -> &'static str {
        match self {
            Self::Lower => "exclusiveMinimum",
            Self::Upper => "exclusiveMaximum",
        }
    }

    /// How a number that is within a bound on this side compares with the limit.
    const fn inside(self) -> Ordering {
        match self {
            Self::Lower => Ordering::Greater,
            Self::Upper => Ordering::Less,
        }
    }

    /// The bounds that `node` has on this side. In draft 4 the exclusive keyword is a switch for the
    /// inclusive one. In later drafts it is a bound of its own, so there can be two.
    pub(super) fn bounds(self, node: &Value) -> impl Iterator<Item = Bound<'_>> {
        let exclusive = &node[self.exclusive_keyword()];
        let bound = |limit, is_exclusive| Bound { side: self, limit, is_exclusive };
        let first = node[self.inclusive_keyword()].as_number();
        let first = first.map(|limit| bound(limit, exclusive == true));
        let second = exclusive.as_number().map(|limit| bound(limit, true));
        first.into_iter().chain(second)
    }
}

impl Bound<'_> {
    pub(super) const fn keyword(self) -> &'static str {
        if self.is_exclusive {
            self.side.exclusive_keyword()
        } else {
            self.side.inclusive_keyword()
        }
    }

    pub(super) fn admits(self, number: &Number) -> bool {
        match compare_numbers(number, self.limit) {
            Some(Ordering::Equal) => !self.is_exclusive,
            ordering => ordering == Some(self.side.inside()),
        }
    }

    /// Whether this bound admits every number that `other`, a bound on the same side, admits.
    pub(super) fn covers(self, other: Bound<'_>) -> bool {
        match compare_numbers(other.limit, self.limit) {
            Some(Ordering::Equal) => other.is_exclusive || !self.is_exclusive,
            ordering => ordering == Some(self.side.inside()),
        }
    }
}

/// The nodes that the items of an array must fit.
pub(super) struct ItemNodes<'a> {
    /// Each of the first items has a node of its own.
    pub(super) prefix: &'a [Value],
    /// The node for all items after those.
    rest: &'a Value,
}

impl<'a> ItemNodes<'a> {
    pub(super) fn of(node: &'a Value) -> Self {
        match &node["items"] {
            // Until draft 2019-09, a list in `items` is the prefix.
            Value::Array(prefix) => Self { prefix, rest: &node["additionalItems"] },
            rest => Self { prefix: list(&node["prefixItems"]), rest },
        }
    }

    /// The node for the item at `position`. It is null if the schema says nothing about that item.
    pub(super) fn at(&self, position: usize) -> &'a Value {
        self.prefix.get(position).unwrap_or(self.rest)
    }
}

/// The items of an array. Any other value has none.
pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The entries of an object. Any other value has none.
pub(super) fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Compares integers exactly, because a double cannot tell large ones apart.
pub(super) fn compare_numbers(left: &Number, right: &Number) -> Option<Ordering> {
    match (left.as_i128(), right.as_i128()) {
        (Some(left), Some(right)) => Some(left.cmp(&right)),
        _ => left.as_f64().partial_cmp(&right.as_f64()),
    }
}

pub(super) fn is_multiple(number: &Number, factor: &Number) -> bool {
    if let Some(number) = number.as_i128()
        && let Some(factor) = factor.as_i128()
    {
        return number.checked_rem(factor) == Some(0);
    }
    let Some(number) = number.as_f64() else { return false };
    let Some(factor) = factor.as_f64() else { return false };
    // 19.99 is meant as a multiple of 0.01, which it is not in binary.
    let quotient = number / factor;
    let tolerance = quotient.abs() * 4.0 * f64::EPSILON;
    (quotient - quotient.round()).abs() <= tolerance
}
