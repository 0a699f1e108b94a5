//! Which crate may use which, as "The tree" in ARCHITECTURE.md states it.
//!
//! Only what is compiled into a crate counts. Its tests may use any other crate.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    path::Path,
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::sources::root;

/// The floors from the bottom up, as directories. A crate uses its own floor and those below it.
/// The longest directory that contains a crate decides its floor.
const FLOORS: &[&[&str]] = &[
    &["crates/types", "crates/deps", "crates/disk"],
    &["crates/wire", "storage"],
    &["crates/host", "crates/host-bucket"],
    &["crates/core"],
    &["crates/testing"],
    &["crates/net"],
    &["crates/soak"],
    &["crates/node/raft", "crates/node/bucket"],
    &["crates/node/broker"],
    &["crates/node/frontend"],
    &["crates/node/links"],
    &["crates/node/operator"],
    &["walrusd"],
    &["walrusctl"],
    &["walrus-tui"],
    &["crates/soak/simulation", "tests"],
];

/// Crates that do not use certain lower ones, not even through others.
struct Ban {
    users: &'static [&'static str],
    used: &'static [&'static str],
    why: &'static str,
}

const BANS: &[Ban] = &[
    Ban {
        users: &["crates/node/broker"],
        used: &["crates/net/admin-api"],
        why: "each change of a document would compile the broker again; use admin-parts",
    },
    Ban {
        users: &["crates/core"],
        used: &["crates/disk", "crates/host", "storage"],
        why: "core decides without sockets, files and clocks",
    },
    Ban {
        users: &["crates/node", "walrusd"],
        used: &["crates/soak"],
        why: "a node does not contain what tests it",
    },
    Ban {
        users: &["walrusctl", "walrus-tui"],
        used: &["crates/node", "walrusd"],
        why: "the operator's programs reach a node only through its ports",
    },
    Ban {
        users: &["walrusctl", "walrus-tui"],
        used: &[
            "storage",
            "crates/host-bucket",
            "crates/core/controller",
            "crates/core/groups",
            "crates/core/replication",
        ],
        why: "somebody who has only Kafka would compile the heart of the broker",
    },
    Ban {
        users: &["walrusd"],
        used: &["crates/net/admin-client", "crates/net/observer", "crates/net/sso"],
        why: "the README's first command would compile what only the tools use",
    },
    Ban {
        users: &["walrusd", "walrusctl", "walrus-tui", "crates/soak/load"],
        used: &["crates/soak/simulation", "crates/soak/machines", "crates/testing"],
        why: "no shipped program contains simulated machines or test helpers",
    },
];

/// The directory of each crate, with the directories of the crates that it uses directly.
type Crates = BTreeMap<String, BTreeSet<String>>;

/// What the manifests of the workspace say.
fn workspace() -> Result<Crates> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["metadata", "--no-deps", "--format-version", "1"]);
    let output = cargo.current_dir(root()).output()?;
    ensure!(output.status.success(), "cargo metadata: {}", String::from_utf8_lossy(&output.stderr));
    let metadata: Value = serde_json::from_slice(&output.stdout)?;
    let top = metadata["workspace_root"].as_str().context("the workspace has a root")?;
    let relative = |path: &str| -> Result<String> {
        Ok(Path::new(path).strip_prefix(top)?.display().to_string())
    };

    let mut crates = Crates::new();
    for package in metadata["packages"].as_array().context("the workspace has packages")? {
        let manifest = package["manifest_path"].as_str().context("a package has a manifest")?;
        let mut used = BTreeSet::new();
        for dependency in package["dependencies"].as_array().context("a list of dependencies")? {
            // Only the crates of this repository have a path.
            if let Some(path) = dependency["path"].as_str()
                && dependency["kind"] != "dev"
            {
                used.insert(relative(path)?);
            }
        }
        crates.insert(relative(manifest.trim_end_matches("/Cargo.toml"))?, used);
    }
    Ok(crates)
}

fn is_in(name: &str, directories: &[&str]) -> bool {
    directories.iter().any(|directory| Path::new(name).starts_with(directory))
}

/// The position of a crate in [`FLOORS`].
fn floor(name: &str) -> Result<usize> {
    let mut matches = Vec::new();
    for (floor, directories) in FLOORS.iter().enumerate() {
        for directory in *directories {
            if is_in(name, &[directory]) {
                matches.push((directory.len(), floor));
            }
        }
    }
    let longest = matches.into_iter().max();
    let (_, floor) = longest.with_context(|| format!("{name} has no floor: add it to FLOORS"))?;
    Ok(floor)
}

/// The shortest chain of dependencies from `user` to a crate in one of the directories.
fn chain_to(crates: &Crates, user: &str, directories: &[&str]) -> Option<String> {
    let mut seen = BTreeSet::new();
    let mut waiting = VecDeque::from([(user, user.to_owned())]);
    while let Some((name, chain)) = waiting.pop_front() {
        for used in &crates[name] {
            let longer = format!("{chain} -> {used}");
            if is_in(used, directories) {
                return Some(longer);
            }
            if seen.insert(used) {
                waiting.push_back((used, longer));
            }
        }
    }
    None
}

#[test]
fn no_crate_uses_one_of_a_higher_floor() -> Result<()> {
    let mut wrong = Vec::new();
    for (user, all_used) in &workspace()? {
        let own_floor = floor(user)?;
        for used in all_used {
            if floor(used)? > own_floor {
                wrong.push(format!("{user} -> {used}"));
            }
        }
    }
    ensure!(wrong.is_empty(), "these point upward; move what is used down:\n{}", wrong.join("\n"));
    Ok(())
}

#[test]
fn no_crate_reaches_one_that_is_banned_for_it() -> Result<()> {
    let crates = workspace()?;
    let mut wrong = Vec::new();
    for ban in BANS {
        for user in crates.keys().filter(|name| is_in(name, ban.users)) {
            if let Some(chain) = chain_to(&crates, user, ban.used) {
                wrong.push(format!("{chain}: {}", ban.why));
            }
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

/// Otherwise a rule would silently stop applying when a crate moves.
#[test]
fn every_directory_of_a_floor_or_a_ban_has_a_crate() -> Result<()> {
    let crates = workspace()?;
    let mut directories = FLOORS.concat();
    for ban in BANS {
        directories.extend(ban.users);
        directories.extend(ban.used);
    }
    for directory in directories {
        ensure!(crates.keys().any(|name| is_in(name, &[directory])), "{directory} has no crate");
    }
    Ok(())
}
