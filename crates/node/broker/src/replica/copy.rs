//! Copies missing records of a segment from other replicas or the bucket: before the controller
//! seals it, to complete a sealed one, and to become a replica of it (`repair.rs`).

use std::{fmt::Display, ops::Range, sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::{
    sync::oneshot,
    time::{Instant, sleep, sleep_until, timeout},
};
use tracing::info;
use walrus_admin_parts::rack::Cause;
use walrus_backup::names::Object;
use walrus_metadata::Metadata;
use walrus_raft::Lane;
use walrus_replication::{FenceAnswer, Refusal, ReplicaId};
use walrus_storage::segment::{CHUNK_BYTES_MAX, Segment};
use walrus_types::{NodeId, Offset, batch, batch::BatchHeader};

use super::{
    Replicas,
    asking::reading_order,
    jobs::blocking,
    messages::{self, CopyOrder, CopyReply, PeerAddress, ProducersRequest, ReadRequest, Wanted},
    open::{SegmentState, segment_state},
    segment::{NotTaken, Replica},
};
use crate::{
    peer::{PeerError, Peers, Recipient, Subject},
    wait,
};

/// Timeout of a read on another broker.
const READ_MAX: Duration = Duration::from_secs(10);
/// How long the store may be busy, and how long a flush may take.
pub(super) const STORE_MAX: Duration = Duration::from_secs(30);
/// Pause before a busy store is tried again.
pub(super) const BUSY_PAUSE: Duration = Duration::from_millis(5);

/// Reads segments and producer state from other brokers.
pub trait Sources: Send + Sync + 'static {
    /// Sends `wanted` to the broker at `at`, which must have the disk that `wanted` names.
    fn read(&self, at: PeerAddress, wanted: Wanted)
    -> BoxFuture<'static, Result<Bytes, PeerError>>;
}

/// [`Sources`] over [`Peers`].
#[derive(Debug)]
pub struct PeerSources {
    peers: Arc<Peers>,
    cause: Cause,
}

impl PeerSources {
    /// For records that this broker stores.
    pub const fn for_copies(peers: Arc<Peers>) -> Self {
        Self { peers, cause: Cause::Repair }
    }

    /// For records that it reads without having a replica.
    pub(crate) const fn for_reads(peers: Arc<Peers>) -> Self {
        Self { peers, cause: Cause::Relay }
    }
}

impl Sources for PeerSources {
    fn read(
        &self,
        (host, port): PeerAddress,
        wanted: Wanted,
    ) -> BoxFuture<'static, Result<Bytes, PeerError>> {
        let peers = Arc::clone(&self.peers);
        let cause = self.cause;
        let storage = match &wanted {
            Wanted::Batches(ReadRequest { storage, .. })
            | Wanted::Producers(ProducersRequest { storage, .. }) => *storage,
        };
        Box::pin(async move {
            let body = messages::encode(&wanted);
            let to = Recipient { host: &host, port, storage: Some(storage) };
            let asked = peers.ask_for(cause, to, Lane::Copy, Subject::Read, body, READ_MAX).await;
            let (_peer, found) = asked?;
            messages::decode_found(&found)
        })
    }
}

/// Why records were not copied from a replica.
#[derive(Debug)]
pub(super) enum CopyError {
    /// The source does not have them, or cannot be reached: another replica may have them.
    Source(String),
    /// This broker cannot store them, whatever the source.
    Here(PeerError),
}

impl CopyError {
    pub(super) fn of_source(why: impl Display) -> Self {
        Self::Source(why.to_string())
    }

    /// The error when `source` is the only one.
    pub(super) fn with_source(self, source: NodeId) -> PeerError {
        match self {
            Self::Source(why) => PeerError::Failed(format!("{source}: {why}")),
            Self::Here(why) => why,
        }
    }
}

/// A segment on this disk that gets copied batches.
pub(super) trait CopyTarget: Send + Sync {
    fn segment(&self) -> &Segment;

    /// The log end offset.
    fn end(&self) -> Result<Offset, PeerError>;

    /// Stores the next batch. `flushed` is notified when it is durable, and dropped if that fails.
    fn store(
        &self,
        header: &BatchHeader,
        batch: Bytes,
        flushed: oneshot::Sender<()>,
    ) -> Result<(), NotStored>;
}

/// Why a copied batch was not stored.
#[derive(Debug)]
pub(super) enum NotStored {
    /// The store has no room at the moment.
    Busy,
    Failed(CopyError),
}

