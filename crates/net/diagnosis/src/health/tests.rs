use std::collections::BTreeMap;

use walrus_types::{BrokerEpoch, NodeId, StorageId, TimestampMs};

use super::*;
use walrus_admin_api::{
    cluster::{Affected, AffectedTopics, MetadataQuorum, Segments, SelfStatus},
    gc::RetentionPause,
    health::Relayed,
    node::{Addresses, Holding, Node, NodeState, RaftPart},
};

/// A healthy cluster whose nodes are all voters. n1 is the controller.
fn cluster(nodes: i32) -> ClusterStatus {
    let voters = u64::try_from(nodes).unwrap();
    let node = |id: i32| Node {
        node: NodeId(id),
        state: NodeState::Active,
        drains: false,
        leaders_drained: false,
        unproven: false,
        storage: StorageId::default(),
        incarnation: BrokerEpoch(1),
        rack: None,
        addresses: Addresses {
            client: "h:9091".into(),
            listeners: BTreeMap::new(),
            peer: "h:6001".into(),
            admin: "h:7071".into(),
        },
        raft: Some(RaftPart { leads: id == 1, votes: true, lag_entries: None }),
        holding: Holding::default(),
        fences: 0,
        fenced_because: None,
        stale_ms: None,
    };
    ClusterStatus {
        cluster: "c".into(),
        name: None,
        answered_by: NodeId(1),
        metadata_version: 7,
        group: MetadataQuorum {
            leader: Some(NodeId(1)),
            term: 1,
            voters,
            voters_wanted: None,
            quorum: voters / 2 + 1,
            silent_ms: None,
        },
        topics: 1,
        partitions: 4,
        segments: Segments { total: 4, open: 4, ..Segments::default() },
        affected: Affected::default(),
        nodes: (1..=nodes).map(node).collect(),
        feature_level: 2,
    }
}

fn answered(node: i32, state: &str) -> NodeCheck {
    let answer = SelfStatus {
        detail: None,
        waits_for_cluster: false,
        version: "0".into(),
        state: state.into(),
        reason: None,
        awaits_bootstrap: false,
        listed_peers: None,
        identity: None,
        disk_full: false,
        feature_level: 2,
        retention_pause: None,
        certificate_days: None,
        certificate_problem: None,
        hanging: Vec::new(),
        damaged: Vec::new(),
        failing: Vec::new(),
        compaction_problem: None,
        erasure_problem: None,
        bucket_problem: None,
        key_set_problem: None,
        awaits_restore: false,
        slow_flush_us: None,
        findings: Vec::new(),
        troubles: Vec::new(),
        probes: Vec::new(),
        client_contact: None,
    };
    let answer = Some(answer);
    let admin = "h:7071".into();
    NodeCheck { node: NodeId(node), admin, answer, error: None, relayed: None }
}

fn silent(node: i32) -> NodeCheck {
    NodeCheck { answer: None, error: Some("connection refused".into()), ..answered(node, "") }
}

/// The node does not respond to this program, and n1 reports `error` about it.
fn relayed(node: i32, error: Option<&str>) -> NodeCheck {
    let error = error.map(str::to_owned);
    let relayed =
        Relayed { by: NodeId(1), error, disk_full: false, retention_pause: None, status: None };
    NodeCheck { relayed: Some(relayed), ..silent(node) }
}

#[track_caller]
fn check(status: &ClusterStatus, checks: Vec<NodeCheck>, verdict: Verdict, codes: &[&str]) {
    let health = judge(status, checks);
    let found: Vec<&str> = health.findings.iter().map(|finding| finding.code.as_str()).collect();
    assert_eq!((health.verdict, &found[..]), (verdict, codes), "{health:?}");
    assert!(health.summary.starts_with(&verdict.to_string()), "{}", health.summary);
}

#[test]
fn a_cluster_whose_nodes_all_serve_is_ok() {
    check(&cluster(3), vec![answered(2, "ready")], Verdict::Ok, &[]);
    check(&cluster(2), vec![], Verdict::Ok, &["two_voters"]);
    check(&cluster(1), vec![], Verdict::Ok, &["one_node"]);
    assert_eq!(judge(&cluster(3), vec![]).summary, "OK: 3 nodes, 4 partitions");
}

