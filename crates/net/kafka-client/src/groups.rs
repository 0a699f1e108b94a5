//! Groups and their committed offsets.
//!
//! A share group has a start offset for each partition instead, with requests of its own. The
//! methods here return and accept both kinds, so a caller need not know the kind of a group.

use std::collections::BTreeMap;

use walrus_wire::{
    kafka_protocol::messages::{
        AlterShareGroupOffsetsRequest, DeleteGroupsRequest, DescribeConfigsRequest,
        DescribeGroupsRequest, GroupId, ListGroupsRequest, OffsetCommitRequest,
        OffsetDeleteRequest, OffsetFetchRequest, OffsetFetchResponse, TopicName,
        alter_share_group_offsets_request::{
            AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
        },
        describe_configs_request::DescribeConfigsResource,
        offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
        offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
    },
    share::{DescribeOffsetsRequest, WantedGroup},
};

use crate::{
    ResponseError,
    client::Client,
    error::Error,
    topics::{Config, text},
};

/// The first version of OffsetFetch with `require_stable`.
const OFFSET_FETCH_STABLE: i16 = 7;
/// The state of a group without members.
const EMPTY: &str = "Empty";
/// The state of a group that the coordinator does not know.
pub(crate) const DEAD: &str = "Dead";
/// Kafka's code for a group as a resource with configs.
const GROUP_RESOURCE: i8 = 32;
/// Kafka's code for the source of a config that is set on its group.
const SET_ON_GROUP: i8 = 8;

/// The committed offset of a group for a partition.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupOffset {
    pub topic: String,
    pub partition: i32,
    /// The next offset that the group will read.
    pub offset: i64,
    /// The text that the consumer has committed with the offset.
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
    /// `consumer`, `connect` and so on; empty if the group never had members.
    pub protocol_type: String,
    /// Kafka's name of the state; empty before Kafka 2.6.
    pub state: String,
    /// Also true if the cluster does not report the state of the group.
    pub has_members: bool,
}

impl ListedGroup {
    /// Whether group configs apply to it. Classic groups have none.
    pub fn has_configs(&self) -> bool {
        !matches!(self.kind.as_str(), "" | "classic")
    }
}

impl Client {
    /// The groups of all nodes.
    ///
    /// # Errors
    /// [`Error`], of the first node that has one.
    pub async fn groups(&self) -> Result<Vec<ListedGroup>, Error> {
        let mut groups = Vec::new();
        for node in self.nodes().await?.into_keys() {
            groups.extend(self.groups_of(node).await?);
        }
        Ok(groups)
    }

