//! Regular expressions of clients, which match whole names.

use regex_lite::{Regex, RegexBuilder};

/// The greatest length of an expression.
const PATTERN_BYTES_MAX: usize = 4_096;
/// The memory of a compiled expression. A match takes time in proportion to it and to the name.
const COMPILED_BYTES_MAX: usize = 256 << 10;

/// An expression in the syntax of RE2, without `\Q…\E`, `\C` and Unicode classes.
#[derive(Debug, Clone)]
pub struct Pattern(Regex);

/// Why an expression is not valid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    #[error("a regular expression may have {PATTERN_BYTES_MAX} bytes at most")]
    TooLong,
    #[error("invalid regular expression {0:?}: {1}")]
    Invalid(String, regex_lite::Error),
}

impl Pattern {
    /// # Errors
    /// [`PatternError`].
    pub fn new(pattern: &str) -> Result<Self, PatternError> {
        if pattern.len() > PATTERN_BYTES_MAX {
            return Err(PatternError::TooLong);
        }
        let build = |text: &str| RegexBuilder::new(text).size_limit(COMPILED_BYTES_MAX).build();
        // Alone first: `a)|(b` is valid within the brackets.
        let whole = build(pattern).and_then(|_| build(&format!("^(?:{pattern})$")));
        whole.map(Self).map_err(|why| PatternError::Invalid(pattern.to_owned(), why))
    }

    pub fn matches(&self, name: &str) -> bool {
        self.0.is_match(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_matches_whole_names_or_is_refused() {
        for (pattern, name, expected) in [
            ("orders.*", "orders-eu", Some(true)),
            ("orders", "orders-eu", Some(false)),
            ("a|b", "ab", Some(false)),
            ("^a.*", "ab", Some(true)),
            ("a)|(b", "a", None),
            ("(a{1000}){1000}", "a", None),
        ] {
            assert_eq!(
                Pattern::new(pattern).ok().map(|one| one.matches(name)),
                expected,
                "{pattern}"
            );
        }
    }
}