#[test]
fn a_cluster_is_degraded_until_the_expected_nodes_have_joined() {
    for (nodes, removed, listed_peers, nodes_min, expected) in [
        (1, 0, None, 3, "DEGRADED: 1 of 3 nodes have joined the cluster"),
        (2, 0, Some(3), 1, "DEGRADED: 2 of 3 nodes have joined the cluster"),
        (3, 0, Some(3), 3, "OK: 3 nodes, 4 partitions"),
        (4, 0, Some(3), 1, "OK: 4 nodes, 4 partitions"),
        (4, 1, Some(4), 1, "OK: 3 nodes, 4 partitions"),
        (4, 1, Some(4), 4, "DEGRADED: 3 of 4 nodes have joined the cluster"),
    ] {
        let mut status = cluster(nodes - removed);
        for node in cluster(nodes).nodes.split_off(status.nodes.len()) {
            status.nodes.push(Node { state: NodeState::Removed, raft: None, ..node });
        }
        let mut first = answered(1, "ready");
        first.answer.as_mut().unwrap().listed_peers = listed_peers;
        assert_eq!(judge_with_minimum(&status, vec![first], nodes_min).summary, expected);
    }
}

#[test]
fn a_voter_that_is_silent_leaves_the_quorum_at_its_edge_and_two_lose_it() {
    let edge = ["node_unreachable", "quorum_at_edge"];
    check(&cluster(3), vec![silent(2)], Verdict::Degraded, &edge);
    let lost = ["quorum_lost", "node_unreachable", "node_unreachable"];
    check(&cluster(3), vec![silent(2), silent(3)], Verdict::Failed, &lost);
    // Four of five are one more than must.
    check(&cluster(5), vec![silent(2)], Verdict::Degraded, &["node_unreachable"]);
}

#[test]
fn a_node_that_only_another_node_reaches_runs() {
    let seen = |node| relayed(node, None);
    let gone = |node| relayed(node, Some("refused"));
    let mut full = seen(3);
    full.relayed.as_mut().unwrap().disk_full = true;
    for (checks, verdict, codes) in [
        (vec![answered(1, "ready"), seen(2), seen(3)], Verdict::Ok, &["node_hidden"][..]),
        (vec![answered(1, "ready"), answered(2, "ready"), seen(3)], Verdict::Ok, &["node_hidden"]),
        (
            vec![answered(1, "ready"), seen(2), gone(3)],
            Verdict::Degraded,
            &["node_unreachable", "quorum_at_edge", "node_hidden"],
        ),
        (
            vec![answered(1, "ready"), gone(2), gone(3)],
            Verdict::Failed,
            &["quorum_lost", "node_unreachable", "node_unreachable"],
        ),
        (
            vec![answered(1, "ready"), seen(2), silent(3)],
            Verdict::Degraded,
            &["node_unreachable", "quorum_at_edge", "node_hidden"],
        ),
        (vec![answered(1, "ready"), full], Verdict::Degraded, &["disk_full", "node_hidden"]),
    ] {
        check(&cluster(3), checks, verdict, codes);
    }
    let mut fenced = cluster(3);
    fenced.nodes[1].state = NodeState::Fenced;
    check(&fenced, vec![seen(2)], Verdict::Degraded, &["node_fenced", "quorum_at_edge"]);
}

#[test]
fn a_finding_says_who_does_not_reach_whom() {
    for (checks, words) in [
        (
            vec![relayed(2, None)],
            "this machine cannot reach n2 (h:7071: connection refused), but n1 can: it is running",
        ),
        (vec![relayed(2, None), relayed(3, None)], "cannot reach n2, n3 (h:7071: connection"),
        (
            vec![relayed(2, Some("no route"))],
            "n2 does not respond at h:7071: connection refused; n1 cannot reach it either: no route",
        ),
        (vec![silent(2)], "n2 does not respond at h:7071: connection refused"),
    ] {
        let findings = judge(&cluster(5), checks).findings;
        assert!(findings[0].message.contains(words), "{}", findings[0].message);
    }
}

