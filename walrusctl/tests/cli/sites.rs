//! Two sites that follow each other, with the commands of `docs/second-site.md`.

mod group;
mod history;
mod random;
mod shared;

use anyhow::{Result, ensure};
use serde_json::Value;
use walrus_testing::wait::eventually;
use walrus_tests::{Node, reading};

use crate::tool::{World, done, expect, say, until_said};

const SMALL: &str = "groups: {offsets-partitions: 1, initial-delay-ms: 0}\n\
                     transactions: {partitions: 1}\nsegments: {check-ms: 500}\n";
const PROMOTE: &str = "link promote * --yes --idle 0s --timeout 60s";

/// Site A with the topic `t`, and site B with its mirror. Each has a link for all topics.
fn pair() -> Result<[World; 2]> {
    let sites = [World::with(SMALL)?, World::with(SMALL)?];
    let [a, b] = sites.each_ref().map(|site| &site.node);
    done(a, "topic create t --partitions 1")?;
    write(a, "t", "first")?;
    done(b, &format!("link create from-a {} --topics * --yes", a.bootstrap()))?;
    done(a, &format!("link create from-b {} --topics * --yes", b.bootstrap()))?;
    until_values(b, "t", &["first"])?;
    Ok(sites)
}

fn write(node: &Node, topic: &str, value: &str) -> Result<()> {
    say(node, &format!("produce {topic}/0"), &format!("{value}\n"))?.text().map(drop)
}

fn until_values(node: &Node, topic: &str, expected: &[impl AsRef<str>]) -> Result<()> {
    eventually(topic, || {
        done(node, &format!("topic describe {topic}"))?;
        let records = reading::committed(&node.cluster(), topic, 1)?.into_iter();
        let values: Vec<String> = records.filter_map(|record| record.value).collect();
        ensure!(values.iter().eq(expected.iter().map(AsRef::as_ref)), "it has {values:?}");
        Ok(())
    })
}

/// The codes of the findings of health that are about links, and more than notes.
fn alarms(node: &Node) -> Result<Vec<String>> {
    let health: Value = serde_json::from_str(&say(node, "cluster health -o json", "")?.out)?;
    let mut codes = Vec::new();
    for finding in health["findings"].as_array().into_iter().flatten() {
        let code = finding["code"].as_str().unwrap_or_default();
        let is_about_link = code.starts_with("link_") || code.starts_with("source_");
        if is_about_link && finding["severity"] != "note" {
            codes.push(code.to_owned());
        }
    }
    codes.sort();
    codes.dedup();
    Ok(codes)
}

