//! Topics and their configs.

use std::collections::BTreeMap;

use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        BrokerId, CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, TopicName,
        create_partitions_request::CreatePartitionsTopic,
        create_topics_request::{CreatableTopic, CreatableTopicConfig},
        metadata_response::{MetadataResponsePartition, MetadataResponseTopic},
    },
    protocol::StrBytes,
};

use crate::{client::Client, cluster::Overview, configs::Configured, error::Error};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    pub name: String,
    /// Whether the cluster stores its own data in it.
    pub is_internal: bool,
    /// Nil before Kafka 2.8.
    pub id: uuid::Uuid,
    /// In the order of their indexes.
    pub partitions: Vec<Partition>,
}

impl Topic {
    /// The length of the shortest list of replicas. Others are longer during a reassignment, or have a
    /// further replica. `None` without partitions.
    #[must_use]
    pub fn replication_factor(&self) -> Option<usize> {
        self.partitions.iter().map(|partition| partition.replicas.len()).min()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Partition {
    pub index: i32,
    pub leader: Option<i32>,
    /// -1 if the cluster has none.
    pub leader_epoch: i32,
    pub replicas: Vec<i32>,
    /// The in-sync replicas.
    pub in_sync: Vec<i32>,
}

/// A topic to create. `None` means the cluster's default.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NewTopic {
    pub name: String,
    /// The number of partitions.
    pub partitions: Option<i32>,
    pub replication_factor: Option<i16>,
    /// Configs that differ from the defaults.
    pub configs: BTreeMap<String, String>,
}

/// A config of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    pub name: String,
    /// `None` for a secret.
    pub value: Option<String>,
    /// Whether it is set for the topic. Otherwise the value is a default.
    pub is_set: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigChange {
    pub name: String,
    /// `None` returns to the default.
    pub value: Option<String>,
}

impl Config {
    /// Name, value, and whether it is set for the topic; `None` for a secret.
    pub fn parts(&self) -> Option<(&str, &str, bool)> {
        Some((&self.name, self.value.as_deref()?, self.is_set))
    }
}

pub(crate) fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn about(topic: &str) -> String {
    format!("topic {topic}")
}

impl Client {
    /// All topics, by name.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn topics(&self) -> Result<Vec<Topic>, Error> {
        Ok(self.cluster().await?.1)
    }

    /// The id of the cluster, and all its topics by name.
    pub async fn cluster(&self) -> Result<(String, Vec<Topic>), Error> {
        let (overview, topics) = self.overview_with_topics().await?;
        Ok((overview.cluster_id, topics))
    }

