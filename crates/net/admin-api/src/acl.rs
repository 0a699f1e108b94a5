//! ACLs as operators type them: `alice read,write topic:orders*`.

use walrus_types::AclName;

use crate::{ApiError, Code, security::Rule};

/// A name without a type is a user.
pub fn principal(user: &str) -> String {
    if user.starts_with("User:") { user.to_owned() } else { format!("User:{user}") }
}

/// Type, name and pattern of `topic:orders*`.
///
/// # Errors
/// It has another form.
pub fn resource(given: &str) -> Result<(String, String, &'static str), ApiError> {
    if given.eq_ignore_ascii_case("cluster") {
        return Ok(("cluster".into(), "kafka-cluster".into(), "literal"));
    }
    let Some((kind, name)) = given.split_once(':').filter(|(_, name)| !name.is_empty()) else {
        let hint = "use topic:NAME, group:NAME, transactional-id:NAME, subject:NAME or cluster";
        return Err(
            ApiError::new(Code::BadRequest, format!("{given:?} is not a resource")).hint(hint)
        );
    };
    let (name, pattern) = match AclName::parse(name) {
        AclName::Literal(name) => (name, "literal"),
        AclName::Prefix(prefix) => (prefix, "prefixed"),
    };
    Ok((kind.to_lowercase(), name.to_owned(), pattern))
}

/// A rule for each operation and resource.
///
/// # Errors
/// As [`resource`].
pub fn rules(
    permission: &str,
    user: &str,
    operations: &str,
    resources: &[impl AsRef<str>],
    host: &str,
) -> Result<Vec<Rule>, ApiError> {
    let mut rules = Vec::new();
    for given in resources {
        let (resource, name, pattern) = resource(given.as_ref())?;
        for operation in operations.split(',').map(str::trim) {
            if operation.is_empty() {
                continue;
            }
            rules.push(Rule {
                permission: permission.into(),
                principal: principal(user),
                operation: operation.into(),
                resource: resource.clone(),
                name: name.clone(),
                pattern: pattern.into(),
                host: host.into(),
            });
        }
    }
    Ok(rules)
}

/// Refuses a rule that would protect nothing, or allow nothing, without anybody noticing.
///
/// # Errors
/// Says why it matches nothing.
pub fn check_matches(
    Rule { principal, resource, name, pattern, .. }: &Rule,
) -> Result<(), ApiError> {
    let refuse = |why: &str, next| {
        Err(ApiError::new(Code::BadRequest, format!("the rule can match nothing: {why}"))
            .hint(next))
    };
    // The subject of a certificate for many hosts has a star.
    if principal != "User:*" && principal.contains('*') && !principal.contains('=') {
        return refuse(
            "a star in the name of a user is no wildcard",
            "name one user, or all with *",
        );
    }
    let is_prefix = pattern == "prefixed";
    let is_wildcard = name == "*" && !is_prefix;
    // No topic is called `.` or `..`, but its name can begin so.
    let is_prefix_of_dots = is_prefix && name.trim_matches('.').is_empty();
    if resource != "topic" || is_wildcard || is_prefix_of_dots {
        return Ok(());
    }
    match crate::topic::name(name) {
        Ok(_) => Ok(()),
        Err(why) => refuse(&why, "use a name, or a prefix with one * at its end"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_resource_is_read_as_people_type_it() {
        for (given, expected) in [
            ("topic:orders", Some(("topic", "orders", "literal"))),
            ("Topic:orders*", Some(("topic", "orders", "prefixed"))),
            ("topic:*", Some(("topic", "*", "literal"))),
            ("group:a:b", Some(("group", "a:b", "literal"))),
            ("CLUSTER", Some(("cluster", "kafka-cluster", "literal"))),
            ("orders", None),
            ("topic:", None),
        ] {
            let read = resource(given).ok();
            let read = read.as_ref().map(|(kind, name, pattern)| (&**kind, &**name, *pattern));
            assert_eq!(read, expected, "{given}");
        }
    }

    #[test]
    fn a_list_never_prints_two_different_resources_alike() {
        for typed in [
            "topic:pay",
            "topic:pay*",
            "topic:\"pay*\"",
            "topic:\"pay*\"*",
            "topic:*",
            "cluster",
            "cluster:*",
            "cluster:kafka-cluster*",
        ] {
            let rule = rules("deny", "bob", "read", &[typed], "*").unwrap().remove(0);
            assert_eq!(rule.shown_resource(), typed);
        }
    }
}
