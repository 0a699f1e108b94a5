//! The result of a check: the anomalies, and how much the history contains.

use serde::{Deserialize, Serialize};

pub use crate::kind::Kind;

/// The result of a check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryCheck {
    /// What the history contains. A rule that nothing exercised is not proven.
    pub seen: Seen,
    /// What a log must not do, by kind. Empty if the history is correct.
    pub anomalies: Vec<Anomaly>,
}

impl HistoryCheck {
    /// Whether there are no anomalies.
    pub const fn is_clean(&self) -> bool {
        self.anomalies.is_empty()
    }
}

/// All anomalies of a kind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Anomaly {
    pub kind: Kind,
    /// The number of affected records, offsets or events.
    pub count: u64,
    /// The first few.
    pub examples: Vec<Example>,
}

/// One anomaly.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Example {
    pub topic: String,
    pub partition: i32,
    /// The offset, if the anomaly has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<i64>,
    /// When it was seen, in microseconds since the start of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub t: Option<u64>,
    /// A description, without the topic and the partition.
    pub what: String,
}

/// How much a history contains.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    pub lines: u64,
    /// Lines that are incomplete: the last line of a file whose writer was killed.
    pub cut_off: u64,
    pub writers: u64,
    pub readers: u64,
    /// Partitions to which records were written.
    pub partitions: u64,
    /// Acknowledged records.
    pub acked: u64,
    /// Records with an error that means that they were not stored.
    pub refused: u64,
    /// Records whose outcome is unknown.
    pub unknown: u64,
    /// Records with an unknown outcome that are in the log.
    pub unknown_read: u64,
    /// Records that consumers read during the run.
    pub read: u64,
    /// Records that were read after the run.
    pub read_back: u64,
    /// Acknowledged records that were not checked, because their partition was not read to its end
    /// after the run.
    pub unread: u64,
    /// Acknowledged records that retention has deleted.
    pub pruned: u64,
    /// Acknowledged records that are lost, which the `acks` of their writer or the plan of a cut
    /// allow.
    pub lost_as_allowed: u64,
    /// How often a partition moved from one group member to another.
    pub handovers: u64,
    /// Acknowledged commits.
    pub commits: u64,
    /// Committed offsets that were fetched.
    pub commits_fetched: u64,
    /// High watermarks that were seen.
    pub bounds: u64,
    /// Records that the text protocol returned.
    pub delivered: u64,
    /// Transactions, whatever their result.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub transactions: u64,
    /// Keys of compacted topics whose newest record was looked for after the run.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub keys: u64,
    /// Records that members of share groups got.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub acquired: u64,
    /// Cuts that plans have made in partitions.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub cuts: u64,
    /// Topics without retention, in which a witness has looked for the effects of a fault.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub witnessed: u64,
    /// Schemas that nodes returned for acknowledged ids.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub schemas_resolved: u64,
}

impl Seen {
    /// Adds the contents of another history.
    pub fn add(&mut self, other: &Self) {
        macro_rules! add {
            ($($field:ident)*) => {
                let Self { $($field),* } = other;
                $(self.$field += $field;)*
            };
        }
        add!(lines cut_off writers readers partitions acked refused unknown unknown_read read
            read_back unread pruned lost_as_allowed handovers commits commits_fetched bounds
            delivered transactions keys acquired cuts witnessed schemas_resolved);
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
const fn is_zero(count: &u64) -> bool {
    *count == 0
}
