//! What is configured in a cluster: configs, ACLs, quotas and users.

use std::{collections::BTreeMap, time::Duration};

use futures::future::join_all;
use walrus_admin_api::{
    definition::{DEFAULT_NAME, Quota, QuotaEntity},
    security::Rule,
};
use walrus_security::{Operation, PatternType, Permission, ResourceType};
use walrus_wire::kafka_protocol::messages::{
    DescribeAclsRequest, DescribeClientQuotasRequest, DescribeConfigsRequest,
    DescribeConfigsResponse, DescribeLogDirsRequest, DescribeUserScramCredentialsRequest,
    describe_client_quotas_response::EntryData, describe_configs_request::DescribeConfigsResource,
    describe_configs_response::DescribeConfigsResult,
};

use crate::{
    client::Client,
    connection::versions_request,
    error::Error,
    survey::Each,
    topics::{Config, text},
};

/// The most topics in one request.
pub const TOPICS_MAX: usize = 500;
/// Kafka's code for the source of a config that is set on its topic.
const SET_ON_TOPIC: i8 = 1;
/// Kafka's code for the source of a config that has its built-in default.
const BUILT_IN: i8 = 5;
/// The code that matches everything in a filter of ACLs.
const ANY: i8 = 1;

impl Client {
    /// All configs of these topics. Built-in defaults are included, because Kafka calls a value
    /// built-in even if `log.retention.hours` has set it.
    ///
    /// # Errors
    /// [`Error`], of the first topic that has one.
    pub async fn all_topic_configs(
        &self,
        topics: &[&str],
    ) -> Result<BTreeMap<String, Vec<Config>>, Error> {
        let mut configs = BTreeMap::new();
        for names in topics.chunks(TOPICS_MAX) {
            let response = self.ask_any(&Resource::Topic.request(names)).await?;
            configs.extend(Resource::Topic.configs_in(response, names)?);
        }
        Ok(configs)
    }

    /// The same with one request, in which each topic has its own result.
    ///
    /// # Errors
    /// [`Error`], if the request fails as a whole.
    pub async fn configs_of_each(
        &self,
        topics: &[&str],
    ) -> Result<Each<String, Vec<Config>>, Error> {
        let response = self.ask_any(&Resource::Topic.request(topics)).await?;
        let each = response
            .results
            .into_iter()
            .map(|result| (result.resource_name.to_string(), Resource::Topic.configs_of(result)));
        Ok(each.collect())
    }

    /// The value of one config for each of these topics. A topic is left out if it lacks the
    /// config, was deleted meanwhile, or may not be described.
    ///
    /// # Errors
    /// [`Error`], if a request fails as a whole.
    pub async fn config_of_topics(
        &self,
        config: &str,
        topics: &[&str],
    ) -> Result<BTreeMap<String, String>, Error> {
        let mut values = BTreeMap::new();
        for names in topics.chunks(TOPICS_MAX) {
            let mut request = Resource::Topic.request(names);
            for resource in &mut request.resources {
                resource.configuration_keys = Some(vec![text(config)]);
            }
            for result in self.ask_any(&request).await?.results {
                let entry = result.configs.iter().find(|entry| entry.name.as_str() == config);
                if let Some(value) = entry.and_then(|entry| entry.value.as_ref()) {
                    values.insert(result.resource_name.to_string(), value.to_string());
                }
            }
        }
        Ok(values)
    }

