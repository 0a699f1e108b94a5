//! DescribeAcls, CreateAcls and DeleteAcls, versions 1 to 3: the rules about who may do what.

use std::{collections::BTreeMap, sync::Arc};

use walrus_security::{
    Change, Filter, Operation, PatternFilter, PatternType, Permission, ResourceType, Rule,
};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse,
        DescribeAclsRequest, DescribeAclsResponse,
        create_acls_request::AclCreation,
        create_acls_response::AclCreationResult,
        delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl},
        describe_acls_response::{AclDescription, DescribeAclsResource},
    },
    protocol::StrBytes,
};

use crate::{Frontend, api::Head, codes::Refusal, net::replies::Reply};

/// Kafka's code for any value, in filters.
const ANY: i8 = 1;
/// Kafka's code for the pattern types that apply to a name.
const MATCH: i8 = 2;

/// The error of a node that applies no rules, as of a Kafka without an authorizer.
fn check_on(frontend: &Frontend) -> Result<(), Refusal> {
    if frontend.authorizer.is_on() {
        return Ok(());
    }
    Err(Refusal::new(
        ResponseError::SecurityDisabled,
        "No Authorizer is configured: start the nodes with --login, or with security.rules.",
    ))
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// Lists the rules that the filter selects.
pub(crate) fn describe(
    frontend: &Arc<Frontend>,
    head: &Head,
    request: &DescribeAclsRequest,
) -> Reply {
    let filter = check_on(frontend).and_then(|()| {
        filter(
            request.resource_type_filter,
            request.pattern_type_filter,
            &request.resource_name_filter,
            &request.principal_filter,
            &request.host_filter,
            request.operation,
            request.permission_type,
        )
    });
    let response = DescribeAclsResponse::default();
    let filter = match filter {
        Ok(filter) => filter,
        Err(refusal) => {
            let response = response.with_error_code(refusal.code.code());
            return head.ready(&response.with_error_message(refusal.words()));
        }
    };
    let mut found: BTreeMap<_, Vec<AclDescription>> = BTreeMap::new();
    let metadata = frontend.broker.metadata();
    for rule in metadata.security().rules().iter().filter(|rule| filter.selects(rule)) {
        let description = AclDescription::default()
            .with_principal(text(&rule.principal))
            .with_host(text(&rule.host))
            .with_operation(rule.operation.code())
            .with_permission_type(rule.permission.code());
        found.entry((rule.resource, &rule.name, rule.pattern)).or_default().push(description);
    }
    let resources = found.into_iter().map(|((resource, name, pattern), acls)| {
        DescribeAclsResource::default()
            .with_resource_type(resource.code())
            .with_resource_name(text(name))
            .with_pattern_type(pattern.code())
            .with_acls(acls)
    });
    head.ready(&response.with_error_message(None).with_resources(resources.collect()))
}

/// Adds rules. One that exists already is no error.
pub(crate) async fn create(
    frontend: &Arc<Frontend>,
    head: &Head,
    request: &CreateAclsRequest,
) -> Reply {
    let mut outcomes: Vec<Result<Change, Refusal>> = request
        .creations
        .iter()
        .map(|creation| check_on(frontend).and_then(|()| rule(creation)).map(Change::AddRule))
        .collect();
    frontend.change_security(&mut outcomes).await;
    let results = outcomes.into_iter().map(|outcome| match outcome {
        Ok(_) => AclCreationResult::default().with_error_message(None),
        Err(refusal) => AclCreationResult::default()
            .with_error_code(refusal.code.code())
            .with_error_message(refusal.words()),
    });
    head.ready(&CreateAclsResponse::default().with_results(results.collect()))
}

/// Deletes the rules that the filters select, and returns them.
pub(crate) async fn delete(
    frontend: &Arc<Frontend>,
    head: &Head,
    request: &DeleteAclsRequest,
) -> Reply {
    let mut results = Vec::with_capacity(request.filters.len());
    for asked in &request.filters {
        let filter = check_on(frontend).and_then(|()| {
            filter(
                asked.resource_type_filter,
                asked.pattern_type_filter,
                &asked.resource_name_filter,
                &asked.principal_filter,
                &asked.host_filter,
                asked.operation,
                asked.permission_type,
            )
        });
        results.push(match filter {
            Ok(filter) => deleted(frontend, &filter).await,
            Err(refusal) => DeleteAclsFilterResult::default()
                .with_error_code(refusal.code.code())
                .with_error_message(refusal.words()),
        });
    }
    head.ready(&DeleteAclsResponse::default().with_filter_results(results))
}

async fn deleted(frontend: &Arc<Frontend>, filter: &Filter) -> DeleteAclsFilterResult {
    let metadata = frontend.broker.metadata();
    let selected = metadata.security().rules().iter().filter(|rule| filter.selects(rule));
    let selected: Vec<Rule> = selected.cloned().collect();
    let mut outcomes: Vec<_> = selected.iter().cloned().map(Change::RemoveRule).map(Ok).collect();
    frontend.change_security(&mut outcomes).await;
    let matching = selected.iter().zip(outcomes).map(|(rule, outcome)| {
        let answer = DeleteAclsMatchingAcl::default()
            .with_resource_type(rule.resource.code())
            .with_resource_name(text(&rule.name))
            .with_pattern_type(rule.pattern.code())
            .with_principal(text(&rule.principal))
            .with_host(text(&rule.host))
            .with_operation(rule.operation.code())
            .with_permission_type(rule.permission.code());
        match outcome {
            Ok(_) => answer.with_error_message(None),
            Err(refusal) => {
                answer.with_error_code(refusal.code.code()).with_error_message(refusal.words())
            }
        }
    });
    let result = DeleteAclsFilterResult::default().with_error_message(None);
    result.with_matching_acls(matching.collect())
}

/// The rule that a request wants to add.
fn rule(creation: &AclCreation) -> Result<Rule, Refusal> {
    let unknown = |what: &str, code: i8| {
        Refusal::invalid(format!("{what} {code} is not valid in a rule, only in a filter"))
    };
    let resource = ResourceType::from_code(creation.resource_type);
    let pattern = PatternType::from_code(creation.resource_pattern_type);
    let operation = Operation::from_code(creation.operation);
    let permission = Permission::from_code(creation.permission_type);
    Ok(Rule {
        resource: resource.ok_or_else(|| unknown("resource type", creation.resource_type))?,
        name: creation.resource_name.to_string(),
        pattern: pattern.ok_or_else(|| unknown("pattern type", creation.resource_pattern_type))?,
        principal: creation.principal.to_string(),
        host: creation.host.to_string(),
        operation: operation.ok_or_else(|| unknown("operation", creation.operation))?,
        permission: permission
            .ok_or_else(|| unknown("permission type", creation.permission_type))?,
    })
}

fn filter(
    resource: i8,
    pattern: i8,
    name: &Option<StrBytes>,
    principal: &Option<StrBytes>,
    host: &Option<StrBytes>,
    operation: i8,
    permission: i8,
) -> Result<Filter, Refusal> {
    fn known<T>(code: i8, found: Option<T>, what: &str) -> Result<Option<T>, Refusal> {
        match found {
            None if code != ANY => Err(Refusal::invalid(format!("unknown {what} {code}"))),
            found => Ok(found),
        }
    }
    let kept = |text: &Option<StrBytes>| text.as_ref().map(ToString::to_string);
    Ok(Filter {
        resource: known(resource, ResourceType::from_code(resource), "resource type")?,
        name: kept(name),
        pattern: match pattern {
            MATCH => PatternFilter::Match,
            code => known(code, PatternType::from_code(code), "pattern type")?
                .map_or(PatternFilter::Any, PatternFilter::Only),
        },
        principal: kept(principal),
        host: kept(host),
        operation: known(operation, Operation::from_code(operation), "operation")?,
        permission: known(permission, Permission::from_code(permission), "permission type")?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_of_filters_are_refused_in_rules_and_unknown_ones_everywhere() {
        let name = Some(text("orders"));
        for (resource, pattern, expected) in [
            (2, 3, Some(PatternFilter::Only(PatternType::Literal))),
            (1, 1, Some(PatternFilter::Any)),
            (2, 2, Some(PatternFilter::Match)),
            (0, 1, None),
            (2, 9, None),
        ] {
            let read = filter(resource, pattern, &name, &None, &None, 1, 1);
            assert_eq!(read.ok().map(|filter| filter.pattern), expected, "{resource} {pattern}");
            let creation = AclCreation::default()
                .with_resource_type(resource)
                .with_resource_pattern_type(pattern)
                .with_operation(3)
                .with_permission_type(3);
            assert_eq!(rule(&creation).is_ok(), (resource, pattern) == (2, 3));
        }
    }
}
