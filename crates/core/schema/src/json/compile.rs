//! Builds the model from the text of a schema. Each node is read once.
//!
//! A keyword with a value of the wrong form is left out. It is a flaw, so only a schema that was
//! imported from another registry can have one.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use super::{
    keywords::{self, entries, is_well_formed, list},
    model::{
        Alternatives, ArrayRules, Bound, Condition, Contains, Dependency, Link, Logic, Node,
        NumberRules, ObjectRules, Reference, Schema, Side, Size, StringRules, Values,
    },
    number::Number,
    pattern::{INSTRUCTIONS_MAX, Pattern},
    resolve::{REFERENCE_KEYWORDS, Resolution, Target, address},
    types::Types,
    unchecked::Unchecked,
    value::{Value, text_weight},
};
use crate::{
    TEXT_BYTES_MAX,
    fault::{Fault, require},
    ordered::Ordered,
};

/// The weight of all nodes. No text weighs more than its bytes, but a reference can lead into a
/// `const` or an `enum`, whose content is then copied for each node around it.
const WEIGHT_MAX: usize = TEXT_BYTES_MAX;

pub(super) struct Compiled {
    pub(super) schema: Schema,
    pub(super) unchecked: BTreeSet<Unchecked>,
}

pub(super) fn compile<'a>(
    root: &'a Ordered,
    resolution: &Resolution<'a>,
) -> Result<Compiled, Fault> {
    let mut compiler = Compiler {
        resolution,
        sources: vec![&Ordered::Bool(true), root],
        known: BTreeMap::from([(address(root), Link::ROOT)]),
        links: Vec::new(),
        weight: 0,
        patterns: BTreeSet::new(),
        unchecked: BTreeSet::new(),
        has_unevaluated: false,
    };
    let mut nodes = Vec::new();
    let mut weight = 0;
    while let Some(source) = compiler.sources.get(nodes.len()) {
        let node = compiler.node(source);
        weight += node.weight;
        require!(
            weight <= WEIGHT_MAX,
            "too many references lead into a const or an enum; move their targets to $defs"
        );
        nodes.push(node);
    }
    nodes.shrink_to_fit();
    for index in 0..nodes.len() {
        let Some(mut logic) = nodes[index].logic.take() else { continue };
        for alternatives in logic.any_of.iter_mut().chain(&mut logic.one_of) {
            sort_constants(alternatives, &nodes);
        }
        nodes[index].logic = Some(logic);
    }
    let patterns = compiler.compile_patterns();
    let title = root["title"].as_str().map(str::to_owned);
    Ok(Compiled {
        schema: Schema {
            title,
            has_factor: nodes
                .iter()
                .filter_map(|node| node.numbers.as_ref())
                .any(|rules| rules.factor.is_some()),
            nodes,
            patterns,
            has_unevaluated: compiler.has_unevaluated,
            may_be_rounded: false,
        },
        unchecked: compiler.unchecked,
    })
}

struct Compiler<'a, 'b> {
    resolution: &'b Resolution<'a>,
    /// The text of each node to which a link leads, in the order of the nodes.
    sources: Vec<&'a Ordered>,
    /// The link to each of them, by its address.
    known: BTreeMap<usize, Link>,
    /// The links of the node that is being built.
    links: Vec<Link>,
    /// The weight of that node.
    weight: usize,
    patterns: BTreeSet<&'a str>,
    unchecked: BTreeSet<Unchecked>,
    has_unevaluated: bool,
}

