use walrus_admin_api::Code;
use walrus_metadata::{
    BeginOperation, Command, Fence, NodeChange, Outcome, Reply, Rollover, Steer, Target, Work,
};
use walrus_raft::RaftId;
use walrus_types::{
    BrokerEpoch, Epoch, NodeId, Offset, PartitionIndex, PlanId, TimestampMs, TopicId,
    TopicPartition,
};

use crate::operations::{
    census,
    kinds::progress,
    node_change::{
        Facts,
        tests::{World, storage},
    },
    progress::{Next, Progress},
};

fn begun(mut world: World, work: Work, segments: u64) -> World {
    world.apply(&Command::BeginOperation(BeginOperation {
        work,
        plan: PlanId::of(1),
        actor: String::new(),
        reason: String::new(),
        segments,
        at: TimestampMs(1_000),
    }));
    world
}

fn look(world: &World, now_ms: i64) -> Progress {
    let census = census::take(&world.metadata, |_| 1);
    let facts = Facts {
        metadata: &world.metadata,
        census: &census,
        members: &world.members,
        leader: world.leader,
        disks: &[],
        failing: &[],
    };
    let (_, operation) = world.metadata.operations().last().expect("one was begun");
    progress(operation, facts, TimestampMs(now_ms))
}

fn removal(node: i32) -> Work {
    Work::Remove { node: NodeId(node), storage: storage(node) }
}

#[test]
fn the_drain_of_a_disk_fails_when_its_node_has_left_the_cluster() {
    let world = begun(World::of(4), Work::Drain(NodeId(2)), 1);
    let (_, operation) = world.metadata.operations().last().expect("one was begun");
    let mut drain = walrus_metadata::Operation::clone(operation);
    drain.work = Work::Steer(Steer::DrainDisk { node: NodeId(9), path: "/a".to_owned() });
    let census = census::take(&world.metadata, |_| 1);
    let facts = Facts {
        metadata: &world.metadata,
        census: &census,
        members: &world.members,
        leader: world.leader,
        disks: &[],
        failing: &[],
    };
    let next = progress(&drain, facts, TimestampMs(1_000)).next;
    assert!(matches!(next, Next::End(Outcome::Failed { .. })), "{next:?}");
}

#[test]
fn a_drain_ends_when_no_open_segment_names_its_node() {
    let world = begun(World::of(4).topic(3, &[2, 1, 3]), Work::Drain(NodeId(2)), 1);
    let progress = look(&world, 1_000);
    assert_eq!(
        (progress.done, progress.total, &progress.next),
        (0, 1, &Next::Wait),
        "{progress:?}"
    );
    assert!(
        progress.now.contains("leads 1 partition and has replicas of 1 open segment"),
        "{progress:?}"
    );
    let moved = world.roll(&[1, 3, 4]);
    let progress = look(&moved, 1_000);
    assert_eq!((progress.done, progress.total, progress.next), (1, 1, Next::End(Outcome::Done)));
}

#[test]
fn a_node_that_leads_nothing_is_not_drained_while_open_segments_name_it() {
    let world = begun(World::of(4).topic(3, &[1, 2, 3]), Work::Drain(NodeId(2)), 1);
    let progress = look(&world, 1_000);
    assert_eq!((progress.done, progress.next), (0, Next::Wait));
}

#[test]
fn a_drain_that_has_nowhere_to_go_says_who_has_to_do_what() {
    let world = begun(World::of(2).topic(1, &[2]), Work::Drain(NodeId(2)), 1).fence(1);
    let progress = look(&world, 1_000);
    assert_eq!(progress.next, Next::Wait);
    assert_eq!(progress.blockers.first().map(|why| why.code), Some(Code::LastNode), "{progress:?}");
    assert!(progress.blockers[0].hint.is_some());
}

#[test]
fn what_was_taken_back_by_another_way_has_failed() {
    for work in [Work::Drain(NodeId(2)), removal(2)] {
        let world = begun(World::of(3).topic(3, &[1, 2, 3]), work, 1).set(2, NodeChange::Undrain);
        let progress = look(&world, 1_000);
        let Next::End(Outcome::Failed { why }) = &progress.next else { panic!("{progress:?}") };
        assert!(why.contains("is active again"), "{why}");
        assert_eq!(progress.done, 0);
    }
}

