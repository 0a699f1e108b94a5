//! Replaces the damaged parts of a segment's file by the batches of its gaps.
//!
//! ```text
//!  file ──> copy, with the gaps ──> file to the quarantine ──> file again, from the copy ──> delete the copy
//! ```
//!
//! The batches of a gap have another size than the damaged ones, so they cannot be written in their
//! place. The copy is a segment with a revision of its own. So every step is an ordinary append, seal or
//! deletion, and after a crash the files say which step comes next.

use std::sync::Arc;

use bytes::Bytes;
use tracing::info;
use walrus_metadata::{Chain, Gap, Sealed};
use walrus_storage::{
    segment::{CHUNK_BYTES_MAX, DamagedPart, ReadError, Segment},
    store::{QuarantineNote, QuarantineReason},
};
use walrus_types::{Offset, SegmentId, planted};

use super::{
    Pace, Replicas,
    copy::{CopyTarget, OpenReplica, lacks},
    damaged_parts::DamagedParts,
    jobs::blocking,
    read::read_failure,
    repair::NewCopy,
    segment::Replica,
    surplus::may_have_records,
    table::read_state,
};
use crate::peer::PeerError;

/// Producers share a flush with this much at most.
const STEP_BYTES: usize = 256 << 10;

pub(super) const DAMAGED: QuarantineNote =
    QuarantineNote { reason: QuarantineReason::Damaged, is_committed: false };

/// For a damaged file whose gaps take intact records too: the exact place of its damage is unknown.
const GIVEN_UP: QuarantineNote =
    QuarantineNote { reason: QuarantineReason::GivenUp, is_committed: true };

const fn copy_of(id: SegmentId) -> SegmentId {
    SegmentId { revision: Gap::COPY_REVISION, ..id }
}

impl Replicas {
    /// The complete copy of a segment that is being rewritten. Blocks on the disk.
    pub(super) fn rewritten(&self, id: SegmentId) -> Result<Option<Arc<Segment>>, ReadError> {
        if self.chain(id.partition).is_none_or(|chain| chain.gaps_of(id.into()).is_empty()) {
            return Ok(None);
        }
        let copy = self.store.segment(copy_of(id));
        Ok(copy.is_sealed()?.then_some(copy))
    }

    pub(super) async fn is_being_rewritten(self: &Arc<Self>, id: SegmentId) -> bool {
        let replicas = Arc::clone(self);
        matches!(blocking(move || replicas.rewritten(id)).await, Ok(Ok(Some(_))))
    }

    /// Begins to write a file again if all its `damaged` parts are batches of gaps, and returns whether
    /// it has. They need no other copy, because the metadata gives their bytes.
    pub(super) async fn replace_damaged_gaps(
        self: &Arc<Self>,
        id: SegmentId,
        sealed: &Sealed,
        damaged: &[DamagedPart],
    ) -> Result<bool, PeerError> {
        let Some(chain) = self.chain(id.partition) else { return Ok(false) };
        let gaps = chain.gaps_of(id.into());
        for part in damaged {
            // Gaps do not overlap, but a part can reach over adjacent ones.
            let offsets = part.from.offset..part.to.offset;
            let mut in_gaps = 0;
            for gap in gaps.iter().filter(|gap| gap.from < offsets.end && offsets.start < gap.to) {
                in_gaps += gap.to.min(offsets.end).since(gap.from.max(offsets.start));
            }
            if in_gaps == 0 || in_gaps < offsets.end.since(offsets.start) {
                return Ok(false);
            }
        }
        let _alone = self.replacing.lock().await;
        let is_set_aside = self.set_aside_for_gaps(id, &chain, sealed).await?;
        if is_set_aside {
            self.complete_soon(id);
        }
        Ok(is_set_aside)
    }

    /// Takes the first two steps if the file has something else in the place of a gap, and returns
    /// whether it had. The caller holds the lock for replacing files.
    pub(super) async fn set_aside_for_gaps(
        self: &Arc<Self>,
        id: SegmentId,
        chain: &Arc<Chain>,
        sealed: &Sealed,
    ) -> Result<bool, PeerError> {
        let segment = self.store.segment(id);
        let mut gaps = chain.gaps_of(id.into()).to_vec();
        gaps.sort_by_key(|gap| gap.from);
        let records_end = chain.gap_at_end(id.into()).map_or(sealed.end, |gap| gap.from);
        let gaps: Vec<(Gap, Bytes)> = gaps
            .into_iter()
            .map(|gap| {
                let batches = gap.batches(id.epoch, sealed.max_timestamp).into();
                (gap, batches)
            })
            .collect();
        let file = Arc::clone(&segment);
        let expected = gaps.clone();
        let differs = blocking(move || differs(&file, records_end, &expected));
        if !differs.await?.map_err(read_failure)? {
            return Ok(false);
        }
        self.write_copy(&segment, &gaps, sealed.end).await?;
        let loses_intact_records = blocking(move || {
            gaps.iter().any(|(gap, _)| may_have_records(&segment, gap.from..gap.to))
        });
        let note = if loses_intact_records.await? { GIVEN_UP } else { DAMAGED };
        self.quarantine_damaged(id, note).await?;
        info!(segment = %id, "the damaged file is in the quarantine; its intact batches are written again");
        Ok(true)
    }

