//! A definition as YAML, and the JSON Schema of such files.

use serde_json::{Value as Json, json};
use serde_yaml::Value as Yaml;
use walrus_admin_api::definition::Definition;
use walrus_config::{KafkaKind, dynamic, group::GroupConfig, topic};
use walrus_security::{Operation, PatternType, Permission, ResourceType, Role};

use crate::{Configs, read::Section, stored};

/// The file that `export` writes.
pub fn yaml(definition: &Definition) -> String {
    serde_yaml::to_string(&tree(definition)).expect("plain data")
}

/// A file with only one section. An empty section is only its name, so that entries can follow it.
pub fn section(definition: &Definition, section: Section) -> String {
    let name = section.name();
    let entries = tree(definition)[name].clone();
    let is_empty = match &entries {
        Yaml::Mapping(entries) => entries.is_empty(),
        Yaml::Sequence(items) => items.is_empty(),
        _ => true,
    };
    if is_empty {
        return format!("{name}:\n");
    }
    let file = serde_yaml::Mapping::from_iter([(name.into(), entries)]);
    serde_yaml::to_string(&file).expect("plain data")
}

fn tree(definition: &Definition) -> Yaml {
    let mut definition = definition.clone();
    with_units(&mut definition.settings, |name, text| {
        Some(stored::setting(name, text).ok()?.value)
    });
    for topic in definition.topics.values_mut() {
        with_units(&mut topic.config, |name, text| stored::topic_config(name, text).ok());
    }
    for group in definition.groups.values_mut() {
        with_units(group, |name, text| Some(stored::group_config(name, text).ok()?.value));
    }
    let mut tree = serde_yaml::to_value(definition).expect("plain data");
    unquote(&mut tree);
    tree
}

/// Writes `30d` for `2592000000`. A unit is used only if `read` turns it into the same value again.
fn with_units(configs: &mut Configs, read: impl Fn(&str, &str) -> Option<String>) {
    const UNITS: [(u64, &str); 7] = [
        (86_400_000, "d"),
        (3_600_000, "h"),
        (60_000, "min"),
        (1_000, "s"),
        (1 << 30, "GiB"),
        (1 << 20, "MiB"),
        (1 << 10, "KiB"),
    ];
    for (name, value) in configs {
        let Ok(number @ 1..) = value.parse::<u64>() else { continue };
        let whole = UNITS.iter().filter(|(size, _)| number.is_multiple_of(*size));
        let mut texts = whole.map(|(size, unit)| format!("{}{unit}", number / size));
        if let Some(text) = texts.find(|text| read(name, text).as_ref() == Some(value)) {
            *value = text;
        }
    }
}

/// Removes the quotes from whole numbers and booleans, which a definition has as strings.
fn unquote(node: &mut Yaml) {
    match node {
        Yaml::Mapping(entries) => entries.values_mut().for_each(unquote),
        Yaml::Sequence(items) => items.iter_mut().for_each(unquote),
        Yaml::String(text) => {
            // A text like `007` or `+1` would change, so it keeps its quotes.
            if let Ok(number) = text.parse::<i64>()
                && number.to_string() == *text
            {
                *node = number.into();
            } else if let Ok(flag) = text.parse::<bool>() {
                *node = flag.into();
            }
        }
        _ => {}
    }
}

/// The JSON Schema of the form that `export` writes, for editors. `read.rs` accepts more spellings.
pub fn schema() -> Json {
    let group_configs = GroupConfig::default().entries().iter().map(|entry| entry.name).collect();
    let mut schema = object(json!({
        "settings": scalars(dynamic::KEYS.iter().map(|(key, _)| *key).collect()),
        "topics": map_of(topic()),
        "groups": map_of(scalars(group_configs)),
        "users": map_of(user()),
        "acls": list_of(acl()),
        "schemas": map_of(subject()),
        "quotas": list_of(quota()),
        "links": map_of(scalars(walrus_link::settings::NAMES.into())),
    }));
    schema["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    schema["title"] = json!("A Walrus cluster, for walrusctl apply");
    schema
}

fn topic() -> Json {
    let configs = topic::all_entries().map(|entry| {
        let mut config =
            if entry.kind == KafkaKind::List { one_or_list(&scalar()) } else { scalar() };
        config["description"] = json!(entry.doc);
        (entry.name, config)
    });
    object(json!({
        "partitions": positive(),
        "replication-factor": positive(),
        "config": object(configs.collect()),
    }))
}

fn user() -> Json {
    object(json!({
        "role": one_of(&Role::ALL),
        "has-password": boolean(),
        "password-file": scalar(),
    }))
}

fn acl() -> Json {
    let mut acl = object(json!({
        "permission": one_of(Permission::ALL),
        "principal": scalar(),
        "operation": one_or_list(&one_of(Operation::ALL)),
        "resource": one_of(ResourceType::ALL),
        "name": scalar(),
        "pattern": one_of(PatternType::ALL),
        "host": scalar(),
    }));
    acl["required"] = json!(["permission", "principal", "operation", "resource", "name"]);
    acl
}

fn subject() -> Json {
    let reference = object(json!({ "name": scalar(), "subject": scalar(), "version": positive() }));
    let version = object(json!({
        "version": positive(),
        "id": positive(),
        "guid": scalar(),
        "type": scalar(),
        "schema": scalar(),
        "metadata": scalar(),
        "rules": scalar(),
        "deleted": boolean(),
        "references": list_of(reference),
    }));
    object(json!({ "config": map_of(scalar()), "versions": list_of(version) }))
}

fn quota() -> Json {
    object(json!({
        "user": scalar(),
        "client-id": scalar(),
        "ip": scalar(),
        "limits": map_of(scalar()),
    }))
}

/// A map with only these keys. Like each map and list, it may be null: YAML reads `topics:` so.
fn object(properties: Json) -> Json {
    json!({ "type": ["object", "null"], "properties": properties, "additionalProperties": false })
}

/// A map with only these keys, each with a single value.
fn scalars(keys: Vec<&str>) -> Json {
    object(keys.into_iter().map(|key| (key, scalar())).collect())
}

/// A map whose keys the user chooses.
fn map_of(values: Json) -> Json {
    json!({ "type": ["object", "null"], "additionalProperties": values })
}

fn list_of(items: Json) -> Json {
    json!({ "type": ["array", "null"], "items": items })
}

fn one_or_list(item: &Json) -> Json {
    json!({ "anyOf": [item, { "type": "array", "items": item }] })
}

fn one_of(words: &[impl ToString]) -> Json {
    json!({ "enum": words.iter().map(ToString::to_string).collect::<Vec<_>>() })
}

/// A single value, which `read.rs` takes as text.
fn scalar() -> Json {
    json!({ "type": ["string", "number", "boolean"] })
}

fn positive() -> Json {
    json!({ "type": "integer", "minimum": 1 })
}

fn boolean() -> Json {
    json!({ "type": "boolean" })
}
