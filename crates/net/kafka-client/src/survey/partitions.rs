//! The offsets, sizes and next records of many partitions.

use walrus_types::{Offset, TimestampMs, batch::BatchHeader};
use walrus_wire::kafka_protocol::messages::{
    DescribeLogDirsRequest, FetchRequest, TopicName,
    describe_log_dirs_response::DescribeLogDirsResult,
    fetch_request::{FetchPartition, FetchTopic},
};

use super::{Each, PartitionName, by_topic};
use crate::{At, Client, Error, ResponseError, offsets::list_offsets_request, topics::text};

/// The most bytes of records in one response.
const FETCH_BYTES_MAX: i32 = 8 << 20;

/// A log directory of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogDirectory {
    pub path: String,
    /// Why the broker cannot use it.
    pub error: Option<Error>,
    /// The size of its file system; since Kafka 3.3.
    pub total_bytes: Option<u64>,
    pub free_bytes: Option<u64>,
    pub replicas: Vec<Replica>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replica {
    pub partition: PartitionName,
    pub bytes: u64,
}

/// What a consumer gets first from an offset on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FirstRecord {
    /// Transaction markers, and batches that compaction has removed, are skipped.
    pub offset: Offset,
    /// The greatest timestamp of its batch. Missing if the batch has none, and if the response had
    /// only markers.
    pub timestamp: Option<TimestampMs>,
}

impl Client {
    /// An offset of each of these partitions, which are sorted and which this broker leads.
    ///
    /// # Errors
    /// [`Error`], if the request fails as a whole.
    pub async fn offsets_of_each(
        &self,
        node: i32,
        partitions: &[PartitionName],
        at: At,
    ) -> Result<Each<PartitionName, Offset>, Error> {
        let mut request = list_offsets_request("", &[], at);
        request.topics.clear();
        for (topic, indexes) in by_topic(partitions) {
            request.topics.extend(list_offsets_request(topic, &indexes, at).topics);
        }
        let response = self.ask_node(node, &request, self.limits().answer).await?;
        let mut each = Vec::new();
        for topic in &response.topics {
            for partition in &topic.partitions {
                let name = PartitionName::new(&topic.name, partition.partition_index);
                let checked = Error::check(partition.error_code, None, || name.to_string());
                if checked.is_err() || partition.offset >= 0 {
                    each.push((name, checked.map(|()| Offset(partition.offset))));
                }
            }
        }
        Ok(each)
    }

    /// The log directories of a broker.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn log_directories(&self, node: i32) -> Result<Vec<LogDirectory>, Error> {
        let request = DescribeLogDirsRequest::default().with_topics(None);
        let response = self.ask_node(node, &request, self.limits().answer).await?;
        let about = || format!("the log directories of node {node}");
        Error::check(response.error_code, None, about)?;
        // Before Kafka 3.2 the response has no error code, and a denial makes it empty.
        if response.results.is_empty() {
            Error::check(ResponseError::ClusterAuthorizationFailed.code(), None, about)?;
        }
        Ok(response.results.iter().map(directory).collect())
    }

    /// The first record from an offset on, for sorted partitions that this broker leads. Each may
    /// be named once. The request waits neither for records nor for transactions.
    ///
    /// A partition is left out if its batch has more than `bytes_max`, unless it is the first.
    ///
    /// # Errors
    /// [`Error`], if the request fails as a whole.
    pub async fn first_records(
        &self,
        node: i32,
        wanted: &[(PartitionName, Offset)],
        bytes_max: i32,
    ) -> Result<Each<PartitionName, FirstRecord>, Error> {
        let mut request = FetchRequest::default().with_max_bytes(FETCH_BYTES_MAX);
        for of_topic in wanted.chunk_by(|one, next| one.0.topic == next.0.topic) {
            let mut topic = FetchTopic::default().with_topic(TopicName(text(&of_topic[0].0.topic)));
            for (name, from) in of_topic {
                let partition = FetchPartition::default().with_partition(name.index);
                let limited = partition.with_partition_max_bytes(bytes_max);
                topic.partitions.push(limited.with_fetch_offset(from.0));
            }
            request.topics.push(topic);
        }
        let response = self.ask_node(node, &request, self.limits().answer).await?;
        Error::check(response.error_code, None, || format!("the records of node {node}"))?;
        let mut each = Vec::new();
        for topic in &response.responses {
            for data in &topic.partitions {
                let name = PartitionName::new(&topic.topic, data.partition_index);
                let Some((_, from)) = wanted.iter().find(|(asked, _)| *asked == name) else {
                    continue;
                };
                let batches = data.records.as_deref().unwrap_or_default();
                let checked = Error::check(data.error_code, None, || name.to_string());
                if let Some(found) = checked.map(|()| first_record(batches, *from)).transpose() {
                    each.push((name, found));
                }
            }
        }
        Ok(each)
    }
}

fn directory(result: &DescribeLogDirsResult) -> LogDirectory {
    let mut replicas = Vec::new();
    for topic in &result.topics {
        for replica in &topic.partitions {
            replicas.push(Replica {
                partition: PartitionName::new(&topic.name, replica.partition_index),
                bytes: u64::try_from(replica.partition_size).unwrap_or(0),
            });
        }
    }
    LogDirectory {
        path: result.log_dir.to_string(),
        error: Error::check(result.error_code, None, || result.log_dir.to_string()).err(),
        total_bytes: u64::try_from(result.total_bytes).ok(),
        free_bytes: u64::try_from(result.usable_bytes).ok(),
        replicas,
    }
}

/// `None` if the bytes do not begin with the header of a batch. The last batch may be incomplete.
fn first_record(mut batches: &[u8], from: Offset) -> Option<FirstRecord> {
    let mut after_markers = None;
    while let Ok(header) = BatchHeader::parse_prefix(batches) {
        let last = header.base_offset.0.saturating_add(header.last_offset_delta.into());
        if last >= from.0 {
            if !header.is_control() && header.record_count > 0 {
                let timestamp = Some(header.max_timestamp).filter(|at| at.0 > 0);
                return Some(FirstRecord { offset: from.max(header.base_offset), timestamp });
            }
            let offset = Offset(last.saturating_add(1));
            after_markers = Some(FirstRecord { offset, timestamp: None });
        }
        batches = batches.get(header.batch_bytes..).unwrap_or_default();
    }
    after_markers
}

#[cfg(test)]
mod tests {
    use walrus_types::batch::{build, plain_header};

    use super::*;

    const CONTROL_OF_TRANSACTION: i16 = 0x30;

    fn batch(base: i64, count: i32, attributes: i16) -> Vec<u8> {
        let header = BatchHeader {
            base_offset: Offset(base),
            attributes,
            max_timestamp: TimestampMs(1_000 + base),
            ..plain_header(count)
        };
        build(&header, &[0; 20])
    }

    #[test]
    fn markers_are_skipped_and_a_header_is_enough() {
        let marker = batch(7, 1, CONTROL_OF_TRANSACTION);
        let found = |bytes: &[u8], from| {
            let record = first_record(bytes, Offset(from))?;
            Some((record.offset.0, record.timestamp.map(|at| at.0)))
        };
        assert_eq!(found(&marker, 7), Some((8, None)));
        let both = [marker, batch(8, 5, 0)].concat();
        assert_eq!(found(&both, 7), Some((8, Some(1_008))));
        assert_eq!(found(&both[..both.len() - 10], 10), Some((10, Some(1_008))));
        assert_eq!(found(&both[..30], 7), None);
    }
}
