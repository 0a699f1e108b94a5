//! Who belongs to the metadata quorum, and who votes.

use walrus_metadata::{
    Command, Metadata, NodeChange, SetNodeState,
    quorum::{DEAD_MS, Member, MembershipChange, next_change},
};
use walrus_testing::metadata as fake;
use walrus_types::{NodeId, StorageId};

fn disk(node: i32) -> StorageId {
    fake::member(node).storage
}

/// Each learner is a node and the number of entries by which it lags.
fn members(voters: &[i32], learners: &[(i32, u64)]) -> Vec<Member> {
    let member = |node: i32, votes, lag| Member {
        id: disk(node),
        node: NodeId(node),
        votes,
        is_changing: false,
        lag_entries: Some(lag),
        silent_ms: None,
    };
    let voters = voters.iter().map(|node| member(*node, true, 0));
    voters.chain(learners.iter().map(|(node, lag)| member(*node, false, *lag))).collect()
}

/// The change that node 1 makes next as the leader.
fn due(members: &[Member], metadata: &Metadata) -> Option<MembershipChange> {
    next_change(members, fake::member(1).storage, metadata)
}

#[test]
fn a_learner_votes_once_it_has_caught_up_registered_and_is_heard() {
    let metadata = fake::cluster(3, 0);
    let promote = Some(MembershipChange::Promote(disk(2)));
    assert_eq!(due(&members(&[1], &[(2, 3)]), &metadata), promote);
    assert_eq!(due(&members(&[1], &[(2, 1000)]), &metadata), None);
    assert_eq!(due(&members(&[1], &[(4, 0)]), &metadata), None);
    let mut silent = members(&[1], &[(2, 3)]);
    silent[1].silent_ms = Some(0);
    assert_eq!(due(&silent, &metadata), None);
    let mut fenced = metadata;
    fake::apply(&mut fenced, &fake::fence(2, 1));
    assert_eq!(due(&members(&[1], &[(2, 3)]), &fenced), None);
}

#[test]
fn five_vote_and_no_more() {
    let metadata = fake::cluster(6, 0);
    let promote = Some(MembershipChange::Promote(disk(5)));
    assert_eq!(due(&members(&[1, 2, 3, 4], &[(5, 0), (6, 0)]), &metadata), promote);
    assert_eq!(due(&members(&[1, 2, 3, 4, 5], &[(6, 0)]), &metadata), None);
}

#[test]
fn who_was_removed_is_expelled_and_a_leader_hands_over_first() {
    let remove = |node| {
        let mut metadata = fake::cluster(3, 0);
        for change in [NodeChange::Drain, NodeChange::Remove] {
            let set = SetNodeState { node: NodeId(node), expected: None, change };
            fake::apply(&mut metadata, &Command::SetNodeState(set));
        }
        metadata
    };
    let three = members(&[1, 2, 3], &[]);
    assert_eq!(due(&three, &remove(3)), Some(MembershipChange::Expel(disk(3))));
    assert_eq!(due(&three, &remove(1)), Some(MembershipChange::HandOver(disk(2))));
    assert_eq!(due(&three, &fake::cluster(3, 0)), None);
}

#[test]
fn a_dead_learner_is_expelled_only_if_its_disk_has_not_registered() {
    let metadata = fake::cluster(3, 0);
    let with_silent = |node, storage, silent_ms| {
        let mut all = members(&[1, 2], &[(node, 0)]);
        all[2].id = storage;
        all[2].silent_ms = Some(silent_ms);
        due(&all, &metadata)
    };
    let expel = Some(MembershipChange::Expel(disk(4)));
    assert_eq!(with_silent(4, disk(4), DEAD_MS - 1), None);
    assert_eq!(with_silent(4, disk(4), DEAD_MS), expel);
    assert_eq!(with_silent(3, disk(4), DEAD_MS), expel, "its id has joined with another disk");
    assert_eq!(with_silent(3, disk(3), DEAD_MS), None);
}

/// The voters after all changes. Each node has a letter in `racks`, and is `v` (a voter), `l` (a
/// learner), `s` (a silent voter), `d` (a dead one) or `c` (half a voter) in `roles`.
fn settled(racks: &str, roles: &str, is_upgraded: bool) -> String {
    let mut metadata = fake::in_racks(racks);
    if is_upgraded {
        fake::upgrade(&mut metadata);
    }
    let member = |(node, role)| Member {
        id: disk(node),
        node: NodeId(node),
        votes: "vsd".contains(role),
        is_changing: role == 'c',
        lag_entries: Some(0),
        silent_ms: match role {
            's' => Some(DEAD_MS - 1),
            'd' => Some(DEAD_MS),
            _ => None,
        },
    };
    let mut all: Vec<Member> = (1..).zip(roles.chars()).map(member).collect();
    for _ in 0..10 {
        let (promoted, demoted) = match due(&all, &metadata) {
            Some(MembershipChange::Promote(learner)) => (Some(learner), None),
            Some(MembershipChange::Demote(voter)) => (None, Some(voter)),
            Some(MembershipChange::Swap { voter, learner }) => (Some(learner), Some(voter)),
            Some(other) => panic!("{other:?}"),
            None => {
                assert!(all.iter().all(|member| !member.is_changing), "{racks} {roles}");
                return all
                    .iter()
                    .filter(|member| member.votes)
                    .map(|member| member.node.0.to_string())
                    .collect();
            }
        };
        for member in &mut all {
            if Some(member.id) == promoted {
                member.votes = true;
            } else if Some(member.id) == demoted {
                member.votes = false;
            }
            member.is_changing = false;
        }
    }
    panic!("the voters of {racks} {roles} change without end");
}

#[test]
fn a_majority_of_the_voters_outlives_any_rack_where_that_is_possible() {
    for (racks, roles, expected) in [
        ("aaabbbccc", "vvvvvllll", "12457"),
        ("aaabbbccc", "vllllllll", "12457"),
        ("aabc", "vvvv", "134"),
        ("aaabc", "vvvvl", "145"),
        ("abcd", "vvvl", "1234"),
        ("aaaabb", "vvvvvl", "12356"),
        ("aaaaaa", "vvvvvl", "12345"),
        ("------", "vvvvvl", "12345"),
        // A voter may be restarting.
        ("aaabbbccc", "vvvsvllll", "12345"),
        ("aabc", "vvvs", "1234"),
        // A dead voter is replaced in its rack if possible, and stays if nobody can replace it.
        ("aaabbbccc", "vvlvdlvll", "12467"),
        ("aaabbbcc", "vvlvvldl", "12458"),
        ("aaabbc", "vvlvvd", "12345"),
        ("------", "vdvvvl", "13456"),
        ("---", "vdv", "123"),
        ("aabc", "vcvv", "134"),
    ] {
        assert_eq!(settled(racks, roles, true), expected, "{racks} {roles}");
    }
    assert_eq!(settled("aabc", "vlvv", false), "1234", "older nodes wait for four voters");
}
