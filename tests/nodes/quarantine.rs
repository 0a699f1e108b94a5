//! A node deletes files only on a record of their deletion. The others wait in its quarantine, from
//! which an operator gets their records back.

use std::{fs, path::Path, process::Command};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_testing::{
    process,
    wait::{eventually, until},
};
use walrus_tests::{
    Cluster, NodeSettings,
    batches::{request, store},
    command,
    files::files_with,
    folder,
    raw::RawClient,
    reading,
    transactions::RawProducer,
};

const SETTINGS: &str = "transactions: { partitions: 1 }";

fn start(folder: &Path, nodes: usize, settings: &str) -> Result<Cluster> {
    let cluster = Cluster::start(folder, nodes, &NodeSettings::with(SETTINGS).yaml(settings))?;
    cluster.wait_until_all_vote()?;
    Ok(cluster)
}

fn ctl(cluster: &Cluster, line: &str) -> Result<Value> {
    cluster.ctl_json(&line.split(' ').collect::<Vec<_>>())
}

fn create(cluster: &Cluster, topic: &str, replicas: usize) -> Result<()> {
    ctl(cluster, &format!("topic create {topic} --partitions 1 -r {replicas}")).map(drop)
}

fn write(cluster: &Cluster, topic: &str, keys: &[&str]) -> Result<()> {
    for key in keys {
        eventually("a write", || {
            let leader = cluster.leader(cluster.running_node()?.id(), topic, 0)?;
            let mut client = RawClient::connect(cluster.node(leader).client_address())?;
            store(&mut client, &request(topic, key, Some(b"value"), 0))
        })?;
    }
    Ok(())
}

fn expect_keys(cluster: &Cluster, topic: &str, expected: &[&str]) -> Result<()> {
    let read = reading::committed(&cluster.client(), topic, 1)?;
    let keys: Vec<String> = read.into_iter().map(|record| record.key).collect();
    ensure!(keys == expected, "{topic} has {keys:?} instead of {expected:?}");
    Ok(())
}

/// The entries of all nodes, each of which must respond.
fn entries(cluster: &Cluster) -> Result<Vec<Value>> {
    let list = ctl(cluster, "quarantine list")?;
    let mut entries = Vec::new();
    for node in list["items"].as_array().context("no nodes")? {
        ensure!(node["silent"].is_null(), "{node}");
        entries.extend(node["entries"].as_array().cloned().context("no entries")?);
    }
    Ok(entries)
}

fn until_reasons(cluster: &Cluster, expected: &[&str]) -> Result<Vec<Value>> {
    eventually(&format!("the entries {expected:?}"), || {
        let entries = entries(cluster)?;
        let mut reasons: Vec<_> =
            entries.iter().filter_map(|entry| entry["reason"].as_str()).collect();
        reasons.sort_unstable();
        ensure!(reasons == expected, "{entries:?}");
        Ok(entries)
    })
}

/// Waits until the finding has this severity, or is gone.
fn until_finding(cluster: &Cluster, expected: Option<&str>) -> Result<()> {
    eventually(&format!("the finding {expected:?}"), || {
        let health = cluster.running_node()?.admin().document("/v1/cluster/health")?;
        let findings = health["findings"].as_array().context("no findings")?;
        let found = findings.iter().find(|finding| finding["code"] == "records_quarantined");
        ensure!(found.and_then(|found| found["severity"].as_str()) == expected, "{findings:?}");
        Ok(())
    })
}

fn until_erased(dir: &Path, secret: &str) -> Result<()> {
    eventually("the erasure", || {
        let files = files_with(dir, secret)?;
        ensure!(files.is_empty(), "{secret} is still in {files:?}");
        Ok(())
    })
}

