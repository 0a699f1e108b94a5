//! Passes the batches of producers to the source of a mirror, unchanged and one at a time.
//!
//! A batch is acknowledged when the link has copied it back and it is committed here. So no promotion
//! and no failover can lose it, whatever else was on its way.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::OwnedMutexGuard,
    time::{Instant, sleep, timeout_at},
};
use walrus_broker::partition::{AppendFailure, Appended, Partition};
use walrus_frontend::{
    Refusal,
    linked::{Forwarded, MirrorWrite},
};
use walrus_kafka_client::{At, Isolation, ResponseError};
use walrus_link::forward::ForwardedBatch;
use walrus_metadata::Metadata;
use walrus_replication::SequenceCheck;
use walrus_types::{Offset, TimestampMs};

use crate::{
    state::{Links, PartitionState, Route},
    worker::{MOMENT, committed, read},
};

/// After this time without the copy of a batch, its producer learns that the outcome is unknown.
const COPIED_WITHIN: Duration = Duration::from_secs(30);

/// Waits for the batch's turn and for a route to the source, and starts a task that sends it.
/// Returns the batch instead if the partition is promoted meanwhile.
pub(crate) async fn begin(links: Arc<Links>, write: MirrorWrite) -> Result<Forwarded, Refusal> {
    let id = write.partition.id();
    while Instant::now() < write.until && !write.partition.is_closed() {
        let state = links.partitions.lock().get(&id).cloned().unwrap_or_default();
        let Ok(turn) = timeout_at(write.until, Arc::clone(&state.forwarding).lock_owned()).await
        else {
            break;
        };
        // The topic and its partition disagree while the writer changes. The batch waits then.
        let metadata = links.broker.metadata();
        let is_mirror = write.partition.is_mirror();
        if let Some(link) = metadata.topic(id.topic).and_then(|topic| topic.mirrored_by()) {
            check_policy(&links, &metadata, link, &write)?;
            check_order(&links, &write)?;
            let route = state.progress.lock().route.clone();
            if is_mirror && let Some(route) = route {
                let sending = send(Arc::clone(&links), write, state, route, turn);
                return Ok(Forwarded::Sent(tokio::spawn(sending)));
            }
        } else if !is_mirror {
            return Ok(Forwarded::Promoted(write.batch));
        }
        drop(turn);
        sleep(MOMENT).await;
    }
    reject_later_batches(&links, &write);
    Err(Refusal::new(
        ResponseError::NotLeaderOrFollower,
        "the link of this mirror cannot forward the batch now: see walrusctl link status",
    ))
}

/// Rejects a batch that the link does not forward, however often it is sent.
fn check_policy(
    links: &Links,
    metadata: &Metadata,
    link: &str,
    write: &MirrorWrite,
) -> Result<(), Refusal> {
    let violation = |why: &str| {
        let message = format!("the topic is a mirror of link {link}: {why}");
        Err(Refusal::new(ResponseError::PolicyViolation, message))
    };
    let header = &write.batch.header;
    if !links.source(metadata, link).is_some_and(|source| source.settings.forwards) {
        return violation("write to its source until walrusctl link promote");
    }
    let linked = metadata.topic(write.partition.id().topic).and_then(|topic| topic.linked());
    if linked.is_some_and(|linked| linked.is_reversed) {
        // The source has got the earlier batches without their sequence numbers.
        return violation("it has gone back to its source; restart the producer there");
    }
    if header.is_transactional() {
        return violation("transactions are not forwarded");
    }
    if (0..metadata.links().shared_ids).contains(&header.producer_id.0) {
        return violation("both clusters have given out this producer id; restart the producer");
    }
    Ok(())
}

/// Rejects a batch that would overtake a rejected one of the same producer.
fn check_order(links: &Links, write: &MirrorWrite) -> Result<(), Refusal> {
    let now = links.broker.clock.uptime();
    let header = &write.batch.header;
    let earlier_failure = match &write.origin {
        Some(origin) => origin.before(now),
        None => links.broker.leader_context().refused.before(write.partition.id(), header, now),
    };
    earlier_failure.map_or(Ok(()), |why| Err(Refusal::from(&why)))
}

/// Records that this batch has failed, because later batches of its producer must not overtake it.
fn reject_later_batches(links: &Links, write: &MirrorWrite) {
    let why = AppendFailure::NotLeader;
    let now = links.broker.clock.uptime();
    let header = &write.batch.header;
    links.broker.leader_context().refused.note(write.partition.id(), header, &why, now);
    if let Some(origin) = &write.origin {
        origin.note(&why, now);
    }
}

