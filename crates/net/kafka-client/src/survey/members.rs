//! The members of many groups. Each kind of group has a request of its own.

use walrus_wire::kafka_protocol::messages::{
    ConsumerGroupDescribeRequest, DescribeGroupsRequest, GroupId, ShareGroupDescribeRequest,
    StreamsGroupDescribeRequest, consumer_group_describe_response as consumer,
    describe_groups_response as classic, share_group_describe_response as share,
    streams_group_describe_response as streams,
};

use super::{Each, PartitionName};
use crate::{
    Client, Error, ListedGroup, ResponseError,
    groups::{DEAD, about},
    topics::text,
};

/// The protocol of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupKind {
    Classic,
    Consumer,
    Share,
    Streams,
}

impl GroupKind {
    pub const ALL: [Self; 4] = [Self::Classic, Self::Consumer, Self::Share, Self::Streams];

    pub fn of(group: &ListedGroup) -> Self {
        match group.kind.as_str() {
            "consumer" => Self::Consumer,
            "share" => Self::Share,
            "streams" => Self::Streams,
            _ => Self::Classic,
        }
    }
}

/// A group with its members.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Membership {
    /// Kafka's name of the state.
    pub state: String,
    /// The assignor; empty if the coordinator names none.
    pub protocol: String,
    /// Kafka does not report the generation of a classic group.
    pub epoch: Option<i32>,
    pub members: Vec<Member>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Member {
    pub id: String,
    pub instance: Option<String>,
    pub client_id: String,
    pub host: String,
    pub partitions: Vec<PartitionName>,
}

impl Client {
    /// Describes groups of one kind that this broker coordinates.
    ///
    /// # Errors
    /// [`Error`], if the request fails as a whole.
    pub async fn members_of_each(
        &self,
        node: i32,
        kind: GroupKind,
        groups: &[&str],
    ) -> Result<Each<String, Membership>, Error> {
        let ids = groups.iter().map(|group| GroupId(text(group))).collect();
        let within = self.limits().answer;
        Ok(match kind {
            GroupKind::Classic => {
                let request = DescribeGroupsRequest::default().with_groups(ids);
                let groups = self.ask_node(node, &request, within).await?.groups;
                groups.iter().map(|one| (one.group_id.to_string(), of_classic(one))).collect()
            }
            GroupKind::Consumer => {
                let request = ConsumerGroupDescribeRequest::default().with_group_ids(ids);
                let groups = self.ask_node(node, &request, within).await?.groups;
                groups.iter().map(|one| (one.group_id.to_string(), of_consumer(one))).collect()
            }
            GroupKind::Share => {
                let request = ShareGroupDescribeRequest::default().with_group_ids(ids);
                let groups = self.ask_node(node, &request, within).await?.groups;
                groups.iter().map(|one| (one.group_id.to_string(), of_share(one))).collect()
            }
            GroupKind::Streams => {
                let request = StreamsGroupDescribeRequest::default().with_group_ids(ids);
                let groups = self.ask_node(node, &request, within).await?.groups;
                groups.iter().map(|one| (one.group_id.to_string(), of_streams(one))).collect()
            }
        })
    }
}

fn of_classic(group: &classic::DescribedGroup) -> Result<Membership, Error> {
    let about = || about(&group.group_id);
    Error::check(group.error_code, None, about)?;
    // The group was deleted after it was listed, or has changed to another protocol.
    if group.group_state.as_str() == DEAD {
        Error::check(ResponseError::GroupIdNotFound.code(), None, about)?;
    }
    let mut members = Vec::new();
    for member in &group.members {
        // The assignments of other protocols, such as that of Connect, have other formats.
        let assigned = match group.protocol_type.as_str() {
            "consumer" => walrus_wire::subscription::partitions(&member.member_assignment),
            _ => None,
        };
        let mut partitions = Vec::new();
        for (topic, index) in assigned.unwrap_or_default() {
            partitions.extend(named(&topic, &[index]));
        }
        members.push(Member {
            id: member.member_id.to_string(),
            instance: member.group_instance_id.as_ref().map(ToString::to_string),
            client_id: member.client_id.to_string(),
            host: member.client_host.to_string(),
            partitions,
        });
    }
    let state = group.group_state.to_string();
    Ok(Membership { state, protocol: group.protocol_data.to_string(), epoch: None, members })
}

