//! The data of every released version opens whole: each record, offset, committed offset, config and
//! cursor is there, and it can be written to.

mod contents;
mod level4;
mod level5;

use std::{path::Path, time::UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use rdkafka::producer::{BaseProducer, Producer as _};
use serde_json::{Value, json};
use tempfile::TempDir;
use walrus_testing::{
    process,
    wait::{PATIENCE, eventually},
};
use walrus_tests::{
    Addresses, Cluster, Node, NodeSettings,
    clocks::Clocks,
    command, folder,
    lab::{self, Lab},
    released::{Release, V0_1, V0_2, V0_3, V0_4, V0_5},
    text::TextClient,
};

/// The data is of a certain day, and nothing of it may expire.
const KEEP_ALL: &str = "topics: { retention-ms: -1 }\ngroups: { retention-minutes: 2147483647 }";

/// Released data, unpacked.
struct Data {
    release: Release,
    description: Value,
    folder: TempDir,
}

impl Data {
    fn unpack(release: Release, name: &str) -> Result<Self> {
        let folder = folder()?;
        let description = release.data(name, folder.path())?;
        Ok(Self { release, description, folder })
    }

    fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Starts nodes of this version on it, and compares what they have with its description.
    fn open(&self, settings: NodeSettings) -> Result<Cluster> {
        let cluster = self.start(settings)?;
        contents::compare(&cluster, &self.description)?;
        Ok(cluster)
    }

    /// As [`Data::open`], for a bucket. An empty node is restored from it.
    fn restore(&self) -> Result<Cluster> {
        let cluster = self.start(NodeSettings::default())?;
        let url = format!("file://{}/bucket", self.path().display());
        cluster.ctl(&["cluster", "restore", &url, "--take-over", "--yes"])?;
        contents::compare(&cluster, &self.description)?;
        Ok(cluster)
    }

    fn start(&self, settings: NodeSettings) -> Result<Cluster> {
        let count = self.description["nodes"].as_u64().context("a number of nodes")?;
        let settings = settings.yaml(KEEP_ALL);
        let mut nodes = Vec::new();
        for (id, mut addresses) in (1..).zip(Addresses::free(count.try_into()?)?) {
            if count > 1 {
                addresses.peer.set_port(self.release.peer_port_base + u16::try_from(id)?);
            }
            nodes.push(Node::new(
                id,
                &self.path().join(id.to_string()),
                addresses,
                settings.clone(),
            ));
        }
        let mut cluster = Cluster::of(nodes.remove(0));
        for node in nodes {
            cluster.add(node);
        }
        cluster.restart(cluster.ids())?;
        cluster.wait_until_all_are_shown()?;
        Ok(cluster)
    }
}

/// Three nodes need the peer ports of their data, which anybody may hold on a shared network. So such a
/// test has a network of its own, and opens those nodes before its clients have used any port.
fn in_own_network(body: impl FnOnce() -> Result<()>) -> Result<()> {
    lab::inside(&["walrusd", "walrusctl"], || {
        Lab::raise(&[])?;
        body()
    })
}

fn prints(cluster: &Cluster, line: &str) -> Result<String> {
    let words: Vec<&str> = line.split(' ').collect();
    cluster.node(1).ctl(&words)?.text().context(line.to_owned())
}

fn check_directories(release: Release) -> Result<()> {
    for name in ["three", "one", "killed"] {
        let data = Data::unpack(release, name)?;
        let cluster = data.open(NodeSettings::default()).context(name)?;
        ensure!(
            cluster.partition_shown_by(1, "gone", 0).is_err(),
            "{name}: a deleted topic is there"
        );
        let mut text = TextClient::connect(cluster.node(1).client_address())?;
        ensure!(text.ask(b"GET jobs")? == b"OK two", "{name}: the cursor of GET is another one");
        ensure!(text.ask(b"PUT jobs four")? == b"OK", "{name}: it cannot be written to");
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn directories_of_version_0_1_open_whole_and_can_be_written_to() -> Result<()> {
    in_own_network(|| check_directories(V0_1))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn directories_of_version_0_2_open_whole_and_can_be_written_to() -> Result<()> {
    in_own_network(|| check_directories(V0_2))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn directories_of_version_0_3_open_whole_and_can_be_written_to() -> Result<()> {
    in_own_network(|| check_directories(V0_3))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn directories_of_version_0_4_open_whole_and_can_be_written_to() -> Result<()> {
    in_own_network(|| check_directories(V0_4))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn directories_of_version_0_5_open_whole_and_can_be_written_to() -> Result<()> {
    in_own_network(|| check_directories(V0_5))
}

fn check_features(release: Release) -> Result<()> {
    let data = Data::unpack(release, "features")?;
    let cluster = data.start(NodeSettings::default())?;
    // A new producer with this id aborts the transaction that was open when the nodes were killed.
    let producer: BaseProducer =
        cluster.client().admin()?.set("transactional.id", "left-open").create()?;
    producer.init_transactions(PATIENCE)?;
    contents::compare(&cluster, &data.description)?;
    check_user(&cluster)
}

fn check_user(cluster: &Cluster) -> Result<()> {
    for (line, part) in [("user list", "\napp "), ("acl list", "User:app")] {
        let printed = prints(cluster, line)?;
        ensure!(printed.contains(part), "{line}: {printed}");
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn transactions_compacted_topics_and_users_of_version_0_2_open_whole() -> Result<()> {
    in_own_network(|| check_features(V0_2))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn transactions_compacted_topics_and_users_of_version_0_3_open_whole() -> Result<()> {
    in_own_network(|| check_features(V0_3))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn transactions_compacted_topics_and_users_of_version_0_4_open_whole() -> Result<()> {
    in_own_network(|| check_features(V0_4))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn transactions_compacted_topics_and_users_of_version_0_5_open_whole() -> Result<()> {
    in_own_network(|| check_features(V0_5))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_bucket_of_each_version_is_restored_whole() -> Result<()> {
    for release in [V0_2, V0_3, V0_4, V0_5] {
        let data = Data::unpack(release, "bucket")?;
        check_user(&data.restore().context(release.commit)?)?;
    }
    for release in [V0_3, V0_4, V0_5] {
        Data::unpack(release, "manifests")?.restore().context(release.commit)?;
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn two_disks_of_each_version_open_whole() -> Result<()> {
    for release in [V0_3, V0_4, V0_5] {
        let data = Data::unpack(release, "disks")?;
        let second = data.path().join("disk2");
        let settings = NodeSettings::with(&format!("storage: {{ more-data-dirs: [{second:?}] }}"));
        data.open(settings).context(release.commit)?;
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn before_the_upgrade_is_finished_a_disk_is_drained_without_an_operation() -> Result<()> {
    let data = Data::unpack(V0_3, "disks")?;
    let second = data.path().join("disk2");
    let settings = NodeSettings::with(&format!("storage: {{ more-data-dirs: [{second:?}] }}"));
    let cluster = data.start(settings)?;
    let path = second.to_string_lossy();
    let drain = ["disk", "drain", "1", &*path, "--yes", "--wait", "--reason", "old"];
    let drained = cluster.node(1).ctl(&drain)?;
    ensure!(drained.status == 0 && drained.out.contains("is drained"), "{drained:?}");
    ensure!(drained.err.contains("the reason is not in the journal"), "{drained:?}");
    ensure!(!prints(&cluster, "op list --all")?.contains("drain_disk"));
    contents::compare(&cluster, &data.description)?;
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn schemas_queues_settings_and_mirrors_of_version_0_3_open_whole() -> Result<()> {
    in_own_network(|| check_level_3(V0_3))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn schemas_queues_settings_and_mirrors_of_version_0_4_open_whole() -> Result<()> {
    in_own_network(|| check_level_3(V0_4))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn schemas_queues_settings_and_mirrors_of_version_0_5_open_whole() -> Result<()> {
    in_own_network(|| check_level_3(V0_5))
}

fn check_level_3(release: Release) -> Result<()> {
    let data = Data::unpack(release, "level3")?;
    let cluster = data.open(on_the_day_of_the_mirror(&data)?)?;
    for topic in ["a.avsc", "p.proto", "j.json"] {
        let decoded: Value = serde_json::from_str(&prints(&cluster, &format!("consume {topic}"))?)?;
        ensure!(decoded == json!({ "item": "tea", "amount": 3 }), "{topic}: {decoded}");
    }
    let exported = prints(&cluster, "export")?;
    for part in ["importer", "workers", "topics.retention-ms", "p.proto-value", "127.0.0.1:39099"] {
        ensure!(exported.contains(part), "no {part} in {exported}");
    }
    let journal = prints(&cluster, "event list --kind topic")?;
    ensure!(journal.contains("dlq.jobs"), "{journal}");
    let left = eventually("a record of the queue", || {
        let left = prints(&cluster, "consume jobs --queue workers")?;
        ensure!(!left.is_empty(), "it hands out nothing");
        Ok(left)
    })?;
    ensure!(left == "left\n", "the queue has {left:?}");
    Ok(())
}

/// The mirror has a retention of its own, of seven days. So the clocks of its nodes are set to ten
/// minutes after its first record.
fn on_the_day_of_the_mirror(data: &Data) -> Result<NodeSettings> {
    let first_record = &data.description["partitions"]["mirrored/0"]["records"][0];
    let then_s = first_record[1].as_i64().context("a timestamp")? / 1_000 + 600;
    let now_s = i64::try_from(UNIX_EPOCH.elapsed()?.as_secs())?;
    let clocks = Clocks::build(data.path())?;
    clocks.set(1, then_s - now_s)?;
    // All nodes read the same clock.
    Ok(clocks.settings(1))
}

#[test]
fn the_console_plays_the_recording_and_the_bundle_of_released_versions() -> Result<()> {
    for (file, topic) in [
        (V0_2.file("console.rec"), "orders"),
        (V0_3.file("bundle"), "jobs"),
        (V0_4.file("bundle"), "jobs"),
        (V0_5.file("bundle"), "jobs"),
    ] {
        let mut console = command("walrus-tui")?;
        console.arg("replay").arg(&file).args(["--once", "--screen", "topics", "-o", "text"]);
        let shown = process::run(&mut console)?.text()?;
        ensure!(shown.contains(topic), "{}: {shown}", file.display());
    }
    Ok(())
}
