//! Redpanda's settings as they were given. Flags win over variables, and these over files.

use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
    io,
    path::{Path, PathBuf},
};

use serde_yaml::{Mapping, Value};
use walrus_host::fs;
use walrus_settings_file::text as settings;

use super::arguments::{self, ADDRESSES, Effect, Flag};
use crate::import::{given::describes_a_service, translation::Translation};

const NODE_FILE: &str = "/etc/redpanda/redpanda.yaml";
/// The file with cluster properties. It is in the directory of the node's file.
const BOOTSTRAP_FILE: &str = ".bootstrap.yaml";
/// The sections that configure the broker. The others configure clients.
const SECTIONS: [&str; 3] = ["redpanda", "schema_registry", "pandaproxy"];

pub(super) const DATA_DIRECTORY: &str = "redpanda.data_directory";
pub(super) const DEVELOPER_MODE: &str = "redpanda.developer_mode";
pub(super) const NODE_ID: &str = "redpanda.node_id";
/// This variable creates a superuser. It is kept as a property of the same name.
pub(super) const BOOTSTRAP_USER: &str = "RP_BOOTSTRAP_USER";

/// One property. It has no `Debug`, because the value may be a password.
pub(super) struct Entry {
    /// How the user wrote it: `--kafka-addr`, or `kafka_api in redpanda.yaml`.
    pub(super) label: String,
    pub(super) value: Value,
}

#[derive(Default)]
pub(super) struct Given {
    /// By section and name, like `redpanda.node_id`. Each step takes those that it deals with.
    pub(super) entries: BTreeMap<String, Entry>,
    /// Entries that a later one has replaced.
    pub(super) overridden: Vec<Entry>,
    /// The name of the container.
    pub(super) host_name: Option<String>,
    /// The labels of what has no effect.
    unused: Vec<String>,
}

impl Given {
    pub(super) fn read(
        translation: &mut Translation,
        arguments: &[String],
        env: &BTreeMap<OsString, OsString>,
    ) -> Self {
        let (words, operator) = arguments::words(arguments);
        if let Some(operator) = operator {
            let remark = "the commands after it do not run, because no shell reads these \
                          arguments; move them to an init container";
            translation.remark(operator, remark);
        }
        let flags = arguments::flags(&words);
        let named = flags.iter().rfind(|flag| flag.effect() == Some(Effect::ConfigFile));
        let node_file = PathBuf::from(named.map_or(NODE_FILE, |flag| &flag.value));
        let mut given = Self::default();
        given.put_node_file(translation, &node_file);
        let bootstrap = read_file(translation, &node_file.with_file_name(BOOTSTRAP_FILE));
        given.put_section("redpanda", bootstrap.unwrap_or_default(), BOOTSTRAP_FILE);
        given.put_variables(env);
        given.put_flags(translation, &flags);
        given
    }

    pub(super) fn take(&mut self, property: &str) -> Option<Entry> {
        self.entries.remove(property)
    }

    pub(super) fn into_unused(mut self) -> Vec<String> {
        self.unused.extend(self.entries.into_values().map(|entry| entry.label));
        self.unused
    }

    fn put(&mut self, property: &str, label: &str, value: Value) {
        let entry = Entry { label: label.into(), value };
        self.overridden.extend(self.entries.insert(property.into(), entry));
    }

    fn put_node_file(&mut self, translation: &mut Translation, path: &Path) {
        let Some(sections) = read_file(translation, path) else {
            // Redpanda's packaged file has this mode.
            self.put(DEVELOPER_MODE, "the default of the image", true.into());
            return;
        };
        let file = path.file_name().unwrap_or_default().to_string_lossy();
        for (name, value) in sections {
            let name = text_of(&name).unwrap_or_default();
            match value {
                Value::Mapping(section) if SECTIONS.contains(&name.as_str()) => {
                    self.put_section(&name, section, &file);
                }
                Value::Null => {}
                _ => self.unused.push(format!("{name} in {file}")),
            }
        }
    }

    fn put_section(&mut self, section: &str, properties: Mapping, file: &str) {
        for (name, value) in properties {
            let name = text_of(&name).unwrap_or_default();
            self.put(&format!("{section}.{name}"), &format!("{name} in {file}"), value);
        }
    }

