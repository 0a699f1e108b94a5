//! Rates of each node, from the totals of two snapshots.

use std::{array, collections::BTreeMap, ops::Add};

use walrus_admin_api::{
    rack::Cause,
    snapshot::{NodeStats, Snapshot},
};
use walrus_types::{BrokerEpoch, NodeId};

/// Rates of one node, per second.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Rate {
    /// Records from producers.
    pub records_in: f64,
    /// Bytes from producers.
    pub bytes_in: f64,
    /// Bytes to consumers.
    pub bytes_out: f64,
    pub requests: f64,
    /// Flushes of the write-ahead log.
    pub flushes: f64,
    /// Bytes written to the write-ahead log.
    pub logged_bytes: f64,
    /// Bytes written straight to segment files.
    pub direct_bytes: f64,
    /// CPU usage in cores: 1 is one full core. `None` if the node does not report it.
    pub cores: Option<f64>,
    /// In the order of [`Cause::ALL`]; all 0 if the node does not report them.
    pub racks: [RackRate; Cause::ALL.len()],
}

/// Bytes per second, by the rack of the other end.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct RackRate {
    pub same: f64,
    pub other: f64,
    pub unknown: f64,
}

impl Add for RackRate {
    type Output = Self;

    fn add(self, more: Self) -> Self {
        Self {
            same: self.same + more.same,
            other: self.other + more.other,
            unknown: self.unknown + more.unknown,
        }
    }
}

/// Rates of all nodes.
#[derive(Debug, Clone, Default)]
pub struct Rates {
    last: BTreeMap<NodeId, (BrokerEpoch, NodeStats)>,
    rates: BTreeMap<NodeId, Rate>,
}

impl Rates {
    /// Updates the rates. A node with a new broker epoch starts without a rate. A node without new
    /// stats keeps its rate while it responds.
    pub fn take(&mut self, snapshot: &Snapshot) {
        let mut rates = BTreeMap::new();
        for entry in &snapshot.nodes {
            let node = entry.node.node;
            let Some(vitals) = &entry.vitals else { continue };
            let epoch = entry.node.incarnation;
            let before = self.last.get(&node).filter(|(before, _)| *before == epoch);
            let rate = match before {
                Some((_, before)) if before.uptime_ms == vitals.uptime_ms => {
                    self.rates.get(&node).copied()
                }
                Some((_, before)) => between(before, vitals),
                None => None,
            };
            if entry.silent.is_none() {
                rates.extend(rate.map(|rate| (node, rate)));
            }
            self.last.insert(node, (epoch, vitals.clone()));
        }
        self.last.retain(|node, _| snapshot.nodes.iter().any(|entry| entry.node.node == *node));
        self.rates = rates;
    }

    /// Rates of a node, if known.
    #[must_use]
    pub fn of(&self, node: NodeId) -> Option<Rate> {
        self.rates.get(&node).copied()
    }

    /// Sum of all known rates; `None` without any.
    #[must_use]
    pub fn total(&self) -> Option<Rate> {
        self.rates.values().copied().reduce(|sum, rate| Rate {
            records_in: sum.records_in + rate.records_in,
            bytes_in: sum.bytes_in + rate.bytes_in,
            bytes_out: sum.bytes_out + rate.bytes_out,
            requests: sum.requests + rate.requests,
            flushes: sum.flushes + rate.flushes,
            logged_bytes: sum.logged_bytes + rate.logged_bytes,
            direct_bytes: sum.direct_bytes + rate.direct_bytes,
            cores: sum.cores.zip(rate.cores).map(|(sum, cores)| sum + cores),
            racks: array::from_fn(|at| sum.racks[at] + rate.racks[at]),
        })
    }
}

/// `None` if uptime or totals decreased, because then the process was restarted.
fn between(before: &NodeStats, now: &NodeStats) -> Option<Rate> {
    let ms = now.uptime_ms.checked_sub(before.uptime_ms).filter(|ms| *ms > 0)?;
    let per_second = |before: u64, now: u64| {
        now.checked_sub(before).map(|grown| grown as f64 * 1000.0 / ms as f64)
    };
    let from = &before.traffic;
    let to = &now.traffic;
    let direct = |stats: &NodeStats| stats.store.writes.map_or(0, |writes| writes.direct_bytes);
    let mut racks = [RackRate::default(); Cause::ALL.len()];
    if let (Some(before), Some(now)) = (&before.racks, &now.racks) {
        for cause in Cause::ALL {
            let from = before.of(cause);
            let to = now.of(cause);
            racks[cause as usize] = RackRate {
                same: per_second(from.same, to.same)?,
                other: per_second(from.other, to.other)?,
                unknown: per_second(from.unknown, to.unknown)?,
            };
        }
    }
    Some(Rate {
        racks,
        records_in: per_second(from.records_in, to.records_in)?,
        bytes_in: per_second(from.bytes_in, to.bytes_in)?,
        bytes_out: per_second(from.bytes_out, to.bytes_out)?,
        requests: per_second(from.requests, to.requests)?,
        flushes: per_second(before.wal.flushes, now.wal.flushes)?,
        logged_bytes: per_second(before.wal.bytes, now.wal.bytes)?,
        direct_bytes: per_second(direct(before), direct(now))?,
        cores: before
            .cpu_ms
            .zip(now.cpu_ms)
            .and_then(|(before, now)| per_second(before, now))
            .map(|ms| ms / 1000.0),
    })
}
