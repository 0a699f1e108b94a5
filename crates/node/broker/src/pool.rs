//! Memory that all connections share, for requests or for responses.
//!
//! One client alone may use the whole pool. It cannot make others wait by that: an eighth more is
//! kept for clients that hold little, and of those that wait, the one that holds least goes first.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{sync::oneshot, time::Instant};

/// The reserve is this part of the pool.
pub const RESERVE_PART: usize = 8;
/// One client gets this part of the reserve.
const RESERVE_SHARES: usize = 4;
/// A peer that moves fewer bytes than this makes no progress.
const PROGRESS_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub struct Pool {
    bytes_max: usize,
    state: Mutex<State>,
}

/// Invariant: `used` is the sum of `held`.
#[derive(Debug, Default)]
struct State {
    used: usize,
    /// By client. It has an entry only while it holds memory.
    held: BTreeMap<u64, usize>,
    /// By client, each in the order of arrival. A connection waits for one reservation at a time.
    waiting: BTreeMap<u64, BTreeMap<u64, Waiter>>,
    arrivals: u64,
    /// Whether a reservation has found the pool empty since the last look.
    was_empty: bool,
}

#[derive(Debug)]
struct Waiter {
    bytes: usize,
    granted: oneshot::Sender<()>,
}

impl State {
    fn held_by(&self, client: u64) -> usize {
        self.held.get(&client).copied().unwrap_or(0)
    }

    fn fits(&self, client: u64, bytes: usize, bytes_max: usize) -> bool {
        let reserve = bytes_max / RESERVE_PART;
        let holds_little = self.held_by(client) + bytes <= reserve / RESERVE_SHARES;
        self.used + bytes <= bytes_max + if holds_little { reserve } else { 0 }
    }

    fn add(&mut self, client: u64, bytes: usize) {
        self.used += bytes;
        *self.held.entry(client).or_default() += bytes;
    }

    fn subtract(&mut self, client: u64, bytes: usize) {
        self.used -= bytes;
        let left = self.held_by(client) - bytes;
        if left == 0 {
            self.held.remove(&client);
        } else {
            self.held.insert(client, left);
        }
    }

    /// The client and the arrival of the waiter that goes next.
    fn next(&self) -> Option<(u64, u64)> {
        let firsts =
            self.waiting.iter().filter_map(|(client, all)| Some((*client, *all.keys().next()?)));
        firsts.min_by_key(|(client, arrival)| (self.held_by(*client), *arrival))
    }

    fn leave(&mut self, client: u64, arrival: u64) -> Option<Waiter> {
        let of_client = self.waiting.get_mut(&client)?;
        let waiter = of_client.remove(&arrival);
        if of_client.is_empty() {
            self.waiting.remove(&client);
        }
        waiter
    }

    /// Takes memory if no client that holds less, or as much, waits for it.
    fn take(&mut self, client: u64, bytes: usize, bytes_max: usize) -> bool {
        let is_beyond_pool = self.used + bytes > bytes_max;
        self.was_empty |= is_beyond_pool;
        let is_next =
            self.next().is_none_or(|(other, _)| self.held_by(client) < self.held_by(other));
        // A small reservation does not wait behind a large one that the reserve could not serve.
        let is_granted = self.fits(client, bytes, bytes_max)
            && (is_next
                || self.held_by(client) + bytes <= bytes_max / RESERVE_PART / RESERVE_SHARES);
        if is_granted {
            self.add(client, bytes);
        }
        is_granted
    }

    fn serve_waiting(&mut self, bytes_max: usize) {
        while let Some((client, arrival)) = self.next() {
            let bytes = self.waiting[&client][&arrival].bytes;
            if !self.fits(client, bytes, bytes_max) {
                return;
            }
            self.add(client, bytes);
            if let Some(waiter) = self.leave(client, arrival) {
                // A waiter that is being dropped finds its place empty, and returns the memory.
                let _unreceived = waiter.granted.send(());
            }
        }
    }
}

impl Pool {
    pub fn new(bytes_max: usize) -> Arc<Self> {
        Arc::new(Self { bytes_max, state: Mutex::default() })
    }

