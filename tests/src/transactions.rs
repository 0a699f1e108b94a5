//! A transactional producer and a consumer by hand, for the orders of requests that no client
//! library sends.

use std::net::SocketAddr;

use anyhow::{Context as _, Result, bail, ensure};
use walrus_testing::wait::eventually;
use walrus_types::{
    Sequence, TimestampMs,
    batch::{self, BatchHeader},
    marker::Producer,
};
use walrus_wire::{
    kafka_protocol::{
        messages::{
            AddPartitionsToTxnRequest, EndTxnRequest, FetchRequest, FindCoordinatorRequest,
            InitProducerIdRequest, ProduceRequest, ProducerId, TopicName, TransactionalId,
            add_partitions_to_txn_request::AddPartitionsToTxnTopic,
            fetch_request::{FetchPartition, FetchTopic},
            fetch_response::PartitionData,
            produce_request::{PartitionProduceData, TopicProduceData},
        },
        protocol::StrBytes,
    },
    records::{NewRecord, build_batch_in},
};

use crate::raw::RawClient;

/// NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE, COORDINATOR_LOAD_IN_PROGRESS, CONCURRENT_TRANSACTIONS
/// and NOT_ENOUGH_REPLICAS: a client sends the request again.
const RETRIED: [i16; 5] = [16, 15, 14, 51, 19];

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// The producer of one transactional id, for partition 0 of a topic on a cluster of one.
#[derive(Debug)]
pub struct RawProducer {
    pub client: RawClient,
    id: TransactionalId,
    topic: TopicName,
    pub producer: Producer,
    pub sequence: i32,
    /// Whether it follows KIP-890.
    has_v2: bool,
}

impl RawProducer {
    /// Connects and gets a producer id.
    ///
    /// # Errors
    /// When it gets none.
    pub fn init(
        address: SocketAddr,
        id: &str,
        topic: &str,
        has_v2: bool,
        timeout_ms: i32,
    ) -> Result<Self> {
        let mut this = Self {
            client: RawClient::connect(address)?,
            id: TransactionalId(text(id)),
            topic: TopicName(text(topic)),
            producer: Producer::new(-1, -1),
            sequence: 0,
            has_v2,
        };
        let find = FindCoordinatorRequest::default().with_key(text(id)).with_key_type(1);
        let init = InitProducerIdRequest::default()
            .with_transactional_id(Some(this.id.clone()))
            .with_transaction_timeout_ms(timeout_ms);
        let code = this.retried(|this| {
            this.client.ask(3, &find)?;
            let answer = this.client.ask(5, &init)?;
            this.producer = Producer::new(answer.producer_id.0, answer.producer_epoch);
            Ok(answer.error_code)
        })?;
        ensure!(code == 0, "InitProducerId returned {code}");
        Ok(this)
    }

    fn retried(&mut self, mut ask: impl FnMut(&mut Self) -> Result<i16>) -> Result<i16> {
        // A broken connection ends the wait too.
        eventually("a final answer", || match ask(self) {
            Ok(code) if RETRIED.contains(&code) => bail!("code {code}"),
            last => Ok(last),
        })?
    }

    /// AddPartitionsToTxn. Returns the error code.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn add(&mut self) -> Result<i16> {
        let topic = AddPartitionsToTxnTopic::default()
            .with_name(self.topic.clone())
            .with_partitions(vec![0]);
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.id.clone())
            .with_v3_and_below_producer_id(ProducerId(self.producer.id.0))
            .with_v3_and_below_producer_epoch(self.producer.epoch.0)
            .with_v3_and_below_topics(vec![topic]);
        self.retried(|this| {
            let answer = this.client.ask(3, &request)?;
            Ok(answer.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code)
        })
    }

    /// Writes one record. Returns the error code.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn send(&mut self, key: &str, value: &str) -> Result<i16> {
        let key = Some(key.as_bytes());
        let value = Some(value.as_bytes());
        let record = NewRecord { timestamp: TimestampMs::NONE, key, value, headers: &[] };
        let bytes = build_batch_in(&[record], Some(self.producer));
        let header =
            BatchHeader { base_sequence: Sequence(self.sequence), ..BatchHeader::parse(&bytes)? };
        let bytes = batch::build(&header, &bytes[batch::HEADER_BYTES..]);
        let data = PartitionProduceData::default().with_records(Some(bytes.into()));
        let topic = TopicProduceData::default()
            .with_name(self.topic.clone())
            .with_partition_data(vec![data]);
        let request = ProduceRequest::default()
            .with_transactional_id(Some(self.id.clone()))
            .with_acks(-1)
            .with_timeout_ms(10_000)
            .with_topic_data(vec![topic]);
        let version = if self.has_v2 { 12 } else { 9 };
        let code = self.retried(|this| {
            Ok(this.client.ask(version, &request)?.responses[0].partition_responses[0].error_code)
        })?;
        self.sequence += i32::from(code == 0);
        Ok(code)
    }

    /// The EndTxn that it would send now.
    pub fn ending(&self, commit: bool) -> EndTxnRequest {
        EndTxnRequest::default()
            .with_transactional_id(self.id.clone())
            .with_producer_id(ProducerId(self.producer.id.0))
            .with_producer_epoch(self.producer.epoch.0)
            .with_committed(commit)
    }

    /// EndTxn. Returns the error code.
    ///
    /// # Errors
    /// When the node does not answer.
    pub fn end(&mut self, commit: bool) -> Result<i16> {
        let request = self.ending(commit);
        self.retried(|this| {
            let answer = this.client.ask(if this.has_v2 { 5 } else { 3 }, &request)?;
            if this.has_v2 && answer.error_code == 0 {
                this.producer = Producer::new(answer.producer_id.0, answer.producer_epoch);
                this.sequence = 0;
            }
            Ok(answer.error_code)
        })
    }
}

/// Fetches partition 0 of a topic, with `read_committed` or without.
///
/// # Errors
/// When the node does not answer.
pub fn fetch(
    address: SocketAddr,
    topic: &str,
    from: i64,
    committed: bool,
) -> Result<PartitionData> {
    let partition =
        FetchPartition::default().with_fetch_offset(from).with_partition_max_bytes(1 << 20);
    let topic =
        FetchTopic::default().with_topic(TopicName(text(topic))).with_partitions(vec![partition]);
    let request =
        FetchRequest::default().with_isolation_level(committed.into()).with_topics(vec![topic]);
    let mut answer = RawClient::connect(address)?.ask(12, &request)?;
    answer.responses.pop().and_then(|mut topic| topic.partitions.pop()).context("no partition")
}
