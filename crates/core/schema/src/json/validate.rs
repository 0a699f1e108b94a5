//! Whether a schema accepts a value. Faults do not quote the value, because brokers log them.

use std::{cmp::Ordering, collections::BTreeSet};

use serde_json::{Map, Number, Value};

use super::model::{
    BOUNDS, SIZES, Schema, allows, bounds, entries, is_multiple, items, list, order,
};
use crate::{
    budget::Budget,
    fault::{self, Fault, require},
};

/// The positions of the items or properties that a keyword has looked at.
type Evaluated = BTreeSet<usize>;

impl Schema {
    pub(crate) fn validate(&self, value: &Value, budget: &Budget) -> Result<(), Fault> {
        Validator { schema: self, budget }.check(&self.files[0], value).map(drop)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Validator<'a> {
    pub schema: &'a Schema,
    pub budget: &'a Budget,
}

impl Validator<'_> {
    pub(super) fn check(self, of: &Value, value: &Value) -> Result<Evaluated, Fault> {
        let _level = self.budget.enter()?;
        require!(of != false, "the schema does not allow it");
        let mut seen = Evaluated::new();
        if let Some(target) = self.schema.target(of, self.budget)? {
            seen = self.check(target, value)?;
            if self.schema.is_ref_alone {
                return Ok(seen);
            }
        }
        self.plain(of, value)?;
        self.combined(of, value, &mut seen)?;
        match value {
            Value::Array(all) => self.array(of, all, &mut seen)?,
            Value::Object(all) => self.object(of, (value, all), &mut seen)?,
            Value::Number(it) => number(of, it)?,
            _ => {}
        }
        Ok(seen)
    }

    fn plain(self, of: &Value, value: &Value) -> Result<(), Fault> {
        let (kind, size) = match value {
            Value::Null => ("null", 0),
            Value::Bool(_) => ("boolean", 0),
            Value::Number(it) if it.as_f64().is_some_and(|it| it.fract() == 0.0) => ("integer", 0),
            Value::Number(_) => ("number", 0),
            Value::String(text) => ("string", text.chars().count()),
            Value::Array(all) => ("array", all.len()),
            Value::Object(all) => ("object", all.len()),
        };
        self.budget.scan(size + list(&of["enum"]).len())?;
        require!(allows(of, kind), "expected {}, found {kind}", of["type"]);
        for (_, least, most) in SIZES.iter().filter(|(it, ..)| *it == kind) {
            require!(
                of[least].as_f64().is_none_or(|it| size as f64 >= it),
                "{least} is {}",
                of[least]
            );
            require!(
                of[most].as_f64().is_none_or(|it| size as f64 <= it),
                "{most} is {}",
                of[most]
            );
        }
        let is = |other: &Value| self.is_equal(value, other);
        require!(of.get("const").is_none_or(is), "expected {}", of["const"]);
        require!(
            of.get("enum").is_none_or(|all| list(all).iter().any(is)),
            "expected one of {}",
            of["enum"]
        );
        if let Some((pattern, text)) = of["pattern"].as_str().zip(value.as_str()) {
            require!(
                self.schema.matches(pattern, text, self.budget)?,
                "it does not match {pattern:?}"
            );
        }
        Ok(())
    }

    fn combined(self, of: &Value, value: &Value, seen: &mut Evaluated) -> Result<(), Fault> {
        let mut apply = |inner: &Value| self.check(inner, value).map(|more| seen.extend(more));
        list(&of["allOf"]).iter().try_for_each(&mut apply)?;
        for key in ["anyOf", "oneOf"].into_iter().filter(|key| of.get(key).is_some()) {
            let results: Vec<_> = list(&of[key]).iter().map(&mut apply).collect();
            require!(
                key == "anyOf" || results.iter().flatten().count() < 2,
                "it fits several schemas of oneOf"
            );
            fault::any(results.into_iter(), || {
                Fault::new(format_args!("it fits no schema of {key}"))
            })?;
        }
        if let Some(condition) = of.get("if") {
            let next = if apply(condition).is_ok() { "then" } else { "else" };
            apply(&of[next])?;
        }
        require!(
            of.get("not").is_none_or(|it| self.check(it, value).is_err()),
            "it fits the schema of \"not\""
        );
        Ok(())
    }

