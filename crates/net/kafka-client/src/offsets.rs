//! The first and last offsets of partitions, and offsets by time: ListOffsets, DeleteRecords.

use std::collections::BTreeMap;

use walrus_wire::kafka_protocol::messages::{
    BrokerId, DeleteRecordsRequest, ListOffsetsRequest, TopicName,
    delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
};

use crate::{
    client::Client,
    error::Error,
    topics::{Topic, text},
};

/// The timestamp with which ListOffsets asks for the log start offset.
const EARLIEST: i64 = -2;
/// The timestamp with which it asks for the end, which depends on the isolation level.
const LATEST: i64 = -1;

/// Which offset of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum At {
    /// The log start offset.
    Beginning,
    /// The high watermark.
    End,
    /// The last stable offset: the first record of the oldest open transaction, or else the end.
    Stable,
    /// The first record with at least this timestamp, in milliseconds since 1970; the high
    /// watermark if there is none.
    Time(i64),
}

impl Client {
    /// The offset of each of these partitions.
    ///
    /// # Errors
    /// [`Error`], for the first partition that has one.
    pub async fn offsets(
        &self,
        topic: &str,
        partitions: &[i32],
        at: At,
    ) -> Result<BTreeMap<i32, i64>, Error> {
        let mut offsets = self.list_offsets(topic, partitions, at).await?;
        if matches!(at, At::Beginning | At::Time(_)) {
            // A node returns -1 for a partition that has no such record.
            let without_record = offsets.iter().filter(|(_, offset)| **offset < 0);
            let without_record: Vec<i32> = without_record.map(|(index, _)| *index).collect();
            offsets.extend(self.list_offsets(topic, &without_record, At::End).await?);
        }
        Ok(offsets)
    }

    /// The offsets of all partitions of these topics, by topic and index. This takes one request
    /// for each leader, and one more for each topic that has changed its leaders.
    ///
    /// # Errors
    /// [`Error`], for the first partition that has one.
    pub async fn offsets_of_topics(
        &self,
        topics: &[&Topic],
        at: At,
    ) -> Result<BTreeMap<String, BTreeMap<i32, i64>>, Error> {
        let mut found = BTreeMap::<String, BTreeMap<i32, i64>>::new();
        for (leader, request) in requests_by_leader(topics, at) {
            // Whatever fails here is asked again below, where the leaders are looked up.
            let Ok(response) = self.ask_node(leader, &request, self.limits().answer).await else {
                continue;
            };
            for topic in response.topics {
                let offsets = found.entry(topic.name.to_string()).or_default();
                for partition in topic.partitions {
                    if partition.error_code == 0 && partition.offset >= 0 {
                        offsets.insert(partition.partition_index, partition.offset);
                    }
                }
            }
        }
        for topic in topics {
            let offsets = found.entry(topic.name.clone()).or_default();
            let indexes = topic.partitions.iter().map(|partition| partition.index);
            let missing: Vec<i32> = indexes.filter(|index| !offsets.contains_key(index)).collect();
            offsets.extend(self.offsets(&topic.name, &missing, at).await?);
        }
        Ok(found)
    }

    /// The offsets as the leaders return them. A retry asks only for those that are still missing.
    async fn list_offsets(
        &self,
        topic: &str,
        partitions: &[i32],
        at: At,
    ) -> Result<BTreeMap<i32, i64>, Error> {
        let mut found = BTreeMap::new();
        let mut retry = self.retry();
        loop {
            let missing: Vec<i32> =
                partitions.iter().copied().filter(|index| !found.contains_key(index)).collect();
            if missing.is_empty() {
                return Ok(found);
            }
            if let Err(why) = self.list_offsets_once(topic, &missing, at, &mut found).await {
                retry.pause(why).await?;
            }
        }
    }

    /// Asks each leader once, and adds to `found` the offsets that arrive before the first error.
    async fn list_offsets_once(
        &self,
        topic: &str,
        partitions: &[i32],
        at: At,
        found: &mut BTreeMap<i32, i64>,
    ) -> Result<(), Error> {
        let mut by_leader = BTreeMap::<i32, Vec<i32>>::new();
        for (index, leader) in self.leaders(topic, partitions).await? {
            by_leader.entry(leader).or_default().push(index);
        }
        for (leader, indexes) in by_leader {
            let request = list_offsets_request(topic, &indexes, at);
            let response = self.ask_node(leader, &request, self.limits().answer).await?;
            for partition in response.topics.iter().flat_map(|topic| &topic.partitions) {
                let index = partition.partition_index;
                Error::check(partition.error_code, None, || format!("{topic}/{index}"))?;
                found.insert(index, partition.offset);
            }
        }
        match partitions.iter().find(|index| !found.contains_key(*index)) {
            None => Ok(()),
            Some(index) => Err(Error::missing(format!("{topic}/{index}"))),
        }
    }

