//! The state and its simple queries.

use std::{collections::BTreeMap, sync::Arc};

use walrus_quotas::Quotas;
use walrus_security::Security;
use walrus_types::{
    ClusterId, Epoch, NodeId, OperationId, PartitionIndex, ProducerId, StorageId, TopicId,
    TopicPartition,
};

use crate::{
    bucket::{Bucket, Staged},
    deletions::Deletions,
    features::{Feature, FeatureLevel, Features},
    journal::Journal,
    limits::REPLICAS_MAX,
    link::{KEEP, Link, LinkedTopic, Links, SiteRole},
    map::Map,
    node::{Leader, Node, NodeState, ReplicaId},
    operation::Operation,
    partition::Chain,
    schemas::Schemas,
    topic::Topic,
};

/// The metadata after one entry of the log. Clones share what has not changed.
///
/// Invariants: `names` and `topics` have the same topics; `partitions` is the total of all topics;
/// each disk belongs to one node, and is in `spent` after that node was replaced; each replica's
/// node is in the cluster; `leases` counts the open segments of each leader and `held` those of each
/// replica; `features` agrees with `cluster_configs`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Metadata {
    pub(crate) applied: u64,
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) nodes: Map<NodeId, Arc<Node>>,
    /// Disks of removed nodes whose node ids are in use with other disks, with those ids.
    pub(crate) spent: Map<StorageId, NodeId>,
    /// How many open segments each leader has. Derived from the chains, so that a query need not
    /// look at all of them.
    pub(crate) leases: Map<Leader, u32>,
    /// How many open segments each node stores. Derived in the same way.
    pub(crate) held: Map<NodeId, u32>,
    pub(crate) topics: Map<TopicId, Arc<Topic>>,
    pub(crate) names: Map<Arc<str>, TopicId>,
    pub(crate) partitions: usize,
    /// The first leader epoch for the next topic with this name.
    pub(crate) tombstones: Map<Arc<str>, Epoch>,
    /// The first leader epoch for a new topic whose name has no tombstone.
    pub(crate) epoch_floor: Epoch,
    pub(crate) deletions: Deletions,
    pub(crate) cluster_configs: Arc<BTreeMap<String, String>>,
    pub(crate) group_configs: Map<String, BTreeMap<String, String>>,
    pub(crate) features: Features,
    /// Users, rules and tokens.
    pub(crate) security: Arc<Security>,
    pub(crate) quotas: Arc<Quotas>,
    pub(crate) bucket: Option<Arc<Bucket>>,
    pub(crate) staged: Staged,
    pub(crate) links: Arc<Links>,
    pub(crate) schemas: Arc<Schemas>,
    pub(crate) next_producer: ProducerId,
    /// The running operations and the last ones that ended, oldest first.
    pub(crate) operations: Map<OperationId, Arc<Operation>>,
    pub(crate) journal: Journal,
}

impl Default for Metadata {
    fn default() -> Self {
        Self {
            applied: 0,
            cluster: None,
            nodes: Map::default(),
            spent: Map::default(),
            leases: Map::default(),
            held: Map::default(),
            topics: Map::default(),
            names: Map::default(),
            partitions: 0,
            tombstones: Map::default(),
            epoch_floor: Epoch::FIRST,
            deletions: Deletions::default(),
            cluster_configs: Arc::default(),
            group_configs: Map::default(),
            features: Features::default(),
            security: Arc::default(),
            quotas: Arc::default(),
            bucket: None,
            journal: Journal::default(),
            staged: Staged::default(),
            links: Arc::default(),
            schemas: Arc::default(),
            next_producer: ProducerId(0),
            operations: Map::default(),
        }
    }
}

impl Metadata {
    /// Who changed what.
    pub const fn journal(&self) -> &Journal {
        &self.journal
    }

