//! The JSON Schema of playbooks, for editors: generated from the tables of the language, and
//! published as `playbooks/schema.json`. The parser is stricter, as it also checks names.

use serde_json::{Map, Value, json};

use crate::language::{
    COMMANDS, FAULTS, Key, Kind, PLAYBOOK, STEP, VERSION, Verb, WORKLOAD, WORKLOADS, Without,
};

/// Matches a text with a variable, which is allowed for every value.
const VARIABLE: &str = r"\$\{";

/// The schema as it is published.
#[must_use]
pub fn text() -> String {
    let mut schema = section(PLAYBOOK, "A playbook of Walrus: load, faults and what must hold");
    schema["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    schema["definitions"] = json!({
        "fault": one_of(FAULTS, &[]),
        "step": one_of(FAULTS, STEP),
        "workload": one_of(WORKLOADS, WORKLOAD),
    });
    let text = serde_json::to_string_pretty(&schema);
    text.expect("a schema has only plain data") + "\n"
}

/// A mapping with only these keys.
fn section(keys: &[Key], about: &str) -> Value {
    let described = |key: &Key| {
        let mut value = value(key.kind);
        let without = match key.without {
            Without::Refused => String::new(),
            Without::Value(text) => format!(" (default: {text})"),
            Without::Else(text) => format!(" (without it: {text})"),
        };
        value["description"] = json!(sentence(key.about) + &without);
        (key.name.to_owned(), value)
    };
    let properties: Map<String, Value> = keys.iter().map(described).collect();
    let required = keys.iter().filter(|key| key.without == Without::Refused);
    let required: Vec<&str> = required.map(|key| key.name).collect();
    let mut section = json!({
        "type": "object",
        "properties": properties,
        "additionalProperties": false,
    });
    if !about.is_empty() {
        section["description"] = json!(sentence(about));
    }
    if !required.is_empty() {
        section["required"] = json!(required);
    }
    section
}

/// One of these verbs, with its keys and the common ones.
fn one_of(verbs: &[Verb], common: &[Key]) -> Value {
    let described = |verb: &Verb| {
        let name = verb.name;
        let kind = verb.kind;
        let about = verb.about;
        let own = Key { name, kind, about, without: Without::Refused };
        let keys: Vec<Key> = common.iter().chain([&own]).chain(verb.keys).copied().collect();
        let mut described = section(&keys, about);
        described["title"] = json!(name);
        described
    };
    json!({ "anyOf": verbs.iter().map(described).collect::<Vec<_>>() })
}

fn value(kind: Kind) -> Value {
    let named = |value: Value| json!({ "type": "object", "additionalProperties": value });
    let listed = |value: Value| json!({ "type": "array", "items": value });
    match kind {
        Kind::Version => json!({ "const": VERSION }),
        Kind::Seed => number(0),
        Kind::Count => number(1),
        Kind::Duration => pattern(r"^\s*([0-9.]+\s*[A-Za-z]+\s*)+$"),
        Kind::Durations => pattern(r"^\s*[0-9.]+\s*[A-Za-z]+"),
        Kind::Shift => pattern(r"^\s*[-+]?\s*[0-9.]+\s*[A-Za-z]+"),
        Kind::Acks => json!({ "enum": ["idempotent", "all", 1, 0] }),
        Kind::RestoreCase => {
            json!({ "enum": ["latest", "earlier-time", "damaged-segment", "old-cluster"] })
        }
        Kind::Damaged => json!({ "enum": ["state", "index", "records", "files", "object"] }),
        Kind::Habit => json!({ "enum": ["flood", "reconnect", "invent-groups", "freeze"] }),
        Kind::Direction => json!({ "enum": ["both", "in", "out"] }),
        Kind::Codecs => {
            let codec = json!({ "enum": ["none", "gzip", "snappy", "lz4", "zstd", "all"] });
            let codecs = listed(codec.clone());
            json!({ "anyOf": [codec, codecs] })
        }
        Kind::Who => who(),
        Kind::Nothing => json!({ "type": "null" }),
        Kind::Flag => {
            json!({ "anyOf": [{ "type": "boolean" }, { "type": "string", "pattern": VARIABLE }] })
        }
        Kind::Until => json!({ "enum": ["healthy", "progress"] }),
        Kind::Library => json!({ "enum": ["java", "franz-go"] }),
        Kind::Quotas => named(named(scalar())),
        Kind::Events => named(json!({ "$ref": "#/definitions/fault" })),
        Kind::Changes => named(json!({ "type": "object" })),
        Kind::Texts | Kind::Phases | Kind::Evidence => {
            json!({ "anyOf": [scalar(), listed(scalar())] })
        }
        Kind::Settings => named(json!({ "type": ["string", "number", "boolean", "object"] })),
        Kind::Named(keys) => named(section(keys, "")),
        Kind::Section(keys) => section(keys, ""),
        Kind::Workloads => named(json!({ "$ref": "#/definitions/workload" })),
        Kind::Steps => listed(json!({ "$ref": "#/definitions/step" })),
        Kind::Actions => {
            let fault = json!({ "$ref": "#/definitions/fault" });
            let faults = listed(fault.clone());
            listed(json!({ "anyOf": [fault, faults] }))
        }
        Kind::Commands => named(section(COMMANDS, "")),
        Kind::Text
        | Kind::Factor
        | Kind::Bytes
        | Kind::Sizes
        | Kind::Bandwidth
        | Kind::Rate
        | Kind::Pace
        | Kind::Share
        | Kind::Name
        | Kind::Topic
        | Kind::Group => scalar(),
    }
}

fn who() -> Value {
    let mut who = scalar();
    who["examples"] = json!([
        "leader of orders/0",
        "follower of orders/0",
        "controller",
        "coordinator of readers",
        "random",
        "2 random",
        "node 2",
        "rack a",
        "all"
    ]);
    who
}

fn scalar() -> Value {
    json!({ "type": ["string", "number", "boolean"] })
}

fn number(least: u64) -> Value {
    json!({ "anyOf": [{ "type": "integer", "minimum": least }, { "type": "string", "pattern": VARIABLE }] })
}

fn pattern(pattern: &str) -> Value {
    json!({ "type": "string", "pattern": format!("{pattern}|{VARIABLE}") })
}

fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}
