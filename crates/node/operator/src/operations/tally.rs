//! The sealed segments of each partition, summed up by their replicas. A census reads these sums,
//! so it walks only the chains that have changed.

use std::{collections::BTreeMap, sync::Arc};

use walrus_metadata::{Chain, Metadata, ReplicaId};
use walrus_types::TopicPartition;

/// Segments of a partition with the same replicas, of which the bucket has all or none.
#[derive(Debug)]
pub(super) struct Alike {
    pub(super) replicas: Arc<[ReplicaId]>,
    pub(super) is_uploaded: bool,
    pub(super) segments: u64,
    pub(super) bytes: u64,
}

/// Each partition with the chain that was summed up.
#[derive(Debug, Default)]
pub(super) struct Tally(BTreeMap<TopicPartition, (Arc<Chain>, Box<[Alike]>)>);

impl Tally {
    pub(super) fn update(&mut self, metadata: &Metadata) {
        for (id, chain) in metadata.partitions() {
            if !self.0.get(&id).is_some_and(|(known, _)| Arc::ptr_eq(known, chain)) {
                self.0.insert(id, (Arc::clone(chain), sum_up(chain)));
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

fn sum_up(chain: &Chain) -> Box<[Alike]> {
    let mut all = BTreeMap::new();
    // Segments that only the bucket has need no replica.
    for (_, sealed) in chain.sealed().iter().filter(|(_, sealed)| !sealed.replicas.is_empty()) {
        let replicas = &sealed.replicas;
        let is_uploaded = sealed.folder > 0;
        let none = || Alike { replicas: Arc::clone(replicas), is_uploaded, segments: 0, bytes: 0 };
        let alike = all.entry((replicas, is_uploaded)).or_insert_with(none);
        alike.segments += 1;
        alike.bytes += sealed.bytes;
    }
    all.into_values().collect()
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
