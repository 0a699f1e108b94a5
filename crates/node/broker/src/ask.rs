//! Typed requests between nodes: the type of a [`Request`] fixes the type of its response, for the
//! node that asks and for the node that answers.
//!
//! [`node`], [`controller`] and [`others`] send a request, once. The receiver decodes it with
//! [`Service::decode`] and answers with [`Request::reply`]. The requests and their handlers are in
//! the crates above, and [`rpc`] carries the bytes.

use std::{fmt::Display, time::Duration};

use bytes::Bytes;
use futures::future::join_all;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{sync::watch, time::sleep};
use walrus_admin_parts::node::Missing;
use walrus_metadata::Malformed;
use walrus_raft::{LeaderAndTerm, RaftId};
use walrus_types::NodeId;

use crate::{
    broker::Broker,
    rpc::{self, Answer, NodeRequest, RequestError},
    wait,
};

/// The usual time limit of a request to another node.
pub const ANSWER_MAX: Duration = Duration::from_secs(2);
/// The time limit where a person waits, and the responses of the other nodes are of use alone.
pub const QUICK: Duration = Duration::from_millis(800);

/// A request to another node. [`requests!`](crate::requests) implements it for each variant of an
/// enum.
pub trait Request: Sized {
    /// The part of the receiver that handles the request.
    const SERVICE: Service;

    type Response: Serialize + DeserializeOwned;

    /// What is sent: usually the variant that tells this request from the others of its service.
    fn into_message(self) -> impl Serialize;

    /// Encodes the response to this request.
    fn reply(&self, response: &Self::Response) -> Reply {
        Reply::of::<Self>(response)
    }
}

