//! The sealed segments of each partition, summed up by their replicas. A census reads these sums,
//! so it walks only the chains that have changed.

use std::{collections::BTreeMap, sync::Arc};

use walrus_metadata::{Alike, Chain, Metadata};
use walrus_types::TopicPartition;

/// Each partition with the chain that was summed up.
#[derive(Debug, Default)]
pub(super) struct Tally(BTreeMap<TopicPartition, (Arc<Chain>, Box<[Alike]>)>);

impl Tally {
    pub(super) fn update(&mut self, metadata: &Metadata) {
        for (id, chain) in metadata.partitions() {
            if !self.0.get(&id).is_some_and(|(known, _)| Arc::ptr_eq(known, chain)) {
                self.0.insert(id, (Arc::clone(chain), chain.sum_by_replicas()));
            }
        }
        if self.0.len() > metadata.partitions_total() {
            self.0.retain(|id, _| metadata.partition(*id).is_some());
        }
    }

    pub(super) fn of(&self, id: TopicPartition) -> &[Alike] {
        &self.0[&id].1
    }
}

#[cfg(test)]
mod tests {
    use walrus_metadata::Command;
    use walrus_testing::metadata as fake;

    use super::*;

    #[test]
    fn the_sums_follow_rolls_and_deletions() {
        let mut metadata = fake::cluster(3, 1);
        let mut tally = Tally::default();
        let id = fake::partition(0);
        for (holders, expected) in [
            (&[1, 2, 3][..], &[(3, 1, 100)][..]),
            (&[1], &[(1, 1, 100), (3, 1, 100)]),
            (&[1, 2, 3], &[(1, 1, 100), (3, 2, 200)]),
        ] {
            fake::seal(&mut metadata, holders, &[1, 2, 3]);
            tally.update(&metadata);
            let sums = tally.of(id).iter().map(|sum| (sum.replicas.len(), sum.segments, sum.bytes));
            assert_eq!(sums.collect::<Vec<_>>(), expected);
        }
        fake::apply(&mut metadata, &Command::DeleteTopics(vec![id.topic]));
        tally.update(&metadata);
        assert!(tally.0.is_empty());
    }
}
