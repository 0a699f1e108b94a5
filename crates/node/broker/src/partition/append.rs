//! A partition on its leader, which is the only writer of the open segment.
//!
//! A lock protects the decider, the open segment and the waiting requests. So the order in which
//! appends take the lock is their order in the log and in the WAL. Nothing under the lock waits for
//! a disk or a socket: the store queues bytes, and its WAL thread reports later what is durable.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};

use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};
use tracing::error;
use walrus_controller::liveness::PartitionLease;
use walrus_metadata::{Chain, Placement};
use walrus_replication::{
    Accepted, Acks, Advance, AppendFailure, AppendRefusal, OpenSegment, PartitionLeader, Phase,
    ReplicaId, UptimeMs, isr::OutOfSync,
};
use walrus_storage::{
    segment::{Admission, AppendError, Segment},
    wal::{Lsn, WalFailed},
};
use walrus_types::{
    Epoch, Offset, TimestampMs, TopicPartition, batch, batch::BatchHeader, planted,
};

use super::{
    followers::{self, Followers, Tail},
    leader_context::LeaderContext,
    outcome::{Appended, Prepared},
    receipts::{Answer, Receipt},
    refused::Origin,
    unavailable::Unavailable,
    waiters::{Ack, AckQueue},
};
use crate::watchers::{Watcher, Watchers};

/// A partition that this broker leads.
#[derive(Debug)]
pub struct Partition {
    id: TopicPartition,
    me: ReplicaId,
    /// The epoch of the first segment that this value has led.
    pub(super) loaded_in: Epoch,
    /// All its records come from the bucket of another cluster.
    is_read_only: bool,
    pub(super) core: Mutex<Core>,
    /// Held while a roll is applied. Several tasks learn of each roll, and the first one
    /// truncates the batches that the others would read.
    pub(super) settling: tokio::sync::Mutex<()>,
    /// A copy of the high watermark for readers without the lock.
    high_watermark_seen: AtomicI64,
    pub(super) context: Arc<LeaderContext>,
}

/// The state behind the lock.
#[derive(Debug)]
pub(super) struct Core {
    pub(super) leader: PartitionLeader,
    pub(super) open: Arc<Segment>,
    /// `None` when the segment has a single replica.
    pub(super) followers: Option<Followers>,
    /// What followers and the roll mean for this broker's right to lead the segment.
    pub(super) lease: PartitionLease,
    /// Requests with `acks=1`: wait for the flush here.
    pub(super) flushed: AckQueue,
    /// Requests with `acks=all`: wait for the high watermark.
    pub(super) committed: AckQueue,
    /// Appends that wait for the end of a roll, in order.
    pub(super) parked: VecDeque<Parked>,
    /// The bytes that were parked since `parked` was empty.
    pub(super) parked_bytes: usize,
    /// When the first of them began to wait.
    pub(super) parks_since: Option<Instant>,
    pub(super) watchers: Watchers,
    /// Notified when the partition is closed.
    pub(super) until_closed: Watchers,
    /// Notified when a follower answers; `probed_at` is the time of the last probe.
    pub(super) until_answered: Watchers,
    pub(super) probed_at: Option<UptimeMs>,
    /// The replicas that the controller chose for the next segment.
    pub(super) wanted: Option<Placement>,
    /// When a producer without idempotence last sent a batch.
    unsequenced_at: Option<UptimeMs>,
    /// See [`Partition::take_written`].
    pub(super) written: u64,
    /// See [`Partition::set_sent_back`].
    pub(super) sent_back: Offset,
    /// See [`Partition::allow_compaction`].
    pub(super) compactable_end: Offset,
    /// Set once; every later append fails with it.
    pub(super) closed: Option<AppendFailure>,
}

#[derive(Debug)]
pub(super) struct Parked {
    pub(super) batch: Prepared,
    pub(super) acks: Acks,
    pub(super) reply: ReplyTo,
}