    pub const fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    pub fn used_bytes(&self) -> usize {
        self.state.lock().used
    }

    /// The bytes that each client holds.
    pub fn held(&self) -> BTreeMap<u64, usize> {
        self.state.lock().held.clone()
    }

    /// Whether the pool has been too small for somebody since the last call.
    pub fn take_was_empty(&self) -> bool {
        let mut state = self.state.lock();
        std::mem::take(&mut state.was_empty) || !state.waiting.is_empty()
    }

    fn release(&self, client: u64, bytes: usize) {
        let mut state = self.state.lock();
        state.subtract(client, bytes);
        state.serve_waiting(self.bytes_max);
    }
}

/// Memory of a pool, which is returned on drop.
#[derive(Debug)]
pub struct Charge {
    pool: Arc<Pool>,
    client: u64,
    bytes: usize,
}

impl Charge {
    /// Corrects the charge to what is really in memory, even if the pool lacks that.
    pub fn set_bytes(&mut self, bytes: usize) {
        let before = std::mem::replace(&mut self.bytes, bytes);
        if bytes > before {
            self.pool.state.lock().add(self.client, bytes - before);
        } else if bytes < before {
            self.pool.release(self.client, before - bytes);
        }
    }

    /// Takes more memory, if the pool has it now.
    pub fn try_grow(&mut self, bytes: usize) -> bool {
        let is_granted = self.pool.state.lock().take(self.client, bytes, self.pool.bytes_max);
        if is_granted {
            self.bytes += bytes;
        }
        is_granted
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.set_bytes(0);
    }
}

/// The use of a pool by one connection.
#[derive(Debug)]
pub struct Holder {
    pool: Arc<Pool>,
    client: AtomicU64,
    stall: Mutex<Option<Stall>>,
}

/// The connection holds memory, and waits for its peer to send or to read.
#[derive(Debug, Clone, Copy)]
struct Stall {
    since: Instant,
    moved_bytes: usize,
}

impl Holder {
    /// Connections with the same number for `client` have one share together.
    pub fn new(pool: &Arc<Pool>, client: u64) -> Arc<Self> {
        let pool = Arc::clone(pool);
        Arc::new(Self { pool, client: AtomicU64::new(client), stall: Mutex::default() })
    }

    /// Later charges are those of this client.
    pub fn set_client(&self, client: u64) {
        self.client.store(client, Relaxed);
    }

    /// Charges memory that is in use already.
    pub fn charge(&self, bytes: usize) -> Charge {
        let pool = Arc::clone(&self.pool);
        let mut charge = Charge { pool, client: self.client.load(Relaxed), bytes: 0 };
        charge.set_bytes(bytes);
        charge
    }

    /// Reserves memory if the pool has it now. No reservation is larger than the pool.
    pub fn try_reserve(&self, bytes: usize) -> Option<Charge> {
        let mut charge = self.charge(0);
        charge.try_grow(bytes.clamp(1, self.pool.bytes_max)).then_some(charge)
    }

    /// Waits for memory, and gets all of it at once.
    pub async fn reserve(&self, bytes: usize) -> Charge {
        let bytes = bytes.clamp(1, self.pool.bytes_max);
        let client = self.client.load(Relaxed);
        let (granted, grant) = oneshot::channel();
        let arrival = {
            let mut state = self.pool.state.lock();
            if state.take(client, bytes, self.pool.bytes_max) {
                return Charge { pool: Arc::clone(&self.pool), client, bytes };
            }
            state.arrivals += 1;
            let arrival = state.arrivals;
            state.waiting.entry(client).or_default().insert(arrival, Waiter { bytes, granted });
            arrival
        };
        let mut place = WaitTicket { pool: &self.pool, client, arrival, bytes };
        // The pool keeps the sender until it grants the memory.
        let _granted = grant.await;
        Charge { pool: Arc::clone(&self.pool), client, bytes: std::mem::take(&mut place.bytes) }
    }

