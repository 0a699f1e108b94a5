use std::net::Ipv4Addr;

use walrus_security::{Change, PatternType, Permission, Rule, user};

use super::*;

const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

fn rule(operation: Operation, resource: ResourceType, name: &str) -> Change {
    Change::AddRule(Rule {
        resource,
        name: name.into(),
        pattern: PatternType::Literal,
        principal: user("alice"),
        host: WILDCARD.into(),
        operation,
        permission: Permission::Allow,
    })
}

fn access(rules: Rules, changes: &[Change], api: Api) -> Access {
    let mut security = Security::default();
    for change in changes {
        assert_eq!(security.apply(change), Ok(true));
    }
    let mut config = Config::default();
    config.security.rules = rules;
    let alice = Identity::of_user("alice");
    let authorizer = Authorizer::new(&config, Arc::default());
    authorizer.access(&Arc::new(security), &alice, HERE, api, Clock::start())
}

#[test]
fn without_a_rule_a_request_is_denied_and_the_message_names_the_missing_right() {
    let access = access(Rules::Applied, &[], Api::Produce);
    let refusal = access.topic("orders").unwrap_err();
    assert_eq!(refusal.code, ResponseError::TopicAuthorizationFailed);
    let next = "walrusctl acl allow alice write topic:orders";
    assert!(refusal.message.contains(next), "{}", refusal.message);
}

#[test]
fn each_api_needs_its_own_operation() {
    let rules = [rule(Operation::Read, ResourceType::Topic, "orders")];
    for (api, allowed) in [
        (Api::Fetch, true),
        (Api::Metadata, true),
        (Api::ListOffsets, true),
        (Api::Produce, false),
        (Api::DeleteTopics, false),
        (Api::CreatePartitions, false),
    ] {
        assert_eq!(access(Rules::Applied, &rules, api).topic("orders").is_ok(), allowed, "{api:?}");
    }
}

#[test]
fn the_right_to_create_in_the_cluster_replaces_that_to_each_topic() {
    let rules = [rule(Operation::Create, ResourceType::Cluster, CLUSTER)];
    assert!(access(Rules::Applied, &rules, Api::CreateTopics).topic("any").is_ok());
    assert!(access(Rules::Applied, &rules, Api::Metadata).create_topic("any").is_ok());
    assert!(access(Rules::Applied, &rules, Api::Metadata).topic("any").is_err());
}

#[test]
fn rules_that_are_only_logged_deny_nothing_and_hide_nothing() {
    for rules in [Rules::Logged, Rules::Off] {
        let access = access(rules, &[], Api::Fetch);
        assert!(access.topic("orders").is_ok() && access.sees_topic("orders"));
        assert_eq!(access.operations(ResourceType::Topic, "orders", 0b1000), 0b1000);
    }
}

#[test]
fn the_operations_in_a_response_are_those_that_are_allowed() {
    let rules = [rule(Operation::Read, ResourceType::Topic, "orders")];
    let access = access(Rules::Applied, &rules, Api::Metadata);
    let read = 1 << 3;
    let write = 1 << 4;
    let describe = 1 << 8;
    let allowed = access.operations(ResourceType::Topic, "orders", read | write | describe);
    assert_eq!(allowed, read | describe);
}
