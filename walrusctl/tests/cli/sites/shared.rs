//! Schemas and access, which belong to no single topic, move with a switch.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use walrus_testing::wait::eventually;
use walrus_tests::Node;

use super::{PROMOTE, SMALL, until_alarms};
use crate::{
    schema::{register, with_registry},
    tool::{World, document, done, expect, say, until_said},
};

/// Each name gives another schema, and all of them are compatible.
fn schema(field: &str) -> String {
    let fields = json!([{"name": field, "type": "int", "default": 0}]);
    json!({"type": "record", "name": "R", "fields": fields}).to_string()
}

/// Registers a schema with this field, writes a record with it, and returns its id.
fn write_new(node: &Node, field: &str) -> Result<Value> {
    let id = register(node, "t-value", &schema(field))?;
    say(node, "produce t --schema t-value", &format!("{}\n", json!({field: 1})))?.text()?;
    Ok(id)
}

fn until_fields(node: &Node, topic: &str, fields: &[&str]) -> Result<()> {
    let lines: Vec<String> =
        fields.iter().map(|field| format!("{}\n", json!({*field: 1}))).collect();
    until_said(node, &format!("consume {topic}"), &lines.concat())
}

/// Site A with a record in `t`, and site B with its mirror. Each link copies everything.
fn pair() -> Result<[World; 2]> {
    let (a, url_of_a) = with_registry(SMALL)?;
    let (b, url_of_b) = with_registry(SMALL)?;
    done(&a.node, "topic create t --partitions 1")?;
    write_new(&a.node, "first")?;
    for (here, name, source, url) in [(&b, "from-a", &a, url_of_a), (&a, "from-b", &b, url_of_b)] {
        let create = format!("link create {name} {} --topics * --yes", source.node.bootstrap());
        done(&here.node, &format!("{create} --registry {url} --access acls,quotas,users"))?;
    }
    until_fields(&b.node, "t", &["first"])?;
    Ok([a, b])
}

