//! A file has one job, and a reader sees all of it.
//!
//! Clippy counts the lines of functions (`clippy.toml`); here only those are counted that are
//! exempt from it.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};

use crate::sources;

const LINES_MAX: usize = 600;

/// Longer files, and how long each may be. May only shrink.
const LONGER: &[(&str, usize)] = &[];

/// Files with functions that clippy finds too long, and how many: tables, a row for each case. May
/// only shrink.
const LONG_FUNCTIONS: &[(&str, usize)] = &[
    ("crates/node/frontend/src/api/mod.rs", 1),
    ("crates/soak/checker/src/check/tests.rs", 1),
    ("tests/interop/differential/cases/mod.rs", 1),
    ("tests/nodes/keys/groups.rs", 1),
    ("tests/nodes/keys/table.rs", 2),
];

/// What differs between the exceptions that are listed and those that there are.
fn differences(listed: &[(&str, usize)], found: &BTreeMap<&str, usize>, unit: &str) -> Vec<String> {
    let is_listed = |path: &str, count| {
        listed.iter().any(|(listed_path, max)| *listed_path == path && count <= *max)
    };
    let more = found.iter().filter(|(path, count)| !is_listed(path, **count));
    let more = more.map(|(path, count)| format!("{path}: {count} {unit}"));
    let less = listed.iter().filter(|(path, _)| !found.contains_key(path));
    more.chain(less.map(|(path, _)| format!("{path} is no exception any more: take it out")))
        .collect()
}

#[test]
fn no_file_is_longer_than_600_lines() -> Result<()> {
    let files = sources::files(".rs")?;
    let lengths = files.iter().map(|file| (file.path.as_str(), file.text.lines().count()));
    let longer = lengths.filter(|(_, lines)| *lines > LINES_MAX).collect();
    let wrong = differences(LONGER, &longer, "lines: split it by its jobs");
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

#[test]
fn only_tables_are_long_functions() -> Result<()> {
    let files = sources::files(".rs")?;
    let exempt = concat!("expect(clippy::", "too_many_lines");
    let counts = files.iter().map(|file| (file.path.as_str(), file.text.matches(exempt).count()));
    let long = counts.filter(|(_, count)| *count > 0).collect();
    let wrong = differences(LONG_FUNCTIONS, &long, "functions that are too long: split them");
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}
