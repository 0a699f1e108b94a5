//! Scenarios as YAML files.
//!
//! serde rejects unknown fields, except in events, where `fields.rs` finds them.
//! [`Scenario::check`] and [`Scenario::check_configs`] judge the values.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::Read as _,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use serde_yaml::{Value, with::singleton_map_recursive};

use super::fields;
use crate::scenario::Scenario;

const FILE_BYTES_MAX: u64 = 1 << 20;

/// Variants are written as maps, because serde cannot read YAML's tags inside a flattened field.
pub(crate) fn to_yaml(scenario: &Scenario) -> Result<String> {
    let mut yaml = Vec::new();
    singleton_map_recursive::serialize(scenario, &mut serde_yaml::Serializer::new(&mut yaml))?;
    Ok(String::from_utf8(yaml)?)
}

pub(crate) fn read(path: &Path) -> Result<Scenario> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
        .with_context(|| format!("cannot read {}", path.display()))?;
    parse(&bytes).with_context(|| not_valid(path))
}

/// This is no part of [`read`], because shrinking reads the file again after a run. The node's
/// parser then sees only simulated files.
pub(crate) fn check_configs(path: &Path, scenario: &Scenario) -> Result<()> {
    scenario.check_configs().with_context(|| not_valid(path))
}

fn not_valid(path: &Path) -> String {
    format!("{} is not a valid scenario", path.display())
}

/// These files, and the YAML files in these directories. Each has been read, so that a mistake
/// shows before the first run.
pub(crate) fn find(paths: &[PathBuf]) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for path in paths {
        if path.is_dir() {
            let found = list(path).with_context(|| format!("cannot list {}", path.display()))?;
            ensure!(!found.is_empty(), "{} has no .yaml file", path.display());
            files.extend(found);
        } else {
            files.push(path.clone());
        }
    }
    for file in &files {
        check_configs(file, &read(file)?)?;
        // The process of its run reads it again.
        ensure!(file.is_file(), "{} is a pipe or a device; save it as a file", file.display());
    }
    Ok(files)
}

fn list(directory: &Path) -> Result<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml") {
            files.insert(path);
        }
    }
    Ok(files)
}

fn parse(bytes: &[u8]) -> Result<Scenario> {
    ensure!(u64::try_from(bytes.len())? <= FILE_BYTES_MAX, "it is larger than 1 MiB");
    let text = str::from_utf8(bytes).context("it has another encoding; save it as UTF-8")?;
    // Editors on Windows add a byte order mark. YAML itself accepts their line endings.
    let text = text.trim_start_matches('\u{feff}');
    ensure!(!text.trim().is_empty(), "it is empty; `show --seed 1` prints an example");
    check_event_fields(&serde_yaml::from_str(text)?)?;
    let scenario: Scenario =
        singleton_map_recursive::deserialize(serde_yaml::Deserializer::from_str(text))?;
    scenario.check()?;
    Ok(scenario)
}

/// This comes before the parser, which would report a misspelt field as a missing one.
fn check_event_fields(scenario: &Value) -> Result<()> {
    let events = scenario.get("events").and_then(Value::as_sequence);
    for (index, event) in events.into_iter().flatten().enumerate() {
        // The conversion fails only for a key that is a list or a map, which no event has.
        let event = serde_json::to_value(event).with_context(|| format!("events[{index}]"))?;
        fields::check(&event).with_context(|| format!("events[{index}]"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_scenario_of_a_seed_is_valid_and_survives_its_file() {
        for seed in 0..walrus_testing::seeds::sample(300) {
            let scenario = Scenario::of_seed(seed);
            let yaml = to_yaml(&scenario).unwrap();
            assert_eq!(parse(yaml.as_bytes()).unwrap(), scenario, "seed {seed}");
            scenario.check_configs().unwrap();
        }
    }

    #[test]
    fn a_byte_order_mark_and_windows_line_endings_change_nothing() {
        let scenario = Scenario::of_seed(1);
        let yaml = format!("\u{feff}{}", to_yaml(&scenario).unwrap().replace('\n', "\r\n"));
        assert_eq!(parse(yaml.as_bytes()).unwrap(), scenario);
    }

    fn mistake(scenario: &Scenario) -> String {
        format!("{:#}", scenario.check_configs().unwrap_err())
    }

    #[test]
    fn a_setting_that_a_node_would_reject_is_named() {
        for (key, value, expected) in [
            ("segments.check-ms", "soon", "segments.check-ms must be"),
            ("segments.colour", "red", "segments.colour is not a setting"),
            ("colour", "red", "the setting colour needs a section"),
        ] {
            let mut scenario = Scenario::of_seed(1);
            scenario.cluster.settings.insert(key.to_owned(), value.to_owned());
            let error = mistake(&scenario);
            assert!(error.starts_with(&format!("cluster.settings: {expected}")), "{error}");
        }
    }

    #[test]
    fn a_topic_config_that_a_node_would_reject_is_named() {
        for name in ["segment.ms", "colour"] {
            let mut scenario = Scenario::of_seed(1);
            scenario.topics[0].config.insert(name.to_owned(), "red".to_owned());
            let error = mistake(&scenario);
            assert!(error.starts_with("topics[0].config: ") && error.contains(name), "{error}");
        }
    }

    #[test]
    fn an_unknown_field_of_an_event_is_named() {
        let scenario = (0..100).map(Scenario::of_seed).find(|drawn| !drawn.events.is_empty());
        let yaml = to_yaml(&scenario.unwrap()).unwrap();
        let yaml = yaml.replace("\n- at-ms:", "\n- colour: red\n  at-ms:");
        let error = format!("{:#}", parse(yaml.as_bytes()).unwrap_err());
        assert!(error.contains("events[0]: unknown field `colour`"), "{error}");
    }
}
