//! Nodes with several disks, and with their write-ahead logs on another one.

use std::{fs, path::Path};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use walrus_admin_api::disk::{DiskList, DiskState, NodeDisk};
use walrus_testing::{
    http::Response,
    process,
    wait::{eventually, until},
};
use walrus_tests::{
    Cluster, Node, NodeSettings, command, folder,
    load::{self, Load},
};

/// A node with a second disk. `more` are further settings of the section `storage`.
fn settings(folder: &Path, more: &str) -> NodeSettings {
    let second = folder.join("second");
    NodeSettings::with(&format!(
        "storage: {{hot-tail-bytes: 16MiB, more-data-dirs: [{second:?}], {more}}}"
    ))
}

fn disks(node: &Node) -> Result<Vec<NodeDisk>> {
    let list: DiskList = serde_json::from_value(node.admin().document("/v1/disks")?)?;
    let own = list.items.into_iter().filter(|of_node| of_node.node.0 == node.id());
    Ok(own.flat_map(|of_node| of_node.disks).collect())
}

fn until_states(node: &Node, states: &[DiskState]) -> Result<()> {
    // A failed disk has a count until the node has restarted without it.
    let is_settled = |disk: &&NodeDisk| disk.state != DiskState::Failed || disk.segments.is_none();
    eventually(&format!("{states:?}"), || {
        let disks = disks(node)?;
        let found = disks.iter().filter(is_settled).map(|disk| disk.state);
        ensure!(found.eq(states.iter().copied()), "{disks:?}");
        Ok(())
    })
}

fn until_health(node: &Node, has: &str) -> Result<()> {
    node.admin().until_contains("/v1/cluster/health", has)
}

fn change(cluster: &Cluster, line: &str, path: &Path) -> Result<()> {
    let path = path.to_string_lossy();
    cluster.ctl(
        &["disk"].into_iter().chain(line.split(' ')).chain([&*path, "--yes"]).collect::<Vec<_>>(),
    )
}

fn refused(cluster: &Cluster, line: &str, path: &Path, because: &str) -> Result<()> {
    let why = change(cluster, line, path).err().context("it was not refused")?.to_string();
    ensure!(why.contains(because), "{line}: {why}");
    Ok(())
}

