//! The kinds of anomalies: what a log must not do.

use serde::{Deserialize, Serialize};

/// Kinds of anomalies, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// The log lacks an acknowledged record.
    Lost,
    /// The log lacks a record that was read before.
    Vanished,
    /// A `read_committed` consumer received a record of an aborted transaction (G1a).
    AbortedRead,
    /// The log has some records of a transaction, but not all (G1b).
    Torn,
    /// A commit has succeeded after a cut had taken records of its transaction.
    HalfCommitted,
    /// A consumer cannot get records that a running node has, or cannot pass a gap.
    Unreadable,
    /// A partition takes no records, although enough nodes run.
    Unwritable,
    /// Transactions have read each other's records (G1c).
    Circular,
    /// Two transactions that took effect have consumed the same record.
    ProcessedTwice,
    /// A consumer received a value of a deleted key, and not its tombstone.
    Resurrected,
    /// Two records at one offset.
    Inconsistent,
    /// A record at another offset than the one at which it was acknowledged or read before.
    Moved,
    /// A record twice in the log.
    Duplicate,
    /// A record behind a later one of the same writer.
    Reordered,
    /// An offset without a record.
    Gap,
    /// A record is in the log although its writer got an error which means that it was not stored.
    RefusedButRead,
    /// A record that no client of the run wrote, or whose bytes are altered.
    Foreign,
    /// A consumer received no records from offsets that have some.
    Skipped,
    /// A consumer received records again, without seeking.
    Repeated,
    /// A reader saw a lower high watermark than before.
    HighWatermarkWentBack,
    /// A reader saw a lower log start offset than before.
    LogStartWentBack,
    /// A high watermark below a record that was acknowledged before.
    Stale,
    /// Two members of a group read one partition at the same time.
    SharedPartition,
    /// A group committed a lower offset than before, without a seek.
    CommitWentBack,
    /// A committed offset was lower or missing when it was fetched.
    CommitLost,
    /// The text protocol delivered a record twice, and nothing had failed.
    DeliveredTwice,
    /// The text protocol did not return a record, although it reported that there are no more.
    Undelivered,
    /// A share group got a record whose ACCEPT or REJECT had succeeded.
    DeliveredAfterAccept,
    /// A delivery count is not above that of a release which had succeeded.
    AttemptForgotten,
    /// The start offset of a share group has passed a record that no member has finished.
    Unprocessed,
    /// A schema id means another schema than the one for which it was acknowledged.
    WrongSchema,
    /// A node does not know a schema id that was acknowledged.
    UnknownSchema,
    /// A record that fits its schema has failed the validation.
    ValidRejected,
}

impl Kind {
    /// All of them, the worst first.
    pub const ALL: [Self; 33] = [
        Self::Lost,
        Self::Vanished,
        Self::AbortedRead,
        Self::Torn,
        Self::HalfCommitted,
        Self::Unreadable,
        Self::Unwritable,
        Self::Circular,
        Self::ProcessedTwice,
        Self::Resurrected,
        Self::Inconsistent,
        Self::Moved,
        Self::Duplicate,
        Self::Reordered,
        Self::Gap,
        Self::RefusedButRead,
        Self::Foreign,
        Self::Skipped,
        Self::Repeated,
        Self::HighWatermarkWentBack,
        Self::LogStartWentBack,
        Self::Stale,
        Self::SharedPartition,
        Self::CommitWentBack,
        Self::CommitLost,
        Self::DeliveredTwice,
        Self::Undelivered,
        Self::DeliveredAfterAccept,
        Self::AttemptForgotten,
        Self::Unprocessed,
        Self::WrongSchema,
        Self::UnknownSchema,
        Self::ValidRejected,
    ];

    /// The name in JSON.
    pub fn code(self) -> String {
        let value = serde_json::to_value(self);
        value.ok().and_then(|value| value.as_str().map(str::to_owned)).unwrap_or_default()
    }

