//! Completes a segment after its seal: truncates records past the end, copies missing ones, writes
//! the producer state and seals the file.
//!
//! None of this is urgent, and a restart finds unfinished segments again:
//! [`Replicas::finish_all_sealed`] compares the chains with this disk. Nothing is truncated
//! before the `Roll` is applied, because until then another end may be decided, nor before
//! `surplus.rs` has saved the tail.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use tracing::{debug, error, info, warn};
use walrus_metadata::{Chain, Difference, Metadata, SegmentKey};
use walrus_replication::ReplicaSegment;
use walrus_storage::{
    segment::{CutError, ReadError, Segment, StateError},
    store::Stores,
    wal::Done,
};
use walrus_types::{NodeId, Offset, SegmentId, TopicId, TopicPartition};

use super::{
    Replicas,
    jobs::blocking,
    open::{OpenError, SegmentState, segment_state},
    segment::{Replica, Step},
};

/// Pause before a busy store is tried again.
const BUSY_PAUSE: Duration = Duration::from_millis(10);
/// Pause before a tail is copied again that the quarantine had no room for.
const SAVE_PAUSE: Duration = Duration::from_secs(5);
/// The first pause after a failed copy; it doubles after each failure.
const PULL_PAUSE_MIN: Duration = Duration::from_millis(50);
/// The longest pause after a failed copy.
const PULL_PAUSE_MAX: Duration = Duration::from_secs(5);
/// The leader seals the files of its own segments. After this time a sealed segment is checked
/// anyway.
const OWN_PATIENCE: Duration = Duration::from_secs(10);

impl Replicas {
    /// Applies a change of a partition's segments; `new` is `None` when the topic was deleted.
    /// Never blocks, and can be repeated.
    pub fn follow(self: &Arc<Self>, id: TopicPartition, old: Option<&Chain>, new: Option<&Chain>) {
        self.settle_partition(id);
        let Some(new) = new else { return };
        self.open_ahead(id, new);
        let base = new.open().key.base;
        self.next_tables.lock().retain(|of, table| *of != id || table.end() == base);
        for (key, leader) in ended_since(old, new) {
            let segment = key.of(id);
            if new.sealed().get(&key).is_some_and(|sealed| self.holds(sealed)) {
                self.repairs.is_member(segment);
            }
            if self.opened(segment).is_none() && new.is_member(key, self.me) {
                let own = leader == self.me.node;
                // If this broker had the only replica, nobody has more records.
                if !own || new.members(key).len() > 1 {
                    let is_led_here = own && new.unconfirmed(key).is_empty();
                    self.jobs.spawn(Arc::clone(self).finish_later(segment, is_led_here));
                }
            }
        }
        self.follow_gaps(id, old, new);
    }

    /// Applies the changes between the check at the start and `first`, from which on the caller
    /// [follows](Self::follow). A segment that was sealed between them would stay incomplete here.
    pub fn catch_up(self: &Arc<Self>, first: &Metadata) {
        let Some(old) = self.opened_with.lock().take() else { return };
        for difference in first.diff(&old) {
            if let Difference::Partition(id) = difference {
                let [old, new] =
                    [&*old, first].map(|metadata| metadata.partition(id).map(AsRef::as_ref));
                self.follow(id, old, new);
            }
        }
    }

    /// Opens a segment before its first append if this disk lacks the previous one: the producer
    /// state must then come from another broker, which may be gone later.
    fn open_ahead(self: &Arc<Self>, id: TopicPartition, chain: &Chain) {
        let open = chain.open();
        let keeps = open.leader.node != self.me.node
            && open.replicas.iter().any(|member| member.storage == self.me.storage);
        if keeps && chain.sealed().last().is_some_and(|(_, sealed)| !self.holds(sealed)) {
            let replicas = Arc::clone(self);
            let key = open.key;
            debug!(partition = %id, epoch = %key.epoch, "opening a segment before its first append");
            self.jobs.spawn(async move {
                let segment = key.of(id);
                if let Err(why) = replicas.replica(segment).await {
                    debug!(%segment, %why, "cannot open a replica yet; will retry at its first append");
                }
            });
        }
    }

    pub fn forget_topic(&self, topic: TopicId) {
        let of_topic = |id: &SegmentId| id.partition.topic == topic;
        let gone: Vec<Arc<Replica>> = {
            let mut slots = self.slots.write();
            let ids: Vec<SegmentId> = slots.keys().filter(|id| of_topic(id)).copied().collect();
            ids.iter().filter_map(|id| slots.remove(id)?.replica()).collect()
        };
        for replica in gone {
            replica.close();
        }
        self.next_tables.lock().retain(|id, _| id.topic != topic);
    }

