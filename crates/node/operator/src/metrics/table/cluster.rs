//! Metadata quorum, cluster, partitions, consumer groups, and the process.

use walrus_admin_api::queue::QueueStatus;

use super::{Family, Samples, Scrape};
use crate::metrics::{ClusterFacts, LagFacts, PartitionFacts, PlaceLag, RaftFacts};

pub(super) const RAFT: &[Family] = &[
    Family::gauge(
        "raft_leader",
        "Node id of the metadata quorum's leader; missing while there is none",
        |node, out| {
            let leader = node.facts.raft.and_then(|raft| raft.leader);
            out.known(leader.map(|leader| leader.0));
        },
    ),
    Family::gauge(
        "raft_is_leader",
        "1 if this node leads the metadata quorum, else 0",
        |node, out| {
            if let Some(raft) = node.facts.raft {
                out.of(&["__meta", "0"], u64::from(raft.is_leader));
            }
        },
    )
    .by(&["topic", "partition"]),
    Family::gauge("raft_term", "Term of the metadata quorum", |node, out| {
        raft(node, out, |raft| raft.term);
    }),
    Family::gauge("raft_commit_index", "Last committed entry of the metadata log", |node, out| {
        raft(node, out, |raft| raft.commit_index);
    }),
    Family::gauge(
        "raft_applied_index",
        "Last entry of the metadata log that this node applied",
        |node, out| {
            raft(node, out, |raft| raft.applied_index);
        },
    ),
];

fn raft(node: &Scrape<'_>, out: &mut Samples<'_>, of: fn(&RaftFacts) -> u64) {
    out.known(node.facts.raft.as_ref().map(of));
}

pub(super) const CLUSTER: &[Family] = &[
    Family::gauge("cluster_size", "Nodes of the cluster", |node, out| {
        cluster(node, out, |cluster| cluster.size);
    }),
    Family::gauge("cluster_quorum_size", "Voters that a metadata change needs", |node, out| {
        cluster(node, out, |cluster| cluster.quorum);
    }),
    Family::gauge("walrus_topics", "Topics of the cluster", |node, out| {
        out.known(node.facts.topics);
    }),
    Family::gauge("walrus_partitions", "Partitions of the cluster", |node, out| {
        out.known(node.facts.partitions);
    }),
    Family::gauge(
        "walrus_pinned_partitions",
        "Partitions that are pinned to nodes",
        |node, out| {
            out.known(node.facts.pinned_partitions);
        },
    ),
    Family::gauge("walrus_segments", "Segments of all partitions", |node, out| {
        out.known(node.facts.segments);
    }),
    Family::gauge(
        "walrus_metadata_bytes",
        "Size of the newest snapshot of the metadata; 0 before the first",
        |node, out| out.known(node.facts.metadata_bytes),
    ),
    Family::gauge(
        "partition_isr_size",
        "In-sync replicas of each partition that this node leads",
        |node, out| led(node, out, |partition| partition.in_sync),
    )
    .by(PARTITION),
    Family::gauge(
        "partition_has_min_isr",
        "1 if the partition has min.insync.replicas, else 0",
        |node, out| led(node, out, |partition| u64::from(partition.has_min_in_sync)),
    )
    .by(PARTITION),
];

const PARTITION: &[&str] = &["topic", "partition"];

fn cluster(node: &Scrape<'_>, out: &mut Samples<'_>, of: fn(&ClusterFacts) -> u64) {
    out.known(node.facts.cluster.as_ref().map(of));
}

fn led(node: &Scrape<'_>, out: &mut Samples<'_>, of: fn(&PartitionFacts) -> u64) {
    for partition in &node.facts.led {
        out.of(&[&partition.topic, &partition.partition.to_string()], of(partition));
    }
}

