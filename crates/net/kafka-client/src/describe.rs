//! What is configured in a cluster: configs, ACLs, quotas and users.

use std::collections::BTreeMap;

use walrus_admin_api::{
    definition::{DEFAULT_NAME, Quota, QuotaEntity},
    security::Rule,
};
use walrus_security::{Operation, PatternType, Permission, ResourceType};
use walrus_wire::kafka_protocol::{
    messages::{
        DescribeAclsRequest, DescribeClientQuotasRequest, DescribeConfigsRequest,
        DescribeLogDirsRequest, DescribeUserScramCredentialsRequest,
        describe_configs_request::DescribeConfigsResource,
    },
    protocol::StrBytes,
};

use crate::{client::Client, error::Error, topics::Config};

/// Topics in one request.
const TOPICS_MAX: usize = 500;
/// Kafka's resource types.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
/// Kafka's sources of configs.
const SET_ON_TOPIC: i8 = 1;
const BUILT_IN: i8 = 5;
/// In a filter of ACLs.
const ANY: i8 = 1;

impl Client {
    /// All configs of these topics. Kafka calls a value built-in even if `log.retention.hours` has set it.
    ///
    /// # Errors
    /// [`Error`], of the first topic that has one.
    pub async fn all_topic_configs(
        &self,
        topics: &[&str],
    ) -> Result<BTreeMap<String, Vec<Config>>, Error> {
        let mut all = BTreeMap::new();
        for some in topics.chunks(TOPICS_MAX) {
            all.extend(self.configs(None, some).await?);
        }
        Ok(all)
    }

    /// The configs of a broker, without those that have Kafka's built-in default.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn changed_broker_configs(&self, node: i32) -> Result<Vec<Config>, Error> {
        Ok(self.configs(Some(node), &[&node.to_string()]).await?.into_values().flatten().collect())
    }

    async fn configs(
        &self,
        broker: Option<i32>,
        names: &[&str],
    ) -> Result<BTreeMap<String, Vec<Config>>, Error> {
        let (kind, noun) = if broker.is_some() { (BROKER, "broker") } else { (TOPIC, "topic") };
        let resources = names.iter().map(|name| {
            DescribeConfigsResource::default()
                .with_resource_type(kind)
                .with_resource_name(StrBytes::from_string((*name).to_owned()))
                .with_configuration_keys(None)
        });
        let request = DescribeConfigsRequest::default().with_resources(resources.collect());
        let response = match broker {
            Some(node) => self.ask_node(node, &request, self.limits().answer).await?,
            None => self.ask_any(&request).await?,
        };
        let mut all = BTreeMap::new();
        for result in response.results {
            let name = result.resource_name.to_string();
            Error::check(result.error_code, result.error_message.as_deref(), || {
                format!("{noun} {name}")
            })?;
            let changed =
                result.configs.iter().filter(|it| broker.is_none() || it.config_source != BUILT_IN);
            let changed = changed.map(|it| Config {
                name: it.name.to_string(),
                value: it.value.as_ref().map(ToString::to_string),
                is_set: it.config_source == SET_ON_TOPIC,
            });
            all.insert(name, changed.collect());
        }
        let missing = names.iter().find(|name| !all.contains_key(**name));
        missing.map_or(Ok(all), |name| Err(Error::missing(format!("{noun} {name}"))))
    }

    /// All ACLs. A code that Walrus does not know stays a number.
    ///
    /// # Errors
    /// [`Error`]; `SECURITY_DISABLED` without an authorizer.
    pub async fn acls(&self) -> Result<Vec<Rule>, Error> {
        fn word<T: ToString>(code: i8, known: fn(i8) -> Option<T>) -> String {
            known(code).map_or_else(|| code.to_string(), |it| it.to_string())
        }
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
        let rules = response.resources.iter().flat_map(|of| {
            of.acls.iter().map(|acl| Rule {
                permission: word(acl.permission_type, Permission::from_code),
                principal: acl.principal.to_string(),
                operation: word(acl.operation, Operation::from_code),
                resource: word(of.resource_type, ResourceType::from_code),
                name: of.resource_name.to_string(),
                pattern: word(of.pattern_type, PatternType::from_code),
                host: acl.host.to_string(),
            })
        });
        Ok(rules.collect())
    }

    /// The bytes of the largest replica of each partition, and the most log folders that a node has.
    pub async fn sizes(&self) -> Result<(BTreeMap<(String, i32), u64>, usize), Error> {
        let mut sizes = BTreeMap::new();
        let mut folders = 0;
        for node in self.nodes().await?.into_keys() {
            let request = DescribeLogDirsRequest::default().with_topics(None);
            let response = self.ask_node(node, &request, self.limits().answer).await?;
            let about = || format!("the log folders of node {node}");
            Error::check(response.error_code, None, about)?;
            response.results.first().ok_or_else(|| Error::missing(about()))?;
            folders = folders.max(response.results.len());
            for topic in response.results.iter().flat_map(|folder| &folder.topics) {
                for one in &topic.partitions {
                    let size: &mut u64 =
                        sizes.entry((topic.name.to_string(), one.partition_index)).or_default();
                    *size = one.partition_size.try_into().unwrap_or(0).max(*size);
                }
            }
        }
        Ok((sizes, folders))
    }

    /// All quotas.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn quotas(&self) -> Result<Vec<Quota>, Error> {
        let response = self.ask_any(&DescribeClientQuotasRequest::default()).await?;
        Error::check(response.error_code, response.error_message.as_deref(), || "quotas".into())?;
        let each = response.entries.iter().flatten().map(|entry| {
            let mut entity = QuotaEntity::default();
            for part in &entry.entity {
                let slot = entity
                    .part_mut(&part.entity_type)
                    .ok_or_else(|| Error::missing("a known entity type of a quota".into()))?;
                *slot = Some(part.entity_name.as_deref().unwrap_or(DEFAULT_NAME).to_owned());
            }
            let limits =
                entry.values.iter().map(|it| (it.key.to_string(), it.value.to_string())).collect();
            Ok(Quota { entity, limits })
        });
        each.collect()
    }

    /// The users with a password for SCRAM.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn users(&self) -> Result<Vec<String>, Error> {
        let response =
            self.ask_any(&DescribeUserScramCredentialsRequest::default().with_users(None)).await?;
        Error::check(response.error_code, response.error_message.as_deref(), || "users".into())?;
        Ok(response.results.iter().map(|it| it.user.to_string()).collect())
    }
}
