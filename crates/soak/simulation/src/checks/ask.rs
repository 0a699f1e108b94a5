//! Asks one node about one partition, without retries.
//!
//! A client would choose the node itself, and hide the fields that the checks compare.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use tokio::time::timeout;
use walrus_host::net::TcpStream;
use walrus_kafka_client::{Isolation, ResponseError};
use walrus_types::{Offset, TimestampMs};
use walrus_wire::kafka_protocol::{
    messages::{
        BrokerId, DescribeProducersRequest, FetchRequest, ListOffsetsRequest, TopicName,
        describe_producers_request::TopicRequest,
        fetch_request::{FetchPartition, FetchTopic},
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    },
    protocol::{Request, StrBytes},
};

use super::{
    batch::Batch,
    partition::Partition,
    reference::{ProducerState, Producers},
};
use crate::{
    clients::Connection,
    node::{CLIENT_PORT, Node},
};

const ANSWER_MAX: Duration = Duration::from_secs(5);
const FETCH_BYTES: i32 = 256 << 10;

/// Keeps one connection to each node that has answered.
pub(crate) struct Asker {
    client_id: &'static str,
    connections: BTreeMap<SocketAddr, Connection>,
}

/// The arguments of a Fetch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reading<'a> {
    pub(super) from: Offset,
    pub(super) isolation: Isolation,
    pub(super) bytes_max: i32,
    /// A follower answers only if this is its rack.
    pub(super) rack: &'a str,
}

#[derive(Debug, Default)]
pub(super) struct Fetched {
    pub(super) log_start: Offset,
    pub(super) last_stable: Offset,
    pub(super) high_watermark: Offset,
    pub(super) aborted: Vec<Listed>,
    pub(super) batches: Vec<Batch>,
}

/// An aborted transaction in the response to a Fetch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Listed {
    pub(super) producer: i64,
    pub(super) first: Offset,
}

impl Reading<'_> {
    pub(super) const fn of_leader(from: Offset, isolation: Isolation) -> Self {
        Self { from, isolation, bytes_max: FETCH_BYTES, rack: "" }
    }
}

impl Asker {
    pub(super) const fn new() -> Self {
        Self::named("checks")
    }

    pub(crate) const fn named(client_id: &'static str) -> Self {
        Self { client_id, connections: BTreeMap::new() }
    }

    /// Does not wait for records.
    pub(super) async fn fetch(
        &mut self,
        node: &Node,
        partition: &Partition,
        reading: Reading<'_>,
    ) -> Result<Fetched, String> {
        self.fetch_or_code(node, partition, reading).await?.map_err(|code| rejection(node, code))
    }

    /// The same, but the error code of the partition is an inner error.
    pub(super) async fn fetch_or_code(
        &mut self,
        node: &Node,
        partition: &Partition,
        reading: Reading<'_>,
    ) -> Result<Result<Fetched, ResponseError>, String> {
        let wanted = FetchPartition::default()
            .with_partition(partition.index)
            .with_fetch_offset(reading.from.0)
            .with_partition_max_bytes(reading.bytes_max);
        let topic = FetchTopic::default().with_topic(name(partition)).with_partitions(vec![wanted]);
        let request = FetchRequest::default()
            .with_isolation_level((reading.isolation == Isolation::Committed).into())
            .with_rack_id(StrBytes::from_string(reading.rack.to_owned()))
            .with_topics(vec![topic]);
        let response = self.ask(node, &request, 12).await?;
        accepted(node, response.error_code)?;
        let found = only(response.responses.into_iter().flat_map(|topic| topic.partitions))?;
        if let Some(code) = ResponseError::try_from_code(found.error_code) {
            return Ok(Err(code));
        }
        let aborted = found.aborted_transactions.unwrap_or_default().into_iter().map(|listed| {
            Listed { producer: listed.producer_id.0, first: Offset(listed.first_offset) }
        });
        Ok(Ok(Fetched {
            log_start: Offset(found.log_start_offset),
            last_stable: Offset(found.last_stable_offset),
            high_watermark: Offset(found.high_watermark),
            aborted: aborted.collect(),
            batches: Batch::intact(&found.records.unwrap_or_default()),
        }))
    }

