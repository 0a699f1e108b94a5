//! Each case is a chain, a file, and what happens to the file.

use walrus_metadata::{
    BeginOperation, BucketChange, Command, Compact, CompactStep, Coverage, GiveUp, Leader,
    LostSegment, NodeChange, Placement, Prune, Reason, Replace, Reply, Roll, SealedAt,
    SetNodeState, Steer, Work, recovery::Survivors,
};
use walrus_storage::store::QuarantineReason::{
    BeyondCut, BeyondSeal, Damaged, GivenUp, Uncommitted, UnknownPartition, UnknownSegment,
    UnknownTopic,
};
use walrus_testing::metadata::{self as fake, NOW, member, partition};
use walrus_types::{BrokerEpoch, Epoch, NodeId, PlanId};

use super::*;

/// The surplus with its first offset, and the fate of the rest.
type Expected = (Option<(i64, QuarantineReason)>, Fate);

/// Four nodes. The first three have the segments from 0, 10 and 20 (epochs 1 to 3), and the open one
/// from 30.
fn cluster() -> Metadata {
    let mut metadata = fake::cluster(4, 1);
    fake::upgrade(&mut metadata);
    for _ in 0..3 {
        fake::seal(&mut metadata, &[1, 2, 3], &[1, 2, 3]);
    }
    metadata
}

fn id(base: i64, epoch: i32) -> SegmentId {
    SegmentId::original(partition(0), Offset(base), Epoch(epoch))
}

fn unsealed(end: i64, committed: i64) -> File {
    let extent =
        Extent { end: Offset(end), bytes: 100, max_timestamp: NOW, sealed: false, digest: None };
    File { extent, committed: Offset(committed), has_given_up_records: false }
}

fn sealed(end: i64) -> File {
    let file = unsealed(end, 0);
    File { extent: Extent { sealed: true, ..file.extent }, ..file }
}

fn found(metadata: &Metadata, node: i32, id: SegmentId, file: File) -> Expected {
    let Disposal { surplus, rest } = judge(metadata, member(node), id, &file, Occasion::Found);
    (surplus.map(|surplus| (surplus.from.0, surplus.note.reason)), rest)
}

fn prune(metadata: &mut Metadata, log_start: i64) {
    let expected = fake::segment(metadata, 0).epoch;
    let prune = Prune { partition: partition(0), expected, log_start: Offset(log_start) };
    fake::apply(metadata, &Command::Prune(vec![prune]));
}

/// Fences node 1, and seals the open segment at `end`.
fn fail_over(metadata: &mut Metadata, end: i64, coverage: Coverage) {
    fake::apply(metadata, &fake::fence(1, 1));
    let open = fake::segment(metadata, 0);
    let is_empty = open.base.0 == end;
    let max_timestamp = if is_empty { TimestampMs::NONE } else { NOW };
    let roll = Roll {
        partition: partition(0),
        expected: open.epoch,
        sealed: SealedAt { end: Offset(end), bytes: u64::from(!is_empty), max_timestamp },
        reason: if coverage == Coverage::Quorum { Reason::Failover } else { Reason::Unsafe },
        coverage,
        next: Placement {
            leader: Leader { node: NodeId(2), broker_epoch: BrokerEpoch(1) },
            replicas: vec![member(2), member(3), member(4)],
            write_quorum: 2,
        },
        at: NOW,
    };
    let reply = fake::apply(metadata, &Command::Roll(vec![roll]));
    assert!(matches!(&reply, Reply::Rolled(all) if all[0].is_ok()), "{reply:?}");
}

/// Replaces the first segments by one of revision 1.
fn compact(metadata: &mut Metadata, segments: usize) {
    let chain = metadata.partition(partition(0)).unwrap();
    let replace = Replace {
        inputs: chain.sealed().iter().map(|(key, _)| *key).take(segments).collect(),
        bytes: 1,
        max_timestamp: NOW,
        digest: 7.into(),
        replicas: vec![member(2), member(3)],
    };
    let steps = [CompactStep::Begin(chain.open().leader), CompactStep::Replace(replace)];
    for (run, step) in (0..).zip(steps) {
        let compact = Compact { partition: partition(0), run, step };
        fake::apply(metadata, &Command::Compact(Box::new(compact)));
    }
}