    /// A description that precedes a count.
    pub const fn words(self) -> &'static str {
        match self {
            Self::Lost => "acknowledged records are missing from the log",
            Self::Vanished => "records that were read are missing from the log",
            Self::AbortedRead => {
                "read_committed consumers received records of aborted transactions"
            }
            Self::Torn => "only a part of a transaction is in the log",
            Self::HalfCommitted => "commits succeeded after a cut had taken their records",
            Self::Unreadable => "consumers cannot get records that the cluster has",
            Self::Unwritable => "partitions take no records, although enough nodes run",
            Self::Circular => "transactions depend on their own results",
            Self::ProcessedTwice => "two transactions have consumed the same record",
            Self::Resurrected => "deleted keys came back",
            Self::Inconsistent => "offsets have two records",
            Self::Moved => "records changed their offsets",
            Self::Duplicate => "records are in the log twice",
            Self::Reordered => "records are in another order than their writer sent them",
            Self::Gap => "offsets have no record",
            Self::RefusedButRead => "records that were rejected are in the log",
            Self::Foreign => "the log has records that no client of the run sent",
            Self::Skipped => "consumers skipped records",
            Self::Repeated => "consumers received records again, without a seek",
            Self::HighWatermarkWentBack => "high watermarks went back",
            Self::LogStartWentBack => "log start offsets went back",
            Self::Stale => "brokers returned high watermarks below acknowledged records",
            Self::SharedPartition => "two members of a group read the same partition",
            Self::CommitWentBack => "commits of a group went back",
            Self::CommitLost => "committed offsets were lost",
            Self::DeliveredAfterAccept => "share groups got finished records again",
            Self::AttemptForgotten => "delivery counts went back",
            Self::Unprocessed => "share groups skipped records",
            Self::DeliveredTwice => "the text protocol delivered records twice",
            Self::Undelivered => "the text protocol did not deliver records",
            Self::WrongSchema => "schema ids resolve to the wrong schemas",
            Self::UnknownSchema => "nodes did not know acknowledged schema ids",
            Self::ValidRejected => "valid records failed the schema validation",
        }
    }

    /// What to look at next.
    pub const fn next(self) -> &'static str {
        match self {
            Self::Lost | Self::Vanished | Self::Inconsistent | Self::Moved | Self::Gap => {
                "walrusctl segment chain TOPIC/PARTITION shows which nodes had the offset; read their \
                 logs at that time"
            }
            Self::Unreadable | Self::Unwritable => {
                "read the log of the partition's leader at that time; it may wait for a segment or for the \
                 end of a transaction"
            }
            Self::AbortedRead
            | Self::Torn
            | Self::HalfCommitted
            | Self::Circular
            | Self::ProcessedTwice => {
                "walrusctl txn list --all shows the coordinator of the transactional id; read its log at \
                 that time"
            }
            Self::Resurrected => {
                "walrusctl segment chain TOPIC/PARTITION shows which segments were compacted; read the log \
                 of the leader at that time"
            }
            Self::Duplicate | Self::Reordered => {
                "look for a change of leader at that time; the new leader has to know the last sequence \
                 numbers of the producer"
            }
            Self::RefusedButRead => {
                "read in the history which error the producer received; it must only be returned if \
                 nothing was stored"
            }
            Self::Foreign => {
                "make sure that no other client writes to the topic; if none does, the bytes of a record \
                 were altered"
            }
            Self::Skipped | Self::Repeated => {
                "walrusctl segment chain TOPIC/PARTITION shows whether a segment ends at the offset; look \
                 for a change of leader at that time"
            }
            Self::HighWatermarkWentBack | Self::LogStartWentBack | Self::Stale => {
                "find out which node led the partition at that time, and whether another one did too"
            }
            Self::DeliveredAfterAccept
            | Self::AttemptForgotten
            | Self::Unprocessed
            | Self::SharedPartition
            | Self::CommitWentBack
            | Self::CommitLost => {
                "read the log of the group's coordinator at that time; find out whether the coordinator \
                 changed"
            }
            Self::WrongSchema | Self::UnknownSchema | Self::ValidRejected => {
                "find out whether the metadata of a node was behind at that time, and whether the \
                 controller changed; the log of the client names the node that denied an id"
            }
            Self::DeliveredTwice | Self::Undelivered => {
                "walrusctl group get walrus.get.TOPIC shows the position of the queue; read the log of its \
                 coordinator at that time"
            }
        }
    }
}
