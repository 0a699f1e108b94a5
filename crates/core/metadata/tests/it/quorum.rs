//! Who belongs to the metadata quorum, and who votes.

use walrus_metadata::{
    Command, Metadata, NodeChange, SetNodeState,
    quorum::{Member, MembershipChange, next_change},
};
use walrus_testing::metadata as fake;
use walrus_types::{NodeId, StorageId};

fn disk(node: i32) -> StorageId {
    fake::member(node).storage
}

fn members(voters: &[i32], learners: &[(i32, u64)]) -> Vec<Member> {
    let member = |node: i32, votes, lag| Member {
        id: disk(node),
        node: NodeId(node),
        votes,
        lag_entries: Some(lag),
    };
    let voters = voters.iter().map(|node| member(*node, true, 0));
    voters.chain(learners.iter().map(|(node, lag)| member(*node, false, *lag))).collect()
}

fn due(members: &[Member], metadata: &Metadata) -> Option<MembershipChange> {
    next_change(members, fake::member(1).storage, metadata, |_| true)
}

#[test]
fn a_learner_votes_once_it_has_caught_up_registered_and_is_heard() {
    let metadata = fake::cluster(3, 0);
    let promote = Some(MembershipChange::Promote(disk(2)));
    assert_eq!(due(&members(&[1], &[(2, 3)]), &metadata), promote);
    assert_eq!(due(&members(&[1], &[(2, 1000)]), &metadata), None);
    assert_eq!(due(&members(&[1], &[(4, 0)]), &metadata), None);
    let me = fake::member(1).storage;
    assert_eq!(next_change(&members(&[1], &[(2, 3)]), me, &metadata, |_| false), None);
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
