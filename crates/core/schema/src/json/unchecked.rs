//! The rules of a schema that validation cannot check. No record is rejected because of them.

use std::{collections::BTreeSet, fmt};

use super::value::Quoted;

/// The sentences about one schema. If it has more such rules, the last sentence counts the rest.
const SENTENCES_MAX: usize = 20;

/// The rules that matter most come first, because the list is cut.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Unchecked {
    Pattern { source: String, why: String },
    DynamicReference { text: String },
    MetaSchema { url: String },
    Dialect { url: String },
    Format { name: String },
}

pub(super) fn sentences(rules: &BTreeSet<Unchecked>) -> Vec<String> {
    let shown = if rules.len() > SENTENCES_MAX { SENTENCES_MAX - 1 } else { rules.len() };
    let mut sentences: Vec<String> = rules.iter().take(shown).map(ToString::to_string).collect();
    if shown < rules.len() {
        sentences.push(format!("{} more rules are not checked.", rules.len() - shown));
    }
    sentences
}

impl fmt::Display for Unchecked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pattern { source, why } => {
                write!(f, "The pattern {} is not checked, because {why}.", Quoted(source))
            }
            Self::DynamicReference { text } => write!(
                f,
                "The dynamic reference {} is not checked, because it has several possible targets.",
                Quoted(text)
            ),
            Self::MetaSchema { url } => write!(
                f,
                "The $ref {} is not checked, unless you add that schema as a reference.",
                Quoted(url)
            ),
            Self::Dialect { url } => write!(
                f,
                "The vocabularies of the $schema {} are not known, so the standard keywords are \
                 checked and no others.",
                Quoted(url)
            ),
            Self::Format { name } => write!(f, "The format {} is not checked.", Quoted(name)),
        }
    }
}
