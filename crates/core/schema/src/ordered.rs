//! JSON whose keys keep their order, and whose numbers keep their digits. serde_json has both only
//! as features, which would change the output of every program.

mod number;
mod reader;

use std::ops::Index;

use indexmap::IndexMap;
use serde::{Serialize, Serializer};

pub(crate) use self::{
    number::{Exact, Float, Number},
    reader::{parse, parse_leniently},
};
use crate::fault::Fault;

/// How a print arranges the parts of a schema whose order has no meaning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    AsGiven,
    Sorted,
}

/// The entries of an object. A comparison of two objects ignores the order of the entries.
pub(crate) type Mapping = IndexMap<String, Ordered>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Ordered {
    Null,
    Bool(bool),
    Number(Number),
    String(String),
    Array(Vec<Self>),
    Object(Mapping),
}

/// Prints `value` as JSON without white space.
pub(crate) fn print(value: &Ordered) -> Result<String, Fault> {
    serde_json::to_string(value).map_err(Fault::new)
}

impl Ordered {
    /// The value of a key, if this is an object that has the key.
    pub(crate) fn get(&self, key: &str) -> Option<&Self> {
        self.as_object()?.get(key)
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    pub(crate) fn as_number(&self) -> Option<&Number> {
        if let Self::Number(number) = self { Some(number) } else { None }
    }

    /// A number that is written with digits only.
    pub(crate) fn as_usize(&self) -> Option<usize> {
        self.as_number()?.as_str().parse().ok()
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        if let Self::String(text) = self { Some(text) } else { None }
    }

    pub(crate) fn as_array(&self) -> Option<&[Self]> {
        if let Self::Array(elements) = self { Some(elements) } else { None }
    }

    pub(crate) fn as_object(&self) -> Option<&Mapping> {
        if let Self::Object(entries) = self { Some(entries) } else { None }
    }

    /// Sorts the keys at every level.
    pub(crate) fn sort(&mut self) {
        match self {
            Self::Array(elements) => elements.iter_mut().for_each(Self::sort),
            Self::Object(entries) => {
                entries.sort_keys();
                entries.values_mut().for_each(Self::sort);
            }
            Self::Null | Self::Bool(_) | Self::Number(_) | Self::String(_) => {}
        }
    }
}

/// A key that is absent has the value null.
impl Index<&str> for Ordered {
    type Output = Self;

    fn index(&self, key: &str) -> &Self {
        self.get(key).unwrap_or(&Self::Null)
    }
}

impl From<&str> for Ordered {
    fn from(text: &str) -> Self {
        Self::String(text.to_owned())
    }
}

impl From<Vec<Self>> for Ordered {
    fn from(elements: Vec<Self>) -> Self {
        Self::Array(elements)
    }
}

impl From<Mapping> for Ordered {
    fn from(entries: Mapping) -> Self {
        Self::Object(entries)
    }
}

impl Serialize for Ordered {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => serializer.serialize_unit(),
            Self::Bool(value) => serializer.serialize_bool(*value),
            Self::Number(number) => number.serialize(serializer),
            Self::String(text) => serializer.serialize_str(text),
            Self::Array(elements) => serializer.collect_seq(elements),
            Self::Object(entries) => serializer.collect_map(entries),
        }
    }
}
