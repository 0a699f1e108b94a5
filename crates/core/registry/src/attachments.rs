//! The metadata and the rules that clients attach to a schema.

use std::collections::BTreeSet;

use serde_json::Value;
use walrus_metadata::schemas::Schema;

use crate::{
    compile::{from_stored, to_stored},
    settings::Key,
    view::Registry,
};

/// In this property of the metadata, Confluent's registry repeats the number of the version.
const VERSION_PROPERTY: &str = "confluent:version";

/// The metadata and the rules of a schema, in their stored form.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Attachments {
    pub(crate) metadata: Option<String>,
    pub(crate) rules: Option<String>,
}

impl Attachments {
    pub(crate) fn of(schema: &Schema) -> Self {
        Self { metadata: schema.metadata.clone(), rules: schema.rules.clone() }
    }

    /// Takes from `latest` whichever of the two parts is absent here.
    pub(crate) fn or(self, latest: Self) -> Self {
        Self { metadata: self.metadata.or(latest.metadata), rules: self.rules.or(latest.rules) }
    }

    /// The number of the version that the metadata names.
    pub(crate) fn version(&self) -> Option<i32> {
        self.with_version_property()?["properties"][VERSION_PROPERTY].as_str()?.parse().ok()
    }

    /// If the metadata names a version, it names `number` in the result, or none without a number.
    pub(crate) fn with_version(self, number: Option<i32>) -> Self {
        let Some(mut metadata) = self.with_version_property() else { return self };
        metadata["properties"][VERSION_PROPERTY] = number.map(|number| number.to_string()).into();
        Self { metadata: to_stored(metadata), ..self }
    }

    /// The metadata, if it has [`VERSION_PROPERTY`].
    fn with_version_property(&self) -> Option<Value> {
        let text = self.metadata.as_deref().filter(|text| text.contains(VERSION_PROPERTY))?;
        let metadata = from_stored(Some(text));
        if metadata["properties"][VERSION_PROPERTY].is_null() { None } else { Some(metadata) }
    }
}

impl Registry<'_> {
    /// Merges `own` over the defaults in the config of `subject`, and its overrides over both.
    pub(crate) fn configured(self, subject: &str, own: &Attachments) -> Attachments {
        let setting = |key| Some(self.setting(subject, key));
        let metadata = own.metadata.as_deref();
        let rules = own.rules.as_deref();
        Attachments {
            metadata: layered([
                setting(Key::DefaultMetadata),
                metadata,
                setting(Key::OverrideMetadata),
            ]),
            rules: layered([setting(Key::DefaultRuleSet), rules, setting(Key::OverrideRuleSet)]),
        }
    }
}

/// Merges layers of metadata or of rules. Each layer wins over those before it.
fn layered(layers: [Option<&str>; 3]) -> Option<String> {
    to_stored(layers.into_iter().map(from_stored).fold(Value::Null, merged))
}

/// Objects are merged key by key, and lists are joined. Otherwise `over` wins, unless it is null.
fn merged(under: Value, over: Value) -> Value {
    match (under, over) {
        (Value::Object(mut under), Value::Object(over)) => {
            for (key, value) in over {
                let slot = under.entry(key).or_insert(Value::Null);
                *slot = merged(slot.take(), value);
            }
            Value::Object(under)
        }
        (Value::Array(mut under), Value::Array(over)) => {
            let replaced: BTreeSet<String> = over.iter().map(element_name).collect();
            under.retain(|element| !replaced.contains(&element_name(element)));
            under.extend(over);
            Value::Array(under)
        }
        (under, Value::Null) => under,
        (_, over) => over,
    }
}

/// A rule replaces the one with the same `name`. Any other element replaces only its equal.
fn element_name(element: &Value) -> String {
    element.get("name").unwrap_or(element).to_string()
}
