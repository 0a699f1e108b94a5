//! `walrusctl playbook validate`, `explain` and `new` on files of their own: what a user sees.

use std::{fs, path::Path};

use anyhow::Result;
use serde_json::Value;
use walrus_testing::process::{self, Outcome};

use crate::tool::walrusctl;

const VALID: &str = "\
playbook: 1
about: A leader dies
topics: {orders: {partitions: 3}}
workloads: {writers: {produce: orders}}
phases:
  storm:
    lasts: 1m
    steps:
      - {at: 10s, kill: leader of orders/0, for: 10s}
";

/// A file, and what `validate` shows: standard output, standard error, exit status.
const TRANSCRIPTS: &[(&[u8], &str)] = &[
    (VALID.as_bytes(), "p.yaml: valid\n= 0\n"),
    // Saved by an editor for Windows, with a byte-order mark.
    (b"\xef\xbb\xbfplaybook: 1\r\nphases:\r\n  one:\r\n    lasts: 1m\r\n", "p.yaml: valid\n= 0\n"),
    (
        b"\xef\xbb\xbfplaybook: 1\r\nphases:\r\n  one:\r\n    last: 1m\r\n",
        "\
p.yaml:4:5: found `last`, expected a key of a phase: lasts, steps, random, quiet, until; did you mean `lasts`?
! walrusctl: the playbook is not valid: 1 mistake
= 1
",
    ),
    (
        b"playbook: 1\nphases:\n  one:\n\tlasts: 1m\n",
        "\
p.yaml:4:1: found a tab before the text of the line, which YAML forbids, expected blanks
! walrusctl: the playbook is not valid: 1 mistake
= 1
",
    ),
    (
        b"playbook: 1\nabout: M\xfcnchen\n",
        "\
p.yaml: found a file that cannot be read: line 2 is not UTF-8: save the file as UTF-8, expected a playbook
! walrusctl: the playbook is not valid: 1 mistake
= 1
",
    ),
    (
        b"playbook: 1\nphases:\n  one:\n    lasts: 1m\n    steps:\n      - {at: 5s, kil: controller, for: 5s}\n",
        "\
p.yaml:6:18: found `kil`, expected one of kill, restart, rolling-restart, upgrade, finish-upgrade, \
pause, isolate, cut, unreachable, delay, reset, loss, throttle, slow-disk, full-disk, failing-disk, add-disk, replace-disk, clock, \
limit-cpu, limit-memory, careless-clients, join, drain, \
remove, replace, rollover, transfer-controller, move-leaders, configure, retention, recover, restore, \
fork, undelete, unsafe-seal, lose-segment, lose-disk, bucket-skip, link-failover, link-switch, \
second-failure, damage; did you mean `kill`?
! walrusctl: the playbook is not valid: 1 mistake
= 1
",
    ),
];

/// Runs `walrusctl playbook` in a directory.
fn ctl(folder: &Path, args: &[&str]) -> Result<Outcome> {
    process::run(walrusctl().current_dir(folder).arg("playbook").args(args))
}

#[test]
fn validate_shows_each_mistake_with_its_line_however_the_file_was_saved() -> Result<()> {
    let folder = tempfile::tempdir()?;
    for (file, expected) in TRANSCRIPTS {
        fs::write(folder.path().join("p.yaml"), file)?;
        let Outcome { status, out, err, .. } = ctl(folder.path(), &["validate", "p.yaml"])?;
        let err: String = err.lines().map(|line| format!("! {line}\n")).collect();
        assert_eq!(format!("{out}{err}= {status}\n"), *expected, "{}", file.escape_ascii());
    }
    Ok(())
}

#[test]
fn validate_checks_several_files_and_reports_as_json() -> Result<()> {
    let folder = tempfile::tempdir()?;
    fs::write(folder.path().join("good.yaml"), VALID)?;
    let Outcome { status, out, .. } =
        ctl(folder.path(), &["validate", "good.yaml", "none.yaml", "-o", "json"])?;
    let found: Value = serde_json::from_str(&out)?;
    assert_eq!(status, 1);
    assert_eq!(found["kind"], "PlaybookValidation");
    assert_eq!(found["items"][0]["is_valid"], true);
    assert_eq!(found["items"][1]["mistakes"][0]["found"], "no such file");
    Ok(())
}

