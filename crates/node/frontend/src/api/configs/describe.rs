//! DescribeConfigs, versions 1 to 4: every entry with its value, default or not.

use std::{collections::BTreeSet, sync::Arc};

use walrus_config::{dynamic::Overrides, topic::CLEANUP_POLICY};
use walrus_metadata::link::WRITER_CONFIG;
use walrus_wire::kafka_protocol::{
    messages::{
        DescribeConfigsRequest, DescribeConfigsResponse,
        describe_configs_request::DescribeConfigsResource,
        describe_configs_response::{
            DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
        },
    },
    protocol::StrBytes,
};

use super::{
    Resource, derived, loggers, permit, resource,
    show::{self, ConfigView, Synonym},
    site, this_node, topic,
};
use crate::{
    Frontend,
    api::{Head, topics},
    client_metrics::subscriptions,
    codes::Refusal,
    net::replies::Reply,
};

/// Responds from this node's copy of the metadata and its own settings.
pub(crate) fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: DescribeConfigsRequest,
) -> Reply {
    let mut seen = BTreeSet::new();
    let mut results = Vec::new();
    for asked in &request.resources {
        let resource = resource(asked.resource_type, &asked.resource_name);
        // Duplicates are ignored, because a response is far larger than its request.
        if let Ok(resource) = &resource
            && !seen.insert(resource.clone())
        {
            continue;
        }
        let shown = resource.and_then(|resource| {
            if let Some(document) = site::asked_for(&resource, asked) {
                return Ok(vec![site::shown(frontend, &head.access, document)?]);
            }
            permit(&head.access, &resource)?;
            shown(frontend, &resource, asked)
        });
        results.push(result(asked, shown, &request));
    }
    head.ready(&DescribeConfigsResponse::default().with_results(results))
}

fn shown(
    frontend: &Frontend,
    resource: &Resource<'_>,
    asked: &DescribeConfigsResource,
) -> Result<Vec<ConfigView>, Refusal> {
    let metadata = frontend.broker.metadata();
    match resource {
        Resource::Topic(name) => {
            let topic = topic(&metadata, name)?;
            // The writer is a state and no setting, so tools that list all configs do not get it.
            if matches!(asked.configuration_keys.as_deref(), Some([key]) if key.as_str() == WRITER_CONFIG)
            {
                return Ok(vec![show::writer(&metadata, topic)]);
            }
            let mut set = topic.configs().clone();
            if topics::is_internal(name) {
                // Group coordinators rewrite its partitions, which has the effect of compaction.
                set.entry(CLEANUP_POLICY.into()).or_insert_with(|| "compact".into());
            }
            Ok(show::of_topic(frontend, name, &set))
        }
        Resource::Node(None) => Ok(show::of_all_nodes(metadata.cluster_configs())),
        Resource::Node(Some(id)) => {
            this_node(frontend, *id)?;
            let overrides = Overrides::of(&metadata, *id);
            let started = frontend.broker.config.under(&overrides.clone().only_static()).config;
            let mut shown = show::of_node(&started, &overrides.node, &overrides.cluster);
            derived::add(&mut shown, &frontend.broker.settings().config, &metadata);
            Ok(shown)
        }
        Resource::Loggers(id) => {
            this_node(frontend, *id)?;
            Ok(loggers::shown(&frontend.broker.settings.under(&metadata).config.log.filter))
        }
        Resource::Group(id) => {
            let set = metadata.group_configs().get(*id).cloned().unwrap_or_default();
            Ok(show::of_group(frontend.broker.settings().config.groups.limits(), &set))
        }
        Resource::ClientMetrics(name) => Ok(show::of_subscription(
            &subscriptions::all(&metadata).remove(*name).unwrap_or_default(),
        )),
    }
}

fn result(
    asked: &DescribeConfigsResource,
    shown: Result<Vec<ConfigView>, Refusal>,
    request: &DescribeConfigsRequest,
) -> DescribeConfigsResult {
    let result = DescribeConfigsResult::default()
        .with_resource_type(asked.resource_type)
        .with_resource_name(asked.resource_name.clone());
    match shown {
        Ok(shown) => {
            let keys = asked.configuration_keys.as_deref().unwrap_or_default();
            let keys: BTreeSet<&str> = keys.iter().map(|key| key.as_str()).collect();
            let wanted = |shown: &ConfigView| keys.is_empty() || keys.contains(shown.name);
            let configs = shown.into_iter().filter(wanted).map(|shown| entry(shown, request));
            result.with_error_message(None).with_configs(configs.collect())
        }
        Err(refusal) => {
            result.with_error_code(refusal.code.code()).with_error_message(refusal.words())
        }
    }
}

fn entry(shown: ConfigView, request: &DescribeConfigsRequest) -> DescribeConfigsResourceResult {
    let ConfigView { name, value, read_only, source, kind, doc, synonyms } = shown;
    let synonyms = if request.include_synonyms { synonyms } else { Vec::new() };
    let synonyms = synonyms.into_iter().map(|Synonym { name, value, source }| {
        DescribeConfigsSynonym::default()
            .with_name(StrBytes::from_static_str(name))
            .with_value(value.map(StrBytes::from_string))
            .with_source(source.code())
    });
    let documentation = request.include_documentation.then(|| StrBytes::from_static_str(doc));
    DescribeConfigsResourceResult::default()
        .with_name(StrBytes::from_static_str(name))
        .with_value(value.map(StrBytes::from_string))
        .with_read_only(read_only)
        .with_config_source(source.code())
        .with_synonyms(synonyms.collect())
        .with_config_type(kind)
        .with_documentation(documentation)
}

#[cfg(test)]
mod tests {
    use walrus_config::Config;
    use walrus_wire::response;

    use std::collections::BTreeMap;

    use super::*;

    fn of_node() -> Vec<ConfigView> {
        show::of_node(&Config::default(), &BTreeMap::new(), &BTreeMap::new())
    }

    fn described(keys: Option<&[&'static str]>, all: bool) -> DescribeConfigsResult {
        let keys = keys.map(|keys| keys.iter().map(|key| StrBytes::from_static_str(key)).collect());
        let asked = DescribeConfigsResource::default().with_configuration_keys(keys);
        let request = DescribeConfigsRequest::default()
            .with_include_synonyms(all)
            .with_include_documentation(all);
        result(&asked, Ok(of_node()), &request)
    }

    #[test]
    fn the_response_has_the_requested_keys_or_all() {
        let all = of_node().len();
        for (keys, expected) in [
            (None, all),
            (Some(&[][..]), all),
            (Some(&["node.id"][..]), 1),
            (Some(&["node.id", "no.such", "log.dirs"][..]), 2),
            (Some(&["no.such"][..]), 0),
        ] {
            assert_eq!(described(keys, false).configs.len(), expected, "{keys:?}");
        }
    }

    #[test]
    fn synonyms_and_documentation_are_returned_on_request() {
        for all in [false, true] {
            let result = described(None, all);
            for config in &result.configs {
                assert_eq!(!config.synonyms.is_empty(), all, "{}", &*config.name);
                assert_eq!(config.documentation.is_some(), all, "{}", &*config.name);
            }
            for version in 1..=4 {
                let results = vec![result.clone()];
                let response = DescribeConfigsResponse::default().with_results(results);
                response::encode(1, version, &response).unwrap();
            }
        }
    }
}
