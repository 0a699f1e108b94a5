//! A partition as a consumer reads it on this broker: from its leader, or from a follower in the
//! consumer's rack (KIP-392).
//!
//! The leader sends a consumer to a follower that is in sync and has its offset. A follower that
//! lags, is cut off, or lacks the offset answers that it is not the leader, so the consumer returns.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_metadata::{Chain, Metadata};
use walrus_replication::{Aborted, ReplicaId};
use walrus_types::{NodeId, Offset, PartitionIndex, TopicPartition};

use super::{EpochDeadline, Marks, Partition, contact::is_cut_off, registry::Unavailable};
use crate::{
    broker::{Broker, TopicView},
    replica::Follower,
    watchers::Watcher,
};

/// The pause before a follower that is not ready is looked at again.
const LOOK_AGAIN: Duration = Duration::from_millis(10);

#[derive(Debug, Clone)]
pub enum Served {
    Leader(Arc<Partition>),
    Follower(Follower),
}

impl Served {
    /// The partition for a consumer that reads at `from` in `rack`, which is empty if it names none.
    ///
    /// # Errors
    /// [`Unavailable`].
    pub async fn open(
        broker: &Arc<Broker>,
        topic: &TopicView,
        index: i32,
        rack: &str,
        from: Offset,
        patience: EpochDeadline,
    ) -> Result<Self, Unavailable> {
        let id = TopicPartition { topic: topic.id(), partition: PartitionIndex(index) };
        let me = broker.identity.node;
        loop {
            let metadata = broker.metadata();
            let follows =
                metadata.partition(id).is_some_and(|chain| chain.open().leader.node != me);
            if !follows || !is_in_rack(&metadata, me, rack) {
                return broker.partition(topic, index).await.map(Self::Leader);
            }
            let follower = broker.replicas.follower(id).await.ok_or(Unavailable::NotLeader)?;
            let follower = Self::Follower(follower);
            // A follower needs a moment for each roll. If it refused meanwhile, the leader would send
            // the consumer straight back.
            if follower.marks(broker, from).is_ok() || Instant::now() >= patience.0 {
                return Ok(follower);
            }
            sleep(LOOK_AGAIN).await;
        }
    }

    pub fn id(&self) -> TopicPartition {
        match self {
            Self::Leader(partition) => partition.id(),
            Self::Follower(follower) => follower.id(),
        }
    }

    /// The offsets for a consumer that reads at `from`.
    ///
    /// # Errors
    /// [`Unavailable::NotLeader`]: this follower cannot tell that they are current.
    pub fn marks(&self, broker: &Broker, from: Offset) -> Result<Marks, Unavailable> {
        let follower = match self {
            Self::Leader(partition) => return Ok(partition.marks()),
            Self::Follower(follower) => follower,
        };
        let marks = follower.look(|replica, _, transactions| {
            let high_watermark = replica.readable_end();
            let epoch = replica.epoch();
            let last_stable = transactions.last_stable(high_watermark);
            // The chain has the log start offset.
            let log_start = Offset::ZERO;
            Marks { log_start, high_watermark, last_stable, log_end: replica.end(), epoch }
        });
        let is_current = |marks: &Marks| {
            from <= marks.log_end
                && broker.controller.lag().is_in_sync(
                    follower.id(),
                    marks.epoch,
                    broker.identity.node,
                )
                && !broker.lease.is_fenced()
                && !is_cut_off(broker)
        };
        marks.filter(is_current).ok_or(Unavailable::NotLeader)
    }

    /// The follower from which a consumer in `rack` should read at `from`, if it is not this broker.
    pub fn nearer(
        &self,
        metadata: &Metadata,
        chain: &Chain,
        rack: &str,
        from: Offset,
    ) -> Option<NodeId> {
        let Self::Leader(partition) = self else { return None };
        if rack.is_empty()
            || is_in_rack(metadata, partition.me().node, rack)
            || from < chain.log_start()
        {
            return None;
        }
        let holders = chain.segment_at(from)?.replicas();
        let has = |replica: &ReplicaId| {
            let end = partition.with_leader(|leader| leader.cursors().durable_end(*replica));
            holders.contains(replica) && end.is_some_and(|end| end >= from)
        };
        let mut in_sync = partition.in_sync().into_iter();
        in_sync
            .find(|replica| is_in_rack(metadata, replica.node, rack) && has(replica))
            .map(|replica| replica.node)
    }

    /// Notifies `watcher` when records past `from` are committed. Returns false when there are some.
    pub fn watch(&self, from: Offset, watcher: &Arc<impl Watcher>) -> bool {
        match self {
            Self::Leader(partition) => partition.watch(from, watcher),
            Self::Follower(follower) => follower.watch(from, watcher),
        }
    }

    /// The transactions that begin before `to` and were aborted at `from` or later; `None` if `from`
    /// is before the open segment.
    pub(super) fn aborted_in_open(&self, from: Offset, to: Offset) -> Option<Vec<Aborted>> {
        match self {
            Self::Leader(partition) => partition.with_leader(|leader| {
                if from < leader.cursors().base() {
                    return None;
                }
                leader.producers().transactions().aborted_between(from, to)
            }),
            Self::Follower(follower) => follower.look(|_, base, transactions| {
                if from < base {
                    return None;
                }
                transactions.aborted_between(from, to)
            })?,
        }
    }
}

fn is_in_rack(metadata: &Metadata, node: NodeId, rack: &str) -> bool {
    !rack.is_empty()
        && metadata
            .node(node)
            .is_some_and(|node| node.state.serves() && node.rack.as_deref() == Some(rack))
}