#[test]
fn a_removal_goes_from_step_to_step() {
    let world = World::of(4).topic(2, &[2, 1]).roll(&[2, 1]);
    let world = begun(world, removal(2), 2);
    let progress = look(&world, 1_000);
    assert_eq!((&progress.next, progress.blockers.len()), (&Next::Wait, 0), "{progress:?}");
    // Its open segment has gone elsewhere; two sealed ones are short of copies.
    let world = world.roll(&[1, 3]);
    let progress = look(&world, 1_000);
    assert_eq!(
        (&progress.next, progress.done, progress.total),
        (&Next::Wait, 0, 2),
        "{progress:?}"
    );
    let world = world.regroup(&[1, 3]);
    let progress = look(&world, 1_000);
    assert_eq!((&progress.next, progress.done), (&Next::Remove(NodeId(2)), 2), "{progress:?}");
    // The active controller has to transfer its role first.
    let mut leading = world;
    leading.leader = Some(RaftId::from(storage(2)));
    leading.members[0].lag_entries = Some(5);
    leading.members[2].lag_entries = Some(0);
    leading.members[3].lag_entries = Some(0);
    leading.members[2].votes = false;
    assert_eq!(look(&leading, 1_000).next, Next::HandOver(NodeId(4)));
    leading.members.iter_mut().for_each(|member| member.votes = member.peer.node == NodeId(2));
    let progress = look(&leading, 1_000);
    assert_eq!((progress.next, progress.blockers.len()), (Next::Wait, 1));
}

/// Node 2 is being removed, and shares a sealed segment of replication factor 3 with 1 and 3.
fn with_a_replica_to_drop(nodes: i32, next: &[i32]) -> World {
    let mut world = World::of(nodes).topic(3, &[1, 2, 3]);
    walrus_testing::metadata::upgrade(&mut world.metadata);
    begun(world, removal(2), 1).roll(next)
}

#[test]
fn a_blocked_removal_drops_no_replica() {
    let world = with_a_replica_to_drop(3, &[1, 3]);
    assert_eq!(look(&world, 1_000).next, Next::DropReplicas(NodeId(2)));
    let progress = look(&world.fence(3), 1_000);
    assert_eq!(progress.next, Next::Wait);
    assert_eq!(progress.blockers.first().map(|why| why.code), Some(Code::Quorum), "{progress:?}");

    let mut leading = with_a_replica_to_drop(3, &[1, 3]);
    leading.leader = Some(RaftId::from(storage(2)));
    assert_eq!(look(&leading, 1_000).next, Next::HandOver(NodeId(1)));
}

#[test]
fn a_removal_does_not_wait_for_a_node_that_is_down_if_all_active_nodes_have_a_replica() {
    let world = with_a_replica_to_drop(4, &[1, 3, 4]);
    assert_eq!(look(&world, 1_000).next, Next::Wait, "node 4 needs a copy");
    assert_eq!(look(&world.fence(4), 1_000).next, Next::DropReplicas(NodeId(2)));
}

#[test]
fn a_removal_is_over_when_the_node_has_no_place_in_the_metadata_group() {
    let mut world = begun(World::of(4), removal(4), 0).set(4, NodeChange::Remove);
    assert_eq!(look(&world, 1_000).next, Next::Remove(NodeId(4)));
    world.members.pop();
    assert_eq!(look(&world, 1_000).next, Next::End(Outcome::Done));
}

#[test]
fn a_rollover_counts_what_has_another_epoch_or_is_gone() {
    let target = |topic: u128| Target {
        partition: TopicPartition {
            topic: TopicId(uuid::Uuid::from_u128(topic)),
            partition: PartitionIndex(0),
        },
        epoch: Epoch(1),
    };
    let targets = vec![target(1), target(2), target(99)];
    let work = Work::Rollover(Rollover { targets, total: 3, per_minute: 60 });
    let world = World::of(3).topic(3, &[1, 2, 3]).topic(3, &[1, 2, 3]);
    let world = begun(world, work, 3);
    let progress = look(&world, 1_000);
    assert_eq!(
        (progress.done, progress.total, &progress.next),
        (1, 3, &Next::Wait),
        "one was deleted"
    );
    let mut world = world.roll(&[1, 2, 3]);
    assert_eq!(look(&world, 1_000).done, 2);
    let gone = TopicId(uuid::Uuid::from_u128(2));
    let version = world.metadata.applied() + 1;
    let reply = world.metadata.apply(version, &Command::DeleteTopics(vec![gone]));
    assert!(matches!(reply, Reply::TopicsDeleted(_)));
    assert_eq!(look(&world, 1_000).next, Next::End(Outcome::Done));
}