/// An open replica: its decider checks each batch.
pub(super) struct OpenReplica<'a> {
    pub(super) replicas: &'a Replicas,
    pub(super) replica: &'a Arc<Replica>,
    pub(super) to: Offset,
}

impl CopyTarget for OpenReplica<'_> {
    fn segment(&self) -> &Segment {
        self.replica.segment()
    }

    fn end(&self) -> Result<Offset, PeerError> {
        Ok(self.replica.marks().end)
    }

    fn store(
        &self,
        header: &BatchHeader,
        batch: Bytes,
        flushed: oneshot::Sender<()>,
    ) -> Result<(), NotStored> {
        let Replicas { me, fences, .. } = self.replicas;
        let stored = self.replica.copy(me.storage, header, batch, self.to, fences, flushed);
        let why = match stored {
            Ok(_end) => return Ok(()),
            Err(NotTaken::Refused(Refusal::Busy)) => return Err(NotStored::Busy),
            Err(NotTaken::Refused(why @ (Refusal::Malformed | Refusal::Gap { .. }))) => {
                CopyError::of_source(why)
            }
            Err(NotTaken::Refused(why)) => CopyError::Here(PeerError::failed(why)),
            Err(NotTaken::Closed) => {
                CopyError::Here(PeerError::failed("the segment is not needed here any more"))
            }
        };
        Err(NotStored::Failed(why))
    }
}

impl Replicas {
    /// Copies missing records from another fenced replica, for a controller that seals the segment.
    pub async fn copy(self: &Arc<Self>, order: CopyOrder) -> Result<CopyReply, PeerError> {
        let CopyOrder { segment: id, from_member, from_addr, to_storage, from: _, to } = order;
        self.check_storage(to_storage)?;
        let replica = self.replica(id).await;
        let replica = replica.map_err(|why| PeerError::Failed(format!("{id}: {why}")))?;
        let source_gone = wait::until_gone(self.metadata.clone(), from_member.node);
        let _turn = wait::unless(source_gone, self.jobs.seal_turn()).await?;
        let copied = self.copy_until_durable(&replica, from_member, from_addr, to).await;
        copied.map_err(|why| why.with_source(from_member.node))?;
        let held = match replica.answer_fence(&self.fences) {
            Ok(FenceAnswer::Held(held)) => Some(held),
            Ok(FenceAnswer::LostDisk { .. } | FenceAnswer::Sealed { .. }) | Err(_) => None,
        };
        Ok(CopyReply { held })
    }

    /// Copies the missing part of a sealed segment from any other member, or else from the bucket.
    pub(super) async fn pull(self: &Arc<Self>, replica: &Arc<Replica>) -> Result<(), PeerError> {
        let id = replica.id();
        let metadata = self.state();
        let chain = metadata.partition(id.partition).map(|chain| &**chain);
        let SegmentState::Sealed(sealed) = segment_state(chain, id) else {
            return Err(PeerError::failed("the segment is not sealed"));
        };
        if chain.is_some_and(|chain| !chain.gaps_of(id.into()).is_empty()) {
            let replicas = Arc::clone(self);
            let copy = blocking(move || replicas.rewritten(id)).await?;
            if let Some(copy) = copy.map_err(PeerError::failed)? {
                return Box::pin(self.restore_from_copy(replica, copy, sealed.end)).await;
            }
        }
        let gap = chain.and_then(|chain| chain.gap_at_end(id.into()));
        if let Some(gap) = gap.filter(|gap| replica.marks().end >= gap.from) {
            return self.fill_gap(replica, gap, sealed).await;
        }
        let mut members = chain.map(|chain| chain.members(id.into())).unwrap_or_default();
        // The former leader usually has all of it, so it comes first unless it is fenced.
        members.sort_by_key(|member| member.node != sealed.leader);
        let mut failed = "no other broker has a replica".to_owned();
        for source in reading_order(&metadata, &members, self.me.node) {
            let Some(at) = peer_address(&metadata, source) else { continue };
            match self.copy_until_durable(replica, source, at, sealed.end).await {
                Ok(()) => return Ok(()),
                Err(CopyError::Source(why)) => failed = format!("{}: {why}", source.node),
                Err(CopyError::Here(why)) => return Err(why),
            }
        }
        if let Some(object) = Object::of(&self.state(), id) {
            let target = OpenReplica { replicas: self, replica, to: sealed.end };
            match Box::pin(self.copy_from_object(object, &target, None)).await {
                Ok(()) => {
                    info!(segment = %id, why = failed, "copied missing records from the bucket");
                    return self.ensure_durable(replica, sealed.end).await;
                }
                Err(CopyError::Source(why)) => failed = format!("{failed}; the bucket: {why}"),
                Err(CopyError::Here(why)) => return Err(why),
            }
        }
        if members == [self.me] && Box::pin(self.copy_from_tails(replica, sealed.end)).await? {
            return Ok(());
        }
        Err(PeerError::NotReady(failed))
    }

