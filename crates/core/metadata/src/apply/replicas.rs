//! Changes of a sealed segment's replicas. Repair, drain and verification use this one command,
//! which compares and sets.

use std::sync::Arc;

use crate::{
    command::SetReplicas, metadata::Metadata, node::ReplicaId, partition::Chain,
    reply::ReplicasRefusal, segment::SegmentKey,
};

impl Metadata {
    pub(super) fn set_replicas(
        &mut self,
        sets: &[SetReplicas],
    ) -> Vec<Result<(), ReplicasRefusal>> {
        let mut last = None;
        sets.iter().map(|set| self.set_replicas_of_one(set, &mut last)).collect()
    }

    /// `last` is the list that was set last: a repair often gives many segments the same one.
    fn set_replicas_of_one(
        &mut self,
        set: &SetReplicas,
        last: &mut Option<Arc<[ReplicaId]>>,
    ) -> Result<(), ReplicasRefusal> {
        let partition = self.partition(set.partition).ok_or(ReplicasRefusal::UnknownPartition)?;
        if partition.open.key == set.segment {
            return Err(ReplicasRefusal::Open);
        }
        let sealed = partition.sealed.get(&set.segment).ok_or(ReplicasRefusal::UnknownSegment)?;
        if *sealed.replicas != *set.expected {
            return Err(ReplicasRefusal::OtherReplicas);
        }
        self.judge_replicas(&set.replicas)?;
        if !set.replicas.iter().any(|replica| sealed.replicas.contains(replica)) {
            return Err(ReplicasRefusal::NoneStays);
        }
        if let (Some(known), Some(given)) = (sealed.digest, set.digest)
            && known != given
        {
            return Err(ReplicasRefusal::OtherDigest { known, given });
        }
        let same_digest = set.digest.is_none() || sealed.digest.is_some();
        if same_digest && set.replicas == set.expected {
            return Ok(());
        }
        let replicas = last.take().filter(|list| **list == *set.replicas);
        let replicas = replicas.unwrap_or_else(|| shared(partition, set.segment, &set.replicas));
        *last = Some(Arc::clone(&replicas));
        let target = self.topic(set.partition.topic).map_or(0, |topic| topic.factor_of(partition));
        // With all its copies, the segment does not wait for absent members any more.
        let is_whole = set.replicas.len() >= usize::from(target);
        let partition = self.partition_mut(set.partition).expect("it was looked up above");
        partition.set_replicas(set.segment, replicas, set.digest);
        partition
            .retain_unconfirmed(set.segment, |member| !is_whole && !set.replicas.contains(&member));
        Ok(())
    }
}

/// Returns `replicas` as a list that the segment itself, its neighbours or the open segment already
/// have, if there is one.
fn shared(partition: &Chain, at: SegmentKey, replicas: &[ReplicaId]) -> Arc<[ReplicaId]> {
    let own = partition.sealed.last_where(|key| *key <= at);
    let before = partition.sealed.last_where(|key| *key < at);
    let near = [own, before].into_iter().flatten().map(|(_, sealed)| &sealed.replicas);
    let mut near = near.chain([&partition.open.replicas]);
    near.find(|list| ***list == *replicas).map_or_else(|| replicas.into(), Arc::clone)
}
