//! Kafka's settings as they were given: in a `server.properties`, or in variables.

use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
    path::PathBuf,
};

use walrus_settings_file::{properties::java_values, text as settings};

/// Bitnami's image has this prefix before Kafka's settings.
pub(super) const BITNAMI: &str = "KAFKA_CFG_";

/// An empty value of this setting means that nothing is removed. Its default would delete records.
const CLEANUP_POLICY: &str = "log.cleanup.policy";
/// Java takes options from these variables too.
const JAVA_OPTIONS: [&str; 3] = ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"];

/// One of Kafka's settings. It has no `Debug`, because the value may be a password.
#[derive(Clone)]
pub(super) struct Entry {
    /// The name that the user wrote: `num.partitions` or `KAFKA_NUM_PARTITIONS`.
    pub(super) label: String,
    pub(super) value: String,
}

#[derive(Default)]
pub(super) struct Given {
    /// By Kafka's names. Settings with an empty value count as unset, except [`CLEANUP_POLICY`] in a file.
    pub(super) entries: BTreeMap<String, Entry>,
    /// What was given and is not in `entries`, with the reason.
    pub(super) skipped: Vec<(String, String)>,
    /// Variables that give another value to a setting of `entries`: that setting, and their name.
    pub(super) conflicts: Vec<(String, String)>,
    /// The name of the container.
    pub(super) host_name: Option<String>,
    /// The data directory of the image.
    pub(super) data_dir: Option<String>,
    /// Whether variables of Walrus name the other nodes.
    pub(super) names_peers: bool,
    /// The variables of Walrus that override how listeners are protected.
    pub(super) own_security: Vec<String>,
    /// The directory for keys and passwords.
    pub(super) secrets_dir: Option<PathBuf>,
}

impl Given {
    /// Adds the settings of `lower` that this one does not have.
    pub(super) fn above(mut self, lower: Self) -> Self {
        self.skipped.extend(lower.skipped);
        for (name, entry) in lower.entries {
            if let Some(winner) = self.entries.get(&name) {
                self.skipped.push((entry.label, format!("{} overrides it", winner.label)));
            } else {
                self.entries.insert(name, entry);
            }
        }
        self
    }
}

pub(super) fn from_properties(text: &str) -> Given {
    let mut given = Given::default();
    for (name, value) in java_values(text) {
        if !is_name(&name) {
            // A key or a password that has lost the backslash before it looks like this.
            let why = "it does not begin with the name of a setting; check the backslashes at \
                       the ends of lines";
            given.skipped.push(("a line".into(), why.into()));
        } else if value.is_empty() && name != CLEANUP_POLICY {
            given.skipped.push((name, "it is empty".into()));
        } else {
            given.entries.insert(name.clone(), Entry { label: name, value });
        }
    }
    given
}

/// All settings of Kafka but two have a dot in their names.
fn is_name(name: &str) -> bool {
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    matches!(name, "listeners" | "port") || name.contains('.') && name.bytes().all(is_legal)
}

pub(super) fn from_variables(env: &BTreeMap<OsString, OsString>) -> Given {
    let text = |name: &str| {
        let value = settings::value(env.get(OsStr::new(name))?.to_str()?);
        if value.is_empty() { None } else { Some(value.to_owned()) }
    };
    let mut given = Given {
        host_name: text("HOSTNAME"),
        data_dir: text("WALRUS_DATA_DIR"),
        names_peers: text("WALRUS_PEERS").is_some() || text("WALRUS_JOIN").is_some(),
        ..Given::default()
    };
    for name in ["WALRUS_TLS_DIR", "WALRUS_LOGIN", "WALRUS_LISTENERS"] {
        if text(name).is_some() {
            given.own_security.push(name.to_owned());
        }
    }
    for (variable, value) in env {
        let label = variable.to_string_lossy().into_owned();
        let Some(name) = kafka_name(&label) else { continue };
        let text = value.to_string_lossy();
        let text = settings::value(&text);
        if text.is_empty() || describes_a_service(&label, value) {
            continue;
        }
        if let Some(first) = given.entries.get(&name) {
            if first.value != text {
                given.conflicts.push((name, label.clone()));
            }
            given.skipped.push((label, format!("{} is set too", first.label)));
        } else {
            given.entries.insert(name, Entry { label, value: text.to_owned() });
        }
    }
    given
}

/// The setting that a variable stands for in Kafka's images.
fn kafka_name(variable: &str) -> Option<String> {
    if matches!(variable, "CLUSTER_ID" | "KAFKA_KRAFT_CLUSTER_ID") {
        return Some("cluster.id".into());
    }
    if JAVA_OPTIONS.contains(&variable) {
        return Some(variable.to_ascii_lowercase());
    }
    let name = variable.strip_prefix(BITNAMI).or_else(|| variable.strip_prefix("KAFKA_"))?;
    let dotted = name.to_ascii_lowercase().replace('_', ".");
    Some(dotted.replace("...", "-").replace("..", "_"))
}

/// Whether Kubernetes set the variable to describe a service. For a service `walrus` every
/// container gets `WALRUS_SERVICE_HOST` and `WALRUS_PORT=tcp://10.0.0.1:9091`.
pub(crate) fn describes_a_service(name: &str, value: &OsStr) -> bool {
    let is_url = value.to_str().is_some_and(|value| value.contains("://"));
    let begins_with_digit = |rest: &str| rest.starts_with(|first: char| first.is_ascii_digit());
    name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || name.split("_PORT_").skip(1).any(begins_with_digit)
        || (name.ends_with("_PORT") && is_url)
}
