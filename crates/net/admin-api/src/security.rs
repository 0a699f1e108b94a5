//! Users, rules (ACLs) and tokens. Words such as operations are those of `walrusctl acl`.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
pub use walrus_admin_parts::access::Rule;
use walrus_types::TimestampMs;

use crate::kind;

/// The shortest password.
pub const PASSWORD_BYTES_MIN: usize = 8;

/// `GET /v1/users`: users with a password or a role. Users who log in with a certificate are listed
/// only if they have a role, and so are user groups, as `Group:NAME`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UserList {
    pub items: Vec<User>,
    /// Whether the node that responded accepts TLS.
    #[serde(default)]
    pub tls: bool,
}

kind!(UserList, "UserList");

/// A user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct User {
    pub user: String,
    /// The mechanisms for which the user has a password, like `SCRAM-SHA-256`.
    #[serde(default)]
    pub mechanisms: Vec<String>,
    /// The role in the admin API: viewer, operator or admin. Missing: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
}

kind!(User, "User");

/// Creates or changes a user. What is missing stays as it is.
#[derive(Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UserRequest {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// viewer, operator, admin, or none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
}

impl fmt::Debug for UserRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UserRequest").field("role", &self.role).finish_non_exhaustive()
    }
}

/// Asks whether a user has this password.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PasswordQuestion {
    pub password: String,
}

impl fmt::Debug for PasswordQuestion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PasswordQuestion").finish_non_exhaustive()
    }
}

/// The response to a [`PasswordQuestion`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PasswordComparison {
    /// Whether the user exists and has the password for every mechanism.
    pub equal: bool,
}

kind!(PasswordComparison, "PasswordComparison");

/// Deletes a user or a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DeleteRequest {}

/// `GET /v1/rules`: all rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RuleList {
    /// Whether the node that responded applies them: applied, logged or off.
    pub mode: String,
    pub items: Vec<Rule>,
}

kind!(RuleList, "RuleList");

/// Adds and removes rules.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RuleRequest {
    #[serde(default)]
    pub add: Vec<Rule>,
    #[serde(default)]
    pub remove: Vec<Rule>,
}

/// The result of a [`RuleRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RulesChanged {
    /// Rules that did not exist before.
    pub added: u64,
    /// Rules that existed before.
    pub removed: u64,
}

kind!(RulesChanged, "RulesChanged");

/// Asks whether somebody may do something.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RuleQuestion {
    pub principal: String,
    pub operation: String,
    pub resource: String,
    pub name: String,
    /// The user groups in the client's token.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub member_of: Vec<String>,
    /// The IP address of the client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

/// Whether somebody may do something, and why.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RuleDecision {
    pub allowed: bool,
    /// The reason, in words.
    pub because: String,
    /// The rule that decides; missing if none does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule: Option<Rule>,
}

kind!(RuleDecision, "RuleDecision");

/// `GET /v1/tokens`: tokens of the admin API, without their secrets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TokenList {
    pub items: Vec<Token>,
}

kind!(TokenList, "TokenList");

/// A token.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = AdminToken)]
pub struct Token {
    pub name: String,
    /// viewer, operator or admin.
    pub role: String,
    pub expires_ms: TimestampMs,
    /// The secret, only in the response that creates it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token").field("name", &self.name).finish_non_exhaustive()
    }
}

kind!(Token, "Token");

/// Creates a token, or replaces the one with this name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TokenRequest {
    /// viewer, operator or admin.
    pub role: String,
    /// Days until it expires: 1 to 3650.
    pub days: u32,
}

/// `GET /v1/revocations`. The revocation lists in the files of the nodes come on top.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct RevocationList {
    /// No port accepts the certificates with these serial numbers.
    pub serials: Vec<String>,
    /// Certificates with these subjects have lost the role of their organisation.
    pub subjects: Vec<String>,
}

kind!(RevocationList, "RevocationList");

/// Revokes a certificate, or takes that back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RevocationRequest {
    /// In hexadecimal digits.
    pub serial: String,
    pub revoked: bool,
}