/// Gives up the offsets 14 to 16 of a sealed segment, while node 1 is fenced.
fn give_up(metadata: &mut Metadata, segment: SegmentId) {
    fake::apply(metadata, &fake::fence(1, 1));
    let gap = Gap { from: Offset(14), to: Offset(17), markers: Vec::new() };
    let lost = LostSegment { key: segment.into(), keeper: member(2), kept_bytes: 40, gap };
    let asked = [2, 3].map(|node| Leader { node: NodeId(node), broker_epoch: BrokerEpoch(1) });
    let give_up = GiveUp { partition: partition(0), asked: asked.into(), segments: vec![lost] };
    let begin = BeginOperation {
        work: Work::Steer(Steer::GiveUp(give_up)),
        plan: PlanId::of(metadata.applied()),
        actor: String::new(),
        reason: String::new(),
        segments: 1,
        at: NOW,
    };
    let reply = fake::apply(metadata, &Command::BeginOperation(begin));
    assert!(matches!(reply, Reply::Operation(Ok(_))), "{reply:?}");
}

/// The file of the second segment, as the node that was away has it.
fn intact_copy() -> File {
    File { has_given_up_records: true, ..sealed(20) }
}

#[test]
fn a_single_keeper_is_no_reason_to_delete_the_records_beside_a_gap() {
    let mut metadata = cluster();
    give_up(&mut metadata, id(10, 2));
    for (file, expected) in [
        (intact_copy(), Some((10, GivenUp))),
        (unsealed(14, 14), Some((10, Damaged))),
        (unsealed(10, 10), None),
    ] {
        assert_eq!(found(&metadata, 1, id(10, 2), file), (expected, Fate::Delete), "{file:?}");
    }
}

#[test]
fn a_compaction_does_not_explain_given_up_records_whichever_comes_first() {
    let mut given_up_first = cluster();
    give_up(&mut given_up_first, id(10, 2));
    compact(&mut given_up_first, 2);
    let mut compacted_first = cluster();
    compact(&mut compacted_first, 2);
    give_up(&mut compacted_first, SegmentId { revision: 1, ..id(0, 1) });
    for metadata in [given_up_first, compacted_first] {
        let metadata = Metadata::decode(&metadata.encode()).unwrap();
        let expected = (Some((14, GivenUp)), Fate::Delete);
        assert_eq!(found(&metadata, 1, id(10, 2), intact_copy()), expected);
        assert_eq!(found(&metadata, 1, id(10, 2), sealed(20)), (None, Fate::Delete));
    }
}

#[test]
fn the_bucket_does_not_explain_given_up_records_but_a_log_start_does() {
    let mut metadata = cluster();
    give_up(&mut metadata, id(10, 2));
    for change in [
        BucketChange::Add { url: "file:///b".into() },
        BucketChange::Uploaded { segment: id(0, 1), digest: 7.into() },
        BucketChange::Uploaded { segment: id(10, 2), digest: 8.into() },
        BucketChange::DropReplicas(vec![id(0, 1), id(10, 2)]),
    ] {
        fake::apply(&mut metadata, &Command::Bucket(Box::new(change)));
    }
    assert!(metadata.partition(partition(0)).unwrap().gaps().is_empty());
    let expected = (Some((10, GivenUp)), Fate::Delete);
    assert_eq!(found(&metadata, 1, id(10, 2), intact_copy()), expected);
    prune(&mut metadata, 20);
    assert_eq!(found(&metadata, 1, id(10, 2), intact_copy()), (None, Fate::Expire));
}

