//! ACLs as operators type them: `alice read,write topic:orders*`.

use walrus_types::AclName;

use crate::{ApiError, Code, security::Rule};

/// The types of principals that Walrus has, and those that only other brokers have.
const OWN_TYPES: [&str; 2] = ["User", "Group"];
const FOREIGN_TYPES: [&str; 2] = ["Role", "RedpandaRole"];

/// The one of these types with which a name begins, in any letter case, and the rest of the name.
fn typed<'a>(name: &'a str, types: &[&'static str]) -> Option<(&'static str, &'a str)> {
    let (given, rest) = name.split_once(':')?;
    let kind = types.iter().find(|kind| kind.eq_ignore_ascii_case(given.trim()))?;
    Some((kind, rest))
}

/// The principal that an operator means, in a command, a file or the console. A name without a type
/// is a user, also if it has a colon, and so is everything after `User:`.
///
/// # Errors
/// It has a type that Walrus lacks, or one that is misspelled. As the name of a user it would match
/// nobody, and a denial would deny nothing.
pub fn principal(given: &str) -> Result<String, ApiError> {
    if given.starts_with("User:") || given.starts_with("Group:") {
        return Ok(given.to_owned());
    }
    if let Some((kind, _)) = typed(given, &FOREIGN_TYPES) {
        let what = format!("{given:?} is not a user, and Walrus has no principals of type {kind}");
        return Err(ApiError::new(Code::BadRequest, what).hint(format!(
            "name a user, or a user group as Group:NAME; for a user who has this very name, or to \
             remove a rule of an earlier version, write User:{given}"
        )));
    }
    // Kafka compares the type exactly, so `user:alice` is nobody there either.
    if let Some((kind, name)) = typed(given, &OWN_TYPES) {
        let what = format!("the type in {given:?} is not spelled {kind}");
        return Err(ApiError::new(Code::BadRequest, what).hint(format!(
            "write {kind}:{name}; for a user who has this very name, write User:{given}"
        )));
    }
    Ok(format!("User:{given}"))
}

/// Whether a principal is that of a user group.
pub fn is_user_group(principal: &str) -> bool {
    principal.starts_with("Group:")
}

/// Why a stored principal probably matches nobody. Versions before 0.5.0 stored `Group:sales` as
/// `User:Group:sales`. Such a rule stays valid, because a user can have that name.
pub fn doubt_about(stored: &str) -> Option<String> {
    let name = stored.strip_prefix("User:")?;
    let (kind, _) = typed(name, &["Group"]).or_else(|| typed(name, &FOREIGN_TYPES))?;
    Some(format!("{stored} is one user with the name {name:?}, and not a principal of type {kind}"))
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
/// As [`principal`] and [`resource`].
pub fn rules(
    permission: &str,
    user: &str,
    operations: &str,
    resources: &[impl AsRef<str>],
    host: &str,
) -> Result<Vec<Rule>, ApiError> {
    let principal = principal(user)?;
    let mut rules = Vec::new();
    for given in resources {
        let (resource, name, pattern) = resource(given.as_ref())?;
        for operation in operations.split(',').map(str::trim) {
            if operation.is_empty() {
                continue;
            }
            rules.push(Rule {
                permission: permission.into(),
                principal: principal.clone(),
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
            "a star in the name of a user or a user group is no wildcard",
            "name one user or user group, or all users with *",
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
    fn a_principal_of_a_foreign_type_is_rejected_and_other_names_are_users() {
        for (given, expected) in [
            ("alice", Some("User:alice")),
            ("User:alice", Some("User:alice")),
            ("urn:app:billing", Some("User:urn:app:billing")),
            ("Groups:a", Some("User:Groups:a")),
            ("Group", Some("User:Group")),
            ("User:Group:sales", Some("User:Group:sales")),
            ("Group:sales", Some("Group:sales")),
            ("group:sales", None),
            (" GROUP :sales", None),
            ("Role:admin", None),
            ("RedpandaRole:admin", None),
            ("user:alice", None),
        ] {
            assert_eq!(principal(given).ok().as_deref(), expected, "{given}");
        }
    }

    #[test]
    fn only_a_stored_user_that_looks_like_a_foreign_principal_is_doubted() {
        assert!(doubt_about("User:group:sales").is_some());
        assert_eq!(doubt_about("User:urn:app:billing"), None);
    }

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
