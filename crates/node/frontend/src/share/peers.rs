//! What leaders and coordinators send each other about queues. A node serves its own requests in the
//! same way.

use std::{sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use walrus_admin_api::queue::Unfinished;
use walrus_broker::{
    ask::{self, Request, Service},
    requests,
};
use walrus_queues::Saved;
use walrus_types::{Epoch, NodeId, Offset, TopicPartition};
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::{Frontend, Refusal};

pub(crate) const ANSWER_MAX: Duration = Duration::from_secs(5);

requests! {
    pub(crate) enum Message for Service::Queue {
        Claim(ClaimQueue) -> Outcome<Option<(u64, Saved)>>,
        Write(WriteQueue) -> Outcome<Option<Saved>>,
        Letters(AppendLetters) -> Outcome<()>,
        Look(DescribeQueues) -> Outcome<Vec<Outcome<Seen>>>,
        Redeliver(RedeliverRecords) -> Outcome<()>,
    }
}

/// Asks the coordinator for the number of a new claim and for the queue, if that exists or `first`
/// creates it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ClaimQueue {
    pub group: Arc<str>,
    pub id: TopicPartition,
    pub epoch: Epoch,
    pub first: Option<Saved>,
}

/// Asks the coordinator to store the state of a claimed queue.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct WriteQueue {
    pub group: Arc<str>,
    pub id: TopicPartition,
    pub claim: u64,
    pub serial: u64,
    pub saved: Saved,
}

/// Asks a leader to append a batch to a dead letter topic.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AppendLetters {
    pub id: TopicPartition,
    pub batch: Vec<u8>,
}

/// Asks a leader for the state of some queues of a group.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct DescribeQueues {
    pub group: Arc<str>,
    pub queues: Vec<Look>,
}

/// Asks a leader to deliver records of a queue again.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RedeliverRecords {
    pub group: Arc<str>,
    pub id: TopicPartition,
    pub offsets: Vec<Offset>,
    pub revives: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Look {
    pub id: TopicPartition,
    pub claim: Option<u64>,
    /// Then the leader loads the queue, even if no member fetches.
    pub owes_letters: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Seen {
    pub log: std::ops::Range<Offset>,
    /// `None` if the leader has not loaded the queue.
    pub unfinished: Option<Unfinished>,
    pub unwritten: Option<String>,
}

/// An error is Kafka's code and a message.
pub(crate) type Outcome<T> = Result<T, (i16, String)>;

pub(crate) fn packed<T>(result: Result<T, Refusal>) -> Outcome<T> {
    result.map_err(|why| (why.code.code(), why.message))
}

pub(crate) fn unpacked<T>(outcome: Outcome<T>) -> Result<T, Refusal> {
    outcome.map_err(|(code, why)| {
        Refusal::new(
            ResponseError::try_from_code(code).unwrap_or(ResponseError::UnknownServerError),
            why,
        )
    })
}

/// The request may have been carried out.
pub(crate) fn unknown(why: impl ToString) -> Refusal {
    Refusal::new(ResponseError::RequestTimedOut, why.to_string())
}

pub(crate) fn leader(frontend: &Frontend, id: TopicPartition) -> Result<NodeId, Refusal> {
    frontend
        .broker
        .metadata()
        .partition(id)
        .map(|it| it.open().leader.node)
        .ok_or_else(Refusal::unknown_topic)
}

/// Asks one node, which may be this one.
pub(crate) async fn ask<T, R: Request<Response = Outcome<T>>>(
    frontend: &Arc<Frontend>,
    node: NodeId,
    request: R,
) -> Result<T, Refusal> {
    let response = if node == frontend.broker.identity.node {
        super::answer(frontend, &ask::encode(request)).await.decode::<R>(node)
    } else {
        ask::node(&frontend.broker, node, request, 2 * ANSWER_MAX).await
    };
    unpacked(response.map_err(unknown)?)
}

/// Gives up when the group gets another coordinator.
pub(crate) async fn ask_coordinator<T, R: Request<Response = Outcome<T>>>(
    frontend: &Arc<Frontend>,
    group: &str,
    request: R,
) -> Result<T, Refusal> {
    let coordinator = || frontend.groups.known_coordinator(&frontend.broker, group);
    let mut views = frontend.broker.raft.watch();
    let node = coordinator().ok_or_else(|| unknown("the group has no coordinator"))?;
    let moved = async { while views.changed().await.is_ok() && coordinator() == Some(node) {} };
    tokio::select! {
        answer = ask(frontend, node, request) => answer,
        () = moved => Err(unknown("the coordinator of the group has changed")),
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{PartitionIndex, TopicId};

    use super::*;

    #[test]
    fn requests_keep_the_bytes_of_released_versions() {
        let id =
            TopicPartition { topic: TopicId::from_bytes([7; 16]), partition: PartitionIndex(1) };
        let id_bytes = [&[16][..], &[7; 16], &[2]].concat();
        let group = || Arc::from("g");

        let claim = ClaimQueue { group: group(), id, epoch: Epoch(3), first: None };
        assert_eq!(ask::encode(claim), [&b"\x00\x01g"[..], &id_bytes, &[6, 0]].concat());

        let letters = AppendLetters { id, batch: vec![8, 9] };
        assert_eq!(ask::encode(letters), [&[2][..], &id_bytes, &[2, 8, 9]].concat());

        let describe = DescribeQueues { group: group(), queues: Vec::new() };
        assert_eq!(ask::encode(describe), &b"\x03\x01g\x00"[..]);

        let again =
            RedeliverRecords { group: group(), id, offsets: vec![Offset(5)], revives: true };
        assert_eq!(ask::encode(again), [&b"\x04\x01g"[..], &id_bytes, &[1, 10, 1]].concat());
    }
}
