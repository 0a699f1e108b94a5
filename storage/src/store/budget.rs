//! Limits the memory of the hot tail, and the batches that wait for the WAL. Appends wait for room with `budget/room.rs`.

mod room;

use std::{
    sync::atomic::{AtomicU64, Ordering},
    task::Waker,
};

use parking_lot::Mutex;

pub use self::room::Room;

/// The bytes of the hot tail of all segments.
///
/// Invariant: `unwritten <= held`. Written batches can be dropped at any time, so only `unwritten`
/// delays appends.
#[derive(Debug)]
pub(crate) struct Budget {
    bytes_max: u64,
    /// The bytes of all batches in memory.
    held: AtomicU64,
    /// The bytes of those that are not in a segment file yet.
    unwritten: AtomicU64,
    /// The bytes of those that are not durable yet, and from how many on there is no room.
    queued: AtomicU64,
    queued_max: u64,
    waiting: Mutex<Vec<Waker>>,
}

impl Budget {
    /// Appends wait from half of the WAL's `queue_bytes` on: the rest is for those that cannot wait.
    pub(crate) const fn new(bytes_max: u64, queue_bytes: u64) -> Self {
        Self {
            bytes_max,
            held: AtomicU64::new(0),
            unwritten: AtomicU64::new(0),
            queued: AtomicU64::new(0),
            queued_max: queue_bytes / 2 + 1,
            waiting: Mutex::new(Vec::new()),
        }
    }

    pub(crate) fn held(&self) -> u64 {
        self.held.load(Ordering::Relaxed)
    }

    pub(crate) fn unwritten(&self) -> u64 {
        self.unwritten.load(Ordering::Relaxed)
    }

    /// Whether the written batches in memory take more than half of the budget. The rest is for
    /// batches that wait to be written, which cannot be dropped while the disk is slow.
    pub(crate) fn keeps_too_much(&self) -> bool {
        self.held().saturating_sub(self.unwritten()) > self.bytes_max / 2
    }

    /// Whether a batch of `bytes` fits below the hard limit, twice the budget and
    /// `over_bytes`. When no batch waits to be written, any batch fits.
    pub(crate) fn may_hold(&self, bytes: u64, over_bytes: u64) -> bool {
        let unwritten = self.unwritten();
        unwritten == 0
            || unwritten + bytes <= self.bytes_max.saturating_mul(2).saturating_add(over_bytes)
    }

    pub(crate) fn queued(&self, bytes: u64) {
        self.queued.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Reports that `bytes` no longer wait for the WAL.
    pub(crate) fn dequeued(&self, bytes: u64) {
        let before = self.queued.fetch_sub(bytes, Ordering::Relaxed);
        if before >= self.queued_max && before - bytes < self.queued_max {
            self.wake_all();
        }
    }

    pub(crate) fn add(&self, bytes: u64) {
        self.held.fetch_add(bytes, Ordering::Relaxed);
        self.unwritten.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Reports that `bytes` are in their segment file now.
    pub(crate) fn written(&self, bytes: u64) {
        self.forget(0, bytes);
    }

    /// Subtracts `held` bytes that have left memory, and `unwritten` bytes that no longer wait to
    /// be written.
    pub(crate) fn forget(&self, held: u64, unwritten: u64) {
        let held_before = self.held.fetch_sub(held, Ordering::Relaxed);
        assert!(held <= held_before, "{held} of {held_before} bytes in memory are dropped");
        let before = self.unwritten.fetch_sub(unwritten, Ordering::Relaxed);
        assert!(unwritten <= before, "{unwritten} of {before} waiting bytes are written");
        if before >= self.bytes_max && before - unwritten < self.bytes_max {
            self.wake_all();
        }
    }

    /// Wakes everyone who waits: there is room, or the store has failed.
    pub(crate) fn wake_all(&self) {
        let waiting = std::mem::take(&mut *self.waiting.lock());
        for waker in waiting {
            waker.wake();
        }
    }

    fn has_room(&self) -> bool {
        self.unwritten() < self.bytes_max && self.queued.load(Ordering::Relaxed) < self.queued_max
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_batches_are_kept_in_half_the_budget() {
        let budget = Budget::new(100, 100);
        budget.add(130);
        assert!(!budget.keeps_too_much(), "nothing of it can be dropped");
        budget.written(50);
        assert!(!budget.keeps_too_much());
        budget.written(1);
        assert!(budget.keeps_too_much());
        budget.forget(1, 0);
        assert!(!budget.keeps_too_much());
    }

    #[test]
    fn a_batch_is_refused_past_twice_the_budget_and_always_taken_when_nothing_waits() {
        let budget = Budget::new(100, 100);
        assert!(budget.may_hold(1000, 0));
        budget.add(150);
        assert!(budget.may_hold(50, 0) && !budget.may_hold(51, 0));
        assert!(budget.may_hold(60, 10) && !budget.may_hold(61, 10));
        budget.written(150);
        assert!(budget.may_hold(1000, 0) && budget.held() == 150);
    }
}
