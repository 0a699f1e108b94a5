//! Whether a JSON Schema accepts a value. Faults do not quote the value, because brokers log them.

use std::{cmp::Ordering, collections::BTreeSet};

use serde_json::{Map, Number, Value};

use super::model::{
    ItemNodes, Schema, Side, SizeKeywords, Type, compare_numbers, entries, is_multiple, list,
};
use crate::{
    budget::Budget,
    fault::{Fault, first_success, require},
};

/// The positions of the items or properties that a keyword has checked. `unevaluatedItems` and
/// `unevaluatedProperties` apply to all others.
type Evaluated = BTreeSet<usize>;

pub(crate) fn validate(schema: &Schema, text: &[u8], budget: &Budget) -> Result<(), Fault> {
    Validator { schema, budget }.check(schema.root(), &super::read(text)?)?;
    Ok(())
}

/// Checks values against the nodes of one schema.
#[derive(Clone, Copy)]
pub(super) struct Validator<'a> {
    pub schema: &'a Schema,
    pub budget: &'a Budget,
}

impl Validator<'_> {
    pub(super) fn accepts(self, node: &Value, value: &Value) -> bool {
        self.check(node, value).is_ok()
    }

    fn check(self, node: &Value, value: &Value) -> Result<Evaluated, Fault> {
        let _depth = self.budget.enter()?;
        require!(node != false, "the schema does not allow it");
        let mut evaluated = Evaluated::new();
        if let Some(target) = self.schema.target(node, self.budget)? {
            evaluated = self.check(target, value)?;
            if self.schema.ignores_ref_siblings {
                return Ok(evaluated);
            }
        }
        self.check_constraints(node, value)?;
        self.check_combinations(node, value, &mut evaluated)?;
        // These come last, because they need to know what all other keywords have evaluated.
        match value {
            Value::Array(items) => {
                self.check_contains(node, items, &mut evaluated)?;
                self.check_items(node, items, &mut evaluated)?;
            }
            Value::Object(properties) => {
                self.check_required(&node["required"], properties)?;
                self.check_dependencies(node, value, properties, &mut evaluated)?;
                self.check_properties(node, properties, &mut evaluated)?;
            }
            Value::Number(number) => check_number(node, number)?,
            Value::Null | Value::Bool(_) | Value::String(_) => {}
        }
        Ok(evaluated)
    }

    /// Checks `value` against a node that applies to the same value as its parent, so that what it
    /// evaluates counts for the parent too.
    fn check_in_place(
        self,
        node: &Value,
        value: &Value,
        evaluated: &mut Evaluated,
    ) -> Result<(), Fault> {
        evaluated.extend(self.check(node, value)?);
        Ok(())
    }

    /// Checks the type, the size, `const`, `enum` and `pattern`.
    fn check_constraints(self, node: &Value, value: &Value) -> Result<(), Fault> {
        let found = Type::of(value);
        let size = size_of_value(value);
        self.budget.scan(size + list(&node["enum"]).len())?;
        require!(found.is_allowed_by(node), "expected {}, found {found}", node["type"]);
        if let Some(keywords) = found.size_keywords() {
            check_size(node, &keywords, size)?;
        }
        if let Some(constant) = node.get("const") {
            require!(self.is_equal(value, constant), "expected {constant}");
        }
        if let Some(choices) = node.get("enum") {
            let is_listed = list(choices).iter().any(|choice| self.is_equal(value, choice));
            require!(is_listed, "expected one of {choices}");
        }
        if let Some(text) = value.as_str()
            && let Some(pattern) = node["pattern"].as_str()
        {
            let is_match = self.schema.matches(pattern, text, self.budget)?;
            require!(is_match, "it does not match {pattern:?}");
        }
        Ok(())
    }

    /// Checks `allOf`, `anyOf`, `oneOf`, `if` and `not`.
    fn check_combinations(
        self,
        node: &Value,
        value: &Value,
        evaluated: &mut Evaluated,
    ) -> Result<(), Fault> {
        for part in list(&node["allOf"]) {
            self.check_in_place(part, value, evaluated)?;
        }
        if let Some(alternatives) = node.get("anyOf") {
            let verdicts = self.check_each(list(alternatives), value, evaluated);
            first_success(verdicts.into_iter(), || Fault::new("it fits no schema of anyOf"))?;
        }
        if let Some(alternatives) = node.get("oneOf") {
            let verdicts = self.check_each(list(alternatives), value, evaluated);
            let fitting = verdicts.iter().filter(|verdict| verdict.is_ok()).count();
            require!(fitting < 2, "it fits several schemas of oneOf");
            first_success(verdicts.into_iter(), || Fault::new("it fits no schema of oneOf"))?;
        }
        if let Some(condition) = node.get("if") {
            let holds = self.check_in_place(condition, value, evaluated).is_ok();
            let branch = if holds { &node["then"] } else { &node["else"] };
            self.check_in_place(branch, value, evaluated)?;
        }
        if let Some(forbidden) = node.get("not") {
            require!(!self.accepts(forbidden, value), "it fits the schema of \"not\"");
        }
        Ok(())
    }

    /// Continues after an alternative that fits, because each one that fits may evaluate more.
    fn check_each(
        self,
        alternatives: &[Value],
        value: &Value,
        evaluated: &mut Evaluated,
    ) -> Vec<Result<(), Fault>> {
        alternatives.iter().map(|node| self.check_in_place(node, value, evaluated)).collect()
    }

    fn check_contains(
        self,
        node: &Value,
        items: &[Value],
        evaluated: &mut Evaluated,
    ) -> Result<(), Fault> {
        let Some(wanted) = node.get("contains") else { return Ok(()) };
        let fitting: Vec<usize> =
            (0..items.len()).filter(|position| self.accepts(wanted, &items[*position])).collect();
        let count = fitting.len();
        let count_min = node["minContains"].as_f64().unwrap_or(1.0);
        let count_max = node["maxContains"].as_f64().unwrap_or(f64::MAX);
        require!(
            (count_min..=count_max).contains(&(count as f64)),
            "{count} items fit \"contains\""
        );
        evaluated.extend(fitting);
        Ok(())
    }

    /// Checks each item against its node, and `uniqueItems`.
    fn check_items(
        self,
        node: &Value,
        items: &[Value],
        evaluated: &mut Evaluated,
    ) -> Result<(), Fault> {
        let item_nodes = ItemNodes::of(node);
        let unevaluated_node = node.get("unevaluatedItems");
        let must_be_unique = node["uniqueItems"] == true;
        let mut earlier_texts = BTreeSet::new();
        for (position, value) in items.iter().enumerate() {
            let item_node = match item_nodes.at(position) {
                Value::Null if evaluated.contains(&position) => None,
                Value::Null => unevaluated_node,
                own => Some(own),
            };
            if let Some(item_node) = item_node {
                self.check(item_node, value).map_err(|fault| fault.at(position))?;
                evaluated.insert(position);
            }
            if must_be_unique {
                // A set of texts avoids comparing each item with all others. 1.0 repeats 1.
                let text = value.to_string();
                self.budget.scan(text.len())?;
                let is_new = earlier_texts.insert(text.trim_end_matches(".0").to_owned());
                require!(is_new, "item {position} repeats an earlier one");
            }
        }
        Ok(())
    }

    /// Checks that an object has each property in the list `names`.
    fn check_required(self, names: &Value, properties: &Map<String, Value>) -> Result<(), Fault> {
        self.budget.scan(list(names).len())?;
        for name in list(names).iter().filter_map(Value::as_str) {
            if !properties.contains_key(name) {
                return Err(Fault::new("it is required").at(name));
            }
        }
        Ok(())
    }

    /// Checks what `object` must fulfil because it has a certain one of its `properties`.
    fn check_dependencies(
        self,
        node: &Value,
        object: &Value,
        properties: &Map<String, Value>,
        evaluated: &mut Evaluated,
    ) -> Result<(), Fault> {
        for keyword in ["dependencies", "dependentRequired", "dependentSchemas"] {
            for (name, dependency) in entries(&node[keyword]) {
                self.budget.spend(1)?;
                if !properties.contains_key(name) {
                    continue;
                }
                if dependency.is_array() {
                    self.check_required(dependency, properties)?;
                } else {
                    self.check_in_place(dependency, object, evaluated)?;
                }
            }
        }
        Ok(())
    }

    /// Checks the name and the value of each property.
    fn check_properties(
        self,
        node: &Value,
        properties: &Map<String, Value>,
        evaluated: &mut Evaluated,
    ) -> Result<(), Fault> {
        let name_node = node.get("propertyNames");
        let unevaluated_node = node.get("unevaluatedProperties");
        for (position, (name, value)) in properties.iter().enumerate() {
            if let Some(name_node) = name_node {
                self.check(name_node, &name.as_str().into()).map_err(|fault| fault.at(name))?;
            }
            let mut property_nodes = self.schema.property_nodes(node, name, self.budget)?;
            if property_nodes.is_empty() && !evaluated.contains(&position) {
                property_nodes.extend(unevaluated_node);
            }
            for property_node in property_nodes {
                self.check(property_node, value).map_err(|fault| fault.at(name))?;
                evaluated.insert(position);
            }
        }
        Ok(())
    }

    /// Compares as JSON Schema does: 1 and 1.0 are equal, at every level.
    fn is_equal(self, left: &Value, right: &Value) -> bool {
        match (left, right) {
            (Value::Number(left), Value::Number(right)) => {
                compare_numbers(left, right) == Some(Ordering::Equal)
            }
            (Value::Array(left), Value::Array(right)) => {
                left.len() == right.len()
                    && left.iter().zip(right).all(|(left, right)| self.is_equal_inner(left, right))
            }
            (Value::Object(left), Value::Object(right)) => {
                // The keys are sorted, so equal objects have them at the same positions.
                left.len() == right.len()
                    && left.iter().zip(right).all(|((left_key, left), (right_key, right))| {
                        left_key == right_key && self.is_equal_inner(left, right)
                    })
            }
            _ => left == right,
        }
    }

    /// When the budget is spent, the answer does not matter: the walk is aborted.
    fn is_equal_inner(self, left: &Value, right: &Value) -> bool {
        self.budget.spend(1).is_ok() && self.is_equal(left, right)
    }
}

/// The number of characters, items or properties. It is 0 for the other types.
fn size_of_value(value: &Value) -> usize {
    match value {
        Value::String(text) => text.chars().count(),
        Value::Array(items) => items.len(),
        Value::Object(properties) => properties.len(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    }
}

fn check_size(node: &Value, keywords: &SizeKeywords, size: usize) -> Result<(), Fault> {
    let size = size as f64;
    let min = &node[keywords.min];
    require!(min.as_f64().is_none_or(|min| size >= min), "{} is {min}", keywords.min);
    let max = &node[keywords.max];
    require!(max.as_f64().is_none_or(|max| size <= max), "{} is {max}", keywords.max);
    Ok(())
}

fn check_number(node: &Value, number: &Number) -> Result<(), Fault> {
    for side in Side::BOTH {
        for bound in side.bounds(node) {
            require!(bound.admits(number), "{} is {}", bound.keyword(), bound.limit);
        }
    }
    if let Some(factor) = node["multipleOf"].as_number() {
        require!(is_multiple(number, factor), "it is not a multiple of {factor}");
    }
    Ok(())
}
