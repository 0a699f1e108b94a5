//! Uploads sealed segments, and records them in the metadata.
//!
//! A crash before the record leaves an object that nothing names. The next attempt writes it again.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::{StreamExt as _, stream};
use tokio::{
    sync::Mutex,
    time::{Instant, sleep},
};
use tracing::{debug, warn};
use walrus_backup::{names::ObjectName, object::Summary, upload};
use walrus_host::spawn_blocking;
use walrus_metadata::{Archived, BucketChange, Digest, Metadata, Sealed};
use walrus_storage::segment::{CHUNK_BYTES_MAX, Chunk, Held, Purpose};
use walrus_types::{Offset, SegmentId, internal_topics::is_internal, planted};

use super::{
    common::{Backup, blocking, record},
    writer::ObjectWriter,
};
use crate::{Broker, bucket::BucketFailure, partition::aborted::sealed_state, replica::Pace};

/// Kafka's dynamic broker config for the rate of uploads.
pub const UPLOAD_RATE_CONFIG: &str = "remote.log.manager.copy.max.bytes.per.second";

/// The segments that a broker keeps in view; the others follow when these are uploaded.
const DUE_MAX: usize = 4_096;
/// Uploads between two searches, so that new segments of internal topics wait little.
const PASS_MAX: usize = 32;
/// A replica waits this many ticks for each one that comes before it.
const TURN_TICKS: u32 = 60;
/// The pause after a failure doubles up to this.
const PAUSE_MAX: Duration = Duration::from_secs(30);
const AUTOMATIC_RATE_MIN: u64 = 32 << 20;

/// A segment that the bucket lacks.
#[derive(Debug, Clone, Copy)]
struct Waiting {
    seen: Instant,
    /// After a failure of this replica: the next attempt.
    again: Instant,
}

pub(super) async fn run(backup: &Backup<'_>) {
    let broker = backup.broker;
    let tick = backup.tick();
    let mut waiting: BTreeMap<SegmentId, Waiting> = BTreeMap::new();
    let pace = Mutex::new(Pace::new(AUTOMATIC_RATE_MIN));
    let mut pause = tick;
    let mut stored = (Instant::now(), stored_bytes(broker));
    loop {
        let searcher = Arc::clone(broker);
        let now = Instant::now();
        let Ok(due) = spawn_blocking(move || search(&searcher)).await else { return };
        let known = |id| waiting.get(id).copied().unwrap_or(Waiting { seen: now, again: now });
        waiting = due.iter().map(|(_, id)| (*id, known(id))).collect();
        let is_ready = |(turn, id): &&(u32, SegmentId)| {
            waiting[id].again.max(waiting[id].seen + tick * TURN_TICKS * *turn) <= now
        };
        let pass: Vec<_> = due.iter().filter(is_ready).map(|(_, id)| *id).take(PASS_MAX).collect();
        if now - stored.0 >= tick {
            let bytes = stored_bytes(broker);
            pace.lock().await.set_rate(rate(broker, bytes - stored.1, now - stored.0));
            stored = (now, bytes);
        }
        let is_idle = pass.is_empty();
        let result = upload_all(backup, pass, &pace, &mut waiting).await;
        broker.bucket.report("uploads to the bucket", &result);
        pause = if result.is_ok() { tick } else { (pause * 2).min(PAUSE_MAX) };
        if is_idle || result.is_err() {
            sleep(pause).await;
        }
    }
}

pub(super) fn stored_bytes(broker: &Broker) -> u64 {
    let stats = broker.store.stats();
    stats.wal.bytes + stats.direct.bytes
}

/// The limit of uploads, after the node has stored `bytes` in the time `within`.
pub(super) fn rate(broker: &Broker, bytes: u64, within: Duration) -> u64 {
    let metadata = broker.metadata();
    let set = metadata.node_config(broker.identity.node, UPLOAD_RATE_CONFIG);
    // The greatest number is Kafka's default, which tools write for "not set".
    if let Some(rate) = set.and_then(|rate| rate.parse::<u64>().ok())
        && rate != i64::MAX.unsigned_abs()
    {
        return rate;
    }
    match broker.settings().config.bucket.upload_mib_per_second {
        0 => {
            let ms = u64::try_from(within.as_millis()).unwrap_or(u64::MAX).max(1);
            (bytes / ms * 1_500).max(AUTOMATIC_RATE_MIN)
        }
        mib => u64::from(mib) << 20,
    }
}

/// The segments that this broker could upload, each with its turn. The offsets of groups come
/// first, then the oldest segment of each partition, because a restore ends at the first gap.
fn search(broker: &Broker) -> Vec<(u32, SegmentId)> {
    let metadata = broker.metadata();
    let me = broker.replica_id();
    let mut due = Vec::new();
    for topic in metadata.topics().filter(|topic| broker.is_uploaded(&broker.view(topic))) {
        for (index, chain) in topic.partitions() {
            let partition = walrus_types::TopicPartition { topic: topic.id, partition: *index };
            let missing = chain.sealed().iter().filter(|(_, sealed)| sealed.folder == 0);
            for (place, (key, sealed)) in missing.enumerate().take(DUE_MAX) {
                let id = key.of(partition);
                let turn = upload::turn(&metadata, chain, id, sealed, me);
                due.extend(turn.map(|turn| (turn, !is_internal(&topic.name), place, id)));
            }
        }
    }
    due.sort();
    due.into_iter().take(DUE_MAX).map(|(turn, _, _, id)| (turn, id)).collect()
}

