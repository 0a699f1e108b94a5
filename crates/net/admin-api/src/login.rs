//! How people log in, and what a login may do.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{TimestampMs, time::Utc};

use crate::{in_shell, kind, security::Rule};

/// The ACLs in a [`Whoami`], at most.
pub const OWN_ACLS_MAX: usize = 500;

/// `GET /v1/login`: where people log in. Everybody may read it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LoginOffer {
    /// Missing if the node has no `oauth.client-id`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<IdentityProvider>,
}

kind!(LoginOffer, "LoginOffer");

/// An identity provider, and the client that Walrus' tools are there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct IdentityProvider {
    pub issuer: String,
    pub client_id: String,
    pub scopes: Vec<String>,
    /// The certificates of `oauth.ca`, as PEM; missing if the CAs of the operating system apply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
}

/// `GET /v1/whoami`: who the caller is, and what it may do. It needs no role.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Whoami {
    /// `User:NAME`, or `token NAME` for a token of the admin API; missing without a login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    pub login: LoginKind,
    /// What the identity provider's token says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<TokenClaims>,
    /// The role in the admin API: viewer, operator or admin. Missing: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// Where the role comes from, or why there is none.
    pub role_because: String,
    /// Why no ACL restricts the caller; missing if ACLs do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unrestricted_because: Option<String>,
    /// The ACLs that name the user, one of its user groups, or all users. Denials come first.
    #[serde(default)]
    pub acls: Vec<Rule>,
    /// The number of further such ACLs, for which the list had no room.
    #[serde(default)]
    pub acls_left_out: u64,
    /// What may explain a missing permission, a sentence each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

kind!(Whoami, "Whoami");

/// How a caller has proved who it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum LoginKind {
    /// The port needs no login.
    None,
    Certificate,
    Password,
    /// A token of `walrusctl token create`.
    AdminToken,
    /// A token of the identity provider.
    Provider,
    /// One of a later version.
    #[serde(other)]
    Other,
}

/// What a token of the identity provider says, without the token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TokenClaims {
    pub issuer: String,
    /// The claim that has the user.
    pub user_claim: String,
    /// A name that people know, if the user is not one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readable_name: Option<String>,
    /// The claim that has the user groups; missing if the node uses none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups_claim: Option<String>,
    #[serde(default)]
    pub user_groups: Vec<String>,
    /// The names of its claims.
    #[serde(default)]
    pub claims: Vec<String>,
    pub expires_ms: TimestampMs,
}

/// `User:4711 (alice)`.
pub fn with_readable_name(user: &str, readable_name: Option<&str>) -> String {
    readable_name.map_or_else(|| user.to_owned(), |name| format!("{user} ({name})"))
}

impl Whoami {
    /// The name that people know, else the user.
    pub fn shown_name(&self) -> &str {
        let readable = self.token.as_ref().and_then(|token| token.readable_name.as_deref());
        let user = self.user.as_deref().unwrap_or("nobody");
        readable.unwrap_or_else(|| user.strip_prefix("User:").unwrap_or(user))
    }

    /// Labels and texts, as `walrusctl whoami` and the consoles show them.
    pub fn facts(&self) -> Vec<(&'static str, String)> {
        let user = self.user.as_deref().unwrap_or("none");
        let mut facts = Vec::new();
        match &self.token {
            Some(token) => facts.extend(token.facts(user)),
            None => {
                facts.push(("user", user.to_owned()));
                facts.push(("login", self.login.words().to_owned()));
            }
        }
        let role = self.role.as_deref().unwrap_or("none");
        facts.push(("role", format!("{role}, because {}", self.role_because)));
        let acls = match (&self.unrestricted_because, self.acls.len(), self.acls_left_out) {
            (Some(why), ..) => format!("they do not apply, because {why}"),
            (None, 0, _) => "none names this user or one of its user groups".to_owned(),
            (None, listed, 0) => format!("{listed}, listed below"),
            (None, listed, more) => format!("{listed} are listed below, and there are {more} more"),
        };
        facts.push(("ACLs", acls));
        facts
    }
}

impl LoginKind {
    const fn words(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Certificate => "a client certificate",
            Self::Password => "a password",
            Self::AdminToken => "a token of the admin API",
            Self::Provider => "a token of the identity provider",
            Self::Other => "of a kind that this version does not know",
        }
    }
}

impl TokenClaims {
    fn facts(&self, user: &str) -> Vec<(&'static str, String)> {
        let mut facts = Vec::new();
        facts.extend(self.readable_name.clone().map(|name| ("name", name)));
        facts.push(("user", format!("{user}, from the claim {}", self.user_claim)));
        let expires = Utc::from(self.expires_ms);
        facts.push(("login", format!("a token of {}, valid until {expires}", self.issuer)));
        let user_groups = match &self.groups_claim {
            Some(claim) if !self.user_groups.is_empty() => {
                let names: Vec<_> = self.user_groups.iter().map(|name| in_shell(name)).collect();
                format!("{}, from the claim {claim}", names.join(", "))
            }
            _ => "none".to_owned(),
        };
        facts.push(("user groups", user_groups));
        facts
    }
}
