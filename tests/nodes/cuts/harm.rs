//! Damages the segment files of stopped nodes, and looks at the result.

use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use rdkafka::{
    Message as _, Offset, TopicPartitionList, consumer::Consumer as _, error::KafkaError,
};
use serde_json::Value;
use walrus_testing::wait::{PATIENCE, eventually};
use walrus_tests::{Cluster, files};
use walrus_types::batch;

use super::{TOPIC, consumer};

/// Stops a node. Afterwards its write-ahead log has no batches that a start could write again.
pub(super) fn stop(cluster: &mut Cluster, node: i32) -> Result<()> {
    ensure!(cluster.node_mut(node).terminate()?.success());
    Ok(())
}

/// The segment file of a node that has this text.
pub(super) fn file_with(cluster: &Cluster, node: i32, text: &str) -> Result<PathBuf> {
    let mut found = files::files_with(cluster.node(node).data_dir(), text)?;
    found.retain(|path| path.extension().is_some_and(|ending| ending == "log"));
    ensure!(found.len() == 1, "{text} is in {found:?}");
    Ok(found.remove(0))
}

/// The part of a batch in which a bit is flipped.
#[derive(Debug, Clone, Copy)]
pub(super) enum Part {
    /// Then the batch does not say where the next one begins.
    BaseOffset,
    Records,
}

/// Flips a bit in the batch that has this offset.
pub(super) fn flip(file: &Path, offset: i64, part: Part) -> Result<()> {
    let mut bytes = fs::read(file)?;
    let mut position = 0;
    loop {
        let header = batch::BatchHeader::parse(&bytes[position..]).context("no such batch")?;
        if (header.base_offset.0..header.end().0).contains(&offset) {
            position += match part {
                Part::BaseOffset => 3,
                Part::Records => header.batch_bytes - 2,
            };
            bytes[position] ^= 1;
            return Ok(fs::write(file, bytes)?);
        }
        position += header.batch_bytes;
    }
}

/// Where a consumer has stopped.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Stop {
    End,
    Damage,
}

/// The keys that a `read_committed` consumer gets from an offset on.
pub(super) fn read_from(cluster: &Cluster, offset: i64) -> Result<(Vec<String>, Stop)> {
    let consumer = consumer(cluster, "reader")?;
    let mut assigned = TopicPartitionList::new();
    assigned.add_partition_offset(TOPIC, 0, Offset::Offset(offset))?;
    consumer.assign(&assigned)?;
    let mut keys = Vec::new();
    let began = Instant::now();
    while began.elapsed() < PATIENCE {
        match consumer.poll(Duration::from_millis(100)) {
            Some(Ok(record)) => {
                keys.push(String::from_utf8_lossy(record.key().unwrap_or_default()).into_owned());
            }
            Some(Err(KafkaError::PartitionEOF(_))) => return Ok((keys, Stop::End)),
            Some(Err(why)) if why.to_string().contains("Invalid message") => {
                return Ok((keys, Stop::Damage));
            }
            Some(Err(_)) | None => {}
        }
    }
    bail!("the consumer hangs after {keys:?}")
}

/// The messages of the findings with this code.
pub(super) fn findings(cluster: &Cluster, code: &str) -> Result<Vec<String>> {
    let outcome = cluster.running_node()?.ctl(&["-o", "json", "cluster", "health"])?;
    let health: Value = serde_json::from_str(&outcome.out)?;
    let all = health["findings"].as_array().context("no findings")?.iter();
    Ok(all.filter(|finding| finding["code"] == code).map(ToString::to_string).collect())
}

pub(super) fn expect_finding(cluster: &Cluster, code: &str, text: &str) -> Result<()> {
    eventually(code, || {
        let found = findings(cluster, code)?;
        ensure!(found.iter().any(|finding| finding.contains(text)), "{found:?}");
        Ok(())
    })
}

pub(super) fn expect_no_finding(cluster: &Cluster, code: &str) -> Result<()> {
    eventually("the end of the finding", || {
        let found = findings(cluster, code)?;
        ensure!(found.is_empty(), "{found:?}");
        Ok(())
    })
}

/// The offsets that the partition has given up.
pub(super) fn gaps(cluster: &Cluster, partition: &str) -> Result<Vec<(i64, i64)>> {
    let chain = cluster.ctl_json(&["segment", "chain", partition])?;
    let range = |gap: &Value| gap["from"].as_i64().zip(gap["to"].as_i64());
    Ok(chain["gaps"].as_array().into_iter().flatten().filter_map(range).collect())
}

/// Whether a file in the quarantine of a node has this text.
pub(super) fn is_quarantined(cluster: &Cluster, node: i32, text: &str) -> Result<bool> {
    let found = files::files_with(cluster.node(node).data_dir(), text)?;
    Ok(found.iter().any(|path| path.parent().is_some_and(|parent| parent.ends_with("quarantine"))))
}
