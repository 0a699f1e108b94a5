//! The migration of the kept files of version 0.4.0, with nodes of that version.
//!
//! `WALRUSD_0_4` names that version's `walrusd`. `.ci/long` builds it.

use std::{
    env, fs,
    path::{Path, PathBuf},
    time::Instant,
};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::{
    process::{self, Outcome},
    wait::{PATIENCE, eventually, until},
};
use walrus_tests::{
    Cluster, Node, NodeSettings,
    batches::{request, store},
    command,
    files::{self, files_with},
    folder, left_out,
    load::{self, Load, whole},
    raw::RawClient,
};

/// A file of the write-ahead log has 8 MiB.
const KEEPS: &str = "storage: { keep-log-files: always, direct-writes: false, \
                     wal-ring-bytes: 64MiB, hot-tail-bytes: 16MiB }\n\
                     segments: { check-ms: 100 }";
const BEGINS: &str = "migrating the kept files";
const ENDS: &str = "migrated the kept files";
/// Records each second. Version 0.4.0 copies kept files out when their padding fills two files.
const RATE: u32 = 3_000;

/// The settings of nodes of version 0.4.0, if its program is there.
fn released() -> Result<Option<(PathBuf, NodeSettings)>> {
    let Some(walrusd) = env::var_os("WALRUSD_0_4").map(PathBuf::from) else {
        left_out::not_reached("WALRUSD_0_4 does not name walrusd 0.4.0")?;
        return Ok(None);
    };
    let settings = NodeSettings::with(KEEPS).env("WALRUS_MAX_SEGMENT_BYTES", 1 << 20);
    Ok(Some((walrusd.clone(), settings.walrusd(Some(walrusd)))))
}

fn user_data(node: &Node) -> PathBuf {
    node.data_dir().join(format!("node_{}/user_data", node.id()))
}

fn kept_files(node: &Node) -> Vec<PathBuf> {
    let entries = fs::read_dir(user_data(node).join("kept")).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).filter(|path| path.extension().is_some()).collect()
}

/// Waits until `files` kept files have left the write-ahead log.
fn until_kept(node: &Node, files: usize) -> Result<()> {
    let has_left = |path: &&PathBuf| path.extension().is_some_and(|end| end == "kept");
    until("kept files", || kept_files(node).iter().filter(has_left).count() >= files).map(drop)
}

fn storage_tool(node: &Node, words: &[&str]) -> Result<Outcome> {
    let mut walrusd = command("walrusd")?;
    walrusd.arg("storage").args(words).args(["--node-id", &node.id().to_string()]);
    process::run(walrusd.arg("--data-dir").arg(node.data_dir()))
}

/// Starts a node with this version, and kills it when it has deleted a kept file. Returns whether
/// the migration had not ended by then.
fn kill_during_migration(node: &mut Node) -> Result<bool> {
    let logged = node.log().len();
    let files = kept_files(node).len();
    node.becomes(None);
    node.spawn()?;
    // A file takes only milliseconds, so this does not pause.
    let began = Instant::now();
    while kept_files(node).len() >= files {
        ensure!(began.elapsed() < PATIENCE, "it migrates nothing: {}", node.last_words());
    }
    node.kill()?;
    let log = node.log();
    println!("node {} is killed with {} of {files} kept files", node.id(), kept_files(node).len());
    Ok(log[logged..].contains(BEGINS) && !log[logged..].contains(ENDS))
}

fn until_none_is_left(node: &Node) -> Result<()> {
    eventually("no kept file", || {
        let files = kept_files(node);
        ensure!(files.is_empty(), "{files:?}: {}", node.last_words());
        Ok(())
    })
}

#[test]
#[ignore = "needs walrusd 0.4.0: .ci/long runs it"]
fn a_cluster_with_kept_files_is_upgraded_under_load_with_kills_during_the_migration() -> Result<()>
{
    let Some((old, settings)) = released()? else { return Ok(()) };
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &settings)?;
    let load = Load::with_rate(&cluster.client(), "orders", 3, RATE)?;
    until_kept(cluster.node(2), 1)?;
    let mut kills_in_time = 0;
    // Node 2 goes back in the middle of its migration, and node 3 after it. Both keep new files.
    for (id, goes_back) in [(2, true), (3, false), (3, true), (1, false), (2, false), (3, false)] {
        let node = cluster.node_mut(id);
        if !kept_files(node).is_empty() || !goes_back {
            until_kept(node, 2)?;
            if id == 1 {
                node.kill()?;
            } else {
                ensure!(node.terminate()?.success());
            }
            kills_in_time += usize::from(kill_during_migration(node)?);
        } else {
            ensure!(node.terminate()?.success());
        }
        node.becomes(goes_back.then(|| old.clone()));
        node.restart()?;
        if !goes_back {
            until_none_is_left(node)?;
        }
        whole(&cluster, "orders", 3)?;
        load.goes_on(&format!("after the start of node {id}"))?;
    }
    ensure!(kills_in_time > 0, "each kill came after the migration");
    cluster.ctl(&["cluster", "upgrade", "finish", "--yes"])?;
    load.goes_on("at the new level")?;
    println!("{:?}", load.verify(&cluster.client())?);
    for id in cluster.ids() {
        let node = cluster.node_mut(id);
        // Other replicas would hide a loss.
        ensure!(!node.log().contains("damaged"), "{}", node.log());
        ensure!(node.terminate()?.success());
        let verified = storage_tool(node, &["verify"])?;
        ensure!(verified.status == 0, "{verified:?}");
    }
    Ok(())
}

