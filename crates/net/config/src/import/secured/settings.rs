//! Kafka's security settings, looked up as a listener sees them.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Read as _},
    path::{Path, PathBuf},
};

use walrus_host::fs;
use walrus_settings_file::text::{self, FILE_BYTES_MAX};

use crate::import::{
    given::{BITNAMI, Entry},
    listeners::Listeners,
    reasons,
    translation::Translation,
};

/// The directories of Bitnami's settings. The image copies the first over the second.
const BITNAMI_DIRS: [&str; 3] =
    ["/bitnami/kafka/config", "/opt/bitnami/kafka/config", "/opt/bitnami/kafka/conf"];
/// Only Bitnami's image has these variables.
const BITNAMI_PASSWORDS: [&str; 3] =
    ["client.passwords", "client.passwords.file", "broker.password"];
const BITNAMI_TLS: [&str; 2] = ["certificate.password", "tls.type"];
/// The variable with a file of the values of `kafka-storage format --add-scram`.
pub(super) const ADD_SCRAM: &str = "add.scram.file";

pub(super) struct Settings {
    entries: BTreeMap<String, Entry>,
    used: BTreeSet<String>,
    /// Whether the defaults of Bitnami's image apply.
    pub(super) is_bitnami: bool,
    /// Everybody knows Bitnami's default user, so it exists only where the image is certain.
    pub(super) has_bitnami_users: bool,
    /// Whether the name of a listener makes Apache's and Confluent's images prefer their
    /// `_FILENAME` and `_CREDENTIALS` to Kafka's own settings.
    pub(super) prefers_secrets_dir: bool,
}

impl Settings {
    /// Takes all security settings from the translation.
    pub(super) fn take(translation: &mut Translation, listeners: &Listeners) -> Self {
        let is_own = |name: &str| {
            let is_of_listener = name.starts_with("listener.name.");
            reasons::is_about_security(name)
                || name == ADD_SCRAM
                || is_of_listener && name.ends_with(".connections.max.reauth.ms")
        };
        let own = translation.given.entries.extract_if(.., |name, _| is_own(name));
        let entries: BTreeMap<String, Entry> = own.collect();
        let has_any = |names: &[&str]| names.iter().any(|name| entries.contains_key(*name));
        let has_bitnami_users =
            listeners.origin.starts_with(BITNAMI) || has_any(&BITNAMI_PASSWORDS);
        let is_bitnami = has_bitnami_users
            || has_any(&BITNAMI_TLS)
            || listeners.origin.starts_with("KAFKA_") && bitnami_file("certs").is_some();
        let prefers_secrets_dir =
            listeners.clients.iter().any(|listener| listener.name.ends_with("SSL"));
        Self { entries, used: BTreeSet::new(), is_bitnami, has_bitnami_users, prefers_secrets_dir }
    }

    /// A variable cannot show whether its `_` stands for `.`, `_` or `-`. So a name matches in
    /// each of these spellings, if the exact one is missing.
    pub(super) fn get(&mut self, name: &str) -> Option<Entry> {
        let loose = |name: &str| name.to_ascii_lowercase().replace(['_', '-'], ".");
        let wanted = loose(name);
        let similar = || self.entries.iter().find(|(other, _)| loose(other) == wanted);
        let (found, entry) = self.entries.get_key_value(name).or_else(similar)?;
        self.used.insert(found.clone());
        Some(entry.clone())
    }

    /// Whether Kafka finds a setting of a listener under this very name.
    pub(super) fn is_exact(&self, listener: &str, name: &str) -> bool {
        self.is_bitnami || self.entries.contains_key(&prefixed(listener, name))
    }

    pub(super) fn only_of_listener(&mut self, listener: &str, name: &str) -> Option<Entry> {
        self.get(&prefixed(listener, name))
    }

    /// The listener's own value, or else that of the broker.
    pub(super) fn of_listener(&mut self, listener: &str, name: &str) -> Option<Entry> {
        self.only_of_listener(listener, name).or_else(|| self.get(name))
    }

    /// A variable of Bitnami's image, or the contents of the file that its `_FILE` names.
    pub(super) fn of_bitnami(
        &mut self,
        translation: &mut Translation,
        name: &str,
    ) -> Option<Entry> {
        let Some(Entry { label, value: path }) = self.get(&format!("{name}.file")) else {
            return self.get(name);
        };
        let value = read_text(translation, &label, Path::new(&path))?;
        Some(Entry { label, value })
    }

    pub(super) fn leave_out_unused(self, translation: &mut Translation) {
        for (name, entry) in &self.entries {
            if !self.used.contains(name) {
                translation.leave_out(&entry.label, why_unused(name));
            }
        }
    }
}

fn prefixed(listener: &str, name: &str) -> String {
    format!("listener.name.{listener}.{name}").to_ascii_lowercase()
}

fn why_unused(name: &str) -> &'static str {
    match name {
        "super.users" => "without an authorizer, everybody may do everything",
        "sasl.jaas.config" => "a broker reads it only after listener.name.NAME.MECHANISM.",
        "ssl.endpoint.identification.algorithm" => "nodes do not check each other's host names",
        _ => "it has no effect on who may use the listeners of this node",
    }
}

/// The first file of this name in the directories of Bitnami's settings.
pub(super) fn bitnami_file(name: &str) -> Option<PathBuf> {
    let mut paths = BITNAMI_DIRS.iter().map(|dir| Path::new(dir).join(name));
    // A file that cannot be examined counts as present, so that reading it reports why.
    paths.find(|path| fs::try_exists(path).unwrap_or(true))
}

/// Reads the file that the setting `label` names, or rejects that setting.
pub(super) fn read(translation: &mut Translation, label: &str, path: &Path) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    let outcome =
        fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    let error = match outcome {
        Ok(length) if length as u64 <= FILE_BYTES_MAX => return Some(bytes),
        Ok(_) => io::ErrorKind::FileTooLarge.into(),
        Err(error) => error,
    };
    let why = format!("{} cannot be read: {error}", path.display());
    translation.reject(label, &why, "mount the file, readable for the user of the container");
    None
}

/// The same for a text, without the line breaks at its end.
pub(super) fn read_text(translation: &mut Translation, label: &str, path: &Path) -> Option<String> {
    match text::decoded(&read(translation, label, path)?) {
        Ok(text) => Some(text.trim_end_matches(['\r', '\n']).to_owned()),
        Err(why) => {
            let why = format!("{} is not a text: {why}", path.display());
            translation.reject(label, &why, "save it as UTF-8");
            None
        }
    }
}
