//! What a cluster keeps when it continues without a majority.

use walrus_metadata::{
    BucketChange, ClientEpoch, Command, Metadata, Prune, Reply, SealedAt,
    recovery::{RecoveredRange, Recovery, RecoveryRefusal, Survivors},
};
use walrus_testing::metadata::{self as fake, NOW, member, partition};
use walrus_types::{Epoch, Offset, PartitionIndex, SegmentId};

/// Three nodes, and segments from 0, 10, 20 and, open, from 30. The log starts at 2.
fn cluster() -> Metadata {
    let mut metadata = fake::cluster(3, 1);
    for _ in 0..3 {
        fake::seal(&mut metadata, &[1, 2, 3], &[1, 2, 3]);
    }
    let prune = Prune { partition: partition(0), expected: Epoch(4), log_start: Offset(2) };
    fake::apply(&mut metadata, &Command::Prune(vec![prune]));
    metadata
}

fn segments(metadata: &Metadata) -> Vec<SegmentId> {
    let chain = metadata.partition(partition(0)).unwrap().chain();
    chain.map(|segment| segment.key().of(partition(0))).collect()
}

/// For nodes 1, 2 and so on, the end of their copy of each segment; 0 for none.
fn survivors(metadata: &Metadata, ends: &[[i64; 4]]) -> Survivors {
    let disk = |ends: &[i64; 4]| {
        let copies = segments(metadata).into_iter().zip(*ends).filter(|(_, end)| *end > 0);
        copies.map(|(id, end)| (id, SealedAt::new(Offset(end), 1, NOW, NOW))).collect()
    };
    (1..).map(member).zip(ends.iter().map(disk)).collect()
}

fn recover(metadata: &Metadata, ends: &[[i64; 4]]) -> Recovery {
    let recovery = metadata.recover(member(1), &survivors(metadata, ends), NOW).unwrap();
    assert_eq!(Metadata::decode(&recovery.metadata.encode()).as_ref(), Ok(&recovery.metadata));
    recovery
}

#[test]
fn a_partition_keeps_the_longest_stretch_that_the_survivors_have() {
    for (why, ends, (start, end), lost, beyond_gap) in [
        ("all", &[[10, 20, 30, 35]][..], (2, 35), 0, 0),
        ("records after a seal", &[[10, 22, 33, 0]], (2, 30), 0, 0),
        ("it was behind", &[[10, 20, 25, 33]], (2, 25), 8, 3),
        ("an old segment is missing", &[[10, 0, 30, 35]], (20, 35), 18, 8),
        ("another survivor has it", &[[10, 0, 30, 35], [0, 20, 21, 37]], (2, 37), 0, 0),
        ("only before the log start", &[[2, 0, 0, 0]], (30, 30), 28, 0),
    ] {
        let Recovery { metadata, partitions } = recover(&cluster(), ends);
        let start = Offset(start);
        let end = Offset(end);
        let expected = RecoveredRange { start, end, from_bucket: 0, lost, beyond_gap };
        assert_eq!(partitions[&partition(0)], expected, "{why}");
        let chain = metadata.partition(partition(0)).unwrap();
        let disks = survivors(&cluster(), ends);
        assert_eq!((chain.log_start(), chain.open().key.base), (start, end), "{why}");
        for (key, sealed) in chain.sealed() {
            let is_whole = |replica| disks[replica][&key.of(partition(0))].end >= sealed.end;
            assert!(sealed.replicas.iter().all(is_whole), "{why}: {key:?}");
        }
    }
}

#[test]
fn records_before_the_kept_stretch_count_as_deleted_only_when_the_log_start_moves_on() {
    let mut metadata = recover(&cluster(), &[[10, 0, 30, 35]]).metadata;
    assert_eq!(metadata.deleted_before(partition(0)), Some(Offset(2)));
    let expected = metadata.partition(partition(0)).unwrap().open().key.epoch;
    let prune = Prune { partition: partition(0), expected, log_start: Offset(21) };
    fake::apply(&mut metadata, &Command::Prune(vec![prune]));
    assert_eq!(metadata.deleted_before(partition(0)), Some(Offset(21)));

    fake::apply(&mut metadata, &Command::DeleteTopics(vec![partition(0).topic]));
    let from_snapshot = Metadata::decode(&metadata.encode()).unwrap();
    assert!(from_snapshot.is_deletion_recorded(partition(0).topic));
}

#[test]
fn the_bucket_fills_a_gap() {
    let mut metadata = cluster();
    let uploaded = BucketChange::Uploaded { segment: segments(&metadata)[1], digest: 7.into() };
    for change in [BucketChange::Add { url: "file:///b".into() }, uploaded] {
        fake::apply(&mut metadata, &Command::Bucket(Box::new(change)));
    }
    let kept = recover(&metadata, &[[10, 15, 30, 35]]).partitions[&partition(0)];
    assert_eq!((kept.end, kept.from_bucket, kept.lost), (Offset(35), 10, 0));
}

#[test]
fn clients_and_groups_that_have_seen_more_learn_of_the_cut() {
    let metadata = recover(&cluster(), &[[10, 20, 25, 0]]).metadata;
    let chain = metadata.partition(partition(0)).unwrap();
    // The lost nodes may have gone on for a long time.
    for seen in [3, 4, 5_000] {
        assert_eq!(chain.judge(seen), ClientEpoch::Fenced);
        assert_eq!(chain.lost_from(Epoch(seen)), Some(Offset(25)));
    }
    assert_eq!(chain.lost_from(chain.leader_epoch()), None);
    assert!(metadata.next_producer().0 > cluster().next_producer().0 + 1_000_000);
    assert_eq!(metadata.schemas().id_max(), walrus_metadata::schemas::ID_JUMP);
    let name = &metadata.topic(partition(0).topic).unwrap().name;
    let limit = |at| metadata.commit_max(partition(0), Offset(at), name, PartitionIndex(0));
    assert_eq!([limit(24), limit(25)], [Some(Offset(25)), None]);
}

#[test]
fn no_number_of_recoveries_makes_a_cluster_look_as_if_it_had_a_link() {
    let mut metadata = cluster();
    for count in 1..=u8::MAX {
        let before = metadata.next_producer();
        metadata = recover(&metadata, &[[0; 4]]).metadata;
        assert!(metadata.next_producer().0 > before.0 + 1_000_000_000);
        assert!(!metadata.was_linked(), "after {count} recoveries");
    }
}

#[test]
fn only_the_survivors_can_return() {
    let mut metadata = recover(&cluster(), &[[0; 4]; 2]).metadata;
    for (node, returns) in [(1, true), (2, true), (3, false)] {
        let reply = fake::apply(&mut metadata, &fake::register(node, 9_000));
        assert_eq!(matches!(reply, Reply::Registered(Ok(_))), returns, "{reply:?}");
    }
    let again = metadata.recover(member(1), &survivors(&metadata, &[[0; 4]; 3]), NOW);
    assert_eq!(again.unwrap_err(), RecoveryRefusal::Stranger(member(3)));
}
