//! Checks the keywords of a JSON Schema, and finds the targets of its references among the imports.
//!
//! A *pointer* is a JSON pointer into the list of files: `/0` is the schema itself, and
//! `/1/properties/id` is a node of its first import.

use std::{
    collections::{BTreeMap, BTreeSet},
    ptr,
};

use percent_encoding::percent_decode_str;
use url::{Position, Url};

use super::{
    keywords::{children, entries, is_well_formed},
    unchecked::Unchecked,
};
use crate::{
    budget::Budget,
    fault::{Fault, require},
    ordered::{self, Ordered},
};

/// The keywords that refer to another node.
pub(super) const REFERENCE_KEYWORDS: [&str; 3] = ["$ref", "$dynamicRef", "$recursiveRef"];
/// The base URL of a file without an `$id`.
const DEFAULT_BASE: &str = "registry:/";
/// The pointer to the schema itself.
const ROOT_POINTER: &str = "/0";
/// The host of the drafts' own schemas.
const DRAFTS_HOST: &str = "json-schema.org";

/// The schema itself, or an import.
pub(super) struct File<'a> {
    pub(super) name: &'a str,
    pub(super) root: Ordered,
}

impl File<'_> {
    pub(super) fn unknown_dialect(&self) -> Option<Unchecked> {
        let url = self.root["$schema"].as_str()?;
        let is_draft = Url::parse(url).is_ok_and(|url| url.host_str() == Some(DRAFTS_HOST));
        (!is_draft).then(|| Unchecked::Dialect { url: url.to_owned() })
    }
}

#[derive(Default)]
pub(super) struct Resolution<'a> {
    /// The target of each reference, by the address of the value of its keyword.
    targets: BTreeMap<usize, Target<'a>>,
    /// The addresses of the nodes in which only `$ref` counts, as until draft 7.
    bare_references: BTreeSet<usize>,
    /// The first flaw of the schema itself. The flaws of an import do not concern it.
    pub(super) flaw: Option<Fault>,
}

#[derive(Clone, Copy)]
pub(super) enum Target<'a> {
    Static(&'a Ordered),
    /// Another node may take the place of this one, depending on the path to the reference.
    Dynamic(&'a Ordered),
    MetaSchema,
}

impl<'a> Resolution<'a> {
    pub(super) fn target(&self, reference: &Ordered) -> Option<Target<'a>> {
        self.targets.get(&address(reference)).copied()
    }

    pub(super) fn is_bare_reference(&self, node: &Ordered) -> bool {
        self.bare_references.contains(&address(node))
    }
}

/// Identifies a part of a file. Its address is stable while the file is borrowed.
pub(super) fn address(value: &Ordered) -> usize {
    ptr::from_ref(value).addr()
}

/// The first of `files` is the schema itself. Nothing is fetched: a target is in one of the files.
pub(super) fn resolve<'a>(
    files: &'a [File<'_>],
    budget: &'a Budget,
) -> Result<Resolution<'a>, Fault> {
    let mut resolver = Resolver {
        files,
        walked: BTreeSet::new(),
        named: BTreeMap::new(),
        dynamic_anchors: BTreeMap::new(),
        root_base: None,
        unresolved: Vec::new(),
        resolution: Resolution::default(),
        budget,
    };
    for index in 0..files.len() {
        resolver.walk_file(index)?;
    }
    while let Some(reference) = resolver.unresolved.pop() {
        let target = resolver.target(&reference)?;
        resolver.resolution.targets.insert(address(reference.value), target);
    }
    Ok(resolver.resolution)
}

struct Resolver<'a> {
    files: &'a [File<'a>],
    /// The addresses of the nodes that were walked.
    walked: BTreeSet<usize>,
    /// The pointer for each name that a reference can use: that of a file, an `$id` or an anchor.
    named: BTreeMap<String, String>,
    /// The nodes with each dynamic anchor. `$recursiveAnchor` has the empty name.
    dynamic_anchors: BTreeMap<&'a str, Candidates<'a>>,
    /// The base URL of the schema itself.
    root_base: Option<Url>,
    /// These wait until all files are walked, because a reference may precede its target.
    unresolved: Vec<Reference<'a>>,
    resolution: Resolution<'a>,
    budget: &'a Budget,
}

