//! Confirms with other nodes, not with a clock, that this broker still leads a partition (M6, L6).

use std::{sync::Arc, time::Duration};

use tokio::{sync::Notify, time::Instant};
use walrus_replication::UptimeMs;
use walrus_types::Offset;

use super::{Partition, registry::Unavailable};

/// Followers that do not answer are asked again after this, and then after twice the time each.
const PROBE_AGAIN: Duration = Duration::from_millis(50);
/// A read waits for its confirmation while the lease lasts. This is the longest lease.
const READ_CONFIRM_MAX: Duration = Duration::from_secs(10);

/// Whose answer a confirmation needs.
#[derive(Debug, Clone, Copy)]
enum Witness {
    /// A quorum of replicas.
    Replicas,
    /// Those or the controller, whoever is first.
    ReplicasOrController,
}

impl Partition {
    /// Waits until a quorum of replicas has confirmed that this broker led the partition after the
    /// call, whatever the clocks of others show: see [`NodeLease::led_after`]. Concurrent calls
    /// share one message per follower.
    ///
    /// # Errors
    /// [`Unavailable::NotLeader`], or [`Unavailable::NoLease`] after the time of a lease.
    ///
    /// [`NodeLease::led_after`]: walrus_controller::liveness::NodeLease::led_after
    pub async fn confirm(self: &Arc<Self>) -> Result<(), Unavailable> {
        self.wait_for(Witness::Replicas, self.context.clock.uptime(), self.context.lease.ttl())
            .await
    }

    /// Waits until it is certain that no other broker led the partition before `asked`, the arrival
    /// of a request. What the request reads here is then not stale.
    ///
    /// The answer of a follower, or of the controller, confirms all partitions at once. So a request
    /// can confirm thousands of them one after the other, and only the first few send messages.
    ///
    /// # Errors
    /// [`Unavailable::NotLeader`], or [`Unavailable::NoLease`] when the lease ends first.
    pub async fn confirm_read(self: &Arc<Self>, asked: UptimeMs) -> Result<(), Unavailable> {
        // The box keeps the futures of all requests small.
        Box::pin(self.wait_for(Witness::ReplicasOrController, asked, READ_CONFIRM_MAX)).await
    }

    /// As [`Self::confirm_read`], but a lease that heartbeats have extended is enough. This is for
    /// requests that clients repeat all the time, which must not each cost a message.
    ///
    /// # Errors
    /// As [`Self::confirm_read`].
    pub async fn confirm_poll(self: &Arc<Self>, asked: UptimeMs) -> Result<(), Unavailable> {
        self.check_lease()?;
        let now = self.context.clock.uptime();
        let is_sure = {
            let core = self.core.lock();
            let lease = &self.context.lease;
            lease.holds_by_heartbeats(&core.lease, now) || lease.is_confirmed(&core.lease, asked)
        };
        if is_sure { Ok(()) } else { self.confirm_read(asked).await }
    }

    /// Confirms a Fetch that reads at `from`.
    ///
    /// # Errors
    /// As [`Self::confirm_read`].
    pub async fn confirm_fetch(
        self: &Arc<Self>,
        from: Offset,
        asked: UptimeMs,
    ) -> Result<(), Unavailable> {
        // A consumer resets its offset after "out of range", so a lease is not enough for that.
        if from > self.marks().log_end {
            self.confirm_read(asked).await
        } else {
            self.confirm_poll(asked).await
        }
    }

    /// The proposal of the current roll names another leader, which may take over at any moment.
    pub(super) fn note_hand_over(&self) {
        self.core.lock().lease.hand_over();
    }

    async fn wait_for(
        self: &Arc<Self>,
        witness: Witness,
        asked: UptimeMs,
        timeout: Duration,
    ) -> Result<(), Unavailable> {
        let heard = Arc::new(Notify::new());
        let until = Instant::now() + timeout;
        loop {
            if self.has_led_since(witness, asked, &heard)? {
                return Ok(());
            }
            // A message sent in the same millisecond as the call proves nothing.
            if self.context.clock.uptime() == asked {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            self.probe_since(asked);
            let again = (Instant::now() + PROBE_AGAIN).min(until);
            let silent = tokio::time::timeout_at(again, heard.notified()).await.is_err();
            if silent && Instant::now() >= until {
                return Err(Unavailable::NoLease);
            }
        }
    }

    /// Whether the confirmation is complete; if not, the next answer notifies `heard`.
    fn has_led_since(
        &self,
        witness: Witness,
        asked: UptimeMs,
        heard: &Arc<Notify>,
    ) -> Result<bool, Unavailable> {
        let mut core = self.core.lock();
        if core.closed.is_some() {
            return Err(Unavailable::NotLeader);
        }
        let lease = &self.context.lease;
        let has = match witness {
            Witness::Replicas => lease.led_after(&core.lease, asked),
            Witness::ReplicasOrController => {
                if !lease.may_read(&core.lease, self.context.clock.uptime()) {
                    return Err(Unavailable::NoLease);
                }
                lease.is_confirmed(&core.lease, asked)
            }
        };
        if !has {
            core.until_answered.push(heard);
        }
        Ok(has)
    }

    /// Asks the followers, unless that happened after `asked` and an answer may be on its way.
    fn probe_since(self: &Arc<Self>, asked: UptimeMs) {
        let now = self.context.clock.uptime();
        let again_ms = u64::try_from(PROBE_AGAIN.as_millis()).unwrap_or(u64::MAX);
        let mut core = self.core.lock();
        let waits = |at: UptimeMs| at > asked && now.since(at) < again_ms.max(at.since(asked));
        if core.probed_at.is_none_or(|at| !waits(at)) {
            core.probed_at = Some(now);
            drop(core);
            self.probe();
        }
    }
}
