//! A value that is validated: a payload, or an entry of `enum`.
//!
//! A payload is not read into the tree of `ordered.rs`, which takes several times the memory: this
//! one borrows its texts, and has no hash tables.

use std::{borrow::Cow, fmt};

use super::number::Number;
use crate::{budget::SCANNED_PER_STEP, ordered::Ordered};

/// Two values are equal if JSON Schema calls them equal. Values are sorted only for searches.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Value<'a> {
    Null,
    Bool(bool),
    Number(Number<'a>),
    String(Cow<'a, str>),
    Array(Box<[Self]>),
    /// The properties are sorted by their names, and no name occurs twice.
    Object(Box<[Property<'a>]>),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Property<'a> {
    pub(super) name: Cow<'a, str>,
    pub(super) value: Value<'a>,
}

impl<'a> Value<'a> {
    pub(super) fn of(json: &Ordered) -> Self {
        match json {
            Ordered::Null => Self::Null,
            Ordered::Bool(value) => Self::Bool(*value),
            Ordered::Number(number) => Self::Number(Number::of(number)),
            Ordered::String(text) => Self::String(text.clone().into()),
            Ordered::Array(items) => Self::Array(items.iter().map(Self::of).collect()),
            Ordered::Object(entries) => {
                let properties = entries.iter().map(|(name, value)| Property {
                    name: name.clone().into(),
                    value: Self::of(value),
                });
                Self::object(properties.collect())
            }
        }
    }

    /// Of properties with the same name the last one counts, as in most readers of JSON.
    pub(super) fn object(mut properties: Vec<Property<'a>>) -> Self {
        properties.reverse();
        properties.sort_by(|left, right| left.name.cmp(&right.name));
        properties.dedup_by(|later, earlier| later.name == earlier.name);
        Self::Object(properties.into())
    }

    /// The number of items or properties. It is 0 for the other types.
    pub(super) fn child_count(&self) -> usize {
        match self {
            Self::Array(items) => items.len(),
            Self::Object(properties) => properties.len(),
            Self::Null | Self::Bool(_) | Self::Number(_) | Self::String(_) => 0,
        }
    }

    /// The work of comparing this value with another one, as a number of entries for
    /// `Budget::scan`. The count stops soon after `limit`, so that it is not much work itself.
    pub(super) fn weight(&self, limit: usize) -> usize {
        let mut weight = 1;
        match self {
            Self::Null | Self::Bool(_) => {}
            Self::Number(number) => weight += number.text_bytes() / SCANNED_PER_STEP,
            Self::String(text) => weight += text_weight(text),
            Self::Array(items) => {
                for item in items {
                    let Some(rest) = limit.checked_sub(weight) else { break };
                    weight += item.weight(rest);
                }
            }
            Self::Object(properties) => {
                for Property { name, value } in properties {
                    let Some(rest) = limit.checked_sub(weight) else { break };
                    weight += text_weight(name) + value.weight(rest);
                }
            }
        }
        weight.min(limit)
    }
}

/// What the length of a text adds to a weight.
pub(super) fn text_weight(text: &str) -> usize {
    text.len() / SCANNED_PER_STEP
}

pub(super) fn has_property(properties: &[Property<'_>], name: &str) -> bool {
    properties.binary_search_by(|property| (*property.name).cmp(name)).is_ok()
}

/// Writes `items` with commas between them.
pub(super) fn write_list(
    f: &mut fmt::Formatter<'_>,
    items: impl IntoIterator<Item = impl fmt::Display>,
) -> fmt::Result {
    let mut separator = "";
    for item in items {
        write!(f, "{separator}{item}")?;
        separator = ",";
    }
    Ok(())
}

impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("null"),
            Self::Bool(value) => write!(f, "{value}"),
            Self::Number(number) => write!(f, "{number}"),
            Self::String(text) => write!(f, "{}", Quoted(text)),
            Self::Array(items) => {
                f.write_str("[")?;
                write_list(f, items)?;
                f.write_str("]")
            }
            Self::Object(properties) => {
                f.write_str("{")?;
                write_list(f, properties)?;
                f.write_str("}")
            }
        }
    }
}

impl fmt::Display for Property<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", Quoted(&self.name), self.value)
    }
}

/// Shows a text in a message. Only its start is read, because it may have megabytes.
pub(super) struct Quoted<'a>(pub(super) &'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const BYTES_MAX: usize = 200;
        let start = &self.0[..self.0.floor_char_boundary(BYTES_MAX)];
        let ellipsis = if start.len() < self.0.len() { "…" } else { "" };
        write!(f, "{start:?}{ellipsis}")
    }
}
