//! Produce, versions 3 to 13: checks batches and appends them.
//!
//! Batches are checked and appended in the order of the connection's requests. Waiting for their
//! acknowledgement comes later, so that several requests of a connection share a flush of the
//! write-ahead log. Versions 0 to 2 are advertised, because old versions of librdkafka need that,
//! and rejected in `walrus-wire`.
//!
//! `docs/kafka-errors.md` lists the error for each failure.

mod acks_zero;
mod check;
mod timestamps_in_seconds;
mod transactional;

use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};

use bytes::{Bytes, BytesMut};
use tokio::{task::JoinHandle, time::Instant};
use walrus_admin_api::usage::Stage;
use walrus_broker::{
    TopicView,
    partition::{Acks, AppendFailure, Appended, Origin, Prepared, Receipt, registry::Unavailable},
};
use walrus_types::{PartitionIndex, TopicId, TopicPartition, batch::BatchHeader, hash::hash_64};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        BrokerId, ProduceRequest, ProduceResponse, TopicName,
        produce_request::{PartitionProduceData, TopicProduceData},
        produce_response::{
            BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse,
            TopicProduceResponse,
        },
    },
    protocol::StrBytes,
};

pub(crate) use self::{acks_zero::AcksZeroErrors, timestamps_in_seconds::SecondsWarnings};
use super::{Head, topics};
use crate::{
    codes::Refusal,
    frontend::Frontend,
    linked::{Forwarded, MirrorWrite, ServesLinks},
    net::{client::Client, clients::Connection, local_endpoint::LocalEndpoint, replies::Reply},
    validation::{self, Rejected},
};

/// Batches of this size or more are not copied out of the request's buffer.
const BATCH_KEPT_BYTES_MIN: usize = 16 << 10;

/// The longest that a request with acks=0 waits for a roll.
const UNANSWERED_WAIT_MAX: Duration = Duration::from_secs(1);

/// The longest that a request waits for room in its partitions. Their limits decide then.
const CROWDED_WAIT_MAX: Duration = Duration::from_secs(30);

/// What the batches of a request share.
struct Sender<'a> {
    client: &'a Client,
    version: i16,
    /// The end of its wait for room in partitions.
    patient_until: Instant,
    /// Whether its schemas are noted, also in topics without validation.
    is_sampled: bool,
}

/// One partition of the request.
struct PartitionAppend {
    topic: usize,
    partition: TopicPartition,
    receipt: Result<Sent, Refusal>,
}

/// A batch that its partition has got.
struct Sent {
    receipt: Pending,
    records: i32,
    bytes: usize,
}

enum Pending {
    Appended(Receipt),
    Forwarded(JoinHandle<Result<Appended, Refusal>>),
}

impl Pending {
    async fn wait(self, deadline: Instant) -> Result<Appended, Refusal> {
        match self {
            Self::Appended(receipt) => {
                receipt.wait(deadline).await.map_err(|why| Refusal::from(&why))
            }
            Self::Forwarded(sent) => match tokio::time::timeout_at(deadline, sent).await {
                Ok(Ok(outcome)) => outcome,
                _ => Err(Refusal::from(&AppendFailure::Unknown)),
            },
        }
    }
}

