//! Carries out the verdicts of `deletion`: every removal or truncation of a segment that the
//! metadata asks for comes through here. What is not `async` blocks on the disk.

use std::ops::Range;

use tracing::{debug, info, warn};
use walrus_storage::{
    segment::{CHUNK_BYTES_MAX, Extent, ReadError, Segment},
    store::{QuarantineError, QuarantineNote, QuarantineReason},
};
use walrus_types::{Offset, SegmentId, TimestampMs, batch, planted};

use super::{Replicas, jobs::blocking};
use crate::{
    deletion::{self, Disposal, Fate, File, Occasion, Surplus},
    peer::PeerError,
};

/// Further failures are only logged, and the next start finds their files again.
const UNSAVED_MAX: usize = 1_024;

impl Replicas {
    /// The segments that stay as they are, because their surplus cannot be put into the quarantine.
    pub fn unsaved(&self) -> Vec<(SegmentId, String)> {
        let metadata = self.state();
        let mut unsaved = self.unsaved.lock();
        unsaved.retain(|id, _| metadata.partition(id.partition).is_some());
        unsaved.iter().map(|(id, why)| (*id, why.clone())).collect()
    }

    /// Must succeed before a sealed segment is truncated or sealed on this disk.
    ///
    /// # Errors
    /// The segment has records beyond its seal, and they could not be saved.
    pub(crate) fn save_tail(&self, id: SegmentId) -> Result<(), QuarantineError> {
        let surplus = self.judge(id, Occasion::Found).surplus;
        let saved = surplus.map_or(Ok(()), |surplus| self.copy_surplus(id, surplus));
        self.note_outcome(id, saved)
    }

    /// Deletes the files of a segment if the metadata explains why they are not needed, and puts
    /// what it does not explain into the quarantine. With `retain_at`, an expired one stays for its
    /// grace time. A failure is logged, and [`Replicas::unsaved`] or the store lists it.
    pub(crate) fn remove_files(
        &self,
        id: SegmentId,
        occasion: Occasion,
        retain_at: Option<TimestampMs>,
    ) -> Fate {
        // This broker may have become a replica of it again.
        let Some(_going) = self.begin_removal(id) else { return Fate::Keep };
        let verdict = self.judge(id, occasion);
        if self.note_outcome(id, self.set_aside(id, verdict)).is_err() {
            return Fate::Keep;
        }
        let removed = match (verdict.rest, retain_at) {
            (Fate::Keep, _) => return Fate::Keep,
            (Fate::Expire, Some(at)) => self.store.prune_and_retain(id, at),
            (Fate::Expire | Fate::Delete, _) => self.store.prune(id),
        };
        match removed {
            Ok(()) => debug!(segment = %id, "segment pruned"),
            Err(why) => warn!(segment = %id, %why, "cannot remove a segment now; will retry"),
        }
        verdict.rest
    }

    /// Leaves only such records in the file as the sealed segment has, so that a copy can continue it.
    pub(super) fn clear_for_copy(&self, id: SegmentId) -> Result<(), QuarantineError> {
        if self.is_member(id) {
            return Ok(());
        }
        let verdict = Disposal { rest: Fate::Keep, ..self.judge(id, Occasion::Found) };
        self.note_outcome(id, self.set_aside(id, verdict))
    }

    /// Must succeed before intact batches are overwritten, because the segment has another digest.
    pub(super) async fn save_before_overwrite(&self, id: SegmentId) -> Result<(), PeerError> {
        let store = self.store.clone();
        let note = QuarantineNote { reason: QuarantineReason::SecondCopy, is_committed: false };
        let saved = blocking(move || store.quarantine_tail(id, id.base, note)).await?;
        let entry = saved.map_err(PeerError::failed)?;
        log_saved(id, Surplus { from: id.base, note }, entry.is_some());
        Ok(())
    }

    fn judge(&self, id: SegmentId, occasion: Occasion) -> Disposal {
        let metadata = self.state();
        let segment = self.store.segment(id);
        let reached = self.store.reached(id);
        // Of a file that cannot be read, at least the first record must be accounted for.
        let extent = segment.load().unwrap_or_else(|_unreadable| Extent {
            end: reached.map_or(id.base.plus(1), |reached| reached.end),
            bytes: 0,
            max_timestamp: TimestampMs::NONE,
            sealed: false,
            digest: None,
        });
        let is_unreadable = extent.bytes == 0 && extent.end > id.base;
        let committed = match reached {
            Some(reached) => reached.committed.min(extent.end),
            None if is_unreadable => extent.end,
            None => id.base,
        };
        let chain = metadata.partition(id.partition);
        let given_up = chain.map(|chain| chain.given_up_in(id.into())).unwrap_or_default();
        let has_given_up_records =
            given_up.into_iter().any(|offsets| may_have_records(&segment, offsets));
        let file = File { extent, committed, has_given_up_records };
        deletion::judge(&metadata, self.me, id, &file, occasion)
    }

