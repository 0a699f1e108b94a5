//! DeleteRecords, versions 0 to 2: raises the log start offset of partitions.
//!
//! The leader checks the offset against the high watermark. The metadata command names the leader
//! epoch of that check; if the partition rolled meanwhile, the check is repeated.

use std::{sync::Arc, time::Duration};

use tokio::time::Instant;
use walrus_broker::{TopicView, partition::Partition};
use walrus_metadata::{Command, Prune, PruneRefusal, Reply as Answer};
use walrus_replication::UptimeMs;
use walrus_types::{Offset, limits::CHANGES_PER_COMMAND_MAX};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        DeleteRecordsRequest, DeleteRecordsResponse, TopicName,
        delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult},
    },
};

use super::is_internal;
use crate::{Frontend, api::Head, codes::Refusal, net::replies::Reply};

/// The time between two attempts while the partition rolls.
const RETRY_AFTER: Duration = Duration::from_millis(5);
/// The shortest timeout that is applied, so that a roll can finish.
const PATIENCE_MIN: Duration = Duration::from_millis(500);
/// The longest timeout that is applied, because later requests of the connection wait.
const PATIENCE_MAX: Duration = Duration::from_secs(30);

/// One partition of the request.
#[derive(Debug)]
struct PartitionDeletion {
    topic: usize,
    index: i32,
    state: State,
}

#[derive(Debug)]
enum State {
    /// Records below the offset are to be deleted; -1 means the high watermark.
    Asked(Arc<Partition>, Offset),
    /// The new log start offset, or the error.
    Done(Result<Offset, Refusal>),
}

/// Deletes the records below the given offsets.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: DeleteRecordsRequest,
) -> Reply {
    let patience = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let deadline = Instant::now() + patience.clamp(PATIENCE_MIN, PATIENCE_MAX);
    let mut names = Vec::with_capacity(request.topics.len());
    let mut parts = Vec::new();
    let arrived = frontend.broker.clock.uptime();
    for (at, topic) in request.topics.into_iter().enumerate() {
        let view = frontend.topic_for(&head.access, &topic.name);
        names.push(topic.name);
        for asked in topic.partitions {
            let index = asked.partition_index;
            let state = match find(frontend, view.as_ref(), index, arrived).await {
                Ok(partition) => State::Asked(partition, Offset(asked.offset)),
                Err(refusal) => State::Done(Err(refusal)),
            };
            parts.push(PartitionDeletion { topic: at, index, state });
        }
    }
    while propose_all(frontend, &mut parts).await && Instant::now() < deadline {
        tokio::time::sleep(RETRY_AFTER).await;
    }
    head.ready(&respond(names, parts))
}

async fn find(
    frontend: &Arc<Frontend>,
    topic: Result<&TopicView, &Refusal>,
    index: i32,
    arrived: UptimeMs,
) -> Result<Arc<Partition>, Refusal> {
    let topic = topic.map_err(Refusal::clone)?;
    // A coordinator loads its whole state from this log, and deletes old segments itself.
    if is_internal(&topic.topic.name) {
        let why = "the topic is internal: only brokers delete its records";
        return Err(Refusal::new(ResponseError::InvalidTopicException, why));
    }
    frontend.broker.confirmed(topic, index, arrived).await.map_err(|why| Refusal::from(&why))
}

/// Proposes the new log start of all partitions that are not done. Returns whether some need
/// another attempt.
async fn propose_all(frontend: &Frontend, parts: &mut [PartitionDeletion]) -> bool {
    let mut open: Vec<&mut PartitionDeletion> =
        parts.iter_mut().filter(|part| matches!(part.state, State::Asked(..))).collect();
    let mut again = false;
    for some in open.chunks_mut(CHANGES_PER_COMMAND_MAX) {
        again |= propose(frontend, some).await;
    }
    again
}

