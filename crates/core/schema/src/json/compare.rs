//! Whether a reader accepts all that a writer allows, keyword by keyword. What cannot be shown is
//! refused. There are three exceptions: a new required property with a default, alternatives of
//! `oneOf` that overlap, and [`Policy::Lenient`].

use std::{collections::BTreeSet, ptr};

use serde_json::Value;

use super::{
    model::{
        BOUNDS, REFS, SIZES, Schema, TYPES, allows, bounds, entries, is_multiple, items, list,
        order,
    },
    validate::Validator,
};
use crate::{
    Policy,
    budget::{Assumed, Budget},
    fault::{self, Fault, require},
};

/// If the reader has the first keyword of a row, the writer must agree in all of the row.
const UNCHANGED: [&[&str]; 8] = [
    &["not"],
    &["if", "then", "else"],
    &["contains", "minContains", "maxContains"],
    &["pattern"],
    &["propertyNames"],
    &["dependencies"],
    &["dependentRequired"],
    &["dependentSchemas"],
];
const OPEN: &str = "the writer allows any additional property, so its records may have this one with another type; \
    set additionalProperties to false from the first version on, or compatibilityPolicy=LENIENT";

pub(crate) fn reads(
    reader: &Schema,
    writer: &Schema,
    policy: Policy,
    budget: &Budget,
) -> Result<(), Fault> {
    Pair { reader, writer, policy, budget, assumed: Assumed::default() }
        .covers(&reader.files[0], &writer.files[0])
}

struct Pair<'a> {
    reader: &'a Schema,
    writer: &'a Schema,
    policy: Policy,
    budget: &'a Budget,
    assumed: Assumed,
}

type Verdict = Result<(), Fault>;

