//! The committed offsets of many groups.

use walrus_wire::{
    kafka_protocol::messages::{
        GroupId, OffsetFetchRequest, offset_fetch_request::OffsetFetchRequestGroup,
        offset_fetch_response::OffsetFetchResponseGroup,
    },
    share::{DescribeOffsetsRequest, GroupOffsets, WantedGroup},
};

use super::{Each, PartitionName};
use crate::{
    Client, Error,
    groups::{about, committed_offsets},
    topics::text,
};

/// The first version of OffsetFetch that names several groups. Kafka has it since 3.0.
const MANY_GROUPS: i16 = 8;
/// The first version of DescribeShareGroupOffsets that reports the lag.
const WITH_SHARE_LAG: i16 = 1;

/// Where a group continues in a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Commit {
    pub partition: PartitionName,
    pub offset: i64,
    /// The unfinished records of a share group; since Kafka 4.2.
    pub share_lag: Option<u64>,
}

impl Client {
    /// Whether [`Client::commits_of_each`] works at this broker. It sends no request if the broker
    /// is connected.
    ///
    /// # Errors
    /// The broker cannot be reached.
    pub async fn supports_many_groups(&self, node: i32) -> Result<bool, Error> {
        Ok(self.node(node).await?.supports::<OffsetFetchRequest>(MANY_GROUPS))
    }

    /// The committed offsets of groups that this broker coordinates.
    ///
    /// # Errors
    /// [`Error`], if the request fails as a whole.
    pub async fn commits_of_each(
        &self,
        node: i32,
        groups: &[&str],
    ) -> Result<Each<String, Vec<Commit>>, Error> {
        let mut request = OffsetFetchRequest::default();
        for group in groups {
            let wanted = OffsetFetchRequestGroup::default().with_group_id(GroupId(text(group)));
            request.groups.push(wanted.with_topics(None));
        }
        let connection = self.node(node).await?;
        let mut pending = connection.begin_in(MANY_GROUPS, &request, self.limits().answer).await?;
        let response = pending.response().await?;
        let each = response.groups.iter().map(|group| (group.group_id.to_string(), commits(group)));
        Ok(each.collect())
    }

    /// The same for one group, which all versions of Kafka support.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn commits_of_one(&self, node: i32, group: &str) -> Result<Vec<Commit>, Error> {
        let request =
            OffsetFetchRequest::default().with_group_id(GroupId(text(group))).with_topics(None);
        let response = self.ask_node(node, &request, self.limits().answer).await?;
        Error::check(response.error_code, None, || about(group))?;
        let commits = committed_offsets(group, &response)?.into_iter().map(|committed| Commit {
            partition: PartitionName { topic: committed.topic, index: committed.partition },
            offset: committed.offset,
            share_lag: None,
        });
        Ok(commits.collect())
    }

    /// The start offsets of share groups that this broker coordinates.
    ///
    /// # Errors
    /// [`Error`], if the request fails as a whole.
    pub async fn starts_of_each(
        &self,
        node: i32,
        groups: &[&str],
    ) -> Result<Each<String, Vec<Commit>>, Error> {
        let wanted = |group: &&str| WantedGroup { group: (*group).to_owned(), topics: None };
        let request = DescribeOffsetsRequest { groups: groups.iter().map(wanted).collect() };
        let connection = self.node(node).await?;
        let has_lag = connection.version::<DescribeOffsetsRequest>()? >= WITH_SHARE_LAG;
        let response = connection.ask(&request, self.limits().answer).await?;
        Ok(response.groups.iter().map(|one| (one.group.clone(), starts(one, has_lag))).collect())
    }
}

fn commits(group: &OffsetFetchResponseGroup) -> Result<Vec<Commit>, Error> {
    let about = || about(&group.group_id);
    Error::check(group.error_code, None, about)?;
    let mut commits = Vec::new();
    for topic in &group.topics {
        for partition in &topic.partitions {
            Error::check(partition.error_code, None, about)?;
            if partition.committed_offset >= 0 {
                commits.push(Commit {
                    partition: PartitionName::new(&topic.name, partition.partition_index),
                    offset: partition.committed_offset,
                    share_lag: None,
                });
            }
        }
    }
    Ok(commits)
}

fn starts(group: &GroupOffsets, has_lag: bool) -> Result<Vec<Commit>, Error> {
    let about = || about(&group.group);
    Error::check(group.error_code, group.error_message.as_deref(), about)?;
    let mut commits = Vec::new();
    for topic in &group.topics {
        for partition in &topic.partitions {
            Error::check(partition.error_code, partition.error_message.as_deref(), about)?;
            if partition.start.0 >= 0 {
                commits.push(Commit {
                    partition: PartitionName::new(&topic.name, partition.index),
                    offset: partition.start.0,
                    share_lag: if has_lag { u64::try_from(partition.lag).ok() } else { None },
                });
            }
        }
    }
    Ok(commits)
}