#[test]
fn a_node_is_to_have_a_vote_unless_enough_others_have() {
    let mut status = cluster(3);
    status.nodes[2].raft.as_mut().unwrap().votes = false;
    status.group = MetadataQuorum { voters: 2, quorum: 2, ..status.group };
    check(&status, vec![], Verdict::Degraded, &["awaits_vote", "two_voters"]);
    let mut status = cluster(6);
    status.nodes[5].raft.as_mut().unwrap().votes = false;
    status.group = MetadataQuorum { voters: 5, quorum: 3, ..status.group };
    check(&status, vec![], Verdict::Ok, &[]);
}

#[test]
fn a_fenced_node_is_one_finding_whether_it_answers_or_not() {
    let mut status = cluster(5);
    status.nodes[2].state = NodeState::Fenced;
    for checks in [vec![], vec![silent(3)], vec![answered(3, "ready")]] {
        check(&status, checks, Verdict::Degraded, &["node_fenced"]);
    }
    status.nodes[2].state = NodeState::Draining;
    check(&status, vec![], Verdict::Ok, &["node_draining"]);
}

#[test]
fn a_node_says_itself_that_it_does_not_serve() {
    for (state, code) in [
        ("starting", "node_not_ready"),
        ("no_quorum", "node_not_ready"),
        ("draining", "node_not_ready"),
        ("failed", "node_failed"),
        ("a_state_of_a_newer_version", "node_not_ready"),
    ] {
        check(&cluster(3), vec![answered(1, state)], Verdict::Degraded, &[code]);
    }
}

#[test]
fn a_finding_of_a_newer_node_counts_for_the_verdict_and_keeps_its_code() {
    let newer = serde_json::json!({"severity": "warning", "code": "disk_on_fire", "subject": "n2",
        "message": "the disk of n2 burns"});
    let mut node = answered(2, "ready");
    node.answer.as_mut().unwrap().findings = vec![serde_json::from_value(newer).unwrap()];
    check(&cluster(3), vec![node], Verdict::Degraded, &["disk_on_fire"]);
}

#[test]
fn a_full_disk_stops_clients_only_where_no_other_node_leads_the_partitions() {
    let full = |node| {
        let mut check = answered(node, "ready");
        check.answer.as_mut().unwrap().disk_full = true;
        check
    };
    let mut status = cluster(3);
    check(&status, vec![full(3)], Verdict::Degraded, &["disk_full"]);
    assert!(judge(&status, vec![full(3)]).summary.contains("the disk of n3 is full"));
    check(&status, vec![full(1), full(2), full(3)], Verdict::Failed, &["disk_full"; 3]);
    status.nodes[2].holding.leads = 1;
    check(&status, vec![full(3)], Verdict::Failed, &["disk_full"]);
}

#[test]
fn an_upgrade_waits_for_the_operator_once_every_node_knows_the_newer_level() {
    for (used, known, codes) in [
        (1, [Some(2), Some(2), Some(2)], &["upgrade_not_finished"][..]),
        (2, [Some(2), Some(2), Some(2)], &[]),
        (1, [Some(2), Some(1), Some(2)], &[]),
        (2, [Some(3), Some(4), Some(3)], &["upgrade_not_finished"]),
        (1, [Some(2), Some(2), None], &[]),
    ] {
        let status = ClusterStatus { feature_level: used, ..cluster(3) };
        let checks = (1..).zip(known).filter_map(|(node, level)| {
            let mut check = answered(node, "ready");
            check.answer.as_mut().unwrap().feature_level = level?;
            Some(check)
        });
        check(&status, checks.collect(), Verdict::Ok, codes);
    }
    // Answers of programs that know no levels.
    let mut old = serde_json::to_value(cluster(1)).unwrap();
    old.as_object_mut().unwrap().remove("feature_level");
    assert_eq!(serde_json::from_value::<ClusterStatus>(old).unwrap().feature_level, 1);
}

