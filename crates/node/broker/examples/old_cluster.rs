//! Generates an old cluster without records, for `tests/bench/growth`.
//!
//! - `old_cluster bucket DIR PARTITIONS SEGMENTS_OF_EACH` makes a bucket with tiered topics. The
//!   folders of all partitions are links to one, whose segments are sparse files. Only the last
//!   one is real, because a restore reads its footer.
//! - `old_cluster node RAFT_META PARTITIONS SEGMENTS_OF_EACH` adds local segments without files to
//!   the metadata of a stopped cluster of one.

#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it writes a real directory"
)]
#![expect(clippy::unwrap_used, reason = "a benchmark panics")]

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    sync::Arc,
};

use walrus_backup::{
    footer,
    manifest::Manifest,
    names::{Area, Object},
    object::{Footer, Summary},
};
use walrus_metadata::{
    AdoptedChain, AdoptedTopic, Archived, BucketChange, Command, Coverage, Leader, Metadata,
    NewTopic, Placement, Reason, Refold, ReplicaId, Reply, Roll, SealedAt, SegmentKey,
};
use walrus_raft::{Identity, Stored};
use walrus_replication::ProducerTable;
use walrus_storage::disk::{Backend, RealDisk, UntouchedDisk};
use walrus_testing::metadata::{CLUSTER, NOW, apply, cluster, upgrade};
use walrus_types::{Epoch, NodeId, Offset, PartitionIndex, TopicId, TopicPartition, batch};

const BYTES: u64 = 1 << 30;
const OF_TOPIC: usize = 10;

fn change(metadata: &mut Metadata, change: BucketChange) {
    assert_eq!(apply(metadata, &Command::Bucket(Box::new(change))), Reply::BucketChanged(Ok(())));
}

fn base(segment: i32) -> Offset {
    Offset(i64::from(segment) * 1_000_000)
}

fn placement(metadata: &Metadata) -> Placement {
    let (node, first) = metadata.nodes().first().unwrap();
    let leader = Leader { node: *node, broker_epoch: first.broker_epoch };
    Placement {
        leader,
        replicas: vec![ReplicaId { node: *node, storage: first.storage }],
        write_quorum: 1,
    }
}

fn topic(metadata: &Metadata, number: usize) -> NewTopic {
    NewTopic {
        id: TopicId(format!("f{number:031x}").parse().unwrap()),
        name: format!("old-{number}"),
        replicas_target: 1,
        partitions: vec![placement(metadata); OF_TOPIC],
        configs: vec![("retention.ms".into(), "-1".into())],
        at: NOW,
    }
}

fn partitions_of(topic: TopicId) -> impl Iterator<Item = TopicPartition> {
    (0..)
        .take(OF_TOPIC)
        .map(move |index| TopicPartition { topic, partition: PartitionIndex(index) })
}

fn segment(number: i32) -> Archived {
    Archived {
        key: SegmentKey::original(base(number), Epoch(number + 1)),
        end: base(number + 1),
        bytes: BYTES,
        max_timestamp: NOW,
        leader: NodeId(1),
        reason: Reason::Bytes,
        digest: 7.into(),
        folder: 1,
    }
}

/// A segment of one batch without records, and its object.
fn real_segment(number: i32) -> (Archived, Vec<u8>) {
    let sparse = segment(number);
    let header = batch::filler(sparse.key.base..sparse.end);
    let batch = batch::build(&batch::BatchHeader { epoch: sparse.key.epoch, ..header }, &[]);
    let mut summary = Summary::new(sparse.key.of(TopicPartition::default()));
    summary.add(&batch).unwrap();
    let segment = Archived { bytes: summary.bytes(), digest: summary.digest(), ..sparse };
    let index = summary.index_of(&segment).unwrap();
    let state = ProducerTable::starting_at(segment.end).encode();
    let footer = footer::encode(&Footer { topic: String::new(), segment, index, state });
    (segment, [batch, footer].concat())
}

fn tiered(topic: NewTopic, segments: i32) -> AdoptedTopic {
    let mut sealed: Vec<_> = (0..segments - 1).map(segment).collect();
    sealed.push(real_segment(segments - 1).0);
    let open = (base(segments), Epoch(segments + 1));
    let chain = AdoptedChain { log_start: Offset::ZERO, sealed, open, inherited: vec![] };
    AdoptedTopic { topic, first_epoch: Epoch::FIRST, chains: vec![chain; OF_TOPIC] }
}

