//! Prepares a partition for its leader: reads the log end and the producer state, and provides a
//! segment to write to.
//!
//! A segment is written by one broker in one broker epoch (I1). After a restart the old open
//! segment is therefore sealed at its durable end, and the partition continues in a new one. That
//! takes one roll per partition, when a request first needs it; many rolls share a command.
//! `restart_end.rs` decides where a segment ends whose file has lost records.

use std::sync::Arc;

use tokio::sync::Semaphore;
use tracing::{debug, error, warn};
use walrus_admin_parts::event::Severity;
use walrus_controller::placement::Occasion;
use walrus_host::{PerProcess, spawn_blocking};
use walrus_metadata::{Coverage, Reason, Roll, SealedAt};
use walrus_replication::{PartitionLeader, ProducerTable};
use walrus_storage::{
    segment::{ReadError, Segment},
    store::{Loss, Stores},
};
use walrus_types::{Offset, SegmentId, TimestampMs, TopicPartition};

use super::{
    Attempt, Partition, cut, mirror,
    read::segment_id,
    registry::Unavailable,
    restart_end::{Decision, Evidence},
    roll,
};
use crate::{
    INTERNAL_TOPICS,
    broker::{Broker, TopicView},
    node_events, nodes,
    replica::table::feed,
};

/// The recovery of a segment has one batch in memory at a time, and a request starts many recoveries.
/// Together, their largest possible batches have this size.
const RECOVERING_MIB_MAX: u16 = 32;

static RECOVERING: PerProcess<Semaphore> =
    PerProcess::new(|| Semaphore::new(RECOVERING_MIB_MAX.into()));

/// The part of [`RECOVERING`] for a topic with this `max.message.bytes`.
fn recovering_mib(batch_bytes_max: i64) -> u32 {
    let mib = u32::try_from(batch_bytes_max >> 20).unwrap_or(u32::MAX);
    mib.clamp(1, RECOVERING_MIB_MAX.into())
}

/// The recovered state of a segment from an earlier broker epoch.
struct Recovered {
    evidence: Evidence,
    segment: Arc<Segment>,
    /// The state at the end of its file; `None` if not all batches can be read.
    producers: Option<ProducerTable>,
}

/// Loads a partition that this broker leads.
///
/// # Errors
/// Another broker leads it, or its log cannot be read.
pub async fn load(
    broker: &Arc<Broker>,
    topic: &TopicView,
    id: TopicPartition,
) -> Result<Arc<Partition>, Unavailable> {
    // The current metadata, not that of the request: since then this broker may have led the
    // partition and rolled it away, and no segment is written twice (I1).
    let metadata = broker.raft.state();
    let chain = Arc::clone(metadata.partition(id).ok_or(Unavailable::Unknown)?);
    let open = chain.open();
    if open.leader.node != broker.identity.node {
        return Err(Unavailable::NotLeader);
    }
    let same_epoch = open.leader == broker.leader();
    if !same_epoch && open.replicas.len() > 1 {
        // Other replicas have to report first: the controller seals the segment.
        return Err(Unavailable::Sealing);
    }
    let log_start = chain.log_start();
    let (open, producers, segment) = if same_epoch {
        let table = producers_before(broker, id, open).await?;
        let segment = broker.store.segment(open.key.of(id));
        let found = Arc::clone(&segment);
        let end = spawn_blocking(move || found.end()).await;
        if !matches!(end, Ok(Ok(end)) if end == open.key.base) {
            error!(partition = %id, ?end, base = %open.key.base,
                "the open segment already has records of this broker epoch: refusing to lead it again");
            return Err(Unavailable::Loading(
                "the open segment was already written in this broker epoch".into(),
            ));
        }
        (open.clone(), table, segment)
    } else {
        restarted(broker, topic, id, &chain).await?
    };
    // The roll after a restart may have changed the writer, or cut the log.
    let metadata = broker.raft.state();
    let chain =
        if same_epoch { &chain } else { metadata.partition(id).ok_or(Unavailable::Unknown)? };
    let written_by = mirror::written_by(&metadata, chain);
    let me = broker.replica_id();
    let record = nodes::open_segment(&open);
    let mut leader = PartitionLeader::open(
        me,
        &record,
        log_start,
        producers,
        broker.leader_limits(&topic.config),
        broker.clock.uptime(),
    );
    leader.set_written_by(written_by);
    leader.set_divided_before(cut::divided_before(&metadata, chain));
    for member in &record.replicas {
        leader.set_live(*member, nodes::is_up(&metadata, *member));
    }
    let context = Arc::clone(broker.leader_context());
    let is_read_only = metadata.is_read_only() && !INTERNAL_TOPICS.contains(&&*topic.topic.name);
    Ok(Partition::new(id, me, is_read_only, leader, &record, segment, context))
}