    fn put_variables(&mut self, env: &BTreeMap<OsString, OsString>) {
        for (name, value) in env {
            let name = name.to_string_lossy();
            let text = value.to_string_lossy();
            let text = settings::value(&text);
            if text.is_empty() || describes_a_service(&name, value) {
                continue;
            }
            if let Some((_, property, _)) = ADDRESSES.iter().find(|(.., known)| *known == name) {
                self.put(property, &name, text.into());
            } else if name == BOOTSTRAP_USER {
                self.put(BOOTSTRAP_USER, &name, text.into());
            } else if name == "WALRUS_DATA_DIR" {
                self.put(DATA_DIRECTORY, &name, text.into());
            } else if name.starts_with("REDPANDA_") || name.starts_with("KAFKA_") {
                self.unused.push(name.into_owned());
            }
        }
        let host_name = env.get(OsStr::new("HOSTNAME"));
        self.host_name = host_name.map(|name| name.to_string_lossy().into_owned());
    }

    fn put_flags(&mut self, translation: &mut Translation, flags: &[Flag]) {
        let mut lists: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
        for flag in flags {
            let Flag { name, value } = flag;
            match flag.effect() {
                None => {
                    let why = "the image does not know this argument of redpanda start";
                    translation.reject(name, why, "correct it, or remove it");
                }
                Some(Effect::None) => self.unused.push(name.clone()),
                Some(Effect::Addresses { property }) => {
                    let list = lists.entry(property).or_default();
                    list.push(value.as_str().into());
                    self.put(property, name, list.clone().into());
                }
                Some(_) if value.is_empty() => {
                    translation.reject(name, "it has no value", "add one");
                }
                Some(Effect::ConfigFile) => {}
                Some(Effect::NodeId) => self.put(NODE_ID, name, value.as_str().into()),
                Some(Effect::Mode) if value == "dev-container" => {
                    self.put(DEVELOPER_MODE, "--mode dev-container", true.into());
                }
                Some(Effect::Mode) => {
                    translation.reject(name, "the only mode is dev-container", "use that");
                }
                Some(Effect::Set) => match value.split_once(['=', ' ']) {
                    Some((property, value)) => {
                        self.set(translation, &format!("--set {property}"), property, value);
                    }
                    None => translation.reject(name, "it is not NAME=VALUE", "add the value"),
                },
            }
        }
    }

    /// Sets a property to a value in YAML. A name without a section is a cluster property.
    pub(super) fn set(
        &mut self,
        translation: &mut Translation,
        label: &str,
        name: &str,
        text: &str,
    ) {
        let (section, property) = name.split_once('.').unwrap_or(("redpanda", name));
        if !SECTIONS.contains(&section) {
            self.unused.push(label.into());
        } else if property.contains(['.', '[']) || SECTIONS.contains(&property) {
            let why = "the image sets only whole properties";
            translation.reject(
                label,
                why,
                "write it like redpanda.NAME=VALUE, or mount redpanda.yaml",
            );
        } else if let Ok(value) = serde_yaml::from_str(text) {
            self.put(&format!("{section}.{property}"), label, value);
        } else {
            translation.reject(label, "its value is not YAML", "correct it");
        }
    }
}

/// The text of a scalar.
pub(super) fn text_of(value: &Value) -> Option<String> {
    match value {
        Value::Bool(switch) => Some(switch.to_string()),
        Value::Number(number) => Some(number.to_string()),
        Value::String(text) => Some(text.clone()),
        Value::Null | Value::Sequence(_) | Value::Mapping(_) | Value::Tagged(_) => None,
    }
}

/// `None` if there is no such file, or if it is rejected.
fn read_file(translation: &mut Translation, path: &Path) -> Option<Mapping> {
    let label = path.display().to_string();
    let text = match fs::File::open(path).and_then(settings::read_from) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
        Err(error) => {
            let next = "mount a file that the user of the container may read";
            translation.reject(&label, &format!("it cannot be read: {error}"), next);
            return None;
        }
    };
    let why = match serde_yaml::from_str(&text) {
        Ok(Value::Mapping(mapping)) => return Some(mapping),
        Ok(Value::Null) => return Some(Mapping::new()),
        Ok(_) => "it is not a mapping of names to values".into(),
        Err(error) => format!("it is not YAML: {error}"),
    };
    translation.reject(&label, &why, "correct it");
    None
}
