//! What a scrape returns.

use std::time::Duration;

use walrus_broker::counters::Metrics;
use walrus_storage::wal::WalStats;
use walrus_types::{NodeId, PartitionIndex};
use walrus_wire::{Api, kafka_protocol::error::ResponseError};

use super::*;

fn page(metrics: &Metrics, facts: &NodeFacts) -> String {
    render(&metrics.read(), facts, State::Starting("storage".into()), Format::OpenMetrics)
}

#[track_caller]
fn has(text: &str, line: &str) {
    assert!(text.lines().any(|written| written == line), "no line {line:?} in:\n{text}");
}

#[test]
fn what_was_counted_is_told() {
    let metrics = Metrics::default();
    let guard = metrics.connected();
    drop(metrics.connected());
    metrics.request(Api::Fetch);
    metrics.request_took(Api::Fetch, Duration::from_micros(40));
    metrics.roll_parked(Duration::from_micros(1500));
    metrics.produced(3, 700);
    metrics.produced(-1, 0);
    metrics.produce_refused(ResponseError::CorruptMessage);
    metrics.fetch_refused(ResponseError::UnknownServerError);
    metrics.closed_unanswered();
    metrics.text_command(&walrus_wire::text::Command::Metrics);
    let text = page(&metrics, &NodeFacts::default());
    for line in [
        "walrus_connections 1",
        "walrus_connections_accepted_total 2",
        "walrus_requests_total{api=\"Fetch\"} 1",
        "walrus_request_seconds_bucket{le=\"0.000032\",api=\"Fetch\"} 0",
        "walrus_request_seconds_bucket{le=\"0.000064\",api=\"Fetch\"} 1",
        "walrus_request_seconds_bucket{le=\"+Inf\",api=\"Fetch\"} 1",
        "walrus_produced_records_total 3",
        "walrus_roll_parked_seconds_bucket{le=\"0.001024\"} 0",
        "walrus_roll_parked_seconds_bucket{le=\"0.002048\"} 1",
        "walrus_produced_bytes_total 700",
        "walrus_request_errors_total{api=\"Produce\",error=\"CorruptMessage\"} 1",
        "walrus_request_errors_total{api=\"Fetch\",error=\"UnknownServerError\"} 1",
        "walrus_produce_unanswered_closed_total 1",
        "walrus_text_commands_total{command=\"METRICS\"} 1",
        "# TYPE walrus_produced_bytes counter",
        "# UNIT walrus_produced_bytes bytes",
        "walrus_state{state=\"starting\"} 1",
        "walrus_state{state=\"ready\"} 0",
        "# EOF",
    ] {
        has(&text, line);
    }
    assert!(!text.contains("raft_term"), "unknown values are left out");
    drop(guard);
    has(&page(&metrics, &NodeFacts::default()), "walrus_connections 0");
}

#[test]
fn what_other_parts_know_is_told_under_the_names_that_dashboards_know() {
    let facts = NodeFacts {
        records_wal: Some(WalStats { groups: 7, ..WalStats::default() }),
        disk_full: Some(true),
        retention_paused: Some(false),
        raft: Some(RaftFacts {
            leader: Some(NodeId(2)),
            is_leader: false,
            term: 3,
            commit_index: 9,
            applied_index: 8,
        }),
        cluster: Some(ClusterFacts { size: 1, quorum: 1 }),
        led: vec![PartitionFacts {
            topic: "a\"\u{1b}b".into(),
            partition: PartitionIndex(0),
            in_sync: 1,
            has_min_in_sync: true,
        }],
        ..NodeFacts::default()
    };
    let text = page(&Metrics::default(), &facts);
    for line in [
        "walrus_wal_groups_total{wal=\"records\"} 7",
        "walrus_wal_oldest_flush_seconds{wal=\"records\"} 0",
        "walrus_disk_full 1",
        "walrus_retention_paused 0",
        "raft_leader 2",
        "raft_is_leader{topic=\"__meta\",partition=\"0\"} 0",
        "raft_term 3",
        "raft_commit_index 9",
        "raft_applied_index 8",
        "cluster_size 1",
        "cluster_quorum_size 1",
        "partition_isr_size{topic=\"a\\\"\\\\u{1b}b\",partition=\"0\"} 1",
        "partition_has_min_isr{topic=\"a\\\"\\\\u{1b}b\",partition=\"0\"} 1",
    ] {
        has(&text, line);
    }
}

