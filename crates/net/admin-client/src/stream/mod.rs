//! Follows the event stream of a node: `GET /v1/stream`.
//!
//! A [`Following`] is one connection to one node. To follow a cluster, continue at another node
//! from [`Following::after`] when the connection ends, and drop repeated events with
//! [`walrus_admin_api::event::Repeats`].

mod frames;

use std::time::Duration;

use http_body_util::BodyExt as _;
use hyper::{Request, body::Incoming, header};
use tokio::time::timeout;
use walrus_admin_api::{
    Endpoint, Head, Kind,
    connection::ClientList,
    event::EventList,
    group::GroupList,
    snapshot::{NodeStatsList, Snapshot},
};
use walrus_http::refused;

pub use self::frames::{Frame, Frames, MESSAGE_BYTES_MAX, TooLong};
use crate::{AdminPort, ClientError};

/// The connection is closed after this time without any data. Nodes send at least a comment every
/// 10 s.
pub const SILENT_MAX: Duration = Duration::from_secs(25);

/// A message of the stream.
#[derive(Debug, Clone, PartialEq)]
pub enum News {
    /// A complete snapshot, or the changes since the last one.
    Snapshot(Box<Snapshot>),
    Events(EventList),
    /// Node stats between two snapshots.
    NodeStats(NodeStatsList),
    /// Consumer groups, if requested.
    Groups(GroupList),
    /// Client connections, if requested.
    Clients(ClientList),
}

/// A connection to the stream of one node.
#[derive(Debug)]
pub struct Following {
    endpoint: Endpoint,
    body: Incoming,
    silent_max: Duration,
    frames: Frames,
    waiting: std::collections::VecDeque<Frame>,
    after: Option<u64>,
}

impl Following {
    /// Connects to a stream. `query` is the query string without `after`. `patience` limits the
    /// time until the response begins, `silent_max` the time between two messages.
    ///
    /// # Errors
    /// [`ClientError`]. Nodes that are too old do not have this route.
    pub async fn begin(
        port: AdminPort<'_>,
        query: &str,
        after: Option<u64>,
        (patience, silent_max): (Duration, Duration),
    ) -> Result<Self, ClientError> {
        let stream = port.connect().await?;
        let endpoint = port.at;
        let mut request = Request::get(format!("/v1/stream?{query}"))
            .header(header::ACCEPT, "text/event-stream, application/json");
        if let Some(after) = after {
            request = request.header("last-event-id", after.to_string());
        }
        let response = port.within(patience, port.send(stream, request, None)).await?;
        if !response.status().is_success() {
            let (status, body) = port.within(patience, port.whole(response)).await?;
            return Err(refused(endpoint, status, &body));
        }
        let kind = response.headers().get(header::CONTENT_TYPE);
        if !kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/event-stream")) {
            let why = "the response is not an event stream".to_owned();
            return Err(ClientError::NotUnderstood { endpoint: endpoint.clone(), why });
        }
        Ok(Self {
            endpoint: endpoint.clone(),
            body: response.into_body(),
            silent_max,
            frames: Frames::default(),
            waiting: std::collections::VecDeque::new(),
            after,
        })
    }

    /// The metadata version up to which everything was received. Another node can continue from
    /// there.
    pub const fn after(&self) -> Option<u64> {
        self.after
    }

    pub const fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    /// Waits for the next message. Cancel safe: no data is lost.
    ///
    /// # Errors
    /// [`ClientError`]: the stream ended, or a message cannot be read.
    pub async fn next(&mut self) -> Result<News, ClientError> {
        loop {
            while let Some(frame) = self.waiting.pop_front() {
                if let Some(news) = self.read(&frame)? {
                    return Ok(news);
                }
            }
            let endpoint = self.endpoint.clone();
            let ended = |why: String| ClientError::NoAnswer { endpoint, why };
            let silent_max = self.silent_max;
            let part = match timeout(silent_max, self.body.frame()).await {
                Err(_elapsed) => return Err(ended(format!("no data for {silent_max:?}"))),
                Ok(None) => return Err(ended("the stream ended".into())),
                Ok(Some(Err(why))) => return Err(ended(why.to_string())),
                Ok(Some(Ok(part))) => part,
            };
            let Ok(bytes) = part.into_data() else { continue };
            let mut out = Vec::new();
            self.frames.take(&bytes, &mut out).map_err(|why| self.other(&why))?;
            self.waiting.extend(out);
        }
    }

    /// Decodes a message; `None` if this version does not know its type.
    fn read(&mut self, frame: &Frame) -> Result<Option<News>, ClientError> {
        let news = match frame.name.as_str() {
            "snapshot" => Some(News::Snapshot(Box::new(self.document(&frame.data)?))),
            "events" => Some(News::Events(self.document(&frame.data)?)),
            "vitals" => Some(News::NodeStats(self.document(&frame.data)?)),
            "groups" => Some(News::Groups(self.document(&frame.data)?)),
            "clients" => Some(News::Clients(self.document(&frame.data)?)),
            _ => None,
        };
        if let Some(id) = &frame.id {
            let why = format!("{id:?} is not a metadata version");
            self.after = Some(id.parse().map_err(|_error| self.other(&why))?);
        }
        Ok(news)
    }

    fn document<T: Kind + serde::de::DeserializeOwned>(
        &self,
        data: &[u8],
    ) -> Result<T, ClientError> {
        let head: Head = serde_json::from_slice(data).map_err(|why| self.other(&why))?;
        if head.kind != T::KIND {
            return Err(self.other(&format!("a {}, not a {}", head.kind, T::KIND)));
        }
        serde_json::from_slice(data).map_err(|why| self.other(&why))
    }

    fn other(&self, why: &impl ToString) -> ClientError {
        ClientError::NotUnderstood { endpoint: self.endpoint.clone(), why: why.to_string() }
    }
}

#[cfg(test)]
mod tests;
