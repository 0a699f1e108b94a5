//! Checks the settings and topic configs of a scenario with the node's own parsers.

use std::{collections::BTreeMap, fs};

use anyhow::{Context as _, Result, bail};
use tempfile::NamedTempFile;
use walrus_config::{Config, ConfigError, Flags, Problem};

use super::{ClusterPlan, Scenario};

impl Scenario {
    /// Rejects what a node would reject. This writes a real file, so it must come before a run.
    pub(crate) fn check_configs(&self) -> Result<()> {
        check_settings(&self.cluster).context("cluster.settings")?;
        for (index, topic) in self.topics.iter().enumerate() {
            for (name, value) in &topic.config {
                walrus_config::topic::check(name, value)
                    .with_context(|| format!("topics[{index}].config"))?;
            }
        }
        Ok(())
    }
}

fn check_settings(plan: &ClusterPlan) -> Result<()> {
    let file = NamedTempFile::new().context("cannot create a temporary file")?;
    fs::write(file.path(), plan.settings_file()?).context("cannot write a temporary file")?;
    let flags = Flags { config: Some(file.path().into()), insecure: true, ..Flags::default() };
    match Config::load(&flags, &BTreeMap::new()) {
        Ok(_config) => Ok(()),
        Err(ConfigError::Refused(problems)) => {
            // The node's own message would name lines of the temporary file.
            let described: Vec<String> =
                problems.iter().map(|Problem { key, why, .. }| format!("{key} {why}")).collect();
            bail!("{}", described.join("; "))
        }
        Err(other) => Err(other.into()),
    }
}
