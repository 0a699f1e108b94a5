//! Incremental fetch sessions (KIP-227): a consumer lists its partitions once, then only changes.
//!
//! A session stores for each partition the request and the last response, so a response contains
//! only partitions with records, an error, or changed offsets. The number of sessions and
//! partitions is limited; a client without a session sends all partitions in each request.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use uuid::Uuid;
use walrus_types::{Offset, limits};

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

/// One consumer's session.
#[derive(Debug)]
pub struct Session {
    id: i32,
    /// The session epoch of the next request.
    epoch_next: i32,
    partitions: BTreeMap<Key, (PartitionRequest, Option<LastResponse>)>,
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
    /// The number of partitions that the request reads.
    pub(super) fn partition_count(&self) -> usize {
        match self {
            Self::Full(wanted) => wanted.len(),
            Self::New(session) | Self::Incremental(session) => session.lock().partitions.len(),
        }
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
        }
        for (key, wanted) in wanted {
            held.partitions
                .entry(key)
                .and_modify(|(known, _)| *known = wanted)
                .or_insert((wanted, None));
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
            wanted.into_iter().map(|(key, wanted)| (key, (wanted, None))).collect();
        cache.partitions += partitions.len();
        let session = Session { id: id_new, epoch_next: 1, partitions, turn: None, used_last: now };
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

    /// All partitions, starting after the one that was served last.
    pub fn wanted(&self) -> Vec<(Key, PartitionRequest)> {
        let all = |(key, (wanted, _)): (&Key, &(PartitionRequest, Option<LastResponse>))| {
            (key.clone(), *wanted)
        };
        match &self.turn {
            None => self.partitions.iter().map(all).collect(),
            Some(turn) => {
                let after = (std::ops::Bound::Excluded(turn), std::ops::Bound::Unbounded);
                let until = ..=turn;
                let first = self.partitions.range::<Key, _>(after);
                first.chain(self.partitions.range::<Key, _>(until)).map(all).collect()
            }
        }
    }

    /// Whether a partition without records has to be in the response. Stores `told` as its last
    /// response.
    pub fn has_news(&mut self, key: &Key, told: LastResponse) -> bool {
        let Some((_, last)) = self.partitions.get_mut(key) else { return true };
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
mod tests {
    use super::*;

    fn key(partition: i32) -> Key {
        (TopicKey::Name("t".into()), partition)
    }

    fn wanted(from: i64) -> PartitionRequest {
        PartitionRequest {
            from: Offset(from),
            bytes_max: 1,
            leader_epoch: -1,
            last_fetched_epoch: -1,
        }
    }

    fn begin(sessions: &Sessions, now: Instant, id: i32, partitions: i32) -> Scope {
        let all = (0..partitions).map(|partition| (key(partition), wanted(0))).collect();
        sessions.scope(0, 0, all, &[], now, id).unwrap()
    }

    #[test]
    fn a_session_continues_only_with_the_next_epoch() {
        let sessions = Sessions::new(2, 100);
        let now = Instant::now();
        assert!(matches!(begin(&sessions, now, 7, 2), Scope::New(_)));
        let next = |id, epoch| sessions.scope(id, epoch, vec![], &[], now, 9).map(drop);
        assert_eq!(next(8, 1), Err(SessionError::NotFound));
        assert_eq!(next(7, 2), Err(SessionError::WrongEpoch));
        assert_eq!(next(7, 1), Ok(()));
        assert_eq!(next(7, 1), Err(SessionError::WrongEpoch), "a repeated request");
        assert_eq!(next(7, 2), Ok(()));
    }

    #[test]
    fn changes_and_forgotten_partitions_change_the_session() {
        let sessions = Sessions::new(2, 100);
        let now = Instant::now();
        begin(&sessions, now, 7, 3);
        let scope = sessions.scope(7, 1, vec![(key(1), wanted(5))], &[key(0)], now, 9).unwrap();
        let Scope::Incremental(session) = scope else { panic!("the session continues") };
        assert_eq!(session.lock().wanted(), [(key(1), wanted(5)), (key(2), wanted(0))]);
    }

    #[test]
    fn the_next_response_starts_after_the_last_served_partition() {
        let sessions = Sessions::new(2, 100);
        let now = Instant::now();
        let Scope::New(session) = begin(&sessions, now, 7, 3) else {
            panic!("the cache is not full")
        };
        let mut session = session.lock();
        session.served(&key(1));
        let order: Vec<i32> = session.wanted().into_iter().map(|((_, index), _)| index).collect();
        assert_eq!(order, [2, 0, 1]);
    }

    #[test]
    fn unchanged_partitions_are_omitted_but_errors_are_repeated() {
        let sessions = Sessions::new(2, 100);
        let now = Instant::now();
        let Scope::New(session) = begin(&sessions, now, 7, 1) else {
            panic!("the cache is not full")
        };
        let mut session = session.lock();
        let told = |high_watermark, error| LastResponse {
            high_watermark,
            last_stable: 0,
            log_start: 0,
            error,
        };
        for (told, news) in [
            (told(4, 0), true),
            (told(4, 0), false),
            (told(5, 0), true),
            (told(5, 3), true),
            (told(5, 3), true),
            (told(5, 0), true),
            (told(5, 0), false),
        ] {
            assert_eq!(session.has_news(&key(0), told), news, "{told:?}");
        }
    }

    #[test]
    fn the_cache_is_bounded_and_evicts_only_idle_sessions() {
        let sessions = Sessions::new(2, 5);
        let now = Instant::now();
        assert!(matches!(begin(&sessions, now, 1, 2), Scope::New(_)));
        assert!(matches!(begin(&sessions, now, 2, 2), Scope::New(_)));
        assert!(matches!(begin(&sessions, now, 3, 1), Scope::Full(_)), "no slot");
        let later = now + EVICTION_MIN;
        assert!(matches!(begin(&sessions, later, 3, 4), Scope::Full(_)), "too many partitions");
        assert!(
            matches!(begin(&sessions, later, 3, 1), Scope::New(_)),
            "an idle session was evicted"
        );
        assert!(sessions.count() <= 2);
    }
}
