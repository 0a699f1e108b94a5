//! Links between two nodes. `tests/interop/links` has those from Kafka.

mod groups;

use anyhow::{Result, ensure};
use walrus_testing::wait::eventually;
use walrus_tests::{
    Node, batches,
    raw::RawClient,
    reading,
    transactions::{RawProducer, fetch},
};
use walrus_types::batch::{self, BatchHeader};

use crate::tool::{World, done, expect, say, until_said};

const PROMOTE: &str = "link promote t --yes --idle 100ms --timeout 60s";

fn write(node: &Node, lines: &str) -> Result<()> {
    say(node, "produce t/0", lines)?.text().map(drop)
}

/// The committed records with their offsets.
fn read(node: &Node, topic: &str) -> Result<String> {
    let all = reading::committed(&node.cluster(), topic, 1)?.into_iter();
    let all = all.map(|record| format!("{}{}", record.offset, record.value.unwrap_or_default()));
    Ok(all.collect::<Vec<_>>().join(" "))
}

fn until_read(node: &Node, topic: &str, expected: &str) -> Result<()> {
    eventually(expected, || {
        let read = read(node, topic)?;
        ensure!(read == expected, "{topic} has {read}");
        Ok(())
    })
}

fn until_end(node: &Node, end: i64) -> Result<()> {
    until_said(node, "link status -o json", &format!("\"end\": {end},"))?;
    until_said(node, "link status", "copying")
}

