//! Sealed segments that are lost for good.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{Cluster, files, folder};

use super::{TOPIC, Writer, affected, chain, commit, expect_keys, roll, start, until_none_is_open};

const GIVE_UP: [&str; 4] = ["segment", "give-up", "t/0", "--confirm=t/0"];

/// Deletes the files of the segment with the key "lost for good" on the only node.
fn lose_segment(cluster: &mut Cluster) -> Result<()> {
    ensure!(cluster.node_mut(1).terminate()?.success());
    let lost = files::files(cluster, 1).into_keys().find(|segment| {
        let content = files::content(cluster, 1, segment);
        content.is_ok_and(|content| content.windows(13).any(|bytes| bytes == b"lost for good"))
    });
    let path = files::path(cluster, 1, &lost.context("no segment")?);
    for beside in fs::read_dir(path.parent().context("no directory")?)? {
        let beside = beside?.path();
        if beside.file_stem() == path.file_stem() {
            fs::remove_file(beside)?;
        }
    }
    cluster.node_mut(1).restart()?;
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn aborted_records_stay_aborted_when_a_gap_has_no_room_for_their_markers() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    let mut writers = Vec::new();
    for name in ["a", "b", "c"] {
        let writer = Writer::transactional(&cluster, name)?;
        writer.begin(TOPIC, "aborted")?;
        writers.push(writer);
    }
    roll(&cluster)?;
    Writer::plain(&cluster)?.write(TOPIC, "lost for good")?;
    writers[2].abort()?;
    until("its marker", || chain(&cluster).is_ok_and(|segments| segments[1]["end"] == 5))?;
    roll(&cluster)?;
    writers[0].abort()?;
    writers[1].abort()?;
    until_none_is_open(&cluster)?;
    Writer::plain(&cluster)?.write(TOPIC, "after")?;
    lose_segment(&mut cluster)?;
    cluster.ctl(&GIVE_UP)?;
    expect_keys(&cluster, TOPIC, &["after"])
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn consumers_pass_a_segment_that_is_given_up_and_no_outcome_changes() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    let committer = Writer::transactional(&cluster, "committer")?;
    let aborter = Writer::transactional(&cluster, "aborter")?;
    committer.begin(TOPIC, "committed")?;
    aborter.begin(TOPIC, "aborted")?;
    roll(&cluster)?;
    committer.write(TOPIC, "lost for good")?;
    committer.commit()?;
    aborter.abort()?;
    until_none_is_open(&cluster)?;
    roll(&cluster)?;
    aborter.begin(TOPIC, "after")?;
    aborter.commit()?;
    commit(&cluster, "behind", 1)?;
    commit(&cluster, "past", 6)?;
    let refusal = cluster.ctl(&GIVE_UP).err().context("nothing is lost yet")?;
    ensure!(format!("{refusal:#}").contains("no sealed records of t/0"), "{refusal:#}");

    lose_segment(&mut cluster)?;

    let plan = cluster.ctl_json(&["segment", "give-up", "t/0", "--dry-run"])?;
    ensure!(plan["cuts"][0]["from"] == 2 && plan["cuts"][0]["to"] == 5, "{plan}");
    // The coordinator forgets an abort when the producer commits again.
    ensure!(affected(&plan) == ["aborter unknown", "behind 1", "committer commit"], "{plan}");
    cluster.ctl(&GIVE_UP)?;
    expect_keys(&cluster, TOPIC, &["committed", "after"])?;
    ensure!(cluster.ctl(&GIVE_UP).is_err(), "nothing is lost any more");
    cluster.node_mut(1).kill()?;
    cluster.node_mut(1).restart()?;
    expect_keys(&cluster, TOPIC, &["committed", "after"])
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_partition_whose_only_node_is_lost_takes_writes_again_and_that_node_serves_nothing_old()
-> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 3, 1, "")?;
    let writer = Writer::plain(&cluster)?;
    for key in ["first", "second"] {
        writer.write(TOPIC, key)?;
        roll(&cluster)?;
    }
    let lost = cluster.leader(1, TOPIC, 0)?;
    cluster.node_mut(lost).kill()?;
    let seal = ["segment", "unsafe-seal", "t/0", "--confirm=t/0", "--wait"];
    eventually("the unsafe seal", || cluster.ctl(&seal))?;
    cluster.ctl(&GIVE_UP)?;
    Writer::plain(&cluster)?.write(TOPIC, "later")?;
    expect_keys(&cluster, TOPIC, &["later"])?;

    // It has the old files, and gets the segments back when the other nodes are drained.
    cluster.node_mut(lost).restart()?;
    for other in cluster.ids().into_iter().filter(|node| *node != lost) {
        cluster.ctl(&["node", "drain", &other.to_string(), "--yes", "--wait"])?;
    }
    until("the copies", || {
        chain(&cluster).is_ok_and(|all| all.iter().all(|segment| segment["members"][0] == lost))
    })?;
    expect_keys(&cluster, TOPIC, &["later"])
}
