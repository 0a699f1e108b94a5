//! Offers the rules of Kafka's admin requests to the admin port.
//!
//! Each function calls the same rules as the handler of the Kafka request, so that both ports
//! accept the same changes.

use walrus_admin_api::{definition::TopicDefinition, edit::Values};
use walrus_config::{dynamic::Settings, group::GroupConfig};
use walrus_metadata::{Command, Metadata, Placement, Reply, Topic};
use walrus_types::TopicId;

pub use super::configs::Resource;
use super::{
    configs::{
        self,
        change::{self, Operation},
        node_configs,
    },
    topics::place::{PartitionsToPlace, place},
    topics::{
        add_partitions, check_together, creation,
        plan::{PARTITIONS_PER_REQUEST_MAX, Planner},
        spec::{PartitionsSpec, TopicSpec, unless_default},
    },
};
use crate::{Frontend, codes::Refusal};

/// A topic to create, with its name.
pub type NewTopic = (String, TopicDefinition);

/// Checks that the metadata has accepted all parts of a command that an operator has asked for.
///
/// # Errors
/// The first refusal in the reply.
pub fn accepted(reply: Reply) -> Result<(), Refusal> {
    match reply {
        Reply::ConfigsSet(results) => first_refusal(results),
        Reply::QuotasSet(results) => first_refusal(results),
        Reply::Assigned(results) => first_refusal(results),
        Reply::SecurityChanged(results) => first_refusal(results.iter().map(Result::as_ref)),
        Reply::SchemasChanged(result) => result.map_err(|why| Refusal::invalid(why.to_string())),
        Reply::LinkChanged(result) => result.map_err(|why| Refusal::invalid(why.to_string())),
        // A deletion is refused only if the topic is gone already, which is what the operator wants.
        Reply::TopicsDeleted(_) => Ok(()),
        other => Err(Refusal::unexpected(&other)),
    }
}

fn first_refusal<T, E: Into<Refusal>>(
    results: impl IntoIterator<Item = Result<T, E>>,
) -> Result<(), Refusal> {
    match results.into_iter().find_map(Result::err) {
        Some(why) => Err(why.into()),
        None => Ok(()),
    }
}

/// Checks for each topic whether it can be created. The results are in the order of `topics`.
pub fn check_topics(
    metadata: &Metadata,
    settings: &Settings,
    topics: &[NewTopic],
) -> Vec<Result<(), Refusal>> {
    let defaults = &settings.config.topics;
    let mut results = Vec::new();
    for batch in batches(settings, topics) {
        let mut planner = Planner::new(metadata, defaults.partitions, 1);
        for topic in &batch {
            let result = planner
                .plan(topic)
                .and_then(|planned| check_together(metadata, &settings.topics, &planned.configs));
            results.push(result);
        }
    }
    results
}

/// Checks whether a topic can grow to `count` partitions.
///
/// # Errors
/// The error that CreatePartitions would return.
pub fn check_partitions(metadata: &Metadata, topic: &Topic, count: i32) -> Result<(), Refusal> {
    add_partitions::judge(metadata, topic, count, None)?;
    Ok(())
}

impl Frontend {
    /// The command that sets the configs in `values`, and removes those that have no value there.
    ///
    /// # Errors
    /// The error that IncrementalAlterConfigs would return. Unlike that request, this also rejects
    /// the removal of an unknown name.
    pub fn configs_command(
        &self,
        metadata: &Metadata,
        settings: &Settings,
        resource: &Resource<'_>,
        values: &Values,
    ) -> Result<Command, Refusal> {
        for name in values.keys() {
            check_config_name(resource, name)?;
        }
        let operations = values.iter().map(|(name, value)| {
            let operation = if value.is_some() { Operation::Set } else { Operation::Delete };
            (name.as_str(), operation, value.as_deref())
        });
        configs::command(self, metadata, settings, resource, |set, rules| {
            change::alter(set, rules, operations)
        })
    }

