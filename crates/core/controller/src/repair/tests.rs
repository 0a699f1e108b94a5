use walrus_types::{Epoch, Offset, PartitionIndex, StorageId, TopicPartition};

use super::*;
use crate::placement::{Availability, Fullness};

/// Nodes by a word each: `3` is active, `3d` drains, `3f200` is fenced and silent for so long,
/// `3s200` only silent, `3x` was removed, `3n` has another disk than before. `@r` adds a rack.
fn nodes(words: &str) -> Holders {
    Holders::new(words.split_whitespace().map(node).collect(), 30_000)
}

fn node(word: &str) -> Node {
    let (word, rack) = word.split_once('@').map_or((word, None), |(word, rack)| (word, Some(rack)));
    let digits = word.chars().take_while(char::is_ascii_digit).count();
    let (id, what) = word.split_at(digits);
    let id: i32 = id.parse().unwrap();
    let mut node = Node {
        id: NodeId(id),
        storage: member(id).storage,
        availability: Availability::Active,
        rack: rack.map(str::to_owned),
        may_take_leases: true,
        ..Node::default()
    };
    let ms = |what: &str| Some(what[1..].parse().unwrap());
    match what.chars().next() {
        None => {}
        Some('d') => node.availability = Availability::Draining,
        Some('f') => (node.availability, node.silent_ms) = (Availability::Fenced, ms(what)),
        Some('s') => node.silent_ms = ms(what),
        Some('x') => node.availability = Availability::Removed,
        Some('n') => node.storage = member(id + 100).storage,
        Some('t') => node.fullness = Fullness::Tight,
        Some('h') => node.held = what[1..].parse().unwrap(),
        Some(other) => panic!("{other}?"),
    }
    node
}

fn wish(target: usize) -> Wish<'static> {
    Wish { target, assigned: &[], open: &[] }
}

fn member(id: i32) -> ReplicaId {
    ReplicaId { node: NodeId(id), storage: StorageId(format!("{id:032x}").parse().unwrap()) }
}

fn replicas(ids: &[i32]) -> Vec<ReplicaId> {
    ids.iter().map(|id| member(*id)).collect()
}

fn segment(number: i64) -> SegmentId {
    let partition = TopicPartition { partition: PartitionIndex(0), ..TopicPartition::default() };
    SegmentId::original(partition, Offset(number), Epoch(1))
}

fn repairs() -> Repairs {
    Repairs { rates: Rates { default: 1_000, of: BTreeMap::new() }, ..Repairs::default() }
}

/// Who gets a copy of a segment with these replicas, and from whom.
fn placed(
    nodes: &Holders,
    holders: &[i32],
    beside: &[i32],
    target: usize,
) -> Option<(i32, Vec<i32>)> {
    let holders = replicas(holders);
    let beside = replicas(beside);
    let short = UnderReplicated {
        segment: segment(1),
        bytes: 10,
        replicas: &holders,
        beside: &beside,
        is_internal: false,
        is_uploaded: false,
        wish: wish(target),
    };
    let wanted = repairs().plan(nodes, &[short], UptimeMs(5)).pop()?;
    Some((wanted.to.node.0, wanted.sources.iter().map(|source| source.node.0).collect()))
}

#[test]
fn a_segment_is_copied_as_long_as_it_has_fewer_copies_than_there_could_be() {
    for (cluster, holders, target, expected) in [
        ("1 2 3", &[1][..], 3, Some((2, vec![1]))),
        ("1 2 3", &[1, 2], 3, Some((3, vec![1, 2]))),
        ("1 2 3", &[1, 2, 3], 3, None),
        // There is nobody who could have more.
        ("1 2", &[1, 2], 3, None),
        ("1 2 3", &[1], 1, None),
        // It may be back in a moment.
        ("1 2 3f29999 4", &[1, 2, 3], 3, None),
        ("1 2 3f30000 4", &[1, 2, 3], 3, Some((4, vec![1, 2]))),
        ("1 2 3s29999 4", &[1, 2, 3], 3, None),
        // Its disk is lost: the node that is there now has nothing.
        ("1 2 3n", &[1, 2, 3], 3, Some((3, vec![1, 2]))),
        ("1 2 3x 4", &[1, 2, 3], 3, Some((4, vec![1, 2]))),
        // What drains does not count, and can be read.
        ("1d 2 3", &[1], 1, Some((2, vec![1]))),
        ("1d 2 3 4", &[1, 2, 3], 3, Some((4, vec![1, 2, 3]))),
        ("1d 2 3", &[1, 2, 3], 3, None),
        // Nobody is there who has it.
        ("1f40000 2 3", &[1], 3, None),
        ("1f10 2 3", &[1], 3, None),
        // Nobody is there who could take it.
        ("1 2s300 3d", &[1], 3, None),
    ] {
        assert_eq!(
            placed(&nodes(cluster), holders, &[], target),
            expected,
            "{cluster}, {holders:?}"
        );
    }
}

