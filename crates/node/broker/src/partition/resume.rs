//! Holds clients back while a restarted broker recovers the partitions that it led.
//!
//! After a restart of a whole cluster the metadata still names each broker as the leader of its
//! partitions, and it stays their leader. But it can serve them only when the controller has sealed
//! their last segments and has granted a lease. Until then every request would get
//! `NOT_LEADER_OR_FOLLOWER`, which some calls of clients do not retry.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tracing::info;

use crate::{broker::Broker, nodes::is_alone};

/// Interval of the checks.
const LOOK_AGAIN: Duration = Duration::from_millis(5);
/// The longest wait. A segment whose other replicas are down cannot be sealed, and the other
/// partitions must not wait for it.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// Waits until this broker can serve the partitions for which the metadata names it.
pub async fn resume(broker: &Broker) {
    let deadline = Instant::now() + WAIT_MAX;
    while is_recovering(broker) && !broker.lease.is_fenced() {
        if Instant::now() >= deadline {
            info!("serving clients, although some partitions of this broker are still recovering");
            return;
        }
        sleep(LOOK_AGAIN).await;
    }
}

fn is_recovering(broker: &Broker) -> bool {
    let metadata = broker.metadata();
    let me = broker.identity.node;
    if is_alone(&metadata) || !metadata.leases().any(|(leader, _)| leader.node == me) {
        return false;
    }
    let mut left_open = metadata.led_by(|leader| leader.node == me && leader != broker.leader());
    !broker.lease.was_extended() || left_open.any(|(_, chain)| !metadata.is_led(chain))
}
