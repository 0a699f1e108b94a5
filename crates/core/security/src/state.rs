//! The users, rules and tokens of a cluster: a part of the metadata.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    net::IpAddr,
};

use serde::{Deserialize, Serialize};
use walrus_types::TimestampMs;

use crate::{
    limits::{NAME_BYTES_MAX, REVOKED_MAX, RULES_MAX, SECRET_BYTES_MAX, TOKENS_MAX, USERS_MAX},
    principal::one_spelling,
    rule::{CLUSTER, ResourceType, Rule, WILDCARD},
    user_groups::{UserGroups, user_group, user_group_in},
};

/// How a client proves that it knows its password.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Mechanism {
    ScramSha256,
    ScramSha512,
}

impl Mechanism {
    pub const ALL: [Self; 2] = [Self::ScramSha256, Self::ScramSha512];

    /// Kafka's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ScramSha256 => "SCRAM-SHA-256",
            Self::ScramSha512 => "SCRAM-SHA-512",
        }
    }

    /// Kafka's code (KIP-554).
    pub const fn code(self) -> i8 {
        match self {
            Self::ScramSha256 => 1,
            Self::ScramSha512 => 2,
        }
    }

    pub fn from_code(code: i8) -> Option<Self> {
        Self::ALL.into_iter().find(|mechanism| mechanism.code() == code)
    }
}

impl fmt::Display for Mechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// What the cluster stores instead of a password (RFC 5802). It is shown nowhere.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credential {
    pub salt: Vec<u8>,
    pub iterations: u32,
    pub stored_key: Vec<u8>,
    pub server_key: Vec<u8>,
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credential").field("iterations", &self.iterations).finish_non_exhaustive()
    }
}

/// What somebody may do through the admin API. A greater role includes the smaller ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Role {
    /// Sees everything but secrets.
    Viewer,
    /// Starts operations that lose nothing: drains, rollovers, transfers.
    Operator,
    /// Also removes nodes, gives up records, and manages users and rules.
    Admin,
}

impl Role {
    pub const ALL: [Self; 3] = [Self::Viewer, Self::Operator, Self::Admin];

    pub const fn word(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Operator => "operator",
            Self::Admin => "admin",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

impl std::str::FromStr for Role {
    type Err = UnknownRole;

    fn from_str(given: &str) -> Result<Self, UnknownRole> {
        let found = Self::ALL.into_iter().find(|role| role.word().eq_ignore_ascii_case(given));
        found.ok_or(UnknownRole)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a role is viewer, operator or admin")]
pub struct UnknownRole;

/// A user with a password, a role, or both. Rules may name users that are not here: those who log in
/// with a certificate. A user group with a role is stored in the same way, under its principal: see
/// [`Security::is_user_group`].
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct User {
    pub credentials: BTreeMap<Mechanism, Credential>,
    pub role: Option<Role>,
}

/// Lets a program use the admin API. Only the digest of the secret is stored.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// SHA-256 of the secret.
    pub digest: [u8; 32],
    pub role: Role,
    pub expires_at: TimestampMs,
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token").field("role", &self.role).finish_non_exhaustive()
    }
}

/// What certificates have lost before their end.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Revoked {
    /// No port accepts the certificate with this serial number.
    Serial(String),
    /// The organisation in this subject gives no role. See [`one_spelling`].
    Role(String),
}

/// One change of users, rules or tokens. Postcard numbers the variants in their order: add new ones
/// at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Sets the password of a user, who may be new.
    SetCredential {
        user: String,
        mechanism: Mechanism,
        credential: Credential,
    },
    DeleteCredential {
        user: String,
        mechanism: Mechanism,
    },
    /// Sets or removes the role of a user, who may be new.
    SetRole {
        user: String,
        role: Option<Role>,
    },
    /// Deletes a user with password and role. Rules that name the user stay.
    DeleteUser {
        user: String,
    },
    AddRule(Rule),
    RemoveRule(Rule),
    /// Adds a token, or replaces the one with this name.
    SetToken {
        name: String,
        token: Token,
    },
    DeleteToken {
        name: String,
    },
    /// Since feature level 3.
    SetRevoked(Revoked, bool),
}

