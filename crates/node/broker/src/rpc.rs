//! Requests between brokers for what the metadata does not contain: entries of the text protocol,
//! consumer lag, node stats, operators' requests to the controller.
//!
//! They share one subject of the peer protocol. A broker of an earlier version refuses requests that
//! it does not know, and closes the connection on an unknown subject.
//!
//! Requests are never forwarded: a broker that cannot serve one says so, and the sender reads its
//! metadata again. [`NodeRequest`] has a variant for each kind; the handlers are in the crates above.
//! Where a variant says that a request follows, [`ask`](mod@crate::ask) encodes that request.
//!
//! ```text
//!  request   postcard(NodeRequest), then the payload of a Put, or a typed request
//!  response  postcard(Answer), then the entry, the batches that were read, or a typed response
//! ```

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::{sync::watch, time::sleep};
use walrus_admin_parts::rack::Cause;
use walrus_metadata::{Feature, Features, Malformed, Metadata};
use walrus_raft::{CallError, Lane};
use walrus_types::{BrokerEpoch, NodeId, Offset, TopicId};

use crate::{
    broker::Broker,
    disks::keeper::Leave,
    peer::{Recipient, Subject},
    replica::Piece,
    wait,
};

/// How long a broker that has lost its role still has for its response. If it is running, the
/// response keeps the outcome known.
pub(crate) const REPLACED_PATIENCE: Duration = Duration::from_millis(500);

/// A request to another broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeRequest {
    /// Append the payload that follows. Sent to the partition leader.
    Put { topic: TopicId, partition: i32 },
    /// Return the next entry. Sent to the coordinator of the GET cursor.
    Get { topic: TopicId },
    /// The client received the entry at that offset. Sent to the coordinator of the GET cursor.
    Settle { topic: TopicId, partition: i32, offset: Offset },
    /// Committed batches from an offset on. Sent to the partition leader.
    Read { topic: TopicId, partition: i32, from: Offset, bytes_max: u32 },
    /// The state of a topic. Sent to the leader of its first partition.
    State { topic: TopicId },
    /// A request about consumer lag follows.
    Lag,
    /// A request for node stats follows.
    Vitals,
    /// An operator's request follows. Sent to the controller.
    Operator,
    /// A request to or from a transaction coordinator follows.
    Transaction,
    /// A part of a compacted segment follows. Sent to its replicas.
    Compacted(Piece),
    /// A request of an operator who lists or aborts transactions follows.
    TransactionTools,
    /// A bucket that the broker should try follows.
    Bucket,
    /// Roll segments that are on the wrong disk of a replica. Sent to their leader.
    Leave(Leave),
    /// An operator's change of a disk follows. Sent to its node.
    Disk,
    /// A request about the queue of a share group follows.
    Queue,
    /// Roll segments that are damaged on a replica. Sent to their leader.
    Damaged(Leave),
}

impl NodeRequest {
    /// Whether the request may be sent again when its response is lost. An entry of a lost response
    /// to `Get` is returned again, because nobody confirms its delivery.
    const fn may_repeat(&self) -> bool {
        matches!(self, Self::Get { .. } | Self::Read { .. })
    }

    /// Nobody should wait behind a segment that is copied, nor an operator behind clients.
    fn lane(&self, features: Features) -> Lane {
        let is_question = matches!(self, Self::Lag | Self::Vitals);
        if is_question && features.allows(Feature::OperatorLane) {
            Lane::Operator
        } else if features.allows(Feature::RequestLane) {
            Lane::Request
        } else {
            Lane::Copy
        }
    }

    /// Why the request and its response travel between racks.
    const fn cause(&self) -> Cause {
        match self {
            Self::Put { .. } | Self::Get { .. } | Self::Read { .. } => Cause::Relay,
            Self::Compacted(_) => Cause::Compaction,
            Self::Settle { .. }
            | Self::State { .. }
            | Self::Lag
            | Self::Vitals
            | Self::Operator
            | Self::Transaction
            | Self::TransactionTools
            | Self::Bucket
            | Self::Leave(_)
            | Self::Damaged(_)
            | Self::Disk
            | Self::Queue => Cause::Control,
        }
    }

    /// Whether a client waits for the request, and only a leader or a coordinator can serve it. A
    /// fenced broker is neither.
    const fn needs_leader(&self) -> bool {
        matches!(
            self,
            Self::Put { .. }
                | Self::Get { .. }
                | Self::Read { .. }
                | Self::State { .. }
                | Self::Transaction
                | Self::Queue
        )
    }
}

/// The response to a [`NodeRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Success; the result follows.
    Done,
    /// The entry follows.
    Entry { partition: i32, offset: Offset },
    /// Batches follow.
    Read {
        /// The offset of the first batch.
        from: Offset,
    },
    /// There is no entry.
    Nothing,
    /// Nothing was done. Another broker may serve the request, or this one later.
    NotHere(String),
    /// It failed, or the outcome is unknown.
    Failed(String),
}

/// Why a request to another broker failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// Nothing was done, or a repetition does no harm: read the metadata again and retry.
    #[error("{0}")]
    NotHere(String),
    /// It failed, or the outcome is unknown: a retry may do it twice.
    #[error("{0}")]
    Failed(String),
}

