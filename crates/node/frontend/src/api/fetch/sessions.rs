//! Incremental fetch sessions (KIP-227): a consumer lists its partitions once, then only changes.
//!
//! A session stores for each partition the request and the last response, so a response contains
//! only partitions with records, an error, or changed offsets. The number of sessions and
//! partitions is limited; a client without a session sends all partitions in each request.
//!
//! A Fetch reads only the partitions that are *due*. One that has nothing to report becomes *idle*,
//! and puts itself on the session's [`ReadyList`] when its high watermark moves or it is closed.
//! Whatever else can change its response is in the [`View`], or is found by [`READ_ALL_EVERY`].

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tokio::sync::Notify;
use uuid::Uuid;
use walrus_types::{Offset, limits};

use super::ready::{Bell, ReadyList};

/// How a request names a topic: by name up to version 12, by id after (KIP-516).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TopicKey {
    /// By name.
    Name(Arc<str>),
    /// By id.
    Id(Uuid),
}

/// A partition as a Fetch request names it.
pub(crate) type Key = (TopicKey, i32);

/// The request for one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PartitionRequest {
    /// The fetch offset.
    pub from: Offset,
    /// Most bytes to return of this partition.
    pub bytes_max: usize,
    /// The leader epoch that the client knows; -1: none (KIP-320).
    pub leader_epoch: i32,
    /// The epoch of the last batch that the client read; -1: none.
    pub last_fetched_epoch: i32,
}

/// The last response for a partition. It is repeated only if it changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LastResponse {
    /// -1 with an error.
    pub high_watermark: i64,
    /// -1 with an error.
    pub last_stable: i64,
    /// -1 with an error.
    pub log_start: i64,
    /// Kafka's error code. Errors are repeated in every response.
    pub error: i16,
}

/// What the responses for all partitions depend on. When it changes, all of them are due.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct View {
    /// The version of the metadata, which has leaders, log start offsets and ACLs.
    pub(super) applied: u64,
    pub(super) committed_only: bool,
    pub(super) rack_hash: u64,
}

/// A partition of a session.
#[derive(Debug)]
struct Slot {
    wanted: PartitionRequest,
    last: Option<LastResponse>,
    /// Created when the partition first becomes idle.
    bell: Option<Arc<Bell>>,
    /// The high watermark with which it last became idle in the present view.
    idle_at: Option<i64>,
}

impl Slot {
    const fn new(wanted: PartitionRequest) -> Self {
        Self { wanted, last: None, bell: None, idle_at: None }
    }
}

/// One consumer's session.
///
/// Invariant: each key of `due` is in `partitions`. Each other partition has the bell of its slot, or
/// is on the list `ready`.
#[derive(Debug)]
pub struct Session {
    id: i32,
    /// The session epoch of the next request.
    epoch_next: i32,
    partitions: BTreeMap<Key, Slot>,
    due: BTreeSet<Key>,
    ready: Arc<ReadyList>,
    /// `None` while the lease has to be checked for each partition. Then none becomes idle.
    view: Option<View>,
    all_due_at: Instant,
    /// The partition that was served last. The next response starts after it, so that a busy
    /// partition does not starve the others.
    turn: Option<Key>,
    used_last: Instant,
}

/// Why a session cannot continue. The client then starts a new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SessionError {
    /// FETCH_SESSION_ID_NOT_FOUND.
    NotFound,
    /// INVALID_FETCH_SESSION_EPOCH.
    WrongEpoch,
}

/// The partitions of one Fetch request.
#[derive(Debug)]
pub enum Scope {
    /// No session: the partitions of the request.
    Full(Vec<(Key, PartitionRequest)>),
    /// A new session: the response contains all its partitions.
    New(Arc<Mutex<Session>>),
    /// An existing session: the response contains only changed partitions.
    Incremental(Arc<Mutex<Session>>),
}