    /// Copies the next batches before `to` from a tail in the bucket. Returns whether one has them.
    async fn copy_from_tails(&self, replica: &Arc<Replica>, to: Offset) -> Result<bool, PeerError> {
        let from = replica.marks().end;
        let Some(batches) = self.batches_in_tails(replica.id(), from..to).await? else {
            return Ok(false);
        };
        let target = OpenReplica { replicas: self, replica, to };
        let stored = self.store_batches(&target, &batches, to).await;
        stored.map_err(|why| why.with_source(self.me.node))?;
        info!(segment = %replica.id(), %from, to = %replica.marks().end, "copied missing records from a tail in the bucket");
        Ok(true)
    }

    /// Copies from `source` until the log ends at `to` and is durable.
    async fn copy_until_durable(
        &self,
        replica: &Arc<Replica>,
        source: ReplicaId,
        at: PeerAddress,
        to: Offset,
    ) -> Result<(), CopyError> {
        let target = OpenReplica { replicas: self, replica, to };
        self.copy_from(source, at, &target, to, None).await?;
        self.ensure_durable(replica, to).await.map_err(CopyError::Here)
    }

    /// Flushes a log that ends at `to`, unless it is durable.
    async fn ensure_durable(&self, replica: &Replica, to: Offset) -> Result<(), PeerError> {
        if replica.marks().durable >= to {
            return Ok(());
        }
        // This flush is queued behind the records in the WAL.
        self.flush_behind().await?;
        let durable = replica.marks().durable;
        if durable >= to {
            return Ok(());
        }
        let why = format!("records are durable up to {durable}, not to {to}");
        Err(PeerError::Failed(why))
    }

    /// Copies from `source` until the log of `target` ends at `to`. It fails as soon as the source is
    /// fenced or restarts.
    pub(super) async fn copy_from<T: CopyTarget>(
        &self,
        source: ReplicaId,
        at: PeerAddress,
        target: &T,
        to: Offset,
        mut pace: Option<&mut Pace>,
    ) -> Result<(), CopyError> {
        let mut source_gone = Box::pin(wait::until_gone(self.metadata.clone(), source.node));
        loop {
            let from = target.end().map_err(CopyError::Here)?;
            if from >= to {
                return Ok(());
            }
            let wanted = Wanted::Batches(ReadRequest {
                segment: target.segment().id(),
                storage: source.storage,
                from,
                to,
                bytes_max: u32::try_from(CHUNK_BYTES_MAX).unwrap_or(u32::MAX),
            });
            let request = self.sources.read(at.clone(), wanted);
            let read = wait::unless(&mut source_gone, request).await.flatten();
            let bytes = read.map_err(CopyError::of_source)?;
            self.store_batches(target, &bytes, to).await?;
            if target.end().map_err(CopyError::Here)? <= from {
                return Err(CopyError::Source(format!("no records from offset {from} on")));
            }
            if let Some(pace) = &mut pace {
                pace.passed(target.segment(), bytes.len()).await;
            }
        }
    }

    /// Copies the batches that `target` lacks from the object of its segment.
    pub(super) async fn copy_from_object<T: CopyTarget>(
        &self,
        object: Object,
        target: &T,
        mut pace: Option<&mut Pace>,
    ) -> Result<(), CopyError> {
        let mut from = target.end().map_err(CopyError::Here)?;
        while from < object.end {
            let read = self.batches_in_bucket(object, from..object.end).await;
            let batches = read.map_err(CopyError::of_source)?;
            self.store_batches(target, &batches, object.end).await?;
            let next = target.end().map_err(CopyError::Here)?;
            if next <= from {
                return Err(CopyError::of_source(lacks(from)));
            }
            from = next;
            if let Some(pace) = &mut pace {
                pace.passed(target.segment(), batches.len()).await;
            }
        }
        Ok(())
    }

