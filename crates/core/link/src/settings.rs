//! The settings of a link. Flags, files and the metadata have them under the same names.

use std::collections::BTreeMap;

use walrus_metadata::link::{ACCESS, KEEP, REGISTRY, SUBJECTS};
use walrus_types::{TimestampMs, units};

use crate::access::Copied;

/// The names of all settings.
pub const NAMES: [&str; 13] = [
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
    SUBJECTS,
    ACCESS,
];

/// The settings of one link. `docs/links.md` explains them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// Addresses with commas between them.
    pub source: String,
    /// A file on each node with the properties of a Kafka client.
    pub source_config: Option<String>,
    /// The URL of the schema registry of the source.
    pub registry: Option<String>,
    /// A file on each node with the TLS settings and the login for that registry.
    pub registry_config: Option<String>,
    /// The subjects that are copied from that registry.
    pub subjects: Patterns,
    pub access: Copied,
    pub topics: Patterns,
    pub groups: Patterns,
    /// Bytes per second.
    pub rate: Option<u64>,
    /// New mirrors begin with the records of this time.
    pub from: Option<TimestampMs>,
    /// Whether retention here, and not at the source, decides what the mirrors keep.
    pub keeps: bool,
    /// Whether batches that are produced to a mirror go to the source.
    pub forwards: bool,
    pub is_paused: bool,
}

/// Checks a setting, and returns its value as it is stored. The default is not stored: `None`.
///
/// # Errors
/// A sentence that says what is wrong.
pub fn check(name: &str, given: &str) -> Result<Option<String>, String> {
    let value = given.trim();
    let stored = match name {
        "source" => Ok(Some(value.to_owned())),
        "source-config" | "registry-config" => stored_path(value),
        REGISTRY if value.contains('@') => {
            return Err("a login belongs in registry-config, not in the URL".into());
        }
        REGISTRY => stored_url(value),
        "topics" => stored_topics(value),
        ACCESS => stored_access(value),
        "groups" | SUBJECTS => Ok((value != "*").then(|| value.to_owned())),
        "rate" => stored_rate(value),
        "from" => stored_time(value),
        KEEP | "forward" | "paused" => stored_switch(value),
        _ => return Err(format!("a link has no setting {name:?}, only {}", NAMES.join(", "))),
    };
    stored.map_err(|expected| format!("{name} cannot be {given:?}: expected {expected}"))
}

/// The value to store, or a description of what was expected.
type StoredValue = Result<Option<String>, &'static str>;

fn stored_path(value: &str) -> StoredValue {
    if value.is_empty() {
        return Ok(None);
    }
    if !value.starts_with('/') {
        return Err("the absolute path of a file on each node");
    }
    Ok(Some(value.to_owned()))
}

fn stored_url(value: &str) -> StoredValue {
    if value.is_empty() {
        return Ok(None);
    }
    if !value.split(',').all(|url| url.trim().to_ascii_lowercase().starts_with("http")) {
        return Err("a URL like http://registry:8081, or several with commas between them");
    }
    Ok(Some(value.to_owned()))
}

fn stored_topics(value: &str) -> StoredValue {
    let is_allowed = |symbol: char| symbol.is_ascii_alphanumeric() || "._-*!, ".contains(symbol);
    // As a pattern, `.*` would match only names that begin with a dot, which nobody means.
    if !value.chars().all(is_allowed) || value == ".*" {
        return Err("names with * and commas, like orders*,!orders-old, and no regular expression");
    }
    Ok(Some(value.to_owned()))
}

fn stored_access(value: &str) -> StoredValue {
    let expected = "none, or some of acls, quotas and users with commas, and perhaps admins";
    let words = Copied::of(value).ok_or(expected)?.to_string();
    Ok((!words.is_empty()).then_some(words))
}

fn stored_rate(value: &str) -> StoredValue {
    let rate = units::bytes(value.trim_end_matches("/s")).ok_or("bytes per second, like 50MiB")?;
    Ok((rate > 0).then(|| rate.to_string()))
}

fn stored_time(value: &str) -> StoredValue {
    if value.is_empty() {
        return Ok(None);
    }
    let time = value.parse().ok().map(TimestampMs).or_else(|| units::moment(value));
    let time = time.ok_or("a time, like 2026-12-01T00:00:00Z")?;
    Ok(Some(time.0.to_string()))
}

fn stored_switch(value: &str) -> StoredValue {
    match value.to_ascii_lowercase().as_str() {
        "true" => Ok(Some("true".to_owned())),
        "false" => Ok(None),
        _ => Err("true or false"),
    }
}

impl Settings {
    /// Reads values that have passed [`check`].
    pub fn of(stored: &BTreeMap<String, String>) -> Self {
        let text = |name, default| stored.get(name).map_or(default, String::as_str);
        Self {
            source: text("source", "").to_owned(),
            source_config: stored.get("source-config").cloned(),
            registry: stored.get(REGISTRY).cloned(),
            registry_config: stored.get("registry-config").cloned(),
            subjects: Patterns(text(SUBJECTS, "*").to_owned()),
            access: Copied::of(text(ACCESS, "")).unwrap_or_default(),
            topics: Patterns(text("topics", "").to_owned()),
            groups: Patterns(text("groups", "*").to_owned()),
            rate: text("rate", "").parse().ok(),
            from: text("from", "").parse().ok().map(TimestampMs),
            keeps: stored.contains_key(KEEP),
            forwards: stored.contains_key("forward"),
            is_paused: stored.contains_key("paused"),
        }
    }

    /// Whether the link copies anything for which its role decides.
    pub fn has_role(&self) -> bool {
        self.registry.is_some() || self.access != Copied::default()
    }
}

/// Names with commas between them. `*` stands for any text, and `!` before a name leaves it out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Patterns(pub String);

impl Patterns {
    /// Whether a pattern includes `name`, and none leaves it out.
    pub fn matches(&self, name: &str) -> bool {
        let patterns = || self.0.split(',').map(str::trim);
        let mut exclusions = patterns().filter_map(|pattern| pattern.strip_prefix('!'));
        patterns().any(|pattern| fits(pattern, name))
            && !exclusions.any(|pattern| fits(pattern, name))
    }
}

/// Whether the whole of `name` matches one pattern.
fn fits(pattern: &str, name: &str) -> bool {
    let Some((prefix, after_prefix)) = pattern.split_once('*') else { return pattern == name };
    let (middle, suffix) = after_prefix.rsplit_once('*').unwrap_or(("", after_prefix));
    let Some(mut rest) = name.strip_prefix(prefix).and_then(|rest| rest.strip_suffix(suffix))
    else {
        return false;
    };
    for part in middle.split('*') {
        let Some((_, after_part)) = rest.split_once(part) else { return false };
        rest = after_part;
    }
    true
}
