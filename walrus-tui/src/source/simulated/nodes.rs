//! The nodes of the simulated cluster with their stats.

use walrus_admin_api::{
    node::{Addresses, Holding, Node, RaftPart},
    rack::{Cause, RackBytes, RackTraffic},
    scrub::ScrubView,
    snapshot::{
        BUSIEST_MAX, Busy, DiskView, LeaseView, NodeEntry, NodeStats, RaftView, SecurityView,
        StoreView, WalView, WritesView,
    },
    transaction::TransactionsView,
};
use walrus_types::{BrokerEpoch, Epoch, StorageId};

use super::{Simulated, SimulatedNode, node_id};

impl Simulated {
    fn security(&self, at: usize) -> SecurityView {
        SecurityView {
            certificate_days: Some(if at == 1 { 12 } else { 340 }),
            handshakes_failed: self.now_ms / 90_000,
            logins_failed: u64::from(at == 0) * 3,
            requests_denied: self.now_ms / 40_000 * u64::from(at == 2),
        }
    }

    /// Write load of the busiest partitions that a node leads.
    fn busiest(&self, at: usize) -> Vec<Busy> {
        let led = self.logs.iter().filter(|log| log.leader == at && log.end > log.base);
        let busy = led.map(|log| Busy {
            topic: log.name.topic.clone(),
            partition: log.name.partition,
            epoch: Epoch(i32::try_from(log.epoch).unwrap_or(i32::MAX)),
            bytes: u64::try_from(log.end - log.base).unwrap_or(0) * 300,
            since_ms: self.now_ms - log.opened_ms,
        });
        let mut busy: Vec<Busy> = busy.collect();
        busy.sort_by(|one, other| other.per_second().total_cmp(&one.per_second()));
        busy.truncate(BUSIEST_MAX);
        busy
    }

    pub(super) fn node(&self, at: usize) -> NodeEntry {
        let life = &self.nodes[at];
        let leads = self.logs.iter().filter(|log| log.leader == at).count() as u64;
        let address = |port: usize| format!("10.0.0.{}:{port}", at + 1);
        let stored: u64 =
            self.logs.iter().flat_map(|log| &log.sealed).filter_map(|segment| segment.bytes).sum();
        let free_bytes = (3_u64 << 38).saturating_sub(stored);
        let is_down = life.back_at_ms.is_some();
        let vitals = NodeStats {
            version: "0.1.0".to_owned(),
            at_ms: self.now(),
            uptime_ms: self.now_ms - life.began_ms,
            metadata_version: self.version,
            raft: self.raft_view(at),
            leases: LeaseView { loaded: leads, rolling: 0, without_lease: 0, silent_ms: 80 },
            traffic: life.traffic,
            wal: wal(life),
            store: StoreView {
                open_files: leads * 2,
                disk_full: false,
                pruned_held: u64::from(at == 1) * 2,
                pruned_holders: u64::from(at == 1) * 3,
                writes: Some(WritesView { cores: 8, ..WritesView::default() }),
                scrub: Some(ScrubView { checked_bytes: stored / 4, ..ScrubView::default() }),
                quarantine: None,
            },
            gc: Some(self.gc(at)),
            transactions: Some(transactions(leads)),
            bucket: None,
            disk: Some(DiskView { total_bytes: 1 << 40, free_bytes }),
            resident_bytes: Some(48 << 20),
            cpu_ms: Some(life.cpu_ms),
            busiest: Some(self.busiest(at)),
            security: Some(self.security(at)),
            latencies: None,
            links: Vec::new(),
            disks: Vec::new(),
            status: None,
            racks: Some(racks(life)),
            load: None,
        };
        NodeEntry {
            node: Node {
                node: node_id(at),
                state: life.state,
                drains: life.drains,
                leaders_drained: false,
                unproven: false,
                storage: StorageId(uuid(at)),
                incarnation: BrokerEpoch(life.incarnation),
                rack: Some(format!("zone-{}", ["a", "b", "c"][at % 3])),
                addresses: Addresses {
                    client: address(9092),
                    listeners: std::collections::BTreeMap::new(),
                    peer: address(6001),
                    admin: address(7071),
                },
                raft: Some(RaftPart {
                    leads: at == self.controller,
                    votes: true,
                    lag_entries: Some(0),
                }),
                holding: Holding { leads, open: leads, ..Holding::default() },
                fences: 0,
                fenced_because: None,
                stale_ms: None,
            },
            vitals: Some(vitals),
            vitals_age_ms: Some(if is_down { 3_000 } else { 0 }),
            silent: is_down.then(|| "connection refused".to_owned()),
        }
    }

    fn raft_view(&self, at: usize) -> RaftView {
        RaftView {
            state: if at == self.controller { "leader" } else { "follower" }.to_owned(),
            term: self.term,
            leader: Some(node_id(self.controller)),
            last: self.version,
            applied: self.version,
            committed: self.version,
            snapshot: self.version / 100 * 100,
            purged: self.version / 200 * 100,
        }
    }
}

const fn transactions(leads: u64) -> TransactionsView {
    TransactionsView { open: leads / 4, stable_age_ms: 1_000, hanging: 0 }
}

/// Producers are in all three zones, and most consumers read from the replica in their own.
fn racks(life: &SimulatedNode) -> RackTraffic {
    let written = life.traffic.bytes_in;
    let read = life.traffic.bytes_out;
    RackTraffic::new(|cause| {
        let (same, other) = match cause {
            Cause::Produce => (written / 3, written * 2 / 3),
            Cause::Fetch => (read * 4 / 5, read / 5),
            Cause::Replication => (0, written * 2),
            Cause::Compaction => (0, written / 40),
            Cause::Control => (0, life.flushes * 30),
            Cause::Repair | Cause::Relay => (0, 0),
        };
        RackBytes { same, other, unknown: 0 }
    })
}

fn wal(life: &SimulatedNode) -> WalView {
    WalView {
        ring_bytes: 512 << 20,
        used_bytes: (40 << 20) + (life.flushes % 97) * (1 << 20),
        flushes: life.flushes,
        flush_p50_us: 410,
        flush_p99_us: life.flush_p99_us,
        hot_tail_bytes: 9 << 20,
        hot_tail_max_bytes: 256 << 20,
        entries: life.flushes * 20,
        bytes: life.flushes * 24_576,
        flush_counts: [0, 0, 0, 0, 0, 0, 0, 1, 9, 40, 35, 12, 3]
            .map(|share: u64| life.flushes * share / 100)
            .to_vec(),
    }
}

fn uuid(at: usize) -> uuid::Uuid {
    uuid::Uuid::from_u128(u128::try_from(at).unwrap_or(0) + 1)
}
