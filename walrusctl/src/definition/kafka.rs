//! Reads the definition of a Kafka cluster through Kafka's protocol, in the terms of Walrus.
//!
//! What Walrus cannot express is no error: it becomes a sentence in [`Definition::left_out`].

use std::collections::BTreeSet;

use walrus_admin_api::{
    definition::{Definition, Quota, TopicDefinition, UserDefinition},
    security::Rule,
};
use walrus_config::{access, dynamic, topic};
use walrus_definition::{Configs, stored};
use walrus_kafka_client::{Client as Kafka, Config, Error, ResponseError, Topic};

/// All that the user of `kafka` may describe.
pub(crate) async fn definition(kafka: &Kafka) -> Result<Definition, Error> {
    let mut definition = Definition::default();
    let mut topics = kafka.topics().await?;
    topics.retain(|topic| !topic.is_internal);
    // The settings come first, because they decide which configs a topic needs of its own.
    add_settings(kafka, &mut definition).await?;
    let names: Vec<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
    let mut configs = kafka.all_topic_configs(&names).await?;
    for topic in topics {
        let configs = configs.remove(&topic.name).unwrap_or_default();
        add_topic(topic, configs, &mut definition);
    }
    let mut warnings = Vec::new();
    add_access(kafka, &mut definition, &mut warnings).await?;
    definition.left_out.extend(warnings);
    let unreadable = "passwords, group configs, and topics that this user may not describe";
    definition.left_out.push(unreadable.to_owned());
    Ok(definition)
}

/// Adds ACLs, quotas and users. After an error, `definition` has those that were read before it.
/// `warnings` gets a sentence for each principal that may be allowed more here.
pub(crate) async fn add_access(
    kafka: &Kafka,
    definition: &mut Definition,
    warnings: &mut Vec<String>,
) -> Result<(), Error> {
    let acls = match kafka.acls().await {
        // A cluster without an authorizer has no ACLs.
        Err(why) if why.code() == Some(ResponseError::SecurityDisabled) => Vec::new(),
        other => other?,
    };
    warnings.extend(add_acls(acls, definition));
    for quota in if_shown("quotas", kafka.quotas().await, definition)? {
        add_quota(&quota, definition);
    }
    definition.quotas.sort_by(|left, right| left.entity.cmp(&right.entity));
    for name in if_shown("users", kafka.users().await, definition)? {
        definition.users.insert(name, UserDefinition { role: None, has_password: true });
    }
    Ok(())
}

/// A source that lacks the request for quotas or users, as older versions of Redpanda do, can still
/// have its ACLs copied.
fn if_shown<T: Default>(
    what: &str,
    response: Result<T, Error>,
    definition: &mut Definition,
) -> Result<T, Error> {
    if let Err(Error::Version { api, .. }) = &response {
        definition.left_out.push(format!("{what}, because the source does not support {api}"));
        return Ok(T::default());
    }
    response
}

/// Returns the warnings.
fn add_acls(acls: Vec<Rule>, definition: &mut Definition) -> Vec<String> {
    let copied = access::rules_of_kafka(acls);
    definition.acls.extend(copied.rules.iter().map(access::shown_rule));
    definition.left_out.extend(copied.left_out);
    copied.warnings
}

fn add_quota(quota: &Quota, definition: &mut Definition) {
    let mut limits = Configs::new();
    for (name, value) in &quota.limits {
        match stored::quota_limit(&quota.entity, name, value) {
            Ok(limit) => {
                limits.insert(limit.name, limit.value);
            }
            Err(why) => {
                let entity = quota.entity.flags();
                definition.left_out.push(format!("the quota {name} of {entity}: {why}"));
            }
        }
    }
    if !limits.is_empty()
        && let Ok(entity) = stored::quota_entity(&quota.entity)
    {
        definition.quotas.push(Quota { entity, limits });
    }
}

/// Adds the configs of the first broker for which Walrus has a dynamic setting.
async fn add_settings(kafka: &Kafka, definition: &mut Definition) -> Result<(), Error> {
    let Some(broker) = kafka.nodes().await?.into_keys().next() else { return Ok(()) };
    let mut without_setting = BTreeSet::new();
    for Config { name, value, .. } in kafka.changed_broker_configs(broker).await? {
        // A secret has no value.
        let Some((key, value)) = dynamic::settable(&name, false).ok().zip(value) else {
            without_setting.insert(name);
            continue;
        };
        match dynamic::read(key, &name, &value) {
            Ok(value) => {
                definition.settings.insert(key.to_owned(), value);
            }
            Err(why) => definition.left_out.push(format!("a broker config: {why}")),
        }
    }
    if !without_setting.is_empty() {
        definition.left_out.push(format!(
            "these broker configs, except for what topics inherit from them: {}",
            Vec::from_iter(without_setting).join(", ")
        ));
    }
    Ok(())
}

fn add_topic(topic: Topic, configs: Vec<Config>, definition: &mut Definition) {
    let described = TopicDefinition {
        partitions: topic.partitions.len().try_into().ok(),
        replication_factor: topic.replication_factor().and_then(|factor| factor.try_into().ok()),
        config: own_configs(&topic.name, configs, definition),
    };
    definition.topics.insert(topic.name, described);
}

/// The configs that a topic has to set itself, to have the same values here as in Kafka.
///
/// A value that it inherits from Kafka's brokers becomes a setting of the cluster where possible.
fn own_configs(topic: &str, configs: Vec<Config>, definition: &mut Definition) -> Configs {
    let defaults = topic::TopicConfig::defaults(&walrus_config::Config::default());
    let mut own = Configs::new();
    for Config { name, value, is_set } in configs {
        let value = value.unwrap_or_default();
        if !is_set {
            // Nobody has chosen an inherited config that Walrus lacks, so it is not worth a note.
            let Some(entry) = topic::entry(&name) else { continue };
            if try_inherit(entry, &value, &defaults, &mut definition.settings) {
                continue;
            }
        }
        match topic::check(&name, &value) {
            Ok(value) => {
                own.insert(name, value);
            }
            Err(why) => definition.left_out.push(format!("a config of topic {topic}: {why}")),
        }
    }
    own
}

/// Returns whether a topic can do without a config of its own for `value`. If that takes a setting
/// which is not in `settings` yet, the setting is added.
fn try_inherit(
    entry: &topic::Entry,
    value: &str,
    defaults: &topic::TopicConfig,
    settings: &mut Configs,
) -> bool {
    if let Some(inherited) = entry.setting.and_then(|key| settings.get(key)) {
        return inherited == value;
    }
    let has_no_effect = entry.is_kept();
    if has_no_effect || entry.default(defaults) == value {
        return true;
    }
    let Some(key) = entry.setting else { return false };
    if dynamic::read(key, key, value).is_err() {
        return false;
    }
    settings.insert(key.to_owned(), value.to_owned());
    true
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
        let acls = [
            ("deny", "a", "99"),
            ("allow", "a", "all"),
            ("allow", "*", "read"),
            ("allow", "b", "read"),
        ];
        let mut definition = Definition::default();
        assert!(add_acls(acls.map(rule).into(), &mut definition).is_empty());
        assert_eq!(definition.acls, [rule(("allow", "b", "read"))].into());
        assert_eq!(definition.left_out.len(), 3);

        // The members of a role are not known, so only a warning is possible.
        for (permission, warnings) in [("deny", 1), ("allow", 0)] {
            let acl = Rule { principal: "RedpandaRole:a".into(), ..rule((permission, "", "read")) };
            assert_eq!(add_acls(vec![acl], &mut definition).len(), warnings, "{permission}");
        }
    }
}
