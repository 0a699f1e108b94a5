//! The first and last offsets of partitions, and offsets by time: ListOffsets, DeleteRecords.

use std::collections::BTreeMap;

use walrus_wire::kafka_protocol::{
    messages::{
        BrokerId, DeleteRecordsRequest, ListOffsetsRequest, TopicName,
        delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    },
    protocol::StrBytes,
};

use crate::{client::Client, error::Error};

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
        let mut found = BTreeMap::new();
        let mut retry = self.retry();
        loop {
            let is_open = |partition: &&i32| !found.contains_key(*partition);
            let left: Vec<i32> = partitions.iter().filter(is_open).copied().collect();
            if left.is_empty() {
                break;
            }
            if let Err(why) = self.offsets_once(topic, &left, at, &mut found).await {
                retry.pause(why).await?;
            }
        }
        // These partitions have no record with such a timestamp: return the end.
        let none: Vec<i32> =
            found.iter().filter(|(_, offset)| **offset < 0).map(|(index, _)| *index).collect();
        if !none.is_empty() && matches!(at, At::Beginning | At::Time(_)) {
            found.extend(Box::pin(self.offsets(topic, &none, At::End)).await?);
        }
        Ok(found)
    }

    /// Deletes the records of a partition before an offset.
    ///
    /// # Errors
    /// [`Error`]; `OFFSET_OUT_OF_RANGE` past the high watermark.
    pub async fn delete_records(&self, topic: &str, index: i32, before: i64) -> Result<(), Error> {
        let partition =
            DeleteRecordsPartition::default().with_partition_index(index).with_offset(before);
        let of = DeleteRecordsTopic::default()
            .with_name(TopicName(StrBytes::from_string(topic.to_owned())))
            .with_partitions(vec![partition]);
        let request = DeleteRecordsRequest::default()
            .with_topics(vec![of])
            .with_timeout_ms(self.timeout_ms());
        let about = || format!("{topic}/{index}");
        let mut retry = self.retry();
        loop {
            let leader = self.leaders(topic, &[index]).await?[&index];
            let done =
                self.ask_node(leader, &request, self.limits().answer).await.and_then(|response| {
                    let result = response.topics.first().and_then(|it| it.partitions.first());
                    Error::check(
                        result.ok_or_else(|| Error::missing(about()))?.error_code,
                        None,
                        about,
                    )
                });
            match done {
                Err(why) => retry.pause(why).await?,
                done => return done,
            }
        }
    }

    async fn offsets_once(
        &self,
        topic: &str,
        left: &[i32],
        at: At,
        found: &mut BTreeMap<i32, i64>,
    ) -> Result<(), Error> {
        let timestamp = match at {
            At::Beginning => -2,
            At::End | At::Stable => -1,
            At::Time(ms) => ms.max(0),
        };
        let mut by_leader = BTreeMap::<i32, Vec<ListOffsetsPartition>>::new();
        for (index, leader) in self.leaders(topic, left).await? {
            let partition = ListOffsetsPartition::default()
                .with_partition_index(index)
                .with_current_leader_epoch(-1)
                .with_timestamp(timestamp);
            by_leader.entry(leader).or_default().push(partition);
        }
        for (leader, partitions) in by_leader {
            let topics = ListOffsetsTopic::default()
                .with_name(TopicName(StrBytes::from_string(topic.to_owned())))
                .with_partitions(partitions);
            let request = ListOffsetsRequest::default()
                .with_replica_id(BrokerId(-1))
                .with_isolation_level((at == At::Stable).into())
                .with_topics(vec![topics]);
            let response = self.ask_node(leader, &request, self.limits().answer).await?;
            for one in response.topics.iter().flat_map(|topic| &topic.partitions) {
                let index = one.partition_index;
                Error::check(one.error_code, None, || format!("{topic}/{index}"))?;
                found.insert(index, one.offset);
            }
        }
        match left.iter().find(|index| !found.contains_key(*index)) {
            None => Ok(()),
            Some(index) => Err(Error::missing(format!("{topic}/{index}"))),
        }
    }
}
