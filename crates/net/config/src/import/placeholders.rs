//! Fills in placeholders such as `${env:ZONE}`, as Kafka's config providers do.
//!
//! A placeholder that stayed would become a rack or a directory with that very name.

use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
    path::Path,
};

use walrus_host::fs;
use walrus_settings_file::{properties::java_values, text};

use super::{
    classes::{self, Class},
    earlier_data,
    given::Entry,
    listeners::items,
    reasons,
    translation::Translation,
};

/// What shells, Kubernetes, templates and wurstmeister's image would have replaced.
const OTHER_PLACEHOLDERS: [&str; 4] = ["${", "$(", "{{", "_{"];

/// The config providers that come with Kafka.
#[derive(Debug, Clone, Copy)]
enum Provider {
    Variable,
    File,
    Directory,
}

struct Sources<'a> {
    /// The classes of the declared providers, by their names.
    classes: BTreeMap<String, String>,
    /// `None` if this process does not run where the broker does.
    env: Option<&'a BTreeMap<OsString, OsString>>,
}

/// Fills in all placeholders, and rejects those that cannot be filled in where that matters.
pub(super) fn fill(translation: &mut Translation, env: Option<&BTreeMap<OsString, OsString>>) {
    let sources = Sources { classes: take_providers(translation), env };
    for (name, Entry { label, value }) in translation.given.entries.clone() {
        if matches!(name.as_str(), "log.dirs" | "log.dir") && has_data_as_written(&value) {
            let why = "the node has its data in the directory whose name is the placeholder itself";
            translation.break_promise(&label, why, "move the data, and name the new directory");
            continue;
        }
        let is_security = reasons::is_about_security(&name);
        let is_used = match classes::of(&name) {
            Some(Class::Translated | Class::Promise(_)) => true,
            // The secrets of a file are never translated.
            Some(Class::Security) => env.is_some(),
            Some(Class::Harmless(_)) | None => false,
        };
        // A password may have any characters.
        let is_unfilled = |text: &str| !is_security && has_placeholder(text);
        let why = match sources.filled(&value) {
            Ok(filled) if is_unfilled(&filled) => {
                "it is not one of Kafka's config providers".into()
            }
            Ok(filled) => {
                replace(
                    translation,
                    name,
                    Entry { label, value: filled.trim().to_owned() },
                    &value,
                );
                continue;
            }
            Err(why) => why,
        };
        if !is_used {
            continue;
        }
        let why = format!("its placeholder cannot be filled in: {why}");
        if is_security {
            translation.reject(&label, &why, "give the value itself");
        } else {
            translation.break_promise(&label, &why, "give the value itself");
        }
    }
}

fn replace(translation: &mut Translation, name: String, filled: Entry, written: &str) {
    if filled.value.is_empty() && !written.is_empty() {
        translation.break_promise(&filled.label, "its placeholder is empty", "give it a value");
    } else {
        translation.given.entries.insert(name, filled);
    }
}

fn has_placeholder(text: &str) -> bool {
    OTHER_PLACEHOLDERS.iter().any(|start| text.contains(start))
}

/// Earlier versions took a placeholder for a part of the directory's name.
fn has_data_as_written(directories: &str) -> bool {
    let Some(first) = items(directories).next() else { return false };
    has_placeholder(directories) && earlier_data::has_nodes(Path::new(first))
}

fn take_providers(translation: &mut Translation) -> BTreeMap<String, String> {
    translation.take("config.providers");
    let mut classes = BTreeMap::new();
    translation.given.entries.retain(|name, entry| {
        let Some(rest) = name.strip_prefix("config.providers.") else { return true };
        if let Some(provider) = rest.strip_suffix(".class") {
            classes.insert(provider.to_owned(), entry.value.clone());
        }
        false
    });
    classes
}

impl Sources<'_> {
    /// Replaces each `${PROVIDER:KEY}` and `${PROVIDER:PATH:KEY}`. The error has no value.
    fn filled(&self, written: &str) -> Result<String, String> {
        let mut filled = String::new();
        let mut rest = written;
        while let Some((before, open)) = rest.split_once("${")
            && let Some((inside, after)) = open.split_once('}')
            && let Some((provider, place)) = inside.split_once(':')
        {
            filled += before;
            filled += &self.look_up(provider, place)?;
            rest = after;
        }
        Ok(filled + rest)
    }

    fn look_up(&self, provider: &str, place: &str) -> Result<String, String> {
        let Some(provider) = self.provider(provider) else {
            return Err(
                "Walrus has only Kafka's providers for variables, files and directories".into()
            );
        };
        let Some(env) = self.env else {
            return Err("only --variables reads the variables and files of this machine".into());
        };
        let (path, key) = place.split_once(':').unwrap_or(("", place));
        match provider {
            Provider::Variable => {
                let value = env.get(OsStr::new(key)).and_then(|value| value.to_str());
                value.map(str::to_owned).ok_or_else(|| format!("the variable {key} is not set"))
            }
            Provider::File => {
                let value = java_values(&read(Path::new(path))?).remove(&key.to_lowercase());
                value.ok_or_else(|| format!("{path:?} does not have {key}"))
            }
            Provider::Directory => read(&Path::new(path).join(key)),
        }
    }

    /// A provider without a declaration is recognised by its usual name.
    fn provider(&self, name: &str) -> Option<Provider> {
        let name = name.to_ascii_lowercase();
        let class = self.classes.get(&name).and_then(|class| class.rsplit('.').next());
        match class.unwrap_or(&name) {
            "EnvVarConfigProvider" | "env" => Some(Provider::Variable),
            "FileConfigProvider" | "file" => Some(Provider::File),
            "DirectoryConfigProvider" | "dir" | "directory" => Some(Provider::Directory),
            _ => None,
        }
    }
}

fn read(path: &Path) -> Result<String, String> {
    let read = fs::File::open(path).and_then(text::verbatim);
    read.map_err(|error| format!("{path:?} cannot be read: {error}"))
}
