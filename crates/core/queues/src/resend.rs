//! Delivers the records of dead letters again, once for each failure.
//!
//! The operator's tool compares the letters with the log, and makes a [`ResendPlan`]. The queue
//! checks each request against its own memory, so a plan may be outdated or be sent twice.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{Offset, TimestampMs};

use crate::{
    identity::Identity,
    now::Now,
    queue::Queue,
    resent::{LetterId, LetterRange, Recall, Resent, timestamp_max},
    run::Run,
    verdicts::Refused,
};

/// The greatest number of letters in a [`Resend`].
pub const RESEND_LETTERS_MAX: usize = 1_000;

/// Asks a queue to deliver the records of dead letters again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Resend {
    /// From here to the last of `letters`, no other letter still has to be sent.
    pub from: LetterId,
    /// In ascending order.
    pub letters: Vec<LetterId>,
    /// Whether records are also sent if they were, or may have been, sent before.
    pub again: bool,
}

/// Why the record of a dead letter is not sent again.
// Nodes encode the variants by position, so a new one goes to the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum SkipReason {
    /// The log has no record at its offset.
    Gone,
    /// Another record has its offset.
    Replaced,
    /// It cannot be compared with the letter.
    Unverified,
    /// It was sent for this letter before.
    SentBefore,
    /// The queue does not know whether it was sent before.
    Forgotten,
    /// The queue has not finished it, and delivers it anyway.
    Unfinished,
    /// The queue is still writing its letter.
    Archiving,
    /// The group has no queue in its partition.
    NoQueue,
}

/// A record that is not sent again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = SkippedRecord)]
pub struct Skipped {
    pub offset: Offset,
    pub reason: SkipReason,
}

/// The doubts that an operator has chosen to ignore.
#[derive(Debug, Clone, Copy, Default)]
pub struct Overrides {
    /// See [`Resend::again`].
    pub again: bool,
    /// Whether records are sent although they cannot be compared with their letters.
    pub unverified: bool,
}

/// The newest letter of a record, compared with the log.
#[derive(Debug, Clone, Copy)]
pub struct Candidate {
    pub letter: LetterId,
    pub identity: Identity,
}

/// What becomes of the letters of one queue.
#[derive(Debug, Default)]
pub struct ResendPlan {
    /// None of them is without letters.
    pub requests: Vec<Resend>,
    pub skipped: Vec<Skipped>,
}

impl SkipReason {
    /// Whether no later command has to send the record for the same letter.
    const fn is_final(self) -> bool {
        match self {
            Self::Gone | Self::Replaced | Self::SentBefore | Self::Unfinished => true,
            Self::Unverified | Self::Forgotten | Self::Archiving | Self::NoQueue => false,
        }
    }

    /// The objection of a queue's memory to a letter, if it has one.
    const fn of_recall(recall: Recall) -> Option<Self> {
        match recall {
            Recall::Sent => Some(Self::SentBefore),
            Recall::Unknown => Some(Self::Forgotten),
            Recall::NotSent => None,
        }
    }
}

impl ResendPlan {
    /// Plans for all letters of a queue from `oldest` on. The `candidates` ascend. `resent` is
    /// `None` if the group has no such queue.
    pub fn new(
        oldest: LetterId,
        candidates: &[Candidate],
        resent: Option<&Resent>,
        overrides: Overrides,
    ) -> Self {
        let mut plan = Self::default();
        let mut from = oldest;
        // A request must not reach across a letter that may have to be sent later.
        let mut may_extend = false;
        for candidate in candidates {
            let letter = candidate.letter;
            if let Some(reason) = candidate.objection(resent, overrides) {
                plan.skipped.push(Skipped { offset: letter.offset, reason });
                if !reason.is_final() {
                    from = letter.next();
                    may_extend = false;
                }
                continue;
            }
            match plan.requests.last_mut() {
                Some(request) if may_extend && request.letters.len() < RESEND_LETTERS_MAX => {
                    request.letters.push(letter);
                }
                _ => {
                    let again = overrides.again;
                    plan.requests.push(Resend { from, letters: vec![letter], again });
                }
            }
            from = letter.next();
            may_extend = true;
        }
        plan
    }
}

impl Candidate {
    fn objection(&self, resent: Option<&Resent>, overrides: Overrides) -> Option<SkipReason> {
        match self.identity {
            Identity::Gone => return Some(SkipReason::Gone),
            Identity::Replaced => return Some(SkipReason::Replaced),
            Identity::Same | Identity::Presumed | Identity::Unverified => {}
        }
        let Some(resent) = resent else { return Some(SkipReason::NoQueue) };
        if !overrides.again
            && let Some(reason) = SkipReason::of_recall(resent.recall(self.letter))
        {
            return Some(reason);
        }
        let is_doubtful = self.identity == Identity::Unverified && !overrides.unverified;
        is_doubtful.then_some(SkipReason::Unverified)
    }
}

impl Queue {
    /// The timestamp for the next batch of dead letters. It is above those of the earlier ones, even
    /// if the clock is behind, because a new letter must not count as resent.
    pub fn stamp_letters(&mut self, now: &Now<'_>) -> TimestampMs {
        let previous = self.stamped_at.max(self.resent.newest());
        let next = TimestampMs(previous.0.saturating_add(1));
        self.stamped_at = next.clamp(now.wall, timestamp_max(now.wall));
        self.stamped_at
    }

    /// Starts the records of dead letters again, and remembers the letters. Returns the records
    /// that it has left out.
    ///
    /// # Errors
    /// [`Refused::Full`]. Nothing has changed then.
    pub fn resend(&mut self, request: &Resend, now: &Now<'_>) -> Result<Vec<Skipped>, Refused> {
        let mut draft = self.clone();
        let mut skipped = Vec::new();
        let mut from = request.from;
        for &letter in &request.letters {
            let objection = self.objection(letter, request, now);
            match objection {
                Some(reason) => skipped.push(Skipped { offset: letter.offset, reason }),
                None => draft.revive(letter.offset),
            }
            if objection.is_none_or(SkipReason::is_final) && can_remember(letter, now) {
                draft.resent.add(LetterRange { start: from.min(letter), end: letter.next() });
            }
            from = letter.next();
        }
        self.adopt(draft, now)?;
        Ok(skipped)
    }

    fn objection(&self, letter: LetterId, request: &Resend, now: &Now<'_>) -> Option<SkipReason> {
        let recall =
            if can_remember(letter, now) { self.resent.recall(letter) } else { Recall::Unknown };
        if !request.again
            && let Some(reason) = SkipReason::of_recall(recall)
        {
            return Some(reason);
        }
        let run = self.run_at(letter.offset);
        if letter.offset < now.readable.start {
            Some(SkipReason::Gone)
        } else if run.is_some_and(Run::is_archiving) {
            // The letter may be written once more, and would then look like a second failure.
            Some(SkipReason::Archiving)
        } else if run.is_some() || letter.offset >= self.end {
            Some(SkipReason::Unfinished)
        } else {
            None
        }
    }
}

fn can_remember(letter: LetterId, now: &Now<'_>) -> bool {
    letter.at_ms <= timestamp_max(now.wall)
}
