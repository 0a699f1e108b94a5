//! Checks the keywords of a JSON Schema, and resolves its references among the imports.
//!
//! A *pointer* is a JSON pointer into the list of files: `/0` is the schema itself, and
//! `/1/properties/id` is a node of its first import.

use std::collections::{BTreeMap, BTreeSet};

use percent_encoding::percent_decode_str;
use serde_json::Value;
use url::{Position, Url};

use super::{
    model::{REFERENCE_KEYWORDS, Schema, Type, entries, list},
    pattern::{INSTRUCTIONS_MAX, Pattern},
    payload::read,
};
use crate::{
    Import, Model, Parsed,
    budget::Budget,
    fault::{Fault, require},
    ordered, text_bytes,
};

const PATTERNS_MAX: usize = 500;
/// The base URL of a file without an `$id`.
const DEFAULT_BASE: &str = "registry:/";
/// The pointer to the schema itself.
const ROOT_POINTER: &str = "/0";

pub(crate) fn parse(text: &str, imports: &[Import], budget: &Budget) -> Result<Parsed, Fault> {
    let mut files = read_files(text, imports)?;
    let print = ordered::print(&ordered::parse(text)?)?;
    let normal = files[0].to_string();
    // Only the drafts after 7 have URLs of the form `…/draft/2019-09/…`.
    let is_after_draft_7 = files[0]["$schema"].as_str().is_some_and(|url| url.contains("/draft/"));

    let mut parser = Parser::new(budget);
    parser.walk_file(&files, 0, "")?;
    for (index, import) in (1..).zip(imports) {
        parser.walk_file(&files, index, &import.name)?;
    }
    for Resolved { keyword_pointer, target_pointer } in parser.resolve_references(&files)? {
        if let Some(reference) = files.pointer_mut(&keyword_pointer) {
            *reference = target_pointer.into();
        }
    }

    let Parser { patterns, flaw, .. } = parser;
    let schema = Schema { files, patterns, ignores_ref_siblings: !is_after_draft_7 };
    Ok(Parsed {
        print,
        normal,
        flaw,
        unchecked: Vec::new(),
        bytes: text_bytes(text, imports),
        model: Model::Json(schema),
    })
}

/// The list of the schema and then its imports.
fn read_files(text: &str, imports: &[Import]) -> Result<Value, Fault> {
    let mut files = vec![read(text.as_bytes())?];
    for import in imports {
        files.push(read(import.text.as_bytes())?);
    }
    Ok(Value::Array(files))
}

struct Parser<'a> {
    /// The pointers to the nodes that were walked.
    walked: BTreeSet<String>,
    /// The pointer for each name that a reference can use: that of a file, an `$id` or an anchor.
    named: BTreeMap<String, String>,
    /// These wait until all files are walked, because a reference may precede its target.
    unresolved: Vec<Reference>,
    patterns: BTreeMap<String, Option<Pattern>>,
    /// The first flaw of the schema itself. The flaws of an import do not concern it.
    flaw: Option<Fault>,
    budget: &'a Budget,
}

struct Reference {
    /// Where the `$ref` or its like stands.
    keyword_pointer: String,
    /// The reference as it is written.
    text: String,
    /// The same as an absolute URL.
    url: Url,
}

struct Resolved {
    keyword_pointer: String,
    /// It is `None` for a reference to the meta-schema of a draft, which then accepts everything.
    target_pointer: Option<String>,
}

/// A node inside the value of a keyword.
struct Child<'a> {
    /// The pointer from the node with the keyword to this one, without the first slash.
    path: String,
    node: &'a Value,
}

impl<'a> Parser<'a> {
    fn new(budget: &'a Budget) -> Self {
        Self {
            walked: BTreeSet::new(),
            named: BTreeMap::new(),
            unresolved: Vec::new(),
            patterns: BTreeMap::new(),
            flaw: None,
            budget,
        }
    }

