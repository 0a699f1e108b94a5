//! A translation in progress: what is left of Kafka's settings, and what has become of the others.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{
    earlier_data,
    given::{Entry, Given},
    reasons,
    secured::Secrets,
};
use crate::{Config, Source, load::Listed};

/// The settings of a node that correspond to those of a Kafka broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Imported {
    /// A file that `--config` accepts.
    pub yaml: String,
    /// One sentence for each setting that is left out or has changed its meaning.
    pub notes: Vec<String>,
    /// What must be written before a node starts with the file.
    pub secrets: Option<Secrets>,
}

/// Kafka's settings are invalid, or a node would not do what they promise.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("Kafka's settings cannot be translated:\n  {}", .0.join("\n  "))]
pub struct Untranslatable(pub(super) Vec<String>);

/// Where Kafka's settings come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Input {
    File,
    Variables,
}

/// An obstacle that 0.4.0 did not know.
struct BrokenPromise {
    label: String,
    why: String,
    next: String,
}

pub(super) struct Translation {
    pub(super) input: Input,
    /// Each step takes the entries that it deals with.
    pub(super) given: Given,
    pub(super) config: Config,
    pub(super) secrets: Option<Secrets>,
    /// The settings that are set, each with what it was made from.
    origins: BTreeMap<&'static str, String>,
    notes: Vec<String>,
    obstacles: Vec<String>,
    broken: Vec<BrokenPromise>,
    /// What the node does not obey although it starts, for `node.unkept-promises`.
    pub(super) unkept: Vec<String>,
}

impl Translation {
    pub(super) fn new(input: Input, given: Given) -> Self {
        Self {
            input,
            given,
            config: Config::default(),
            secrets: None,
            origins: BTreeMap::new(),
            notes: Vec::new(),
            obstacles: Vec::new(),
            broken: Vec::new(),
            unkept: Vec::new(),
        }
    }

    pub(super) fn take(&mut self, name: &str) -> Option<Entry> {
        self.given.entries.remove(name)
    }

    /// Takes the first of several names for the same thing, and leaves out the others.
    pub(super) fn take_first<'a>(&mut self, names: &[&'a str]) -> Option<(&'a str, Entry)> {
        let mut first: Option<(&str, Entry)> = None;
        for &name in names {
            let Some(entry) = self.take(name) else { continue };
            match &first {
                Some((_, winner)) => {
                    self.leave_out(&entry.label, &format!("{} overrides it", winner.label));
                }
                None => first = Some((name, entry)),
            }
        }
        first
    }

    /// How the user would write a setting that is not given.
    pub(super) fn label(&self, name: &str) -> String {
        match self.input {
            Input::File => name.to_owned(),
            Input::Variables => format!("KAFKA_{}", name.to_ascii_uppercase().replace('.', "_")),
        }
    }

    /// Sets a setting of the node.
    ///
    /// # Errors
    /// What the value must be.
    pub(super) fn try_set(
        &mut self,
        key: &'static str,
        value: &str,
        origin: &str,
    ) -> Result<(), String> {
        let put = self.config.put(|setting| setting.key == key, Source::Default, value);
        put.expect("the key belongs to a setting").map_err(|problem| problem.why)?;
        self.origins.insert(key, origin.to_owned());
        Ok(())
    }

    /// Sets a setting without which the node would be another one.
    pub(super) fn set(&mut self, key: &'static str, value: &str, origin: &str) {
        if let Err(why) = self.try_set(key, value, origin) {
            self.reject(origin, &format!("it becomes {key}, which {why}"), "correct it");
        }
    }

    /// What a setting of the node was made from; `None` if it has its default.
    pub(super) fn origin(&self, key: &str) -> Option<String> {
        self.origins.get(key).cloned()
    }

    pub(super) fn leave_out(&mut self, label: &str, why: &str) {
        let verb = match self.input {
            Input::File => "left out",
            Input::Variables => "ignored",
        };
        self.notes.push(format!("{label} is {verb}: {why}"));
    }

    /// Tells the user something about a setting that is translated.
    pub(super) fn remark(&mut self, label: &str, remark: &str) {
        push_once(&mut self.notes, format!("{label}: {remark}"));
    }

    /// Makes the translation fail. It continues, so that the user sees all obstacles at once.
    pub(super) fn reject(&mut self, label: &str, why: &str, next: &str) {
        push_once(&mut self.obstacles, format!("{label}: {why}\n    next: {next}"));
    }

    /// As [`Self::reject`], unless the node has data from a version that started in spite of this.
    /// The caller continues with the settings that such a node had.
    pub(super) fn break_promise(&mut self, label: &str, why: &str, next: &str) {
        self.broken.push(BrokenPromise { label: label.into(), why: why.into(), next: next.into() });
    }

    /// Needs the id and the directory of the node.
    pub(super) fn has_earlier_data(&self) -> bool {
        let node = &self.config.node;
        self.origins.contains_key("node.data-dir") && earlier_data::is_in(&node.data_dir, node.id)
    }

    fn settle_broken_promises(&mut self) {
        let has_earlier_data = self.has_earlier_data();
        for BrokenPromise { label, why, next } in std::mem::take(&mut self.broken) {
            if !has_earlier_data {
                self.reject(&label, &why, &next);
                continue;
            }
            let remark =
                format!("{why}; the node starts only because it has earlier data; next: {next}");
            self.remark(&label, &remark);
            if !self.unkept.contains(&label) {
                self.unkept.push(label);
            }
        }
        if !self.unkept.is_empty() {
            self.set("node.unkept-promises", &self.unkept.join(","), "data of an earlier version");
        }
    }

    pub(super) fn finish(mut self) -> Result<Imported, Untranslatable> {
        self.settle_broken_promises();
        // After an obstacle some settings are missing, and would cause further messages.
        if self.obstacles.is_empty() {
            for problem in self.config.problems() {
                let label = self.origin(&problem.key).unwrap_or_else(|| "a default".into());
                self.reject(&label, &problem.to_string(), "correct it");
            }
        }
        if !self.obstacles.is_empty() {
            return Err(Untranslatable(self.obstacles));
        }
        for (name, entry) in std::mem::take(&mut self.given.entries) {
            self.leave_out(&entry.label, reasons::of(&name));
        }
        for (label, why) in std::mem::take(&mut self.given.skipped) {
            self.leave_out(&label, &why);
        }
        Ok(Imported { yaml: self.yaml(), notes: self.notes, secrets: self.secrets })
    }

    /// The settings that are set, with their origins as comments. Scalars are written as JSON,
    /// which is valid YAML.
    fn yaml(&self) -> String {
        let mut text = String::new();
        let mut open_section = "";
        for Listed { key, value, .. } in self.config.listed() {
            let Some(origin) = self.origins.get(key) else { continue };
            if let Some((section, name)) = key.split_once('.') {
                if section != open_section {
                    text += &format!("{section}:\n");
                    open_section = section;
                }
                text += &format!("  {name}: {value}  # {origin}\n");
            } else if let Value::Array(items) = value {
                text += &format!("{key}:  # {origin}\n");
                for item in items {
                    text += &format!("  - {item}\n");
                }
            }
        }
        text
    }
}

/// Several listeners find the same fault in a setting that they share.
fn push_once(messages: &mut Vec<String>, message: String) {
    if !messages.contains(&message) {
        messages.push(message);
    }
}
