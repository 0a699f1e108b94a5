//! Counts records without a key in a sample of a topic: the only records that a plan reads.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use walrus_broker::partition::remote_read::read_committed;
use walrus_host::spawn_blocking;
use walrus_storage::segment::{Chunk, HeldFor};
use walrus_types::{Offset, TopicId, batch::batches};
use walrus_wire::records::Records;

use crate::{Operator, unavailable::Unavailable};

/// The most partitions that one node reads, each from its first record on.
const PARTITIONS_MAX: usize = 8;
/// The most reads of one partition. A read does not go beyond its segment.
const READS_MAX: usize = 4;
const READ_BYTES_MAX: usize = 256 << 10;
const INFLATED_BYTES_MAX: usize = 32 << 20;

/// Asks a node for a sample of the keys of a topic, from the partitions that it leads.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SampleKeys(pub(crate) TopicId);

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Sample {
    pub records: u64,
    pub without_key: u64,
}

/// Reads the first records of some partitions of the topic that this node leads.
pub(crate) async fn here(operator: &Operator, topic: TopicId) -> Result<Sample, Unavailable> {
    let broker = &operator.broker;
    let mut sample = Sample::default();
    let held_for: HeldFor = Arc::new("a plan");
    let view = broker
        .topic_by_id(topic)
        .ok_or_else(|| Unavailable::because("it does not know the topic"))?;
    let led = view
        .topic
        .partitions()
        .iter()
        .filter(|(_, chain)| chain.open().leader.node == broker.identity.node);
    let led: Vec<i32> = led.map(|(index, _)| index.0).take(PARTITIONS_MAX).collect();
    for index in led {
        let partition = broker.leased(&view, index).await.map_err(Unavailable::because)?;
        let mut from = Offset(0);
        for _ in 0..READS_MAX {
            let read = read_committed(broker, &partition, from, READ_BYTES_MAX, &held_for).await;
            let Some((first, chunk)) = read.map_err(Unavailable::because)? else { break };
            from = chunk.next;
            sample = spawn_blocking(move || counted(sample, first, &chunk))
                .await
                .map_err(Unavailable::because)??;
        }
    }
    Ok(sample)
}

/// Adds the records of `chunk` to `sample`. Its first batch may begin before the offset `first`.
fn counted(mut sample: Sample, first: Offset, chunk: &Chunk) -> Result<Sample, Unavailable> {
    for batch in chunk.bytes.iter().flat_map(|bytes| batches(bytes)) {
        let (header, bytes) = batch.map_err(Unavailable::because)?;
        for record in &Records::decode(bytes, INFLATED_BYTES_MAX).map_err(Unavailable::because)? {
            let record = record.map_err(Unavailable::because)?;
            if record.offset >= first && !header.is_control() {
                sample.records += 1;
                sample.without_key += u64::from(record.key.is_none());
            }
        }
    }
    Ok(sample)
}