/// Appends the batches. The response is sent when they are acknowledged as `acks` requires.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: ProduceRequest,
) -> Reply {
    let began = Instant::now();
    let acks = acks_of(&request);
    if let Some(id) = &request.transactional_id {
        client.connection.set_transactional_id(id);
    }
    let (acks, mut unconfirmed) = match acks {
        Ok(acks) => match transactional::confirm(frontend, &head, &request).await {
            Ok(unconfirmed) => (Ok(acks), unconfirmed),
            Err(refusal) => (Err(refusal), BTreeMap::new()),
        },
        Err(refusal) => (Err(refusal), BTreeMap::new()),
    };
    let timeout = Duration::from_millis(u64::try_from(request.timeout_ms).unwrap_or(0));
    let sender = Sender {
        client,
        version: head.version,
        is_sampled: client.connection.is_sampled(frontend.broker.clock.uptime()),
        patient_until: began + timeout.min(CROWDED_WAIT_MAX),
    };
    let mut answers = Vec::with_capacity(request.topic_data.len());
    let mut parts = Vec::new();
    for (at, topic) in request.topic_data.into_iter().enumerate() {
        let view = transactional::topic_of(frontend, &head, &topic);
        let TopicProduceData { name, topic_id, partition_data, .. } = topic;
        // Copy the name. A slice of the request's buffer would force a copy of the batch.
        let named = TopicName(StrBytes::from_string(name.to_string()));
        let named_as = hash_64(name.as_bytes()) ^ hash_64(topic_id.as_bytes());
        drop(name);
        let answer = TopicProduceResponse::default();
        answers.push(answer.with_name(named).with_topic_id(topic_id));
        if let Ok(view) = &view {
            frontend
                .broker
                .load_partitions(view, partition_data.iter().map(|data| data.index))
                .await;
        }
        for data in partition_data {
            let index = data.index;
            let topic = view.as_ref().map_or_else(|_| TopicId::default(), |view| view.id());
            let partition = TopicPartition { topic, partition: PartitionIndex(index) };
            let receipt = match (&acks, unconfirmed.remove(&partition)) {
                (Ok(_), Some(refusal)) => Err(refusal),
                (Ok(acks), None) => {
                    append(frontend, &sender, view.as_ref(), named_as, data, *acks).await
                }
                (Err(refusal), _) => Err(refusal.clone()),
            };
            parts.push(PartitionAppend { topic: at, partition, receipt });
        }
    }
    if request.acks == 0 {
        return without_response(frontend, client, &answers, parts).await;
    }
    let frontend = Arc::clone(frontend);
    let local = client.local;
    let connection = Arc::clone(&client.connection);
    let number = connection.request_number();
    let appended = Instant::now();
    Reply::later(async move {
        let (answer, flushed) =
            collect(&frontend, &connection, head.version, local, answers, parts, timeout).await;
        connection.pipeline.lock().answered(number, frontend.broker.clock.uptime());
        measure(&frontend, &connection, &head, began..appended, flushed);
        head.frames(&answer.with_throttle_time_ms(head.throttle.time_ms()))
    })
}

/// Records where the time of a request went, which ends now.
fn measure(
    frontend: &Frontend,
    connection: &Connection,
    head: &Head,
    queued: Range<Instant>,
    flushed: Option<Instant>,
) {
    let now = Instant::now();
    let flushed = flushed.unwrap_or(now).max(queued.end);
    frontend.broker.metrics.request_took(head.api, now - queued.start);
    let stages = [
        (Stage::Quota, head.throttle.pause()),
        (Stage::Queue, queued.end - queued.start),
        (Stage::Flush, flushed - queued.end),
        (Stage::Followers, now - flushed),
    ];
    connection.tally().produce.record(&stages);
}

fn acks_of(request: &ProduceRequest) -> Result<Acks, Refusal> {
    match request.acks {
        0 => Ok(Acks::None),
        1 => Ok(Acks::Leader),
        -1 => Ok(Acks::All),
        other => Err(Refusal::new(
            ResponseError::InvalidRequiredAcks,
            format!("invalid acks {other}: use 0, 1 or -1 (all)"),
        )),
    }
}

/// Handles a request with acks=0, which has no response. As in Kafka, an error closes the
/// connection, so that the client connects again and requests metadata.
async fn without_response(
    frontend: &Frontend,
    client: &Client,
    topics: &[TopicProduceResponse],
    parts: Vec<PartitionAppend>,
) -> Reply {
    let deadline = Instant::now() + UNANSWERED_WAIT_MAX;
    let mut reply = Reply::Silent;
    for PartitionAppend { topic, partition, receipt } in parts {
        let refusal = match receipt {
            Ok(Sent { receipt, records, bytes }) => match receipt.wait(deadline).await {
                // A batch may still wait for a roll, which is not an error.
                Err(refusal)
                    if Instant::now() < deadline
                        || refusal.code != ResponseError::RequestTimedOut =>
                {
                    refusal
                }
                _ => {
                    client.connection.tally().wrote(partition, records, bytes);
                    continue;
                }
            },
            Err(refusal) => refusal,
        };
        frontend.broker.metrics.produce_refused(refusal.code);
        client.connection.tally().write_failed(partition, refusal.code);
        let by_id = topics[topic].topic_id.to_string();
        let name = Some(topics[topic].name.as_str()).filter(|name| !name.is_empty());
        frontend.warnings.acks_zero_errors.refused(
            client.peer,
            name.unwrap_or(&by_id),
            partition.partition.0,
            &refusal,
            frontend.broker.clock.uptime(),
        );
        reply = Reply::Close;
    }
    if matches!(reply, Reply::Close) {
        frontend.broker.metrics.closed_unanswered();
    }
    reply
}

