//! Lines that the plans of edits, schemas and links have in common.

use std::collections::BTreeMap;

/// The values that differ, as `OF: KEY: OLD -> NEW`.
pub fn differences(
    of: &str,
    old: &BTreeMap<String, String>,
    new: &BTreeMap<String, String>,
) -> Vec<String> {
    let keys = old.keys().chain(new.keys().filter(|key| !old.contains_key(*key)));
    let lines = keys.filter(|key| old.get(*key) != new.get(*key)).map(|key| {
        let [old, new] = [old, new].map(|set| set.get(key).map_or("not set", String::as_str));
        format!("{of}: {key}: {old} -> {new}")
    });
    lines.collect()
}