/// Runs `later` on the only node, and then puts back the metadata from before.
fn with_older_metadata(
    cluster: &mut Cluster,
    folder: &Path,
    later: impl FnOnce(&Cluster) -> Result<()>,
) -> Result<()> {
    let metadata = cluster.node(1).data_dir().join("node_1/raft_meta");
    let backup = folder.join("backup");
    ensure!(cluster.node_mut(1).terminate()?.success());
    process::run(Command::new("cp").arg("-a").arg(&metadata).arg(&backup))?.text()?;
    cluster.node_mut(1).restart()?;
    later(cluster)?;
    ensure!(cluster.node_mut(1).terminate()?.success());
    fs::remove_dir_all(&metadata)?;
    fs::rename(&backup, &metadata)?;
    // With its marks, the node would notice the older metadata and ask for `walrusd recover`.
    process::run(Command::new("find").arg(folder).args(["-name", "marks", "-delete"]))?.text()?;
    cluster.node_mut(1).restart()
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn what_older_metadata_lacks_is_kept_and_can_be_recovered() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, "")?;
    create(&cluster, "older", 1)?;
    write(&cluster, "older", &["before"])?;
    with_older_metadata(&mut cluster, folder.path(), |cluster| {
        write(cluster, "older", &["after the backup"])?;
        create(cluster, "newer", 1)?;
        write(cluster, "newer", &["plain"])?;
        let address = cluster.node(1).client_address();
        for (key, ending) in [("committed", Some(true)), ("aborted", Some(false)), ("open", None)] {
            let mut producer = RawProducer::init(address, key, "newer", false, 600_000)?;
            ensure!(producer.add()? == 0 && producer.send(key, "value")? == 0);
            if let Some(commits) = ending {
                ensure!(producer.end(commits)? == 0);
                until("its marker", || {
                    let list = ctl(cluster, "txn list");
                    list.is_ok_and(|list| list["items"].as_array().is_some_and(Vec::is_empty))
                })?;
            }
        }
        Ok(())
    })?;

    until_finding(&cluster, Some("critical"))?;
    cluster.node(1).admin().until_contains("/v1/events", "in its quarantine")?;
    ensure!(cluster.node(1).metric("walrus_quarantine_committed_entries")? >= 2);
    // The next segment has the name of one that is in the quarantine.
    write(&cluster, "older", &["again"])?;
    ctl(&cluster, "quarantine recover older --to older --yes")?;
    expect_keys(&cluster, "older", &["before", "again", "after the backup"])?;

    let inspected = ctl(&cluster, "quarantine inspect --all")?;
    let partitions = inspected["partitions"].as_array().context("no partitions")?;
    let newer = partitions.iter().find(|contents| contents["first_records"][0]["key"] == "plain");
    let newer = newer.and_then(|contents| contents["topic"].as_str()).context("no such topic")?;
    let recover = format!("quarantine recover {newer} --to back --yes");
    ensure!(ctl(&cluster, &recover).is_err_and(|why| why.to_string().contains("topic create")));
    create(&cluster, "back", 1)?;
    let plan = ctl(&cluster, &format!("{recover} --dry-run"))?;
    ensure!(["records", "aborted_records", "undecided_records"].map(|key| &plan[key]) == [2, 1, 1]);
    expect_keys(&cluster, "back", &[])?;
    for written in [2, 0] {
        ensure!(ctl(&cluster, &recover)?["records"] == written);
        expect_keys(&cluster, "back", &["plain", "committed"])?;
    }
    ctl(&cluster, &format!("{recover} --undecided"))?;
    expect_keys(&cluster, "back", &["plain", "committed", "open"])?;

    let before = entries(&cluster)?;
    ensure!(ctl(&cluster, "quarantine discard --all").is_err(), "it does not ask");
    cluster.node_mut(1).kill()?;
    cluster.node_mut(1).restart()?;
    ensure!(entries(&cluster)? == before);
    ctl(&cluster, "quarantine discard --all --yes")?;
    until_finding(&cluster, None)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn the_quarantine_leaves_a_disk_that_drains_and_goes_with_its_records() -> Result<()> {
    let folder = folder()?;
    let second = folder.path().join("second");
    fs::create_dir(&second)?;
    let mut cluster =
        start(folder.path(), 1, &format!("storage: {{more-data-dirs: [{second:?}]}}"))?;
    let first = first_disk(&cluster)?;
    ctl(&cluster, &format!("disk drain 1 {first} --yes --wait"))?;
    for topic in ["deleted", "trimmed"] {
        create(&cluster, topic, 1)?;
        write(&cluster, topic, &["before"])?;
    }
    with_older_metadata(&mut cluster, folder.path(), |cluster| {
        write(cluster, "deleted", &["secret of deleted"])?;
        write(cluster, "trimmed", &["secret of trimmed"])
    })?;
    let found = until_reasons(&cluster, &["unknown_segment"; 2])?;
    ensure!(found.iter().all(|entry| entry["disk"] != first), "{found:?}");
    ctl(&cluster, &format!("disk add 1 {first} --yes"))?;
    ctl(&cluster, &format!("disk drain 1 {} --yes --wait", second.display()))?;
    ctl(&cluster, &format!("disk remove 1 {} --yes", second.display()))?;
    ensure!(ctl(&cluster, "quarantine inspect deleted")?.to_string().contains("secret of deleted"));

    ctl(&cluster, "topic delete deleted --yes")?;
    until_reasons(&cluster, &["unknown_segment"])?;
    write(&cluster, "trimmed", &["takes the offset"])?;
    ctl(&cluster, "topic delete-records trimmed --before latest --yes")?;
    until_finding(&cluster, None)?;
    until_erased(cluster.node(1).data_dir(), "secret of")
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn compaction_saves_a_transaction_whose_commit_a_recovery_has_left_out() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 1, "segments: { check-ms: 200 }")?;
    create(&cluster, "t", 1)?;
    let address = cluster.node(1).client_address();
    let mut producer = RawProducer::init(address, "id", "t", false, 600_000)?;
    ensure!(producer.add()? == 0 && producer.send("aborted", "value")? == 0);
    ensure!(producer.end(false)? == 0);
    until("the next transaction", || producer.add().is_ok_and(|error| error == 0))?;
    for key in ["first", "second"] {
        ensure!(producer.send(key, "value")? == 0);
        write(&cluster, "t", &["plain"])?;
    }
    let metadata = cluster.node(1).data_dir().join("node_1/raft_meta");
    let backup = folder.path().join("backup");
    process::run(Command::new("cp").arg("-a").arg(&metadata).arg(&backup))?.text()?;
    for topic in ["t", "__transaction_state"] {
        ctl(&cluster, &format!("rollover {topic} --yes --wait"))?;
    }
    ensure!(producer.end(true)? == 0);
    ensure!(cluster.node_mut(1).terminate()?.success());
    fs::remove_dir_all(&metadata)?;
    fs::rename(&backup, &metadata)?;
    let mut recover = command("walrusd")?;
    recover.args(["recover", "--confirm=1", "--data-dir"]).arg(cluster.node(1).data_dir());
    process::run(&mut recover)?.text()?;
    cluster.node_mut(1).restart()?;

    write(&cluster, "t", &["plain"])?;
    ctl(&cluster, "rollover t --yes --wait")?;
    ctl(&cluster, "topic alter t --set cleanup.policy=compact --yes")?;
    eventually("the compaction", || expect_keys(&cluster, "t", &["plain"]))?;
    let entries = entries(&cluster)?;
    let entry = entries.iter().find(|entry| entry["reason"] == "undecided");
    let id = entry.and_then(|entry| entry["id"].as_str()).context("no such entry")?;
    create(&cluster, "back", 1)?;
    ensure!(ctl(&cluster, &format!("quarantine recover {id} --to back --yes"))?["records"] == 0);
    ctl(&cluster, &format!("quarantine recover {id} --to back --yes --undecided"))?;
    expect_keys(&cluster, "back", &["first", "second"])
}

