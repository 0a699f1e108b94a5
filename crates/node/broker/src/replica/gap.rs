//! Sealed segments that have lost records for good (`walrus_metadata::Gap`).
//!
//! Before an operator gives such records up, every node says what remains of the segment on its
//! disks. Afterwards the node that has the most appends the batches that take the other offsets.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tracing::info;
use walrus_metadata::{Chain, Gap, Sealed};
use walrus_replication::{DividedTransaction, ProducerTable};
use walrus_storage::store::Loss;
use walrus_types::{Offset, SegmentId, TopicPartition, batch};

use super::{Replicas, copy::OpenReplica, jobs::blocking, segment::Replica, table::feed};
use crate::{deletion::Occasion, peer::PeerError};

/// What a node has of a segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Remains {
    /// The node has the records before `end`.
    Start { end: Offset, bytes: u64 },
    /// The segment may be on a disk that has failed, and that no operator has given up.
    OnFailedDisk,
    /// The node cannot read the segment, for this reason.
    Unreadable(String),
}

impl Replicas {
    /// What the disks of this broker have of a segment. Blocks on the disk.
    pub fn remains(&self, id: SegmentId) -> Remains {
        if self.store.loss(id) == Some(Loss::Failed) {
            return Remains::OnFailedDisk;
        }
        match self.store.segment(id).load() {
            Ok(extent) => Remains::Start { end: extent.end, bytes: extent.bytes },
            Err(why) => Remains::Unreadable(why.to_string()),
        }
    }

    /// The transactions that are open at `offset` of a segment whose records before that offset are
    /// on this disk. With `follows_gap`, none is open where the segment begins.
    ///
    /// # Errors
    /// The producer state before the segment is not available, or the disk cannot be read.
    pub async fn open_at(
        self: &Arc<Self>,
        id: SegmentId,
        offset: Offset,
        follows_gap: bool,
    ) -> Result<Vec<DividedTransaction>, PeerError> {
        // Compaction takes only decided transactions, and leaves only committed records.
        if id.revision > 0 {
            return Ok(Vec::new());
        }
        let mut table = if follows_gap {
            ProducerTable::starting_at(id.base)
        } else {
            self.fetch_producers(id.partition, id.base).await?
        };
        let segment = self.store.segment(id);
        blocking(move || {
            feed(&mut table, &segment, offset, offset).map_err(PeerError::failed)?;
            if table.end() != offset {
                return Err(PeerError::Failed(format!("{id} ends at {} here", table.end())));
            }
            Ok(table.transactions().open_before(offset))
        })
        .await?
    }

    /// Starts to fill the gaps that are new since `old`, if this broker is their keeper.
    pub(super) fn follow_gaps(
        self: &Arc<Self>,
        id: TopicPartition,
        old: Option<&Chain>,
        new: &Chain,
    ) {
        for (key, gap) in new.gaps() {
            let is_new = old.is_none_or(|old| old.gaps().get(key) != Some(gap));
            if is_new && new.is_member(*key, self.me) {
                // The replica may be in a long pause between two attempts to fetch the records.
                if let Some(replica) = self.opened(key.of(id)) {
                    self.forget(&replica);
                }
                self.finish_soon(key.of(id));
            }
        }
    }

    /// Appends the batches of the gap that the replica does not have yet.
    pub(super) async fn fill_gap(
        &self,
        replica: &Arc<Replica>,
        gap: &Gap,
        sealed: &Sealed,
    ) -> Result<(), PeerError> {
        let batches = Bytes::from(gap.batches(replica.id().epoch, sealed.max_timestamp));
        let end = replica.marks().end;
        let stored = batch::batches(&batches).flatten().filter(|(header, _)| header.end() <= end);
        let stored_bytes: usize = stored.map(|(header, _)| header.batch_bytes).sum();
        let target = OpenReplica { replicas: self, replica, to: gap.to };
        let filled = self.store_batches(&target, &batches.slice(stored_bytes..), gap.to).await;
        filled.map_err(|why| why.with_source(self.me.node))?;
        walrus_types::rare::Branch::GapFilled.reached();
        info!(segment = %replica.id(), from = %gap.from, to = %gap.to, "consumers pass the offsets that an operator has given up");
        Ok(())
    }

    /// Removes the files that this broker has from before their segments got a gap. They have the
    /// same names as the filled ones, and other records, which go to the quarantine. Blocks on the
    /// disk, so that nothing is served from them.
    pub(super) fn remove_given_up(&self) {
        for (id, chain) in self.state().partitions() {
            let given_up = chain.gaps().iter().filter(|(key, _)| !chain.is_member(**key, self.me));
            for (key, _) in given_up {
                self.remove_files(key.of(id), Occasion::Found, None);
            }
        }
    }
}