/// Who learns of the outcome of an append.
#[derive(Debug)]
pub(super) struct ReplyTo {
    answer: Answer,
    origin: Option<Origin>,
}

impl ReplyTo {
    /// The batch is not stored.
    pub(super) fn refuse(self, why: AppendFailure, now: UptimeMs) {
        if let Some(origin) = self.origin {
            origin.note(&why, now);
        }
        self.answer.send(Err(why));
    }
}

/// The offsets that readers need, read together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Marks {
    pub log_start: Offset,
    /// All records below are committed.
    pub high_watermark: Offset,
    /// No record below belongs to an undecided transaction. It may be below `log_start`.
    pub last_stable: Offset,
    /// The offset of the next record.
    pub log_end: Offset,
    /// The epoch of the open segment.
    pub epoch: Epoch,
}

impl Marks {
    /// The offsets as a `read_committed` consumer sees them: its log ends at the last stable
    /// offset.
    #[must_use]
    pub fn stable_only(self) -> Self {
        Self { high_watermark: self.last_stable.max(self.log_start), ..self }
    }
}

impl Partition {
    /// Leads the empty segment `record`, whose bytes go to `open`.
    pub fn new(
        id: TopicPartition,
        me: ReplicaId,
        is_read_only: bool,
        leader: PartitionLeader,
        record: &OpenSegment,
        open: Arc<Segment>,
        context: Arc<LeaderContext>,
    ) -> Arc<Self> {
        let high_watermark_seen = AtomicI64::new(leader.cursors().high_watermark().0);
        let followers = Followers::open(id, me, record, leader.cursors().log_end(), &context);
        let lease = followers::lease(me, record);
        let core = Core {
            leader,
            open,
            followers,
            lease,
            flushed: AckQueue::default(),
            committed: AckQueue::default(),
            parked: VecDeque::new(),
            parked_bytes: 0,
            parks_since: None,
            watchers: Watchers::default(),
            until_closed: Watchers::default(),
            until_answered: Watchers::default(),
            probed_at: None,
            wanted: None,
            unsequenced_at: None,
            written: 0,
            sent_back: Offset::ZERO,
            compactable_end: Offset::ZERO,
            closed: None,
        };
        let partition = Arc::new(Self {
            id,
            me,
            loaded_in: record.epoch,
            is_read_only,
            core: Mutex::new(core),
            settling: tokio::sync::Mutex::default(),
            high_watermark_seen,
            context,
        });
        partition.begin_replicating(&mut partition.core.lock());
        partition
    }

    pub fn id(&self) -> TopicPartition {
        self.id
    }

    /// Assigns offsets to the batch and passes it to the store. Batches of one caller keep their
    /// order.
    pub fn append(self: &Arc<Self>, batch: Prepared, acks: Acks, now: UptimeMs) -> Receipt {
        let (answer, receipt) = Receipt::single();
        self.append_from(None, batch, acks, answer, now);
        receipt
    }

    /// As [`Partition::append`] for a client's batch, which has an `origin` if it has no sequence
    /// number.
    pub fn append_from(
        self: &Arc<Self>,
        origin: Option<Origin>,
        batch: Prepared,
        acks: Acks,
        answer: Answer,
        now: UptimeMs,
    ) {
        self.append_locked(&mut self.core.lock(), batch, origin, acks, answer, now);
    }

    /// When a producer without idempotence last sent a batch.
    pub fn unsequenced_at(&self) -> Option<UptimeMs> {
        self.core.lock().unsequenced_at
    }

    /// The bytes that producers have sent since the last call.
    pub(crate) fn take_written(&self) -> u64 {
        std::mem::take(&mut self.core.lock().written)
    }