#[test]
fn other_racks_come_first_then_replicas_of_the_open_segment_then_who_has_least() {
    for (cluster, holders, beside, expected) in [
        ("1 2 3 4", &[1][..], &[1, 4][..], 4),
        ("1@a 2@a 3@b", &[1], &[], 3),
        ("1@a 2@a 3@b", &[1], &[2], 3),
        ("1 2h5 3h4", &[1], &[], 3),
        ("1 2 3", &[1], &[1], 2),
    ] {
        let (to, _) = placed(&nodes(cluster), holders, beside, 3).unwrap();
        assert_eq!(to, expected, "{cluster}, {holders:?} beside {beside:?}");
    }
}

#[test]
fn single_copies_come_first_and_internal_topics_before_others() {
    let nodes = nodes("1 2 3 4 5 6 7 8 9");
    let held = [replicas(&[1, 2]), replicas(&[3]), replicas(&[4]), replicas(&[5, 6])];
    let short: Vec<UnderReplicated<'_>> = (0..)
        .zip(&held)
        .map(|(number, replicas)| UnderReplicated {
            segment: segment(number),
            bytes: 0,
            replicas,
            beside: &[],
            is_internal: number >= 2,
            is_uploaded: false,
            wish: wish(3),
        })
        .collect();
    let wanted = repairs().plan(&nodes, &short, UptimeMs(0));
    let order: Vec<i64> = wanted.iter().map(|wanted| wanted.segment.base.0).collect();
    assert_eq!(order, [2, 1, 3, 0]);
}

/// Ten segments of this size, all on node 1 of three.
fn ten(nodes: &Holders, repairs: &mut Repairs, bytes: u64, now: u64) -> Vec<i64> {
    let holders = replicas(&[1]);
    let short: Vec<UnderReplicated<'_>> = (0..10)
        .map(|number| UnderReplicated {
            segment: segment(number),
            bytes,
            replicas: &holders,
            beside: &holders,
            is_internal: false,
            is_uploaded: false,
            wish: wish(3),
        })
        .collect();
    let wanted = repairs.plan(nodes, &short, UptimeMs(now));
    wanted.iter().map(|wanted| wanted.segment.base.0).collect()
}

#[test]
fn a_node_takes_part_in_so_many_copies_at_once_and_each_is_made_once() {
    let nodes = nodes("1 2 3");
    let mut repairs = repairs();
    assert_eq!(ten(&nodes, &mut repairs, 0, 0), [0, 1, 2, 3], "node 1 gives four at once");
    assert_eq!(ten(&nodes, &mut repairs, 0, 1), [] as [i64; 0]);
    repairs.ended(segment(0), true, UptimeMs(2));
    // Whoever calls has not seen the new replica yet, perhaps: nothing is lost by one more.
    assert_eq!(ten(&nodes, &mut repairs, 0, 2), [0]);
    assert_eq!(repairs.under_way(), 4);
}

#[test]
fn a_node_gets_no_more_bytes_than_its_rate_has() {
    let nodes = nodes("1 2 3");
    let mut repairs = repairs();
    // Two seconds' worth.
    assert_eq!(ten(&nodes, &mut repairs, 2_000, 0), [0]);
    repairs.ended(segment(0), true, UptimeMs(1));
    assert_eq!(ten(&nodes, &mut repairs, 2_000, 1_999), [] as [i64; 0]);
    assert_eq!(ten(&nodes, &mut repairs, 2_000, 2_000), [0]);
    // A new rate also applies to what was copied before.
    repairs.rates.of.insert(NodeId(1), 20_000);
    assert_eq!(ten(&nodes, &mut repairs, 2_000, 2_099), [] as [i64; 0]);
    assert_eq!(ten(&nodes, &mut repairs, 2_000, 2_100), [1]);
}