    fn array(self, of: &Value, all: &[Value], seen: &mut Evaluated) -> Result<(), Fault> {
        if let Some(wanted) = of.get("contains") {
            let found: Vec<_> =
                (0..all.len()).filter(|at| self.check(wanted, &all[*at]).is_ok()).collect();
            let allowed = of["minContains"].as_f64().unwrap_or(1.0)
                ..=of["maxContains"].as_f64().unwrap_or(f64::MAX);
            require!(
                allowed.contains(&(found.len() as f64)),
                "{} items fit \"contains\"",
                found.len()
            );
            seen.extend(found);
        }
        let (first, rest) = items(of);
        let is_unique = of["uniqueItems"] == true;
        let mut texts = BTreeSet::new();
        for (at, item) in all.iter().enumerate() {
            let own = Some(first.get(at).unwrap_or(rest)).filter(|it| !it.is_null());
            if let Some(schema) = own.or(of.get("unevaluatedItems").filter(|_| !seen.contains(&at)))
            {
                self.check(schema, item).map_err(|why| why.at(at))?;
                seen.insert(at);
            }
            if is_unique {
                let text = item.to_string();
                self.budget.scan(text.len())?;
                require!(
                    texts.insert(text.trim_end_matches(".0").to_owned()),
                    "item {at} repeats an earlier one"
                );
            }
        }
        Ok(())
    }

    fn object(
        self,
        of: &Value,
        (value, all): (&Value, &Map<String, Value>),
        seen: &mut Evaluated,
    ) -> Result<(), Fault> {
        let require_all = |names: &Value| {
            self.budget.scan(list(names).len())?;
            let missing =
                list(names).iter().filter_map(Value::as_str).find(|it| !all.contains_key(*it));
            missing.map_or(Ok(()), |name| Err(Fault::new("it is required").at(name)))
        };
        require_all(&of["required"])?;
        for (name, needs) in ["dependencies", "dependentRequired", "dependentSchemas"]
            .iter()
            .flat_map(|it| entries(&of[it]))
        {
            self.budget.spend(1)?;
            match needs {
                _ if !all.contains_key(name) => {}
                Value::Array(_) => require_all(needs)?,
                _ => seen.extend(self.check(needs, value)?),
            }
        }
        for (at, (name, property)) in all.iter().enumerate() {
            if let Some(names) = of.get("propertyNames") {
                self.check(names, &name.as_str().into()).map_err(|why| why.at(name))?;
            }
            let own = self.schema.of_property(of, name, self.budget)?;
            let last =
                of.get("unevaluatedProperties").filter(|_| own.is_empty() && !seen.contains(&at));
            for schema in own.into_iter().chain(last) {
                self.check(schema, property).map_err(|why| why.at(name))?;
                seen.insert(at);
            }
        }
        Ok(())
    }

    /// 1 and 1.0 are equal.
    fn is_equal(self, one: &Value, other: &Value) -> bool {
        let inner = |one, other| self.budget.spend(1).is_ok() && self.is_equal(one, other);
        match (one, other) {
            (Value::Number(one), Value::Number(other)) => {
                order(one, other) == Some(Ordering::Equal)
            }
            (Value::Array(one), Value::Array(other)) => {
                one.len() == other.len()
                    && one.iter().zip(other).all(|(one, other)| inner(one, other))
            }
            (Value::Object(one), Value::Object(other)) => {
                one.len() == other.len()
                    && one
                        .iter()
                        .zip(other)
                        .all(|(one, other)| one.0 == other.0 && inner(one.1, other.1))
            }
            _ => one == other,
        }
    }
}

fn number(of: &Value, value: &Number) -> Result<(), Fault> {
    for (inclusive, exclusive, side) in BOUNDS {
        for (bound, is_exclusive) in bounds(of, inclusive, exclusive) {
            let is_within =
                order(value, bound).is_some_and(|it| it == side || it.is_eq() && !is_exclusive);
            require!(is_within, "{} is {bound}", if is_exclusive { exclusive } else { inclusive });
        }
    }
    let factor = &of["multipleOf"];
    require!(
        factor.as_number().is_none_or(|it| is_multiple(value, it)),
        "it is not a multiple of {factor}"
    );
    Ok(())
}
