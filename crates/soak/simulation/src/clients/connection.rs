//! A connection to a node. It is dropped after any error, and by a caller that stops waiting.

use std::{any::type_name, fmt, io, net::SocketAddr, time::Duration};

use bytes::Bytes;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::timeout,
};
use walrus_host::net::TcpStream;
use walrus_wire::kafka_protocol::{
    messages::{ApiVersionsRequest, RequestHeader, ResponseHeader, TopicName},
    protocol::{Decodable as _, Encodable as _, HeaderVersion as _, Request, StrBytes},
};

use super::error::Error;

const CONNECT_MAX: Duration = Duration::from_secs(3);
const RESPONSE_BYTES_MAX: usize = 128 << 20;
const CLIENT_ID: &str = "simulation";

pub(crate) struct Connection {
    stream: TcpStream,
    address: SocketAddr,
    client_id: &'static str,
    /// The correlation id of the last request.
    last_id: i32,
}

impl Connection {
    /// A connection that does not begin with ApiVersions.
    pub(crate) const fn over(
        stream: TcpStream,
        address: SocketAddr,
        client_id: &'static str,
    ) -> Self {
        Self { stream, address, client_id, last_id: 0 }
    }

    /// Connects, and waits for ApiVersions as every client does. Coordinators rely on that wait when
    /// they compare the ages of connections.
    pub(super) async fn open(address: SocketAddr) -> Result<Self, Error> {
        let mut connection = Self::over(connect(address).await?, address, CLIENT_ID);
        let request = ApiVersionsRequest::default()
            .with_client_software_name(text(CLIENT_ID))
            .with_client_software_version(text("1"));
        let mut responses = Vec::new();
        connection.exchange(3, &[request], &mut responses).await?;
        Error::check(responses[0].error_code, "ApiVersions")?;
        Ok(connection)
    }

    /// Sends all requests before it reads a response. `responses` keeps those before an error.
    pub(crate) async fn exchange<R: Request>(
        &mut self,
        version: i16,
        requests: &[R],
        responses: &mut Vec<R::Response>,
    ) -> Result<(), Error> {
        let first_id = self.last_id + 1;
        self.send(version, requests).await?;
        for id in first_id..=self.last_id {
            let frame = self.read_frame().await?;
            responses.push(self.decode::<R>(id, version, frame)?);
        }
        Ok(())
    }

    /// Sends requests, and reads nothing.
    pub(super) async fn send<R: Request>(
        &mut self,
        version: i16,
        requests: &[R],
    ) -> Result<(), Error> {
        for request in requests {
            self.last_id += 1;
            let frame = encode(self.client_id, self.last_id, version, request);
            let written = self.stream.write_all(&frame).await;
            written.map_err(|why| self.lost(&why))?;
        }
        Ok(())
    }

    async fn read_frame(&mut self) -> Result<Bytes, Error> {
        let declared = self.stream.read_i32().await;
        let declared = declared.map_err(|why| self.lost(&why))?;
        let Ok(length @ 0..=RESPONSE_BYTES_MAX) = usize::try_from(declared) else {
            return Err(Error::Invalid(format!("{} sent the length {declared}", self.address)));
        };
        let mut frame = vec![0; length];
        let read = self.stream.read_exact(&mut frame).await;
        read.map_err(|why| self.lost(&why))?;
        Ok(frame.into())
    }

    fn decode<R: Request>(
        &self,
        id: i32,
        version: i16,
        mut frame: Bytes,
    ) -> Result<R::Response, Error> {
        let invalid = |why: &dyn fmt::Display| {
            let what = format!("the response of {} to {} {version}", self.address, name_of::<R>());
            Error::Invalid(format!("{what} cannot be decoded: {why}"))
        };
        let header = ResponseHeader::decode(&mut frame, R::Response::header_version(version));
        if header.map_err(|why| invalid(&why))?.correlation_id != id {
            return Err(invalid(&"it has the correlation id of another request"));
        }
        let response = R::Response::decode(&mut frame, version).map_err(|why| invalid(&why))?;
        if !frame.is_empty() {
            return Err(invalid(&format!("{} bytes follow it", frame.len())));
        }
        Ok(response)
    }

    fn lost(&self, why: &io::Error) -> Error {
        Error::Unanswered(format!("lost the connection to {}: {why}", self.address))
    }
}

pub(super) async fn connect(address: SocketAddr) -> Result<TcpStream, Error> {
    let connected = timeout(CONNECT_MAX, TcpStream::connect(address)).await;
    let connected = connected.unwrap_or_else(|_elapsed| Err(io::ErrorKind::TimedOut.into()));
    connected.map_err(|why| Error::Unanswered(format!("cannot connect to {address}: {why}")))
}

fn encode<R: Request>(client_id: &str, id: i32, version: i16, request: &R) -> Vec<u8> {
    let header = RequestHeader::default()
        .with_request_api_key(R::KEY)
        .with_request_api_version(version)
        .with_correlation_id(id)
        .with_client_id(Some(text(client_id)));
    let mut frame = vec![0_u8; 4];
    header.encode(&mut frame, R::header_version(version)).expect("every header can be encoded");
    request.encode(&mut frame, version).expect("a request has only the fields of its version");
    let length = i32::try_from(frame.len() - 4).expect("a request is smaller than 2 GiB");
    frame[..4].copy_from_slice(&length.to_be_bytes());
    frame
}

/// The name of a request, for messages.
pub(super) fn name_of<R>() -> &'static str {
    type_name::<R>().rsplit("::").next().unwrap_or_default()
}

pub(super) fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

pub(super) fn topic_name(topic: &str) -> TopicName {
    TopicName(text(topic))
}
