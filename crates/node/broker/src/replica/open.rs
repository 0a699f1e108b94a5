//! Opens segments from disk, if the metadata allows it.
//!
//! The first access may read the disk, on a blocking thread; meanwhile the leader is asked to
//! retry. After opening, the metadata is checked again, so that a seal in between is not missed.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::{sync::OnceCell, time::Instant};
use walrus_metadata::{Chain, Open, Sealed, SegmentKey};
use walrus_replication::{OnDisk, OpenSegment, ReplicaSegment, Writer};
use walrus_storage::store::Loss;
use walrus_types::{BrokerEpoch, Offset, SegmentId};

use super::{
    Replicas,
    jobs::blocking,
    segment::{Replica, on_disk},
};
use crate::nodes::open_segment;

/// An unreadable segment is not read again before this time: it may be large.
const READ_AGAIN: std::time::Duration = std::time::Duration::from_secs(2);

/// The entry of a segment that is open or being opened.
#[derive(Debug, Default)]
pub(super) struct Slot {
    cell: OnceCell<Arc<Replica>>,
    unreadable: Mutex<Option<(Instant, Arc<str>)>>,
}

/// Why a segment cannot be opened here.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// By the metadata, this broker has no replica of it.
    #[error("this broker has no replica of it")]
    NotReplica,
    /// This broker leads it in its current epoch.
    #[error("this broker leads it")]
    Led,
    /// The disk cannot be read. This never means that there are no records.
    #[error("{0}")]
    Unreadable(Arc<str>),
}

/// A segment's state in the metadata.
#[derive(Debug, Clone, Copy)]
pub(super) enum SegmentState<'a> {
    /// Unknown partition, or a segment that is newer than the applied metadata.
    Unknown,
    Open(&'a Open),
    Sealed(&'a Sealed),
    /// Sealed and removed: it was empty or deleted.
    Dropped,
}

pub(super) fn segment_state(chain: Option<&Chain>, id: SegmentId) -> SegmentState<'_> {
    let Some(chain) = chain else { return SegmentState::Unknown };
    let key = SegmentKey::from(id);
    let open = chain.open();
    if open.key == key {
        SegmentState::Open(open)
    } else if let Some(sealed) = chain.sealed().get(&key) {
        SegmentState::Sealed(sealed)
    } else if key.epoch < open.key.epoch {
        SegmentState::Dropped
    } else {
        SegmentState::Unknown
    }
}

impl Slot {
    pub(super) fn replica(&self) -> Option<Arc<Replica>> {
        self.cell.get().cloned()
    }

    fn check_readable(&self) -> Result<(), OpenError> {
        let unreadable = self.unreadable.lock();
        match &*unreadable {
            Some((since, why)) if since.elapsed() < READ_AGAIN => {
                Err(OpenError::Unreadable(Arc::clone(why)))
            }
            Some(_) | None => Ok(()),
        }
    }

    fn note(&self, error: &OpenError) {
        if let OpenError::Unreadable(why) = error {
            *self.unreadable.lock() = Some((Instant::now(), Arc::clone(why)));
        }
    }
}

impl Replicas {
    pub(super) fn slot(&self, id: SegmentId) -> Arc<Slot> {
        if let Some(slot) = self.slots.read().get(&id) {
            return Arc::clone(slot);
        }
        Arc::clone(self.slots.write().entry(id).or_default())
    }

    /// Returns the segment, and opens it if necessary.
    ///
    /// # Errors
    /// [`OpenError`]; the next call tries again.
    pub(super) async fn replica(
        self: &Arc<Self>,
        id: SegmentId,
    ) -> Result<Arc<Replica>, OpenError> {
        // Checked first, so that requests for unknown segments create no entries.
        self.may_open(id)?;
        let slot = self.slot(id);
        if slot.replica().is_some_and(|replica| replica.is_closed()) {
            self.forget(&slot.replica().expect("it was just there"));
            return Err(OpenError::NotReplica);
        }
        slot.check_readable()?;
        let opening = slot.cell.get_or_try_init(|| async {
            let replicas = Arc::clone(self);
            let built = blocking(move || replicas.build(id)).await;
            built.map_err(|why| OpenError::Unreadable(why.to_string().into()))?
        });
        let replica = match opening.await {
            Ok(replica) => Arc::clone(replica),
            Err(why) => {
                slot.note(&why);
                if !matches!(why, OpenError::Unreadable(_)) {
                    self.remove_empty(id);
                }
                return Err(why);
            }
        };
        self.settle(&replica);
        self.start_table_search(&replica);
        if replica.is_closed() { Err(OpenError::NotReplica) } else { Ok(replica) }
    }

    /// Like [`Replicas::replica`], for a new segment without data on disk. `None` when another task
    /// is opening it.
    pub(super) fn open_fresh(self: &Arc<Self>, id: SegmentId) -> Option<Arc<Replica>> {
        let slot = self.slot(id);
        if let Some(replica) = slot.replica() {
            return Some(replica);
        }
        let Ok(replica) = self.build(id) else {
            self.remove_empty(id);
            return None;
        };
        slot.cell.set(Arc::clone(&replica)).ok()?;
        self.settle(&replica);
        self.start_table_search(&replica);
        Some(replica)
    }

