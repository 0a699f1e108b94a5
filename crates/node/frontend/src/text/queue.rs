//! The cursor of GET: all clients of a topic share it, whichever node they use.
//!
//! The cursor is the committed offset of the group `walrus.get.<topic>`, and the coordinator of
//! that group returns the entries. The cursor moves when a response is sent, and is committed
//! within 100 ms. So entries can be returned twice after a crash, and none is skipped. If the
//! client is connected to another node, the entry is lent: the cursor stays before it until that
//! node confirms the delivery.

use std::{
    collections::{BTreeMap, HashMap, VecDeque},
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex as ShortLock;
use tokio::{sync::Mutex, time::Instant};
use tracing::{debug, warn};
use walrus_broker::{TopicView, partition::Partition, rpc::RequestError};
use walrus_groups::CURSOR_PREFIX;
use walrus_types::{Offset, PartitionIndex, TopicId, TopicPartition, batch, limits, planted};
use walrus_wire::records::Records;

use super::{
    cursor::{self, CursorError},
    leader_read,
};
use crate::frontend::Frontend;

/// How often moved cursors are committed.
const COMMIT_EVERY: Duration = Duration::from_millis(100);
/// Bytes per read of a partition; a read returns at least one batch.
const READ_BYTES: u32 = 256 << 10;
/// If another node does not confirm the delivery of an entry in this time, it is returned again.
pub(super) const LENT_MAX: Duration = Duration::from_secs(5);
/// Most unconfirmed entries of a topic.
const LENT_COUNT_MAX: usize = 1024;
/// Before a cursor moves to another node, how long it waits for unconfirmed entries.
const SETTLING_MAX: Duration = Duration::from_secs(1);

/// The cursors of all topics that clients read with GET.
#[derive(Debug, Default)]
pub struct TextCursors {
    topics: ShortLock<HashMap<TopicId, Arc<Mutex<Queue>>>>,
    /// The number of [`Hold`]s. While it is not 0, GET returns no entries here.
    held: Arc<AtomicUsize>,
    /// Locked during a commit. A commit takes the moved offsets out of their queue, so a second one
    /// would find nothing to do and return before they are durable.
    committing: Mutex<()>,
    /// Whether the last commit before shutdown is done.
    stopped: AtomicBool,
}

/// Stops GET on this node until it is dropped.
#[derive(Debug)]
pub struct Hold(Arc<AtomicUsize>);

impl Drop for Hold {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::AcqRel);
    }
}

/// One topic's cursor.
#[derive(Debug, Default)]
struct Queue {
    name: String,
    /// The partition that stores the cursor.
    coordinator: Weak<Partition>,
    /// The next offset of each partition; empty until the cursor is loaded.
    next: BTreeMap<i32, Offset>,
    /// Entries that are read ahead, of one partition at a time.
    ready: VecDeque<Entry>,
    /// Unconfirmed entries on other nodes, by partition and offset.
    lent: BTreeMap<(i32, Offset), LentEntry>,
    /// The partition to read first.
    turn: i32,
    /// Partitions whose cursor moved since the last commit.
    moved: BTreeMap<i32, Offset>,
}

/// An entry with its partition and offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) partition: i32,
    pub(super) offset: Offset,
    pub(super) entry: Bytes,
}

#[derive(Debug)]
struct LentEntry {
    entry: Bytes,
    until: Instant,
}

/// Why there is no next entry.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum QueueError {
    /// This node is not the coordinator of the cursor; retry at the coordinator.
    #[error("{0}")]
    NotHere(String),
    /// The log could not be read, or the cursor not loaded.
    #[error("{0}")]
    Failed(String),
}

impl From<CursorError> for QueueError {
    fn from(why: CursorError) -> Self {
        match why {
            CursorError::NotHere(why) => Self::NotHere(why),
            CursorError::Failed(why) => Self::Failed(why),
        }
    }
}

impl From<RequestError> for QueueError {
    fn from(why: RequestError) -> Self {
        match why {
            RequestError::NotHere(why) => Self::NotHere(why),
            RequestError::Failed(why) => Self::Failed(why),
        }
    }
}

