//! Placement as tables: the nodes, the previous replicas, the next ones.
//!
//! A node is its number and what is special about it: `2:draining`, `3:rack=a,leases=5`,
//! `4:cut=1+2`. A set is its nodes with a star at the leader.

use walrus_types::{BrokerEpoch, Epoch, StorageId, TopicId, TopicPartition};

use super::*;
use crate::placement::nodes::shuffle;

fn storage(id: i32, disk: u32) -> StorageId {
    StorageId(format!("{disk:016x}{id:016x}").parse().unwrap())
}

fn node(text: &str) -> Node {
    let (id, traits) = text.split_once(':').unwrap_or((text, ""));
    let id: i32 = id.parse().unwrap();
    let mut node = Node {
        id: NodeId(id),
        storage: storage(id, 1),
        broker_epoch: BrokerEpoch(7),
        may_take_leases: true,
        ..Node::default()
    };
    for word in traits.split(',').filter(|word| !word.is_empty()) {
        let (word, value) = word.split_once('=').unwrap_or((word, "0"));
        match word {
            "draining" => node.availability = Availability::Draining,
            "removed" => node.availability = Availability::Removed,
            // Fenced, and silent for this number of seconds.
            "fenced" => {
                node.availability = Availability::Fenced;
                node.silent_ms = Some(value.parse::<u64>().unwrap() * 1000);
            }
            // Silent but active: the controller has not fenced it yet.
            "silent" => node.silent_ms = Some(value.parse::<u64>().unwrap() * 1000),
            "full" => node.disk_full = true,
            "vacated" => node.is_vacated = true,
            "slow" => node.disk_slow = true,
            "unreachable" => node.is_unreachable = true,
            "waits" => node.may_take_leases = false,
            "disk" => node.storage = storage(id, value.parse().unwrap()),
            "rack" => node.rack = Some(value.to_owned()),
            "leases" => node.leases = value.parse().unwrap(),
            "held" => node.held = value.parse().unwrap(),
            "cut" => {
                node.unreachable = value.split('+').map(|id| NodeId(id.parse().unwrap())).collect();
            }
            _ => panic!("{word}?"),
        }
    }
    node
}

fn nodes(text: &str) -> Nodes {
    text.split_whitespace().map(node).collect()
}

/// A set and its leader, all with their first disks.
fn set(text: &str) -> (Vec<ReplicaId>, NodeId) {
    let mut leader = None;
    let replicas = text.split_whitespace().map(|word| {
        let id: i32 = word.trim_end_matches('*').parse().unwrap();
        if word.ends_with('*') {
            leader = Some(NodeId(id));
        }
        ReplicaId { node: NodeId(id), storage: storage(id, 1) }
    });
    (replicas.collect(), leader.expect("a set has a leader"))
}

fn say(placed: &Result<Placed, Refusal>) -> String {
    match placed {
        Ok(placed) => {
            let said = placed.to_string().replace('n', "");
            said.split_once(':').map_or(said.clone(), |(set, _)| set.to_owned())
        }
        Err(refusal) => refusal.to_string(),
    }
}

/// Target and `min.insync.replicas`.
type Wish = (usize, usize);

fn answer(
    all: &str,
    before: &str,
    (target, min_insync): Wish,
    policy: LeaderPolicy,
    occasion: Occasion,
) -> Result<Placed, Refusal> {
    let (replicas, leader) = if before.is_empty() { (vec![], NodeId(0)) } else { set(before) };
    let previous = Previous { replicas: &replicas, leader, short: &[], home: &[] };
    let request = Request {
        partition: PartitionIndex(0),
        target,
        min_insync,
        previous: if before.is_empty() { None } else { Some(previous) },
        policy,
        occasion,
        salt: 1,
        assigned: &[],
        leader_racks: &[],
    };
    let placed = place(&nodes(all), &request);
    assert_eq!(placed, place(&nodes(all), &request), "the same question has the same answer");
    placed
}