    /// Converts the segment of a fenced leader on this broker into a replica. Its last appends may
    /// not be flushed yet.
    pub fn adopt(
        self: &Arc<Self>,
        id: TopicPartition,
        replica: ReplicaSegment,
        segment: Arc<Segment>,
    ) {
        assert_eq!(segment.id().partition, id, "a segment of another partition is adopted");
        let Some(replica) = self.take_over(segment.id(), replica, segment) else { return };
        let replicas = Arc::clone(self);
        self.jobs.spawn(async move {
            replicas.flush_adopted(std::slice::from_ref(&replica)).await;
        });
    }

    /// Waits until the segments of a fenced leader are flushed, then applies later metadata
    /// changes.
    pub(super) async fn flush_adopted(self: &Arc<Self>, adopted: &[Arc<Replica>]) {
        let ends: Vec<Offset> = adopted.iter().map(|replica| replica.marks().end).collect();
        match self.flush_behind().await {
            Ok(()) => {
                for (replica, end) in adopted.iter().zip(ends) {
                    replica.flushed(end);
                    self.settle(replica);
                }
            }
            Err(why) => warn!(%why, "cannot flush segments that this broker led"),
        }
    }

    /// Applies the metadata to all open segments of a partition.
    pub(super) fn settle_partition(self: &Arc<Self>, id: TopicPartition) {
        for replica in self.opened_of(id) {
            self.settle(&replica);
        }
    }

    /// Applies the metadata to an open segment.
    pub(super) fn settle(self: &Arc<Self>, replica: &Arc<Replica>) {
        let chain = self.chain(replica.partition());
        let id = replica.id();
        match segment_state(chain.as_deref(), id) {
            // The topic was deleted.
            SegmentState::Unknown if chain.is_none() => self.forget(replica),
            SegmentState::Open(_) | SegmentState::Unknown => {}
            SegmentState::Sealed(sealed) if self.is_member_in(chain.as_deref(), id) => {
                let key = SegmentKey::from(id);
                let is_lossy =
                    chain.as_ref().is_some_and(|chain| chain.losses().get(&key).is_some());
                if replica.sealed(sealed.end, is_lossy) {
                    self.open_next(chain.as_deref(), replica, sealed.end);
                }
                self.keep_table(chain.as_deref(), replica, sealed.end);
                if replica.is_closed() {
                    // Opened again from what the disk has.
                    self.forget(replica);
                    self.jobs.spawn(Arc::clone(self).finish_later(id, false));
                }
            }
            // Other brokers have the replicas; the copy here is not needed.
            SegmentState::Sealed(sealed) => {
                if replica.sealed(sealed.end, true) {
                    self.open_next(chain.as_deref(), replica, sealed.end);
                }
                self.forget(replica);
            }
            SegmentState::Dropped => {
                // An empty segment leaves its base offset and producer state to the next one.
                if chain.as_deref().is_some_and(|chain| was_empty(chain, id.base)) {
                    if replica.sealed(id.base, true) {
                        self.open_next(chain.as_deref(), replica, id.base);
                    }
                    self.keep_table(chain.as_deref(), replica, id.base);
                }
                self.forget(replica);
            }
        }
    }

    /// Opens the next segment of a partition that is in use. It has nothing on disk yet and takes
    /// over the producer state.
    fn open_next(self: &Arc<Self>, chain: Option<&Chain>, old: &Replica, end: Offset) {
        let Some(open) = chain.map(Chain::open).filter(|open| open.key.base == end) else { return };
        let id = open.key.of(old.partition());
        let keeps = open.replicas.iter().any(|member| member.node == self.me.node);
        if keeps && open.leader.node != self.me.node {
            drop(self.open_fresh(id));
        }
    }

    /// Keeps the producer state for the next segment if this broker leads it.
    fn keep_table(&self, chain: Option<&Chain>, old: &Replica, end: Offset) {
        let next = chain.map(Chain::open).filter(|open| open.key.base == end);
        if next.is_some_and(|open| open.leader.node == self.me.node)
            && let Some(table) = old.producers_at(end)
        {
            self.next_tables.lock().insert(old.partition(), table);
        }
    }

