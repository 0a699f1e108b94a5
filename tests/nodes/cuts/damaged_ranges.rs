//! Damage inside a segment that no other copy heals.

use anyhow::{Result, ensure};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{Cluster, files, folder};

use super::{
    TOPIC, Writer, add_bucket, chain, commit, expect_committed, expect_keys,
    harm::{
        Part, Stop, expect_finding, expect_no_finding, file_with, flip, gaps, is_quarantined,
        read_from, stop,
    },
    roll, start, until_none_is_open,
};

const KEYS: [&str; 6] = ["key-0", "key-1", "key-2", "key-3", "key-4", "key-5"];

fn write_keys(cluster: &Cluster) -> Result<()> {
    let writer = Writer::plain(cluster)?;
    KEYS.iter().try_for_each(|key| writer.write(TOPIC, key))
}

/// Damages the batches at `offsets` in the file with `text`, while the only node is stopped.
fn damage(cluster: &mut Cluster, text: &str, offsets: &[i64]) -> Result<()> {
    stop(cluster, 1)?;
    let file = file_with(cluster, 1, text)?;
    offsets.iter().try_for_each(|offset| flip(&file, *offset, Part::Records))?;
    cluster.node_mut(1).restart()
}

fn expect_read(cluster: &Cluster, from: i64, keys: &[&str], stop: &Stop) -> Result<()> {
    let read = read_from(cluster, from)?;
    ensure!(read.0 == keys && read.1 == *stop, "from {from}: {read:?}");
    Ok(())
}

