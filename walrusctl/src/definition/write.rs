//! A definition as YAML, and the JSON Schema of such files.

use serde_json::json;
use serde_yaml::Value;
use walrus_admin_api::definition::Definition;
use walrus_config::{dynamic, group, topic};
use walrus_security::{Operation, PatternType, Permission, ResourceType, Role};

pub(crate) fn yaml(definition: &Definition) -> String {
    let mut tree = serde_yaml::to_value(definition).expect("plain data");
    unquote(&mut tree);
    serde_yaml::to_string(&tree).expect("plain data")
}

/// Whole numbers are read back as they are written, so they need no quotes.
fn unquote(value: &mut Value) {
    match value {
        Value::Mapping(entries) => entries.values_mut().for_each(unquote),
        Value::Sequence(items) => items.iter_mut().for_each(unquote),
        Value::String(text) => {
            if let Some(number) = text.parse::<i64>().ok().filter(|it| it.to_string() == *text) {
                *value = number.into();
            }
        }
        _ => {}
    }
}

fn one_of(words: &[impl ToString]) -> serde_json::Value {
    json!({ "enum": words.iter().map(ToString::to_string).collect::<Vec<_>>() })
}

/// The form that `export` writes.
pub(crate) fn schema() -> serde_json::Value {
    let text = json!({ "type": ["string", "number", "boolean"] });
    let object = |keys| json!({ "type": ["object", "null"], "properties": keys, "additionalProperties": false });
    let named = |each| json!({ "type": ["object", "null"], "additionalProperties": each });
    let list = |each| json!({ "type": ["array", "null"], "items": each });
    let count = json!({ "type": "integer", "minimum": 1 });
    let configs = topic::ENTRIES
        .iter()
        .map(|it| (it.name, json!({ "type": text["type"], "description": it.doc })));
    let topic = json!({ "partitions": count, "replication-factor": count, "config": object(configs.collect()) });
    let mut acl = object(json!({
        "permission": one_of(Permission::ALL),
        "principal": text,
        "operation": one_of(Operation::ALL),
        "resource": one_of(ResourceType::ALL),
        "name": text,
        "pattern": one_of(PatternType::ALL),
        "host": text,
    }));
    acl["required"] = json!(["permission", "principal", "operation", "resource", "name"]);
    let user = json!({ "role": one_of(&Role::ALL), "has-password": { "type": "boolean" } });
    let quota =
        json!({ "user": text, "client-id": text, "ip": text, "limits": named(text.clone()) });
    let version = object(json!({
        "version": count, "id": count, "guid": text, "type": text, "schema": text, "metadata": text,
        "rules": text, "deleted": { "type": "boolean" },
        "references": list(object(json!({ "name": text, "subject": text, "version": count }))),
    }));
    let mut schema = object(json!({
        "settings": object(dynamic::KEYS.iter().map(|(key, _)| (*key, text.clone())).collect()),
        "topics": named(object(topic)),
        "groups": named(object(group::GroupConfig::default().entries().iter().map(|it| (it.name, text.clone())).collect())),
        "users": named(object(user)),
        "acls": list(acl),
        "schemas": named(object(json!({ "config": named(text.clone()), "versions": list(version) }))),
        "quotas": list(object(quota)),
        "links": named(object(walrus_link::settings::NAMES.iter().map(|it| (*it, text.clone())).collect())),
    }));
    schema["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    schema["title"] = json!("A Walrus cluster, for walrusctl apply");
    schema
}
