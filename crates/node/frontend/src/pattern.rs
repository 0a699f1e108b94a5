//! Regular expressions of clients, which match whole names.

use regex_lite::{Regex, RegexBuilder};

/// The greatest length of an expression.
const PATTERN_BYTES_MAX: usize = 4_096;
/// The memory of a compiled expression. A match takes time in proportion to it and to the name.
const COMPILED_BYTES_MAX: usize = 256 << 10;

/// The names of `\p{…}` in RE2 and in Java, by the class of their ASCII characters.
const CLASSES: &[(&str, &[&str])] = &[
    ("alpha", &["L", "Latin", "Alpha", "IsAlphabetic", "IsLatin"]),
    ("upper", &["Lu", "Upper"]),
    ("lower", &["Ll", "Lower"]),
    ("digit", &["N", "Nd", "Digit", "IsDigit"]),
    ("alnum", &["Alnum"]),
    ("xdigit", &["XDigit"]),
    ("punct", &["Punct"]),
    ("graph", &["Graph"]),
    ("print", &["Print"]),
    ("blank", &["Blank"]),
    ("space", &["Space"]),
    ("cntrl", &["Cntrl"]),
    ("ascii", &["ASCII"]),
];

/// An expression in the syntax of RE2, as Kafka takes it. Classes have only ASCII characters, as
/// the names of topics do.
#[derive(Debug, Clone)]
pub(crate) struct Pattern(Regex);

/// Why an expression is not valid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    #[error("a regular expression may have {PATTERN_BYTES_MAX} bytes at most")]
    TooLong,
    #[error("invalid regular expression {0:?}: {1}")]
    Invalid(String, regex_lite::Error),
}

impl Pattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// [`PatternError`].
    pub(crate) fn new(pattern: &str) -> Result<Self, PatternError> {
        if pattern.len() > PATTERN_BYTES_MAX {
            return Err(PatternError::TooLong);
        }
        let build = |text: &str| RegexBuilder::new(text).size_limit(COMPILED_BYTES_MAX).build();
        let plain = translated(pattern);
        // Alone first: `a)|(b` is valid within the brackets.
        let whole = build(&plain).and_then(|_| build(&format!("^(?:{plain})$")));
        whole.map(Self).map_err(|why| PatternError::Invalid(pattern.to_owned(), why))
    }

    pub(crate) fn matches(&self, name: &str) -> bool {
        self.0.is_match(name)
    }
}

/// Rewrites what Java and RE2 have, and `regex_lite` lacks or reads in another way. What is invalid
/// stays so.
fn translated(pattern: &str) -> String {
    let mut out = String::new();
    let mut rest = pattern;
    let mut is_in_set = false;
    while let Some(next) = rest.chars().next() {
        if next == '\\' {
            rest = translate_escape(&rest[1..], is_in_set, &mut out);
            continue;
        }
        let length = match next {
            '[' if !is_in_set => {
                is_in_set = true;
                // A bracket at the start of a set is one of its characters.
                ["[^]", "[]"]
                    .iter()
                    .find(|start| rest.starts_with(**start))
                    .map_or(1, |start| start.len())
            }
            '[' if rest.starts_with("[:") => rest.find(":]").map_or(1, |at| at + 2),
            ']' => {
                is_in_set = false;
                1
            }
            _ => next.len_utf8(),
        };
        out.push_str(&rest[..length]);
        rest = &rest[length..];
    }
    out
}

/// Translates what follows a backslash, and returns the rest.
fn translate_escape<'a>(text: &'a str, is_in_set: bool, out: &mut String) -> &'a str {
    let mut chars = text.chars();
    let kind = chars.next();
    let mut rest = chars.as_str();
    let literal = |character: char| format!("\\x{{{:x}}}", u32::from(character));
    match (kind, named_class(rest)) {
        (Some('Q'), _) => {
            let (quoted, after) = rest.split_once("\\E").unwrap_or((rest, ""));
            out.extend(quoted.chars().map(literal));
            return after;
        }
        (Some(character @ ('<' | '>')), _) => out.push_str(&literal(character)),
        (Some(kind @ ('p' | 'P')), Some((class, is_negated, after))) => {
            let not = if is_negated == (kind == 'p') { "^" } else { "" };
            let (open, close) = if is_in_set { ("", "") } else { ("[", "]") };
            out.extend([open, "[:", not, class, ":]", close]);
            rest = after;
        }
        _ => out.extend(std::iter::once('\\').chain(kind)),
    }
    // In `[\w-.]` no range begins.
    if is_in_set && kind.is_some_and(|kind| "dDsSwWpP".contains(kind)) && rest.starts_with('-') {
        out.push_str("\\-");
        return &rest[1..];
    }
    rest
}

/// The class that `L`, `{Lu}` or `{^Lu}` names, whether it is negated, and the text after the name.
fn named_class(text: &str) -> Option<(&'static str, bool, &str)> {
    let (name, after) = match text.strip_prefix('{') {
        Some(braced) => braced.split_once('}')?,
        None => text.split_at_checked(1)?,
    };
    let plain = name.strip_prefix('^').unwrap_or(name);
    let (class, _) = CLASSES.iter().find(|(_, names)| names.contains(&plain))?;
    Some((class, plain != name, after))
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
            (r"^\Qshop.eu.\E.*", "shop.eu.orders", Some(true)),
            (r"\Qa.b\E", "axb", Some(false)),
            (r"\Qa|b", "a|b", Some(true)),
            (r"\Qa\E|\Qb)\E", "b)", Some(true)),
            (r"\Qab\E+", "abb", Some(true)),
            (r"(?i)\Qab\E", "AB", Some(true)),
            // What `Pattern.quote` makes of `a\Eb`.
            (r"\Qa\E\\E\Qb\E", r"a\Eb", Some(true)),
            (r"a\\Q.", r"a\Qx", Some(true)),
            (r"[\Qa-c\E]", "b", Some(false)),
            (r"[\w-.]+", "a-b.c", Some(true)),
            (r"[]\d-]+\d-", "]-1-", Some(true)),
            (r"[[:upper:]\p{Ll}-.]+\pN", "Aa-.1", Some(true)),
            (r"\p{Alpha}+\P{L}\p{^Nd}\P{^Nd}", "ab-c1", Some(true)),
            (r"\p{Lu}", "a", Some(false)),
            (r"(?<name>a)\<\>", "a<>", Some(true)),
            (r"\p{Nothing}", "a", None),
            (r"\pä", "a", None),
            (r"a\", "a", None),
            (r"a\E", "a", None),
            ("(?!a).", "b", None),
        ] {
            assert_eq!(
                Pattern::new(pattern).ok().map(|compiled| compiled.matches(name)),
                expected,
                "{pattern}"
            );
        }
    }
}
