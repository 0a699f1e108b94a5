use walrus_backup::names::Object;
use walrus_host::fs;
use walrus_metadata::{
    BucketChange, Command, Compact, CompactStep, ConfigResource, FeatureLevel, Replace, Reply,
    SegmentKey, SetConfigs, features::CONFIG,
};
use walrus_types::{ProducerId, TimestampMs, batch, hash::hash_128};

use super::{super::*, world::*};
use crate::replica::scrub::Source;

const END: Offset = Offset(4);

fn compacted() -> SegmentId {
    SegmentId { revision: 1, ..segment(0, 1) }
}

/// Brokers 2 and 3 have a compacted segment whose state knows producer 5.
async fn world_with_compacted() -> World {
    let mut world = World::new();
    let changes = vec![(CONFIG.to_owned(), Some(FeatureLevel::NEWEST.to_string()))];
    world.apply(&Command::SetConfigs(vec![SetConfigs {
        resource: ConfigResource::Cluster,
        changes,
    }]));
    world.planned(END.0);
    let leader = placement(writer(1, 1), &[1]).leader;
    world.apply(&Command::Compact(Box::new(Compact {
        partition: P,
        run: 0,
        step: CompactStep::Begin(leader),
    })));
    let mut table = ProducerTable::default();
    table.appended(&header(0, 4, 1));
    table.all_committed();
    let batches =
        batch::build(&batch::BatchHeader { epoch: Epoch(1), ..batch::plain_header(4) }, b"records");
    let bytes = batches.len() as u64;
    let digest = hash_128(&batches).into();
    for number in [2, 3] {
        let replicas = &world.node(number).replicas;
        let piece = Piece { segment: compacted(), storage: disk(number), end: END, whole: None };
        replicas.store_piece(piece, batches.clone().into()).await.unwrap();
        let last = Piece { whole: Some((bytes, digest)), ..piece };
        replicas.store_piece(last, table.encode().into()).await.unwrap();
    }
    let step = CompactStep::Replace(Replace {
        inputs: vec![segment(0, 1).into()],
        bytes,
        max_timestamp: TimestampMs(7),
        digest,
        replicas: vec![member(2), member(3)],
    });
    let reply = world.apply(&Command::Compact(Box::new(Compact { partition: P, run: 1, step })));
    assert_eq!(reply, Reply::Compacted(Ok(())));
    world
}

/// Waits until the state is in its file, and overwrites that.
async fn damage_state(world: &World, number: i32) {
    let folder = world.path(number).join(TOPIC.0.hyphenated().to_string());
    let path = folder.join("0/00000000000000000000.1.r1.state");
    let segment = world.node(number).store.segment(compacted());
    eventually("the state file", || fs::metadata(&path).is_ok()).await;
    fs::write(&path, "damaged").unwrap();
    eventually("the damage", || segment.read_state().unwrap().is_none()).await;
}

fn knows_producer(table: &ProducerTable) -> bool {
    table.remembered(ProducerId(5)).next().is_some()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_state_of_a_compacted_segment_is_copied_and_never_made_from_its_batches() {
    let world = world_with_compacted().await;
    damage_state(&world, 2).await;
    let node = world.node(2);
    assert_eq!(node.replicas.producers_at(P, END), None);
    assert_eq!(node.store.take_damaged(), [compacted()]);
    assert!(knows_producer(&node.replicas.fetch_producers(P, END).await.unwrap()));
    let origin = StateOrigin::Copied(Source::Replica(member(3)));
    let healed = node.replicas.heal_state(compacted()).await.unwrap();
    assert_eq!(healed, Some(HealedState { was_damaged: true, origin }));
    assert!(knows_producer(&node.table(compacted())));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_state_is_given_up_only_when_no_node_in_service_may_have_it() {
    let mut world = world_with_compacted().await;
    damage_state(&world, 2).await;
    world.kill(3).await;
    let replicas = Arc::clone(&world.node(2).replicas);
    assert!(replicas.fetch_producers(P, END).await.is_err());
    assert!(replicas.heal_state(compacted()).await.is_err());

    world.fence_in_metadata(writer(3, 1));
    assert!(!knows_producer(&replicas.fetch_producers(P, END).await.unwrap()));
    let healed = replicas.heal_state(compacted()).await.unwrap();
    assert_eq!(healed.unwrap().origin, StateOrigin::Empty);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_state_that_the_bucket_does_not_give_is_loaded_from_a_fenced_node() {
    let mut world = world_with_compacted().await;
    let chain = world.metadata.partition(P).unwrap();
    let digest = chain.sealed().get(&SegmentKey::from(compacted())).unwrap().digest.unwrap();
    // Only the metadata has this bucket: no broker can read it.
    let added = BucketChange::Add { url: "file:///bucket".to_owned() };
    for change in [added, BucketChange::Uploaded { segment: compacted(), digest }] {
        world.apply(&Command::Bucket(Box::new(change)));
    }
    assert!(Object::of(&world.metadata, compacted()).is_some());
    for number in [2, 3] {
        world.fence_in_metadata(writer(number, 1));
    }
    world.start(1);
    assert!(knows_producer(&world.node(1).replicas.fetch_producers(P, END).await.unwrap()));
}
