//! The format: JSON lines, one [`Entry`] each.
//!
//! Records with consecutive numbers and consecutive offsets share a line, so a busy run costs a few
//! bytes per record. Several files of one run are read as one history. A last line that was cut off
//! is skipped.
//!
//! A record is identified by its writer, its partition and its number: numbers count from 0 in each
//! partition of a writer. A writer writes to one topic. What a writer sent and has no outcome for is
//! unknown: it may be in the log or not.

use serde::{Deserialize, Serialize};

/// Records `seq..seq + count` of a writer in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// The writer; see [`Entry::Writer`].
    #[serde(rename = "w")]
    pub writer: u64,
    #[serde(rename = "p")]
    pub partition: i32,
    /// The number of the first record.
    #[serde(rename = "s")]
    pub seq: u64,
    /// How many records.
    #[serde(rename = "n", default = "one", skip_serializing_if = "is_one")]
    pub count: u64,
}

/// One line. Times are microseconds since the run began, by a clock that never goes back. The lines of
/// a file are in the order of their times. Where records share a line, its time is that of the last
/// one, at most a tenth of a second after the first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Entry {
    /// A client that writes. Comes before everything else that names it.
    Writer {
        t: u64,
        /// Its number, unique among all runs.
        id: u64,
        /// The workload that it belongs to.
        workload: String,
        topic: String,
        /// What it was promised.
        promise: Promise,
    },
    /// A client that reads. Comes before everything else that names it.
    Reader {
        t: u64,
        /// Its number, unique among all runs.
        id: u64,
        /// The workload that it belongs to.
        workload: String,
        topic: String,
        /// The consumer group, if it is a member of one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        group: Option<String>,
        /// Reads the whole log after the run, from the log start offset to the high watermark.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        last: bool,
    },
    /// Records were acknowledged, the first at offset `o`, the others directly after it. Without `o`
    /// the protocol returns no offset (the text protocol, `acks=0`).
    Acked {
        t: u64,
        /// Which records.
        #[serde(flatten)]
        span: Span,
        /// Where the first is.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        o: Option<i64>,
    },
    /// Records are not in the log and never will be, for certain.
    Refused {
        t: u64,
        /// Which records.
        #[serde(flatten)]
        span: Span,
        why: String,
    },
    /// Nobody knows whether these records are in the log: a timeout, a lost connection.
    Unknown {
        t: u64,
        /// Which records.
        #[serde(flatten)]
        span: Span,
        why: String,
    },
    /// Reader `r` starts to read a partition at this offset: it was assigned, or it sought.
    Starts {
        t: u64,
        /// The reader.
        r: u64,
        /// The partition.
        p: i32,
        /// The offset.
        o: i64,
    },
    /// Reader `r` learns that its group has given a partition to another member, who may have been
    /// reading it for some time: this reader's session timed out. [`Entry::Stops`] follows.
    Lost {
        t: u64,
        /// The reader.
        r: u64,
        /// The partition.
        p: i32,
    },
    /// Reader `r` has come to this offset, and has received no further record before it.
    Reached {
        t: u64,
        /// The reader.
        r: u64,
        /// The partition.
        p: i32,
        /// The offset.
        o: i64,
    },
    /// Reader `r` no longer reads a partition.
    Stops {
        t: u64,
        /// The reader.
        r: u64,
        /// The partition.
        p: i32,
    },
    /// Reader `r` received these records, the first from offset `o`, the others behind it.
    Read {
        t: u64,
        /// The reader.
        r: u64,
        /// Which records.
        #[serde(flatten)]
        span: Span,
        /// The offset of the first record. The text protocol returns none.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        o: Option<i64>,
    },
    /// Reader `r` sent a `GET` of the text protocol and received no reply. The broker may have sent a
    /// record in the lost reply, which no client then receives.
    Unanswered {
        t: u64,
        /// The reader.
        r: u64,
    },
    /// A `GET` of reader `r` had the reply `EMPTY`, and was sent when every `PUT` of the run had its
    /// outcome: all records of the topic have been delivered.
    Emptied {
        t: u64,
        /// The reader.
        r: u64,
    },
    /// Reader `r` received a record that no writer of this run made, or whose bytes are altered.
    Foreign {
        t: u64,
        /// The reader.
        r: u64,
        /// The partition.
        p: i32,
        /// The offset.
        o: i64,
    },
    /// The log start offset and high watermark that a broker returned to reader `r`. Readers of the
    /// whole log request them before their first record and after their last one.
    Bounds {
        t: u64,
        /// The reader.
        r: u64,
        /// The partition.
        p: i32,
        /// The log start offset.
        start: i64,
        /// The high watermark.
        end: i64,
        /// When the request was sent. Without it, the value is not compared with what happened shortly
        /// before `t`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        asked: Option<u64>,
    },
    /// A group's commit was acknowledged.
    Committed {
        t: u64,
        /// The reader that committed.
        r: u64,
        /// The partition.
        p: i32,
        /// The next offset to read.
        o: i64,
        /// When the request was sent. Without it, the value is not compared with what happened shortly
        /// before `t`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        asked: Option<u64>,
    },
    /// A group's committed offset was read.
    Fetched {
        t: u64,
        /// The reader that sent the request.
        r: u64,
        /// The partition.
        p: i32,
        /// The next offset to read; none without a committed offset.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        o: Option<i64>,
        /// When the request was sent. Without it, the value is not compared with what happened shortly
        /// before `t`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        asked: Option<u64>,
    },
    /// The cluster was lost and restored from its bucket, and the plan gave this partition the offsets
    /// from `start` to `end`. Comes before all earlier entries of the partition.
    Restored {
        t: u64,
        topic: String,
        /// The partition.
        p: i32,
        start: i64,
        end: i64,
        /// The cluster had reported that the bucket has all records and commits up to this time.
        safe_until: u64,
        /// When the old nodes were lost, if that was before `t`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        lost_at: Option<u64>,
    },
    /// A plan has given up records of this partition, while groups and share groups kept their
    /// state. Comes before all earlier entries of the partition.
    Cut {
        t: u64,
        topic: String,
        /// The partition.
        p: i32,
        /// The first offset that is given up.
        from: i64,
        /// The offset at which the records continue. Without it new records begin at `from`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<i64>,
        /// The committed transactions that may lose their records before `from`.
        undecided: Undecided,
    },
    /// A plan does not know the result of the transactions that have a record at one of these
    /// offsets. From that record on, their records in this partition may be aborted. This is for a
    /// plan that says more than the `undecided` of an [`Entry::Cut`] can.
    Undecided {
        t: u64,
        topic: String,
        /// The partition.
        p: i32,
        /// The first offset.
        from: i64,
        /// The offset after the last one.
        to: i64,
    },
    /// Compaction may have seen all records that were sent to the topic until now. So they may have
    /// replaced older records, even if a later cut takes them.
    Compacted { t: u64, topic: String },
    /// The clients continue in a fork of a topic, and leave its source. So the fork counts as the same
    /// log. Comes before all other entries of the fork.
    Forked {
        t: u64,
        /// The fork.
        topic: String,
        source: String,
    },
    /// The topic has no retention, so only an [`Entry::Cut`] may raise its log start offsets. Comes
    /// before all other entries of the topic.
    Retained { t: u64, topic: String },
    /// Reader `r` has waited in vain at this offset, although every record that no plan has given up
    /// is on a running node or in the bucket.
    Stuck {
        t: u64,
        /// The reader.
        r: u64,
        /// The partition.
        p: i32,
        /// The offset.
        o: i64,
    },
    /// New producers have tried in vain to write to a partition, although enough nodes run.
    Blocked {
        t: u64,
        topic: String,
        /// The partition.
        p: i32,
        /// The last error.
        why: String,
    },
    /// The producer of transaction `x` is about to ask for its commit.
    Committing { t: u64, x: u64 },
    /// The topic has transactions or is compacted, so consumers may find offsets without a record.
    /// Comes before all other entries of the topic.
    Sparse {
        t: u64,
        topic: String,
        /// `delete.retention.ms`, if the topic is compacted.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        tombstone_ms: Option<u64>,
    },
    /// Reader `r` has `read_uncommitted`. All others have `read_committed`.
    Uncommitted {
        t: u64,
        /// The reader.
        r: u64,
    },
    /// Records with a key or of a transaction were given to the client library.
    Sent {
        t: u64,
        /// Which records.
        #[serde(flatten)]
        span: Span,
        /// The number of their key.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        k: Option<u64>,
        /// They have no value.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        tombstone: bool,
        /// Their transaction. Its result is unknown unless an [`Entry::Transaction`] has it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        x: Option<u64>,
    },
    /// Transaction `x` has processed the record at this offset, and commits it for the group of
    /// reader `r`.
    Consumed {
        t: u64,
        /// The reader.
        r: u64,
        /// The partition.
        p: i32,
        /// The offset.
        o: i64,
        /// The transaction.
        x: u64,
    },
    /// A transaction has ended, as far as its producer knows.
    Transaction {
        t: u64,
        /// Its number, unique among all runs.
        x: u64,
        /// The topic of its first record.
        topic: String,
        /// The partition of its first record.
        p: i32,
        ending: Ending,
        /// Its acknowledged records, in all partitions, that have no [`Entry::Sent`]. They are
        /// numbered from 0.
        records: u64,
        /// The records whose offsets it commits, each as a transaction and a number.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        inputs: Vec<(u64, u64)>,
    },
    /// Reader `r`, which has `read_committed` and never seeks, received a record of a transaction.
    ReadCommitted {
        t: u64,
        /// The reader.
        r: u64,
        /// The partition.
        p: i32,
        /// The offset.
        o: i64,
        /// The transaction.
        x: u64,
        /// The number of the record in it.
        n: u64,
    },
    /// Reader `r`, a member of a share group, got a response about offset `o` of partition `p`.
    Queue {
        t: u64,
        /// When the request was sent.
        asked: u64,
        r: u64,
        p: i32,
        o: i64,
        what: InQueue,
    },
    /// A client of a topic has learnt something about a schema id.
    Schema {
        t: u64,
        topic: String,
        /// The partition of a record with this id; 0 for a registration.
        p: i32,
        id: i32,
        what: OfSchema,
    },
}

