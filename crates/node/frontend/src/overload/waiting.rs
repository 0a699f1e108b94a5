//! Limits the partitions of the Fetch requests that are being read or wait for records, because each of
//! them takes memory.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use tokio::sync::{Semaphore, SemaphorePermit};
use walrus_quotas::memory::WAITING_PARTITION_BYTES;

use crate::net::accounts::{Account, in_line};

/// Those that are read, and those that wait, may each take this part of the memory budget.
const BUDGET_PART: u64 = 8;
/// A Fetch of at most this number of partitions may always wait. The cost of its connection covers that.
const FEW_PARTITIONS: usize = 8;

#[derive(Debug)]
pub(crate) struct WaitingFetches {
    partitions: AtomicUsize,
    partitions_max: u32,
    /// Has a permit for each partition that may be read now.
    reads: Semaphore,
}

/// The permission of one Fetch to wait, which ends on drop.
#[derive(Debug)]
pub(crate) struct Waiting<'a> {
    all: &'a WaitingFetches,
    partitions: usize,
}

impl WaitingFetches {
    pub(super) fn new(budget_bytes: u64) -> Self {
        let partitions_max = budget_bytes / BUDGET_PART / WAITING_PARTITION_BYTES;
        let partitions_max = u32::try_from(partitions_max).unwrap_or(u32::MAX);
        let reads = Semaphore::new(partitions_max as usize);
        Self { partitions: AtomicUsize::new(0), partitions_max, reads }
    }

    /// Waits until the node has memory to read this number of partitions. Few need no permit.
    pub(crate) async fn admit_read(
        &self,
        account: Option<&Arc<Account>>,
        partitions: usize,
    ) -> Option<SemaphorePermit<'_>> {
        if partitions <= FEW_PARTITIONS {
            return None;
        }
        let permits = u32::try_from(partitions).unwrap_or(u32::MAX).min(self.partitions_max);
        let admitted = in_line(account, self.reads.acquire_many(permits)).await;
        Some(admitted.expect("nobody closes the semaphore"))
    }

    pub(super) fn partitions(&self) -> usize {
        self.partitions.load(Relaxed)
    }

    /// `None` if the node has no memory for a wait with this number of partitions.
    pub(crate) fn admit(&self, partitions: usize) -> Option<Waiting<'_>> {
        let before = self.partitions.fetch_add(partitions, Relaxed);
        let waiting = Waiting { all: self, partitions };
        let fits =
            partitions <= FEW_PARTITIONS || before + partitions <= self.partitions_max as usize;
        fits.then_some(waiting)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.all.partitions.fetch_sub(self.partitions, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn beyond_the_limit_only_a_fetch_of_few_partitions_may_wait() {
        let all = WaitingFetches::new(1_000 * BUDGET_PART * WAITING_PARTITION_BYTES);
        let wide = all.admit(1_000).unwrap();
        assert!(all.admit(FEW_PARTITIONS + 1).is_none());
        assert!(all.admit(FEW_PARTITIONS).is_some());
        drop(wide);
        assert_eq!(all.partitions(), 0);
    }

    #[tokio::test]
    async fn beyond_the_limit_a_wide_fetch_is_read_after_the_others() {
        let all = WaitingFetches::new(1_000 * BUDGET_PART * WAITING_PARTITION_BYTES);
        let widest = all.admit_read(None, 5_000).await;
        assert!(all.admit_read(None, FEW_PARTITIONS + 1).now_or_never().is_none());
        assert!(all.admit_read(None, FEW_PARTITIONS).now_or_never().is_some());
        drop(widest);
        assert!(all.admit_read(None, 1_000).now_or_never().is_some());
    }
}
