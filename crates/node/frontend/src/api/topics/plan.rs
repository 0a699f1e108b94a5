//! Checks new topics and the assignments of new partitions, with Kafka's rules and messages. Pure.

use std::collections::{BTreeMap, BTreeSet};

use walrus_broker::partition::AppendFailure;
use walrus_config::topic as topic_config;
use walrus_metadata::{Feature, Metadata};
use walrus_types::{
    NodeId,
    limits::{PARTITIONS_MAX, TOPIC_PARTITIONS_MAX},
};
use walrus_wire::kafka_protocol::error::ResponseError;

use super::{
    names::{self, Collisions},
    spec::{Assignment, TopicSpec},
};
use crate::codes::Refusal;

/// Most partitions that one request can create, as in Kafka.
pub(crate) const PARTITIONS_PER_REQUEST_MAX: usize = 10_000;

/// A valid new topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PlannedTopic {
    pub name: String,
    pub partitions: usize,
    /// The replication factor, which may exceed the number of nodes.
    pub replicas_target: u8,
    /// The nodes of each partition, if the client chose them; otherwise empty.
    pub assigned: Vec<Vec<NodeId>>,
    pub configs: BTreeMap<String, String>,
}

/// Checks the topics of a request against the cluster and against each other.
#[derive(Debug)]
pub(crate) struct Planner<'a> {
    metadata: &'a Metadata,
    partitions_default: i32,
    replicas_default: u8,
    collisions: Collisions,
    partitions_planned: usize,
}

impl<'a> Planner<'a> {
    pub(crate) fn new(
        metadata: &'a Metadata,
        partitions_default: i32,
        replicas_default: u8,
    ) -> Self {
        let collisions = Collisions::default();
        Self { metadata, partitions_default, replicas_default, collisions, partitions_planned: 0 }
    }

    /// Checks one topic of the request.
    pub(crate) fn plan(&mut self, topic: &TopicSpec) -> Result<PlannedTopic, Refusal> {
        let name = topic.name.as_str();
        names::check(name)?;
        if self.metadata.topic_named(name).is_some() {
            let message = format!("Topic '{name}' already exists.");
            return Err(Refusal::new(ResponseError::TopicAlreadyExists, message));
        }
        if self.metadata.is_read_only() && !names::is_internal(name) {
            return Err(Refusal::from(&AppendFailure::ReadOnly));
        }
        self.collisions.check(name, self.metadata)?;
        let configs = check_configs(self.metadata, &topic.configs)?;
        let (partitions, replicas_target) = if topic.assignments.is_empty() {
            (self.partitions(topic.partitions)?, self.replicas(topic.replication_factor)?)
        } else {
            self.assigned(topic)?
        };
        self.reserve(partitions)?;
        let mut assigned: Vec<_> = topic.assignments.iter().collect();
        assigned.sort_by_key(|assignment| assignment.partition);
        let assigned = assigned.into_iter().map(|assignment| assignment.nodes.clone()).collect();
        Ok(PlannedTopic { name: name.to_owned(), partitions, replicas_target, assigned, configs })
    }

    fn partitions(&self, given: Option<i32>) -> Result<usize, Refusal> {
        let count = given.unwrap_or(self.partitions_default);
        if count < 1 {
            let why = "Number of partitions was set to an invalid non-positive value.";
            return Err(Refusal::new(ResponseError::InvalidPartitions, why));
        }
        of_topic(count)
    }

    fn replicas(&self, given: Option<i16>) -> Result<u8, Refusal> {
        let refuse = |why: String| Refusal::new(ResponseError::InvalidReplicationFactor, why);
        let Some(given) = given else { return Ok(self.replicas_default) };
        if given < 1 {
            let why = "Replication factor must be larger than 0, or -1 to use the default value.";
            return Err(refuse(why.into()));
        }
        // Nodes that are being drained count only if there are no others.
        let able = match self.metadata.active_total() {
            0 => alive(self.metadata).count(),
            active => active,
        };
        match u8::try_from(given) {
            Ok(target) if usize::from(target) <= able => Ok(target),
            _ => Err(refuse(format!(
                "The target replication factor of {given} cannot be reached because only {able} \
                 broker(s) are registered. Use -1 for the default of {}: the topic then gets more \
                 replicas when brokers join.",
                self.replicas_default
            ))),
        }
    }

    fn assigned(&self, topic: &TopicSpec) -> Result<(usize, u8), Refusal> {
        for (is_given, what) in [
            (topic.replication_factor.is_some(), "replication factor"),
            (topic.partitions.is_some(), "numPartitions"),
        ] {
            if is_given {
                return Err(Refusal::invalid(format!(
                    "A manual partition assignment was specified, but {what} was not set to -1."
                )));
            }
        }
        let refuse = |why: String| Refusal::new(ResponseError::InvalidReplicaAssignment, why);
        let mut indexes = BTreeSet::new();
        for Assignment { partition: index, .. } in &topic.assignments {
            if !indexes.insert(*index) {
                let why =
                    format!("Found multiple manual partition assignments for partition {index}");
                return Err(refuse(why));
            }
        }
        if !consecutive(&indexes) {
            return Err(refuse(
                "partitions should be a consecutive 0-based integer sequence".into(),
            ));
        }
        let lists = topic.assignments.iter().map(|assignment| assignment.nodes.as_slice());
        let replicas = check_assignments(lists, self.metadata)?;
        let partitions = i32::try_from(indexes.len()).unwrap_or(i32::MAX);
        Ok((of_topic(partitions)?, replicas))
    }