fn first_disk(cluster: &Cluster) -> Result<String> {
    let disks = ctl(cluster, "disk list")?;
    Ok(disks["items"][0]["disks"][0]["path"].as_str().context("no disk")?.to_owned())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn deletions_while_a_node_is_down_leave_nothing() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 3, "segments: { pruned-keep-ms: 0 }")?;
    for topic in ["deleted", "trimmed"] {
        create(&cluster, topic, 3)?;
        write(&cluster, topic, &["a secret"])?;
    }
    ctl(&cluster, "rollover trimmed --yes --wait")?;
    let dir = cluster.node(3).data_dir().to_owned();
    until("both files", || {
        let is_log = |file: &&std::path::PathBuf| file.extension().is_some_and(|end| end == "log");
        files_with(&dir, "a secret").is_ok_and(|files| files.iter().filter(is_log).count() == 2)
    })?;
    cluster.node_mut(3).kill()?;
    eventually("the deletion", || ctl(&cluster, "topic delete deleted --yes"))?;
    eventually("the trim", || ctl(&cluster, "topic delete-records trimmed --before latest --yes"))?;
    cluster.node_mut(3).restart()?;
    until_erased(&dir, "a secret")?;
    until_reasons(&cluster, &[])?;
    ctl(&cluster, "cluster health --wait --timeout 1m").map(drop)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_that_returns_keeps_what_was_given_up_without_it() -> Result<()> {
    let folder = folder()?;
    let mut cluster = start(folder.path(), 3, "")?;
    create(&cluster, "t", 1)?;
    write(&cluster, "t", &["sealed"])?;
    ctl(&cluster, "rollover t --yes --wait")?;
    write(&cluster, "t", &["open"])?;
    let lost = cluster.leader(1, "t", 0)?;
    cluster.node_mut(lost).kill()?;
    eventually("the unsafe seal", || {
        ctl(&cluster, "segment unsafe-seal t/0 --confirm=t/0 --wait")
    })?;
    ctl(&cluster, "segment give-up t/0 --confirm=t/0")?;
    write(&cluster, "t", &["later"])?;

    cluster.node_mut(lost).restart()?;
    until_reasons(&cluster, &["beyond_cut", "given_up"])?;
    until_finding(&cluster, Some("critical"))?;
    expect_keys(&cluster, "t", &["later"])?;
    // Through a node that has to ask the other one.
    let other = cluster.node(lost % 3 + 1);
    other.ctl(&["quarantine", "recover", "t", "--to", "t", "--yes"])?.text()?;
    expect_keys(&cluster, "t", &["later", "sealed", "open"])?;
    other.ctl(&["quarantine", "discard", "t", "--yes"])?.text()?;
    until_finding(&cluster, None)
}
