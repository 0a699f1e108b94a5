//! What a leader does for the bucket: it seals old segments and those with lost tails, drops
//! replicas that local retention does not keep, and measures how old the records are that the
//! bucket lacks.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use tokio::time::sleep;
use tracing::debug;
use walrus_admin_parts::bucket::{EXPOSED_MAX, Exposed};
use walrus_backup::{
    behind::Behind,
    exposure::{Exposure, Missing},
};
use walrus_controller::retention::{self, Keep};
use walrus_host::spawn_blocking;
use walrus_metadata::{BucketChange, Chain, Command, Prune, Sealed};
use walrus_replication::RollReason;
use walrus_types::{SegmentId, TimestampMs, TopicPartition, time::is_plausible};

use super::common::{Backup, propose};
use crate::{Broker, TopicView, bucket::Sent, controller::monitor, partition::Partition};

const HOUR_MS: u64 = 3_600_000;
/// With this time for each partition of the cluster, 100,000 segments are sealed in a day.
const ROLL_MS_PER_PARTITION: u64 = 864;
/// Segments whose replicas one command drops.
const DROPS_MAX: usize = 1_000;

/// The results of one look at all partitions.
#[derive(Default)]
struct Look {
    exposures: BTreeMap<TopicPartition, Exposure>,
    drops: Vec<SegmentId>,
    prunes: Vec<Prune>,
    /// Partitions whose open segment is of an earlier broker epoch. Loading one seals that segment.
    to_load: Vec<(TopicView, i32)>,
    /// Open segments of unloaded partitions without readable records. Each is read only once.
    empty: BTreeSet<SegmentId>,
    /// The topic with the oldest record that the bucket lacks.
    oldest: Option<Exposed>,
}

pub(super) async fn run(backup: &Backup<'_>) {
    let broker = backup.broker;
    let mut exposures = BTreeMap::new();
    let mut empty = BTreeSet::new();
    let mut behind = Behind::default();
    loop {
        let looks = Arc::clone(broker);
        let sent = broker.bucket.sent.lock().clone();
        let look = spawn_blocking(move || look(&looks, exposures, &sent, &empty));
        let Ok(found) = look.await else { return };
        let Look { drops, prunes, to_load, oldest, .. } = found;
        exposures = found.exposures;
        empty = found.empty;
        let age_ms = oldest.as_ref().map_or(0, |oldest| oldest.age_ms);
        let is_behind = behind.note(age_ms, broker.config.bucket.tail_ms, broker.clock.uptime());
        *broker.bucket.behind.lock() = if is_behind { oldest } else { None };
        for (topic, index) in to_load {
            // The next look finds the partition again if it cannot be loaded.
            drop(broker.partition(&topic, index).await);
        }
        // After a takeover the objects may be deleted. Failures are repeated by the next look.
        if !drops.is_empty()
            && backup.was_owned()
            && let Err(why) = propose(broker, BucketChange::DropReplicas(drops)).await
        {
            debug!(%why, "cannot drop replicas that the bucket has now; will retry");
        }
        if !prunes.is_empty()
            && let Err(why) = broker.raft.propose(&Command::Prune(prunes)).await
        {
            debug!(%why, "cannot delete old offsets of groups now; will retry");
        }
        sleep(backup.tick()).await;
    }
}