/// Folds the chains of a topic as far as possible, and returns the manifests.
fn fold(metadata: &mut Metadata, topic: TopicId) -> Vec<Manifest> {
    let mut all = Vec::new();
    loop {
        let due = partitions_of(topic)
            .flat_map(|id| Manifest::due(metadata, id, metadata.partition(id).unwrap()));
        let due: Vec<_> = due.collect();
        if due.is_empty() {
            return all;
        }
        let steps = due
            .iter()
            .map(|manifest| Refold::Fold(manifest.name.segment.partition, manifest.entry));
        change(metadata, BucketChange::Refold(steps.collect()));
        all.extend(due);
    }
}

fn bucket(dir: &Path, topics: usize, segments: i32) {
    let area = dir.join(Area::Segments.of(CLUSTER));
    let model = dir.join("model");
    for folder in [&area, &model.join("0"), &dir.join(Area::Snapshots.of(CLUSTER))] {
        fs::create_dir_all(folder).unwrap();
    }
    for index in 1..OF_TOPIC {
        symlink("0", model.join(index.to_string())).unwrap();
    }
    let mut metadata = cluster(1, 0);
    upgrade(&mut metadata);
    change(&mut metadata, BucketChange::Add { url: format!("file://{}", dir.display()) });
    for number in 0..topics {
        let adopted = tiered(topic(&metadata, number), segments);
        let id = adopted.topic.id;
        symlink(&model, area.join(id.to_string())).unwrap();
        change(&mut metadata, BucketChange::Adopt(adopted));
        for (_, Object { name, .. }) in Object::all(&metadata).take_while(|_| number == 0) {
            let path = dir.join(name.to_string());
            if name.segment.base == base(segments - 1) {
                fs::write(path, real_segment(segments - 1).1).unwrap();
            } else {
                fs::File::create(path).unwrap().set_len(BYTES + 1).unwrap();
            }
        }
        for manifest in fold(&mut metadata, id).into_iter().take_while(|_| number == 0) {
            fs::write(dir.join(manifest.name.to_string()), manifest.bytes).unwrap();
        }
    }
    fs::write(dir.join(Area::Snapshots.numbered(CLUSTER, 1)), metadata.encode()).unwrap();
}

fn node(dir: &Path, topics: usize, segments: i32) {
    let disk = Arc::new(RealDisk::new(Backend::Blocking));
    let mut metadata =
        Stored::read(&UntouchedDisk::new(Arc::clone(&disk) as _), dir).unwrap().unwrap().metadata;
    let next = placement(&metadata);
    for number in 0..topics {
        let new = topic(&metadata, number);
        let id = new.id;
        apply(&mut metadata, &Command::CreateTopics(vec![new]));
        for segment in 1..=segments {
            let roll = |partition| Roll {
                partition,
                expected: metadata.partition(partition).unwrap().open().key.epoch,
                sealed: SealedAt::new(base(segment), BYTES, NOW, NOW),
                coverage: Coverage::Quorum,
                next: next.clone(),
                reason: Reason::Bytes,
                at: NOW,
            };
            let rolls = Command::Roll(partitions_of(id).map(roll).collect());
            let reply = apply(&mut metadata, &rolls);
            assert!(
                matches!(&reply, Reply::Rolled(all) if all.iter().all(Result::is_ok)),
                "{reply:?}"
            );
        }
    }
    let identity =
        Identity { storage: next.replicas[0].storage, cluster: metadata.cluster().unwrap() };
    let written = walrus_raft::recover(disk, dir, identity, &metadata, 0);
    tokio::runtime::Runtime::new().unwrap().block_on(written).unwrap();
}

fn main() {
    const USAGE: &str = "bucket|node DIR PARTITIONS SEGMENTS_OF_EACH";
    let given = |at| std::env::args().nth(at).expect(USAGE);
    let dir = PathBuf::from(given(2));
    let partitions = given(3).parse::<usize>().expect(USAGE);
    let make = match &*given(1) {
        "bucket" => bucket,
        "node" => node,
        _ => panic!("{USAGE}"),
    };
    make(&dir, partitions / OF_TOPIC, given(4).parse().expect(USAGE));
}