    /// Takes the surplus out of the file of a segment that this broker is not a member of.
    fn set_aside(&self, id: SegmentId, verdict: Disposal) -> Result<(), QuarantineError> {
        let Some(surplus) = verdict.surplus else { return Ok(()) };
        let segment = self.store.segment(id);
        let stays = verdict.rest == Fate::Keep;
        // A sealed file cannot be truncated.
        let can_be_split = surplus.from > id.base && !(stays && segment.is_sealed()?);
        if can_be_split {
            match self.copy_surplus(id, surplus) {
                Ok(()) if stays => {
                    segment.truncate(surplus.from, Box::new(|_durable_or_made_again| {}))?;
                    return Ok(());
                }
                Ok(()) => return Ok(()),
                Err(why) if stays => return Err(why),
                // Moving the whole file needs neither room nor a read.
                Err(why) => debug!(segment = %id, %why, "cannot copy a surplus"),
            }
        }
        match self.store.quarantine_segments(&[(id, surplus.note)]) {
            Err(why) if is_dispensable(surplus) && !stays => log_unsaved_tail(id, &why),
            moved => log_saved(id, surplus, !moved?.is_empty()),
        }
        Ok(())
    }

    fn copy_surplus(&self, id: SegmentId, surplus: Surplus) -> Result<(), QuarantineError> {
        match self.store.quarantine_tail(id, surplus.from, surplus.note) {
            Err(why) if is_dispensable(surplus) => log_unsaved_tail(id, &why),
            // Whoever has removed the segment meanwhile has judged it too.
            Err(QuarantineError::Read(ReadError::Pruned(_))) => {}
            copied => log_saved(id, surplus, copied?.is_some()),
        }
        Ok(())
    }

    fn note_outcome(
        &self,
        id: SegmentId,
        outcome: Result<(), QuarantineError>,
    ) -> Result<(), QuarantineError> {
        let mut unsaved = self.unsaved.lock();
        let was_known = unsaved.remove(&id).is_some();
        if let Err(why) = &outcome {
            if !was_known {
                warn!(segment = %id, %why, "cannot put records into the quarantine; they stay where they are; will retry");
            }
            if unsaved.len() < UNSAVED_MAX {
                unsaved.insert(id, why.to_string());
            }
        }
        outcome
    }
}

/// The uncommitted tail of an ordinary failover is saved only as a precaution. A full disk must not
/// keep its segment from being completed.
fn is_dispensable(surplus: Surplus) -> bool {
    surplus.note.reason == QuarantineReason::Uncommitted || planted::is("unsaved-tail-truncated")
}

fn log_unsaved_tail(id: SegmentId, why: &QuarantineError) {
    info!(segment = %id, %why, "records that were not committed are dropped without a copy");
}

fn log_saved(id: SegmentId, Surplus { from, note }: Surplus, has_entry: bool) {
    let reason = note.reason.name();
    if has_entry && note.reason == QuarantineReason::Uncommitted {
        debug!(segment = %id, %from, reason, "records were put into the quarantine");
    } else if has_entry {
        warn!(segment = %id, %from, reason, "records were put into the quarantine");
    }
}

/// Whether the segment has an intact record at these offsets, or cannot be read. The batches that
/// fill a gap have none.
pub(super) fn may_have_records(segment: &Segment, mut offsets: Range<Offset>) -> bool {
    loop {
        match segment.read(offsets.start, offsets.end, CHUNK_BYTES_MAX) {
            Ok(chunk) if chunk.total == 0 => return false,
            Ok(chunk) => {
                let mut batches =
                    chunk.bytes.iter().flat_map(|bytes| batch::batches(bytes).flatten());
                if batches.any(|(header, _)| header.record_count > 0 && !header.is_control()) {
                    return true;
                }
                offsets.start = chunk.next;
            }
            Err(ReadError::Damaged { to, .. }) if to > offsets.start => offsets.start = to,
            Err(ReadError::Damaged { .. } | ReadError::Pruned(_)) => return false,
            Err(ReadError::Below { .. } | ReadError::Io { .. }) => return true,
        }
    }
}
