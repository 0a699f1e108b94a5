//! The open segment of an only replica has lost its last records.

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Result, ensure};
use walrus_testing::{
    process,
    wait::{eventually, until},
};
use walrus_tests::{Cluster, command, files, folder};

use super::{
    TOPIC, Writer, add_bucket, chain, commit, expect_committed, expect_keys,
    harm::{
        Part, Stop, expect_finding, expect_no_finding, file_with, findings, flip, gaps,
        is_quarantined, read_from, stop,
    },
    start, until_none_is_open,
};

const OLD: [&str; 3] = ["old-0", "old-1", "old-2"];

fn write_old(cluster: &Cluster) -> Result<()> {
    let writer = Writer::plain(cluster)?;
    OLD.iter().try_for_each(|key| writer.write(TOPIC, key))
}

fn shorten(file: &Path, lost_bytes: u64) -> Result<()> {
    let file = fs::File::options().write(true).open(file)?;
    Ok(file.set_len(file.metadata()?.len().saturating_sub(lost_bytes))?)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn the_offsets_of_a_missing_file_are_not_used_again_and_its_loss_outlasts_a_restart() -> Result<()>
{
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    write_old(&cluster)?;
    commit(&cluster, "billing", 3)?;
    stop(&mut cluster, 1)?;
    fs::remove_file(file_with(&cluster, 1, OLD[0])?)?;
    let mut verify = command("walrusd")?;
    verify.args(["storage", "verify", "--data-dir"]).arg(cluster.node(1).data_dir());
    let verified = process::run(&mut verify)?;
    let is_named = verified.out.contains("t/0, segment at 0") && verified.out.contains("0 to 2");
    ensure!(verified.status == 3 && is_named, "{verified:?}");

    // No client has to ask for the partition.
    cluster.node_mut(1).restart()?;
    expect_finding(&cluster, "records_lost", "offsets 0 to 2 of t/0 were missing")?;
    Writer::plain(&cluster)?.write(TOPIC, "new")?;
    expect_committed(&cluster, "billing", TOPIC, 3)?;
    ensure!(read_from(&cluster, 3)? == (vec!["new".to_owned()], Stop::End));

    cluster.node_mut(1).kill()?;
    cluster.node_mut(1).restart()?;
    expect_keys(&cluster, TOPIC, &["new"])?;
    expect_finding(&cluster, "records_lost", "offsets 0 to 2 of t/0")?;
    expect_no_finding(&cluster, "segment_damaged")?;
    cluster.ctl(&["topic", "delete", TOPIC, "--yes"])?;
    expect_no_finding(&cluster, "records_lost")
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_damaged_last_marker_changes_no_outcome_and_its_producer_continues() -> Result<()> {
    for (is_committed, expected) in [(false, &["next"][..]), (true, &["first", "next"])] {
        let folder = folder()?;
        let mut cluster = start(folder.path(), 1, 1, "")?;
        let writer = Writer::transactional(&cluster, "writer")?;
        writer.begin(TOPIC, "first")?;
        if is_committed {
            writer.commit()?;
        } else {
            writer.abort()?;
        }
        until_none_is_open(&cluster)?;
        stop(&mut cluster, 1)?;
        flip(&file_with(&cluster, 1, "first")?, 1, Part::BaseOffset)?;
        cluster.node_mut(1).restart()?;
        writer.begin(TOPIC, "next")?;
        writer.commit()?;
        expect_keys(&cluster, TOPIC, expected)?;
        ensure!(gaps(&cluster, "t/0")? == [(1, 2)]);
    }
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_torn_last_batch_is_given_up_alone_and_its_bytes_stay_in_the_quarantine() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    write_old(&cluster)?;
    stop(&mut cluster, 1)?;
    shorten(&file_with(&cluster, 1, OLD[0])?, 1)?;
    cluster.node_mut(1).restart()?;
    Writer::plain(&cluster)?.write(TOPIC, "new")?;
    expect_keys(&cluster, TOPIC, &[OLD[0], OLD[1], "new"])?;
    ensure!(gaps(&cluster, "t/0")? == [(2, 3)] && is_quarantined(&cluster, 1, OLD[2])?);
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_file_that_is_lost_in_a_crash_keeps_the_batches_of_the_write_ahead_log() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    write_old(&cluster)?;
    let file = eventually("the file", || file_with(&cluster, 1, OLD[2]))?;
    // Each checkpoint adds to the record of ends, and then frees the log of earlier batches.
    let ends = cluster.node(1).data_dir().join("node_1/user_data/ends.1");
    let writer = Writer::plain(&cluster)?;
    let mut lengths = BTreeSet::new();
    eventually("some checkpoints", || {
        writer.write(TOPIC, "later")?;
        lengths.insert(fs::metadata(&ends)?.len());
        ensure!(lengths.len() > 3, "{lengths:?}");
        Ok(())
    })?;
    writer.write(TOPIC, "last")?;
    cluster.node_mut(1).kill()?;
    fs::remove_file(file)?;
    cluster.node_mut(1).restart()?;
    expect_finding(&cluster, "records_lost", "of t/0 were missing")?;
    eventually("the last record", || {
        let (keys, stop) = read_from(&cluster, 0)?;
        ensure!(stop == Stop::End && keys.last().is_some_and(|key| key == "last"), "{stop:?}");
        Ok(())
    })
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn records_that_the_bucket_has_are_not_lost() -> Result<()> {
    for lost_bytes in [u64::MAX, 1] {
        let folder = folder()?;
        let mut cluster = start(folder.path(), 1, 1, "")?;
        add_bucket(&cluster, folder.path())?;
        write_old(&cluster)?;
        let bucket = folder.path().join("bucket");
        until("the tail", || files::files_with(&bucket, OLD[2]).is_ok_and(|all| !all.is_empty()))?;
        stop(&mut cluster, 1)?;
        shorten(&file_with(&cluster, 1, OLD[0])?, lost_bytes)?;
        cluster.node_mut(1).restart()?;
        Writer::plain(&cluster)?.write(TOPIC, "new")?;
        expect_keys(&cluster, TOPIC, &[OLD[0], OLD[1], OLD[2], "new"])?;
        until("the upload", || chain(&cluster).is_ok_and(|all| all[0]["in_bucket"] == true))?;
        ensure!(
            gaps(&cluster, "t/0")?.is_empty() && findings(&cluster, "records_lost")?.is_empty()
        );
    }
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn groups_and_transactions_continue_when_their_own_logs_have_lost_records_too() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    let writer = Writer::transactional(&cluster, "the-writer")?;
    writer.begin(TOPIC, "aborted")?;
    writer.abort()?;
    until_none_is_open(&cluster)?;
    commit(&cluster, "the-group", 1)?;
    commit(&cluster, "the-group", 2)?;
    stop(&mut cluster, 1)?;
    for (text, lost_bytes) in [("aborted", 1), ("the-group", 1), ("the-writer", u64::MAX)] {
        shorten(&file_with(&cluster, 1, text)?, lost_bytes)?;
    }
    cluster.node_mut(1).restart()?;
    expect_committed(&cluster, "the-group", TOPIC, 1)?;
    let writer = Writer::transactional(&cluster, "the-writer")?;
    writer.begin(TOPIC, "committed")?;
    writer.commit()?;
    expect_keys(&cluster, TOPIC, &["committed"])?;
    expect_finding(&cluster, "records_lost", "and 2 more")
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn an_end_that_nothing_records_is_a_cut_at_which_groups_go_back() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    write_old(&cluster)?;
    commit(&cluster, "billing", 3)?;
    stop(&mut cluster, 1)?;
    let file = file_with(&cluster, 1, OLD[0])?;
    shorten(&file, 1)?;
    // As in a directory of 0.4.0.
    for name in ["ends.1", "ends.2"] {
        fs::remove_file(cluster.node(1).data_dir().join("node_1/user_data").join(name))?;
    }
    cluster.node_mut(1).restart()?;
    Writer::plain(&cluster)?.write(TOPIC, "new")?;
    expect_committed(&cluster, "billing", TOPIC, 2)?;
    ensure!(read_from(&cluster, 2)? == (vec!["new".to_owned()], Stop::End));
    expect_finding(&cluster, "loss", "may lack acknowledged records")?;
    ensure!(is_quarantined(&cluster, 1, OLD[2])?);
    Ok(())
}
