//! The stores of one node, one on each disk. A segment is on one of them.
//!
//! Nothing records where: each store lists its files when it is added (`listed.rs`). `place.rs`
//! chooses the disk of a new segment, `moving.rs` takes a sealed one to another disk, and `all.rs`
//! has what concerns all stores at once. A single store lists nothing.

mod all;
mod listed;
mod moving;
mod place;
mod quarantine;
mod twice;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::RwLock;
use walrus_types::SegmentId;

pub use self::moving::{Move, MoveError, Moved};
use self::place::Candidate;
use super::{
    Store, StoreStats,
    segment::{Held, HeldFor, Purpose, Segment},
};

/// The stores of one node. Clones share them.
#[derive(Debug, Clone)]
pub struct Stores(Arc<RwLock<State>>);

/// One disk that works.
#[derive(Debug, Clone)]
pub struct Member {
    /// The name by which operators know the disk.
    pub path: PathBuf,
    pub store: Store,
    /// It gets new segments only if no other disk has room.
    pub drains: bool,
    /// It gets new segments as rarely as a disk that drains, but keeps those that it has.
    pub is_cordoned: bool,
}

/// Why a segment must not be taken for empty, although no disk has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    /// It may be on a failed disk, which may come back.
    Failed,
    /// An operator has removed that disk.
    GivenUp,
}

#[derive(Debug)]
struct State {
    /// The first one is never removed, and has the control records.
    members: Vec<Member>,
    /// During a move: the one of the two copies that nobody else may use.
    hidden: Option<(SegmentId, Store)>,
    lost: BTreeMap<SegmentId, Loss>,
    maybe_short: BTreeSet<SegmentId>,
    /// The counters of removed stores, so that no sum goes back.
    removed: StoreStats,
}

impl Stores {
    /// A node with one disk.
    #[must_use]
    pub fn new(path: PathBuf, store: Store) -> Self {
        let members = vec![Member { path, store, drains: false, is_cordoned: false }];
        let (lost, maybe_short, removed) = Default::default();
        Self(Arc::new(RwLock::new(State { members, hidden: None, lost, maybe_short, removed })))
    }

    /// Adds a disk. One with segments must be added before any segment is used: if another disk has
    /// one of them too, the worse copy is deleted or quarantined. Blocks on the disks.
    ///
    /// # Errors
    /// A disk cannot be listed, or such a copy cannot be deleted.
    pub fn add(&self, path: PathBuf, store: Store) -> io::Result<()> {
        let first = self.first();
        first.list_segments()?;
        store.list_segments()?;
        for other in self.members() {
            twice::keep_one(&other.store, &store).map_err(io::Error::other)?;
        }
        let mut state = self.0.write();
        store.set_direct_writes(first.shared().direct.mode());
        store.set_internal_topics(first.shared().internal.read().iter().copied());
        state.members.push(Member { path, store, drains: false, is_cordoned: false });
        Ok(())
    }

    /// Takes a disk out, unless it is the first, has segments or entries in its quarantine, or one
    /// of its handles is in use.
    #[must_use]
    pub fn remove(&self, path: &Path) -> Option<Store> {
        let member = self.members().into_iter().find(|member| member.path == path)?;
        if !member.store.quarantined().is_ok_and(|entries| entries.is_empty()) {
            return None;
        }
        let mut state = self.0.write();
        let at =
            state.members.iter().position(|member| member.path == path).filter(|at| *at > 0)?;
        let store = &state.members[at].store;
        // In this order: a segment is listed before its handle is dropped.
        if store.shared().handles() > 0 || store.segment_count() != Some(0) {
            return None;
        }
        let store = state.members.remove(at).store;
        state.removed.add_counters(&store.stats());
        Some(store)
    }

    /// Sets [`Member::drains`].
    pub fn set_drains(&self, path: &Path, drains: bool) {
        for member in self.0.write().members.iter_mut().filter(|member| member.path == path) {
            member.drains = drains;
        }
    }

    /// Cordons these disks and no others. If that would leave no disk for new segments, none is
    /// cordoned, so that a drain can still end.
    pub fn cordon(&self, paths: &[PathBuf]) {
        let members = &mut self.0.write().members;
        let leaves_one =
            members.iter().any(|member| !member.drains && !paths.contains(&member.path));
        for member in members {
            member.is_cordoned = leaves_one && paths.contains(&member.path);
        }
    }

    /// The disks, the first one first.
    #[must_use]
    pub fn members(&self) -> Vec<Member> {
        self.0.read().members.clone()
    }

