//! Copies sealed segments of which this broker is not a replica yet. The controller requests a
//! copy, and makes this broker a replica when it is complete.
//!
//! ```text
//!  request ──> from the log end here ──> batches, each checked ──> producer state, seal, flush
//!                                        read back: offsets, length, checksum ──> complete
//! ```
//!
//! A copy continues when the request times out, and the next request, perhaps of another
//! controller, finds it. Copies that never become replicas are deleted after the next start.
//! Segments of which this broker is a replica are completed by `end.rs`, not here. A request for
//! one of those only checks it: the controller asks for that before it drops another replica.
//!
//! A copy that was reported as complete may become a replica at any moment, so it is not deleted
//! any more; one that is being deleted is not reported. [`RepairCopies`] keeps track.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::{
    sync::{oneshot, watch},
    time::{Instant, sleep, timeout},
};
use tracing::{debug, info, warn};
use walrus_backup::names::Object;
use walrus_metadata::{Digest, Sealed};
use walrus_replication::{ProducerTable, ReplicaId};
use walrus_storage::{
    segment::{AppendError, CHUNK_BYTES_MAX, CutError, Purpose, ReadError, Segment, StateError},
    wal::Done,
};
use walrus_types::{Offset, SegmentId, batch::BatchHeader, hash::Hasher};

use super::{
    Replicas,
    asking::reading_order,
    copy::{BUSY_PAUSE, CopyError, CopyTarget, NotStored, Pace, STORE_MAX, peer_address},
    jobs::blocking,
    messages::{RepairOrder, RepairReply},
    open::{SegmentState, segment_state},
};
use crate::{bucket, peer::PeerError};

/// Concurrent copies.
const REPAIRS_MAX: usize = 8;
/// After this time the reply is that the copy is in progress.
const TELL_AFTER: Duration = Duration::from_secs(5);
/// Attempts to get the producer state from the sources.
const TABLE_ROUNDS: u32 = 3;
/// Pause between these attempts.
const TABLE_PAUSE: Duration = Duration::from_millis(500);

/// Length and checksum of a verified copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Whole {
    pub(super) bytes: u64,
    pub(super) digest: Digest,
}

/// `None` while the copy is in progress.
type Outcome = Option<Result<Whole, PeerError>>;

/// Copies of segments of which this broker is not a replica.
#[derive(Debug, Default)]
pub(super) struct RepairCopies(Mutex<Copies>);

#[derive(Debug, Default)]
struct Copies {
    making: BTreeMap<SegmentId, watch::Receiver<Outcome>>,
    /// Reported as complete: this broker may become a replica at any moment.
    reported: BTreeSet<SegmentId>,
    /// Being deleted.
    going: BTreeSet<SegmentId>,
}

impl RepairCopies {
    /// This broker has become a replica of the segment.
    pub(super) fn is_member(&self, id: SegmentId) {
        self.0.lock().reported.remove(&id);
    }
}

/// A copy that is being deleted. Drop this to allow a new copy.
#[derive(Debug)]
pub struct Removing<'a> {
    copies: &'a RepairCopies,
    id: SegmentId,
}

impl Drop for Removing<'_> {
    fn drop(&mut self) {
        self.copies.0.lock().going.remove(&self.id);
    }
}

impl Replicas {
    /// Copies a sealed segment for the controller. Returns when the copy is complete, or after a
    /// while that it is in progress. Repeated requests join the same copy.
    pub async fn repair(self: &Arc<Self>, order: RepairOrder) -> Result<RepairReply, PeerError> {
        self.check_storage(order.to_storage)?;
        self.applied(order.index).await?;
        let mut told = self.begin_repair(order)?;
        match timeout(TELL_AFTER, told.wait_for(Option::is_some)).await {
            Err(_elapsed) => Ok(RepairReply::UnderWay),
            Ok(Err(_dropped)) => Err(PeerError::not_ready("this broker is stopping")),
            Ok(Ok(outcome)) => {
                let outcome = outcome.clone().expect("it was waited for");
                outcome.map(|Whole { bytes, digest }| RepairReply::Whole { bytes, digest })
            }
        }
    }

