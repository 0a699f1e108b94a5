//! The settings files of a run's nodes.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use serde::Deserialize;
use serde_json::Value;

use crate::{
    error::{Error, Kind},
    programs,
};

/// Default settings that let several nodes share one small machine.
const SMALL: [(&str, &str); 2] =
    [("storage.wal-ring-bytes", "128MiB"), ("storage.hot-tail-bytes", "32MiB")];

/// The file with the playbook's settings, and the one for the program before an upgrade.
#[derive(Debug, Clone)]
pub struct SettingsFiles {
    all: PathBuf,
    /// The older program, and a file without the settings that it would reject.
    older: Option<(PathBuf, PathBuf)>,
}

/// What `walrusd config print -o json` prints, in every released version.
#[derive(Deserialize)]
struct Printed {
    items: Vec<PrintedSetting>,
}

#[derive(Deserialize)]
struct PrintedSetting {
    key: String,
}

impl SettingsFiles {
    /// Writes them into `folder`. `older` is the program that an upgrade will replace.
    pub(super) fn write(
        folder: &Path,
        settings: &BTreeMap<String, Value>,
        older: Option<&Path>,
    ) -> Result<Self, Error> {
        let all = folder.join("settings.yaml");
        write_file(&all, "", settings)?;
        let Some(program) = older else { return Ok(Self { all, older: None }) };
        let (known, unknown) = divide(settings, &keys_of(program)?);
        let file = folder.join("settings-before-upgrade.yaml");
        let comment = format!("# Unknown to the older program, and left out: {unknown:?}\n");
        write_file(&file, &comment, &known)?;
        Ok(Self { all, older: Some((program.to_owned(), file)) })
    }

    /// The file that `program` is started with.
    pub(super) fn of(&self, program: &Path) -> &Path {
        match &self.older {
            Some((older, file)) if older == program => file,
            Some(_) | None => &self.all,
        }
    }
}

fn write_file(path: &Path, comment: &str, settings: &BTreeMap<String, Value>) -> Result<(), Error> {
    // JSON is valid YAML.
    let text = format!("{comment}{:#}\n", nested(settings)?);
    fs::write(path, text).map_err(|why| Error::failed("cannot prepare the local nodes", why))
}

/// The names of the settings that a `walrusd` has.
fn keys_of(program: &Path) -> Result<Vec<String>, Error> {
    let what = format!("cannot ask {} for its settings", program.display());
    let ran = programs::without_settings(program).args(["config", "print", "-o", "json"]).output();
    let ran = ran.map_err(|why| Error::failed(&what, why))?;
    if !ran.status.success() {
        return Err(Error::failed(&what, String::from_utf8_lossy(&ran.stderr)));
    }
    let printed: Printed =
        serde_json::from_slice(&ran.stdout).map_err(|why| Error::failed(&what, why))?;
    Ok(printed.items.into_iter().map(|setting| setting.key).collect())
}

/// The settings that a program with these `keys` knows, and the names of the others.
fn divide(
    settings: &BTreeMap<String, Value>,
    keys: &[String],
) -> (BTreeMap<String, Value>, Vec<String>) {
    let mut known = BTreeMap::new();
    let mut unknown = Vec::new();
    for (name, value) in settings {
        // A program lists the settings of a listener only if it has one of that name.
        if keys.contains(name) || name.starts_with("listeners.") {
            known.insert(name.clone(), value.clone());
        } else {
            unknown.push(name.clone());
        }
    }
    (known, unknown)
}

/// Nests settings that have dotted names, and adds the missing ones of [`SMALL`].
fn nested(settings: &BTreeMap<String, Value>) -> Result<Value, Error> {
    let mut tree = serde_json::Map::new();
    let small = SMALL.iter().filter(|(name, _)| !settings.contains_key(*name));
    let small = small.map(|(name, value)| ((*name).to_owned(), Value::from(*value)));
    let given = settings.iter().map(|(name, value)| (name.clone(), value.clone()));
    for (name, value) in small.chain(given) {
        let mut at = &mut tree;
        let mut parts: Vec<&str> = name.split('.').collect();
        let last = parts.pop().unwrap_or_default();
        for part in parts {
            let section = at.entry(part).or_insert_with(|| Value::Object(serde_json::Map::new()));
            let Value::Object(section) = section else {
                let why = format!("{part} has a value, so {name} cannot be set");
                return Err(Error::new(
                    Kind::Usage,
                    "the playbook's node settings contradict each other",
                    why,
                ));
            };
            at = section;
        }
        at.insert(last.to_owned(), value);
    }
    Ok(Value::Object(tree))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn settings_by_dotted_names_become_a_tree() {
        let hot = json!({ "wal-ring-bytes": "128MiB", "hot-tail-bytes": "32MiB" });
        for (given, expected) in [
            (json!({}), Some(json!({ "storage": hot }))),
            (
                json!({ "storage.wal-ring-bytes": 5, "storage.hot-tail-bytes": "1MiB", "a": true }),
                Some(
                    json!({ "a": true, "storage": { "wal-ring-bytes": 5, "hot-tail-bytes": "1MiB" } }),
                ),
            ),
            (json!({ "a": 1, "a.b": 2 }), None),
        ] {
            let given: BTreeMap<String, Value> = serde_json::from_value(given).unwrap();
            assert_eq!(nested(&given).ok(), expected);
        }
    }

    #[test]
    fn an_older_program_gets_only_the_settings_that_it_knows() {
        let given = json!({ "a.old": 1, "a.new": 2, "listeners.inside.port": 3 });
        let given: BTreeMap<String, Value> = serde_json::from_value(given).unwrap();
        let (known, unknown) = divide(&given, &["a.old".to_owned(), "a.other".to_owned()]);
        assert_eq!(json!(known), json!({ "a.old": 1, "listeners.inside.port": 3 }));
        assert_eq!(unknown, ["a.new"]);
    }

    #[test]
    fn an_upgraded_node_gets_all_settings() {
        let older = Some(("old/walrusd".into(), "some.yaml".into()));
        let files = SettingsFiles { all: "all.yaml".into(), older };
        assert_eq!(files.of(Path::new("old/walrusd")), Path::new("some.yaml"));
        assert_eq!(files.of(Path::new("new/walrusd")), Path::new("all.yaml"));
    }
}
