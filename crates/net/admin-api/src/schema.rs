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
    pub body: String,
}

kind!(RegistryResponse, "RegistryResponse");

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
        let context = from
            .split_inclusive(':')
            .take(2)
            .filter(|_| from.starts_with(":.") && !self.subject.starts_with(":."));
        context.chain([self.subject.trim_start_matches(":.:")]).collect()
    }
}

/// The edits that add `wanted` to `has`: configs, then each version after those that it refers to.
pub fn edits(wanted: &Subjects, has: &Subjects) -> Vec<Edit> {
    let mut edits = Vec::new();
    let mut new = BTreeMap::new();
    let none = SubjectDefinition::default();
    for (subject, SubjectDefinition { config, versions }) in wanted {
        let old = has.get(subject).unwrap_or(&none);
        edits.extend(
            (*config != old.config)
                .then(|| Edit::SchemaConfig { subject: subject.clone(), config: config.clone() }),
        );
        let lacks = versions.iter().filter(|it| !old.versions.contains(it));
        new.extend(lacks.map(|it| ((subject.clone(), it.version), it)));
    }
    let mut left: Vec<_> = new.keys().rev().map(|it| (it.clone(), false)).collect();
    let mut seen = BTreeSet::new();
    while let Some((place, is_ready)) = left.pop() {
        let Some(&version) = new.get(&place) else { continue };
        if is_ready {
            edits.push(Edit::Schema { subject: place.0, version: version.clone() });
        } else if seen.insert(place.clone()) {
            left.push((place.clone(), true));
            left.extend(
                version
                    .references
                    .iter()
                    .map(|it| ((it.subject_from(&place.0), it.version), false)),
            );
            left.push(((place.0, place.1.saturating_sub(1)), false));
        }
    }
    edits
}