/// May block on the disk.
fn look(
    broker: &Broker,
    mut exposures: BTreeMap<TopicPartition, Exposure>,
    sent: &BTreeMap<TopicPartition, Sent>,
    empty: &BTreeSet<SegmentId>,
) -> Look {
    broker.bucket.reader.set_disk_full(broker.store.first().disk_full());
    let metadata = broker.metadata();
    let now = broker.clock.now();
    let roll_ms = match broker.config.bucket.roll_ms_max {
        0 => HOUR_MS.max(metadata.partitions_total() as u64 * ROLL_MS_PER_PARTITION),
        given => given,
    };
    let mut look = Look::default();
    let mut exposed = Vec::new();
    let mut lag_bytes = 0;
    for topic in metadata.topics().map(|topic| broker.view(topic)) {
        let mut oldest = None::<TimestampMs>;
        let is_led = |chain: &Chain| chain.open().leader.node == broker.identity.node;
        for (index, chain) in topic.topic.partitions().iter().filter(|(_, chain)| is_led(chain)) {
            let id = TopicPartition { topic: topic.id(), partition: *index };
            let loaded = broker.partitions().loaded(id);
            look.drops.extend(beyond_local_retention(broker, &topic, id, chain, loaded.as_deref()));
            look.prunes.extend(rewritten(broker, id, chain));
            if !broker.is_uploaded(&topic) {
                continue;
            }
            let missing = chain.sealed().iter().filter(|(_, sealed)| sealed.folder == 0);
            lag_bytes += missing.map(|(_, sealed)| sealed.bytes).sum::<u64>();
            let mut exposure =
                exposures.remove(&id).unwrap_or_else(|| inherited(broker, id, chain, now));
            let open = chain.open().key.of(id);
            let stored = chain.bucket_end();
            exposure.committed(open.base, now);
            note_lost_segments(broker, id, chain, &mut exposure);
            let tails = sent.get(&id);
            if let Some(partition) = &loaded {
                exposure.committed(partition.high_watermark_seen(), now);
                roll_if_old(broker, partition, roll_ms);
                if tails.is_some_and(|sent| sent.is_lost && sent.segment == open) {
                    roll_for_lost_tails(broker, partition, open, &mut exposure);
                }
            } else if !empty.contains(&open)
                && broker.store.segment(open).end().is_ok_and(|end| end > open.base)
            {
                look.to_load.push((topic.clone(), index.0));
            } else {
                look.empty.insert(open);
            }
            let in_tails = tails.filter(|sent| sent.segment.base == stored && !sent.is_lost);
            let since = exposure.since(in_tails.map_or(stored, |sent| sent.end));
            if let Some(since) = since {
                oldest = Some(oldest.map_or(since, |oldest| oldest.min(since)));
            }
            // Otherwise the next roll would look like an inherited segment, although tails have it.
            if since.is_some() || loaded.is_some() {
                look.exposures.insert(id, exposure);
            }
        }
        let age_ms = oldest.map(|oldest| now.0.abs_diff(oldest.0));
        exposed
            .extend(age_ms.map(|age_ms| Exposed { topic: topic.topic.name.to_string(), age_ms }));
    }
    exposed.sort_by_key(|exposure| std::cmp::Reverse(exposure.age_ms));
    exposed.truncate(EXPOSED_MAX);
    look.oldest = exposed.first().cloned();
    broker.bucket.count(|view| (view.exposed, view.lag_bytes) = (exposed, lag_bytes));
    look.drops.truncate(DROPS_MAX);
    look
}

/// The exposure of a partition that this broker has begun to lead. It may be too old, because the
/// tails of the previous leader are not known here. May block on the disk.
fn inherited(broker: &Broker, id: TopicPartition, chain: &Chain, now: TimestampMs) -> Exposure {
    let mut oldest = None;
    let mut missing = Vec::new();
    for (key, sealed) in chain.sealed().iter().filter(|(_, sealed)| sealed.bytes > 0) {
        if sealed.folder > 0 {
            // Without a replica here, the segment before the missing ones has the nearest time.
            if missing.is_empty() {
                oldest = Some(sealed.max_timestamp);
            }
            continue;
        }
        if missing.is_empty() {
            oldest = first_timestamp(broker, key.of(id), sealed).or(oldest);
        }
        missing.push(Missing { end: sealed.end, newest: sealed.max_timestamp });
    }
    Exposure::inherited(oldest.unwrap_or(now), missing, now)
}

