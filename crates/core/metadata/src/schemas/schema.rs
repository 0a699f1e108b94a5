//! One schema, and the names that lead to it.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize};

pub type Digest = [u8; 16];
/// A subject with its context, and the number of a version.
pub type Place = (Arc<str>, i32);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schema {
    /// `AVRO`, `JSON` or `PROTOBUF`.
    pub format: String,
    pub text: String,
    pub references: Vec<Reference>,
    /// JSON, as is `rules`.
    pub metadata: Option<String>,
    pub rules: Option<String>,
    /// Equal for the same schema.
    pub identity: Digest,
    /// The identity after normalisation; `None` if an imported text cannot be parsed.
    pub normal: Option<Digest>,
    /// The identity, unless the registry from which it was imported has another one.
    pub guid: Digest,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reference {
    pub name: String,
    /// In the context of the schema that refers to it, unless it names one.
    pub subject: String,
    pub version: i32,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SchemaId {
    /// See [`context_of`].
    pub context: Box<str>,
    pub number: i32,
}

impl SchemaId {
    /// In the context of this subject.
    pub fn new(subject: &str, number: i32) -> Self {
        Self { context: context_of(subject).into(), number }
    }
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.context, self.number)
    }
}

impl Schema {
    pub fn is_same(&self, other: &Self, normalizes: bool) -> bool {
        self.format == other.format
            && (self.identity == other.identity
                || normalizes && self.digests()[0] == other.digests()[0])
    }

    /// The versions that it refers to, as a schema of this subject.
    pub fn needs(&self, subject: &str) -> impl Iterator<Item = Place> {
        self.references
            .iter()
            .map(|it| (qualified(context_of(subject), &it.subject).into(), it.version))
    }

    pub fn bytes(&self) -> usize {
        let texts = [&self.format, &self.text].into_iter().chain(&self.metadata).chain(&self.rules);
        let references = self
            .references
            .iter()
            .map(|it| size_of::<Reference>() + it.name.len() + it.subject.len());
        texts.map(String::len).chain(references).sum()
    }

    /// What it is found by. Schemas that are the same share the first.
    pub(super) fn digests(&self) -> [Digest; 2] {
        [self.normal.unwrap_or(self.identity), self.guid]
    }
}

/// The `:.name:` with which a subject begins; empty for the default context.
pub fn context_of(subject: &str) -> &str {
    &subject[..subject.strip_prefix(":.").and_then(|rest| rest.find(':')).map_or(0, |at| at + 3)]
}

/// The stored name of a subject that is named within `context`.
pub fn qualified(context: &str, subject: &str) -> String {
    let whole = if context_of(subject).is_empty() {
        [context, subject].concat()
    } else {
        subject.to_owned()
    };
    whole.trim_start_matches(":.:").to_owned()
}