/// The names and contents of all files below a directory.
fn checksums(dir: &Path) -> Result<String> {
    let mut find = std::process::Command::new("find");
    process::run(find.arg(dir).args(["-type", "f", "-exec", "cksum", "{}", "+"]))?.text()
}

#[test]
#[ignore = "needs walrusd 0.4.0: .ci/long runs it"]
fn tools_read_a_directory_with_kept_files_and_change_nothing() -> Result<()> {
    let Some((_, settings)) = released()? else { return Ok(()) };
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 1, &settings)?;
    let load = Load::with_rate(&cluster.client(), "orders", 1, RATE)?;
    until_kept(cluster.node(1), 2)?;
    let (history, topics) = load.stop()?;
    cluster.node_mut(1).kill()?;
    let before = checksums(cluster.node(1).data_dir())?;
    for words in [&["verify"][..], &["inspect"], &["dump", "orders/0"], &["dump", "wal"]] {
        storage_tool(cluster.node(1), words)?.text().with_context(|| format!("{words:?}"))?;
    }
    let mut exports = Vec::new();
    for segment in files::sealed(&cluster, 1).into_keys() {
        let log = files::path(&cluster, 1, &segment);
        let exported = process::run(command("walrusd")?.args(["storage", "export"]).arg(&log))?;
        if exported.out_bytes != fs::read(&log)? {
            exports.push((log, exported.out_bytes));
        }
    }
    ensure!(!exports.is_empty(), "no sealed segment has batches in a kept file");
    ensure!(checksums(cluster.node(1).data_dir())? == before);

    cluster.node_mut(1).becomes(None);
    cluster.node_mut(1).restart()?;
    for (log, exported) in exports {
        ensure!(fs::read(&log)?.starts_with(&exported) && !exported.is_empty(), "{log:?}");
    }
    load::read(&cluster.client(), &topics, &history).map(drop)
}

#[test]
#[ignore = "needs walrusd 0.4.0: .ci/long runs it"]
fn the_records_of_an_absent_topic_directory_are_reported_and_wait_and_deleted_ones_go() -> Result<()>
{
    let Some((_, settings)) = released()? else { return Ok(()) };
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 1, &settings)?;
    let load = Load::with_rate(&cluster.client(), "orders", 1, RATE)?;
    let orders = eventually("the directory of the topic", || {
        let segment = files::files(&cluster, 1).into_keys().next().context("it has no file")?;
        Ok(files::path(&cluster, 1, &segment).ancestors().nth(2).context("its topic")?.to_owned())
    })?;
    until_kept(cluster.node(1), 1)?;
    cluster.ctl(&["topic", "create", "gone"])?;
    let mut client = RawClient::connect(cluster.node(1).client_address())?;
    let kept = user_data(cluster.node(1)).join("kept");
    eventually("a record in a kept file", || {
        store(&mut client, &request("gone", "key", Some(b"value-of-gone"), 0))?;
        ensure!(!files_with(&kept, "value-of-gone")?.is_empty());
        Ok(())
    })?;
    let (history, topics) = load.stop()?;
    cluster.ctl(&["rollover", "orders", "--yes", "--wait"])?;
    cluster.ctl(&["topic", "delete", "gone", "--yes"])?;
    let node = cluster.node_mut(1);
    ensure!(node.terminate()?.success());

    let elsewhere = folder.path().join("elsewhere");
    fs::rename(&orders, &elsewhere)?;
    node.becomes(None);
    node.restart()?;
    let health = eventually("the finding", || {
        let health = node.ctl(&["cluster", "health"])?.out;
        ensure!(health.contains("records that are in no segment file, of orders/0"), "{health}");
        Ok(health)
    })?;
    println!("{health}");
    ensure!(node.terminate()?.success());

    process::run(std::process::Command::new("cp").arg("-aT").arg(&elsewhere).arg(&orders))?
        .text()?;
    node.restart()?;
    until_none_is_left(node)?;
    load::read(&cluster.client(), &topics, &history).map(drop)
}