/// Produces the batch at the source, and waits until the link has copied it back. The next batch
/// gets its `turn` as soon as the source has responded.
async fn send(
    links: Arc<Links>,
    mut write: MirrorWrite,
    state: Arc<PartitionState>,
    route: Route,
    turn: OwnedMutexGuard<()>,
) -> Result<Appended, Refusal> {
    let header = write.batch.header;
    state.progress.lock().forwarded += u64::from(header.record_count.unsigned_abs());
    let high_watermark_before = write.partition.marks().high_watermark;
    let bytes = std::mem::take(&mut write.batch.bytes).freeze();
    let (base, log_append_time) = match route.client.produce_batch(&route.to, bytes).await {
        Ok(response) => response,
        Err(why) => {
            state.progress.lock().forwarded = 0;
            if why.code() != Some(ResponseError::OutOfOrderSequenceNumber) {
                return Err(refusal_of_source(&links, &write, &why));
            }
            let earlier = find_earlier_attempt(&links, &write, &route).await?;
            earlier.ok_or_else(|| refusal_of_source(&links, &write, &why))?
        }
    };
    drop(turn);

    let partition = &write.partition;
    let batch = ForwardedBatch { header, base, high_watermark_before };
    committed(partition, batch.end(), COPIED_WITHIN).await.map_err(|why| Refusal::from(&why))?;
    if !is_copied(&links, partition, &route, &batch).await {
        return Err(Refusal::from(&AppendFailure::Unknown));
    }
    Ok(Appended { base, log_append_time, log_start: partition.marks().log_start, flushed_at: None })
}

/// The base offset and the log append time with which the source has stored this batch before.
///
/// After a restart, Kafka remembers only the last batch of each producer, and rejects a repetition
/// of an earlier one as out of order. That error would end the producer. The mirror remembers all
/// batches that can be in flight, so it decides, once it has copied all that the source has.
async fn find_earlier_attempt(
    links: &Links,
    write: &MirrorWrite,
    route: &Route,
) -> Result<Option<(Offset, TimestampMs)>, Refusal> {
    let unknown = |why: String| {
        reject_later_batches(links, write);
        let message = format!("the source of the mirror may have stored the batch before: {why}");
        Refusal::new(ResponseError::RequestTimedOut, message)
    };
    let Route { client, to } = route;
    let source_end = client.offset(&to.topic, to.index, At::End).await;
    let source_end = source_end.map_err(|why| unknown(why.to_string()))?;
    let copied = committed(&write.partition, source_end, COPIED_WITHIN).await;
    copied.map_err(|why| unknown(why.to_string()))?;

    let header = &write.batch.header;
    let verdict = write.partition.with_leader(|leader| leader.producers().check(header));
    let Ok(SequenceCheck::Duplicate(stored)) = verdict else { return Ok(None) };
    if stored.end > source_end {
        // The source has lost the batch, so its error is right.
        return Ok(None);
    }
    let log_append_time = if write.batch.stamped { stored.timestamp } else { TimestampMs::NONE };
    Ok(Some((stored.base, log_append_time)))
}

/// The error for the producer. Only a definite error of the source is passed on, because Kafka may
/// have stored a batch for which it returns a retriable one.
fn refusal_of_source(
    links: &Links,
    write: &MirrorWrite,
    why: &walrus_kafka_client::Error,
) -> Refusal {
    let message = format!("at the source of the mirror: {why}");
    match why.code() {
        Some(code) if !code.is_retriable() && code != ResponseError::DuplicateSequenceNumber => {
            Refusal::new(code, message)
        }
        _ => {
            reject_later_batches(links, write);
            Refusal::new(ResponseError::RequestTimedOut, message)
        }
    }
}

/// Whether the offsets of a batch, which are committed here, hold that batch. The source may have
/// lost it, and given its offsets to another one.
async fn is_copied(
    links: &Links,
    partition: &Arc<Partition>,
    route: &Route,
    batch: &ForwardedBatch,
) -> bool {
    // The records after a cut are those of clients here, and not copies.
    let cut = links.broker.metadata().partition(partition.id()).and_then(|chain| chain.link_cut());
    if cut.is_some_and(|cut| cut < batch.end()) {
        return false;
    }
    // Compaction here may have rewritten a batch that is sent again. The producer state outlasts that.
    let verdict = partition.with_leader(|leader| leader.producers().check(&batch.header));
    if matches!(verdict, Ok(SequenceCheck::Duplicate(known)) if known.base == batch.base) {
        return true;
    }
    let ours = read(&links.broker, partition, batch.base, 1).await;
    if ours.is_ok_and(|ours| batch.is_first_of(&ours)) {
        return true;
    }
    let topic = links.broker.topic_by_id(partition.id().topic);
    if !batch.may_be_compacted(topic.is_some_and(|topic| topic.config.cleanup.compact)) {
        return false;
    }
    let Route { client, to } = route;
    let theirs = client.fetch(&to.topic, to.index, batch.base, 1, Isolation::Uncommitted).await;
    theirs.is_ok_and(|theirs| batch.is_gone_from(&theirs.batches))
}
