//! Moves a sealed segment to another disk.
//!
//! ```text
//!  copy the batches ──> state, seal ──> durable ──> new readers get the copy ──> delete the old one
//! ```
//!
//! After a crash two disks may have it, and [`Stores::add`] keeps the more complete copy.

use std::sync::{Arc, OnceLock};

use walrus_types::{SegmentId, batch};

use super::Stores;
use crate::{
    planted,
    store::{
        RemoveError, Store,
        segment::{AppendError, CutError, Extent, ReadError, Segment, StateError},
    },
    wal::{Lsn, WalFailed},
};

/// Producers share a flush with this much at most.
const STEP_BYTES: usize = 256 << 10;

/// Why a segment was not moved. It is whole on one of the disks.
#[derive(Debug, thiserror::Error)]
pub enum MoveError {
    #[error("it is not sealed on its disk")]
    NotSealed,
    #[error("no other disk has room for it")]
    NoRoom,
    #[error("its file ends early")]
    Short,
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Append(#[from] AppendError),
    #[error(transparent)]
    State(#[from] StateError),
    #[error(transparent)]
    Seal(#[from] CutError),
    #[error(transparent)]
    Flush(#[from] WalFailed),
    #[error(transparent)]
    Remove(#[from] RemoveError),
}

/// What [`Move::step`] has done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moved {
    /// It has copied this many.
    Bytes(usize),
    /// Nothing: it waits for the disk, or for readers of the old copy.
    Waits,
    Done,
}

/// A move in progress. Dropping it deletes one of the two copies, and blocks on the disk.
#[derive(Debug)]
pub struct Move {
    stores: Stores,
    from: Store,
    source: Arc<Segment>,
    copy: Arc<Segment>,
    extent: Extent,
    sealed: Arc<OnceLock<Result<Lsn, WalFailed>>>,
}

impl Stores {
    /// Begins to move a segment from a disk that drains. The last move must have been dropped.
    /// Blocks on the disk.
    ///
    /// # Errors
    /// [`MoveError`].
    pub fn begin_move(&self, id: SegmentId) -> Result<Move, MoveError> {
        self.delete_hidden()?;
        let source = self.segment(id);
        let extent = source.load()?;
        if !extent.sealed {
            return Err(MoveError::NotSealed);
        }
        let mut state = self.0.write();

        let from = state.holder(id).ok_or(ReadError::Pruned(id))?.store.clone();
        let to = state.choose(id).clone();
        if to.drains || to.store.is(&from) || to.store.shared().reserve.room() < extent.bytes {
            return Err(MoveError::NoRoom);
        }
        let copy = to.store.segment(id);
        copy.mark_as_copy();
        state.hidden = Some((id, to.store));
        Ok(Move { stores: self.clone(), from, source, copy, extent, sealed: Arc::default() })
    }

    /// After a failure the copy stays hidden, and the next move tries again.
    fn delete_hidden(&self) -> Result<(), RemoveError> {
        let Some((id, store)) = self.0.read().hidden.clone() else { return Ok(()) };
        store.prune(id)?;
        self.0.write().hidden = None;
        Ok(())
    }
}

impl Move {
    /// The segment on the old disk and on the new one.
    #[must_use]
    pub const fn segments(&self) -> [&Arc<Segment>; 2] {
        [&self.source, &self.copy]
    }

    /// Takes the next step. Blocks on the disk, but waits for no flush.
    ///
    /// # Errors
    /// [`MoveError`].
    pub fn step(&self) -> Result<Moved, MoveError> {
        let stepped = if self.copy.is_sealed()? { self.switch() } else { self.write() };
        match stepped {
            Err(
                MoveError::Append(AppendError::Busy)
                | MoveError::State(StateError::Busy)
                | MoveError::Seal(CutError::Busy)
                | MoveError::Remove(RemoveError::Busy),
            ) => Ok(Moved::Waits),
            other => other,
        }
    }

    fn write(&self) -> Result<Moved, MoveError> {
        let from = self.copy.end()?;
        let end = self.extent.end;
        if from == end {
            if let Some(state) = self.source.read_state()? {
                self.copy.write_state(state, Box::new(|_durable_with_the_seal| {}))?;
            }
            let sealed = Arc::clone(&self.sealed);
            self.copy.seal_then(end, Box::new(move |result| drop(sealed.set(result))))?;
            return Ok(Moved::Waits);
        }
        if !self.copy.is_durable() {
            return Ok(Moved::Waits);
        }
        let chunk = self.source.read(from, end, STEP_BYTES)?;
        for piece in &chunk.bytes {
            for (_, batch) in batch::batches(piece).flatten() {
                self.copy.append(piece.slice_ref(batch), Box::new(|_durable_with_the_seal| {}))?;
            }
        }
        if chunk.total == 0 { Err(MoveError::Short) } else { Ok(Moved::Bytes(chunk.total)) }
    }

    fn switch(&self) -> Result<Moved, MoveError> {
        if self.sealed.get().cloned().transpose()?.is_none() && !planted::is("moved-before-flush") {
            return Ok(Moved::Waits);
        }
        self.stores.0.write().hidden = Some((self.source.id(), self.from.clone()));
        if !self.source.named_holders().0.is_empty() {
            return Ok(Moved::Waits);
        }
        Ok(self.stores.delete_hidden().map(|()| Moved::Done)?)
    }
}

impl Drop for Move {
    fn drop(&mut self) {
        // The next start deletes it, and may have opened the directories already.
        if self.stores.first().failed().is_some() {
            return;
        }

        if let Err(why) = self.stores.delete_hidden() {
            tracing::warn!(segment = %self.source.id(), %why, "cannot delete the second copy of a segment now");
        }
    }
}