    /// The configs of a broker, without those that have Kafka's built-in default.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn changed_broker_configs(&self, node: i32) -> Result<Vec<Config>, Error> {
        let name = node.to_string();
        // Only the broker itself knows its static configs.
        let request = Resource::Broker.request(&[&name]);
        let response = self.ask_node(node, &request, self.limits().answer).await?;
        let configs = Resource::Broker.configs_in(response, &[&name])?;
        Ok(configs.into_values().flatten().collect())
    }

    /// The value of one config of the whole cluster, if the cluster has it.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn cluster_config(&self, config: &str) -> Result<Option<String>, Error> {
        only_value(&self.ask_any(&cluster_request(config)).await?, config)
    }

    /// The values that the nodes give for such a config. A node that does not respond is left out.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn cluster_config_by_node(
        &self,
        config: &str,
        within: Duration,
    ) -> Result<Vec<String>, Error> {
        let request = cluster_request(config);
        let nodes = self.nodes().await?;
        let asked = nodes.keys().map(|node| self.ask_node(*node, &request, within));
        let mut values = Vec::new();
        for response in join_all(asked).await.into_iter().flatten() {
            values.extend(only_value(&response, config)?);
        }
        Ok(values)
    }

    /// The level of a feature that the cluster has finalised, if it has this feature.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn finalized_level(&self, feature: &str) -> Result<Option<u16>, Error> {
        let response = self.ask_any(&versions_request(self.role)).await?;
        Error::check(response.error_code, None, || "the features of the cluster".into())?;
        let found = response.finalized_features.iter().find(|key| key.name.as_str() == feature);
        Ok(found.and_then(|key| u16::try_from(key.max_version_level).ok()))
    }

    /// All ACLs. A code that Walrus does not know stays a number.
    ///
    /// # Errors
    /// [`Error`]; `SECURITY_DISABLED` without an authorizer.
    pub async fn acls(&self) -> Result<Vec<Rule>, Error> {
        let request = DescribeAclsRequest::default()
            .with_resource_type_filter(ANY)
            .with_resource_name_filter(None)
            .with_pattern_type_filter(ANY)
            .with_principal_filter(None)
            .with_host_filter(None)
            .with_operation(ANY)
            .with_permission_type(ANY);
        let response = self.ask_any(&request).await?;
        Error::check(response.error_code, response.error_message.as_deref(), || "ACLs".into())?;
        let mut rules = Vec::new();
        for resource in &response.resources {
            for acl in &resource.acls {
                rules.push(Rule {
                    permission: word(acl.permission_type, Permission::from_code),
                    principal: acl.principal.to_string(),
                    operation: word(acl.operation, Operation::from_code),
                    resource: word(resource.resource_type, ResourceType::from_code),
                    name: resource.resource_name.to_string(),
                    pattern: word(resource.pattern_type, PatternType::from_code),
                    host: acl.host.to_string(),
                });
            }
        }
        Ok(rules)
    }

    /// The bytes of the largest replica of each partition, by topic and index, and the greatest
    /// number of log directories that a node has.
    ///
    /// # Errors
    /// [`Error`], of the first node that has one.
    pub async fn sizes(&self) -> Result<(BTreeMap<(String, i32), u64>, usize), Error> {
        let mut sizes = BTreeMap::<(String, i32), u64>::new();
        let mut directories_max = 0;
        for node in self.nodes().await?.into_keys() {
            let request = DescribeLogDirsRequest::default().with_topics(None);
            let response = self.ask_node(node, &request, self.limits().answer).await?;
            let about = || format!("the log directories of node {node}");
            Error::check(response.error_code, None, about)?;
            // Old versions of the response have no error code, and are empty after an error.
            if response.results.is_empty() {
                return Err(Error::missing(about()));
            }
            directories_max = directories_max.max(response.results.len());
            for topic in response.results.iter().flat_map(|directory| &directory.topics) {
                for replica in &topic.partitions {
                    let bytes = u64::try_from(replica.partition_size).unwrap_or(0);
                    let largest =
                        sizes.entry((topic.name.to_string(), replica.partition_index)).or_default();
                    *largest = bytes.max(*largest);
                }
            }
        }
        Ok((sizes, directories_max))
    }

    /// All quotas.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn quotas(&self) -> Result<Vec<Quota>, Error> {
        let response = self.ask_any(&DescribeClientQuotasRequest::default()).await?;
        Error::check(response.error_code, response.error_message.as_deref(), || "quotas".into())?;
        response.entries.iter().flatten().map(quota).collect()
    }

    /// The users with a password for SCRAM.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn users(&self) -> Result<Vec<String>, Error> {
        let response =
            self.ask_any(&DescribeUserScramCredentialsRequest::default().with_users(None)).await?;
        Error::check(response.error_code, response.error_message.as_deref(), || "users".into())?;
        Ok(response.results.iter().map(|result| result.user.to_string()).collect())
    }
}

