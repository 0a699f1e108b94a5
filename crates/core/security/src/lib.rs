//! Users and their permissions: what the metadata stores, and what follows from it.
//!
//! | module | question |
//! |---|---|
//! | [`Security`] | Which users, rules and tokens does the cluster have? |
//! | [`Rights`] | May this user do that? Which rule decides? |
//! | [`UserGroups`] | Which teams does the token of this user name? |
//! | [`PrincipalRules`] | Which user has this certificate? |
//! | [`Filter`] | Which rules does a request of an administrator mean? |
//!
//! The words are Kafka's: a [`Rule`] is an ACL binding. Passwords are checked in `walrus-login`; here
//! is no cryptography, no clock and no randomness.

#![warn(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]

mod filter;
pub mod limits;
mod principal;
mod rights;
mod rule;
mod state;
mod user_groups;

pub use filter::{Filter, PatternFilter};
pub use principal::{PrincipalRuleError, PrincipalRules, one_spelling};
pub use rights::{Because, Decision, Requester, Rights};
pub use rule::{
    ANYONE, CLUSTER, Operation, PatternType, Permission, ResourceType, Rule, WILDCARD, user,
};
pub use state::{Change, Credential, Mechanism, Refusal, Revoked, Role, Security, Token, User};
pub use user_groups::{UserGroups, user_group, user_group_in};