#[test]
fn what_failed_waits_longer_each_time_and_others_go_on() {
    let nodes = nodes("1 2 3");
    let mut repairs = repairs();
    let mut now = 0;
    for wait_ms in [1_000, 2_000, 4_000] {
        assert_eq!(ten(&nodes, &mut repairs, 0, now)[0], 0);
        repairs.ended(segment(0), false, UptimeMs(now));
        let others = ten(&nodes, &mut repairs, 0, now + wait_ms - 1);
        assert!(!others.contains(&0) && !others.is_empty(), "{others:?}");
        now += wait_ms;
        for number in 1..10 {
            repairs.ended(segment(number), true, UptimeMs(now));
        }
    }
}

#[test]
fn a_list_of_replicas_lets_go_of_who_is_not_needed_and_never_of_all() {
    for (cluster, holders, with, target, expected) in [
        ("1 2 3", &[1][..], Some(2), 3, &[1, 2][..]),
        ("1 2 3", &[1, 2], None, 3, &[1, 2]),
        ("1 2 3", &[1, 2], Some(2), 3, &[1, 2]),
        // What drains goes when there are as many as are wanted, and all of them can be read.
        ("1d 2 3 4", &[1, 2, 3], Some(4), 3, &[2, 3, 4]),
        ("1d 2 3 4", &[1, 2, 3, 4], None, 3, &[2, 3, 4]),
        ("1d 2 3f10 4", &[1, 2, 3, 4], None, 3, &[1, 2, 3, 4]),
        ("1d 2f10 3", &[1, 2], None, 1, &[1, 2]),
        ("1d 2 3", &[1, 2, 3], None, 3, &[1, 2, 3]),
        ("1d 2 3", &[1, 2], None, 3, &[1, 2]),
        // It is where the only copy came from: it goes with the next look.
        ("1d 2 3", &[1], Some(2), 1, &[1, 2]),
        ("1d 2 3", &[1, 2], None, 1, &[2]),
        // What is missing stays until there are as many as are wanted.
        ("1f30000 2 3", &[1, 2, 3], None, 3, &[1, 2, 3]),
        ("1f30000 2 3 4", &[1, 2, 3], Some(4), 3, &[2, 3, 4]),
        ("1f10 2 3 4", &[1, 2, 3], Some(4), 3, &[1, 2, 3, 4]),
        // A copy in an emptier rack replaces one of the fullest, if enough others can be read.
        ("1@a 2@a 3@b 4@c", &[1, 2, 3], Some(4), 3, &[1, 3, 4]),
        ("1@a 2@a 3f10@b 4@c", &[1, 2, 3], Some(4), 3, &[1, 2, 3, 4]),
        ("1@a 2@a 3@b 4@c", &[1, 2], Some(4), 3, &[1, 2, 4]),
        // What is gone goes at once, if anything stays.
        ("1n 2 3", &[1, 2], Some(3), 3, &[2, 3]),
        ("1x 2 3", &[1, 2], None, 3, &[2]),
        ("1x 2 3", &[1], None, 3, &[1]),
    ] {
        let regrouped = nodes(cluster).regroup(&replicas(holders), with.map(member), wish(target));
        assert_eq!(regrouped, replicas(expected), "{cluster}, {holders:?} with {with:?}");
    }
}

#[test]
fn copies_keep_to_the_racks() {
    for (cluster, holders, expected) in [
        // A rack has two, and another one none.
        ("1@a 2@a 3@b 4@b 5@c", &[1, 2, 3][..], Some((5, vec![1, 2, 3]))),
        ("1@a 2@a 3@b 4@b", &[1, 2, 3], None),
        ("1@a 2@a 3@b 4@b 5f10@c", &[1, 2, 3], None),
        ("1@a 2f10@a 3@b 4@b 5@c", &[1, 2, 3], None),
        // The source is in the rack of the target.
        ("1@a 2@b 3d@c 4@c", &[1, 2, 3], Some((4, vec![3, 1, 2]))),
        // A lost node is replaced in its rack. A lost rack only by another one, or when asked.
        ("1@a 2@b 3f30000@c 4@a 5@c", &[1, 2, 3], Some((5, vec![1, 2]))),
        ("1@a 2@b 3f30000@c 4@a 5f10@c", &[1, 2, 3], None),
        ("1@a 2@b 3f30000@c 4@a 5@d", &[1, 2, 3], Some((5, vec![1, 2]))),
        ("1@a 2@b 3x@c 4@a 5f30000@c", &[1, 2, 3], Some((4, vec![1, 2]))),
        ("1@a 2f30000@b 3f30000@c 4@b", &[1, 2, 3], Some((4, vec![1]))),
    ] {
        let nodes = nodes(cluster);
        assert_eq!(placed(&nodes, holders, &[], 3), expected, "{cluster}");
        let urgency = nodes.urgency(&replicas(holders), wish(3), false);
        assert_eq!(urgency.is_some(), expected.is_some(), "{cluster}");
    }
}

