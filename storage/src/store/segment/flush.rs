//! The background writer's side of a segment: what is to be written, and what has been.
//!
//! Only the writer's thread calls this. It never holds the segment's lock while it writes a file.
//! `piece.rs` has the batches of the log, this file the rest.

use std::sync::Arc;

use bytes::Bytes;

use super::{
    ReadError, Segment,
    index_file::{self, Footer},
    sizes::in_file,
    state::{IndexFile, State, Work},
};

/// New index entries of an open segment from which its index file is written.
const INDEX_ENTRIES_MIN: usize = 1024;

/// New index entries from which they are stored before their memory is freed. Fewer are quickly
/// rebuilt from the log.
const INDEX_ENTRIES_WORTH: usize = 64;

/// Bytes to be written to the index file.
pub(crate) struct IndexWrite {
    /// Their position; at 0 the file is truncated first.
    pub(crate) at: u64,
    pub(crate) bytes: Vec<u8>,
    entries: usize,
    footer: bool,
    cuts: u32,
}

/// How much of its index a segment stores now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IndexWhen {
    /// The footer of a sealed segment, and entries when there are many.
    Worthwhile,
    /// Everything that is not stored, because the memory will be freed.
    All,
}

impl Segment {
    /// Bytes that are durable in the WAL and not in the file yet.
    pub(crate) fn durable_unwritten(&self) -> u64 {
        self.state.lock().work.as_ref().map_or(0, |work| work.durable - work.written)
    }

    /// Whether a truncation, a state or a footer waits to be written. These are small and not
    /// delayed.
    pub(crate) fn has_marks_to_write(&self) -> bool {
        self.state.lock().work.as_ref().is_some_and(|work| {
            work.file_cut.is_some() || work.state_durable.is_some() || work.owes_footer()
        })
    }

    /// Drops written batches up to `to` from the hot tail; returns their bytes.
    pub(crate) fn evict(&self, to: u64) -> u64 {
        let mut state = self.state.lock();
        let bytes = state.work.as_mut().map_or(0, |work| work.evict(to));
        debug_assert!(state.check());
        drop(state);
        self.shared.budget.forget(bytes, 0);
        bytes
    }

    /// Whether the segment was pruned.
    pub(crate) fn is_pruned(&self) -> bool {
        self.state.lock().pruned
    }

    /// Whether the segment is in the writer's list.
    pub(crate) fn is_listed(&self) -> bool {
        self.state.lock().listed
    }

    /// Whether batches before `to` are still in the hot tail.
    pub(crate) fn has_tail_before(&self, to: u64) -> bool {
        let state = self.state.lock();
        let first = state.work.as_ref().and_then(|work| work.tail.front());
        first.is_some_and(|first| first.spot.position < to)
    }

    /// The newest state that is durable in the WAL and not in the state file, with its number.
    pub(crate) fn take_state(&self) -> Option<(u64, Bytes)> {
        let state = self.state.lock();
        if state.pruned {
            return None;
        }
        state.work.as_ref()?.state_durable.clone()
    }

    /// Reports that the state with this number is in the state file.
    pub(crate) fn state_written(&self, number: u64) {
        let mut state = self.state.lock();
        let Some(work) = state.work.as_mut() else {
            return;
        };
        work.state_durable.take_if(|(durable, _)| *durable == number);
        if work.state_number == number {
            work.state = None;
        }
    }

    /// Takes the part of the index that should be stored now.
    pub(crate) fn take_index(&self, when: IndexWhen) -> Option<IndexWrite> {
        let state = self.state.lock();
        if state.pruned {
            return None;
        }
        let known = state.known?;
        let work = state.work.as_ref()?;
        if !work.index.is_whole() {
            return None;
        }
        let end = known.end.position;
        let seals = work.owes_footer() && work.written == end && end > 0;
        let at = match work.index_file {
            IndexFile::Whole(at) => at,
            IndexFile::Unknown | IndexFile::Stale => 0,
        };
        let entries = if at == 0 {
            work.index.entries_before(work.written)
        } else {
            work.index.unstored(work.written)
        };
        let enough = match when {
            IndexWhen::Worthwhile => INDEX_ENTRIES_MIN,
            IndexWhen::All => 1,
        };
        let stale = work.index_file == IndexFile::Stale;
        if !seals && !stale && entries.len() < enough {
            return None;
        }
        let mut bytes = if at == 0 { index_file::encode_header(self.id) } else { Vec::new() };
        if !entries.is_empty() {
            bytes.extend(index_file::encode_entries(entries));
        }
        if seals {
            let digest = work.digest.as_ref().filter(|digest| digest.position == work.written);
            bytes.extend(index_file::encode_footer(&Footer {
                end: known.end.offset,
                bytes: known.end.position,
                max_timestamp: known.end.max_before,
                digest: digest.map(|digest| digest.hasher.finish()).or(known.digest),
            }));
        }
        let stored = if at == 0 { 0 } else { work.index.stored };
        let entries = stored + entries.len();
        Some(IndexWrite { at, bytes, entries, footer: seals, cuts: state.cuts })
    }

