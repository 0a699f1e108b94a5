//! Properties about access and durability that a node would not keep. Each stops the start, unless
//! its value turns the feature off.

use serde_yaml::Value;

use super::given::{BOOTSTRAP_USER, Given, text_of};
use crate::import::translation::Translation;

/// The field of a listener that asks for a login.
const LOGIN: &str = "authentication_method";

/// Why a property is rejected, and the next step.
type Refusal = (&'static str, &'static str);

const SECURITY: Refusal = (
    "this image has no TLS, SASL or authorization, and would serve everybody",
    "remove the setting, or use the plain image of Walrus, which has all three",
);
const BUCKET: Refusal = (
    "this image uploads no records to a bucket",
    "remove the setting, or use the plain image of Walrus with a bucket",
);
const MISSING: Refusal = ("this image would not enforce it", "remove the setting");

const PROMISES: [(&str, Refusal); 14] = [
    (BOOTSTRAP_USER, SECURITY),
    ("redpanda.enable_sasl", SECURITY),
    ("redpanda.kafka_enable_authorization", SECURITY),
    ("redpanda.superusers", SECURITY),
    ("redpanda.admin_api_require_auth", SECURITY),
    ("redpanda.schema_registry_enable_authorization", SECURITY),
    ("redpanda.audit_enabled", SECURITY),
    ("redpanda.cloud_storage_enabled", BUCKET),
    ("redpanda.cloud_topics_enabled", BUCKET),
    ("redpanda.iceberg_enabled", BUCKET),
    ("redpanda.enable_schema_id_validation", MISSING),
    ("redpanda.kafka_nodelete_topics", MISSING),
    ("redpanda.kafka_noproduce_topics", MISSING),
    ("redpanda.recovery_mode_enabled", MISSING),
];

pub(super) fn check(translation: &mut Translation, given: &mut Given) {
    for (property, (why, next)) in PROMISES {
        if let Some(entry) = given.take(property)
            && !is_off(&entry.value)
        {
            translation.reject(&entry.label, why, next);
        }
    }
    if let Some(entry) = given.take("redpanda.minimum_topic_replications")
        && entry.value != 1
    {
        translation.reject(&entry.label, MISSING.0, MISSING.1);
    }
    let (why, next) = SECURITY;
    for (property, entry) in &given.entries {
        let switch = if property.ends_with("_tls") { "enabled" } else { LOGIN };
        if has_switch_on(&entry.value, switch) {
            translation.reject(&entry.label, why, next);
        }
    }
    // A flag replaces the addresses of a file's listeners, which is no reason to drop their logins.
    for entry in &given.overridden {
        if has_switch_on(&entry.value, LOGIN) {
            translation.reject(&entry.label, why, next);
        }
    }
}

fn is_off(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Sequence(items) => items.is_empty(),
        _ => text_of(value).is_some_and(|text| matches!(text.as_str(), "" | "false" | "none")),
    }
}

/// Whether a listener, or one of a list of listeners, has this field with a value that is not off.
fn has_switch_on(value: &Value, switch: &str) -> bool {
    match value {
        Value::Sequence(items) => items.iter().any(|item| has_switch_on(item, switch)),
        _ => value.get(switch).is_some_and(|field| !is_off(field)),
    }
}
