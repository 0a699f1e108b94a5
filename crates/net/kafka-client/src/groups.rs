//! The committed offsets of groups: OffsetFetch, OffsetCommit and DeleteGroups.

use std::collections::BTreeMap;

use walrus_wire::kafka_protocol::{
    messages::{
        DeleteGroupsRequest, GroupId, OffsetCommitRequest, OffsetFetchRequest, TopicName,
        offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    },
    protocol::StrBytes,
};

use crate::{client::Client, error::Error};

/// The committed offset of a group for a partition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupOffset {
    pub topic: String,
    pub partition: i32,
    /// The next offset that the group will read.
    pub offset: i64,
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

impl Client {
    /// All committed offsets of a group, by topic and partition. Empty if the group does not exist.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn group_offsets(&self, group: &str) -> Result<Vec<GroupOffset>, Error> {
        let request =
            OffsetFetchRequest::default().with_group_id(GroupId(text(group))).with_topics(None);
        let about = || format!("group {group}");
        let mut retry = self.retry();
        loop {
            let answered = self.ask_coordinator(group, &request).await.and_then(|response| {
                Error::check(response.error_code, None, about)?;
                Ok(response)
            });
            let response = match answered {
                Ok(response) => response,
                Err(why) => {
                    retry.pause(why).await?;
                    continue;
                }
            };
            let mut offsets = Vec::new();
            for topic in &response.topics {
                for one in &topic.partitions {
                    Error::check(one.error_code, None, about)?;
                    let (topic, partition) = (topic.name.to_string(), one.partition_index);
                    if one.committed_offset >= 0 {
                        offsets.push(GroupOffset {
                            topic,
                            partition,
                            offset: one.committed_offset,
                        });
                    }
                }
            }
            offsets.sort();
            return Ok(offsets);
        }
    }

    /// Commits offsets for a group without members.
    ///
    /// # Errors
    /// [`Error`]; `UNKNOWN_MEMBER_ID` if the group has members.
    pub async fn commit_offsets(
        &self,
        group: &str,
        topic: &str,
        offsets: &BTreeMap<i32, i64>,
    ) -> Result<(), Error> {
        let partition = |(index, offset): (&i32, &i64)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(*index)
                .with_committed_offset(*offset)
                .with_committed_metadata(Some(StrBytes::default()))
        };
        let topics = OffsetCommitRequestTopic::default()
            .with_name(TopicName(text(topic)))
            .with_partitions(offsets.iter().map(partition).collect());
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_topics(vec![topics]);
        let mut retry = self.retry();
        loop {
            let committed = self.ask_coordinator(group, &request).await.and_then(|response| {
                let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                for one in partitions {
                    let about = || format!("group {group}, {topic}/{}", one.partition_index);
                    Error::check(one.error_code, None, about)?;
                }
                Ok(())
            });
            match committed {
                Ok(()) => return Ok(()),
                Err(why) => retry.pause(why).await?,
            }
        }
    }

    /// Deletes a group and its committed offsets.
    ///
    /// # Errors
    /// [`Error`]; `NON_EMPTY_GROUP` if it has members, `GROUP_ID_NOT_FOUND` if it does not exist.
    pub async fn delete_group(&self, group: &str) -> Result<(), Error> {
        let request = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text(group))]);
        let mut retry = self.retry();
        loop {
            let deleted = self.ask_coordinator(group, &request).await.and_then(|response| {
                let code = response.results.first().map_or(0, |result| result.error_code);
                Error::check(code, None, || format!("group {group}"))
            });
            match deleted {
                Ok(()) => return Ok(()),
                Err(why) => retry.pause(why).await?,
            }
        }
    }
}
