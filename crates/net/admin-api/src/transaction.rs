//! Transactions: those that their coordinators know, and those that hang in a partition.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{NodeId, Offset, PartitionIndex, TimestampMs};

use crate::{group::Missing, kind};

/// Transactions in one page, at most.
pub const TRANSACTIONS_PAGE_MAX: usize = 1_000;
/// Partitions that are named for one transaction in a list, at most.
pub const LISTED_PARTITIONS_MAX: usize = 8;
/// Hanging transactions that one node reports, at most.
pub const HANGING_MAX: usize = 100;

/// `GET /v1/transactions`: a page of transactional ids, in their order.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct TransactionList {
    pub items: Vec<TransactionStatus>,
    /// Transactions that no coordinator will end; 100 of each node at most.
    pub hanging: Vec<HangingTransaction>,
    /// The value of `after` for the next page; missing on the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// Nodes that did not report their transactions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<Missing>,
}

kind!(TransactionList, "TransactionList");

/// `GET /v1/transactions/{id}`: a transactional id, from its coordinator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TransactionStatus {
    /// The `transactional.id`.
    pub id: String,
    pub coordinator: NodeId,
    /// Kafka's name of the state, such as `Ongoing` or `CompleteCommit`.
    pub state: String,
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// The producer's `transaction.timeout.ms`.
    pub timeout_ms: u32,
    /// When the open transaction began; missing if none is open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started_ms: Option<TimestampMs>,
    /// Milliseconds since then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub open_ms: Option<u64>,
    /// The partitions of the open transaction, as `TOPIC/PARTITION`; 8 at most in a list.
    pub partitions: Vec<String>,
    /// Partitions that `partitions` leaves out.
    pub partitions_more: u64,
}

kind!(TransactionStatus, "Transaction");

/// A transaction that is open in a partition, and not at any coordinator. `read_committed` consumers
/// get nothing from its first offset on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HangingTransaction {
    pub topic: String,
    pub partition: PartitionIndex,
    pub producer_id: i64,
    /// The offset of its first record, which is the partition's last stable offset.
    pub first_offset: Offset,
    /// Milliseconds for which the partition's leader has seen it open.
    pub for_ms: u64,
}

kind!(HangingTransaction, "HangingTransaction");

/// `POST /v1/transactions/{id}/abort`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AbortRequest {
    /// The `started_ms` of the transaction, so that no later one is aborted.
    pub started_ms: TimestampMs,
}

/// `POST /v1/topics/{topic}/partitions/{partition}/abort-hanging`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AbortHangingRequest {
    /// The `first_offset` of the hanging transaction.
    pub first_offset: Offset,
}

/// The transactions of one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct TransactionsView {
    /// Open transactions that the node coordinates.
    pub open: u64,
    /// The longest time for which an open transaction has held back the last stable offset of a
    /// partition that the node leads. Measured once a second.
    pub stable_age_ms: u64,
    /// Partitions that the node leads and in which a transaction hangs.
    pub hanging: u64,
}

/// The oldest open transaction of a partition. `read_committed` consumers wait at its first offset.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Hold {
    pub topic: String,
    pub partition: PartitionIndex,
    pub producer_id: i64,
    pub first_offset: Offset,
    pub for_ms: u64,
    /// The `transactional.id`, if its coordinator has responded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The `client.id`, if its producer is connected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
}
