//! Every command that a hint, a plan or a sentence of the manual names is one that `walrusctl` has.
//!
//! Such a command has placeholders and may end in the middle of a sentence. So the test follows its
//! words to a subcommand, and looks up its flags there. `reference.rs` parses whole examples.

use std::{fs, path::Path};

use anyhow::{Result, ensure};
use clap::{Command, CommandFactory as _};
use walrus_testing::docs;
use walrusctl::{cli::Args, help::TOPICS};

/// Words that follow the name of the program in a sentence about it.
const PROSE: &[&str] =
    &["and", "cannot", "does", "has", "in", "is", "of", "or", "program", "shows", "to", "with"];

/// What is wrong with the command whose words follow `walrusctl`.
fn mistake(root: &Command, words: &str) -> Option<String> {
    let mut command = root;
    let mut words = words.split(' ').filter(|word| !word.is_empty());
    while let Some(word) = words.next() {
        let bare = word.trim_end_matches([',', '.', ':', '?']);
        if let Some(flag) = bare.strip_prefix("--").filter(|flag| !flag.is_empty()) {
            let name = flag.split('=').next()?;
            let is_named = |arg: &&clap::Arg| {
                arg.get_long_and_visible_aliases().is_some_and(|names| names.contains(&name))
            };
            match command.get_arguments().find(is_named) {
                Some(arg) if arg.get_action().takes_values() && name == flag => drop(words.next()),
                Some(_) => {}
                None if name.contains('{') => return None,
                None => return Some(format!("{} has no flag --{name}", command.get_name())),
            }
        } else if command.has_subcommands() {
            if command.get_name() == "help" && TOPICS.iter().any(|(topic, _)| *topic == bare) {
                return None;
            }
            // Its tools have command lines of their own, which `compat.rs` runs.
            if command.get_name() == root.get_name() && bare == "compat" {
                return None;
            }
            let is_name = bare.chars().all(|c| c.is_ascii_lowercase() || c == '-');
            match command.find_subcommand(bare) {
                Some(below) => command = below,
                None if !is_name || bare.starts_with('-') || PROSE.contains(&bare) => return None,
                None => return Some(format!("{} has no command {bare}", command.get_name())),
            }
        }
        if bare != word {
            break;
        }
    }
    None
}

/// Adds the mistakes of all sources and pages in `directory`. Returns the number of commands.
fn check(root: &Command, directory: &Path, mistakes: &mut Vec<String>) -> Result<usize> {
    let mut checked = 0;
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        // The changelog may name what earlier versions had, and tests name wrong commands on purpose.
        if name.starts_with('.')
            || ["target", "tests", "tests.rs", "CHANGELOG.md"].contains(&&*name)
        {
            continue;
        }
        if path.is_dir() {
            checked += check(root, &path, mistakes)?;
            continue;
        }
        if !path.extension().is_some_and(|end| end == "rs" || end == "md" || end == "yml") {
            continue;
        }
        let text = fs::read_to_string(&path)?;
        let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let text = text.split("\\\n").map(str::trim_start).collect::<String>();
        // The end of a comment in a page looks like a flag.
        let text = text.replace(" -->", "\n");
        for rest in text.split("walrusctl ").skip(1) {
            let words = rest
                .split(['\n', '\\', ';', '"', '`', '|', '&', '(', ')', '#'])
                .next()
                .unwrap_or_default();
            checked += 1;
            if let Some(why) = mistake(root, words) {
                mistakes.push(format!("{}: walrusctl {words}: {why}", path.display()));
            }
        }
    }
    Ok(checked)
}

fn walrusctl() -> Command {
    let mut command = Args::command();
    command.build();
    command
}

#[test]
fn every_command_that_a_hint_a_plan_or_the_manual_names_exists_with_its_flags() -> Result<()> {
    let root = walrusctl();
    ensure!(mistake(&root, "user password NAME").is_some());
    ensure!(mistake(&root, "topic alter {name} --config-of x").is_some());
    let mut mistakes = Vec::new();
    let checked = check(&root, &docs::checkout(), &mut mistakes)?;
    ensure!(checked > 1_000, "only {checked} commands were found");
    ensure!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    Ok(())
}

#[test]
fn every_kind_of_object_has_both_get_and_describe() {
    let root = walrusctl();
    // These have no objects with a name to show.
    let others = ["event", "help", "history", "playbook"];
    for noun in root.get_subcommands().filter(|noun| noun.has_subcommands()) {
        let has_both = ["get", "describe"].iter().all(|verb| noun.find_subcommand(verb).is_some());
        assert!(has_both || others.contains(&noun.get_name()), "{}", noun.get_name());
    }
}