    /// Checks the limits on partitions, before memory is allocated for them.
    fn reserve(&mut self, partitions: usize) -> Result<(), Refusal> {
        let planned = self.partitions_planned + partitions;
        let refuse = |why: String| Err(Refusal::new(ResponseError::PolicyViolation, why));
        if planned > PARTITIONS_PER_REQUEST_MAX {
            return refuse(format!(
                "Excessively large number of partitions per request: the most is \
                 {PARTITIONS_PER_REQUEST_MAX}."
            ));
        }
        if self.metadata.partitions_total() + planned > PARTITIONS_MAX {
            return refuse(format!("a cluster can have {PARTITIONS_MAX} partitions at most"));
        }
        self.partitions_planned = planned;
        Ok(())
    }
}

fn consecutive(indexes: &BTreeSet<i32>) -> bool {
    indexes.iter().copied().zip(0..).all(|(index, expected)| index == expected)
}

fn of_topic(count: i32) -> Result<usize, Refusal> {
    match usize::try_from(count) {
        Ok(partitions) if count <= TOPIC_PARTITIONS_MAX => Ok(partitions),
        _ => Err(Refusal::new(
            ResponseError::InvalidPartitions,
            format!("a topic can have {TOPIC_PARTITIONS_MAX} partitions at most"),
        )),
    }
}

/// The nodes that are alive.
pub(super) fn alive(metadata: &Metadata) -> impl Iterator<Item = NodeId> {
    metadata
        .nodes()
        .iter()
        .filter(|(_, node)| node.state.serves() && !node.is_controller_only())
        .map(|(id, _)| *id)
}

/// Checks manual assignments. Returns the number of replicas, which must be the same for all.
pub(crate) fn check_assignments<'r>(
    lists: impl Iterator<Item = &'r [NodeId]>,
    metadata: &Metadata,
) -> Result<u8, Refusal> {
    let refuse = |why: String| {
        let message = format!("The manual partition assignment includes {why}");
        Err(Refusal::new(ResponseError::InvalidReplicaAssignment, message))
    };
    let known: BTreeSet<i32> = alive(metadata).map(|node| node.0).collect();
    let mut before = None;
    for brokers in lists {
        let mut seen = BTreeSet::new();
        for NodeId(broker) in brokers {
            if !known.contains(broker) {
                return refuse(format!("broker {broker}, but no such broker is registered."));
            }
            if !seen.insert(*broker) {
                return refuse(format!("the broker {broker} more than once."));
            }
        }
        let replicas = seen.len();
        match before {
            _ if replicas == 0 => return refuse("an empty replica list.".into()),
            Some(before) if before != replicas => {
                return refuse(format!(
                    "a partition with {replicas} replica(s), but this is not consistent with \
                     previous partitions, which have {before} replica(s)."
                ));
            }
            _ => before = Some(replicas),
        }
    }
    u8::try_from(before.unwrap_or(0)).or_else(|_many| refuse("too many brokers.".into()))
}

/// Checks the configs of a new topic. The last of several with the same name wins.
fn check_configs(
    metadata: &Metadata,
    given: &[(String, Option<String>)],
) -> Result<BTreeMap<String, String>, Refusal> {
    let mut configs = BTreeMap::new();
    for (name, value) in given {
        let Some(value) = value else {
            let message = format!("Null value not supported for topic configs: {name}");
            return Err(Refusal::new(ResponseError::InvalidConfig, message));
        };
        configs.insert(name.clone(), check_config(metadata, name, value)?);
    }
    Ok(configs)
}

/// Checks that all configs of a topic fit together. `defaults` are those of the node.
pub(crate) fn check_together(
    metadata: &Metadata,
    defaults: &topic_config::TopicConfig,
    set: &BTreeMap<String, String>,
) -> Result<(), Refusal> {
    let problem = defaults.with(set).tiering_problem(metadata.bucket().is_some());
    problem.map_or(Ok(()), |why| Err(Refusal::new(ResponseError::InvalidConfig, why)))
}

/// Checks one topic config, and returns its value as it is stored.
pub(crate) fn check_config(
    metadata: &Metadata,
    name: &str,
    value: &str,
) -> Result<String, Refusal> {
    let value = topic_config::check(name, value).map_err(|refusal| Refusal::from(&refusal))?;
    let is_upgraded = metadata.features().allows(Feature::TopicConfigValues);
    let lacks_schemas = topic_config::validation::is_about_schemas(name)
        && !metadata.features().allows(Feature::Schemas);
    let lacks_other_names = topic_config::validation::is_of_redpanda(name)
        && !metadata.features().allows(Feature::RedpandaConfigs);
    if topic_config::needs_upgraded_nodes(name, &value) && !is_upgraded
        || lacks_schemas
        || lacks_other_names
        || name == topic_config::MAX_DECOMPRESSED_BYTES
            && !metadata.features().allows(Feature::TopicSafeguards)
        || name == topic_config::LEADER_RACKS && !metadata.features().allows(Feature::Pins)
        || name == topic_config::TAKES_LETTERS && !metadata.features().allows(Feature::Queues)
    {
        return Err(Refusal::new(
            ResponseError::InvalidConfig,
            format!(
                "{name}={value} needs a finished upgrade, because nodes of the previous version \
                 would ignore it: see walrusctl cluster features"
            ),
        ));
    }
    Ok(value)
}

#[cfg(test)]
mod tests;
