//! A JSON Schema with its imports, as a graph of nodes. It has only what decides whether a value is
//! valid, so two schemas that differ in annotations have the same graph.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
    fmt,
    ops::Index,
};

use super::{
    number::Number,
    pattern::Pattern,
    types::Types,
    value::{Value, write_list},
};
use crate::{budget::Budget, fault::Fault};

#[derive(Debug)]
pub(crate) struct Schema {
    pub(super) title: Option<String>,
    /// [`Link::ANY`], [`Link::ROOT`], and all nodes that the root leads to.
    pub(super) nodes: Vec<Node>,
    /// The patterns that could be compiled, by their text.
    pub(super) patterns: BTreeMap<String, Pattern>,
    /// Whether a node has `unevaluatedItems` or `unevaluatedProperties`.
    pub(super) has_unevaluated: bool,
    /// Whether a node has `multipleOf`.
    pub(super) has_factor: bool,
    /// Whether release 0.3 may have stored all its files, and so have rounded their numbers.
    pub(super) may_be_rounded: bool,
}

/// Leads to a node of the same schema.
#[derive(Debug, Clone, Copy)]
pub(super) struct Link(pub(super) usize);

impl Link {
    /// The node that accepts everything. It stands for a keyword that is absent.
    pub(super) const ANY: Self = Self(0);
    pub(super) const ROOT: Self = Self(1);
}

/// All links count as equal, because each schema numbers its nodes in its own way. So `==` compares
/// only what two nodes say themselves, and `sameness.rs` compares the nodes that they lead to.
impl PartialEq for Link {
    fn eq(&self, _other: &Self) -> bool {
        true
    }
}

/// The default accepts everything. The groups of keywords are boxed, because most nodes have few.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Node {
    /// The schema `false` has none.
    pub(super) types: Types,
    /// The work of comparing the names and values in this node, for `Budget::scan`.
    pub(super) weight: usize,
    pub(super) references: Vec<Reference>,
    pub(super) values: Option<Box<Values>>,
    pub(super) logic: Option<Box<Logic>>,
    pub(super) numbers: Option<Box<NumberRules>>,
    pub(super) strings: Option<Box<StringRules>>,
    pub(super) arrays: Option<Box<ArrayRules>>,
    pub(super) objects: Option<Box<ObjectRules>>,
    /// All links in the fields above. Equal nodes have them in the same order.
    pub(super) links: Vec<Link>,
}

#[derive(Debug, PartialEq)]
pub(super) enum Reference {
    Static(Link),
    /// The real target depends on the path to this node. The link leads to the default target.
    Dynamic(Link),
    /// The URL of the schema of a draft, which is not among the imports.
    MetaSchema(String),
}

/// The values to which `const` and `enum` limit a node.
#[derive(Debug, PartialEq)]
pub(super) struct Values {
    pub(super) sorted: Vec<Value<'static>>,
    /// The greatest weight of one of them.
    pub(super) weight_max: usize,
}

