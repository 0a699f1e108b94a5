//! One segment that this broker stores for another leader.
//!
//! A lock protects the decider and the connection for answers, so batches have the same order in
//! the decider and in the store. Flush callbacks run on the WAL thread: they only update offsets,
//! queue an answer, or start a task.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use tokio::sync::{Notify, oneshot};
use tracing::{error, warn};
use walrus_replication::{
    Append, FenceAnswer, Fences, Flushed, NoAnswer, OnDisk, Position, ProducerTable, Refusal,
    ReplicaSegment, Sealing, Taken,
};
use walrus_storage::{
    segment::{Admission, AppendError, Segment},
    wal::{Lsn, WalFailed},
};
use walrus_types::{Offset, SegmentId, StorageId, TopicPartition, batch::BatchHeader};

use super::Replicas;
use crate::{
    peer::{
        append::{AnswerMessage, AppendAnswer},
        server::ReplySender,
    },
    watchers::{Watcher, Watchers},
};

/// An open segment.
#[derive(Debug)]
pub(super) struct Replica {
    id: SegmentId,
    segment: Arc<Segment>,
    home: Weak<Replicas>,
    core: Mutex<Core>,
    /// Notified when the previous segment is complete, so that its producer state is available.
    previous_whole: Notify,
}

/// The state behind the lock.
#[derive(Debug)]
struct Core {
    decider: ReplicaSegment,
    /// The leader's last connection. If a batch is flushed after its connection was lost, the
    /// answer goes to the current one.
    back: Option<ReplySender>,
    /// Whether it got appends since the process started.
    is_in_use: bool,
    todo: Todo,
    /// Whether a task works on `todo`.
    is_ending: bool,
    /// Whether a task looks for the producer state.
    is_searching_table: bool,
    /// Whether it was dropped; nothing more is done for it.
    is_closed: bool,
    /// Fetches of consumers that wait for more to read.
    watchers: Watchers,
}

/// What remains to be done after the seal, in this order.
#[derive(Debug, Default)]
struct Todo {
    cut: Option<Offset>,
    pull: bool,
    finish: Option<Offset>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Truncate records past this offset.
    Cut(Offset),
    /// Copy missing records.
    Pull,
    /// Write the producer state and seal the file.
    Finish(Offset),
}

/// Why an append or a position request was not accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NotTaken {
    /// Refused by the decider or the store.
    Refused(Refusal),
    /// The segment was dropped meanwhile.
    Closed,
}

impl From<Refusal> for NotTaken {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Marks {
    /// The log end offset.
    pub(super) end: Offset,
    /// Everything below is on this disk.
    pub(super) durable: Offset,
    /// Everything below is committed and on this disk.
    pub(super) readable: Offset,
    /// The end of a sealed segment.
    pub(super) sealed: Option<Offset>,
}

impl Replica {
    pub(super) fn new(
        id: SegmentId,
        segment: Arc<Segment>,
        decider: ReplicaSegment,
        home: Weak<Replicas>,
    ) -> Arc<Self> {
        let core = Core {
            decider,
            back: None,
            is_in_use: false,
            todo: Todo::default(),
            is_ending: false,
            is_searching_table: false,
            is_closed: false,
            watchers: Watchers::default(),
        };
        Arc::new(Self { id, segment, home, core: Mutex::new(core), previous_whole: Notify::new() })
    }

    pub(super) fn id(&self) -> SegmentId {
        self.id
    }

    pub(super) fn partition(&self) -> TopicPartition {
        self.id.partition
    }

    pub(super) fn segment(&self) -> &Arc<Segment> {
        &self.segment
    }

    pub(super) fn marks(&self) -> Marks {
        let core = self.core.lock();
        Marks {
            end: core.decider.end(),
            durable: core.decider.durable_end(),
            readable: core.decider.readable_end(),
            sealed: core.decider.sealed_end(),
        }
    }

    /// Runs `look` on the decider; `None` after the segment was dropped.
    pub(super) fn with_decider<T>(&self, look: impl FnOnce(&ReplicaSegment) -> T) -> Option<T> {
        let core = self.core.lock();
        (!core.is_closed).then(|| look(&core.decider))
    }

    /// Notifies `watcher` at the next change. Returns false if more than `from` can be read already,
    /// or if another segment follows.
    pub(super) fn watch(&self, from: Offset, watcher: &Arc<impl Watcher>) -> bool {
        let mut core = self.core.lock();
        let waits = !core.is_closed
            && core.decider.sealed_end().is_none()
            && core.decider.readable_end() <= from;
        if waits {
            core.watchers.push(watcher);
        }
        waits
    }

    /// Whether it got appends since the process started.
    pub(super) fn is_in_use(&self) -> bool {
        self.core.lock().is_in_use
    }

    pub(super) fn is_closed(&self) -> bool {
        self.core.lock().is_closed
    }

