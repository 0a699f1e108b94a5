//! Members that were absent at a forced seal, and sealed segments that are given up.

use walrus_metadata::{
    BeginOperation, Chain, Command, Coverage, Gap, GiveUp, Leader, LostSegment, Metadata,
    NodeChange, OperationRefusal, Reason, Reply, Roll, SegmentKey, SetReplicas, Steer, Work,
};
use walrus_testing::metadata::upgrade;
use walrus_types::{
    BrokerEpoch, Epoch, NodeId, Offset, PlanId, batch,
    marker::{Ending, Marker, Producer},
};

use crate::world::{
    NOW, apply, fence, partition, prune, register, replica, roll, set_state, world,
};

const KEY: SegmentKey = SegmentKey::original(Offset(0), Epoch(1));

fn chain(state: &Metadata) -> &Chain {
    state.partition(partition(1, 0)).unwrap()
}

/// Of the nodes 1 to 3, only 2 was reached when the first segment was sealed at offset 10. Node 4
/// has joined since.
fn after_a_narrow_seal(is_upgraded: bool) -> Metadata {
    let mut state = world(3);
    if is_upgraded {
        upgrade(&mut state);
    }
    apply(&mut state, &Command::Register(register(4, 1)));
    apply(&mut state, &fence(1, 1));
    let coverage = Coverage::Narrow(vec![replica(2)]);
    let narrow = Roll { coverage, reason: Reason::Failover, ..roll(1, 10, &[4, 2, 3]) };
    let reply = apply(&mut state, &Command::Roll(vec![narrow]));
    assert!(matches!(&reply, Reply::Rolled(each) if each[0].is_ok()), "{reply:?}");
    state
}

/// The nodes of the replicas of the sealed segment, and those of its unconfirmed members.
fn members(state: &Metadata) -> (Vec<i32>, Vec<i32>) {
    assert_eq!(Metadata::decode(&state.encode()).as_ref(), Ok(state));
    let replicas = chain(state).sealed().get(&KEY).unwrap().replicas.iter();
    let unconfirmed = chain(state).unconfirmed(KEY).iter();
    (
        replicas.map(|member| member.node.0).collect(),
        unconfirmed.map(|member| member.node.0).collect(),
    )
}

fn add_replica(state: &mut Metadata, node: i32) {
    let expected = chain(state).sealed().get(&KEY).unwrap().replicas.to_vec();
    let replicas = [&expected[..], &[replica(node)]].concat();
    let set =
        SetReplicas { partition: partition(1, 0), segment: KEY, expected, replicas, digest: None };
    assert_eq!(apply(state, &Command::SetReplicas(vec![set])), Reply::ReplicasSet(vec![Ok(())]));
}

#[test]
fn an_absent_member_stays_until_it_is_confirmed_or_the_segment_has_all_its_copies() {
    let mut state = after_a_narrow_seal(true);
    assert_eq!(members(&state), (vec![2], vec![1, 3]));
    add_replica(&mut state, 3);
    assert_eq!(members(&state), (vec![2, 3], vec![1]));
    add_replica(&mut state, 4);
    assert_eq!(members(&state), (vec![2, 3, 4], vec![]));
}

#[test]
fn an_absent_member_is_not_recorded_before_the_upgrade_is_finished() {
    assert_eq!(members(&after_a_narrow_seal(false)), (vec![2], vec![]));
}

#[test]
fn an_unconfirmed_copy_keeps_no_node_in_the_cluster_and_goes_with_its_segment() {
    let mut state = after_a_narrow_seal(true);
    let reply = apply(&mut state, &set_state(1, NodeChange::Remove));
    assert!(matches!(reply, Reply::NodeStateSet(Ok(_))), "{reply:?}");
    assert_eq!(members(&state), (vec![2], vec![3]));
    apply(&mut state, &Command::Prune(vec![prune(2, 10)]));
    assert!(chain(&state).all_unconfirmed().is_empty());
}