    /// Deletes the records of a partition before an offset.
    ///
    /// # Errors
    /// [`Error`]; `OFFSET_OUT_OF_RANGE` past the high watermark.
    pub async fn delete_records(&self, topic: &str, index: i32, before: i64) -> Result<(), Error> {
        self.delete_records_of(topic, &BTreeMap::from([(index, before)])).await
    }

    /// The same for several partitions, each with its offset. Each leader gets one request.
    ///
    /// # Errors
    /// As [`Self::delete_records`]. The records of other partitions may be deleted then.
    pub async fn delete_records_of(
        &self,
        topic: &str,
        before: &BTreeMap<i32, i64>,
    ) -> Result<(), Error> {
        let mut retry = self.retry();
        // It does no harm to repeat a deletion that has succeeded.
        while let Err(why) = self.delete_records_once(topic, before).await {
            retry.pause(why).await?;
        }
        Ok(())
    }

    async fn delete_records_once(
        &self,
        topic: &str,
        before: &BTreeMap<i32, i64>,
    ) -> Result<(), Error> {
        let indexes: Vec<i32> = before.keys().copied().collect();
        let mut by_leader = BTreeMap::<i32, Vec<DeleteRecordsPartition>>::new();
        for (index, leader) in self.leaders(topic, &indexes).await? {
            let partition = DeleteRecordsPartition::default().with_partition_index(index);
            by_leader.entry(leader).or_default().push(partition.with_offset(before[&index]));
        }
        for (leader, partitions) in by_leader {
            let count = partitions.len();
            let of_topic = DeleteRecordsTopic::default()
                .with_name(TopicName(text(topic)))
                .with_partitions(partitions);
            let request = DeleteRecordsRequest::default()
                .with_topics(vec![of_topic])
                .with_timeout_ms(self.timeout_ms());
            let response = self.ask_node(leader, &request, self.limits().answer).await?;
            let results = response.topics.first().map_or(&[][..], |one| &one.partitions);
            for result in results {
                Error::check(result.error_code, None, || {
                    format!("{topic}/{}", result.partition_index)
                })?;
            }
            if results.len() != count {
                return Err(Error::missing(format!("topic {topic}")));
            }
        }
        Ok(())
    }
}

fn requests_by_leader(topics: &[&Topic], at: At) -> BTreeMap<i32, ListOffsetsRequest> {
    let mut requests = BTreeMap::<i32, ListOffsetsRequest>::new();
    for topic in topics {
        let mut by_leader = BTreeMap::<i32, Vec<i32>>::new();
        for partition in &topic.partitions {
            if let Some(leader) = partition.leader {
                by_leader.entry(leader).or_default().push(partition.index);
            }
        }
        for (leader, indexes) in by_leader {
            let request = list_offsets_request(&topic.name, &indexes, at);
            match requests.get_mut(&leader) {
                Some(joined) => joined.topics.extend(request.topics),
                None => drop(requests.insert(leader, request)),
            }
        }
    }
    requests
}

pub(crate) fn list_offsets_request(topic: &str, partitions: &[i32], at: At) -> ListOffsetsRequest {
    let timestamp = match at {
        At::Beginning => EARLIEST,
        At::End | At::Stable => LATEST,
        // Negative timestamps have other meanings.
        At::Time(ms) => ms.max(0),
    };
    let partitions = partitions.iter().map(|index| {
        ListOffsetsPartition::default()
            .with_partition_index(*index)
            .with_current_leader_epoch(-1)
            .with_timestamp(timestamp)
    });
    let topic = ListOffsetsTopic::default()
        .with_name(TopicName(text(topic)))
        .with_partitions(partitions.collect());
    let is_read_committed = at == At::Stable;
    ListOffsetsRequest::default()
        .with_replica_id(BrokerId(-1))
        .with_isolation_level(is_read_committed.into())
        .with_topics(vec![topic])
}
