use walrus_metadata::{Coverage, Reason};
use walrus_storage::store::QuarantineReason;

use super::{super::*, world::*};

/// Broker 3 has offsets 0 to 49, and is down while an unsafe seal ends the segment at 30.
async fn cut_while_down() -> World {
    let mut world = World::new();
    world.node(2).feed(0, 30, 20).await;
    world.node(3).feed(0, 50, 20).await;
    world.kill(3).await;
    world.fence_in_metadata(writer(1, 1));
    let lossy = Coverage::Lossy { holders: vec![member(1), member(2)], seen: Offset(30) };
    world.roll(30, placement(writer(2, 1), &[1, 2, 3]), Reason::Unsafe, lossy);
    world.register(3, 2);
    world
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_tail_is_in_the_quarantine_before_it_is_truncated() {
    let mut world = cut_while_down().await;
    world.start(3);
    let node = world.node(3);
    node.until_sealed(segment(0, 1)).await;
    assert_eq!(node.store.segment(segment(0, 1)).end().unwrap(), Offset(30));
    let entry = node.store.quarantined().unwrap().remove(0);
    assert_eq!(entry.note.reason, QuarantineReason::BeyondCut);
    let tail: Vec<_> = (30..50).step_by(2).map(|base| batch_of(base, 2, 1)).collect();
    assert_eq!(
        node.store.read_quarantined(entry.id, None).unwrap().unwrap().batches,
        tail.concat()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_tail_that_cannot_be_saved_is_not_truncated() {
    let mut world = cut_while_down().await;
    // No directory can be created in the place of a file.
    let obstacle = world.path(3).join("quarantine");
    walrus_host::fs::write(&obstacle, b"").unwrap();
    world.start(3);
    let node = world.node(3);
    eventually("the failure", || !node.replicas.unsaved().is_empty()).await;
    let extent = node.store.segment(segment(0, 1)).load().unwrap();
    assert_eq!((extent.end, extent.sealed), (Offset(50), false));

    walrus_host::fs::remove_file(&obstacle).unwrap();
    node.until_sealed(segment(0, 1)).await;
    assert_eq!((node.store.quarantined().unwrap().len(), node.replicas.unsaved().len()), (1, 0));
}