impl Scope {
    pub(super) fn session(&self) -> Option<&Mutex<Session>> {
        match self {
            Self::Full(_) => None,
            Self::New(session) | Self::Incremental(session) => Some(session),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        match self {
            Self::Full(wanted) => wanted.is_empty(),
            Self::New(session) | Self::Incremental(session) => session.lock().partitions.is_empty(),
        }
    }

    /// Finds out which partitions have to be read now, and returns their number.
    pub(super) fn update_due(&self, view: Option<View>, now: Instant) -> usize {
        match self {
            Self::Full(wanted) => wanted.len(),
            Self::New(session) | Self::Incremental(session) => session.lock().update_due(view, now),
        }
    }

    pub(super) fn due(&self) -> Vec<(Key, PartitionRequest)> {
        match self {
            Self::Full(wanted) => wanted.clone(),
            Self::New(session) | Self::Incremental(session) => session.lock().due(),
        }
    }

    /// Notifies `request` when an idle partition changes. Returns false if one has changed already.
    pub(super) fn watch_idle(&self, request: &Arc<Notify>) -> bool {
        self.session().is_none_or(|session| session.lock().ready.watch(request))
    }
}

/// All sessions of a node.
#[derive(Debug)]
pub struct Sessions {
    inner: Mutex<Cache>,
    slots_max: usize,
    partitions_max: usize,
}

#[derive(Debug, Default)]
struct Cache {
    by_id: HashMap<i32, Arc<Mutex<Session>>>,
    partitions: usize,
    /// No session begins while this is set.
    is_short_of_memory: bool,
}

/// A session that was idle for this long may be replaced by a new one (Kafka's
/// `min.incremental.fetch.session.eviction.ms`).
const EVICTION_MIN: Duration = Duration::from_secs(120);
/// Idle partitions are read this often, because some errors come only with time: a follower falls out
/// of sync, or a roll does not end.
const READ_ALL_EVERY: Duration = Duration::from_secs(5);
/// The session epoch of a request without a session.
const EPOCH_FINAL: i32 = -1;
/// The session epoch of a request that creates a session.
const EPOCH_INITIAL: i32 = 0;

impl Default for Sessions {
    fn default() -> Self {
        Self::new(limits::FETCH_SESSIONS_MAX, limits::FETCH_SESSION_PARTITIONS_MAX)
    }
}

impl Sessions {
    /// A cache of at most `slots_max` sessions over `partitions_max` partitions in all.
    pub fn new(slots_max: usize, partitions_max: usize) -> Self {
        Self { inner: Mutex::default(), slots_max, partitions_max }
    }

    /// Number of open sessions.
    pub fn count(&self) -> usize {
        self.inner.lock().by_id.len()
    }

    /// The partitions of all sessions.
    pub(crate) fn partitions(&self) -> usize {
        self.inner.lock().partitions
    }

    pub(crate) fn set_short_of_memory(&self, is_short: bool) {
        self.inner.lock().is_short_of_memory = is_short;
    }

    /// The partitions of a request. A new session gets the id `id_new`.
    ///
    /// # Errors
    /// [`SessionError`] if the session does not exist or its epoch differs.
    pub fn scope(
        &self,
        session_id: i32,
        session_epoch: i32,
        wanted: Vec<(Key, PartitionRequest)>,
        forgotten: &[Key],
        now: Instant,
        id_new: i32,
    ) -> Result<Scope, SessionError> {
        if session_epoch == EPOCH_FINAL || session_epoch == EPOCH_INITIAL {
            if session_id != 0 {
                self.inner.lock().remove(session_id);
            }
            if session_epoch == EPOCH_INITIAL && !wanted.is_empty() {
                return Ok(self.begin(wanted, now, id_new));
            }
            return Ok(Scope::Full(wanted));
        }
        let mut cache = self.inner.lock();
        let session = cache.by_id.get(&session_id).cloned().ok_or(SessionError::NotFound)?;
        let mut held = session.lock();
        if held.epoch_next != session_epoch {
            return Err(SessionError::WrongEpoch);
        }
        held.epoch_next = session_epoch.checked_add(1).unwrap_or(1);
        held.used_last = now;
        let before = held.partitions.len();
        for key in forgotten {
            held.partitions.remove(key);
            held.due.remove(key);
        }
        for (key, wanted) in wanted {
            held.due.insert(key.clone());
            held.partitions.entry(key).or_insert(Slot::new(wanted)).wanted = wanted;
        }
        cache.partitions = cache.partitions + held.partitions.len() - before;
        drop(held);
        Ok(Scope::Incremental(session))
    }

