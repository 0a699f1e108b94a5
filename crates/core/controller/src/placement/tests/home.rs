//! Partitions return to their nodes, and the balance avoids copies.

use std::sync::Arc;

use walrus_types::chance::Chance;

use super::*;

/// A partition: its open segment, the sets of its sealed segments, and its home.
struct Stored {
    open: (Vec<ReplicaId>, NodeId),
    holders: Vec<Arc<[ReplicaId]>>,
    home: Vec<ReplicaId>,
    bytes: u64,
}

fn members(text: &str) -> Vec<ReplicaId> {
    if text.is_empty() { Vec::new() } else { set(&format!("{text}*")).0 }
}

fn stored(open: &str, holders: &[&str], home: &str, bytes: u64) -> Stored {
    let holders = holders.iter().map(|text| members(text).into()).collect();
    Stored { open: set(open), holders, home: members(home), bytes }
}

/// The moves of one round.
fn moves(all: &str, partitions: &[Stored]) -> Vec<Move> {
    let mut segments = Vec::new();
    for (index, stored) in (0..).zip(partitions) {
        let Stored { open: (replicas, leader), holders, home, bytes } = stored;
        segments.push(LedSegment {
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
            assigned: &[],
            leader_racks: &[],
            is_balanced: true,
            is_unsequenced: false,
            is_by_operator: false,
            old: OldData { home, holders, bytes: *bytes },
        });
    }
    rebalance(&nodes(all), &segments, 100)
}

/// The rolls of one round, each after the index of its partition.
fn rolls(all: &str, partitions: &[Stored]) -> Vec<String> {
    let say_move = |made: Move| {
        let placed = say(&Ok(made.placed));
        format!("{}: {}", made.partition.partition, placed.split(" write").next().unwrap())
    };
    moves(all, partitions).into_iter().map(say_move).collect()
}

/// Makes all moves until the balance rests. Returns how many sealed segments had to follow.
fn settle(all: &str, partitions: &mut [Stored]) -> usize {
    let mut copies = 0;
    for _round in 0..100 {
        let moves = moves(all, partitions);
        if moves.is_empty() {
            return copies;
        }
        for Move { partition, placed, .. } in moves {
            let stored = &mut partitions[usize::try_from(partition.partition.0).unwrap()];
            stored.holders.push(stored.open.0.as_slice().into());
            stored.open = (placed.replicas.clone(), placed.leader.node);
            for holders in &mut stored.holders {
                if must_follow(holders, &placed.replicas) {
                    *holders = placed.replicas.as_slice().into();
                    copies += 1;
                }
            }
        }
    }
    panic!("the balance of {all} never rests");
}

#[test]
fn a_partition_returns_to_a_node_that_is_well_again() {
    let away = [stored("1* 2 4", &["1 2 3"], "1 2 3", 9)];
    assert_eq!(rolls("1 2 3 4", &away), ["0: 1* 2 3"]);
    for unwell in ["fenced=20", "full", "waits", "slow", "vacated", "cut=1"] {
        assert_eq!(rolls(&format!("1 2 3:{unwell} 4"), &away), [""; 0], "{unwell}");
    }
}

#[test]
fn a_stand_in_leads_only_if_no_node_of_the_home_can() {
    let led_by_stand_in = [stored("1 4*", &["1 3"], "1 3", 9)];
    assert_eq!(rolls("1 3:fenced=20 4", &led_by_stand_in), ["0: 1* 4"]);
    let many: Vec<_> = (0..6).map(|_| stored("1* 4", &["1 3"], "1 3", 9)).collect();
    assert_eq!(rolls("1 3:fenced=20 4", &many), [""; 0]);
}

#[test]
fn the_balance_keeps_the_node_that_joins_a_partition_of_three_replicas_to_its_old_segments() {
    let grown: Vec<_> = (0..8).map(|_| stored("4* 5 3", &["1 2 3"], "", 9)).collect();
    let made = rolls("3 4 5 6", &grown);
    assert!(made.iter().any(|roll| roll.contains('6')), "{made:?}");
    assert!(made.iter().all(|roll| roll[2..].contains('3')), "{made:?}");
}

#[test]
fn the_smallest_partition_is_copied_to_a_new_node() {
    let on_one: Vec<_> = [9, 2, 7].map(|bytes| stored("1*", &["1"], "", bytes)).into();
    assert_eq!(rolls("1 2", &on_one), ["1: 2*"]);
}

#[test]
fn nothing_is_copied_while_leaders_can_move_for_free_or_a_partition_is_away_from_home() {
    let single = || stored("1*", &["1"], "", 9);
    let with_follower = || stored("1* 2", &["1 2"], "", 9);
    let mixed = [single(), single(), with_follower(), with_follower()];
    assert_eq!(rolls("1 2", &mixed), ["2: 1 2*", "3: 1 2*"]);
    let during_restart = [single(), single(), stored("1* 2", &["1 3"], "1 3", 9)];
    assert_eq!(rolls("1 2 3:fenced=20", &during_restart), [""; 0]);
}

#[test]
fn nothing_is_copied_for_leaderships_that_a_restart_has_left_uneven() {
    // Before node 3 restarted, it led one partition more, and node 1 one fewer.
    let open = ["1*", "1*", "1* 2", "2*", "2* 3", "3*"];
    let partitions = open.map(|open| stored(open, &[&open.replace('*', "")], "", 9));
    assert_eq!(rolls("1 2 3", &partitions), [""; 0]);
}

#[test]
fn while_nodes_stand_in_only_a_new_node_gets_replicas() {
    let mut partitions: Vec<_> = (0..4).map(|_| stored("1* 2 4", &["1 2 3"], "1 2 3", 9)).collect();
    partitions.extend((0..4).map(|_| stored("1 2* 5", &["1 2 5"], "", 9)));
    let moves_to = |all: &str, node: char| {
        let made = rolls(all, &partitions);
        made.iter().any(|roll| roll[..1] >= *"4" && roll[2..].contains(node))
    };
    assert!(!moves_to("1 2 3:fenced=20 4 5", '4'));
    assert!(moves_to("1 2 3:fenced=20 4 5 6", '6'));
}

#[test]
fn a_restart_copies_nothing_in_a_cluster_that_has_grown() {
    for seed in 0..walrus_testing::seeds::sample(2000) {
        let random = &mut Chance::seeded(seed);
        let racks = 1 + random.index(3);
        let up_to = |last: usize| {
            let all: Vec<_> = (1..=last).map(|id| format!("{id}:rack={}", id % racks)).collect();
            all.join(" ")
        };
        let mut partitions = Vec::new();
        for at in 0..3 + random.index(20) {
            let ids = (0..=random.index(3)).map(|next| ((at + next) % 3 + 1).to_string());
            let open = ids.rev().collect::<Vec<_>>().join(" ") + "*";
            let bytes = u64::try_from(1 + random.index(9)).unwrap();
            partitions.push(stored(&open, &[], "", bytes));
        }
        let size = 4 + random.index(3);
        for grown_to in 3..=size {
            settle(&up_to(grown_to), &mut partitions);
        }

        // A restart brings each partition back to its nodes, but leaves other leaders.
        let restarted = NodeId(i32::try_from(1 + random.index(size)).unwrap());
        for Stored { open: (replicas, leader), .. } in &mut partitions {
            let others: Vec<_> = replicas.iter().filter(|other| other.node != restarted).collect();
            if others.len() < replicas.len() && !others.is_empty() {
                *leader = others[random.index(others.len())].node;
            }
        }
        assert_eq!(settle(&up_to(size), &mut partitions), 0, "seed {seed}");
    }
}
