//! The committed offsets of groups: OffsetFetch, OffsetCommit and DeleteGroups.

use std::collections::BTreeMap;

use walrus_wire::{
    kafka_protocol::messages::{
        AlterShareGroupOffsetsRequest, DeleteGroupsRequest, DescribeGroupsRequest, GroupId,
        ListGroupsRequest, OffsetCommitRequest, OffsetFetchRequest, TopicName,
        alter_share_group_offsets_request::{
            AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
        },
        offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    },
    share::{DescribeOffsetsRequest, WantedGroup},
};

use crate::{ResponseError, client::Client, error::Error, topics::text};

/// The committed offset of a group for a partition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupOffset {
    pub topic: String,
    pub partition: i32,
    /// The next offset that the group will read.
    pub offset: i64,
    pub metadata: String,
    /// Whether it is the start offset of a share group.
    pub is_of_queue: bool,
}

/// A group in the list of all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedGroup {
    pub name: String,
    /// `classic`, `consumer`, `share` or `streams`; empty before Kafka 3.8.
    pub kind: String,
    /// Also true if the cluster does not say.
    pub has_members: bool,
}

impl Client {
    /// The groups of all nodes.
    pub async fn groups(&self) -> Result<Vec<ListedGroup>, Error> {
        let mut all = Vec::new();
        for node in self.nodes().await?.into_keys() {
            all.extend(self.groups_of(node).await?);
        }
        Ok(all)
    }

    async fn groups_of(&self, node: i32) -> Result<Vec<ListedGroup>, Error> {
        let response =
            self.ask_node(node, &ListGroupsRequest::default(), self.limits().answer).await?;
        Error::check(response.error_code, None, || format!("the groups of node {node}"))?;
        let each = response.groups.iter().map(|it| ListedGroup {
            name: it.group_id.to_string(),
            kind: it.group_type.to_lowercase(),
            has_members: !["Empty", "Dead"].contains(&it.group_state.as_str()),
        });
        Ok(each.collect())
    }

    pub async fn has_members(&self, group: &str) -> Result<bool, Error> {
        let node = self.coordinator(group).await?;
        let about = || format!("group {group}");
        let request = DescribeGroupsRequest::default().with_groups(vec![GroupId(text(group))]);
        let response = self.ask_node(node, &request, self.limits().answer).await?;
        let found = response.groups.first().ok_or_else(|| Error::missing(about()))?;
        Error::check(found.error_code, None, about)?;
        if found.group_state.as_str() != "Dead" {
            return Ok(found.group_state.as_str() != "Empty");
        }
        // That request knows only classic groups.
        Ok(self.groups_of(node).await?.iter().any(|it| it.name == group && it.has_members))
    }

