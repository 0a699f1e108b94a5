//! The types of JSON values, and sets of them.

use std::fmt;

use super::value::{Quoted, Value, write_list};

/// Each value has exactly one of these types.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    Null,
    Boolean,
    Integer,
    /// A number that is not an integer. The name `number` stands for both.
    Fraction,
    String,
    Array,
    Object,
}

impl Type {
    pub(super) const ALL: [Self; 7] = [
        Self::Null,
        Self::Boolean,
        Self::Integer,
        Self::Fraction,
        Self::String,
        Self::Array,
        Self::Object,
    ];

    /// 1.0 is an integer.
    pub(super) fn of(value: &Value<'_>) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Bool(_) => Self::Boolean,
            Value::Number(number) if number.is_integer() => Self::Integer,
            Value::Number(_) => Self::Fraction,
            Value::String(_) => Self::String,
            Value::Array(_) => Self::Array,
            Value::Object(_) => Self::Object,
        }
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Integer => "integer",
            Self::Fraction => "number",
            Self::String => "string",
            Self::Array => "array",
            Self::Object => "object",
        }
    }
}

/// A set of types, with one bit for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Types(u8);

impl Types {
    pub(super) const NONE: Self = Self(0);
    pub(super) const ALL: Self = Self((1 << Type::ALL.len()) - 1);
    pub(super) const NUMBERS: Self = Self::only(Type::Integer).or(Self::only(Type::Fraction));

    pub(super) const fn only(member: Type) -> Self {
        Self(1 << member as u8)
    }

    /// The types that a name in the keyword `type` allows.
    pub(super) fn named(name: &str) -> Option<Self> {
        let found = Type::ALL.into_iter().find(|known| known.name() == name)?;
        Some(if found == Type::Fraction { Self::NUMBERS } else { Self::only(found) })
    }

    pub(super) const fn or(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(super) const fn and(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(super) fn has(self, member: Type) -> bool {
        self.and(Self::only(member)) != Self::NONE
    }

    pub(super) fn members(self) -> impl DoubleEndedIterator<Item = Type> {
        Type::ALL.into_iter().filter(move |member| self.has(*member))
    }

    pub(super) const fn bits(self) -> u8 {
        self.0
    }
}

impl Default for Types {
    fn default() -> Self {
        Self::ALL
    }
}

/// Shows the set as the value of the keyword `type`.
impl fmt::Display for Types {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_implied = |member: &Type| *member == Type::Integer && self.has(Type::Fraction);
        let names = || self.members().filter(|member| !is_implied(member)).map(Type::name);
        if names().count() == 1 {
            return write_list(f, names().map(Quoted));
        }
        f.write_str("[")?;
        write_list(f, names().map(Quoted))?;
        f.write_str("]")
    }
}
