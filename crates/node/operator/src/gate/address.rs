//! Notices when `node.gate-address` no longer leads to this process.
//!
//! Kubernetes lets a stop hook run on after its pod was deleted by force, and after an uninstall the
//! other nodes never return. In both cases the service of the pod stops leading to it. Only
//! connections count as evidence: the IP address that has worked is tried without asking DNS, so a
//! DNS server that fails or lies changes nothing.

use std::{net::SocketAddr, time::Duration};

use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::warn;
use walrus_broker::Broker;
use walrus_config::HostPort;
use walrus_host::net::lookup_host;

use crate::gate_memory::MEMORY;

const TRY_EVERY: Duration = Duration::from_secs(1);
/// While the address works and no hook waits, this only follows a service that was created again.
const REFRESH_EVERY: Duration = Duration::from_secs(30);
const LOOKUP_MAX: Duration = Duration::from_secs(1);
/// The most addresses of the name that are tried. A service has one for each IP version.
const ADDRESSES_MAX: usize = 2;

/// Counts the failed connections, for ever.
pub(super) async fn watch(broker: &Broker, address: &HostPort) {
    let mut working = first_contact(broker, address).await;
    let mut refresh_at = Instant::now();
    loop {
        let now = Instant::now();
        let hook_waits = MEMORY.lock().waits_for(now).is_some();
        if hook_waits || refresh_at <= now {
            let found = if broker.peers.leads_here(working).await {
                Some(working)
            } else {
                find(broker, address, Some(working)).await
            };
            let mut memory = MEMORY.lock();
            if let Some(found) = found {
                working = found;
                refresh_at = now + REFRESH_EVERY;
                memory.address_failures = 0;
            } else {
                refresh_at = now;
                memory.address_failures = memory.address_failures.saturating_add(1);
            }
        }
        sleep_until(now + TRY_EVERY).await;
    }
}

/// Waits until the address leads to this process. One that has never done so proves nothing: it may
/// be misspelt, or the network may not let a pod reach its own service.
async fn first_contact(broker: &Broker, address: &HostPort) -> SocketAddr {
    let mut warn_at = Some(Instant::now() + REFRESH_EVERY);
    loop {
        if let Some(found) = find(broker, address, None).await {
            return found;
        }
        if warn_at.take_if(|at| *at <= Instant::now()).is_some() {
            warn!(
                %address,
                "node.gate-address does not lead to this node, so a stop hook will not notice that \
                 its pod is gone; walrusctl node release ends such a wait"
            );
        }
        sleep(TRY_EVERY).await;
    }
}

/// An IP address of the name that leads to this process, other than the one that has `failed`.
async fn find(broker: &Broker, name: &HostPort, failed: Option<SocketAddr>) -> Option<SocketAddr> {
    let lookup = lookup_host((name.host.as_str(), name.port));
    let addresses = timeout(LOOKUP_MAX, lookup).await.ok()?.ok()?;
    for address in addresses.take(ADDRESSES_MAX) {
        if Some(address) != failed && broker.peers.leads_here(address).await {
            return Some(address);
        }
    }
    None
}
