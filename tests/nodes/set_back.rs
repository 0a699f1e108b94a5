//! Disks that go back in time, clones of them, and damaged metadata.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    thread::sleep,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::{
    process,
    wait::{eventually, until},
};
use walrus_tests::{Addresses, Cluster, Node, NodeSettings, command, folder, reading};

/// A set-back is noticed if the writes that it takes back are this old.
const NOTICED_AFTER: Duration = Duration::from_secs(3);

fn own_dir(node: &Node) -> PathBuf {
    node.data_dir().join(format!("node_{}", node.id()))
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    process::run(Command::new("cp").arg("-a").arg(from).arg(to))?.text().map(drop)
}

/// A copy of a directory of a running node at one moment, as a volume snapshot has it.
struct Snapshot {
    of: PathBuf,
    kept: tempfile::TempDir,
}

impl Snapshot {
    fn take(node: &Node, of: PathBuf) -> Result<Self> {
        let kept = folder()?;
        node.freeze()?;
        copy(&of, &kept.path().join("copy"))?;
        node.thaw()?;
        Ok(Self { of, kept })
    }

    fn restore(&self) -> Result<()> {
        fs::remove_dir_all(&self.of)?;
        copy(&self.kept.path().join("copy"), &self.of)
    }
}

fn write(node: &Node, topic: &str, values: std::ops::Range<usize>) -> Result<()> {
    let lines: Vec<String> = values.map(|value| format!("{value}\n")).collect();
    let mut produce = command("walrusctl")?;
    produce.args(["--endpoint", &node.admin_address().to_string(), "produce", topic]);
    process::feed(&mut produce, lines.concat().as_bytes())?.text().map(drop)
}

fn check_records(node: &Node, topic: &str, count: usize) -> Result<()> {
    let read = reading::committed(&node.cluster(), topic, 1)?;
    let values = read.iter().map(|record| record.value.clone());
    ensure!(
        values.eq((0..count).map(|value| Some(value.to_string()))),
        "{} of {count}",
        read.len()
    );
    Ok(())
}

fn create(node: &Node, topic: &str, replicas: &str) -> Result<()> {
    node.ctl(&["topic", "create", topic, "--partitions", "1", "-r", replicas])?.text().map(drop)
}

fn until_proven(node: &Node) -> Result<()> {
    node.admin().until_contains("/v1/events", "has gone back in time")?;
    node.admin().until_contains("/v1/events", "is proven again")?;
    eventually("no unproven node", || {
        ensure!(node.metric("walrus_nodes_unproven")? == 0);
        Ok(())
    })
}

/// Three nodes, of which a follower has a snapshot that lacks half of the records of `t`, and a topic.
struct Scene {
    cluster: Cluster,
    leader: i32,
    follower: i32,
    /// The node without a replica.
    witness: i32,
    snapshot: Snapshot,
}

impl Scene {
    /// `part` is the directory of the snapshot, below that of the node.
    fn play(folder: &Path, part: &str) -> Result<Self> {
        let cluster = Cluster::start(folder, 3, &NodeSettings::default())?;
        cluster.wait_until_all_vote()?;
        create(cluster.node(1), "t", "2")?;
        write(cluster.node(1), "t", 0..100)?;
        let chain = cluster.node(1).admin().document("/v1/topics/t/partitions/0/segments")?;
        let open = chain["items"].as_array().and_then(|all| all.last()).context("a segment")?;
        let members: Vec<i32> = serde_json::from_value(open["members"].clone())?;
        let leader: i32 = serde_json::from_value(open["leader"].clone())?;
        let follower = members.iter().copied().find(|id| *id != leader).context("a follower")?;
        let witness = (1..=3).find(|id| !members.contains(id)).context("a third node")?;
        let node = cluster.node(follower);
        let snapshot = Snapshot::take(node, own_dir(node).join(part))?;
        // On a busy machine the snapshot freezes the node for so long that it is fenced.
        cluster.ctl(&["cluster", "health", "--wait", "--timeout", "1m"])?;
        write(cluster.node(leader), "t", 100..200)?;
        create(cluster.node(leader), "later", "3")?;
        sleep(NOTICED_AFTER);
        Ok(Self { cluster, leader, follower, witness, snapshot })
    }

