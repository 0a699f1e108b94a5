//! The copies of a forced seal, while a broker hangs.

use std::{sync::Arc, time::Duration};

use futures::{FutureExt as _, future::join_all};
use tokio::time::timeout;
use walrus_types::Offset;

use super::world::{SILENT, SOON, World, disk, member, port, segment, writer};
use crate::replica::messages::CopyOrder;

/// Brokers 2 and 3 have voted, and broker 3 lacks records.
async fn voted() -> World {
    let mut world = World::new();
    world.node(2).feed(0, 8, 4).await;
    world.node(3).feed(0, 4, 4).await;
    world.fence_in_metadata(writer(1, 1));
    for number in [2, 3] {
        world.fence(number, &[segment(0, 1)]).await.unwrap();
    }
    world
}

fn copy_from(source: i32) -> CopyOrder {
    CopyOrder {
        segment: segment(0, 1),
        from_member: member(source),
        from_addr: ("here".into(), port(source)),
        to_storage: disk(3),
        from: Offset(4),
        to: Offset(8),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn running_and_queued_copies_end_when_their_silent_source_is_fenced() {
    let mut world = voted().await;
    world.register(SILENT, 1);
    let replicas = Arc::clone(&world.node(3).replicas);
    let mut copies = Box::pin(join_all((0..10).map(|_| replicas.copy(copy_from(SILENT)))));
    assert!(timeout(Duration::from_millis(200), &mut copies).await.is_err());
    world.fence_in_metadata(writer(SILENT, 1));
    let replies = timeout(SOON, copies).await.unwrap();
    assert!(replies.iter().all(Result::is_err), "{replies:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_copy_of_a_seal_does_not_wait_behind_pulls() {
    let world = voted().await;
    let replicas = &world.node(3).replicas;
    let pulls: Vec<_> = std::iter::from_fn(|| replicas.jobs.pull_turn().now_or_never()).collect();
    let reply = timeout(SOON, replicas.copy(copy_from(2))).await.unwrap().unwrap();
    assert_eq!(reply.held.unwrap().end, Offset(8));
    drop(pulls);
}
