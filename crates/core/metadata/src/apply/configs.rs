//! Configs are pairs of strings. Their limits are checked here; what a value means is checked
//! before a command is proposed.

use std::{collections::BTreeMap, sync::Arc};

use crate::{
    command::{ConfigResource, SetConfigs},
    features::{FeatureLevel, Features},
    limits::{CONFIG_KEY_BYTES_MAX, CONFIG_VALUE_BYTES_MAX, CONFIGS_MAX, CONFIGURED_GROUPS_MAX},
    metadata::Metadata,
    reply::{ConfigBounds, ConfigRefusal, UnknownTopic},
};

impl Metadata {
    pub(super) fn set_group_configs(
        &mut self,
        group: &str,
        changes: &[(String, Option<String>)],
    ) -> Result<(), ConfigRefusal> {
        let known = self.group_configs.get(group);
        let changes = changes.iter().map(|(key, value)| (key, value.as_ref()));
        let configs = change(known.unwrap_or(&BTreeMap::new()), changes)?;
        if configs.is_empty() {
            self.group_configs.remove(group);
        } else if known.is_none() && self.group_configs.len() >= CONFIGURED_GROUPS_MAX {
            return Err(ConfigRefusal::TooManyGroups { limit: CONFIGURED_GROUPS_MAX as u64 });
        } else {
            self.group_configs.insert(group.to_owned(), configs);
        }
        Ok(())
    }

    pub(super) fn set_configs(&mut self, set: &SetConfigs) -> Result<(), ConfigRefusal> {
        let changes = set.changes.iter().map(|(key, value)| (key, value.as_ref()));
        match set.resource {
            ConfigResource::Cluster => {
                let configs = change(&self.cluster_configs, changes)?;
                let known = self.features.level();
                let given = FeatureLevel::of(&configs);
                // At level 1 there is no lower level, so nodes that do not know this refusal never
                // need it.
                if given < known {
                    return Err(ConfigRefusal::LowerLevel { known: known.0, given: given.0 });
                }
                self.cluster_configs = Arc::new(configs);
                self.features = Features(given);
            }
            ConfigResource::Node(node) => {
                let known = self.nodes.get(&node).ok_or(ConfigRefusal::UnknownNode { node })?;
                let configs = change(&known.configs, changes)?;
                let known = self.nodes.get_mut(&node).expect("it was there a line above");
                Arc::make_mut(known).configs = configs;
            }
            ConfigResource::Topic(topic) => {
                let known = self.topics.get(&topic).ok_or(UnknownTopic { topic })?;
                let configs = change(&known.configs, changes)?;
                let known = self.topics.get_mut(&topic).expect("it was there a line above");
                Arc::make_mut(known).configs = Arc::new(configs);
            }
        }
        Ok(())
    }
}

/// Returns `configs` with `changes`; `None` deletes a config.
pub(super) fn change<'a>(
    configs: &BTreeMap<String, String>,
    changes: impl Iterator<Item = (&'a String, Option<&'a String>)>,
) -> Result<BTreeMap<String, String>, ConfigBounds> {
    let mut configs = configs.clone();
    for (key, value) in changes {
        if !(1..=CONFIG_KEY_BYTES_MAX).contains(&key.len()) {
            return Err(ConfigBounds::Key { limit: CONFIG_KEY_BYTES_MAX as u64 });
        }
        let Some(value) = value else {
            configs.remove(key);
            continue;
        };
        if value.len() > CONFIG_VALUE_BYTES_MAX {
            return Err(ConfigBounds::Value { limit: CONFIG_VALUE_BYTES_MAX as u64 });
        }
        configs.insert(key.clone(), value.clone());
    }
    if configs.len() > CONFIGS_MAX {
        return Err(ConfigBounds::Count { limit: CONFIGS_MAX as u64 });
    }
    Ok(configs)
}
