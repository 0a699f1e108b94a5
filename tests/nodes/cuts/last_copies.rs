//! A single node has the last intact copy in its memory, in a deleted file or in its bucket.

use std::{fs, path::Path, process::Command};

use anyhow::{Result, ensure};
use walrus_testing::{
    process,
    wait::{eventually, until},
};
use walrus_tests::{Cluster, files, folder};

use super::{
    TOPIC, Writer, add_bucket, expect_keys,
    harm::{Part, expect_finding, expect_no_finding, file_with, flip, gaps, stop},
    start,
};

fn write(cluster: &Cluster, key: &str) -> Result<()> {
    Writer::plain(cluster)?.write(TOPIC, key)
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    process::run(Command::new("cp").arg("-a").arg(from).arg(to))?.text().map(drop)
}

fn has_text(dir: &Path, text: &str) -> bool {
    files::files_with(dir, text).is_ok_and(|found| !found.is_empty())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_file_that_is_deleted_under_a_running_node_is_written_again() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "")?;
    write(&cluster, "before")?;
    let file = eventually("the file", || file_with(&cluster, 1, "before"))?;
    fs::remove_file(&file)?;
    write(&cluster, "after")?;
    until("the file again", || matches!(file.try_exists(), Ok(true)))?;
    stop(&mut cluster, 1)?;
    cluster.node_mut(1).restart()?;
    expect_keys(&cluster, TOPIC, &["before", "after"])?;
    ensure!(gaps(&cluster, "t/0")?.is_empty());
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_damaged_batch_is_healed_from_the_memory_of_its_only_replica() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "scrub: { period-ms: 1000 }")?;
    write(&cluster, "unlucky")?;
    flip(&eventually("the file", || file_with(&cluster, 1, "unlucky"))?, 0, Part::Records)?;
    eventually("the healing", || {
        // A reader keeps the batch in memory, however long the check takes.
        expect_keys(&cluster, TOPIC, &["unlucky"])?;
        ensure!(cluster.node(1).log().contains("healed from its memory"));
        Ok(())
    })?;
    stop(&mut cluster, 1)?;
    cluster.node_mut(1).restart()?;
    expect_keys(&cluster, TOPIC, &["unlucky"])
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_that_is_older_than_its_bucket_leaves_it_alone_until_it_gets_another() -> Result<()> {
    let folder = folder()?;
    let bucket = folder.path().join("bucket");
    let snapshot = folder.path().join("snapshot");
    let mut cluster = start(folder.path(), 1, 1, "")?;
    let own = cluster.node(1).data_dir().join("node_1");
    add_bucket(&cluster, folder.path())?;
    write(&cluster, "remembered")?;
    stop(&mut cluster, 1)?;
    copy(&own, &snapshot)?;
    cluster.node_mut(1).restart()?;
    write(&cluster, "forgotten-record")?;
    cluster.ctl(&["topic", "create", "forgotten-topic"])?;
    until("the uploads", || {
        has_text(&bucket, "forgotten-record") && has_text(&bucket, "forgotten-topic")
    })?;
    expect_no_finding(&cluster, "bucket_failing")?;
    stop(&mut cluster, 1)?;
    fs::remove_dir_all(&own)?;
    copy(&snapshot, &own)?;

    // By the last start, the node's metadata has a greater version than the bucket's.
    for _ in 0..3 {
        cluster.node_mut(1).restart()?;
        write(&cluster, "diverged")?;
        expect_finding(&cluster, "bucket_failing", "the bucket has newer data than this node")?;
        stop(&mut cluster, 1)?;
    }
    ensure!(has_text(&bucket, "forgotten-record") && !has_text(&bucket, "diverged"));
    cluster.node_mut(1).restart()?;
    let another = folder.path().join("another");
    cluster.ctl(&["bucket", "replace", &format!("file://{}", another.display()), "--yes"])?;
    expect_no_finding(&cluster, "bucket_failing")?;
    until("the new uploads", || has_text(&another, "diverged"))?;
    Ok(())
}