/// Dates the segments that were uploaded, and wait again. May block on the disk.
fn note_lost_segments(broker: &Broker, id: TopicPartition, chain: &Chain, exposure: &mut Exposure) {
    let stored = chain.bucket_end();
    if !exposure.note_uploaded(stored) {
        return;
    }
    // A compacted segment waits too, but the bucket has its records in an earlier revision.
    let is_original = chain.segment_at(stored).is_some_and(|link| link.key().revision == 0);
    if is_original && let Some(at) = inherited(broker, id, chain, broker.clock.now()).since(stored)
    {
        exposure.lost(chain.open().key.base, at);
    }
}

/// Each look repeats this until `open` is sealed.
fn roll_for_lost_tails(
    broker: &Broker,
    partition: &Arc<Partition>,
    open: SegmentId,
    exposure: &mut Exposure,
) {
    let (epoch, facts) = partition.with_leader(|leader| (leader.epoch(), leader.facts()));
    if epoch != open.epoch {
        return;
    }
    let now = broker.clock.uptime();
    let age_ms = facts.first_append.map_or(0, |first| now.since(first));
    let began = TimestampMs(broker.clock.now().0.saturating_sub_unsigned(age_ms));
    exposure.lost(partition.high_watermark_seen(), began);
    partition.begin_roll(RollReason::Operator, now);
}

/// The time of the first batch of a segment, if this broker can read it.
fn first_timestamp(broker: &Broker, segment: SegmentId, sealed: &Sealed) -> Option<TimestampMs> {
    if !sealed.replicas.iter().any(|replica| replica.node == broker.identity.node) {
        return None;
    }
    let (_, header) = broker.store.segment(segment).batch_at(segment.base, sealed.end).ok()??;
    Some(header.max_timestamp).filter(|timestamp| is_plausible(*timestamp))
}

fn roll_if_old(broker: &Broker, partition: &Arc<Partition>, roll_ms: u64) {
    let first = partition.with_leader(|leader| leader.facts().first_append);
    let now = broker.clock.uptime();
    if first.is_some_and(|first| now.since(first) >= roll_ms) {
        partition.begin_roll(RollReason::Age, now);
    }
}

/// The oldest local segments of a tiered topic, as far as the bucket has them. The newest sealed one
/// stays, because a new leader needs its producer state, and must not depend on the bucket.
fn beyond_local_retention(
    broker: &Broker,
    topic: &TopicView,
    id: TopicPartition,
    chain: &Chain,
    loaded: Option<&Partition>,
) -> Vec<SegmentId> {
    let config = &topic.config;
    if !config.is_tiered {
        return Vec::new();
    }
    let now = broker.time.retention();
    let start = chain.local_start();
    // Without a time that can be trusted, no segment is too old.
    let ms = if now.is_some() { u64::try_from(config.local_retention_ms).ok() } else { None };
    let keep =
        Keep { ms, bytes: u64::try_from(config.local_retention_bytes).ok(), generations: None };
    let mut local = monitor::sealed_of(chain);
    local.retain(|segment| segment.end > start);
    let open = loaded.and_then(|partition| monitor::open_of(partition, chain));
    let decision = retention::judge(&local, open.as_ref(), start, &keep, now.unwrap_or_default());
    let may_go = chain.sealed().iter().filter(|(_, sealed)| sealed.end > start);
    let may_go =
        may_go.take_while(|(_, sealed)| sealed.folder > 0 && sealed.end < chain.open().key.base);
    may_go.take(decision.drop.len()).map(|(key, _)| key.of(id)).collect()
}

/// Deletes the log before a rewritten state of groups, once the bucket has that state.
fn rewritten(broker: &Broker, id: TopicPartition, chain: &Chain) -> Option<Prune> {
    let mut all = broker.bucket.rewritten.lock();
    let (from, to) = *all.get(&id)?;
    if chain.log_start() >= from {
        all.remove(&id);
        return None;
    }
    let expected = chain.open().key.epoch;
    (chain.bucket_end() >= to).then_some(Prune { partition: id, expected, log_start: from })
}
