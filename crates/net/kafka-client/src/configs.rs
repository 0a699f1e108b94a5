//! Reads and changes the configs of a topic, a group, a broker or the cluster.

use std::fmt;

use walrus_wire::kafka_protocol::messages::{
    DescribeConfigsRequest, IncrementalAlterConfigsRequest,
    describe_configs_request::DescribeConfigsResource,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};

use crate::{
    client::Client,
    error::Error,
    topics::{Config, ConfigChange, text},
    versions::Ask,
};

/// The operation that sets a config. `DELETE` returns to the default.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// What has configs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Configured<'a> {
    Topic(&'a str),
    Group(&'a str),
    /// A broker that an earlier response has named.
    Broker(i32),
    /// The defaults of all brokers.
    Cluster,
}

impl Configured<'_> {
    /// Kafka's code for the type of the resource.
    const fn resource_type(self) -> i8 {
        match self {
            Self::Topic(_) => 2,
            Self::Broker(_) | Self::Cluster => 4,
            Self::Group(_) => 32,
        }
    }

    /// Kafka's code for the source of a config that is set for the resource itself.
    const fn own_source(self) -> i8 {
        match self {
            Self::Topic(_) => 1,
            Self::Broker(_) => 2,
            Self::Cluster => 3,
            Self::Group(_) => 8,
        }
    }

    fn name(self) -> String {
        match self {
            Self::Topic(name) | Self::Group(name) => name.to_owned(),
            Self::Broker(id) => id.to_string(),
            Self::Cluster => String::new(),
        }
    }
}

impl fmt::Display for Configured<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(name) => write!(f, "topic {name}"),
            Self::Group(name) => write!(f, "group {name}"),
            Self::Broker(id) => write!(f, "broker {id}"),
            Self::Cluster => f.write_str("the cluster"),
        }
    }
}

impl Client {
    /// The configs of a resource, by name.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn configs(&self, of: Configured<'_>) -> Result<Vec<Config>, Error> {
        let resource = DescribeConfigsResource::default()
            .with_resource_type(of.resource_type())
            .with_resource_name(text(&of.name()))
            .with_configuration_keys(None);
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let response = self.ask_about(of, &request).await?;
        let result = response.results.first().ok_or_else(|| Error::missing(of.to_string()))?;
        Error::check(result.error_code, result.error_message.as_deref(), || of.to_string())?;
        let mut configs = Vec::new();
        for config in &result.configs {
            configs.push(Config {
                name: config.name.to_string(),
                value: config.value.as_ref().map(ToString::to_string),
                is_set: config.config_source == of.own_source(),
            });
        }
        configs.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(configs)
    }

    /// Changes configs of a resource. The other ones stay as they are.
    ///
    /// # Errors
    /// [`Error`]; `INVALID_CONFIG` if one of them is invalid. Then none is changed.
    pub async fn alter_configs(
        &self,
        of: Configured<'_>,
        changes: &[ConfigChange],
        validate_only: bool,
    ) -> Result<(), Error> {
        let changes = changes.iter().map(|change| {
            AlterableConfig::default()
                .with_name(text(&change.name))
                .with_config_operation(if change.value.is_some() { SET } else { DELETE })
                .with_value(change.value.as_deref().map(text))
        });
        let resource = AlterConfigsResource::default()
            .with_resource_type(of.resource_type())
            .with_resource_name(text(&of.name()))
            .with_configs(changes.collect());
        let request = IncrementalAlterConfigsRequest::default()
            .with_resources(vec![resource])
            .with_validate_only(validate_only);
        let response = self.ask_about(of, &request).await?;
        let result = response.responses.first().ok_or_else(|| Error::missing(of.to_string()))?;
        Error::check(result.error_code, result.error_message.as_deref(), || of.to_string())
    }

    /// Only a broker itself knows its configs.
    async fn ask_about<R: Ask>(
        &self,
        of: Configured<'_>,
        request: &R,
    ) -> Result<R::Response, Error> {
        match of {
            Configured::Broker(node) => self.ask_node(node, request, self.limits().answer).await,
            _ => self.ask_any(request).await,
        }
    }
}
