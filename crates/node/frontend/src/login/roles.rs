//! The role of a login in the admin API, and where it comes from.

use walrus_config::SecurityConfig;
use walrus_security::{Role, Security, one_spelling};

use super::{Gate, Identity};

/// A role, and why somebody has it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    pub role: Role,
    pub source: RoleSource,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RoleSource {
    /// The organisation in the subject of a certificate.
    Certificate,
    /// `security.super-users`.
    SuperUser,
    /// An administrator has given it to the user.
    User,
    /// An administrator has given it to the user group with this name.
    UserGroup(String),
}

/// Everything that decides roles on one node.
#[derive(Debug, Clone, Copy)]
pub struct Roles<'a> {
    pub config: &'a SecurityConfig,
    pub security: &'a Security,
    /// They have the users of `security.users-file`.
    pub gates: &'a [Gate],
}

impl Roles<'_> {
    /// The greatest role of a login.
    pub fn grant(self, identity: &Identity) -> Option<Grant> {
        if let Some((subject, issued)) = &identity.role {
            let role = self.security.certificate_role(subject, *issued)?;
            let source = if role == *issued { RoleSource::Certificate } else { RoleSource::User };
            return Some(Grant { role, source });
        }
        let is_own_name = !self.is_name_taken(identity);
        let own = if is_own_name { self.of_user(&identity.principal) } else { None };
        let Some((role, name)) = self.security.user_group_role(identity.user_groups()) else {
            return own;
        };
        match own {
            Some(own) if own.role >= role => Some(own),
            _ => Some(Grant { role, source: RoleSource::UserGroup(name.to_owned()) }),
        }
    }

    /// Whether a token has the name of a user who has a password. Whoever manages the identity
    /// provider can make a token with any name, and must not get that user's role by it.
    pub fn is_name_taken(self, identity: &Identity) -> bool {
        let Some(token) = identity.token() else { return false };
        let is_same = |name: &str| one_spelling(name) == one_spelling(&token.user);
        let mut stored = self.security.users().iter();
        stored.any(|(name, user)| !user.credentials.is_empty() && is_same(name))
            || self.gates.iter().any(|gate| gate.users.names().any(is_same))
    }

    /// The role that a principal has by its name. A super user is an administrator.
    pub fn of_user(self, principal: &str) -> Option<Grant> {
        let is_same = |user: &String| one_spelling(user) == one_spelling(principal);
        if self.config.super_users.iter().any(is_same) {
            return Some(Grant { role: Role::Admin, source: RoleSource::SuperUser });
        }
        let role = self.security.role(principal.strip_prefix("User:")?)?;
        Some(Grant { role, source: RoleSource::User })
    }
}