#[test]
fn whoever_is_to_have_a_segment_by_name_is_given_it_and_then_alone_has_it() {
    for (cluster, holders, assigned, copied_to, regrouped) in [
        // As many copies as are wanted are elsewhere.
        ("1 2 3 4", &[1, 2, 3][..], &[2, 3, 4][..], Some(4), &[1, 2, 3][..]),
        ("1 2 3 4", &[1, 2, 3, 4], &[2, 3, 4], None, &[2, 3, 4]),
        ("1 2 3 4", &[1, 2, 3], &[3, 1, 2], None, &[3, 1, 2]),
        ("1 2 3 4 5 6", &[1, 2, 3, 4, 5], &[4, 5, 6], Some(6), &[1, 2, 3, 4, 5]),
        // Who is not there cannot be given anything, and others do not leave for it.
        ("1 2 3 4f10", &[1, 2, 3], &[2, 3, 4], None, &[1, 2, 3]),
        ("1 2 3 4f10", &[1, 2, 3, 4], &[2, 3, 4], None, &[1, 2, 3, 4]),
        // Until then the segment has as many copies as is wanted in any case.
        ("1 2 3 4f10", &[1, 2], &[2, 3, 4], Some(3), &[1, 2]),
        ("1 2 3f10 4f10 5", &[1, 2], &[2, 3, 4], Some(5), &[1, 2]),
        // One of those before stays.
        ("1 2 3 4", &[1], &[4, 2, 3], Some(2), &[1]),
    ] {
        let nodes = nodes(cluster);
        let holders = replicas(holders);
        let assigned = replicas(assigned);
        let short = UnderReplicated {
            segment: segment(1),
            bytes: 10,
            replicas: &holders,
            beside: &[],
            is_internal: false,
            is_uploaded: false,
            wish: Wish { target: 3, assigned: &assigned, open: &[] },
        };
        let wanted = repairs().plan(&nodes, &[short], UptimeMs(5));
        let to = wanted.first().map(|wanted| wanted.to.node.0);
        assert_eq!(to, copied_to, "{cluster}, {holders:?} to {assigned:?}");
        let now = nodes.regroup(&holders, None, short.wish);
        assert_eq!(now, replicas(regrouped), "{cluster}, {holders:?} to {assigned:?}");
    }
    let to_two = Wish { target: 1, assigned: &[member(2)], open: &[] };
    let regrouped = nodes("1 2").regroup(&replicas(&[1]), Some(member(2)), to_two);
    assert_eq!(regrouped, replicas(&[1, 2]), "the only copy is let go with the next look");
}

#[test]
fn a_replica_leaves_a_tight_disk_after_its_copy_and_never_at_the_cost_of_a_rack() {
    for (words, before, after) in [
        ("1t 2 3 4", &[1, 2, 3][..], &[2, 3, 4][..]),
        ("1t 2", &[1], &[2]),
        ("1t@a 2@b 3@c 4@b 5@a", &[1, 2, 3], &[2, 3, 5]),
        ("1t@a 2@b 3@c 4@b", &[1, 2, 3], &[1, 2, 3]),
        ("1t 2 3 4t", &[1, 2, 3], &[1, 2, 3]),
        ("1t 2 3s200 4", &[1, 2, 3], &[1, 2, 3]),
    ] {
        let holders = nodes(words);
        let wish = wish(before.len());
        let before = replicas(before);
        assert_eq!(holders.urgency(&before, wish, false), None, "{words}");
        let copy = holders.targets(&before, wish).first().map(|node| member(node.id.0));
        let copied = holders.regroup(&before, copy, wish);
        assert_eq!(holders.regroup(&copied, None, wish), replicas(after), "{words}");
    }
}

