//! Rewrites the JSON of a schema so that each named type is defined where it is first used.
//!
//! All definitions are taken out of the files, and names are left in their places. Then the first
//! name of each type is replaced by its definition. What is not a valid type is left as it is, for
//! the parser to reject.

use std::collections::BTreeMap;

use super::model::{full_name, namespace_of, primitive};
use crate::{
    budget::Budget,
    fault::{Fault, require},
    ordered::Ordered,
};

/// Returns `schema` with the types that it uses, from itself or from `imports`, at their first use.
pub(super) fn inline(
    mut schema: Ordered,
    imports: Vec<Ordered>,
    budget: &Budget,
) -> Result<Ordered, Fault> {
    let mut definitions = Definitions { by_name: BTreeMap::new(), budget };
    for mut import in imports {
        definitions.take_out(&mut import, "")?;
    }
    definitions.take_out(&mut schema, "")?;
    definitions.put_in(&mut schema, "")?;
    Ok(schema)
}

struct Definitions<'a> {
    /// The value is `None` while the definition is being taken out, and after it was put in.
    by_name: BTreeMap<String, Option<Ordered>>,
    budget: &'a Budget,
}

impl Definitions<'_> {
    fn take_out(&mut self, given: &mut Ordered, namespace: &str) -> Result<(), Fault> {
        let _depth = self.budget.enter()?;
        if let Some(name) = self.referred_name(given, namespace)? {
            *given = absolute(&name);
            return Ok(());
        }
        let Some(name) = self.defined_name(given, namespace)? else {
            return inner_types(given).try_for_each(|inner| self.take_out(inner, namespace));
        };
        self.by_name.entry(name.clone()).or_default();
        let mut definition = std::mem::replace(given, absolute(&name));
        for inner in inner_types(&mut definition) {
            self.take_out(inner, namespace_of(&name))?;
        }
        // The definition may move into another namespace, which it must not inherit.
        if let Ordered::Object(entries) = &mut definition {
            entries.insert("name".into(), name.as_str().into());
            entries.insert("namespace".into(), "".into());
        }
        let known = self.by_name.entry(name.clone()).or_default();
        require!(
            known.as_ref().is_none_or(|known| *known == definition),
            "the type {name} is defined twice"
        );
        known.get_or_insert(definition);
        Ok(())
    }

    fn put_in(&mut self, given: &mut Ordered, namespace: &str) -> Result<(), Fault> {
        let _depth = self.budget.enter()?;
        let Some(name) = self.referred_name(given, namespace)? else {
            return inner_types(given).try_for_each(|inner| self.put_in(inner, namespace));
        };
        let Some(definition) = self.by_name.get_mut(&name).and_then(Option::take) else {
            return Ok(());
        };
        *given = definition;
        inner_types(given).try_for_each(|inner| self.put_in(inner, namespace_of(&name)))
    }

    /// The full name of the known type that `given` refers to.
    fn referred_name(&self, given: &Ordered, namespace: &str) -> Result<Option<String>, Fault> {
        let in_object = given["type"].as_str().filter(|word| !begins_definition(word));
        let Some(word) = given.as_str().or(in_object) else { return Ok(None) };
        if primitive(word).is_some() {
            return Ok(None);
        }
        let candidates = [full_name(word, namespace, self.budget)?, word.to_owned()];
        Ok(candidates.into_iter().find(|name| self.by_name.contains_key(name)))
    }

    /// The full name of the record, enum or fixed that `given` defines.
    fn defined_name(&self, given: &Ordered, namespace: &str) -> Result<Option<String>, Fault> {
        if !matches!(given["type"].as_str(), Some("record" | "error" | "enum" | "fixed")) {
            return Ok(None);
        }
        let Some(name) = given["name"].as_str() else { return Ok(None) };
        full_name(name, given["namespace"].as_str().unwrap_or(namespace), self.budget).map(Some)
    }
}

fn begins_definition(word: &str) -> bool {
    matches!(word, "array" | "map" | "record" | "error" | "enum" | "fixed")
}

/// A reference that means the type `full_name` in every namespace.
fn absolute(full_name: &str) -> Ordered {
    let dot = if full_name.contains('.') { "" } else { "." };
    Ordered::String(format!("{dot}{full_name}"))
}

/// The types directly inside a union, an array, a map or a record.
fn inner_types(given: &mut Ordered) -> impl Iterator<Item = &mut Ordered> {
    let inner: Vec<&mut Ordered> = match given["type"].as_str() {
        Some("array") => entry(given, "items").into_iter().collect(),
        Some("map") => entry(given, "values").into_iter().collect(),
        Some("record" | "error") => {
            let fields = entry(given, "fields").into_iter().flat_map(elements);
            fields.filter_map(|field| entry(field, "type")).collect()
        }
        _ => elements(given).iter_mut().collect(),
    };
    inner.into_iter()
}

fn entry<'a>(given: &'a mut Ordered, key: &str) -> Option<&'a mut Ordered> {
    if let Ordered::Object(entries) = given { entries.get_mut(key) } else { None }
}

fn elements(given: &mut Ordered) -> &mut [Ordered] {
    if let Ordered::Array(elements) = given { elements } else { &mut [] }
}
