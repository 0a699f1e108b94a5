//! A registry without the texts of its schemas. Two such summaries show in which subjects the
//! registries differ, so that a link reads only those.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use walrus_metadata::schemas::{Schemas, Settings, context_of};

/// By subject. The config of the registry has the empty name, and that of a context `:.NAME:`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary(pub BTreeMap<String, Subject>);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Subject {
    /// Without the mode, which a link does not copy.
    pub config: Settings,
    /// By number.
    pub versions: BTreeMap<i32, Version>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    pub id: i32,
    pub is_deleted: bool,
    /// The first bytes of the GUID of its schema, which a copy keeps.
    pub schema: u64,
}

impl Summary {
    pub fn of(schemas: &Schemas) -> Self {
        let mut subjects = BTreeMap::<String, Subject>::new();
        for (scope, settings) in schemas.settings() {
            let mut config = Settings::clone(settings);
            config.remove("mode");
            // A registry reports its default like a value that was set, so a copy has it as one.
            config.retain(|key, value| {
                !(scope.is_empty() && key == "compatibility" && value == "BACKWARD")
            });
            if !config.is_empty() {
                subjects.entry(scope.clone()).or_default().config = config;
            }
        }
        for (place, _) in schemas.versions() {
            let Some((version, schema)) = schemas.at(place) else { continue };
            let (name, number) = place;
            let first_bytes = schema.guid.first_chunk().expect("a GUID has 16 bytes");
            let schema = u64::from_le_bytes(*first_bytes);
            let summed = Version { id: version.id, is_deleted: version.is_deleted, schema };
            subjects.entry(name.to_string()).or_default().versions.insert(*number, summed);
        }
        Self(subjects)
    }

    /// Whether this registry has the config and all versions that `other` has of a subject.
    pub fn covers(&self, other: &Self, name: &str) -> bool {
        let empty = Subject::default();
        let [ours, theirs] = [self, other].map(|summary| summary.0.get(name).unwrap_or(&empty));
        ours.config == theirs.config && self.has_versions_of(other, name)
    }

    /// Whether this registry has all versions that `other` has of a subject.
    pub fn has_versions_of(&self, other: &Self, name: &str) -> bool {
        let Some(theirs) = other.0.get(name) else { return true };
        let ours = self.0.get(name);
        theirs.versions.iter().all(|(number, version)| {
            ours.is_some_and(|ours| ours.versions.get(number) == Some(version))
        })
    }

    /// The ids that mean one schema here and another one in `other`, each with its context.
    pub fn collisions(&self, other: &Self) -> Vec<String> {
        let theirs = other.schemas_by_id();
        let mut collisions = Vec::new();
        for (key, schema) in self.schemas_by_id() {
            if theirs.get(&key).is_some_and(|other| *other != schema) {
                let (context, id) = key;
                collisions.push(format!("{context}{id}"));
            }
        }
        collisions
    }

    fn schemas_by_id(&self) -> BTreeMap<(&str, i32), u64> {
        let mut schemas = BTreeMap::new();
        for (name, subject) in &self.0 {
            for version in subject.versions.values() {
                schemas.insert((context_of(name), version.id), version.schema);
            }
        }
        schemas
    }
}

/// The topic that a subject is named after, as serializers do by default.
pub fn topic_of(subject: &str) -> Option<&str> {
    let name = &subject[context_of(subject).len()..];
    name.strip_suffix("-value").or_else(|| name.strip_suffix("-key"))
}