    /// Starts the task that completes a sealed segment. Never blocks.
    pub(super) fn start_end(self: &Arc<Self>, replica: Arc<Replica>) {
        self.jobs.spawn(Arc::clone(self).carry_out(replica));
    }

    async fn carry_out(self: Arc<Self>, replica: Arc<Replica>) {
        while let Some(step) = replica.next_step() {
            match step {
                Step::Cut(end) => self.cut(&replica, end).await,
                Step::Pull => self.pull_until_whole(&replica).await,
                Step::Finish(end) => self.finish(&replica, end).await,
            }
        }
    }

    async fn cut(self: &Arc<Self>, replica: &Arc<Replica>, end: Offset) {
        // No later step may run until this has succeeded, because the seal truncates too.
        loop {
            let turn = self.jobs.turn().await;
            let replicas = Arc::clone(self);
            let id = replica.id();
            if matches!(blocking(move || replicas.save_tail(id)).await, Ok(Ok(()))) {
                break;
            }
            drop(turn);
            self.jobs.retries.wait(SAVE_PAUSE).await;
            if replica.is_closed() {
                return;
            }
        }
        let segment = Arc::clone(replica.segment());
        walrus_types::rare::Branch::SealTruncates.reached();
        info!(segment = %replica.id(), %end, "truncating records beyond the seal");
        self.metrics.cut();
        self.store_until_done(replica, "truncate", move || {
            segment
                .truncate(end, Box::new(|_durable_with_the_seal| {}))
                .map(drop)
                .map_err(Unstored::from)
        })
        .await;
    }

    /// Copies missing records until the segment is complete or no longer needed here.
    async fn pull_until_whole(self: &Arc<Self>, replica: &Arc<Replica>) {
        let mut pause = PULL_PAUSE_MIN;
        loop {
            let marks = replica.marks();
            if replica.is_closed() || marks.sealed.is_none_or(|end| marks.end >= end) {
                return;
            }
            let pulled = {
                let _turn = self.jobs.pull_turn().await;
                self.pull(replica).await
            };
            match pulled {
                Ok(()) => pause = PULL_PAUSE_MIN,
                Err(why) => {
                    walrus_types::rare::Branch::SealPullFailed.reached();
                    debug!(segment = %replica.id(), %why, "cannot copy missing records from another replica; will retry");
                    self.jobs.retries.wait(pause).await;
                    pause = (pause * 2).min(PULL_PAUSE_MAX);
                }
            }
            // It may have been deleted, or moved to other brokers.
            self.settle(replica);
        }
    }

    async fn finish(self: &Arc<Self>, replica: &Arc<Replica>, end: Offset) {
        if end > replica.id().base {
            let table = match replica.producers() {
                Some(table) => Some(table),
                None => self.table_of_whole(replica, end).await,
            };
            let segment = Arc::clone(replica.segment());
            let state = table.map(|table| table.encode());
            let state = state.map(Bytes::from);
            let done = self
                .store_until_done(replica, "finish", move || {
                    if let Some(state) = &state {
                        let made_again: Done = Box::new(|_durable_or_made_again| {});
                        segment.write_state(state.clone(), made_again)?;
                    }
                    segment.seal(end)?;
                    Ok(())
                })
                .await;
            if !done {
                return;
            }
            debug!(segment = %replica.id(), %end, "segment sealed and complete");
        }
        // The next segment must be open before this one is dropped, because it takes the producer
        // state from here.
        if replica.is_in_use() {
            self.open_next(self.chain(replica.partition()).as_deref(), replica, end);
        }
        for next in self.opened_of(replica.partition()) {
            if next.id().base == end {
                next.previous_is_whole();
                self.start_table_search(&next);
            }
        }
        self.forget(replica);
    }

    /// Repeats `work` while the store is busy. Returns false when it fails.
    async fn store_until_done(
        &self,
        replica: &Arc<Replica>,
        what: &str,
        work: impl Fn() -> Result<(), Unstored> + Send + Sync + 'static,
    ) -> bool {
        let work = Arc::new(work);
        while !replica.is_closed() {
            let turn = self.jobs.turn().await;
            let work = Arc::clone(&work);
            let outcome = blocking(move || work()).await;
            let outcome = outcome.unwrap_or_else(|why| Err(Unstored::Never(why.to_string())));
            drop(turn);
            match outcome {
                Ok(()) => return true,
                Err(Unstored::Busy) => self.jobs.retries.wait(BUSY_PAUSE).await,
                Err(Unstored::Gone) => {
                    self.forget(replica);
                    return false;
                }
                Err(Unstored::Never(why)) => {
                    error!(segment = %replica.id(), why, "cannot {what} a sealed segment");
                    return false;
                }
            }
        }
        false
    }

