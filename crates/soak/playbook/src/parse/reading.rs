//! The state of the parser: files, mistakes, and names that other sections refer to.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

pub(super) use walrus_settings_file::mistake::shown;
use walrus_settings_file::yaml::{Node, NodePosition, Value, position};

use super::mistake::{Mistake, Mistakes, nearest, plain};
use crate::language::{Key, Kind, Without};

/// The flag of variables, which messages name instead of a file.
const SET: &str = "--set";
pub(super) const COMMAND_LINE: NodePosition = NodePosition { file: usize::MAX, node: 0 };

#[derive(Debug, Default)]
pub(super) struct Reading {
    pub(super) files: Vec<(PathBuf, String)>,
    found: Vec<(NodePosition, Mistake)>,
    /// Values with a mistake. Further mistakes in them are not reported.
    unknown: BTreeSet<NodePosition>,
    pub(super) known: Known,
}

/// Takes a name and a value. Returns the value as a node takes it, or what is expected instead.
pub type Check = fn(&str, &str) -> Result<String, String>;

/// The rules of nodes, which this crate does not know.
#[derive(Debug, Clone, Copy)]
pub struct Checks {
    pub setting: Check,
    pub topic_config: Check,
}

/// Names that other sections refer to.
#[derive(Debug, Default)]
pub(super) struct Known {
    /// Topics, with their number of partitions.
    pub(super) topics: BTreeMap<String, u32>,
    pub(super) groups: BTreeSet<String>,
    pub(super) phases: Vec<String>,
    /// Number of local nodes. `None`: a running cluster, whose nodes are unknown.
    pub(super) nodes: Option<u32>,
    /// Whether nodes join during the run.
    pub(super) grows: bool,
    /// Targets with the number of nodes that they need.
    pub(super) needs: Vec<(NodePosition, String, u32)>,
    /// Racks of local nodes.
    pub(super) racks: Vec<String>,
    /// `None` also for Kafka, whose rules are others.
    pub(super) checks: Option<Checks>,
}

impl Reading {
    pub(super) fn wrong(
        &mut self,
        place: NodePosition,
        found: impl Into<String>,
        expected: impl Into<String>,
        nearest: Option<String>,
    ) {
        if self.unknown.contains(&place) {
            return;
        }
        let found = found.into();
        let expected = expected.into();
        let file = self.files.get(place.file).map(|(path, _)| path.display().to_string());
        let file = file.unwrap_or_else(|| SET.into());
        self.found.push((place, Mistake { file, at: None, found, expected, nearest }));
    }

    pub(super) fn add(&mut self, mistake: Mistake) {
        self.found.push((COMMAND_LINE, mistake));
    }

    pub(super) const fn count(&self) -> usize {
        self.found.len()
    }

    /// Reports no further mistakes in this value.
    pub(super) fn leave(&mut self, place: NodePosition) {
        self.unknown.insert(place);
    }

    /// Reports a value that its key does not allow.
    pub(super) fn refuse(&mut self, node: &Node, expected: impl Into<String>) {
        self.wrong(node.place, shown(node), expected, None);
    }

    /// All mistakes, with their lines.
    pub(super) fn mistakes(self) -> Mistakes {
        let Self { files, found, .. } = self;
        let mut mistakes = Vec::new();
        for (place, mut mistake) in found {
            let position = || files.get(place.file).map(|(_, text)| position(text, place.node));
            mistake.at = mistake.at.or_else(position);
            if !mistakes.contains(&mistake) {
                mistakes.push(mistake);
            }
        }
        mistakes.sort_by(|one, other| (&one.file, one.at).cmp(&(&other.file, other.at)));
        Mistakes(mistakes)
    }

    /// Reports targets that need more nodes than there are.
    pub(super) fn check_nodes(&mut self) {
        if self.known.grows {
            return;
        }
        let Some(nodes) = self.known.nodes else { return };
        for (place, found, needed) in std::mem::take(&mut self.known.needs) {
            if needed > nodes {
                self.wrong(
                    place,
                    found,
                    format!("nodes from 1 to {nodes}, which the cluster has"),
                    None,
                );
            }
        }
    }

