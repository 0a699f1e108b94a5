//! Says in words why postcard could not read a value. Its own errors only print their names.

use std::convert::Infallible;

use postcard::{DecodeError, DeserializerError, UnexpectedEnd};

/// Why bytes from a disk or from another node are not a value of the expected type.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// More bytes were expected.
    #[error("the bytes end in the middle of a value")]
    CutShort,
    /// A number, a text, a flag or a variant has a value that its type does not have.
    #[error("a field has a value that this version does not know")]
    UnknownValue,
}

impl From<DeserializerError<UnexpectedEnd, Infallible>> for Malformed {
    fn from(error: DeserializerError<UnexpectedEnd, Infallible>) -> Self {
        let is_short = matches!(error, DeserializerError::Decode(DecodeError::Pop(_)));
        if is_short { Self::CutShort } else { Self::UnknownValue }
    }
}
