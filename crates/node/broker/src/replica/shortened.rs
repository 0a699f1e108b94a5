//! Finds the only replicas that lack records which they had while they were open.
//!
//! No node can bring these records back, and their partitions cannot continue without a decision.
//! So this node gives them up by itself, unless the bucket has them. The record of ends lasts until
//! the file is sealed, so a restart finds such a segment again.
//!
//! An open segment whose file is too short is sealed first. The scrubber asks for that.

use std::{collections::BTreeSet, sync::Arc};

use walrus_metadata::{Chain, SegmentKey};
use walrus_types::{SegmentId, TopicPartition};

use super::{Replicas, jobs::blocking};

impl Replicas {
    /// Notes the sealed segments that were shortened before the last stop. Returns the partitions
    /// whose open segment may have lost records without a trace, which a load then cuts. Blocks on
    /// the disk.
    pub fn find_shortened(&self) -> Vec<TopicPartition> {
        let metadata = self.state();
        let mut partitions = Vec::new();
        for (partition, chain) in metadata.partitions() {
            let open = chain.open();
            let is_left_here = *open.replicas == [self.me] && metadata.is_left_to_its_node(chain);
            if is_left_here && self.store.may_be_short(open.key.of(partition)) {
                partitions.push(partition);
            }
            let mut next = open.key;
            while let Some((key, _)) = chain.sealed().last_where(|key| *key < next)
                && self.is_only_member(chain, *key)
                && let Some(reached) = self.store.reached(key.of(partition))
            {
                let id = key.of(partition);
                if self.store.segment(id).load().is_ok_and(|extent| extent.end < reached.end) {
                    self.note_shortened(id);
                }
                next = *key;
            }
        }
        partitions
    }

    /// Notes a sealed segment that lacks records which it had while it was open.
    pub(crate) fn note_shortened(&self, id: SegmentId) {
        self.shortened.lock().insert(id);
    }

    /// The sealed segments whose missing records are to be given up.
    pub async fn shortened(self: &Arc<Self>) -> BTreeSet<SegmentId> {
        let mut noted = self.shortened.lock().clone();
        if noted.is_empty() {
            return noted;
        }
        let replicas = Arc::clone(self);
        let checked = blocking(move || {
            for id in noted.extract_if(.., |id| !replicas.is_shortened(*id)) {
                replicas.shortened.lock().remove(&id);
            }
            noted
        });
        checked.await.unwrap_or_default()
    }

    /// Blocks on the disk.
    fn is_shortened(&self, id: SegmentId) -> bool {
        let key = SegmentKey::from(id);
        let Some(chain) = self.chain(id.partition) else { return false };
        let Some(sealed) = chain.sealed().get(&key) else { return false };
        // An operator decides about the segments of a failed disk.
        if !self.is_only_member(&chain, key) || sealed.folder > 0 || self.store.loss(id).is_some() {
            return false;
        }
        let records_end = chain.gap_at_end(key).map_or(sealed.end, |gap| gap.from);
        // A segment that cannot be read now stays in the list.
        let extent = self.store.segment(id).load().ok();
        extent.is_none_or(|extent| extent.end < records_end)
    }

    pub(super) fn is_only_member(&self, chain: &Chain, key: SegmentKey) -> bool {
        chain.members(key) == [self.me]
    }
}