/// The producer state at the start of a segment of this broker epoch.
async fn producers_before(
    broker: &Broker,
    id: TopicPartition,
    open: &walrus_metadata::Open,
) -> Result<ProducerTable, Unavailable> {
    broker.replicas.fetch_producers(id, open.key.base).await.map_err(|why| {
        let why = format!("the producer state of the sealed segments is not available: {why}");
        broker.note_failure(id, Attempt::Load, &why);
        Unavailable::Sealing
    })
}

/// Continues after a restart, when this broker has the only replica of the open segment.
async fn restarted(
    broker: &Arc<Broker>,
    topic: &TopicView,
    id: TopicPartition,
    chain: &Arc<walrus_metadata::Chain>,
) -> Result<(walrus_metadata::Open, ProducerTable, Arc<Segment>), Unavailable> {
    match broker.store.loss(chain.open().key.of(id)) {
        Some(Loss::Failed) => {
            return Err(Unavailable::Loading("its open segment is on a failed disk".into()));
        }
        Some(Loss::GivenUp) => return given_up(broker, id, chain).await,
        None => {}
    }
    let owner = Arc::clone(broker);
    let sealed = Arc::clone(chain);
    // In the background: readers take the end of a sealed segment from the metadata.
    spawn_blocking(move || seal_on_disk(&owner, &sealed, id));
    let before = broker.replicas.fetch_producers(id, chain.open().key.base).await;
    let producers = before.map_err(|why| {
        let why = format!("the producer state of the sealed segments is not available: {why}");
        Unavailable::Loading(why.into())
    })?;
    let old = chain.open().key.of(id);
    let store = broker.store.clone();
    let batch_mib = recovering_mib(topic.config.batch_bytes_max);
    let memory = RECOVERING.acquire_many(batch_mib).await.expect("nobody closes the semaphore");
    let recovering = move || {
        let _held = memory;
        recover(&store, old, producers)
    };
    let recovered = spawn_blocking(recovering)
        .await
        .map_err(|stopped| Unavailable::Loading(stopped.to_string().into()))?
        .map_err(|why| {
            warn!(partition = %id, %why, "cannot open a partition");
            Unavailable::Loading(why.to_string().into())
        })?;
    let Recovered { evidence, segment, producers } = recovered;
    let (open, end) = seal_own(broker, old, chain, evidence).await?;
    let is_whole = end == evidence.file.end && !evidence.has_damaged_end;
    let producers = if is_whole && let Some(producers) = producers {
        if end > old.base {
            let state = producers.encode();
            spawn_blocking(move || roll::seal_files(&segment, state, end));
        }
        producers
    } else {
        if evidence.file.end < end {
            broker.replicas.note_shortened(old);
        }
        broker.replicas.complete_soon(old);
        producers_before(broker, id, &open).await?
    };
    let segment = broker.store.segment(open.key.of(id));
    Ok((open, producers, segment))
}

/// Seals the segment `old` of an only replica. Returns the next one, and the end of `old`.
async fn seal_own(
    broker: &Arc<Broker>,
    old: SegmentId,
    chain: &walrus_metadata::Chain,
    evidence: Evidence,
) -> Result<(walrus_metadata::Open, Offset), Unavailable> {
    let id = old.partition;
    let unavailable = |why: crate::peer::PeerError| {
        Unavailable::Loading(format!("its open segment may have lost records: {why}").into())
    };
    let mut decision = evidence.decide(chain.log_start(), chain.is_mirror());
    if decision.seen.is_some() && !chain.is_mirror() {
        let rest = |decision: Decision| decision.sealed.end..Offset(i64::MAX);
        while let Some(batches) =
            broker.replicas.batches_in_tails(old, rest(decision)).await.map_err(unavailable)?
        {
            decision.extend(&batches);
        }
    }
    let sealed = decision.sealed_at(broker.clock.now());
    if evidence.has_damaged_end && sealed.end == old.base {
        // The segment counts as empty, so the roll deletes its file.
        broker.replicas.keep_damaged_end(old).await.map_err(unavailable)?;
    }
    let (coverage, reason) = match decision.seen {
        Some(seen) => {
            (Coverage::Lossy { holders: vec![broker.replica_id()], seen }, Reason::Unsafe)
        }
        None => (Coverage::Quorum, Reason::Restart),
    };
    let open = restart(broker, id, chain, sealed, coverage, reason).await?;
    // One event says for all partitions that the disk may have lost their last records.
    if decision.seen.is_some() && !evidence.may_be_short {
        report_lost_end(broker, id, sealed.end);
    }
    Ok((open, sealed.end))
}

