//! Full disks: groups read from one, and one of three costs nothing.
//!
//! There one disk fills, stays full for a while and has room again, under a verified load: no send
//! fails, and groups commit all along. Node 3 has a small file system of its own. `WALRUS_TESTS_FULL_SECONDS` says how long it is full.

use std::{
    fs::{self, File},
    io::Write as _,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use rdkafka::{
    ClientConfig,
    consumer::{BaseConsumer, CommitMode, Consumer as _},
};
use rustix::fs::statvfs;
use walrus_load::topic::{self, Topics};
use walrus_testing::wait::until;
use walrus_tests::{
    Cluster, Node, NodeSettings, folder,
    lab::{self, Lab},
    load::{Load, PARTITIONS},
    offsets::committed,
    raw::RawClient,
    text::TextClient,
};

const TOPIC: &str = "filled";
const MIB: u64 = 1 << 20;
/// The node whose disk fills.
const FULL: i32 = 3;
/// Of the nodes' settings below.
const RESERVE: u64 = 64 * MIB;
const SETTINGS: &str = "storage: { hot-tail-bytes: 16MiB, disk-reserve-bytes: 64MiB }";
/// Coordinators of so many groups are on all nodes.
const GROUPS: usize = 9;

fn full_for() -> Result<Duration> {
    let seconds = std::env::var("WALRUS_TESTS_FULL_SECONDS").unwrap_or_else(|_| "10".into());
    Ok(Duration::from_secs(seconds.parse().context("WALRUS_TESTS_FULL_SECONDS")?))
}

/// A group of one member that reads and commits until `stop`. Returns its count of commits.
fn group(
    bootstrap: &str,
    name: String,
    stop: Arc<AtomicBool>,
) -> Result<(Arc<AtomicUsize>, JoinHandle<()>)> {
    let mut config = ClientConfig::new();
    config
        .set("bootstrap.servers", bootstrap)
        .set("broker.address.family", "v4")
        .set("group.id", &name)
        .set("enable.auto.commit", "false")
        .set("auto.offset.reset", "earliest");
    let consumer: BaseConsumer = config.create()?;
    consumer.subscribe(&[TOPIC])?;
    let commits = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&commits);
    let member = thread::spawn(move || {
        while !stop.load(Ordering::Relaxed) {
            let Some(polled) = consumer.poll(Duration::from_millis(100)) else { continue };
            if let Err(why) = polled {
                println!("group {name}: {why}");
                continue;
            }
            // One that is refused while a coordinator moves is made with the next record.
            if consumer.commit_consumer_state(CommitMode::Sync).is_ok() {
                counted.fetch_add(1, Ordering::Relaxed);
            }
        }
    });
    Ok((commits, member))
}

fn free(dir: &Path) -> Result<u64> {
    let found = statvfs(dir)?;
    Ok(found.f_bavail * found.f_frsize)
}

/// Writes a file until half of the reserve is used, a piece at a time.
fn fill(dir: &Path, file: &Path) -> Result<()> {
    let mut ballast = File::create(file)?;
    while free(dir)? > RESERVE / 2 {
        ballast.write_all(&vec![7; 4 << 20])?;
        thread::sleep(Duration::from_millis(10));
    }
    Ok(())
}

/// How many partitions of a topic each node leads.
fn leads(cluster: &Cluster, topic: &str) -> Result<[usize; 3]> {
    let mut leads = [0; 3];
    for index in (0..).take(PARTITIONS) {
        leads[usize::try_from(cluster.leader(1, topic, index)?)? - 1] += 1;
    }
    Ok(leads)
}

