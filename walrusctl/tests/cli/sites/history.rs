//! A change of role deletes no record and reverts no config.

use anyhow::{Result, ensure};
use serde_json::json;
use walrus_testing::wait::eventually;
use walrus_tests::Node;

use super::{PROMOTE, SMALL, pair, until_values, write};
use crate::tool::{World, done, expect, say, until_said};

/// Site A has `old` and `new`. The link of site B has these flags.
fn pair_with(flags: &str) -> Result<[World; 2]> {
    let sites = [World::with(SMALL)?, World::with(SMALL)?];
    let [a, b] = sites.each_ref().map(|site| &site.node);
    done(a, "topic create t --partitions 1 --set retention.ms=-1")?;
    write_at(a, "old", 1_000)?;
    write(a, "t", "new")?;
    done(b, &format!("link create from-a {} --topics * {flags} --yes", a.bootstrap()))?;
    done(a, &format!("link create from-b {} --topics * --yes", b.bootstrap()))?;
    until_said(b, "consume t", "new")?;
    Ok(sites)
}

fn write_at(node: &Node, value: &str, timestamp: u64) -> Result<()> {
    let record = json!({"value": value, "timestamp": timestamp});
    say(node, "produce t --format json", &format!("{record}\n"))?.text().map(drop)
}

fn until_consumed(node: &Node, expected: &str) -> Result<()> {
    eventually("the records of t", || {
        let values = done(node, "consume t")?;
        ensure!(values == expected, "it has {values:?}");
        Ok(())
    })
}

fn check_retention(node: &Node, ms: &str) -> Result<()> {
    let exported = done(node, "topic describe t -o json")?;
    ensure!(exported.contains(ms), "retention.ms is not {ms}: {exported}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_demoted_site_keeps_its_older_records_and_follows_only_later_deletions() -> Result<()> {
    let sites = pair_with("--from 1d")?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    expect(b, "link verify from-a", 0, "partial copy")?;
    expect(b, "link compare from-a", 10, "the older offsets 0 to 0")?;
    expect(a, "link demote * --yes", 0, "t keeps 1 older offset")?;
    expect(b, PROMOTE, 0, "t is a partial copy")?;
    write(b, "t", "later")?;
    until_consumed(a, "old\nnew\nlater\n")?;
    write(b, "t", "last")?;
    until_consumed(a, "old\nnew\nlater\nlast\n")?;
    done(b, "topic delete-records t --before 2 --yes")?;
    until_consumed(a, "later\nlast\n")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_demoted_site_deletes_its_older_records_if_it_is_told_to() -> Result<()> {
    let sites = pair_with("--from 1d")?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    expect(a, "link demote * --follow-source --yes", 0, "t loses 1 older offset")?;
    done(b, PROMOTE)?;
    write(b, "t", "later")?;
    until_consumed(a, "new\nlater\n")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_short_retention_of_a_standby_never_reaches_the_other_site() -> Result<()> {
    let sites = pair_with("--keep")?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    done(b, "topic alter t --set retention.ms=86400123 --yes")?;
    expect(a, "link demote * --yes", 0, "its own retention")?;
    done(b, PROMOTE)?;
    done(b, "topic delete-records t --before 2 --yes")?;
    write(b, "t", "later")?;
    done(b, "link demote * --yes")?;
    done(a, PROMOTE)?;
    until_values(a, "t", &["old", "new", "later"])?;
    check_retention(b, "86400123")?;
    ensure!(check_retention(a, "86400123").is_err(), "site A has the retention of the standby");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_config_that_is_set_just_before_a_switch_reaches_the_other_site() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    for (from, to, ms) in [(a, b, "999000111"), (b, a, "999000022")] {
        done(from, &format!("topic alter t --set retention.ms={ms} --yes"))?;
        done(from, "link demote * --yes")?;
        done(to, PROMOTE)?;
        check_retention(from, ms)?;
        check_retention(to, ms)?;
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_comparison_shows_the_records_of_one_site_whatever_state_the_link_is_in() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    done(b, "link pause from-a")?;
    until_said(b, "link status", "is paused")?;
    write(a, "t", "only at A")?;
    expect(b, "link compare from-a", 10, "the newer offsets 1 to 1")?;
    done(b, "link failover * --yes")?;
    done(b, "link resume from-a")?;
    write(b, "t", "only at B")?;
    expect(a, "link compare from-b", 10, "t/0")?;
    eventually("the other records", || expect(b, "link compare from-a", 10, "from offset 1 on"))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_rewind_saves_a_record_with_any_timestamp_that_its_topic_allowed() -> Result<()> {
    let sites = pair()?;
    let [a, b] = sites.each_ref().map(|site| &site.node);
    done(a, &format!("topic alter t --set message.timestamp.after.max.ms={} --yes", i64::MAX))?;
    done(b, "link failover * --yes")?;
    write_at(a, "in the future", 9_000_000_000_000)?;
    write(b, "t", "kept")?;
    done(a, "link demote * --yes")?;
    done(a, "link rewind * --yes")?;
    until_values(a, "t.diverged", &["in the future"])
}