#[test]
fn a_segment_without_a_running_replica_is_copied_from_the_bucket() {
    let only = replicas(&[1]);
    for (cluster, is_uploaded, is_copied) in [
        ("1f30000 2", true, true),
        ("1f30000 2", false, false),
        // The node may still return.
        ("1f10 2", true, false),
        // The metadata would reject the new replica.
        ("1x 2", true, false),
    ] {
        let holders = nodes(cluster);
        assert_eq!(holders.urgency(&only, wish(1), is_uploaded).is_some(), is_copied, "{cluster}");
        let short = UnderReplicated {
            segment: segment(1),
            bytes: 10,
            replicas: &only,
            beside: &[],
            is_internal: false,
            is_uploaded,
            wish: wish(1),
        };
        let wanted = repairs().plan(&holders, &[short], UptimeMs(5));
        assert_eq!(wanted.len(), usize::from(is_copied), "{cluster}");
        assert!(wanted.iter().all(|copy| copy.to == member(2) && copy.sources.is_empty()));
    }
    let holders = nodes("1f30000 2");
    let both = holders.regroup(&only, Some(member(2)), wish(1));
    assert_eq!(both, replicas(&[1, 2]));
    assert_eq!(holders.regroup(&both, None, wish(1)), replicas(&[2]));
}

/// Like [`nodes`], in a cluster that checks replicas and can remove these nodes.
fn checking(words: &str, removable: &[i32]) -> Holders {
    nodes(words).with_checks(removable.iter().map(|id| NodeId(*id)).collect())
}

/// A segment of one second at the rate of [`repairs`].
fn sealed<'a>(number: i64, replicas: &'a [ReplicaId], wish: Wish<'a>) -> UnderReplicated<'a> {
    UnderReplicated {
        segment: segment(number),
        bytes: 1_000,
        replicas,
        beside: &[],
        is_internal: false,
        is_uploaded: false,
        wish,
    }
}

fn tasks(wanted: &[CopyWanted]) -> Vec<(Task, i32)> {
    wanted.iter().map(|wanted| (wanted.task, wanted.to.node.0)).collect()
}

#[test]
fn a_replica_that_stays_is_checked_before_one_that_could_heal_it_is_dropped() {
    for (cluster, holders, target, assigned, expected) in [
        // A drain, a lower replication factor, and a tight disk.
        ("1d 2 3", &[1, 2, 3][..], 2, &[][..], Some((Task::Check, 2))),
        ("1 2", &[1, 2], 1, &[2], Some((Task::Check, 2))),
        ("1t 2", &[1, 2], 1, &[], Some((Task::Check, 2))),
        // The new copy is read whole.
        ("1d 2 3", &[1, 2], 2, &[], Some((Task::Copy, 3))),
        // Nothing is dropped.
        ("1d 2", &[1, 2], 2, &[], None),
        // A lost replica can heal nothing.
        ("1f30000 2", &[1, 2], 1, &[], None),
        ("1n 2", &[1, 2], 1, &[], None),
    ] {
        let holders = replicas(holders);
        let assigned = replicas(assigned);
        let short = sealed(1, &holders, Wish { target, assigned: &assigned, open: &[] });
        let wanted = repairs().plan(&checking(cluster, &[]), &[short], UptimeMs(0));
        assert_eq!(tasks(&wanted).pop(), expected, "{cluster}, {holders:?}");
    }
}

#[test]
fn a_reassignment_to_fewer_nodes_than_the_replication_factor_gets_its_check_and_no_copy() {
    let nodes = checking("1 2 3", &[]);
    let holders = replicas(&[1, 2]);
    let assigned = replicas(&[2]);
    let wish = Wish { target: 3, assigned: &assigned, open: &[] };
    assert_eq!(nodes.urgency(&holders, wish, false), None);
    let wanted = repairs().plan(&nodes, &[sealed(1, &holders, wish)], UptimeMs(0));
    assert_eq!(tasks(&wanted), [(Task::Check, 2)]);
}

#[test]
fn no_check_is_needed_with_older_nodes() {
    let both = replicas(&[1, 2]);
    let kept = replicas(&[2]);
    assert!(checking("1d 2", &[]).needs_check(&both, &kept));
    assert!(!nodes("1d 2").needs_check(&both, &kept));
}

#[test]
fn a_copy_in_the_bucket_does_not_replace_the_check() {
    let both = replicas(&[1, 2]);
    let uploaded = UnderReplicated { is_uploaded: true, ..sealed(1, &both, wish(1)) };
    let wanted = repairs().plan(&checking("1d 2", &[]), &[uploaded], UptimeMs(0));
    assert_eq!(tasks(&wanted), [(Task::Check, 2)]);
}

