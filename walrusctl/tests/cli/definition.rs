//! The cluster as a file, and the journal's way back from each change.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use walrus_testing::process;
use walrus_tests::raw::RawClient;
use walrus_wire::kafka_protocol::{
    messages::{MetadataRequest, metadata_request::MetadataRequestTopic},
    protocol::StrBytes,
};

use crate::tool::{WALRUSCTL, World, done, expect, say, walrusctl};

const FILE: &str = "\
settings: {topics.retention-ms: 3d}
topics:
  orders: {partitions: 2, config: {retention.ms: 30d, segment.bytes: 1MiB}}
  '007':
groups: {billing: {consumer.session.timeout.ms: 1m}}
users: {alice: {has-password: true}, ops: {role: viewer}}
acls:
  - {permission: allow, principal: alice, operation: READ, resource: topic, name: 1.10}
quotas:
  - {user: alice, client-id: <default>, limits: {producer_byte_rate: 1MiB}}
  - {ip: 10.0.0.1, limits: {connection_creation_rate: 5}}
";

#[test]
fn undo_passes_over_a_topic_that_a_client_has_auto_created() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    done(node, "config set topics.partitions=4 --yes")?;
    let used = MetadataRequestTopic::default().with_name(Some(StrBytes::from("used").into()));
    let request = MetadataRequest::default().with_topics(Some(vec![used]));
    RawClient::connect(node.client_address())?.ask(1, &request)?;
    expect(node, "event list", 0, "(auto-create)")?;
    done(node, "undo --yes")?;
    let exported = done(node, "export")?;
    ensure!(exported.contains("used") && !exported.contains("topics.partitions"), "{exported}");
    Ok(())
}

#[test]
fn an_export_makes_an_empty_cluster_equal_and_outlives_a_crash() -> Result<()> {
    let first = World::new()?;
    let mut second = World::new()?;
    assert_eq!(say(&first.node, "diff -f -", FILE)?.status, 10);
    say(&first.node, "apply -f - --yes", FILE)?.text()?;
    let exported = done(&first.node, "export")?;
    for part in [
        "retention-ms: 3d",
        "'007'",
        "'1.10'",
        "timeout.ms: 1min",
        "has-password",
        "viewer",
        "<default>",
        "10.0.0.1",
    ] {
        ensure!(exported.contains(part), "{part}: {exported}");
    }
    // As after an apply that was interrupted.
    say(&second.node, "apply -f - --yes", "topics: {orders: {partitions: 1}}")?.text()?;
    say(&second.node, "apply -f - --yes", &exported)?.text()?;
    second.node.kill()?;
    second.node.restart()?;
    assert_eq!(done(&second.node, "export")?, exported);
    for file in [FILE, &exported, &done(&first.node, "export -o json")?] {
        assert_eq!(say(&second.node, "diff -f -", file)?.text()?, "nothing to change\n");
    }
    Ok(())
}

#[test]
fn nothing_is_deleted_without_prune_and_a_typed_confirmation() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    say(node, "apply -f - --yes", FILE)?.text()?;
    say(node, "produce 007/0", "a\n")?.text()?;
    let before = done(node, "export")?;
    for (line, file, status) in [
        ("diff -f -", "topics: {'007': }", 10),
        ("apply -f - --yes", "topics: {'007': }", 0),
        ("apply -f - --prune --yes", "topics: {'007': }", 2),
        ("apply -f - --prune --confirm=delete-1", "topics:", 2),
        ("apply -f - --prune --confirm=delete-2 --dry-run", "topics:", 0),
        ("apply -f - --yes", "topics: {'007': {config: {retention.bytes: 0}}}", 2),
        ("apply -f - --yes", "topics: {'007': {config: {cleanup.policy: compact}}}", 2),
        // One refusal stops all of it.
        ("apply -f - --yes", "topics: {new: , orders: {partitions: 1}}", 6),
    ] {
        let ran = say(node, line, file)?;
        assert_eq!(
            (ran.status, done(node, "export")?),
            (status, before.clone()),
            "{line}: {}",
            ran.err
        );
    }
    say(node, "apply -f - --prune --confirm=delete-1", "topics: {'007': }")?.text()?;
    expect(node, "topic describe orders", 3, "")?;
    expect(node, "acl list", 0, "alice")
}

