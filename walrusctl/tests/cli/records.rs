//! Records written and read by the real `walrusctl`, with no other client.

use std::{
    collections::BTreeMap,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use walrus_testing::{process, wait::until};
use walrus_tests::{
    Cluster, NodeSettings,
    transactions::{RawProducer, fetch},
};

use crate::tool::{World, begin, run};

fn lines(text: &str) -> Vec<&str> {
    text.lines().collect()
}

/// The documents that `--format json` writes, one on each line.
fn documents(text: &str) -> Result<Vec<Value>> {
    text.lines().map(|line| Ok(serde_json::from_str(line)?)).collect()
}

#[test]
fn lines_come_back_byte_for_byte_without_their_ends() -> Result<()> {
    let world = World::new()?;
    world.ctl(&["topic", "create", "t", "--partitions", "1"])?.text()?;
    world.feed(&["produce", "t"], b"one\r\n\n\xff\x00\x1b[2J \nlast")?.text()?;
    let text = world.ctl(&["consume", "t"])?;
    assert_eq!(text.out_bytes, b"one\n\n\xff\x00\x1b[2J \nlast\n");
    let raw = world.ctl(&["consume", "t", "--format", "raw"])?;
    assert_eq!(raw.out_bytes, b"one\xff\x00\x1b[2J last");
    Ok(())
}

#[test]
fn the_first_record_needs_no_topic() -> Result<()> {
    let world = World::new()?;
    let produced = world.feed(&["produce", "greetings", "-o", "json"], b"hello\n")?.json()?;
    assert_eq!((&produced["kind"], &produced["records"]), (&json!("Produced"), &json!(1)));
    assert_eq!(world.ctl(&["consume", "greetings"])?.text()?, "hello\n");
    let typo = world.ctl(&["consume", "greeting"])?;
    assert_eq!(typo.status, 3, "reading creates nothing: {}", typo.err);
    Ok(())
}

#[test]
fn keys_headers_and_codecs_arrive() -> Result<()> {
    let world = World::new()?;
    world.ctl(&["topic", "create", "t", "--partitions", "4"])?.text()?;
    for codec in ["none", "gzip", "snappy", "lz4"] {
        let input = format!("21:{codec}\nfoobar:{codec}\n");
        let args =
            ["produce", "t", "--key-separator", ":", "--header", "a=b=c", "--compression", codec];
        world.feed(&args, input.as_bytes())?.text()?;
    }
    let all = world.ctl(&["consume", "t", "--format", "json"])?.text()?;
    let all = documents(&all)?;
    assert_eq!(all.len(), 8);
    // The partitions that Kafka's own producer chooses for these keys.
    for (key, partition) in [("21", 0), ("foobar", 2)] {
        let of_key = all.iter().filter(|record| record["key"] == key);
        let values: Vec<&Value> = of_key
            .map(|record| {
                assert_eq!(record["partition"], partition, "{record}");
                assert_eq!(record["headers"], json!([{"name": "a", "value": "b=c"}]));
                &record["value"]
            })
            .collect();
        assert_eq!(values, ["none", "gzip", "snappy", "lz4"]);
    }
    let keyed =
        world.ctl(&["consume", "t", "--partition", "0", "--key-separator", "=>"])?.text()?;
    assert_eq!(lines(&keyed), ["21=>none", "21=>gzip", "21=>snappy", "21=>lz4"]);
    Ok(())
}

#[test]
fn reading_begins_where_it_is_told_and_ends_after_the_count() -> Result<()> {
    let world = World::new()?;
    world.ctl(&["topic", "create", "t", "--partitions", "1"])?.text()?;
    world.feed(&["produce", "t"], b"0\n1\n2\n3\n4\n")?.text()?;
    let cases: [(&[&str], &[&str]); 8] = [
        (&[], &["0", "1", "2", "3", "4"]),
        (&["--from", "3"], &["3", "4"]),
        (&["--from", "-2"], &["3", "4"]),
        (&["--from", "end"], &[]),
        (&["--from", "1h"], &["0", "1", "2", "3", "4"]),
        (&["--from", "2099-01-01"], &[]),
        (&["--from", "1", "--count", "2"], &["1", "2"]),
        (&["--follow", "--count", "5"], &["0", "1", "2", "3", "4"]),
    ];
    for (args, expected) in cases {
        let text = world.ctl(&[&["consume", "t"], args].concat())?.text()?;
        assert_eq!(lines(&text), expected, "{args:?}");
    }
    Ok(())
}

#[test]
fn a_group_goes_on_where_it_ended() -> Result<()> {
    let world = World::new()?;
    world.ctl(&["topic", "create", "t", "--partitions", "1"])?.text()?;
    world.feed(&["produce", "t"], b"0\n1\n2\n")?.text()?;
    let read = |more: &[&str]| -> Result<String> {
        world.ctl(&[&["consume", "t", "--group", "g"], more].concat())?.text()
    };
    assert_eq!(read(&["--count", "2"])?, "0\n1\n");
    assert_eq!(read(&[])?, "2\n");
    assert_eq!(read(&[])?, "");
    world.feed(&["produce", "t"], b"3\n")?.text()?;
    assert_eq!(read(&["--from", "beginning"])?, "3\n", "what is committed counts");
    Ok(())
}

#[test]
fn following_shows_new_records_at_once_and_ends_when_interrupted() -> Result<()> {
    let world = World::new()?;
    world.ctl(&["topic", "create", "t"])?.text()?;
    let mut follower = begin(world.node.admin_address(), &["consume", "t", "--follow"])?;
    let mut shown = BufReader::new(follower.stdout.take().context("it has an output")?);
    // The producer's input stays open: nothing waits for its end.
    let mut producer = begin(world.node.admin_address(), &["produce", "t"])?;
    let mut input = producer.stdin.take().context("it has an input")?;
    for line in ["first\n", "second\n"] {
        input.write_all(line.as_bytes())?;
        let mut read = String::new();
        shown.read_line(&mut read)?;
        assert_eq!(read, line);
    }
    drop(input);
    assert!(producer.wait()?.success());
    process::signal(follower.id(), "INT")?;
    let ended = process::finish(follower)?;
    assert_eq!(ended.status, 130, "{}", ended.err);
    assert!(ended.err.contains("2 records read"), "{}", ended.err);
    Ok(())
}

#[test]
fn a_slow_input_that_never_pauses_is_written_all_the_same() -> Result<()> {
    let world = World::new()?;
    world.ctl(&["topic", "create", "t"])?.text()?;
    let mut producer = begin(world.node.admin_address(), &["produce", "t"])?;
    let mut input = producer.stdin.take().context("it has an input")?;
    let seen = AtomicBool::new(false);
    let lines = std::thread::scope(|scope| -> Result<u32> {
        let writer = scope.spawn(|| -> Result<u32> {
            let mut lines = 0;
            // Far less than a batch.
            while lines < 10_000 && !seen.load(Ordering::Relaxed) {
                input.write_all(b"line\n")?;
                lines += 1;
                std::thread::sleep(Duration::from_millis(1));
            }
            Ok(lines)
        });
        let first = world.ctl(&["consume", "t", "--follow", "--count", "1"]);
        seen.store(true, Ordering::Relaxed);
        assert_eq!(first?.text()?, "line\n");
        writer.join().expect("the writer does not panic")
    })?;
    drop(input);
    assert!(producer.wait()?.success());
    assert!(lines < 10_000, "the first record came only when the input had ended");
    Ok(())
}

#[test]
fn a_reader_that_goes_away_ends_the_command_without_a_word() -> Result<()> {
    let world = World::new()?;
    let many: Vec<u8> = b"a line of some length\n".repeat(100_000);
    world.feed(&["produce", "t"], &many)?.text()?;
    let mut child = begin(world.node.admin_address(), &["consume", "t"])?;
    let mut first = [0; 10];
    child.stdout.take().context("it has an output")?.read_exact(&mut first)?;
    let ended = process::finish(child)?;
    assert_eq!((ended.status, ended.err.as_str()), (141, ""));
    Ok(())
}

#[test]
fn a_line_without_its_key_is_named_and_what_came_before_is_written() -> Result<()> {
    let world = World::new()?;
    let ran = world.feed(&["produce", "t", "--key-separator", ":"], b"a:1\nb:2\nc\nd:4\n")?;
    assert_eq!(ran.status, 2);
    assert!(
        ran.err.contains("line 3: it does not contain \":\"; written before that: 2 records"),
        "{}",
        ran.err
    );
    assert_eq!(lines(&world.ctl(&["consume", "t"])?.text()?).len(), 2);
    Ok(())
}

#[test]
fn records_over_the_topics_limit_are_refused_and_smaller_ones_fit_their_batches() -> Result<()> {
    let world = World::new()?;
    let small = ["topic", "create", "t", "--partitions", "1", "--set", "max.message.bytes=2000"];
    world.ctl(&small)?.text()?;
    let fits = b"a line of some length\n".repeat(1000);
    world.feed(&["produce", "t"], &fits)?.text()?;
    assert_eq!(world.ctl(&["consume", "t"])?.out_bytes, fits);
    let ran = world.feed(&["produce", "t"], &b"x".repeat(3000))?;
    assert_eq!(ran.status, 1);
    assert!(ran.err.contains("t/0") && ran.err.contains("MESSAGE_TOO_LARGE"), "{}", ran.err);
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn every_record_is_written_once_and_in_order_while_the_leader_changes() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    let admin = cluster.node(3).admin_address();
    let create = ["topic", "create", "t", "--partitions", "2", "--replication-factor", "3"];
    run(admin, &create, b"")?.text()?;
    let leader = cluster.leader(3, "t", 0)?;
    let (stopped, admin) = match leader {
        3 => (3, cluster.node(1).admin_address()),
        other => (other, admin),
    };
    let mut producer = begin(admin, &["produce", "t", "--key-separator", ":"])?;
    let mut input = producer.stdin.take().context("it has an input")?;
    for number in 0..60_000 {
        // The records of a key stay in order.
        writeln!(input, "{}:{number}", number % 10)?;
        if number == 30_000 {
            cluster.node_mut(stopped).kill()?;
        }
    }
    drop(input);
    process::finish(producer)?.text()?;
    let text = run(admin, &["consume", "t", "--key-separator", ":"], b"")?.text()?;
    let mut by_key = BTreeMap::<&str, Vec<u32>>::new();
    for line in text.lines() {
        let (key, number) = line.split_once(':').context("a key")?;
        by_key.entry(key).or_default().push(number.parse()?);
    }
    assert_eq!(by_key.len(), 10);
    for (key, numbers) in by_key {
        let first: u32 = key.parse()?;
        let expected: Vec<u32> = (0..6_000).map(|nth| first + 10 * nth).collect();
        assert!(numbers == expected, "the records of key {key} are not what was written");
    }
    Ok(())
}

#[test]
fn records_of_aborted_and_open_transactions_are_marked_or_left_out() -> Result<()> {
    let world = World::new()?;
    let address = world.node.client_address();
    // A response has one segment, so markers are in later responses than their records.
    for (topic, entries) in [("short", 2), ("long", 1_000)] {
        let entries = format!("walrus.segment.entries={entries}");
        world.ctl(&["topic", "create", topic, "--partitions", "1", "--set", &entries])?.text()?;
        let producer = |id| RawProducer::init(address, id, topic, true, 600_000);
        let mut slow = producer("slow")?;
        let mut quick = producer("quick")?;
        let mut round = |aborted, committed| {
            ensure!([quick.send("k", aborted)?, quick.send("k", aborted)?] == [0; 2]);
            ensure!([quick.end(false)?, quick.send("k", committed)?, quick.end(true)?] == [0; 3]);
            Ok(())
        };
        let wait_for = |end| {
            until("the markers", || {
                fetch(address, topic, 0, true).is_ok_and(|answer| answer.high_watermark == end)
            })
        };
        round("X", "a")?;
        wait_for(5)?;
        ensure!(slow.send("k", "O")? == 0);
        round("Y", "b")?;
        wait_for(11)?;

        let all = world.ctl(&["consume", topic, "--format", "json"])?.text()?;
        let marked = |record: &Value| {
            format!("{}{}", record["value"], record.get("transaction").unwrap_or(&json!("")))
        };
        let marked = documents(&all)?.iter().map(marked).collect::<Vec<_>>().join(" ");
        assert_eq!(marked.replace('"', ""), "Xaborted Xaborted a Oopen Yaborted Yaborted b");
        let text = world.ctl(&["consume", topic, "--from", "1"])?;
        assert!(text.err.contains("offset 1 belongs to an aborted transaction"), "{}", text.err);
        assert_eq!(text.text()?, "X\na\nO\nY\nY\nb\n");

        let committed = ["consume", topic, "--isolation", "read_committed", "--group", topic];
        let first = world.ctl(&committed)?;
        assert!(first.err.contains("holds back the records from offset 5 on"), "{}", first.err);
        assert_eq!(first.text()?, "a\n");
        ensure!(slow.end(true)? == 0);
        wait_for(12)?;
        assert_eq!(world.ctl(&committed)?.text()?, "O\nb\n");
    }
    Ok(())
}
