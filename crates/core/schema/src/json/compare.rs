//! Whether a reader *covers* a writer: whether it accepts every value that the writer allows.
//!
//! The nodes are compared keyword by keyword, and what cannot be shown is rejected. There are three
//! exceptions, which pass without a proof: a new required property with a default, alternatives of
//! `oneOf` that overlap, and [`Policy::Lenient`].

use std::{collections::BTreeSet, ptr, slice};

use serde_json::Value;

use super::{
    constraints::compare_constraints,
    model::{ItemNodes, REFERENCE_KEYWORDS, Schema, Type, entries, list},
    validate::Validator,
};
use crate::{
    Policy,
    budget::{Assumptions, Budget, TypePair},
    fault::{Fault, first_success, require},
};

/// The keywords whose changes are not analysed. If the reader has the first keyword of a row, the
/// writer must agree with it in the whole row.
const MUST_STAY_EQUAL: [&[&str]; 8] = [
    &["not"],
    &["if", "then", "else"],
    &["contains", "minContains", "maxContains"],
    &["pattern"],
    &["propertyNames"],
    &["dependencies"],
    &["dependentRequired"],
    &["dependentSchemas"],
];

/// Why a reader cannot add a property if the writer allows additional ones.
const WRITER_IS_OPEN: &str = "the writer allows any additional property, so its records may have \
    this one with another type; set additionalProperties to false from the first version on, or \
    compatibilityPolicy=LENIENT";

type Verdict = Result<(), Fault>;

pub(crate) fn reads(reader: &Schema, writer: &Schema, policy: Policy, budget: &Budget) -> Verdict {
    let mut comparison = Comparison {
        reader_schema: reader,
        writer_schema: writer,
        policy,
        budget,
        assumptions: Assumptions::default(),
    };
    comparison.covers(reader.root(), writer.root())
}

/// In the methods, `reader` and `writer` are nodes of the two schemas.
struct Comparison<'a> {
    reader_schema: &'a Schema,
    writer_schema: &'a Schema,
    policy: Policy,
    budget: &'a Budget,
    assumptions: Assumptions,
}

