//! Confirms with the followers, not with a clock, that this broker still leads a partition.

use std::{sync::Arc, time::Duration};

use tokio::{sync::Notify, time::Instant};
use walrus_replication::UptimeMs;

use super::{Partition, registry::Unavailable};

/// Followers that do not answer are asked again after this.
const PROBE_AGAIN: Duration = Duration::from_millis(50);
/// Timeout of a confirmation: about one lease.
const CONFIRM_MAX: Duration = Duration::from_secs(1);

impl Partition {
    /// Waits until a quorum of replicas has confirmed that this broker led the partition after the
    /// call, whatever the clocks of others show: see [`NodeLease::led_after`]. Concurrent calls
    /// share one message per follower.
    ///
    /// # Errors
    /// [`Unavailable::NotLeader`], or [`Unavailable::NoLease`] after the timeout.
    ///
    /// [`NodeLease::led_after`]: walrus_controller::liveness::NodeLease::led_after
    pub async fn confirm(self: &Arc<Self>) -> Result<(), Unavailable> {
        let asked = self.context.clock.uptime();
        let heard = Arc::new(Notify::new());
        let until = Instant::now() + CONFIRM_MAX;
        loop {
            if self.has_led_since(asked, &heard)? {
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
    fn has_led_since(&self, asked: UptimeMs, heard: &Arc<Notify>) -> Result<bool, Unavailable> {
        let mut core = self.core.lock();
        if core.closed.is_some() {
            return Err(Unavailable::NotLeader);
        }
        let has = self.context.lease.led_after(&core.lease, asked);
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
        let waits = |at: UptimeMs| at > asked && now.since(at) < again_ms;
        if core.probed_at.is_none_or(|at| !waits(at)) {
            core.probed_at = Some(now);
            drop(core);
            self.probe();
        }
    }
}
