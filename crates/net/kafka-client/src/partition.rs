//! Requests about one partition, with batches as they are in the log. Links use these.
//!
//! A write is sent only once. After an error it may have happened, and only the caller can find
//! out.

use std::collections::BTreeSet;

use bytes::Bytes;
use walrus_types::{Offset, Sequence, TimestampMs, marker::Producer};
use walrus_wire::kafka_protocol::messages::{
    DescribeProducersRequest, FetchRequest, ProduceRequest, TopicName, WriteTxnMarkersRequest,
    describe_producers_request::TopicRequest,
    fetch_request::{FetchPartition, FetchTopic},
    produce_request::{PartitionProduceData, TopicProduceData},
    write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic},
};

use crate::{At, Client, Error, Isolation, Topic, outcomes, topics::text};

/// A partition with its leader, as the metadata has shown it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Located {
    pub topic: String,
    /// The id of the topic. Nil before Kafka 2.8.
    pub id: uuid::Uuid,
    pub index: i32,
    pub leader: i32,
    /// The leader epoch; -1 if the cluster has none.
    pub epoch: i32,
}

/// The response to a Fetch of one partition.
#[derive(Debug, Default)]
pub struct Fetched {
    /// The last batch may be incomplete.
    pub batches: Bytes,
    /// The base offsets of the aborted batches. Only [`Isolation::Committed`] reports them.
    pub aborted: BTreeSet<i64>,
}

/// What a partition remembers about an idempotent producer.
#[derive(Debug, Clone, Copy)]
pub struct ProducerState {
    pub id: i64,
    pub last_sequence: Sequence,
    pub last_timestamp: TimestampMs,
    /// The first offset of its open transaction.
    pub open_since: Option<Offset>,
}

impl Topic {
    /// The partition with this index. `None` if there is none, or if it has no leader.
    pub fn locate(&self, index: i32) -> Option<Located> {
        let partition = self.partitions.get(usize::try_from(index).ok()?)?;
        // The list comes from a node, so it may have gaps.
        if partition.index != index {
            return None;
        }
        Some(Located {
            topic: self.name.clone(),
            id: self.id,
            index,
            leader: partition.leader?,
            epoch: partition.leader_epoch,
        })
    }
}

impl Located {
    /// The name of the topic in a request.
    pub(crate) fn name(&self) -> TopicName {
        TopicName(text(&self.topic))
    }

    /// The subject of an error.
    pub(crate) fn about(&self) -> String {
        format!("{}/{}", self.topic, self.index)
    }

    /// The result in a response to a request that has named only this partition.
    fn result_in<T>(&self, mut results: impl Iterator<Item = T>) -> Result<T, Error> {
        results.next().ok_or_else(|| Error::missing(self.about()))
    }
}