impl Comparison<'_> {
    fn covers(&mut self, reader: &Value, writer: &Value) -> Verdict {
        let _depth = self.budget.enter()?;
        let reader_accepts_all = reader.is_null() || reader == true;
        let writer_allows_nothing = writer == false;
        if reader_accepts_all || writer_allows_nothing {
            return Ok(());
        }
        let Some(mark) = self.assumptions.assume(pair_of(reader, writer)) else { return Ok(()) };
        let verdict = self.take_writer_apart(reader, writer);
        if verdict.is_err() {
            self.assumptions.revoke(mark);
        }
        verdict
    }

    /// Each value of the writer fulfils all of the writer's conditions. So it is enough that the
    /// reader covers one of them.
    fn take_writer_apart(&mut self, reader: &Value, writer: &Value) -> Verdict {
        let target = self.writer_schema.target(writer, self.budget)?;
        if let Some(target) = target
            && self.writer_schema.ignores_ref_siblings
        {
            return self.covers(reader, target);
        }
        if let Some(values) = listed_values(writer) {
            return self.covers_values(reader, writer, values);
        }

        // A condition is a list of alternatives. A reference, or a part of `allOf`, is a list of one.
        let parts = target.into_iter().chain(list(&writer["allOf"]));
        let conditions = alternative_lists(writer).chain(parts.map(slice::from_ref));
        let mut first_fault = None;
        for alternatives in conditions {
            let Err(fault) = self.covers_each(reader, alternatives) else { return Ok(()) };
            first_fault.get_or_insert(fault);
        }

        // The last condition is what the writer's own keywords say.
        let Err(own_fault) = self.take_reader_apart(reader, writer) else { return Ok(()) };
        match first_fault {
            // A writer without a type of its own consists of its parts, so their fault says more.
            Some(fault) if writer["type"].is_null() => Err(fault),
            _ => Err(own_fault),
        }
    }

    fn covers_each(&mut self, reader: &Value, writers: &[Value]) -> Verdict {
        writers.iter().try_for_each(|writer| self.covers(reader, writer))
    }

    /// Tries each value that the writer lists, unless the writer's other keywords exclude it.
    fn covers_values(&self, reader: &Value, writer: &Value, values: &[Value]) -> Verdict {
        let reader_validator = Validator { schema: self.reader_schema, budget: self.budget };
        let writer_validator = Validator { schema: self.writer_schema, budget: self.budget };
        for value in values {
            require!(
                reader_validator.accepts(reader, value) || !writer_validator.accepts(writer, value),
                "the reader refuses {value}; keep this value in both"
            );
        }
        Ok(())
    }

    /// A value must fulfil all of the reader's conditions. So each of them must cover the writer.
    fn take_reader_apart(&mut self, reader: &Value, writer: &Value) -> Verdict {
        require!(
            reader != false,
            "the reader forbids what the writer allows here; keep it in both"
        );
        if let Some(target) = self.reader_schema.target(reader, self.budget)? {
            self.covers(target, writer)?;
            if self.reader_schema.ignores_ref_siblings {
                return Ok(());
            }
        }
        for part in list(&reader["allOf"]) {
            self.covers(part, writer)?;
        }
        for alternatives in alternative_lists(reader) {
            self.alternatives_cover(alternatives, writer)?;
        }
        compare_constraints(reader, writer)?;
        self.compare_unanalysed_keywords(reader, writer)?;
        if Type::Array.is_allowed_by(writer) {
            self.compare_items(reader, writer)?;
        }
        if Type::Object.is_allowed_by(writer) {
            self.compare_required(reader, writer)?;
            self.compare_named_properties(reader, writer)?;
            self.compare_pattern_properties(reader, writer)?;
            self.compare_additional_properties(reader, writer)?;
        }
        Ok(())
    }

    /// Checks that each alternative of the writer is covered by one of `readers`, or else that the
    /// whole writer is.
    fn alternatives_cover(&mut self, readers: &[Value], writer: &Value) -> Verdict {
        let ways_to_split = alternative_lists(writer).chain([slice::from_ref(writer)]);
        let attempts = ways_to_split.map(|writers| {
            writers.iter().try_for_each(|writer| self.some_alternative_covers(readers, writer))
        });
        first_success(attempts, no_alternative_covers)
    }

    fn some_alternative_covers(&mut self, readers: &[Value], writer: &Value) -> Verdict {
        let attempts = readers.iter().map(|reader| self.covers(reader, writer));
        first_success(attempts, no_alternative_covers)
    }

    fn compare_unanalysed_keywords(&self, reader: &Value, writer: &Value) -> Verdict {
        for row in MUST_STAY_EQUAL {
            let first = row[0];
            if reader.get(first).is_some() {
                require!(
                    row.iter().all(|keyword| self.is_same(&reader[keyword], &writer[keyword])),
                    "{first:?} is new or differs; keep it as it is"
                );
            }
        }
        // The meaning of these depends on every keyword beside them.
        for keyword in ["unevaluatedProperties", "unevaluatedItems"] {
            if reader.get(keyword).is_some() {
                require!(
                    self.is_same(reader, writer),
                    "changes beside {keyword} cannot be judged; use additionalProperties or items"
                );
            }
        }
        Ok(())
    }

    fn compare_items(&mut self, reader: &Value, writer: &Value) -> Verdict {
        let reader_items = ItemNodes::of(reader);
        let writer_items = ItemNodes::of(writer);
        // The first position after both prefixes stands for all later ones.
        let after_prefixes = reader_items.prefix.len().max(writer_items.prefix.len());
        for position in 0..=after_prefixes {
            self.covers(reader_items.at(position), writer_items.at(position))
                .map_err(|fault| fault.at("items"))?;
        }
        Ok(())
    }

    fn compare_required(&self, reader: &Value, writer: &Value) -> Verdict {
        let reader_requires = required_names(reader);
        let writer_requires = required_names(writer);
        self.budget.spend(reader_requires.len() + writer_requires.len())?;
        for name in reader_requires.difference(&writer_requires) {
            if reader["properties"][name].get("default").is_none() {
                let why = "only the reader requires it; make it optional, or give it a default";
                return Err(Fault::new(why).at(name));
            }
        }
        Ok(())
    }

    /// Compares each property that one of the two nodes names.
    fn compare_named_properties(&mut self, reader: &Value, writer: &Value) -> Verdict {
        let properties = entries(&reader["properties"]).chain(entries(&writer["properties"]));
        let names: BTreeSet<&String> = properties.map(|(name, _)| name).collect();
        for name in names {
            self.compare_property(reader, writer, name).map_err(|fault| fault.at(name))?;
        }
        Ok(())
    }

    /// Each node that the reader has for the property must cover one of those of the writer.
    fn compare_property(&mut self, reader: &Value, writer: &Value, name: &str) -> Verdict {
        let writer_nodes = self.writer_schema.property_nodes(writer, name, self.budget)?;
        let first = writer_nodes.first().copied().unwrap_or(&Value::Null);
        let allows_any_value = first != false && entries(first).next().is_none();
        let is_left_open = allows_any_value && writer["properties"].get(name).is_none();
        for reader_node in self.reader_schema.property_nodes(reader, name, self.budget)? {
            let Err(fault) = self.covers(reader_node, first) else { continue };
            let mut further_nodes = writer_nodes.iter().skip(1);
            if further_nodes.any(|writer_node| self.covers(reader_node, writer_node).is_ok()) {
                continue;
            }
            if !is_left_open {
                return Err(fault);
            }
            require!(
                self.policy == Policy::Lenient && !self.writer_may_name_elsewhere(name),
                "{WRITER_IS_OPEN}"
            );
        }
        Ok(())
    }

    /// Whether another part of a combination may name the property that this node leaves open.
    /// Producers may then write it, even if they write only what their schema names.
    fn writer_may_name_elsewhere(&self, name: &str) -> bool {
        let files = &self.writer_schema.files;
        let names_property = |node: &Value| node["properties"].get(name).is_some();
        self.any_within(files, &is_combination) && self.any_within(files, &names_property)
    }

    /// Whether `holds` is true for `value` or for any value inside it.
    fn any_within(&self, value: &Value, holds: &dyn Fn(&Value) -> bool) -> bool {
        // Without a budget, true ends the search at once.
        if self.budget.spend(1).is_err() || holds(value) {
            return true;
        }
        let mut children = list(value).iter().chain(entries(value).map(|(_, child)| child));
        children.any(|child| self.any_within(child, holds))
    }

    fn compare_pattern_properties(&mut self, reader: &Value, writer: &Value) -> Verdict {
        for (pattern, reader_node) in entries(&reader["patternProperties"]) {
            for writer_node in nodes_for_pattern(writer, pattern) {
                self.covers(reader_node, writer_node).map_err(|fault| fault.at(pattern))?;
            }
        }
        Ok(())
    }

    /// For the reader, the properties of a pattern that only the writer has are additional ones too.
    fn compare_additional_properties(&mut self, reader: &Value, writer: &Value) -> Verdict {
        let of_removed_patterns = entries(&writer["patternProperties"])
            .filter(|(pattern, _)| reader["patternProperties"].get(pattern).is_none())
            .map(|(_, node)| node);
        for writer_node in of_removed_patterns.chain([&writer["additionalProperties"]]) {
            self.covers(&reader["additionalProperties"], writer_node)
                .map_err(|fault| fault.at("additionalProperties"))?;
        }
        Ok(())
    }

    /// Whether the two values are equal, also in what they refer to.
    fn is_same(&self, reader: &Value, writer: &Value) -> bool {
        self.is_same_unless_seen(reader, writer, &mut BTreeSet::new())
    }

    /// A pair in `seen` counts as equal, so that the comparison of recursive references ends.
    fn is_same_unless_seen(
        &self,
        reader: &Value,
        writer: &Value,
        seen: &mut BTreeSet<TypePair>,
    ) -> bool {
        let Ok(_depth) = self.budget.enter() else { return false };
        if !seen.insert(pair_of(reader, writer)) {
            return true;
        }
        match (reader, writer) {
            (Value::Array(reader_items), Value::Array(writer_items)) => {
                let mut pairs = reader_items.iter().zip(writer_items);
                reader_items.len() == writer_items.len()
                    && pairs.all(|(reader, writer)| self.is_same_unless_seen(reader, writer, seen))
            }
            (Value::Object(reader_entries), Value::Object(writer_entries)) => {
                reader_entries.keys().eq(writer_entries.keys())
                    && reader_entries.keys().all(|key| self.is_same_at(reader, writer, key, seen))
            }
            _ => reader == writer,
        }
    }

    /// Compares one key of two objects. For a reference it compares the targets, not the pointers.
    fn is_same_at(
        &self,
        reader: &Value,
        writer: &Value,
        key: &str,
        seen: &mut BTreeSet<TypePair>,
    ) -> bool {
        let reader_target = self.reader_schema.target(reader, self.budget);
        let writer_target = self.writer_schema.target(writer, self.budget);
        if REFERENCE_KEYWORDS.contains(&key)
            && let Ok(Some(reader_target)) = reader_target
            && let Ok(Some(writer_target)) = writer_target
        {
            return self.is_same_unless_seen(reader_target, writer_target, seen);
        }
        self.is_same_unless_seen(&reader[key], &writer[key], seen)
    }
}