    /// Handles an append or a position request. `None` means that the answer follows after the
    /// flush.
    pub(super) fn append(
        self: &Arc<Self>,
        append: &Append,
        batch: Option<(BatchHeader, Bytes)>,
        fences: &RwLock<Fences>,
        back: &ReplySender,
    ) -> Result<Option<Position>, NotTaken> {
        let mut core = self.core.lock();
        if core.is_closed {
            return Err(NotTaken::Closed);
        }
        // Locked until the store has the batch: see `Replicas::fences`.
        let fences = fences.read();
        let Some((header, bytes)) = batch else {
            let position = core.decider.ask(append, &fences, 0)?;
            self.segment.note_committed(append.high_watermark);
            core.reply_on(back);
            return Ok(Some(position));
        };
        let taken = core.decider.append(append, &header, &fences, 0)?;
        self.segment.note_committed(append.high_watermark);
        core.reply_on(back);
        match taken {
            Taken::Known(position) => Ok(Some(position)),
            Taken::Store { end } => {
                let replica = Arc::clone(self);
                let done = move |outcome| match outcome {
                    Ok(_lsn) => replica.flushed(end),
                    Err(why) => replica.failed(&why),
                };
                self.store(&mut core, bytes, end, done)?;
                Ok(None)
            }
        }
    }

    /// Stores a batch from another replica. `flushed` is notified when it is durable, and dropped
    /// if that fails. Returns the log end offset.
    pub(super) fn copy(
        self: &Arc<Self>,
        storage: StorageId,
        header: &BatchHeader,
        bytes: Bytes,
        upto: Offset,
        fences: &RwLock<Fences>,
        flushed: oneshot::Sender<()>,
    ) -> Result<Offset, NotTaken> {
        let mut core = self.core.lock();
        if core.is_closed {
            return Err(NotTaken::Closed);
        }
        let fences = fences.read();
        if let Taken::Store { end } = core.decider.copy(storage, header, upto, &fences)? {
            let replica = Arc::clone(self);
            let done = move |outcome| match outcome {
                Ok(_lsn) => {
                    replica.flushed(end);
                    // The caller may have timed out.
                    let _heard = flushed.send(());
                }
                Err(why) => replica.failed(&why),
            };
            self.store(&mut core, bytes, end, done)?;
        } else {
            // The batch exists already; the caller waits for its durability at the end.
            let _heard = flushed.send(());
        }
        Ok(core.decider.end())
    }

    /// Passes an accepted batch to the store, or reverts the decision.
    fn store(
        &self,
        core: &mut Core,
        bytes: Bytes,
        end: Offset,
        done: impl FnOnce(Result<Lsn, WalFailed>) + Send + 'static,
    ) -> Result<(), NotTaken> {
        let refused = match self.segment.append_with(bytes, Admission::WithinLimits, done) {
            Ok(stored) => {
                assert_eq!(stored.end, end, "the store and the replica disagree on the log end");
                return Ok(());
            }
            Err(refused) => refused,
        };
        core.decider.retract();
        match refused {
            // The store has room again soon. A batch that is too large for this WAL never fits: the
            // leader then sees a lagging follower.
            AppendError::Busy | AppendError::Full => Err(Refusal::Busy.into()),
            AppendError::TooLarge { .. } => {
                error!(segment = %self.id, why = %refused, "cannot store a batch of the leader: it is too large for this broker's WAL");
                Err(Refusal::Busy.into())
            }
            // Deleted; the metadata says whether the segment or the topic.
            AppendError::Pruned(_) => {
                core.close();
                Err(NotTaken::Closed)
            }
            AppendError::Unreadable(_) | AppendError::Failed(_) => {
                core.decider.failed();
                Err(Refusal::Failed.into())
            }
            AppendError::NotABatch { .. }
            | AppendError::OtherEpoch { .. }
            | AppendError::NotNext { .. }
            | AppendError::Sealed { .. } => {
                error!(segment = %self.id, why = %refused, "the store and the replica disagree on the log end");
                core.decider.failed();
                Err(Refusal::Failed.into())
            }
        }
    }

    /// Called by the WAL thread: everything below `end` is durable.
    pub(super) fn flushed(self: &Arc<Self>, end: Offset) {
        let mut core = self.core.lock();
        if core.is_closed {
            return;
        }
        let Flushed { answer, finish } = core.decider.flushed(end);
        core.watchers.wake();
        if let (Some(position), Some(back)) = (answer, &core.back) {
            let answer = AppendAnswer::Position(position);
            back.answer(AnswerMessage { partition: self.partition(), answer });
        }
        if finish.is_some() {
            core.todo.finish = finish;
            self.go_on(&mut core);
        }
    }

    /// The WAL failed: accepted batches may or may not be on disk.
    fn failed(&self, why: &WalFailed) {
        let mut core = self.core.lock();
        core.decider.failed();
        warn!(segment = %self.id, %why, "replica failed: it accepts no more appends");
    }