fn fault(node: &Node, name: &str) -> Result<()> {
    let Response { status, body, .. } = node
        .admin()
        .post("/test/fault", &json!({ "disk": { "number": 1, name: true } }).to_string())?;
    ensure!(status == 200, "{body}");
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_failed_disk_takes_only_its_replicas_and_repair_makes_them_again() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(
        folder.path(),
        3,
        &settings(folder.path(), "").switch("--enable-test-hooks"),
    )?;
    cluster.wait_until_all_vote()?;
    let second = folder.path().join("second");
    // With two replicas the lost one is part of each write quorum.
    let loads = [
        Load::with_rate(&cluster.client(), "three", 3, 300)?,
        Load::with_rate(&cluster.client(), "two", 2, 300)?,
    ];
    for _ in 0..2 {
        loads[0].until_more(200)?;
        cluster.ctl(&["rollover", "--all", "--rate", "100/s", "--yes", "--wait"])?;
    }
    loads[0].until_more(200)?;

    fault(cluster.node(2), "fail_next_flush")?;
    until_states(cluster.node(2), &[DiskState::Online, DiskState::Failed])?;
    until_health(cluster.node(1), &format!("n2 runs without its disk {}", second.display()))?;
    loads.iter().try_for_each(|load| load.goes_on("without the disk").map(drop))?;
    load::whole(&cluster, "three", 3)?;
    let is_copy = |line: &str| line.contains("copied a sealed segment segment=three/");
    until("a copy by the repair", || cluster.node(2).log().lines().any(is_copy))?;
    change(&cluster, "remove 2", &second)?;
    refused(&cluster, "add 2", &second, "has data of another disk")?;
    fs::remove_dir_all(second.join("node_2"))?;
    change(&cluster, "add 2", &second)?;

    fault(cluster.node(3), "full")?;
    until_health(cluster.node(1), "one_disk_full")?;
    for load in &loads {
        load.goes_on("beside a full disk")?;
        let health = cluster.node(1).admin().get("/v1/cluster/health")?.body;
        ensure!(health.contains("one_disk_full"), "{health}");
    }
    cluster.node(3).admin().post("/test/fault", "{}")?;
    until_health(cluster.node(1), r#""findings":[]"#)?;
    // Also the segments that were open at the failure.
    for id in [2, 3] {
        let log = cluster.node(id).log();
        ensure!(!log.contains("cannot read a sealed segment"), "{log}");
    }
    cluster.node_mut(1).kill()?;
    loads.into_iter().try_for_each(|load| load.verify(&cluster.client()).map(drop))
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_replica_on_a_missing_disk_does_not_vote_that_its_segment_is_empty() -> Result<()> {
    let folder = folder()?;

    // If the third node were fenced in a pause, the missing disk would have last replicas (M4).
    let settings = settings(folder.path(), "").yaml("failover: {lease-ms: 8000}");
    let mut cluster = Cluster::start(folder.path(), 3, &settings)?;
    cluster.wait_until_all_vote()?;
    change(&cluster, "drain --wait 2", cluster.node(2).data_dir())?;
    // One vote seals a segment with two replicas.
    let load = Load::with_rate(&cluster.client(), "t", 2, 300)?;
    load.until_more(300)?;
    let (history, topics) = load.stop()?;
    let shares_with = |other: &i32| {
        (0..6).any(|index| {
            cluster
                .partition_shown_by(2, "t", index)
                .is_ok_and(|shown| shown.replica_nodes.iter().all(|id| [2, *other].contains(&id.0)))
        })
    };
    let other = [1, 3].into_iter().find(shares_with).context("n2 has no replica")?;
    cluster.node(4 - other).freeze()?;
    cluster.node_mut(other).kill()?;
    cluster.node_mut(2).kill()?;
    cluster.node(4 - other).thaw()?;
    fs::remove_dir_all(folder.path().join("second/node_2"))?;
    cluster.node_mut(2).restart()?;
    until("a refused vote", || cluster.node(2).log().contains("does not vote on where it ends"))?;
    cluster.node_mut(other).restart()?;
    load::read(&cluster.client(), &topics, &history).map(drop)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn only_replicas_wait_for_their_disk_until_an_operator_gives_them_up() -> Result<()> {
    let folder = folder()?;
    let second = folder.path().join("second");
    let aside = folder.path().join("aside");
    let mut cluster = Cluster::of(Node::start(
        &folder.path().join("data"),
        settings(folder.path(), "").switch("--enable-test-hooks"),
    )?);
    let load = Load::with_rate(&cluster.client(), "t", 1, 300)?;
    load.until_more(200)?;
    fault(cluster.node(1), "fail_next_flush")?;
    until_health(cluster.node(1), "records_on_lost_disk")?;
    refused(&cluster, "remove 1", &second, "only replicas of records of t/")?;
    change(&cluster, "add 1", &second)?;
    load.goes_on("with the disk back")?;
    load.verify(&cluster.client())?;

    cluster.node_mut(1).terminate()?;
    fs::rename(&second, &aside)?;
    cluster.node_mut(1).restart()?;
    until_health(cluster.node(1), "is not mounted")?;
    refused(&cluster, "add 1", &second, "is not mounted")?;
    change(&cluster, "remove --accept-data-loss 1", &second)?;
    // The settings still name it.
    cluster.node_mut(1).kill()?;
    cluster.node_mut(1).restart()?;
    until_states(cluster.node(1), &[DiskState::Online])?;
    Load::with_rate(&cluster.client(), "t", 1, 300)?.goes_on("after the loss").map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn disks_are_added_drained_and_removed_and_logs_move_while_no_record_is_lost() -> Result<()> {
    let folder = folder()?;
    let [data, second, third, logs] =
        ["data", "second", "third", "logs"].map(|name| folder.path().join(name));
    let rolling = |settings: NodeSettings| settings.env("WALRUS_MAX_SEGMENT_ENTRIES", 100);
    let mut cluster = Cluster::of(Node::start(&data, rolling(NodeSettings::default()))?);
    let load = Load::with_rate(&cluster.client(), "t", 1, 600)?;
    load.until_more(1000)?;
    ensure!(!data.join("node_1/disks.json").try_exists()?, "a node with one disk needs no list");
    for (line, path, because) in [
        ("drain 1", &*data, "no other disk"),
        ("remove 1", &data, "has the metadata"),
        ("add 1", &third, "not a directory"),
        ("add 1", "third".as_ref(), "no absolute path"),
        ("drain 1", &third, "never used"),
        ("add 7", &third, "not in the cluster"),
    ] {
        refused(&cluster, line, path, because)?;
    }
    fs::create_dir(&third)?;
    change(&cluster, "add --dry-run 1", &third)?;
    until_states(cluster.node(1), &[DiskState::Online])?;
    change(&cluster, "add 1", &third)?;
    change(&cluster, "drain --wait 1", &data)?;
    refused(&cluster, "remove 1", &third, "not drained")?;

    for (more, apart) in [(format!("wal-dir: {logs:?}"), 3), (String::new(), 0)] {
        cluster.node_mut(1).kill()?;
        if apart == 0 {
            fs::rename(&logs, folder.path().join("aside"))?;
            ensure!(cluster.node_mut(1).restart().is_err(), "the node starts without its log");
            fs::rename(folder.path().join("aside"), &logs)?;
        }
        cluster.node_mut(1).configure(rolling(settings(folder.path(), &more)));
        cluster.node_mut(1).restart()?;
        until_states(cluster.node(1), &[DiskState::Drained, DiskState::Online, DiskState::Online])?;
        assert_eq!(fs::read_dir(logs.join("node_1"))?.count(), apart);
        assert_eq!(second.join("node_1/wal").try_exists()?, apart == 0);
        load.goes_on("after the logs have moved")?;
    }
    change(&cluster, "drain --wait 1", &third)?;
    change(&cluster, "remove 1", &third)?;
    ensure!(fs::read_dir(&third)?.count() == 0);
    load.verify(&cluster.client())?;
    cluster.node_mut(1).kill()?;
    let verify =
        || process::run(command("walrusd")?.args(["storage", "verify", "--data-dir"]).arg(&data));
    assert_eq!(verify()?.status, 0);
    fs::remove_dir_all(&second)?;
    assert_eq!(verify()?.status, 3);
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_damaged_or_missing_file_that_names_the_disks_is_written_again() -> Result<()> {
    let folder = folder()?;
    let data = folder.path().join("data");
    let mut node = Node::start(&data, settings(folder.path(), ""))?;
    let second = folder.path().join("second/node_1");
    until("the marks", || matches!(second.join("marks").try_exists(), Ok(true)))?;
    let lists =
        ["disks.json", "disks-copy.json", "disks.json"].map(|name| data.join("node_1").join(name));
    for file in lists.into_iter().chain([second.join("disk.json")]) {
        for is_deleted in [false, true] {
            node.terminate()?;
            if is_deleted {
                fs::remove_file(&file)?;
            } else {
                fs::write(&file, "{")?;
            }
            node.restart()?;
            until_states(&node, &[DiskState::Online, DiskState::Online])?;
        }
    }
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_that_has_lost_both_lists_of_disks_finds_its_disks_and_logs_again() -> Result<()> {
    let folder = folder()?;
    let [data, second, logs] = ["data", "second", "logs"].map(|name| folder.path().join(name));
    let settings = settings(folder.path(), &format!("wal-dir: {logs:?}"));
    let mut cluster = Cluster::of(Node::start(&data, settings)?);
    until("the marks", || matches!(second.join("node_1/marks").try_exists(), Ok(true)))?;
    let load = Load::with_rate(&cluster.client(), "t", 1, 600)?;
    load.until_more(500)?;
    cluster.node_mut(1).kill()?;
    for name in ["disks.json", "disks-copy.json"] {
        fs::remove_file(data.join("node_1").join(name))?;
    }
    cluster.node_mut(1).restart()?;
    until_states(cluster.node(1), &[DiskState::Online, DiskState::Online])?;
    load.goes_on("without the lists")?;
    until_health(cluster.node(1), r#""verdict":"ok""#)?;
    load.verify(&cluster.client())?;
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_whose_log_device_is_lost_names_the_way_to_continue_and_reports_a_loss() -> Result<()> {
    let folder = folder()?;
    let [data, logs] = ["data", "logs"].map(|name| folder.path().join(name));
    let settings = NodeSettings::with(&format!("storage: {{wal-dir: {logs:?}}}"));
    let mut cluster = Cluster::of(Node::start(&data, settings)?);
    Load::with_rate(&cluster.client(), "t", 1, 600)?.until_more(500)?;
    cluster.node_mut(1).kill()?;
    let log = fs::read_dir(logs.join("node_1"))?.next().context("no log")??.path();
    fs::remove_dir_all(&logs)?;
    ensure!(cluster.node_mut(1).restart().is_err(), "the node starts without its log");
    let advice = format!("create the empty directory {}", log.display());
    ensure!(cluster.node(1).log().contains(&advice), "{}", cluster.node(1).log());
    fs::create_dir_all(&log)?;
    cluster.node_mut(1).restart()?;
    Load::with_rate(&cluster.client(), "t", 1, 300)?.goes_on("with a new log")?;
    until_health(cluster.node(1), r#""code":"loss""#)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_disk_that_the_list_has_forgotten_is_found_in_its_copy_or_reported_as_failed() -> Result<()> {
    let folder = folder()?;
    let [data, second] = ["data", "second"].map(|name| folder.path().join(name));
    let [list, copy] = ["disks.json", "disks-copy.json"].map(|name| data.join("node_1").join(name));
    let mut cluster = Cluster::of(Node::start(&data, NodeSettings::default())?);
    let mut older = Vec::new();
    for disk in [folder.path().join("first"), second.clone()] {
        older = fs::read(&list).unwrap_or(older);
        fs::create_dir(&disk)?;
        change(&cluster, "add 1", &disk)?;
    }
    // The stop saves the marks, which name the disks.
    cluster.node_mut(1).terminate()?;
    fs::write(&list, older)?;
    cluster.node_mut(1).restart()?;
    until_states(cluster.node(1), &[DiskState::Online; 3])?;

    cluster.node_mut(1).terminate()?;
    fs::remove_file(list)?;
    fs::remove_file(copy)?;
    cluster.node_mut(1).configure(settings(folder.path(), ""));
    cluster.node_mut(1).restart()?;
    until_health(cluster.node(1), "the path of this disk is unknown")?;
    let is_back =
        |disk: &NodeDisk| disk.state == DiskState::Online && second == Path::new(&disk.path);
    ensure!(disks(cluster.node(1))?.iter().any(is_back), "{:?}", disks(cluster.node(1))?);
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn the_logs_stay_when_the_disk_that_they_lie_on_is_removed() -> Result<()> {
    let folder = folder()?;
    let [data, second] = ["data", "second"].map(|name| folder.path().join(name));
    let mut cluster = Cluster::of(Node::start(&data, settings(folder.path(), ""))?);
    cluster.node_mut(1).terminate()?;
    cluster.node_mut(1).configure(settings(folder.path(), &format!("wal-dir: {second:?}")));
    cluster.node_mut(1).restart()?;
    let load = Load::with_rate(&cluster.client(), "t", 1, 600)?;
    change(&cluster, "drain --wait 1", &second)?;
    eventually("the removal", || change(&cluster, "remove 1", &second))?;
    refused(&cluster, "add 1", &second, "has this node's write-ahead logs")?;

    load.goes_on("after the removal")?;
    cluster.node_mut(1).kill()?;
    cluster.node_mut(1).restart()?;
    load.verify(&cluster.client())?;
    Ok(())
}
