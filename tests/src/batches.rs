//! Builds and sends raw Produce requests. Each has one record for partition 0, and no producer id.

use anyhow::{Result, ensure};
use walrus_testing::wait::eventually;
use walrus_types::TimestampMs;
use walrus_wire::{
    kafka_protocol::{
        messages::{
            ProduceRequest, TopicName,
            produce_request::{PartitionProduceData, TopicProduceData},
            produce_response::PartitionProduceResponse,
        },
        protocol::StrBytes,
    },
    records::{NewRecord, build_batch},
};

use crate::raw::RawClient;

/// The version of these requests.
pub const VERSION: i16 = 9;

/// A request with `acks=all` whose record is `age_ms` old.
pub fn request(topic: &str, key: &str, value: Option<&[u8]>, age_ms: i64) -> ProduceRequest {
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
    let timestamp = TimestampMs(i64::try_from(now).unwrap_or_default() - age_ms);
    let record = NewRecord { timestamp, key: Some(key.as_bytes()), value, headers: &[] };
    let data = PartitionProduceData::default().with_records(Some(build_batch(&[record]).into()));
    let name = TopicName(StrBytes::from_string(topic.to_owned()));
    let topic = TopicProduceData::default().with_name(name).with_partition_data(vec![data]);
    ProduceRequest::default().with_acks(-1).with_timeout_ms(60_000).with_topic_data(vec![topic])
}

/// Reads the next response.
///
/// # Errors
/// When none comes.
pub fn outcome(client: &mut RawClient) -> Result<PartitionProduceResponse> {
    let response = client.answer::<ProduceRequest>(VERSION)?;
    Ok(response.responses[0].partition_responses[0].clone())
}

/// Sends the request until it is accepted, as a producer does while a partition has no leader.
///
/// # Errors
/// When it is not accepted in time.
pub fn store(client: &mut RawClient, request: &ProduceRequest) -> Result<()> {
    eventually("an accepted batch", || {
        client.send(VERSION, request)?;
        let outcome = outcome(client)?;
        ensure!(outcome.error_code == 0, "{outcome:?}");
        Ok(())
    })
}
