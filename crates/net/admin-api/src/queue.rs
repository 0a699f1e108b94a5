//! The queues of a share group: who holds which records, and what has become of the others.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
pub use walrus_queues::{
    Candidate, Evidence, Fingerprint, Found, Identity, LetterId, Overrides, Resend, ResendPlan,
    Resent, SkipReason, Skipped,
};
use walrus_types::{Offset, PartitionIndex};

use crate::{finding::lasting, kind};

/// How the headers of a dead letter begin.
pub const LETTER_HEADER: &str = "__dlq.errors.";
/// The header with the [`Fingerprint`] of a letter's record, without [`LETTER_HEADER`].
pub const FINGERPRINT_FIELD: &str = "walrus.fingerprint";
/// The header that says what a letter lacks of its record, without [`LETTER_HEADER`].
pub const OMITTED_FIELD: &str = "walrus.omitted";
/// The most ranges of one queue in a status.
pub const RANGES_MAX: usize = 50;
/// The most offsets of one [`Redelivery`].
pub const OFFSETS_MAX: usize = walrus_queues::RESEND_LETTERS_MAX;

/// A share group in one partition. The totals count records since it began there or was reset.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct QueueStatus {
    pub unfinished: Unfinished,
    /// Unfinished offsets up to the high watermark.
    pub lag: u64,
    pub accepted: u64,
    pub released: u64,
    /// Records whose acquisition lock expired.
    pub expired: u64,
    pub rejected: u64,
    /// Records that reached `share.delivery.count.limit`.
    pub exhausted: u64,
    pub dead_letters: u64,
    /// Retention or DeleteRecords took them unfinished.
    pub lost: u64,
    /// Records that were rejected or exhausted while the group had no dead letter topic.
    #[serde(default)]
    pub dropped: u64,
    /// Why dead letters cannot be written.
    pub letters_stalled: Option<String>,
    /// The dead letters whose records were sent again. Missing until the upgrade is finished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resent: Option<Resent>,
}

/// Records that were delivered and are not finished.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Unfinished {
    pub held: u64,
    /// For their next delivery.
    pub waiting: u64,
    /// For their dead letters.
    pub archiving: u64,
    /// Whether they have reached `share.partition.max.record.locks`, so that no new record is delivered.
    pub is_full: bool,
    /// The first 50.
    pub ranges: Vec<UnfinishedRange>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct UnfinishedRange {
    pub first: Offset,
    pub last: Offset,
    pub deliveries: u8,
    /// The member that holds them.
    pub member: Option<String>,
    pub held_ms: u64,
    /// Until the lock or the delay ends.
    pub left_ms: u64,
    pub is_archiving: bool,
}

/// `POST /v1/groups/{group}/redeliver`, and its response. Without `resend` it applies to all
/// offsets or to none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Redelivery {
    pub topic: String,
    pub partition: PartitionIndex,
    /// 1000 at most.
    pub offsets: Vec<Offset>,
    /// True: finished records start again with all attempts. False: locks and delays end.
    pub finished: bool,
    /// The dead letters of the finished `offsets`, in the same order. With them a record is sent
    /// only once for each letter, however often the request is repeated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resend: Option<Resend>,
    /// In a response: those of `offsets` that were not sent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped: Vec<Skipped>,
}

kind!(Redelivery, "Redelivery");

impl Redelivery {
    /// The request that sends the records of these dead letters again.
    pub fn of_letters(topic: String, partition: PartitionIndex, resend: Resend) -> Self {
        let offsets = resend.letters.iter().map(|letter| letter.offset).collect();
        Self {
            topic,
            partition,
            offsets,
            finished: true,
            resend: Some(resend),
            skipped: Vec::new(),
        }
    }

    /// Whether `resend` is missing, or has ascending letters for exactly the finished `offsets`.
    pub fn is_consistent(&self) -> bool {
        let Some(Resend { letters, .. }) = &self.resend else { return true };
        let offsets = letters.iter().map(|letter| &letter.offset);
        self.finished && letters.is_sorted() && offsets.eq(&self.offsets)
    }

    /// The offsets of a response that were sent.
    pub fn sent(&self) -> impl Iterator<Item = Offset> {
        let is_sent =
            move |offset: &Offset| self.skipped.iter().all(|record| record.offset != *offset);
        self.offsets.iter().copied().filter(is_sent)
    }
}

impl QueueStatus {
    /// Each total with the name of its field.
    pub const fn totals(&self) -> [(&'static str, u64); 8] {
        [
            ("accepted", self.accepted),
            ("released", self.released),
            ("expired", self.expired),
            ("rejected", self.rejected),
            ("exhausted", self.exhausted),
            ("dead_letters", self.dead_letters),
            ("lost", self.lost),
            ("dropped", self.dropped),
        ]
    }

    /// The number of unfinished records in each state, with the name of the state.
    pub const fn states(&self) -> [(&'static str, u64); 3] {
        [
            ("held", self.unfinished.held),
            ("waiting", self.unfinished.waiting),
            ("archiving", self.unfinished.archiving),
        ]
    }
}

impl UnfinishedRange {
    /// Describes the range in a sentence. `holder` is a readable name to show for the member's id.
    pub fn text(&self, holder: Option<String>) -> String {
        let Self { first, last, deliveries, .. } = self;
        let left = lasting(self.left_ms);
        let next = u16::from(*deliveries) + 1;
        let state = match holder.or_else(|| self.member.clone()) {
            Some(member) => format!(
                "attempt {deliveries}, held for {} by {member}; the lock ends in {left}",
                lasting(self.held_ms)
            ),
            None if self.is_archiving => {
                format!("given up at attempt {deliveries}; the dead letter is not written yet")
            }
            None if self.left_ms > 0 => format!("attempt {next} is due in {left}"),
            None => format!("attempt {next} waits for a member"),
        };
        if first == last {
            format!("offset {first}: {state}")
        } else {
            format!("offsets {first} to {last}: {state}")
        }
    }
}
