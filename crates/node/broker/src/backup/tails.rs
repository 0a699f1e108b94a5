//! Uploads the new committed batches of all open segments that this broker leads, as one object.
//! A backlog that is too large for one goes out in several, one after the other.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::time::{Instant, MissedTickBehavior, interval};
use tracing::debug;
use walrus_backup::{
    footer,
    names::{Area, last_part},
    tail::{Piece, TAIL_BYTES_FULL},
};
use walrus_host::{random, spawn_blocking};
use walrus_storage::segment::{CHUNK_BYTES_MAX, ReadError, Segment};
use walrus_types::{NodeId, Offset};

use super::{
    common::Backup,
    uploads::{rate, stored_bytes},
};
use crate::{
    Broker,
    bucket::{BucketFailure, Sent},
};

/// The records of an open segment that no tail has.
struct Unsent {
    segment: Arc<Segment>,
    sent: Sent,
    high_watermark: Offset,
    bytes: u64,
}

/// The batches of one object, and what the bucket has once it is uploaded.
#[derive(Default)]
struct Tail {
    bytes: Vec<Bytes>,
    pieces: Vec<Piece>,
    sent: Vec<Sent>,
    /// The size of all `bytes`.
    length: u64,
}

/// What is left of the unsent records after a tail.
enum Backlog {
    Uploaded,
    Remains,
}

impl Tail {
    /// Whether batches may have been left for the next tail.
    const fn is_full(&self) -> bool {
        self.length >= TAIL_BYTES_FULL
    }
}

pub(super) async fn run(backup: &Backup<'_>) {
    let tail_ms = backup.broker.config.bucket.tail_ms;
    if tail_ms == 0 {
        return;
    }
    let mut ticks = interval(Duration::from_millis(tail_ms));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut previous = (Instant::now(), stored_bytes(backup.broker));
    loop {
        ticks.tick().await;
        let began = Instant::now();
        let stored = stored_bytes(backup.broker);
        let uploaded = upload(backup).await;
        backup.broker.bucket.report("uploads of the newest records", &uploaded);
        if matches!(uploaded, Ok(Backlog::Remains)) {
            // A backlog has the rate of sealed segments, but does not take their share of it.
            let rate = rate(backup.broker, stored.saturating_sub(previous.1), began - previous.0);
            let pause_ms = TAIL_BYTES_FULL * 1_000 / rate.max(1);
            ticks.reset_at(began + Duration::from_millis(pause_ms.min(tail_ms)));
        }
        previous = (began, stored);
    }
}

/// Uploads one tail.
async fn upload(backup: &Backup<'_>) -> Result<Backlog, BucketFailure> {
    let Broker { identity, clock, .. } = &**backup.broker;
    let unsent = unsent(backup);
    if unsent.is_empty() {
        return Ok(Backlog::Uploaded);
    }
    let bucket = backup.owned().await?;
    let node = identity.node;
    let read = spawn_blocking(move || read_all(&unsent, node)).await;
    let tail = read.map_err(BucketFailure::local)?;
    let backlog = if tail.is_full() { Backlog::Remains } else { Backlog::Uploaded };
    let Tail { mut bytes, pieces, sent, .. } = tail;
    if pieces.is_empty() {
        return Ok(Backlog::Uploaded);
    }
    bytes.push(footer::encode(&pieces).into());
    let area = Area::Tails.of(identity.cluster);
    let unique = random::any::<u32>();
    bucket.put(&format!("{area}/{}.{node}.{unique:08x}", clock.now().0), bytes).await?;
    let mut all = backup.broker.bucket.sent.lock();
    for new in sent {
        // A loss may have been found during the upload.
        if let Some(known) = all.get_mut(&new.segment.partition) {
            *known = Sent { is_lost: known.is_lost, ..new };
        }
    }
    Ok(backlog)
}

/// Whether `node` has uploaded the tail with this name.
pub(super) fn is_from(name: &str, node: NodeId) -> bool {
    last_part(name).contains(&format!(".{node}."))
}

/// The partitions with the fewest new bytes come first, so that a burst delays no other partition.
fn unsent(backup: &Backup<'_>) -> Vec<Unsent> {
    let broker = backup.broker;
    let mut all = Vec::new();
    let mut current = broker.bucket.sent.lock();
    let mut known = std::mem::take(&mut *current);
    for partition in broker.partitions().all() {
        let topic = broker.topic_by_id(partition.id().topic);
        let segment = partition.open_segment();
        let marks = partition.marks();
        let id = segment.id();
        if id.epoch != marks.epoch || !topic.is_some_and(|topic| broker.is_uploaded(&topic)) {
            continue;
        }
        let sent = known.remove(&id.partition).filter(|sent| sent.segment == id);
        let sent = sent.unwrap_or(Sent { segment: id, end: id.base, bytes: 0, is_lost: false });
        current.insert(id.partition, sent);
        let bytes = partition.with_leader(|leader| leader.facts().bytes).saturating_sub(sent.bytes);
        if marks.high_watermark > sent.end {
            all.push(Unsent { segment, sent, high_watermark: marks.high_watermark, bytes });
        }
    }
    drop(current);
    all.sort_by_key(|unsent| unsent.bytes);
    all
}

/// Reads batches until the tail is full. Blocks on the disk.
fn read_all(all: &[Unsent], leader: NodeId) -> Tail {
    let mut tail = Tail::default();
    for unsent in all {
        if tail.is_full() {
            break;
        }
        let Sent { segment, end: from, bytes: before, .. } = unsent.sent;
        let (batches, to) = match read(unsent, TAIL_BYTES_FULL - tail.length) {
            Ok((batches, to)) if to > from => (batches, to),
            Ok(_) => continue,
            Err(why) => {
                debug!(%segment, %why, "cannot read the newest records for the bucket");
                continue;
            }
        };
        let length = batches.len() as u64;
        tail.pieces.push(Piece { segment, leader, from, to, position: tail.length, bytes: length });
        tail.sent.push(Sent { end: to, bytes: before + length, ..unsent.sent });
        tail.bytes.push(batches.into());
        tail.length += length;
    }
    debug_assert_eq!(tail.length, tail.pieces.iter().map(|piece| piece.bytes).sum::<u64>());
    tail
}

/// Reads until it has all batches or `enough` bytes. It copies them, because many small ones would
/// be as many writes to the socket.
fn read(unsent: &Unsent, enough: u64) -> Result<(Vec<u8>, Offset), ReadError> {
    let mut batches = Vec::new();
    let mut next = unsent.sent.end;
    while (batches.len() as u64) < enough {
        let chunk = unsent.segment.read(next, unsent.high_watermark, CHUNK_BYTES_MAX)?;
        if chunk.total == 0 {
            break;
        }
        chunk.bytes.iter().for_each(|bytes| batches.extend_from_slice(bytes));
        next = chunk.next;
    }
    Ok((batches, next))
}