#[test]
fn explain_says_what_happens_and_the_same_seed_repeats_it() -> Result<()> {
    let folder = tempfile::tempdir()?;
    fs::write(folder.path().join("p.yaml"), VALID)?;
    let Outcome { status, out, err, .. } = ctl(folder.path(), &["explain", "p.yaml"])?;
    assert_eq!((status, err.as_str()), (0, ""));
    assert!(out.contains("0:10        kill the leader of orders/0, for 10 s\n"), "{out}");

    let Outcome { status, err, .. } = ctl(folder.path(), &["new", "mine.yaml"])?;
    assert_eq!(status, 0, "{err}");
    let explain = |seed: &str| -> Result<Value> {
        let args = ["explain", "mine.yaml", "-o", "json", "--seed", seed, "--set", "rate=77"];
        Ok(serde_json::from_str(&ctl(folder.path(), &args)?.out)?)
    };
    let first = explain("1")?;
    assert_eq!(first, explain("1")?);
    assert_ne!(first["timeline"], explain("2")?["timeline"]);
    assert_eq!(first["playbook"]["workloads"][0]["does"]["produce"]["rate"], 77);
    Ok(())
}

#[test]
fn new_writes_a_valid_playbook_and_never_overwrites() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let Outcome { out: printed, .. } = ctl(folder.path(), &["new"])?;
    fs::write(folder.path().join("mine.yaml"), "mine")?;
    let Outcome { status, err, .. } = ctl(folder.path(), &["new", "mine.yaml"])?;
    assert_eq!((status, err.lines().count()), (6, 2), "{err}");
    assert_eq!(fs::read_to_string(folder.path().join("mine.yaml"))?, "mine");
    fs::write(folder.path().join("mine.yaml"), printed)?;
    assert_eq!(ctl(folder.path(), &["validate", "mine.yaml"])?.status, 0);
    Ok(())
}

#[test]
fn report_names_the_verdict_and_the_page_or_says_which_folder_it_wants() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let Outcome { status, err, .. } = ctl(folder.path(), &["report", "."])?;
    assert_eq!(status, 2, "{err}");
    assert!(
        err.contains("cannot find the run: . has no run.jsonl") && err.contains("next: "),
        "{err}"
    );

    // A runner that was killed right after its first line.
    fs::write(folder.path().join("run.jsonl"), "{\"phase\":{\"t\":0,\"name\":\"one\"}}\n")?;
    fs::write(folder.path().join("p.yaml"), VALID)?;
    let Outcome { out: playbook, .. } = ctl(folder.path(), &["explain", "-o", "json", "p.yaml"])?;
    let explained: Value = serde_json::from_str(&playbook)?;
    fs::write(folder.path().join("playbook.json"), explained["playbook"].to_string())?;
    let Outcome { status, out, err, .. } = ctl(folder.path(), &["report", "."])?;
    assert_eq!((status, err.as_str()), (0, ""), "{out}");
    assert!(out.contains("incomplete") && out.ends_with("report: ./report.html\n"), "{out}");
    Ok(())
}

#[test]
fn validate_knows_settings_topic_configs_and_the_number_of_nodes() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("p.yaml");
    for (cluster, topic, line) in [
        ("nodes: 3", "config: {retention.ms: 1 hour}", None),
        ("bootstrap: 'k:1'", "config: {of.a.vendor: 1}", None),
        ("nodes: 3", "replication-factor: 5", Some(3)),
        ("nodes: 3", "config: {min.insync.replicas: 4}", Some(3)),
        ("nodes: 3", "config: {min.insync.replica: 2}", Some(3)),
        ("settings: {segment.bytes: 1MiB}", "", Some(2)),
    ] {
        let rest = "workloads: {w: {produce: a}}\nphases: {calm: {lasts: 10s}}";
        std::fs::write(
            &file,
            format!("playbook: 1\ncluster: {{{cluster}}}\ntopics: {{a: {{{topic}}}}}\n{rest}"),
        )?;
        let ran = ctl(folder.path(), &["validate", "p.yaml"])?;
        let said = ran.printed();
        assert_eq!(ran.status == 0, line.is_none(), "{said}");
        assert!(line.is_none_or(|line| said.contains(&format!("p.yaml:{line}:"))), "{said}");
    }
    Ok(())
}
