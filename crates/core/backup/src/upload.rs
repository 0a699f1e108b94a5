//! Decides which replica uploads a sealed segment.
//!
//! Every node reaches the same order from the metadata. The first replica uploads; a later one does
//! when it has nothing else to do and the segment has waited. Two uploads write the same records.

use walrus_metadata::{Chain, Metadata, ReplicaId, Sealed};
use walrus_types::{SegmentId, hash::hash_128};

/// The place of `me` in the order, from 0; `None` if it has nothing to upload. The leader of the
/// partition comes last, because it serves the clients.
pub fn turn(
    metadata: &Metadata,
    chain: &Chain,
    id: SegmentId,
    sealed: &Sealed,
    me: ReplicaId,
) -> Option<u32> {
    if sealed.folder > 0 || !sealed.replicas.contains(&me) {
        return None;
    }
    let place = |replica: ReplicaId| {
        // The hash gives each segment another order, so that the followers share the uploads.
        let numbers = [id.partition.partition.0, id.epoch.0, replica.node.0].map(i32::to_le_bytes);
        let spread = hash_128(numbers.as_flattened());
        (replica.node == chain.open().leader.node, spread)
    };
    let serves =
        |replica: &&ReplicaId| metadata.node(replica.node).is_some_and(|node| node.state.serves());
    let before = sealed.replicas.iter().filter(serves).filter(|other| place(**other) < place(me));
    u32::try_from(before.count()).ok()
}

#[cfg(test)]
mod tests {
    use walrus_testing::metadata::{apply, cluster, fence, member, seal};

    use super::*;

    /// How many segments each of the nodes 1 to 3 uploads first. Node 1 leads all.
    fn firsts(metadata: &Metadata) -> [usize; 3] {
        [1, 2, 3].map(|node| {
            let is_first = |(id, chain): &(_, &std::sync::Arc<Chain>)| {
                let (key, sealed) = chain.sealed().first().unwrap();
                turn(metadata, chain, key.of(*id), sealed, member(node)) == Some(0)
            };
            metadata.partitions().filter(is_first).count()
        })
    }

    #[test]
    fn followers_share_the_uploads_and_take_over_those_of_a_fenced_one() {
        let mut metadata = cluster(3, 40);
        seal(&mut metadata, &[1, 2, 3], &[1, 2, 3]);
        let [leader, second, third] = firsts(&metadata);
        assert!(leader == 0 && second + third == 40 && second.min(third) >= 10, "{second}");
        apply(&mut metadata, &fence(2, 1));
        assert_eq!(firsts(&metadata)[2], 40);
    }
}
