//! A partition that the checks look at, and what the metadata says about it.

use std::{fmt, rc::Rc, sync::Arc};

use walrus_metadata::{Chain, Metadata, SegmentKey};
use walrus_types::{ClusterId, Offset, PartitionIndex, TopicId, TopicPartition};

use crate::{cluster::Cluster, node::Node, run::Run, scenario::Topic};

#[derive(Debug, Clone)]
pub(super) struct Partition {
    pub(super) topic: Topic,
    pub(super) index: i32,
}

/// A partition in one version of the metadata.
#[derive(Clone)]
pub(super) struct View {
    pub(super) metadata: Arc<Metadata>,
    pub(super) id: TopicPartition,
    pub(super) chain: Arc<Chain>,
}

/// An offset has the same record for as long as this stays the same. Every cut changes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Lineage {
    cluster: Option<ClusterId>,
    topic: TopicId,
    /// The segments with a loss or a gap.
    lost: Vec<SegmentKey>,
    /// The offsets at which a restore, a fork or a recovery has continued the log.
    continued_at: Vec<Offset>,
}

impl Partition {
    pub(super) fn of_scenario(run: &Run) -> Vec<Self> {
        run.scenario.topics.iter().flat_map(Self::of_topic).collect()
    }

    pub(super) fn of_topic(topic: &Topic) -> Vec<Self> {
        (0..topic.partitions).map(|index| Self { topic: topic.clone(), index }).collect()
    }

    /// `None` if no node serves, or the partition does not exist.
    pub(super) async fn view(&self, cluster: &Cluster) -> Option<View> {
        self.view_in(cluster.metadata().await?)
    }

    pub(super) async fn view_of(&self, node: &Node) -> Option<View> {
        self.view_in(node.inspect(|operator| async move { operator.broker.metadata() }).await?)
    }

    pub(super) fn view_in(&self, metadata: Arc<Metadata>) -> Option<View> {
        let topic = metadata.topic_named(&self.topic.name)?.id;
        let id = TopicPartition { topic, partition: PartitionIndex(self.index) };
        let chain = Arc::clone(metadata.partition(id)?);
        Some(View { metadata, id, chain })
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.topic.name, self.index)
    }
}

impl View {
    pub(super) fn leader(&self, cluster: &Cluster) -> Result<Rc<Node>, String> {
        let id = self.chain.open().leader.node;
        let running = cluster.node(id).filter(|node| node.is_running());
        running.ok_or_else(|| format!("its leader {id} does not run"))
    }

    /// Whether neither compaction nor a gap has replaced this segment.
    pub(super) fn is_original(&self, key: SegmentKey) -> bool {
        key.revision == 0 && self.chain.gaps().get(&key).is_none()
    }

    pub(super) fn is_original_at(&self, offset: Offset) -> bool {
        self.chain.segment_at(offset).is_some_and(|segment| self.is_original(segment.key()))
    }

    pub(super) fn lineage(&self) -> Lineage {
        let chain = &self.chain;
        let losses = chain.losses().iter().map(|(key, _)| *key);
        let gaps = chain.gaps().iter().map(|(key, _)| *key);
        let inherited = chain.inherited().iter().map(|inherited| inherited.end);
        Lineage {
            cluster: self.metadata.cluster(),
            topic: self.id.topic,
            lost: losses.chain(gaps).collect(),
            continued_at: inherited.chain(chain.link_cut()).collect(),
        }
    }
}

impl Lineage {
    pub(super) fn has_cut(&self) -> bool {
        !self.lost.is_empty() || !self.continued_at.is_empty()
    }
}
