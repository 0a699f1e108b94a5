//! Reads one response from a stream.

use std::io;

use bytes::{Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _};
use walrus_wire::frame;

use crate::response::{self, LengthError};

/// Why no response was read. "It" is the connection.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    #[error("the node closed it")]
    Closed,
    #[error("it was closed within a response")]
    Truncated,
    #[error(transparent)]
    Length(#[from] LengthError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The next response, without its length. No byte after it is read.
///
/// `buffer` grows with the bytes that arrive, not with the declared length. A caller that passes the
/// same buffer again, and has dropped the earlier frames, reuses their memory.
///
/// # Errors
/// If the stream ends or fails, or the length is invalid. The stream cannot be used after that, nor
/// after this call was cancelled.
pub async fn read_frame(
    stream: &mut (impl AsyncRead + Unpin),
    buffer: &mut BytesMut,
) -> Result<Bytes, ReadError> {
    let length = match stream.read_i32().await {
        Ok(length) => length,
        Err(why) if why.kind() == io::ErrorKind::UnexpectedEof => return Err(ReadError::Closed),
        Err(why) => return Err(why.into()),
    };
    let total = response::frame_bytes(length)?;
    buffer.clear();
    // While the buffer is empty, this copies nothing. Later, a part of the frame would be moved.
    let _is_reused = buffer.try_reclaim(total);
    while buffer.len() < total {
        buffer.reserve(frame::room(total, buffer.len()));
        let missing = u64::try_from(total - buffer.len()).unwrap_or(u64::MAX);
        if (&mut *stream).take(missing).read_buf(buffer).await? == 0 {
            return Err(ReadError::Truncated);
        }
    }
    Ok(buffer.split().freeze())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::response::RESPONSE_BYTES_MAX;

    fn length_field(bytes: usize) -> Vec<u8> {
        i32::try_from(bytes).unwrap().to_be_bytes().to_vec()
    }

    #[tokio::test]
    async fn no_byte_after_the_frame_is_read() {
        let mut stream: &[u8] = &[0, 0, 0, 2, 1, 2, 3];
        let frame = read_frame(&mut stream, &mut BytesMut::with_capacity(64)).await.unwrap();
        assert_eq!(frame, [1, 2][..]);
        assert_eq!(stream, [3]);
    }

    #[tokio::test]
    async fn an_end_between_responses_differs_from_one_within_a_response() {
        let mut buffer = BytesMut::new();
        let between = read_frame(&mut &[][..], &mut buffer).await;
        assert!(matches!(between, Err(ReadError::Closed)), "{between:?}");
        let within = read_frame(&mut &[0, 0, 0, 2, 1][..], &mut buffer).await;
        assert!(matches!(within, Err(ReadError::Truncated)), "{within:?}");
    }

    #[tokio::test]
    async fn a_length_alone_allocates_little() {
        let stream = length_field(RESPONSE_BYTES_MAX);
        let mut buffer = BytesMut::new();
        read_frame(&mut &stream[..], &mut buffer).await.unwrap_err();
        assert!(buffer.capacity() < 2 << 20, "{} bytes", buffer.capacity());
    }

    #[tokio::test]
    async fn the_memory_of_a_dropped_frame_is_reused_from_the_first_byte() {
        // The room behind the first frame suffices for the start of the second, but not for all.
        let frame_bytes = 3 << 20;
        let mut buffer = BytesMut::with_capacity(5 << 20);
        let memory = buffer.as_ptr();
        let response = [length_field(frame_bytes), vec![0; frame_bytes]].concat();
        read_frame(&mut &response[..], &mut buffer).await.unwrap();
        read_frame(&mut &response[..100], &mut buffer).await.unwrap_err();
        assert_eq!(buffer.as_ptr(), memory);
    }
}
