//! The errors of requests, and which of them a real client survives.

use std::fmt;

use walrus_wire::kafka_protocol::error::ResponseError;

use crate::outcome::{Failure, Rule};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Error {
    /// No response has arrived. The request may still take effect, even after later ones.
    Unanswered(String),
    /// The response has an error code.
    Refused { about: String, code: ResponseError },
    /// A fault explains the response in this situation, although its code is usually final.
    Excused(String),
    /// The response cannot be decoded, or contradicts the protocol.
    Invalid(String),
}

impl Error {
    /// The error for the code of a response; `Ok` for 0.
    pub(crate) fn check(code: i16, about: impl fmt::Display) -> Result<(), Self> {
        match ResponseError::try_from_code(code) {
            None => Ok(()),
            Some(code) => Err(Self::Refused { about: about.to_string(), code }),
        }
    }

    pub(super) fn missing(about: impl fmt::Display) -> Self {
        Self::Invalid(format!("{about}: the response does not have what was requested"))
    }

    /// The first error that does not pass, or else the first one.
    pub(super) fn worst(errors: Vec<Self>) -> Result<(), Self> {
        errors.into_iter().min_by_key(Self::is_passing).map_or(Ok(()), Err)
    }

    pub(crate) const fn code(&self) -> Option<ResponseError> {
        match self {
            Self::Refused { code, .. } => Some(*code),
            Self::Unanswered(_) | Self::Excused(_) | Self::Invalid(_) => None,
        }
    }

    /// Whether a client repeats the request.
    pub(crate) fn is_passing(&self) -> bool {
        match self {
            Self::Unanswered(_) | Self::Excused(_) => true,
            Self::Invalid(_) => false,
            Self::Refused { code, .. } => match code {
                // The network damages no bytes, and a consumer throws this to its application.
                ResponseError::CorruptMessage => false,
                ResponseError::ConcurrentTransactions | ResponseError::OperationNotAttempted => {
                    true
                }
                other => other.is_retriable(),
            },
        }
    }

    /// Whether the transaction has timed out, or a newer producer has its transactional id.
    pub(crate) const fn is_fenced(&self) -> bool {
        matches!(
            self.code(),
            Some(ResponseError::ProducerFenced | ResponseError::InvalidProducerEpoch)
        )
    }

    /// Whether a commit was rejected because the group has gone on without its sender.
    pub(super) const fn is_outdated_member(&self) -> bool {
        matches!(
            self.code(),
            Some(
                ResponseError::UnknownMemberId
                    | ResponseError::IllegalGeneration
                    | ResponseError::RebalanceInProgress
                    | ResponseError::StaleMemberEpoch
                    | ResponseError::FencedMemberEpoch
                    | ResponseError::GroupIdNotFound
            )
        )
    }
}

/// The result for the one thing that a request has named.
pub(super) fn only<'a, T>(about: &str, results: &'a [T]) -> Result<&'a T, Error> {
    match results {
        [result] => Ok(result),
        _ => Err(Error::missing(about)),
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unanswered(why) | Self::Excused(why) | Self::Invalid(why) => f.write_str(why),
            Self::Refused { about, code } => write!(f, "{about}: {code:?}"),
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Rule::Protocol.broken(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_passing_error_does_not_hide_a_final_one() {
        let refused = |code| Error::Refused { about: "Produce".to_owned(), code };
        let moved = refused(ResponseError::NotLeaderOrFollower);
        let corrupt = refused(ResponseError::CorruptMessage);
        assert_eq!(Error::worst(vec![moved.clone(), corrupt.clone()]), Err(corrupt));
        assert_eq!(Error::worst(vec![moved.clone()]), Err(moved));
        assert_eq!(Error::worst(Vec::new()), Ok(()));
    }
}