    /// The index of the last log entry that was applied.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// The cluster id, after the first node has registered.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    pub fn node(&self, id: NodeId) -> Option<&Arc<Node>> {
        self.nodes.get(&id)
    }

    /// The node id that a removed disk had, if that id is in use with another disk.
    pub fn spent(&self, storage: StorageId) -> Option<NodeId> {
        self.spent.get(&storage).copied()
    }

    /// All nodes by id, including removed ones.
    pub fn nodes(&self) -> &Map<NodeId, Arc<Node>> {
        &self.nodes
    }

    pub fn serving_except(&self, me: NodeId) -> impl Iterator<Item = (&NodeId, &Arc<Node>)> {
        self.nodes.iter().filter(move |(id, node)| **id != me && node.state.serves())
    }

    /// The node that has this disk.
    pub fn node_of(&self, storage: StorageId) -> Option<NodeId> {
        let mut nodes = self.nodes.iter();
        nodes.find(|(_, node)| node.storage == storage).map(|(id, _)| *id)
    }

    /// Whether the node with this disk was removed. `false` for a disk that has not registered yet.
    pub fn disk_is_removed(&self, storage: StorageId) -> bool {
        let node = self.node_of(storage).and_then(|node| self.node(node));
        self.spent(storage).is_some() || node.is_some_and(|n| n.state == NodeState::Removed)
    }

    pub fn topic(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.topics.get(&id)
    }

    pub fn topic_named(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.get(self.names.get(name)?)
    }

    /// All topics in the order of their names.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.names.iter().map(|(name, id)| {
            self.topics.get(id).unwrap_or_else(|| panic!("{name} names the topic {id}"))
        })
    }

    pub fn topics_total(&self) -> usize {
        self.topics.len()
    }

    pub fn partition(&self, of: TopicPartition) -> Option<&Arc<Chain>> {
        self.topics.get(&of.topic)?.partition(of.partition)
    }

    /// All partitions, by topic id and number.
    pub fn partitions(&self) -> impl Iterator<Item = (TopicPartition, &Arc<Chain>)> {
        self.topics.iter().flat_map(|(id, topic)| {
            let with_id =
                |(index, partition): (&PartitionIndex, _)| (place(*id, *index), partition);
            topic.partitions.iter().map(with_id)
        })
    }

    pub fn partitions_total(&self) -> usize {
        self.partitions
    }

    /// The configs that apply to all nodes.
    pub fn cluster_configs(&self) -> &BTreeMap<String, String> {
        &self.cluster_configs
    }

    /// The groups that have configs of their own.
    pub fn group_configs(&self) -> &Map<String, BTreeMap<String, String>> {
        &self.group_configs
    }

    /// A dynamic broker config: that of the node, or else that of all nodes.
    pub fn node_config(&self, node: NodeId, key: &str) -> Option<&str> {
        let own = self.node(node).and_then(|node| node.configs.get(key));
        own.or_else(|| self.cluster_configs.get(key)).map(String::as_str)
    }

    /// What may be written, because every node of the cluster can read it.
    pub fn features(&self) -> Features {
        self.features
    }

    /// The bucket, after an operator has added one.
    pub fn bucket(&self) -> Option<&Arc<Bucket>> {
        self.bucket.as_ref()
    }

    /// A leader epoch that is greater than those of all deleted topics.
    pub fn epoch_after_all(&self) -> Epoch {
        self.tombstones.iter().map(|(_, epoch)| *epoch).fold(self.epoch_floor, Epoch::max)
    }

    pub fn links(&self) -> &Links {
        &self.links
    }

    pub fn link(&self, name: &str) -> Option<&Arc<Link>> {
        self.links.by_name.get(name)
    }

    /// The mirrors of a link and its promoted topics. Looks at all topics.
    pub fn topics_of_link(&self, name: &str) -> Vec<(&Arc<Topic>, &LinkedTopic)> {
        let mut topics = Vec::new();
        for topic in self.topics() {
            if let Some(linked) = topic.linked()
                && linked.link == name
            {
                topics.push((topic, linked));
            }
        }
        topics
    }

    pub fn schemas(&self) -> &Schemas {
        &self.schemas
    }

    /// Whether a topic of this link is a mirror. Looks at all topics.
    pub fn has_mirrors(&self, link: &str) -> bool {
        self.topics().any(|topic| topic.mirrored_by() == Some(link))
    }

    /// The link whose source has the registry that clients change. No schema can be changed here
    /// meanwhile.
    pub fn schema_link(&self) -> Option<&str> {
        self.links.with_registry().find(|name| match self.links.by_name[*name].role {
            Some(role) => role != SiteRole::Active,
            None if self.features().allows(Feature::SecondSite) => self.has_mirrors(name),
            // Older nodes take a link without topics for one that is about to get its first ones.
            None => self.has_mirrors(name) || self.topics_of_link(name).is_empty(),
        })
    }

    /// Whether the topic is a mirror that deletes records when its source does, and only then.
    pub fn follows_deletions(&self, topic: &Topic) -> bool {
        topic.mirrored_by().is_some() && !self.keeps_retention(topic)
    }

    /// Whether the topic has a link that leaves its retention alone.
    pub fn keeps_retention(&self, topic: &Topic) -> bool {
        let Some(linked) = topic.linked() else { return false };
        let link = self.link(&linked.link);
        linked.demotion.keeps_retention || link.is_some_and(|link| link.settings.contains_key(KEEP))
    }

    /// For a version that is kept for long. Schemas are indexed by digest, so the versions of an
    /// import share little.
    #[must_use]
    pub fn without_schemas(&self) -> Self {
        Self { schemas: Arc::default(), ..self.clone() }
    }

    /// The client quotas.
    pub fn quotas(&self) -> &Quotas {
        &self.quotas
    }

    /// The users, rules and tokens. The pointer changes when one of them does.
    pub fn security(&self) -> &Arc<Security> {
        &self.security
    }

    /// The least producer id that was not reserved.
    pub fn next_producer(&self) -> ProducerId {
        self.next_producer
    }

    /// The running operations and the last ones that ended, oldest first.
    pub fn operations(&self) -> &Map<OperationId, Arc<Operation>> {
        &self.operations
    }

    /// Whether the leader may write: its broker epoch is the current one of its node and is not
    /// fenced.
    pub fn may_lead(&self, leader: Leader) -> bool {
        self.nodes
            .get(&leader.node)
            .is_some_and(|node| node.state.serves() && node.broker_epoch == leader.broker_epoch)
    }

    /// Whether the replica's node is in the cluster and has the same disk.
    pub fn may_store(&self, replica: ReplicaId) -> bool {
        self.nodes
            .get(&replica.node)
            .is_some_and(|node| node.storage == replica.storage && node.state != NodeState::Removed)
    }

    /// The leader epoch for the first segments of a new topic with this name.
    pub(crate) fn first_epoch(&self, name: &str) -> Epoch {
        self.tombstones.get(name).copied().unwrap_or(self.epoch_floor)
    }

    /// Counts a new open segment.
    pub(crate) fn opened(&mut self, leader: Leader, replicas: &[ReplicaId]) {
        count_up(&mut self.leases, leader);
        for replica in replicas {
            count_up(&mut self.held, replica.node);
        }
    }

    /// Counts an open segment less.
    pub(crate) fn closed(&mut self, leader: Leader, replicas: &[ReplicaId]) {
        count_down(&mut self.leases, &leader);
        for replica in replicas {
            count_down(&mut self.held, &replica.node);
        }
    }

    /// Computes `leases` and `held` from the chains.
    pub(crate) fn count_all_open(&mut self) {
        self.leases = Map::default();
        self.held = Map::default();
        for (_, partition) in self.clone().partitions() {
            self.opened(partition.open.leader, &partition.open.replicas);
        }
    }

    pub(crate) fn partition_mut(&mut self, of: TopicPartition) -> Option<&mut Chain> {
        let topic = Arc::make_mut(self.topics.get_mut(&of.topic)?);
        topic.partitions.get_mut(&of.partition).map(Arc::make_mut)
    }

    /// Checks all invariants of the whole state, except those of the schemas. They depend on nothing
    /// else, and are checked whenever they change or are decoded.
    ///
    /// # Errors
    /// The invariant that is broken.
    pub(crate) fn verify(&self) -> Result<(), &'static str> {
        if self.names.len() != self.topics.len() {
            return Err("names and topics do not agree");
        }
        let mut partitions = 0;
        for (name, id) in &self.names {
            let topic = self.topics.get(id).ok_or("a name has no topic")?;
            if topic.id != *id || topic.name != *name || topic.partitions.is_empty() {
                return Err("names and topics do not agree");
            }
            partitions += topic.partitions.len();
            for (expected, (index, partition)) in (0..).zip(&topic.partitions) {
                if *index != PartitionIndex(expected) {
                    return Err("partitions are not numbered from 0 without gaps");
                }
                if partition.chain().any(|segment| segment.key().epoch < topic.first_epoch) {
                    return Err("an epoch was used again under the same name");
                }
                let folders = self.bucket.as_ref().map_or(0, |bucket| bucket.own_number());
                if partition.sealed.iter().any(|(_, sealed)| sealed.folder > folders) {
                    return Err("a segment is in an unknown directory of the bucket");
                }
                partition.verify()?;
            }
        }
        if partitions != self.partitions {
            return Err("partitions were miscounted");
        }
        let mut counted = self.clone();
        counted.count_all_open();
        if self.leases != counted.leases || self.held != counted.held {
            return Err("open segments were miscounted");
        }
        if self.features.level() != FeatureLevel::of(&self.cluster_configs) {
            return Err("the feature level differs from the one in the configs");
        }
        self.verify_links()?;
        self.verify_nodes()?;
        self.verify_replicas()
    }

    fn verify_nodes(&self) -> Result<(), &'static str> {
        let mut storages: Vec<StorageId> = self.nodes.iter().map(|(_, n)| n.storage).collect();
        storages.sort();
        if storages.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err("two nodes have the same storage");
        }
        if storages.iter().any(|storage| self.spent.get(storage).is_some()) {
            return Err("a node has a storage that was removed");
        }
        let at_odds = |node: &Node| match node.state {
            NodeState::Active => node.drains,
            NodeState::Draining => !node.drains,
            NodeState::Fenced | NodeState::Removed => false,
        };
        if self.nodes.iter().any(|(_, node)| at_odds(node)) {
            return Err("a node's state contradicts whether it drains");
        }
        Ok(())
    }

    /// Checks that the nodes of leaders and replicas are in the cluster, and that no leader has a
    /// broker epoch that is still to come.
    fn verify_replicas(&self) -> Result<(), &'static str> {
        for (leader, _) in &self.leases {
            let node = self.nodes.get(&leader.node).ok_or("a leader is not in the cluster")?;
            if leader.broker_epoch > node.broker_epoch {
                return Err("a leader has a broker epoch that was never registered");
            }
        }
        let mut seen: Option<&[ReplicaId]> = None;
        for (_, partition) in self.partitions() {
            for segment in partition.chain() {
                let replicas = segment.replicas();
                // Neighbours mostly share one list.
                if seen.is_some_and(|seen| std::ptr::eq(seen, replicas)) {
                    continue;
                }
                if replicas.len() > REPLICAS_MAX {
                    return Err("a segment has too many replicas");
                }
                if !replicas.iter().all(|replica| self.may_store(*replica)) {
                    return Err("a replica is not in the cluster");
                }
                seen = Some(replicas);
            }
        }
        Ok(())
    }
}

fn count_up<K: Ord + Clone>(counts: &mut Map<K, u32>, key: K) {
    if let Some(count) = counts.get_mut(&key) {
        *count += 1;
    } else {
        counts.insert(key, 1);
    }
}

fn count_down<K: Ord + Clone>(counts: &mut Map<K, u32>, key: &K) {
    let count = counts.get_mut(key).expect("every open segment is counted");
    *count -= 1;
    if *count == 0 {
        counts.remove(key);
    }
}

fn place(topic: TopicId, partition: PartitionIndex) -> TopicPartition {
    TopicPartition { topic, partition }
}