/// Fails when the store does. A segment that fails on this broker waits for its next attempt.
async fn upload_all(
    backup: &Backup<'_>,
    pass: Vec<SegmentId>,
    pace: &Mutex<Pace>,
    waiting: &mut BTreeMap<SegmentId, Waiting>,
) -> Result<(), BucketFailure> {
    // Also without work: an idle node must notice a takeover.
    backup.owned().await?;
    let at_once = backup.broker.config.bucket.uploads as usize;
    let uploads =
        stream::iter(pass).map(|id| async move { (id, upload_one(backup, id, pace).await) });
    let mut uploads = uploads.buffer_unordered(at_once);
    while let Some((id, result)) = uploads.next().await {
        let why = match result {
            Ok(()) => continue,
            Err(
                why
                @ (BucketFailure::Store(_) | BucketFailure::TakenOver(_) | BucketFailure::Ahead),
            ) => return Err(why),
            Err(BucketFailure::Damaged { damage, .. }) => {
                walrus_types::rare::Branch::UploadFindsDamage.reached();
                warn!(segment = %id, %damage, "a damaged replica is not uploaded; the scrubber heals it");
                backup.broker.scrubs.suspect(id);
                damage.to_string()
            }
            Err(why) => why.to_string(),
        };
        walrus_types::rare::Branch::UploadRepeated.reached();
        debug!(segment = %id, why, "cannot upload a segment now; will retry");
        if let Some(upload) = waiting.get_mut(&id) {
            upload.again = Instant::now() + upload.seen.elapsed().clamp(backup.tick(), PAUSE_MAX);
        }
    }
    Ok(())
}

fn lacking(metadata: &Metadata, id: SegmentId) -> Option<(String, Sealed)> {
    let sealed = metadata.partition(id.partition)?.sealed().get(&id.into())?;
    let topic = metadata.topic(id.partition.topic)?;
    (sealed.folder == 0).then(|| (topic.name.to_string(), sealed.clone()))
}

async fn upload_one(
    backup: &Backup<'_>,
    id: SegmentId,
    pace: &Mutex<Pace>,
) -> Result<(), BucketFailure> {
    let broker = backup.broker;
    let bucket = backup.owned().await?;
    let Some((topic, sealed)) = lacking(&broker.metadata(), id) else { return Ok(()) };
    let Sealed { end, bytes, max_timestamp, leader, reason, .. } = sealed;
    if !broker.replicas.is_whole(id).await {
        return Err(BucketFailure::local("this replica is not complete yet"));
    }
    let held = broker.store.segment_for(id, Purpose::Copy, Some(Arc::new("the upload")));
    let state = sealed_state(broker, id).await.map_err(BucketFailure::local)?.encode();
    let digest = digest_of(&held, &sealed).await?;
    let name = ObjectName { folder: broker.identity.cluster, segment: id, digest };
    if planted::is("recorded-before-upload") {
        record(broker, &bucket, BucketChange::Uploaded { segment: id, digest }).await?;
    }
    let mut writer = ObjectWriter::new(&bucket, name);
    let mut from = id.base;
    while from < end {
        let chunk = read(&held, from, end).await?;
        from = chunk.next;
        for batches in chunk.bytes {
            writer.write(batches).await?;
        }
        pace.lock().await.passed(&held, chunk.total).await;
    }
    let key = id.into();
    let archived = Archived { key, end, bytes, max_timestamp, leader, reason, digest, folder: 0 };
    writer.complete(archived, topic, state).await?;
    broker.bucket.count(|view| view.uploaded.add(1, bytes));
    record(broker, &bucket, BucketChange::Uploaded { segment: id, digest }).await
}

/// At least one batch.
async fn read(segment: &Held, from: Offset, end: Offset) -> Result<Chunk, BucketFailure> {
    let segment = segment.clone();
    let chunk = blocking(move || segment.read(from, end, CHUNK_BYTES_MAX)).await?;
    (chunk.total > 0).then_some(chunk).ok_or_else(|| BucketFailure::local("the replica ends early"))
}

/// The digest that the metadata has, or that was computed when the batches were written. Only after
/// a restart in between does it take a pass of its own.
async fn digest_of(segment: &Held, sealed: &Sealed) -> Result<Digest, BucketFailure> {
    let loaded = segment.clone();
    let written = blocking(move || loaded.load()).await?.digest;
    if let Some(digest) = sealed.digest.or(written.map(Digest::from)) {
        return Ok(digest);
    }
    let mut summary = Summary::new(segment.id());
    while summary.end() < sealed.end {
        let chunk = read(segment, summary.end(), sealed.end).await?;
        let added = chunk.bytes.iter().try_for_each(|batches| summary.add(batches));
        added.map_err(BucketFailure::of(&segment.id()))?;
    }
    Ok(summary.digest())
}