    /// Places `more` partitions for a topic that has `has` partitions. Returns their placements and
    /// the replication factor of the topic.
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
            Some(view) => (view.topic.replicas_target, view.config.min_insync_replicas),
            // A topic that does not exist yet gets the defaults.
            None => {
                let factor = u8::try_from(settings.config.topics.replication_factor).unwrap_or(1);
                (factor, settings.topics.min_insync_replicas)
            }
        };
        let wanted =
            PartitionsToPlace { topic, has, more: more.into(), target, min_insync, assigned: &[] };
        let placements = place(&self.broker.nodes(), wanted)?;
        Ok((placements, target))
    }

    /// Proposes a command, and waits until it is applied.
    ///
    /// # Errors
    /// A part of the command was refused, or its outcome is unknown.
    pub async fn carry_out(&self, command: &Command) -> Result<(), Refusal> {
        accepted(self.broker.raft.propose(command).await?)
    }

    /// Creates topics, in several commands if they have many partitions.
    ///
    /// # Errors
    /// The error of the first topic that has failed. Other topics may have been created.
    pub async fn create_topics(&self, topics: &[NewTopic]) -> Result<(), Refusal> {
        for batch in batches(&self.broker.settings(), topics) {
            first_refusal(creation::create(&self.broker, &batch, false).await)?;
        }
        Ok(())
    }

    /// Adds partitions to a topic until it has `count`.
    ///
    /// # Errors
    /// The error that CreatePartitions would return.
    pub async fn add_partitions(&self, topic: &str, count: i32) -> Result<(), Refusal> {
        let spec = PartitionsSpec { topic, count, assignments: None };
        add_partitions::add(self, &spec, false, &mut 0).await
    }
}

/// Checks that resources of this type have a config with this name.
fn check_config_name(resource: &Resource<'_>, name: &str) -> Result<(), Refusal> {
    match resource {
        Resource::Node(_) | Resource::Loggers(_) => {
            node_configs::stored_name(name)?;
        }
        Resource::Group(_) => {
            GroupConfig::default().entry(name)?;
        }
        // Only Kafka's requests change subscriptions, and the check of each value knows the names.
        Resource::ClientMetrics(_) => {}
        Resource::Topic(_) => {
            if walrus_config::topic::entry(name).is_none() {
                return Err(Refusal::invalid(format!("topics have no config {name}")));
            }
        }
    }
    Ok(())
}

/// Splits topics into batches that each stay within the limit of partitions for one request.
fn batches(settings: &Settings, topics: &[NewTopic]) -> Vec<Vec<TopicSpec>> {
    let mut batches = Vec::new();
    let mut batch = Vec::new();
    let mut batch_partitions = 0;
    for (name, definition) in topics {
        let topic = topic_spec(settings, name, definition);
        let partitions = usize::try_from(topic.partitions.unwrap_or(0)).unwrap_or(0);
        if !batch.is_empty() && batch_partitions + partitions > PARTITIONS_PER_REQUEST_MAX {
            batches.push(std::mem::take(&mut batch));
            batch_partitions = 0;
        }
        batch.push(topic);
        batch_partitions += partitions;
    }
    if !batch.is_empty() {
        batches.push(batch);
    }
    batches
}

fn topic_spec(settings: &Settings, name: &str, definition: &TopicDefinition) -> TopicSpec {
    let defaults = &settings.config.topics;
    // Only the default may exceed the number of nodes, so a factor that equals it asks for it.
    let replication_factor = match definition.replication_factor {
        Some(factor) if factor != defaults.replication_factor => unless_default(factor),
        _ => None,
    };
    let configs = definition.config.iter().map(|(name, value)| (name.clone(), Some(value.clone())));
    TopicSpec {
        partitions: unless_default(definition.partitions.unwrap_or(defaults.partitions)),
        replication_factor,
        configs: configs.collect(),
        ..TopicSpec::named(name)
    }
}
