//! The settings of a link. Flags, files and the metadata have them under the same names.

use std::collections::BTreeMap;

use walrus_metadata::link::{KEEP, REGISTRY};
use walrus_types::{TimestampMs, units};

pub const NAMES: [&str; 11] = [
    "source",
    "source-config",
    "topics",
    "groups",
    "rate",
    "from",
    KEEP,
    "forward",
    "paused",
    REGISTRY,
    "registry-config",
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// Addresses with commas between them.
    pub source: String,
    /// A file on each node with the properties of a Kafka client.
    pub source_config: Option<String>,
    /// The URL of the schema registry of the source, and a file with its TLS and login.
    pub registry: Option<String>,
    pub registry_config: Option<String>,
    pub topics: Patterns,
    pub groups: Patterns,
    /// Bytes per second.
    pub rate: Option<u64>,
    /// New mirrors begin with the records of this time.
    pub from: Option<TimestampMs>,
    pub keeps: bool,
    pub forwards: bool,
    pub is_paused: bool,
}

/// A value as it is stored; `None` for one that is the default.
///
/// # Errors
/// What is wrong with it.
pub fn check(name: &str, given: &str) -> Result<Option<String>, String> {
    let value = given.trim();
    let not = |expected: &str| format!("{name} cannot be {given:?}: expected {expected}");
    Ok(match name {
        "source" => Some(value.to_owned()),
        "source-config" | "registry-config" if value.starts_with('/') => Some(value.to_owned()),
        "source-config" | "registry-config" | REGISTRY | "from" if value.is_empty() => None,
        REGISTRY if value.contains('@') => {
            return Err("a login belongs in registry-config, not in the URL".into());
        }
        REGISTRY if value.to_ascii_lowercase().starts_with("http") => Some(value.to_owned()),
        REGISTRY => return Err(not("a URL like http://registry:8081")),
        "source-config" | "registry-config" => {
            return Err(not("the absolute path of a file on each node"));
        }
        "topics"
            if value
                .contains(|it: char| !it.is_ascii_alphanumeric() && !"._-*!, ".contains(it))
                || value == ".*" =>
        {
            return Err(not(
                "names with * and commas, like orders*,!orders-old, and no regular expression",
            ));
        }
        "topics" => Some(value.to_owned()),
        "groups" => (value != "*").then(|| value.to_owned()),
        "rate" => {
            let rate = units::bytes(value.trim_end_matches("/s"))
                .ok_or_else(|| not("bytes per second, like 50MiB"))?;
            (rate > 0).then(|| rate.to_string())
        }
        "from" => {
            let at = value.parse().ok().map(TimestampMs).or_else(|| units::moment(value));
            Some(at.ok_or_else(|| not("a time, like 2026-12-01T00:00:00Z"))?.0.to_string())
        }
        KEEP | "forward" | "paused" => {
            let is_on: bool =
                value.to_ascii_lowercase().parse().map_err(|_other| not("true or false"))?;
            is_on.then(|| is_on.to_string())
        }
        _ => return Err(format!("a link has no setting {name:?}, only {}", NAMES.join(", "))),
    })
}

impl Settings {
    /// From values that have passed [`check`].
    pub fn of(stored: &BTreeMap<String, String>) -> Self {
        let text = |name, default| stored.get(name).map_or(default, String::as_str);
        Self {
            source: text("source", "").to_owned(),
            source_config: stored.get("source-config").cloned(),
            registry: stored.get(REGISTRY).cloned(),
            registry_config: stored.get("registry-config").cloned(),
            topics: Patterns(text("topics", "").to_owned()),
            groups: Patterns(text("groups", "*").to_owned()),
            rate: text("rate", "").parse().ok(),
            from: text("from", "").parse().ok().map(TimestampMs),
            keeps: stored.contains_key(KEEP),
            forwards: stored.contains_key("forward"),
            is_paused: stored.contains_key("paused"),
        }
    }
}

/// Names with commas between them. `*` stands for any text, and `!` before a name leaves it out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Patterns(pub String);

impl Patterns {
    pub fn matches(&self, name: &str) -> bool {
        let each = || self.0.split(',').map(str::trim);
        each().any(|it| fits(it, name))
            && !each().filter_map(|it| it.strip_prefix('!')).any(|it| fits(it, name))
    }
}

fn fits(pattern: &str, name: &str) -> bool {
    let mut parts = pattern.split('*');
    let rest = parts.next().and_then(|first| name.strip_prefix(first));
    let Some(last) = parts.next_back() else { return rest == Some("") };
    let middle = rest.and_then(|rest| rest.strip_suffix(last));
    middle
        .and_then(|middle| parts.try_fold(middle, |rest, part| Some(rest.split_once(part)?.1)))
        .is_some()
}
