//! Schemas in the admin API and in the file of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{edit::Edit, kind};

/// `POST /v1/schemas`: a request of the registry's REST API, with the login of the admin port.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RegistryRequest {
    pub method: String,
    /// With its query.
    pub path: String,
    #[serde(default)]
    pub body: String,
}

/// What the registry port would respond.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RegistryResponse {
    pub status: u16,
    /// After a registration or a check, its JSON may have `warnings`: the rules of the schema that
    /// validation cannot check.
    pub body: String,
}

kind!(RegistryResponse, "RegistryResponse");

/// `GET /walrus/topics/TOPIC`, which only the registry of Walrus has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TopicIds {
    /// A link has copied records of the topic without all their schemas, so an id below this one
    /// may be that of another registry.
    pub foreign_below: i32,
}

/// By subject. The config of the registry has the empty name, and that of a context `:.NAME:`.
pub type Subjects = BTreeMap<String, SubjectDefinition>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SubjectDefinition {
    /// With the mode.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub config: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub versions: Vec<SchemaVersion>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SchemaVersion {
    pub version: i32,
    /// With an id it is imported as it is. Without one it is registered, and must be compatible.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<i32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guid: Option<String>,
    /// AVRO, JSON or PROTOBUF.
    #[serde(rename = "type")]
    pub format: String,
    pub schema: String,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<SchemaReference>,
    /// As JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<String>,
    /// As JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rules: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deleted: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SchemaReference {
    pub name: String,
    pub subject: String,
    pub version: i32,
}

/// The records of a client that have failed the schema validation of a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct InvalidRecords {
    pub records: u64,
    /// Of one of the last.
    pub why: String,
}

impl SchemaVersion {
    /// The body of a request that registers it, or looks it up.
    pub fn body(&self) -> serde_json::Value {
        let json =
            |text: &Option<String>| serde_json::from_str::<serde_json::Value>(text.as_ref()?).ok();
        serde_json::json!({
            "schema": self.schema,
            "schemaType": self.format,
            "references": self.references,
            "metadata": json(&self.metadata),
            "ruleSet": json(&self.rules),
        })
    }
}

impl SchemaReference {
    /// Its subject with a context, for a schema of the subject `from`.
    pub fn subject_from(&self, from: &str) -> String {
        let subject = self.subject.trim_start_matches(":.:");
        let inherits_context = from.starts_with(":.") && !self.subject.starts_with(":.");
        if !inherits_context {
            return subject.to_owned();
        }
        // A context has the form `:.NAME:`.
        let context: String = from.split_inclusive(':').take(2).collect();
        context + subject
    }
}

/// A subject and the number of one of its versions.
type VersionKey = (String, i32);

/// The edits that add `wanted` to `has`: configs, then each version after those that it refers to.
pub fn edits(wanted: &Subjects, has: &Subjects) -> Vec<Edit> {
    let mut edits = Vec::new();
    let mut missing = BTreeMap::new();
    let empty = SubjectDefinition::default();
    for (subject, SubjectDefinition { config, versions }) in wanted {
        let present = has.get(subject).unwrap_or(&empty);
        if *config != present.config {
            edits.push(Edit::SchemaConfig { subject: subject.clone(), config: config.clone() });
        }
        for version in versions {
            if !present.versions.contains(version) {
                missing.insert((subject.clone(), version.version), version);
            }
        }
    }
    edits.extend(in_order_of_references(&missing));
    edits
}

/// The edits that add these versions, each after its predecessor and after those that it refers to.
///
/// This is a depth-first search with a stack of its own, because a chain of references from a file
/// can be longer than recursion allows.
fn in_order_of_references(versions: &BTreeMap<VersionKey, &SchemaVersion>) -> Vec<Edit> {
    enum Step<'a> {
        /// Adds what this version needs, and then the version.
        Visit(VersionKey),
        Add(String, &'a SchemaVersion),
    }

    let mut edits = Vec::new();
    let mut visited = BTreeSet::new();
    let mut stack: Vec<_> = versions.keys().rev().cloned().map(Step::Visit).collect();
    while let Some(step) = stack.pop() {
        match step {
            Step::Add(subject, version) => {
                edits.push(Edit::Schema { subject, version: version.clone() });
            }
            Step::Visit(key) => {
                let Some(version) = versions.get(&key) else { continue };
                if !visited.insert(key.clone()) {
                    continue;
                }
                let (subject, number) = key;
                stack.push(Step::Add(subject.clone(), version));
                for reference in &version.references {
                    stack.push(Step::Visit((reference.subject_from(&subject), reference.version)));
                }
                stack.push(Step::Visit((subject, number.saturating_sub(1))));
            }
        }
    }
    edits
}
