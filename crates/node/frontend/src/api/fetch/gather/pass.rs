//! One pass over the partitions of a Fetch.
//!
//! Partitions in memory are read one after the other, and each may use what the earlier ones have left
//! of the response. Once a read has had to wait, the next ones probably will too. They are then read
//! together, so that the disk, other nodes or the bucket work on several at once.

use std::pin::pin;

use futures::{FutureExt as _, future::join_all};
use walrus_broker::pool::Charge;

use super::{Gathering, Key, PartitionRead, PartitionRequest, ReadPass};

/// The most partitions that one Fetch reads together. Each may occupy a thread.
const TOGETHER_MAX: usize = 8;

impl Gathering {
    pub(super) async fn pass(&self, wanted: &[(Key, PartitionRequest)]) -> ReadPass {
        let mut pass = ReadPass {
            found: Vec::with_capacity(wanted.len()),
            total: 0,
            is_due: false,
            charges: vec![],
            has_dropped_records: false,
        };
        let mut has_waited = false;
        let mut has_large_batches = false;
        let mut is_full = false;
        while let rest @ [next, ..] = &wanted[pass.found.len()..] {
            let left = if is_full { 0 } else { self.bytes_max.saturating_sub(pass.total) };
            // The first partition with records may exceed the limits, so it is read alone. So are
            // large batches, because nobody knows in advance how much of the response they need.
            let first = pass.total == 0;
            let may_join = has_waited && !first && !has_large_batches;
            let limits = rest.iter().map(|(_, wanted)| wanted.bytes_max);
            let count = if may_join { fitting_together(limits, left) } else { 1 };
            if count == 1 {
                let read;
                (read, has_waited) = noting_wait(self.read_partition(next, left, first)).await;
                has_large_batches |= read.0.has_large_batch();
                // Otherwise each further partition might read a batch only to drop it.
                is_full |= read.0.did_not_fit() && left <= self.bytes_max / 2;
                pass.add(read);
                continue;
            }
            let share = left / count;
            let together = rest[..count].iter().map(|one| self.read_partition(one, share, false));
            let reads;
            (reads, has_waited) = noting_wait(join_all(together)).await;
            for read in reads {
                has_large_batches |= read.0.has_large_batch();
                pass.add(read);
            }
        }
        pass
    }
}

impl PartitionRead {
    fn did_not_fit(&self) -> bool {
        self.outcome.as_ref().is_ok_and(|records| records.did_not_fit)
    }

    /// Whether it has met a batch beyond its own limit, or beyond the room in the response.
    fn has_large_batch(&self) -> bool {
        let total = self.outcome.as_ref().map_or(0, |records| records.total);
        total > self.wanted.bytes_max || self.did_not_fit()
    }
}

impl ReadPass {
    fn add(&mut self, (read, charge): (PartitionRead, Option<Charge>)) {
        match &read.outcome {
            Ok(records) => {
                self.total += records.total;
                self.is_due |= records.nearer.is_some() || records.has_more;
            }
            Err(_) => self.is_due = true,
        }
        self.charges.extend(charge);
        self.found.push(read);
    }
}

/// How many partitions with these `limits` can share `left` bytes equally, and still get all that they
/// ask for. The result is at least 1.
fn fitting_together(limits: impl Iterator<Item = usize>, left: usize) -> usize {
    let mut count = 0;
    let mut greatest = 0;
    for limit in limits.take(TOGETHER_MAX) {
        greatest = greatest.max(limit);
        if greatest > left / (count + 1) {
            break;
        }
        count += 1;
    }
    count.max(1)
}

/// Also returns whether `work` had to wait.
async fn noting_wait<T>(work: impl Future<Output = T>) -> (T, bool) {
    let mut work = pin!(work);
    match work.as_mut().now_or_never() {
        Some(output) => (output, false),
        None => (work.await, true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_read_together_only_while_each_can_get_all_that_it_asks_for() {
        for (limits, left, expected) in [
            (&[10; 20][..], 1_000, TOGETHER_MAX),
            (&[10; 20], 39, 3),
            (&[10, 10, 500, 10], 1_000, 2),
            (&[10; 2], 1_000, 2),
            (&[10; 2], 0, 1),
        ] {
            assert_eq!(fitting_together(limits.iter().copied(), left), expected, "{limits:?}");
        }
    }
}
