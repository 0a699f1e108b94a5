//! A bucket in a folder: tiering, restores, forks and deletion. `tests/interop/bucket/run` has the stores.

mod losses;
mod manifests;
mod restores;
mod status;

use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context as _, Result, ensure};
use rdkafka::{
    ClientConfig, Message as _, Offset, TopicPartitionList,
    consumer::{BaseConsumer, CommitMode, Consumer as _},
};
use serde_json::Value;
use walrus_testing::{
    process::{self, Outcome},
    wait::{eventually, until},
};
use walrus_tests::{
    Addresses, Cluster, NodeSettings, files, folder,
    load::{self, Load},
    offsets, program, reading,
    transactions::{RawProducer, fetch},
};
use walrus_types::{TimestampMs, time::Utc};

use crate::tool;

const KAFKA_STORAGE_ERROR: i16 = 56;
const NO_TAILS: &str = "tail-ms: 0";

/// A cluster with a bucket beside it.
struct World {
    cluster: Cluster,
    addresses: Vec<Addresses>,
    folder: tempfile::TempDir,
    /// How many clusters were started.
    started: u32,
}

fn start(folder: &Path, addresses: &[Addresses], bucket: &str, awaits: bool) -> Result<Cluster> {
    fs::create_dir_all(folder)?;
    let yaml = format!(
        "segments: {{ bytes-max: 65536, check-ms: 50 }}\ncluster: {{ await-restore: {awaits} }}\n\
         groups: {{ offsets-partitions: 2, spent-records-max: 10 }}\ntransactions: {{ partitions: 1 }}\n\
         bucket: {{ snapshot-ms: 200, {bucket} }}"
    );
    let settings = NodeSettings::with(&yaml);
    let count = addresses.len();
    if !awaits {
        return Cluster::start_at(folder, addresses.to_vec(), &settings);
    }
    let cluster = Cluster::spawn_at(folder, addresses.to_vec(), &settings)?;
    let health = ["cluster", "health", "--wait", "--nodes", &count.to_string()];
    let health = tool::run(cluster.node(1).admin_address(), &health, b"")?.text()?;
    ensure!(health.contains("--await-restore"), "{health}");
    Ok(cluster)
}

impl World {
    fn new(nodes: usize, bucket: &str) -> Result<Self> {
        let folder = folder()?;
        let addresses = Addresses::free(nodes)?;
        let cluster = start(&folder.path().join("0"), &addresses, bucket, false)?;
        let world = Self { cluster, addresses, folder, started: 1 };
        world.ctl(&format!("bucket add {}", world.url()))?.text()?;
        Ok(world)
    }

    fn bucket(&self) -> PathBuf {
        self.folder.path().join("bucket")
    }

    fn url(&self) -> String {
        format!("file://{}", self.bucket().display())
    }

    fn feed(&self, line: &str, input: &str) -> Result<Outcome> {
        let args: Vec<_> = line.split(' ').collect();
        tool::run(self.cluster.node(1).admin_address(), &args, input.as_bytes())
    }

    fn ctl(&self, line: &str) -> Result<Outcome> {
        self.feed(line, "")
    }

    fn status(&self) -> Value {
        self.cluster.node(1).admin().document("/v1/bucket").unwrap_or_default()
    }

    /// Writes a line, and seals its segment.
    fn seal_with(&self, topic: &str, line: &str) -> Result<()> {
        self.feed(&format!("produce {topic}"), line)?.text()?;
        self.ctl(&format!("rollover {topic} --yes --wait"))?.text().map(drop)
    }

    /// Waits until a restore would give partition 0 of `topic` this end.
    fn until_planned(&self, topic: &str, end: i64) -> Result<()> {
        let plan = format!("cluster restore {} --plan -o json", self.url());
        eventually(&format!("offset {end} of {topic} in the bucket"), || {
            let ends = ends(&self.ctl(&plan)?.json()?, topic);
            ensure!(ends == [end], "the plan has the ends {ends:?}");
            Ok(())
        })
    }

    /// Kills all nodes, and starts empty ones at their addresses. Returns the old ones.
    fn lose_all(&mut self, bucket: &str) -> Result<Cluster> {
        let running =
            self.cluster.ids().into_iter().filter(|id| self.cluster.node(*id).is_running());
        let running: Vec<i32> = running.collect();
        self.cluster.kill(running)?;
        let new = start(
            &self.folder.path().join(self.started.to_string()),
            &self.addresses,
            bucket,
            true,
        )?;
        self.started += 1;
        Ok(std::mem::replace(&mut self.cluster, new))
    }