/// A source whose topic `t` has two records, and a node that has copied them.
fn linked(flags: &str) -> Result<(World, World)> {
    let small = "groups: {offsets-partitions: 1}\ntransactions: {partitions: 1}\nsegments: {check-ms: 500}\n";
    let source = World::with(small)?;
    let site = World::with(small)?;
    done(&source.node, "topic create t --partitions 1 --set retention.ms=2592000000")?;
    write(&source.node, "a\nb\n")?;
    done(&site.node, &format!("link create l {} --topics t{flags}", source.node.bootstrap()))?;
    until_end(&site.node, 2).map(|()| (source, site))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_topic_moves_with_its_offsets_configs_and_groups_and_a_late_write_is_found() -> Result<()> {
    let (source, mut site) = linked("")?;
    expect(&site.node, &format!("link assess {}", source.node.bootstrap()), 0, "1 topic")?;
    let refused = say(&site.node, "produce t/0", "x\n")?;
    ensure!(refused.status == 6 && refused.err.contains("mirror of link l"), "{refused:?}");
    expect(&site.node, "link delete l --yes", 6, "still a mirror")?;
    let mut producer = RawProducer::init(source.node.client_address(), "id", "t", true, 600_000)?;
    assert_eq!(producer.send("k", "aborted")?, 0);
    done(&source.node, "group reset g --topic t --to 1 --yes")?;
    site.node.kill()?;
    site.node.restart()?;
    let a = &source.node;
    let b = &site.node;
    until_end(b, 3)?;
    expect(b, "link promote t --yes --timeout 300ms", 8, "a transaction is open")?;
    assert_eq!(producer.end(false)?, 0);
    until_end(b, 4)?;
    expect(b, "link verify l", 0, "equal")?;
    until_said(b, "group get g -o json", "\"committed\": 1")?;
    assert_eq!(say(b, "diff -f -", &done(b, "export")?)?.status, 0);
    done(b, &format!("{PROMOTE} --dry-run"))?;
    ensure!(!done(b, "op list --all")?.contains("promote"), "a wait or a dry run has left a trace");
    let promoted = say(b, &format!("{PROMOTE} --reason moving -o json"), "")?.json()?;
    assert_eq!((&promoted["kind"], &promoted["is_done"]), (&"LinkPlan".into(), &true.into()));
    expect(b, &format!("op get {}", promoted["operation"]), 0, "moving")?;
    write(b, "c\n")?;
    assert_eq!(read(b, "t")?, "0a 1b 4c");
    producer.client = RawProducer::init(b.client_address(), "other", "t", true, 600_000)?.client;
    assert_eq!(producer.end(true)?, 90, "a producer of the source is fenced");
    for (line, part) in [
        ("export", "retention.ms: 30d"),
        ("event list", "promoted"),
        ("why topic t", "link l: promoted"),
    ] {
        until_said(b, line, part)?;
    }
    write(a, "late\n")?;
    until_said(b, "link status", "offsets 4 to 4")?;
    expect(b, "cluster health -o json", 7, "source_written_after_cut")?;
    expect(b, "link verify l", 10, "offset 4: the records differ")?;
    expect(b, "link reverse t --yes", 6, "cannot go back")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_failover_aborts_open_transactions_and_a_failback_keeps_what_has_diverged() -> Result<()> {
    let (mut source, site) = linked("")?;
    let b = &site.node;
    done(&source.node, "rollover t --yes --wait")?;
    let mut producer = RawProducer::init(source.node.client_address(), "id", "t", true, 600_000)?;
    assert_eq!(producer.send("k", "torn")?, 0);
    until_end(b, 3)?;
    done(b, "link pause l")?;
    until_said(b, "link status", "link l is paused")?;
    expect(b, "link failover t --yes", 0, "is aborted in t/0")?;
    assert_eq!(producer.end(true)?, 0);
    until_read(&source.node, "t", "0a 1b 2torn")?;
    write(&source.node, "lost\n")?;
    write(b, "c\nd\n")?;
    assert_eq!(read(b, "t")?, "0a 1b 4c 5d");

    done(&source.node, &format!("link create back {} --topics t", b.bootstrap()))?;
    done(&source.node, "link demote t --yes")?;
    until_said(&source.node, "link status", "diverged")?;
    assert_eq!(read(&source.node, "t")?, "0a 1b 2torn 4lost");
    done(&source.node, "link rewind t --yes")?;
    until_end(&source.node, 6)?;
    source.node.kill()?;
    source.node.restart()?;
    let a = &source.node;
    assert_eq!((&*read(a, "t")?, &*read(a, "t.diverged")?), ("0a 1b 4c 5d", "0torn 1lost"));

    // A planned switch back.
    done(b, "link resume l")?;
    done(b, "link demote t --yes")?;
    done(a, PROMOTE)?;
    write(a, "e\n")?;
    until_end(b, 7)?;
    assert_eq!(read(b, "t")?, "0a 1b 4c 5d 6e");
    expect(b, "link verify l", 0, "equal")
}

#[test]
fn the_list_of_links_has_a_row_for_each() -> Result<()> {
    let (source, site) = linked("")?;
    let row = format!("l     {}       1  copying", source.node.bootstrap());
    until_said(&site.node, "link list --columns link,source,topics,state", &row)
}

#[test]
fn forwarded_records_are_in_both_clusters_when_they_are_acknowledged() -> Result<()> {
    let (source, site) = linked(" --forward")?;
    write(&site.node, "c\n")?;
    done(&site.node, "link failover --yes")?;
    assert_eq!([read(&source.node, "t")?, read(&site.node, "t")?], ["0a 1b 2c"; 2]);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_forwarded_batch_that_is_sent_again_after_compaction_is_acknowledged() -> Result<()> {
    let (source, site) = linked(" --forward")?;
    let b = &site.node;
    done(&source.node, "topic create c --partitions 1 --set cleanup.policy=compact")?;
    done(b, "link alter l --topics * --yes")?;
    until_end(b, 0)?;
    let mut request = batches::request("c", "k", Some(b"v"), 0);
    let bytes = request.topic_data[0].partition_data[0].records.get_or_insert_default();
    let mut header = BatchHeader::parse(bytes)?;
    header.producer_id.0 = 1 << 30;
    header.producer_epoch.0 = 0;
    header.base_sequence.0 = 0;
    *bytes = batch::build(&header, &bytes[batch::HEADER_BYTES..]).into();
    let mut client = RawClient::connect(b.client_address())?;
    batches::store(&mut client, &request)?;
    batches::store(&mut client, &batches::request("c", "k", Some(b"w"), 0))?;
    done(b, "rollover c --yes --wait")?;
    until_read(b, "c", "1w")?;
    batches::store(&mut client, &request)?;
    assert_eq!(read(&source.node, "c")?, "0v 1w");
    Ok(())
}

#[test]
fn a_mirror_of_a_mirror_follows_its_promotion() -> Result<()> {
    let (source, site) = linked("")?;
    let third = World::new()?;
    let a = &source.node;
    let b = &site.node;
    let c = &third.node;
    done(c, &format!("link create l {} --topics t", b.bootstrap()))?;
    write(a, "c\n")?;
    until_end(c, 3)?;
    for (node, line) in [(b, "d\n"), (c, "e\n")] {
        done(node, PROMOTE)?;
        write(node, line)?;
    }
    assert_eq!(read(c, "t")?, "0a 1b 2c 3d 4e");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn records_that_the_source_deletes_too_early_are_reported() -> Result<()> {
    for (flags, line, left) in [("", "event list", "3d"), (" --keep", "link status", "0a 1b")] {
        let (source, mut site) = linked(flags)?;
        site.node.kill()?;
        write(&source.node, "c\nd\n")?;
        done(&source.node, "topic delete-records t/0 --before 3 --yes")?;
        site.node.restart()?;
        until_said(&site.node, line, "deleted offsets 2 to 2")?;
        until_read(&site.node, "t", left)?;
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_mirror_outlives_its_source_topic_and_is_copied_again_only_on_request() -> Result<()> {
    let (source, site) = linked("")?;
    let a = &source.node;
    let b = &site.node;
    done(b, "topic delete t --yes")?;
    expect(b, "link alter l --topics t* --yes", 0, "was deleted here")?;
    done(b, "link retry t --yes")?;
    until_end(b, 2)?;
    done(b, "link pause l")?;
    until_said(b, "link status", "link l is paused")?;
    done(a, "topic add-partitions t --to 2 --yes")?;
    expect(b, "link verify l", 9, "more partitions at the source")?;
    done(b, "link resume l")?;
    done(a, "topic delete t --yes")?;
    until_said(b, "link status", "source_gone")?;
    done(a, "topic create t --partitions 1")?;
    write(a, "x\ny\nz\n")?;
    until_said(b, "link status", "source_recreated")?;
    // Each partition finds that out by itself.
    eventually("the refusal", || expect(b, PROMOTE, 6, "another topic with this name"))?;
    assert_eq!(read(b, "t")?, "0a 1b");
    Ok(())
}

#[test]
fn a_consumer_ahead_of_a_mirror_waits_until_a_failover() -> Result<()> {
    let (_source, site) = linked("")?;
    let code = || fetch(site.node.client_address(), "t", 9, false).map(|answer| answer.error_code);
    assert_eq!(code()?, 0);
    done(&site.node, "link failover l --yes")?;
    assert_eq!(code()?, 1);
    Ok(())
}

#[test]
fn a_link_stays_behind_at_a_low_rate_and_belongs_to_one_cluster() -> Result<()> {
    let (source, site) = linked(" --rate 1KiB")?;
    let other = World::new()?;
    write(&source.node, &"x".repeat(400_000))?;
    until_end(&site.node, 3)?;
    write(&source.node, "d\n")?;
    expect(
        &site.node,
        &format!("link alter l --source {} --yes", other.node.bootstrap()),
        6,
        "another one responds",
    )?;
    expect(&site.node, "link verify l", 0, "offsets 3 to 3: they are not copied yet")?;
    done(&site.node, "link alter l --rate 0 --yes")?;
    until_end(&site.node, 4)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_restore_takes_nothing_of_an_earlier_mirror_with_the_same_id() -> Result<()> {
    let (_source, mut site) = linked("")?;
    let folder = tempfile::tempdir()?;
    let b = &site.node;
    let url = format!("file://{}", folder.path().display());
    done(b, &format!("bucket add {url} --yes"))?;
    done(b, PROMOTE)?;
    write(b, "trial\n")?;
    done(b, "rollover t --yes --wait")?;
    until_said(b, "bucket status -o json", "\"segments\": 2")?;
    done(b, "topic delete t --yes")?;
    done(b, "link retry t --yes")?;
    until_end(b, 2)?;
    let restored = World::new()?;
    until_said(
        &restored.node,
        &format!("cluster restore {url} --plan --take-over -o json"),
        "\"end\": 2",
    )?;
    site.node.kill()?;
    done(&restored.node, &format!("cluster restore {url} --take-over --yes"))?;
    assert_eq!(read(&restored.node, "t")?, "0a 1b");
    Ok(())
}