#[test]
fn segments_are_judged_by_whether_somebody_misses_them_now() {
    let with = |segments| ClusterStatus { segments, ..cluster(3) };
    let none = Segments::default();
    for (segments, verdict, code) in [
        (Segments { leaderless: 1, ..none }, Verdict::Failed, "leaderless"),
        (Segments { below_min_insync: 1, ..none }, Verdict::Failed, "below_min_insync"),
        (Segments { unreachable: 1, ..none }, Verdict::Failed, "unreachable"),
        (Segments { crowded: 1, ..none }, Verdict::Degraded, "rack_crowded"),
        (Segments { other_factor: 1, ..none }, Verdict::Ok, "factors_differ"),
        (Segments { following: 1, ..none }, Verdict::Ok, "segments_follow"),
        (Segments { losses: 1, ..none }, Verdict::Degraded, "loss"),
        (Segments { below_target: 2, repairable: 2, ..none }, Verdict::Degraded, "short_of_copies"),
        (Segments { below_target: 2, ..none }, Verdict::Ok, "below_target"),
    ] {
        check(&with(segments), vec![], verdict, &[code]);
    }
}

#[test]
fn a_rack_whose_loss_would_stop_something_is_named() {
    for (racks, level, partitions, verdict, codes) in [
        ("aabbc", 3, 0, Verdict::Ok, &[][..]),
        ("aaaaa", 3, 4, Verdict::Ok, &[]),
        ("aaabc", 3, 0, Verdict::Degraded, &["rack_has_quorum"]),
        // Waiting does not help.
        ("aaabc", 2, 0, Verdict::Ok, &["rack_has_quorum"]),
        ("aaabb", 3, 4, Verdict::Ok, &["rack_has_quorum", "rack_has_partitions"]),
    ] {
        let mut status = ClusterStatus { feature_level: level, ..cluster(5) };
        for (node, rack) in status.nodes.iter_mut().zip(racks.chars()) {
            node.rack = Some(rack.to_string());
        }
        if partitions > 0 {
            status.affected.needing_rack.insert("a".to_owned(), partitions);
        }
        check(&status, vec![], verdict, codes);
    }
}

#[test]
fn a_limit_is_a_warning_from_four_fifths_on_and_one_of_the_cluster_is_named_once() {
    for (used, verdict, codes) in [
        (79, Verdict::Ok, &[][..]),
        (80, Verdict::Degraded, &["partitions_near_limit", "files_near_limit", "files_near_limit"]),
    ] {
        let near = |node| {
            let mut check = answered(node, "ready");
            let limits = [limits::Limit::Partitions, limits::Limit::OpenFiles(NodeId(node))];
            let near = limits.iter().filter_map(|limit| limit.near(used, 100));
            check.answer.as_mut().unwrap().findings = near.collect();
            check
        };
        check(&cluster(3), vec![near(1), near(2)], verdict, codes);
    }
}

/// The message and the next step of the only finding above a note.
fn told(status: &ClusterStatus, checks: Vec<NodeCheck>) -> (String, String) {
    let health = judge(status, checks);
    let mut worst = health.findings.iter().filter(|finding| finding.severity > Severity::Note);
    let first = worst.next().unwrap();
    let second = worst.next();
    assert_eq!(second, None);
    (first.message.clone(), first.next.clone().unwrap())
}

#[test]
fn a_finding_names_its_topics_and_the_nodes_that_would_help() {
    let places = |topics: &[&str], topics_more, nodes: &[i32]| AffectedTopics {
        topics: topics.iter().map(|topic| (*topic).to_owned()).collect(),
        topics_more,
        example: topics.first().map(|topic| format!("{topic}/0")),
        nodes: nodes.iter().map(|node| NodeId(*node)).collect(),
    };
    let none = Segments::default();
    for (number, places, message, next) in [
        (1, places(&["a"], 0, &[2]), "1 partition has no leader: clients cannot use it (a)", "n2"),
        (
            9,
            places(&["a", "b", "c"], 1, &[2, 3]),
            "9 partitions have no leader: clients cannot use them (a, b, c and 1 more topic)",
            "n2, n3",
        ),
        (
            9,
            places(&["a", "b", "c"], 6, &[]),
            "9 partitions have no leader: clients cannot use them (a, b, c and 6 more topics)",
            "wait",
        ),
        (
            2,
            AffectedTopics::default(),
            "2 partitions have no leader: clients cannot use them",
            "wait",
        ),
    ] {
        let segments = Segments { leaderless: number, ..none };
        let affected = Affected { leaderless: places, ..Affected::default() };
        let told = told(&ClusterStatus { segments, affected, ..cluster(3) }, vec![]);
        assert_eq!(told.0, message);
        assert!(told.1.contains(next), "{}", told.1);
    }
}