    /// Applies the seal of the segment. With `is_lossy`, an operator accepted the loss of committed
    /// records, and the segment is dropped. Returns true when the seal is new and the segment is in
    /// use.
    ///
    /// # Panics
    /// When committed records would be truncated without `is_lossy`.
    pub(super) fn sealed(self: &Arc<Self>, end: Offset, is_lossy: bool) -> bool {
        let mut core = self.core.lock();
        if core.is_closed || core.decider.sealed_end().is_some() {
            return false;
        }
        if is_lossy && core.decider.readable_end() > end {
            walrus_types::rare::Branch::UnsafeSealLoses.reached();
            error!(
                segment = %self.id, %end, served = %core.decider.readable_end(),
                "committed records were lost by an operator's unsafe seal"
            );
            core.close();
            return core.is_in_use;
        }
        let Sealing { cut, pull, finish } = core.decider.sealed(end);
        core.watchers.wake();
        core.todo = Todo { cut, pull: pull.is_some(), finish };
        self.go_on(&mut core);
        core.is_in_use
    }

    /// Starts the task for `todo`, unless it is running.
    fn go_on(self: &Arc<Self>, core: &mut Core) {
        let Todo { cut, pull, finish } = &core.todo;
        if core.is_ending || (cut.is_none() && !pull && finish.is_none()) {
            return;
        }
        if let Some(home) = self.home.upgrade() {
            core.is_ending = true;
            home.start_end(Arc::clone(self));
        }
    }

    /// The next step; `None` ends the task.
    pub(super) fn next_step(&self) -> Option<Step> {
        let mut core = self.core.lock();
        if core.is_closed {
            core.todo = Todo::default();
        }
        let todo = &mut core.todo;
        let step = if let Some(end) = todo.cut.take() {
            Some(Step::Cut(end))
        } else if std::mem::take(&mut todo.pull) {
            Some(Step::Pull)
        } else {
            todo.finish.take().map(Step::Finish)
        };
        core.is_ending = step.is_some();
        step
    }

    /// The report for a controller that seals the segment.
    pub(super) fn answer_fence(&self, fences: &RwLock<Fences>) -> Result<FenceAnswer, NoAnswer> {
        let core = self.core.lock();
        core.decider.answer_fence(&fences.read())
    }

    /// A copy of the producer state.
    pub(super) fn producers(&self) -> Option<ProducerTable> {
        self.core.lock().decider.producers().cloned()
    }

    /// The producer state for the next segment; `None` unless this one is sealed at `end` and
    /// complete.
    pub(super) fn producers_at(&self, end: Offset) -> Option<ProducerTable> {
        let core = self.core.lock();
        let decider = &core.decider;
        let whole = decider.sealed_end() == Some(end) && decider.end() == end;
        if whole { decider.producers().cloned() } else { None }
    }

    /// Whether the producer state is missing and no task looks for it; the caller then does.
    pub(super) fn begin_table_search(&self) -> bool {
        let mut core = self.core.lock();
        let wants = !core.is_closed && core.decider.producers().is_none();
        wants && !std::mem::replace(&mut core.is_searching_table, true)
    }

    /// Whether the producer state is missing.
    pub(super) fn lacks_producers(&self) -> bool {
        let core = self.core.lock();
        !core.is_closed && core.decider.producers().is_none()
    }

    /// Sets the producer state if it matches the log end; otherwise returns it.
    pub(super) fn set_producers(&self, table: ProducerTable) -> Result<(), Box<ProducerTable>> {
        let mut core = self.core.lock();
        if core.is_closed || core.decider.producers().is_some() {
            return Ok(());
        }
        if table.end() != core.decider.end() {
            return Err(Box::new(table));
        }
        core.decider.learn_producers(table).map_err(|end| unreachable!("it ends at {end} too"))
    }

    /// Like [`Replica::set_producers`], with the last batches added under the lock.
    pub(super) fn set_producers_with(
        &self,
        table: ProducerTable,
        feed: impl FnOnce(&mut ProducerTable, Offset),
    ) -> bool {
        let mut core = self.core.lock();
        if core.is_closed || core.decider.producers().is_some() {
            return true;
        }
        let mut table = table;
        feed(&mut table, core.decider.end());
        core.decider.learn_producers(table).is_ok()
    }

    /// Waits until the previous segment is complete.
    pub(super) async fn wait_for_previous(&self) {
        self.previous_whole.notified().await;
    }

    /// The previous segment is complete.
    pub(super) fn previous_is_whole(&self) {
        self.previous_whole.notify_one();
    }

    /// This broker led the segment since the process started.
    pub(super) fn was_led(&self) {
        self.core.lock().is_in_use = true;
    }

    pub(super) fn close(&self) {
        self.core.lock().close();
        self.previous_whole.notify_one();
    }
}

impl Core {
    /// A message of the leader was accepted. It may have raised the high watermark.
    fn reply_on(&mut self, back: &ReplySender) {
        self.watchers.wake();
        self.back = Some(back.clone());
        self.is_in_use = true;
    }

    fn close(&mut self) {
        self.is_closed = true;
        self.back = None;
        self.watchers.wake();
        self.todo = Todo::default();
    }
}

/// Converts the store's values for the decider.
pub(super) fn on_disk(extent: &walrus_storage::segment::Extent) -> OnDisk {
    OnDisk { end: extent.end, bytes: extent.bytes, max_timestamp: extent.max_timestamp }
}