/// Declares the requests of a [`Service`]: the enum that is sent, and for each
/// `Variant(Request) -> Response` the implementation of [`Request`].
///
/// The names of the variants (JSON) or their order (postcard) are part of the protocol. A request
/// without fields has `#[serde(skip)]` before its type, so that only the variant is sent.
#[macro_export]
macro_rules! requests {
    (
        $(#[$enum_attribute:meta])*
        $visibility:vis enum $message:ident for $service:path {
            $(
                $(#[$attribute:meta])*
                $variant:ident($(#[$field_attribute:meta])* $request:ty) -> $response:ty,
            )+
        }
    ) => {
        $(#[$enum_attribute])*
        #[derive(Debug, ::serde::Serialize, ::serde::Deserialize)]
        $visibility enum $message {
            $($(#[$attribute])* $variant($(#[$field_attribute])* $request),)+
        }

        $(impl $crate::ask::Request for $request {
            const SERVICE: $crate::ask::Service = $service;
            type Response = $response;

            fn into_message(self) -> impl ::serde::Serialize {
                $message::$variant(self)
            }
        })+
    };
}

/// A part of a node that handles requests. Each has the variant of [`NodeRequest`] with its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    Lag,
    Vitals,
    Operator,
    Transaction,
    TransactionTools,
    Bucket,
    Disk,
    Queue,
}

/// How the requests and responses of a service are written.
enum Encoding {
    Json,
    Postcard,
}

/// Bytes are not the request or the response that they should be.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Postcard(#[from] Malformed),
}

/// What a handler sends back. Only the response type of a request can be put into it.
#[derive(Debug)]
pub struct Reply {
    answer: Answer,
    payload: Bytes,
}

/// Why there is no response to a request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AskError {
    /// Nothing was sent.
    #[error("there is no active controller at the moment")]
    NoController,
    #[error(transparent)]
    Request(#[from] RequestError),
    /// The node has responded with something else, probably because it runs another version.
    #[error("{0}")]
    Unreadable(String),
}

/// The result of [`others`].
#[derive(Debug)]
pub struct Responses<T> {
    /// In the order of the node ids.
    pub received: Vec<T>,
    /// The nodes that gave no response, each with the reason.
    pub missing: Vec<Missing>,
}

/// Sends a request to one node.
///
/// # Errors
/// [`AskError`].
pub async fn node<R: Request>(
    broker: &Broker,
    node: NodeId,
    request: R,
    limit: Duration,
) -> Result<R::Response, AskError> {
    let payload = encode(request);
    send(broker, node, R::SERVICE, &payload, limit).await?.decode::<R>(node)
}

/// Sends a request to the leader of the metadata quorum. The wait also ends when it is replaced,
/// because a node that hangs keeps its connections open.
///
/// # Errors
/// [`AskError`].
pub async fn controller<R: Request>(
    broker: &Broker,
    request: R,
    limit: Duration,
) -> Result<R::Response, AskError> {
    let leader = broker.raft.quorum().leader_node().ok_or(AskError::NoController)?;
    let member = broker.metadata().node(leader).map(|known| RaftId::from(known.storage));
    tokio::select! {
        biased;
        response = node(broker, leader, request, limit) => response,
        () = until_replaced(broker.raft.leadership(), member) => {
            let why = format!("{leader}: another node became the controller before it responded");
            Err(RequestError::Failed(why).into())
        }
    }
}

/// Waits until another member than `asked` leads, and `asked` has had time to respond.
async fn until_replaced(leadership: watch::Receiver<LeaderAndTerm>, asked: Option<RaftId>) {
    let is_replaced = |now: &LeaderAndTerm| now.leader.is_some() && now.leader != asked;
    wait::until(leadership, is_replaced).await;
    sleep(rpc::REPLACED_PATIENCE).await;
}

/// Sends a request to all other nodes that serve clients, at the same time.
pub async fn others<R: Request>(
    broker: &Broker,
    request: R,
    limit: Duration,
) -> Responses<R::Response> {
    let payload = encode(request);
    let mut responses = Responses { received: Vec::new(), missing: Vec::new() };
    for (node, reply) in send_to_others(broker, R::SERVICE, &payload, limit).await {
        match reply.and_then(|reply| reply.decode::<R>(node)) {
            Ok(response) => responses.received.push(response),
            Err(why) => responses.missing.push(Missing { node, why: why.to_string() }),
        }
    }
    responses
}

/// The bytes that the handler of a request receives. A node can pass them to its own handler, and
/// read the result with [`Reply::decode`].
pub fn encode<R: Request>(request: R) -> Bytes {
    R::SERVICE.encode(&request.into_message())
}

async fn send_to_others(
    broker: &Broker,
    service: Service,
    payload: &[u8],
    limit: Duration,
) -> Vec<(NodeId, Result<Reply, AskError>)> {
    let mut asked = Vec::new();
    for (&id, node) in broker.metadata().nodes() {
        if id != broker.identity.node && node.state.serves() {
            asked.push(async move { (id, send(broker, id, service, payload, limit).await) });
        }
    }
    join_all(asked).await
}

async fn send(
    broker: &Broker,
    node: NodeId,
    service: Service,
    payload: &[u8],
    limit: Duration,
) -> Result<Reply, AskError> {
    let (answer, payload) = rpc::ask(broker, node, &service.header(), payload, limit).await?;
    Ok(Reply { answer, payload })
}

impl Service {
    /// Reads a request or a response of this service.
    ///
    /// # Errors
    /// The bytes are damaged, or this version does not know the request.
    pub fn decode<T: DeserializeOwned>(self, bytes: &[u8]) -> Result<T, DecodeError> {
        match self.encoding() {
            Encoding::Json => Ok(serde_json::from_slice(bytes)?),
            Encoding::Postcard => Ok(postcard::from_bytes(bytes).map_err(Malformed::from)?),
        }
    }

    fn encode(self, message: &impl Serialize) -> Bytes {
        match self.encoding() {
            Encoding::Json => serde_json::to_vec(message).expect("plain data").into(),
            Encoding::Postcard => postcard::to_vec(message).expect("plain data").into(),
        }
    }

    const fn encoding(self) -> Encoding {
        match self {
            Self::Lag | Self::Transaction | Self::Queue => Encoding::Postcard,
            Self::Vitals | Self::Operator | Self::TransactionTools | Self::Bucket | Self::Disk => {
                Encoding::Json
            }
        }
    }

    const fn header(self) -> NodeRequest {
        match self {
            Self::Lag => NodeRequest::Lag,
            Self::Vitals => NodeRequest::Vitals,
            Self::Operator => NodeRequest::Operator,
            Self::Transaction => NodeRequest::Transaction,
            Self::TransactionTools => NodeRequest::TransactionTools,
            Self::Bucket => NodeRequest::Bucket,
            Self::Disk => NodeRequest::Disk,
            Self::Queue => NodeRequest::Queue,
        }
    }

    /// Describes a response that cannot be decoded. The text names the node where the callers of
    /// the service do not.
    fn unreadable(self, node: NodeId, response: &[u8], why: &DecodeError) -> String {
        match self {
            Self::Lag => format!("{node}: {why}"),
            Self::Operator => format!("{node} sent an unreadable response: {why}"),
            Self::Transaction => format!("{node}: malformed: {why}"),
            Self::Queue => why.to_string(),
            Self::Vitals | Self::TransactionTools | Self::Bucket | Self::Disk => {
                if response.is_empty() {
                    "the node is too old for this request".to_owned()
                } else {
                    why.to_string()
                }
            }
        }
    }
}

impl Reply {
    /// The same as [`Request::reply`], for a handler that does not have the request any more.
    pub fn of<R: Request>(response: &R::Response) -> Self {
        Self { answer: Answer::Done, payload: R::SERVICE.encode(response) }
    }

    /// No response: this version does not know the request, or the node is stopping.
    pub const fn empty() -> Self {
        Self { answer: Answer::Done, payload: Bytes::new() }
    }

    /// Nothing was done. The sender gets [`RequestError::NotHere`].
    pub fn not_here(why: impl Display) -> Self {
        Self { answer: Answer::NotHere(why.to_string()), payload: Bytes::new() }
    }

    /// The sender gets [`RequestError::Failed`].
    pub fn failed(why: impl Display) -> Self {
        Self { answer: Answer::Failed(why.to_string()), payload: Bytes::new() }
    }

    /// Reads the response that `node` has given to an `R`.
    ///
    /// # Errors
    /// The reply has no such response.
    pub fn decode<R: Request>(self, node: NodeId) -> Result<R::Response, AskError> {
        let Self { answer, payload } = self;
        if answer != Answer::Done {
            return Err(AskError::Unreadable(format!("unexpected response: {answer:?}")));
        }
        let response = R::SERVICE.decode(&payload);
        response.map_err(|why| AskError::Unreadable(R::SERVICE.unreadable(node, &payload, &why)))
    }

    /// The reply as [`rpc::answer`] sends it.
    pub fn into_parts(self) -> (Answer, Bytes) {
        (self.answer, self.payload)
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;
    use tokio::time::timeout;
    use walrus_types::StorageId;

    use super::*;

    #[derive(Debug, Serialize, Deserialize)]
    struct CountInJson(u8);

    #[derive(Debug, Serialize, Deserialize)]
    struct CountInPostcard(u8);

    requests! {
        enum JsonMessage for Service::Vitals {
            Count(CountInJson) -> u16,
        }
    }

    requests! {
        enum PostcardMessage for Service::Transaction {
            Count(CountInPostcard) -> u16,
        }
    }

    #[test]
    fn each_service_keeps_the_number_and_the_encoding_of_released_versions() {
        let json = &b"300"[..];
        let postcard = &[0xac, 0x02][..];
        for (service, number, three_hundred) in [
            (Service::Lag, 5, postcard),
            (Service::Vitals, 6, json),
            (Service::Operator, 7, json),
            (Service::Transaction, 8, postcard),
            (Service::TransactionTools, 10, json),
            (Service::Bucket, 11, json),
            (Service::Disk, 13, json),
            (Service::Queue, 14, postcard),
        ] {
            assert_eq!(postcard::to_vec(&service.header()).unwrap(), [number], "{service:?}");
            assert_eq!(service.encode(&300_u16), three_hundred, "{service:?}");
        }
    }

    #[test]
    fn a_response_is_read_as_it_was_given() {
        assert_eq!(CountInJson(1).reply(&300).decode::<CountInJson>(NodeId(2)), Ok(300));
        assert_eq!(CountInPostcard(1).reply(&300).decode::<CountInPostcard>(NodeId(2)), Ok(300));
    }

    #[tokio::test]
    async fn the_wait_for_a_silent_controller_ends_when_another_is_elected() {
        let member = |disk: u32| RaftId::from(StorageId(format!("{disk:032x}").parse().unwrap()));
        let (publish, leadership) = watch::channel(LeaderAndTerm::default());
        let mut waiting = Box::pin(until_replaced(leadership, Some(member(1))));
        for leader in [None, Some(member(1))] {
            publish.send_modify(|now| now.leader = leader);
            assert!(timeout(rpc::REPLACED_PATIENCE * 2, &mut waiting).await.is_err());
        }
        publish.send_modify(|now| now.leader = Some(member(2)));
        timeout(Duration::from_secs(30), waiting).await.unwrap();
    }

    #[test]
    fn an_empty_reply_is_an_error() {
        let why = Reply::empty().decode::<CountInJson>(NodeId(2)).unwrap_err();
        assert_eq!(why.to_string(), "the node is too old for this request");
        let why = Reply::empty().decode::<CountInPostcard>(NodeId(2)).unwrap_err();
        assert!(why.to_string().starts_with("n2: malformed: "), "{why}");
    }
}
