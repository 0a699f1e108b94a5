//! Every change of the cluster takes the same way: `--dry-run`, `--yes` and `--reason`.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use clap::{Command, CommandFactory as _};
use walrus_tests::folder;
use walrusctl::cli::Args;

use crate::tool::{World, done, expect, say, until_said};

/// Commands that only read the cluster. `bucket check`, `bucket verify` and `link verify` also store
/// probes or what they have found.
const READING: &str = "\
    topic list, topic get, why, timeline, follow, trace, \
    bundle, config list, config get, quota list, export, diff, \
    impact, cluster status, cluster features, cluster health, node list, node ready, \
    node may-stop, segment chain, segment pins, group list, group get, bucket status, bucket check, \
    bucket verify, txn list, txn get, user list, acl list, acl test, token list, \
    tls revoked, client list, schema list, schema get, schema diff, schema check, link assess, \
    link compare, \
    link status, link verify, disk list, gc status, event list, event watch, raft status, \
    op list, op get, op wait, playbook list, topic keys, quota get, health, status, node get, \
    user get, acl get, token get, client get, client rejections, disk get, \
    quarantine list, quarantine get, link list, bucket list, node logs, version, \
    login, logout, whoami";
/// Commands that write and read records without a plan, as any client does.
const CLIENTS: &str = "consume, shell";
/// Commands that need no cluster.
const LOCAL: &str = "\
    bucket drill, history check, tls init, tls issue node, tls issue client, tls invite, \
    tls join, tls rotate, tls show, playbook validate, playbook explain, playbook report, \
    playbook new, playbook schema, playbook __guard, context create, context list, context use, \
    context get, context delete, completions, __complete, man";

/// Collects the commands without subcommands, each with its words.
fn leaves<'a>(command: &'a Command, words: &str, found: &mut Vec<(String, &'a Command)>) {
    for below in command.get_subcommands() {
        let words = format!("{words} {}", below.get_name());
        if below.has_subcommands() {
            leaves(below, &words, found);
        } else {
            found.push((words.trim().to_owned(), below));
        }
    }
}

