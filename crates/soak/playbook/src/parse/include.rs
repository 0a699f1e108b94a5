//! Merges a playbook with its included files, and replaces variables by their values.

use std::{
    collections::BTreeMap,
    io,
    path::{Component, Path, PathBuf},
};

use walrus_settings_file::{
    syntax,
    yaml::{self, Node, NodePosition, Value},
};

use super::{
    Variables,
    mistake::{Mistake, nearest},
    reading::{COMMAND_LINE, Reading},
};
use crate::language::Kind;

/// Files of a playbook. A file that is included several times counts each time.
const FILES_MAX: usize = 100;

/// Reserved variable: the node's number in `cluster.commands`.
pub(super) const NODE: &str = "node";

/// Reads a playbook with its included files. Keys of a file override the included ones; lists are
/// replaced, not joined.
pub(super) fn read(
    reading: &mut Reading,
    path: &Path,
    files: &dyn Fn(&Path) -> io::Result<String>,
) -> Node {
    let nothing = Node { place: COMMAND_LINE, value: Value::Nothing };
    let text = match files(path) {
        Ok(text) => text,
        Err(error) => {
            let file = path.display().to_string();
            let found = unreadable(&error);
            let expected = "a playbook".to_owned();
            reading.add(Mistake { file, at: None, found, expected, nearest: None });
            return nothing;
        }
    };
    file(reading, path, text, &mut Vec::new(), files).unwrap_or(nothing)
}

fn file(
    reading: &mut Reading,
    path: &Path,
    text: String,
    including: &mut Vec<PathBuf>,
    files: &dyn Fn(&Path) -> io::Result<String>,
) -> Option<Node> {
    let number = reading.files.len();
    let mut root = match yaml::read(number, &text) {
        Ok(root) => root,
        Err(error) => {
            reading.add(syntax::mistake(path, &text, &error));
            return None;
        }
    };
    reading.files.push((path.to_owned(), text));
    including.push(normal(path));
    for included in take_includes(reading, &mut root) {
        let named = included.text().unwrap_or_default();
        let other = path.parent().unwrap_or(Path::new("")).join(named);
        let wrong = if including.contains(&normal(&other)) {
            Some("a file that does not include this one")
        } else if reading.files.len() >= FILES_MAX {
            Some("100 included files at most")
        } else {
            None
        };
        if let Some(expected) = wrong {
            reading.refuse(&included, expected);
            continue;
        }
        match files(&other) {
            Ok(text) => {
                if let Some(more) = file(reading, &other, text, including, files) {
                    root = merged(root, more);
                }
            }
            Err(error) => {
                let found = format!("`{named}`: {}", unreadable(&error));
                reading.wrong(included.place, found, "a file, relative to this one", None);
            }
        }
    }
    including.pop();
    Some(root)
}

fn unreadable(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::NotFound => "no such file".into(),
        _ => format!("a file that cannot be read: {error}"),
    }
}

/// Removes `.` and `..`, so that each file has one name.
fn normal(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for part in path.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir if normal.file_name().is_some() => {
                normal.pop();
            }
            part => normal.push(part),
        }
    }
    normal
}

/// Removes the names of included files from the tree, and returns them. Later files override
/// earlier ones.
fn take_includes(reading: &mut Reading, root: &mut Node) -> Vec<Node> {
    let Value::Map(entries) = &mut root.value else { return Vec::new() };
    let is_include = |(key, _): &(Node, Node)| {
        key.text().is_some_and(|text| text.eq_ignore_ascii_case("include"))
    };
    let Some(at) = entries.iter().position(is_include) else { return Vec::new() };
    let given = entries.remove(at).1;
    let mut files = match given.value {
        Value::List(items) => items,
        Value::Nothing => Vec::new(),
        Value::Text(_) | Value::Map(_) => vec![given],
    };
    files.retain(|file| {
        let is_text = file.text().is_some_and(|text| !text.is_empty());
        if !is_text {
            reading.refuse(file, Kind::Texts.expected());
        }
        is_text
    });
    files.reverse();
    files
}