impl TextCursors {
    /// The next entry, for a client of this node; `None` if there is none.
    pub(super) async fn next(
        &self,
        frontend: &Arc<Frontend>,
        topic: &TopicView,
    ) -> Result<Option<Bytes>, QueueError> {
        let mut queue = self.queue(topic.id()).lock_owned().await;
        self.ready(&mut queue, frontend, topic).await?;
        let next = queue.take(frontend, topic, Instant::now()).await?;
        Ok(next.map(|next| next.entry))
    }

    /// The next entry, for a client of another node. That node confirms it with [`Self::settle`].
    pub(super) async fn lend(
        &self,
        frontend: &Arc<Frontend>,
        topic: &TopicView,
    ) -> Result<Option<Entry>, QueueError> {
        let mut queue = self.queue(topic.id()).lock_owned().await;
        self.ready(&mut queue, frontend, topic).await?;
        if queue.lent.len() >= LENT_COUNT_MAX {
            let why = format!("the delivery of {LENT_COUNT_MAX} entries is not confirmed yet");
            return Err(QueueError::NotHere(why));
        }
        let now = Instant::now();
        let Some(next) = queue.take(frontend, topic, now).await? else { return Ok(None) };
        queue.lend(&next, now);
        Ok(Some(next))
    }

    /// Confirms the delivery of an entry by another node.
    pub(super) async fn settle(&self, topic: TopicId, partition: i32, offset: Offset) {
        let queue = self.topics.lock().get(&topic).cloned();
        let Some(queue) = queue else { return };
        queue.lock().await.settle((partition, offset));
    }

    fn queue(&self, topic: TopicId) -> Arc<Mutex<Queue>> {
        Arc::clone(self.topics.lock().entry(topic).or_default())
    }

    /// Loads the cursor if necessary, and checks that this node is its coordinator.
    async fn ready(
        &self,
        queue: &mut Queue,
        frontend: &Arc<Frontend>,
        topic: &TopicView,
    ) -> Result<(), QueueError> {
        if self.held.load(Ordering::Acquire) > 0 {
            return Err(QueueError::NotHere("the GET cursor is moving to another node".into()));
        }
        let group = group_of(&topic.topic.name);
        let coordinator = cursor::partition(frontend, &group).await?;
        if coordinator.is_rolling() {
            return Err(QueueError::NotHere("the GET cursor may be moving to another node".into()));
        }
        queue.load(frontend, topic, &coordinator).await
    }

