//! The lists as tables: where the segments are, and what tools see.

use walrus_metadata::{
    Assign, Assignment, Command, Coverage, Leader, Placement, Reason, Reply, Roll, SealedAt,
};
use walrus_testing::metadata as fake;
use walrus_types::{BrokerEpoch, Offset, TimestampMs};

use super::*;

fn ids(text: &str) -> Vec<NodeId> {
    text.chars().map(|digit| NodeId(digit.to_string().parse().unwrap())).collect()
}

/// A cluster with one empty partition on the nodes `open`.
fn cluster(nodes: i32, open: &str) -> Metadata {
    let mut metadata = fake::cluster(nodes, 0);
    fake::upgrade(&mut metadata);
    let members: Vec<i32> = ids(open).iter().map(|node| node.0).collect();
    fake::add_topic(&mut metadata, fake::partition(0).topic, &members, 1);
    metadata
}

/// Opens the next segment on the nodes `next`, led by `leader`.
fn roll(metadata: &mut Metadata, next: &str, leader: i32) {
    let open = metadata.partition(fake::partition(0)).unwrap().open();
    let replicas: Vec<_> = ids(next).iter().map(|node| fake::member(node.0)).collect();
    let roll = Roll {
        partition: fake::partition(0),
        expected: open.key.epoch,
        sealed: SealedAt { end: Offset(0), bytes: 0, max_timestamp: TimestampMs::NONE },
        coverage: Coverage::Quorum,
        next: Placement {
            leader: Leader { node: NodeId(leader), broker_epoch: BrokerEpoch(1) },
            write_quorum: u8::try_from(replicas.len() / 2 + 1).unwrap(),
            replicas,
        },
        reason: Reason::Operator,
        at: fake::NOW,
    };
    let reply = fake::apply(metadata, &Command::Roll(vec![roll]));
    assert!(matches!(&reply, Reply::Rolled(each) if each[0].is_ok()), "{reply:?}");
}

fn pin(metadata: &mut Metadata, to: &str) -> Assignment {
    let wish = Assignment { to: ids(to), from: ids("123") };
    let assignment = Some(wish.clone());
    let assign = Assign { partition: fake::partition(0), expected: None, assignment };
    fake::apply(metadata, &Command::Pin(vec![assign]));
    wish
}

/// The replicas, the ISR and the offline replicas. A `b` after a set of sealed segments says that the
/// bucket has them.
fn shown(metadata: &Metadata, factor: usize, sealed: &str) -> String {
    let alike = |text: &str| Alike {
        replicas: ids(text.trim_end_matches('b')).iter().map(|id| fake::member(id.0)).collect(),
        is_uploaded: text.ends_with('b'),
        segments: 1,
        bytes: 1,
    };
    let sealed: Vec<Alike> = sealed.split_whitespace().map(alike).collect();
    let chain = metadata.partition(fake::partition(0)).unwrap();
    let listed = Partition { metadata, chain, sealed: &sealed, factor }.listed(|_| true);
    let text = |list: Vec<NodeId>| list.iter().map(|node| node.0.to_string()).collect::<String>();
    [listed.replicas, listed.in_sync, listed.offline].map(text).join("/")
}

#[test]
fn a_dead_node_stays_in_the_list_after_a_roll_without_it() {
    let mut metadata = cluster(3, "123");
    fake::apply(&mut metadata, &fake::fence(3, 1));
    assert_eq!(shown(&metadata, 3, "123"), "123/12/3");
    roll(&mut metadata, "12", 1);
    assert_eq!(shown(&metadata, 3, "123 12"), "123/12/3");
    assert_eq!(shown(&metadata, 3, ""), "123/12/3");
}

#[test]
fn a_node_that_returns_is_in_sync_when_it_has_the_segments_that_it_missed() {
    let metadata = cluster(3, "132");
    assert_eq!(shown(&metadata, 3, "123 12"), "132/12/");
    assert_eq!(shown(&metadata, 3, "123"), "132/132/");
}

#[test]
fn a_partition_is_under_replicated_until_its_sealed_segments_have_their_copies() {
    let mut metadata = cluster(5, "142");
    fake::apply(&mut metadata, &fake::fence(3, 1));
    assert_eq!(shown(&metadata, 3, "123 124"), "123/12/3");
    assert_eq!(shown(&metadata, 3, "125 124"), "142/142/");
    assert_eq!(shown(&metadata, 3, "123b 124"), "142/142/");
    fake::apply(&mut metadata, &fake::fence(5, 1));
    assert_eq!(shown(&metadata, 3, "135 123"), "135/1/35");
}

