//! Asks the replicas of a sealed segment for something that each of them has, while a client waits.

use std::time::Duration;

use futures::{StreamExt as _, stream::FuturesUnordered};
use tokio::time::timeout;
use walrus_metadata::{Metadata, ReplicaId};
use walrus_types::NodeId;

/// How long a replica may be silent before the next one is asked too. A node that hangs keeps its
/// connections open, and is fenced only later.
pub(crate) const NEXT_AFTER: Duration = Duration::from_secs(1);

/// The replicas on other nodes. Those on fenced nodes come last, because such a node may be silent,
/// and then each request would wait for it.
pub(crate) fn reading_order(
    metadata: &Metadata,
    holders: &[ReplicaId],
    me: NodeId,
) -> Vec<ReplicaId> {
    let mut others = holders.to_vec();
    others.retain(|holder| holder.node != me);
    others.sort_by_key(|holder| !serves(metadata, *holder));
    others
}

/// The place of the bucket in the [`reading_order`]: after the replicas on serving nodes, and before
/// those on fenced nodes. A fenced node may be silent, but it may also be all that is left.
#[derive(Debug)]
pub(crate) struct AroundBucket {
    pub(crate) before: Vec<ReplicaId>,
    /// Empty unless the bucket has the segment, so that all replicas can be asked together.
    pub(crate) after: Vec<ReplicaId>,
}

pub(crate) fn around_bucket(
    metadata: &Metadata,
    holders: &[ReplicaId],
    me: NodeId,
    is_uploaded: bool,
) -> AroundBucket {
    let others = reading_order(metadata, holders, me);
    let comes_before = |holder: &ReplicaId| !is_uploaded || serves(metadata, *holder);
    let (before, after) = others.into_iter().partition(comes_before);
    AroundBucket { before, after }
}

fn serves(metadata: &Metadata, holder: ReplicaId) -> bool {
    metadata.node(holder.node).is_some_and(|node| node.state.serves())
}

/// Starts the requests in their order, each when an earlier one fails or after [`NEXT_AFTER`]. A slow
/// request continues, because its replica may be the only one that has the data.
///
/// # Errors
/// All requests have failed, or there are none.
pub(crate) async fn first_success<T, F>(requests: Vec<F>) -> Result<T, Vec<String>>
where
    F: Future<Output = Result<T, String>>,
{
    let mut unsent = requests.into_iter();
    let mut sent = FuturesUnordered::<F>::new();
    let mut failures = Vec::new();
    loop {
        sent.extend(unsent.next());
        match timeout(NEXT_AFTER, sent.next()).await {
            Ok(Some(Ok(found))) => return Ok(found),
            Ok(Some(Err(why))) => failures.push(why),
            Ok(None) => return Err(failures),
            Err(_elapsed) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;
    use walrus_metadata::{Command, Fence};
    use walrus_testing::cluster::TestCluster;
    use walrus_types::{BrokerEpoch, TimestampMs};

    use super::*;

    async fn response(after: Duration, result: Result<i32, String>) -> Result<i32, String> {
        if !after.is_zero() {
            sleep(after).await;
        }
        result
    }

    #[test]
    fn replicas_on_fenced_nodes_are_read_after_the_others_and_after_the_bucket() {
        let mut world = TestCluster::with_topics(&[]);
        for number in 2..=4 {
            world.register(number);
        }
        let holders = [1, 2, 3, 4]
            .map(NodeId)
            .map(|node| ReplicaId { node, storage: world.metadata.node(node).unwrap().storage });
        let fence = Fence { node: NodeId(2), broker_epoch: BrokerEpoch(1), at: TimestampMs(0) };
        world.apply(&Command::Fence(fence));
        let order = reading_order(&world.metadata, &holders, NodeId(1));
        assert_eq!(order, [holders[2], holders[3], holders[1]]);
        let uploaded = around_bucket(&world.metadata, &holders, NodeId(1), true);
        assert_eq!(uploaded.before, [holders[2], holders[3]]);
        assert_eq!(uploaded.after, [holders[1]]);
        let local = around_bucket(&world.metadata, &holders, NodeId(1), false);
        assert_eq!((local.before, local.after), (order, Vec::new()));
    }

    #[tokio::test]
    async fn a_silent_replica_does_not_block_the_next_one() {
        let requests = vec![response(NEXT_AFTER * 30, Ok(1)), response(Duration::ZERO, Ok(2))];
        assert_eq!(first_success(requests).await, Ok(2));
    }

    #[tokio::test]
    async fn a_slow_replica_is_awaited_if_the_others_fail() {
        let failing = response(Duration::ZERO, Err("gone".to_owned()));
        let requests = vec![response(NEXT_AFTER * 3 / 2, Ok(1)), failing];
        assert_eq!(first_success(requests).await, Ok(1));
    }

    #[tokio::test]
    async fn only_one_replica_is_asked_if_it_responds_in_time() {
        let requests = vec![response(NEXT_AFTER / 100, Ok(1)), response(Duration::ZERO, Ok(2))];
        assert_eq!(first_success(requests).await, Ok(1));
    }

    #[tokio::test]
    async fn the_failure_of_each_replica_is_reported() {
        let failures = vec!["gone".to_owned(), "damaged".to_owned()];
        let requests = failures.iter().map(|why| response(Duration::ZERO, Err(why.clone())));
        let requests: Vec<_> = requests.collect();
        assert_eq!(first_success(requests).await, Err(failures));
    }
}