/// Node 3 keeps the first four records.
fn give_up(state: &mut Metadata, asked: &[i32]) -> Result<(), OperationRefusal> {
    let marker = (Producer::new(7, 0), Marker { ending: Ending::Abort, coordinator_epoch: 0 });
    let gap = Gap { from: Offset(4), to: Offset(10), markers: vec![marker] };
    give_up_gaps(state, asked, &[gap])
}

fn give_up_gaps(state: &mut Metadata, asked: &[i32], gaps: &[Gap]) -> Result<(), OperationRefusal> {
    let lost =
        |gap: &Gap| LostSegment { key: KEY, keeper: replica(3), kept_bytes: 40, gap: gap.clone() };
    let leader = |node: &i32| Leader { node: NodeId(*node), broker_epoch: BrokerEpoch(1) };
    let give_up = GiveUp {
        partition: partition(1, 0),
        asked: asked.iter().map(leader).collect(),
        segments: gaps.iter().map(lost).collect(),
    };
    let begin = BeginOperation {
        work: Work::Steer(Steer::GiveUp(give_up)),
        plan: PlanId::of(state.applied()),
        actor: String::new(),
        reason: String::new(),
        segments: 1,
        at: NOW,
    };
    let Reply::Operation(result) = apply(state, &Command::BeginOperation(begin)) else { panic!() };
    result.map(drop)
}

#[test]
fn records_are_not_given_up_while_a_member_runs_that_was_not_asked() {
    let mut state = after_a_narrow_seal(true);
    assert_eq!(give_up(&mut state, &[3, 4]), Err(OperationRefusal::NotLost));
    apply(&mut state, &fence(2, 1));
    apply(&mut state, &Command::Register(register(1, 2)));
    assert_eq!(give_up(&mut state, &[1, 3, 4]), Err(OperationRefusal::NotLost), "n1 has restarted");
    assert!(chain(&state).gaps().is_empty());
}

#[test]
fn a_gap_takes_every_lost_offset_and_none_is_used_again() {
    let mut state = after_a_narrow_seal(true);
    apply(&mut state, &fence(2, 1));
    assert_eq!(give_up(&mut state, &[3, 4]), Ok(()));
    assert_eq!(members(&state), (vec![3], vec![]));
    let chain = chain(&state);
    let sealed = chain.sealed().get(&KEY).unwrap();
    let bytes = chain.gap_at_end(KEY).unwrap().batches(KEY.epoch, sealed.max_timestamp);
    let shape = |(header, _): (batch::BatchHeader, _)| {
        (header.base_offset.0, header.end().0, header.is_control())
    };
    let shapes: Vec<_> = batch::batches(&bytes).map(|batch| shape(batch.unwrap())).collect();
    assert_eq!(shapes, [(4, 5, true), (5, 10, false)]);
    assert_eq!(sealed.bytes, 40 + bytes.len() as u64);
    assert_eq!((chain.lost_from(KEY.epoch), chain.divided_before()), (None, Offset(10)));
    assert!(chain.has_lost_records_since(KEY.epoch) && !chain.has_lost_records_since(Epoch(2)));
}

#[test]
fn a_segment_keeps_several_gaps_and_a_new_one_replaces_those_that_it_overlaps() {
    let gap = |from, to| Gap { from: Offset(from), to: Offset(to), markers: Vec::new() };
    let mut state = after_a_narrow_seal(true);
    apply(&mut state, &fence(2, 1));
    assert_eq!(give_up_gaps(&mut state, &[3, 4], &[gap(1, 2), gap(5, 7)]), Ok(()));
    assert_eq!((chain(&state).gap_at_end(KEY), chain(&state).divided_before()), (None, Offset(7)));
    assert_eq!(Metadata::decode(&state.encode()).unwrap(), state);

    assert_eq!(give_up_gaps(&mut state, &[3, 4], &[gap(6, 10)]), Ok(()));
    assert_eq!(chain(&state).gaps_of(KEY), [gap(1, 2), gap(6, 10)]);
    assert_eq!(give_up_gaps(&mut state, &[3, 4], &[gap(8, 11)]), Err(OperationRefusal::NotLost));
}
