//! Which configs a mirror takes from its source.

use std::collections::BTreeMap;

use super::{TopicConfig, check, entry, validation::is_about_schemas};

/// How the names of configs begin that belong to a cluster, not to the records.
const LOCAL: [&str; 8] =
    ["min.insync.", "unclean.", "leader.", "follower.", "remote.", "local.", "flush.", "walrus."];

/// Whether the link decides this config of a mirror.
pub fn is_copied(name: &str) -> bool {
    !LOCAL.iter().any(|start| name.starts_with(start)) && !is_about_schemas(name)
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Copied {
    pub configs: BTreeMap<String, String>,
    /// Why configs were left out, one sentence each.
    pub refused: Vec<String>,
    /// Whether the source is Walrus.
    pub is_of_walrus: bool,
}

impl Copied {
    /// Chooses the configs of a mirror. `theirs` has the name and the value of each config at the
    /// source, and whether the topic itself sets it.
    pub fn of<'a>(theirs: impl Iterator<Item = (&'a str, &'a str, bool)>) -> Self {
        let mut copied = Self::default();
        let defaults = TopicConfig::defaults(&crate::Config::default());
        for (name, value, is_set) in theirs {
            copied.is_of_walrus |= name.starts_with("walrus.");
            if is_set && is_about_schemas(name) {
                // Without the schemas, the promoted topic would refuse all records.
                copied
                    .refused
                    .push(format!("{name}={value}: set it here when the schemas are here"));
            }
            if is_copied(name) && (is_set || is_copied_if_inherited(name, value, &defaults)) {
                match check(name, value) {
                    Ok(value) => {
                        copied.configs.insert(name.to_owned(), value);
                    }
                    Err(why) => copied.refused.push(why.to_string()),
                }
            }
        }
        copied
    }
}

/// Whether a mirror needs a value that its topic only inherits at the source. The value must not
/// change with the settings or the defaults of this cluster.
fn is_copied_if_inherited(name: &str, value: &str, defaults: &TopicConfig) -> bool {
    let Some(config) = entry(name) else { return false };
    if config.is_kept() || name.starts_with("segment.") {
        return false;
    }
    config.setting.is_some() || config.default(defaults) != value
}