async fn append(
    frontend: &Arc<Frontend>,
    &Sender { client, version, patient_until, is_sampled }: &Sender<'_>,
    topic: Result<&TopicView, &Refusal>,
    named_as: u64,
    data: PartitionProduceData,
    acks: Acks,
) -> Result<Sent, Refusal> {
    let bytes = data.records.unwrap_or_default();
    let origin = Origin::of(
        &client.connection.pipeline,
        client.connection.request_number(),
        (named_as, data.index),
        &bytes,
        acks,
    );
    // This node may learn of the topic, or become the leader, before the next batch.
    let not_here = |refusal: Refusal| {
        if let Some(origin) = &origin
            && refusal.code.is_retriable()
        {
            let now = frontend.broker.clock.uptime();
            origin.note(&origin.before(now).unwrap_or(AppendFailure::NotLeader), now);
        }
        refusal
    };
    let topic = topic.map_err(|refusal| not_here(refusal.clone()))?;
    if topics::is_internal(&topic.topic.name) {
        let why = "the topic is internal: only brokers write to it";
        return Err(Refusal::new(ResponseError::InvalidTopicException, why));
    }
    let of = TopicPartition { topic: topic.id(), partition: PartitionIndex(data.index) };
    let unavailable = |why: Unavailable| {
        if let (Some(failure), Ok(batch)) = (failure(&why), BatchHeader::parse_prefix(&bytes)) {
            let now = frontend.broker.clock.uptime();
            frontend.broker.leader_context().refused.note(of, &batch, &failure, now);
        }
        not_here(Refusal::from(&why))
    };
    let partition = frontend.broker.partition(topic, data.index).await.map_err(unavailable)?;
    let now = frontend.broker.clock.now();
    let sound = check::judge(&bytes, version, &topic.config, now).await?;
    if is_sampled || validation::is_on(topic) {
        let validated =
            frontend.validate(topic, &bytes, |sent| client.connection.tally().add(sent));
        Box::pin(validated).await.map_err(|why| match why {
            Rejected::Invalid(refusal) => refusal,
            Rejected::Undecided => unavailable(Unavailable::NoLease),
        })?;
    }
    let mut bytes = own(bytes);
    let (header, stamped) = sound.stamp(&mut bytes, &topic.config, now)?;
    if !stamped {
        let warnings = &frontend.warnings.timestamps_in_seconds;
        warnings.check(&frontend.broker, topic, client, header.max_timestamp);
    }
    frontend.broker.metrics.produced(header.record_count, bytes.len());
    // While replicas or the disk are too slow, producers wait here, before the batch gets an offset.
    partition.room(patient_until).await;
    partition.open_segment().room().await;
    let batch_bytes = bytes.len();
    let batch = Prepared { header, bytes, stamped };
    let sent = |receipt| Sent { receipt, records: header.record_count, bytes: batch_bytes };
    if topic.topic.linked().is_some()
        && (topic.topic.mirrored_by().is_some() || partition.is_mirror())
    {
        let links =
            frontend.links().ok_or_else(|| not_here(Refusal::from(&AppendFailure::NotLeader)))?;
        let write = MirrorWrite { partition, batch, origin, until: patient_until };
        return forward(frontend, links, write, acks).await.map(sent);
    }
    let now = frontend.broker.clock.uptime();
    Ok(sent(Pending::Appended(partition.append_from(origin, batch, acks, now))))
}

async fn forward(
    frontend: &Frontend,
    links: Arc<dyn ServesLinks>,
    write: MirrorWrite,
    acks: Acks,
) -> Result<Pending, Refusal> {
    let partition = Arc::clone(&write.partition);
    let origin = write.origin.clone();
    Ok(match links.forward(write).await? {
        Forwarded::Sent(task) => Pending::Forwarded(task),
        Forwarded::Promoted(batch) => Pending::Appended(partition.append_from(
            origin,
            batch,
            acks,
            frontend.broker.clock.uptime(),
        )),
    })
}

/// The failure of a batch whose partition is unavailable; `None` if the partition does not exist.
const fn failure(why: &Unavailable) -> Option<AppendFailure> {
    match why {
        Unavailable::NotLeader | Unavailable::Sealing | Unavailable::Loading(_) => {
            Some(AppendFailure::NotLeader)
        }
        Unavailable::NoLease => Some(AppendFailure::NoLease),
        Unavailable::Unknown | Unavailable::UnknownId => None,
    }
}

/// The batch in a buffer that the leader can write to. A large batch that fills most of the
/// request's buffer keeps that buffer. Others are copied, so that a small batch does not keep a
/// large buffer in memory.
fn own(batch: Bytes) -> BytesMut {
    if batch.len() < BATCH_KEPT_BYTES_MIN {
        return BytesMut::from(&batch[..]);
    }
    match batch.try_into_mut() {
        Ok(own) if own.capacity() <= 2 * own.len() => own,
        Ok(shared) => BytesMut::from(&shared[..]),
        Err(shared) => BytesMut::from(&shared[..]),
    }
}