    /// Whether the footer cannot be written because the index is not in memory.
    pub(crate) fn lacks_index(&self) -> bool {
        let state = self.state.lock();
        let Some(work) = &state.work else { return false };
        !state.pruned && !work.index.is_whole() && work.owes_footer()
    }

    /// Leaves a sealed segment without a footer; the cluster's metadata has its end.
    pub(crate) fn give_up_footer(&self) {
        if let Some(work) = self.state.lock().work.as_mut() {
            work.footer_written = true;
        }
    }

    /// Reports that a part of the index is in the index file.
    pub(crate) fn index_written(&self, write: &IndexWrite) {
        let mut state = self.state.lock();
        let cut_since = state.cuts != write.cuts;
        let State { known, work: Some(work), .. } = &mut *state else {
            return;
        };
        if cut_since {
            work.index_file = IndexFile::Stale;
            work.index.stored = 0;
            return;
        }
        work.index_file = IndexFile::Whole(write.at + in_file(write.bytes.len()));
        work.index.stored = write.entries;
        if write.footer {
            work.footer_written = true;
            let digest = work.digest.take();
            if let Some(known) = known
                && let Some(digest) = digest
                && digest.position == known.end.position
            {
                known.digest = Some(digest.hasher.finish());
            }
            if let Some(known) = known
                && known.digest.is_none()
            {
                self.shared.note_without_digest(self.id, known.end.position);
            }
        }
    }

    /// Whether storing the index now makes the next start quicker.
    pub(crate) fn has_index_worth_storing(&self) -> bool {
        let state = self.state.lock();
        let Some(work) = &state.work else { return false };
        !state.pruned && work.has_index_worth_storing(work.written)
    }

    /// Takes a state from the WAL's replay, to be written to the state file.
    ///
    /// # Errors
    /// When the segment's other files cannot be read.
    pub(crate) fn keep_recovered_state(&self, bytes: Bytes) -> Result<(), ReadError> {
        self.known()?;
        let mut state = self.state.lock();
        let work = self.work(&mut state);
        work.state = Some(bytes.clone());
        work.state_number = 1;
        work.state_durable = Some((1, bytes));
        Ok(())
    }

    /// Puts a recovered segment into the writer's list.
    pub(crate) fn list_recovered(self: &Arc<Self>) {
        self.mark_dirty(self.state.lock());
    }

    /// Removes the segment from the writer's list if nothing is left to write; returns whether it
    /// did.
    pub(crate) fn leave_list(&self) -> bool {
        let mut state = self.state.lock();
        let pruned = state.pruned;
        let sealed_empty = state.known.is_some_and(|known| known.sealed && known.end.position == 0);
        let Some(work) = state.work.as_mut() else {
            state.listed = false;
            return true;
        };
        // A segment that was sealed empty has no files and needs no footer.
        work.footer_written |= sealed_empty;
        let idle = work.written == work.durable
            && work.file_cut.is_none()
            && work.state_durable.is_none()
            && !work.owes_footer();
        if idle || pruned {
            work.dirty = false;
            state.listed = false;
        }
        idle || pruned
    }

    /// Frees the segment's memory if it was not used since the last call and nothing is to be
    /// written.
    pub(crate) fn sweep(self: &Arc<Self>) -> Swept {
        let mut state = self.state.lock();
        let end = state.known.map_or(0, |known| known.end.position);
        let Some(work) = state.work.as_mut() else {
            return Swept::Idle;
        };
        let was_used = std::mem::replace(&mut work.touched, false);
        if was_used || !work.is_at_rest(end) {
            return Swept::Busy;
        }
        let evicted = work.evict(u64::MAX);
        let stores_index = work.has_index_worth_storing(end);
        if !stores_index {
            let digest = if end > 0 { work.digest.take() } else { None };
            state.resting_digest = digest.map(Box::new);
            state.work = None;
        }
        drop(state);
        self.shared.budget.forget(evicted, 0);
        if stores_index { Swept::StoreIndex } else { Swept::Idle }
    }

    /// Marks the segment as pruned. From now on nothing of it is written.
    pub(crate) fn mark_pruned(&self) {
        let mut state = self.state.lock();
        if state.pruned {
            return;
        }
        state.pruned = true;
        let end = state.known.map_or(0, |known| known.end.position);
        if let Some(work) = state.work.take() {
            self.shared.budget.forget(work.tail_bytes(end), end - work.written);
            self.shared.progress.sub_durable(work.durable - work.written);
        }
    }
}

impl Work {
    /// Whether the seal is durable, and the index file does not have the footer yet.
    const fn owes_footer(&self) -> bool {
        self.seal_durable && !self.footer_written
    }

    /// Whether the index file lacks many of the entries before the position `end`.
    fn has_index_worth_storing(&self, end: u64) -> bool {
        self.index.is_whole() && self.index.unstored(end).len() >= INDEX_ENTRIES_WORTH
    }
}

/// The result of [`Segment::sweep`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Swept {
    /// The segment's memory is free.
    Idle,
    /// The segment is in use.
    Busy,
    /// The index should be stored; the next sweep frees the memory.
    StoreIndex,
}
