//! The lease that lets this broker lead partitions: heartbeats extend it, a fence ends it.
//!
//! `walrus_controller::liveness` computes leases; [`Lease`] shares the lease of one broker epoch
//! with everything that needs it. A fenced broker epoch never writes again: the task that waits in
//! [`Lease::fenced`] stops the broker, which restarts with a new epoch.

use std::{
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::sync::watch;
use tracing::warn;
use walrus_controller::liveness::{Answer, LeaseTimes, NodeLease, PartitionLease};
use walrus_types::{NodeId, UptimeMs};

/// The lease of the current broker epoch.
#[derive(Debug)]
pub struct Lease {
    node: Mutex<NodeLease>,
    /// A copy of [`NodeLease::all_append_until`], so that appends on many cores share no lock.
    all_append_until_ms: AtomicU64,
    /// When the last heartbeat that extended the lease was sent, in milliseconds of uptime.
    extended_ms: AtomicU64,
    /// When a controller last answered, in milliseconds of uptime.
    contacted_ms: AtomicU64,
    /// Read without a lock by appends to partitions with a single replica.
    is_fenced: AtomicBool,
    fenced: watch::Sender<bool>,
}

impl Lease {
    /// A new broker epoch starts without a lease.
    pub fn new(terms: LeaseTimes) -> Self {
        Self {
            node: Mutex::new(NodeLease::new(terms)),
            all_append_until_ms: AtomicU64::new(0),
            extended_ms: AtomicU64::new(0),
            contacted_ms: AtomicU64::new(0),
            is_fenced: AtomicBool::new(false),
            fenced: watch::Sender::new(false),
        }
    }

    /// The controller of Raft term `term` answered the heartbeat sent at `sent`.
    pub fn beat_answered(&self, term: u64, sent: UptimeMs, answer: Answer, now: UptimeMs) {
        self.contacted(now);
        match answer {
            Answer::Extended => {
                self.change(|node| node.heartbeat_answered(term, sent, now));
                self.extended_ms.fetch_max(sent.0, Ordering::Relaxed);
            }
            Answer::Fenced => self.set_fenced("the controller"),
            Answer::Withheld => {}
        }
    }

    /// `node` accepted an append of any partition that was sent at `sent`.
    pub(crate) fn append_answered(&self, node: NodeId, sent: UptimeMs) {
        self.node.lock().append_answered(node, sent);
    }

    /// The sending time of the newest append that `node` has accepted.
    pub(crate) fn accepted_by(&self, node: NodeId) -> Option<UptimeMs> {
        self.node.lock().accepted_by(node)
    }

    /// The present duration of the lease, which delays may have stretched.
    pub fn ttl(&self) -> Duration {
        Duration::from_millis(self.node.lock().ttl_ms())
    }

    /// Ends the lease for good: `who` reported that this broker epoch is fenced.
    pub fn set_fenced(&self, who: &str) {
        self.change(NodeLease::mark_fenced);
        if !self.is_fenced.swap(true, Ordering::AcqRel) {
            warn!(
                who,
                "broker fenced: it stops leading partitions and restarts with a new broker epoch"
            );
            self.fenced.send_replace(true);
        }
    }

    fn change(&self, change: impl FnOnce(&mut NodeLease)) {
        let mut node = self.node.lock();
        change(&mut node);
        self.all_append_until_ms.store(node.all_append_until().0, Ordering::Release);
    }

    pub fn is_fenced(&self) -> bool {
        self.is_fenced.load(Ordering::Acquire)
    }

    /// Completes when this broker epoch is fenced.
    pub async fn fenced(&self) {
        let mut fenced = self.fenced.subscribe();
        // The sender lives in `self`, so waiting cannot fail.
        drop(fenced.wait_for(|fenced| *fenced).await);
    }

    /// The cluster answered at `at`.
    pub fn contacted(&self, at: UptimeMs) {
        self.contacted_ms.fetch_max(at.0, Ordering::Relaxed);
    }

    /// Milliseconds since a controller last answered, whatever the answer was.
    pub fn since_contact_ms(&self, now: UptimeMs) -> u64 {
        now.since(UptimeMs(self.contacted_ms.load(Ordering::Relaxed)))
    }

    /// Whether a controller has ever extended the lease.
    pub fn was_extended(&self) -> bool {
        self.extended_ms.load(Ordering::Relaxed) > 0
    }

    /// Milliseconds since a controller last extended the lease.
    pub fn since_extended_ms(&self, now: UptimeMs) -> u64 {
        now.since(UptimeMs(self.extended_ms.load(Ordering::Relaxed)))
    }

    /// Whether heartbeats alone give the lease, and so for all partitions.
    pub fn covers_all(&self, now: UptimeMs) -> bool {
        now.0 < self.all_append_until_ms.load(Ordering::Acquire)
    }

    pub fn may_append(&self, partition: &PartitionLease, now: UptimeMs) -> bool {
        self.covers_all(now) || self.node.lock().may_append(partition, now)
    }

    /// Whether the leader of `partition` may answer reads without asking its followers.
    pub fn may_read(&self, partition: &PartitionLease, now: UptimeMs) -> bool {
        self.node.lock().may_read(partition, now)
    }

    /// Whether followers have confirmed that this broker led `partition` after `asked`.
    pub fn led_after(&self, partition: &PartitionLease, asked: UptimeMs) -> bool {
        self.node.lock().led_after(partition, asked)
    }

    /// Whether followers or the controller have confirmed that no other broker led `partition`
    /// before `asked`.
    pub fn is_confirmed(&self, partition: &PartitionLease, asked: UptimeMs) -> bool {
        self.node.lock().is_confirmed(partition, asked)
    }

    /// Whether the lease on `partition` is valid without the answers of followers.
    pub fn holds_by_heartbeats(&self, partition: &PartitionLease, now: UptimeMs) -> bool {
        self.node.lock().holds_by_heartbeats(partition, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_fence_ends_the_lease_for_good_and_is_told_to_who_waits() {
        let lease = Lease::new(LeaseTimes::default());
        let partition = PartitionLease::open(2, [NodeId(2), NodeId(3)]);
        assert!(!lease.may_append(&partition, UptimeMs(5)), "nothing was heard yet");
        lease.beat_answered(1, UptimeMs(0), Answer::Extended, UptimeMs(0));
        assert!(lease.may_append(&partition, UptimeMs(5)) && !lease.is_fenced());
        lease.beat_answered(1, UptimeMs(3), Answer::Withheld, UptimeMs(3));
        assert!(lease.may_append(&partition, UptimeMs(5)));
        assert_eq!(
            (lease.since_extended_ms(UptimeMs(5)), lease.since_contact_ms(UptimeMs(5))),
            (5, 2)
        );
        lease.beat_answered(1, UptimeMs(4), Answer::Fenced, UptimeMs(4));
        lease.beat_answered(2, UptimeMs(5), Answer::Extended, UptimeMs(5));
        assert!(!lease.may_append(&partition, UptimeMs(6)) && lease.is_fenced());
        lease.fenced().await;
    }

    #[test]
    fn appends_without_the_lock_end_at_the_same_time_as_those_of_the_decider() {
        let times = LeaseTimes::default();
        let lease = Lease::new(times);
        let partition = PartitionLease::open(2, [NodeId(2), NodeId(3)]);
        lease.beat_answered(1, UptimeMs(100), Answer::Extended, UptimeMs(100));
        let end = 100 + times.ttl_ms - times.margin_ms;
        assert!(lease.may_append(&partition, UptimeMs(end - 1)));
        assert!(!lease.may_append(&partition, UptimeMs(end)));
    }
}