async fn propose(frontend: &Frontend, parts: &mut [&mut PartitionDeletion]) -> bool {
    let mut prunes = Vec::with_capacity(parts.len());
    let mut proposed = Vec::with_capacity(parts.len());
    for part in parts.iter_mut() {
        match part.judge() {
            Ok(prune) => {
                prunes.push(prune);
                proposed.push(&mut **part);
            }
            Err(refusal) => part.state = State::Done(Err(refusal)),
        }
    }
    if prunes.is_empty() {
        return false;
    }
    let pruned = match frontend.broker.raft.propose(&Command::Prune(prunes)).await {
        Ok(Answer::Pruned(pruned)) => pruned,
        Ok(other) => return all_refused(&mut proposed, &Refusal::unexpected(&other)),
        Err(why) => return all_refused(&mut proposed, &why.into()),
    };
    let mut again = false;
    for (part, pruned) in proposed.into_iter().zip(pruned) {
        let State::Asked(partition, _) = &part.state else { continue };
        match pruned {
            Ok(pruned) => {
                partition.move_log_start(pruned.log_start);
                part.state = State::Done(Ok(pruned.log_start));
            }
            // The partition rolled, or this node has not yet applied that roll.
            Err(PruneRefusal::OtherEpoch { .. }) => again = true,
            Err(refusal) => part.state = State::Done(Err(refusal.into())),
        }
    }
    again
}

fn all_refused(parts: &mut [&mut PartitionDeletion], refusal: &Refusal) -> bool {
    for part in parts {
        part.state = State::Done(Err(refusal.clone()));
    }
    false
}

impl PartitionDeletion {
    /// Checks the offset with the leader. The first check replaces -1 by the high watermark, so
    /// that a repeated attempt does not delete more.
    fn judge(&mut self) -> Result<Prune, Refusal> {
        let State::Asked(partition, to) = &mut self.state else {
            unreachable!("only partitions in the state Asked are checked");
        };
        let judged = partition.with_leader(|leader| (leader.epoch(), leader.check_delete(*to)));
        let (expected, log_start) = judged;
        *to = log_start?;
        Ok(Prune { partition: partition.id(), expected, log_start: *to })
    }

    fn outcome(self) -> Result<Offset, Refusal> {
        match self.state {
            State::Done(outcome) => outcome,
            State::Asked(..) => Err(Refusal::new(
                ResponseError::RequestTimedOut,
                "the partition changed its leader epoch during every attempt: try again",
            )),
        }
    }
}

fn respond(names: Vec<TopicName>, parts: Vec<PartitionDeletion>) -> DeleteRecordsResponse {
    let mut topics: Vec<DeleteRecordsTopicResult> =
        names.into_iter().map(|name| DeleteRecordsTopicResult::default().with_name(name)).collect();
    for part in parts {
        let topic = part.topic;
        let index = part.index;
        let (low_watermark, code) = match part.outcome() {
            Ok(log_start) => (log_start.0, 0),
            Err(refusal) => (-1, refusal.code.code()),
        };
        topics[topic].partitions.push(
            DeleteRecordsPartitionResult::default()
                .with_partition_index(index)
                .with_low_watermark(low_watermark)
                .with_error_code(code),
        );
    }
    DeleteRecordsResponse::default().with_topics(topics)
}

#[cfg(test)]
mod tests {
    use walrus_wire::response;

    use super::*;

    #[test]
    fn a_partition_returns_its_log_start_or_an_error_code() {
        let outcomes =
            [Ok(Offset(7)), Err(Refusal::new(ResponseError::OffsetOutOfRange, "too far"))];
        for version in 0..=2 {
            let parts = (0..).zip(&outcomes).map(|(index, outcome)| {
                let topic = usize::try_from(index).unwrap();
                PartitionDeletion { topic, index, state: State::Done(outcome.clone()) }
            });
            let response = respond(vec![TopicName::default(); 2], parts.collect());
            let told: Vec<_> = response.topics.iter().map(|topic| &topic.partitions[0]).collect();
            assert_eq!((told[0].low_watermark, told[0].error_code), (7, 0));
            assert_eq!((told[1].low_watermark, told[1].error_code), (-1, 1));
            response::encode(1, version, &response).unwrap();
        }
    }
}