impl Change {
    /// Such a change needs feature level 3.
    pub fn is_for_subject(&self) -> bool {
        matches!(self, Self::AddRule(rule) | Self::RemoveRule(rule) if rule.resource == ResourceType::Subject)
    }

    /// Such a change needs feature level 5.
    pub fn gives_to_user_group(&self) -> bool {
        if let Self::AddRule(rule) = self {
            return user_group_in(&rule.principal).is_some();
        }
        matches!(self, Self::SetRole { user, role: Some(_) } if user_group_in(user).is_some())
    }
}

/// Why a change is refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    #[error("there is no such user")]
    UnknownUser,
    #[error("there is no such token")]
    UnknownToken,
    #[error("the cluster has {limit} of them, the maximum")]
    TooMany { limit: u64 },
    #[error("a name or key is empty or too long")]
    Length,
    #[error("a principal must be User:NAME, Group:NAME or User:*")]
    Principal,
    #[error("a host must be an IP address or *")]
    Host,
    #[error("the only cluster resource is kafka-cluster")]
    ClusterName,
}

/// All users, rules and tokens.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Security {
    users: BTreeMap<String, User>,
    rules: BTreeSet<Rule>,
    tokens: BTreeMap<String, Token>,
    /// The format of feature level 2 has no place for it, so snapshots have it at their end.
    #[serde(skip)]
    revoked: BTreeSet<Revoked>,
}

impl Security {
    pub fn revoked(&self) -> &BTreeSet<Revoked> {
        &self.revoked
    }

    #[must_use]
    pub fn with_revoked(self, revoked: BTreeSet<Revoked>) -> Self {
        Self { revoked, ..self }
    }

    pub fn revoked_serials(&self) -> impl Iterator<Item = &str> {
        self.revoked.iter().filter_map(|revocation| match revocation {
            Revoked::Serial(serial) => Some(serial.as_str()),
            Revoked::Role(_) => None,
        })
    }

    /// Whether this name among the users stands for a user group. Versions before 0.5.0 could create
    /// a user with such a name, who stays a user while it has a password.
    pub fn is_user_group(&self, name: &str) -> bool {
        user_group_in(name).is_some() && !self.has_password(name)
    }

    pub fn has_password(&self, name: &str) -> bool {
        self.users.get(name).is_some_and(|user| !user.credentials.is_empty())
    }

