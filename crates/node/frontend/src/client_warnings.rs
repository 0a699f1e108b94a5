//! Remembers which warnings about clients are in the log, so that a client cannot flood it.

use crate::{
    api::produce::{AcksZeroErrors, SecondsWarnings},
    missing_listeners::MissingListeners,
    unsupported_requests::UnsupportedRequests,
};

/// Each field writes one kind of warning and limits how often. No response depends on them.
#[derive(Debug, Default)]
pub(crate) struct ClientWarnings {
    /// Warns about nodes without a listener that clients use here.
    pub missing_listeners: MissingListeners,
    /// Warns about requests with an unsupported API key.
    pub unsupported_requests: UnsupportedRequests,
    /// Warns about rejected batches with acks=0, of which producers learn nothing.
    pub acks_zero_errors: AcksZeroErrors,
    /// Warns about topics whose records have timestamps in seconds.
    pub timestamps_in_seconds: SecondsWarnings,
}