#[test]
fn a_tail_beyond_a_seal_is_a_finding_only_if_it_was_committed_or_the_seal_was_lossy() {
    let lossy = |end| Coverage::Lossy { holders: vec![member(2)], seen: Offset(end) };
    for (end, coverage, file, expected) in [
        (35, Coverage::Quorum, unsealed(35, 35), (None, Fate::Keep)),
        (35, Coverage::Quorum, unsealed(39, 35), (Some((35, Uncommitted)), Fate::Keep)),
        (35, Coverage::Quorum, unsealed(39, 36), (Some((35, BeyondSeal)), Fate::Keep)),
        (35, lossy(35), unsealed(39, 30), (Some((35, BeyondCut)), Fate::Keep)),
        // A segment that is sealed empty leaves the chain.
        (30, Coverage::Quorum, unsealed(30, 30), (None, Fate::Delete)),
        (30, Coverage::Quorum, unsealed(39, 30), (Some((30, Uncommitted)), Fate::Delete)),
        (30, Coverage::Quorum, unsealed(39, 39), (Some((30, BeyondSeal)), Fate::Delete)),
        (30, lossy(30), unsealed(39, 30), (Some((30, BeyondCut)), Fate::Delete)),
    ] {
        let mut metadata = cluster();
        fail_over(&mut metadata, end, coverage);
        assert_eq!(found(&metadata, 1, id(30, 4), file), expected, "{end}, {file:?}");
    }
}

#[test]
fn a_log_start_explains_only_the_records_before_it() {
    let mut metadata = cluster();
    prune(&mut metadata, 10);
    for (file, expected) in [
        (sealed(10), (None, Fate::Expire)),
        (unsealed(7, 7), (None, Fate::Expire)),
        (unsealed(15, 15), (Some((10, BeyondSeal)), Fate::Expire)),
    ] {
        assert_eq!(found(&metadata, 1, id(0, 1), file), expected, "{file:?}");
    }
}

#[test]
fn a_compaction_explains_what_it_has_replaced_and_its_own_files() {
    let mut metadata = cluster();
    compact(&mut metadata, 2);
    let revision = |base, epoch, revision| SegmentId { revision, ..id(base, epoch) };
    for (segment, file, expected) in [
        (id(0, 1), sealed(10), (None, Fate::Delete)),
        (id(10, 2), sealed(20), (None, Fate::Delete)),
        (id(10, 2), unsealed(25, 25), (Some((20, BeyondSeal)), Fate::Delete)),
        // It has the offsets of the replacement, but is from another history.
        (id(10, 3), sealed(20), (Some((10, UnknownSegment)), Fate::Delete)),
        (revision(20, 3, 1), sealed(30), (None, Fate::Keep)),
    ] {
        assert_eq!(found(&metadata, 1, segment, file), expected, "{segment}");
    }
    let cleaned = metadata.partition(partition(0)).unwrap().cleaned().clone();
    let finish = Compact { partition: partition(0), run: 1, step: CompactStep::Finish(cleaned) };
    fake::apply(&mut metadata, &Command::Compact(Box::new(finish)));
    assert_eq!(found(&metadata, 1, revision(20, 3, 1), sealed(30)), (None, Fate::Delete));
}

#[test]
fn a_compaction_does_not_explain_the_records_beyond_a_lossy_seal() {
    let mut metadata = cluster();
    fail_over(&mut metadata, 35, Coverage::Lossy { holders: vec![member(2)], seen: Offset(35) });
    fake::seal(&mut metadata, &[2, 3, 4], &[2, 3, 4]);
    compact(&mut metadata, 5);
    let expected = (Some((35, BeyondCut)), Fate::Delete);
    assert_eq!(found(&metadata, 1, id(30, 4), unsealed(39, 30)), expected);
}