fn run() -> Result<()> {
    let folder = folder()?;
    let lab = Lab::raise(&["node1", "node2", "node3"])?;
    let dir = folder.path().join(format!("n{FULL}"));
    fs::create_dir(&dir)?;
    lab::mount_small(&dir, 400 * MIB)?;
    let settings = NodeSettings::with(SETTINGS);
    let cluster = Cluster::across(&lab, folder.path(), &settings)?;
    let load = Load::start(&cluster, TOPIC, 3)?;
    let stop = Arc::new(AtomicBool::new(false));
    let bootstrap = cluster.client().bootstrap;
    let groups = (0..GROUPS).map(|at| group(&bootstrap, format!("g{at}"), Arc::clone(&stop)));
    let groups = groups.collect::<Result<Vec<_>>>()?;
    let all_go_on = |when: &str| -> Result<()> {
        for (commits, _) in &groups {
            let before = commits.load(Ordering::Relaxed);
            until(&format!("commits {when}"), || commits.load(Ordering::Relaxed) > before + 1)?;
        }
        load.goes_on(when).map(drop)
    };
    all_go_on("at first")?;
    let leads_again = || leads(&cluster, TOPIC).is_ok_and(|leads| leads[2] > 0);
    until("a partition led by the node whose disk will fill", leads_again)?;

    let ballast = dir.join("ballast");
    fill(&dir, &ballast)?;
    let left = until("no partition led by the full node", || {
        leads(&cluster, TOPIC).is_ok_and(|leads| leads[2] == 0)
    })?;
    all_go_on("with a full disk")?;
    topic::create(&cluster.client(), &Topics::one("new", PARTITIONS), 3, &[])?;
    ensure!(leads(&cluster, "new")?[2] == 0, "new partitions avoid the full node");
    let full = Instant::now();
    while full.elapsed() < full_for()? {
        all_go_on("with a full disk")?;
        ensure!(leads(&cluster, TOPIC)?[2] == 0, "nothing comes back while the disk is full");
    }

    fs::remove_file(&ballast)?;
    let back = until("leases at the node that has room again", leads_again)?;
    all_go_on("with room again")?;
    println!("leases left after {left:?} and were back {back:?} after there was room");
    stop.store(true, Ordering::Relaxed);
    for (_, member) in groups {
        member.join().expect("a group does not panic");
    }
    let verdict = load.verify(&cluster.client())?;
    println!("{verdict:?}");
    Ok(())
}

/// Starts on a disk that is full up to its reserve, and says so.
#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_group_reads_and_commits_from_a_full_disk() -> Result<()> {
    let folder = folder()?;
    let settings = NodeSettings::with(SETTINGS);
    let mut node = Node::start(&folder.path().join("n"), settings)?;
    let mut text = TextClient::connect(node.client_address())?;
    ensure!(text.ask(format!("REGISTER {TOPIC}").as_bytes())? == b"OK");
    ensure!(text.ask(format!("PUT {TOPIC} record").as_bytes())? == b"OK");
    ensure!(node.terminate()?.success());
    // No disk has so much free.
    node.edit_settings("storage: { disk-reserve-bytes: 1024GiB }")?;
    node.restart()?;
    ensure!(node.log().contains("the disk is full up to its reserve"), "{}", node.log());
    ensure!(node.metric("walrus_disk_full")? == 1, "health goes by this");
    let stop = Arc::new(AtomicBool::new(false));
    let reads = group(&node.cluster().bootstrap, "readers".into(), Arc::clone(&stop))?;
    let mut client = RawClient::connect(node.client_address())?;
    until("a commit on a full disk", || {
        committed(&mut client, "readers", TOPIC, false).is_ok_and(|(_, offset)| offset == 1)
    })?;
    stop.store(true, Ordering::Relaxed);
    let (commits, member) = reads;
    member.join().expect("a group does not panic");
    let commits = commits.load(Ordering::Relaxed);
    ensure!(commits == 1, "{commits} commits of one record");
    let mut text = TextClient::connect(node.client_address())?;
    let refused = text.ask(format!("PUT {TOPIC} more").as_bytes())?;
    ensure!(refused != b"OK", "producers leave the reserve alone");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_disk_that_fills_among_three_costs_no_send_and_no_commit() -> Result<()> {
    lab::inside(&["walrusd"], run)
}