const ROLL: Occasion = Occasion::Planned(RollReason::Bytes);
const LOST: Occasion = Occasion::Planned(RollReason::QuorumLost);

/// Places a segment of a topic whose leaders stay where they can, as a leader rolls it.
#[track_caller]
fn check(all: &str, before: &str, wish: Wish, expected: &str) {
    let placed = answer(all, before, wish, LeaderPolicy::Keep, ROLL);
    assert_eq!(say(&placed), expected, "{all} | {before} | {placed:?}");
}

#[test]
fn a_replica_set_stays_while_nothing_forces_it_to_change() {
    // M17, and each of these nodes would be chosen for a new partition.
    check("1 2 3 4", "1* 2 3", (3, 2), "1* 2 3 write_quorum=2");
    check("1:held=99 2:held=99 3:held=99 4", "3 1* 2", (3, 2), "3 1* 2 write_quorum=2");
    check("1:rack=a 2:rack=a 3:rack=a 4:rack=b", "1* 2 3", (3, 2), "1* 2 3 write_quorum=2");
    // L2: away for less than ten seconds, it catches up in its place.
    check("1 2 3:fenced=9 4", "1* 2 3", (3, 2), "1* 2 3 write_quorum=2");
    check("1 2 3:silent=9 4", "1* 2 3", (3, 2), "1* 2 3 write_quorum=2");
}

#[test]
fn a_replica_that_must_leave_is_replaced() {
    for left in ["3:fenced=10", "3:draining", "3:removed", "3:silent=10", ""] {
        check(&format!("1 2 4 {left}"), "1* 2 3", (3, 2), "1* 2 4 write_quorum=2");
    }
    // M2: the node is there, its disk is not. It may join as a new replica.
    check("1 2 3:disk=2 4:held=1", "1* 2 3", (3, 2), "1* 2 3 write_quorum=2");
    check("1 2 3:disk=2,held=1 4", "1* 2 3", (3, 2), "1* 2 4 write_quorum=2");
    let placed = answer("1 2 3:disk=2", "1* 2 3", (3, 2), LeaderPolicy::Keep, ROLL).unwrap();
    assert_eq!(placed.replicas[2].storage, storage(3, 2));
}

#[test]
fn a_set_is_narrow_while_nodes_are_missing_and_wider_when_they_are_back() {
    check("1 2 3:fenced=10", "1* 2 3", (3, 2), "1* 2 write_quorum=2");
    check("1 2:fenced=11 3:fenced=10", "1* 2 3", (3, 2), "1* write_quorum=1"); // M12: w is never above n
    check("1 2 3:held=1", "1*", (3, 2), "1* 2 3 write_quorum=2"); // M13: a cluster of one that has grown
    check("1 2 3", "1* 2", (3, 2), "1* 2 3 write_quorum=2");
    check("1 2 3", "1* 2 3", (1, 1), "1* write_quorum=1"); // a lowered target
    check("1 2:fenced=1 3", "1* 2 3", (2, 1), "1* 3 write_quorum=2");
}

#[test]
fn an_absent_replica_goes_at_once_when_nothing_could_be_committed_with_it() {
    check("1 2:fenced=0", "1* 2", (2, 1), "1* write_quorum=1"); // M4, M5
    check("1 2 3:fenced=0", "1* 2 3", (3, 3), "1* 2 write_quorum=2");
    check("1 2:fenced=0 3:fenced=0", "1* 2 3", (3, 2), "1* write_quorum=1");
    check("1 2:fenced=0 3:fenced=0 4", "1* 2 3", (3, 2), "1* 2 4 write_quorum=2");
    check("1 2:fenced=0 3", "1* 2", (2, 1), "1* 3 write_quorum=2");
}