    /// The store that has the control records.
    #[must_use]
    pub fn first(&self) -> Store {
        self.0.read().members[0].store.clone()
    }

    /// Replaces the segments that may have been on disks which are gone.
    pub fn set_lost(&self, lost: BTreeMap<SegmentId, Loss>) {
        self.0.write().lost = lost;
    }

    /// Replaces the segments that may have lost batches beyond the end that they have
    /// [reached](Stores::reached).
    pub fn set_maybe_short(&self, segments: BTreeSet<SegmentId>) {
        self.0.write().maybe_short = segments;
    }

    /// Whether the segment is one of [`Stores::set_maybe_short`].
    #[must_use]
    pub fn may_be_short(&self, id: SegmentId) -> bool {
        self.0.read().maybe_short.contains(&id)
    }

    /// Those of [`Stores::set_lost`] that no disk has.
    #[must_use]
    pub fn lost(&self) -> Vec<(SegmentId, Loss)> {
        let state = self.0.read();
        let lost = state.lost.iter().filter(|(id, _)| state.holder(**id).is_none());
        lost.map(|(id, loss)| (*id, *loss)).collect()
    }

    /// Whether the segment is one of [`Stores::lost`].
    #[must_use]
    pub fn loss(&self, id: SegmentId) -> Option<Loss> {
        let state = self.0.read();
        let loss = *state.lost.get(&id)?;
        if state.holder(id).is_some() {
            return None;
        }
        Some(loss)
    }

    /// The disk that [has](Store::has) the segment.
    #[must_use]
    pub fn holder(&self, id: SegmentId) -> Option<Member> {
        self.0.read().holder(id).cloned()
    }

    /// As [`Store::segment`], on the disk that has the segment or should get it.
    #[must_use]
    pub fn segment(&self, id: SegmentId) -> Arc<Segment> {
        if let Some(found) = self.0.read().find(id) {
            return found;
        }
        // Alone, so that two callers do not choose two disks.
        let state = self.0.write();
        state.find(id).unwrap_or_else(|| state.choose(id).store.segment(id))
    }

    /// As [`Store::segment_for`].
    #[must_use]
    pub fn segment_for(&self, id: SegmentId, purpose: Purpose, whose: Option<HeldFor>) -> Held {
        self.segment(id).held_for(purpose, whose)
    }

    /// The disks whose open segments should end, because the next ones get a better place.
    #[must_use]
    pub fn to_leave(&self) -> Vec<Member> {
        let state = self.0.read();
        let all: Vec<_> = state.members.iter().map(Member::candidate).collect();
        let mut leaving = Vec::new();
        for (member, candidate) in state.members.iter().zip(&all) {
            if place::is_left(candidate, &all) {
                leaving.push(member.clone());
            }
        }
        leaving
    }
}

impl State {
    fn visible(&self, id: SegmentId) -> impl Iterator<Item = &Member> {
        let hidden = self.hidden.as_ref().filter(|(of, _)| *of == id);
        self.members.iter().filter(move |member| hidden.is_none_or(|(_, on)| !on.is(&member.store)))
    }

    fn holder(&self, id: SegmentId) -> Option<&Member> {
        self.visible(id).find(|member| member.store.has(id))
    }

    fn find(&self, id: SegmentId) -> Option<Arc<Segment>> {
        if let [only] = &*self.members {
            return Some(only.store.segment(id));
        }
        // In this order: a segment is listed before its handle is dropped.
        let in_use = self.visible(id).find_map(|member| member.store.shared().segment_in_use(id));
        in_use.or_else(|| Some(self.holder(id)?.store.segment(id)))
    }

    fn choose(&self, id: SegmentId) -> &Member {
        let members: Vec<_> = self.visible(id).collect();
        let all: Vec<_> = members.iter().map(|member| member.candidate()).collect();
        let is_internal =
            self.members[0].store.shared().internal.read().contains(&id.partition.topic);
        members[place::choose(&all, is_internal)]
    }
}

impl Member {
    fn candidate(&self) -> Candidate {
        let shared = self.store.shared();
        Candidate {
            drains: self.drains || self.is_cordoned,
            room_bytes: shared.reserve.room(),
            waits: shared
                .wal
                .stats()
                .oldest_flush_age
                .unwrap_or_default()
                .max(shared.background.wait()),
            in_use: shared.handles() as u64,
        }
    }
}

impl Store {
    fn is(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.inner, &other.inner)
    }
}