    /// Starts [`Replicas::finish_later`] without a delay.
    pub(crate) fn finish_soon(self: &Arc<Self>, id: SegmentId) {
        self.jobs.spawn(Arc::clone(self).finish_later(id, false));
    }

    /// Completes a sealed segment that is not open, if necessary.
    pub(super) async fn finish_later(self: Arc<Self>, id: SegmentId, own: bool) {
        if own {
            tokio::time::sleep(OWN_PATIENCE).await;
        }
        let store = self.store.clone();
        match blocking(move || is_sealed(&store, id)).await {
            Ok(true) => {}
            Ok(false) => self.finish_sealed(id).await,
            Err(why) => debug!(segment = %id, %why, "cannot check a sealed segment now"),
        }
    }

    /// Opens a sealed segment, which starts its completion.
    async fn finish_sealed(self: &Arc<Self>, id: SegmentId) {
        match self.replica(id).await {
            Ok(_) | Err(OpenError::NotReplica | OpenError::Led) => {}
            Err(OpenError::Unreadable(why)) => {
                error!(segment = %id, %why, "cannot read a sealed segment");
            }
        }
    }

    /// Reports the only replicas that lack records to the scrubber, which has them completed if the
    /// bucket has the records. Blocks on the disk.
    pub(crate) fn report_all_shortened(&self) {
        for (partition, chain) in self.state().partitions() {
            let mut only_here = BTreeMap::new();
            for (key, sealed) in chain.sealed() {
                if *sealed.replicas == [self.me] {
                    only_here.insert(key.of(partition), sealed.bytes);
                }
            }
            report_shortened(&self.store, &only_here);
        }
    }

    /// Completes the sealed segments that this disk shares with others.
    pub(super) async fn finish_all_sealed(self: Arc<Self>) {
        for (partition, chain) in self.state().partitions() {
            let mut held = BTreeMap::new();
            for (key, sealed) in chain.sealed() {
                let is_only = *sealed.replicas == [self.me];
                let is_own_work =
                    is_only && sealed.leader == self.me.node && chain.gaps().get(key).is_none();
                if !is_own_work && chain.is_member(*key, self.me) {
                    held.insert(key.of(partition), sealed.bytes);
                }
            }
            tokio::task::consume_budget().await;
            if held.is_empty() {
                continue;
            }
            let store = self.store.clone();
            let checked = blocking(move || unfinished(&store, &held));
            for id in checked.await.unwrap_or_default() {
                self.finish_sealed(id).await;
            }
        }
    }
}

/// Those of a partition's segments whose files are not sealed, newest first. `held` has their sizes
/// in the metadata. Blocks on the disk.
///
/// Older ones that have all their files and that size are not read: damage there is found by reads
/// and by the scrubber. The files alone prove nothing, because the index and the producer state
/// remain when a damaged write-ahead log takes the last records away.
pub(super) fn unfinished(store: &Stores, held: &BTreeMap<SegmentId, u64>) -> Vec<SegmentId> {
    let Some(newest) = held.keys().next_back() else { return Vec::new() };
    let complete = complete(store, held);
    let doubtful = held.keys().rev().filter(|id| *id == newest || !complete.contains(*id));
    doubtful.copied().filter(|id| !is_sealed(store, *id)).collect()
}

/// Reports those of a partition's segments as damaged whose files are shorter than `sizes` says.
/// Loads only those that lack a file or have another size. Blocks on the disk.
pub(super) fn report_shortened(store: &Stores, sizes: &BTreeMap<SegmentId, u64>) {
    let complete = complete(store, sizes);
    for (id, size) in sizes {
        // Health has a finding of its own for the segments of a lost disk.
        if complete.contains(id) || store.loss(*id).is_some() {
            continue;
        }
        // A file that ends inside a batch keeps the size in its index, and the store reports it.
        let segment = store.segment(*id);
        if !segment.bytes().is_ok_and(|bytes| bytes >= *size) {
            segment.report_damage();
        }
    }
}