impl Pair<'_> {
    fn covers(&mut self, read: &Value, written: &Value) -> Verdict {
        let _level = self.budget.enter()?;
        if read.is_null() || read == true || written == false {
            return Ok(());
        }
        let Some(mark) = self.assumed.add(addresses(read, written)) else { return Ok(()) };
        self.by_writer(read, written).inspect_err(|_| self.assumed.revoke(mark))
    }

    /// Takes the writer apart. It is enough that the reader covers one of its conditions.
    fn by_writer(&mut self, read: &Value, written: &Value) -> Verdict {
        let target = self.writer.target(written, self.budget)?;
        if let Some(target) = target.filter(|_| self.writer.is_ref_alone) {
            return self.covers(read, target);
        }
        if let Some(all) =
            written.get("const").map(std::slice::from_ref).or(written.get("enum").map(list))
        {
            let reader = Validator { schema: self.reader, budget: self.budget };
            let writer = Validator { schema: self.writer, ..reader };
            for value in all {
                let is_read =
                    reader.check(read, value).is_ok() || writer.check(written, value).is_err();
                require!(is_read, "the reader refuses {value}; keep this value in both");
            }
            return Ok(());
        }
        let parts = target.into_iter().chain(list(&written["allOf"])).map(std::slice::from_ref);
        let mut of_part = None;
        for all in alternatives(written).chain(parts) {
            let Err(why) = all.iter().try_for_each(|it| self.covers(read, it)) else {
                return Ok(());
            };
            of_part.get_or_insert(why);
        }
        self.by_reader(read, written)
            .map_err(|why| of_part.filter(|_| written["type"].is_null()).unwrap_or(why))
    }

    fn by_reader(&mut self, read: &Value, written: &Value) -> Verdict {
        require!(read != false, "the reader forbids what the writer allows here; keep it in both");
        if let Some(target) = self.reader.target(read, self.budget)? {
            self.covers(target, written)?;
            if self.reader.is_ref_alone {
                return Ok(());
            }
        }
        list(&read["allOf"]).iter().try_for_each(|it| self.covers(it, written))?;
        for ours in alternatives(read) {
            let none = || {
                Fault::new(
                    "no alternative of the reader accepts all of the writer; keep its alternatives",
                )
            };
            let mut by_one =
                |theirs: &Value| fault::any(ours.iter().map(|it| self.covers(it, theirs)), none);
            let ways = alternatives(written).chain([std::slice::from_ref(written)]);
            fault::any(ways.map(|all| all.iter().try_for_each(&mut by_one)), none)?;
        }
        plain(read, written)?;
        for row in UNCHANGED.iter().filter(|row| read.get(row[0]).is_some()) {
            let is_same =
                row.iter().all(|key| self.is_same(&read[key], &written[key], &mut BTreeSet::new()));
            require!(is_same, "{:?} is new or differs; keep it as it is", row[0]);
        }
        for key in ["unevaluatedProperties", "unevaluatedItems"]
            .iter()
            .filter(|key| read.get(key).is_some())
        {
            let is_same = self.is_same(read, written, &mut BTreeSet::new());
            require!(
                is_same,
                "changes beside {key} cannot be judged; use additionalProperties or items"
            );
        }
        if allows(written, "array") {
            let (ours, our_rest) = items(read);
            let (theirs, their_rest) = items(written);
            for at in 0..=ours.len().max(theirs.len()) {
                self.covers(ours.get(at).unwrap_or(our_rest), theirs.get(at).unwrap_or(their_rest))
                    .map_err(|why| why.at("items"))?;
            }
        }
        if allows(written, "object") { self.object(read, written) } else { Ok(()) }
    }

    fn object(&mut self, read: &Value, written: &Value) -> Verdict {
        let [ours, theirs] = [read, written]
            .map(|it| BTreeSet::from_iter(list(&it["required"]).iter().filter_map(Value::as_str)));
        self.budget.spend(ours.len() + theirs.len())?;
        if let Some(name) =
            ours.difference(&theirs).find(|it| read["properties"][it].get("default").is_none())
        {
            return Err(Fault::new(
                "only the reader requires it; make it optional, or give it a default",
            )
            .at(name));
        }
        for name in BTreeSet::from_iter(
            [read, written].iter().flat_map(|it| entries(&it["properties"])).map(|it| it.0),
        ) {
            self.property(read, written, name).map_err(|why| why.at(name))?;
        }
        let [ours, theirs] = [read, written].map(|it| &it["patternProperties"]);
        let [our_rest, their_rest] = [read, written].map(|it| &it["additionalProperties"]);
        for (pattern, schema) in entries(ours) {
            // A new pattern may match any name that the writer does not list.
            let all = theirs.get(pattern).map_or_else(
                || entries(theirs).map(|it| it.1).chain([their_rest]).collect(),
                |it| vec![it],
            );
            all.iter().try_for_each(|it| self.covers(schema, it)).map_err(|why| why.at(pattern))?;
        }
        let removed =
            entries(theirs).filter(|(pattern, _)| ours.get(pattern).is_none()).map(|it| it.1);
        removed
            .chain([their_rest])
            .try_for_each(|it| self.covers(our_rest, it))
            .map_err(|why| why.at("additionalProperties"))
    }

    fn property(&mut self, read: &Value, written: &Value, name: &str) -> Verdict {
        let theirs = self.writer.of_property(written, name, self.budget)?;
        let first = theirs.first().copied().unwrap_or(&Value::Null);
        let is_open = written["properties"].get(name).is_none()
            && first != false
            && entries(first).next().is_none();
        for ours in self.reader.of_property(read, name, self.budget)? {
            match self.covers(ours, first) {
                Err(_) if theirs.iter().skip(1).any(|it| self.covers(ours, it).is_ok()) => {}
                // A part of a combination does not show what the other parts say about the property.
                Err(_) if is_open => {
                    require!(self.policy == Policy::Lenient && !self.is_combined(name), "{OPEN}");
                }
                other => other?,
            }
        }
        Ok(())
    }

    /// Whether the writer has combinations of objects, and a property with this name anywhere.
    fn is_combined(&self, name: &str) -> bool {
        let combines = |it: &Value| {
            it.get("allOf").is_some()
                || it.get("type").or(it.get("properties")).is_some()
                    && alternatives(it).next().is_some()
        };
        self.has(&self.writer.files, &combines)
            && self.has(&self.writer.files, &|it| it["properties"].get(name).is_some())
    }

    fn has(&self, within: &Value, is: &dyn Fn(&Value) -> bool) -> bool {
        let mut inner = list(within).iter().chain(entries(within).map(|it| it.1));
        self.budget.spend(1).is_err() || is(within) || inner.any(|it| self.has(it, is))
    }

    /// Equal, also in what they refer to.
    fn is_same(&self, one: &Value, other: &Value, seen: &mut BTreeSet<(usize, usize)>) -> bool {
        let Ok(_level) = self.budget.enter() else { return false };
        match (one, other) {
            _ if !seen.insert(addresses(one, other)) => true,
            (Value::Array(ours), Value::Array(theirs)) => {
                ours.len() == theirs.len()
                    && ours.iter().zip(theirs).all(|(one, other)| self.is_same(one, other, seen))
            }
            (Value::Object(ours), Value::Object(theirs)) => {
                ours.keys().eq(theirs.keys())
                    && ours.iter().all(|(key, value)| {
                        match (
                            self.reader.target(one, self.budget),
                            self.writer.target(other, self.budget),
                        ) {
                            (Ok(Some(one)), Ok(Some(other))) if REFS.contains(&&**key) => {
                                self.is_same(one, other, seen)
                            }
                            _ => self.is_same(value, &other[key], seen),
                        }
                    })
            }
            _ => one == other,
        }
    }
}