#[test]
fn a_copy_is_spare_while_enough_active_nodes_have_the_same_segment() {
    let drain = |node| {
        let node = NodeId(node);
        Command::SetNodeState(SetNodeState { node, expected: None, change: NodeChange::Drain })
    };
    for (what, change, node, file, expected) in [
        ("all stay", None, 4, sealed(10), (None, Fate::Delete)),
        ("this one is of them", None, 3, sealed(10), (None, Fate::Keep)),
        ("one drains", Some(drain(2)), 4, sealed(10), (None, Fate::Keep)),
        ("one is fenced", Some(fake::fence(2, 1)), 4, sealed(10), (None, Fate::Keep)),
        ("this one drains", Some(drain(4)), 4, sealed(10), (None, Fate::Delete)),
        ("it has more", None, 4, unsealed(12, 12), (Some((10, BeyondSeal)), Fate::Delete)),
        ("it is another", None, 4, sealed(8), (Some((0, UnknownSegment)), Fate::Delete)),
    ] {
        let mut metadata = cluster();
        if let Some(change) = change {
            fake::apply(&mut metadata, &change);
        }
        assert_eq!(found(&metadata, node, id(0, 1), file), expected, "{what}");
        assert_eq!(found(&metadata, node, id(30, 4), file), (None, Fate::Keep), "{what}: open");
    }
}

#[test]
fn a_copy_is_spare_when_only_the_bucket_should_have_the_segment() {
    let mut metadata = cluster();
    let segment = id(0, 1);
    for change in [
        BucketChange::Add { url: "file:///b".into() },
        BucketChange::Uploaded { segment, digest: 7.into() },
        BucketChange::DropReplicas(vec![segment]),
    ] {
        fake::apply(&mut metadata, &Command::Bucket(Box::new(change)));
    }
    assert_eq!(found(&metadata, 1, segment, sealed(10)), (None, Fate::Delete));
}

#[test]
fn a_recovery_explains_nothing_that_it_leaves_out() {
    for (ends, left_out) in [([10, 0, 30, 35], id(0, 1)), ([10, 20, 0, 35], id(30, 4))] {
        let copies = (0..).zip(ends).filter(|(_, end)| *end > 0).map(|(at, end)| {
            (id(10 * i64::from(at), at + 1), SealedAt::new(Offset(end), 100, NOW, NOW))
        });
        let survivors = Survivors::from([(member(1), copies.collect())]);
        let metadata = cluster().recover(member(1), &survivors, NOW).unwrap().metadata;
        let file = unsealed(left_out.base.0 + 5, 0);
        let expected = (Some((left_out.base.0, BeyondCut)), Fate::Delete);
        assert_eq!(found(&metadata, 1, left_out, file), expected, "{left_out}");
    }
}

#[test]
fn files_that_are_newer_than_the_metadata_are_unknown() {
    let mut metadata = cluster();
    fake::apply(&mut metadata, &fake::register(1, 2));
    let other_topic = walrus_types::TopicPartition::default();
    for (node, segment, expected) in [
        (1, id(30, 4), None),
        (1, id(0, 1), None),
        (1, id(40, 5), Some(UnknownSegment)),
        (1, id(35, 4), Some(UnknownSegment)),
        (4, id(30, 4), Some(UnknownSegment)),
        (1, SegmentId { revision: 1, ..id(0, 1) }, Some(UnknownSegment)),
        (1, SegmentId { partition: partition(1), ..id(0, 1) }, Some(UnknownPartition)),
        (1, SegmentId { partition: other_topic, ..id(0, 1) }, Some(UnknownTopic)),
    ] {
        let reason = unknown(&metadata, member(node), segment).map(|note| note.reason);
        assert_eq!(reason, expected, "{segment} on n{node}");
    }
}

#[test]
fn a_missing_topic_counts_as_deleted_by_its_record_and_below_level_5_by_any_deletion() {
    let stranger = TopicId::default();
    // Nodes, whether the upgrade is finished; what is said of the deleted topic and of another one.
    for (nodes, is_upgraded, expected) in
        [(3, true, [true, false]), (3, false, [true, true]), (1, false, [false, false])]
    {
        let mut metadata = fake::cluster(nodes, 1);
        if is_upgraded {
            fake::upgrade(&mut metadata);
        }
        let both = [partition(0).topic, stranger];
        assert_eq!(both.map(|topic| is_deleted(&metadata, topic)), [false; 2]);
        fake::apply(&mut metadata, &Command::DeleteTopics(vec![both[0]]));
        let metadata = Metadata::decode(&metadata.encode()).unwrap();
        assert_eq!(both.map(|topic| is_deleted(&metadata, topic)), expected, "{nodes} nodes");
    }
}
