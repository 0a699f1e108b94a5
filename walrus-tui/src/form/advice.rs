//! What the cluster knows about a field: its choices, and the value that it has now.

use std::collections::BTreeSet;

use walrus_admin_api::{definition::SettingValue, operation::OperationState};
use walrus_config::topic::{self, TopicConfig, Values};
use walrusctl::actions::{Field, FieldKind, Names, Words};

use super::{Form, Input, Row};
use crate::{
    format::text,
    model::{Fetched, Model},
};

/// A value that a form offers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Choice {
    pub value: String,
    pub about: String,
}

const COMPATIBILITIES: [&str; 7] = [
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
    "NONE",
];
const DURATIONS: [&str; 4] = ["1h", "1d", "7d", "30d"];
const SIZES: [&str; 4] = ["1MiB", "10MiB", "1GiB", "100GiB"];

/// The names of pairs that a new form lists, so that the user only has to add values.
pub(super) fn common_names(field: &Field) -> &'static [&'static str] {
    match field.value_name.as_str() {
        "CONFIG=VALUE" => &["retention.ms", "retention.bytes", "cleanup.policy"],
        "KEY=VALUE" => &["producer_byte_rate", "consumer_byte_rate"],
        "OPTION=VALUE" => &["compatibility"],
        _ => &[],
    }
}

fn plain(values: impl IntoIterator<Item = impl ToString>) -> Vec<Choice> {
    values
        .into_iter()
        .map(|value| Choice { value: value.to_string(), about: String::new() })
        .collect()
}

/// The values that make sense in an input. Except for a [`FieldKind::Choice`], others are valid too.
#[must_use]
pub fn choices(model: &Model, form: &Form, row: &Row, input: Input) -> Vec<Choice> {
    match (&row.field.kind, input) {
        (FieldKind::Choice(values), _) => plain(values),
        (FieldKind::Pair, Input::Value) => values_of(row),
        // These name something new.
        _ if form.action.name.ends_with(" create") && row.field.flag.is_none() => Vec::new(),
        _ => names(model, row.field),
    }
}

/// The names that a field takes, or that stand before the `=` of its pairs.
#[must_use]
pub fn names(model: &Model, field: &Field) -> Vec<Choice> {
    let topics =
        || model.seen().into_iter().flat_map(|seen| &seen.topics).map(|topic| &topic.topic);
    let groups =
        || model.group_list().into_iter().flat_map(|list| &list.items).map(|group| &group.group);
    let defined = || model.defined().into_iter();
    match field.words {
        Some(Words::One(words) | Words::Keys(words)) => return plain(words),
        Some(Words::Several(words)) => return plain(["read,write"].iter().chain(words)),
        None => {}
    }
    match (field.value_name.as_str(), field.names) {
        (_, Some(Names::Resource)) => {
            let mut all = plain(topics().map(|name| format!("topic:{name}")));
            all.extend(plain(groups().map(|name| format!("group:{name}"))));
            all.extend(plain(["topic:*", "group:*", "cluster"]));
            all
        }
        ("TYPE", _) => plain(["avro", "protobuf", "json"]),
        ("FROM" | "TO", _) | (_, Some(Names::Group)) => plain(groups()),
        ("RUN", _) => {
            plain(model.runs().iter().filter(|run| run.state.is_open()).map(|run| run.run))
        }
        ("SOURCE", _) | (_, Some(Names::Topic | Names::TopicOrPartition)) => plain(topics()),
        (_, Some(Names::Partition)) => plain(topics().map(|name| format!("{name}/0"))),
        (_, Some(Names::Node)) => plain(
            model.seen().into_iter().flat_map(|seen| &seen.nodes).map(|entry| entry.node.node),
        ),
        (_, Some(Names::Operation)) => running_operations(model),
        (_, Some(Names::Client)) => {
            let ids = model.client_list().iter().filter_map(|client| client.client_id.as_ref());
            plain(ids.collect::<BTreeSet<_>>())
        }
        (_, Some(Names::User)) => plain(defined().flat_map(|definition| definition.users.keys())),
        (_, Some(Names::Link)) => plain(defined().flat_map(|definition| definition.links.keys())),
        (_, Some(Names::Subject)) => {
            let subjects = defined().flat_map(|definition| definition.schemas.keys());
            let mut all = plain(subjects.filter(|name| !name.is_empty()));
            if field.value_name == "SUBJECT" {
                let is_new =
                    |name: &String| !defined().any(|known| known.schemas.contains_key(name));
                all.extend(plain(topics().map(|name| format!("{name}-value")).filter(is_new)));
            }
            all
        }
        (_, Some(Names::Setting(_))) => {
            let dynamic = settings(model).iter().filter(|setting| setting.is_dynamic);
            plain(dynamic.map(|setting| &setting.key).collect::<BTreeSet<_>>())
        }
        (_, Some(Names::Config(_))) => {
            let names = topic::ENTRIES.iter().map(|entry| entry.name);
            plain(names.filter(|name| model.observed().is_none() || !name.starts_with("walrus.")))
        }
        _ => Vec::new(),
    }
}

fn running_operations(model: &Model) -> Vec<Choice> {
    let all = model.seen().and_then(|seen| seen.operations.as_ref()).into_iter().flatten();
    let running = all.filter(|operation| operation.state == OperationState::Running);
    running
        .map(|operation| Choice { value: operation.id.to_string(), about: operation.what() })
        .collect()
}

