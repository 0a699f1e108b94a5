//! The definition of a Kafka cluster, in the terms of Walrus. What has none is listed.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::{
    definition::{Definition, Quota, TopicDefinition, UserDefinition},
    security::Rule,
};
use walrus_config::{access, dynamic, topic};
use walrus_kafka_client::{Client, Config, Error, ResponseError};

use super::read;

pub(crate) async fn definition(kafka: &Client) -> Result<Definition, Error> {
    let mut all = Definition::default();
    let mut topics = kafka.topics().await?;
    topics.retain(|topic| !topic.is_internal);
    settings(kafka, &mut all).await?;
    let names: Vec<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
    let mut configs = kafka.all_topic_configs(&names).await?;
    for topic in topics {
        // A partition has more replicas while it is reassigned.
        let factor = topic.partitions.iter().map(|it| it.replicas.len()).min();
        let definition = TopicDefinition {
            partitions: topic.partitions.len().try_into().ok(),
            replication_factor: factor.and_then(|it| it.try_into().ok()),
            config: of_topic(
                &topic.name,
                configs.remove(&topic.name).unwrap_or_default(),
                &mut all,
            ),
        };
        all.topics.insert(topic.name, definition);
    }
    access(kafka, &mut all).await?;
    all.left_out
        .push("passwords, group configs, and topics that this user may not describe".into());
    Ok(all)
}

/// Adds ACLs, quotas and users.
pub(crate) async fn access(kafka: &Client, all: &mut Definition) -> Result<(), Error> {
    let acls = match kafka.acls().await {
        Err(why) if why.code() == Some(ResponseError::SecurityDisabled) => Vec::new(),
        other => other?,
    };
    add_acls(acls, all);
    for Quota { entity, limits } in kafka.quotas().await? {
        let limits = limits.iter().filter_map(|(key, value)| {
            read::limit(&entity, key, value)
                .map_err(|why| {
                    all.left_out.push(format!("the quota {key} of {}: {why}", entity.flags()));
                })
                .ok()
        });
        let limits: BTreeMap<_, _> = limits.collect();
        if let Ok(set) = access::quotas(&entity, &BTreeMap::new())
            && !limits.is_empty()
        {
            all.quotas.push(Quota { entity: access::shown_entity(&set.entity), limits });
        }
    }
    all.quotas.sort_by(|one, other| one.entity.cmp(&other.entity));
    all.users.extend(
        kafka
            .users()
            .await?
            .into_iter()
            .map(|name| (name, UserDefinition { role: None, has_password: true })),
    );
    Ok(())
}

/// Whoever has a denial that Walrus cannot express gets no permission.
fn add_acls(acls: Vec<Rule>, all: &mut Definition) {
    let lost =
        acls.iter().filter(|it| it.permission != "allow" && read::rule((*it).clone()).is_err());
    let denied: BTreeSet<String> = lost.map(|it| it.principal.clone()).collect();
    for acl in acls {
        let is_denied = denied
            .iter()
            .any(|it| *it == acl.principal || it == "User:*" || acl.principal == "User:*");
        let rule = if is_denied && acl.permission == "allow" {
            Err("a denial for this principal is left out".to_owned())
        } else {
            read::rule(acl.clone())
        };
        match rule {
            Ok(rule) => drop(all.acls.insert(rule)),
            Err(why) => all.left_out.push(format!(
                "the ACL {} {} to {} {} {}: {why}",
                acl.permission, acl.principal, acl.operation, acl.resource, acl.name
            )),
        }
    }
}

/// Those of the first broker.
async fn settings(kafka: &Client, all: &mut Definition) -> Result<(), Error> {
    let mut others = BTreeSet::new();
    for node in kafka.nodes().await?.into_keys().take(1) {
        for Config { name, value, .. } in kafka.changed_broker_configs(node).await? {
            let Some((key, value)) = dynamic::settable(&name, false).ok().zip(value) else {
                others.insert(name);
                continue;
            };
            match dynamic::read(key, &name, &value) {
                Ok(value) => drop(all.settings.insert(key.to_owned(), value)),
                Err(why) => all.left_out.push(format!("a broker config: {why}")),
            }
        }
    }
    if !others.is_empty() {
        all.left_out.push(format!(
            "these broker configs, except for what topics inherit from them: {}",
            Vec::from_iter(others).join(", ")
        ));
    }
    Ok(())
}

/// What a topic inherits from the brokers becomes a setting, or else a config of its own.
fn of_topic(topic: &str, configs: Vec<Config>, all: &mut Definition) -> BTreeMap<String, String> {
    let mut own = BTreeMap::new();
    let defaults = topic::TopicConfig::defaults(&walrus_config::Config::default());
    for Config { name, value, is_set } in configs {
        let value = value.unwrap_or_default();
        let entry = topic::entry(&name);
        if !is_set
            && entry.is_none_or(|entry| is_inherited(entry, &value, &defaults, &mut all.settings))
        {
            continue;
        }
        match topic::check(&name, &value) {
            Ok(value) => drop(own.insert(name, value)),
            Err(why) => all.left_out.push(format!("a config of topic {topic}: {why}")),
        }
    }
    own
}

/// Whether a topic has this value here without a config of its own. Adds the setting for that.
fn is_inherited(
    entry: &topic::Entry,
    value: &str,
    defaults: &topic::TopicConfig,
    settings: &mut BTreeMap<String, String>,
) -> bool {
    match entry.setting {
        Some(key) if let Some(set) = settings.get(key) => set == value,
        _ if entry.is_kept() || entry.default(defaults) == value => true,
        Some(key) if dynamic::read(key, key, value).is_ok() => {
            settings.insert(key.to_owned(), value.to_owned());
            true
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denial_that_is_left_out_takes_the_permissions_of_its_principal_along() {
        let rule = |(permission, user, operation): (&str, &str, &str)| Rule {
            permission: permission.into(),
            principal: format!("User:{user}"),
            operation: operation.into(),
            resource: "topic".into(),
            name: "a".into(),
            pattern: "literal".into(),
            host: "*".into(),
        };
        let mut all = Definition::default();
        add_acls(
            [
                ("deny", "a", "99"),
                ("allow", "a", "all"),
                ("allow", "*", "read"),
                ("allow", "b", "read"),
            ]
            .map(rule)
            .into(),
            &mut all,
        );
        assert_eq!((all.acls, all.left_out.len()), ([rule(("allow", "b", "read"))].into(), 3));
    }
}