fn until_alarms(node: &Node, expected: &[&str]) -> Result<()> {
    eventually("the findings of health", || {
        let codes = alarms(node)?;
        ensure!(codes == expected, "they are {codes:?}, and not {expected:?}");
        Ok(())
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn health_says_when_a_topic_has_no_writer_or_two() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    expect(a, "link demote * --yes", 0, "no site accepts such records")?;
    until_alarms(a, &["link_no_writer"])?;
    until_alarms(b, &["link_no_writer"])?;
    done(a, PROMOTE)?;
    done(b, "link failover * --yes")?;
    until_alarms(a, &["link_two_writers"])?;
    until_alarms(b, &["link_two_writers"])?;
    done(a, "link demote * --yes")?;
    until_alarms(a, &[])?;
    until_alarms(b, &[])
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn each_failback_saves_its_records_whichever_site_writes_the_topic_for_them() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    let mut kept = vec!["first".to_owned()];
    let mut saved = Vec::new();
    for drill in 1..=2 {
        done(b, "link failover * --yes")?;
        saved.push(format!("lost {drill}"));
        write(a, "t", &saved[drill - 1])?;
        kept.push(format!("kept {drill}"));
        write(b, "t", &kept[drill])?;
        done(a, "link demote * --yes")?;
        done(a, "link rewind * --yes")?;
        until_values(a, "t", &kept)?;
        until_values(a, "t.diverged", &saved)?;
        until_values(b, "t.diverged", &saved)?;
        done(b, "link demote * --yes")?;
        done(a, PROMOTE)?;
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_topic_that_the_link_leaves_out_is_named_by_health_verify_and_promote() -> Result<()> {
    let sites = [World::with(SMALL)?, World::with(SMALL)?];
    let [old, new] = sites.each_ref().map(|site| &site.node);
    for (node, topic) in [(old, "t"), (old, "taken"), (new, "taken")] {
        done(node, &format!("topic create {topic} --partitions 1"))?;
    }
    write(old, "t", "first")?;
    done(new, &format!("link create old {} --topics t* --yes", old.bootstrap()))?;
    until_values(new, "t", &["first"])?;
    until_alarms(new, &["link_topic_stranded"])?;
    expect(new, "link verify old", 9, "the link has not copied taken")?;
    expect(new, "link verify old --topics t", 0, "equal")?;
    expect(new, PROMOTE, 0, "leaves out taken")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn records_in_a_partition_or_topic_that_the_source_gets_after_the_cut_are_found() -> Result<()> {
    let sites = [World::with(SMALL)?, World::with(SMALL)?];
    let [old, new] = sites.each_ref().map(|site| &site.node);
    done(old, "topic create t --partitions 1")?;
    write(old, "t", "first")?;
    done(new, &format!("link create old {} --topics t --yes", old.bootstrap()))?;
    until_values(new, "t", &["first"])?;
    done(new, PROMOTE)?;

    done(old, "topic add-partitions t --to 2 --yes")?;
    until_alarms(new, &["link_topic_stranded"])?;
    say(old, "produce t/1", "late\n")?.text()?;
    until_alarms(new, &["source_written_after_cut"])?;
    done(old, "topic delete t --yes")?;
    until_alarms(new, &[])?;
    done(old, "topic create t --partitions 1")?;
    write(old, "t", "later")?;
    until_alarms(new, &["source_written_after_cut"])?;
    until_said(new, "link status", "source_written_after_cut")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_promotion_copies_the_last_offsets_so_that_the_source_may_stop_at_once() -> Result<()> {
    let [mut old, new] = pair()?;
    let b = &new.node;
    done(&old.node, "group reset g --topic t --to 1 --yes")?;
    until_said(b, "group get g -o json", "\"committed\": 1")?;
    expect(b, &format!("{PROMOTE} --dry-run"), 0, "the source still accepts records for t")?;
    done(&old.node, "group reset g --topic t --to 0 --yes")?;
    done(&old.node, "link demote * --yes")?;
    expect(&old.node, "link demote * --yes", 0, "nothing changes")?;
    done(b, PROMOTE)?;
    old.node.kill()?;
    expect(b, "group get g -o json", 0, "\"committed\": 0")?;
    expect(b, PROMOTE, 0, "nothing changes")?;
    until_said(b, "link status -o json", "\"offsets\": \"unknown\"")?;
    expect(b, "link release from-a --yes", 6, "no group waits")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_source_that_is_catching_up_is_no_fault_and_no_reason_for_a_rewind() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    done(b, "link pause from-a")?;
    until_said(b, "link status", "is paused")?;
    write(a, "t", "second")?;
    done(a, "topic create new --partitions 1")?;
    expect(a, "link demote * --yes", 6, "name only the other topics")?;
    done(a, "link demote t --yes")?;
    until_said(a, "link status", "still catching up")?;
    expect(a, "link status -o json", 0, "\"state\": \"demoting\"")?;
    expect(a, "link rewind t --yes", 6, "the only complete copy")?;
    done(b, "link resume from-a")?;
    until_values(b, "t", &["first", "second"])
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_advice_after_a_new_topic_or_a_failover_names_the_site_that_has_to_follow() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    done(a, "topic delete t --yes")?;
    done(a, "topic create t --partitions 1")?;
    write(a, "t", "again")?;
    until_said(a, "link status -o json", "at the other site, and not here")?;
    until_said(b, "link status -o json", "to copy the new topic instead")?;
    done(b, "topic delete t --yes")?;
    done(b, "link retry t --yes")?;
    until_values(b, "t", &["again"])?;
    done(b, "link failover * --yes")?;
    write(a, "t", "late")?;
    until_said(b, "link status -o json", "saves those records in t.diverged")
}
