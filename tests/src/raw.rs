//! Kafka requests by hand, for what no client library sends.

use std::{
    collections::BTreeMap,
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use bytes::{Bytes, BytesMut};
use walrus_kafka_connection::{
    request::{self, Header},
    response::{self, Decoding},
};
use walrus_wire::kafka_protocol::{messages::MetadataRequest, protocol::Request};

/// A connection that sends what it is told to.
#[derive(Debug)]
pub struct RawClient<S = TcpStream> {
    stream: S,
    correlation_id: i32,
    pub client_id: &'static str,
}

impl RawClient {
    /// Connects.
    ///
    /// # Errors
    /// When nobody listens.
    pub fn connect(address: SocketAddr) -> Result<Self> {
        let stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(Duration::from_secs(20)))?;
        stream.set_nodelay(true)?;
        Ok(Self::over(stream))
    }
}

impl<S: Read + Write> RawClient<S> {
    /// Uses an open connection, for example one with TLS.
    pub fn over(stream: S) -> Self {
        Self { stream, correlation_id: 0, client_id: "walrus-tests" }
    }

    /// Sends a request and decodes its answer.
    ///
    /// # Errors
    /// When the connection ends, nothing comes, or the answer is of another request.
    pub fn ask<R: Request + 'static>(&mut self, version: i16, request: &R) -> Result<R::Response> {
        self.send(version, request)?;
        self.answer::<R>(version)
    }

    /// Sends a request.
    ///
    /// # Errors
    /// When it cannot be encoded or sent.
    pub fn send<R: Request + 'static>(&mut self, version: i16, request: &R) -> Result<()> {
        let mut body = Vec::new();
        request.encode(&mut body, version)?;
        self.send_body::<R>(version, &body)
    }

    /// Sends the header of a request, followed by any bytes.
    ///
    /// # Errors
    /// When it cannot be sent.
    pub fn send_body<R: Request>(&mut self, version: i16, body: &[u8]) -> Result<()> {
        self.correlation_id += 1;
        let header =
            Header { version, correlation_id: self.correlation_id, client_id: self.client_id };
        let mut frame = BytesMut::new();
        request::encode_head::<R>(&mut frame, header, body.len())?;
        frame.extend_from_slice(body);
        self.send_bytes(&frame)
    }

    /// Sends bytes as one frame.
    ///
    /// # Errors
    /// When the connection has ended.
    pub fn send_frame(&mut self, frame: &[u8]) -> Result<()> {
        self.send_bytes(&[&i32::try_from(frame.len())?.to_be_bytes()[..], frame].concat())
    }

    /// Sends bytes as they are.
    ///
    /// # Errors
    /// When the connection has ended.
    pub fn send_bytes(&mut self, bytes: &[u8]) -> Result<()> {
        Ok(self.stream.write_all(bytes)?)
    }

    /// Decodes the next answer.
    ///
    /// # Errors
    /// When the connection ends, nothing comes, or it cannot be decoded.
    pub fn answer<R: Request>(&mut self, version: i16) -> Result<R::Response> {
        let frame = self.answer_frame()?;
        let answered = response::correlation_id(&frame).context("the answer has no header")?;
        ensure!(
            answered <= self.correlation_id,
            "answer {answered} to request {}",
            self.correlation_id
        );
        Ok(response::decode::<R>(&frame, version, Decoding::Lenient)?)
    }

    /// Decodes a frame that must answer the last request, with no byte to spare.
    ///
    /// # Errors
    /// When it is anything else.
    pub fn decode_exactly<R: Request>(&self, version: i16, frame: Bytes) -> Result<R::Response> {
        let answered = response::correlation_id(&frame).context("the answer has no header")?;
        ensure!(answered == self.correlation_id, "the answer is to request {answered}");
        Ok(response::decode::<R>(&frame, version, Decoding::Exact)?)
    }

    /// The next answer's bytes.
    ///
    /// # Errors
    /// When the connection ends or nothing comes.
    pub fn answer_frame(&mut self) -> Result<Bytes> {
        let mut length = [0; 4];
        self.stream.read_exact(&mut length)?;
        let mut frame = vec![0; response::frame_bytes(i32::from_be_bytes(length))?];
        self.stream.read_exact(&mut frame)?;
        Ok(frame.into())
    }

    /// Whether the other side closed the connection.
    pub fn is_closed(&mut self) -> bool {
        match self.stream.read(&mut [0]) {
            Ok(read) => read == 0,
            // The timeout of the read: the connection is still open.
            Err(why) => why.kind() != std::io::ErrorKind::WouldBlock,
        }
    }
}

/// The address of each node by its id, as Metadata gives them to a client that connects to `at`.
///
/// # Errors
/// When no answer comes.
pub fn brokers(at: SocketAddr) -> Result<BTreeMap<i32, String>> {
    let request = MetadataRequest::default().with_topics(Some(Vec::new()));
    let mut addresses = BTreeMap::new();
    for broker in RawClient::connect(at)?.ask(12, &request)?.brokers {
        addresses.insert(broker.node_id.0, format!("{}:{}", &*broker.host, broker.port));
    }
    Ok(addresses)
}
