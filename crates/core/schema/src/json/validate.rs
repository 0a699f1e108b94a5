//! Whether a JSON Schema accepts a value. Faults do not quote the value, because brokers log them.

use std::{borrow::Cow, collections::BTreeSet};

use super::{
    fit::Fit,
    model::{
        Alternatives, ArrayRules, Condition, Contains, Link, Logic, Node, NumberRules, ObjectRules,
        Reference, Schema, Size, StringRules,
    },
    number::Number,
    payload::read_exactly,
    types::{Type, Types},
    value::{Property, Quoted, Value, has_property},
};
use crate::{
    budget::Budget,
    fault::{Fault, first_success, require},
    rounding::rounded,
};

/// Accepts a payload that fits by all its digits, or as release 0.3 has computed. Otherwise an
/// upgrade would stop a producer that works.
pub(crate) fn validate(schema: &Schema, text: &[u8], budget: &Budget) -> Result<(), Fault> {
    let validator =
        Validator { schema, formats: Formats::Unknown, factors: Factors::Exact, budget };
    let Err(fault) = validator.check(Link::ROOT, &read_exactly(text)?) else { return Ok(()) };
    // A walk that was aborted gets no second one.
    budget.spend(0)?;
    if fits_as_floats(schema, text, budget) { Ok(()) } else { Err(fault) }
}

/// The numbers of the payload are rounded only if those of the schema may be rounded too.
fn fits_as_floats(schema: &Schema, given: &[u8], budget: &Budget) -> bool {
    let mut text = Cow::Borrowed(given);
    if schema.may_be_rounded {
        let Some(floats) = str::from_utf8(given).ok().and_then(rounded) else { return false };
        text = Cow::Owned(floats.into_bytes());
    }
    if *text == *given && !schema.has_factor {
        return false;
    }
    let verdict = budget.run_beside(|budget| {
        let validator =
            Validator { schema, formats: Formats::Unknown, factors: Factors::Tolerant, budget };
        validator.check(Link::ROOT, &read_exactly(&text)?)
    });
    verdict.is_ok()
}

/// What the keyword `multipleOf` accepts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Factors {
    Exact,
    /// A number may have the error of a computation in floats.
    Tolerant,
}

/// What the keyword `format` means for a string.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Formats {
    /// The string may or may not have the format. Some producers check that, and some do not.
    Unknown,
    /// The keyword is an annotation.
    Ignored,
}

/// The keywords of which a value must fit an alternative.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Choice {
    AnyOf,
    OneOf,
}

/// Checks values against the nodes of one schema.
#[derive(Clone, Copy)]
pub(super) struct Validator<'a> {
    pub(super) schema: &'a Schema,
    pub(super) formats: Formats,
    pub(super) factors: Factors,
    pub(super) budget: &'a Budget,
}

