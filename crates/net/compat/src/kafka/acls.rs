//! `kafka-acls`.

use std::collections::{BTreeMap, BTreeSet};

use clap::{ArgGroup, Parser};
use walrus_kafka_client::Client;
use walrus_security::{CLUSTER, Operation, PatternType, Permission, ResourceType, Rule, WILDCARD};

use super::common::Connection;
use crate::{
    failure::{Failure, Result},
    output::print,
};

/// Add, remove and list ACLs. It waits up to 60 s for a broker.
#[derive(Debug, Parser)]
#[command(infer_long_args = true)]
#[command(group = ArgGroup::new("action").required(true))]
#[command(group = ArgGroup::new("resources").multiple(true))]
#[command(group = ArgGroup::new("principals").multiple(true).conflicts_with("list"))]
pub(super) struct Args {
    #[command(flatten)]
    connection: Connection,
    /// Add ACLs
    #[arg(long, group = "action", requires_all = ["resources", "principals"])]
    add: bool,
    /// Remove the ACLs that --add would add; without a principal, all of the resources
    #[arg(long, group = "action", requires_all = ["resources", "force"])]
    remove: bool,
    /// List ACLs
    #[arg(long, group = "action")]
    list: bool,
    /// Name of a topic, or *; may be repeated
    #[arg(long, group = "resources")]
    topic: Vec<String>,
    /// Name of a group, or *; may be repeated
    #[arg(long, group = "resources")]
    group: Vec<String>,
    /// Transactional id, or *; may be repeated
    #[arg(long, group = "resources")]
    transactional_id: Vec<String>,
    /// The cluster itself
    #[arg(long, group = "resources", value_name = "NAME")]
    #[arg(num_args = 0..=1, default_missing_value = CLUSTER)]
    cluster: Option<String>,
    /// literal or prefixed
    #[arg(long, value_name = "TYPE", default_value = "literal")]
    resource_pattern_type: PatternType,
    /// Like User:alice; may be repeated
    #[arg(long, group = "principals", value_name = "PRINCIPAL")]
    allow_principal: Vec<String>,
    /// Like User:alice; may be repeated
    #[arg(long, group = "principals", value_name = "PRINCIPAL")]
    deny_principal: Vec<String>,
    /// IP address; may be repeated
    #[arg(long, value_name = "HOST", requires = "allow_principal")]
    allow_host: Vec<String>,
    /// IP address; may be repeated
    #[arg(long, value_name = "HOST", requires = "deny_principal")]
    deny_host: Vec<String>,
    /// Like Read, Write or DescribeConfigs; may be repeated [default: All]
    #[arg(long, value_parser = operation, requires = "principals")]
    #[arg(conflicts_with_all = ["producer", "consumer"])]
    operation: Vec<Operation>,
    /// What a producer needs
    #[arg(long, requires_all = ["topic", "allow_principal"], conflicts_with = "deny_principal")]
    producer: bool,
    /// What a consumer needs
    #[arg(long, requires_all = ["topic", "group", "allow_principal"])]
    #[arg(conflicts_with = "deny_principal")]
    consumer: bool,
    /// With --producer, also IdempotentWrite on the cluster
    #[arg(long, requires = "producer")]
    idempotent: bool,
    /// List only the ACLs of this principal; may be repeated
    #[arg(long, conflicts_with_all = ["add", "remove"])]
    principal: Vec<String>,
    /// Required for --remove, because this tool asks no questions
    #[arg(long)]
    force: bool,
}

/// Type, name and pattern type.
type Resource = (ResourceType, String, PatternType);

/// Kafka accepts both `DescribeConfigs` and `DESCRIBE_CONFIGS`.
fn operation(given: &str) -> Result<Operation, String> {
    let letters = |word: &str| word.replace(['-', '_'], "").to_lowercase();
    let found = Operation::ALL.iter().find(|known| letters(known.word()) == letters(given.trim()));
    found.copied().ok_or_else(|| "it is not an operation like Read, Write or All".into())
}

pub(super) async fn run(args: Args) -> Result<()> {
    let client = args.connection.open().await?;
    let resources = args.resources();
    let named = args.rules(&resources);
    if args.add {
        if named.is_empty() {
            return Err(Failure::new("these options give no ACL to add"));
        }
        client.create_acls(&named).await?;
        return print(listing("Adding ACLs", &named));
    }
    let mut rules = existing(&client).await?;
    if !resources.is_empty() {
        rules.retain(|rule| resources.contains(&resource_of(rule)));
    }
    if args.remove {
        if !args.allow_principal.is_empty() || !args.deny_principal.is_empty() {
            rules.retain(|rule| named.contains(rule));
        }
        client.delete_acls(&rules).await?;
        return print(listing("Removed ACLs", &rules));
    }
    if !args.principal.is_empty() {
        rules.retain(|rule| args.principal.contains(&rule.principal));
    }
    print(listing("Current ACLs", &rules))
}