    /// Stops GET until the returned value is dropped, and commits all cursors, so that the next
    /// coordinator continues exactly there.
    pub async fn hold(&self, frontend: &Arc<Frontend>) -> Hold {
        self.held.fetch_add(1, Ordering::AcqRel);
        let hold = Hold(Arc::clone(&self.held));
        let until = Instant::now() + SETTLING_MAX;
        while self.has_unconfirmed().await && Instant::now() < until {
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        self.commit(frontend).await;
        hold
    }

    /// Call this before the offsets of `group` change by other means than GET. If the group is a
    /// cursor, GET waits until the returned value is dropped, and then loads the cursor again.
    pub async fn reload(&self, frontend: &Frontend, group: &str) -> Option<impl Send + use<>> {
        let topic = frontend.broker.topic_by_name(group.strip_prefix(CURSOR_PREFIX)?)?;
        let mut queue = self.queue(topic.id()).lock_owned().await;
        *queue = Queue::default();
        Some(queue)
    }

    async fn has_unconfirmed(&self) -> bool {
        let queues: Vec<_> = self.topics.lock().values().cloned().collect();
        for queue in queues {
            if !queue.lock().await.lent.is_empty() {
                return true;
            }
        }
        false
    }

    /// Commits moved cursors every 100 ms, and a last time at shutdown.
    pub async fn run(frontend: Arc<Frontend>) {
        loop {
            let stopping = tokio::select! {
                () = tokio::time::sleep(COMMIT_EVERY) => false,
                () = frontend.broker.draining() => true,
            };
            frontend.text_cursors.commit(&frontend).await;
            if stopping {
                frontend.text_cursors.stopped.store(true, Ordering::Release);
                return;
            }
        }
    }

    /// Whether the last commit before shutdown is done.
    pub fn has_stopped(&self) -> bool {
        self.stopped.load(Ordering::Acquire)
    }

    /// Commits all cursors that moved, and waits for a commit that is in progress.
    pub async fn commit(&self, frontend: &Arc<Frontend>) {
        let _alone = self.committing.lock().await;
        let queues: Vec<_> = self.topics.lock().values().cloned().collect();
        for queue in queues {
            let (name, moved) = {
                let mut queue = queue.lock().await;
                (queue.name.clone(), std::mem::take(&mut queue.moved))
            };
            if moved.is_empty() {
                continue;
            }
            let Err(why) = cursor::keep(frontend, &group_of(&name), &name, &moved).await else {
                continue;
            };
            let mut queue = queue.lock().await;
            // While this node leads the partition, for example with a late lease, nobody else has
            // returned entries. Loading the cursor again would repeat the last ones.
            if queue.coordinator.upgrade().is_none_or(|partition| partition.is_closed()) {
                debug!(topic = name, %why, "a GET cursor moved to another node");
                queue.coordinator = Weak::new();
                continue;
            }
            if let CursorError::Failed(why) = why {
                warn!(
                    topic = name,
                    why,
                    "a GET cursor could not be committed and is tried again; after a crash, GET may return entries twice"
                );
            }
            for (partition, offset) in moved {
                // Keep offsets that moved meanwhile.
                queue.moved.entry(partition).or_insert(offset);
            }
        }
    }

    /// Removes the cursor of a deleted topic.
    pub fn forget_topic(&self, topic: TopicId) {
        self.topics.lock().remove(&topic);
    }
}

impl Queue {
    /// Lends an entry to another node.
    fn lend(&mut self, next: &Entry, now: Instant) {
        let Entry { partition, offset, entry } = next;
        let lent = LentEntry { entry: entry.clone(), until: now + LENT_MAX };
        self.lent.insert((*partition, *offset), lent);
        self.pass(*partition);
    }

    fn settle(&mut self, at: (i32, Offset)) {
        if self.lent.remove(&at).is_some() {
            self.pass(at.0);
        }
    }

    /// Loads the committed cursor. If this node lost the leadership of `coordinator`, the partition
    /// that stores the cursor, everything is loaded again, because another node may have returned
    /// entries.
    async fn load(
        &mut self,
        frontend: &Arc<Frontend>,
        topic: &TopicView,
        coordinator: &Arc<Partition>,
    ) -> Result<(), QueueError> {
        if !self.is_of(coordinator) {
            *self = Self::default();
        }
        let partitions = topic.topic.partitions();
        if self.next.len() == partitions.len() {
            return Ok(());
        }
        self.name = topic.topic.name.to_string();
        let committed = cursor::read(frontend, &group_of(&self.name), &self.name).await?;
        for (PartitionIndex(index), chain) in partitions {
            let start = chain.log_start();
            let next = committed.get(index).copied().unwrap_or(start);
            self.next.entry(*index).or_insert(next);
        }
        self.coordinator = Arc::downgrade(coordinator);
        Ok(())
    }

    fn is_of(&self, coordinator: &Arc<Partition>) -> bool {
        self.coordinator.upgrade().is_some_and(|known| Arc::ptr_eq(&known, coordinator))
    }

    /// Takes the next entry and moves the cursor. Entries whose delivery was not confirmed in time
    /// come first.
    async fn take(
        &mut self,
        frontend: &Arc<Frontend>,
        topic: &TopicView,
        now: Instant,
    ) -> Result<Option<Entry>, QueueError> {
        let late = self.lent.iter().find(|(_, lent)| lent.until <= now);
        if let Some(at) = late.map(|(at, _)| *at) {
            let lent = self.lent.remove(&at).expect("it was just found");
            self.pass(at.0);
            return Ok(Some(Entry { partition: at.0, offset: at.1, entry: lent.entry }));
        }
        if self.ready.is_empty() {
            self.fill(frontend, topic).await?;
        }
        let Some(next) = self.ready.pop_front() else { return Ok(None) };
        let before = self.next.insert(next.partition, next.offset.plus(1));
        if planted::is("handed-out-twice")
            && next.offset.0 % 50 == 49
            && before.is_none_or(|before| before <= next.offset)
        {
            self.ready.push_front(next.clone());
        }
        self.pass(next.partition);
        Ok(Some(next))
    }