impl Validator<'_> {
    pub(super) fn check(self, link: Link, value: &Value<'_>) -> Result<Fit, Fault> {
        let _depth = self.budget.enter()?;
        let node = &self.schema[link];
        self.check_type_and_values(node, value)?;
        let positions = if self.schema.has_unevaluated { value.child_count() } else { 0 };
        let mut fit = Fit::new(positions, self.budget)?;
        for reference in &node.references {
            match reference {
                Reference::Static(target) => fit.merge(&self.check(*target, value)?),
                Reference::Dynamic(_) | Reference::MetaSchema(_) => fit.merge_unknown(),
            }
        }
        if let Some(logic) = &node.logic {
            self.check_logic(logic, value, &mut fit)?;
        }
        // These come last, because they need to know what all other keywords have evaluated.
        match (value, node) {
            (Value::Number(number), Node { numbers: Some(rules), .. }) => {
                self.check_number(rules, number)?;
            }
            (Value::String(text), Node { strings: Some(rules), .. }) => {
                self.check_string(rules, text, &mut fit)?;
            }
            (Value::Array(items), Node { arrays: Some(rules), .. }) => {
                self.check_array(rules, items, &mut fit)?;
            }
            (Value::Object(properties), Node { objects: Some(rules), .. }) => {
                check_size(rules.size, properties.len(), "Properties")?;
                self.check_required(&rules.required, properties)?;
                self.check_dependencies(rules, value, properties, &mut fit)?;
                self.check_properties(rules, properties, &mut fit)?;
            }
            _ => {}
        }
        Ok(fit)
    }

    fn check_type_and_values(self, node: &Node, value: &Value<'_>) -> Result<(), Fault> {
        require!(node.types != Types::NONE, "the schema does not allow it");
        if let Value::Number(number) = value {
            self.budget.spend(number.text_bytes() / 64)?;
        }
        let found = Type::of(value);
        require!(node.types.has(found), "expected {}, found {}", node.types, found.name());
        if let Some(values) = &node.values {
            self.pay_for_search(value, values.sorted.len(), values.weight_max)?;
            let position = values.sorted.binary_search_by(|listed| listed.cmp(value));
            require!(position.is_ok(), "expected {values}");
        }
        Ok(())
    }

    /// Pays for a binary search among `count` values, of which none exceeds `weight_max`.
    fn pay_for_search(
        self,
        value: &Value<'_>,
        count: usize,
        weight_max: usize,
    ) -> Result<(), Fault> {
        let probes = count.next_power_of_two().trailing_zeros() as usize + 1;
        self.budget.scan(probes * value.weight(weight_max))
    }

    fn check_logic(self, logic: &Logic, value: &Value<'_>, fit: &mut Fit) -> Result<(), Fault> {
        for part in &logic.all_of {
            fit.merge(&self.check(*part, value)?);
        }
        if let Some(alternatives) = &logic.any_of {
            self.check_alternatives(Choice::AnyOf, alternatives, value, fit)?;
        }
        if let Some(alternatives) = &logic.one_of {
            self.check_alternatives(Choice::OneOf, alternatives, value, fit)?;
        }
        if let Some(condition) = logic.condition {
            self.check_condition(condition, value, fit)?;
        }
        if let Some(forbidden) = logic.not
            && let Ok(forbidden_fit) = self.check(forbidden, value)
        {
            require!(!forbidden_fit.is_certain, "it fits the schema of \"not\"");
            fit.is_certain = false;
        }
        Ok(())
    }

    fn check_alternatives(
        self,
        choice: Choice,
        alternatives: &Alternatives,
        value: &Value<'_>,
        fit: &mut Fit,
    ) -> Result<(), Fault> {
        let (constants, others) = alternatives.links.split_at(alternatives.constants);
        self.pay_for_search(value, constants.len(), alternatives.weight_max)?;
        let constant = |link: &Link| self.schema[*link].constant();
        let first_equal = constants.partition_point(|link| constant(link) < Some(value));
        let equal =
            constants[first_equal..].iter().take_while(|link| constant(link) == Some(value));

        let keyword = if choice == Choice::AnyOf { "anyOf" } else { "oneOf" };
        let mut candidates = equal.chain(others);
        let mut first_fit = None;
        let attempts = candidates.by_ref().map(|link| {
            first_fit = Some(self.check(*link, value)?);
            Ok(())
        });
        first_success(attempts, || Fault::new(format_args!("it fits no schema of {keyword}")))?;
        let Some(mut together) = first_fit else { return Ok(()) };

        // A further alternative of `anyOf` matters only if it evaluates more, or removes a doubt.
        let needs_one = choice == Choice::AnyOf && !self.schema.has_unevaluated;
        let mut certain_fits = usize::from(together.is_certain);
        for link in candidates {
            if needs_one && certain_fits > 0 {
                break;
            }
            if let Ok(further) = self.check(*link, value) {
                certain_fits += usize::from(further.is_certain);
                together.merge(&further);
            }
        }
        require!(choice == Choice::AnyOf || certain_fits < 2, "it fits several schemas of oneOf");
        together.is_certain |= needs_one && certain_fits > 0;
        fit.merge(&together);
        Ok(())
    }

    fn check_condition(
        self,
        condition: Condition,
        value: &Value<'_>,
        fit: &mut Fit,
    ) -> Result<(), Fault> {
        let Ok(test) = self.check(condition.test, value) else {
            fit.merge(&self.check(condition.otherwise, value)?);
            return Ok(());
        };
        fit.merge(&test);
        let then = self.check(condition.then, value);
        if !test.is_certain
            && let Ok(otherwise) = self.check(condition.otherwise, value)
        {
            fit.merge(&otherwise);
            if then.is_err() {
                return Ok(());
            }
        }
        fit.merge(&then?);
        Ok(())
    }

    fn check_number(self, rules: &NumberRules, number: &Number<'_>) -> Result<(), Fault> {
        for bound in &rules.bounds {
            require!(bound.admits(number, self.budget)?, "{} is {}", bound.keyword(), bound.limit);
        }
        if let Some(factor) = &rules.factor {
            let is_multiple = number.is_multiple_of(factor, self.budget)?
                || (self.factors == Factors::Tolerant && number.is_float_multiple_of(factor));
            require!(is_multiple, "it is not a multiple of {factor}");
        }
        Ok(())
    }

    fn check_string(self, rules: &StringRules, text: &str, fit: &mut Fit) -> Result<(), Fault> {
        if rules.length != Size::default() {
            self.budget.scan(text.len())?;
            check_size(rules.length, text.chars().count(), "Length")?;
        }
        if let Some(pattern) = &rules.pattern {
            let is_match = self.schema.matches(pattern, text, self.budget)?;
            require!(is_match != Some(false), "it does not match {}", Quoted(pattern));
            fit.is_certain &= is_match.is_some();
        }
        if rules.format.is_some() && self.formats == Formats::Unknown {
            fit.is_certain = false;
        }
        Ok(())
    }

    fn check_array(
        self,
        rules: &ArrayRules,
        items: &[Value<'_>],
        fit: &mut Fit,
    ) -> Result<(), Fault> {
        check_size(rules.size, items.len(), "Items")?;
        if let Some(contains) = rules.contains {
            self.check_contains(contains, items, fit)?;
        }
        self.budget.spend(items.len() / 64)?;
        let mut earlier_items = BTreeSet::new();
        for (position, item) in items.iter().enumerate() {
            let unevaluated = if fit.is_evaluated(position) { None } else { rules.unevaluated };
            if let Some(link) = rules.item(position).or(unevaluated) {
                let item_fit = self.check(link, item).map_err(|fault| fault.at(position))?;
                fit.is_certain &= item_fit.is_certain;
                fit.mark_evaluated(position);
            }
            if rules.must_be_unique {
                self.pay_for_search(item, position, usize::MAX)?;
                require!(earlier_items.insert(item), "item {position} repeats an earlier one");
            }
        }
        Ok(())
    }

    fn check_contains(
        self,
        contains: Contains,
        items: &[Value<'_>],
        fit: &mut Fit,
    ) -> Result<(), Fault> {
        let mut possible = 0.0;
        let mut certain = 0.0;
        for (position, item) in items.iter().enumerate() {
            let Ok(item_fit) = self.check(contains.wanted, item) else { continue };
            fit.mark_evaluated(position);
            fit.is_certain &= item_fit.is_certain;
            possible += 1.0;
            if item_fit.is_certain {
                certain += 1.0;
            }
        }
        require!(possible >= contains.count.min, "{possible} items fit \"contains\"");
        require!(certain <= contains.count.max, "{certain} items fit \"contains\"");
        Ok(())
    }

    fn check_required(self, names: &[String], properties: &[Property<'_>]) -> Result<(), Fault> {
        let mut bytes = 0;
        let missing = names.iter().find(|name| {
            bytes += 1 + name.len();
            !has_property(properties, name)
        });
        self.budget.spend(bytes / 64)?;
        missing.map_or(Ok(()), |name| Err(Fault::new("it is required").at(name)))
    }

    /// Checks what `object` must fulfil because it has a certain one of its `properties`.
    fn check_dependencies(
        self,
        rules: &ObjectRules,
        object: &Value<'_>,
        properties: &[Property<'_>],
        fit: &mut Fit,
    ) -> Result<(), Fault> {
        for (name, dependency) in &rules.dependencies {
            self.budget.scan(1 + name.len())?;
            if !has_property(properties, name) {
                continue;
            }
            self.check_required(&dependency.required, properties)?;
            for link in &dependency.links {
                fit.merge(&self.check(*link, object)?);
            }
        }
        Ok(())
    }

    /// Checks the name and the value of each property.
    fn check_properties(
        self,
        rules: &ObjectRules,
        properties: &[Property<'_>],
        fit: &mut Fit,
    ) -> Result<(), Fault> {
        for (position, Property { name, value }) in properties.iter().enumerate() {
            let check = |link, value| self.check(link, value).map_err(|fault| fault.at(name));
            let name_value = Value::String(Cow::Borrowed(name));
            if let Some(link) = rules.names {
                fit.is_certain &= check(link, &name_value)?.is_certain;
            }
            let mut nodes = self.schema.property_nodes(rules, name, self.budget)?;
            if !nodes.is_complete {
                fit.is_certain = false;
                fit.mark_evaluated(position);
            }
            if nodes.links.is_empty() && !fit.is_evaluated(position) {
                nodes.links.extend(rules.unevaluated);
            }
            for link in nodes.links {
                fit.is_certain &= check(link, value)?.is_certain;
                fit.mark_evaluated(position);
            }
        }
        Ok(())
    }
}

/// `what` is the end of the names of the two keywords.
fn check_size(limits: Size, size: usize, what: &str) -> Result<(), Fault> {
    require!(size as f64 >= limits.min, "min{what} is {}", limits.min);
    require!(size as f64 <= limits.max, "max{what} is {}", limits.max);
    Ok(())
}