/// No other node has the records, and nothing says how many they were.
fn report_lost_end(broker: &Arc<Broker>, id: TopicPartition, from: Offset) {
    let metadata = broker.metadata();
    let Some(topic) = metadata.topic(id.topic) else { return };
    let message = format!(
        "{}/{} has lost its records from offset {from} on: they are damaged or missing on the disk \
         of its only replica. New records get these offsets again. Look at the disk, and send the \
         lost records again",
        topic.name, id.partition
    );
    error!("{message}");
    node_events::add_own(broker, Severity::Error, message);
}

/// Continues without the records of the open segment, as after an unsafe seal.
async fn given_up(
    broker: &Arc<Broker>,
    id: TopicPartition,
    chain: &walrus_metadata::Chain,
) -> Result<(walrus_metadata::Open, ProducerTable, Arc<Segment>), Unavailable> {
    let end = chain.open().key.base.max(chain.log_start());
    let sealed = SealedAt { end, bytes: 0, max_timestamp: TimestampMs::NONE };
    let lossy = Coverage::Lossy { holders: Vec::new(), seen: end };
    let open = restart(broker, id, chain, sealed, lossy, Reason::Unsafe).await?;
    let producers = broker.replicas.fetch_producers(id, end).await;
    let producers = producers.map_err(|why| Unavailable::Loading(why.to_string().into()))?;
    let segment = broker.store.segment(open.key.of(id));
    Ok((open, producers, segment))
}

/// Seals the open segment of an earlier broker epoch at its durable end.
async fn restart(
    broker: &Broker,
    id: TopicPartition,
    chain: &walrus_metadata::Chain,
    sealed: SealedAt,
    coverage: Coverage,
    reason: Reason,
) -> Result<walrus_metadata::Open, Unavailable> {
    let expected = chain.open().key.epoch;
    let roll = Roll {
        partition: id,
        expected,
        sealed,
        coverage,
        next: broker
            .place_next(id, Occasion::Forced)
            .map_err(|why| Unavailable::Loading(why.to_string().into()))?,
        reason,
        at: broker.clock.now(),
    };
    let Some(decided) = broker.leader_context().rolls.restart(roll).await else {
        return Err(Unavailable::Loading("the broker is stopping".into()));
    };
    let metadata = broker.raft.state();
    let after = metadata
        .topic(id.topic)
        .and_then(|topic| topic.partition(id.partition))
        .ok_or(Unavailable::Unknown)?
        .open()
        .clone();
    if after.key.epoch > expected && after.leader == broker.leader() {
        debug!(partition = %id, end = %sealed.end, epoch = %after.key.epoch, "continuing in a new segment");
        return Ok(after);
    }
    let why = match decided {
        Ok(_rolled) => "another broker leads the next segment".to_owned(),
        Err(refusal) => refusal.to_string(),
    };
    Err(Unavailable::Loading(format!("the open segment cannot be sealed: {why}").into()))
}

/// Reads the end of the open segment and rebuilds the producer state. May block on the disk.
fn recover(
    store: &Stores,
    id: SegmentId,
    mut producers: ProducerTable,
) -> Result<Recovered, ReadError> {
    let segment = store.segment(id);
    let evidence = Evidence::read(store, id)?;
    let end = evidence.file.end;
    let fed = feed(&mut producers, &segment, end, end);
    if let Err(why) = &fed {
        warn!(segment = %id, %why, "cannot read all batches of an open segment; it is sealed with its damage");
    }
    Ok(Recovered { evidence, segment, producers: fed.ok().map(|()| producers) })
}

/// After a crash, segments may be sealed in the metadata but not on disk: seals the newest ones, up
/// to the first that is sealed.
fn seal_on_disk(broker: &Broker, chain: &walrus_metadata::Chain, id: TopicPartition) {
    let segments: Vec<_> = chain.chain().collect();
    for segment in segments.iter().rev() {
        let is_here =
            segment.replicas().iter().any(|replica| replica.node == chain.open().leader.node);
        if !is_here {
            continue;
        }
        let Some(end) = segment.end() else { continue };
        let stored = broker.store.segment(segment_id(id, *segment));
        let sealed = match stored.is_sealed() {
            Ok(true) => return,
            Ok(false) => match broker.replicas.save_tail(stored.id()) {
                Ok(()) => stored.seal(end).map_err(|why| why.to_string()),
                Err(why) => {
                    broker.replicas.finish_soon(stored.id());
                    Err(why.to_string())
                }
            },
            Err(why) => Err(why.to_string()),
        };
        if let Err(why) = sealed {
            // Each request for a partition that cannot load comes here. The scrubber reports the cause.
            debug!(segment = %stored.id(), why, "cannot mark a segment as sealed on disk");
        }
    }
}
