use walrus_types::{OperationId, PlanId};

use super::*;

const SEEN: Seen = Seen { version: 9, at_ms: TimestampMs(50) };

fn facts_of(state: NodeState, life: u64, fenced_at: Option<i64>) -> NodeFacts {
    NodeFacts {
        state,
        drains: state == NodeState::Draining,
        incarnation: BrokerEpoch(life),
        fenced_at: fenced_at.map(TimestampMs),
        leads: 3,
    }
}

fn told(events: &[Event]) -> Vec<(&str, &str, Severity)> {
    events.iter().map(|event| (event.id.as_str(), event.message.as_str(), event.severity)).collect()
}

#[test]
fn of_a_node_is_told_what_became_of_each_life() {
    use NodeState::{Active, Draining, Fenced};
    let fenced = "is fenced, was active; 3 partitions wait for a new leader";
    let cases = [
        (None, Some((Active, 1, None)), vec![("node/n2/life/1", "joined the cluster, active")]),
        (Some((Active, 1, None)), None, vec![("node/n2/gone/9", "is no longer in the cluster")]),
        (Some((Active, 1, None)), Some((Active, 1, None)), vec![]),
        (Some((Active, 1, None)), Some((Fenced, 1, Some(7))), vec![("node/n2/fenced/1", fenced)]),
        // A snapshot does not say when.
        (Some((Active, 1, None)), Some((Fenced, 1, None)), vec![("node/n2/fenced/1", fenced)]),
        // It was fenced and came back between two looks.
        (
            Some((Active, 1, Some(3))),
            Some((Active, 2, Some(7))),
            vec![
                ("node/n2/fenced/1", fenced),
                ("node/n2/life/2", "started with broker epoch 2, active"),
            ],
        ),
        // It was restarted, and nobody fenced it.
        (
            Some((Active, 1, Some(3))),
            Some((Active, 2, Some(3))),
            vec![("node/n2/life/2", "started with broker epoch 2, active")],
        ),
        (
            Some((Active, 1, None)),
            Some((Draining, 1, None)),
            vec![("node/n2/draining/9", "is draining, was active")],
        ),
    ];
    for (before, now, expected) in cases {
        let of = |of: Option<(NodeState, u64, Option<i64>)>| {
            of.map(|(state, life, at)| facts_of(state, life, at))
        };
        let mut out = Vec::new();
        node(SEEN, NodeId(2), of(before).as_ref(), of(now).as_ref(), &mut out);
        let found: Vec<_> = told(&out).into_iter().map(|(id, text, _)| (id, text)).collect();
        assert_eq!(found, expected, "{before:?} to {now:?}");
    }
}

#[test]
fn a_fence_is_told_with_its_own_time() {
    let before = facts_of(NodeState::Active, 1, None);
    let now = facts_of(NodeState::Fenced, 1, Some(7));
    let mut out = Vec::new();
    node(SEEN, NodeId(2), Some(&before), Some(&now), &mut out);
    assert_eq!((out[0].at_ms, out[0].severity), (TimestampMs(7), Severity::Error));
}

#[test]
fn each_segment_that_was_opened_is_told_with_its_epoch_and_reason() {
    let step = |epoch, base, leader, reason: &str, at: Option<i64>| Step {
        epoch: Epoch(epoch),
        base: Offset(base),
        leader: NodeId(leader),
        reason: reason.into(),
        at_ms: at.map(TimestampMs),
    };
    let steps = [
        step(3, 10, 1, "bytes", None),
        step(6, 2_000, 2, "failover", Some(40)),
        step(7, 2_000, 2, "unsafe seal", Some(45)),
    ];
    let name = TopicName { name: "a", id: Some("ID") };
    let mut out = Vec::new();
    rolls(SEEN, name, PartitionIndex(4), (Epoch(2), NodeId(1)), steps, &mut out);
    assert_eq!(
        told(&out),
        [
            ("lease/ID/4/3", "segment 3 at 10 led by n1 (bytes)", Severity::Info),
            (
                "lease/ID/4/6",
                "segment 6 at 2 000 led by n2, before n1 (failover, 3 rolls)",
                Severity::Warn
            ),
            ("lease/ID/4/7", "segment 7 at 2 000 led by n2 (unsafe seal)", Severity::Error),
        ]
    );
    let times: Vec<i64> = out.iter().map(|event| event.at_ms.0).collect();
    assert_eq!(times, [50, 40, 45]);
    assert!(out.iter().all(|event| event.subject == "a/4" && event.topic.as_deref() == Some("a")));
}