#[test]
fn every_family_has_a_help_text_and_every_count_is_cumulative() {
    let metrics = Metrics::default();
    for us in [0, 1, 15, 16, 20_000_000, u64::MAX / 2000] {
        metrics.request_took(Api::Produce, Duration::from_micros(us));
    }
    let text = page(&metrics, &NodeFacts::default());
    for family in text.lines().filter_map(|line| line.strip_prefix("# TYPE ")) {
        let name = family.split(' ').next().unwrap();
        assert!(text.contains(&format!("# HELP {name} ")), "{name} has no help");
    }
    has(&text, "walrus_request_seconds_bucket{le=\"0.000016\",api=\"Produce\"} 3");
    has(&text, "walrus_request_seconds_bucket{le=\"16.777216\",api=\"Produce\"} 4");
    has(&text, "walrus_request_seconds_bucket{le=\"+Inf\",api=\"Produce\"} 6");
    has(&text, "walrus_request_seconds_count{api=\"Produce\"} 6");
}

#[test]
fn the_text_format_has_the_same_samples_and_names_counters_whole() {
    let metrics = Metrics::default();
    metrics.produced(3, 700);
    let facts = NodeFacts::default();
    let text = render(&metrics.read(), &facts, State::Starting("storage".into()), Format::Text);
    has(&text, "# TYPE walrus_produced_bytes_total counter");
    let names = |page: &str| -> Vec<String> {
        let samples = page.lines().filter(|line| !line.starts_with('#'));
        samples.filter_map(|line| Some(line.rsplit_once(' ')?.0.to_owned())).collect()
    };
    assert_eq!(names(&text), names(&page(&metrics, &facts)));
    assert!(!text.contains("# UNIT") && !text.contains("# EOF"), "{text}");
}

fn place(group: &str, records: Option<u64>, risk_ms: Option<u64>) -> PlaceLag {
    PlaceLag {
        group: group.into(),
        topic: "t".into(),
        partition: PartitionIndex(2),
        records,
        bytes: records.map(|records| records * 100),
        age_ms: records.map(|records| records * 250),
        lost_records: 0,
        risk_ms,
        queue: None,
    }
}

#[test]
fn what_is_known_of_groups_is_told_by_group_topic_and_partition() {
    let places = vec![place("a", Some(7), Some(90_500)), place("b", None, None)];
    let lags = LagFacts { groups: 2, places, left_out: 3, unknown: 1 };
    let facts = NodeFacts { lags: Some(lags), ..NodeFacts::default() };
    let text = page(&Metrics::default(), &facts);
    let a = "{group=\"a\",topic=\"t\",partition=\"2\"}";
    for line in [
        "walrus_groups 2".to_owned(),
        format!("walrus_group_lag_records{a} 7"),
        format!("walrus_group_lag_bytes{a} 700"),
        format!("walrus_group_lag_seconds{a} 1.75"),
        format!("walrus_group_lost_records{a} 0"),
        format!("walrus_group_retention_risk_seconds{a} 90.5"),
        "walrus_group_partitions_left_out 3".to_owned(),
        "walrus_group_partitions_unknown 1".to_owned(),
    ] {
        assert!(text.lines().any(|written| written == line), "no line {line:?} in:\n{text}");
    }
    assert!(!text.contains("walrus_group_lag_records{group=\"b\""), "unknown is not zero");
    let nobody = page(&Metrics::default(), &NodeFacts::default());
    assert!(!nobody.contains("walrus_group"), "unknown values are left out");
}