/// Those of a partition's segments that have all their files and the size that `sizes` gives them.
fn complete(store: &Stores, sizes: &BTreeMap<SegmentId, u64>) -> BTreeSet<SegmentId> {
    let Some(first) = sizes.keys().next() else { return BTreeSet::new() };
    // Without the list each one is opened, which reports the error.
    BTreeSet::from_iter(store.complete_segments(first.partition, sizes).unwrap_or_default())
}

/// Segments of `new` that were open in `old` or had other replicas, with their leaders.
fn ended_since(old: Option<&Chain>, new: &Chain) -> Vec<(SegmentKey, NodeId)> {
    let mut ended: Vec<(SegmentKey, NodeId)> = Vec::new();
    let of = |key: SegmentKey| new.sealed().get(&key).map(|sealed| (key, sealed.leader));
    let Some(old) = old else {
        return new.sealed().iter().map(|(key, sealed)| (*key, sealed.leader)).collect();
    };
    ended.extend(new.regrouped_since(old).into_iter().filter_map(of));
    let mut before = new.open().key;
    while let Some((key, sealed)) = new.sealed().last_where(|key| *key < before) {
        if key.epoch < old.open().key.epoch {
            break;
        }
        if !ended.iter().any(|(there, _)| there == key) {
            ended.push((*key, sealed.leader));
        }
        before = *key;
    }
    ended
}

/// Whether a segment that began at `base` and has left the chain was sealed empty: another one
/// begins there, and that is no result of a compaction.
fn was_empty(chain: &Chain, base: Offset) -> bool {
    let last = chain.sealed().last_where(|key| key.base <= base);
    chain.open().key.base == base
        || last.is_some_and(|(key, _)| key.base == base && key.revision == 0)
}

/// Whether the file is sealed. May block on the disk.
fn is_sealed(store: &Stores, id: SegmentId) -> bool {
    // An unreadable segment is opened next, which reports the error.
    store.segment(id).is_sealed().unwrap_or(false)
}

/// Why the store did not do something.
#[derive(Debug)]
enum Unstored {
    /// The WAL queue is full: try again.
    Busy,
    /// The segment was deleted.
    Gone,
    /// A permanent failure.
    Never(String),
}

impl From<ReadError> for Unstored {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Pruned(_) => Self::Gone,
            ReadError::Damaged { .. } | ReadError::Below { .. } | ReadError::Io { .. } => {
                Self::Never(error.to_string())
            }
        }
    }
}

impl From<CutError> for Unstored {
    fn from(error: CutError) -> Self {
        match error {
            CutError::Busy => Self::Busy,
            CutError::Unreadable(error) => error.into(),
            CutError::Short { .. }
            | CutError::Sealed { .. }
            | CutError::InsideBatch { .. }
            | CutError::Failed(_) => Self::Never(error.to_string()),
        }
    }
}

impl From<StateError> for Unstored {
    fn from(error: StateError) -> Self {
        match error {
            StateError::Busy => Self::Busy,
            StateError::Pruned(_) => Self::Gone,
            StateError::Unreadable(error) => error.into(),
            // Producer state can be rebuilt from the batches.
            StateError::TooLarge { .. } | StateError::Failed(_) => Self::Never(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use walrus_metadata::{Command, Compact, CompactStep, Replace};
    use walrus_testing::cluster::{TestCluster, placement};
    use walrus_types::TimestampMs;

    use super::*;

    #[test]
    fn a_segment_that_compaction_has_replaced_was_not_empty() {
        // Epoch 1: [0, 5), epoch 2 wrote nothing, epoch 3: [5, 9), epoch 4 is open.
        let mut world = TestCluster::with_topics(&[("t", 1)]).upgraded();
        for end in [5, 5, 9] {
            world.roll("t", end, 0);
        }
        let partition = world.partition("t");
        let chain = |world: &TestCluster| Arc::clone(world.metadata.partition(partition).unwrap());
        let replace = Replace {
            inputs: chain(&world).sealed().iter().map(|(key, _)| *key).take(1).collect(),
            bytes: 1,
            max_timestamp: TimestampMs(0),
            digest: 7.into(),
            replicas: placement().replicas,
        };
        let steps = [CompactStep::Begin(placement().leader), CompactStep::Replace(replace)];
        for (run, step) in (0..).zip(steps) {
            world.apply(&Command::Compact(Box::new(Compact { partition, run, step })));
        }
        assert_eq!(
            [0, 5, 9].map(|base| was_empty(&chain(&world), Offset(base))),
            [false, true, true]
        );
    }
}
