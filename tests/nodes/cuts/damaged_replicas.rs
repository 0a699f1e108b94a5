//! A damaged file of one replica cuts nothing while another replica is intact.

use std::{
    fs,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{Cluster, files, folder};

use super::{TOPIC, Writer, chain, expect_keys, node_of, roll, start};

const KEYS: [&str; 3] = ["first-key", "second-key", "third-key"];

/// The leader of the open segment, and one of its followers.
fn leader_and_follower(cluster: &Cluster) -> Result<(i32, i32)> {
    let open = chain(cluster)?.pop().context("no segment")?;
    let leader = node_of(&open["leader"])?;
    for member in open["members"].as_array().context("no members")? {
        if node_of(member)? != leader {
            return Ok((leader, node_of(member)?));
        }
    }
    anyhow::bail!("no follower: {open}")
}

fn write_keys(cluster: &Cluster) -> Result<()> {
    let writer = Writer::plain(cluster)?;
    for key in KEYS {
        writer.write(TOPIC, key)?;
    }
    Ok(())
}

/// The segment file of a node, as soon as it has all keys.
fn segment_file(cluster: &Cluster, node: i32) -> Result<PathBuf> {
    eventually("the segment's file", || {
        let found = files::files_with(cluster.node(node).data_dir(), KEYS[2])?;
        let is_log = |path: &PathBuf| path.extension().is_some_and(|ending| ending == "log");
        found.into_iter().find(is_log).context("not written yet")
    })
}

fn flip_second_key(path: &Path) -> Result<()> {
    let content = fs::read(path)?;
    let key = KEYS[1].as_bytes();
    let at = content.windows(key.len()).position(|bytes| bytes == key).context("no such key")?;
    let file = fs::File::options().write(true).open(path)?;
    Ok(file.write_all_at(&[content[at] ^ 1], u64::try_from(at)?)?)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn damage_in_an_open_segment_starts_a_roll_and_is_healed_although_nobody_reads_it() -> Result<()> {
    let folder = folder()?;
    let cluster = start(folder.path(), 2, 2, "scrub: { period-ms: 1000 }")?;
    write_keys(&cluster)?;
    let (_, follower) = leader_and_follower(&cluster)?;
    let file = segment_file(&cluster, follower)?;
    let intact = fs::read(&file)?;
    flip_second_key(&file)?;
    until("the healing", || fs::read(&file).is_ok_and(|now| now == intact))?;
    let reasons: Vec<_> =
        chain(&cluster)?.iter().map(|segment| segment["reason"].clone()).collect();
    ensure!(reasons.iter().any(|reason| reason == "damage"), "{reasons:?}");
    expect_keys(&cluster, TOPIC, &KEYS)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_follower_without_its_open_segment_gets_it_again_and_says_so() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 3, 3, "")?;
    write_keys(&cluster)?;
    let (_, follower) = leader_and_follower(&cluster)?;
    let file = segment_file(&cluster, follower)?;
    let intact = fs::read(&file)?;
    cluster.node_mut(follower).terminate()?;
    fs::remove_file(&file)?;
    cluster.node_mut(follower).restart()?;
    cluster.node(follower).admin().until_contains("/v1/events", "and was healed")?;
    ensure!(fs::read(&file)? == intact);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_finding_about_damage_outlasts_a_restart_and_ends_with_the_damage() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, 1, "scrub: { period-ms: 1000 }")?;
    write_keys(&cluster)?;
    roll(&cluster)?;
    let file = segment_file(&cluster, 1)?;
    let intact = fs::read(&file)?;
    // A running node would heal the file from the batches in its memory.
    cluster.node_mut(1).terminate()?;
    flip_second_key(&file)?;
    cluster.node_mut(1).restart()?;
    cluster.node(1).admin().until_contains("/v1/cluster/health", "segment_damaged")?;
    cluster.node_mut(1).terminate()?;
    // Nothing looks for damage after this start.
    cluster.node_mut(1).edit_settings("scrub: { period-ms: 0 }")?;
    cluster.node_mut(1).restart()?;
    let admin = cluster.node(1).admin();
    admin.until_contains("/v1/cluster/health", "segment_damaged")?;
    fs::write(&file, intact)?;
    admin.until_document("/v1/cluster/health", |health| {
        !health.to_string().contains("segment_damaged")
    })?;
    expect_keys(&cluster, TOPIC, &KEYS)
}
