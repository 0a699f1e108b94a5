//! AlterConfigs (0 to 2) and IncrementalAlterConfigs (0 and 1). When the response is sent, this
//! node already uses the new configs, because it reads them from the metadata.

use std::{collections::BTreeMap, sync::Arc};

use walrus_config::dynamic::{DELETION, Settings};
use walrus_metadata::{
    Command, ConfigResource, Metadata, OWN_CONFIGS, Reply as Answer, SetConfigs,
};
use walrus_wire::kafka_protocol::{
    messages::{
        AlterConfigsRequest, AlterConfigsResponse, IncrementalAlterConfigsRequest,
        IncrementalAlterConfigsResponse, alter_configs_response,
        incremental_alter_configs_response,
    },
    protocol::StrBytes,
};

use super::{
    Resource,
    change::{self, Operation},
    cordon, loggers, permit, resource, this_node, topic,
};
use crate::{
    Frontend, access::Access, api::Head, client_metrics::subscriptions, codes::Refusal,
    net::replies::Reply,
};

/// Resources per metadata command. With the longest values a command stays below two megabytes.
const RESOURCES_PER_COMMAND_MAX: usize = 100;

/// One resource of a request: first the planned change, then its result.
#[derive(Debug)]
struct ResourceChange {
    kind: i8,
    name: StrBytes,
    outcome: Result<Command, Refusal>,
}

/// AlterConfigs: replaces all configs of the resources.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: AlterConfigsRequest,
) -> Reply {
    let metadata = frontend.broker.metadata();
    let settings = frontend.broker.settings();
    let names = request.resources.iter().map(|asked| (asked.resource_type, &asked.resource_name));
    let twice = times(names);
    let parts = request.resources.iter().map(|asked| {
        let key = (asked.resource_type, &asked.resource_name);
        let given = asked.configs.iter().map(|config| (&*config.name, config.value.as_deref()));
        let outcome = target(&head.access, key, &twice).and_then(|resource| {
            command(frontend, &metadata, &settings, &resource, |set, rules| {
                change::replace(set, rules, given)
            })
        });
        ResourceChange { kind: asked.resource_type, name: asked.resource_name.clone(), outcome }
    });
    let parts = carry_out(frontend, parts.collect(), request.validate_only).await;
    let responses = parts.into_iter().map(|(kind, name, code, message)| {
        alter_configs_response::AlterConfigsResourceResponse::default()
            .with_error_code(code)
            .with_error_message(message)
            .with_resource_type(kind)
            .with_resource_name(name)
    });
    head.ready(&AlterConfigsResponse::default().with_responses(responses.collect()))
}

/// IncrementalAlterConfigs: changes single configs of the resources.
pub(crate) async fn begin_incrementally(
    frontend: &Arc<Frontend>,
    head: Head,
    request: IncrementalAlterConfigsRequest,
) -> Reply {
    let metadata = frontend.broker.metadata();
    let settings = frontend.broker.settings();
    let names = request.resources.iter().map(|asked| (asked.resource_type, &asked.resource_name));
    let twice = times(names);
    let parts = request.resources.iter().map(|asked| {
        let key = (asked.resource_type, &asked.resource_name);
        let given = asked.configs.iter().map(|config| {
            (&*config.name, Operation::from_code(config.config_operation), config.value.as_deref())
        });
        let outcome = target(&head.access, key, &twice).and_then(|resource| {
            let Resource::Loggers(id) = resource else {
                return command(frontend, &metadata, &settings, &resource, |set, rules| {
                    change::alter(set, rules, given)
                });
            };
            this_node(frontend, id)?;
            let filter = frontend.broker.settings.under(&metadata).config.log.filter;
            let filter = given.into_iter().try_fold(filter, loggers::alter)?.to_string();
            let given = [("log.filter", Operation::Set, Some(filter.as_str()))].into_iter();
            command(frontend, &metadata, &settings, &Resource::Node(Some(id)), |set, rules| {
                change::alter(set, rules, given)
            })
        });
        ResourceChange { kind: asked.resource_type, name: asked.resource_name.clone(), outcome }
    });
    let parts = carry_out(frontend, parts.collect(), request.validate_only).await;
    let responses = parts.into_iter().map(|(kind, name, code, message)| {
        incremental_alter_configs_response::AlterConfigsResourceResponse::default()
            .with_error_code(code)
            .with_error_message(message)
            .with_resource_type(kind)
            .with_resource_name(name)
    });
    head.ready(&IncrementalAlterConfigsResponse::default().with_responses(responses.collect()))
}