/// Waits for all acknowledgements, at most for `timeout`, and builds the response. Also
/// returns since when only followers were missing.
async fn collect(
    frontend: &Frontend,
    connection: &Connection,
    version: i16,
    local: LocalEndpoint,
    mut topics: Vec<TopicProduceResponse>,
    parts: Vec<PartitionAppend>,
    timeout: Duration,
) -> (ProduceResponse, Option<Instant>) {
    let deadline = Instant::now() + timeout;
    let mut endpoints = false;
    let mut flushed_at = None;
    for PartitionAppend { topic, partition, receipt } in parts {
        let outcome = match receipt {
            Ok(Sent { receipt, records, bytes }) => receipt
                .wait(deadline)
                .await
                .inspect(|_| connection.tally().wrote(partition, records, bytes)),
            Err(refusal) => Err(refusal),
        };
        let index = partition.partition.0;
        let answer = match outcome {
            Ok(appended) => {
                flushed_at = flushed_at.max(appended.flushed_at);
                accepted(index, appended)
            }
            Err(refusal) => {
                connection.tally().write_failed(partition, refusal.code);
                frontend.broker.metrics.produce_refused(refusal.code);
                let answer = refused(index, version, &refusal);
                match frontend.leader_hint(refusal.code, partition) {
                    Some((leader, epoch)) if version >= 10 => {
                        endpoints = true;
                        let hint = LeaderIdAndEpoch::default()
                            .with_leader_id(BrokerId(leader.0))
                            .with_leader_epoch(epoch.0);
                        answer.with_current_leader(hint)
                    }
                    _ => answer,
                }
            }
        };
        topics[topic].partition_responses.push(answer);
    }
    let response = ProduceResponse::default().with_responses(topics);
    let endpoints = if endpoints { endpoints_of(frontend, local) } else { Vec::new() };
    (response.with_node_endpoints(endpoints), flushed_at)
}

fn accepted(index: i32, appended: Appended) -> PartitionProduceResponse {
    PartitionProduceResponse::default()
        .with_index(index)
        .with_base_offset(appended.base.0)
        .with_log_append_time_ms(appended.log_append_time.0)
        .with_log_start_offset(appended.log_start.0)
}

fn refused(index: i32, version: i16, refusal: &Refusal) -> PartitionProduceResponse {
    let answer = PartitionProduceResponse::default()
        .with_index(index)
        .with_error_code(refusal.code.code())
        .with_base_offset(-1)
        .with_log_append_time_ms(-1);
    if version < 8 {
        return answer;
    }
    let words = Some(StrBytes::from_string(refusal.message.clone()));
    let record = |at: &i32| {
        BatchIndexAndErrorMessage::default()
            .with_batch_index(*at)
            .with_batch_index_error_message(words.clone())
    };
    let records = refusal.records.iter().map(record).collect();
    answer.with_error_message(words.clone()).with_record_errors(records)
}

/// The addresses of the brokers, for clients that get a new leader with an error (KIP-951).
fn endpoints_of(frontend: &Frontend, local: LocalEndpoint) -> Vec<NodeEndpoint> {
    frontend
        .endpoints(local)
        .into_iter()
        .map(|node| {
            NodeEndpoint::default()
                .with_node_id(BrokerId(node.id.0))
                .with_host(StrBytes::from_string(node.host))
                .with_port(i32::from(node.port))
                .with_rack(node.rack.map(StrBytes::from_string))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_batches_are_not_copied() {
        let frame = |bytes: usize| Bytes::from(vec![7; bytes]);
        let large = frame(BATCH_KEPT_BYTES_MIN);
        let at = large.as_ptr();
        assert_eq!(own(large).as_ptr(), at, "the frame has no other user");

        let shared = frame(BATCH_KEPT_BYTES_MIN);
        assert_ne!(own(shared.clone()).as_ptr(), shared.as_ptr(), "the frame has another user");

        let mut much = frame(4 * BATCH_KEPT_BYTES_MIN);
        much.truncate(BATCH_KEPT_BYTES_MIN);
        assert!(
            own(much).capacity() < 2 * BATCH_KEPT_BYTES_MIN,
            "it would keep a larger frame in memory"
        );

        let small = frame(BATCH_KEPT_BYTES_MIN - 1);
        let at = small.as_ptr();
        assert_ne!(own(small).as_ptr(), at);
    }
}