#[test]
fn a_node_with_the_last_copy_of_a_segment_is_a_further_replica() {
    let mut metadata = cluster(3, "2");
    assert_eq!(shown(&metadata, 1, "1 2"), "21/2/");
    assert_eq!(shown(&metadata, 1, "1b 2"), "2/2/");
    fake::apply(&mut metadata, &fake::fence(1, 1));
    assert_eq!(shown(&metadata, 1, "1 2"), "21/2/1");
}

#[test]
fn each_segment_survives_the_loss_of_all_nodes_that_are_not_listed() {
    let mut metadata = cluster(6, "12");
    assert_eq!(shown(&metadata, 2, "23"), "12/12/");
    assert_eq!(shown(&metadata, 2, "34 43 56"), "135/13/");
    fake::apply(&mut metadata, &fake::fence(2, 1));
    assert_eq!(shown(&metadata, 2, "23"), "123/1/2");
}

#[test]
fn the_leader_comes_first_unless_the_partition_is_pinned() {
    let mut metadata = cluster(4, "123");
    roll(&mut metadata, "123", 3);
    assert_eq!(shown(&metadata, 3, "123"), "312/312/");
    let expected = Some(pin(&mut metadata, "123"));
    let arrived = Assign { partition: fake::partition(0), expected, assignment: None };
    fake::apply(&mut metadata, &Command::Assign(vec![arrived]));
    assert_eq!(shown(&metadata, 3, "123"), "123/123/");
    roll(&mut metadata, "234", 3);
    assert_eq!(shown(&metadata, 3, "123"), "324/324/", "its first node has been replaced");
}

#[test]
fn a_reassignment_shows_both_sets_and_a_new_node_is_in_sync_when_it_has_everything() {
    let mut metadata = cluster(4, "123");
    pin(&mut metadata, "423");
    assert_eq!(shown(&metadata, 3, "123"), "4231/231/");
    roll(&mut metadata, "423", 2);
    assert_eq!(shown(&metadata, 3, "123 423"), "4231/23/", "node 1 lacks the open segment");
    assert_eq!(shown(&metadata, 3, "423"), "423/423/");
}

#[test]
fn a_cluster_that_has_never_had_enough_nodes_lists_those_that_it_has() {
    assert_eq!(shown(&cluster(1, "1"), 3, "1"), "1/1/");
    assert_eq!(shown(&cluster(2, "12"), 3, "12"), "12/12/");
}

#[test]
fn a_dead_holder_takes_the_place_of_a_follower_that_is_not_at_fault() {
    for (open, factor, sealed, expected) in [
        ("142", 3, "123", "123/12/3"),
        ("412", 3, "123", "413/41/3"),
        ("14", 2, "13", "13/1/3"),
        ("451", 3, "123 451", "413/41/3"),
        ("542", 3, "132 134 534", "5423/542/3"),
    ] {
        let mut metadata = cluster(5, open);
        fake::apply(&mut metadata, &fake::fence(3, 1));
        assert_eq!(shown(&metadata, factor, sealed), expected, "{open} after {sealed}");
    }
}

/// All sets of `size` nodes out of five, as digits.
fn sets(size: u32) -> Vec<String> {
    let masks = (0_u32..32).filter(|mask| mask.count_ones() == size);
    let digits = |mask: u32| (1..=5).filter(move |node| mask & 1 << (node - 1) != 0);
    masks.map(|mask| digits(mask).map(|node| node.to_string()).collect()).collect()
}

#[test]
fn either_of_two_replicas_in_sync_can_stop_wherever_the_segments_are() {
    for (factor, open) in [(1, "1"), (2, "12"), (3, "123")] {
        for dead in ['2', '4', '6'] {
            let mut metadata = cluster(6, open);
            fake::apply(&mut metadata, &fake::fence(dead.to_string().parse().unwrap(), 1));
            let all = [sets(1), sets(2), sets(3)].concat();
            for (first, second) in all.iter().flat_map(|one| all.iter().map(move |two| (one, two)))
            {
                let listed = shown(&metadata, factor, &format!("{first} {second}"));
                let in_sync = listed.split('/').nth(1).unwrap();
                for stopped in in_sync.chars().filter(|node| in_sync != node.to_string()) {
                    let remains =
                        |set: &str| set.chars().any(|node| node != dead && node != stopped);
                    let is_readable = remains(open) && remains(first) && remains(second);
                    assert!(is_readable, "{listed} for {first} {second} {open} without {dead}");
                }
            }
        }
    }
}