    fn restore(&self, flags: &str) -> Result<Value> {
        self.ctl(&format!("cluster restore {} --take-over --yes -o json{flags}", self.url()))?
            .json()
    }

    /// The files of the bucket below folders of this name, by name.
    fn objects(&self, area: &str) -> Vec<PathBuf> {
        let mut found = Vec::new();
        let mut folders = vec![self.bucket()];
        while let Some(folder) = folders.pop() {
            for path in
                fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
            {
                if path.is_dir() { folders.push(path) } else { found.push(path) }
            }
        }
        found.retain(|path| {
            path.iter().any(|part| part == area) && !path.to_string_lossy().contains('#')
        });
        found.sort();
        found
    }
}

/// The ends of a topic's partitions in a plan.
fn ends(task: &Value, topic: &str) -> Vec<i64> {
    let topics = task["plan"]["topics"].as_array().into_iter().flatten();
    let partitions = topics
        .filter(|listed| listed["name"] == topic)
        .flat_map(|listed| listed["partitions"].as_array());
    partitions.flatten().filter_map(|partition| partition["end"].as_i64()).collect()
}

fn flip(path: &Path) -> Result<()> {
    let mut bytes = fs::read(path)?;
    bytes[65] ^= 1;
    Ok(fs::write(path, bytes)?)
}