    /// Starts the copy unless it is in progress.
    fn begin_repair(
        self: &Arc<Self>,
        order: RepairOrder,
    ) -> Result<watch::Receiver<Outcome>, PeerError> {
        let id = order.segment;
        let mut copies = self.repairs.0.lock();
        if let Some(there) = copies.making.get(&id) {
            return Ok(there.clone());
        }
        if copies.going.contains(&id) {
            return Err(PeerError::not_ready("an earlier copy of the segment is being removed"));
        }
        if copies.making.len() >= REPAIRS_MAX {
            let why = format!("limit of {REPAIRS_MAX} concurrent segment copies reached");
            return Err(PeerError::NotReady(why));
        }
        let (tell, told) = watch::channel(None);
        copies.making.insert(id, told.clone());
        drop(copies);
        let replicas = Arc::clone(self);
        self.jobs.spawn(async move {
            let ordered = Leave { replicas: &replicas, id };
            let outcome = replicas.copy_or_check(&order).await;
            drop(ordered);
            tell.send_replace(Some(outcome));
        });
        Ok(told)
    }

    async fn copy_or_check(self: &Arc<Self>, order: &RepairOrder) -> Result<Whole, PeerError> {
        let id = order.segment;
        if let Ok(sealed) = self.sealed_record(id)
            && self.holds(&sealed)
        {
            return self.check_own(id, &sealed, &mut Pace::new(order.bytes_per_second)).await;
        }
        let outcome = self.make_whole(order).await;
        match &outcome {
            Ok(_) => self.mark_reported(id),
            Err(why) => {
                walrus_types::rare::Branch::RepairCopyFailed.reached();
                warn!(segment = %id, %why, "copying a sealed segment failed");
            }
        }
        outcome
    }

    /// The copy is about to be reported as complete.
    fn mark_reported(&self, id: SegmentId) {
        let mut copies = self.repairs.0.lock();
        // A broker that is a replica already is not made one again.
        if self.sealed_record(id).is_ok_and(|sealed| !self.holds(&sealed)) {
            copies.reported.insert(id);
        }
    }

