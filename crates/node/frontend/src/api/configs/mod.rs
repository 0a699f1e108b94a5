//! Configs of topics, brokers, loggers, groups and client metrics: DescribeConfigs, AlterConfigs and
//! IncrementalAlterConfigs.
//!
//! `walrus_config::topic` defines topic configs, `walrus_config` the settings of a node, and
//! `node_configs.rs` the dynamic broker configs. `show.rs` describes configs, `change.rs` computes
//! changes.

mod alter;
pub(crate) mod change;
mod cordon;
mod derived;
mod describe;
mod loggers;
pub(crate) mod node_configs;
#[cfg(test)]
mod page;
pub(super) mod resources;
pub(crate) mod show;
mod site;

use std::sync::Arc;

use walrus_metadata::{Metadata, Topic};
use walrus_types::NodeId;

pub(crate) use self::{
    alter::{begin as alter, begin_incrementally as alter_incrementally, command},
    describe::begin as describe,
};
use crate::{
    Frontend, access::Access, api::topics, client_metrics::subscriptions::NAME_BYTES_MAX,
    codes::Refusal,
};

/// Kafka's resource type TOPIC.
pub(super) const TOPIC: i8 = 2;
/// Kafka's resource type BROKER.
pub(super) const BROKER: i8 = 4;

/// Kafka's resource type BROKER_LOGGER.
const BROKER_LOGGER: i8 = 8;
/// Kafka's resource type CLIENT_METRICS.
const CLIENT_METRICS: i8 = 16;
/// Kafka's resource type GROUP.
const GROUP: i8 = 32;

/// A resource that has configs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource<'a> {
    Topic(&'a str),
    /// One broker; `None`: the defaults of all brokers.
    Node(Option<NodeId>),
    Loggers(NodeId),
    Group(&'a str),
    /// A subscription to the metrics of clients.
    ClientMetrics(&'a str),
}

/// Parses the type and name of a resource. Broker ids are numbers here (`1`, not `n1`).
///
/// # Errors
/// `INVALID_REQUEST` for other types, and for broker names that are not numbers.
fn resource(kind: i8, name: &str) -> Result<Resource<'_>, Refusal> {
    match (kind, name) {
        (TOPIC, name) => Ok(Resource::Topic(name)),
        (BROKER, "") => Ok(Resource::Node(None)),
        (GROUP, name) => Ok(Resource::Group(name)),
        (CLIENT_METRICS, name) if (1..=NAME_BYTES_MAX).contains(&name.len()) => {
            Ok(Resource::ClientMetrics(name))
        }
        (CLIENT_METRICS, _) => Err(Refusal::invalid(format!(
            "the name of a subscription has 1 to {NAME_BYTES_MAX} bytes"
        ))),
        (BROKER | BROKER_LOGGER, id) => match id.parse::<i32>() {
            Ok(id) if kind == BROKER_LOGGER => Ok(Resource::Loggers(NodeId(id))),
            Ok(id) => Ok(Resource::Node(Some(NodeId(id)))),
            Err(_) => Err(Refusal::invalid(format!(
                "invalid broker id {id:?}: use a number, or an empty name for all brokers"
            ))),
        },
        (kind, _) => Err(Refusal::invalid(format!(
            "Walrus has no configs for resource type {kind}: use TOPIC, BROKER, BROKER_LOGGER, \
             CLIENT_METRICS or GROUP"
        ))),
    }
}

/// Whether the client may use the configs of this resource.
fn permit(access: &Access, resource: &Resource<'_>) -> Result<(), Refusal> {
    match resource {
        Resource::Topic(name) => access.topic(name),
        Resource::Node(_) | Resource::Loggers(_) | Resource::ClientMetrics(_) => access.cluster(),
        Resource::Group(name) => access.group(name),
    }
}

/// Only a node knows its own settings.
fn this_node(frontend: &Frontend, NodeId(id): NodeId) -> Result<(), Refusal> {
    let NodeId(me) = frontend.broker.identity.node;
    if id == me {
        return Ok(());
    }
    Err(Refusal::invalid(format!(
        "Unexpected broker id, expected {me} or empty string, but received {id}"
    )))
}

fn topic<'m>(metadata: &'m Metadata, name: &str) -> Result<&'m Arc<Topic>, Refusal> {
    topics::check_name(name)?;
    metadata.topic_named(name).ok_or_else(Refusal::unknown_topic)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resources_are_topics_nodes_loggers_and_groups() {
        for (kind, name, expected) in [
            (2, "t", Some(Resource::Topic("t"))),
            (2, "", Some(Resource::Topic(""))),
            (4, "", Some(Resource::Node(None))),
            (4, "1", Some(Resource::Node(Some(NodeId(1))))),
            (4, "01", Some(Resource::Node(Some(NodeId(1))))),
            (4, "n1", None),
            (4, "one", None),
            (4, "99999999999", None),
            (0, "t", None),
            (8, "1", Some(Resource::Loggers(NodeId(1)))),
            (16, "m", Some(Resource::ClientMetrics("m"))),
            (16, "", None),
            (32, "g", Some(Resource::Group("g"))),
            (-1, "", None),
        ] {
            assert_eq!(resource(kind, name).ok(), expected, "{kind} {name:?}");
        }
    }
}
