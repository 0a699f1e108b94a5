//! Whether a reader *covers* a writer: whether it accepts every value that the writer allows.
//!
//! The nodes are compared keyword by keyword, and what cannot be shown is rejected. There are four
//! exceptions, which pass without a proof: a new required property with a default, alternatives of
//! `oneOf` that overlap, `format`, and [`Policy::Lenient`].

use std::{
    collections::{BTreeMap, BTreeSet},
    slice,
};

use super::{
    constraints::{compare_limits, compare_types, compare_unanalysed},
    model::{ArrayRules, Link, Node, ObjectRules, Reference, Schema, Values},
    sameness::Sameness,
    types::{Type, Types},
    validate::{Factors, Formats, Validator},
    value::Quoted,
};
use crate::{
    Policy,
    budget::{Assumptions, Budget, TypePair},
    fault::{Fault, first_success, require},
};

/// The failed comparisons that are remembered. A further one is repeated when it is needed again.
const FAILURES_MAX: usize = 4_096;

/// Why a reader cannot add a property if the writer allows additional ones.
const WRITER_IS_OPEN: &str = "the writer allows any additional property, so its records may have \
    this one with another type; set additionalProperties to false from the first version on, or \
    compatibilityPolicy=LENIENT";

type Compatibility = Result<(), Fault>;

pub(crate) fn reads(
    reader: &Schema,
    writer: &Schema,
    policy: Policy,
    budget: &Budget,
) -> Compatibility {
    let mut comparison = Comparison {
        reader_schema: reader,
        writer_schema: writer,
        policy,
        budget,
        sameness: Sameness::new(reader, writer, budget),
        assumptions: Assumptions::default(),
        failures: BTreeMap::new(),
        last_covering: BTreeMap::new(),
    };
    comparison.covers(Link::ROOT, Written::all(Link::ROOT))
}

/// The values of a node of the writer that have one of `types`. Different alternatives of a reader
/// may cover the different types of one node.
#[derive(Clone, Copy)]
struct Written {
    link: Link,
    types: Types,
}

impl Written {
    const fn all(link: Link) -> Self {
        Self { link, types: Types::ALL }
    }

    /// The same for a keyword that may be absent.
    fn all_or_any(link: Option<Link>) -> Self {
        Self::all(link.unwrap_or(Link::ANY))
    }
}

struct Comparison<'a> {
    reader_schema: &'a Schema,
    writer_schema: &'a Schema,
    policy: Policy,
    budget: &'a Budget,
    sameness: Sameness<'a>,
    assumptions: Assumptions,
    /// An assumption can only make a comparison succeed, so a failure holds without it too.
    failures: BTreeMap<TypePair, Fault>,
    /// For each list of alternatives, by its first node, the position that has last covered a writer.
    last_covering: BTreeMap<usize, usize>,
}

