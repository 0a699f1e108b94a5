//! Remembers which warnings about clients are in the log, so that a client cannot flood it.

use crate::{
    api::produce::{AcksZeroErrors, SecondsWarnings},
    log_limit::LogLimit,
    missing_listeners::MissingListeners,
    unsupported_requests::UnsupportedRequests,
};

/// Each field limits how often one kind of warning is written. No response depends on them.
#[derive(Debug, Default)]
pub struct ClientWarnings {
    /// Limits the lines about failed logins and handshakes, also those of the admin port.
    pub failed_logins: LogLimit,
    /// Warns about nodes without a listener that clients use here.
    pub(crate) missing_listeners: MissingListeners,
    /// Warns about requests with an unsupported API key.
    pub(crate) unsupported_requests: UnsupportedRequests,
    /// Warns about rejected batches with acks=0, of which producers learn nothing.
    pub(crate) acks_zero_errors: AcksZeroErrors,
    /// Warns about topics whose records have timestamps in seconds.
    pub(crate) timestamps_in_seconds: SecondsWarnings,
}
