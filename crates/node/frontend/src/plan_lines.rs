//! Lines that the plans of edits, schemas and links have in common.

use std::collections::BTreeMap;

/// One line for each value that differs, as `OWNER: KEY: OLD -> NEW`. Added keys come last.
pub fn differences(
    owner: &str,
    old: &BTreeMap<String, String>,
    new: &BTreeMap<String, String>,
) -> Vec<String> {
    let added_keys = new.keys().filter(|key| !old.contains_key(*key));
    let mut lines = Vec::new();
    for key in old.keys().chain(added_keys) {
        let before = old.get(key);
        let after = new.get(key);
        if before != after {
            lines.push(format!("{owner}: {key}: {} -> {}", shown(before), shown(after)));
        }
    }
    lines
}

fn shown(value: Option<&String>) -> &str {
    value.map_or("not set", String::as_str)
}
