//! What a client or an operator asks for when it creates a topic or adds partitions.
//!
//! The rules take these types, so that the Kafka port and the admin port share them.
//! The values in them are not checked yet.

use walrus_types::NodeId;
use walrus_wire::kafka_protocol::messages::{
    BrokerId, create_partitions_request::CreatePartitionsTopic,
    create_topics_request::CreatableTopic,
};

/// A topic to create.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TopicSpec {
    pub name: String,
    /// `None` asks for the default.
    pub partitions: Option<i32>,
    /// `None` asks for the default, which alone may exceed the number of nodes.
    pub replication_factor: Option<i16>,
    /// The nodes of each partition, if the client chose them; otherwise empty.
    pub assignments: Vec<Assignment>,
    /// Names and values in the order in which they were given. Kafka's request allows a null value.
    pub configs: Vec<(String, Option<String>)>,
}

/// The nodes that a client chose for one partition of a new topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Assignment {
    pub partition: i32,
    pub nodes: Vec<NodeId>,
}

/// More partitions for a topic that exists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PartitionsSpec<'a> {
    pub topic: &'a str,
    /// The number of partitions afterwards.
    pub count: i32,
    /// The nodes of each new partition, if the client chose them.
    pub assignments: Option<Vec<Vec<NodeId>>>,
}

impl TopicSpec {
    /// A topic with the defaults of the cluster.
    pub(crate) fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            partitions: None,
            replication_factor: None,
            assignments: Vec::new(),
            configs: Vec::new(),
        }
    }
}

impl From<&CreatableTopic> for TopicSpec {
    fn from(topic: &CreatableTopic) -> Self {
        let assignments = topic.assignments.iter().map(|assignment| Assignment {
            partition: assignment.partition_index,
            nodes: nodes_of(&assignment.broker_ids),
        });
        let configs = topic.configs.iter().map(|config| {
            (config.name.as_str().to_owned(), config.value.as_deref().map(str::to_owned))
        });
        Self {
            name: topic.name.as_str().to_owned(),
            partitions: unless_default(topic.num_partitions),
            replication_factor: unless_default(topic.replication_factor),
            assignments: assignments.collect(),
            configs: configs.collect(),
        }
    }
}

impl<'a> From<&'a CreatePartitionsTopic> for PartitionsSpec<'a> {
    fn from(topic: &'a CreatePartitionsTopic) -> Self {
        let assignments = topic.assignments.as_ref().map(|assignments| {
            assignments.iter().map(|assignment| nodes_of(&assignment.broker_ids)).collect()
        });
        Self { topic: topic.name.as_str(), count: topic.count, assignments }
    }
}

/// Reads a number of partitions or a replication factor. As in Kafka, -1 asks for the default.
pub(crate) fn unless_default<T: PartialEq + From<i8>>(number: T) -> Option<T> {
    if number == T::from(-1) { None } else { Some(number) }
}

fn nodes_of(brokers: &[BrokerId]) -> Vec<NodeId> {
    brokers.iter().map(|broker| NodeId(broker.0)).collect()
}