/// Adds the entries of `more` that `own` does not have. They come first, so that included phases
/// run first.
pub(super) fn merged(own: Node, more: Node) -> Node {
    let place = own.place;
    let value = match (own.value, more.value) {
        (Value::Map(own), Value::Map(more)) => {
            let mut entries = more;
            for (key, value) in own {
                match entries.iter().position(|(known, _)| known.text() == key.text()) {
                    Some(at) => {
                        let (_, known) = entries.remove(at);
                        entries.insert(at, (key, merged(value, known)));
                    }
                    None => entries.push((key, value)),
                }
            }
            Value::Map(entries)
        }
        (Value::Nothing, more) => more,
        (own, _) => own,
    };
    Node { place, value }
}

/// Replaces each `${name}` by its value from the command line or from `vars`.
pub(super) fn with_variables(reading: &mut Reading, mut root: Node, set: &Variables) -> Node {
    let Value::Map(entries) = &mut root.value else { return root };
    let is_vars =
        |(key, _): &(Node, Node)| key.text().is_some_and(|text| text.eq_ignore_ascii_case("vars"));
    let vars = entries.iter().position(is_vars).map(|at| entries.remove(at).1);
    let mut values = BTreeMap::new();
    if let Some(vars) = &vars {
        for (key, value) in reading.entries(vars, Kind::Settings) {
            match (key.text(), value.text()) {
                (Some(NODE) | None, _) => reading.refuse(key, "the name of a variable, not `node`"),
                (Some(name), Some(text)) if !text.contains("${") => {
                    values.insert(name.to_owned(), text.to_owned());
                }
                (Some(name), _) => {
                    // The variable is still defined, so that its uses are not reported as well.
                    values.insert(name.to_owned(), String::new());
                    if !set.contains_key(name) {
                        reading.refuse(value, "one value, without other variables");
                    }
                }
            }
        }
    }
    for (name, value) in set {
        if values.insert(name.clone(), value.clone()).is_none() {
            let names: Vec<&str> =
                values.keys().map(String::as_str).filter(|key| key != name).collect();
            let expected = match names.join(", ") {
                none if none.is_empty() => "no variable: the playbook has none".to_owned(),
                names => format!("a variable of the playbook: {names}"),
            };
            reading.wrong(COMMAND_LINE, format!("`{name}`"), expected, nearest(name, names));
        }
    }
    replace(reading, &mut root, &values);
    root
}

fn replace(reading: &mut Reading, node: &mut Node, values: &BTreeMap<String, String>) {
    let place = node.place;
    match &mut node.value {
        Value::Nothing => {}
        Value::Text(text) => {
            if text.contains("${") {
                let before = reading.count();
                *text = replaced(reading, place, text, values);
                if reading.count() > before {
                    reading.leave(place);
                }
            }
        }
        Value::List(items) => {
            for item in items {
                replace(reading, item, values);
            }
        }
        Value::Map(entries) => {
            for (key, value) in entries {
                replace(reading, key, values);
                replace(reading, value, values);
            }
        }
    }
}

/// `$${` stands for `${`.
fn replaced(
    reading: &mut Reading,
    place: NodePosition,
    text: &str,
    values: &BTreeMap<String, String>,
) -> String {
    let mut whole = String::new();
    let mut rest = text;
    while let Some(at) = rest.find("${") {
        let before = &rest[..at];
        let after = &rest[at + 2..];
        if let Some(before) = before.strip_suffix('$') {
            whole += before;
            whole += "${";
            rest = after;
            continue;
        }
        whole += before;
        let Some((name, after)) = after.split_once('}') else {
            reading.wrong(place, "`${` without `}`", "a variable, like `${rate}`", None);
            return whole;
        };
        match values.get(name.trim()) {
            Some(value) => whole += value,
            None if name == NODE => whole += "${node}",
            None => {
                let names = values.keys().map(String::as_str);
                let nearest = nearest(name, names);
                let expected = "a variable of `vars`; `$${` stands for `${` itself";
                reading.wrong(place, format!("`${{{name}}}`"), expected, nearest);
            }
        }
        rest = after;
    }
    whole + rest
}