    /// All committed offsets of a group, by topic and partition. Empty if the group does not exist.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn group_offsets(&self, group: &str) -> Result<Vec<GroupOffset>, Error> {
        self.offsets_of_group(group, false).await
    }

    /// The same. With `stable` it fails while an open transaction has offsets of the group.
    pub async fn offsets_of_group(
        &self,
        group: &str,
        stable: bool,
    ) -> Result<Vec<GroupOffset>, Error> {
        let stable = stable
            && self.node(self.coordinator(group).await?).await?.supports::<OffsetFetchRequest>(7);
        let request = OffsetFetchRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_topics(None)
            .with_require_stable(stable);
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
                    let topic = topic.name.to_string();
                    let partition = one.partition_index;
                    if one.committed_offset >= 0 {
                        offsets.push(GroupOffset {
                            topic,
                            partition,
                            offset: one.committed_offset,
                            metadata: one.metadata.as_deref().unwrap_or_default().to_owned(),
                            is_of_queue: false,
                        });
                    }
                }
            }
            if offsets.is_empty() {
                match self.starts(group).await {
                    Ok(starts) => offsets = starts,
                    Err(why) => {
                        retry.pause(why).await?;
                        continue;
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
        let each = offsets.iter().map(|(&partition, &offset)| GroupOffset {
            topic: topic.to_owned(),
            partition,
            offset,
            metadata: String::new(),
            is_of_queue: false,
        });
        self.commit(group, &each.collect::<Vec<_>>()).await
    }

    /// The same for offsets of several topics, which are sorted.
    pub async fn commit(&self, group: &str, offsets: &[GroupOffset]) -> Result<(), Error> {
        if offsets.iter().any(|it| it.is_of_queue) {
            return self.set_starts(group, offsets).await;
        }
        let partition = |one: &GroupOffset| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(one.partition)
                .with_committed_offset(one.offset)
                .with_committed_metadata(Some(text(&one.metadata)))
        };
        let topics = offsets.chunk_by(|a, b| a.topic == b.topic).map(|some| {
            OffsetCommitRequestTopic::default()
                .with_name(TopicName(text(&some[0].topic)))
                .with_partitions(some.iter().map(partition).collect())
        });
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_topics(topics.collect());
        let mut retry = self.retry();
        loop {
            let committed = self.ask_coordinator(group, &request).await.and_then(|response| {
                let partitions = response
                    .topics
                    .iter()
                    .flat_map(|it| it.partitions.iter().map(|one| (it.name.as_str(), one)));
                for (topic, one) in partitions {
                    let about = || format!("group {group}, {topic}/{}", one.partition_index);
                    Error::check(one.error_code, None, about)?;
                }
                Ok(())
            });
            match committed {
                Ok(()) => return Ok(()),
                // That is how a share group refuses a commit.
                Err(why) if why.code() == Some(ResponseError::GroupIdNotFound) => {
                    return self.set_starts(group, offsets).await;
                }
                Err(why) => retry.pause(why).await?,
            }
        }
    }

    /// Empty unless it is a share group.
    async fn starts(&self, group: &str) -> Result<Vec<GroupOffset>, Error> {
        let request = DescribeOffsetsRequest {
            groups: vec![WantedGroup { group: group.to_owned(), topics: None }],
        };
        let response = match self.ask_coordinator(group, &request).await {
            Err(Error::Version { .. }) => return Ok(Vec::new()),
            other => other?,
        };
        let mut all = Vec::new();
        let about = || format!("group {group}");
        let has_none =
            [ResponseError::UnsupportedVersion, ResponseError::GroupIdNotFound].map(|it| it.code());
        for found in response.groups.iter().filter(|it| !has_none.contains(&it.error_code)) {
            Error::check(found.error_code, found.error_message.as_deref(), about)?;
            for (topic, it) in found
                .topics
                .iter()
                .flat_map(|topic| topic.partitions.iter().map(|it| (&topic.name, it)))
            {
                Error::check(it.error_code, it.error_message.as_deref(), about)?;
                all.push(GroupOffset {
                    topic: topic.clone(),
                    partition: it.index,
                    offset: it.start.0,
                    metadata: String::new(),
                    is_of_queue: true,
                });
            }
        }
        all.retain(|it| it.offset >= 0);
        Ok(all)
    }

    async fn set_starts(&self, group: &str, offsets: &[GroupOffset]) -> Result<(), Error> {
        let topics = offsets.chunk_by(|a, b| a.topic == b.topic).map(|some| {
            let partitions = some.iter().map(|it| {
                AlterShareGroupOffsetsRequestPartition::default()
                    .with_partition_index(it.partition)
                    .with_start_offset(it.offset)
            });
            AlterShareGroupOffsetsRequestTopic::default()
                .with_topic_name(TopicName(text(&some[0].topic)))
                .with_partitions(partitions.collect())
        });
        let request = AlterShareGroupOffsetsRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_topics(topics.collect());
        let response = self.ask_coordinator(group, &request).await?;
        let about = || format!("group {group}");
        Error::check(response.error_code, response.error_message.as_deref(), about)?;
        response
            .responses
            .iter()
            .flat_map(|it| &it.partitions)
            .try_for_each(|it| Error::check(it.error_code, it.error_message.as_deref(), about))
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