    /// Walks the file at `index`. An import is found by its `name`, as written or as a URL.
    fn walk_file(&mut self, files: &Value, index: usize, name: &str) -> Result<(), Fault> {
        let pointer = format!("/{index}");
        let base = join_default_base(name).map_err(Fault::new)?;
        self.named.entry(base.to_string()).or_insert_with(|| pointer.clone());
        if index > 0 {
            self.named.insert(name.to_owned(), pointer.clone());
        }
        self.walk(&files[index], &pointer, &base)
    }

    /// Collects the names, references and patterns of `node` and of all nodes inside it.
    fn walk(&mut self, node: &Value, pointer: &str, outer_base: &Url) -> Result<(), Fault> {
        let _depth = self.budget.enter()?;
        self.budget.scan(pointer.len() + outer_base.as_str().len())?;
        require!(node.is_object() || node.is_boolean(), "a schema is an object, true or false");
        if !self.walked.insert(pointer.to_owned()) {
            return Ok(());
        }

        // Draft 4 writes `id`.
        let id = node["$id"].as_str().or(node["id"].as_str());
        let own_base = id.and_then(|id| outer_base.join(id).ok());
        if let Some(own_base) = &own_base {
            self.add_name(own_base, pointer);
        }
        let base = own_base.as_ref().unwrap_or(outer_base);
        self.add_anchors(node, pointer, base);
        self.add_references(node, pointer, base)?;
        self.add_patterns(node)?;

        for (keyword, value) in entries(node) {
            self.check_keyword(pointer, keyword, value);
            for child in children(keyword, value) {
                let child_pointer = format!("{pointer}/{}", child.path);
                self.walk(child.node, &child_pointer, base)
                    .map_err(|fault| fault.at(child.path))?;
            }
        }
        Ok(())
    }

    /// The first node with a name keeps it.
    fn add_name(&mut self, url: &Url, pointer: &str) {
        let name = url.as_str().trim_end_matches('#');
        self.named.entry(name.to_owned()).or_insert_with(|| pointer.to_owned());
    }

    fn add_anchors(&mut self, node: &Value, pointer: &str, base: &Url) {
        for keyword in ["$anchor", "$dynamicAnchor"] {
            if let Some(anchor) = node[keyword].as_str()
                && let Ok(url) = base.join(&format!("#{anchor}"))
            {
                self.add_name(&url, pointer);
            }
        }
    }

    fn add_references(&mut self, node: &Value, pointer: &str, base: &Url) -> Result<(), Fault> {
        for keyword in REFERENCE_KEYWORDS {
            let Some(text) = node[keyword].as_str() else { continue };
            // No path can be joined to an opaque base like `urn:shop`.
            let url = base.join(text).or_else(|_opaque| join_default_base(text));
            self.unresolved.push(Reference {
                keyword_pointer: format!("{pointer}/{keyword}"),
                text: text.to_owned(),
                url: url.map_err(Fault::new)?,
            });
        }
        Ok(())
    }

    fn add_patterns(&mut self, node: &Value) -> Result<(), Fault> {
        let for_names = entries(&node["patternProperties"]).map(|(pattern, _)| pattern.as_str());
        for pattern in for_names.chain(node["pattern"].as_str()) {
            let used: usize = self.patterns.values().flatten().map(Pattern::size).sum();
            let compile = || Pattern::new(pattern, INSTRUCTIONS_MAX.saturating_sub(used)).ok();
            self.patterns.entry(pattern.to_owned()).or_insert_with(compile);
            require!(
                self.patterns.len() <= PATTERNS_MAX,
                "it exceeds the limit of {PATTERNS_MAX} patterns"
            );
        }
        Ok(())
    }

    /// Records a keyword with a value of the wrong form as a flaw.
    fn check_keyword(&mut self, pointer: &str, keyword: &str, value: &Value) {
        if self.flaw.is_none()
            && let Some(path) = pointer.strip_prefix(ROOT_POINTER)
            && !is_well_formed(keyword, value)
        {
            self.flaw = Some(Fault::new(format_args!("{path}/{keyword} cannot be {value}")));
        }
    }