impl<'a> Compiler<'a, '_> {
    fn node(&mut self, source: &'a Ordered) -> Node {
        let mut node = Node { references: self.references(source), ..Node::default() };
        if *source == Ordered::Bool(false) {
            node.types = Types::NONE;
        } else if !self.resolution.is_bare_reference(source) {
            node.types = keywords::types(&source["type"]).unwrap_or_default();
            node.values = self.values(source).map(Box::new);
            node.logic = unless_empty(self.logic(source));
            node.numbers = unless_empty(self.numbers(source));
            node.strings = unless_empty(self.strings(source));
            node.arrays = unless_empty(self.arrays(source));
            node.objects = unless_empty(self.objects(source));
        }
        node.links = mem::take(&mut self.links);
        node.weight = mem::take(&mut self.weight);
        node
    }

    /// Links the current node to `source`, which is built later.
    fn link(&mut self, source: &'a Ordered) -> Link {
        let link = *self.known.entry(address(source)).or_insert_with(|| {
            self.sources.push(source);
            Link(self.sources.len() - 1)
        });
        self.links.push(link);
        link
    }

    fn link_at(&mut self, source: &'a Ordered, keyword: &str) -> Option<Link> {
        source.get(keyword).map(|child| self.link(child))
    }

    fn link_each(&mut self, children: &'a [Ordered]) -> Vec<Link> {
        children.iter().map(|child| self.link(child)).collect()
    }

    fn link_by_name(&mut self, children: &'a Ordered) -> BTreeMap<String, Link> {
        entries(children).map(|(name, child)| (self.text(name), self.link(child))).collect()
    }

    /// Copies a text into the current node.
    fn text(&mut self, text: &str) -> String {
        self.weight += 1 + text_weight(text);
        text.to_owned()
    }

    fn names(&mut self, names: &Ordered) -> Vec<String> {
        list(names).iter().filter_map(Ordered::as_str).map(|name| self.text(name)).collect()
    }

    fn number(&mut self, value: &Ordered) -> Option<Number<'static>> {
        let number = Number::of(value.as_number()?);
        self.weight += Value::Number(number.clone()).weight(usize::MAX);
        Some(number)
    }

    fn references(&mut self, source: &'a Ordered) -> Vec<Reference> {
        let mut references = Vec::new();
        for keyword in REFERENCE_KEYWORDS {
            let value = &source[keyword];
            let Some(text) = value.as_str() else { continue };
            references.reserve_exact(1);
            references.extend(self.resolution.target(value).map(|target| match target {
                Target::Static(target) => Reference::Static(self.link(target)),
                Target::Dynamic(target) => {
                    self.unchecked.insert(Unchecked::DynamicReference { text: text.to_owned() });
                    Reference::Dynamic(self.link(target))
                }
                Target::MetaSchema => {
                    self.unchecked.insert(Unchecked::MetaSchema { url: text.to_owned() });
                    Reference::MetaSchema(self.text(text.trim_end_matches('#')))
                }
            }));
        }
        references
    }

    fn values(&mut self, source: &Ordered) -> Option<Values> {
        let listed = source["enum"].as_array();
        let mut sorted: Vec<Value<'_>> = listed.unwrap_or_default().iter().map(Value::of).collect();
        match source.get("const").map(Value::of) {
            Some(constant) if listed.is_some() => sorted.retain(|value| *value == constant),
            Some(constant) => sorted = vec![constant],
            None if listed.is_some() => {}
            None => return None,
        }
        sorted.sort_unstable();
        sorted.dedup();
        let weights = || sorted.iter().map(|value| value.weight(usize::MAX));
        self.weight += weights().sum::<usize>();
        let weight_max = weights().max().unwrap_or(0);
        Some(Values { sorted, weight_max })
    }

    fn logic(&mut self, source: &'a Ordered) -> Logic {
        Logic {
            all_of: self.link_each(list(&source["allOf"])),
            any_of: self.alternatives(&source["anyOf"]),
            one_of: self.alternatives(&source["oneOf"]),
            not: self.link_at(source, "not"),
            condition: self.link_at(source, "if").map(|test| Condition {
                test,
                then: self.branch(source, "then"),
                otherwise: self.branch(source, "else"),
            }),
        }
    }

    fn alternatives(&mut self, children: &'a Ordered) -> Option<Alternatives> {
        Some(Alternatives { links: self.link_each(children.as_array()?), ..Default::default() })
    }

    fn branch(&mut self, source: &'a Ordered, keyword: &str) -> Link {
        self.link_at(source, keyword).unwrap_or_else(|| {
            self.links.push(Link::ANY);
            Link::ANY
        })
    }

    fn numbers(&mut self, source: &Ordered) -> NumberRules {
        let mut rules = NumberRules::default();
        for side in [Side::Lower, Side::Upper] {
            // In draft 4 the exclusive keyword is a switch for the inclusive one. In later drafts it
            // is a bound of its own, so there can be two.
            let exclusive = &source[side.exclusive_keyword()];
            if let Some(limit) = self.number(&source[side.inclusive_keyword()]) {
                let is_exclusive = *exclusive == Ordered::Bool(true);
                rules.bounds.push(Bound { side, limit, is_exclusive });
            }
            if let Some(limit) = self.number(exclusive) {
                rules.bounds.push(Bound { side, limit, is_exclusive: true });
            }
        }
        if is_well_formed("multipleOf", &source["multipleOf"]) {
            rules.factor = self.number(&source["multipleOf"]);
        }
        rules
    }

    fn strings(&mut self, source: &'a Ordered) -> StringRules {
        let pattern = source["pattern"].as_str();
        self.patterns.extend(pattern);
        let format = source["format"].as_str();
        self.unchecked.extend(format.map(|name| Unchecked::Format { name: name.to_owned() }));
        StringRules {
            length: size(&source["minLength"], &source["maxLength"]),
            pattern: pattern.map(|pattern| self.text(pattern)),
            format: format.map(|name| self.text(name)),
        }
    }

    fn arrays(&mut self, source: &'a Ordered) -> ArrayRules {
        // Until draft 2019-09, a list in `items` is the prefix.
        let old_prefix = source["items"].as_array();
        let rest_keyword = if old_prefix.is_some() { "additionalItems" } else { "items" };
        let rules = ArrayRules {
            size: size(&source["minItems"], &source["maxItems"]),
            prefix: self.link_each(old_prefix.unwrap_or(list(&source["prefixItems"]))),
            rest: self.link_at(source, rest_keyword),
            unevaluated: self.link_at(source, "unevaluatedItems"),
            contains: self.link_at(source, "contains").map(|wanted| {
                let min = double(&source["minContains"]).unwrap_or(1.0);
                Contains {
                    wanted,
                    count: Size { min, ..size(&Ordered::Null, &source["maxContains"]) },
                }
            }),
            must_be_unique: source["uniqueItems"] == Ordered::Bool(true),
        };
        self.has_unevaluated |= rules.unevaluated.is_some();
        rules
    }

    fn objects(&mut self, source: &'a Ordered) -> ObjectRules {
        let required = self.names(&source["required"]);
        let has_default = |name: &&String| source["properties"][name].get("default").is_some();
        let patterns = &source["patternProperties"];
        self.patterns.extend(entries(patterns).map(|(pattern, _)| pattern.as_str()));
        let rules = ObjectRules {
            size: size(&source["minProperties"], &source["maxProperties"]),
            defaulted: required.iter().filter(has_default).cloned().collect(),
            required,
            properties: self.link_by_name(&source["properties"]),
            patterns: self.link_by_name(patterns),
            additional: self.link_at(source, "additionalProperties"),
            unevaluated: self.link_at(source, "unevaluatedProperties"),
            names: self.link_at(source, "propertyNames"),
            dependencies: self.dependencies(source),
        };
        self.has_unevaluated |= rules.unevaluated.is_some();
        rules
    }

    fn dependencies(&mut self, source: &'a Ordered) -> BTreeMap<String, Dependency> {
        let mut dependencies = BTreeMap::<String, Dependency>::new();
        for keyword in ["dependencies", "dependentRequired", "dependentSchemas"] {
            for (name, needed) in entries(&source[keyword]) {
                let dependency = dependencies.entry(self.text(name)).or_default();
                if needed.as_array().is_some() {
                    dependency.required.extend(self.names(needed));
                } else if keyword != "dependentRequired" {
                    dependency.links.push(self.link(needed));
                }
            }
        }
        dependencies
    }

    fn compile_patterns(&mut self) -> BTreeMap<String, Pattern> {
        let mut compiled = BTreeMap::new();
        let mut room = INSTRUCTIONS_MAX;
        for source in mem::take(&mut self.patterns) {
            match Pattern::new(source, room) {
                Ok(pattern) => {
                    room = room.saturating_sub(pattern.size());
                    compiled.insert(source.to_owned(), pattern);
                }
                Err(why) => {
                    let source = source.to_owned();
                    self.unchecked.insert(Unchecked::Pattern { source, why: why.to_string() });
                }
            }
        }
        compiled
    }
}

fn unless_empty<T: Default + PartialEq>(rules: T) -> Option<Box<T>> {
    (rules != T::default()).then(|| Box::new(rules))
}

fn size(min: &Ordered, max: &Ordered) -> Size {
    Size { min: double(min).unwrap_or(0.0), max: double(max).unwrap_or(f64::INFINITY) }
}

fn double(value: &Ordered) -> Option<f64> {
    value.as_number()?.as_str().parse().ok()
}

/// Moves the constants to the front. The other alternatives keep their order.
fn sort_constants(alternatives: &mut Alternatives, nodes: &[Node]) {
    let constant = |link: &Link| nodes[link.0].constant();
    alternatives.links.sort_by_key(|link| (constant(link).is_none(), constant(link)));
    for value in alternatives.links.iter().map_while(constant) {
        alternatives.constants += 1;
        alternatives.weight_max = alternatives.weight_max.max(value.weight(usize::MAX));
    }
}