#[test]
fn metadata_wants_as_many_replicas_as_nodes_are_active() {
    // Active but silent: not fenced yet, and metadata would refuse a set without it.
    check("1 2 3:silent=12", "1* 2 3", (3, 2), "1* 2 3 write_quorum=2");
    check("1 2 3:full", "1*", (3, 2), "1* 2 3 write_quorum=2");
    check("1 2 3:full 4:held=1", "1*", (3, 2), "1* 2 4 write_quorum=2");
    check("1 2:silent=12 3:silent=11", "1*", (2, 1), "1* 3 write_quorum=2");
}

#[test]
fn racks_are_spread_where_replicas_are_chosen() {
    check("1:rack=a 2:rack=a 3:rack=b,held=9 4:rack=a", "1*", (2, 1), "1* 3 write_quorum=2");
    check(
        "1:rack=a 2:rack=a 3:rack=b,held=9 4:rack=c,held=8",
        "1*",
        (3, 2),
        "1* 4 3 write_quorum=2",
    );
    check("1:rack=a 2:rack=a 3:rack=b 4:rack=b,held=1", "1* 3", (3, 2), "1* 3 2 write_quorum=2");
    check("1:rack=a 2:rack=a 3:rack=b", "1* 2 3", (2, 1), "1* 3 write_quorum=2");
    check("1 2:held=1 3", "1*", (2, 1), "1* 3 write_quorum=2"); // who names no rack shares none
}

#[test]
fn full_disks_take_no_new_segments_if_others_can() {
    // L23
    check("1 2 3:full 4", "1* 2 3", (3, 2), "1* 2 4 write_quorum=2");
    check("1:full 2 3", "1* 2 3", (3, 2), "1 2* 3 write_quorum=2"); // no spare: the lease goes all the same
    check("1:full", "1*", (1, 1), "1* write_quorum=1");
}

#[test]
fn nodes_that_do_not_reach_each_other_are_kept_apart() {
    // L16: the third reaches both, so it leads and nobody leaves.
    check("1:cut=2 2 3 4", "1* 2 3", (3, 2), "1 2 3* write_quorum=2");
    // Nobody reaches 2, and 4 can take its place.
    check("1 2:cut=1+3 3 4", "1* 2 3", (3, 2), "1* 4 3 write_quorum=2");
    check("1 2:cut=1+3 3", "1* 2 3", (3, 2), "1* 2 3 write_quorum=2");
    check("1:cut=2 2 3", "1* 2", (2, 1), "1* 3 write_quorum=2");
    // A node with a broken link joins last.
    check("1 2:cut=1 3:held=9", "1*", (2, 1), "1* 3 write_quorum=2");
}

#[test]
fn a_leader_that_lost_its_quorum_succeeds_itself_or_gives_up() {
    let table = [
        ("1 2:fenced=1", "1* 2", (2, 1), "1* write_quorum=1"),
        ("1 2:fenced=1 3", "1* 2", (2, 1), "1* 3 write_quorum=2"),
        ("1:leases=9 2 3:fenced=1 4:fenced=1 5", "1* 3 4", (3, 2), "1* 3 2 write_quorum=2"),
        // What it does not reach is no replica, active or not, if others are there.
        ("1:cut=2 2 3", "1* 2", (2, 1), "1* 3 write_quorum=2"),
        (
            "1:cut=2 2",
            "1* 2",
            (2, 1),
            "n1 reaches only 1 of the 2 replicas that it needs, and the others are active",
        ),
        ("1:draining 2:fenced=1", "1* 2", (2, 1), "1* write_quorum=1"),
        ("1:fenced=1 2", "1* 2", (2, 1), "n1 lost its write quorum and is not available itself"),
    ];
    for (all, before, wish, expected) in table {
        // The policy does not matter: only this node has the uncommitted batches.
        let placed = answer(all, before, wish, LeaderPolicy::Rotate, LOST);
        let said = say(&placed);
        assert_eq!(said, expected, "{all} | {before}");
    }
}