    /// Must be called before the files of a segment are deleted. Returns `None` when they are still
    /// needed: this broker is a replica, or may become one.
    pub fn begin_removal(&self, id: SegmentId) -> Option<Removing<'_>> {
        let mut copies = self.repairs.0.lock();
        // The caller may have decided by older metadata.
        match self.sealed_record(id) {
            Ok(_sealed) => {
                let is_promised = copies.making.contains_key(&id) || copies.reported.contains(&id);
                if is_promised || self.is_member(id) {
                    walrus_types::rare::Branch::RepairKeepsCopy.reached();
                    debug!(segment = %id, "keeping a segment copy that is needed again");
                    return None;
                }
            }
            // The segment is not in the metadata any more.
            Err(_gone) => {
                copies.reported.remove(&id);
            }
        }
        copies.going.insert(id).then(|| Removing { copies: &self.repairs, id })
    }

    async fn make_whole(self: &Arc<Self>, order: &RepairOrder) -> Result<Whole, PeerError> {
        let id = order.segment;
        let began = Instant::now();
        let replicas = Arc::clone(self);
        blocking(move || replicas.clear_for_copy(id)).await?.map_err(PeerError::failed)?;
        // Before the metadata is read: if the segment is deleted afterwards, this handle becomes
        // invalid and nothing more is written.
        let segment = self.ready(id).await?;
        let _held = segment.held_for(Purpose::Repair, None);
        segment.mark_as_copy();
        let sealed = self.sealed_record(id)?;
        let there = Arc::clone(&segment);
        let is_closed = blocking(move || there.is_sealed().unwrap_or(false)).await?;
        if !is_closed && self.holds(&sealed) {
            return Err(PeerError::failed(
                "this broker is a replica already and completes it itself",
            ));
        }
        if !is_closed && self.is_member(id) {
            self.wait_until_finished(id).await?;
        } else if !is_closed {
            self.fill(&segment, &sealed, order).await?;
        }
        let read = Arc::clone(&segment);
        let turn = self.jobs.turn().await;
        let Sealed { end, bytes, digest, .. } = sealed;
        let found = blocking(move || read_back(&read, end, bytes, digest)).await?;
        drop(turn);
        match found {
            Ok(whole) => {
                self.metrics.copied(whole.bytes);
                info!(
                    segment = %id, sources = ?nodes(&order.sources), bytes = whole.bytes,
                    took_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX),
                    "copied a sealed segment"
                );
                Ok(whole)
            }
            Err(why) => {
                self.throw_away(id).await;
                Err(why)
            }
        }
    }

    /// The metadata of a sealed segment.
    fn sealed_record(&self, id: SegmentId) -> Result<Sealed, PeerError> {
        let chain = self.chain(id.partition);
        match segment_state(chain.as_deref(), id) {
            SegmentState::Sealed(sealed) => Ok(sealed.clone()),
            SegmentState::Open(_) => Err(PeerError::failed("the segment is not sealed")),
            SegmentState::Dropped | SegmentState::Unknown => {
                Err(PeerError::failed("unknown segment"))
            }
        }
    }

    /// Loads the segment. Deletes the remains of an earlier copy if they are damaged.
    async fn ready(self: &Arc<Self>, id: SegmentId) -> Result<Arc<Segment>, PeerError> {
        let look = |segment: Arc<Segment>| blocking(move || segment.load().and(segment.end()));
        let segment = self.store.segment(id);
        match look(Arc::clone(&segment)).await? {
            Ok(_) => return Ok(segment),
            Err(ReadError::Damaged { .. }) => {}
            Err(why) => return Err(PeerError::failed(why)),
        }
        drop(segment);
        self.throw_away(id).await;
        let segment = self.store.segment(id);
        look(Arc::clone(&segment)).await?.map_err(PeerError::failed)?;
        Ok(segment)
    }

    /// Deletes an incomplete copy, unless this broker is or may become a replica.
    async fn throw_away(&self, id: SegmentId) {
        let is_member = self.sealed_record(id).is_ok_and(|sealed| self.holds(&sealed));
        if is_member || self.repairs.0.lock().reported.contains(&id) {
            return;
        }
        let store = self.store.clone();
        let removed = match blocking(move || store.prune(id)).await {
            Ok(removed) => removed.map_err(PeerError::failed),
            Err(why) => Err(why),
        };
        if let Err(why) = removed {
            warn!(segment = %id, %why, "cannot remove an incomplete segment copy");
        }
    }

    /// Copies everything that is missing, then seals the file with its producer state.
    async fn fill(
        self: &Arc<Self>,
        segment: &Arc<Segment>,
        sealed: &Sealed,
        order: &RepairOrder,
    ) -> Result<(), PeerError> {
        let metadata = self.state();
        let mut pace = Pace::new(order.bytes_per_second);
        let mut failed = "no replica can be read".to_owned();
        for source in reading_order(&metadata, &order.sources, self.me.node) {
            let Some(at) = peer_address(&metadata, source) else { continue };
            let target = NewCopy(segment);
            let node = source.node;
            match self.copy_from(source, at, &target, sealed.end, Some(&mut pace)).await {
                Ok(()) => {
                    let table = self.table_from(order, sealed.end).await;
                    return self.close(segment, sealed.end, table).await;
                }
                Err(CopyError::Source(why)) => failed = format!("{node}: {why}"),
                Err(CopyError::Here(why)) => return Err(why),
            }
        }
        // Local retention may have removed all replicas meanwhile. Then no copy can become one.
        let is_wanted = !self.sealed_record(order.segment)?.replicas.is_empty();
        if is_wanted && let Some(object) = Object::of(&self.state(), order.segment) {
            info!(segment = %order.segment, why = failed, "copying a segment from the bucket");
            match self.copy_from_bucket(object, segment, sealed.end, &mut pace).await {
                Ok(table) => return self.close(segment, sealed.end, table).await,
                Err(CopyError::Source(why)) => failed = format!("{failed}; the bucket: {why}"),
                Err(CopyError::Here(why)) => return Err(why),
            }
        }
        Err(PeerError::Failed(failed))
    }

    /// Copies the missing batches from the segment's object, and returns its producer state.
    async fn copy_from_bucket(
        &self,
        object: Object,
        segment: &Arc<Segment>,
        end: Offset,
        pace: &mut Pace,
    ) -> Result<Option<ProducerTable>, CopyError> {
        let id = segment.id();
        let bucket = self.bucket.get().ok_or_else(|| CopyError::of_source("it is not open yet"))?;
        let footer = async { bucket::footer(&bucket.store()?, object).await }.await;
        bucket.note_read(id.partition, object, &footer);
        let footer = footer.map_err(CopyError::of_source)?;
        self.copy_from_object(object, &NewCopy(segment), Some(pace)).await?;
        Ok(ProducerTable::decode(&footer.state).ok().filter(|table| table.end() == end))
    }

    /// The producer state at the end of the segment. It is optional: it can be rebuilt.
    async fn table_from(&self, order: &RepairOrder, end: Offset) -> Option<ProducerTable> {
        let mut failed = String::new();
        for round in 0..TABLE_ROUNDS {
            if round > 0 {
                sleep(TABLE_PAUSE).await;
            }
            let metadata = self.state();
            for source in reading_order(&metadata, &order.sources, self.me.node) {
                let asked = self.ask_member_for_table(&metadata, order.segment, source, end);
                match asked.await {
                    Ok(table) => return Some(table),
                    Err(why) => failed = format!("{}: {why}", source.node),
                }
            }
        }
        walrus_types::rare::Branch::RepairWithoutState.reached();
        warn!(segment = %order.segment, why = failed, "copied a segment without its producer state; it is rebuilt when needed");
        None
    }

    /// Writes the end and the producer state, and waits for the flush.
    pub(super) async fn close(
        &self,
        segment: &Arc<Segment>,
        end: Offset,
        table: Option<ProducerTable>,
    ) -> Result<(), PeerError> {
        let table = table.map(|table| Bytes::from(table.encode()));
        let until = Instant::now() + STORE_MAX;
        loop {
            let segment = Arc::clone(segment);
            let table = table.clone();
            let turn = self.jobs.turn().await;
            let closed = blocking(move || close(&segment, end, table)).await?;
            drop(turn);
            match closed {
                Ok(()) => return self.flush_behind().await,
                Err(NotClosed::Busy) if Instant::now() < until => sleep(BUSY_PAUSE).await,
                Err(NotClosed::Busy) => return Err(PeerError::not_ready("the store is busy")),
                Err(NotClosed::Why(why)) => return Err(PeerError::Failed(why)),
            }
        }
    }
}