#[test]
fn a_command_has_the_three_flags_unless_it_is_listed_as_changing_nothing() {
    let walrusctl = Args::command();
    let mut commands = Vec::new();
    leaves(&walrusctl, "", &mut commands);
    let mut listed: Vec<&str> =
        [READING, CLIENTS, LOCAL].into_iter().flat_map(|list| list.split(", ")).collect();
    for (words, command) in commands {
        let has = |flag| command.get_arguments().any(|arg| arg.get_long() == Some(flag));
        let changes = !listed.contains(&words.as_str());
        assert_eq!(["yes", "dry-run", "reason"].map(has), [changes; 3], "walrusctl {words}");
        listed.retain(|other| *other != words);
    }
    assert!(listed.is_empty(), "these commands do not exist: {listed:?}");
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_dry_run_changes_nothing_and_a_change_leaves_its_reason_in_the_journal() -> Result<()> {
    let world = World::with("groups: {offsets-partitions: 1}")?;
    let node = &world.node;
    let folder = folder()?;
    for name in ["second", "bucket"] {
        fs::create_dir(folder.path().join(name))?;
    }
    let dir = folder.path().display();
    let add_disk = format!("disk add 1 {dir}/second");
    let drain_disk = format!("disk drain 1 {dir}/second --wait");
    let add_bucket = format!("bucket add file://{dir}/bucket");
    done(node, "topic create t --partitions 1")?;
    say(node, "produce t/0", "a\nb\nc\n")?.text()?;

    // Each command, with a route whose response has a text only after the change.
    let changes = [
        ("topic create a", "topics", r#""topic":"a""#),
        ("topic alter t --set retention.ms=7200000", "definition", "7200000"),
        ("topic add-partitions t --to 2", "definition", r#""partitions":2"#),
        (
            "topic delete-records t/0 --before 1",
            "topics/t/partitions/0/segments",
            r#""log_start":1"#,
        ),
        ("topic delete a", "topics/a", "not_found"),
        ("group reset g --topic t/0 --to 2", "groups/g", r#""committed":2"#),
        ("group delete g", "groups/g", "not_found"),
        ("config set topics.partitions=7", "definition", "topics.partitions"),
        ("quota set producer_byte_rate=1KiB --user u", "definition", "producer_byte_rate"),
        ("acl allow u read topic:t", "rules", "User:u"),
        ("user create bob", "users", "bob"),
        ("user role bob viewer", "users", "viewer"),
        ("user delete bob", "users", r#""items":[]"#),
        ("token create ci", "tokens", r#""name":"ci""#),
        ("token delete ci", "tokens", r#""items":[]"#),
        ("tls revoke 5C0FFEE1", "revocations", r#""serials":[""#),
        ("schema config s --set compatibility=FULL", "schemas?path=%2Fconfig%2Fs", "FULL"),
        ("rollover t --wait", "operations", "rollover"),
        (add_disk.as_str(), "disks", "/second"),
        (drain_disk.as_str(), "disks", r#""state":"drain"#),
        (add_bucket.as_str(), "bucket", "file://"),
    ];
    for (number, (line, route, after)) in changes.into_iter().enumerate() {
        let route = format!("/v1/{route}");
        let plan = say(node, &format!("{line} --dry-run --yes --reason tried -o json"), "")?;
        let plan = plan.json().context(line.to_owned())?;
        ensure!(plan["preview"]["changes"][0].is_string(), "{line}: {plan}");
        ensure!(!node.admin().get(&route)?.body.contains(after), "{line} --dry-run has done it");

        let reason = format!("ticket-{number}.");
        done(node, &format!("{line} --yes --reason {reason}"))?;
        node.admin().until_contains(&route, after).context(line.to_owned())?;
        until_said(node, "event list --kind operation", &reason)?;
    }
    expect(node, "op list --all", 0, "drain_disk")?;
    let journal = done(node, "event list --all --limit 1000")?;
    ensure!(!journal.contains("tried"), "{journal}");
    Ok(())
}

#[test]
fn the_removal_of_a_drained_disk_leaves_its_drain_completed() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    let folder = folder()?;
    let disk = format!("1 {} --yes", folder.path().display());
    done(node, &format!("disk add {disk}"))?;
    let begun = say(node, &format!("disk drain {disk} -o json"), "")?.json()?;
    until_said(node, "disk list", "drained")?;
    done(node, &format!("disk remove {disk}"))?;
    done(node, &format!("op wait {}", begun["operation"])).map(drop)
}

#[test]
fn a_dry_run_with_nothing_to_change_has_an_empty_preview() -> Result<()> {
    let world = World::new()?;
    done(&world.node, "topic create t --set retention.ms=30d")?;
    for line in ["cluster upgrade finish", "gc resume", "topic alter t --set retention.ms=30d"] {
        let plan = say(&world.node, &format!("{line} --dry-run -o json"), "")?.json()?;
        ensure!(plan["preview"]["changes"].as_array().is_some_and(Vec::is_empty), "{line}: {plan}");
    }
    Ok(())
}

#[test]
fn a_command_that_has_never_asked_needs_no_yes_and_yes_is_no_confirm() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    for line in [
        "topic create t",
        "acl allow u read topic:t",
        "user create bob",
        "user role bob viewer",
        "token create ci",
        "token delete ci",
        "tls revoke 5C0FFEE1",
        "schema config s --set compatibility=FULL",
    ] {
        done(node, line)?;
    }
    let asked = say(node, "apply -f - --prune --yes", "topics:")?;
    ensure!(asked.status == 2 && asked.err.contains("--confirm=delete-1"), "{asked:?}");
    Ok(())
}

#[test]
fn a_reason_that_reaches_no_journal_gets_a_warning_and_the_change_is_made() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    let line = format!("topic create t --reason lost --bootstrap {}", node.bootstrap());
    expect(node, &line, 0, "the reason is not in the journal")?;
    done(node, "topic describe t").map(drop)
}

#[test]
fn a_long_reason_gets_a_warning_and_one_above_the_limit_is_rejected() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    let line = |bytes: usize| format!("topic create t --dry-run --reason {}", "x".repeat(bytes));
    expect(node, &line(1_024), 0, "a journal entry keeps the first 255")?;
    expect(node, &line(1_025), 2, "the limit is 1024")
}

#[test]
fn a_dry_run_knows_whether_a_token_exists() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    expect(node, "token delete ci --dry-run", 3, "no such token")?;
    let plan = done(node, "token create ci --dry-run")?;
    ensure!(!plan.contains("stops working"), "{plan}");
    done(node, "token create ci")?;
    expect(node, "token create ci --dry-run", 0, "stops working")
}
