//! `walrus-load work` and `read-back` beside real nodes: what they write down is what happened.

use std::{
    collections::BTreeMap,
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use walrus_checker::entry::{Entry, Span};
use walrus_load::topic::{self, Topics};
use walrus_playbook::{
    run::{RunEntry, Sample},
    spec::{Acks, Churn, Codec, Consume, Does, Produce, Sizes, Text, Workload},
};
use walrus_testing::{process, wait::eventually};
use walrus_tests::{Node, NodeSettings, command};

const PARTITIONS: usize = 4;

/// A workload that runs.
struct Load {
    name: String,
    child: Child,
    history: PathBuf,
    samples: thread::JoinHandle<Sample>,
}

fn load(node: &Node) -> Result<Command> {
    let mut command = command("walrus-load")?;
    command.args(["-b", &node.bootstrap()]);
    Ok(command)
}

impl Load {
    fn start(node: &Node, folder: &Path, name: &str, does: Does) -> Result<Self> {
        let workload = Workload { name: name.to_owned(), phases: Vec::new(), does };
        let history = folder.join(format!("{name}.jsonl"));
        let mut command = load(node)?;
        command.args(["work", "--workload", &serde_json::to_string(&workload)?, "--history"]);
        command.arg(&history).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.spawn()?;
        let lines = BufReader::new(child.stdout.take().context("its output")?).lines();
        let samples = thread::spawn(move || {
            let mut sum = Sample::default();
            for line in lines.map_while(Result::ok) {
                let Ok(RunEntry::Sample { sample, .. }) = serde_json::from_str(&line) else {
                    panic!("no sample: {line}");
                };
                sum.sent += sample.sent;
                sum.acked += sample.acked;
                sum.unknown += sample.unknown;
                sum.refused += sample.refused;
                sum.read += sample.read;
                sum.commits += sample.commits;
                sum.max_us = sum.max_us.max(sample.max_us);
                sum.pause_ms = sum.pause_ms.max(sample.pause_ms);
            }
            sum
        });
        Ok(Self { name: name.to_owned(), child, history, samples })
    }

    /// Waits until the history has a line like that.
    fn until(&self, what: &str, is_expected: impl Fn(&Entry) -> bool) -> Result<()> {
        eventually(&format!("a {what} of {}", self.name), || {
            let entries = entries(&self.history)?;
            ensure!(entries.iter().any(&is_expected), "the last entry is {:?}", entries.last());
            Ok(())
        })
    }

    /// Ends its standard input; how long it continued, what it saw and what it counted.
    fn end(mut self) -> Result<(Duration, Vec<Entry>, Sample)> {
        drop(self.child.stdin.take());
        let began = Instant::now();
        let status = self.child.wait()?;
        ensure!(status.success(), "{} ended with {status}", self.name);
        let sum = self.samples.join().expect("every line is a sample");
        Ok((began.elapsed(), entries(&self.history)?, sum))
    }
}

/// The whole lines of a history. There is none before the program has begun.
fn entries(history: &Path) -> Result<Vec<Entry>> {
    let text = std::fs::read_to_string(history).unwrap_or_default();
    let whole = text.rsplit_once('\n').map_or("", |(whole, _)| whole);
    whole.lines().map(|line| serde_json::from_str(line).with_context(|| line.to_owned())).collect()
}

fn node(folder: &Path) -> Result<Node> {
    let node = Node::start(&folder.join("data"), NodeSettings::default())?;
    topic::create(&node.cluster(), &Topics::one("orders", PARTITIONS), 1, &[])?;
    Ok(node)
}

fn produce() -> Produce {
    Produce {
        topic: "orders".to_owned(),
        clients: 2,
        rate: 400,
        value_bytes: Sizes { least: 50, most: 3000 },
        skew: None,
        compression: vec![Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd],
        acks: Acks::Idempotent,
        client_config: BTreeMap::new(),
        keys: None,
        transactions: None,
        library: None,
        new_schema: None,
    }
}

fn consume(group: Option<&str>) -> Consume {
    Consume {
        queue: None,
        topic: "orders".to_owned(),
        clients: 2,
        group: group.map(str::to_owned),
        // Longer than a new group waits for further members.
        churn: group.map(|_| Duration::from_secs(5)),
        client_config: BTreeMap::new(),
        lag: None,
        reread: None,
        copy: None,
        library: None,
        resolve_schemas: false,
    }
}

type Records = BTreeMap<(u64, i32, u64), Option<i64>>;

/// Each record of these spans, and its offset.
fn records<'a>(spans: impl Iterator<Item = (&'a Span, &'a Option<i64>)>) -> Records {
    let each = spans.flat_map(|(span, first)| {
        let offsets = (0..span.count).zip(span.seq..);
        offsets.map(move |(at, seq)| {
            let offset = first.map(|first| first + i64::try_from(at).expect("few records"));
            ((span.writer, span.partition, seq), offset)
        })
    });
    each.collect()
}

