//! The committed offsets of groups: OffsetFetch, OffsetCommit and DeleteGroups.

use std::collections::BTreeMap;

use walrus_wire::kafka_protocol::messages::{
    DeleteGroupsRequest, DescribeGroupsRequest, GroupId, ListGroupsRequest, OffsetCommitRequest,
    OffsetFetchRequest, TopicName,
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
};

use crate::{client::Client, error::Error, topics::text};

/// The committed offset of a group for a partition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupOffset {
    pub topic: String,
    pub partition: i32,
    /// The next offset that the group will read.
    pub offset: i64,
    pub metadata: String,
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
        let (node, about) = (self.coordinator(group).await?, || format!("group {group}"));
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
                    let (topic, partition) = (topic.name.to_string(), one.partition_index);
                    if one.committed_offset >= 0 {
                        offsets.push(GroupOffset {
                            topic,
                            partition,
                            offset: one.committed_offset,
                            metadata: one.metadata.as_deref().unwrap_or_default().to_owned(),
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
        let each = offsets.iter().map(|(&partition, &offset)| GroupOffset {
            topic: topic.to_owned(),
            partition,
            offset,
            metadata: String::new(),
        });
        self.commit(group, &each.collect::<Vec<_>>()).await
    }

    /// The same for offsets of several topics, which are sorted.
    pub async fn commit(&self, group: &str, offsets: &[GroupOffset]) -> Result<(), Error> {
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