/// The keywords without schemas in them.
fn plain(read: &Value, written: &Value) -> Verdict {
    let keep = |holds: bool, key: &str| {
        require!(holds, "the reader's {key} is new or stricter; remove it, or keep the writer's");
        Ok(())
    };
    for kind in TYPES.iter().rev() {
        require!(
            allows(read, kind) || !allows(written, kind),
            "the reader refuses {kind}; keep this type in both"
        );
    }
    ["enum", "const"].iter().try_for_each(|key| keep(read.get(key).is_none(), key))?;
    for (_, least, most) in SIZES.iter().filter(|(kind, ..)| allows(written, kind)) {
        let both =
            |key: &str, none: f64| [read, written].map(|it| it[key].as_f64().unwrap_or(none));
        let min = both(least, 0.0);
        let max = both(most, f64::MAX);
        keep(min[0] <= min[1], least).and(keep(max[0] >= max[1], most))?;
    }
    keep(read["uniqueItems"] != true || written["uniqueItems"] == true, "uniqueItems")?;
    if !allows(written, "integer") {
        return Ok(());
    }
    for (inclusive, exclusive, side) in BOUNDS {
        for (ours, excludes) in bounds(read, inclusive, exclusive) {
            let is_within = |(theirs, also)| {
                order(theirs, ours)
                    .is_some_and(|it| it == side || it.is_eq() && (also || !excludes))
            };
            keep(bounds(written, inclusive, exclusive).any(is_within), inclusive)?;
        }
    }
    let [ours, theirs] = [read, written].map(|it| it["multipleOf"].as_number());
    keep(
        ours.is_none_or(|ours| theirs.is_some_and(|theirs| is_multiple(theirs, ours))),
        "multipleOf",
    )
}

fn alternatives(of: &Value) -> impl Iterator<Item = &[Value]> {
    ["anyOf", "oneOf"].into_iter().filter_map(|key| of.get(key).map(list))
}

fn addresses(one: &Value, other: &Value) -> (usize, usize) {
    (ptr::from_ref(one).addr(), ptr::from_ref(other).addr())
}