#[test]
fn a_node_whose_clock_jumped_is_a_warning_that_names_the_command_which_goes_on() {
    let mut ahead = answered(2, "ready");
    ahead.answer.as_mut().unwrap().retention_pause = Some(RetentionPause {
        clock_ms: TimestampMs(1_767_268_800_000 + 400 * 86_400_000),
        expected_ms: TimestampMs(1_767_268_800_000),
        for_ms: 5,
    });
    let (message, next) = told(&cluster(3), vec![ahead]);
    let expected = "the clock of n2 jumped ahead by 400 days to 2027-02-05 12:00:00 UTC: \
                    time-based retention is paused";
    assert_eq!(message, expected);
    assert_eq!(next, "correct the clock, and retention continues by itself");
}

/// Everything that can be wrong, at once or nearly.
fn all_troubles() -> Vec<(ClusterStatus, Vec<NodeCheck>)> {
    let segments = Segments {
        total: 9,
        open: 9,
        leaderless: 1,
        below_min_insync: 1,
        below_target: 3,
        repairable: 1,
        single: 1,
        unreachable: 1,
        losses: 1,
        crowded: 1,
        other_factor: 1,
        following: 1,
    };
    let mut fenced = ClusterStatus { segments, ..cluster(3) };
    fenced.nodes[1].state = NodeState::Fenced;
    fenced.nodes[2].raft.as_mut().unwrap().votes = false;
    let mut lost = ClusterStatus { segments, ..cluster(3) };
    lost.nodes[1].state = NodeState::Draining;
    let mut headless = cluster(3);
    headless.group.leader = None;
    let mut full = answered(1, "failed");
    full.answer.as_mut().unwrap().disk_full = true;
    vec![
        (fenced, vec![full, silent(3)]),
        (lost, vec![silent(2), silent(3), answered(1, "starting")]),
        (headless, vec![answered(1, "draining")]),
        (cluster(1), vec![]),
        (cluster(2), vec![]),
    ]
}

#[test]
fn every_finding_has_a_next_step_and_none_can_lose_data() {
    for (status, checks) in all_troubles() {
        for finding in judge(&status, checks).findings {
            let next = finding.next.unwrap_or_else(|| panic!("{} has no next step", finding.code));
            for danger in
                ["unsafe", "remove", "lower", "shorten", "delete", "wipe", "empty", "recover "]
            {
                let other_files = "remove other files";
                let found = next.replace(other_files, "").contains(danger);
                assert!(!found, "{}: {next}", finding.code);
            }
        }
    }
}

#[test]
fn an_election_in_which_the_quorum_answers_is_no_failure() {
    let mut status = cluster(3);
    status.group.leader = None;
    check(&status, vec![], Verdict::Degraded, &["no_controller"]);
}

#[test]
fn certificates_that_end_or_do_not_fit_are_reported_before_clients_notice() {
    for (days, problem, verdict, codes) in [
        (None, None, Verdict::Ok, &[][..]),
        (Some(31), None, Verdict::Ok, &[]),
        (Some(30), None, Verdict::Degraded, &["certificate_expires"]),
        (Some(0), None, Verdict::Failed, &["certificate_expired"]),
        (Some(99), Some("no key"), Verdict::Degraded, &["certificate_unusable"]),
    ] {
        let mut node = answered(2, "ready");
        let answer = node.answer.as_mut().unwrap();
        answer.certificate_days = days;
        answer.certificate_problem = problem.map(str::to_owned);
        check(&cluster(3), vec![node], verdict, codes);
    }
}

#[test]
fn an_unreadable_key_set_degrades_and_a_wait_for_a_restore_is_a_note() {
    for (problem, awaits_restore, verdict, code) in [
        (Some("timed out"), false, Verdict::Degraded, "key_set_unreadable"),
        (None, true, Verdict::Ok, "awaits_restore"),
    ] {
        let mut node = answered(2, "ready");
        let answer = node.answer.as_mut().unwrap();
        answer.key_set_problem = problem.map(str::to_owned);
        answer.awaits_restore = awaits_restore;
        check(&cluster(3), vec![node], verdict, &[code]);
    }
}