    /// Adds the segment of a fenced leader on this broker, whose last batches may not be durable
    /// yet.
    pub(super) fn take_over(
        self: &Arc<Self>,
        id: SegmentId,
        decider: ReplicaSegment,
        segment: Arc<walrus_storage::segment::Segment>,
    ) -> Option<Arc<Replica>> {
        let replica = Replica::new(id, segment, decider, Arc::downgrade(self));
        replica.was_led();
        let slot = self.slot(id);
        // A segment that was added before stays.
        slot.cell.set(Arc::clone(&replica)).ok()?;
        Some(replica)
    }

    fn remove_empty(&self, id: SegmentId) {
        let mut slots = self.slots.write();
        if slots.get(&id).is_some_and(|slot| !slot.cell.initialized()) {
            slots.remove(&id);
        }
    }

    /// The record and the writer of a segment that this broker may open.
    pub(super) fn may_open(&self, id: SegmentId) -> Result<(Writer, OpenSegment), OpenError> {
        let chain = self.chain(id.partition);
        match segment_state(chain.as_deref(), id) {
            SegmentState::Open(open) => {
                let record = open_segment(open);
                if !record.replicas.iter().any(|member| member.node == self.me.node) {
                    return Err(OpenError::NotReplica);
                }
                if let Some(loss) = self.store.loss(id) {
                    let why = match loss {
                        Loss::Failed => "it may be on a failed disk",
                        Loss::GivenUp => "it was given up with a disk that was removed",
                    };
                    return Err(OpenError::Unreadable(why.into()));
                }
                let leader = open.leader;
                let writer = Writer { node: leader.node, broker_epoch: leader.broker_epoch };
                if writer == self.own_writer() && !self.fences.read().covers(writer) {
                    return Err(OpenError::Led);
                }
                Ok((writer, record))
            }
            SegmentState::Sealed(sealed) if self.is_member_in(chain.as_deref(), id) => {
                // The metadata lacks the broker epoch; `appended` rejects appends as sealed.
                let writer = Writer { node: sealed.leader, broker_epoch: BrokerEpoch(0) };
                let replicas = chain.iter().flat_map(|chain| chain.members(id.into())).collect();
                let epoch = id.epoch;
                let base = id.base;
                Ok((writer, OpenSegment { epoch, base, replicas, write_quorum: 1 }))
            }
            SegmentState::Sealed(_) | SegmentState::Dropped | SegmentState::Unknown => {
                Err(OpenError::NotReplica)
            }
        }
    }

    /// Whether this disk has a replica of a sealed segment.
    pub(super) fn holds(&self, sealed: &Sealed) -> bool {
        sealed.replicas.contains(&self.me)
    }

    /// Whether this disk has a replica of a sealed segment, or an unconfirmed copy.
    pub(super) fn is_member(&self, id: SegmentId) -> bool {
        self.is_member_in(self.chain(id.partition).as_deref(), id)
    }

    pub(super) fn is_member_in(&self, chain: Option<&Chain>, id: SegmentId) -> bool {
        chain.is_some_and(|chain| chain.is_member(id.into(), self.me))
    }

    /// Whether an open segment with other replicas has no vote here if its file ends at `end`.
    fn is_known_to_be_short(&self, id: SegmentId, end: Offset) -> bool {
        let chain = self.chain(id.partition);
        let SegmentState::Open(open) = segment_state(chain.as_deref(), id) else { return false };
        open.replicas.len() > 1 && self.store.reached(id).is_some_and(|reached| end < reached.end)
    }

    /// Whether the last attempt to open the segment has failed on the disk.
    pub(crate) fn is_unreadable(&self, id: SegmentId) -> bool {
        let slot = self.slots.read().get(&id).cloned();
        slot.is_some_and(|slot| slot.replica().is_none() && slot.unreadable.lock().is_some())
    }

    /// Builds the replica from disk. May block, unless the disk has nothing of it.
    fn build(self: &Arc<Self>, id: SegmentId) -> Result<Arc<Replica>, OpenError> {
        let (writer, record) = self.may_open(id)?;
        let segment = self.store.segment(id);
        let has = if record.replicas.contains(&self.me) {
            let unreadable =
                |why: &dyn std::fmt::Display| OpenError::Unreadable(why.to_string().into());
            let extent = segment.load().map_err(|why| unreadable(&why))?;
            if let Err(why) = segment.end() {
                // With damage at the end of the log, only the record of ends knows where it ended.
                if !self.is_known_to_be_short(id, extent.end) {
                    return Err(unreadable(&why));
                }
                // No batch is intact in these bytes. Without them, the leader sends the rest again.
                let truncated =
                    segment.truncate(extent.end, Box::new(|_durable_or_found_again| {}));
                truncated.map_err(|why| unreadable(&why))?;
            }
            on_disk(&extent)
        } else {
            OnDisk::nothing(id.base)
        };
        // The producer state of existing records is rebuilt later, when the high watermark is
        // known.
        let producers = if has.end == id.base { self.table_before(id) } else { None };
        let decider = ReplicaSegment::open(self.me, writer, &record, has, producers);
        Ok(Replica::new(id, segment, decider, Arc::downgrade(self)))
    }
}