    pub(super) fn append_locked(
        self: &Arc<Self>,
        core: &mut Core,
        batch: Prepared,
        origin: Option<Origin>,
        acks: Acks,
        answer: Answer,
        now: UptimeMs,
    ) {
        core.written += batch.bytes.len() as u64;
        if origin.is_some() {
            core.unsequenced_at = Some(now);
        }
        let reply = ReplyTo { answer, origin };
        if let Some(before) = self.refused_before(&batch.header, &reply, now) {
            reply.refuse(before, now);
            return;
        }
        if let Err(why) = self.check_open(core, now) {
            self.refuse(&batch.header, why, reply);
            return;
        }
        let judged = core.leader.append(&batch.header, acks, now);
        if judged == Ok(Accepted::Parked) {
            let before = if core.parked.is_empty() { 0 } else { core.parked_bytes };
            core.parked_bytes = before + batch.bytes.len();
            core.parked.push_back(Parked { batch: batch.detached(), acks, reply });
        } else {
            self.carry_out(core, judged, Parked { batch, acks, reply });
            self.roll_if_due(core, now);
        }
    }

    pub(super) fn check_open(&self, core: &Core, now: UptimeMs) -> Result<(), AppendFailure> {
        match &core.closed {
            _ if self.is_read_only => Err(AppendFailure::ReadOnly),
            Some(closed) => Err(closed.clone()),
            None if self.may_append(core, now) => Ok(()),
            None => Err(AppendFailure::NoLease),
        }
    }

    /// The error of a batch that follows a refused one of its producer.
    pub(super) fn refused_before(
        &self,
        batch: &BatchHeader,
        reply: &ReplyTo,
        now: UptimeMs,
    ) -> Option<AppendFailure> {
        match &reply.origin {
            Some(origin) => origin.before(now),
            None => self.context.refused.before(self.id, batch, now),
        }
    }

    fn refuse(&self, batch: &BatchHeader, why: AppendFailure, reply: ReplyTo) {
        let now = self.context.clock.uptime();
        self.context.refused.note(self.id, batch, &why, now);
        reply.refuse(why, now);
    }

    /// Whether this broker may accept appends now.
    pub(super) fn may_append(&self, core: &Core, now: UptimeMs) -> bool {
        match &core.followers {
            // A single replica: only this broker after a restart could seal the segment.
            None => !self.context.lease.is_fenced(),
            Some(_) => self.context.lease.may_append(&core.lease, now),
        }
    }

    /// Whether this broker certainly led the partition within the last lease, so that it may answer
    /// without asking followers.
    ///
    /// # Errors
    /// [`Unavailable::NoLease`], or [`Unavailable::NotLeader`] when the partition is closed.
    pub fn check_lease(&self) -> Result<(), Unavailable> {
        let core = self.core.lock();
        if core.closed.is_some() {
            return Err(Unavailable::NotLeader);
        }
        let may = self.context.lease.may_read(&core.lease, self.context.clock.uptime());
        if may { Ok(()) } else { Err(Unavailable::NoLease) }
    }

    /// Stores a batch that the decider accepted, or returns its refusal.
    pub(super) fn carry_out(
        self: &Arc<Self>,
        core: &mut Core,
        judged: Result<Accepted, AppendRefusal>,
        Parked { batch, acks, reply }: Parked,
    ) {
        let log_start = core.leader.cursors().log_start();
        let stamped = batch.stamped;
        let place = |base, timestamp| Appended {
            base,
            log_append_time: if stamped { timestamp } else { TimestampMs::NONE },
            log_start,
            flushed_at: None,
        };
        match judged {
            Ok(Accepted::Fresh { base, end }) => {
                let appended = place(base, batch.header.max_timestamp);
                let header = batch.header;
                match self.store(core, batch, base) {
                    Ok(()) => core.wait_for(end, appended, acks, reply.answer),
                    Err(failure) => self.refuse(&header, failure, reply),
                }
            }
            Ok(Accepted::Duplicate { base, end, timestamp, committed }) => {
                let appended = place(base, timestamp);
                if committed {
                    reply.answer.send(Ok(appended));
                } else {
                    core.wait_for(end, appended, acks, reply.answer);
                }
            }
            Ok(Accepted::Parked) => unreachable!("a parked batch is kept by the caller"),
            Err(refusal) => self.refuse(&batch.header, refusal.into(), reply),
        }
    }

