//! The bytes of a response, and their checks. A *frame* is a response without its length.

use bytes::Bytes;
use walrus_wire::{
    guard::{self, GuardError},
    kafka_protocol::protocol::{Decodable as _, HeaderVersion as _, Request},
};

/// The greatest size of a response.
pub const RESPONSE_BYTES_MAX: usize = 128 << 20;
const CORRELATION_ID_BYTES: usize = 4;
/// A TLS alert begins with its type and the major version of the protocol.
const TLS_ALERT: [u8; 2] = [21, 3];

/// Why the first bytes of a response are not a valid length. "It" is the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LengthError {
    #[error("it uses HTTP, so this is not a client port")]
    Http,
    #[error("it uses TLS, so the client needs security.protocol=SSL or SASL_SSL")]
    Tls,
    /// The length is negative, or greater than [`RESPONSE_BYTES_MAX`].
    #[error("a response has an invalid length: {0} bytes")]
    OutOfRange(i32),
}

/// Why a frame cannot be decoded. "It" is the response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("it has no header")]
    NoHeader,
    #[error(transparent)]
    Guard(#[from] GuardError),
    /// The guard cannot check the responses of this API.
    #[error("its format is not known")]
    UnknownFormat,
    /// The message of the decoder.
    #[error("{0}")]
    Body(String),
    #[error("{0} bytes follow it")]
    SpareBytes(usize),
}

/// What [`decode`] checks beyond what the decoder needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decoding {
    /// The decoder allocates whatever a count asks for, so the guard checks all counts first. It
    /// knows only the responses that `walrus-kafka-client` reads, and others are refused.
    Guarded,
    /// The counts are trusted, and no byte may follow the body. This is for tests of a node.
    Exact,
    /// The counts are trusted, and bytes after the body are ignored, as by Kafka's clients.
    Lenient,
}

/// The size of the frame that follows a length field.
///
/// # Errors
/// If no memory may be allocated for that length.
pub fn frame_bytes(length: i32) -> Result<usize, LengthError> {
    let field = length.to_be_bytes();
    if field == *b"HTTP" {
        return Err(LengthError::Http);
    }
    if field.starts_with(&TLS_ALERT) {
        return Err(LengthError::Tls);
    }
    match usize::try_from(length) {
        Ok(bytes @ 0..=RESPONSE_BYTES_MAX) => Ok(bytes),
        _ => Err(LengthError::OutOfRange(length)),
    }
}

/// The correlation id of the request to which a frame responds, unless the frame is too short.
#[must_use]
pub fn correlation_id(frame: &[u8]) -> Option<i32> {
    frame.first_chunk().copied().map(i32::from_be_bytes)
}

/// Decodes the response to a request of this version. The caller has checked its correlation id.
///
/// # Errors
/// If the frame is not such a response.
pub fn decode<R: Request>(
    frame: &Bytes,
    version: i16,
    decoding: Decoding,
) -> Result<R::Response, DecodeError> {
    let mut header_bytes = CORRELATION_ID_BYTES;
    let after_id = frame.get(header_bytes..).ok_or(DecodeError::NoHeader)?;
    if R::Response::header_version(version) > 0 {
        header_bytes += guard::header_tags(after_id)?;
    }
    let mut body = frame.slice(header_bytes..);
    if decoding == Decoding::Guarded {
        guard::check_response(R::KEY, version, &body).ok_or(DecodeError::UnknownFormat)??;
    }
    let response = R::Response::decode(&mut body, version);
    let response = response.map_err(|why| DecodeError::Body(why.to_string()))?;
    if decoding == Decoding::Exact && !body.is_empty() {
        return Err(DecodeError::SpareBytes(body.len()));
    }
    Ok(response)
}

#[cfg(test)]
mod tests {
    use walrus_wire::kafka_protocol::messages::{
        ControllerRegistrationRequest, HeartbeatRequest, MetadataRequest,
    };

    use super::*;

    /// A frame with the correlation id 7.
    fn frame(after_id: &[u8]) -> Bytes {
        [&[0, 0, 0, 7], after_id].concat().into()
    }

    #[test]
    fn a_length_must_be_between_zero_and_the_limit() {
        let greatest = i32::try_from(RESPONSE_BYTES_MAX).unwrap();
        assert_eq!(frame_bytes(0), Ok(0));
        assert_eq!(frame_bytes(greatest), Ok(RESPONSE_BYTES_MAX));
        for length in [-1, i32::MIN, greatest + 1, i32::MAX] {
            assert_eq!(frame_bytes(length), Err(LengthError::OutOfRange(length)));
        }
    }

    #[test]
    fn a_port_with_another_protocol_is_recognised() {
        assert_eq!(frame_bytes(i32::from_be_bytes(*b"HTTP")), Err(LengthError::Http));
        assert_eq!(frame_bytes(i32::from_be_bytes([21, 3, 3, 0])), Err(LengthError::Tls));
    }

    #[test]
    fn a_frame_of_less_than_four_bytes_has_no_header() {
        let short = Bytes::from_static(&[0, 0, 7]);
        assert_eq!(correlation_id(&short), None);
        let decoded = decode::<HeartbeatRequest>(&short, 0, Decoding::Lenient);
        assert_eq!(decoded, Err(DecodeError::NoHeader));
    }

    #[test]
    fn the_tagged_fields_of_a_header_are_skipped() {
        let tagged_fields = [1, 5, 2, 0xaa, 0xbb];
        let body = [0, 0, 0, 0, 0, 27, 0];
        let frame = frame(&[&tagged_fields[..], &body].concat());
        let response = decode::<HeartbeatRequest>(&frame, 4, Decoding::Exact).unwrap();
        assert_eq!(response.error_code, 27);
    }

    #[test]
    fn only_exact_decoding_refuses_bytes_after_the_body() {
        // Metadata 0 without brokers and topics, and two more bytes.
        let frame = frame(&[0; 10]);
        let decoded = |decoding| decode::<MetadataRequest>(&frame, 0, decoding);
        assert_eq!(decoded(Decoding::Exact), Err(DecodeError::SpareBytes(2)));
        assert!(decoded(Decoding::Lenient).is_ok());
        assert!(decoded(Decoding::Guarded).is_ok());
    }

    #[test]
    fn guarded_decoding_refuses_a_count_that_exceeds_the_frame() {
        let thousand_brokers = frame(&1000_i32.to_be_bytes());
        let decoded = decode::<MetadataRequest>(&thousand_brokers, 0, Decoding::Guarded);
        assert!(matches!(decoded, Err(DecodeError::Guard(_))), "{decoded:?}");
    }

    #[test]
    fn guarded_decoding_refuses_a_response_that_the_guard_does_not_know() {
        let frame = frame(&[0; 9]);
        let decoded = |decoding| decode::<ControllerRegistrationRequest>(&frame, 0, decoding);
        assert_eq!(decoded(Decoding::Guarded), Err(DecodeError::UnknownFormat));
        assert!(decoded(Decoding::Exact).is_ok());
    }
}
