//! One schema, and the names that lead to it.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize};

/// The name of a context begins with this, and ends with a colon.
const CONTEXT_START: &str = ":.";
/// The default context as clients may write it. It is stored as the empty name.
const DEFAULT_CONTEXT: &str = ":.:";

/// A link adds this to the name of a subject, for the versions that it has replaced by those of its
/// source. Their ids still resolve there.
pub const DIVERGED: &str = ".diverged";

/// An MD5 digest of a schema, which `walrus-registry` computes.
pub type Digest = [u8; 16];
/// The place of a version: its subject with the context, and its number.
pub type SubjectVersion = (Arc<str>, i32);

/// A schema as it is stored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schema {
    /// `AVRO`, `JSON` or `PROTOBUF`.
    pub format: String,
    pub text: String,
    pub references: Vec<Reference>,
    /// The tags and properties that a client has attached, as JSON.
    pub metadata: Option<String>,
    /// The rules that clients run, as JSON. The registry only stores them.
    pub rules: Option<String>,
    /// Schemas that differ only in the layout of their texts have the same identity.
    pub identity: Digest,
    /// The identity after normalisation. It is `None` if an imported text cannot be parsed.
    pub normal: Option<Digest>,
    /// The name that a record can give in a header. It is the identity, unless the schema was
    /// imported from a registry that has another one.
    pub guid: Digest,
}

/// A version that a schema needs, because it has a type that the schema uses.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reference {
    /// What the text of the schema calls it.
    pub name: String,
    /// Unless this name has a context, it is in that of the schema with the reference.
    pub subject: String,
    pub version: i32,
}

/// The id of a schema. Records have only the number, and each context counts by itself.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SchemaId {
    /// See [`context_of`].
    pub context: Box<str>,
    pub number: i32,
}

impl SchemaId {
    /// The id with this number in the context of `subject`.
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
    /// Whether both have the same identity. If the caller `normalizes`, it is enough that they have
    /// the same one after normalisation.
    pub fn is_same(&self, other: &Self, normalizes: bool) -> bool {
        if self.format != other.format {
            return false;
        }
        self.identity == other.identity
            || (normalizes && self.search_digest() == other.search_digest())
    }

    /// The versions that it refers to, if it is a schema of `subject`.
    pub fn needs(&self, subject: &str) -> impl Iterator<Item = SubjectVersion> {
        let context = context_of(subject);
        self.references.iter().map(move |reference| {
            (qualified(context, &reference.subject).into(), reference.version)
        })
    }

    /// The size that counts for the limits of a schema and of the registry.
    pub fn bytes(&self) -> usize {
        let mut bytes = self.format.len() + self.text.len();
        for json in self.metadata.iter().chain(&self.rules) {
            bytes += json.len();
        }
        // The fixed part counts too, or references with empty names would be free.
        for reference in &self.references {
            bytes += size_of::<Reference>() + reference.name.len() + reference.subject.len();
        }
        bytes
    }

    /// The digest that all schemas share which are the same, with or without normalisation.
    pub(super) fn search_digest(&self) -> Digest {
        self.normal.unwrap_or(self.identity)
    }

    /// The digests by which the state finds this schema. They are often equal.
    pub(super) fn digests(&self) -> [Digest; 2] {
        [self.search_digest(), self.guid]
    }
}

/// The `:.name:` with which a subject begins. It is empty for the default context.
pub fn context_of(subject: &str) -> &str {
    let Some(rest) = subject.strip_prefix(CONTEXT_START) else { return "" };
    let Some(name_bytes) = rest.find(':') else { return "" };
    &subject[..=CONTEXT_START.len() + name_bytes]
}

/// The stored name of a subject that is named within `context`. A context in the name of the
/// subject wins.
pub fn qualified(context: &str, subject: &str) -> String {
    let prefix = if context_of(subject).is_empty() { context } else { "" };
    format!("{prefix}{subject}").trim_start_matches(DEFAULT_CONTEXT).to_owned()
}
