//! The Makefile without an engine: `make`, with a stand-in for `docker compose` that keeps a file for
//! each node that runs and writes down what it was called with.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;
use walrus_testing::process::{self, Outcome};
use walrus_tests::folder;

use super::ROOT;

/// Nodes in `up/` run; those in `silent/` never serve.
const COMPOSE: &str = r#"#!/bin/sh
profile=$COMPOSE_PROFILES$(sed -n 's/^COMPOSE_PROFILES=//p' .env 2>/dev/null)
if [ "$1" = --profile ]; then profile=$2; shift 2; fi
echo "$*" >>calls
verb=$1; shift
nodes=$(for word; do case $word in node?) echo "$word";; esac; done)
case $verb in
    up) [ -n "$nodes" ] || nodes="node1 node2 node3 $([ "$profile" = hotjoin ] && echo node4)"
        for node in $nodes; do touch "up/$node"; done;;
    ps) echo console; ls up;;
    rm) rm "up/$nodes";;
    down) rm -f up/*;;
    logs) echo "the log of $nodes";;
    exec)
        [ -e "up/$nodes" ] || exit 1
        case "$*" in
            *"node ready") [ ! -e "silent/$nodes" ];;
            *"cluster health"*) echo "OK: $(ls up | wc -l) nodes";;
        esac;;
esac
"#;

/// A directory with the Makefile and its engine.
struct MakeDirectory(TempDir);

impl MakeDirectory {
    fn new() -> Result<Self> {
        let place = Self(folder()?);
        for name in ["up", "silent"] {
            fs::create_dir(place.path(name))?;
        }
        fs::copy(Path::new(ROOT).join("Makefile"), place.path("Makefile"))?;
        fs::write(place.path("compose"), COMPOSE)?;
        Ok(place)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn file(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_default()
    }

    /// Makes a target, and returns how that ended and what compose was called with.
    fn try_make(&self, target: &str, env: &[(&str, &str)]) -> Result<(Outcome, String)> {
        fs::write(self.path("calls"), "")?;
        let mut make = Command::new("make");
        make.args([target, "COMPOSE=sh compose", "WAIT=0"]).current_dir(self.0.path());
        make.env_remove("MAKEFLAGS").env_remove("WALRUS_HOST").env_remove("COMPOSE_PROFILES");
        let outcome = process::run(make.envs(env.iter().copied()))?;
        Ok((outcome, self.file("calls")))
    }

    /// As [`MakeDirectory::try_make`], for a target that is made.
    fn make(&self, target: &str, env: &[(&str, &str)]) -> Result<String> {
        let (outcome, calls) = self.try_make(target, env)?;
        ensure!(outcome.status == 0, "{target}: {outcome:?}\n{calls}");
        Ok(calls)
    }

    fn running(&self) -> Result<String> {
        let names: Result<Vec<_>, _> = fs::read_dir(self.path("up"))?
            .map(|entry| entry.map(|entry| entry.file_name()))
            .collect();
        let mut names: Vec<_> = names?.iter().map(|name| name.display().to_string()).collect();
        names.sort();
        Ok(names.join(" "))
    }
}

/// Where each of `parts` stands first, which must be one after the other.
#[track_caller]
fn assert_order(calls: &str, parts: &[&str]) {
    let mut rest = calls;
    for part in parts {
        let Some((_, after)) = rest.split_once(part) else {
            panic!("no {part:?} after the one before it:\n{calls}")
        };
        rest = after;
    }
}

#[test]
fn a_node_that_joined_starts_with_the_others_until_it_leaves() -> Result<()> {
    let place = MakeDirectory::new()?;
    fs::write(place.path(".env"), "WALRUS_HOST=10.0.0.5")?;
    let three = "node1 node2 node3";
    let four = "node1 node2 node3 node4";
    for (target, running) in [
        ("cluster-up", three),
        ("cluster-hotjoin", four),
        ("cluster-down", ""),
        ("cluster-up", four),
        ("cluster-hotleave", three),
        ("cluster-down", ""),
        ("cluster-up", three),
        ("cluster-hotjoin", four),
        ("cluster-clean", ""),
        ("cluster-up", three),
    ] {
        let calls = place.make(target, &[])?;
        ensure!(place.running()? == running, "after {target}: {}\n{calls}", place.running()?);
    }
    assert_eq!(place.file(".env"), "WALRUS_HOST=10.0.0.5\n");
    Ok(())
}

#[test]
fn a_start_waits_for_every_node_and_ends_with_the_log_of_one_that_does_not_serve() -> Result<()> {
    let place = MakeDirectory::new()?;
    let calls = place.make("cluster-up", &[])?;
    let ready = ["node1 walrusctl", "node2 walrusctl", "node3 walrusctl", "cluster health --wait"];
    assert_order(&calls, &ready);

    for target in ["cluster-up", "cluster-restart", "cluster-hotjoin"] {
        place.make("cluster-down", &[])?;
        let silent = if target == "cluster-hotjoin" { "node4" } else { "node2" };
        fs::write(place.path("silent").join(silent), "")?;
        let (outcome, calls) = place.try_make(target, &[("WALRUS_HOST", "with:port")])?;
        let told = &outcome.out;
        ensure!(outcome.status != 0, "{target} succeeds:\n{calls}");
        ensure!(told.contains(&format!("the log of {silent}")), "{target}: {told}");
        ensure!(place.file(".env").is_empty(), "what does not work is not kept");
        fs::remove_file(place.path("silent").join(silent))?;
    }
    Ok(())
}

#[test]
fn nodes_are_made_anew_one_by_one_while_others_serve() -> Result<()> {
    let place = MakeDirectory::new()?;
    place.make("cluster-up", &[])?;
    place.make("cluster-hotjoin", &[])?;
    for (target, up) in
        [("cluster-restart", "up -d --no-deps --force-recreate"), ("cluster-up", "up -d --no-deps")]
    {
        let calls = place.make(target, &[])?;
        let steps = |node: i32| {
            let exec = format!("exec -T node{node} walrusctl");
            [format!("{up} node{node}\n"), exec.clone(), format!("{exec} cluster health --wait")]
        };
        let steps: Vec<String> = (1..=4).flat_map(steps).collect();
        assert_order(&calls, &steps.iter().map(String::as_str).collect::<Vec<_>>());
    }
    Ok(())
}

#[test]
fn any_node_that_runs_is_asked() -> Result<()> {
    let place = MakeDirectory::new()?;
    let (outcome, _) = place.try_make("cluster-status", &[])?;
    let why = &outcome.err;
    ensure!(outcome.status != 0 && why.contains("next: make cluster-up"), "{why}");
    place.make("cluster-up", &[])?;
    fs::remove_file(place.path("up/node1"))?;
    assert_order(&place.make("cluster-status", &[])?, &["exec -T node2 walrusctl cluster status"]);
    Ok(())
}

#[test]
fn the_host_name_of_a_start_is_kept_for_the_next_one() -> Result<()> {
    let place = MakeDirectory::new()?;
    fs::write(place.path(".env"), "OTHER=1\nWALRUS_HOST=old")?;
    for (env, kept) in [
        (&[("WALRUS_HOST", "kafka.example.org")][..], "kafka.example.org"),
        (&[], "kafka.example.org"),
        (&[("WALRUS_HOST", "localhost")], "localhost"),
    ] {
        place.make("cluster-up", env)?;
        assert_eq!(place.file(".env"), format!("OTHER=1\nWALRUS_HOST={kept}\n"));
    }
    Ok(())
}

#[test]
fn the_image_is_built_once() -> Result<()> {
    let place = MakeDirectory::new()?;
    let calls = place.make("cluster-bootstrap", &[])?;
    let builds: Vec<&str> = calls.lines().filter(|call| call.contains("build")).collect();
    assert_eq!(builds, ["build node1"]);
    Ok(())
}

#[test]
fn the_targets_that_users_know_are_there() -> Result<()> {
    let makefile = fs::read_to_string(Path::new(ROOT).join("Makefile"))?;
    let phony = makefile.replace("\\\n", " ");
    let phony = phony.lines().find_map(|line| line.strip_prefix(".PHONY:")).context("targets")?;
    let known = "cluster-bootstrap cluster-up cluster-down cluster-restart cluster-logs cluster-clean \
                 cluster-status cluster-hotjoin cluster-test cluster-test-logs cluster-test-rollover \
                 cluster-test-resilience cluster-test-recovery cluster-test-stress \
                 cluster-test-multi-topic test";
    for target in known.split_whitespace() {
        let is_there = makefile.lines().any(|line| line.starts_with(&format!("{target}:")));
        ensure!(is_there, "the Makefile has no {target}");
        ensure!(phony.split_whitespace().any(|name| name == target), "{target} is a file's name");
    }
    Ok(())
}