#[test]
fn the_lease_moves_inside_the_set_by_its_policy() {
    use LeaderPolicy::{Keep, LeastLoaded, Rotate};
    let table = [
        (LeastLoaded, "1:leases=1 2 3", "1* 2 3", "1* 2 3 write_quorum=2"), // among equals it stays
        (LeastLoaded, "1:leases=1 2 3:leases=2", "1 2 3*", "1 2* 3 write_quorum=2"),
        (LeastLoaded, "1:leases=1 2:leases=1 3:leases=1", "1* 2 3", "1* 2 3 write_quorum=2"),
        (LeastLoaded, "1:leases=5 2:leases=3 3:leases=2", "1* 2 3", "1 2 3* write_quorum=2"),
        (LeastLoaded, "1:leases=5 2 3:leases=2 4", "1* 3 4", "1 3 4* write_quorum=2"),
        (Rotate, "1 2:leases=99 3", "1* 2 3", "1 2* 3 write_quorum=2"),
        (Rotate, "1 2:fenced=1 3", "1* 2 3", "1 2 3* write_quorum=2"),
        (Rotate, "1:fenced=1 2 3", "1 2 3*", "1 2* 3 write_quorum=2"),
        (Rotate, "1 2:fenced=99 3 4", "1 2* 3", "1 3* 4 write_quorum=2"),
        (Keep, "1:leases=99 2 3", "1* 2 3", "1* 2 3 write_quorum=2"),
        (Keep, "1:fenced=1 2:leases=2 3", "1* 2 3", "1 2 3* write_quorum=2"),
        // L1: fenced again and again, it waits; unless nobody else can.
        (LeastLoaded, "1:leases=9 2:waits 3:leases=7", "1* 2 3", "1 2 3* write_quorum=2"),
        (LeastLoaded, "1:fenced=1 2:waits 3:fenced=99", "1* 2 3", "2* write_quorum=1"),
        (Keep, "1:slow 2 3:leases=1", "1* 2 3", "1 2* 3 write_quorum=2"),
        (Keep, "1:unreachable 2:slow 3:full", "1* 2 3", "1 2* 3 write_quorum=2"),
        (Keep, "1:unreachable 2:full 3:full", "1* 2 3", "1* 2 3 write_quorum=2"),
        (Keep, "1:slow 2:slow 3:slow", "1* 2 3", "1* 2 3 write_quorum=2"),
        (LeastLoaded, "1:draining 2:leases=9 3:leases=8", "1* 2 3", "2 3* write_quorum=2"),
        // A new replica has to fetch the partition's state first.
        (LeastLoaded, "1:leases=9 2:leases=7 3:fenced=99 4", "1* 2 3", "1 2* 4 write_quorum=2"),
    ];
    for (policy, all, before, expected) in table {
        let placed = answer(all, before, (3, 2), policy, ROLL);
        assert_eq!(say(&placed), expected, "{policy:?} | {all} | {before} | {placed:?}");
    }
}

#[test]
fn a_replica_that_lacks_a_part_of_the_sealed_segment_leads_only_if_nobody_else_can() {
    let (replicas, leader) = set("1* 2 3");
    for (all, expected) in [
        ("1:fenced=1 2 3:leases=9", "1 2 3* write_quorum=2"),
        ("1:fenced=1 2 3:fenced=99", "2* write_quorum=1"),
    ] {
        let request = Request {
            partition: PartitionIndex(0),
            target: 3,
            min_insync: 2,
            previous: Some(Previous {
                replicas: &replicas,
                leader,
                short: &[NodeId(2)],
                home: &[],
            }),
            policy: LeaderPolicy::LeastLoaded,
            occasion: Occasion::Forced,
            salt: 0,
            assigned: &[],
            leader_racks: &[],
        };
        assert_eq!(say(&place(&nodes(all), &request)), expected, "{all}");
    }
}