type Key<'r> = (i8, &'r StrBytes);

/// How often each resource is named.
fn times<'r>(keys: impl Iterator<Item = Key<'r>>) -> BTreeMap<(i8, &'r str), usize> {
    let mut times = BTreeMap::new();
    for (kind, name) in keys {
        *times.entry((kind, name.as_str())).or_insert(0) += 1;
    }
    times
}

/// The resource that a request names.
fn target<'r>(
    access: &Access,
    (kind, name): Key<'r>,
    times: &BTreeMap<(i8, &str), usize>,
) -> Result<Resource<'r>, Refusal> {
    if times.get(&(kind, name.as_str())).is_some_and(|times| *times > 1) {
        return Err(Refusal::invalid("Each resource must appear at most once."));
    }
    let resource = resource(kind, name)?;
    permit(access, &resource)?;
    Ok(resource)
}

/// The command for the changes that `plan` derives from the configs that are set now.
pub(crate) fn command(
    frontend: &Frontend,
    metadata: &Metadata,
    settings: &Settings,
    resource: &Resource<'_>,
    plan: impl FnOnce(&change::Set, change::Rules<'_>) -> Result<change::Changes, Refusal>,
) -> Result<Command, Refusal> {
    let (resource, rules) = match *resource {
        Resource::Topic(name) => (
            ConfigResource::Topic(topic(metadata, name)?.id),
            change::Rules::Topic(metadata, &settings.topics),
        ),
        Resource::Node(id) => (
            id.map_or(ConfigResource::Cluster, ConfigResource::Node),
            change::Rules::Node(metadata, &frontend.broker.config, id),
        ),
        Resource::Group(id) => {
            let set = metadata.group_configs().get(id).cloned().unwrap_or_default();
            let rules = change::Rules::Group(metadata, id, &settings.config);
            return Ok(Command::SetGroupConfigs(id.to_owned(), plan(&set, rules)?));
        }
        Resource::ClientMetrics(name) => {
            let set = subscriptions::all(metadata).remove(name).unwrap_or_default();
            let changes = plan(&set, change::Rules::ClientMetrics(metadata, name))?;
            let stored = changes
                .into_iter()
                .map(|(config, value)| (subscriptions::key(name, &config), value));
            let set = SetConfigs { resource: ConfigResource::Cluster, changes: stored.collect() };
            return Ok(Command::SetConfigs(vec![set]));
        }
        Resource::Loggers(_) => {
            return Err(Refusal::invalid("log levels need IncrementalAlterConfigs"));
        }
    };
    let changes = plan(&set_now(metadata, resource), rules)?;
    if let change::Rules::Node(_, _, node) = rules {
        cordon::check(frontend, node, &changes)?;
    }
    Ok(Command::SetConfigs(vec![SetConfigs { resource, changes }]))
}

/// The configs that the resource has now.
fn set_now(metadata: &Metadata, resource: ConfigResource) -> change::Set {
    // The feature level, listeners, subscriptions and the marks of operations are stored there too.
    let is_own =
        |name: &str| OWN_CONFIGS.contains(&name) || name.starts_with(subscriptions::PREFIX);
    let without_own =
        |set: &change::Set| set.clone().into_iter().filter(|(name, _)| !is_own(name)).collect();
    match resource {
        ConfigResource::Topic(id) => metadata.topic(id).map(|topic| topic.configs().clone()),
        ConfigResource::Node(id) => metadata.node(id).map(|node| without_own(&node.configs)),
        ConfigResource::Cluster => Some(without_own(metadata.cluster_configs())),
    }
    .unwrap_or_default()
}

/// Whether the command enables the deletion of topics, or removes the value that disables it. That
/// setting protects topics from clients, so clients must not lift it.
fn may_allow_deletion(metadata: &Metadata, command: &Command) -> bool {
    let Command::SetConfigs(sets) = command else { return false };
    for SetConfigs { resource, changes } in sets {
        let Some((_, new)) = changes.iter().find(|(name, _)| name == DELETION) else { continue };
        let is_changed = set_now(metadata, *resource).get(DELETION) != new.as_ref();
        if is_changed && new.as_deref() != Some("false") {
            return true;
        }
    }
    false
}

/// Proposes the valid changes and returns kind, name, error code and message of each resource.
async fn carry_out(
    frontend: &Frontend,
    mut parts: Vec<ResourceChange>,
    validate_only: bool,
) -> Vec<(i8, StrBytes, i16, Option<StrBytes>)> {
    let metadata = frontend.broker.metadata();
    for part in &mut parts {
        if part.outcome.as_ref().is_ok_and(|command| may_allow_deletion(&metadata, command)) {
            part.outcome = Err(Refusal::invalid(
                "As in Kafka, a client cannot change delete.topic.enable; an administrator can, \
                 with walrusctl config set topics.deletion=true",
            ));
        }
    }
    if !validate_only {
        let mut sets = Vec::new();
        let mut of_sets = Vec::new();
        for part in &mut parts {
            match part.outcome.clone() {
                Ok(Command::SetConfigs(set)) => {
                    sets.extend(set);
                    of_sets.push(part);
                }
                Ok(of_group) => propose(frontend, &of_group, &mut [part]).await,
                Err(_) => {}
            }
        }
        for (sets, some) in sets
            .chunks(RESOURCES_PER_COMMAND_MAX)
            .zip(of_sets.chunks_mut(RESOURCES_PER_COMMAND_MAX))
        {
            propose(frontend, &Command::SetConfigs(sets.to_vec()), some).await;
        }
    }
    let results = parts.into_iter().map(|ResourceChange { kind, name, outcome }| match outcome {
        Ok(_) => (kind, name, 0, None),
        Err(refusal) => (kind, name, refusal.code.code(), refusal.words()),
    });
    results.collect()
}

async fn propose(frontend: &Frontend, command: &Command, parts: &mut [&mut ResourceChange]) {
    let outcomes = match frontend.broker.raft.propose(command).await {
        Ok(Answer::ConfigsSet(outcomes)) => outcomes,
        Ok(other) => return all_refused(parts, &Refusal::unexpected(&other)),
        Err(why) => return all_refused(parts, &why.into()),
    };
    for (part, outcome) in parts.iter_mut().zip(outcomes) {
        if let Err(refusal) = outcome {
            part.outcome = Err(refusal.into());
        }
    }
}

fn all_refused(parts: &mut [&mut ResourceChange], refusal: &Refusal) {
    for part in parts {
        part.outcome = Err(refusal.clone());
    }
}

#[cfg(test)]
mod tests {
    use walrus_testing::cluster::TestCluster;
    use walrus_wire::kafka_protocol::error::ResponseError;

    use super::*;

    #[test]
    fn a_request_changes_existing_resources_once_each() {
        use ResponseError::{InvalidRequest, InvalidTopicException, UnknownTopicOrPartition};
        let TestCluster { metadata, .. } = TestCluster::with_topics(&[("there", 1), ("twice", 1)]);
        let keys = [
            (2, "there", None),
            (2, "twice", Some(InvalidRequest)),
            (2, "twice", Some(InvalidRequest)),
            (2, "missing", Some(UnknownTopicOrPartition)),
            (2, "", Some(InvalidTopicException)),
            (4, "1", None),
            (4, "", None),
            (4, "one", Some(InvalidRequest)),
            (8, "1", None),
            (32, "g", None),
            (16, "1", None),
            (64, "1", Some(InvalidRequest)),
        ]
        .map(|(kind, name, expected)| (kind, StrBytes::from_static_str(name), expected));
        let times = times(keys.iter().map(|(kind, name, _)| (*kind, name)));
        for (kind, name, expected) in &keys {
            let refused = target(&Access::default(), (*kind, name), &times)
                .and_then(|resource| {
                    if let Resource::Topic(name) = resource {
                        topic(&metadata, name).map(drop)
                    } else {
                        Ok(())
                    }
                })
                .err()
                .map(|why| why.code);
            assert_eq!(refused, *expected, "{kind} {name}");
        }
    }

    #[test]
    fn the_cluster_s_feature_level_is_not_a_broker_config() {
        let mut world = TestCluster::with_topics(&[]).upgraded();
        let threads = vec![("num.io.threads".to_owned(), Some("7".to_owned()))];
        let changes = SetConfigs { resource: ConfigResource::Cluster, changes: threads };
        world.apply(&Command::SetConfigs(vec![changes]));
        let set = set_now(&world.metadata, ConfigResource::Cluster);
        assert_eq!(set, change::Set::from([("num.io.threads".into(), "7".into())]));
    }
}
