//! Requests about one partition, with batches as they are. Writes are sent once.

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

/// A partition as the metadata has shown it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Located {
    pub topic: String,
    pub id: uuid::Uuid,
    pub index: i32,
    pub leader: i32,
    pub epoch: i32,
}

#[derive(Debug, Default)]
pub struct Fetched {
    pub batches: Bytes,
    /// The base offsets of the aborted ones, with [`Isolation::Committed`].
    pub aborted: BTreeSet<i64>,
}

#[derive(Debug, Clone, Copy)]
pub struct ProducerState {
    pub id: i64,
    pub last_sequence: Sequence,
    pub last_timestamp: TimestampMs,
    /// The first offset of its open transaction.
    pub open_since: Option<Offset>,
}

impl Topic {
    /// `None` if there is no such partition, or it has no leader.
    pub fn locate(&self, index: i32) -> Option<Located> {
        let found =
            self.partitions.get(usize::try_from(index).ok()?).filter(|it| it.index == index)?;
        Some(Located {
            topic: self.name.clone(),
            id: self.id,
            index,
            leader: found.leader?,
            epoch: found.leader_epoch,
        })
    }
}

impl Located {
    pub(crate) fn name(&self) -> TopicName {
        TopicName(text(&self.topic))
    }

    pub(crate) fn about(&self) -> String {
        format!("{}/{}", self.topic, self.index)
    }

    fn first<T>(&self, mut all: impl Iterator<Item = T>) -> Result<T, Error> {
        all.next().ok_or_else(|| Error::missing(self.about()))
    }
}

impl Client {
    pub async fn offset(&self, topic: &str, index: i32, at: At) -> Result<Offset, Error> {
        Ok(Offset(self.offsets(topic, &[index], at).await?[&index]))
    }

    /// Batches from an offset that is before the end: at least one. Repeated after errors that pass.
    pub async fn fetch(
        &self,
        (topic, index): (&str, i32),
        from: Offset,
        bytes_max: i32,
        isolation: Isolation,
    ) -> Result<Fetched, Error> {
        let partition = FetchPartition::default()
            .with_partition(index)
            .with_fetch_offset(from.0)
            .with_partition_max_bytes(bytes_max);
        let of = FetchTopic::default()
            .with_topic(TopicName(text(topic)))
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_isolation_level((isolation == Isolation::Committed).into())
            .with_topics(vec![of]);
        let about = || format!("{topic}/{index}");
        let mut retry = self.retry();
        loop {
            let node = self.leaders(topic, &[index]).await?[&index];
            let fetched =
                self.ask_node(node, &request, self.limits().answer).await.and_then(|response| {
                    Error::check(response.error_code, None, about)?;
                    let data = response.responses.into_iter().flat_map(|it| it.partitions).next();
                    let data = data.ok_or_else(|| Error::missing(about()))?;
                    Error::check(data.error_code, None, about)?;
                    let none = || Error::Node {
                        node,
                        why: format!("returns no records of {} at offset {from}", about()),
                    };
                    let batches = data.records.filter(|it| !it.is_empty()).ok_or_else(none)?;
                    let aborted =
                        outcomes::listed(&batches, data.aborted_transactions.unwrap_or_default());
                    Ok(Fetched { batches, aborted: aborted.into_keys().collect() })
                });
            match fetched {
                Err(why) => retry.pause(why).await?,
                fetched => return fetched,
            }
        }
    }

    /// Produces with `acks=all`. Returns the base offset, and the timestamp if the cluster has set it.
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
        let result = to.first(response.responses.iter().flat_map(|it| &it.partition_responses))?;
        Error::check(result.error_code, result.error_message.as_deref(), || to.about())?;
        Ok((Offset(result.base_offset), TimestampMs(result.log_append_time_ms)))
    }

    /// Writes an abort marker, which takes one offset.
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
        let result = to.first(
            response.markers.iter().flat_map(|it| &it.topics).flat_map(|it| &it.partitions),
        )?;
        Error::check(result.error_code, None, || format!("a marker for {}", to.about()))
    }

    /// The idempotent producers that the partition remembers.
    pub async fn producers(&self, of: &Located) -> Result<Vec<ProducerState>, Error> {
        let topic =
            TopicRequest::default().with_name(of.name()).with_partition_indexes(vec![of.index]);
        let request = DescribeProducersRequest::default().with_topics(vec![topic]);
        let response = self.ask_node(of.leader, &request, self.limits().answer).await?;
        let result = of.first(response.topics.iter().flat_map(|it| &it.partitions))?;
        Error::check(result.error_code, result.error_message.as_deref(), || of.about())?;
        let each = result.active_producers.iter().map(|it| ProducerState {
            id: it.producer_id.0,
            last_sequence: Sequence(it.last_sequence),
            last_timestamp: TimestampMs(it.last_timestamp),
            open_since: Some(Offset(it.current_txn_start_offset)).filter(|first| first.0 >= 0),
        });
        Ok(each.collect())
    }
}