impl Args {
    fn resources(&self) -> BTreeSet<Resource> {
        let mut resources = BTreeSet::new();
        for (kind, names) in [
            (ResourceType::Topic, &self.topic),
            (ResourceType::Group, &self.group),
            (ResourceType::TransactionalId, &self.transactional_id),
        ] {
            for name in names {
                resources.insert((kind, name.trim().to_owned(), self.resource_pattern_type));
            }
        }
        if self.cluster.is_some() || self.idempotent {
            resources.insert((ResourceType::Cluster, CLUSTER.to_owned(), PatternType::Literal));
        }
        resources
    }

    fn operations(&self, kind: ResourceType) -> BTreeSet<Operation> {
        use Operation as O;
        if !self.producer && !self.consumer && self.operation.is_empty() {
            return BTreeSet::from([O::All]);
        }
        let mut operations: BTreeSet<Operation> = self.operation.iter().copied().collect();
        if self.producer {
            match kind {
                ResourceType::Topic => operations.extend([O::Write, O::Describe, O::Create]),
                ResourceType::TransactionalId => operations.extend([O::Write, O::Describe]),
                ResourceType::Cluster if self.idempotent => operations.extend([O::IdempotentWrite]),
                _ => {}
            }
        }
        if self.consumer {
            match kind {
                ResourceType::Topic => operations.extend([O::Read, O::Describe]),
                ResourceType::Group => operations.extend([O::Read]),
                _ => {}
            }
        }
        operations
    }

    /// Permission, principal and host of each rule that a resource and an operation get.
    fn grants(&self) -> Vec<(Permission, String, String)> {
        let any_host = vec![WILDCARD.to_owned()];
        let mut grants = Vec::new();
        for (permission, principals, hosts) in [
            (Permission::Allow, &self.allow_principal, &self.allow_host),
            (Permission::Deny, &self.deny_principal, &self.deny_host),
        ] {
            for principal in principals {
                for host in if hosts.is_empty() { &any_host } else { hosts } {
                    grants.push((permission, principal.trim().to_owned(), host.trim().to_owned()));
                }
            }
        }
        grants
    }

    fn rules(&self, resources: &BTreeSet<Resource>) -> Vec<Rule> {
        let mut rules = Vec::new();
        for (resource, name, pattern) in resources {
            for operation in self.operations(*resource) {
                for (permission, principal, host) in self.grants() {
                    rules.push(Rule {
                        resource: *resource,
                        name: name.clone(),
                        pattern: *pattern,
                        principal,
                        host,
                        operation,
                        permission,
                    });
                }
            }
        }
        rules
    }
}

async fn existing(client: &Client) -> Result<Vec<Rule>> {
    let unknown = |why| Failure::new(format!("an ACL of the cluster cannot be read: {why}"));
    let mut rules = Vec::new();
    for rule in client.acls().await? {
        rules.push(Rule {
            resource: rule.resource.parse().map_err(unknown)?,
            name: rule.name,
            pattern: rule.pattern.parse().map_err(unknown)?,
            principal: rule.principal,
            host: rule.host,
            operation: rule.operation.parse().map_err(unknown)?,
            permission: rule.permission.parse().map_err(unknown)?,
        });
    }
    Ok(rules)
}

fn resource_of(rule: &Rule) -> Resource {
    (rule.resource, rule.name.clone(), rule.pattern)
}

fn listing(title: &str, rules: &[Rule]) -> String {
    let constant = |word: &str| word.replace('-', "_").to_uppercase();
    let mut by_resource = BTreeMap::<Resource, String>::new();
    for rule in rules {
        *by_resource.entry(resource_of(rule)).or_default() += &format!(
            "\t(principal={}, host={}, operation={}, permissionType={})\n",
            rule.principal,
            rule.host,
            constant(rule.operation.word()),
            constant(rule.permission.word()),
        );
    }
    let mut text = String::new();
    for ((kind, name, pattern), lines) in by_resource {
        text += &format!(
            "{title} for resource `ResourcePattern(resourceType={}, name={name}, \
             patternType={})`:\n{lines}\n",
            constant(kind.word()),
            constant(pattern.word()),
        );
    }
    text
}
