//! Errors that keep a run from starting or continuing.

use std::fmt;

/// Kinds of errors; `walrusctl` has an exit status for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The command line or the playbook names something that does not exist.
    Usage,
    /// This machine or cluster does not support something that the playbook needs.
    Refused,
    /// The run was interrupted and has no verdict.
    Interrupted,
    /// No node responds.
    Unreachable,
    /// Anything else.
    Failed,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what}: {why}")]
pub struct Error {
    pub kind: Kind,
    pub what: String,
    pub why: String,
    /// What to do next, if known.
    pub next: Option<String>,
}

impl Error {
    pub fn new(kind: Kind, what: impl fmt::Display, why: impl fmt::Display) -> Self {
        Self { kind, what: what.to_string(), why: why.to_string(), next: None }
    }

    /// An error of the kind [`Kind::Failed`].
    pub fn failed(what: impl fmt::Display, why: impl fmt::Display) -> Self {
        Self::new(Kind::Failed, what, why)
    }

    /// Adds what to do next.
    #[must_use]
    pub fn next(mut self, next: impl Into<String>) -> Self {
        self.next = Some(next.into());
        self
    }
}

impl From<walrus_admin_client::ClientError> for Error {
    fn from(why: walrus_admin_client::ClientError) -> Self {
        let kind = if why.is_passing() { Kind::Unreachable } else { Kind::Failed };
        Self::new(kind, "a request to the admin API failed", why)
    }
}

impl From<walrus_kafka_client::Error> for Error {
    fn from(why: walrus_kafka_client::Error) -> Self {
        let kind = if why.is_unreachable() { Kind::Unreachable } else { Kind::Failed };
        Self::new(kind, "a Kafka request failed", why)
    }
}
