//! Reads records for GET from the leader of a partition, on this node or another.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use walrus_broker::{
    Broker,
    partition::remote_read,
    rpc::{Answer, NodeRequest, RequestError, ask},
};
use walrus_storage::segment::HeldFor;
use walrus_types::{Offset, PartitionIndex, TopicId, TopicPartition, limits};

/// Timeout of forwarded requests, except for PUT.
pub(super) const ASK_MAX: Duration = Duration::from_secs(10);

/// Reads committed batches of a partition that this node leads.
pub(super) async fn read(
    broker: &Arc<Broker>,
    topic: TopicId,
    partition: i32,
    (from, bytes_max): (Offset, u32),
) -> Result<(Answer, Bytes), RequestError> {
    let Some(view) = broker.topic_by_id(topic) else {
        return Err(RequestError::NotHere("the node does not know the topic".into()));
    };
    let led = broker.leased(&view, partition).await;
    let led = led.map_err(|why| RequestError::NotHere(why.to_string()))?;
    let bytes_max = usize::try_from(bytes_max).unwrap_or(limits::BATCH_BYTES_MAX);
    let whose: HeldFor = Arc::new("a GET of the text protocol");
    match remote_read::read_committed(broker, &led, (from, bytes_max), &whose).await {
        Ok(Some((from, chunk))) => Ok((Answer::Read { from }, chunk.bytes.concat().into())),
        Ok(None) => Ok((Answer::Nothing, Bytes::new())),
        Err(why) => Err(RequestError::Failed(why.to_string())),
    }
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
        read(broker, id.topic, partition, (from, bytes_max)).await?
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