    /// The entries of a mapping whose keys the user chooses.
    pub(super) fn entries<'n>(&mut self, node: &'n Node, kind: Kind) -> &'n [(Node, Node)] {
        match &node.value {
            Value::Map(entries) => entries,
            Value::Nothing => &[],
            Value::Text(_) | Value::List(_) => {
                self.refuse(node, kind.expected());
                &[]
            }
        }
    }

    /// The entries of a mapping with known keys. `what` names the mapping in messages.
    pub(super) fn fields<'n>(&mut self, node: &'n Node, keys: &[Key], what: &str) -> Fields<'n> {
        let keys = keys.to_vec();
        let mut fields = Fields { place: node.place, keys, given: BTreeMap::new() };
        // Probably misspelled keys, which are not reported as missing too.
        let mut meant = Vec::new();
        for (name, value) in self.entries(node, Kind::Section(&[])) {
            let text = name.text().unwrap_or_default();
            let Some(key) = fields.keys.iter().find(|key| plain(key.name) == plain(text)) else {
                let names: Vec<&str> = fields.keys.iter().map(|key| key.name).collect();
                let expected = format!("a key of {what}: {}", names.join(", "));
                let nearest = nearest(text, names);
                meant.extend(nearest.clone());
                self.wrong(name.place, shown(name), expected, nearest);
                continue;
            };
            if fields.given.insert(key.name, value).is_some() {
                self.wrong(name.place, format!("`{}` again", key.name), "it once", None);
            }
        }
        for key in fields.keys.iter().filter(|key| key.without == Without::Refused) {
            match fields.given.get(key.name) {
                None if meant.iter().any(|meant| meant == key.name) => {}
                None => {
                    let expected = format!("`{}`: {}", key.name, key.about);
                    self.wrong(
                        node.place,
                        format!("{what} without `{}`", key.name),
                        expected,
                        None,
                    );
                }
                Some(given)
                    if matches!(given.value, Value::Nothing) && key.kind != Kind::Nothing =>
                {
                    self.refuse(given, key.kind.expected());
                }
                Some(_) => {}
            }
        }
        fields
    }
}

/// Entries of a mapping, by their keys.
#[derive(Debug)]
pub(super) struct Fields<'n> {
    pub(super) place: NodePosition,
    keys: Vec<Key>,
    given: BTreeMap<&'static str, &'n Node>,
}

impl<'n> Fields<'n> {
    /// The value of a key, if it has one.
    pub(super) fn node(&self, name: &str) -> Option<&'n Node> {
        self.given.get(name).copied().filter(|node| !matches!(node.value, Value::Nothing))
    }

    /// Reads a single value, or the default of the key.
    pub(super) fn value<T>(
        &self,
        reading: &mut Reading,
        name: &str,
        read: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        let key = self.keys.iter().find(|key| key.name == name)?;
        let Some(node) = self.node(name) else {
            return if let Without::Value(text) = key.without { read(text) } else { None };
        };
        let value = node.text().and_then(read);
        if value.is_none() {
            reading.refuse(node, key.kind.expected());
        }
        value
    }

    /// Reads a single value or a list.
    pub(super) fn values<T>(
        &self,
        reading: &mut Reading,
        name: &str,
        read: impl Fn(&str) -> Option<T>,
    ) -> Vec<(&'n Node, T)> {
        let expected = self.keys.iter().find(|key| key.name == name).map(|key| key.kind.expected());
        let nodes = match self.node(name) {
            None => &[],
            Some(Node { value: Value::List(items), .. }) => &items[..],
            Some(node) => std::slice::from_ref(node),
        };
        let mut values = Vec::new();
        for node in nodes {
            match node.text().and_then(&read) {
                Some(value) => values.push((node, value)),
                None => reading.refuse(node, expected.unwrap_or_default()),
            }
        }
        values
    }

    /// Reads settings. `segments: {bytes-max: 1MiB}` becomes `segments.bytes-max`.
    pub(super) fn settings(
        &self,
        reading: &mut Reading,
        name: &str,
        check: Option<Check>,
    ) -> BTreeMap<String, String> {
        let mut settings = BTreeMap::new();
        if let Some(node) = self.node(name) {
            add_settings(reading, "", node, check, &mut settings);
        }
        settings
    }
}

fn add_settings(
    reading: &mut Reading,
    section: &str,
    node: &Node,
    check: Option<Check>,
    settings: &mut BTreeMap<String, String>,
) {
    for (key, value) in reading.entries(node, Kind::Settings) {
        let name = format!("{section}{}", key.text().unwrap_or_default());
        match &value.value {
            Value::Map(_) => add_settings(reading, &format!("{name}."), value, check, settings),
            Value::Text(text) => {
                let checked = check.map_or_else(|| Ok(text.clone()), |check| check(&name, text));
                let text = checked.unwrap_or_else(|expected| {
                    reading.wrong(
                        value.place,
                        format!("`{name}` with {}", shown(value)),
                        expected,
                        None,
                    );
                    text.clone()
                });
                if settings.insert(name, text).is_some() {
                    reading.wrong(key.place, format!("{} again", shown(key)), "it once", None);
                }
            }
            Value::Nothing | Value::List(_) => reading.refuse(value, "one value"),
        }
    }
}
