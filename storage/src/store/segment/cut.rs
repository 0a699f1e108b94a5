//! Seals and truncates a segment. Both remove the batches from an offset on.
//!
//! Both take effect in memory at once, and follow the removed appends through the WAL, so a replay
//! repeats them in the same order. The background writer truncates the file when the WAL's entry is
//! durable.

use std::sync::Arc;

use walrus_types::{Offset, batch};

use super::{CutError, Extent, ReadError, Segment, index::Spot, sizes::in_file, state::Known};
use crate::{
    store::{Removal, entry},
    wal::{AppendRefused, Done},
};

/// Whether the segment stays open after the cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CutKind {
    Truncate,
    Seal,
}

/// The outcome of one attempt to cut.
enum CutAt {
    Done(Extent),
    /// An append or another cut came first: try again.
    Changed,
    /// The batches to be removed are not in the file yet.
    Unwritten,
}

impl Segment {
    /// Seals the segment at `end`: removes batches from there on, refuses later appends, and writes
    /// the index file in the background. Sealing again at the same end changes nothing.
    ///
    /// The seal is durable with the WAL's next flush. A crash before leaves the segment open, and
    /// the caller has to seal it again. This is quick when `end` is the segment's own end.
    /// Otherwise it blocks until the removed batches are in the file, and reads the disk.
    ///
    /// # Errors
    /// [`CutError`]; the segment has not changed.
    pub fn seal(self: &Arc<Self>, end: Offset) -> Result<Extent, CutError> {
        self.seal_then(end, Box::new(|_durable_or_asked_again| {}))
    }

    /// As [`Segment::seal`]; `done` is called when the seal is durable, but not if the segment was
    /// sealed before.
    ///
    /// # Errors
    /// As [`Segment::seal`].
    pub fn seal_then(self: &Arc<Self>, end: Offset, done: Done) -> Result<Extent, CutError> {
        self.cut(end, CutKind::Seal, done)
    }

    /// Truncates an open segment to `end`; the next append goes there. Blocks as [`Segment::seal`].
    ///
    /// # Errors
    /// [`CutError`]; the segment has not changed.
    pub fn truncate(self: &Arc<Self>, end: Offset, done: Done) -> Result<Extent, CutError> {
        self.cut(end, CutKind::Truncate, done)
    }

    fn cut(self: &Arc<Self>, end: Offset, kind: CutKind, done: Done) -> Result<Extent, CutError> {
        self.shared.check()?;
        let mut done = Some(done);
        loop {
            let known = self.known()?;
            let segment = self.id;
            if known.sealed && end != known.end.offset {
                return Err(CutError::Sealed { segment, end: known.end.offset, given: end });
            }
            if known.sealed {
                return Ok(Self::extent(&known));
            }
            if end > known.end.offset || end < segment.base {
                return Err(CutError::Short { segment, end: known.end.offset, given: end });
            }
            if known.end_damaged && end == known.end.offset && kind == CutKind::Seal {
                return Err(CutError::Unreadable(self.damaged_end(&known)));
            }
            let spot = self.find_boundary(&known, end)?;
            match self.cut_at(spot, &known, kind, &mut done)? {
                CutAt::Done(extent) => return Ok(extent),
                CutAt::Changed => {}
                CutAt::Unwritten => self.shared.wait_for_writer()?,
            }
        }
    }

    /// Cuts at `spot` if the segment has not changed since `spot` was found.
    fn cut_at(
        self: &Arc<Self>,
        spot: Spot,
        seen: &Known,
        kind: CutKind,
        done: &mut Option<Done>,
    ) -> Result<CutAt, CutError> {
        let mut state = self.state.lock();
        if state.pruned {
            return Err(ReadError::Pruned(self.id).into());
        }
        if state.known.as_ref() != Some(seen) {
            return Ok(CutAt::Changed);
        }
        let work = self.work(&mut state);
        if spot.position < seen.end.position && work.written < seen.end.position {
            return Ok(CutAt::Unwritten);
        }
        let entry = match kind {
            CutKind::Seal => entry::seal(self.id, spot),
            CutKind::Truncate => entry::truncate(self.id, spot),
        };
        let segment = Arc::clone(self);
        let at = spot.position;
        let mut user = done.take();
        let on_done: Done = Box::new(move |result| {
            if let Ok(lsn) = &result {
                segment.shared.progress.durable_up_to(*lsn);
                segment.cut_made_durable(kind, at);
            }
            if let Some(user) = user.take() {
                user(result);
            }
        });
        let logged = match kind {
            CutKind::Seal => self.shared.direct.log(entry, on_done),
            CutKind::Truncate => {
                self.shared.direct.log_removal(entry, on_done, Removal::Segment(self.id))
            }
        };
        logged.map_err(|refused| match refused {
            AppendRefused::Full | AppendRefused::TooLarge { .. } => CutError::Busy,
            AppendRefused::Failed(failed) => CutError::Failed(failed.into()),
        })?;
        let held = work.tail_bytes(seen.end.position);
        work.cut(spot.position);
        work.touched = true;
        let held_now = work.tail_bytes(spot.position);
        assert!(held_now <= held, "a cut from {held} to {held_now} bytes in memory");
        self.shared.budget.forget(held - held_now, 0);
        let known =
            Known { end: spot, sealed: kind == CutKind::Seal, end_damaged: false, digest: None };
        state.known = Some(known);
        state.cuts = state.cuts.wrapping_add(1);
        debug_assert!(state.check());
        Ok(CutAt::Done(Self::extent(&known)))
    }

    fn cut_made_durable(self: &Arc<Self>, kind: CutKind, at: u64) {
        let mut state = self.state.lock();
        if state.pruned {
            return;
        }
        let work = self.work(&mut state);
        work.cut_made_durable(at);
        work.seal_durable |= kind == CutKind::Seal;
        debug_assert!(state.check());
        self.mark_dirty(state);
    }

    /// Finds the batch boundary at offset `end`, which lies within the segment.
    fn find_boundary(self: &Arc<Self>, known: &Known, end: Offset) -> Result<Spot, CutError> {
        if end == known.end.offset {
            return Ok(known.end);
        }
        self.load()?;
        let start = {
            let state = self.state.lock();
            let work = state.work.as_ref();
            let tail = work.and_then(|work| {
                let at = work.tail.partition_point(|batch| batch.spot.offset < end);
                work.tail.get(at).map(|batch| batch.spot).filter(|spot| spot.offset == end)
            });
            if let Some(spot) = tail {
                return Ok(spot);
            }
            work.and_then(|work| work.index.before_offset(end))
        };
        let mut spot = start.unwrap_or(Known::empty(self.id.base).end);
        while spot.offset < end {
            let chunk = self.read(spot.offset, end, 256 << 10)?;
            for bytes in &chunk.bytes {
                for item in batch::batches(bytes) {
                    let (header, batch) = item.expect("a read gives whole, checked batches");
                    if header.end() > end {
                        let segment = self.id;
                        let boundary = header.end();
                        return Err(CutError::InsideBatch { segment, given: end, boundary });
                    }
                    spot.offset = header.end();
                    spot.position += in_file(batch.len());
                    spot.max_before = spot.max_before.max(header.max_timestamp);
                }
            }
            if chunk.bytes.is_empty() {
                // The batch that contains `end` starts before it, and a read up to `end` leaves it
                // out.
                let boundary = known.end.offset;
                return Err(CutError::InsideBatch { segment: self.id, given: end, boundary });
            }
        }
        Ok(spot)
    }
}