/// The transactions whose markers a cut may have taken, so that they are aborted although they were
/// committed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Undecided {
    /// The last one of each producer before the cut.
    Any,
    /// Those that the plan names, by the offsets of their first records.
    Named(Vec<i64>),
}

/// What a member of a share group learns about an offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InQueue {
    /// It holds record `seq` of a writer, with this delivery count.
    Acquired {
        writer: u64,
        seq: u64,
        count: i16,
    },
    Released,
    /// Its ACCEPT or REJECT has succeeded.
    Finished,
    /// It is about to send one, so that may take effect.
    Finishing,
    /// The start offset of the group.
    Start,
}

/// What a client learns about a schema id. A number is the fingerprint of a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OfSchema {
    /// The registration of this schema was acknowledged with the id. Only then is the id used.
    Registered(u64),
    /// A node has returned this schema for the id.
    Resolved(u64),
    /// A node has responded that it has no such id.
    Unknown,
    /// A record that fits the schema of the id was rejected as invalid.
    Rejected,
}

/// What a producer knows about the result of its transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Ending {
    /// Its commit was acknowledged.
    Committed,
    /// It never asked for a commit.
    Aborted,
    /// It asked for a commit, and got an error or no response.
    Unknown,
}

/// What a writer's acknowledgements mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Promise {
    /// Idempotent, `acks=all`: every acknowledged record is there once and in order, an unknown one
    /// once at most.
    Once,
    /// `acks=all` without idempotence: every acknowledged record is there; it may be there twice, and
    /// behind later ones.
    AtLeastOnce,
    /// `acks=1` or `acks=0`: an acknowledged record may be lost. Offsets stay consistent.
    Weak,
}

const fn one() -> u64 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
const fn is_one(count: &u64) -> bool {
    *count == 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_short_and_reads_back() {
        let span = Span { writer: 7, partition: 3, seq: 40, count: 1 };
        let cases = [
            (
                Entry::Acked { t: 5, span, o: Some(9) },
                r#"{"acked":{"t":5,"w":7,"p":3,"s":40,"o":9}}"#,
            ),
            (
                Entry::Read { t: 5, r: 8, span: Span { count: 2, ..span }, o: None },
                r#"{"read":{"t":5,"r":8,"w":7,"p":3,"s":40,"n":2}}"#,
            ),
        ];
        for (entry, line) in cases {
            assert_eq!(serde_json::to_string(&entry).unwrap(), line);
            assert_eq!(serde_json::from_str::<Entry>(line).unwrap(), entry);
        }
    }
}
