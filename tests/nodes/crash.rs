//! kill -9 under load: what was acked is there, once, at its offset, with no gap.

use std::{fs, thread, time::Duration};

use anyhow::{Context as _, Result};
use rand::RngExt as _;
use walrus_load::{
    topic::{self, Topics},
    verify::{History, VerifyProducer, VerifySettings, read_back},
};
use walrus_testing::wait::{PATIENCE, until};
use walrus_tests::{Node, NodeSettings, fault::seeded, folder, load::Load};

/// The number of rounds; a long run sets more.
fn rounds() -> Result<u32> {
    match std::env::var("WALRUS_CRASH_ROUNDS") {
        Ok(rounds) => rounds.parse().context("WALRUS_CRASH_ROUNDS must be a number"),
        Err(_) => Ok(walrus_testing::seeds::sample(20)),
    }
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn what_was_acked_survives_kill_9_at_any_point() -> Result<()> {
    let rounds = rounds()?;
    let mut random = seeded();
    let folder = tempfile::tempdir()?;
    // Small segments: kills fall into rolls, too.
    let settings = NodeSettings::default()
        .env("WALRUS_MAX_SEGMENT_BYTES", 256 << 10)
        .env("WALRUS_MONITOR_CHECK_MS", 50);
    let mut node = Node::start(&folder.path().join("data"), settings)?;
    let topics = Topics::one("crash", 6);
    topic::create(&node.cluster(), &topics, 1, &[])?;

    let producing = VerifySettings {
        topic: "crash".into(),
        partitions: 6,
        value_bytes: 300,
        rate: 4_000,
        linger_ms: 1.0,
        message_timeout_ms: 120_000,
    };
    // Batches that are written straight to their files, between the small ones.
    let large = VerifySettings {
        topic: "large".into(),
        partitions: 1,
        value_bytes: 70_000,
        rate: 40,
        ..producing
    };
    let large_topics = Topics::one("large", 1);
    topic::create(&node.cluster(), &large_topics, 1, &[])?;
    let large = VerifyProducer::start(&node.cluster(), large, History::default())?;
    let mut direct_bytes = 0;
    let producer = VerifyProducer::start(&node.cluster(), producing, History::default())?;
    let mut counted = 0;
    let mut in_flight_least = u64::MAX;
    let mut killed = 0_u32;
    while counted < rounds {
        let before = producer.acked();
        until("an ack after the restart", || producer.acked() > before)?;
        thread::sleep(Duration::from_millis(random.random_range(20..400)));
        direct_bytes += node.metric("walrus_direct_bytes_total")?;
        until("a request in flight", || producer.in_flight() > 0)?;
        let in_flight = producer.in_flight();
        node.kill()?;
        killed += 1;
        // Only a kill that may have torn something counts.
        if in_flight > 0 {
            counted += 1;
            in_flight_least = in_flight_least.min(in_flight);
        }
        node.restart()?;
    }
    let before = producer.acked();
    until("an ack after the last restart", || producer.acked() > before)?;
    let history = producer.stop()?;
    let large = large.stop()?;
    let large = read_back(&node.cluster(), &large_topics, &large, PATIENCE)?;
    assert!(large.is_clean() && direct_bytes > 0, "{direct_bytes} direct, {large:#?}");
    let verdict = read_back(&node.cluster(), &topics, &history, PATIENCE)?;
    println!(
        "{killed} kills, {counted} counted, at least {in_flight_least} requests in flight; {} acked, \
         {} unknown, {} read",
        verdict.acked, verdict.unknown, verdict.records_read
    );
    assert!(verdict.is_clean(), "{verdict:#?}");
    assert!(verdict.acked > 0 && verdict.records_read >= verdict.acked);
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_start_without_the_whole_write_ahead_log_is_an_event_that_names_the_topics() -> Result<()> {
    let folder = folder()?;
    let mut node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let load = Load::start_at(&node.cluster(), "orders", 1)?;
    load.until_more(1)?;
    load.stop()?;
    node.kill()?;
    fs::remove_dir_all(node.data_dir().join("node_1/user_data/wal"))?;
    node.restart()?;
    node.admin().until_contains("/v1/events", "partitions of orders: their last records may be")?;
    Ok(())
}
