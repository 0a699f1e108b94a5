//! Checks the keywords of a schema, and resolves its references among the imports.

use std::collections::{BTreeMap, BTreeSet};

use percent_encoding::percent_decode_str;
use regex_lite::{Regex, RegexBuilder};
use serde_json::Value;
use url::Url;

use super::model::{REFS, Schema, TYPES, entries, list};
use crate::{
    Import, Model, Parsed,
    budget::Budget,
    fault::{Fault, require},
    ordered,
};

const PATTERNS_MAX: usize = 500;
const PATTERN_BYTES_MAX: usize = 128 << 10;
/// The base of files without an `$id`.
const BASE: &str = "registry:/";

pub(crate) fn parse(text: &str, imports: &[Import], budget: &Budget) -> Result<Parsed, Fault> {
    let texts = [text].into_iter().chain(imports.iter().map(|it| &*it.text));
    let mut files: Value =
        texts.map(|it| super::read::<Value>(it.as_bytes())).collect::<Result<_, _>>()?;
    let print = ordered::print(&ordered::parse(text)?)?;
    let normal = files[0].to_string();
    let is_ref_alone = !files[0]["$schema"].as_str().is_some_and(|it| it.contains("/draft/"));
    let mut found = Found::default();
    for (at, name) in [""].into_iter().chain(imports.iter().map(|it| &*it.name)).enumerate() {
        let base = Url::parse(BASE).and_then(|it| it.join(name)).map_err(Fault::new)?;
        found.named.entry(base.to_string()).or_insert(format!("/{at}"));
        found.named.extend((at > 0).then(|| (name.to_owned(), format!("/{at}"))));
        found.walk(&files[at], &format!("/{at}"), &base, budget)?;
    }
    let mut resolved = Vec::new();
    while let Some((at, given, url)) = found.refs.pop() {
        let target = found.resolve(&given, &url).and_then(|it| Some((files.pointer(&it)?, it)));
        let is_draft = url.host_str() == Some("json-schema.org");
        require!(
            target.is_some() || is_draft,
            "the $ref {given:?} is not found; add a reference with that name"
        );
        // It may stand below a keyword that no draft has.
        target
            .iter()
            .try_for_each(|(schema, pointer)| found.walk(schema, pointer, &url, budget))?;
        resolved.push((at, target.map(|(_, pointer)| pointer)));
    }
    for (at, pointer) in resolved {
        if let Some(reference) = files.pointer_mut(&at) {
            *reference = pointer.into();
        }
    }
    let schema = Schema { files, patterns: found.patterns, is_ref_alone };
    Ok(Parsed {
        print,
        normal,
        flaw: found.flaw,
        bytes: crate::bytes(text, imports),
        model: Model::Json(schema),
    })
}

#[derive(Default)]
struct Found {
    walked: BTreeSet<String>,
    /// The pointer to each file, `$id` and anchor.
    named: BTreeMap<String, String>,
    /// The pointer to each reference, its text and its URL.
    refs: Vec<(String, String, Url)>,
    patterns: BTreeMap<String, Option<Regex>>,
    flaw: Option<Fault>,
}

