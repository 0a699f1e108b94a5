//! A connection without a task of its own: it writes and reads only while its owner waits for it.

use std::io;

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use walrus_wire::kafka_protocol::protocol::Request;

use crate::{
    read::{ReadError, read_frame},
    request::{self, EncodeError, Header},
    response::{self, DecodeError, Decoding},
};

/// Why a request was not sent, or has no response.
#[derive(Debug, thiserror::Error)]
pub enum ExchangeError {
    #[error(transparent)]
    Encode(EncodeError),
    #[error("lost the connection: {0}")]
    Write(io::Error),
    #[error("lost the connection: {0}")]
    Read(ReadError),
    #[error("the response does not have the correlation id of the request")]
    OtherRequest,
    #[error("the response cannot be decoded: {0}")]
    Decode(DecodeError),
}

/// Sends requests over a stream, and reads their responses. It reuses its buffers.
///
/// After an error or a cancelled call, the connection cannot be used.
#[derive(Debug)]
pub struct PlainConnection<S> {
    stream: S,
    client_id: &'static str,
    decoding: Decoding,
    last_correlation_id: i32,
    outgoing: BytesMut,
    incoming: BytesMut,
}

impl<S: AsyncRead + AsyncWrite + Unpin> PlainConnection<S> {
    /// Sends nothing yet, not even ApiVersions.
    pub fn new(stream: S, client_id: &'static str, decoding: Decoding) -> Self {
        Self {
            stream,
            client_id,
            decoding,
            last_correlation_id: 0,
            outgoing: BytesMut::new(),
            incoming: BytesMut::new(),
        }
    }

    /// Sends a request, and waits for its response.
    ///
    /// # Errors
    /// Those of [`Self::send`] and [`Self::receive`].
    pub async fn ask<R: Request>(
        &mut self,
        version: i16,
        request: &R,
    ) -> Result<R::Response, ExchangeError> {
        let sent = self.send(version, request).await?;
        self.receive::<R>(sent).await
    }

    /// Sends a request, and reads nothing. Returns its header, for [`Self::receive`].
    ///
    /// # Errors
    /// If the request cannot be encoded or written.
    pub async fn send<R: Request>(
        &mut self,
        version: i16,
        request: &R,
    ) -> Result<Header, ExchangeError> {
        let correlation_id = self.last_correlation_id.wrapping_add(1);
        self.last_correlation_id = correlation_id;
        let header = Header { version, correlation_id, client_id: self.client_id };
        self.outgoing.clear();
        request::encode(&mut self.outgoing, header, request).map_err(ExchangeError::Encode)?;
        self.stream.write_all(&self.outgoing).await.map_err(ExchangeError::Write)?;
        self.stream.flush().await.map_err(ExchangeError::Write)?;
        Ok(header)
    }

    /// Reads the next response, which must be that to the request `sent`.
    ///
    /// # Errors
    /// If no response can be read, or it is another one.
    pub async fn receive<R: Request>(
        &mut self,
        sent: Header,
    ) -> Result<R::Response, ExchangeError> {
        let frame = read_frame(&mut self.stream, &mut self.incoming).await;
        let frame = frame.map_err(ExchangeError::Read)?;
        if response::correlation_id(&frame) != Some(sent.correlation_id) {
            return Err(ExchangeError::OtherRequest);
        }
        response::decode::<R>(&frame, sent.version, self.decoding).map_err(ExchangeError::Decode)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{Join, join};
    use walrus_wire::kafka_protocol::messages::HeartbeatRequest;

    use super::*;

    /// Responses to Heartbeat 0, with the correlation ids 1 and 2 and the error codes 25 and 27.
    const RESPONSES: &[u8] = &[0, 0, 0, 6, 0, 0, 0, 1, 0, 25, 0, 0, 0, 6, 0, 0, 0, 2, 0, 27];

    fn connection() -> PlainConnection<Join<&'static [u8], Vec<u8>>> {
        PlainConnection::new(join(RESPONSES, Vec::new()), "me", Decoding::Exact)
    }

    #[tokio::test]
    async fn several_requests_may_be_in_flight() {
        let mut connection = connection();
        let first = connection.send(0, &HeartbeatRequest::default()).await.unwrap();
        let second = connection.send(0, &HeartbeatRequest::default()).await.unwrap();
        assert_eq!(connection.receive::<HeartbeatRequest>(first).await.unwrap().error_code, 25);
        assert_eq!(connection.receive::<HeartbeatRequest>(second).await.unwrap().error_code, 27);
    }

    #[tokio::test]
    async fn each_request_is_written_once() {
        let mut connection = connection();
        let request = HeartbeatRequest::default();
        let mut expected = BytesMut::new();
        for _ in 0..2 {
            let header = connection.send(0, &request).await.unwrap();
            request::encode(&mut expected, header, &request).unwrap();
        }
        assert_eq!(connection.stream.writer(), &expected);
    }

    #[tokio::test]
    async fn the_response_to_another_request_is_refused() {
        let mut connection = connection();
        connection.send(0, &HeartbeatRequest::default()).await.unwrap();
        let response = connection.ask(0, &HeartbeatRequest::default()).await;
        assert!(matches!(response, Err(ExchangeError::OtherRequest)), "{response:?}");
    }
}
