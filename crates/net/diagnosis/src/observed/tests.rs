//! What the lists of replicas mean, and that nothing unseen counts as being in order.

use serde_json::json;
use walrus_admin_api::{
    health::Verdict,
    observed::{Fact, Gap, Observed},
    snapshot::Snapshot,
};
use walrus_types::NodeId;

use super::{health, impact};

/// Three brokers that are also the voters, and one partition on all of them.
fn cluster(in_sync: &[i32], minimum: u8) -> (Snapshot, Observed) {
    let leader = in_sync.first().copied().unwrap_or(-1);
    let partition = json!({"partition": 0, "epoch": 0, "base": 0, "leader": leader,
        "leader_serves": true, "members": [1, 2, 3], "in_sync": in_sync, "write_quorum": minimum,
        "log_start": 0, "segments": 0, "sealed_bytes": 0, "reason": ""});
    let snapshot = json!({"cluster": "c", "answered_by": 1, "metadata_version": 1, "at_ms": 0,
        "group": {"leader": 1, "term": 0, "voters": 3, "quorum": 2}, "nodes": [],
        "topics": [{"topic": "orders", "replicas_target": 3, "partitions": [partition]}]});
    let broker = |node| json!({"node": node, "is_listed": true, "leads": 0, "replicas": 1});
    let observed = json!({"viewer": "user alice", "every_ms": 2000, "watched_ms": 60000,
        "brokers": [broker(1), broker(2), broker(3)], "quorum": {"leader": 1, "voters": [1, 2, 3]}});
    (serde_json::from_value(snapshot).unwrap(), serde_json::from_value(observed).unwrap())
}

fn gap(fact: Fact) -> Gap {
    Gap { fact, why: "needs a permission".to_owned() }
}

#[test]
fn the_verdict_follows_from_the_in_sync_replicas_and_their_minimum() {
    for (in_sync, minimum, verdict, code) in [
        (&[1, 2, 3][..], 2, Verdict::Ok, None),
        (&[1, 2], 2, Verdict::Degraded, Some("short_of_copies")),
        (&[1], 2, Verdict::Failed, Some("below_min_insync")),
        (&[1], 0, Verdict::Degraded, Some("short_of_copies")),
        (&[], 2, Verdict::Failed, Some("leaderless")),
    ] {
        let (snapshot, observed) = cluster(in_sync, minimum);
        let judged = health(&snapshot, &observed, Vec::new(), 0);
        let first = judged.findings.first().map(|finding| finding.code.as_str());
        assert_eq!((judged.verdict, first), (verdict, code), "{in_sync:?}, minimum {minimum}");
    }
}

#[test]
fn ok_says_whose_view_it_is_and_what_it_lacks() {
    let (snapshot, mut observed) = cluster(&[1, 2, 3], 0);
    observed.gaps.push(gap(Fact::Configs));
    assert_eq!(
        health(&snapshot, &observed, Vec::new(), 0).summary,
        "OK as far as user alice can see: 3 brokers, 1 partition; not checked: configs of topics"
    );
}

#[test]
fn health_without_a_watch_says_that_it_knows_nothing_about_groups() {
    let (snapshot, observed) = cluster(&[1, 2, 3], 2);
    let judged = health(&snapshot, &Observed { watched_ms: 0, ..observed }, Vec::new(), 0);
    assert_eq!(judged.findings[0].message, "not checked: whether groups are stuck or slow");
}

#[test]
fn a_broker_is_safe_to_stop_only_while_enough_others_are_in_sync() {
    for (in_sync, minimum, node, expected) in [
        (&[1, 2, 3][..], 2, 1, ""),
        (&[1, 2], 2, 3, ""),
        (&[1, 2], 2, 1, "orders/0 would reject acks=all"),
        (&[1, 2], 1, 1, "orders/0 would lack more than one replica"),
        (&[1], 1, 1, "orders/0 would be offline"),
        (&[1, 2, 3], 0, 1, "orders/0 may reject acks=all"),
    ] {
        let (snapshot, observed) = cluster(in_sync, minimum);
        let found = impact(&snapshot, &observed, &[NodeId(node)], false);
        assert_eq!(found.safe, expected.is_empty(), "{found:?}");
        assert!(found.reasons().starts_with(expected), "{found:?}");
    }
}

#[test]
fn a_stop_is_not_safe_while_something_is_unseen_or_another_broker_is_silent() {
    let changes: [fn(&mut Observed); 4] = [
        |observed| observed.gaps.push(gap(Fact::Topics)),
        |observed| {
            observed.quorum = None;
            observed.gaps.push(gap(Fact::Quorum));
        },
        |observed| observed.brokers[1].silent = Some("no response".to_owned()),
        |observed| observed.quorum.as_mut().unwrap().silent.push(NodeId(2)),
    ];
    for change in changes {
        let (snapshot, mut observed) = cluster(&[1, 2, 3], 2);
        change(&mut observed);
        assert!(!impact(&snapshot, &observed, &[NodeId(1)], false).safe, "{observed:?}");
    }
}