impl Found {
    fn walk(
        &mut self,
        schema: &Value,
        at: &str,
        outer: &Url,
        budget: &Budget,
    ) -> Result<(), Fault> {
        let _level = budget.enter()?;
        budget.scan(at.len() + outer.as_str().len())?;
        require!(schema.is_object() || schema.is_boolean(), "a schema is an object, true or false");
        if !self.walked.insert(at.to_owned()) {
            return Ok(());
        }
        let id =
            schema["$id"].as_str().or(schema["id"].as_str()).and_then(|it| outer.join(it).ok());
        let base = id.as_ref().unwrap_or(outer);
        let anchors = ["$anchor", "$dynamicAnchor"]
            .map(|key| base.join(&format!("#{}", schema[key].as_str()?)).ok());
        for name in id.iter().chain(anchors.iter().flatten()) {
            self.named
                .entry(name.as_str().trim_end_matches('#').to_owned())
                .or_insert_with(|| at.to_owned());
        }
        for (key, given) in REFS.iter().filter_map(|key| Some((key, schema[key].as_str()?))) {
            let url = base
                .join(given)
                .or_else(|_opaque| Url::parse(BASE)?.join(given))
                .map_err(Fault::new)?;
            self.refs.push((format!("{at}/{key}"), given.to_owned(), url));
        }
        for pattern in entries(&schema["patternProperties"])
            .map(|(it, _)| &**it)
            .chain(schema["pattern"].as_str())
        {
            let compile = || RegexBuilder::new(pattern).size_limit(PATTERN_BYTES_MAX).build().ok();
            self.patterns.entry(pattern.to_owned()).or_insert_with(compile);
            require!(
                self.patterns.len() <= PATTERNS_MAX,
                "it exceeds the limit of {PATTERNS_MAX} patterns"
            );
        }
        for (key, value) in entries(schema) {
            if !is_well_formed(key, value) && self.flaw.is_none() && at.starts_with("/0") {
                self.flaw = Some(Fault::new(format_args!("{}/{key} cannot be {value}", &at[2..])));
            }
            for (step, inner) in subschemas(key, value) {
                self.walk(inner, &format!("{at}/{step}"), base, budget)
                    .map_err(|why| why.at(step))?;
            }
        }
        Ok(())
    }

    fn resolve(&mut self, given: &str, url: &Url) -> Option<String> {
        let fragment = percent_decode_str(url.fragment().unwrap_or("")).decode_utf8().ok()?;
        if !fragment.is_empty() && !fragment.starts_with('/') {
            return self.named.get(url.as_str()).cloned();
        }
        let file = |name: &str| self.named.get(name.split('#').next()?);
        let file = file(url.as_str()).or(file(given)).or(self.named.get(given))?.clone();
        // References within the file go by this URL.
        self.named.insert(url[..url::Position::AfterQuery].to_owned(), file.clone());
        Some(file + &fragment)
    }
}

/// Each with its pointer from the schema that has the keyword.
fn subschemas<'a>(key: &str, value: &'a Value) -> Vec<(String, &'a Value)> {
    match (key, value) {
        ("allOf" | "anyOf" | "oneOf" | "prefixItems" | "items", Value::Array(all)) => {
            all.iter().enumerate().map(|(at, it)| (format!("{key}/{at}"), it)).collect()
        }
        (
            "properties" | "patternProperties" | "definitions" | "$defs" | "dependentSchemas"
            | "dependencies",
            _,
        ) => {
            let all = entries(value).filter(|(_, it)| key != "dependencies" || !it.is_array());
            all.map(|(name, it)| {
                (format!("{key}/{}", name.replace('~', "~0").replace('/', "~1")), it)
            })
            .collect()
        }
        (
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
            | "else",
            _,
        ) => vec![(key.to_owned(), value)],
        _ => Vec::new(),
    }
}

fn is_well_formed(key: &str, value: &Value) -> bool {
    let is_type = |it: &Value| TYPES.iter().any(|known| it == known);
    match key {
        "type" => {
            is_type(value)
                || (1..=TYPES.len()).contains(&list(value).len()) && list(value).iter().all(is_type)
        }
        "required" => value.is_array() && list(value).iter().all(Value::is_string),
        "enum" | "allOf" | "anyOf" | "oneOf" | "prefixItems" => value.is_array(),
        "properties" | "patternProperties" | "dependencies" | "dependentRequired"
        | "dependentSchemas" => value.is_object(),
        "minimum" | "maximum" | "minLength" | "maxLength" | "minItems" | "maxItems"
        | "minProperties" | "maxProperties" => value.is_number(),
        "multipleOf" => value.as_f64() > Some(0.0),
        "pattern" | "$ref" => value.is_string(),
        _ => true,
    }
}
