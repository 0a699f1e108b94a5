//! The settings of a test's node.
//!
//! Several tests share a small machine, so a node has the smallest write-ahead log unless its test says
//! otherwise. A node writes zeros to all of that log.

use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde_yaml::{Mapping, Value};

const SMALL_LOG: &str = "storage: { wal-ring-bytes: 64MiB, hot-tail-bytes: 32MiB }";

/// What a node is started with.
#[derive(Debug, Clone, Default)]
pub struct NodeSettings {
    env: Vec<(String, String)>,
    flags: Vec<String>,
    /// Parts of the settings file. A later part replaces single settings of earlier ones.
    yaml: Vec<String>,
    wrapper: Vec<PathBuf>,
    walrusd: Option<PathBuf>,
}

impl NodeSettings {
    /// The settings of tests, and these sections of the settings file.
    pub fn with(yaml: &str) -> Self {
        Self::default().yaml(yaml)
    }

    /// With these sections of the settings file.
    #[must_use]
    pub fn yaml(mut self, yaml: &str) -> Self {
        self.yaml.push(yaml.to_owned());
        self
    }

    /// With an environment variable.
    #[must_use]
    pub fn env(mut self, name: &str, value: impl ToString) -> Self {
        self.env.push((name.to_owned(), value.to_string()));
        self
    }

    /// With a flag and its value.
    #[must_use]
    pub fn flag(mut self, name: &str, value: impl ToString) -> Self {
        self.flags.extend([name.to_owned(), value.to_string()]);
        self
    }

    /// With a flag that takes no value.
    #[must_use]
    pub fn switch(mut self, name: &str) -> Self {
        self.flags.push(name.to_owned());
        self
    }

    /// Started by a command that gets the node's command line and becomes the node.
    #[must_use]
    pub fn wrapped_in(mut self, words: impl IntoIterator<Item = impl Into<PathBuf>>) -> Self {
        self.wrapper = words.into_iter().map(Into::into).collect();
        self
    }

    /// With another `walrusd`. `None` is that of this checkout.
    #[must_use]
    pub fn walrusd(mut self, walrusd: Option<PathBuf>) -> Self {
        self.walrusd = walrusd;
        self
    }

    /// The text of the settings file.
    ///
    /// # Errors
    /// When a part is not YAML with sections.
    pub fn file(&self) -> Result<String> {
        let mut parts = vec![SMALL_LOG];
        parts.extend(self.yaml.iter().map(String::as_str));
        let mut file = Mapping::new();
        for part in parts {
            let sections: Option<Mapping> =
                serde_yaml::from_str(part).with_context(|| format!("the settings {part:?}"))?;
            for (name, section) in sections.unwrap_or_default() {
                match (file.get_mut(&name), section) {
                    (Some(Value::Mapping(earlier)), Value::Mapping(later)) => earlier.extend(later),
                    (_, section) => {
                        file.insert(name, section);
                    }
                }
            }
        }
        Ok(serde_yaml::to_string(&file)?)
    }

    /// The command line up to `walrusd` itself.
    pub(crate) fn program_words(&self) -> Result<Vec<PathBuf>> {
        let mut words = self.wrapper.clone();
        words.push(match &self.walrusd {
            Some(other) => other.clone(),
            None => crate::program("walrusd")?,
        });
        Ok(words)
    }

    pub(crate) fn flags(&self) -> &[String] {
        &self.flags
    }

    pub(crate) fn variables(&self) -> &[(String, String)] {
        &self.env
    }
}