#[test]
fn a_plan_does_not_delete_a_later_topic_of_the_same_name() -> Result<()> {
    let world = World::new()?;
    done(&world.node, "topic create a")?;
    let plan = say(&world.node, "topic delete a --yes -o json", "")?.json()?;
    done(&world.node, "topic create a")?;
    let request = serde_json::json!({ "edits": plan["plan"]["edits"] });
    assert_eq!(world.node.admin().post("/v1/edits", &request.to_string())?.status, 409);
    Ok(())
}

#[test]
fn the_command_in_the_journal_takes_a_change_back() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    say(node, "apply -f - --yes", FILE)?.text()?;
    let before = done(node, "export")?;
    for change in [
        "config set log.retention.ms=9d --yes",
        "config set topics.partitions=4 --yes",
        "config unset consumer.session.timeout.ms --group billing --yes",
        "topic alter orders --set retention.ms=40d --yes",
        "quota set producer_byte_rate=5 --user alice --client-id <default> --yes",
        "quota set request_percentage=0.5 --client-id $(x)'; --yes",
        "acl deny CN=a,O=b write topic:a* --host 10.0.0.1",
        "acl allow * alter cluster",
        "acl remove alice read topic:1.10",
        "user role ops admin",
    ] {
        done(node, change)?;
        assert_ne!(done(node, "export")?, before, "{change}");
        let events = say(node, "event list -o json", "")?.json()?;
        let undo = events["items"]
            .as_array()
            .and_then(|all| all.last()?["undo"].as_str())
            .context(change)?;
        let yes = if change.ends_with("--yes") { "--yes" } else { "" };
        let script = format!(
            "walrusctl() {{ \"$0\" --endpoint {} \"$@\" {yes}; }}; {undo}",
            node.admin_address()
        );
        let ran = process::run(process::command("sh").args(["-c", &script, WALRUSCTL]))?;
        assert_eq!(done(node, "export")?, before, "{undo}: {ran:?}");
    }
    Ok(())
}

#[test]
fn a_literal_star_is_pointed_out_listed_apart_from_a_prefix_and_can_be_removed() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    let file = "acls: [{permission: deny, principal: bob, operation: read, resource: topic, \
                name: 'pay*', pattern: literal}]";
    let plan = say(node, "apply -f - --dry-run", file)?.text()?;
    ensure!(plan.contains("topic \"pay*\": the rule can match nothing"), "{plan}");
    say(node, "apply -f - --yes", file)?.text()?;
    done(node, "acl deny bob read topic:pay*")?;
    let list = done(node, "acl list")?;
    ensure!(list.contains("topic:\"pay*\"") && list.contains("topic:pay*"), "{list}");
    expect(node, "acl remove --deny bob read topic:\"pay*\"", 0, "1 rule removed")?;
    expect(node, "acl list", 0, "topic:pay*")
}