/// A segment that is being copied: the store checks that each batch is the next one.
pub(super) struct NewCopy<'a>(pub(super) &'a Arc<Segment>);

impl CopyTarget for NewCopy<'_> {
    fn segment(&self) -> &Segment {
        self.0
    }

    fn end(&self) -> Result<Offset, PeerError> {
        self.0.end().map_err(PeerError::failed)
    }

    fn store(
        &self,
        _header: &BatchHeader,
        batch: Bytes,
        flushed: oneshot::Sender<()>,
    ) -> Result<(), NotStored> {
        let done: Done = Box::new(move |outcome| {
            if outcome.is_ok() {
                // The caller may have timed out.
                let _heard = flushed.send(());
            }
        });
        let why = match self.0.append(batch, done) {
            Ok(_end) => return Ok(()),
            Err(AppendError::Busy) => return Err(NotStored::Busy),
            Err(
                why @ (AppendError::NotABatch { .. }
                | AppendError::OtherEpoch { .. }
                | AppendError::NotNext { .. }),
            ) => CopyError::Source(why.to_string()),
            Err(why) => CopyError::Here(PeerError::failed(why)),
        };
        Err(NotStored::Failed(why))
    }
}

/// Removes a copy from the list when its task ends.
struct Leave<'a> {
    replicas: &'a Replicas,
    id: SegmentId,
}

impl Drop for Leave<'_> {
    fn drop(&mut self) {
        self.replicas.repairs.0.lock().making.remove(&self.id);
        debug!(segment = %self.id, "segment copy ended");
    }
}

/// Why a copy was not sealed.
enum NotClosed {
    Busy,
    Why(String),
}

fn close(segment: &Arc<Segment>, end: Offset, table: Option<Bytes>) -> Result<(), NotClosed> {
    if let Some(table) = table {
        let flushed_with_the_seal: Done = Box::new(|_outcome| {});
        segment.write_state(table, flushed_with_the_seal).map_err(|why| match why {
            StateError::Busy => NotClosed::Busy,
            why => NotClosed::Why(why.to_string()),
        })?;
    }
    match segment.seal(end) {
        Ok(_extent) => Ok(()),
        Err(CutError::Busy) => Err(NotClosed::Busy),
        Err(why) => Err(NotClosed::Why(why.to_string())),
    }
}

/// Reads a sealed segment back, checks each batch, and compares its end, length and checksum.
/// Blocks on the disk.
pub(super) fn read_back(
    segment: &Segment,
    end: Offset,
    length: u64,
    known: Option<Digest>,
) -> Result<Whole, PeerError> {
    let mut next = segment.id().base;
    let mut bytes = 0_u64;
    let mut hash = Hasher::default();
    while next < end {
        let chunk = segment.read(next, end, CHUNK_BYTES_MAX).map_err(PeerError::failed)?;
        if chunk.total == 0 {
            let why = format!("the copy ends at {next}, not at {end}");
            return Err(PeerError::Failed(why));
        }
        for piece in &chunk.bytes {
            hash.write(piece);
        }
        bytes += u64::try_from(chunk.total).expect("a length fits");
        next = chunk.next;
    }
    let digest = Digest::from(hash.finish());
    if bytes != length {
        let why = format!("the copy has {bytes} bytes, the sealed segment {length}");
        return Err(PeerError::Failed(why));
    }
    match known {
        Some(known) if known != digest => {
            let why = format!("the copy has checksum {digest}, the sealed segment {known}");
            Err(PeerError::Failed(why))
        }
        Some(_) | None => Ok(Whole { bytes, digest }),
    }
}

fn nodes(members: &[ReplicaId]) -> Vec<i32> {
    members.iter().map(|member| member.node.0).collect()
}
