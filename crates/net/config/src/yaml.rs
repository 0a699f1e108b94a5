//! Flattens the YAML file: `section.key`, the value as text, and its line.

use std::{collections::BTreeSet, path::Path, sync::Arc};

use serde_yaml::Value;
use walrus_settings_file::{text as settings, yaml};

use super::{ConfigError, Source, client_listeners::LISTENERS};

/// One value of the file.
pub(super) struct YamlValue {
    pub(super) key: String,
    /// The value as text, or why it is not a single value.
    pub(super) value: Result<String, String>,
    pub(super) line: usize,
    /// Whether nothing follows the key, as when a template has had no value for it.
    pub(super) is_blank: bool,
}

impl YamlValue {
    /// Whether it is in the section `listeners`, whose keys are names that the user chooses.
    pub(super) fn is_of_listener(&self) -> bool {
        self.key.strip_prefix(LISTENERS).is_some_and(|rest| rest.starts_with('.'))
    }
}

/// All values, in the order of the file.
pub(super) fn leaves(path: &Arc<Path>, text: &str) -> Result<Vec<YamlValue>, ConfigError> {
    let syntax =
        |line, why: String| ConfigError::Syntax { place: Source::line_of(path, line), why };
    let root: Value = serde_yaml::from_str(text).map_err(|error| {
        let line = error.location().map_or(0, |at| at.line());
        let (line, why) = cause(text, line).unwrap_or_else(|| (line, error.to_string()));
        syntax(line, why)
    })?;
    let sections = match &root {
        Value::Null => return Ok(Vec::new()),
        Value::Mapping(sections) => sections,
        _ => {
            return Err(syntax(
                1,
                "the file must be a mapping of sections, like \"client:\"".into(),
            ));
        }
    };
    let mut leaves = Vec::new();
    let mut seen = BTreeSet::new();
    for (section, value) in sections {
        let section = name(section);
        let entries: Vec<(Vec<String>, &Value)> = match value {
            Value::Mapping(entries) => {
                let entry = |(key, value)| named_values(vec![section.clone(), name(key)], value);
                entries.iter().flat_map(entry).collect()
            }
            Value::Null => Vec::new(),
            value => vec![(vec![section.clone()], value)],
        };
        for (place, value) in entries {
            let key = place.join(".");
            let line = line_of(text, &place);
            let again = !seen.insert(key.clone());
            let is_blank = value.is_null() || value.as_str() == Some("");
            let value = if again { Err("is given twice".into()) } else { scalar(value) };
            leaves.push(YamlValue { key, value, line, is_blank });
        }
    }
    Ok(leaves)
}

/// A message for common mistakes, if the parser stopped at `line` because of one.
fn cause(text: &str, line: usize) -> Option<(usize, String)> {
    let lines = (1..=line + 1).zip(text.lines());
    lines.filter(|(_, line)| !line.trim_start().starts_with('#')).find_map(|(at, line)| {
        if settings::is_indented_by_tab(line) {
            Some((at, "the line is indented with a tab, which YAML forbids: use spaces".into()))
        } else {
            settings::stray(line).map(|why| (at, why.into()))
        }
    })
}

/// The values at `place`: usually one, but a listener has several below its name.
fn named_values(place: Vec<String>, value: &Value) -> Vec<(Vec<String>, &Value)> {
    match value {
        Value::Mapping(values) if place[0] == LISTENERS => {
            let below = |key| place.iter().cloned().chain([name(key)]).collect();
            values.iter().map(|(key, value)| (below(key), value)).collect()
        }
        _ => vec![(place, value)],
    }
}

fn name(key: &Value) -> String {
    scalar(key).unwrap_or_else(|_| "?".into())
}

fn scalar(value: &Value) -> Result<String, String> {
    match value {
        Value::Null => Ok(String::new()),
        Value::Bool(value) => Ok(value.to_string()),
        Value::Number(value) => Ok(value.to_string()),
        Value::String(value) => Ok(value.clone()),
        Value::Sequence(values) => {
            let words: Result<Vec<String>, String> = values.iter().map(scalar).collect();
            words.map(|words| words.join(","))
        }
        Value::Mapping(_) | Value::Tagged(_) => {
            Err("must be one value or a list, not a mapping".into())
        }
    }
}

/// The line of the value at `place`, counted from 1; 0 if it is unknown.
fn line_of(text: &str, place: &[String]) -> usize {
    let root = yaml::read(0, text).ok();
    let node =
        root.as_ref().and_then(|root| place.iter().try_fold(root, |node, key| node.get(key)));
    node.map_or(0, |node| yaml::position(text, node.place.node).0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, expected: &[&str]) {
        let path: Arc<Path> = Path::new("w.yaml").into();
        let leaves = leaves(&path, text).unwrap();
        let show = |leaf: &YamlValue| match &leaf.value {
            Ok(value) => format!("{} {}={value}", leaf.line, leaf.key),
            Err(why) => format!("{} {} {why}", leaf.line, leaf.key),
        };
        assert_eq!(leaves.iter().map(show).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn every_value_has_its_line_number() {
        check("", &[]);
        check("# nothing\n", &[]);
        check("client:\n", &[]);
        check(
            "# c\nclient:\n  host: ::1 # c\n\n  \"port\": 1\nraft: {host: a,\n  port: 2}\n",
            &["3 client.host=::1", "5 client.port=1", "6 raft.host=a", "7 raft.port=2"],
        );
        check("client.port: 9\n", &["1 client.port=9"]);
        check("node-id: 3\n", &["1 node-id=3"]);
        check("a:\n  b: [x, 1]\n  c: ~\n  d: true\n", &["2 a.b=x,1", "3 a.c=", "4 a.d=true"]);
        check(
            "listeners:\n  in:\n    bind: h:1\n    advertise: i:2\n",
            &["3 listeners.in.bind=h:1", "4 listeners.in.advertise=i:2"],
        );
        check("a:\n  b:\n    c: 1\n", &["3 a.b must be one value or a list, not a mapping"]);
        check("a.b: 1\na:\n  b: 2\n", &["1 a.b=1", "3 a.b is given twice"]);
    }

    #[test]
    fn a_file_that_is_not_a_mapping_is_refused_with_its_line() {
        let path: Arc<Path> = Path::new("w.yaml").into();
        for (text, line) in [("- 1\n", 1), ("a: 1\nb: [\n", 3), ("a:\n  b: 1\n  b: 2\n", 2)] {
            let error = leaves(&path, text).err().unwrap();
            let ConfigError::Syntax { place: Source::File { line: at, .. }, .. } = &error else {
                panic!("{error}")
            };
            assert!(at.abs_diff(line) <= 1, "{text:?}: {error}");
        }
    }
}