#[test]
fn a_denial_that_would_deny_nobody_is_rejected_or_reported_until_removed() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    expect(node, "acl deny Role:sales read topic:pay", 2, "no principals of type Role")?;
    let why = "is not spelled Group";
    expect(node, "acl deny group:sales read topic:pay", 2, why)?;
    let file = "acls: [{permission: deny, principal: 'group:sales', operation: read, \
                resource: topic, name: pay}]";
    let applied = say(node, "apply -f - --yes", file)?;
    ensure!(applied.status != 0 && applied.err.contains(why), "{applied:?}");
    ensure!(!done(node, "acl list")?.contains("sales"));

    let doubt = "User:Group:sales is one user";
    expect(node, "acl deny User:Group:sales read topic:pay", 0, doubt)?;
    expect(node, "acl list", 0, doubt)?;
    expect(node, "cluster health", 0, doubt)?;
    expect(node, "acl remove --deny User:Group:sales read topic:pay", 0, "1 rule removed")?;
    ensure!(!done(node, "cluster health")?.contains(doubt));

    let unused = "oauth.groups-claim";
    expect(node, "acl deny Group:sales read topic:pay --dry-run", 0, unused)?;
    done(node, "acl deny Group:sales read topic:pay")?;
    expect(node, "cluster health", 0, unused)?;
    done(node, "undo --yes")?;
    ensure!(!done(node, "cluster health")?.contains(unused));
    Ok(())
}

#[test]
fn no_command_takes_a_retention_that_may_be_months() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    done(node, "topic create old")?;
    let before = done(node, "export")?;
    for (line, file) in [
        ("apply -f - --yes", "topics: {new: {config: {retention.ms: 6M}}}"),
        ("apply -f - --yes", "settings: {log.retention.ms: 6M}"),
        ("topic create new --set retention.ms=6M", ""),
        ("topic alter old --set retention.ms=6M --yes", ""),
        ("config set topics.retention-ms=6M --yes", ""),
    ] {
        let message = say(node, line, file)?.text().err().context(line)?.to_string();
        ensure!(message.contains("6m for minutes, or 180d for months"), "{line}: {message}");
    }
    assert_eq!(done(node, "export")?, before);
    Ok(())
}

#[test]
fn a_name_that_ends_in_a_star_needs_a_pattern_and_an_export_has_it() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    for (fields, is_accepted) in [
        ("resource: topic, name: 'pay*'", false),
        ("resource: group, name: '**'", false),
        ("resource: topic, name: '*'", true),
        ("resource: topic, name: pay, pattern: prefixed", true),
        ("resource: group, name: 'pay*', pattern: literal", true),
    ] {
        let file =
            format!("acls: [{{permission: deny, principal: bob, operation: read, {fields}}}]");
        let ran = say(node, "apply -f - --yes", &file)?;
        ensure!((ran.status == 0) == is_accepted, "{fields}: {}", ran.err);
        ensure!(is_accepted || ran.err.contains("pattern: prefixed"), "{}", ran.err);
    }
    let exported = done(node, "export")?;
    assert_eq!(say(node, "diff -f -", &exported)?.text()?, "nothing to change\n");
    Ok(())
}

#[test]
fn a_password_file_without_a_password_stops_an_apply_and_a_check_without_a_cluster() -> Result<()> {
    let world = World::new()?;
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("cluster.yaml");
    fs::write(&file, "topics: {a: }\nusers: {alice: {password-file: alice.txt}}")?;
    let check = || process::run(walrusctl().args(["apply", "--check", "-f"]).arg(&file));
    let before = done(&world.node, "export")?;
    for (content, cause) in
        [(None, "No such file"), (Some("\n"), "is empty"), (Some("tiny\n"), "shorter than 8")]
    {
        if let Some(content) = content {
            fs::write(folder.path().join("alice.txt"), content)?;
        }
        let applied = say(&world.node, &format!("apply -f {} --yes", file.display()), "")?;
        for ran in [applied, check()?] {
            ensure!(ran.status == 2 && ran.err.contains(cause), "{ran:?}");
            ensure!(ran.err.contains("alice.txt") && !ran.err.contains("tiny"), "{ran:?}");
        }
    }
    assert_eq!(done(&world.node, "export")?, before);

    fs::write(folder.path().join("alice.txt"), "long enough")?;
    assert_eq!(check()?.text()?, "valid: topics, users; no cluster was asked\n");
    fs::write(&file, "topics: {a: {partitons: 3}}")?;
    ensure!(check()?.status == 2);
    expect(&world.node, "export --schema", 0, "password-file")
}
