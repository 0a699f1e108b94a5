//! Why a request between brokers failed.

use std::fmt::Display;

use walrus_raft::CallError;

/// Tells the sender of a request whether to repeat it. The handlers on this broker return it too.
///
/// [`PeerError::NotReady`] is sent as a response without bytes, which is also what a broker sends
/// while it starts. The other variants are sent as text and received as [`PeerError::Failed`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// Nothing was done, and a later attempt may succeed: the broker cannot be reached, is starting
    /// or busy, or has not applied the metadata yet.
    #[error("{0}")]
    NotReady(String),
    /// There is no response: the request may have been carried out.
    #[error("{0}")]
    NoAnswer(String),
    /// The same request would fail again.
    #[error("{0}")]
    Failed(String),
}

impl PeerError {
    pub fn not_ready(why: impl Display) -> Self {
        Self::NotReady(why.to_string())
    }

    pub fn failed(why: impl Display) -> Self {
        Self::Failed(why.to_string())
    }
}

impl From<CallError> for PeerError {
    fn from(error: CallError) -> Self {
        match error {
            CallError::NotSent(_) => Self::not_ready(error),
            CallError::NoAnswer(_) => Self::NoAnswer(error.to_string()),
        }
    }
}
