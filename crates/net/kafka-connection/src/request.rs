//! The bytes of a request.

use std::fmt;

use bytes::{BufMut as _, BytesMut};
use walrus_wire::{
    frame::LENGTH_BYTES,
    kafka_protocol::{
        messages::RequestHeader,
        protocol::{Encodable as _, Request, StrBytes},
    },
};

/// What the header of a request has beside the API key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Header {
    pub version: i16,
    pub correlation_id: i32,
    pub client_id: &'static str,
}

/// A request is too large, or has a field that its version lacks.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the request cannot be encoded: {0}")]
pub struct EncodeError(String);

impl EncodeError {
    fn new(why: impl fmt::Display) -> Self {
        Self(why.to_string())
    }
}

/// Appends a request to `frame`: its length, its header and its body.
///
/// # Errors
/// If the request cannot be encoded. `frame` may then have a part of it.
pub fn encode<R: Request>(
    frame: &mut BytesMut,
    header: Header,
    request: &R,
) -> Result<(), EncodeError> {
    let body_bytes = request.compute_size(header.version).map_err(EncodeError::new)?;
    encode_head::<R>(frame, header, body_bytes)?;
    request.encode(frame, header.version).map_err(EncodeError::new)
}

/// Appends the length and the header of a request, and reserves room for its body. The caller
/// appends the body.
///
/// # Errors
/// If the header cannot be encoded, or the request is too large for its length field.
pub fn encode_head<R: Request>(
    frame: &mut BytesMut,
    header: Header,
    body_bytes: usize,
) -> Result<(), EncodeError> {
    let header_version = R::header_version(header.version);
    let header = RequestHeader::default()
        .with_request_api_key(R::KEY)
        .with_request_api_version(header.version)
        .with_correlation_id(header.correlation_id)
        .with_client_id(Some(StrBytes::from_static_str(header.client_id)));
    let header_bytes = header.compute_size(header_version).map_err(EncodeError::new)?;
    let request_bytes = header_bytes.saturating_add(body_bytes);
    let Ok(length) = i32::try_from(request_bytes) else {
        return Err(EncodeError::new("it has 2 GiB or more"));
    };
    frame.reserve(LENGTH_BYTES + request_bytes);
    frame.put_i32(length);
    header.encode(frame, header_version).map_err(EncodeError::new)
}

#[cfg(test)]
mod tests {
    use walrus_wire::kafka_protocol::messages::{FindCoordinatorRequest, MetadataRequest};

    use super::*;

    fn find_group(version: i16) -> BytesMut {
        let header = Header { version, correlation_id: 7, client_id: "me" };
        let request = FindCoordinatorRequest::default().with_key(StrBytes::from_static_str("g"));
        let mut frame = BytesMut::new();
        encode(&mut frame, header, &request).unwrap();
        frame
    }

    #[test]
    fn the_length_of_a_request_counts_its_header_and_body() {
        let header = [0, 10, 0, 0, 0, 0, 0, 7, 0, 2, b'm', b'e'];
        let body = [0, 1, b'g'];
        assert_eq!(find_group(0), [&[0, 0, 0, 15][..], &header, &body].concat());
    }

    #[test]
    fn the_header_of_a_flexible_version_ends_with_tagged_fields() {
        let header = [0, 10, 0, 3, 0, 0, 0, 7, 0, 2, b'm', b'e', 0];
        let body = [2, b'g', 0, 0];
        assert_eq!(find_group(3)[LENGTH_BYTES..], [&header[..], &body].concat());
    }

    #[test]
    fn a_request_of_two_gib_is_refused_before_memory_is_reserved() {
        let header = Header { version: 1, correlation_id: 7, client_id: "me" };
        let mut frame = BytesMut::new();
        let why = encode_head::<MetadataRequest>(&mut frame, header, 2 << 30).unwrap_err();
        assert_eq!(why.to_string(), "the request cannot be encoded: it has 2 GiB or more");
        assert_eq!(frame.capacity(), 0);
    }
}