/// The nodes that have the same dynamic anchor.
#[derive(Default)]
struct Candidates<'a> {
    count: usize,
    /// The one with the base URL of the schema itself. Every path begins there, so it always wins.
    outermost: Option<&'a Ordered>,
}

struct Reference<'a> {
    keyword: &'static str,
    /// The value of the keyword, which is `text`.
    value: &'a Ordered,
    text: &'a str,
    /// The absolute URLs that it can stand for, in the order in which they are tried.
    urls: Vec<Url>,
}

impl<'a> Resolver<'a> {
    /// An import is found by its name, as written or as a URL.
    fn walk_file(&mut self, index: usize) -> Result<(), Fault> {
        let File { name, root } = &self.files[index];
        let pointer = format!("/{index}");
        let base = join_default_base(name).map_err(Fault::new)?;
        self.named.entry(base.to_string()).or_insert_with(|| pointer.clone());
        if index > 0 {
            self.named.insert((*name).to_owned(), pointer.clone());
        }
        self.walk(root, &pointer, &base)
    }

    /// Collects the names and references of `node` and of all nodes inside it.
    fn walk(&mut self, node: &'a Ordered, pointer: &str, outer_base: &Url) -> Result<(), Fault> {
        let _depth = self.budget.enter()?;
        self.budget.scan(pointer.len() + outer_base.as_str().len())?;
        require!(
            matches!(node, Ordered::Object(_) | Ordered::Bool(_)),
            "a schema is an object, true or false"
        );
        if !self.walked.insert(address(node)) {
            return Ok(());
        }

        // Draft 4 writes `id`.
        let id = node["$id"].as_str().or(node["id"].as_str());
        let own_base = id.and_then(|id| outer_base.join(id).ok());
        if let Some(own_base) = &own_base {
            self.add_name(own_base, pointer);
        }
        let base = own_base.as_ref().unwrap_or(outer_base);
        self.root_base.get_or_insert_with(|| base.clone());
        self.add_anchors(node, pointer, base);

        let mut bases = vec![base];
        if node["$ref"].as_str().is_some() && !self.is_after_draft_7(pointer) {
            self.resolution.bare_references.insert(address(node));
            // An `$id` beside the reference does not count. It is still the second choice, because
            // generators rely on it. The `$id` of a whole file stands for the place of that file.
            let is_whole_file = pointer.rfind('/') == Some(0);
            if own_base.is_some() && !is_whole_file {
                bases.insert(0, outer_base);
            }
        }
        self.add_references(node, &bases)?;

        for (keyword, value) in entries(node) {
            self.check_keyword(pointer, keyword, value)?;
            for child in children(keyword, value) {
                let child_pointer = format!("{pointer}/{}", child.path);
                self.walk(child.node, &child_pointer, base)
                    .map_err(|fault| fault.at(child.path))?;
            }
        }
        Ok(())
    }

    /// An import without a `$schema` has the draft of the schema itself, whose default is draft 7.
    fn is_after_draft_7(&self, pointer: &str) -> bool {
        let file = pointer.split('/').nth(1).and_then(|index| self.file(index));
        let own = file.and_then(|file| file["$schema"].as_str());
        let url = own.or(self.files[0].root["$schema"].as_str()).unwrap_or_default();
        // Only the drafts after 7 have URLs of the form `…/draft/2019-09/…`.
        url[..url.floor_char_boundary(256)].contains("/draft/")
    }

    /// The first node with a name keeps it.
    fn add_name(&mut self, url: &Url, pointer: &str) {
        let name = url.as_str().trim_end_matches('#');
        self.named.entry(name.to_owned()).or_insert_with(|| pointer.to_owned());
    }

    fn add_anchors(&mut self, node: &'a Ordered, pointer: &str, base: &Url) {
        for keyword in ["$anchor", "$dynamicAnchor"] {
            if let Some(anchor) = node[keyword].as_str()
                && let Ok(url) = base.join(&format!("#{anchor}"))
            {
                self.add_name(&url, pointer);
            }
        }
        if let Some(anchor) = dynamic_anchor(node) {
            let candidates = self.dynamic_anchors.entry(anchor).or_default();
            candidates.count += 1;
            if self.root_base.as_ref() == Some(base) {
                candidates.outermost.get_or_insert(node);
            }
        }
    }