#[test]
fn a_rollover_names_a_blocker_a_minute_after_its_schedule_has_ended() {
    let topic = TopicId(uuid::Uuid::from_u128(1));
    let partition = TopicPartition { topic, partition: PartitionIndex(0) };
    let targets = vec![Target { partition, epoch: Epoch(1) }];
    let work = Work::Rollover(Rollover { targets, total: 1, per_minute: 1 });
    let world = begun(World::of(3).topic(3, &[1, 2, 3]), work, 1);
    assert!(look(&world, 121_000).blockers.is_empty());
    assert_eq!(look(&world, 121_001).blockers.len(), 1);
}

#[test]
fn a_late_rollover_names_the_first_partitions_that_are_left_with_their_leaders() {
    let mut world = World::of(3);
    let mut targets = Vec::new();
    for (topic, leader) in (1..).zip([1, 2, 3, 1, 2, 3]) {
        world = world.topic(1, &[leader]);
        let topic = TopicId(uuid::Uuid::from_u128(topic));
        let partition = TopicPartition { topic, partition: PartitionIndex(0) };
        targets.push(Target { partition, epoch: Epoch(1) });
    }
    let work = Work::Rollover(Rollover { targets, total: 6, per_minute: 60 });
    let mut world = begun(world, work, 6).roll(&[1]);
    let fence = Fence { node: NodeId(3), broker_epoch: BrokerEpoch(1), at: TimestampMs(1) };
    world.apply(&Command::Fence(fence));
    assert_eq!(
        look(&world, 100_000).blockers[0].message,
        "the operation takes longer than it should; not rolled yet: t2/0 (leader n2), \
         t3/0 (no live leader, last n3), t4/0 (leader n1), t5/0 (leader n2) and 1 more"
    );
}

#[test]
fn a_voter_has_some_time_to_lead() {
    let to = NodeId(2);
    let mut world = begun(World::of(3), Work::TransferRaft { to }, 1);
    assert_eq!(look(&world, 2_000).next, Next::HandOver(to));
    assert_eq!(look(&world, 0).next, Next::HandOver(to), "a clock that is behind");
    let late = look(&world, 1_000 + 20_001);
    assert!(matches!(late.next, Next::End(Outcome::Failed { .. })), "{late:?}");
    world.leader = Some(RaftId::from(storage(2)));
    assert_eq!(look(&world, 1_000 + 20_001).next, Next::End(Outcome::Done));
}

#[test]
fn an_unsafe_seal_is_asked_for_until_the_segment_has_a_successor() {
    let world = World::of(3).topic(3, &[1, 2, 3]);
    let (partition, chain) = world.metadata.partitions().next().unwrap();
    let epoch = chain.open().key.epoch;
    let world = begun(world, Work::UnsafeSeal { partition, epoch, end: Offset(3) }, 1);
    let expected = Next::SealUnsafe { partition, epoch, end: Offset(3) };
    assert_eq!(look(&world, 1_000).next, expected);
    let progress = look(&world.roll(&[1, 2, 3]), 1_000);
    assert_eq!(progress.next, Next::End(Outcome::Done));
    assert!(progress.now.contains("sealed at offset 5"), "where it really ends: {progress:?}");
}

#[test]
fn a_node_that_comes_back_with_an_empty_disk_is_not_removed() {
    let node = NodeId(4);
    let broker_epoch = BrokerEpoch(1);
    let mut world = begun(World::of(4), removal(4), 0);
    world.apply(&Command::Fence(Fence { node, broker_epoch, at: TimestampMs(1) }));
    world = world.set(4, NodeChange::Remove);
    world.members.pop();
    world.register(4, 44, 2);
    assert_eq!(look(&world, 1_000).next, Next::End(Outcome::Done));
}