    /// Writes offsets and epoch into the batch and queues it for the WAL.
    pub(super) fn store(
        self: &Arc<Self>,
        core: &mut Core,
        batch: Prepared,
        base: Offset,
    ) -> Result<(), AppendFailure> {
        let epoch = core.leader.epoch();
        let mut bytes = batch.bytes;
        batch::set_place(&mut bytes, base, epoch);
        let end = base.plus(i64::from(batch.header.last_offset_delta) + 1);
        let done = self.done(epoch, end);
        match core.open.append_with(bytes.freeze(), Admission::Admitted, done) {
            Ok(stored) => {
                assert_eq!(stored.end, end, "the store and the leader disagree on the log end");
                self.replicate(core, &Tail { prev_end: base, end, batch: stored.batch });
                Ok(())
            }
            Err(refused) => {
                core.leader.retract(base);
                Err(match refused {
                    AppendError::Full => AppendFailure::DiskFull,
                    AppendError::Busy => AppendFailure::Busy,
                    AppendError::TooLarge { bytes, bytes_max, .. } => {
                        AppendFailure::TooLarge { bytes, bytes_max }
                    }
                    AppendError::Pruned(_) => AppendFailure::Deleted,
                    AppendError::Unreadable(_) => AppendFailure::Storage(refused.to_string()),
                    AppendError::Failed(_) => {
                        let failure = AppendFailure::Storage(refused.to_string());
                        self.stop(core, &failure);
                        failure
                    }
                    AppendError::NotABatch { .. }
                    | AppendError::OtherEpoch { .. }
                    | AppendError::NotNext { .. }
                    | AppendError::Sealed { .. } => {
                        let why = refused.to_string();
                        error!(partition = %self.id, why, "the store and the leader disagree");
                        AppendFailure::Storage(why)
                    }
                })
            }
        }
    }

    /// The callback for a batch that ends at `end`, in the segment of `epoch`.
    pub(super) fn done(
        self: &Arc<Self>,
        epoch: Epoch,
        end: Offset,
    ) -> impl FnOnce(Result<Lsn, WalFailed>) + use<> {
        let partition = Arc::clone(self);
        move |outcome| match outcome {
            Ok(_lsn) => partition.flushed(epoch, end),
            Err(why) => partition.failed(&AppendFailure::Storage(why.to_string())),
        }
    }

    /// Called by the WAL thread: everything below `end` is durable.
    fn flushed(self: &Arc<Self>, epoch: Epoch, end: Offset) {
        let mut core = self.core.lock();
        if core.closed.is_some() {
            return;
        }
        let advance = core.leader.flushed(epoch, end);
        core.flushed.reached(end);
        if core.followers.is_some() {
            core.committed.flushed(end);
        }
        self.advance(&mut core, advance);
    }

    pub(super) fn advance(self: &Arc<Self>, core: &mut Core, advance: Advance) {
        if let Some(commit) = advance.high_watermark {
            self.high_watermark_seen.store(commit.0, Ordering::Release);
            core.open.note_committed(commit);
            if let Some(followers) = &mut core.followers {
                followers.committed(commit);
                self.schedule_tick(followers);
            }
            // The watchers come first. A fetch session reads only the partitions that have told it,
            // and a Fetch that follows an acknowledgement must find those records.
            core.watchers.wake();
            core.committed.reached(commit);
        }
        if let Some(proposal) = advance.propose {
            core.lease.proposed(self.context.clock.uptime());
            self.context.rolls.propose(self, proposal);
        }
    }

    /// Notifies `watcher` when the high watermark moves. Returns false when it is already past
    /// `from`.
    pub fn watch(&self, from: Offset, watcher: &Arc<impl Watcher>) -> bool {
        let mut core = self.core.lock();
        if core.closed.is_some() || core.leader.cursors().high_watermark() > from {
            return false;
        }
        core.watchers.push(watcher);
        true
    }