#[test]
fn a_restarted_leader_keeps_its_partition_even_if_it_responds_last() {
    let (replicas, leader) = set("1* 2 3");
    for (all, policy, expected) in [
        ("1:leases=9 2 3", LeaderPolicy::LeastLoaded, "1* 2 3"),
        ("1:leases=9 2 3", LeaderPolicy::Keep, "1* 2 3"),
        ("1:leases=9 2 3", LeaderPolicy::Rotate, "1* 2 3"),
        ("1:disk=2 2 3:leases=1", LeaderPolicy::Keep, "2* 3 1"),
        ("1:slow 2 3:leases=1", LeaderPolicy::Keep, "1 2* 3"),
        ("1:waits 2 3:leases=1", LeaderPolicy::Keep, "1 2* 3"),
        ("1:silent=1 2 3:leases=1", LeaderPolicy::Keep, "1 2* 3"),
    ] {
        let request = Request {
            partition: PartitionIndex(0),
            target: 3,
            min_insync: 2,
            previous: Some(Previous { replicas: &replicas, leader, short: &[leader], home: &[] }),
            policy,
            occasion: Occasion::Forced,
            salt: 0,
            assigned: &[],
            leader_racks: &[],
        };
        let placed = place(&nodes(all), &request);
        assert_eq!(say(&placed), format!("{expected} write_quorum=2"), "{all} | {policy:?}");
    }
}

#[test]
fn a_restarted_node_leads_in_its_new_life() {
    // M20: a placement names the broker epoch that is current.
    let mut all = nodes("1 2 3");
    all.get_mut(NodeId(1)).unwrap().broker_epoch = BrokerEpoch(8);
    let (replicas, leader) = set("1* 2 3");
    let request = Request {
        partition: PartitionIndex(0),
        target: 3,
        min_insync: 2,
        previous: Some(Previous { replicas: &replicas, leader, short: &[], home: &[] }),
        policy: LeaderPolicy::Keep,
        occasion: Occasion::Forced,
        salt: 0,
        assigned: &[],
        leader_racks: &[],
    };
    let placed = place(&all, &request).unwrap();
    assert_eq!(placed.leader, Writer { node: NodeId(1), broker_epoch: BrokerEpoch(8) });
}

#[test]
fn the_last_nodes_go_on_though_they_drain() {
    check("1:draining", "1*", (1, 1), "1* write_quorum=1");
    check("1:draining 2:draining", "2*", (3, 2), "2* write_quorum=1");
    check("1:draining 2", "1*", (1, 1), "2* write_quorum=1");
    check("1:fenced=1 2:removed", "1* 2", (2, 1), "no node is available that could be the leader");
    check("1:silent=1", "1*", (1, 1), "no node is available that could be the leader");
}

#[test]
fn a_placement_explains_itself() {
    let placed = answer(
        "1:rack=a 2:fenced=12 3:full,rack=a",
        "1* 2",
        (4, 2),
        LeaderPolicy::LeastLoaded,
        ROLL,
    );
    assert_eq!(
        placed.unwrap().to_string(),
        "n1* n3 write_quorum=2: n2 is dropped: no heartbeat for 12 s; \
         n3 is added: there were too few replicas; only 2 of 4 replicas; \
         n3 is used although its disk is full; n3 and n1 share a rack; \
         n1 is the leader: it leads 0 other partitions, the fewest of all replicas"
    );
}

fn assigned(all: &str, before: &str, to: &[i32], occasion: Occasion) -> Result<Placed, Refusal> {
    let (replicas, leader) = set(before);
    let to: Vec<NodeId> = to.iter().map(|id| NodeId(*id)).collect();
    let request = Request {
        partition: PartitionIndex(0),
        target: to.len(),
        min_insync: 1,
        previous: Some(Previous { replicas: &replicas, leader, short: &[], home: &[] }),
        policy: LeaderPolicy::Keep,
        occasion,
        salt: 1,
        assigned: &to,
        leader_racks: &[],
    };
    place(&nodes(all), &request)
}