    fn begin(&self, wanted: Vec<(Key, PartitionRequest)>, now: Instant, id_new: i32) -> Scope {
        let mut cache = self.inner.lock();
        if cache.is_short_of_memory || cache.by_id.len() >= self.slots_max {
            cache.evict_idle(now);
        }
        let full = cache.is_short_of_memory
            || cache.by_id.len() >= self.slots_max
            || cache.partitions + wanted.len() > self.partitions_max;
        if full || id_new <= 0 || cache.by_id.contains_key(&id_new) {
            return Scope::Full(wanted);
        }
        let partitions: BTreeMap<_, _> =
            wanted.into_iter().map(|(key, wanted)| (key, Slot::new(wanted))).collect();
        cache.partitions += partitions.len();
        let session = Session {
            id: id_new,
            epoch_next: 1,
            due: partitions.keys().cloned().collect(),
            partitions,
            ready: Arc::default(),
            view: None,
            all_due_at: now,
            turn: None,
            used_last: now,
        };
        let session = Arc::new(Mutex::new(session));
        cache.by_id.insert(id_new, Arc::clone(&session));
        Scope::New(session)
    }
}

impl Cache {
    fn remove(&mut self, id: i32) {
        if let Some(session) = self.by_id.remove(&id) {
            self.partitions -= session.lock().partitions.len();
        }
    }

    /// Removes the session that was idle longest, if it was idle for [`EVICTION_MIN`].
    fn evict_idle(&mut self, now: Instant) {
        let idle = self.by_id.iter().map(|(id, session)| (session.lock().used_last, *id)).min();
        if let Some((used_last, id)) = idle
            && now.duration_since(used_last) >= EVICTION_MIN
        {
            self.remove(id);
        }
    }
}

impl Session {
    /// The session id.
    pub fn id(&self) -> i32 {
        self.id
    }

    fn update_due(&mut self, view: Option<View>, now: Instant) -> usize {
        let ready = self.ready.take().into_iter();
        self.due.extend(ready.filter(|key| self.partitions.contains_key(key)));
        let is_other_view = view != self.view;
        if is_other_view {
            self.view = view;
            for slot in self.partitions.values_mut() {
                slot.idle_at = None;
            }
        }
        if is_other_view || now.duration_since(self.all_due_at) >= READ_ALL_EVERY {
            self.due = self.partitions.keys().cloned().collect();
            self.all_due_at = now;
        }
        self.due.len()
    }

    /// The partitions that are due, starting after the one that was served last.
    fn due(&self) -> Vec<(Key, PartitionRequest)> {
        let mut due = Vec::with_capacity(self.due.len());
        for key in &self.due {
            due.push((key.clone(), self.partitions[key].wanted));
        }
        let served = due.partition_point(|(key, _)| Some(key) <= self.turn.as_ref());
        due.rotate_left(served);
        due
    }

    /// Whether nothing has changed since the partitions became due. Only then may they become idle.
    pub(super) fn has_view(&self, view: Option<View>) -> bool {
        view.is_some() && view == self.view
    }

    /// Whether the high watermark of an idle partition has moved without a wake-up. That is a bug.
    pub(super) fn has_missed(&self, key: &Key, high_watermark: i64) -> bool {
        let Some(Slot { bell: Some(bell), idle_at: Some(idle_at), .. }) = self.partitions.get(key)
        else {
            return false;
        };
        high_watermark > *idle_at && !bell.has_rung()
    }

    /// Makes a partition without records idle, unless the client has yet to get `current` or has asked
    /// for something else meanwhile. `watch` gives the partition its bell, and returns false if the
    /// partition has changed since it was read.
    pub(super) fn make_idle(
        &mut self,
        key: &Key,
        wanted: PartitionRequest,
        current: LastResponse,
        watch: impl FnOnce(&Arc<Bell>) -> bool,
    ) -> bool {
        let Some(slot) = self.partitions.get_mut(key) else { return false };
        if slot.wanted != wanted || slot.last != Some(current) {
            return false;
        }
        let bell = slot.bell.get_or_insert_with(|| Bell::new(key.clone(), Arc::clone(&self.ready)));
        bell.reset();
        let is_idle = watch(bell);
        if is_idle {
            slot.idle_at = Some(current.high_watermark);
            self.due.remove(key);
        } else {
            // The reset may have cleared the change that made `watch` fail.
            slot.idle_at = None;
            self.due.insert(key.clone());
        }
        is_idle
    }

    /// Whether a partition without records has to be in the response. Stores `told` as its last
    /// response.
    pub fn has_news(&mut self, key: &Key, told: LastResponse) -> bool {
        let Some(Slot { last, .. }) = self.partitions.get_mut(key) else { return true };
        let news = told.error != 0 || *last != Some(told);
        // Forget errors, so that the next response contains the partition again.
        *last = (told.error == 0).then_some(told);
        news
    }

    /// The next response starts after `key`, which had records.
    pub fn served(&mut self, key: &Key) {
        self.turn = Some(key.clone());
    }
}

#[cfg(test)]
mod tests;