    /// The greatest role among these user groups, with the name of the first that has it.
    pub fn user_group_role<'a>(&self, user_groups: &'a UserGroups) -> Option<(Role, &'a str)> {
        let mut greatest = None;
        for name in user_groups.names() {
            let stored = self.users.get(&user_group(name));
            let role = stored.filter(|user| user.credentials.is_empty()).and_then(|user| user.role);
            if let Some(role) = role
                && greatest.is_none_or(|(so_far, _)| role > so_far)
            {
                greatest = Some((role, name.as_str()));
            }
        }
        greatest
    }

    /// The principal of a user group that a rule or a role names, if there is any.
    pub fn any_user_group(&self) -> Option<&str> {
        let mut of_rules = self.rules.iter().map(|rule| rule.principal.as_str());
        let mut of_roles = self.users.keys().map(String::as_str);
        let with_rule = of_rules.find(|principal| user_group_in(principal).is_some());
        with_rule.or_else(|| of_roles.find(|name| self.is_user_group(name)))
    }

    /// The role of a user, in any spelling of a subject. A user never gets the role of a user group
    /// by having its name.
    pub fn role(&self, name: &str) -> Option<Role> {
        if self.is_user_group(name) {
            return None;
        }
        let is_same =
            |other: &str| one_spelling(other) == one_spelling(name) && !self.is_user_group(other);
        if let Some(role) = self.users.get(name).and_then(|user| user.role) {
            return Some(role);
        }
        let mut with_role = self.users.iter().filter_map(|(other, user)| Some((other, user.role?)));
        with_role.find(|(other, _)| is_same(other)).map(|(_, role)| role)
    }

    /// The role of a certificate whose organisation gives it the role `issued`.
    pub fn certificate_role(&self, subject: &str, issued: Role) -> Option<Role> {
        let is_replaced = !self.revoked.is_empty()
            && self.revoked.contains(&Revoked::Role(one_spelling(subject).into()));
        if is_replaced { self.role(subject) } else { Some(issued) }
    }

    pub fn users(&self) -> &BTreeMap<String, User> {
        &self.users
    }

    pub fn rules(&self) -> &BTreeSet<Rule> {
        &self.rules
    }

    pub fn tokens(&self) -> &BTreeMap<String, Token> {
        &self.tokens
    }

    pub fn credential(&self, user: &str, mechanism: Mechanism) -> Option<&Credential> {
        self.users.get(user)?.credentials.get(&mechanism)
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Applies a change. Returns whether it had an effect.
    ///
    /// # Errors
    /// [`Refusal`]; then nothing has changed.
    pub fn apply(&mut self, change: &Change) -> Result<bool, Refusal> {
        match change {
            Change::SetCredential { user, mechanism, credential } => {
                let Credential { salt, stored_key, server_key, iterations: _ } = credential;
                for part in [salt, stored_key, server_key] {
                    check_length(part.len(), SECRET_BYTES_MAX)?;
                }
                let credentials = &mut self.user_entry(user)?.credentials;
                Ok(credentials.insert(*mechanism, credential.clone()).as_ref() != Some(credential))
            }
            Change::DeleteCredential { user, mechanism } => {
                let known = self.users.get_mut(user).ok_or(Refusal::UnknownUser)?;
                known.credentials.remove(mechanism).ok_or(Refusal::UnknownUser)?;
                self.drop_if_empty(user);
                Ok(true)
            }
            Change::SetRole { user, role: Some(role) } => {
                Ok(self.user_entry(user)?.role.replace(*role) != Some(*role))
            }
            Change::SetRole { user, role: None } => {
                let known = self.users.get_mut(user).ok_or(Refusal::UnknownUser)?;
                let had = known.role.take().is_some();
                self.drop_if_empty(user);
                Ok(had)
            }
            Change::DeleteUser { user } => {
                self.users.remove(user).map(|_| true).ok_or(Refusal::UnknownUser)
            }
            Change::AddRule(rule) => {
                check_rule(rule)?;
                if self.rules.contains(rule) {
                    return Ok(false);
                }
                check_room(self.rules.len(), RULES_MAX)?;
                Ok(self.rules.insert(rule.clone()))
            }
            Change::RemoveRule(rule) => Ok(self.rules.remove(rule)),
            Change::SetToken { name, token } => {
                check_length(name.len(), NAME_BYTES_MAX)?;
                if !self.tokens.contains_key(name) {
                    check_room(self.tokens.len(), TOKENS_MAX)?;
                }
                Ok(self.tokens.insert(name.clone(), token.clone()).as_ref() != Some(token))
            }
            Change::DeleteToken { name } => {
                self.tokens.remove(name).map(|_| true).ok_or(Refusal::UnknownToken)
            }
            Change::SetRevoked(what @ (Revoked::Serial(text) | Revoked::Role(text)), true) => {
                check_length(text.len(), NAME_BYTES_MAX)?;
                check_room(self.revoked.len(), REVOKED_MAX)?;
                Ok(self.revoked.insert(what.clone()))
            }
            Change::SetRevoked(what, false) => Ok(self.revoked.remove(what)),
        }
    }

    fn user_entry(&mut self, user: &str) -> Result<&mut User, Refusal> {
        check_length(user.len(), NAME_BYTES_MAX)?;
        if !self.users.contains_key(user) {
            check_room(self.users.len(), USERS_MAX)?;
        }
        Ok(self.users.entry(user.to_owned()).or_default())
    }

    fn drop_if_empty(&mut self, user: &str) {
        if self.users.get(user).is_some_and(|user| *user == User::default()) {
            self.users.remove(user);
        }
    }
}

fn check_length(length: usize, limit: usize) -> Result<(), Refusal> {
    if (1..=limit).contains(&length) { Ok(()) } else { Err(Refusal::Length) }
}

fn check_room(count: usize, limit: usize) -> Result<(), Refusal> {
    if count < limit { Ok(()) } else { Err(Refusal::TooMany { limit: limit as u64 }) }
}