fn acked(history: &[Entry]) -> Records {
    records(history.iter().filter_map(|entry| match entry {
        Entry::Acked { span, o, .. } => Some((span, o)),
        _ => None,
    }))
}

fn read(history: &[Entry]) -> Records {
    records(history.iter().filter_map(|entry| match entry {
        Entry::Read { span, o, .. } => Some((span, o)),
        _ => None,
    }))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_workload_ends_in_order_while_no_broker_answers() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut node = node(folder.path())?;
    // What has no outcome is waited for less long than it could be.
    let client_config = BTreeMap::from([("message.timeout.ms".to_owned(), "3000".to_owned())]);
    let loads = [
        ("write", Does::Produce(Produce { client_config, ..produce() })),
        ("read", Does::Consume(consume(None))),
        ("group", Does::Consume(consume(Some("readers")))),
    ];
    let mut running = Vec::new();
    for (name, does) in loads {
        running.push(Load::start(&node, folder.path(), name, does)?);
    }
    for load in &running {
        load.until("record", |entry| matches!(entry, Entry::Acked { .. } | Entry::Read { .. }))?;
    }
    node.kill()?;
    // Records of that time have no outcome.
    thread::sleep(Duration::from_secs(1));
    thread::scope(|scope| {
        let ending: Vec<_> = running.into_iter().map(|load| scope.spawn(|| load.end())).collect();
        for load in ending {
            let (took, ..) = load.join().expect("it does not panic")?;
            ensure!(took < Duration::from_secs(30), "it took {took:?}");
        }
        Ok(())
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_partition_has_one_member_at_a_time_who_goes_on_where_the_last_one_was() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = node(folder.path())?;
    let writing = Load::start(&node, folder.path(), "write", Does::Produce(produce()))?;
    let group =
        Load::start(&node, folder.path(), "group", Does::Consume(consume(Some("readers"))))?;
    group.until("commit that another member goes on from", |entry| {
        matches!(entry, Entry::Fetched { o: Some(1..), .. })
    })?;
    group.until("commit", |entry| matches!(entry, Entry::Committed { .. }))?;
    writing.end()?;
    let (_, seen, sum) = group.end()?;
    ensure!(sum.read > 0 && sum.commits > 0, "{sum:?}");
    let mut owners = BTreeMap::new();
    let mut read_to = BTreeMap::new();
    for entry in &seen {
        match entry {
            Entry::Starts { r, p, o, .. } => {
                ensure!(owners.insert(*p, *r).is_none(), "{entry:?}: it is somebody else's");
                ensure!(*o <= *read_to.entry(*p).or_insert(*o), "{entry:?} skips records");
            }
            Entry::Stops { r, p, .. } => ensure!(owners.remove(p) == Some(*r), "{entry:?}"),
            Entry::Read { r, span, o: Some(o), .. } => {
                ensure!(owners.get(&span.partition) == Some(r), "{entry:?}");
                read_to.insert(span.partition, o + i64::try_from(span.count)?);
            }
            _ => {}
        }
    }
    ensure!(owners.is_empty(), "{owners:?} have partitions in the end");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn what_is_put_is_handed_out_and_topics_that_go_are_read_before() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = node(folder.path())?;
    let text = Text { topic: "logs".to_owned(), clients: 2, rate: 100 };
    let churn = Churn {
        prefix: "brief".to_owned(),
        topics: 2,
        partitions: 2,
        lifetime: Duration::from_secs(1),
    };
    let text = Load::start(&node, folder.path(), "text", Does::Text(text))?;
    let churn = Load::start(&node, folder.path(), "churn", Does::Churn(churn))?;
    churn.until("record", |entry| matches!(entry, Entry::Read { .. }))?;
    text.until("record", |entry| matches!(entry, Entry::Read { .. }))?;
    thread::sleep(Duration::from_secs(1));
    let (_, seen, sum) = text.end()?;
    ensure!(acked(&seen).keys().eq(read(&seen).keys()) && sum.acked > 0, "{sum:?}");
    // The last topics may go before they are read.
    let (_, seen, sum) = churn.end()?;
    let acked = acked(&seen);
    ensure!(read(&seen).iter().all(|(id, at)| acked.get(id) == Some(at)), "{sum:?}");
    Ok(())
}

/// The test expects a number of records within fixed times.
mod timing {
    use super::*;

    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn consumers_and_the_reading_back_see_every_acknowledged_record_at_its_offset() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let node = node(folder.path())?;
        let writing = Load::start(&node, folder.path(), "write", Does::Produce(produce()))?;
        let reading = Load::start(&node, folder.path(), "read", Does::Consume(consume(None)))?;
        reading.until("record", |entry| matches!(entry, Entry::Read { .. }))?;
        thread::sleep(Duration::from_secs(2));
        let (_, written, sum) = writing.end()?;
        let acked = acked(&written);
        ensure!(acked.len() > 400 && u64::try_from(acked.len())? == sum.acked, "{sum:?}");
        ensure!((sum.unknown, sum.refused, sum.sent) == (0, 0, sum.acked), "{sum:?}");
        let writers = written.iter().filter(|entry| matches!(entry, Entry::Writer { .. })).count();
        ensure!(writers == 5, "one for each codec, not {writers}");

        let &(writer, partition, last) = acked.keys().next_back().context("there are some")?;
        reading.until("last record", |entry| {
        matches!(entry, Entry::Read { span, .. } if (span.writer, span.partition) == (writer, partition)
            && span.seq + span.count > last)
    })?;
        thread::sleep(Duration::from_secs(1));
        let (_, seen, sum) = reading.end()?;
        ensure!(read(&seen) == acked, "{} of {} records, {sum:?}", read(&seen).len(), acked.len());

        let history = folder.path().join("back.jsonl");
        process::run(load(&node)?.args(["read-back", "-t", "orders", "--history"]).arg(&history))?
            .text()?;
        ensure!(read(&entries(&history)?) == acked);
        Ok(())
    }
}

#[test]
fn requests_of_a_fixed_shape_give_each_partition_the_same_records() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let run = |words: &str| -> Result<Vec<u8>> {
        let output = load(&node)?.args(words.split(' ')).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(output.stdout)
    };
    run("create-topic -p 4")?;
    let sent = run("requests -p 4 --batches 3 --records 5 --requests 8 --producers 2")?;
    let sent: serde_json::Value = serde_json::from_slice(&sent)?;
    assert_eq!((&sent["batches"], &sent["records"]), (&48.into(), &240.into()));
    let read: serde_json::Value = serde_json::from_slice(&run("fetch -p 4 --partition 3")?)?;
    assert_eq!(read["records"], 60);

    let too_wide = run("requests -p 4 --batches 5").unwrap_err();
    assert!(too_wide.to_string().contains("leads only 4 partitions"), "{too_wide}");
    Ok(())
}

#[test]
fn a_workload_that_cannot_begin_says_why() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let does = Does::Produce(produce());
    let workload = Workload { name: "write".to_owned(), phases: Vec::new(), does };
    let log = folder.path().join("log");
    let mut command = load(&node)?;
    command.args(["work", "--workload", &serde_json::to_string(&workload)?, "--history"]);
    command.arg(folder.path().join("history"));
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(std::fs::File::create(&log)?);
    let mut child = command.spawn()?;
    eventually("the cause in the log", || {
        let logged = std::fs::read_to_string(&log)?;
        ensure!(logged.contains("waiting for the topic orders"), "{logged}");
        ensure!(logged.contains("Unknown topic"), "{logged}");
        Ok(())
    })?;
    drop(child.stdin.take());
    ensure!(process::ended(&mut child)?.success());
    Ok(())
}