/// What has configs. The numbers are Kafka's resource types.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Resource {
    Topic = 2,
    Broker = 4,
}

impl Resource {
    /// The request for all configs of the resources with these names.
    fn request(self, names: &[&str]) -> DescribeConfigsRequest {
        let resources = names.iter().map(|name| {
            DescribeConfigsResource::default()
                .with_resource_type(self as i8)
                .with_resource_name(text(name))
                .with_configuration_keys(None)
        });
        DescribeConfigsRequest::default().with_resources(resources.collect())
    }

    /// The configs of each resource, which for a broker are without the built-in defaults.
    ///
    /// # Errors
    /// A resource has an error, or one of `names` is missing.
    fn configs_in(
        self,
        response: DescribeConfigsResponse,
        names: &[&str],
    ) -> Result<BTreeMap<String, Vec<Config>>, Error> {
        let mut by_name = BTreeMap::new();
        for result in response.results {
            by_name.insert(result.resource_name.to_string(), self.configs_of(result)?);
        }
        if let Some(missing) = names.iter().find(|name| !by_name.contains_key(**name)) {
            return Err(Error::missing(self.about(missing)));
        }
        Ok(by_name)
    }

    fn configs_of(self, mut result: DescribeConfigsResult) -> Result<Vec<Config>, Error> {
        let about = || self.about(&result.resource_name);
        Error::check(result.error_code, result.error_message.as_deref(), about)?;
        if self == Self::Broker {
            result.configs.retain(|config| config.config_source != BUILT_IN);
        }
        let configs = result.configs.iter().map(|config| Config {
            name: config.name.to_string(),
            value: config.value.as_ref().map(ToString::to_string),
            is_set: config.config_source == SET_ON_TOPIC,
        });
        Ok(configs.collect())
    }

    /// The subject of an error.
    fn about(self, name: &str) -> String {
        match self {
            Self::Topic => format!("topic {name}"),
            Self::Broker => format!("broker {name}"),
        }
    }
}

/// The word for a code in an ACL, or its number if `from_code` does not know it.
fn word<T: ToString>(code: i8, from_code: fn(i8) -> Option<T>) -> String {
    match from_code(code) {
        Some(known) => known.to_string(),
        None => code.to_string(),
    }
}

fn quota(entry: &EntryData) -> Result<Quota, Error> {
    let mut entity = QuotaEntity::default();
    for part in &entry.entity {
        let Some(name) = entity.part_mut(&part.entity_type) else {
            return Err(Error::missing("a known entity type of a quota".into()));
        };
        *name = Some(part.entity_name.as_deref().unwrap_or(DEFAULT_NAME).to_owned());
    }
    let limits = entry.values.iter().map(|limit| (limit.key.to_string(), limit.value.to_string()));
    Ok(Quota { entity, limits: limits.collect() })
}

fn cluster_request(config: &str) -> DescribeConfigsRequest {
    let mut request = Resource::Broker.request(&[""]);
    request.resources[0].configuration_keys = Some(vec![text(config)]);
    request
}

fn only_value(response: &DescribeConfigsResponse, config: &str) -> Result<Option<String>, Error> {
    let result = response.results.first().ok_or_else(|| Error::missing(config.to_owned()))?;
    Error::check(result.error_code, result.error_message.as_deref(), || config.to_owned())?;
    let entry = result.configs.iter().find(|entry| entry.name.as_str() == config);
    Ok(entry.and_then(|entry| entry.value.as_ref()).map(ToString::to_string))
}