fn fails(ran: &Outcome, text: &str) -> Result<()> {
    ensure!(ran.status != 0 && ran.err.contains(text), "status {}: {}", ran.status, ran.err);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_lost_cluster_comes_back_as_its_plan_says_and_its_clients_go_on() -> Result<()> {
    let mut world = World::new(3, "tail-ms: 200")?;
    let password = world.folder.path().join("password");
    fs::write(&password, "a long password")?;
    world.ctl(&format!("user create alice --password-file {}", password.display()))?.text()?;
    let running = Load::with_rate(&world.cluster.client(), "running", 3, 200)?;
    let writing = Load::start(&world.cluster, "orders", 3)?;
    writing.until_more(3_000)?;
    let (history, topics) = writing.stop()?;
    let first = world.ctl("consume orders --group billing --count 100 --format json")?.text()?;
    world.ctl("topic alter orders --set retention.ms=123456789 --yes")?.text()?;
    world.ctl("topic create last --partitions 1")?.text()?;
    world.feed("produce last", "in a tail")?.text()?;
    world.until_planned("last", 1)?;
    until("all records in the bucket", || {
        let status = world.status();
        let mut exposed = status["exposed"].as_array().into_iter().flatten();
        status["url"].is_string() && exposed.all(|entry| entry["topic"] == "running")
    })?;

    drop(world.lose_all("tail-ms: 200")?);
    fs::remove_dir_all(world.folder.path().join("0"))?;
    fails(&world.ctl(&format!("cluster restore {} --yes", world.url()))?, "--take-over")?;
    let plan = world.ctl(&format!("cluster restore {} --plan -o json", world.url()))?.json()?;
    let restored = world.restore("")?;
    assert_eq!(restored["plan"], plan["plan"]);
    assert_eq!(
        [&plan, &restored].map(|task| task.to_string().contains("--take-over")),
        [true, false]
    );
    let read = load::read(&world.cluster.client(), &topics, &history)?.records_read;
    assert_eq!(ends(&plan, "orders").iter().sum::<i64>().unsigned_abs(), read);
    let rest = world.ctl("consume orders --group billing --format json")?.text()?;
    let all = world.ctl("consume orders --format json")?.text()?;
    assert_eq!(first.len() + rest.len(), all.len(), "the group goes on where it was");
    ensure!(world.ctl("user list")?.text()?.contains("alice"));
    ensure!(world.ctl("topic describe orders")?.text()?.contains("123456789"));
    running.goes_on("after the restore")?;
    world.ctl("cluster health --wait")?.text()?;
    fails(&world.ctl(&format!("cluster restore {} --yes", world.url()))?, "without topics")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_tiered_topic_is_read_from_the_bucket_and_written_while_that_is_away() -> Result<()> {
    let world = World::new(1, NO_TAILS)?;
    let compacted = "topic create c --set remote.storage.enable=true --set cleanup.policy=compact";
    fails(&world.ctl(compacted)?, "compacted")?;
    let writing = Load::start(&world.cluster, "orders", 1)?;
    let tiered =
        "topic alter orders --set remote.storage.enable=true --set local.retention.bytes=1";
    world.ctl(&format!("{tiered} --yes"))?.text()?;
    let only_there = || world.status()["only_stored"]["segments"].as_u64().unwrap_or(0);
    until("segments that only the bucket has", || only_there() >= 30)?;
    until("their deletion from the node", || files::files(&world.cluster, 1).len() <= 24)?;

    let away = world.folder.path().join("away");
    fs::rename(world.bucket(), &away)?;
    fs::write(world.bucket(), "not a folder")?;
    world.cluster.node(1).admin().until_contains("/v1/cluster/health", "bucket_failing")?;
    let oldest = || fetch(world.cluster.node(1).client_address(), "orders", 0, false);
    until("an error", || oldest().is_ok_and(|answer| answer.error_code == KAFKA_STORAGE_ERROR))?;
    writing.goes_on("without the bucket")?;
    ensure!(world.ctl("bucket status")?.text()?.contains(" of orders"));
    fs::remove_file(world.bucket())?;
    fs::rename(&away, world.bucket())?;

    let verdict = writing.verify(&world.cluster.client())?;
    assert_eq!(verdict.below_log_start, 0);
    let records = world.ctl("consume orders --partition 0 --count 50 --format json")?.text()?;
    let record: Value = serde_json::from_str(records.lines().last().context("it has records")?)?;
    let from = format!(
        "consume orders --partition 0 --count 50 --format json --from {}",
        time(record["timestamp"].as_i64().context("a time")?)
    );
    let found = world.ctl(&from)?.text()?;
    ensure!(found.contains(records.lines().last().unwrap_or_default()) && found != records);
    until("the uploads", || world.status()["waiting"]["segments"] == 0)?;
    let listed = |time| offsets::listed(world.cluster.node(1).client_address(), "orders", time);
    until(
        "the first pending offset (-6) after the last uploaded one (-5)",
        || matches!((listed(-5), listed(-6)), (Ok(last), Ok(next)) if last > 0 && next == last + 1),
    )?;
    world.ctl("cluster health --wait")?.text().map(drop)
}

/// As `--at` and `--from` take it.
fn time(ms: i64) -> String {
    let Utc { year, month, day, hour, minute, second } = TimestampMs(ms).into();
    format!("{year}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{:03}Z", ms % 1_000)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn at_a_cut_groups_skip_nothing_and_open_transactions_are_aborted() -> Result<()> {
    let mut world = World::new(1, NO_TAILS)?;
    world.ctl("topic create t --partitions 1")?.text()?;
    let address = world.cluster.node(1).client_address();
    let mut producer = RawProducer::init(address, "pay", "t", true, 600_000)?;
    ensure!([producer.send("k", "X")?, producer.end(false)?] == [0; 2]);
    ensure!([producer.send("k", "a")?, producer.end(true)?, producer.send("k", "Y")?] == [0; 3]);
    world.seal_with("t", "b")?;
    ensure!(producer.end(true)? == 0);
    // So many commits that the coordinator rewrites its state, and deletes the log before it.
    for _ in 0..14 {
        world.feed("produce t", "lost")?.text()?;
        world.ctl("consume t --group g")?.text()?;
    }
    let log = || world.ctl("segment chain __consumer_offsets/1 -o json").and_then(Outcome::json);
    until("a shorter log of commits", || log().is_ok_and(|chain| chain["items"][0]["base"] != 0))?;
    world.until_planned("t", 6)?;

    world.lose_all(NO_TAILS)?;
    assert_eq!(ends(&world.restore("")?, "t"), [6]);
    until("the abort", || {
        fetch(address, "t", 0, true).is_ok_and(|answer| answer.last_stable_offset == 7)
    })?;
    world.feed("produce t", "new")?.text()?;
    let read = reading::committed(&world.cluster.client(), "t", 1)?;
    assert_eq!(read.into_iter().filter_map(|record| record.value).collect::<String>(), "abnew");
    assert_eq!(world.ctl("consume t --group g")?.text()?, "new\n");

    // The state of producers is found again although no node has the segment before the open one.
    world.cluster.node_mut(1).kill()?;
    world.cluster.node_mut(1).restart()?;
    world.feed("produce t", "newer")?.text()?;
    assert_eq!(world.ctl("consume t --group g")?.text()?, "newer\n");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_restore_ends_at_its_time_or_before_damage_and_the_old_cluster_harms_nothing() -> Result<()> {
    let settings = "tail-ms: 0, window-ms: 2000";
    let mut world = World::new(1, NO_TAILS)?;
    world.ctl("topic create t --partitions 1")?.text()?;
    let mut times = Vec::new();
    for (end, line) in [(1, "a"), (2, "b"), (3, "c")] {
        world.seal_with("t", line)?;
        world.until_planned("t", end)?;
        times.push(time(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis().try_into()?));
    }
    let mut old = world.lose_all(NO_TAILS)?;
    let objects = world.objects("seg");
    flip(&objects[2])?;
    let plan =
        |flags: &str| world.ctl(&format!("cluster restore {} --plan -o json {flags}", world.url()));
    let verified = plan("--verify")?.json()?;
    ensure!(ends(&verified, "t") == [2] && verified["notes"].to_string().contains("damaged"));
    fails(&plan("--at 2020-01-01")?, "choose a later time")?;
    assert_eq!(ends(&world.restore(&format!(" --at {}", times[0]))?, "t"), [1]);
    world.seal_with("t", "B")?;
    world.until_planned("t", 2)?;

    // The old cluster would delete its objects two seconds after their topic.
    world.cluster.node_mut(1).kill()?;
    let yaml = format!("segments: {{ check-ms: 50 }}\nbucket: {{ snapshot-ms: 200, {settings} }}");
    old.node_mut(1).configure(NodeSettings::with(&yaml));
    old.node_mut(1).restart()?;
    let before = world.objects("bucket");
    world.seal_with("t", "d")?;
    fails(&world.ctl("topic delete t --purge --yes")?, "has taken it over")?;
    until("a refused deletion", || old.node(1).log().contains("deletions in the bucket fail"))?;
    assert_eq!(world.objects("bucket"), before);
    old.node_mut(1).kill()?;

    world.lose_all(NO_TAILS)?;
    world.restore("")?;
    assert_eq!(world.ctl("consume t")?.text()?, "a\nB\n");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_fork_outlives_its_source_and_deleted_records_go_after_the_window_or_a_purge() -> Result<()> {
    let mut world = World::new(1, "tail-ms: 100")?;
    for topic in ["t", "secret"] {
        world.ctl(&format!("topic create {topic} --partitions 1"))?.text()?;
        world.seal_with(topic, "a")?;
        world.feed(&format!("produce {topic}"), "b")?.text()?;
        world.until_planned(topic, 2)?;
    }
    world.ctl("topic fork t f --yes")?.text()?;
    world.feed("produce f", "c")?.text()?;
    world.ctl("topic delete t --yes")?.text()?;
    world.ctl("topic undelete t --yes")?.text()?;
    assert_eq!(
        [world.ctl("consume t")?.text()?, world.ctl("consume f")?.text()?],
        ["a\nb\n", "a\nb\nc\n"]
    );
    assert_eq!(world.objects("seg").len(), 4, "only the tails were copied");
    world.ctl("topic delete secret --purge --yes")?.text()?;
    assert_eq!(world.objects("seg").len(), 3);
    fails(&world.ctl("topic undelete secret --yes")?, "no deleted topic")?;

    world.ctl("topic delete t --yes")?.text()?;
    let yaml =
        "segments: { check-ms: 50 }\nbucket: { tail-ms: 100, window-ms: 2000, roll-ms-max: 100 }";
    world.cluster.node_mut(1).terminate()?;
    world.cluster.node_mut(1).configure(NodeSettings::with(yaml));
    world.cluster.node_mut(1).restart()?;
    // The fork has three segments now, and nothing else is left.
    until("the deletions", || {
        let is_uploaded = world.status()["stored"]["segments"] == 3;
        is_uploaded && world.objects("seg").len() == 3 && world.objects("tails").is_empty()
    })?;
    assert_eq!(world.ctl("consume f")?.text()?, "a\nb\nc\n");
    Ok(())
}

#[test]
fn a_damaged_replica_is_healed_from_the_bucket_and_a_damaged_object_from_a_replica() -> Result<()> {
    let mut world = World::new(1, NO_TAILS)?;
    world.ctl("topic create t --partitions 1")?.text()?;
    world.seal_with("t", "a")?;
    world.until_planned("t", 1)?;
    let object = world.objects("seg").pop().context("it was uploaded")?;
    let intact = fs::read(&object)?;
    flip(&object)?;
    ensure!(world.ctl("bucket verify")?.text()?.contains("uploaded again"));
    until("the second upload", || world.status()["stored"]["segments"] == 1)?;
    assert_eq!(fs::read(&object)?, intact);

    world.cluster.node_mut(1).terminate()?;
    let (segment, _) = files::files(&world.cluster, 1).pop_first().context("it has a file")?;
    flip(&files::path(&world.cluster, 1, &segment))?;
    world.cluster.node_mut(1).restart()?;
    assert_eq!(world.ctl("consume t")?.text()?, "a\n");
    until("the healing", || world.cluster.node(1).log().contains("healed from the bucket"))?;
    ensure!(intact.starts_with(&files::content(&world.cluster, 1, &segment)?));
    Ok(())
}

#[test]
fn a_compacted_topic_comes_back_and_is_compacted_again() -> Result<()> {
    let mut world = World::new(1, NO_TAILS)?;
    let configs = "--set cleanup.policy=compact --set min.cleanable.dirty.ratio=0";
    world.ctl(&format!("topic create t --partitions 1 {configs}"))?.text()?;
    let write = |world: &World, lines: &str, left: &str| -> Result<()> {
        world.feed("produce t --key-separator :", lines)?.text()?;
        world.ctl("rollover t --yes --wait")?.text()?;
        let read = || world.ctl("consume t").and_then(Outcome::text);
        until("the compaction", || read().is_ok_and(|text| text == left))?;
        until("the uploads", || world.status()["waiting"]["segments"] == 0).map(drop)
    };
    write(&world, "a:1\nb:2\na:3", "2\n3\n")?;
    world.until_planned("t", 3)?;
    world.lose_all(NO_TAILS)?;
    world.restore("")?;
    write(&world, "b:4", "3\n4\n")?;
    world.until_planned("t", 4)?;
    world.ctl("bucket verify --all")?.text().map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_read_only_cluster_follows_its_source_refuses_writes_and_leaves_the_bucket_alone() -> Result<()>
{
    let source = World::new(1, NO_TAILS)?;
    for topic in ["t", "gone"] {
        source.ctl(&format!("topic create {topic} --partitions 1"))?.text()?;
    }
    let mut producer =
        RawProducer::init(source.cluster.node(1).client_address(), "pay", "t", true, 600_000)?;
    source.feed("produce t", "a")?.text()?;
    ensure!(producer.send("k", "B")? == 0);
    source.seal_with("t", "c")?;
    source.until_planned("t", 3)?;

    let mut cluster = start(&source.folder.path().join("r"), &Addresses::free(3)?, NO_TAILS, true)?;
    let admin = cluster.node(1).admin_address();
    let client = cluster.client();
    let ctl = |line: &str| tool::run(admin, &line.split(' ').collect::<Vec<_>>(), b"x");
    ctl(&format!("cluster restore {} --read-only --yes", source.url()))?.text()?;
    assert_eq!(ctl("consume t --group g")?.text()?, "a\nB\nc\n");
    for line in ["produce t", "topic create own", "topic fork t f --yes"] {
        fails(&ctl(line)?, "read-only")?;
    }
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", &client.bootstrap)
        .set("group.id", "-")
        .create()?;
    let mut from = TopicPartitionList::new();
    from.add_partition_offset("t", 0, Offset::Beginning)?;
    consumer.assign(&from)?;
    let mut read = String::new();
    let mut until_read = |all: &str| {
        until(&format!("the committed records {all}"), || {
            let record = consumer.poll(Duration::from_millis(50)).and_then(Result::ok);
            read.extend(record.as_ref().and_then(|record| record.payload_view::<str>()?.ok()));
            read == all
        })
    };
    until_read("a")?;

    // The transaction was open at the end of the segment, and is committed in the next one.
    ensure!(producer.end(true)? == 0);
    source.seal_with("t", "d")?;
    until_read("aBcd")?;
    cluster.node_mut(2).kill()?;
    cluster.node_mut(2).restart()?;
    source.seal_with("t", "e")?;
    until_read("aBcde")?;
    assert_eq!(ctl("consume t --group g")?.text()?, "d\ne\n");

    source.ctl("topic delete gone --yes")?.text()?;
    source.ctl("topic create new --partitions 1")?.text()?;
    let is_served = |line| eventually(line, || ctl(line)?.text());
    is_served("consume new --partition 0")?;
    source.ctl("topic add-partitions new --to 2 --yes")?.text()?;
    is_served("consume new --partition 1")?;
    source.feed("produce new --partition 1", "n")?.text()?;
    source.ctl("rollover new --yes --wait")?.text()?;
    until("the new topic", || {
        ctl("consume new").and_then(Outcome::text).is_ok_and(|read| read == "n\n")
    })?;
    ensure!(!ctl("topic list")?.text()?.contains("gone"));
    ctl("cluster health --wait")?.text()?;
    assert_eq!((fs::read_dir(source.bucket())?.count(), source.objects("claims").len()), (1, 1));
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_drill_reads_from_a_node_of_its_own_and_fails_on_damage() -> Result<()> {
    let world = World::new(1, NO_TAILS)?;
    let temporary = world.folder.path().join("temporary");
    fs::create_dir(&temporary)?;
    let drill = || {
        let mut command = tool::walrusctl();
        command.args(["bucket", "drill", &world.url(), "-o", "json", "--answer-timeout", "4s"]);
        // The settings of the shell are not those of its node.
        command.env("WALRUS_LOGIN", "scram");
        process::run(command.env("WALRUSD", program("walrusd")?).env("TMPDIR", &temporary))
    };
    world.ctl("topic create t --partitions 1")?.text()?;
    world.seal_with("t", "a")?;
    world.until_planned("t", 1)?;
    let result = drill()?.json()?;
    ensure!(ends(&result, "t") == [1] && result["partitions_read"] == 1, "{result}");
    flip(&world.objects("seg")[0])?;
    let drilled = drill()?;
    ensure!(drilled.err.contains("damaged"), "{drilled:?}");
    ensure!(drilled.status != 0 && fs::read_dir(&temporary)?.count() == 0);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn members_from_before_a_restore_cannot_commit_what_they_read_beyond_its_cut() -> Result<()> {
    let mut world = World::new(1, NO_TAILS)?;
    world.ctl("topic create t --partitions 1")?.text()?;
    world.seal_with("t", "kept")?;
    world.feed("produce t", "lost")?.text()?;
    let mut members = Vec::new();
    for protocol in ["classic", "consumer"] {
        let mut config = ClientConfig::new();
        config.set("bootstrap.servers", world.cluster.node(1).bootstrap());
        config.set("group.id", protocol).set("group.protocol", protocol);
        config.set("enable.auto.commit", "false").set("auto.offset.reset", "earliest");
        let member: BaseConsumer = config.create()?;
        member.subscribe(&["t"])?;
        let poll = || member.poll(Duration::from_millis(50)).and_then(Result::ok);
        until("both records", || poll().is_some_and(|record| record.offset() == 1))?;
        member.commit_consumer_state(CommitMode::Sync)?;
        members.push((protocol, member));
    }
    world.ctl("rollover __consumer_offsets --yes --wait")?.text()?;
    until("the uploads", || {
        let status = world.status();
        let mut exposed = status["exposed"].as_array().into_iter().flatten();
        status["waiting"]["segments"] == 0 && exposed.all(|entry| entry["topic"] == "t")
    })?;

    world.lose_all(NO_TAILS)?;
    assert_eq!(ends(&world.restore("")?, "t"), [1]);
    let mut read = TopicPartitionList::new();
    read.add_partition_offset("t", 0, Offset::Offset(2))?;
    for (group, member) in &members {
        // It is not polled, so it still believes in its assignment.
        ensure!(member.commit(&read, CommitMode::Sync).is_err(), "{group}");
        let found = world.ctl(&format!("group get {group} -o json"))?.json()?;
        ensure!(found.to_string().contains("\"committed\":1"), "{found}");
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_read_only_cluster_follows_compaction_and_retention() -> Result<()> {
    let source = World::new(1, NO_TAILS)?;
    source.ctl("topic create t --partitions 1 --set min.cleanable.dirty.ratio=0")?.text()?;
    source.feed("produce t --key-separator :", "a:1\nb:2\na:3")?.text()?;
    source.ctl("rollover t --yes --wait")?.text()?;
    source.until_planned("t", 3)?;
    let reader = start(&source.folder.path().join("r"), &Addresses::free(1)?, NO_TAILS, true)?;
    let ctl = |line: &str| {
        tool::run(reader.node(1).admin_address(), &line.split(' ').collect::<Vec<_>>(), b"")?.text()
    };
    ctl(&format!("cluster restore {} --read-only --yes", source.url()))?;
    assert_eq!(ctl("consume t")?, "1\n2\n3\n");
    for (configs, left) in [("compact", "2\n3\n"), ("delete --set retention.ms=1", "")] {
        source.ctl(&format!("topic alter t --yes --set cleanup.policy={configs}"))?.text()?;
        until(&format!("the effect of {configs}"), || {
            ctl("consume t").is_ok_and(|read| read == left)
        })?;
    }
    Ok(())
}