    /// The brokers and all topics by name, from one request.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn overview_with_topics(&self) -> Result<(Overview, Vec<Topic>), Error> {
        let response = self.metadata(None, false).await?;
        let mut topics: Vec<Topic> = response.topics.iter().filter_map(read).collect();
        topics.sort_by(|a, b| a.name.cmp(&b.name));
        Ok((Overview::of(&response), topics))
    }

    /// Describes one topic.
    ///
    /// # Errors
    /// [`Error`]; `UNKNOWN_TOPIC_OR_PARTITION` if the topic does not exist.
    pub async fn topic(&self, name: &str) -> Result<Topic, Error> {
        self.described(name, false).await
    }

    /// A topic. If it does not exist, the cluster creates it, provided that
    /// `auto.create.topics.enable` allows this.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn topic_or_created(&self, name: &str) -> Result<Topic, Error> {
        let mut retry = self.retry();
        loop {
            match self.described(name, true).await {
                // A new topic has no leaders for a moment. An unreachable cluster is not retried.
                Err(why) if !why.is_unreachable() => retry.pause(why).await?,
                found => return found,
            }
        }
    }

    async fn described(&self, name: &str, create: bool) -> Result<Topic, Error> {
        let response = self.metadata(Some(&[name]), create).await?;
        let topic = response.topics.first().ok_or_else(|| Error::missing(about(name)))?;
        Error::check(topic.error_code, None, || about(name))?;
        read(topic).ok_or_else(|| Error::missing(about(name)))
    }

    /// Creates a topic. With `validate_only`, only checks whether that would succeed.
    ///
    /// # Errors
    /// [`Error`]; `TOPIC_ALREADY_EXISTS` if the name is in use.
    pub async fn create_topic(&self, new: &NewTopic, validate_only: bool) -> Result<(), Error> {
        let config = |(name, value): (&String, &String)| {
            CreatableTopicConfig::default().with_name(text(name)).with_value(Some(text(value)))
        };
        let topic = CreatableTopic::default()
            .with_name(TopicName(text(&new.name)))
            .with_num_partitions(new.partitions.unwrap_or(-1))
            .with_replication_factor(new.replication_factor.unwrap_or(-1))
            .with_configs(new.configs.iter().map(config).collect());
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(self.timeout_ms())
            .with_validate_only(validate_only);
        let mut repeated = false;
        let mut retry = self.retry();
        loop {
            let created = self.ask_any(&request).await.and_then(|response| {
                let result = response.topics.first();
                let result = result.ok_or_else(|| Error::missing(about(&new.name)))?;
                Error::check(result.error_code, result.error_message.as_deref(), || {
                    about(&new.name)
                })
            });
            match created {
                Ok(()) => return Ok(()),
                // The first request created it, and its response was lost.
                Err(why) if repeated && why.code() == Some(ResponseError::TopicAlreadyExists) => {
                    return Ok(());
                }
                Err(why) => {
                    repeated = !validate_only;
                    retry.pause(why).await?;
                }
            }
        }
    }

    /// Adds partitions to a topic until it has `count`.
    ///
    /// # Errors
    /// [`Error`]; `INVALID_PARTITIONS` if it already has as many.
    pub async fn add_partitions(
        &self,
        topic: &str,
        count: i32,
        validate_only: bool,
    ) -> Result<(), Error> {
        let growth = CreatePartitionsTopic::default()
            .with_name(TopicName(text(topic)))
            .with_count(count)
            .with_assignments(None);
        let request = CreatePartitionsRequest::default()
            .with_topics(vec![growth])
            .with_timeout_ms(self.timeout_ms())
            .with_validate_only(validate_only);
        let response = self.ask_any(&request).await?;
        let result = response.results.first().ok_or_else(|| Error::missing(about(topic)))?;
        Error::check(result.error_code, result.error_message.as_deref(), || about(topic))
    }

    /// Deletes a topic with all its records.
    ///
    /// # Errors
    /// [`Error`]; `UNKNOWN_TOPIC_OR_PARTITION` if it does not exist.
    pub async fn delete_topic(&self, topic: &str) -> Result<(), Error> {
        let request = DeleteTopicsRequest::default()
            .with_topic_names(vec![TopicName(text(topic))])
            .with_timeout_ms(self.timeout_ms());
        let response = self.ask_any(&request).await?;
        let result = response.responses.first().ok_or_else(|| Error::missing(about(topic)))?;
        Error::check(result.error_code, result.error_message.as_deref(), || about(topic))
    }

    /// The configs of a topic, by name.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn topic_configs(&self, topic: &str) -> Result<Vec<Config>, Error> {
        self.configs(Configured::Topic(topic)).await
    }

    /// Changes configs of a topic. The other ones stay as they are.
    ///
    /// # Errors
    /// [`Error`]; `INVALID_CONFIG` if one of them is invalid. Then none is changed.
    pub async fn alter_topic(
        &self,
        topic: &str,
        changes: &[ConfigChange],
        validate_only: bool,
    ) -> Result<(), Error> {
        self.alter_configs(Configured::Topic(topic), changes, validate_only).await
    }

    pub async fn set_group_configs(
        &self,
        group: &str,
        configs: &BTreeMap<String, String>,
    ) -> Result<(), Error> {
        let changes = configs
            .iter()
            .map(|(name, value)| ConfigChange { name: name.clone(), value: Some(value.clone()) });
        self.alter_configs(Configured::Group(group), &changes.collect::<Vec<_>>(), false).await
    }

    /// The time limit for the node. It is shorter than this client's, so that the response arrives
    /// in time.
    pub(crate) fn timeout_ms(&self) -> i32 {
        i32::try_from(self.limits().answer.as_millis() * 4 / 5).unwrap_or(i32::MAX)
    }
}

/// A topic of the metadata; `None` without a name.
fn read(topic: &MetadataResponseTopic) -> Option<Topic> {
    let mut partitions: Vec<Partition> = topic.partitions.iter().map(partition).collect();
    partitions.sort_by_key(|partition| partition.index);
    let name = topic.name.as_ref()?.to_string();
    Some(Topic { name, id: topic.topic_id, is_internal: topic.is_internal, partitions })
}

fn partition(partition: &MetadataResponsePartition) -> Partition {
    let nodes = |nodes: &[BrokerId]| nodes.iter().map(|node| node.0).collect();
    Partition {
        index: partition.partition_index,
        leader_epoch: partition.leader_epoch,
        leader: Some(partition.leader_id.0).filter(|leader| *leader >= 0),
        replicas: nodes(&partition.replica_nodes),
        in_sync: nodes(&partition.isr_nodes),
    }
}
