//! The write-ahead logs, the disk and the segments.

use std::time::Duration;

use walrus_admin_api::disk::DiskState;
use walrus_storage::wal::WalStats;

use super::{Family, Samples, Scrape};

pub(super) const WAL: &[Family] = &[
    Family::counter(
        "walrus_wal_groups_total",
        "Groups of entries flushed to the write-ahead log",
        |node, out| {
            each(node, out, |wal| wal.groups);
        },
    )
    .by(WALS),
    Family::counter(
        "walrus_wal_entries_total",
        "Entries flushed to the write-ahead log",
        |node, out| {
            each(node, out, |wal| wal.entries);
        },
    )
    .by(WALS),
    Family::counter(
        "walrus_wal_bytes_total",
        "Bytes flushed to the write-ahead log, with padding",
        |node, out| {
            each(node, out, |wal| wal.bytes);
        },
    )
    .by(WALS),
    Family::counter(
        "walrus_wal_refused_total",
        "Appends rejected because the write-ahead log's queue was full",
        |node, out| each(node, out, |wal| wal.refused_full),
    )
    .by(WALS),
    Family::gauge(
        "walrus_wal_queued_bytes",
        "Bytes that wait to be written to the write-ahead log",
        |node, out| {
            each(node, out, |wal| wal.queued_bytes);
        },
    )
    .by(WALS),
    Family::gauge(
        "walrus_wal_ring_used_bytes",
        "Bytes of the write-ahead log that are still needed",
        |node, out| each(node, out, |wal| wal.ring_used_bytes),
    )
    .by(WALS),
    Family::gauge(
        "walrus_wal_unerased_bytes",
        "Bytes of the write-ahead log that may hold deleted records and wait to be erased",
        |node, out| out.known(node.facts.unerased_bytes),
    ),
    Family::gauge(
        "walrus_wal_kept_bytes",
        "Deprecated, and always 0: version 0.4.0 counted the bytes of kept files",
        |_, out| out.one(0),
    ),
    Family::gauge(
        "walrus_wal_kept_dead_bytes",
        "Deprecated, and always 0: version 0.4.0 counted the bytes of kept files that no segment needed",
        |_, out| out.one(0),
    ),
    Family::counter(
        "walrus_wal_written_once_bytes_total",
        "Deprecated, and always 0: version 0.4.0 counted the bytes that stayed in kept files",
        |_, out| out.one(0),
    ),
    Family::counter(
        "walrus_wal_copied_out_bytes_total",
        "Deprecated, and always 0: version 0.4.0 counted the bytes that it copied out of kept files",
        |_, out| out.one(0),
    ),
    Family::gauge("walrus_log_dir_offline", "1 if the node runs without this disk", |node, out| {
        for disk in &node.facts.disks {
            out.of(&[&disk.path], u64::from(disk.state == DiskState::Failed));
        }
    })
    .by(&["path"]),
    Family::gauge("walrus_log_dir_free_bytes", "Free space of one disk", |node, out| {
        for disk in &node.facts.disks {
            if let Some(free) = disk.free_bytes {
                out.of(&[&disk.path], free);
            }
        }
    })
    .by(&["path"]),
    Family::counter(
        "walrus_log_dir_written_bytes_total",
        "Bytes that were appended to one disk",
        |node, out| {
            for disk in &node.facts.disks {
                out.of(&[&disk.path], disk.written_bytes);
            }
        },
    )
    .by(&["path"]),
    Family::counter(
        "walrus_log_dir_background_paused_seconds_total",
        "Time for which background work on one disk has paused for producers",
        |node, out| {
            for disk in &node.facts.disks {
                out.of(
                    &[&disk.path],
                    Duration::from_millis(disk.background_paused_ms).as_secs_f64(),
                );
            }
        },
    )
    .by(&["path"]),
    Family::gauge("walrus_wal_ring_bytes", "Size of the write-ahead log", |node, out| {
        each(node, out, |wal| wal.ring_bytes);
    })
    .by(WALS),
    Family::gauge(
        "walrus_wal_ring_full",
        "1 while appends wait because all of the write-ahead log is still needed",
        |node, out| each(node, out, |wal| u64::from(wal.ring_full)),
    )
    .by(WALS),
    Family::gauge(
        "walrus_wal_oldest_flush_seconds",
        "Age of the write-ahead log's oldest flush in progress; 0 for none",
        |node, out| {
            for (name, wal) in wals(node) {
                out.of(&[name], oldest_flush(wal).as_secs_f64());
            }
        },
    )
    .by(WALS),
    Family::old(
        "walrus_wal_oldest_flush_milliseconds",
        "walrus_wal_oldest_flush_seconds",
        |node, out| {
            each(node, out, |wal| u64::try_from(oldest_flush(wal).as_millis()).unwrap_or(u64::MAX));
        },
    )
    .by(WALS),
    Family::histogram(
        "walrus_wal_flush_seconds",
        "Time to write and flush a group of entries to the write-ahead log",
        |node, out| {
            for (name, wal) in wals(node) {
                out.latency(&[name], &wal.flush);
            }
        },
    )
    .by(WALS),
];

/// `records` or `raft`.
const WALS: &[&str] = &["wal"];

