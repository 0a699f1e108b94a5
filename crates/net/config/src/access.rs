//! ACLs and quotas between the words of operators and the types of the metadata.

use std::{collections::BTreeSet, fmt::Display, net::IpAddr, str::FromStr};

use walrus_admin_parts::{
    ApiError, Code,
    access::{DEFAULT_NAME, QuotaEntity, Rule},
    setting::Values,
};
use walrus_quotas::{Entity, Kind, Name, SetQuotas};
use walrus_security::{ANYONE, Change, Security, user_group_in};
use walrus_types::units;

fn bad(why: impl Display) -> ApiError {
    ApiError::new(Code::BadRequest, why.to_string())
}

/// Parses the value of the field `what`.
///
/// # Errors
/// Names the field.
pub fn word<T: FromStr<Err: Display>>(what: &str, given: &str) -> Result<T, ApiError> {
    given.parse().map_err(|why| bad(format!("{what}: {why}")))
}

/// Parses the words of an ACL.
///
/// # Errors
/// A word is unknown.
pub fn rule(given: Rule) -> Result<walrus_security::Rule, ApiError> {
    Ok(walrus_security::Rule {
        resource: word("resource", &given.resource)?,
        pattern: word("pattern", &given.pattern)?,
        operation: word("operation", &given.operation)?,
        permission: word("permission", &given.permission)?,
        name: given.name,
        principal: given.principal,
        host: given.host,
    })
}

/// An ACL as the cluster would store it.
///
/// # Errors
/// Why the cluster would reject it.
pub fn storable_rule(given: Rule) -> Result<walrus_security::Rule, String> {
    let rule = rule(given).map_err(|why| why.to_string())?;
    // Some checks run only when a rule is added, so it is added to an empty state.
    Security::default().apply(&Change::AddRule(rule.clone())).map_err(|why| why.to_string())?;
    Ok(rule)
}

/// The ACLs of another broker, as far as they can be copied.
#[derive(Debug, Default)]
pub struct CopiedRules {
    pub rules: BTreeSet<walrus_security::Rule>,
    /// A sentence for each of the other ACLs.
    pub left_out: Vec<String>,
    /// A sentence for each role or group whose members may be allowed more here than there.
    pub warnings: Vec<String>,
}

/// Chooses the ACLs of a Kafka cluster that can be copied.
///
/// If a denial has to be left out, so are the permissions of its principal. Otherwise that user
/// would be allowed more here than in Kafka. This does not help with a role, because Kafka's
/// protocol does not show its members.
pub fn rules_of_kafka(acls: Vec<Rule>) -> CopiedRules {
    let mut with_lost_denial = BTreeSet::new();
    for acl in &acls {
        if acl.permission != "allow" && storable_rule(acl.clone()).is_err() {
            with_lost_denial.insert(acl.principal.clone());
        }
    }
    let mut rules = BTreeSet::new();
    let mut left_out = Vec::new();
    for acl in acls {
        let would_allow_more = acl.permission == "allow"
            && with_lost_denial.iter().any(|denied| overlap(denied, &acl.principal));
        let checked = if would_allow_more {
            Err("a denial for this principal is left out".to_owned())
        } else {
            storable_rule(acl.clone())
        };
        match checked {
            Ok(rule) => {
                rules.insert(rule);
            }
            Err(why) => left_out.push(format!(
                "the ACL {} {} to {} {} {}: {why}",
                acl.permission, acl.principal, acl.operation, acl.resource, acl.name
            )),
        }
    }
    let of_roles = with_lost_denial.iter().filter(|principal| !is_known_type(principal));
    let warnings = of_roles.map(|principal| {
        format!(
            "the denials for {principal} are not copied, so its members may be allowed more here \
             than at the source: deny the same to each of them with walrusctl acl deny"
        )
    });
    CopiedRules { rules, left_out, warnings: warnings.collect() }
}

fn is_known_type(principal: &str) -> bool {
    principal.starts_with("User:") || user_group_in(principal).is_some()
}

/// Whether a user can match both principals. Anybody can be in a user group.
fn overlap(denied: &str, allowed: &str) -> bool {
    let has_user_group = user_group_in(denied).or_else(|| user_group_in(allowed)).is_some();
    denied == allowed
        || denied == ANYONE
        || allowed == ANYONE
        || (has_user_group && is_known_type(denied))
}

pub fn shown_rule(rule: &walrus_security::Rule) -> Rule {
    Rule {
        permission: rule.permission.to_string(),
        principal: rule.principal.clone(),
        operation: rule.operation.to_string(),
        resource: rule.resource.to_string(),
        name: rule.name.clone(),
        pattern: rule.pattern.to_string(),
        host: rule.host.clone(),
    }
}

pub fn shown_entity(Entity { user, client_id, ip }: &Entity) -> QuotaEntity {
    let [user, client_id, ip] =
        [user, client_id, ip].map(|name| name.as_ref().map(Name::to_string));
    QuotaEntity { user, client_id, ip }
}

/// Checks a change of quotas. Rates of bytes may have a unit, as in `10MiB`.
///
/// # Errors
/// Names what is invalid.
pub fn quotas(entity: &QuotaEntity, values: &Values) -> Result<SetQuotas, ApiError> {
    let QuotaEntity { user, client_id, ip } = entity.clone();
    let ip = ip.map(|ip| ip.parse().map_or(ip, |ip: IpAddr| ip.to_canonical().to_string()));
    let name = |name: String| if name == DEFAULT_NAME { Name::Default } else { Name::Named(name) };
    let [user, client_id, ip] = [user, client_id, ip].map(|given| given.map(name));
    let mut set = SetQuotas { entity: Entity { user, client_id, ip }, changes: Vec::new() };
    for (key, value) in values {
        let kind = Kind::named(&key.to_ascii_lowercase().replace('-', "_")).map_err(bad)?;
        let rate = value.as_deref().map(|given| rate(kind, key, given)).transpose()?;
        set.changes.push((kind, rate.map(Into::into)));
    }
    set.check().map_err(bad)?;
    Ok(set)
}

/// Parses the value of the quota that the user calls `key`.
fn rate(kind: Kind, key: &str, given: &str) -> Result<f64, ApiError> {
    let number = given.trim_end_matches("/s");
    if let Ok(rate) = number.parse() {
        return Ok(rate);
    }
    if matches!(kind, Kind::Produce | Kind::Fetch)
        && let Some(bytes) = units::bytes(number)
    {
        return Ok(bytes as f64);
    }
    Err(bad(format!("{key} is {given:?} and must be a number, or for bytes a size like 10MiB")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denial_that_is_left_out_takes_along_the_permissions_that_its_users_may_have() {
        let acl = |permission: &str, principal: &str, host: &str| Rule {
            permission: permission.into(),
            principal: principal.into(),
            operation: "read".into(),
            resource: "topic".into(),
            name: "orders".into(),
            pattern: "literal".into(),
            host: host.into(),
        };
        for (denied, expected) in [
            ("User:bob", "User:alice"),
            ("Group:temps", ""),
            ("Role:guests", "Group:sales User:alice"),
        ] {
            let copied = rules_of_kafka(vec![
                acl("allow", "User:alice", "*"),
                acl("allow", "Group:sales", "*"),
                acl("deny", denied, "not-an-address"),
            ]);
            let principals: Vec<_> = copied.rules.iter().map(|rule| &*rule.principal).collect();
            assert_eq!(principals.join(" "), expected, "{denied}");
            assert_eq!(copied.warnings.len(), usize::from(denied.starts_with("Role:")));
        }
    }
}