    /// The groups that a node coordinates, from one request.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn groups_of(&self, node: i32) -> Result<Vec<ListedGroup>, Error> {
        let response =
            self.ask_node(node, &ListGroupsRequest::default(), self.limits().answer).await?;
        Error::check(response.error_code, None, || format!("the groups of node {node}"))?;
        let groups = response.groups.iter().map(|group| ListedGroup {
            name: group.group_id.to_string(),
            kind: group.group_type.to_lowercase(),
            protocol_type: group.protocol_type.to_string(),
            state: group.group_state.to_string(),
            has_members: !matches!(group.group_state.as_str(), EMPTY | DEAD),
        });
        Ok(groups.collect())
    }

    /// Whether a group of any kind has members. False if it does not exist.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn has_members(&self, group: &str) -> Result<bool, Error> {
        let coordinator = self.coordinator(group).await?;
        let request = DescribeGroupsRequest::default().with_groups(vec![GroupId(text(group))]);
        let response = self.ask_node(coordinator, &request, self.limits().answer).await?;
        let described = response.groups.first().ok_or_else(|| Error::missing(about(group)))?;
        Error::check(described.error_code, None, || about(group))?;
        match described.group_state.as_str() {
            EMPTY => Ok(false),
            // DescribeGroups knows only classic groups, but ListGroups has all kinds.
            DEAD => {
                let groups = self.groups_of(coordinator).await?;
                Ok(groups.iter().any(|listed| listed.name == group && listed.has_members))
            }
            _ => Ok(true),
        }
    }

    /// All group configs that the cluster knows, with their values for one group. Empty if the
    /// cluster has no group configs, as Kafka before 4.0.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn group_configs(&self, group: &str) -> Result<Vec<Config>, Error> {
        let resource = DescribeConfigsResource::default()
            .with_resource_type(GROUP_RESOURCE)
            .with_resource_name(text(group))
            .with_configuration_keys(None);
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let response = self.ask_any(&request).await?;
        let result = response.results.first().ok_or_else(|| Error::missing(about(group)))?;
        if result.error_code == ResponseError::InvalidRequest.code() {
            return Ok(Vec::new());
        }
        Error::check(result.error_code, result.error_message.as_deref(), || about(group))?;
        let configs = result.configs.iter().map(|config| Config {
            name: config.name.to_string(),
            value: config.value.as_ref().map(ToString::to_string),
            is_set: config.config_source == SET_ON_GROUP,
        });
        Ok(configs.collect())
    }

    /// All committed offsets of a group, by topic and partition. Empty if the group does not exist.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn group_offsets(&self, group: &str) -> Result<Vec<GroupOffset>, Error> {
        self.offsets_of_group(group, false).await
    }

    /// Like [`Client::group_offsets`]. With `stable`, it fails while an open transaction has
    /// offsets of the group, provided that the coordinator supports this check.
    ///
    /// # Errors
    /// [`Error`]; `UNSTABLE_OFFSET_COMMIT` for such a transaction.
    pub async fn offsets_of_group(
        &self,
        group: &str,
        stable: bool,
    ) -> Result<Vec<GroupOffset>, Error> {
        let require_stable = stable && self.supports_stable_offsets(group).await?;
        let request = OffsetFetchRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_topics(None)
            .with_require_stable(require_stable);
        let mut retry = self.retry();
        let mut offsets = loop {
            let response = match self.fetch_offsets_once(group, &request).await {
                Ok(response) => response,
                Err(why) => {
                    retry.pause(why).await?;
                    continue;
                }
            };
            // The error of a partition is not retried, because a transaction may stay open for
            // long.
            let committed = committed_offsets(group, &response)?;
            if !committed.is_empty() {
                break committed;
            }
            // OffsetFetch returns nothing for a share group.
            match self.start_offsets(group).await {
                Ok(starts) => break starts,
                Err(why) => retry.pause(why).await?,
            }
        };
        offsets.sort();
        Ok(offsets)
    }

    async fn supports_stable_offsets(&self, group: &str) -> Result<bool, Error> {
        let coordinator = self.coordinator(group).await?;
        let connection = self.node(coordinator).await?;
        Ok(connection.supports::<OffsetFetchRequest>(OFFSET_FETCH_STABLE))
    }

    async fn fetch_offsets_once(
        &self,
        group: &str,
        request: &OffsetFetchRequest,
    ) -> Result<OffsetFetchResponse, Error> {
        let response = self.ask_coordinator(group, request).await?;
        Error::check(response.error_code, None, || about(group))?;
        Ok(response)
    }

    /// The start offsets of a share group. Empty for any other group.
    async fn start_offsets(&self, group: &str) -> Result<Vec<GroupOffset>, Error> {
        let request = DescribeOffsetsRequest {
            groups: vec![WantedGroup { group: group.to_owned(), topics: None }],
        };
        let response = match self.ask_coordinator(group, &request).await {
            // A cluster that lacks the request has no share groups.
            Err(Error::Version { .. }) => return Ok(Vec::new()),
            other => other?,
        };
        let about = || about(group);
        let mut offsets = Vec::new();
        for described in &response.groups {
            let is_no_share_group = matches!(
                ResponseError::try_from_code(described.error_code),
                Some(ResponseError::UnsupportedVersion | ResponseError::GroupIdNotFound)
            );
            if is_no_share_group {
                continue;
            }
            Error::check(described.error_code, described.error_message.as_deref(), about)?;
            for topic in &described.topics {
                for partition in &topic.partitions {
                    Error::check(partition.error_code, partition.error_message.as_deref(), about)?;
                    offsets.push(GroupOffset {
                        topic: topic.name.clone(),
                        partition: partition.index,
                        offset: partition.start.0,
                        metadata: String::new(),
                        is_of_queue: true,
                    });
                }
            }
        }
        // A partition that the group has not started to read has -1.
        offsets.retain(|start| start.offset >= 0);
        Ok(offsets)
    }

    /// Commits offsets of one topic, by partition, for a group without members.
    ///
    /// # Errors
    /// [`Error`]; `UNKNOWN_MEMBER_ID` if the group has members.
    pub async fn commit_offsets(
        &self,
        group: &str,
        topic: &str,
        offsets: &BTreeMap<i32, i64>,
    ) -> Result<(), Error> {
        let offsets = offsets.iter().map(|(&partition, &offset)| GroupOffset {
            topic: topic.to_owned(),
            partition,
            offset,
            metadata: String::new(),
            is_of_queue: false,
        });
        self.commit(group, &offsets.collect::<Vec<_>>()).await
    }

    /// Commits offsets of several topics for a group without members. They must be sorted by topic.
    ///
    /// # Errors
    /// [`Error`]; `UNKNOWN_MEMBER_ID` if the group has members.
    pub async fn commit(&self, group: &str, offsets: &[GroupOffset]) -> Result<(), Error> {
        if offsets.iter().any(|offset| offset.is_of_queue) {
            return self.set_start_offsets(group, offsets).await;
        }
        let request = commit_request(group, offsets);
        let mut retry = self.retry();
        while let Err(why) = self.commit_once(group, &request).await {
            // A share group rejects a commit with this error.
            if why.code() == Some(ResponseError::GroupIdNotFound) {
                return self.set_start_offsets(group, offsets).await;
            }
            retry.pause(why).await?;
        }
        Ok(())
    }

    async fn commit_once(&self, group: &str, request: &OffsetCommitRequest) -> Result<(), Error> {
        let response = self.ask_coordinator(group, request).await?;
        for topic in &response.topics {
            let name = topic.name.as_str();
            for partition in &topic.partitions {
                let about = || format!("group {group}, {name}/{}", partition.partition_index);
                Error::check(partition.error_code, None, about)?;
            }
        }
        Ok(())
    }

    /// Sets the start offsets of a share group. The request is sent once.
    async fn set_start_offsets(&self, group: &str, offsets: &[GroupOffset]) -> Result<(), Error> {
        let response = self.ask_coordinator(group, &start_offsets_request(group, offsets)).await?;
        let about = || about(group);
        Error::check(response.error_code, response.error_message.as_deref(), about)?;
        for partition in response.responses.iter().flat_map(|topic| &topic.partitions) {
            Error::check(partition.error_code, partition.error_message.as_deref(), about)?;
        }
        Ok(())
    }

    /// Deletes these committed offsets of a group. They must be sorted by topic.
    ///
    /// # Errors
    /// [`Error`]; `GROUP_SUBSCRIBED_TO_TOPIC` if a member reads one of the topics. The offsets of
    /// the other topics are deleted then.
    pub async fn delete_offsets(&self, group: &str, offsets: &[GroupOffset]) -> Result<(), Error> {
        let mut request = OffsetDeleteRequest::default().with_group_id(GroupId(text(group)));
        for of_topic in offsets.chunk_by(|one, next| one.topic == next.topic) {
            let name = TopicName(text(&of_topic[0].topic));
            let mut topic = OffsetDeleteRequestTopic::default().with_name(name);
            for offset in of_topic {
                let partition = OffsetDeleteRequestPartition::default();
                topic.partitions.push(partition.with_partition_index(offset.partition));
            }
            request.topics.push(topic);
        }
        let mut retry = self.retry();
        while let Err(why) = self.delete_offsets_once(group, &request).await {
            retry.pause(why).await?;
        }
        Ok(())
    }

    async fn delete_offsets_once(
        &self,
        group: &str,
        request: &OffsetDeleteRequest,
    ) -> Result<(), Error> {
        let response = self.ask_coordinator(group, request).await?;
        Error::check(response.error_code, None, || about(group))?;
        for topic in &response.topics {
            let name = topic.name.as_str();
            for partition in &topic.partitions {
                let about = || format!("group {group}, {name}/{}", partition.partition_index);
                Error::check(partition.error_code, None, about)?;
            }
        }
        Ok(())
    }

    /// Deletes a group and its committed offsets.
    ///
    /// # Errors
    /// [`Error`]; `NON_EMPTY_GROUP` if it has members, `GROUP_ID_NOT_FOUND` if it does not exist.
    pub async fn delete_group(&self, group: &str) -> Result<(), Error> {
        let mut retry = self.retry();
        while let Err(why) = self.delete_group_once(group).await {
            retry.pause(why).await?;
        }
        Ok(())
    }

    async fn delete_group_once(&self, group: &str) -> Result<(), Error> {
        let request = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text(group))]);
        let response = self.ask_coordinator(group, &request).await?;
        let code = response.results.first().map_or(0, |result| result.error_code);
        Error::check(code, None, || about(group))
    }
}