impl Client {
    /// An offset of one partition.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn offset(&self, topic: &str, index: i32, at: At) -> Result<Offset, Error> {
        let offsets = self.offsets(topic, &[index], at).await?;
        Ok(Offset(offsets[&index]))
    }

    /// Fetches at least one batch, from an offset that is before the end of the partition.
    ///
    /// # Errors
    /// [`Error`]. The request is repeated after a temporary one.
    pub async fn fetch(
        &self,
        topic: &str,
        index: i32,
        from: Offset,
        bytes_max: i32,
        isolation: Isolation,
    ) -> Result<Fetched, Error> {
        let fetch = PartitionFetch { topic, index, from, bytes_max, isolation };
        let mut retry = self.retry();
        loop {
            let leader = self.leader(topic, index).await?;
            match self.fetch_once(leader, &fetch).await {
                Ok(fetched) => return Ok(fetched),
                Err(why) => retry.pause(why).await?,
            }
        }
    }

    /// Asks for a whole partition and never reads the response, as a consumer whose process is
    /// stopped. Playbooks use this. The connection is of no use afterwards, and ends with the client.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn fetch_and_freeze(&self, topic: &str, index: i32) -> Result<(), Error> {
        let from = self.offset(topic, index, At::Beginning).await?;
        let isolation = Isolation::Uncommitted;
        let fetch = PartitionFetch { topic, index, from, bytes_max: i32::MAX, isolation };
        let connection = self.node(self.leader(topic, index).await?).await?;
        connection.freeze();
        connection.begin(&fetch.request(), self.limits().answer).await.map(drop)
    }

    async fn fetch_once(&self, leader: i32, fetch: &PartitionFetch<'_>) -> Result<Fetched, Error> {
        let about = || format!("{}/{}", fetch.topic, fetch.index);
        let response = self.ask_node(leader, &fetch.request(), self.limits().answer).await?;
        Error::check(response.error_code, None, about)?;
        let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
        let data = data.ok_or_else(|| Error::missing(about()))?;
        Error::check(data.error_code, None, about)?;
        let batches = data.records.unwrap_or_default();
        // This error is temporary: the node may be throttling, or be a new leader.
        if batches.is_empty() {
            let why = format!("returns no records of {} at offset {}", about(), fetch.from);
            return Err(Error::Node { node: leader, why });
        }
        let aborted = outcomes::listed(&batches, data.aborted_transactions.unwrap_or_default());
        Ok(Fetched { batches, aborted: aborted.into_keys().collect() })
    }

    /// Produces a batch with `acks=all`. Returns its base offset and its log append time, which is
    /// -1 unless the cluster sets the timestamps.
    ///
    /// # Errors
    /// [`Error`]. The request is not repeated.
    pub async fn produce_batch(
        &self,
        to: &Located,
        batch: Bytes,
    ) -> Result<(Offset, TimestampMs), Error> {
        let partition =
            PartitionProduceData::default().with_index(to.index).with_records(Some(batch));
        let topic =
            TopicProduceData::default().with_name(to.name()).with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(self.timeout_ms())
            .with_topic_data(vec![topic]);
        let response = self.ask_node(to.leader, &request, self.limits().answer).await?;
        let results = response.responses.iter().flat_map(|topic| &topic.partition_responses);
        let result = to.result_in(results)?;
        Error::check(result.error_code, result.error_message.as_deref(), || to.about())?;
        Ok((Offset(result.base_offset), TimestampMs(result.log_append_time_ms)))
    }

    /// Writes an abort marker, which takes one offset.
    ///
    /// # Errors
    /// [`Error`]. The request is not repeated.
    pub async fn write_abort(
        &self,
        to: &Located,
        producer: Producer,
        coordinator_epoch: i32,
    ) -> Result<(), Error> {
        let topic = WritableTxnMarkerTopic::default()
            .with_name(to.name())
            .with_partition_indexes(vec![to.index]);
        let marker = WritableTxnMarker::default()
            .with_producer_id(producer.id.0.into())
            .with_producer_epoch(producer.epoch.0)
            .with_coordinator_epoch(coordinator_epoch)
            .with_topics(vec![topic]);
        let request = WriteTxnMarkersRequest::default().with_markers(vec![marker]);
        let response = self.ask_node(to.leader, &request, self.limits().answer).await?;
        let topics = response.markers.iter().flat_map(|marker| &marker.topics);
        let result = to.result_in(topics.flat_map(|topic| &topic.partitions))?;
        Error::check(result.error_code, None, || format!("a marker for {}", to.about()))
    }

    /// The idempotent producers that the partition remembers.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn producers(&self, partition: &Located) -> Result<Vec<ProducerState>, Error> {
        let topic = TopicRequest::default()
            .with_name(partition.name())
            .with_partition_indexes(vec![partition.index]);
        let request = DescribeProducersRequest::default().with_topics(vec![topic]);
        let response = self.ask_node(partition.leader, &request, self.limits().answer).await?;
        let result =
            partition.result_in(response.topics.iter().flat_map(|topic| &topic.partitions))?;
        Error::check(result.error_code, result.error_message.as_deref(), || partition.about())?;
        let producers = result.active_producers.iter().map(|producer| {
            let first = producer.current_txn_start_offset;
            ProducerState {
                id: producer.producer_id.0,
                last_sequence: Sequence(producer.last_sequence),
                last_timestamp: TimestampMs(producer.last_timestamp),
                open_since: (first >= 0).then_some(Offset(first)),
            }
        });
        Ok(producers.collect())
    }
}

/// The arguments of [`Client::fetch`].
struct PartitionFetch<'a> {
    topic: &'a str,
    index: i32,
    from: Offset,
    bytes_max: i32,
    isolation: Isolation,
}

impl PartitionFetch<'_> {
    fn request(&self) -> FetchRequest {
        let partition = FetchPartition::default()
            .with_partition(self.index)
            .with_fetch_offset(self.from.0)
            .with_partition_max_bytes(self.bytes_max);
        let topic = FetchTopic::default()
            .with_topic(TopicName(text(self.topic)))
            .with_partitions(vec![partition]);
        let is_read_committed = self.isolation == Isolation::Committed;
        FetchRequest::default()
            .with_isolation_level(is_read_committed.into())
            .with_topics(vec![topic])
    }
}