    /// Checks and stores contiguous batches, and waits until they are durable.
    pub(super) async fn store_batches<T: CopyTarget>(
        &self,
        target: &T,
        bytes: &Bytes,
        to: Offset,
    ) -> Result<(), CopyError> {
        let busy = || CopyError::Here(PeerError::not_ready("the store is busy"));
        let mut last = None;
        for item in batch::batches(bytes) {
            let (header, batch) = item.map_err(CopyError::of_source)?;
            // A batch has fewer records than offsets after a compaction, in a mirror and in a gap.
            batch::check_crc(batch).map_err(CopyError::of_source)?;
            if header.end() > to {
                let end = header.end();
                return Err(CopyError::Source(format!("a batch ends at {end}, past {to}")));
            }
            let storing = self.store_batch(target, &header, bytes.slice_ref(batch));
            last = Some(timeout(STORE_MAX, storing).await.map_err(|_elapsed| busy())??);
        }
        let Some(flushed) = last else { return Ok(()) };
        match timeout(STORE_MAX, flushed).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_dropped)) => {
                Err(CopyError::Here(PeerError::failed("copied records cannot be flushed")))
            }
            Err(_elapsed) => Err(busy()),
        }
    }

    /// Stores one batch as soon as the store has room. The receiver is notified when it is durable.
    async fn store_batch<T: CopyTarget>(
        &self,
        target: &T,
        header: &BatchHeader,
        batch: Bytes,
    ) -> Result<oneshot::Receiver<()>, CopyError> {
        loop {
            let (flushed, is_durable) = oneshot::channel();
            match target.store(header, batch.clone(), flushed) {
                Ok(()) => return Ok(is_durable),
                Err(NotStored::Busy) => {
                    target.segment().room().await;
                    sleep(BUSY_PAUSE).await;
                }
                Err(NotStored::Failed(why)) => return Err(why),
            }
        }
    }

    /// The first batches of `offsets` in the object of a segment; at least one.
    pub(super) async fn batches_in_bucket(
        &self,
        object: Object,
        offsets: Range<Offset>,
    ) -> Result<Bytes, PeerError> {
        let from = offsets.start;
        let bucket = self.bucket.get().ok_or_else(|| lacks(from))?;
        let store = bucket.store().map_err(PeerError::failed)?;
        let read = bucket.reader.read(&store, object, offsets, CHUNK_BYTES_MAX, None);
        let chunk = read.await.map_err(PeerError::failed)?.ok_or_else(|| lacks(from))?;
        Ok(chunk.bytes.concat().into())
    }
}

pub(super) fn lacks(from: Offset) -> PeerError {
    PeerError::failed(format!("it has no records from {from} on"))
}

/// The address of a replica's peer port, if its broker is in the cluster.
pub(super) fn peer_address(metadata: &Metadata, member: ReplicaId) -> Option<PeerAddress> {
    let node = metadata.node(member.node).filter(|node| node.storage == member.storage)?;
    let peer = &node.addresses.peer;
    Some((peer.host.clone(), peer.port))
}

/// Limits the rate of background work.
pub struct Pace {
    bytes_per_second: u64,
    /// When the bytes so far are paid for at this rate.
    due: Instant,
}

impl Pace {
    pub fn new(bytes_per_second: u64) -> Self {
        Self { bytes_per_second: bytes_per_second.max(1), due: Instant::now() }
    }

    pub fn set_rate(&mut self, bytes_per_second: u64) {
        self.bytes_per_second = bytes_per_second.max(1);
    }

    /// Waits after `bytes` of a segment until the rate and the budget of its disk allow more.
    pub async fn passed(&mut self, segment: &Segment, bytes: usize) {
        self.wait(bytes, segment.pause_after(bytes)).await;
    }

    /// The same for bytes that others count for their disks.
    pub async fn sent(&mut self, bytes: usize) {
        self.wait(bytes, Duration::ZERO).await;
    }

    async fn wait(&mut self, bytes: usize, pause: Duration) {
        let bytes = u64::try_from(bytes).expect("a length fits");
        let takes = Duration::from_micros(bytes.saturating_mul(1_000_000) / self.bytes_per_second);
        // Time without reads is not saved up for a burst.
        let now = Instant::now();
        self.due = (self.due + takes).max(now + pause);
        // Even a sleep until now lasts until the timer's next millisecond.
        if self.due > now {
            sleep_until(self.due).await;
        }
    }
}
