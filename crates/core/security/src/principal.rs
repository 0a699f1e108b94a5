//! From the name in a certificate to the name of a user (Kafka's `ssl.principal.mapping.rules`).

use std::{borrow::Cow, fmt, str::FromStr};

use regex_lite::Regex;

/// The form in which names are compared. Java writes `=` and `#` in a subject with a backslash, and
/// Walrus without.
pub fn one_spelling(name: &str) -> Cow<'_, str> {
    if !name.contains('\\') {
        return name.into();
    }
    let parts = name.split(r"\\").map(|part| part.replace(r"\=", "=").replace(r"\#", "#"));
    parts.collect::<Vec<_>>().join(r"\\").into()
}

fn separates(letter: char) -> bool {
    letter == ',' || letter.is_whitespace()
}

/// What a rule does with the letters of its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Letters {
    Kept,
    Lower,
    Upper,
}

#[derive(Debug, Clone)]
enum PrincipalRule {
    /// The whole name.
    Default,
    Pattern {
        pattern: Regex,
        replacement: String,
        letters: Letters,
    },
}

/// The rules in their order. The first that matches the whole name counts.
#[derive(Debug, Clone)]
pub struct PrincipalRules {
    text: String,
    rules: Vec<PrincipalRule>,
}

/// Why rules cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PrincipalRuleError {
    #[error("{0:?} is neither DEFAULT nor RULE:PATTERN/REPLACEMENT/ with L or U after it")]
    Form(String),
    #[error("the pattern {pattern:?} cannot be used: {why}")]
    Pattern { pattern: String, why: String },
}

impl Default for PrincipalRules {
    fn default() -> Self {
        Self { text: "DEFAULT".into(), rules: vec![PrincipalRule::Default] }
    }
}

impl PartialEq for PrincipalRules {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for PrincipalRules {}

impl fmt::Display for PrincipalRules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl FromStr for PrincipalRules {
    type Err = PrincipalRuleError;

    fn from_str(given: &str) -> Result<Self, PrincipalRuleError> {
        let mut rules = Vec::new();
        let mut rest = given.trim_matches(separates);
        while !rest.is_empty() {
            let (rule, after) = next(rest)?;
            rules.push(rule);
            rest = after.trim_start_matches(separates);
        }
        if rules.is_empty() {
            return Err(PrincipalRuleError::Form(given.to_owned()));
        }
        Ok(Self { text: given.to_owned(), rules })
    }
}

/// The first rule of a text, and what follows it.
fn next(text: &str) -> Result<(PrincipalRule, &str), PrincipalRuleError> {
    let wrong = || PrincipalRuleError::Form(text.to_owned());
    let ends = |rest: &str| rest.is_empty() || rest.starts_with(separates);
    if let Some(rest) = text.strip_prefix("DEFAULT") {
        return if ends(rest) { Ok((PrincipalRule::Default, rest)) } else { Err(wrong()) };
    }
    let rest = text.strip_prefix("RULE:").ok_or_else(wrong)?;
    let (pattern, rest) = until_slash(rest).ok_or_else(wrong)?;
    let (replacement, rest) = until_slash(rest).ok_or_else(wrong)?;
    let (letters, rest) = match rest.as_bytes().first() {
        Some(b'L') => (Letters::Lower, &rest[1..]),
        Some(b'U') => (Letters::Upper, &rest[1..]),
        _ => (Letters::Kept, rest),
    };
    if !ends(rest) {
        return Err(wrong());
    }
    // Look-around, which Java has, is refused here. Java escapes `=` in values and Walrus does not, so
    // a backslash before it is optional.
    let whole = Regex::new(&format!("^(?:{})$", pattern.replace(r"\\=", r"\\?=")))
        .map_err(|why| PrincipalRuleError::Pattern { pattern, why: why.to_string() })?;
    let replacement = groups(&replacement);
    Ok((PrincipalRule::Pattern { pattern: whole, replacement, letters }, rest))
}

/// The text up to the next `/` without a `\` before it, and what follows.
fn until_slash(text: &str) -> Option<(String, &str)> {
    let mut escaped = false;
    for (at, letter) in text.char_indices() {
        match letter {
            '/' if !escaped => return Some((text[..at].replace("\\/", "/"), &text[at + 1..])),
            '\\' => escaped = !escaped,
            _ => escaped = false,
        }
    }
    None
}

/// `$1` as `${1}`: otherwise `$1a` would be a group with the name `1a`.
fn groups(replacement: &str) -> String {
    let mut out = String::new();
    let mut letters = replacement.chars().peekable();
    while let Some(letter) = letters.next() {
        out.push(letter);
        if letter == '$' && letters.peek().is_some_and(char::is_ascii_digit) {
            out.push('{');
            while let Some(digit) = letters.next_if(char::is_ascii_digit) {
                out.push(digit);
            }
            out.push('}');
        }
    }
    out
}

impl PrincipalRules {
    /// The name of the user with this name in the certificate. `None` if no rule matches.
    pub fn apply(&self, subject: &str) -> Option<String> {
        self.rules.iter().find_map(|rule| match rule {
            PrincipalRule::Default => Some(subject.to_owned()),
            PrincipalRule::Pattern { pattern, replacement, letters } => {
                let found = pattern.captures(subject)?;
                let mut name = String::new();
                found.expand(replacement, &mut name);
                Some(match letters {
                    Letters::Kept => name,
                    Letters::Lower => name.to_lowercase(),
                    Letters::Upper => name.to_uppercase(),
                })
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_rule_that_matches_the_whole_name_counts() {
        let rules = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/, RULE:CN=([^,]+),O=Example/$1@example/L, DEFAULT";
        let rules: PrincipalRules = rules.parse().unwrap();
        for (subject, expected) in [
            ("CN=kafka,OU=ServiceUsers,O=X", "kafka"),
            ("CN=Alice,O=Example", "alice@example"),
            ("CN=Alice,O=Example,C=DE", "CN=Alice,O=Example,C=DE"),
        ] {
            assert_eq!(rules.apply(subject).as_deref(), Some(expected));
        }
        let only: PrincipalRules = "RULE:CN=(\\w+)/$1/U".parse().unwrap();
        assert_eq!(only.apply("CN=bob").as_deref(), Some("BOB"));
        assert_eq!(only.apply("CN=b,O=x"), None, "such a client stays anonymous");
    }

    #[test]
    fn rules_and_subjects_are_taken_as_kafka_has_them() {
        let rules = "\n  RULE:CN=a/b/,\r\n\tRULE:OU=env\\\\=(.*)/$1/\nDEFAULT\n";
        let rules: PrincipalRules = rules.parse().unwrap();
        assert_eq!(rules.apply("OU=env=prod").as_deref(), Some("prod"));
        for (java, own) in [(r"CN=a \#2,OU=e\=p", "CN=a #2,OU=e=p"), (r"O=a\\\=\,b", r"O=a\\=\,b")]
        {
            assert_eq!([one_spelling(java), one_spelling(own)], [own, own]);
        }
    }

    #[test]
    fn what_is_not_a_rule_is_refused() {
        for given in ["", "DEFAULTS", "RULE:a", "RULE:a/b", "RULE:a/b/X", "RULE:(?=a)/b/", "CN=a"] {
            assert!(given.parse::<PrincipalRules>().is_err(), "{given:?}");
        }
    }
}