fn check_read_only(node: &Node) -> Result<()> {
    let ran = say(node, "schema register new --file /dev/stdin", &schema("new"))?;
    ensure!(ran.status == 6, "{ran:?}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn schemas_are_registered_only_at_the_site_that_writes_the_topics() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    for (from, to, before, after) in [(a, b, "a1", "b1"), (b, a, "b2", "a2")] {
        check_read_only(to)?;
        write_new(from, before)?;
        done(from, "link demote * --yes")?;
        check_read_only(from)?;
        done(to, PROMOTE)?;
        write_new(to, after)?;
    }
    for site in [a, b] {
        until_fields(site, "t", &["first", "a1", "b1", "b2", "a2"])?;
        until_alarms(site, &[])?;
    }
    until_said(b, "link compare from-a", "no difference")?;
    until_said(b, "cluster health", "a failover of link from-a would work")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn after_a_failback_the_records_of_both_sites_decode_at_both() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    done(b, "link failover * --yes")?;
    let lost = write_new(a, "lost")?;
    let kept = write_new(b, "kept")?;
    assert_ne!(lost, kept);
    until_alarms(b, &["link_two_writers", "source_written_after_cut"])?;
    done(a, "link demote * --yes")?;
    done(a, "link rewind * --yes")?;
    for site in [a, b] {
        until_fields(site, "t", &["first", "kept"])?;
        until_fields(site, "t.diverged", &["lost"])?;
    }
    done(b, "link demote * --yes")?;
    done(a, PROMOTE)?;
    write_new(a, "home")?;
    until_fields(b, "t", &["first", "kept", "home"])
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn an_id_that_collides_blocks_only_its_topic_and_misleads_no_reader() -> Result<()> {
    let (old, url) = with_registry(SMALL)?;
    let new = World::with(SMALL)?;
    let [a, b] = [&old.node, &new.node];
    done(a, "topic create t --partitions 1")?;
    done(a, "topic create u --partitions 1")?;
    write_new(a, "theirs")?;
    register(a, "u-value", "\"long\"")?;
    register(b, "own", &schema("ours"))?;
    let create = format!("link create old {} --topics * --yes", a.bootstrap());
    expect(b, &create, 0, "but not their registry")?;
    until_alarms(b, &["link_schema_conflict", "link_without_schemas"])?;
    let check_undecoded = || {
        let shown = say(b, "consume t --format json", "")?.out;
        ensure!(shown.contains("value") && !shown.contains("ours\":"), "{shown}");
        Ok(())
    };
    check_undecoded()?;

    done(b, &format!("link alter old --registry {url} --yes"))?;
    until_said(b, "schema list", "u-value")?;
    expect(b, "link promote t --yes --idle 0s", 6, "--subjects")?;
    done(b, "link promote u --yes --idle 0s")?;
    done(b, "link alter old --subjects *,!t-value --yes")?;
    done(b, "link promote t --yes --idle 0s")?;
    until_said(b, "link status", "these ids mean other schemas")?;
    check_undecoded()
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn access_follows_the_active_site_with_its_denials_and_revocations() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    say(a, "user create alice --password-file -", "a long password\n")?.text()?;
    done(a, "acl allow alice read topic:t --yes")?;
    done(a, "acl deny alice read subject:secret --yes")?;
    done(a, "quota set producer_byte_rate=1MiB --user alice --yes")?;
    for (list, part) in [("user", "alice"), ("acl", "secret"), ("quota", "alice")] {
        until_said(b, &format!("{list} list"), part)?;
    }

    // The promotion copies what no round has copied yet.
    done(a, "acl remove alice read topic:t --yes")?;
    done(a, "link demote * --yes")?;
    done(b, PROMOTE)?;
    ensure!(!done(b, "acl list")?.contains("topic"), "the revoked ACL is still at site B");

    until_said(a, "link status", "(standby)")?;
    expect(a, "acl deny eve read topic:t --dry-run", 0, "undoes the change")?;
    done(b, "user delete alice --yes")?;
    eventually("the deletion of the user", || {
        let users = done(a, "user list")?;
        ensure!(!users.contains("alice"), "{users}");
        Ok(())
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_new_link_removes_no_access_until_its_site_is_demoted() -> Result<()> {
    let sites = [World::with(SMALL)?, World::with(SMALL)?];
    let [a, b] = sites.each_ref().map(|site| &site.node);
    done(a, "acl allow alice read topic:t --yes")?;
    done(b, "topic create smoke --partitions 1")?;
    let create = format!("link create from-b {} --topics * --access acls --yes", b.bootstrap());
    expect(a, &create, 0, "it copies no access yet")?;
    until_alarms(a, &["link_two_writers"])?;
    expect(a, "acl list", 0, "alice")?;
    expect(a, "link demote smoke --yes", 0, "it removes the ACL")?;
    eventually("the removal", || {
        ensure!(!done(a, "acl list")?.contains("alice"));
        Ok(())
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_mirror_of_a_deleted_topic_holds_up_no_switch() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    done(a, "topic create gone --partitions 1")?;
    until_said(b, "link status", "gone")?;
    done(a, "topic delete gone --yes")?;
    until_said(b, "link status", "source_gone")?;
    done(a, "link demote * --yes")?;
    expect(b, PROMOTE, 0, "gone stays a mirror")?;
    eventually("a new schema", || write_new(b, "second"))?;
    until_fields(a, "t", &["first", "second"])
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_demotion_stops_no_writer_while_the_other_link_fails() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    let status = document(b, &["link", "status"])?;
    let url_of_a = status["items"][0]["settings"]["registry"].as_str().unwrap_or_default();
    let (mut other, url) = with_registry(SMALL)?;
    done(b, &format!("link alter from-a --registry {url} --yes"))?;
    other.node.kill()?;
    // The summary of site A shows a new subject, which the link then fails to read.
    register(a, "new", &schema("new"))?;
    until_said(a, "link demote * --dry-run", "could not take over")?;
    ensure!(say(a, "link demote * --yes --timeout 1s", "")?.status != 0);
    write_new(a, "second")?;

    // The second URL takes the place of the dead one.
    done(b, &format!("link alter from-a --registry {url},{url_of_a} --yes"))?;
    done(a, "link demote * --yes")?;
    done(b, PROMOTE)?;
    until_fields(b, "t", &["first", "second"])
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn an_alias_and_the_validation_of_a_topic_are_copied_as_they_are() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    register(a, ":.shop:u-value", &schema("shop"))?;
    done(a, "schema config u-value --set alias=:.shop:u-value --yes")?;
    done(a, "topic alter t --set walrus.value.schema.validation=payload --yes")?;
    done(a, "link demote * --yes")?;
    done(b, PROMOTE)?;
    ensure!(say(b, "produce t", "no schema\n")?.status != 0, "site B does not validate");
    until_said(a, "link compare from-b", "no difference")
}
