//! The faults that happen to a topic of their own. A witness, one more client, brings that topic
//! into the state in which the fault does most harm, and uses it afterwards.

use serde::{Deserialize, Serialize};

/// `like` names a topic of the playbook, whose configs the topic of the witness gets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub enum Witnessed {
    /// The topic is forked, and the witness continues in the fork.
    Fork { like: Option<String> },
    /// The topic is deleted and brought back from the bucket.
    Undelete { like: Option<String> },
    /// The only replica of the open segment is lost, and the segment is sealed without it.
    UnsafeSeal,
    /// The only replica of a sealed segment is lost, and the segment is given up.
    LoseSegment,
    /// A disk with the only replicas of a sealed and an open segment is lost and given up.
    LoseDisk,
    /// The bucket loses the only copy of a segment, which is then skipped.
    BucketSkip,
    /// The source of a mirror is lost, and the link fails over.
    LinkFailover,
    /// The topic moves to a standby that lacks its older records, and back.
    LinkSwitch,
    /// The leader of two replicas is killed and returns. The other one dies during the repair.
    SecondFailure,
    /// Files are harmed in a way that can be healed.
    Damage { file: Damaged, like: Option<String> },
}

/// The kind of file that is damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Damaged {
    /// The producer state of each sealed segment on one node.
    State,
    /// The index of each sealed segment on one node.
    Index,
    /// The records of each segment on one node, also of the open one.
    Records,
    /// The same files are deleted instead.
    Files,
    /// A segment in the bucket that the nodes still have.
    Object,
}

impl Witnessed {
    /// Its name in a playbook.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Fork { .. } => "fork",
            Self::Undelete { .. } => "undelete",
            Self::UnsafeSeal => "unsafe-seal",
            Self::LoseSegment => "lose-segment",
            Self::LoseDisk => "lose-disk",
            Self::BucketSkip => "bucket-skip",
            Self::LinkFailover => "link-failover",
            Self::LinkSwitch => "link-switch",
            Self::SecondFailure => "second-failure",
            Self::Damage { .. } => "damage",
        }
    }

    #[must_use]
    pub const fn words(&self) -> &'static str {
        match self {
            Self::Fork { .. } => "fork a topic with open transactions",
            Self::Undelete { .. } => "delete a topic, and bring it back",
            Self::UnsafeSeal => "lose an open segment, and seal it without its replica",
            Self::LoseSegment => "lose a sealed segment, and give it up",
            Self::LoseDisk => "lose a disk with the only replicas of segments, and give it up",
            Self::BucketSkip => "lose a segment in the bucket, and skip it",
            Self::LinkFailover => "lose the source of a mirror, and fail over",
            Self::LinkSwitch => "switch a topic to a standby with less history, and back",
            Self::SecondFailure => "kill a leader, and the other replica during the repair",
            Self::Damage { file: Damaged::State, .. } => "damage the producer state of segments",
            Self::Damage { file: Damaged::Index, .. } => "damage the indexes of segments",
            Self::Damage { file: Damaged::Records, .. } => "damage the records of segments",
            Self::Damage { file: Damaged::Files, .. } => "delete the files of segments",
            Self::Damage { file: Damaged::Object, .. } => "damage a segment in the bucket",
        }
    }
}

/// What the runner asks of `walrus-load witness`, one line of JSON each. All steps concern
/// partition 0 of its topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// A new producer writes records outside of a transaction.
    Write {
        records: u32,
        value_bytes: u32,
    },
    /// A producer begins a transaction and writes to it. It is replaced only if it has failed.
    Begin(Transactor),
    /// The producer asks for a commit, which may fail.
    Commit(Transactor),
    Abort(Transactor),
    /// `Begin` and `Commit`, repeated until a commit succeeds.
    Transact(Transactor),
    /// A group reads from its committed offset to the last record of `Write`, and commits.
    Consume(Position),
    /// A share group accepts all records up to the last one of `Write`.
    Accept(Position),
    /// A new consumer reads from the log start offset to the last record of `Write`.
    Read,
    /// As `Read`, and the last step: the checker takes what it reads for the log.
    ReadBack,
    /// All further steps concern this fork of the topic.
    Follow {
        fork: String,
    },
}

/// The transactional producers of a witness, by what they do before the fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Transactor {
    Aborting,
    Committing,
    /// Its transaction is still open at the fault.
    Open,
}

/// The groups and share groups of a witness, by their positions at the fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Position {
    /// They are before the records that are lost.
    Early,
    /// They have read the records that are lost.
    Late,
}

/// The line with which the witness ends a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reply {
    Done,
    /// A commit or an abort has failed, and the producer was replaced.
    Failed,
    /// The witness has waited in vain, and its history says for what.
    Stuck,
}