    /// All at one moment, so that none of them seals a segment.
    fn kill_all(&mut self) -> Result<()> {
        for id in 1..=3 {
            self.cluster.node(id).freeze()?;
        }
        self.cluster.kill(1..=3)
    }

    /// The follower has every record itself again.
    fn check_healed(&mut self) -> Result<()> {
        until_proven(self.cluster.node(self.follower))?;
        self.cluster.ctl(&["cluster", "health", "--wait", "--timeout", "1m"])?;
        self.cluster.ctl(&["topic", "describe", "later"])?;
        self.cluster.node_mut(self.leader).terminate()?;
        check_records(self.cluster.node(self.follower), "t", 200)
    }
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_restored_follower_elects_nobody_until_the_intact_leader_is_back() -> Result<()> {
    let folder = folder()?;
    let mut scene = Scene::play(folder.path(), "")?;
    scene.kill_all()?;
    scene.snapshot.restore()?;
    let early = [scene.follower, scene.witness];
    for id in early {
        scene.cluster.node_mut(id).spawn()?;
    }
    for id in early {
        let admin = scene.cluster.node(id).admin();
        admin.until_contains("/readyz", &format!("no proven majority: n{}", scene.follower))?;
        admin.until_contains("/readyz", &format!("start walrusd on n{}", scene.leader))?;
    }
    let health = scene.cluster.node(scene.witness).ctl(&["cluster", "health"])?.printed();
    ensure!(
        health.contains("no proven majority") && health.contains("walrusd recover"),
        "{health}"
    );
    scene.cluster.node_mut(scene.leader).restart()?;
    for id in early {
        scene.cluster.node_mut(id).wait_ready()?;
    }
    scene.check_healed()
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_follower_with_older_records_keeps_its_raft_vote_but_decides_no_end() -> Result<()> {
    let folder = folder()?;
    let mut scene = Scene::play(folder.path(), "user_data")?;
    scene.kill_all()?;
    scene.snapshot.restore()?;
    scene.cluster.restart([scene.follower, scene.witness])?;
    let witness = scene.cluster.node(scene.witness);
    witness.admin().until_contains("/v1/cluster/health", "node_unproven")?;
    witness.admin().until_contains("/v1/cluster/health", "leaderless")?;
    let nodes = witness.ctl(&["node", "list"])?.text()?;
    ensure!(nodes.matches("unproven").count() == 1, "{nodes}");
    // The controller fences the leader and asks for votes meanwhile.
    witness.admin().until_contains("/v1/cluster/health", "node_fenced")?;
    sleep(NOTICED_AFTER);
    scene.cluster.node_mut(scene.leader).restart()?;
    scene.check_healed()
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn without_a_proven_majority_the_named_command_continues() -> Result<()> {
    let folder = folder()?;
    let mut scene = Scene::play(folder.path(), "")?;
    scene.kill_all()?;
    scene.snapshot.restore()?;
    // The witness loses its metadata too, so only the leader is proven.
    fs::remove_dir_all(own_dir(scene.cluster.node(scene.witness)).join("raft_meta"))?;
    for id in 1..=3 {
        scene.cluster.node_mut(id).spawn()?;
    }
    let both = [scene.follower.min(scene.witness), scene.follower.max(scene.witness)];
    let named = format!("no proven majority: n{}, n{}", both[0], both[1]);
    scene.cluster.node(scene.leader).admin().until_contains("/readyz", &named)?;
    for id in both {
        let node = scene.cluster.node(id);
        until("its own doubt", || node.log().contains("no proven majority"))?;
    }
    scene.cluster.kill(1..=3)?;
    let mut flags = vec![format!("--confirm={}", scene.leader)];
    for id in both {
        let list = folder.path().join(format!("n{id}.json")).display().to_string();
        recover(scene.cluster.node(id), &[format!("--export={list}")])?;
        flags.push(format!("--with={list}"));
    }
    recover(scene.cluster.node(scene.leader), &flags)?;
    scene.cluster.restart(1..=3)?;
    scene.cluster.wait_until_all_vote()?;
    scene.cluster.ctl(&["topic", "describe", "later"])?;
    check_records(scene.cluster.node(scene.follower), "t", 200)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_witness_that_returns_late_reports_the_set_back_and_keeps_what_the_others_lack() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    cluster.node_mut(3).terminate()?;
    let snapshot = Snapshot::take(cluster.node(2), own_dir(cluster.node(2)))?;
    create(cluster.node(1), "later", "2")?;
    write(cluster.node(1), "later", 0..10)?;
    sleep(NOTICED_AFTER);
    cluster.kill([1, 2])?;
    snapshot.restore()?;
    // The third node has seen nothing of this, so the two continue without the topic.
    cluster.restart([2, 3])?;
    cluster.node_mut(1).restart()?;
    until_proven(cluster.node(2))?;
    until_proven(cluster.node(1))?;
    ensure!(own_dir(cluster.node(1)).join("raft_meta.damaged-1").is_dir(), "its log is not kept");
    cluster.node(1).admin().until_contains("/v1/cluster/health", "in its quarantine")
}

fn recover(node: &Node, flags: &[String]) -> Result<String> {
    let mut command = command("walrusd")?;
    process::run(command.args(["recover", "--data-dir"]).arg(node.data_dir()).args(flags))?.text()
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_crash_makes_no_node_unproven_and_a_clone_of_a_running_node_does_not_start() -> Result<()> {
    let folder = folder()?;
    let mut scene = Scene::play(folder.path(), "")?;
    for round in 0..3 {
        write(scene.cluster.node(1), "t", 200 + round..201 + round)?;
        scene.kill_all()?;
        scene.cluster.restart(1..=3)?;
    }
    let id = scene.follower;
    let original = scene.cluster.node(id);
    let current = Snapshot::take(original, own_dir(original))?;
    let elsewhere = folder.path().join("clone");
    fs::create_dir(&elsewhere)?;
    copy(&current.kept.path().join("copy"), &elsewhere.join(format!("node_{id}")))?;
    let mut clone = Node::new(id, &elsewhere, Addresses::free(1)?[0], NodeSettings::default());
    let why = clone.restart().err().context("the clone has started")?.to_string();
    ensure!(why.contains(&format!("is a copy of that of n{id}")), "{why}");
    check_records(original, "t", 203)?;
    for id in 1..=3 {
        let log = scene.cluster.node(id).log();
        ensure!(!log.contains("back in time") && !log.contains("unproven"), "{log}");
    }
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn the_directories_of_a_single_node_are_witnesses_for_each_other() -> Result<()> {
    for part in ["second", "logs", "data/node_1/user_data"] {
        let folder = folder()?;
        let [second, logs] = ["second", "logs"].map(|name| folder.path().join(name));
        let storage = format!("storage: {{more-data-dirs: [{second:?}], wal-dir: {logs:?}}}");
        let mut node = Node::start(&folder.path().join("data"), NodeSettings::with(&storage))?;
        create(&node, "t", "1")?;
        write(&node, "t", 0..10)?;
        let snapshot = Snapshot::take(&node, folder.path().join(part))?;
        write(&node, "t", 10..20)?;
        node.terminate()?;
        snapshot.restore()?;
        node.restart()?;
        until_proven(&node).context(part)?;
    }
    Ok(())
}

#[derive(Debug, Clone, Copy)]
enum Damage {
    /// One bit of these bytes, in the file that has them.
    Flipped(&'static str),
    FlippedAt(usize),
    Truncated,
    Deleted,
}

fn damage(path: &Path, how: Damage) -> Result<()> {
    match how {
        Damage::Flipped(within) => {
            let bytes = fs::read(path)?;
            let at = bytes.windows(within.len()).position(|window| window == within.as_bytes());
            let at = at.with_context(|| format!("{path:?} lacks {within}"))?;
            damage(path, Damage::FlippedAt(at))?;
        }
        Damage::FlippedAt(at) => {
            let mut bytes = fs::read(path)?;
            bytes[at] ^= 1;
            fs::write(path, bytes)?;
        }
        Damage::Truncated => fs::File::options().write(true).open(path)?.set_len(10)?,
        Damage::Deleted if path.is_dir() => fs::remove_dir_all(path)?,
        Damage::Deleted => fs::remove_file(path)?,
    }
    Ok(())
}

const RING: &str = "raft_meta/wal/0000.wal";

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_single_node_restores_each_small_file_by_itself() -> Result<()> {
    let folder = folder()?;
    let mut node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    create(&node, "t", "1")?;
    let mut count = 0;
    for (file, text) in [
        ("identity.json", Some("storage_id")),
        ("run.json", Some("incarnation")),
        ("raft_meta/identity", Some("WALRUSID")),
        ("marks", None),
        ("user_data/marks", None),
    ] {
        for how in [Damage::Truncated, Damage::Deleted].into_iter().chain(text.map(Damage::Flipped))
        {
            write(&node, "t", count..count + 1)?;
            count += 1;
            node.terminate()?;
            damage(&own_dir(&node).join(file), how)?;
            node.restart().with_context(|| format!("{file} {how:?}"))?;
        }
    }
    check_records(&node, "t", count)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_without_its_identity_and_its_marks_takes_them_from_its_metadata() -> Result<()> {
    let folder = folder()?;
    let mut node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    create(&node, "t", "1")?;
    let mut count = 0;
    let all = ["identity.json", "run.json", "marks", "user_data/marks", "raft_meta/identity"];
    for (how, files) in [
        (Damage::Truncated, &all[..4]),
        (Damage::Deleted, &all[..4]),
        (Damage::Truncated, &all[..]),
    ] {
        write(&node, "t", count..count + 1)?;
        count += 1;
        node.terminate()?;
        for file in files {
            damage(&own_dir(&node).join(file), how)?;
        }
        node.restart().with_context(|| format!("{how:?}"))?;
    }
    write(&node, "t", count..count + 1)?;
    check_records(&node, "t", count + 1)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_single_node_with_damaged_or_older_metadata_names_a_command_that_works() -> Result<()> {
    // Without damage, the older copy is put back.
    for (fault, survives) in [
        (Some((RING, Damage::Flipped("unlucky"))), true),
        (Some((RING, Damage::FlippedAt(17))), true),
        (Some((RING, Damage::FlippedAt(2000))), true),
        (Some((RING, Damage::Truncated)), false),
        (Some(("raft_meta", Damage::Deleted)), false),
        (None, true),
    ] {
        let folder = folder()?;
        let mut node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
        create(&node, "t", "1")?;
        let older = Snapshot::take(&node, own_dir(&node).join("raft_meta"))?;
        create(&node, "unlucky", "1")?;
        create(&node, "last", "1")?;
        write(&node, "t", 0..10)?;
        node.terminate()?;
        match fault {
            Some((file, how)) => damage(&own_dir(&node).join(file), how)?,
            None => older.restore()?,
        }
        let why = node.restart().err().with_context(|| format!("{fault:?} is not noticed"))?;
        ensure!(why.to_string().contains("walrusd recover --data-dir"), "{why}");
        recover(&node, &["--confirm=1".to_owned()]).with_context(|| format!("{fault:?}"))?;
        node.restart()?;
        if survives {
            write(&node, "t", 10..20)?;
            check_records(&node, "t", 20)?;
        }
        if matches!(fault, Some((_, Damage::Flipped(_)))) {
            node.ctl(&["topic", "describe", "last"])?.text()?;
            ensure!(own_dir(&node).join("raft_meta.damaged-1").is_dir(), "the files are not kept");
        }
        create(&node, "new", "1")?;
        write(&node, "new", 0..10)?;
    }
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn one_node_of_three_gets_damaged_or_older_metadata_back_by_itself() -> Result<()> {
    let folder = folder()?;
    let mut scene = Scene::play(folder.path(), "raft_meta")?;
    let id = scene.follower;
    for fault in [
        None,
        Some((RING, Damage::Flipped("later"))),
        Some((RING, Damage::Truncated)),
        Some(("raft_meta", Damage::Deleted)),
    ] {
        let node = scene.cluster.node_mut(id);
        node.terminate()?;
        match fault {
            Some((file, how)) => damage(&own_dir(node).join(file), how)?,
            None => scene.snapshot.restore()?,
        }
        node.restart().with_context(|| format!("{fault:?}"))?;
        until_proven(node)?;
    }
    scene.check_healed()
}
