//! The differences between two metadata versions, for snapshots with `since`.

use std::collections::{BTreeMap, BTreeSet};

use walrus_metadata::{Difference, Leader, Metadata};
use walrus_types::{NodeId, PartitionIndex, TopicId, TopicPartition};

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Changed {
    /// Changed topics with their changed partitions.
    pub(super) topics: BTreeMap<TopicId, BTreeSet<PartitionIndex>>,
    /// Whether an operation started or ended.
    pub(super) operations: bool,
    /// Names of deleted topics, and of new ones that are sent completely. Another topic of the same
    /// name may have existed in between.
    pub(super) gone: BTreeSet<String>,
}

impl Changed {
    fn partition(&mut self, at: TopicPartition) {
        self.topics.entry(at.topic).or_default().insert(at.partition);
    }
}

/// The changes from `old` to `now`. `None` if `now` does not know enough about the time in between.
pub(super) fn since(now: &Metadata, old: &Metadata) -> Option<Changed> {
    let mut changed = Changed::default();
    let freed = now.names_freed(old)?;
    changed.gone.extend(freed.iter().map(ToString::to_string));
    let mut nodes: BTreeSet<NodeId> = BTreeSet::new();
    for difference in now.diff(old) {
        match difference {
            Difference::Node(id) => {
                nodes.insert(id);
            }
            // The cluster's retention settings apply to every topic.
            Difference::ClusterConfigs => {
                for topic in now.topics() {
                    changed.topics.entry(topic.id).or_default();
                }
            }
            Difference::Operation(_) => changed.operations = true,
            // Snapshots have neither users nor rules.
            Difference::Security => {}
            Difference::TopicAdded(id) => {
                changed.topics.entry(id).or_default();
                changed.gone.extend(now.topic(id).map(|topic| topic.name.to_string()));
            }
            Difference::TopicConfigs(id) => {
                changed.topics.entry(id).or_default();
            }
            Difference::TopicRemoved(topic) => {
                changed.gone.insert(topic.name.to_string());
            }
            Difference::Partition(place) => changed.partition(place),
        }
    }
    if !nodes.is_empty() {
        // The change may affect whether the leaders of partitions serve.
        let differs = |leader: Leader| {
            let serves = |of: &Metadata| of.node(leader.node).is_some_and(|n| n.state.serves());
            nodes.contains(&leader.node)
                && (now.may_lead(leader) != old.may_lead(leader) || serves(now) != serves(old))
        };
        for (place, _) in now.led_by(differs) {
            changed.partition(place);
        }
    }
    Some(changed)
}
