//! The rules of Kafka's admin requests, for the admin port, so that both ports accept the same.

use walrus_admin_api::{definition::TopicDefinition, edit::Values};
use walrus_config::dynamic::Settings;
use walrus_metadata::{Command, Metadata, Placement, Reply, Topic};
use walrus_types::TopicId;
use walrus_wire::kafka_protocol::{
    messages::{
        TopicName,
        create_partitions_request::CreatePartitionsTopic,
        create_topics_request::{CreatableTopic, CreatableTopicConfig},
    },
    protocol::StrBytes,
};

pub use super::configs::Resource;
use super::{
    configs::{self, change, node_configs},
    topics::place::{PartitionsToPlace, place},
    topics::{
        add_partitions, check_together, creation,
        plan::{PARTITIONS_PER_REQUEST_MAX, Planner},
    },
};
use crate::{Frontend, codes::Refusal};

/// A topic to create, with its name.
pub type NewTopic = (String, TopicDefinition);

/// The first refusal in the reply to a command that an operator has asked for.
///
/// # Errors
/// That refusal.
pub fn accepted(reply: Reply) -> Result<(), Refusal> {
    match reply {
        Reply::ConfigsSet(all) => Ok(all.into_iter().collect::<Result<(), _>>()?),
        Reply::QuotasSet(all) => Ok(all.into_iter().collect::<Result<(), _>>()?),
        Reply::Assigned(all) => Ok(all.into_iter().collect::<Result<(), _>>()?),
        Reply::SecurityChanged(all) => Ok(all.iter().try_for_each(|one| one.as_ref().map(drop))?),
        Reply::SchemasChanged(result) => result.map_err(|why| Refusal::invalid(why.to_string())),
        Reply::LinkChanged(result) => result.map_err(|why| Refusal::invalid(why.to_string())),
        // Only a topic that is gone already is refused.
        Reply::TopicsDeleted(_) => Ok(()),
        other => Err(Refusal::unexpected(&other)),
    }
}

/// For each topic, why it cannot be created.
pub fn check_topics(
    metadata: &Metadata,
    settings: &Settings,
    topics: &[NewTopic],
) -> Vec<Result<(), Refusal>> {
    let defaults = &settings.config.topics;
    let mut results = Vec::new();
    for request in requests(settings, topics) {
        let mut planner = Planner::new(metadata, defaults.partitions, 1);
        results.extend(request.iter().map(|topic| {
            check_together(metadata, &settings.topics, &planner.plan(topic)?.configs)
        }));
    }
    results
}

/// # Errors
/// Why the topic cannot have this many partitions.
pub fn check_partitions(metadata: &Metadata, topic: &Topic, count: i32) -> Result<(), Refusal> {
    add_partitions::judge(metadata, topic, &partitions(&topic.name, count)).map(drop)
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn partitions(topic: &str, count: i32) -> CreatePartitionsTopic {
    CreatePartitionsTopic::default()
        .with_name(TopicName(text(topic)))
        .with_count(count)
        .with_assignments(None)
}

/// The topics as requests that stay within their limit.
fn requests(settings: &Settings, topics: &[NewTopic]) -> Vec<Vec<CreatableTopic>> {
    let defaults = &settings.config.topics;
    let mut requests = Vec::<Vec<_>>::new();
    let mut sum = 0;
    for (name, TopicDefinition { partitions, replication_factor, config }) in topics {
        let partitions = partitions.unwrap_or(defaults.partitions);
        // Only the default may exceed the number of nodes.
        let factor = replication_factor.filter(|it| *it != defaults.replication_factor);
        let configs = config.iter().map(|(name, value)| {
            CreatableTopicConfig::default().with_name(text(name)).with_value(Some(text(value)))
        });
        let topic = CreatableTopic::default()
            .with_name(TopicName(text(name)))
            .with_num_partitions(partitions)
            .with_replication_factor(factor.unwrap_or(-1))
            .with_configs(configs.collect());
        let more = usize::try_from(partitions).unwrap_or(0);
        sum += more;
        match requests.last_mut() {
            Some(last) if sum <= PARTITIONS_PER_REQUEST_MAX => last.push(topic),
            _ => {
                sum = more;
                requests.push(vec![topic]);
            }
        }
    }
    requests
}

impl Frontend {
    /// The command that changes configs.
    ///
    /// # Errors
    /// As IncrementalAlterConfigs. A name that is to be removed must be a known one too.
    pub fn configs_command(
        &self,
        known: (&Metadata, &Settings),
        resource: &Resource<'_>,
        values: &Values,
    ) -> Result<Command, Refusal> {
        for name in values.keys() {
            match resource {
                Resource::Node(_) | Resource::Loggers(_) => drop(node_configs::stored_name(name)?),
                Resource::Group(_) => {
                    drop(walrus_config::group::GroupConfig::default().entry(name)?);
                }
                Resource::Topic(_) if walrus_config::topic::entry(name).is_some() => {}
                Resource::Topic(_) => {
                    return Err(Refusal::invalid(format!("topics have no config {name}")));
                }
            }
        }
        // The operations are 0 to set and 1 to delete.
        let given = values
            .iter()
            .map(|(name, value)| (name.as_str(), i8::from(value.is_none()), value.as_deref()));
        configs::command(self, known, resource, |set, rules| change::alter(set, rules, given))
    }

    /// Places `more` partitions for a topic that has `has`. Returns them with its replication factor.
    ///
    /// # Errors
    /// There are too few nodes.
    pub fn place_partitions(
        &self,
        topic: TopicId,
        has: usize,
        more: u16,
    ) -> Result<(Vec<Placement>, u8), Refusal> {
        let settings = self.broker.settings();
        let (target, min_insync) = match self.broker.topic_by_id(topic) {
            Some(known) => (known.topic.replicas_target, known.config.min_insync_replicas),
            None => (
                u8::try_from(settings.config.topics.replication_factor).unwrap_or(1),
                settings.topics.min_insync_replicas,
            ),
        };
        let wanted =
            PartitionsToPlace { topic, has, more: more.into(), target, min_insync, assigned: &[] };
        Ok((place(&self.broker.nodes(), wanted)?, target))
    }

    /// Proposes a command.
    ///
    /// # Errors
    /// A part of it was refused, or its outcome is unknown.
    pub async fn carry_out(&self, command: &Command) -> Result<(), Refusal> {
        accepted(self.broker.raft.propose(command).await?)
    }

    /// # Errors
    /// The first that a topic has. Others may have been created.
    pub async fn create_topics(&self, topics: &[NewTopic]) -> Result<(), Refusal> {
        for request in requests(&self.broker.settings(), topics) {
            creation::create(&self.broker, &request, false)
                .await
                .into_iter()
                .try_for_each(|one| one.map(drop))?;
        }
        Ok(())
    }

    /// # Errors
    /// As CreatePartitions.
    pub async fn add_partitions(&self, topic: &str, count: i32) -> Result<(), Refusal> {
        add_partitions::add(self, &partitions(topic, count), false, &mut 0).await
    }
}