#[test]
fn only_a_removable_node_loses_a_replica_below_the_replication_factor() {
    for (cluster, removable, expected) in [
        ("1d 2 3", &[1][..], &[2, 3][..]),
        ("1d 2 3", &[], &[1, 2, 3]),
        ("1d 2 3f30000", &[], &[1, 2, 3]),
        ("1d 2d 3", &[1], &[2, 3]),
        // It does not wait for a node that is down.
        ("1d 2 3f10", &[1], &[2, 3]),
        // No replica that stays can be checked.
        ("1d 2d 3f10", &[1], &[1, 2, 3]),
        // The removal was cancelled.
        ("1 2 3", &[1], &[1, 2, 3]),
    ] {
        let kept = checking(cluster, removable).regroup(&replicas(&[1, 2, 3]), None, wish(3));
        assert_eq!(kept, replicas(expected), "{cluster}, {removable:?}");
    }
}

#[test]
fn checks_keep_to_the_rate_and_also_run_on_a_full_disk() {
    let full = Node { disk_full: true, ..node("2") };
    let nodes = Holders::new([node("1d"), full].into_iter().collect(), 30_000);
    let nodes = nodes.with_checks([NodeId(1)].into());
    let holders = replicas(&[1, 2]);
    let short = [sealed(1, &holders, wish(2)), sealed(2, &holders, wish(2))];
    let mut repairs = repairs();
    for (now, expected) in [(0, 1), (999, 0), (1_000, 1)] {
        assert_eq!(repairs.plan(&nodes, &short, UptimeMs(now)).len(), expected, "at {now}");
    }
}

#[test]
fn after_a_failed_check_another_replica_is_checked() {
    let nodes = checking("1d 2 3", &[]);
    let holders = replicas(&[1, 2, 3]);
    let short = [sealed(1, &holders, wish(2)), sealed(2, &holders, wish(2))];
    let mut repairs = repairs();
    let first = repairs.plan(&nodes, &short, UptimeMs(0));
    assert_eq!(tasks(&first), [(Task::Check, 2), (Task::Check, 3)]);
    repairs.ended(segment(1), false, UptimeMs(0));
    assert_eq!(tasks(&repairs.plan(&nodes, &short, UptimeMs(1_000))), [(Task::Check, 3)]);
}

#[test]
fn old_segments_follow_their_partition_only_as_far_as_the_list_of_replicas_needs() {
    for (all, sealed, open, expected) in [
        ("1 2", &[1][..], &[2][..], &[2][..]),
        ("1 2 3", &[1, 2], &[3, 1], &[3, 1]),
        ("1 2 3 4", &[1, 2, 3], &[4, 2, 3], &[]),
        ("1 2 3 4 5", &[1, 2, 3], &[4, 5, 3], &[]),
        ("1 2 3 4 5 6", &[1, 2, 3], &[4, 5, 6], &[4, 2, 3]),
        ("1@a 2@b 3@c 4@c 5@a 6@b", &[1, 2, 3], &[4, 5, 6], &[1, 2, 4]),
        ("1 2t", &[1], &[2], &[]),
        ("1 2s2000", &[1], &[2], &[]),
        ("1@a 2@b 3@a", &[1, 2], &[1, 3], &[]),
    ] {
        let open = replicas(open);
        let wish = Wish { target: open.len(), assigned: &[], open: &open };
        let destination = nodes(all).destination(&replicas(sealed), wish);
        assert_eq!(destination, replicas(expected), "{all}: {sealed:?}");
    }
}

#[test]
fn a_segment_that_follows_is_copied_after_one_that_lacks_a_replica() {
    let holders = nodes("1 2 3 4x");
    let single = replicas(&[1]);
    let short = replicas(&[1, 3, 4]);
    let open = replicas(&[2]);
    let following = sealed(1, &single, Wish { target: 1, assigned: &[], open: &open });
    let both = [following, sealed(2, &short, wish(3))];
    let wanted = repairs().plan(&holders, &both, UptimeMs(0));
    assert_eq!(wanted.iter().map(|copy| copy.segment).collect::<Vec<_>>(), [segment(2)]);
    let wanted = repairs().plan(&holders, &[following], UptimeMs(0));
    assert_eq!(wanted[0].to, member(2));
}
