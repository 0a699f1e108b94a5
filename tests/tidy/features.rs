//! Cargo builds a dependency once for each set of features that somebody asks for. Whichever
//! program is built first, and whether it is built alone or with all others, the sets are the same.

use std::{collections::BTreeSet, process::Command};

use anyhow::{Result, ensure};

const PROGRAMS: [&str; 4] = ["walrusd", "walrusctl", "walrus-tui", "walrus-load"];
/// The crates whose dependencies take minutes to compile.
const LARGE: [&str; 7] = [
    "walrus-broker",
    "walrus-frontend",
    "walrus-operator",
    "walrusd",
    "walrusctl",
    "walrus-tui",
    "walrus-tests",
];

/// Each package that these flags select, with its features.
fn packages(flags: &[&str]) -> Result<BTreeSet<String>> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["tree", "--locked", "--prefix", "none", "--format", "{p} with the features {f}"]);
    let output = cargo.args(flags).current_dir(env!("CARGO_MANIFEST_DIR")).output()?;
    ensure!(output.status.success(), "cargo tree: {}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout)?;
    Ok(tree.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}

#[test]
fn a_program_built_alone_shares_every_dependency_with_the_whole_workspace() -> Result<()> {
    let mut twice = Vec::new();
    // What macros and build scripts need is built for them alone, so it is compared by itself.
    for edges in ["normal,no-proc-macro", "normal,build"] {
        let tested = format!("{edges},dev");
        let all_built = packages(&["--workspace", "--edges", edges])?;
        let all_tested = packages(&["--workspace", "--edges", &tested])?;
        for name in PROGRAMS {
            let alone = packages(&["-p", name, "--edges", edges])?;
            ensure!(alone.len() > 20, "{name} has dependencies, and they are listed");
            twice.extend(alone.difference(&all_built).map(|found| format!("{name}: {found}")));
            twice.extend(alone.difference(&all_tested).map(|found| format!("{name}: {found}")));
        }
    }
    ensure!(
        twice.is_empty(),
        "cargo builds these a second time; name the features that the workspace has beyond them in \
         crates/deps/Cargo.toml:\n{}",
        twice.join("\n")
    );
    Ok(())
}

/// CONTRIBUTING.md names `cargo test -p CRATE` as the quickest check.
#[test]
fn the_tests_of_a_large_crate_share_every_dependency_with_the_whole_workspace() -> Result<()> {
    let all = packages(&["--workspace", "--edges", "normal,build,dev"])?;
    for name in LARGE {
        let alone = packages(&["-p", name, "--edges", "normal,build,dev"])?;
        let twice: Vec<_> = alone.difference(&all).collect();
        ensure!(twice.is_empty(), "cargo test -p {name} builds these a second time: {twice:#?}");
    }
    Ok(())
}
