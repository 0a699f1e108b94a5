//! What a node keeps for a look back: its samples, and its settings and last log lines.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::TimestampMs;

use crate::kind;

/// `GET /v1/self/history`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct History {
    /// When each part begins, the oldest first.
    pub parts: Vec<TimestampMs>,
}

kind!(History, "History");

/// `GET /v1/self/history/{part}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HistoryPart {
    /// A recording that `walrus-tui replay` plays.
    pub recording_base64: String,
}

kind!(HistoryPart, "HistoryPart");

/// `GET /v1/self/diagnostics`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Diagnostics {
    /// Those with which the node started, as `walrusd config print` shows them.
    pub settings: String,
    /// The last lines of this process.
    pub log: String,
}

kind!(Diagnostics, "Diagnostics");