fn check_rule(rule: &Rule) -> Result<(), Refusal> {
    for text in [&rule.name, &rule.principal, &rule.host] {
        check_length(text.len(), NAME_BYTES_MAX)?;
    }
    let is_user = rule.principal.strip_prefix("User:").is_some_and(|name| !name.is_empty());
    if !is_user && user_group_in(&rule.principal).is_none() {
        return Err(Refusal::Principal);
    }
    if rule.host != WILDCARD && rule.host.parse::<IpAddr>().is_err() {
        return Err(Refusal::Host);
    }
    let is_cluster = rule.resource == ResourceType::Cluster;
    if is_cluster && ![CLUSTER, WILDCARD].contains(&rule.name.as_str()) {
        return Err(Refusal::ClusterName);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rule::{Operation, PatternType, Permission, user};

    fn rule(principal: &str, host: &str) -> Rule {
        Rule {
            resource: ResourceType::Topic,
            name: "orders".into(),
            pattern: PatternType::Literal,
            principal: principal.into(),
            host: host.into(),
            operation: Operation::Read,
            permission: Permission::Allow,
        }
    }

    fn credential() -> Credential {
        Credential { salt: vec![1], iterations: 4096, stored_key: vec![2], server_key: vec![3] }
    }

    #[test]
    fn a_user_exists_as_long_as_it_has_a_password_or_a_role() {
        let mut state = Security::default();
        let user = || "alice".to_owned();
        let mechanism = Mechanism::ScramSha256;
        let set = Change::SetCredential { user: user(), mechanism, credential: credential() };
        assert_eq!(state.apply(&set), Ok(true));
        assert_eq!(state.apply(&set), Ok(false), "it is the same password");
        let role = |role| Change::SetRole { user: user(), role };
        assert_eq!(state.apply(&role(Some(Role::Viewer))), Ok(true));
        let delete = Change::DeleteCredential { user: user(), mechanism };
        assert_eq!(state.apply(&delete), Ok(true));
        assert_eq!(state.users()["alice"].role, Some(Role::Viewer));
        assert_eq!(state.apply(&role(None)), Ok(true));
        assert!(state.is_empty());
        assert_eq!(state.apply(&delete), Err(Refusal::UnknownUser));
    }

    #[test]
    fn invalid_rules_are_refused_and_repeated_ones_have_no_effect() {
        let mut state = Security::default();
        let alice = &*user("alice");
        for (principal, host, expected) in [
            (alice, "*", Ok(true)),
            (alice, "*", Ok(false)),
            (alice, "::1", Ok(true)),
            ("User:*", "*", Ok(true)),
            ("alice", "*", Err(Refusal::Principal)),
            ("User:", "*", Err(Refusal::Principal)),
            ("Group:", "*", Err(Refusal::Principal)),
            ("group:a", "*", Err(Refusal::Principal)),
            ("Group:a", "*", Ok(true)),
            (alice, "localhost", Err(Refusal::Host)),
            (alice, "", Err(Refusal::Length)),
        ] {
            let added = state.apply(&Change::AddRule(rule(principal, host)));
            assert_eq!(added, expected, "{principal} {host}");
        }
        // Removing one rule leaves the others in force.
        assert_eq!(state.apply(&Change::RemoveRule(rule(alice, "*"))), Ok(true));
        assert_eq!(state.rules().len(), 3);
    }

    #[test]
    fn the_greatest_role_of_the_user_groups_applies_and_no_user_gets_it_by_its_name() {
        let mut state = Security::default();
        for (name, role) in
            [("Group:a", Role::Viewer), ("Group:b", Role::Admin), ("Group:c", Role::Operator)]
        {
            state.apply(&Change::SetRole { user: name.into(), role: Some(role) }).unwrap();
        }
        let user_groups = ["a", "b", "c", "d"].map(str::to_owned).into_iter().collect();
        assert_eq!(state.user_group_role(&user_groups), Some((Role::Admin, "b")));
        assert_eq!(state.role("Group:b"), None);

        // A user of an earlier version keeps its role, and gives it to no user group.
        let mechanism = Mechanism::ScramSha256;
        let user = "Group:b".to_owned();
        state.apply(&Change::SetCredential { user, mechanism, credential: credential() }).unwrap();
        assert_eq!(state.role("Group:b"), Some(Role::Admin));
        assert_eq!(state.user_group_role(&user_groups), Some((Role::Operator, "c")));
    }

    #[test]
    fn no_text_for_people_contains_a_secret() {
        let shown = format!("{:?}", credential());
        assert_eq!(shown, "Credential { iterations: 4096, .. }");
    }
}