/// Identifies two nodes by their addresses, which are stable while the schemas are borrowed.
fn pair_of(reader: &Value, writer: &Value) -> TypePair {
    TypePair { reader: ptr::from_ref(reader).addr(), writer: ptr::from_ref(writer).addr() }
}

/// The values to which `const` or `enum` limits a node.
fn listed_values(node: &Value) -> Option<&[Value]> {
    match node.get("const") {
        Some(constant) => Some(slice::from_ref(constant)),
        None => node.get("enum").map(list),
    }
}

/// The lists of `anyOf` and `oneOf`. A value of the node fits at least one entry of each list.
fn alternative_lists(node: &Value) -> impl Iterator<Item = &[Value]> {
    ["anyOf", "oneOf"].into_iter().filter_map(|keyword| node.get(keyword).map(list))
}

/// Whether several nodes describe one value together.
fn is_combination(node: &Value) -> bool {
    let has_own_keywords = node.get("type").is_some() || node.get("properties").is_some();
    let has_alternatives = alternative_lists(node).next().is_some();
    node.get("allOf").is_some() || (has_own_keywords && has_alternatives)
}

fn required_names(node: &Value) -> BTreeSet<&str> {
    list(&node["required"]).iter().filter_map(Value::as_str).collect()
}

/// The nodes of `writer` that can apply to a property which matches a pattern of the reader.
fn nodes_for_pattern<'a>(writer: &'a Value, pattern: &str) -> Vec<&'a Value> {
    let patterns = &writer["patternProperties"];
    if let Some(same_pattern) = patterns.get(pattern) {
        return vec![same_pattern];
    }
    // A new pattern may match any name that the writer does not list.
    entries(patterns).map(|(_, node)| node).chain([&writer["additionalProperties"]]).collect()
}

fn no_alternative_covers() -> Fault {
    Fault::new("no alternative of the reader accepts all of the writer; keep its alternatives")
}