/// The offsets in a response, without the partitions for which the group has committed none.
pub(crate) fn committed_offsets(
    group: &str,
    response: &OffsetFetchResponse,
) -> Result<Vec<GroupOffset>, Error> {
    let mut offsets = Vec::new();
    for topic in &response.topics {
        for partition in &topic.partitions {
            Error::check(partition.error_code, None, || about(group))?;
            if partition.committed_offset < 0 {
                continue;
            }
            offsets.push(GroupOffset {
                topic: topic.name.to_string(),
                partition: partition.partition_index,
                offset: partition.committed_offset,
                metadata: partition.metadata.as_deref().unwrap_or_default().to_owned(),
                is_of_queue: false,
            });
        }
    }
    Ok(offsets)
}

fn commit_request(group: &str, offsets: &[GroupOffset]) -> OffsetCommitRequest {
    let partition = |offset: &GroupOffset| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(offset.partition)
            .with_committed_offset(offset.offset)
            .with_committed_metadata(Some(text(&offset.metadata)))
    };
    let topics = by_topic(offsets).map(|(name, offsets)| {
        OffsetCommitRequestTopic::default()
            .with_name(name)
            .with_partitions(offsets.iter().map(partition).collect())
    });
    OffsetCommitRequest::default().with_group_id(GroupId(text(group))).with_topics(topics.collect())
}

fn start_offsets_request(group: &str, offsets: &[GroupOffset]) -> AlterShareGroupOffsetsRequest {
    let partition = |offset: &GroupOffset| {
        AlterShareGroupOffsetsRequestPartition::default()
            .with_partition_index(offset.partition)
            .with_start_offset(offset.offset)
    };
    let topics = by_topic(offsets).map(|(name, offsets)| {
        AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(name)
            .with_partitions(offsets.iter().map(partition).collect())
    });
    AlterShareGroupOffsetsRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(topics.collect())
}

/// Each topic with its offsets, which have to be next to each other.
fn by_topic(offsets: &[GroupOffset]) -> impl Iterator<Item = (TopicName, &[GroupOffset])> {
    let topics = offsets.chunk_by(|left, right| left.topic == right.topic);
    topics.map(|offsets| (TopicName(text(&offsets[0].topic)), offsets))
}

/// The subject of an error.
pub(crate) fn about(group: &str) -> String {
    format!("group {group}")
}
