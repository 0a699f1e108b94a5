//! What a plan says about each place where it cuts a log: the records that are given up, and the
//! transactions, groups and queues that are affected.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{Offset, PartitionIndex};

use crate::printable;

/// Transactions, groups or queues that the sentences about one cut name. The JSON has all of them.
const NAMED_MAX: usize = 10;

/// One cut in the log of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct PlannedCut {
    pub topic: String,
    pub partition: PartitionIndex,
    /// The first offset that is given up.
    pub from: Offset,
    /// The offset at which the records continue after a gap. If it is missing, the log ends at
    /// `from`, and new records get the offsets from there on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Offset>,
    /// The transactions that the cut divides, or that may lose records.
    pub transactions: Vec<CutTransaction>,
    /// The groups whose committed offsets the cut affects.
    pub groups: Vec<CutReader>,
    /// The share groups whose queues the cut affects.
    pub queues: Vec<CutReader>,
    /// What could not be found out, one sentence each. The lists may be incomplete then.
    pub unchecked: Vec<String>,
}

/// A transaction that a cut affects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CutTransaction {
    pub producer_id: i64,
    /// Missing if no coordinator knows the producer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactional_id: Option<String>,
    /// The offset of its first record. Missing if it has no record before the cut.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_offset: Option<Offset>,
    pub outcome: CutOutcome,
}

/// How a transaction ends at a cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum CutOutcome {
    /// It was committed, and stays committed.
    Commit,
    /// It was aborted, or it is still open and is aborted in all its partitions.
    Abort,
    /// Nobody knows its outcome. It is aborted before the cut, and its other records may be visible.
    Unknown,
}

/// A group or a share group whose position a cut affects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CutReader {
    pub group: String,
    /// The committed offset, or the start offset of the queue, before the cut is made.
    pub position: Offset,
}

/// The sentences about all `cuts`. What several of them could not check is said once.
pub fn sentences(cuts: &[PlannedCut]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let all = cuts.iter().flat_map(PlannedCut::sentences);
    all.filter(|sentence| seen.insert(sentence.clone())).collect()
}

impl PlannedCut {
    /// Whether a plan has anything to say about it beside its offsets.
    pub const fn affects_somebody(&self) -> bool {
        self.transactions.len() + self.groups.len() + self.queues.len() + self.unchecked.len() > 0
    }

    /// What happens to the transactions, groups and queues, one sentence each.
    pub fn sentences(&self) -> Vec<String> {
        let place = format!("{}/{}", printable(&self.topic), self.partition);
        let mut sentences = Vec::new();
        for transaction in self.transactions.iter().take(NAMED_MAX) {
            sentences.push(transaction.sentence(&place));
        }
        for reader in self.groups.iter().take(NAMED_MAX) {
            sentences.push(self.reader_sentence("Group", reader, &place));
        }
        for reader in self.queues.iter().take(NAMED_MAX) {
            sentences.push(self.reader_sentence("Share group", reader, &place));
        }
        let affected = self.transactions.len() + self.groups.len() + self.queues.len();
        let unnamed = affected - sentences.len();
        if unnamed > 0 {
            sentences.push(format!(
                "{unnamed} more transactions and groups of {place} are affected; -o json lists all."
            ));
        }
        sentences.extend(self.unchecked.iter().cloned());
        sentences
    }

    fn reader_sentence(&self, kind: &str, reader: &CutReader, place: &str) -> String {
        let group = printable(&reader.group);
        let position = reader.position;
        match self.to {
            Some(to) => format!(
                "{kind} {group} is at offset {position} of {place}, and never gets offsets {} to {}.",
                self.from.max(position),
                to.plus(-1)
            ),
            None if position > self.from => format!(
                "{kind} {group} goes back from offset {position} of {place} to {}.",
                self.from
            ),
            None => format!(
                "{kind} {group} continues at offset {position} of {place}, and gets the new \
                 records from offset {} on.",
                self.from
            ),
        }
    }
}

impl CutTransaction {
    fn sentence(&self, place: &str) -> String {
        let producer = match &self.transactional_id {
            Some(id) => printable(id).to_string(),
            None => format!("producer {}", self.producer_id),
        };
        let subject = match self.first_offset {
            Some(first) => format!("The transaction of {producer} at offset {first} of {place}"),
            None => format!("The transaction of {producer} in {place}"),
        };
        match self.outcome {
            CutOutcome::Commit => {
                format!("{subject} stays committed, without the records that are given up.")
            }
            CutOutcome::Abort => format!("{subject} is aborted."),
            CutOutcome::Unknown => format!(
                "{subject} has no known outcome. These records are aborted, and it may be partly \
                 visible: if it was committed, its records behind a gap or in other partitions stay."
            ),
        }
    }
}