    /// Marks the cursor of `partition` as moved, at most up to the first unconfirmed entry.
    fn pass(&mut self, partition: i32) {
        let first = self.lent.range((partition, Offset(i64::MIN))..).next();
        let first = first.filter(|((of, _), _)| *of == partition).map(|((_, offset), _)| *offset);
        let to = first.or_else(|| self.next.get(&partition).copied());
        if let Some(to) = to {
            self.moved.insert(partition, to);
        }
    }

    /// Reads entries of the next partition that has some.
    async fn fill(
        &mut self,
        frontend: &Arc<Frontend>,
        topic: &TopicView,
    ) -> Result<(), QueueError> {
        let partitions = i32::try_from(self.next.len()).unwrap_or(i32::MAX);
        for step in 0..partitions {
            let index = (self.turn + step) % partitions;
            if self.fill_from(frontend, topic, index).await? {
                self.turn = (index + 1) % partitions;
                return Ok(());
            }
        }
        Ok(())
    }

    async fn fill_from(
        &mut self,
        frontend: &Arc<Frontend>,
        topic: &TopicView,
        index: i32,
    ) -> Result<bool, QueueError> {
        let id = TopicPartition { topic: topic.id(), partition: PartitionIndex(index) };
        let mut cursor = self.next.get(&index).copied().unwrap_or_default();
        // Markers, aborted transactions and the ends of compacted segments have no entries.
        while self.ready.is_empty() {
            let read = leader_read::read_anywhere(&frontend.broker, id, cursor, READ_BYTES).await?;
            // `from` is greater than the cursor if retention deleted entries.
            let Some((from, pieces)) = read else { return Ok(false) };
            for bytes in &pieces {
                self.unpack(index, from, bytes)?;
            }
            let last = pieces.last().and_then(|bytes| batch::batches(bytes).flatten().last());
            let Some((last, _)) = last.filter(|(last, _)| last.end() > cursor) else { break };
            cursor = last.end();
            if self.ready.is_empty() {
                // Otherwise each GET would read them again, and they would count as lag.
                self.next.insert(index, cursor);
                self.pass(index);
            }
        }
        Ok(!self.ready.is_empty())
    }

    fn unpack(&mut self, partition: i32, from: Offset, bytes: &[u8]) -> Result<(), QueueError> {
        let damaged = |why: &dyn std::fmt::Display| QueueError::Failed(why.to_string());
        for batch in batch::batches(bytes) {
            let (header, batch) = batch.map_err(|why| damaged(&why))?;
            if header.is_control() {
                continue;
            }
            let records = Records::decode(batch, limits::INFLATED_BYTES_MAX);
            let records = records.map_err(|why| damaged(&why))?;
            for record in &records {
                let record = record.map_err(|why| damaged(&why))?;
                if record.offset >= from {
                    let entry = Bytes::copy_from_slice(record.value.unwrap_or_default());
                    self.ready.push_back(Entry { partition, offset: record.offset, entry });
                }
            }
        }
        Ok(())
    }
}

/// The group whose committed offsets are the cursor of a topic.
pub(super) fn group_of(topic: &str) -> String {
    format!("{CURSOR_PREFIX}{topic}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(partition: i32, offset: i64) -> Entry {
        Entry { partition, offset: Offset(offset), entry: Bytes::from_static(b"x") }
    }

    /// A queue that delivered the entries of partition 0 before `next`.
    fn at(next: i64) -> Queue {
        Queue { next: BTreeMap::from([(0, Offset(next))]), ..Queue::default() }
    }

    #[test]
    fn the_cursor_stays_before_entries_whose_delivery_is_unconfirmed() {
        let mut queue = at(5);
        let now = Instant::now();
        for offset in [2, 3, 4] {
            queue.lend(&entry(0, offset), now);
        }
        queue.lend(&entry(1, 0), now);
        for (settled, cursor) in [(3, 2), (2, 4), (4, 5), (4, 5)] {
            queue.settle((0, Offset(settled)));
            assert_eq!(queue.moved[&0], Offset(cursor), "after {settled}");
        }
    }
}