fn wals<'s>(node: &'s Scrape<'_>) -> impl Iterator<Item = (&'static str, &'s WalStats)> {
    let wals = [("records", &node.facts.records_wal), ("raft", &node.facts.raft_wal)];
    wals.into_iter().filter_map(|(name, wal)| Some((name, wal.as_ref()?)))
}

fn each(node: &Scrape<'_>, out: &mut Samples<'_>, of: fn(&WalStats) -> u64) {
    for (name, wal) in wals(node) {
        out.of(&[name], of(wal));
    }
}

fn oldest_flush(wal: &WalStats) -> Duration {
    wal.oldest_flush_age.unwrap_or_default()
}

pub(super) const STORAGE: &[Family] = &[
    Family::gauge(
        "walrus_hot_tail_bytes",
        "Record batches in memory that are not in their segment files yet",
        |node, out| out.known(node.facts.hot_tail_bytes),
    ),
    Family::gauge(
        "walrus_hot_tail_max_bytes",
        "Limit of that memory (storage.hot-tail-bytes)",
        |node, out| out.known(node.facts.hot_tail_bytes_max),
    ),
    Family::gauge(
        "walrus_disk_free_bytes",
        "Free space on the disk of the data directory",
        |node, out| out.known(node.facts.disk_free_bytes),
    ),
    Family::gauge(
        "walrus_disk_reserve_bytes",
        "Free space below which producers are rejected (storage.disk-reserve-bytes)",
        |node, out| out.known(node.facts.disk_reserve_bytes),
    ),
    Family::gauge(
        "walrus_disk_full",
        "1 while producers are rejected because the reserve is reached",
        |node, out| out.known(node.facts.disk_full.map(u64::from)),
    ),
    Family::gauge(
        "walrus_retention_paused",
        "1 while retention by time is paused because the clock jumped ahead",
        |node, out| out.known(node.facts.retention_paused.map(u64::from)),
    ),
    Family::gauge("walrus_open_segment_files", "Open segment files", |node, out| {
        out.known(node.facts.open_segment_files);
    }),
    Family::counter(
        "walrus_direct_bytes_total",
        "Bytes of batches that were written once, straight to their segment files",
        |node, out| out.known(node.facts.direct.map(|direct| direct.bytes)),
    ),
    Family::counter(
        "walrus_direct_flushes_total",
        "Flushes of segment files for these batches",
        |node, out| out.known(node.facts.direct.map(|direct| direct.flushes)),
    ),
    Family::counter(
        "walrus_read_ahead_bytes_total",
        "Always 0, because the kernel reads ahead for consumers that lag",
        |node, out| out.known(node.facts.read_ahead_bytes),
    ),
    Family::counter(
        "walrus_scrub_read_bytes_total",
        "Bytes of sealed segments that the scrubber has checked",
        |node, out| out.known(node.facts.scrub.map(|scrub| scrub.checked_bytes)),
    ),
    Family::gauge(
        "walrus_scrub_due_bytes",
        "Bytes of sealed segments whose check is due",
        |node, out| out.known(node.facts.scrub.map(|scrub| scrub.due_bytes)),
    ),
    Family::counter(
        "walrus_scrub_healed_total",
        "Damaged segments that were healed from other replicas",
        |node, out| out.known(node.facts.scrub.map(|scrub| scrub.healed)),
    ),
    Family::gauge(
        "walrus_segments_damaged",
        "Sealed segments that are damaged on this node and not healed yet",
        |node, out| out.known(node.facts.scrub.map(|scrub| scrub.damaged)),
    ),
    Family::gauge(
        "walrus_quarantine_entries",
        "Entries in this node's quarantine that wait for an operator",
        |node, out| out.known(node.facts.quarantine.map(|view| view.entries)),
    ),
    Family::gauge(
        "walrus_quarantine_committed_entries",
        "Those of these entries that have committed records",
        |node, out| out.known(node.facts.quarantine.map(|view| view.committed_entries)),
    ),
    Family::gauge(
        "walrus_quarantine_bytes",
        "Size of the quarantine, with the uncommitted tails that expire by themselves",
        |node, out| out.known(node.facts.quarantine.map(|view| view.bytes + view.expiring_bytes)),
    ),
    Family::gauge(
        "walrus_partitions_failing",
        "Partitions whose requests have failed on this node for 10 seconds; counts up to 100",
        |node, out| out.known(node.facts.failing_partitions),
    ),
];

pub(super) const SEGMENTS: &[Family] = &[
    Family::counter(
        "walrus_segments_rolled_total",
        "Segments that this node sealed and replaced by a new one",
        |node, out| out.one(node.counts.rolled),
    ),
    Family::histogram(
        "walrus_roll_parked_seconds",
        "Time that appends waited for a new segment",
        |node, out| out.latency(&[], &node.counts.roll_parked),
    ),
    Family::counter(
        "walrus_segments_cut_total",
        "Copies of segments truncated because their last records were not committed",
        |node, out| out.one(node.counts.cut),
    ),
    Family::counter(
        "walrus_segments_copied_bytes_total",
        "Bytes of sealed segments that this node copied from others because replicas were missing",
        |node, out| out.one(node.counts.copied_bytes),
    ),
];
