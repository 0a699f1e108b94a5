//! The acknowledgements of a request, and the reasons for which a queue refuses a request.

use std::ops::Range;

use walrus_types::Offset;

use crate::{rules::UNFINISHED_MAX, run::absorb};

/// What a member says about a record. The number is the acknowledge type of Kafka's protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AcknowledgeType {
    /// The offset has no record.
    Gap = 0,
    /// The record was processed.
    Accept = 1,
    /// The record should be delivered again.
    Release = 2,
    /// The record cannot be processed, and should not be delivered again.
    Reject = 3,
    /// The member needs more time.
    Renew = 4,
}

/// The acknowledgements of one request for one partition. The offset ranges ascend and do not
/// overlap.
#[derive(Debug, Clone, Default)]
pub struct Verdicts(Vec<(Range<Offset>, AcknowledgeType)>);

/// Why the request of a member or an operator was not applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    #[error(
        "acknowledgements must ascend, have one known type or one for each offset, and be {UNFINISHED_MAX} ranges at most"
    )]
    Malformed,
    #[error("the member does not hold offset {0}: its lock has ended, or the leader has changed")]
    NotHeld(Offset),
    #[error("share.renew.acknowledge.enable of the group is false")]
    NoRenewal,
    #[error("offset {0} is neither held nor delayed")]
    NotLocked(Offset),
    #[error("offset {0} is not in the log any more, or was never delivered")]
    Gone(Offset),
    #[error(
        "the queue would have more than {UNFINISHED_MAX} unfinished records; let its members work first"
    )]
    Full,
}

impl AcknowledgeType {
    fn from_code(code: i8) -> Option<Self> {
        let all = [Self::Gap, Self::Accept, Self::Release, Self::Reject, Self::Renew];
        all.into_iter().find(|verdict| *verdict as i8 == code)
    }
}

impl Verdicts {
    /// Adds the offsets from `first` to `last`, both included, as a client has sent them. `types`
    /// has one code for all of them, or one for each.
    ///
    /// # Errors
    /// [`Refused::Malformed`].
    pub fn push(&mut self, first: Offset, last: Offset, types: &[i8]) -> Result<(), Refused> {
        let previous_end = self.0.last().map_or(Offset::ZERO, |(offsets, _)| offsets.end);
        // No range can end after the greatest offset.
        if first < previous_end || last < first || last.0 == i64::MAX {
            return Err(Refused::Malformed);
        }
        let end = last.plus(1);
        if let [code] = types {
            return self.add(first..end, *code);
        }
        if types.len() as u64 != end.since(first) {
            return Err(Refused::Malformed);
        }
        for (code, offset) in types.iter().zip(first.0..end.0) {
            self.add(Offset(offset)..Offset(offset + 1), *code)?;
        }
        Ok(())
    }

    /// Adds a range, or extends the last one if it has the same verdict.
    fn add(&mut self, offsets: Range<Offset>, code: i8) -> Result<(), Refused> {
        let verdict = AcknowledgeType::from_code(code).ok_or(Refused::Malformed)?;
        if self.0.len() > UNFINISHED_MAX as usize {
            return Err(Refused::Malformed);
        }
        if let Some((previous_offsets, previous_verdict)) = self.0.last_mut()
            && *previous_verdict == verdict
            && absorb(previous_offsets, &offsets)
        {
            return Ok(());
        }
        self.0.push((offsets, verdict));
        Ok(())
    }

    /// Whether one of them renews a lock.
    pub fn renews(&self) -> bool {
        self.0.iter().any(|(_, verdict)| *verdict == AcknowledgeType::Renew)
    }

    pub(crate) fn ranges(&self) -> &[(Range<Offset>, AcknowledgeType)] {
        &self.0
    }
}