pub(super) const GROUPS: &[Family] = &[
    Family::gauge("walrus_groups", "Consumer groups that this node coordinates", |node, out| {
        groups(node, out, |lags| lags.groups);
    }),
    Family::gauge(
        "walrus_group_lag_records",
        "Records that a group has not read yet",
        |node, out| {
            places(node, out, |place| place.records);
        },
    )
    .by(PLACE),
    Family::gauge(
        "walrus_group_lag_bytes",
        "Bytes of the batches that a group has not read yet",
        |node, out| {
            places(node, out, |place| place.bytes);
        },
    )
    .by(PLACE),
    Family::gauge(
        "walrus_group_lag_seconds",
        "Age of the next record that a group reads; 0 if it has read all",
        |node, out| places_in_seconds(node, out, |place| place.age_ms),
    )
    .by(PLACE),
    Family::gauge(
        "walrus_group_lost_records",
        "Records deleted before a group read them",
        |node, out| places(node, out, |place| Some(place.lost_records)),
    )
    .by(PLACE),
    Family::gauge(
        "walrus_queue_unfinished_records",
        "Records of a share group that are held, waiting for another attempt, or archiving",
        |node, out| queues(node, out, QueueStatus::states),
    )
    .by(&["group", "topic", "partition", "state"]),
    Family::counter(
        "walrus_queue_records_total",
        "Records of a share group by outcome, since its start or reset",
        |node, out| queues(node, out, QueueStatus::totals),
    )
    .by(&["group", "topic", "partition", "outcome"]),
    Family::gauge(
        "walrus_queue_held_seconds",
        "The longest time for which a member has held one of the oldest unfinished records",
        |node, out| {
            places_in_seconds(node, out, |lag| {
                lag.queue
                    .as_ref()?
                    .unfinished
                    .ranges
                    .iter()
                    .map(|range| range.held_ms)
                    .max()
                    .or(Some(0))
            });
        },
    )
    .by(PLACE),
    Family::gauge(
        "walrus_group_retention_risk_seconds",
        "Time until retention overtakes a group; missing if the group reads fast enough",
        |node, out| places_in_seconds(node, out, |place| place.risk_ms),
    )
    .by(PLACE),
    Family::gauge(
        "walrus_group_partitions_left_out",
        "Partitions omitted from the group metrics because of a limit",
        |node, out| groups(node, out, |lags| lags.left_out),
    ),
    Family::gauge(
        "walrus_group_partitions_unknown",
        "Partitions of groups whose lag is not fully known",
        |node, out| groups(node, out, |lags| lags.unknown),
    ),
];

const PLACE: &[&str] = &["group", "topic", "partition"];

fn groups(node: &Scrape<'_>, out: &mut Samples<'_>, of: fn(&LagFacts) -> u64) {
    out.known(node.facts.lags.as_ref().map(of));
}

fn places(node: &Scrape<'_>, out: &mut Samples<'_>, of: fn(&PlaceLag) -> Option<u64>) {
    for place in node.facts.lags.iter().flat_map(|lags| &lags.places) {
        if let Some(value) = of(place) {
            out.of(&[&place.group, &place.topic, &place.partition.to_string()], value);
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "2^53 ms is 285,000 years")]
fn places_in_seconds(node: &Scrape<'_>, out: &mut Samples<'_>, of: fn(&PlaceLag) -> Option<u64>) {
    for place in node.facts.lags.iter().flat_map(|lags| &lags.places) {
        if let Some(ms) = of(place) {
            let labels = [&*place.group, &*place.topic, &place.partition.to_string()];
            out.of(&labels, ms as f64 / 1e3);
        }
    }
}

pub(super) const PROCESS: &[Family] = &[
    Family::gauge("process_resident_memory_bytes", "Resident memory", |node, out| {
        out.known(node.process.resident_bytes);
    }),
    Family::counter("process_cpu_seconds_total", "User and system CPU time", |node, out| {
        out.known(node.process.cpu_seconds);
    }),
    Family::gauge("process_open_fds", "Open file descriptors", |node, out| {
        out.known(node.process.open_files);
    }),
    Family::gauge("process_max_fds", "Limit of open file descriptors", |node, out| {
        out.known(node.process.open_files_max);
    }),
    Family::gauge(
        "process_start_time_seconds",
        "Start of the process, as a Unix timestamp",
        |node, out| out.known(node.process.started),
    ),
];

fn queues<const N: usize>(
    node: &Scrape<'_>,
    out: &mut Samples<'_>,
    of: fn(&QueueStatus) -> [(&'static str, u64); N],
) {
    for place in node.facts.lags.iter().flat_map(|lags| &lags.places) {
        for (label, value) in place.queue.as_deref().into_iter().flat_map(of) {
            out.of(&[&place.group, &place.topic, &place.partition.to_string(), label], value);
        }
    }
}