    fn add_references(&mut self, node: &'a Ordered, bases: &[&Url]) -> Result<(), Fault> {
        for keyword in REFERENCE_KEYWORDS {
            let value = &node[keyword];
            let Some(text) = value.as_str() else { continue };
            // No path can be joined to an opaque base like `urn:shop`.
            let urls =
                bases.iter().map(|base| base.join(text).or_else(|_| join_default_base(text)));
            let urls = urls.collect::<Result<_, _>>().map_err(Fault::new)?;
            self.unresolved.push(Reference { keyword, value, text, urls });
        }
        Ok(())
    }

    /// Records a keyword with a value of the wrong form as a flaw.
    fn check_keyword(
        &mut self,
        pointer: &str,
        keyword: &str,
        value: &Ordered,
    ) -> Result<(), Fault> {
        if self.resolution.flaw.is_none()
            && let Some(path) = pointer.strip_prefix(ROOT_POINTER)
            && !is_well_formed(keyword, value)
        {
            let value = ordered::print(value)?;
            let flaw = Fault::new(format_args!("{path}/{keyword} cannot be {value}"));
            self.resolution.flaw = Some(flaw);
        }
        Ok(())
    }

    fn target(&mut self, reference: &Reference<'a>) -> Result<Target<'a>, Fault> {
        for url in &reference.urls {
            let Some(pointer) = self.target_pointer(reference.text, url) else { continue };
            let Some(node) = self.node_at(&pointer) else { continue };
            // The walk of its file has missed a target below a keyword that no draft defines.
            self.walk(node, &pointer, url)?;
            if reference.keyword == "$ref" {
                return Ok(Target::Static(node));
            }
            return Ok(self.dynamic_target(url.fragment().unwrap_or(""), node));
        }
        require!(
            reference.urls.iter().any(|url| url.host_str() == Some(DRAFTS_HOST)),
            "the $ref {:?} is not found; add a reference with that name",
            reference.text
        );
        Ok(Target::MetaSchema)
    }

    /// `default` is the node that a `$ref` to the same `anchor` would lead to.
    fn dynamic_target(&self, anchor: &str, default: &'a Ordered) -> Target<'a> {
        match self.dynamic_anchors.get(anchor) {
            Some(candidates) if candidates.count > 1 && dynamic_anchor(default) == Some(anchor) => {
                candidates.outermost.map_or(Target::Dynamic(default), Target::Static)
            }
            _ => Target::Static(default),
        }
    }

    /// `text` is the reference as it is written, and `url` is its absolute form.
    fn target_pointer(&mut self, text: &str, url: &Url) -> Option<String> {
        let fragment = percent_decode_str(url.fragment().unwrap_or("")).decode_utf8().ok()?;
        let is_anchor = !fragment.is_empty() && !fragment.starts_with('/');
        if is_anchor {
            return self.named.get(url.as_str()).cloned();
        }
        let file_names = [without_fragment(url.as_str()), without_fragment(text), text];
        let file_pointer = file_names.into_iter().find_map(|name| self.named.get(name))?.clone();
        // The target is walked with this URL as its base, so its own references will use it.
        self.named.insert(url[..Position::AfterQuery].to_owned(), file_pointer.clone());
        Some(file_pointer + &fragment)
    }

    fn node_at(&self, pointer: &str) -> Option<&'a Ordered> {
        let mut steps = pointer.split('/').skip(1);
        let mut node = self.file(steps.next()?)?;
        for step in steps {
            node = match node {
                Ordered::Array(items) => items.get(step.parse::<usize>().ok()?)?,
                _ => node.get(&step.replace("~1", "/").replace("~0", "~"))?,
            };
        }
        Some(node)
    }

    /// The file that the first step of a pointer names.
    fn file(&self, step: &str) -> Option<&'a Ordered> {
        self.files.get(step.parse::<usize>().ok()?).map(|file| &file.root)
    }
}

fn dynamic_anchor(node: &Ordered) -> Option<&str> {
    let is_recursive = node["$recursiveAnchor"] == Ordered::Bool(true);
    node["$dynamicAnchor"].as_str().or(is_recursive.then_some(""))
}

fn join_default_base(path: &str) -> Result<Url, url::ParseError> {
    Url::parse(DEFAULT_BASE)?.join(path)
}

fn without_fragment(url: &str) -> &str {
    url.split_once('#').map_or(url, |(before, _)| before)
}