/// The keywords that apply further nodes to the same value.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Logic {
    pub(super) all_of: Vec<Link>,
    pub(super) any_of: Option<Alternatives>,
    pub(super) one_of: Option<Alternatives>,
    pub(super) not: Option<Link>,
    pub(super) condition: Option<Condition>,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Alternatives {
    /// Those that allow only one value come first, sorted by that value, so that a long list of
    /// constants with titles can be searched like an `enum`.
    pub(super) links: Vec<Link>,
    /// The number of those alternatives.
    pub(super) constants: usize,
    /// The greatest weight of one of their values.
    pub(super) weight_max: usize,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Condition {
    pub(super) test: Link,
    pub(super) then: Link,
    pub(super) otherwise: Link,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct NumberRules {
    pub(super) bounds: Vec<Bound>,
    pub(super) factor: Option<Number<'static>>,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct StringRules {
    pub(super) length: Size,
    pub(super) pattern: Option<String>,
    pub(super) format: Option<String>,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct ArrayRules {
    pub(super) size: Size,
    /// Each of the first items has a node of its own.
    pub(super) prefix: Vec<Link>,
    /// The node for all items after those.
    pub(super) rest: Option<Link>,
    pub(super) unevaluated: Option<Link>,
    pub(super) contains: Option<Contains>,
    pub(super) must_be_unique: bool,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Contains {
    pub(super) wanted: Link,
    pub(super) count: Size,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct ObjectRules {
    pub(super) size: Size,
    pub(super) required: Vec<String>,
    /// The required properties that have a default.
    pub(super) defaulted: BTreeSet<String>,
    pub(super) properties: BTreeMap<String, Link>,
    pub(super) patterns: BTreeMap<String, Link>,
    pub(super) additional: Option<Link>,
    pub(super) unevaluated: Option<Link>,
    pub(super) names: Option<Link>,
    pub(super) dependencies: BTreeMap<String, Dependency>,
}

/// What an object must fulfil if it has a certain property.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Dependency {
    pub(super) required: Vec<String>,
    pub(super) links: Vec<Link>,
}

/// The limits for a number of characters, items or properties. A double holds each real size.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Size {
    pub(super) min: f64,
    pub(super) max: f64,
}

impl Default for Size {
    fn default() -> Self {
        Self { min: 0.0, max: f64::INFINITY }
    }
}

/// A minimum or a maximum.
#[derive(Debug, PartialEq)]
pub(super) struct Bound {
    pub(super) side: Side,
    pub(super) limit: Number<'static>,
    pub(super) is_exclusive: bool,
}

/// The two ends of a range of numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Lower,
    Upper,
}

/// The nodes that one property must fit.
pub(super) struct PropertyNodes {
    pub(super) links: Vec<Link>,
    /// If this is false, a pattern that could not be compiled may add further nodes.
    pub(super) is_complete: bool,
}

impl Index<Link> for Schema {
    type Output = Node;

    fn index(&self, link: Link) -> &Node {
        &self.nodes[link.0]
    }
}

impl Schema {
    pub(crate) fn title(&self) -> Option<&str> {
        self.title.as_deref()
    }

    /// Whether `text` matches a pattern of this schema. Returns `None` if that cannot be checked.
    pub(super) fn matches(
        &self,
        pattern: &str,
        text: &str,
        budget: &Budget,
    ) -> Result<Option<bool>, Fault> {
        budget.spend(1 + pattern.len() / 256)?;
        self.patterns.get(pattern).map(|compiled| compiled.matches(text, budget)).transpose()
    }

    /// The list is empty if `rules` say nothing about the property `name`.
    pub(super) fn property_nodes(
        &self,
        rules: &ObjectRules,
        name: &str,
        budget: &Budget,
    ) -> Result<PropertyNodes, Fault> {
        budget.scan(1 + name.len())?;
        let mut links = Vec::from_iter(rules.properties.get(name).copied());
        let mut is_complete = true;
        for (pattern, link) in &rules.patterns {
            match self.matches(pattern, name, budget)? {
                Some(true) => links.push(*link),
                Some(false) => {}
                None => is_complete = false,
            }
        }
        if links.is_empty() && is_complete {
            links.extend(rules.additional);
        }
        Ok(PropertyNodes { links, is_complete })
    }
}

impl Node {
    pub(super) fn accepts_everything(&self) -> bool {
        self.references.is_empty() && self.has_only_references()
    }

    /// The target of the reference, if the node is nothing else.
    pub(super) fn sole_target(&self) -> Option<Link> {
        match self.references.as_slice() {
            [reference] if self.has_only_references() => reference.link(),
            _ => None,
        }
    }

    fn has_only_references(&self) -> bool {
        self.types == Types::ALL
            && self.values.is_none()
            && self.logic.is_none()
            && self.numbers.is_none()
            && self.strings.is_none()
            && self.arrays.is_none()
            && self.objects.is_none()
    }

    /// The value of the node, if it allows only one.
    pub(super) fn constant(&self) -> Option<&Value<'static>> {
        match self.values.as_ref()?.sorted.as_slice() {
            [constant] => Some(constant),
            _ => None,
        }
    }

    pub(super) fn all_of(&self) -> &[Link] {
        self.logic.as_ref().map_or(&[], |logic| &logic.all_of)
    }

    /// The lists of `anyOf` and `oneOf`. A value of the node fits at least one entry of each list.
    pub(super) fn alternative_lists(&self) -> impl Iterator<Item = &[Link]> {
        let lists = self.logic.iter().flat_map(|logic| logic.any_of.iter().chain(&logic.one_of));
        lists.map(|alternatives| alternatives.links.as_slice())
    }
}

impl Reference {
    pub(super) const fn link(&self) -> Option<Link> {
        match self {
            Self::Static(link) | Self::Dynamic(link) => Some(*link),
            Self::MetaSchema(_) => None,
        }
    }
}

/// Says what a node expects.
impl fmt::Display for Values {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let [constant] = self.sorted.as_slice() {
            return write!(f, "{constant}");
        }
        f.write_str("one of [")?;
        write_list(f, &self.sorted)?;
        f.write_str("]")
    }
}

impl ArrayRules {
    /// The node for the item at `position`, if there is one.
    pub(super) fn item(&self, position: usize) -> Option<Link> {
        self.prefix.get(position).copied().or(self.rest)
    }
}

impl Side {
    pub(super) const fn inclusive_keyword(self) -> &'static str {
        match self {
            Self::Lower => "minimum",
            Self::Upper => "maximum",
        }
    }

    pub(super) const fn exclusive_keyword(self) -> &'static str {
        match self {
            Self::Lower => "exclusiveMinimum",
            Self::Upper => "exclusiveMaximum",
        }
    }

    /// How a number that is within a bound on this side compares with the limit.
    const fn inside(self) -> Ordering {
        match self {
            Self::Lower => Ordering::Greater,
            Self::Upper => Ordering::Less,
        }
    }
}

impl Bound {
    pub(super) const fn keyword(&self) -> &'static str {
        if self.is_exclusive {
            self.side.exclusive_keyword()
        } else {
            self.side.inclusive_keyword()
        }
    }

    pub(super) fn admits(&self, number: &Number<'_>, budget: &Budget) -> Result<bool, Fault> {
        Ok(match number.compare(&self.limit, budget)? {
            Ordering::Equal => !self.is_exclusive,
            ordering => ordering == self.side.inside(),
        })
    }

    /// Whether this bound admits every number that `other` admits.
    pub(super) fn covers(&self, other: &Self, budget: &Budget) -> Result<bool, Fault> {
        let is_within = match other.limit.compare(&self.limit, budget)? {
            Ordering::Equal => other.is_exclusive || !self.is_exclusive,
            ordering => ordering == self.side.inside(),
        };
        Ok(is_within && self.side == other.side)
    }
}