/// The usual values of a pair with this name.
fn values_of(row: &Row) -> Vec<Choice> {
    let name = row.name.trim();
    if row.field.id == "headers" {
        return Vec::new();
    }
    match topic::entry(name).map(|entry| entry.values) {
        Some(Values::Boolean) => plain(["true", "false"]),
        Some(Values::Word(words) | Values::Words(words)) => plain(words),
        _ if name == "compatibility" => plain(COMPATIBILITIES),
        _ if name.ends_with("ms") => plain(DURATIONS),
        _ if name.ends_with("bytes") || name.ends_with("byte_rate") => plain(SIZES),
        _ => Vec::new(),
    }
}

fn settings(model: &Model) -> &[SettingValue] {
    model.settings.as_ref().and_then(Fetched::known).map_or(&[], |list| &list.items)
}

/// The value of a setting, if all nodes agree on it.
fn setting<'a>(model: &'a Model, key: &str) -> Option<&'a str> {
    let mut values = settings(model).iter().filter(|setting| setting.key == key);
    let first = values.next()?;
    values.all(|other| other.value == first.value).then_some(&first.value)
}

/// What applies if a row is left empty: the present value, or the default.
#[must_use]
pub fn present_value(model: &Model, form: &Form, row: &Row) -> Option<String> {
    let entry = form.value("topic").and_then(|name| model.topic_entry(name));
    let default = |value: &str| format!("default: {value}");
    let known = match (form.action.name.as_str(), row.field.id.as_str(), row.field.names) {
        (_, _, Some(Names::Config("="))) => config(model, form, row.name.trim()),
        (_, _, Some(Names::Setting("="))) => setting(model, row.name.trim())
            .map(|value| format!("now: {}", with_unit(&row.name, value))),
        ("topic create", "partitions", _) => setting(model, "topics.partitions").map(default),
        ("topic create", "replication_factor", _) => {
            setting(model, "topics.replication-factor").map(default)
        }
        ("topic add-partitions", "to", _) => {
            entry.map(|topic| format!("now: {}", topic.partitions.len()))
        }
        ("topic replication-factor", "to", _) => {
            entry.map(|topic| format!("now: {}", topic.replicas_target))
        }
        ("quota set", "values", _) => quota(model, form, row.name.trim()),
        ("schema config", "set", _) => subject_config(model, form, row.name.trim()),
        ("produce", "schema", _) => schema(model, form, "value"),
        ("produce", "key_schema", _) => schema(model, form, "key"),
        _ => None,
    };
    known.or_else(|| row.field.default.as_deref().map(default))
}

/// What a row means, beyond the help of its field.
#[must_use]
pub fn meaning(row: &Row) -> Option<&'static str> {
    match row.field.names {
        Some(Names::Config("=")) => topic::entry(row.name.trim()).map(|entry| entry.doc),
        _ => None,
    }
}

fn config(model: &Model, form: &Form, name: &str) -> Option<String> {
    let entry = topic::entry(name)?;
    // The defaults below are those of Walrus.
    if model.observed().is_some() {
        return None;
    }
    let is_new = form.action.name == "topic create";
    if !is_new {
        let defined = model.defined()?.topics.get(form.value("topic")?)?;
        if let Some(value) = defined.config.get(name) {
            return Some(format!("now: {}", with_unit(name, value)));
        }
    }
    let default = match entry.setting {
        Some(key) => setting(model, key)?.to_owned(),
        None => entry.default(&TopicConfig::defaults(&walrus_config::Config::default())),
    };
    let default = with_unit(name, &default);
    Some(if is_new {
        format!("default: {default}")
    } else {
        format!("now: {default}, the default")
    })
}

fn quota(model: &Model, form: &Form, name: &str) -> Option<String> {
    let is_meant = |quota: &&walrus_admin_api::definition::Quota| {
        quota.entity.user.as_deref() == form.value("user")
            && quota.entity.client_id.as_deref() == form.value("client_id")
            && quota.entity.ip.as_deref() == form.value("ip")
    };
    let limit = model.defined()?.quotas.iter().find(is_meant)?.limits.get(name)?;
    Some(format!("now: {}", with_unit(name, limit)))
}

/// A subject without a value of its own has that of the registry, whose row has no name.
fn subject_config(model: &Model, form: &Form, name: &str) -> Option<String> {
    let schemas = &model.defined()?.schemas;
    let of = |subject: &str| schemas.get(subject)?.config.get(name);
    match of(form.value("subject").unwrap_or_default()).or_else(|| of("")) {
        Some(value) => Some(format!("now: {value}")),
        None if name == "compatibility" => Some("now: BACKWARD, the default".to_owned()),
        None => None,
    }
}

fn schema(model: &Model, form: &Form, part: &str) -> Option<String> {
    let topic = form.value("topic")?.split('/').next()?;
    let subject = format!("{topic}-{part}");
    let latest = model.defined()?.schemas.get(&subject).and_then(|known| known.versions.last());
    Some(match latest {
        Some(latest) => format!("default: {subject}@{}", latest.version),
        None => "default: none".to_owned(),
    })
}

fn with_unit(name: &str, value: &str) -> String {
    let is_time = name.ends_with("ms");
    let is_size = name.ends_with("bytes") || name.ends_with("byte_rate");
    match value.parse::<u64>() {
        Ok(ms) if is_time => text::span(ms),
        Ok(bytes) if is_size => text::size(bytes),
        Err(_) if value == "-1" && (is_time || is_size) => "no limit".to_owned(),
        _ => value.to_owned(),
    }
}
