//! The stats of this node, and a cache for those of the others.

mod cache;
pub mod others;
pub mod status;

use walrus_admin_api::{
    snapshot::{
        BUSIEST_MAX, Busy, DiskView, LeaseView, NodeStats, RaftView, SecurityView, StoreView,
        WalView, WritesView,
    },
    usage::Latencies,
};
use walrus_broker::{disk, gc, quarantine};
use walrus_host::{
    PerProcess,
    process::{self, ProcessFacts},
};
use walrus_storage::{
    store::{PrunedHeld, StoreStats},
    wal::WalStats,
};
use walrus_types::UptimeMs;

pub use self::cache::{Cached, StatsCache};
use crate::{operator::Operator, transactions::held, windows::Window};

/// The stats of this node. Queries the file system: do not call it on a thread that serves clients.
pub fn of_self(operator: &Operator) -> NodeStats {
    let now = operator.broker.clock.uptime();
    let metadata = operator.broker.metadata();
    let stats = operator.broker.store.stats();
    let latencies = operator.windows.lock().latencies(Window::Now);
    let metrics = operator.broker.raft.metrics();
    let number = |value: &serde_json::Value| value.as_u64().unwrap_or(0);
    let holders = |held: &PrunedHeld| held.holders.len() + held.unnamed;
    let ProcessFacts { resident_bytes, cpu_seconds, .. } = ProcessFacts::read();
    let of_disk = |space: disk::Space| DiskView {
        total_bytes: space.total_bytes,
        free_bytes: space.free_bytes,
    };
    NodeStats {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        at_ms: operator.broker.clock.now(),
        uptime_ms: now.0,
        metadata_version: metadata.applied(),
        raft: RaftView {
            state: metrics["state"].as_str().unwrap_or("unknown").to_lowercase(),
            term: number(&metrics["current_term"]),
            leader: operator.controller(),
            last: number(&metrics["last_log_index"]),
            applied: metadata.applied(),
            committed: number(&metrics["cluster_committed"]["index"]),
            snapshot: number(&metrics["snapshot"]["index"]),
            purged: number(&metrics["purged"]["index"]),
        },
        leases: leases(operator, now),
        traffic: operator.broker.metrics.traffic(),
        wal: wal(&stats, &latencies, operator.broker.disks.hot_tail_bytes_max()),
        store: StoreView {
            open_files: count(stats.open_files),
            disk_full: stats.disk_full,
            pruned_held: count(stats.deletions.held.len()),
            pruned_holders: count(stats.deletions.held.iter().map(holders).sum()),
            writes: Some(writes(operator, &stats)),
            scrub: Some(operator.broker.scrubs.view()),
            quarantine: quarantine::view(&operator.broker).ok(),
        },
        gc: Some(gc::view(&operator.broker, &stats.deletions, &metadata)),
        disk: disk::space(&operator.broker.store).map(of_disk),
        resident_bytes,
        cpu_ms: cpu_seconds.map(milliseconds),
        busiest: Some(busiest(operator, now)),
        security: Some(security(operator)),
        transactions: Some(held::view(operator)),
        bucket: operator.broker.bucket.view(),
        status: Some(Box::new(status::of(operator, &operator.state()))),
        latencies: Some(latencies),
        disks: operator.broker.disks.view(),
        links: crate::links::status::sums(operator),
        racks: Some(operator.broker.racks().read()),
        load: Some(operator.frontend.overload.view()),
    }
}

fn security(operator: &Operator) -> SecurityView {
    let counted = operator.broker.metrics.read();
    SecurityView {
        certificate_days: operator.certificate_days(),
        handshakes_failed: counted.handshakes_failed,
        logins_failed: counted.logins_failed,
        requests_denied: operator.frontend.authorizer.denied(),
    }
}

/// The partitions that this node leads, by the write rate of their open segments.
fn busiest(operator: &Operator, now: UptimeMs) -> Vec<Busy> {
    let all = operator.broker.partitions().all();
    let written = all.iter().filter_map(|led| {
        let (epoch, facts) = led.with_leader(|leader| (leader.epoch(), leader.facts()));
        let since_ms = now.since(facts.first_append?);
        let busy = Busy {
            topic: String::new(),
            partition: led.id().partition,
            epoch,
            bytes: facts.bytes,
            since_ms,
        };
        Some((busy.per_second(), led.id().topic, busy))
    });
    let mut written: Vec<_> = written.collect();
    written.sort_by(|(rate, ..), (other, ..)| other.total_cmp(rate));
    written.truncate(BUSIEST_MAX);
    let metadata = operator.broker.metadata();
    let named = written.into_iter().filter_map(|(_, topic, busy)| {
        Some(Busy { topic: metadata.topic(topic)?.name.to_string(), ..busy })
    });
    named.collect()
}

fn wal(stats: &StoreStats, now: &Latencies, hot_tail_max_bytes: u64) -> WalView {
    let WalStats { groups, entries, bytes, flush, ring_used_bytes, ring_bytes, .. } = &stats.wal;
    let used = flush.buckets.iter().rposition(|count| *count > 0).map_or(0, |last| last + 1);
    WalView {
        ring_bytes: *ring_bytes,
        used_bytes: *ring_used_bytes,
        flushes: *groups,
        flush_p50_us: now.flush.as_ref().map_or(0, |latency| latency.p50_us),
        flush_p99_us: now.flush.as_ref().map_or(0, |latency| latency.p99_us),
        hot_tail_bytes: stats.unwritten_bytes,
        hot_tail_max_bytes,
        entries: *entries,
        bytes: *bytes,
        flush_counts: flush.buckets[..used].to_vec(),
    }
}

fn writes(operator: &Operator, stats: &StoreStats) -> WritesView {
    static CORES: PerProcess<usize> = PerProcess::new(process::cores);
    let led = operator.broker.partitions().all();
    let waiting = led.iter().map(|led| {
        led.with_leader(|leader| leader.cursors().uncommitted_at(operator.broker.identity.node))
    });
    // A full hot tail waits for the disk too.
    let is_full = stats.unwritten_bytes >= operator.broker.disks.hot_tail_bytes_max();
    WritesView {
        direct_bytes: stats.direct.bytes,
        queued_bytes: if is_full { stats.unwritten_bytes } else { stats.wal.queued_bytes },
        unreplicated_records: waiting.sum(),
        cores: count(*CORES),
    }
}

fn count(of: usize) -> u64 {
    u64::try_from(of).unwrap_or(u64::MAX)
}

#[expect(clippy::cast_possible_truncation, reason = "2^64 ms exceed the lifetime of a process")]
#[expect(clippy::cast_sign_loss, reason = "CPU time is not negative")]
fn milliseconds(seconds: f64) -> u64 {
    (seconds * 1000.0) as u64
}

fn leases(operator: &Operator, now: UptimeMs) -> LeaseView {
    let mut view = LeaseView {
        silent_ms: operator.broker.lease.since_extended_ms(now),
        ..LeaseView::default()
    };
    for partition in operator.broker.partitions().all() {
        view.loaded += 1;
        view.rolling += u64::from(partition.is_rolling());
        view.without_lease += u64::from(partition.check_lease().is_err());
    }
    view
}
