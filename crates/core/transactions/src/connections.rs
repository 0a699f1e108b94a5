//! Recognises delayed requests of producers that keep their epoch (KAFKA-17754).
//!
//! A delayed EndTxn has the same bytes as that of the next transaction. But its producer has given
//! up the connection, and has gone on with a newer one. So a coordinator serves only the newest
//! connection of a producer. After it has loaded its log, it serves a connection that is older than
//! the load only if the log shows that the producer has not gone on elsewhere.

use walrus_types::{UptimeMs, planted};

use crate::errors::TransactionError;

/// The connection of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Connection {
    /// Later connections to one process have greater numbers.
    pub number: u64,
    pub opened_at: UptimeMs,
}

/// A connection as a record names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordedConnection {
    /// Names one run of one node.
    pub process: u64,
    pub number: u64,
}

/// Where and since when a coordinator runs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Host {
    /// `None` while records may not name connections.
    pub(crate) process: Option<u64>,
    pub(crate) loaded_at: UptimeMs,
}

impl Host {
    pub(crate) fn record(self, connection: Connection) -> Option<RecordedConnection> {
        Some(RecordedConnection { process: self.process?, number: connection.number })
    }

    /// Checks that the producer has not given up `given`. `newest` is its newest connection to this
    /// coordinator; `None` if an earlier one gave it its epoch and it has sent nothing since.
    pub(crate) fn check(
        self,
        given: Connection,
        newest: Option<u64>,
        recorded: Option<RecordedConnection>,
    ) -> Result<(), TransactionError> {
        let recorded = recorded.filter(|connection| Some(connection.process) == self.process);
        let newest = match (newest, recorded) {
            (Some(newest), _) => newest,
            _ if given.opened_at > self.loaded_at => return Ok(()),
            _ if planted::is("move-forgets-connections") => return Ok(()),
            (None, Some(recorded)) => recorded.number,
            (None, None) => return Err(TransactionError::OldConnection),
        };
        if given.number < newest && !planted::is("delayed-request-served") {
            return Err(TransactionError::Overtaken);
        }
        Ok(())
    }
}