    /// Finds the target of each reference. Nothing is fetched: a target is in one of the files.
    fn resolve_references(&mut self, files: &Value) -> Result<Vec<Resolved>, Fault> {
        let mut resolved = Vec::new();
        while let Some(reference) = self.unresolved.pop() {
            let target_pointer = self.walk_target(files, &reference)?;
            let is_meta_schema = reference.url.host_str() == Some("json-schema.org");
            require!(
                target_pointer.is_some() || is_meta_schema,
                "the $ref {:?} is not found; add a reference with that name",
                reference.text
            );
            resolved.push(Resolved { keyword_pointer: reference.keyword_pointer, target_pointer });
        }
        Ok(resolved)
    }

    /// Walks the target of `reference` and returns its pointer, if it exists. The walk of its file
    /// has missed a target that stands below a keyword which no draft defines.
    fn walk_target(
        &mut self,
        files: &Value,
        reference: &Reference,
    ) -> Result<Option<String>, Fault> {
        let Some(pointer) = self.target_pointer(reference) else { return Ok(None) };
        let Some(target) = files.pointer(&pointer) else { return Ok(None) };
        self.walk(target, &pointer, &reference.url)?;
        Ok(Some(pointer))
    }

    fn target_pointer(&mut self, reference: &Reference) -> Option<String> {
        let Reference { text, url, .. } = reference;
        let fragment = percent_decode_str(url.fragment().unwrap_or("")).decode_utf8().ok()?;
        let is_anchor = !fragment.is_empty() && !fragment.starts_with('/');
        if is_anchor {
            return self.named.get(url.as_str()).cloned();
        }
        let file_names = [without_fragment(url.as_str()), without_fragment(text), text.as_str()];
        let file_pointer = file_names.into_iter().find_map(|name| self.named.get(name))?.clone();
        // The target is walked with this URL as its base, so its own references will use it.
        self.named.insert(url[..Position::AfterQuery].to_owned(), file_pointer.clone());
        Some(file_pointer + &fragment)
    }
}

fn join_default_base(path: &str) -> Result<Url, url::ParseError> {
    Url::parse(DEFAULT_BASE)?.join(path)
}

fn without_fragment(url: &str) -> &str {
    url.split_once('#').map_or(url, |(before, _)| before)
}

/// The nodes in the value of a keyword: a list of them, a map of them, or a single one.
fn children<'a>(keyword: &str, value: &'a Value) -> Vec<Child<'a>> {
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
        "items" if value.is_array() => by_position().collect(),
        "properties" | "patternProperties" | "definitions" | "$defs" | "dependentSchemas" => {
            by_name().collect()
        }
        // A dependency is either a node, or a list of required names.
        "dependencies" => by_name().filter(|child| !child.node.is_array()).collect(),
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
fn is_well_formed(keyword: &str, value: &Value) -> bool {
    match keyword {
        "type" => is_type_name(value) || is_list_of_type_names(value),
        "required" => value.is_array() && list(value).iter().all(Value::is_string),
        "enum" | "allOf" | "anyOf" | "oneOf" | "prefixItems" => value.is_array(),
        "properties" | "patternProperties" | "dependencies" | "dependentRequired"
        | "dependentSchemas" => value.is_object(),
        "minimum" | "maximum" | "minLength" | "maxLength" | "minItems" | "maxItems"
        | "minProperties" | "maxProperties" => value.is_number(),
        "multipleOf" => value.as_f64().is_some_and(|factor| factor > 0.0),
        "pattern" | "$ref" => value.is_string(),
        _ => true,
    }
}

fn is_type_name(value: &Value) -> bool {
    Type::ALL.iter().any(|known| value == known.name())
}

fn is_list_of_type_names(value: &Value) -> bool {
    let names = list(value);
    (1..=Type::ALL.len()).contains(&names.len()) && names.iter().all(is_type_name)
}
