//! Reads records for GET from the leader of a partition, on this node or another.

use std::{fmt::Display, ops::Range, sync::Arc, time::Duration};

use bytes::Bytes;
use walrus_broker::{
    Broker,
    partition::{
        Attempt, Partition,
        aborted::{aborted_in, is_aborted},
        remote_read,
        served::Served,
    },
    rpc::{Answer, NodeRequest, RequestError, ask},
};

use walrus_storage::segment::HeldFor;
use walrus_types::{
    Offset, PartitionIndex, TopicId, TopicPartition,
    batch::{self, BatchHeader},
    limits,
};

/// Timeout of forwarded requests, except for PUT.
pub(super) const ASK_MAX: Duration = Duration::from_secs(10);

/// Reads batches of a partition that this node leads, as a consumer with `read_committed` gets them.
pub(super) async fn read(
    broker: &Arc<Broker>,
    topic: TopicId,
    partition: i32,
    from: Offset,
    bytes_max: u32,
) -> Result<(Answer, Bytes), RequestError> {
    let Some(view) = broker.topic_by_id(topic) else {
        return Err(RequestError::NotHere("the node does not know the topic".into()));
    };
    let led = broker.leased(&view, partition).await;
    let led = led.map_err(|why| RequestError::NotHere(why.to_string()))?;
    let confirmed = led.confirm_poll(broker.clock.uptime()).await;
    confirmed.map_err(|why| RequestError::NotHere(why.to_string()))?;
    let bytes_max = usize::try_from(bytes_max).unwrap_or(limits::BATCH_BYTES_MAX);
    let whose: HeldFor = Arc::new("a GET of the text protocol");
    let stable = led.marks().last_stable;
    if from == stable {
        return Ok((Answer::Nothing, Bytes::new()));
    }
    let read = remote_read::read_committed(broker, &led, from, bytes_max, &whose).await;
    let Some((from, chunk)) = read.map_err(|why| failed(&why))? else {
        return Ok((Answer::Nothing, Bytes::new()));
    };
    let bytes = without_aborted(broker, led, &chunk.bytes, from..stable).await?;
    Ok((if bytes.is_empty() { Answer::Nothing } else { Answer::Read { from } }, bytes))
}

/// The batches of `offsets`. Those of aborted transactions keep their offsets and lose their records.
async fn without_aborted(
    broker: &Arc<Broker>,
    led: Arc<Partition>,
    pieces: &[Bytes],
    offsets: Range<Offset>,
) -> Result<Bytes, RequestError> {
    let batches = pieces.iter().flat_map(|piece| batch::batches(piece));
    let mut batches = batches.collect::<Result<Vec<_>, _>>().map_err(|why| failed(&why))?;
    batches.retain(|(header, _)| header.base_offset < offsets.end);
    let mut aborted = Vec::new();
    // Markers alone need no list, and a compacted segment has none to give.
    let last =
        batches.iter().rfind(|(header, _)| header.is_transactional() && !header.is_control());
    if let Some((last, _)) = last {
        let id = led.id();
        let found = aborted_in(broker, &Served::Leader(led), offsets.start..last.end()).await;
        broker.note_outcome(id, Attempt::ReadCommitted(offsets.start), &found);
        // For example, the segment was compacted meanwhile. GET tries again, and then reports it.
        aborted = found.map_err(|why| RequestError::NotHere(why.to_string()))?;
    }
    let mut kept = Vec::new();
    for (header, bytes) in batches {
        if is_aborted(&header, &aborted) {
            let BatchHeader { base_offset, last_offset_delta, .. } = header;
            let empty = BatchHeader { base_offset, last_offset_delta, ..batch::plain_header(0) };
            kept.extend(batch::build(&empty, &[]));
        } else {
            kept.extend_from_slice(bytes);
        }
    }
    Ok(kept.into())
}

fn failed(why: &dyn Display) -> RequestError {
    RequestError::Failed(why.to_string())
}

/// Reads committed batches from the leader of a partition, on this node or another. Returns the
/// offset from which the first batch counts; `None` if there are no new records.
pub(super) async fn read_anywhere(
    broker: &Arc<Broker>,
    id: TopicPartition,
    from: Offset,
    bytes_max: u32,
) -> Result<Option<(Offset, Vec<Bytes>)>, RequestError> {
    let metadata = broker.metadata();
    let chain = metadata.partition(id);
    let chain = chain.ok_or_else(|| RequestError::Failed("the topic was deleted".into()))?;
    let leader = chain.open().leader.node;
    let PartitionIndex(partition) = id.partition;
    let (answer, bytes) = if leader == broker.identity.node {
        read(broker, id.topic, partition, from, bytes_max).await?
    } else {
        let request = NodeRequest::Read { topic: id.topic, partition, from, bytes_max };
        ask(broker, leader, &request, &[], ASK_MAX).await?
    };
    match answer {
        Answer::Read { from } => Ok(Some((from, vec![bytes]))),
        Answer::Nothing => Ok(None),
        other => {
            Err(RequestError::Failed(format!("internal error: unexpected response {other:?}")))
        }
    }
}