/// Runs the command that the finding names.
fn give_up(cluster: &Cluster) -> Result<()> {
    expect_finding(cluster, "segment_damaged", "walrusctl segment give-up t/0")?;
    eventually("the plan", || cluster.ctl(&["segment", "give-up", "t/0", "--confirm=t/0"]))?;
    expect_no_finding(cluster, "segment_damaged")
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn only_the_damaged_ranges_are_unreadable_and_only_they_are_given_up() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    write_keys(&cluster)?;
    damage(&mut cluster, KEYS[0], &[1, 3])?;
    Writer::plain(&cluster)?.write(TOPIC, "new")?;
    cluster.node_mut(1).kill()?;
    cluster.node_mut(1).restart()?;
    Writer::plain(&cluster)?.write(TOPIC, "newer")?;
    expect_read(&cluster, 0, &[KEYS[0]], &Stop::Damage)?;
    expect_read(&cluster, 2, &[KEYS[2]], &Stop::Damage)?;
    expect_read(&cluster, 4, &[KEYS[4], KEYS[5], "new", "newer"], &Stop::End)?;

    give_up(&cluster)?;
    let left = [KEYS[0], KEYS[2], KEYS[4], KEYS[5], "new", "newer"];
    expect_keys(&cluster, TOPIC, &left)?;
    ensure!(gaps(&cluster, "t/0")? == [(1, 2), (3, 4)] && is_quarantined(&cluster, 1, KEYS[1])?);
    let recovery = cluster.ctl_json(&["quarantine", "recover", TOPIC, "--to", TOPIC, "--yes"])?;
    ensure!(recovery["records"] == 0 && recovery["in_log_records"] == 4, "{recovery}");

    // The segment is an ordinary one again: it is uploaded, and can lose a further range.
    damage(&mut cluster, KEYS[0], &[5])?;
    expect_read(&cluster, 0, &left[..3], &Stop::Damage)?;
    give_up(&cluster)?;
    add_bucket(&cluster, folder.path())?;
    until("the upload", || chain(&cluster).is_ok_and(|all| all[0]["in_bucket"] == true))?;
    expect_keys(&cluster, TOPIC, &[KEYS[0], KEYS[2], KEYS[4], "new", "newer"])
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn intact_records_that_are_given_up_with_too_many_damaged_places_can_be_recovered() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    let writer = Writer::plain(&cluster)?;
    for number in 0..140 {
        writer.write(TOPIC, &format!("key-{number:03}"))?;
    }
    roll(&cluster)?;
    // A check tells 64 places apart, so the last one takes the offsets 127 to 139.
    let damaged: Vec<i64> = (1..130).step_by(2).collect();
    damage(&mut cluster, "key-000", &damaged)?;
    expect_read(&cluster, 0, &["key-000"], &Stop::Damage)?;
    give_up(&cluster)?;
    expect_finding(&cluster, "records_quarantined", "critical")?;
    let recovery = cluster.ctl_json(&["quarantine", "recover", TOPIC, "--to", TOPIC, "--yes"])?;
    ensure!(recovery["records"] == 11, "{recovery}");
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_damaged_abort_marker_publishes_nothing_and_a_damaged_record_aborts_nothing() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    let writer = Writer::transactional(&cluster, "writer")?;
    // The coordinator forgets both outcomes with the last commit.
    writer.begin(TOPIC, "committed")?;
    writer.write(TOPIC, "this record is longer than a marker")?;
    writer.commit()?;
    writer.begin(TOPIC, "aborted")?;
    writer.abort()?;
    writer.begin(TOPIC, "last")?;
    writer.commit()?;
    until_none_is_open(&cluster)?;
    damage(&mut cluster, "aborted", &[1, 4])?;
    expect_read(&cluster, 0, &["committed"], &Stop::Damage)?;
    expect_read(&cluster, 2, &[], &Stop::Damage)?;
    writer.begin(TOPIC, "new")?;
    writer.commit()?;
    give_up(&cluster)?;
    expect_keys(&cluster, TOPIC, &["committed", "last", "new"])?;
    cluster.node_mut(1).kill()?;
    cluster.node_mut(1).restart()?;
    expect_keys(&cluster, TOPIC, &["committed", "last", "new"])
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_sealed_segment_knows_the_outcomes_that_the_coordinator_has_forgotten() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    let writer = Writer::transactional(&cluster, "writer")?;
    for (key, is_committed) in [("first", true), ("aborted", false), ("last", true)] {
        writer.begin(TOPIC, key)?;
        if is_committed { writer.commit()? } else { writer.abort()? }
    }
    until_none_is_open(&cluster)?;
    roll(&cluster)?;
    damage(&mut cluster, "aborted", &[1, 3, 5])?;
    expect_read(&cluster, 0, &["first"], &Stop::Damage)?;
    give_up(&cluster)?;
    expect_keys(&cluster, TOPIC, &["first", "last"])?;
    stop(&mut cluster, 1)?;
    std::fs::remove_file(file_with(&cluster, 1, "aborted")?.with_extension("state"))?;
    cluster.node_mut(1).restart()?;
    expect_keys(&cluster, TOPIC, &["first", "last"])
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn one_damaged_commit_closes_no_group() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    write_keys(&cluster)?;
    for (group, offset) in [("the-victim", 1), ("the-victim", 2), ("bystander", 3)] {
        commit(&cluster, group, offset)?;
    }
    damage(&mut cluster, "the-victim", &[1])?;
    expect_committed(&cluster, "bystander", TOPIC, 3)?;
    expect_committed(&cluster, "the-victim", TOPIC, 1)?;
    expect_finding(
        &cluster,
        "records_lost",
        "offsets 1 to 1 of __consumer_offsets/0 were damaged",
    )?;
    expect_no_finding(&cluster, "segment_damaged")
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn one_damaged_record_of_a_coordinator_stops_no_transactions() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    let writer = Writer::transactional(&cluster, "the-writer")?;
    writer.begin(TOPIC, "before")?;
    writer.commit()?;
    until_none_is_open(&cluster)?;
    damage(&mut cluster, "the-writer", &[1])?;
    let writer = Writer::transactional(&cluster, "the-writer")?;
    writer.begin(TOPIC, "after")?;
    writer.commit()?;
    expect_keys(&cluster, TOPIC, &["before", "after"])
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn the_tails_in_the_bucket_heal_a_segment_that_was_open() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    add_bucket(&cluster, folder.path())?;
    write_keys(&cluster)?;
    let bucket = folder.path().join("bucket");
    until("the tail", || files::files_with(&bucket, KEYS[5]).is_ok_and(|all| !all.is_empty()))?;
    damage(&mut cluster, KEYS[0], &[2])?;
    expect_keys(&cluster, TOPIC, &KEYS)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn replicas_give_up_only_what_is_damaged_on_all_of_them() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 2, 2, "")?;
    write_keys(&cluster)?;
    until("both files", || [1, 2].iter().all(|node| file_with(&cluster, *node, KEYS[5]).is_ok()))?;
    roll(&cluster)?;
    for (node, own_offset) in [(1, 0), (2, 4)] {
        stop(&mut cluster, node)?;
        let file = file_with(&cluster, node, KEYS[0])?;
        flip(&file, own_offset, Part::Records)?;
        flip(&file, 2, Part::Records)?;
    }
    cluster.restart([1, 2])?;
    expect_read(&cluster, 0, &KEYS[..2], &Stop::Damage)?;
    give_up(&cluster)?;
    ensure!(gaps(&cluster, "t/0")? == [(2, 3)]);
    expect_keys(&cluster, TOPIC, &[KEYS[0], KEYS[1], KEYS[3], KEYS[4], KEYS[5]])?;
    let has_both =
        |members: &serde_json::Value| members.as_array().is_some_and(|all| all.len() == 2);
    until("the repair", || chain(&cluster).is_ok_and(|all| has_both(&all[0]["members"]))).map(drop)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn compaction_continues_after_a_range_is_given_up_and_its_result_can_lose_one_too() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "segments: { check-ms: 200 }")?;
    write_keys(&cluster)?;
    Writer::plain(&cluster)?.write(TOPIC, KEYS[0])?;
    roll(&cluster)?;
    damage(&mut cluster, KEYS[0], &[2])?;
    expect_read(&cluster, 0, &KEYS[..2], &Stop::Damage)?;
    give_up(&cluster)?;
    cluster.ctl(&["topic", "alter", TOPIC, "--set", "cleanup.policy=compact", "--yes"])?;
    let compacted = [KEYS[1], KEYS[3], KEYS[4], KEYS[5], KEYS[0]];
    until("the compaction", || read_from(&cluster, 0).is_ok_and(|(keys, _)| keys == compacted))?;
    until("its only file", || file_with(&cluster, 1, KEYS[1]).is_ok())?;

    damage(&mut cluster, KEYS[1], &[1])?;
    ensure!(read_from(&cluster, 0)?.1 == Stop::Damage);
    give_up(&cluster)?;
    Writer::plain(&cluster)?.write(TOPIC, "new")?;
    let (keys, stop) = read_from(&cluster, 0)?;
    ensure!(stop == Stop::End && keys.ends_with(&["new".to_owned()]), "{keys:?}");
    Ok(())
}
