//! How long other brokers have lately taken to answer, and the timeouts that follow from that.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;
use walrus_controller::liveness::Delays;
use walrus_types::{NodeId, UptimeMs};

/// Brokers whose round trips are remembered; a cluster has far fewer.
const BROKERS_MAX: usize = 4096;

#[derive(Debug)]
pub struct RoundTrips {
    began: Instant,
    of_brokers: Mutex<BTreeMap<NodeId, Delays>>,
    /// Of new TCP connections, at whose other end no broker is known yet.
    of_dials: Mutex<Delays>,
}

impl Default for RoundTrips {
    fn default() -> Self {
        Self { began: Instant::now(), of_brokers: Mutex::default(), of_dials: Mutex::default() }
    }
}

impl RoundTrips {
    fn now(&self) -> UptimeMs {
        UptimeMs(milliseconds(self.began))
    }

    /// `node` has answered a request of the time `sent`, for which it had no work to do.
    pub(super) fn answered(&self, node: NodeId, sent: Instant) {
        let mut of_brokers = self.of_brokers.lock();
        if of_brokers.len() < BROKERS_MAX || of_brokers.contains_key(&node) {
            of_brokers.entry(node).or_default().note(milliseconds(sent), self.now());
        }
    }

    /// A host has accepted a connection that was dialled at that time.
    pub(super) fn dialled(&self, began: Instant) {
        self.of_dials.lock().note(milliseconds(began), self.now());
    }

    /// The shortest timeout of a request to `node`.
    pub(super) fn patience(&self, node: NodeId) -> Duration {
        let of_brokers = self.of_brokers.lock();
        let patience_ms = of_brokers.get(&node).map(|delays| delays.patience_ms(0, self.now()));
        Duration::from_millis(patience_ms.unwrap_or(0))
    }

    /// The broker whose answers have lately taken longest, and that time.
    pub fn slowest(&self) -> Option<(NodeId, Duration)> {
        let now = self.now();
        let of_brokers = self.of_brokers.lock();
        let longest = of_brokers.iter().map(|(node, delays)| (*node, delays.longest_ms(now)));
        longest.max_by_key(|(_, ms)| *ms).map(|(node, ms)| (node, Duration::from_millis(ms)))
    }

    /// The longest recent time that a host has taken to accept a connection.
    pub(super) fn longest_dial(&self) -> Duration {
        Duration::from_millis(self.of_dials.lock().longest_ms(self.now()))
    }
}

fn milliseconds(since: Instant) -> u64 {
    u64::try_from(since.elapsed().as_millis()).unwrap_or(u64::MAX)
}
