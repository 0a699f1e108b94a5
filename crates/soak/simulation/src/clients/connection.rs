//! A connection to a node. It is dropped after any error, and by a caller that stops waiting.

use std::{any::type_name, io, net::SocketAddr, time::Duration};

use tokio::time::timeout;
use walrus_host::net::TcpStream;
use walrus_kafka_connection::{
    ExchangeError, PlainConnection, ReadError, request::Header, response::Decoding,
};
use walrus_wire::kafka_protocol::{
    messages::{ApiVersionsRequest, TopicName},
    protocol::{Request, StrBytes},
};

use super::error::Error;

const CONNECT_MAX: Duration = Duration::from_secs(3);
const CLIENT_ID: &str = "simulation";

pub(crate) struct Connection {
    plain: PlainConnection<TcpStream>,
    address: SocketAddr,
}

impl Connection {
    /// A connection that does not begin with ApiVersions.
    pub(crate) fn over(stream: TcpStream, address: SocketAddr, client_id: &'static str) -> Self {
        Self { plain: PlainConnection::new(stream, client_id, Decoding::Exact), address }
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
        for sent in self.send(version, requests).await? {
            let response = self.plain.receive::<R>(sent).await;
            responses.push(response.map_err(|why| self.error::<R>(version, &why))?);
        }
        Ok(())
    }

    /// Sends requests, and reads nothing. Returns their headers.
    pub(super) async fn send<R: Request>(
        &mut self,
        version: i16,
        requests: &[R],
    ) -> Result<Vec<Header>, Error> {
        let mut headers = Vec::new();
        for request in requests {
            let sent = self.plain.send(version, request).await;
            headers.push(sent.map_err(|why| self.error::<R>(version, &why))?);
        }
        Ok(headers)
    }

    /// Faults end connections, but they damage no bytes. So wrong bytes are an error of the node.
    fn error<R>(&self, version: i16, why: &ExchangeError) -> Error {
        let message = format!("{} {version} to {}: {why}", name_of::<R>(), self.address);
        match why {
            ExchangeError::Encode(_) => panic!("the simulation has a bug: {message}"),
            ExchangeError::Write(_)
            | ExchangeError::Read(ReadError::Closed | ReadError::Truncated | ReadError::Io(_)) => {
                Error::Unanswered(message)
            }
            ExchangeError::Read(ReadError::Length(_))
            | ExchangeError::OtherRequest
            | ExchangeError::Decode(_) => Error::Invalid(message),
        }
    }
}

pub(super) async fn connect(address: SocketAddr) -> Result<TcpStream, Error> {
    let connected = timeout(CONNECT_MAX, TcpStream::connect(address)).await;
    let connected = connected.unwrap_or_else(|_elapsed| Err(io::ErrorKind::TimedOut.into()));
    connected.map_err(|why| Error::Unanswered(format!("cannot connect to {address}: {why}")))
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