fn of_consumer(group: &consumer::DescribedGroup) -> Result<Membership, Error> {
    Error::check(group.error_code, group.error_message.as_deref(), || about(&group.group_id))?;
    let members = group.members.iter().map(|member| {
        let topics = member.assignment.topic_partitions.iter();
        Member {
            id: member.member_id.to_string(),
            instance: member.instance_id.as_ref().map(ToString::to_string),
            client_id: member.client_id.to_string(),
            host: member.client_host.to_string(),
            partitions: topics.flat_map(|one| named(&one.topic_name, &one.partitions)).collect(),
        }
    });
    Ok(Membership {
        state: group.group_state.to_string(),
        protocol: group.assignor_name.to_string(),
        epoch: Some(group.group_epoch),
        members: members.collect(),
    })
}

fn of_share(group: &share::DescribedGroup) -> Result<Membership, Error> {
    Error::check(group.error_code, group.error_message.as_deref(), || about(&group.group_id))?;
    let members = group.members.iter().map(|member| {
        let topics = member.assignment.topic_partitions.iter();
        Member {
            id: member.member_id.to_string(),
            instance: None,
            client_id: member.client_id.to_string(),
            host: member.client_host.to_string(),
            partitions: topics.flat_map(|one| named(&one.topic_name, &one.partitions)).collect(),
        }
    });
    Ok(Membership {
        state: group.group_state.to_string(),
        protocol: group.assignor_name.to_string(),
        epoch: Some(group.group_epoch),
        members: members.collect(),
    })
}

fn of_streams(group: &streams::DescribedGroup) -> Result<Membership, Error> {
    Error::check(group.error_code, group.error_message.as_deref(), || about(&group.group_id))?;
    let subtopologies = group.topology.as_ref().and_then(|all| all.subtopologies.as_deref());
    let members = group.members.iter().map(|member| Member {
        id: member.member_id.to_string(),
        instance: member.instance_id.as_ref().map(ToString::to_string),
        client_id: member.client_id.to_string(),
        host: member.client_host.to_string(),
        partitions: read_by(&member.assignment.active_tasks, subtopologies.unwrap_or_default()),
    });
    Ok(Membership {
        state: group.group_state.to_string(),
        protocol: String::new(),
        epoch: Some(group.group_epoch),
        members: members.collect(),
    })
}

/// A task reads the partition with its number of each source topic of its subtopology.
fn read_by(
    tasks: &[streams::TaskIds],
    subtopologies: &[streams::Subtopology],
) -> Vec<PartitionName> {
    /// Topics and tasks multiply, so a small response could otherwise take much memory.
    const PARTITIONS_MAX: usize = 10_000;
    let mut partitions = Vec::new();
    for task in tasks {
        let is_own = |one: &&streams::Subtopology| one.subtopology_id == task.subtopology_id;
        let Some(subtopology) = subtopologies.iter().find(is_own) else { continue };
        let internal = subtopology.repartition_source_topics.iter().map(|topic| &topic.name);
        for topic in subtopology.source_topics.iter().chain(internal) {
            let room = PARTITIONS_MAX - partitions.len();
            partitions.extend(named(topic, &task.partitions).take(room));
        }
    }
    partitions
}

/// Clients write the assignments, and each partition gets a copy of the name. So a name that no
/// topic can have is dropped.
fn named<'a>(topic: &'a str, indexes: &'a [i32]) -> impl Iterator<Item = PartitionName> + 'a {
    let indexes = if walrus_admin_api::topic::name(topic).is_ok() { indexes } else { &[] };
    indexes.iter().map(move |index| PartitionName::new(topic, *index))
}
