//! The name of an ACL's resource together with its pattern, as people read and type it.

use std::fmt;

/// `pay*` is a prefix, `pay` and `*` are literal, and `"pay*"` is literal with a star in the name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AclName<'a> {
    /// The whole name of a resource, or `*` for all of them.
    Literal(&'a str),
    /// The beginning of names.
    Prefix(&'a str),
}

impl<'a> AclName<'a> {
    /// Reads what [`fmt::Display`] writes. Quotes that it would not write are part of the name.
    pub fn parse(given: &'a str) -> Self {
        let (name, with_pattern): (_, fn(&'a str) -> Self) = match given.strip_suffix('*') {
            Some("") | None => (given, Self::Literal),
            Some(prefix) => (prefix, Self::Prefix),
        };
        if let Some(inner) = name.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'))
            && with_pattern(inner).needs_quotes()
        {
            return with_pattern(inner);
        }
        with_pattern(name)
    }

    /// Without quotes, these names could be taken for those of other rules.
    fn needs_quotes(self) -> bool {
        let (Self::Literal(name) | Self::Prefix(name)) = self;
        let has_plain_star = name.ends_with('*') && self != Self::Literal("*");
        has_plain_star || name.starts_with('"') || name.contains(char::is_whitespace)
    }
}

impl fmt::Display for AclName<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quote = if self.needs_quotes() { "\"" } else { "" };
        match self {
            Self::Literal(name) => write!(f, "{quote}{name}{quote}"),
            Self::Prefix(name) => write!(f, "{quote}{name}{quote}*"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_is_read_back_as_itself_so_no_two_are_written_alike() {
        for name in ["pay", "pay*", "pay**", "*", "**", "\"", "\"pay\"", "\"pay*\"", "pay ", "p*y"]
        {
            for original in [AclName::Literal(name), AclName::Prefix(name)] {
                assert_eq!(AclName::parse(&original.to_string()), original);
            }
        }
    }

    #[test]
    fn ordinary_names_have_no_quotes() {
        for (name, written) in [
            (AclName::Literal("pay"), "pay"),
            (AclName::Literal("*"), "*"),
            (AclName::Prefix("pay"), "pay*"),
            (AclName::Literal("pay*"), "\"pay*\""),
        ] {
            assert_eq!(name.to_string(), written);
        }
    }
}