    /// ListOffsets by time, with `read_uncommitted`.
    pub(super) async fn offset_at(
        &mut self,
        node: &Node,
        partition: &Partition,
        time: TimestampMs,
    ) -> Result<Option<Offset>, String> {
        let wanted = ListOffsetsPartition::default()
            .with_partition_index(partition.index)
            .with_current_leader_epoch(-1)
            .with_timestamp(time.0);
        let topic =
            ListOffsetsTopic::default().with_name(name(partition)).with_partitions(vec![wanted]);
        let request =
            ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![topic]);
        let response = self.ask(node, &request, 7).await?;
        let found = only(response.topics.into_iter().flat_map(|topic| topic.partitions))?;
        accepted(node, found.error_code)?;
        Ok(offset(found.offset))
    }

    pub(super) async fn producers(
        &mut self,
        node: &Node,
        partition: &Partition,
    ) -> Result<Producers, String> {
        let topic = TopicRequest::default()
            .with_name(name(partition))
            .with_partition_indexes(vec![partition.index]);
        let request = DescribeProducersRequest::default().with_topics(vec![topic]);
        let response = self.ask(node, &request, 0).await?;
        let found = only(response.topics.into_iter().flat_map(|topic| topic.partitions))?;
        accepted(node, found.error_code)?;
        let mut producers = Producers::new();
        for producer in found.active_producers {
            let sequence = producer.last_sequence;
            let state = ProducerState {
                // No log has this epoch, so the comparison reports one that is out of range.
                epoch: producer.producer_epoch.try_into().unwrap_or(i16::MIN),
                last_sequence: if sequence < 0 { None } else { Some(sequence) },
                open_since: offset(producer.current_txn_start_offset),
            };
            producers.insert(producer.producer_id.0, state);
        }
        Ok(producers)
    }

    /// A connection is kept only after a complete response, also if the caller stops waiting.
    pub(crate) async fn ask<R: Request>(
        &mut self,
        node: &Node,
        request: &R,
        version: i16,
    ) -> Result<R::Response, String> {
        let address = SocketAddr::new(node.machine.address(), CLIENT_PORT);
        let asking = async {
            let mut connection = match self.connections.remove(&address) {
                Some(connection) => connection,
                None => connect(address, self.client_id).await?,
            };
            let mut responses = Vec::new();
            let exchanged =
                connection.exchange(version, std::slice::from_ref(request), &mut responses).await;
            exchanged.map_err(|why| why.to_string())?;
            self.connections.insert(address, connection);
            Ok(responses.remove(0))
        };
        let outcome = timeout(ANSWER_MAX, Box::pin(asking)).await;
        let outcome = outcome.unwrap_or_else(|_elapsed| Err("no response in time".to_owned()));
        outcome.map_err(|why| format!("{}: {why}", node.name()))
    }
}

async fn connect(address: SocketAddr, client_id: &'static str) -> Result<Connection, String> {
    let stream = TcpStream::connect(address).await.map_err(|why| why.to_string())?;
    Ok(Connection::over(stream, address, client_id))
}

fn name(partition: &Partition) -> TopicName {
    TopicName(StrBytes::from_string(partition.topic.name.clone()))
}

fn only<T>(mut partitions: impl Iterator<Item = T>) -> Result<T, String> {
    partitions.next().ok_or_else(|| "the response lacks the partition".to_owned())
}

fn accepted(node: &Node, code: i16) -> Result<(), String> {
    match ResponseError::try_from_code(code) {
        None => Ok(()),
        Some(error) => Err(rejection(node, error)),
    }
}

pub(super) fn rejection(node: &Node, code: ResponseError) -> String {
    format!("{} answers {code:?}", node.name())
}

/// Kafka's -1 means that there is none.
const fn offset(number: i64) -> Option<Offset> {
    if number < 0 { None } else { Some(Offset(number)) }
}