#[test]
fn settings_are_told_by_what_is_another() {
    let map = |pairs: &[(&str, &str)]| -> BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    };
    let cases = [
        (vec![("a", "1")], vec![("a", "1")], None),
        (
            vec![("a", "1"), ("c", "3")],
            vec![("a", "2"), ("b", "5")],
            Some("a changed from 1 to 2; b set to 5; c removed, was 3"),
        ),
        (
            vec![],
            vec![("walrus.version", "2")],
            Some("the cluster's feature level was raised from 1 to 2"),
        ),
        (vec![("walrus.version", "2")], vec![("walrus.version", "2")], None),
        (vec![], vec![("a", "x\n\u{1b}[2J\u{202e}")], Some("a set to x\\n\\u{1b}[2J\\u{202e}")),
        (
            vec![],
            vec![("a", "1"), ("b", "1"), ("c", "1"), ("d", "1"), ("e", "1"), ("f", "1")],
            Some("a set to 1; b set to 1; c set to 1; d set to 1; and 2 more"),
        ),
    ];
    for (before, now, expected) in cases {
        let mut out = Vec::new();
        settings(SEEN, "t", None, Some("t"), &map(&before), &map(&now), &mut out);
        assert_eq!(out.first().map(|event| event.message.as_str()), expected);
    }
}

#[test]
fn topics_come_go_and_grow_and_logs_begin_later() {
    let name = TopicName { name: "a", id: None };
    let mut out = Vec::new();
    for (before, now) in [(None, Some(3)), (Some(3), Some(5)), (Some(5), Some(5)), (Some(5), None)]
    {
        topic(SEEN, name, before, now, &mut out);
    }
    for (from, to, why) in [(5, 5, None), (5, 3, None), (5, 1_200, None), (5, 7, Some("too old"))] {
        log_start(SEEN, name, PartitionIndex(0), Offset(from), Offset(to), why, &mut out);
    }
    let texts: Vec<_> = out.iter().map(|event| event.message.as_str()).collect();
    let expected = [
        "created with 3 partitions",
        "partitions increased from 3 to 5",
        "deleted",
        "log start offset moved from 5 to 1 200",
        "log start offset moved from 5 to 7: too old",
    ];
    assert_eq!(texts, expected);
}

#[test]
fn an_operation_is_told_when_it_begins_and_when_it_ends() {
    use OperationState::{Cancelled, Done, Failed, Running};
    let of = |state, now: &str| Operation {
        id: OperationId(42),
        plan: PlanId::of(1),
        verb: "drain".into(),
        subject: "n2".into(),
        state,
        actor: "ann".into(),
        reason: "a disk".into(),
        began_at_ms: TimestampMs(7),
        ended_at_ms: (state != Running).then_some(TimestampMs(8)),
        done: 0,
        total: 3,
        left_ms: None,
        now: now.into(),
        blockers: vec![],
    };
    let began = "operation 42 (drain n2) started by ann: a disk";
    let ended = |text: &str| format!("operation 42 (drain n2) {text}");
    let cases = [
        (None, of(Running, "waits"), vec![began.to_owned()]),
        (Some(of(Running, "waits")), of(Running, "goes on"), vec![]),
        (Some(of(Running, "waits")), of(Done, ""), vec![ended("completed")]),
        (None, of(Done, ""), vec![began.to_owned(), ended("completed")]),
        (
            Some(of(Running, "")),
            of(Cancelled, "cancelled by bob"),
            vec![ended("was cancelled by bob")],
        ),
        (Some(of(Running, "")), of(Failed, "n2 is gone"), vec![ended("failed: n2 is gone")]),
        (Some(of(Done, "")), of(Done, ""), vec![]),
    ];
    for (before, now, expected) in cases {
        let mut out = Vec::new();
        operation(SEEN, before.as_ref(), &now, &mut out);
        let texts: Vec<&str> = out.iter().map(|event| event.message.as_str()).collect();
        assert_eq!(texts, expected, "{before:?} to {now:?}");
        let times: Vec<i64> = out.iter().map(|event| event.at_ms.0).collect();
        assert!(times.iter().all(|at| [7, 8].contains(at)), "by their own times: {times:?}");
    }
}