    /// The peer has moved these bytes, and the memory is held until it has moved the rest.
    pub fn waits_for_peer(&self, moved_bytes: usize) {
        let mut stall = self.stall.lock();
        match stall.as_mut() {
            Some(stall) if stall.moved_bytes + moved_bytes < PROGRESS_BYTES => {
                stall.moved_bytes += moved_bytes;
            }
            Some(_) | None => *stall = Some(Stall { since: Instant::now(), moved_bytes: 0 }),
        }
    }

    pub fn peer_is_done(&self) {
        *self.stall.lock() = None;
    }

    /// For how long the peer has kept memory in use without progress.
    pub fn stalled_for(&self) -> Duration {
        self.stall.lock().map_or(Duration::ZERO, |stall| stall.since.elapsed())
    }
}

/// A place among the waiters. Dropping it leaves the queue, or returns what was granted meanwhile.
struct WaitTicket<'a> {
    pool: &'a Pool,
    client: u64,
    arrival: u64,
    /// Zero when a charge has taken the memory over.
    bytes: usize,
}

impl Drop for WaitTicket<'_> {
    fn drop(&mut self) {
        if self.bytes == 0 {
            return;
        }
        let mut state = self.pool.state.lock();
        if state.leave(self.client, self.arrival).is_none() {
            state.subtract(self.client, self.bytes);
        }
        state.serve_waiting(self.pool.bytes_max);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    const BYTES_MAX: usize = 3_200;

    fn holders() -> (Arc<Pool>, [Arc<Holder>; 3]) {
        let pool = Pool::new(BYTES_MAX);
        let holders = [1, 2, 3].map(|client| Holder::new(&pool, client));
        (pool, holders)
    }

    #[test]
    fn a_lone_client_gets_the_whole_pool_and_another_one_still_gets_a_little() {
        let (pool, [greedy, quiet, _]) = holders();
        let _all = greedy.try_reserve(usize::MAX).unwrap();
        assert!(!pool.take_was_empty());
        assert!(greedy.try_reserve(1).is_none());
        let _little = quiet.try_reserve(100).unwrap();
        assert!(quiet.try_reserve(1).is_none());
        assert!(pool.take_was_empty() && !pool.take_was_empty());
    }

    #[test]
    fn the_waiting_client_that_holds_least_goes_first() {
        let (_pool, [greedy, quiet, _]) = holders();
        let _half = greedy.try_reserve(1_600).unwrap();
        let other_half = greedy.try_reserve(1_600).unwrap();
        let mut earlier = Box::pin(greedy.reserve(1_600));
        let mut later = Box::pin(quiet.reserve(1_600));
        assert!((&mut earlier).now_or_never().is_none() && (&mut later).now_or_never().is_none());
        drop(other_half);
        assert!((&mut earlier).now_or_never().is_none());
        drop(later.now_or_never().unwrap());
        assert!(earlier.now_or_never().is_some());
    }

    #[test]
    fn a_waiter_holds_nothing_and_leaves_nothing_behind() {
        let (pool, [first, second, third]) = holders();
        let mut charge = first.try_reserve(3_000).unwrap();
        let mut cancelled = Box::pin(second.reserve(1_000));
        let mut granted = Box::pin(third.reserve(1_000));
        assert!((&mut cancelled).now_or_never().is_none());
        assert!((&mut granted).now_or_never().is_none());
        assert_eq!(pool.used_bytes(), 3_000);
        drop(cancelled);
        charge.set_bytes(10);
        assert_eq!(pool.held(), [(1, 10), (3, 1_000)].into());
        drop((granted, charge));
        assert_eq!((pool.used_bytes(), pool.held()), (0, [].into()));
    }

    #[test]
    fn a_trickle_of_bytes_is_no_progress() {
        let (_pool, [holder, ..]) = holders();
        let since = || holder.stall.lock().map(|stall| (stall.since, stall.moved_bytes));
        holder.waits_for_peer(0);
        let (began, _) = since().unwrap();
        holder.waits_for_peer(PROGRESS_BYTES - 1);
        assert_eq!(since(), Some((began, PROGRESS_BYTES - 1)));
        holder.waits_for_peer(1);
        assert_eq!(since().unwrap().1, 0);
        holder.peer_is_done();
        assert_eq!(holder.stalled_for(), Duration::ZERO);
    }
}
