//! The errors of a transaction coordinator.

use serde::{Deserialize, Serialize};

use crate::limits::{ID_BYTES_MAX, IDS_MAX, PARTITIONS_MAX};

/// Why a request was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum TransactionError {
    #[error("a transactional id must have 1 to {ID_BYTES_MAX} bytes")]
    InvalidId,
    #[error(
        "transaction.timeout.ms must be between 1 and {max_ms}: lower it, or raise \
         transactions.timeout-ms-max of the brokers"
    )]
    InvalidTimeout { max_ms: u32 },
    #[error(
        "the transactional id has expired or belongs to another producer id: create a new producer"
    )]
    UnknownProducer,
    #[error("a newer producer uses the transactional id, or the transaction has timed out")]
    Fenced,
    /// The request succeeds when the markers of the last transaction are written.
    #[error("the previous transaction is still being completed: try again")]
    Concurrent,
    #[error("the transaction has not begun, or has ended with the other result")]
    InvalidState,
    #[error(
        "the partition is not part of an open transaction of this producer: abort the transaction"
    )]
    NotInTransaction,
    /// The producer has sent a request on a newer connection, so it has given this one up
    /// (KAFKA-17754).
    #[error("the request is older than the last one of this producer")]
    Overtaken,
    /// Call again with an unused producer id.
    #[error("the coordinator has no unused producer id at the moment: try again")]
    NeedsProducerId,
    #[error("the coordinator is waiting for too many writes: try again")]
    Busy,
    #[error(
        "the coordinator has {IDS_MAX} open transactions, the maximum: end some of them, or wait \
         until they time out"
    )]
    TooManyIds,
    #[error("a transaction may have {PARTITIONS_MAX} partitions at most")]
    TooManyPartitions,
    /// The request may be a delayed one. Close the connection: a producer that still waits for the
    /// response repeats the request on a new one.
    #[error("the connection is older than the coordinator: connect again")]
    OldConnection,
}