#[test]
fn old_tests_of_a_node_are_not_shown_once_it_is_fenced_or_does_not_respond() {
    use walrus_admin_api::{probe::Probe, snapshot::NodeEntry, usage::Usage};

    let mut tester = answered(1, "ready");
    tester.answer.as_mut().unwrap().probes.push(Probe {
        target: NodeId(3),
        incarnation: BrokerEpoch(1),
        kind: "clock".into(),
        listener: None,
        address: None,
        failure: None,
        has_passed_before: true,
        ahead_ms: None,
    });
    let status = cluster(3);
    let health = judge(&status, vec![tester]);
    let usage = [Usage::default(), Usage::default()];
    for (state, responds, is_shown) in [
        (NodeState::Active, true, true),
        (NodeState::Active, false, false),
        (NodeState::Fenced, true, false),
    ] {
        let node = Node { state, ..status.nodes[2].clone() };
        let entry = NodeEntry { node, vitals: None, vitals_age_ms: None, silent: None };
        let why = crate::why::node(&entry, responds.then_some(&usage), &health);
        let has_test = why.evidence.iter().any(|line| line.starts_with("tested by n1"));
        assert_eq!(has_test, is_shown, "{:?}", why.evidence);
    }
}

#[test]
fn a_node_that_is_down_is_not_reported_as_a_cluster_with_too_few_nodes() {
    for (state, expected) in [
        (NodeState::Active, "there are too few nodes"),
        (NodeState::Fenced, "too few nodes are active (2 of 3)"),
    ] {
        let segments = Segments { below_target: 2, ..Segments::default() };
        let mut status = ClusterStatus { segments, ..cluster(3) };
        status.nodes[2].state = state;
        let findings = judge(&status, vec![]).findings;
        let finding = findings.iter().find(|one| one.code.as_str() == "below_target").unwrap();
        assert!(finding.message.contains(expected), "{}", finding.message);
    }
}

#[test]
fn health_does_not_advise_waiting_for_copies_on_a_drained_node() {
    let segments = Segments { below_target: 2, ..Segments::default() };
    let mut status = ClusterStatus { segments, ..cluster(3) };
    status.nodes[2].state = NodeState::Draining;
    let findings = judge(&status, vec![]).findings;
    let finding = findings.iter().find(|finding| finding.code.as_str() == "below_target").unwrap();
    let next = finding.next.as_deref().unwrap();
    assert!(next.contains("add a node") && !next.contains("wait"), "{next}");
}

#[test]
fn too_few_replicas_in_sync_name_the_node_that_is_down_or_else_the_replication_factor() {
    let next = |state| {
        let segments = Segments { below_min_insync: 1, ..Segments::default() };
        let mut status = ClusterStatus { segments, ..cluster(3) };
        status.nodes[2].state = state;
        let mut findings = judge(&status, vec![]).findings.into_iter();
        findings.find(|finding| finding.code.as_str() == "below_min_insync").unwrap().next.unwrap()
    };
    assert!(next(NodeState::Fenced).starts_with("start walrusd on n3"));
    assert!(next(NodeState::Active).contains("the replication factor"));
}

#[test]
fn damage_that_cannot_be_healed_names_the_way_out() {
    let damage = serde_json::json!({"topic": "t", "partition": 0, "from": 50, "to": 100,
        "why": "no other node has a replica"});
    let mut node = answered(2, "ready");
    node.answer.as_mut().unwrap().damaged = vec![serde_json::from_value(damage).unwrap(); 2];
    let damaged = judge(&cluster(3), vec![node]).findings.remove(0);
    let message = &damaged.message;
    assert!(message.contains("offsets 50 to 99 of t/0 (and 1 more) are damaged"), "{message}");
    let lines = damaged.labelled_lines();
    let ways = ["walrusctl segment give-up t/0"];
    assert_eq!(lines.len(), 1 + ways.len());
    for (line, way) in lines[1..].iter().zip(ways) {
        assert!(line.starts_with("last resort (loses ") && line.contains(way), "{line}");
        assert!(!lines[0].contains(way), "{lines:?}");
    }
}
