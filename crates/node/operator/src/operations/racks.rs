//! How the replicas of segments lie in racks, for the census.

use std::collections::BTreeMap;

use walrus_broker::nodes::{self, NodeReports};
use walrus_controller::placement::Nodes;
use walrus_metadata::{Metadata, NodeState, Open, ReplicaId};
use walrus_types::{NodeId, TimestampMs};

pub(super) struct Racks<'a> {
    metadata: &'a Metadata,
    nodes: Nodes,
    /// For each rack, the number of nodes outside of it.
    outside: BTreeMap<&'a str, usize>,
    /// A cluster has far fewer sets of replicas than segments.
    judged: BTreeMap<&'a [ReplicaId], bool>,
}

impl<'a> Racks<'a> {
    pub(super) fn of(metadata: &'a Metadata) -> Self {
        let members = metadata.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed);
        let racks: Vec<Option<&str>> = members.map(|(_, node)| node.rack.as_deref()).collect();
        let outside = |rack| (rack, racks.iter().filter(|other| **other != Some(rack)).count());
        let outside = racks.iter().flatten().copied().map(outside).collect();
        let nodes = nodes::nodes(metadata, &NodeReports::default(), TimestampMs::NONE);
        Self { metadata, nodes, outside, judged: BTreeMap::new() }
    }

    /// Whether balance or repair will move one of these replicas to another rack.
    pub(super) fn is_crowded(&mut self, replicas: &'a [ReplicaId]) -> bool {
        !self.outside.is_empty()
            && *self.judged.entry(replicas).or_insert_with(|| self.nodes.is_crowded(replicas))
    }

    /// The racks without which a partition could not be written. One that has the leader and a
    /// write quorum may have records alone, so the segment cannot be sealed without it.
    pub(super) fn needed_by(
        &self,
        open: &Open,
        min_insync: usize,
    ) -> impl Iterator<Item = &'a str> {
        let rack = |node: NodeId| self.metadata.node(node)?.rack.as_deref();
        let of_leader = rack(open.leader.node);
        let beside = open.replicas.iter().filter(|replica| rack(replica.node) == of_leader).count();
        let has_quorum = if beside >= usize::from(open.write_quorum) { of_leader } else { None };
        let needed = self
            .outside
            .iter()
            .filter(move |(rack, outside)| Some(**rack) == has_quorum || **outside < min_insync);
        needed.map(|(rack, _)| *rack)
    }
}

#[cfg(test)]
mod tests {
    use walrus_testing::metadata as fake;

    use crate::operations::census;

    #[test]
    fn the_census_counts_crowded_segments_and_the_partitions_that_need_a_rack() {
        for (racks, replicas, min_insync, crowded, needed) in [
            ("abca", &[1, 2, 3][..], 2, 0, ""),
            ("abca", &[1, 2, 4], 2, 2, "a"),
            ("abca", &[2, 1, 4], 2, 2, ""),
            ("aba", &[1, 2, 3], 1, 0, "a"),
            ("abc", &[2], 1, 0, "b"),
            ("abc", &[1, 2, 3], 3, 0, "abc"),
            ("---", &[1], 1, 0, ""),
        ] {
            let mut metadata = fake::in_racks(racks);
            fake::add_topic(&mut metadata, fake::partition(0).topic, replicas, 1);
            fake::seal(&mut metadata, replicas, replicas);
            let census = census::take(&metadata, |_| min_insync);
            let found: String = census.affected.needing_rack.into_keys().collect();
            assert_eq!(
                (census.segments.crowded, &*found),
                (crowded, needed),
                "{racks} {replicas:?}"
            );
        }
    }
}
