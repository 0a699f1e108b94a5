//! Forced seals, with and without a loss.

use anyhow::{Context as _, Result, ensure};
use walrus_load::topic;
use walrus_testing::wait::{eventually, until};
use walrus_tests::{folder, load::Topics};

use super::{
    TOPIC, Writer, add_bucket, affected, chain, commit, expect_committed, expect_keys, node_of,
    roll_into_bucket, start, until_none_is_open,
};

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_replica_that_was_absent_at_a_seal_serves_its_records_and_counts_again() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 3, 2, "repair: { mib-per-second: 1 }")?;
    let writer = Writer::plain(&cluster)?;
    // So much that the repair cannot end before the second failure.
    let keys: Vec<String> =
        (0..40).map(|number| number.to_string() + &"x".repeat(500_000)).collect();
    for key in &keys {
        writer.write(TOPIC, key)?;
    }
    let first = chain(&cluster)?.pop().context("no segment")?;
    let leader = node_of(&first["leader"])?;
    cluster.node_mut(leader).kill()?;
    until("the seal", || chain(&cluster).is_ok_and(|all| all.len() > 1))?;
    let sealed = chain(&cluster)?.swap_remove(0);
    ensure!(sealed["unconfirmed"][0] == leader && sealed["members"][1].is_null(), "{sealed}");

    cluster.node_mut(leader).restart()?;
    cluster.node_mut(node_of(&sealed["members"][0])?).kill()?;
    until("the confirmation", || chain(&cluster).is_ok_and(|all| all[0]["members"][1] == leader))?;
    Writer::plain(&cluster)?.write(TOPIC, "later")?;
    let expected: Vec<&str> = keys.iter().map(String::as_str).chain(["later"]).collect();
    expect_keys(&cluster, TOPIC, &expected).map_err(|_long| anyhow::anyhow!("records are missing"))
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn an_unsafe_seal_changes_no_outcome_and_leaves_no_position_beyond_it() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 3, 1, "")?;
    add_bucket(&cluster, folder.path())?;
    topic::create(&cluster.client(), &Topics::one("other", 1), 3, &[])?;
    let committer = Writer::transactional(&cluster, "committer")?;
    let aborter = Writer::transactional(&cluster, "aborter")?;
    let late = Writer::transactional(&cluster, "late")?;
    committer.begin(TOPIC, "committed")?;
    aborter.begin(TOPIC, "aborted")?;
    roll_into_bucket(&cluster)?;
    // Both markers, and all records of `late` in this topic, are in the segment that is lost.
    committer.commit()?;
    aborter.abort()?;
    until_none_is_open(&cluster)?;
    late.begin("other", "half")?;
    late.write(TOPIC, "lost")?;
    commit(&cluster, "ahead", 5)?;
    commit(&cluster, "behind", 1)?;

    let leader = cluster.leader(1, TOPIC, 0)?;
    cluster.node_mut(leader).kill()?;
    let expected = ["aborter abort", "ahead 5", "behind 1", "committer commit", "late abort"];
    eventually("a complete plan", || {
        let named = affected(&cluster.ctl_json(&["segment", "unsafe-seal", "t/0", "--dry-run"])?);
        ensure!(named == expected, "it names {named:?}");
        Ok(())
    })?;
    cluster.ctl(&["segment", "unsafe-seal", "t/0", "--confirm=t/0", "--wait"])?;

    ensure!(late.commit().is_err(), "half of a transaction was committed");
    aborter.begin(TOPIC, "next")?;
    aborter.commit()?;
    expect_keys(&cluster, TOPIC, &["committed", "next"])?;
    Writer::plain(&cluster)?.write("other", "plain")?;
    expect_keys(&cluster, "other", &["plain"])?;
    expect_committed(&cluster, "ahead", TOPIC, 2)?;
    expect_committed(&cluster, "behind", TOPIC, 1)
}
