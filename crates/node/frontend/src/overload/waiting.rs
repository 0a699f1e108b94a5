//! Limits the partitions of the Fetch requests that wait for records, because each of them takes memory.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use walrus_quotas::memory::WAITING_PARTITION_BYTES;

/// They may take this part of the memory budget.
const BUDGET_PART: u64 = 8;
/// A Fetch of at most this number of partitions may always wait. The cost of its connection covers that.
const FEW_PARTITIONS: usize = 8;

#[derive(Debug)]
pub(crate) struct WaitingFetches {
    partitions: AtomicUsize,
    partitions_max: usize,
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
        let partitions_max = usize::try_from(partitions_max).unwrap_or(usize::MAX);
        Self { partitions: AtomicUsize::new(0), partitions_max }
    }

    pub(super) fn partitions(&self) -> usize {
        self.partitions.load(Relaxed)
    }

    /// `None` if the node has no memory for a wait with this number of partitions.
    pub(crate) fn admit(&self, partitions: usize) -> Option<Waiting<'_>> {
        let before = self.partitions.fetch_add(partitions, Relaxed);
        let waiting = Waiting { all: self, partitions };
        let fits = partitions <= FEW_PARTITIONS || before + partitions <= self.partitions_max;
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
}
