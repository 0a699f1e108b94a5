//! Checks the names of users, and plans the changes of their passwords and roles. Also finds a
//! node that ignores them.

use std::sync::Arc;

use walrus_admin_api::{ApiError, Code, finding::count};
use walrus_broker::Broker;
use walrus_config::Rules;
use walrus_frontend::login;
use walrus_host::random;
use walrus_metadata::security::{
    self, Change, Credential, Mechanism, Revoked, Role, Security, one_spelling,
};

use crate::Operator;

/// The next step for [`login_off`].
pub const LOGIN_OFF_NEXT: &str = "restart it with --tls-dir DIR --login scram, which it needs at \
                                  every start; if it should be open, set security.rules to off";

/// A sentence if this node serves everybody although its cluster has users or ACLs, as after a
/// start without its security settings.
pub fn login_off(broker: &Broker) -> Option<String> {
    let config = &broker.config;
    let is_chosen = config.security.rules != Rules::Auto;
    if is_chosen || config.rules() != Rules::Off {
        return None;
    }
    let metadata = broker.metadata();
    let users = metadata.security().users().len();
    let acls = metadata.security().rules().len();
    if users == 0 && acls == 0 {
        return None;
    }
    Some(format!(
        "{} serves clients without a login and enforces no ACLs, although the cluster has {} and {}",
        broker.identity.node,
        count(users, "user"),
        count(acls, "ACL")
    ))
}

/// Checks the name of a user.
///
/// # Errors
/// The name is empty or has a control character.
pub fn check_name(name: &str) -> Result<(), ApiError> {
    if name.is_empty() || name.chars().any(char::is_control) {
        return Err(ApiError::new(
            Code::BadRequest,
            "a user name has at least one character and no control characters",
        ));
    }
    Ok(())
}

/// Gives a user a password that nobody knows.
pub(crate) fn unknown_password(user: &str) -> Change {
    let [salt, stored_key, server_key] = random::any::<[[u8; 32]; 3]>().map(Vec::from);
    let credential = Credential { salt, iterations: 4096, stored_key, server_key };
    Change::SetCredential { user: user.to_owned(), mechanism: Mechanism::ScramSha256, credential }
}

/// The changes that give a user this role, whatever its certificate says. They cover every spelling
/// of its name.
///
/// # Errors
/// The settings make the user an administrator.
pub fn role_changes(
    operator: &Operator,
    name: &str,
    role: Option<Role>,
) -> Result<Vec<Change>, ApiError> {
    let security = Arc::clone(operator.broker.metadata().security());
    let issued_role = login::issued_role(name);
    let by_settings = operator.frontend.roles(&Security::default()).of_user(&security::user(name));
    if issued_role.is_none() && role.is_none() && by_settings.is_some() {
        return Err(ApiError::new(
            Code::Refused,
            format!("{name} is a super user, and so an administrator"),
        )
        .hint("remove it from security.super-users of all nodes"));
    }
    if security.is_user_group(name) {
        return Ok(vec![Change::SetRole { user: name.to_owned(), role }]);
    }
    let mut users: Vec<_> = security
        .users()
        .keys()
        .filter(|other| one_spelling(other) == one_spelling(name) && !security.is_user_group(other))
        .cloned()
        .collect();
    // A certificate with a role needs no entry to lose it.
    if users.is_empty() && (role.is_some() || issued_role.is_none()) {
        users.push(name.to_owned());
    }
    let mut changes: Vec<_> =
        users.into_iter().map(|user| Change::SetRole { user, role }).collect();
    let revoked = Revoked::Role(one_spelling(name).into());
    // The role in a certificate is revoked while the user has another one, and restored afterwards.
    let must_revoke = issued_role != role;
    if issued_role.is_some() && (must_revoke || security.revoked().contains(&revoked)) {
        changes.push(Change::SetRevoked(revoked, must_revoke));
    }
    Ok(changes)
}
