//! The size of the metadata of an old cluster whose topics are tiered.
//!
//! `cargo run --release -p walrus-backup --example old_cluster -- PARTITIONS SEGMENTS_OF_EACH`

#![expect(clippy::print_stdout, clippy::unwrap_used, reason = "a benchmark prints, or panics")]

use walrus_backup::manifest::Manifest;
use walrus_metadata::{
    AdoptedChain, AdoptedTopic, Archived, BucketChange, Command, Leader, Metadata, NewTopic,
    Placement, Reason, Refold, Reply, SegmentKey,
};
use walrus_testing::metadata::{NOW, apply, cluster, member, upgrade};
use walrus_types::{BrokerEpoch, Epoch, NodeId, Offset, TopicId, TopicPartition, size::Size};

const OF_TOPIC: usize = 10;

fn change(metadata: &mut Metadata, change: BucketChange) {
    assert_eq!(apply(metadata, &Command::Bucket(Box::new(change))), Reply::BucketChanged(Ok(())));
}

fn topic(id: TopicId, segments: i32) -> AdoptedTopic {
    let base = |number: i32| Offset(i64::from(number) * 1_000_000);
    let segment = |number| Archived {
        key: SegmentKey::original(base(number), Epoch(number + 1)),
        end: base(number + 1),
        bytes: 1 << 30,
        max_timestamp: NOW,
        leader: NodeId(1),
        reason: Reason::Bytes,
        digest: 7.into(),
        folder: 1,
    };
    let (sealed, open) =
        ((0..segments).map(segment).collect(), (base(segments), Epoch(segments + 1)));
    let chain = AdoptedChain { log_start: Offset::ZERO, sealed, open, inherited: vec![] };
    let leader = Leader { node: NodeId(1), broker_epoch: BrokerEpoch(1) };
    let placement = Placement { leader, replicas: [1, 2, 3].map(member).into(), write_quorum: 2 };
    let (name, partitions) = (id.0.to_string(), vec![placement; OF_TOPIC]);
    let topic = NewTopic { id, name, replicas_target: 3, partitions, configs: vec![], at: NOW };
    AdoptedTopic { topic, first_epoch: Epoch::FIRST, chains: vec![chain; OF_TOPIC] }
}

fn folds(metadata: &Metadata, topic: TopicId) -> Vec<Refold> {
    let chains = metadata.topic(topic).unwrap().partitions().iter();
    let due = chains.flat_map(|(index, chain)| {
        let id = TopicPartition { topic, partition: *index };
        Manifest::due(metadata, id, chain).map(move |manifest| Refold::Fold(id, manifest.entry))
    });
    due.collect()
}

fn main() {
    let given = |at| std::env::args().nth(at).expect("PARTITIONS SEGMENTS_OF_EACH");
    let (partitions, segments): (usize, i32) =
        (given(1).parse().unwrap(), given(2).parse().unwrap());
    let mut metadata = cluster(3, 0);
    upgrade(&mut metadata);
    change(&mut metadata, BucketChange::Add { url: "file:///bucket".into() });
    for number in 1..=partitions / OF_TOPIC {
        let id = TopicId(format!("f{number:031x}").parse().unwrap());
        change(&mut metadata, BucketChange::Adopt(topic(id, segments)));
        while let steps = folds(&metadata, id)
            && !steps.is_empty()
        {
            change(&mut metadata, BucketChange::Refold(steps));
        }
    }
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    println!("{}", status.lines().find(|line| line.starts_with("VmRSS")).unwrap());
    let snapshot = metadata.encode();
    assert!(Metadata::decode(&snapshot).unwrap() == metadata);
    println!("snapshot: {}", Size(snapshot.len() as u64));
}
