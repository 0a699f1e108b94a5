//! The types of an Avro schema. They refer to each other by their index, because a record can
//! contain itself.

use super::logical::Logical;
use crate::{
    budget::Budget,
    fault::{Fault, require},
    ordered::Ordered,
};

pub(super) const NAME_BYTES_MAX: usize = 1024;

/// The position of a type in [`Schema::types`].
pub(super) type TypeIndex = usize;

#[derive(Debug, Default)]
pub(crate) struct Schema {
    /// The types of the imports come first, and then those of the schema itself.
    pub(super) types: Vec<Type>,
    /// The type of a whole payload.
    pub(super) root: TypeIndex,
    pub(super) resolved: Resolved,
}

/// The schema in one piece, with the types of its imports written into it.
#[derive(Debug, Default)]
pub(super) enum Resolved {
    /// The schema has no imports.
    #[default]
    Itself,
    Inlined(Prints),
    /// Two files define one name differently, or the types would be nested too deeply.
    Impossible,
}

#[derive(Debug)]
pub(super) struct Prints {
    pub print: String,
    pub normal: String,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Type {
    pub kind: Kind,
    /// The full name of a record, an enum or a fixed. Other types have a word like `int` or `array`.
    pub name: String,
    /// The full names under which a writer may know this type.
    pub aliases: Vec<String>,
    pub logical: Option<Logical>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    /// The number is the size in bytes.
    Fixed(usize),
    Enum(Enum),
    /// The index is that of the items.
    Array(TypeIndex),
    /// The index is that of the values. Keys are always strings.
    Map(TypeIndex),
    Union(Vec<TypeIndex>),
    Record(Vec<Field>),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Enum {
    pub symbols: Vec<String>,
    /// A reader with a default reads symbols that it does not know.
    pub has_default: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Field {
    pub name: String,
    /// The names under which a writer may know this field.
    pub aliases: Vec<String>,
    pub type_index: TypeIndex,
    pub default: Option<Ordered>,
}

impl Schema {
    pub(crate) fn name(&self) -> &str {
        &self.types[self.root].name
    }

    /// The print in one piece. `own` is the print with references that `normalizes` selects.
    pub(crate) fn resolved<'a>(&'a self, own: &'a str, normalizes: bool) -> Option<&'a str> {
        match &self.resolved {
            Resolved::Itself => Some(own),
            Resolved::Inlined(prints) if normalizes => Some(&prints.normal),
            Resolved::Inlined(prints) => Some(&prints.print),
            Resolved::Impossible => None,
        }
    }

    /// Whether the whole payload is plain `bytes`. Serializers write those without their length.
    pub(super) fn is_bare_bytes(&self) -> bool {
        let Type { kind, logical, .. } = &self.types[self.root];
        matches!(kind, Kind::Bytes)
            && !matches!(logical, Some(Logical::Decimal(_) | Logical::Temporal(_)))
    }
}

impl Type {
    /// The logical type, unless it is one for another underlying type.
    pub(super) fn meaning(&self) -> Option<Logical> {
        let logical = self.logical?;
        let applies = match logical {
            Logical::Decimal(_) => matches!(self.kind, Kind::Bytes | Kind::Fixed(_)),
            Logical::Temporal(_) => matches!(self.kind, Kind::Int | Kind::Long),
            Logical::BigDecimal => matches!(self.kind, Kind::Bytes),
            Logical::Uuid => matches!(self.kind, Kind::String | Kind::Fixed(16)),
            Logical::Duration => matches!(self.kind, Kind::Fixed(12)),
        };
        applies.then_some(logical)
    }
}

pub(super) fn primitive(word: &str) -> Option<Kind> {
    match word {
        "null" => Some(Kind::Null),
        "boolean" => Some(Kind::Boolean),
        "int" => Some(Kind::Int),
        "long" => Some(Kind::Long),
        "float" => Some(Kind::Float),
        "double" => Some(Kind::Double),
        "bytes" => Some(Kind::Bytes),
        "string" => Some(Kind::String),
        _ => None,
    }
}

/// Puts `name` into `namespace`, unless it has a dot and so names its own.
pub(super) fn full_name(name: &str, namespace: &str, budget: &Budget) -> Result<String, Fault> {
    require!(
        name.len() + namespace.len() <= NAME_BYTES_MAX,
        "a name exceeds {NAME_BYTES_MAX} bytes"
    );
    // The text has a namespace once, but each name in it makes a copy.
    budget.scan(namespace.len())?;
    if namespace.is_empty() || name.contains('.') {
        return Ok(name.trim_start_matches('.').to_owned());
    }
    Ok(format!("{namespace}.{name}"))
}

/// The part of a full name before its last dot. It is empty for a name without a dot.
pub(super) fn namespace_of(full_name: &str) -> &str {
    full_name.rsplit_once('.').map_or("", |(namespace, _)| namespace)
}

/// A full name without its namespace.
pub(super) fn short_name(full_name: &str) -> &str {
    full_name.rsplit_once('.').map_or(full_name, |(_, name)| name)
}