    pub fn marks(&self) -> Marks {
        let core = self.core.lock();
        let cursors = core.leader.cursors();
        let is_planted = planted::is("uncommitted-served");
        let high_watermark = if is_planted { cursors.log_end() } else { cursors.high_watermark() };
        Marks {
            log_start: cursors.log_start(),
            high_watermark,
            last_stable: core.leader.producers().transactions().last_stable(high_watermark),
            log_end: cursors.log_end(),
            epoch: core.leader.epoch(),
        }
    }

    /// The high watermark, without the lock: it may be slightly old.
    pub fn high_watermark_seen(&self) -> Offset {
        Offset(self.high_watermark_seen.load(Ordering::Acquire))
    }

    pub fn open_segment(&self) -> Arc<Segment> {
        Arc::clone(&self.core.lock().open)
    }

    /// Runs `ask` on the decider, under the lock.
    pub fn with_leader<T>(&self, ask: impl FnOnce(&mut PartitionLeader) -> T) -> T {
        ask(&mut self.core.lock().leader)
    }

    /// Replicas on brokers that are in service.
    pub fn live_replicas(&self) -> usize {
        self.core.lock().leader.cursors().live_replicas()
    }

    /// Removes the state of producers without batches for `expiration_ms`.
    pub fn expire_producers(&self, expiration_ms: u64, now: TimestampMs) {
        self.core.lock().leader.expire_producers(expiration_ms, now);
    }

    /// Applies a new log start offset from the metadata, at most up to the high watermark. The
    /// metadata can be further: a later leader may have appended and deleted records while this
    /// broker was cut off.
    pub fn move_log_start(&self, to: Offset) {
        let mut core = self.core.lock();
        let high_watermark = core.leader.cursors().high_watermark();
        core.leader.move_log_start(to.min(high_watermark));
    }

    /// Applies the log start offset of `chain`, unless a link has reopened the log since this
    /// leader's epoch.
    pub(crate) fn follow_log_start(&self, chain: &Chain) {
        if !chain.is_reopened_since(self.marks().epoch) {
            self.move_log_start(chain.log_start());
        }
    }

    /// The in-sync replicas, including this broker.
    pub fn in_sync(&self) -> Vec<ReplicaId> {
        let core = self.core.lock();
        let followers = core.followers.as_ref();
        let now = self.context.clock.uptime();
        let followers = followers.map(|followers| followers.in_sync(now)).unwrap_or_default();
        [self.me].into_iter().chain(followers).collect()
    }

    /// The followers that are not in sync, if there are any.
    pub fn laggards(&self) -> Option<OutOfSync> {
        let core = self.core.lock();
        if core.closed.is_some() {
            return None;
        }
        let followers = core.followers.as_ref()?;
        let members = followers.behind(self.context.clock.uptime());
        let partition = self.id();
        let epoch = core.leader.epoch();
        (!members.is_empty()).then_some(OutOfSync { partition, epoch, replicas: members })
    }

    pub fn is_rolling(&self) -> bool {
        matches!(self.core.lock().leader.phase(), Phase::Draining(_) | Phase::Proposed(_))
    }

    /// Whether it accepts no appends any more.
    pub fn is_closed(&self) -> bool {
        self.core.lock().closed.is_some()
    }

    /// Notifies `watcher` when the partition is closed, or now if it is.
    pub fn watch_closing(&self, watcher: &Arc<Notify>) {
        let mut core = self.core.lock();
        if core.closed.is_some() {
            return watcher.notify_one();
        }
        core.until_closed.push(watcher);
    }

    pub fn me(&self) -> ReplicaId {
        self.me
    }
}

impl Core {
    fn wait_for(&mut self, end: Offset, appended: Appended, acks: Acks, answer: Answer) {
        match acks {
            Acks::None => answer.send(Ok(appended)),
            Acks::Leader => self.flushed.push(Ack { end, appended, answer }),
            Acks::All => self.committed.push(Ack { end, appended, answer }),
        }
    }
}
