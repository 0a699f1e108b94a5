//! Pins, preferred racks, vacated nodes, and a balance that is turned off.

use super::*;

/// What is special about the partitions of a case.
#[derive(Clone, Copy)]
struct Terms<'a> {
    pin: &'a [i32],
    racks: &'a [&'a str],
    is_balanced: bool,
}

const PLAIN: Terms<'static> = Terms { pin: &[], racks: &[], is_balanced: true };

/// The replica sets after the balance has come to rest.
fn settled(all: &str, before: &[&str], terms: Terms<'_>) -> Vec<String> {
    let all = nodes(all);
    let pin: Vec<NodeId> = terms.pin.iter().copied().map(NodeId).collect();
    let racks: Vec<String> = terms.racks.iter().map(ToString::to_string).collect();
    let mut sets: Vec<_> = before.iter().map(|text| set(text)).collect();
    for _ in 0..10 {
        let segments = (0..).zip(&sets).map(|(index, (replicas, leader))| LedSegment {
            partition: TopicPartition {
                topic: TopicId::default(),
                partition: PartitionIndex(index),
            },
            epoch: Epoch::FIRST,
            replicas,
            write_quorum: write_quorum(replicas.len(), 1),
            leader: *leader,
            target: replicas.len(),
            min_insync: 1,
            policy: LeaderPolicy::LeastLoaded,
            hotness: 0,
            traffic: 0,
            moving_to: None,
            assigned: &pin,
            leader_racks: &racks,
            is_balanced: terms.is_balanced,
            is_unsequenced: false,
            is_by_operator: false,
            old: OldData::default(),
        });
        let moves = rebalance(&all, &segments.collect::<Vec<_>>(), 100);
        if moves.is_empty() {
            return sets.iter().map(|(replicas, leader)| written(replicas, *leader)).collect();
        }
        for Move { partition, placed, .. } in moves {
            let index = usize::try_from(partition.partition.0).unwrap();
            sets[index] = (placed.replicas, placed.leader.node);
        }
    }
    panic!("the balance does not come to rest");
}

fn written(replicas: &[ReplicaId], leader: NodeId) -> String {
    let word = |replica: &ReplicaId| {
        format!("{}{}", replica.node.0, if replica.node == leader { "*" } else { "" })
    };
    replicas.iter().map(word).collect::<Vec<_>>().join(" ")
}

#[test]
fn pinned_partitions_stay_however_uneven_the_cluster_is() {
    let pinned = Terms { pin: &[2, 3], ..PLAIN };
    assert_eq!(settled("1 2 3", &["2* 3"; 6], pinned), ["2* 3"; 6]);
    assert_ne!(settled("1 2 3", &["2* 3"; 6], PLAIN), ["2* 3"; 6]);
}

#[test]
fn a_pinned_partition_leaves_a_node_that_is_away_or_drains_and_returns_to_it() {
    let pinned = Terms { pin: &[2, 3], ..PLAIN };
    for trouble in ["1 2:fenced=60 3", "1 2:draining 3"] {
        assert_eq!(settled(trouble, &["2 3*"], pinned), ["3* 1"], "{trouble}");
    }
    assert_eq!(settled("1 2 3", &["3* 1"], pinned), ["2* 3"]);
    assert_eq!(settled("1 2:slow 3", &["2* 3"], pinned), ["2 3*"]);
}

#[test]
fn leaders_go_to_the_preferred_racks_and_are_spread_there() {
    let all = "1:rack=a 2:rack=b 3:rack=c";
    let in_racks = |racks| Terms { racks, ..PLAIN };
    assert_eq!(settled(all, &["1* 2 3"; 4], in_racks(&["c"])), ["1 2 3*"; 4]);
    let mut two = settled(all, &["1* 2 3"; 4], in_racks(&["b", "c"]));
    two.sort();
    assert_eq!(two, ["1 2 3*", "1 2 3*", "1 2* 3", "1 2* 3"]);
    assert_eq!(settled(all, &["1*"; 2], in_racks(&["c"])), ["3*"; 2], "a replica moves there");
    let unknown = settled(all, &["1* 2 3"; 3], in_racks(&["z"]));
    assert_eq!(unknown, settled(all, &["1* 2 3"; 3], PLAIN), "no node is in that rack");
}

#[test]
fn a_failover_chooses_a_preferred_replica_if_one_can_lead() {
    let (replicas, leader) = set("1* 2 3");
    let racks = ["c".to_owned()];
    let request = Request {
        partition: PartitionIndex(0),
        target: 3,
        min_insync: 1,
        previous: Some(Previous { replicas: &replicas, leader, short: &[], home: &[] }),
        policy: LeaderPolicy::LeastLoaded,
        occasion: Occasion::Forced,
        salt: 1,
        assigned: &[],
        leader_racks: &racks,
    };
    for (third, leader) in [("3:rack=c,leases=9", 3), ("3:rack=c,full", 2)] {
        let all = nodes(&format!("1:rack=a,fenced=1 2:rack=b {third}"));
        assert_eq!(place(&all, &request).unwrap().leader.node, NodeId(leader), "{third}");
    }
}

#[test]
fn the_balance_gives_no_replica_to_a_vacated_node() {
    let after = settled("1:vacated 2 3 4", &["2* 3"; 9], PLAIN);
    assert!(after.iter().all(|set| !set.contains('1')), "{after:?}");
    assert!(after.iter().any(|set| set.contains('4')), "{after:?}");
}

#[test]
fn without_the_balance_only_wrong_placements_change() {
    let off = Terms { is_balanced: false, ..PLAIN };
    assert_eq!(settled("1 2 3", &["1* 2"; 6], off), ["1* 2"; 6]);
    assert_eq!(settled("1 2 3", &["2 3*"], Terms { pin: &[2, 3], ..off }), ["2 3*"]);
    assert_eq!(settled("1 2:draining 3", &["1* 2"], off), ["1* 3"]);
}
