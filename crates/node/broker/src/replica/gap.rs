//! Sealed segments that have lost records for good (`walrus_metadata::Gap`).
//!
//! Before such records are given up, every node says what remains of the segment on its disks.
//! Afterwards the node that has the most stores the batches that take the other offsets. It appends
//! them if its file ends at the gap, and otherwise writes the file again (`rewrite.rs`).

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tracing::{info, warn};
use walrus_metadata::{Chain, Gap, Sealed};
use walrus_replication::{DividedTransaction, ProducerTable};
use walrus_storage::{segment::Segment, store::Loss};
use walrus_types::{Offset, SegmentId, TopicPartition, batch};

use super::{
    Replicas, copy::OpenReplica, jobs::blocking, read::read_failure, rewrite::DAMAGED,
    segment::Replica,
};
use crate::{deletion::Occasion, peer::PeerError};

/// The first pause before a file is looked at again; it doubles each time.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// The longest pause while a file is being completed.
const COMPLETION_PAUSE_MAX: Duration = Duration::from_secs(1);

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
        let copy = self.rewritten(id);
        match copy.and_then(|copy| copy.unwrap_or_else(|| self.store.segment(id)).load()) {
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
        let before = if follows_gap {
            ProducerTable::starting_at(id.base)
        } else {
            self.fetch_producers(id.partition, id.base).await?
        };
        let table = self.table_inside(id, before, offset).await?;
        Ok(table.transactions().open_before(offset))
    }

    /// Starts to fill the gaps that are new since `old`, if this broker is their keeper.
    pub(super) fn follow_gaps(
        self: &Arc<Self>,
        id: TopicPartition,
        old: Option<&Chain>,
        new: &Chain,
    ) {
        for (key, gaps) in new.gaps() {
            let is_new = old.is_none_or(|old| old.gaps().get(key) != Some(gaps));
            if is_new && new.is_member(*key, self.me) {
                // The replica may be in a long pause between two attempts to fetch the records.
                if let Some(replica) = self.opened(key.of(id)) {
                    self.forget(&replica);
                }
                self.complete_soon(key.of(id));
            }
        }
    }

    /// Starts to complete a sealed segment whose file may be damaged, and to fill its gaps.
    pub(crate) fn complete_soon(self: &Arc<Self>, id: SegmentId) {
        let replicas = Arc::clone(self);
        self.jobs.spawn(async move {
            let mut pause = PAUSE_MIN;
            while let Err(why) = Box::pin(replicas.complete(id)).await {
                warn!(segment = %id, %why, "cannot replace the damaged parts of a segment now; will retry");
                replicas.jobs.retries.wait(pause).await;
                pause = (pause * 2).min(PAUSE_MAX);
            }
        });
    }

    async fn complete(self: &Arc<Self>, id: SegmentId) -> Result<(), PeerError> {
        let alone = self.replacing.lock().await;
        let Some(chain) = self.chain(id.partition) else { return Ok(()) };
        let Some(sealed) = chain.sealed().get(&id.into()) else { return Ok(()) };
        if !chain.is_member(id.into(), self.me) {
            return Ok(());
        }
        self.set_aside_for_gaps(id, &chain, sealed).await?;
        drop(alone);

        let segment = self.store.segment(id);
        let file = Arc::clone(&segment);
        let replicas = Arc::clone(self);
        let looked =
            blocking(move || Ok((file.load()?, file.end().is_ok(), replicas.rewritten(id)?)));
        let (extent, has_end, copy) = looked.await?.map_err(read_failure)?;
        if !has_end {
            // The damaged end stays until its records are in the bucket or in a gap.
            if self.find_rest(id, sealed, extent.end).await.is_err() {
                return Ok(());
            }
            self.remove_damaged_end(&segment).await?;
        }
        self.finish_soon(id);
        if copy.is_some() {
            self.end_rewrite(id).await?;
        }
        Ok(())
    }

    /// Deletes the copy of a rewritten segment as soon as its file is complete again.
    async fn end_rewrite(self: &Arc<Self>, id: SegmentId) -> Result<(), PeerError> {
        let mut pause = PAUSE_MIN;
        loop {
            let alone = self.replacing.lock().await;
            let segment = self.store.segment(id);
            let is_sealed = blocking(move || segment.is_sealed().unwrap_or(false)).await?;
            if is_sealed || !self.is_member(id) {
                self.flush_behind().await?;
                self.remove_copy(id).await?;
                self.changed_files.lock().insert(id);
                return Ok(());
            }
            drop(alone);
            self.jobs.retries.wait(pause).await;
            pause = (pause * 2).min(COMPLETION_PAUSE_MAX);
            self.finish_soon(id);
        }
    }

    /// The segments whose damaged parts were replaced since the last call. The scrubber checks them
    /// again, which ends their finding.
    pub(crate) fn take_changed_files(&self) -> Vec<SegmentId> {
        std::mem::take(&mut *self.changed_files.lock()).into_iter().collect()
    }

    /// Moves the damaged bytes after the last intact batch to the quarantine. They hide where the file
    /// ended, which matters only until the metadata has the end of the segment.
    pub(super) async fn remove_damaged_end(&self, segment: &Arc<Segment>) -> Result<(), PeerError> {
        // Otherwise a second caller could truncate what was appended after the first one.
        let _alone = self.replacing.lock().await;
        let store = self.store.clone();
        let segment = Arc::clone(segment);
        blocking(move || {
            let end = segment.load().map_err(read_failure)?.end;
            if segment.end().is_ok() {
                return Ok(());
            }
            store.quarantine_damaged_end(segment.id(), DAMAGED).map_err(PeerError::failed)?;
            let truncated = segment.truncate(end, Box::new(|_durable_with_the_seal| {}));
            truncated.map_err(PeerError::failed)?;
            warn!(segment = %segment.id(), %end, "moved the damaged end of a segment to the quarantine");
            Ok(())
        })
        .await?
    }

    /// Copies the damaged end of a segment that is about to leave the chain to the quarantine.
    pub(crate) async fn keep_damaged_end(&self, id: SegmentId) -> Result<(), PeerError> {
        let store = self.store.clone();
        let kept = blocking(move || store.quarantine_damaged_end(id, DAMAGED)).await?;
        kept.map(drop).map_err(PeerError::failed)
    }

    /// Continues what a restart has interrupted in the segments with gaps.
    pub(super) fn resume_gaps(self: &Arc<Self>) {
        for (id, chain) in self.state().partitions() {
            self.follow_gaps(id, None, chain);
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
        self.changed_files.lock().insert(replica.id());
        walrus_types::rare::Branch::GapFilled.reached();
        info!(segment = %replica.id(), from = %gap.from, to = %gap.to, "consumers pass the offsets that were given up");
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
