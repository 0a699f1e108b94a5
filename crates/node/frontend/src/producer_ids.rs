//! Producer ids, taken from a block that the metadata quorum reserved for this node.
//!
//! The rest of a block is lost when the node stops.

use tokio::sync::Mutex;
use walrus_metadata::ProducerIdBlock;
use walrus_types::ProducerId;

/// The unused ids of the current block.
#[derive(Debug, Default)]
pub struct ProducerIds {
    left: Mutex<IdBlock>,
}

/// Invariant: the `count` ids from `next` on belong to this node and are unused.
#[derive(Debug, Default)]
struct IdBlock {
    next: i64,
    count: i64,
}

impl ProducerIds {
    /// Drops the block if the cluster has moved its ids away from those of other clusters since.
    pub async fn drop_below(&self, shared_ids: i64) {
        let mut left = self.left.lock().await;
        if left.next < shared_ids {
            left.count = 0;
        }
    }

    /// Returns a unique id. If the block is used up, `refill` requests a new one, and concurrent
    /// callers wait for it.
    ///
    /// # Errors
    /// `refill` failed. The next call tries again.
    pub async fn next<E>(
        &self,
        refill: impl Future<Output = Result<ProducerIdBlock, E>>,
    ) -> Result<ProducerId, E> {
        let mut left = self.left.lock().await;
        if left.count == 0 {
            let block = refill.await?;
            assert!(block.count > 0 && block.first.is_some(), "no block of ids: {block:?}");
            *left = IdBlock { next: block.first.0, count: block.count };
        }
        let id = ProducerId(left.next);
        *left = IdBlock { next: left.next + 1, count: left.count - 1 };
        Ok(id)
    }
}

#[cfg(test)]
mod tests {
    use std::{
        collections::BTreeSet,
        sync::{
            Arc,
            atomic::{AtomicI64, Ordering},
        },
    };

    use super::*;

    const BLOCK: i64 = 100;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn ids_are_unique_and_each_block_is_requested_once() {
        let ids = Arc::new(ProducerIds::default());
        let blocks = Arc::new(AtomicI64::new(0));
        let requests: Vec<_> = (0..250)
            .map(|_| {
                let ids = Arc::clone(&ids);
                let blocks = Arc::clone(&blocks);
                tokio::spawn(async move {
                    let refill = async {
                        tokio::task::yield_now().await;
                        let first = ProducerId(blocks.fetch_add(1, Ordering::Relaxed) * BLOCK);
                        Ok::<_, ()>(ProducerIdBlock { first, count: BLOCK })
                    };
                    ids.next(refill).await.unwrap()
                })
            })
            .collect();
        let mut given = BTreeSet::new();
        for request in requests {
            assert!(given.insert(request.await.unwrap()), "an id was given twice");
        }
        assert_eq!(blocks.load(Ordering::Relaxed), 3);
        assert_eq!(given.last(), Some(&ProducerId(249)), "blocks are used up in order");
    }

    #[tokio::test]
    async fn a_failed_refill_loses_no_id() {
        let ids = ProducerIds::default();
        assert_eq!(ids.next(async { Err("no leader") }).await, Err("no leader"));
        let block = ProducerIdBlock { first: ProducerId(7), count: 1 };
        assert_eq!(ids.next(async { Ok::<_, ()>(block) }).await, Ok(ProducerId(7)));
        assert_eq!(ids.next(async { Err("again") }).await, Err("again"));
    }
}