    /// Moves a whole file to the quarantine. The caller holds the lock for replacing files.
    pub(super) async fn quarantine_damaged(
        self: &Arc<Self>,
        id: SegmentId,
        note: QuarantineNote,
    ) -> Result<(), PeerError> {
        let replicas = Arc::clone(self);
        let moved = blocking(move || replicas.store.quarantine_segments(&[(id, note)]));
        moved.await?.map_err(PeerError::failed)?;
        if let Some(replica) = self.opened(id) {
            self.forget(&replica);
        }
        self.note_unhealed(id, DamagedParts::default());
        Ok(())
    }

    async fn write_copy(
        self: &Arc<Self>,
        segment: &Arc<Segment>,
        gaps: &[(Gap, Bytes)],
        end: Offset,
    ) -> Result<(), PeerError> {
        self.remove_copy(segment.id()).await?;
        let copy = self.store.segment(copy_of(segment.id()));
        // Like a compaction, it may use a part of the disk's reserve.
        copy.mark_as_compaction();
        let target = NewCopy(&copy);
        let loaded = Arc::clone(&copy);
        blocking(move || loaded.load()).await?.map_err(read_failure)?;
        for (gap, batches) in gaps {
            self.copy_locally(segment, &target, gap.from).await?;
            let stored = self.store_batches(&target, batches, gap.to).await;
            stored.map_err(|why| why.with_source(self.me.node))?;
        }
        self.copy_locally(segment, &target, end).await?;
        let saved = Arc::clone(segment);
        let table = blocking(move || read_state(&saved, end)).await?;
        if planted::is("rewritten-without-copy") {
            return Ok(());
        }
        self.close(&copy, end, table).await
    }

    /// The third step: completes a replica from its `copy`.
    pub(super) async fn restore_from_copy(
        self: &Arc<Self>,
        replica: &Arc<Replica>,
        copy: Arc<Segment>,
        end: Offset,
    ) -> Result<(), PeerError> {
        let segment = Arc::clone(replica.segment());
        segment.mark_as_compaction();
        let saved = Arc::clone(&copy);
        // The batches of a compacted segment cannot give its producer state.
        let state_copied = blocking(move || {
            let Some(state) = saved.read_state().map_err(read_failure)? else { return Ok(()) };
            let durable_with_the_batches = Box::new(|_outcome| {});
            segment.write_state(state, durable_with_the_batches).map_err(PeerError::not_ready)
        });
        state_copied.await??;
        let target = OpenReplica { replicas: self, replica, to: end };
        let restored = self.copy_locally(&copy, &target, end).await;
        if restored.is_err() {
            let from = replica.marks().end;
            let replicas = Arc::clone(self);
            blocking(move || replicas.drop_if_damaged(&copy, from..end)).await??;
        }
        restored
    }

    /// A copy that is damaged itself would hide that the segment lacks records.
    fn drop_if_damaged(
        &self,
        copy: &Segment,
        offsets: std::ops::Range<Offset>,
    ) -> Result<(), PeerError> {
        if let Err(ReadError::Damaged { .. }) = copy.read(offsets.start, offsets.end, 1) {
            self.store.quarantine_segments(&[(copy.id(), DAMAGED)]).map_err(PeerError::failed)?;
        }
        Ok(())
    }

    /// The last step. The caller holds the lock for replacing files.
    pub(super) async fn remove_copy(self: &Arc<Self>, id: SegmentId) -> Result<(), PeerError> {
        let store = self.store.clone();
        blocking(move || store.prune(copy_of(id))).await?.map_err(PeerError::failed)
    }

    /// Appends batches of `source` until `target` ends at `to`.
    async fn copy_locally(
        &self,
        source: &Arc<Segment>,
        target: &impl CopyTarget,
        to: Offset,
    ) -> Result<(), PeerError> {
        let mut pace = Pace::new(u64::MAX);
        loop {
            let from = target.end()?;
            if from >= to {
                return Ok(());
            }
            let source = Arc::clone(source);
            let chunk = blocking(move || source.read(from, to, STEP_BYTES));
            let chunk = chunk.await?.map_err(read_failure)?;
            if chunk.total == 0 {
                return Err(lacks(from));
            }
            let stored = self.store_batches(target, &chunk.bytes.concat().into(), to).await;
            stored.map_err(|why| why.with_source(self.me.node))?;
            pace.passed(target.segment(), chunk.total).await;
        }
    }
}

/// Whether a file has all records up to `records_end`, and something else than the batches of one of
/// its gaps. One that only lacks its end is completed by appends. Blocks on the disk.
fn differs(file: &Segment, records_end: Offset, gaps: &[(Gap, Bytes)]) -> Result<bool, ReadError> {
    let end = file.load()?.end;
    if end < records_end {
        return Ok(false);
    }
    for (gap, batches) in gaps.iter().filter(|(gap, _)| gap.from < end) {
        let mut from = gap.from;
        let mut rest = &batches[..];
        while from < gap.to.min(end) {
            let chunk = match file.read(from, gap.to, CHUNK_BYTES_MAX) {
                Ok(chunk) if chunk.total > 0 => chunk,
                Ok(_) | Err(ReadError::Damaged { .. } | ReadError::Io { .. }) => return Ok(true),
                Err(why) => return Err(why),
            };
            let Some(after) = rest.strip_prefix(&chunk.bytes.concat()[..]) else { return Ok(true) };
            rest = after;
            from = chunk.next;
        }
    }
    Ok(false)
}