impl Comparison<'_> {
    fn covers(&mut self, reader: Link, mut writer: Written) -> Compatibility {
        let _depth = self.budget.enter()?;
        writer.types = writer.types.and(self.writer_types(writer.link));
        if writer.types == Types::NONE
            || self.reader_schema[reader].accepts_everything()
            || self.sameness.holds(reader, writer.link)?
        {
            return Ok(());
        }
        let writer_number = writer.link.0 << u8::BITS | usize::from(writer.types.bits());
        let pair = TypePair { reader: reader.0, writer: writer_number };
        if let Some(fault) = self.failures.get(&pair) {
            return Err(fault.clone());
        }
        let Some(mark) = self.assumptions.assume(pair) else { return Ok(()) };
        let verdict = self.take_writer_apart(reader, writer);
        if let Err(fault) = &verdict {
            self.assumptions.revoke(mark);
            if self.failures.len() < FAILURES_MAX {
                self.failures.insert(pair, fault.clone());
            }
        }
        verdict
    }

    /// `{"not": {}}` is how drafts without `false` allow nothing.
    fn writer_types(&self, link: Link) -> Types {
        let node = &self.writer_schema[link];
        match node.logic.as_ref().and_then(|logic| logic.not) {
            Some(forbidden) if self.writer_schema[forbidden].accepts_everything() => Types::NONE,
            _ => node.types,
        }
    }

    /// Each value of the writer fulfils all of the writer's conditions. So it is enough that the
    /// reader covers one of them.
    fn take_writer_apart(&mut self, reader: Link, writer: Written) -> Compatibility {
        let node = &self.writer_schema[writer.link];
        if let Some(link) = node.sole_target() {
            return self.covers(reader, Written { link, ..writer });
        }
        if let Some(values) = &node.values {
            return self.covers_values(reader, writer, values);
        }

        // A condition is a list of alternatives. A reference, or a part of `allOf`, is a list of one.
        let targets: Vec<Link> = node.references.iter().filter_map(Reference::link).collect();
        let parts = targets.iter().chain(node.all_of()).map(slice::from_ref);
        let mut first_fault = None;
        for alternatives in node.alternative_lists().chain(parts) {
            let mut each = alternatives.iter().map(|&link| Written { link, ..writer });
            let Err(fault) = each.try_for_each(|part| self.covers(reader, part)) else {
                return Ok(());
            };
            first_fault.get_or_insert(fault);
        }

        // The last condition is what the writer's own keywords say.
        let Err(own_fault) = self.take_reader_apart(reader, writer) else { return Ok(()) };
        match first_fault {
            // A writer without a type of its own consists of its parts, so their fault says more.
            Some(fault) if node.types == Types::ALL => Err(fault),
            _ => Err(own_fault),
        }
    }

    /// Tries each value that the writer lists, unless the writer's other keywords exclude it.
    fn covers_values(&self, reader: Link, writer: Written, values: &Values) -> Compatibility {
        let validator = |schema| Validator {
            schema,
            formats: Formats::Ignored,
            factors: Factors::Exact,
            budget: self.budget,
        };
        self.budget.scan(self.writer_schema[writer.link].weight)?;
        for value in values.sorted.iter().filter(|value| writer.types.has(Type::of(value))) {
            let read = validator(self.reader_schema).check(reader, value);
            if read.as_ref().is_ok_and(|fit| fit.is_certain)
                || validator(self.writer_schema).check(writer.link, value).is_err()
            {
                continue;
            }
            require!(read.is_ok(), "the reader rejects {value}; keep this value in both");
            return Err(Fault::new(format_args!(
                "a rule of the reader cannot be checked for {value}; fix that rule, or remove it"
            )));
        }
        Ok(())
    }

    /// A value must fulfil all of the reader's conditions. So each of them must cover the writer.
    fn take_reader_apart(&mut self, reader: Link, writer: Written) -> Compatibility {
        let reader_node = &self.reader_schema[reader];
        let writer_node = &self.writer_schema[writer.link];
        require!(
            reader_node.types != Types::NONE,
            "the reader forbids what the writer allows here; keep it in both"
        );
        compare_types(reader_node, writer.types)?;
        let targets = reader_node.references.iter().filter_map(Reference::link);
        for part in targets.chain(reader_node.all_of().iter().copied()) {
            self.covers(part, writer)?;
        }
        for alternatives in reader_node.alternative_lists() {
            self.alternatives_cover(alternatives, writer)?;
        }
        self.budget.scan(reader_node.weight.min(writer_node.weight))?;
        compare_limits(reader_node, writer_node, writer.types, self.budget)?;
        compare_unanalysed(reader_node, writer_node, writer.types, &mut self.sameness)?;
        if writer.types.has(Type::Array)
            && let Some(rules) = &reader_node.arrays
        {
            self.reject_unevaluated(rules.unevaluated, "unevaluatedItems")?;
            self.compare_items(
                rules,
                writer_node.arrays.as_deref().unwrap_or(&Default::default()),
            )?;
        }
        if writer.types.has(Type::Object)
            && let Some(rules) = &reader_node.objects
        {
            self.reject_unevaluated(rules.unevaluated, "unevaluatedProperties")?;
            let without_rules = ObjectRules::default();
            let written = writer_node.objects.as_deref().unwrap_or(&without_rules);
            self.compare_required(rules, written)?;
            self.compare_named_properties(rules, written)?;
            self.compare_pattern_properties(rules, written)?;
            self.compare_additional_properties(rules, written)?;
        }
        Ok(())
    }

    /// Checks that the writer can be split into parts, each of which one of `readers` covers. The
    /// parts are its alternatives, or the whole writer, or its types.
    fn alternatives_cover(&mut self, readers: &[Link], writer: Written) -> Compatibility {
        let mut splits: Vec<Vec<Written>> = Vec::new();
        for alternatives in self.writer_schema[writer.link].alternative_lists() {
            self.budget.scan(alternatives.len())?;
            splits.push(alternatives.iter().map(|&link| Written { link, ..writer }).collect());
        }
        splits.push(vec![writer]);
        if writer.types.members().count() > 1 {
            let of_type = |member| Written { types: Types::only(member), ..writer };
            splits.push(writer.types.members().map(of_type).collect());
        }
        let attempts = splits.into_iter().map(|parts| {
            parts.into_iter().try_for_each(|part| self.some_alternative_covers(readers, part))
        });
        first_success(attempts, no_alternative_covers)
    }

    /// Two versions mostly have their alternatives in the same order. So the search continues where
    /// the last one has ended, and two long lists are compared in one pass.
    fn some_alternative_covers(&mut self, readers: &[Link], writer: Written) -> Compatibility {
        let Some(&Link(list)) = readers.first() else { return Err(no_alternative_covers()) };
        let start = self.last_covering.get(&list).copied().unwrap_or(0);
        let attempts = (start..readers.len()).chain(0..start).map(|position| {
            self.covers(readers[position], writer)?;
            self.last_covering.insert(list, position);
            Ok(())
        });
        first_success(attempts, no_alternative_covers)
    }

    /// The meaning of these keywords depends on all keywords beside them, and some have changed.
    fn reject_unevaluated(&self, link: Option<Link>, keyword: &str) -> Compatibility {
        require!(
            self.reader_schema[link.unwrap_or(Link::ANY)].accepts_everything(),
            "changes beside {keyword} cannot be judged; use additionalProperties or items"
        );
        Ok(())
    }

    fn compare_items(&mut self, reader: &ArrayRules, writer: &ArrayRules) -> Compatibility {
        // The first position after both prefixes stands for all later ones.
        for position in 0..=reader.prefix.len().max(writer.prefix.len()) {
            let reader_item = reader.item(position).unwrap_or(Link::ANY);
            self.covers(reader_item, Written::all_or_any(writer.item(position)))
                .map_err(|fault| fault.at("items"))?;
        }
        Ok(())
    }

    fn compare_required(&self, reader: &ObjectRules, writer: &ObjectRules) -> Compatibility {
        self.budget.spend(reader.required.len() + writer.required.len())?;
        let writer_requires = BTreeSet::from_iter(&writer.required);
        for name in &reader.required {
            if !writer_requires.contains(name) && !reader.defaulted.contains(name) {
                let why = "only the reader requires it; make it optional, or give it a default";
                return Err(Fault::new(why).at(name));
            }
        }
        Ok(())
    }

    /// Compares each property that one of the two nodes names.
    fn compare_named_properties(
        &mut self,
        reader: &ObjectRules,
        writer: &ObjectRules,
    ) -> Compatibility {
        let only_written = writer.properties.keys();
        let only_written = only_written.filter(|name| !reader.properties.contains_key(*name));
        for name in reader.properties.keys().chain(only_written) {
            self.compare_property(reader, writer, name).map_err(|fault| fault.at(name))?;
        }
        Ok(())
    }

    /// Each node that the reader has for the property must cover one of those of the writer.
    fn compare_property(
        &mut self,
        reader: &ObjectRules,
        writer: &ObjectRules,
        name: &str,
    ) -> Compatibility {
        let writer_nodes = self.writer_schema.property_nodes(writer, name, self.budget)?;
        let reader_nodes = self.reader_schema.property_nodes(reader, name, self.budget)?;
        if !reader_nodes.is_complete {
            self.require_unchecked_patterns_kept(reader, writer, name)?;
        }
        let first = Written::all_or_any(writer_nodes.links.first().copied());
        let is_left_open = self.writer_schema[first.link].accepts_everything()
            && !writer.properties.contains_key(name);
        for reader_node in reader_nodes.links {
            let Err(fault) = self.covers(reader_node, first) else { continue };
            let mut further_nodes = writer_nodes.links.iter().skip(1);
            if further_nodes.any(|link| self.covers(reader_node, Written::all(*link)).is_ok()) {
                continue;
            }
            if !is_left_open {
                return Err(fault);
            }
            require!(self.policy == Policy::Lenient, "{WRITER_IS_OPEN}");
            for link in self.named_elsewhere(name)? {
                self.covers(reader_node, Written::all(link))?;
            }
        }
        Ok(())
    }

    /// It does not matter whether `name` matches a pattern that cannot be compiled, if both nodes
    /// have that pattern and the reader names the property, so that it is not an additional one.
    fn require_unchecked_patterns_kept(
        &self,
        reader: &ObjectRules,
        writer: &ObjectRules,
        name: &str,
    ) -> Compatibility {
        let is_named = reader.properties.contains_key(name);
        for pattern in reader.patterns.keys() {
            require!(
                self.reader_schema.patterns.contains_key(pattern)
                    || (is_named && writer.patterns.contains_key(pattern)),
                "the pattern {} cannot be checked for this property; fix the pattern",
                Quoted(pattern)
            );
        }
        Ok(())
    }

    /// The nodes with which other parts of a combination may name the property that this node leaves
    /// open. Producers may then write it, even if they write only what their schema names.
    fn named_elsewhere(&self, name: &str) -> Result<Vec<Link>, Fault> {
        let nodes = &self.writer_schema.nodes;
        self.budget.scan(nodes.len())?;
        if !nodes.iter().any(is_combination) {
            return Ok(Vec::new());
        }
        let objects = nodes.iter().filter_map(|node| node.objects.as_ref());
        Ok(objects.filter_map(|rules| rules.properties.get(name).copied()).collect())
    }

    fn compare_pattern_properties(
        &mut self,
        reader: &ObjectRules,
        writer: &ObjectRules,
    ) -> Compatibility {
        for (pattern, reader_node) in &reader.patterns {
            for written in nodes_for_pattern(writer, pattern) {
                self.covers(*reader_node, written).map_err(|fault| fault.at(pattern))?;
            }
        }
        Ok(())
    }

    /// For the reader, the properties of a pattern that only the writer has are additional ones too.
    fn compare_additional_properties(
        &mut self,
        reader: &ObjectRules,
        writer: &ObjectRules,
    ) -> Compatibility {
        let Some(additional) = reader.additional else { return Ok(()) };
        let of_removed_patterns = writer
            .patterns
            .iter()
            .filter(|(pattern, _)| !reader.patterns.contains_key(*pattern))
            .map(|(_, link)| Written::all(*link));
        for written in of_removed_patterns.chain([Written::all_or_any(writer.additional)]) {
            self.covers(additional, written).map_err(|fault| fault.at("additionalProperties"))?;
        }
        Ok(())
    }
}

/// Whether several nodes describe one value together.
fn is_combination(node: &Node) -> bool {
    let has_properties = node.objects.as_ref().is_some_and(|rules| !rules.properties.is_empty());
    let has_own_keywords = node.types != Types::ALL || has_properties;
    let has_alternatives = node.alternative_lists().next().is_some();
    !node.all_of().is_empty() || (has_own_keywords && has_alternatives)
}

/// The nodes of `writer` that can apply to a property which matches a pattern of the reader.
fn nodes_for_pattern(writer: &ObjectRules, pattern: &str) -> Vec<Written> {
    if let Some(same_pattern) = writer.patterns.get(pattern) {
        return vec![Written::all(*same_pattern)];
    }
    // A new pattern may match any name that the writer does not list.
    let of_patterns = writer.patterns.values().copied().map(Written::all);
    of_patterns.chain([Written::all_or_any(writer.additional)]).collect()
}

fn no_alternative_covers() -> Fault {
    Fault::new("no alternative of the reader accepts all of the writer; keep its alternatives")
}
