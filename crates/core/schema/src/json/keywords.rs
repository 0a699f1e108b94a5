//! The forms that the keywords of the drafts have in the text of a schema.

use super::{
    number::Number,
    types::{Type, Types},
};
use crate::ordered::Ordered;

/// A node inside the value of a keyword.
pub(super) struct Child<'a> {
    /// The pointer from the node with the keyword to this one, without the first slash.
    pub(super) path: String,
    pub(super) node: &'a Ordered,
}

/// The nodes in the value of a keyword: a list of them, a map of them, or a single one.
pub(super) fn children<'a>(keyword: &str, value: &'a Ordered) -> Vec<Child<'a>> {
    let by_position = || {
        let child = |(position, node)| Child { path: format!("{keyword}/{position}"), node };
        list(value).iter().enumerate().map(child)
    };
    let by_name = || {
        entries(value).map(|(name, node)| {
            let escaped = name.replace('~', "~0").replace('/', "~1");
            Child { path: format!("{keyword}/{escaped}"), node }
        })
    };
    match keyword {
        "allOf" | "anyOf" | "oneOf" | "prefixItems" => by_position().collect(),
        "items" if value.as_array().is_some() => by_position().collect(),
        "properties" | "patternProperties" | "definitions" | "$defs" | "dependentSchemas" => {
            by_name().collect()
        }
        // A dependency is either a node, or a list of required names.
        "dependencies" => by_name().filter(|child| child.node.as_array().is_none()).collect(),
        "items"
        | "additionalItems"
        | "additionalProperties"
        | "unevaluatedItems"
        | "unevaluatedProperties"
        | "contains"
        | "propertyNames"
        | "not"
        | "if"
        | "then"
        | "else" => vec![Child { path: keyword.to_owned(), node: value }],
        _ => Vec::new(),
    }
}

/// Whether `value` has the form that `keyword` needs. Unknown keywords may have any value.
pub(super) fn is_well_formed(keyword: &str, value: &Ordered) -> bool {
    match keyword {
        "type" => types(value).is_some(),
        "required" => {
            value.as_array().is_some_and(|names| names.iter().all(|name| name.as_str().is_some()))
        }
        "enum" | "allOf" | "anyOf" | "oneOf" | "prefixItems" => value.as_array().is_some(),
        "properties" | "patternProperties" | "dependencies" | "dependentRequired"
        | "dependentSchemas" => value.as_object().is_some(),
        "minimum" | "maximum" | "minLength" | "maxLength" | "minItems" | "maxItems"
        | "minProperties" | "maxProperties" => value.as_number().is_some(),
        "multipleOf" => value.as_number().is_some_and(|factor| Number::of(factor).is_positive()),
        "pattern" | "$ref" => value.as_str().is_some(),
        _ => true,
    }
}

/// Reads the value of `type`, which is one name or a list of names.
pub(super) fn types(value: &Ordered) -> Option<Types> {
    let Some(names) = value.as_array() else { return Types::named(value.as_str()?) };
    if !(1..=Type::ALL.len()).contains(&names.len()) {
        return None;
    }
    names.iter().try_fold(Types::NONE, |types, name| Some(types.or(Types::named(name.as_str()?)?)))
}

/// The items of an array. Any other value has none.
pub(super) fn list(value: &Ordered) -> &[Ordered] {
    value.as_array().unwrap_or_default()
}

/// The entries of an object. Any other value has none.
pub(super) fn entries(value: &Ordered) -> impl Iterator<Item = (&String, &Ordered)> {
    value.as_object().into_iter().flatten()
}
