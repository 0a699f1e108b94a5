//! A follower's view of a partition, for consumers in its own rack (KIP-392).

use std::sync::Arc;

use walrus_replication::{ReplicaSegment, Transactions};
use walrus_types::{Offset, TopicPartition};

use super::{Replicas, segment::Replica};
use crate::watchers::Watcher;

/// The open segment of a partition on one of its followers. It serves only what the leader has
/// reported as committed and what is on this disk.
#[derive(Debug, Clone)]
pub struct Follower(Arc<Replica>);

impl Replicas {
    /// `None` if this broker is not a follower of the open segment.
    pub async fn follower(self: &Arc<Self>, id: TopicPartition) -> Option<Follower> {
        let segment = self.chain(id)?.open().key.of(id);
        self.replica(segment).await.ok().map(Follower)
    }
}

impl Follower {
    pub fn id(&self) -> TopicPartition {
        self.0.partition()
    }

    /// Runs `look` on the replica, its base offset and its transactions. `None` while those are not
    /// known: then nobody can tell what is stable.
    pub(crate) fn look<T>(
        &self,
        look: impl FnOnce(&ReplicaSegment, Offset, &Transactions) -> T,
    ) -> Option<T> {
        self.0.with_decider(|decider| {
            Some(look(decider, self.0.id().base, decider.producers()?.transactions()))
        })?
    }

    /// Notifies `watcher` when more can be read or the segment ends. Returns false when that is so
    /// already.
    pub fn watch(&self, from: Offset, watcher: &Arc<impl Watcher>) -> bool {
        self.0.watch(from, watcher)
    }
}
