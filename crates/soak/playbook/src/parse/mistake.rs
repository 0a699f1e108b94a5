//! Mistakes in a playbook.

use std::fmt;

use serde::Serialize;

pub(super) use crate::language::plain;

/// Mistakes that a message lists. The others are only counted.
const SHOWN_MAX: usize = 20;

/// A mistake in a playbook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Mistake {
    /// The file, or `--set`.
    pub file: String,
    /// Line and column, counted from 1. `None` for a file that cannot be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<(usize, usize)>,
    /// What was found there.
    pub found: String,
    /// What was expected.
    pub expected: String,
    /// The most similar known word.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nearest: Option<String>,
}

/// All mistakes in a playbook, by file and line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, thiserror::Error)]
pub struct Mistakes(pub Vec<Mistake>);

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.file)?;
        if let Some((line, column)) = self.at {
            write!(f, ":{line}:{column}")?;
        }
        write!(f, ": found {}, expected {}", self.found, self.expected)?;
        match &self.nearest {
            Some(nearest) => write!(f, "; did you mean `{nearest}`?"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for Mistakes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, mistake) in self.0.iter().take(SHOWN_MAX).enumerate() {
            write!(f, "{}{mistake}", if at == 0 { "" } else { "\n" })?;
        }
        match self.0.len().saturating_sub(SHOWN_MAX) {
            0 => Ok(()),
            more => write!(f, "\nand {more} more"),
        }
    }
}

/// The most similar word, if one is similar enough. Case and separators are ignored.
pub fn nearest<'w>(given: &str, words: impl IntoIterator<Item = &'w str>) -> Option<String> {
    let given = plain(given);
    let near =
        words.into_iter().map(|word| (strsim::levenshtein(&plain(word), &given), word)).min()?;
    (near.0 <= 1 + given.len() / 4 && near.0 < given.len()).then(|| near.1.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_is_found_that_is_like_the_one_given() {
        let words = ["kill", "pause", "rolling-restart", "replication-factor"];
        for (given, expected) in [
            ("kil", Some("kill")),
            ("Rolling_Restart", Some("rolling-restart")),
            ("replicationFactr", Some("replication-factor")),
            ("explode", None),
            ("x", None),
            ("", None),
        ] {
            assert_eq!(nearest(given, words).as_deref(), expected, "{given}");
        }
    }
}