#[test]
fn a_partition_goes_to_the_nodes_that_it_is_assigned_to_in_their_order() {
    for (all, before, to, expected) in [
        ("1 2 3 4", "1* 2 3", &[3, 2, 4][..], "3* 2 4 write_quorum=2"),
        ("1 2 3 4", "1* 2 3", &[3, 2, 1], "3* 2 1 write_quorum=2"),
        ("1 2 3 4 5 6", "1* 2 3", &[4, 5, 6], "4* 5 6 write_quorum=2"),
        ("1 2 3", "1* 2 3", &[2], "2* write_quorum=1"),
        ("1 2 3", "1*", &[3, 1], "3 1* write_quorum=2"),
        // Who was a replica fills the place of who is not there, before others do.
        ("1:leases=9 2 3:held=99 4:fenced=1 5", "1* 2 3", &[2, 1, 4], "2* 1 3 write_quorum=2"),
        ("1 2 3:held=99 4:draining 5", "1* 2 3", &[1, 2, 4], "1* 2 3 write_quorum=2"),
        // What was a replica and is away for a moment stays.
        ("1 2 3:silent=9 4", "1* 2 3", &[1, 3, 4], "1* 3 4 write_quorum=2"),
        ("1 2 3:silent=10 4", "1* 2 3", &[1, 3, 4], "1* 4 2 write_quorum=2"),
        // A node that is not in the cluster is nobody.
        ("1 2 3", "1* 2 3", &[1, 2, 9], "1* 2 3 write_quorum=2"),
    ] {
        let placed = assigned(all, before, to, ROLL);
        assert_eq!(say(&placed), expected, "{all} | {before} | {to:?} | {placed:?}");
    }
    let lost = assigned("1 2 3 4", "1* 2 3", &[2, 3, 4], LOST);
    assert_eq!(
        say(&lost),
        "1* 2 3 write_quorum=2",
        "a leader that lost its quorum succeeds itself"
    );
}

#[test]
fn a_node_leads_by_name_when_it_is_a_replica_and_could_commit() {
    let (replicas, leader) = set("1* 2 3");
    let previous = Previous { replicas: &replicas, leader, short: &[], home: &[] };
    let request = Request {
        partition: PartitionIndex(0),
        target: 3,
        min_insync: 2,
        previous: Some(previous),
        policy: LeaderPolicy::LeastLoaded,
        occasion: ROLL,
        salt: 1,
        assigned: &[],
        leader_racks: &[],
    };
    let refused = |id: i32, why: &str| format!("n{id} cannot lead the partition: {why}");
    for (all, id, expected) in [
        ("1 2 3:leases=9 4", 3, "1 2 3* write_quorum=2".to_owned()),
        ("1 2 3 4", 1, "1* 2 3 write_quorum=2".to_owned()),
        ("1 2 3:waits", 3, "1 2 3* write_quorum=2".to_owned()),
        ("1 2 3 4", 4, refused(4, "it is not a replica")),
        ("1 2 3", 9, refused(9, "it is not in the cluster")),
        ("1 2 3:silent=1 4", 3, refused(3, "it is down or sends no heartbeats")),
        ("1 2 3:draining", 3, refused(3, "it is being drained")),
        ("1 2 3:full", 3, refused(3, "its disk is full")),
        ("1 2 3:slow", 3, refused(3, "its disk is slower than those of the other brokers")),
        (
            "1:silent=1 2:silent=1 3",
            3,
            refused(3, "it reaches only 1 of the 2 replicas that it needs"),
        ),
        ("1:fenced=1 2:fenced=1 3", 3, "3* write_quorum=1".to_owned()),
    ] {
        let placed = place_led_by(&nodes(all), &request, NodeId(id));
        assert_eq!(say(&placed), expected, "{all} | {placed:?}");
    }
}

mod home;
mod preferred;
mod spread;