/// Sends a request to `node` and returns the response with its payload.
///
/// A broker that hangs keeps its connections open, so a request for a leader also ends when that
/// broker is fenced.
pub async fn ask(
    broker: &Broker,
    node: NodeId,
    request: &NodeRequest,
    payload: &[u8],
    limit: Duration,
) -> Result<(Answer, Bytes), RequestError> {
    let metadata = broker.metadata();
    let known = metadata.node(node);
    let known = known
        .ok_or_else(|| RequestError::NotHere(format!("broker {node} is not in the cluster")))?;
    if request.needs_leader() && !known.state.serves() {
        return Err(RequestError::NotHere(format!("{node} is fenced")));
    }
    let at = &known.addresses.peer;
    let to = Recipient { host: &at.host, port: at.port, storage: Some(known.storage) };
    let lane = request.lane(metadata.features());
    let body = join(request, payload);
    let fenced = until_fenced(broker.raft.watch(), node, known.broker_epoch);
    let asked = tokio::select! {
        biased;
        asked = broker.peers.ask_for(request.cause(), to, lane, Subject::Rpc, body, limit) => asked,
        () = fenced, if request.needs_leader() => {
            Err(CallError::NoAnswer("it was fenced before it responded".to_owned()))
        }
    };
    let (_peer, bytes) = asked.map_err(|why| match why {
        CallError::NotSent(why) => RequestError::NotHere(format!("{node}: {why}")),
        CallError::NoAnswer(why) if request.may_repeat() => {
            RequestError::NotHere(format!("{node}: {why}"))
        }
        CallError::NoAnswer(why) => RequestError::Failed(format!("{node}: {why}")),
    })?;
    if bytes.is_empty() {
        return Err(RequestError::NotHere(format!("{node} is still starting")));
    }
    match split(&bytes).map_err(|why| RequestError::Failed(format!("{node}: {why}")))? {
        (Answer::NotHere(why), _) => Err(RequestError::NotHere(format!("{node}: {why}"))),
        (Answer::Failed(why), _) => Err(RequestError::Failed(format!("{node}: {why}"))),
        done => Ok(done),
    }
}

/// Waits until this broker epoch of `node` has ended, and the node has had time to respond.
async fn until_fenced(
    views: watch::Receiver<Arc<Metadata>>,
    node: NodeId,
    broker_epoch: BrokerEpoch,
) {
    let has_ended = |metadata: &Arc<Metadata>| {
        let known = metadata.node(node);
        known.is_none_or(|known| !known.state.serves() || known.broker_epoch != broker_epoch)
    };
    wait::until(views, has_ended).await;
    sleep(REPLACED_PATIENCE).await;
}

/// Serves a request of another broker with `carry_out`.
pub async fn answer<F: Future<Output = (Answer, Bytes)>>(
    body: &Bytes,
    carry_out: impl FnOnce(NodeRequest, Bytes) -> F,
) -> Bytes {
    match split::<NodeRequest>(body) {
        Ok((request, payload)) => {
            let (answer, brought) = carry_out(request, payload).await;
            join(&answer, &brought)
        }
        Err(why) => join(&Answer::Failed(why.to_string()), &[]),
    }
}

fn join(head: &impl Serialize, rest: &[u8]) -> Bytes {
    let mut bytes = postcard::to_vec(head).expect("plain data");
    bytes.extend_from_slice(rest);
    bytes.into()
}

fn split<T: DeserializeOwned>(bytes: &Bytes) -> Result<(T, Bytes), Malformed> {
    let (head, rest) = postcard::take_from_bytes(bytes)?;
    Ok((head, bytes.slice_ref(rest)))
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, timeout};
    use walrus_metadata::{Command, Fence};
    use walrus_testing::cluster::TestCluster;
    use walrus_types::TimestampMs;

    use super::*;

    #[tokio::test]
    async fn the_wait_for_a_silent_leader_ends_soon_after_it_is_fenced() {
        let mut world = TestCluster::with_topics(&[]);
        world.register(2);
        let (publish, views) = watch::channel(Arc::new(world.metadata.clone()));
        let node = NodeId(2);
        let broker_epoch = BrokerEpoch(1);
        let mut waiting = Box::pin(until_fenced(views, node, broker_epoch));
        assert!(timeout(REPLACED_PATIENCE * 2, &mut waiting).await.is_err(), "it still serves");

        world.apply(&Command::Fence(Fence { node, broker_epoch, at: TimestampMs(0) }));
        let fenced_at = Instant::now();
        publish.send(Arc::new(world.metadata.clone())).unwrap();
        timeout(Duration::from_secs(30), waiting).await.unwrap();
        assert!(fenced_at.elapsed() >= REPLACED_PATIENCE, "it had no time to respond");
    }

    #[test]
    fn a_request_of_a_later_version_is_answered_and_not_carried_out() {
        assert!(split::<NodeRequest>(&Bytes::from_static(b"\x63payload")).is_err());
    }

    #[test]
    fn a_question_and_its_payload_come_back_as_they_went() {
        let topic = TopicId::default();
        for request in [
            NodeRequest::Put { topic, partition: 3 },
            NodeRequest::Get { topic },
            NodeRequest::Settle { topic, partition: 0, offset: Offset(9) },
            NodeRequest::Read { topic, partition: 1, from: Offset(7), bytes_max: 1 },
            NodeRequest::State { topic },
            NodeRequest::Lag,
            NodeRequest::Vitals,
            NodeRequest::Operator,
            NodeRequest::Transaction,
        ] {
            for payload in [&b""[..], b"payload\0\xff"] {
                let joined = join(&request, payload);
                assert_eq!(split(&joined), Ok((request.clone(), Bytes::copy_from_slice(payload))));
            }
            let head = join(&request, b"");
            for cut in 0..head.len() {
                assert!(split::<NodeRequest>(&head.slice(..cut)).is_err(), "cut at {cut}");
            }
        }
    }
}
