//! The types of a schema. They refer to each other by their index.

use super::logical::Logical;

#[derive(Debug, Default)]
pub(crate) struct Schema {
    pub(super) types: Vec<Type>,
    pub(super) root: usize,
}

#[derive(Debug)]
pub(super) struct Type {
    pub kind: Kind,
    /// The full name, or a word like `int` or `array`.
    pub name: String,
    pub aliases: Vec<String>,
    pub logical: Option<Logical>,
}

#[derive(Debug)]
pub(super) enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Fixed(usize),
    Enum { symbols: Vec<String>, has_default: bool },
    Array(usize),
    Map(usize),
    Union(Vec<usize>),
    Record(Vec<Field>),
}

#[derive(Debug)]
pub(super) struct Field {
    pub name: String,
    pub aliases: Vec<String>,
    pub of: usize,
    pub default: Option<serde_json::Value>,
}

impl Schema {
    pub(crate) fn name(&self) -> &str {
        &self.types[self.root].name
    }

    /// Serializers write such a value without its length.
    pub(super) fn is_bare_bytes(&self) -> bool {
        matches!(self.types[self.root], Type { kind: Kind::Bytes, logical: None, .. })
    }
}

/// The namespace of a full name, and the rest.
pub(super) fn split(name: &str) -> (&str, &str) {
    name.rsplit_once('.').unwrap_or(("", name))
}
