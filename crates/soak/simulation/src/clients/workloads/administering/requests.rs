//! The requests that make, remove and describe each kind of object. Each function makes one attempt.

use std::collections::BTreeMap;

use bytes::Bytes;
use walrus_wire::kafka_protocol::messages::{
    AlterClientQuotasRequest, AlterConfigsRequest, AlterShareGroupOffsetsRequest,
    AlterUserScramCredentialsRequest, CreatePartitionsRequest, DeleteGroupsRequest,
    DeleteShareGroupOffsetsRequest, DescribeClientQuotasRequest, DescribeConfigsRequest,
    DescribeUserScramCredentialsRequest, GroupId, IncrementalAlterConfigsRequest,
    OffsetDeleteRequest,
    alter_client_quotas_request::{EntityData, EntryData, OpData},
    alter_configs_request,
    alter_share_group_offsets_request::{
        AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
    },
    alter_user_scram_credentials_request::{ScramCredentialDeletion, ScramCredentialUpsertion},
    create_partitions_request::CreatePartitionsTopic,
    delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic,
    describe_client_quotas_request::ComponentData,
    describe_configs_request::DescribeConfigsResource,
    describe_user_scram_credentials_request::UserName,
    incremental_alter_configs_request,
    offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
};

use crate::clients::{
    connection::{text, topic_name},
    error::{Error, only},
    offsets::{Committer, Position, commit_offsets, committed_offsets, queue_start},
    session::{ANSWER_MAX, Session, Target},
};

const TOPIC_CONFIG: Config = Config { resource_type: 2, key: "max.message.bytes", value: "65536" };
const GROUP_CONFIG: Config =
    Config { resource_type: 32, key: "share.delivery.count.limit", value: "7" };
const GROWN_PARTITIONS: u8 = 2;
/// The operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;
const QUOTA_ENTITY: &str = "client-id";
const QUOTA_KEY: &str = "producer_byte_rate";
const QUOTA_RATE: f64 = 1e6;
const SCRAM_SHA_256: i8 = 1;
const SCRAM_ITERATIONS: i32 = 4_096;

type Done = Result<(), Error>;

struct Config {
    resource_type: i8,
    key: &'static str,
    value: &'static str,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Subject {
    /// A further partition of a new topic.
    Partitions,
    /// A config of a new topic.
    TopicConfig,
    GroupConfig,
    Quota,
    User,
    /// A committed offset, which OffsetDelete removes.
    Offset,
    /// A committed offset, which DeleteGroups removes.
    Group,
    /// The start offset of a share group.
    Queue,
}

#[derive(Debug)]
pub(super) struct Object {
    pub(super) subject: Subject,
    /// The name of the topic, group, client or user.
    pub(super) name: String,
    /// The empty topic in which a group gets the offset 0.
    pub(super) topic: String,
    /// The node that got the last request to set the config. Another node gets its removal.
    pub(super) set_through: Option<i32>,
}

impl Subject {
    pub(super) const fn is_removable(self) -> bool {
        !matches!(self, Self::Partitions)
    }
}

impl Object {
    pub(super) async fn make(&mut self, session: &mut Session) -> Done {
        match self.subject {
            Subject::Partitions => self.add_partition(session).await,
            Subject::TopicConfig => {
                let node = self.node_to_set(session).await?;
                self.replace_configs(session, node, &TOPIC_CONFIG, SET).await
            }
            Subject::GroupConfig => {
                let node = self.node_to_set(session).await?;
                self.alter_config(session, node, &GROUP_CONFIG, SET).await
            }
            Subject::Quota => {
                self.alter_quota(session, OpData::default().with_value(QUOTA_RATE)).await
            }
            Subject::User => self.set_password(session).await,
            Subject::Offset | Subject::Group => {
                let committer = Committer::outside(&self.name);
                let positions = BTreeMap::from([(0, Position::at(0))]);
                commit_offsets(session, &committer, &self.topic, &positions).await
            }
            Subject::Queue => self.reset_queue(session).await,
        }
    }

    pub(super) async fn remove(&self, session: &mut Session) -> Done {
        match self.subject {
            Subject::Partitions => unreachable!("{self:?} is not removable"),
            Subject::TopicConfig => {
                let node = self.node_to_remove(session);
                self.replace_configs(session, node, &TOPIC_CONFIG, DELETE).await
            }
            Subject::GroupConfig => {
                let node = self.node_to_remove(session);
                self.alter_config(session, node, &GROUP_CONFIG, DELETE).await
            }
            Subject::Quota => self.alter_quota(session, OpData::default().with_remove(true)).await,
            Subject::User => self.delete_password(session).await,
            Subject::Offset => self.delete_offset(session).await,
            Subject::Group => self.delete_group(session).await,
            Subject::Queue => self.delete_queue(session).await,
        }
    }

    /// Whether the describing request shows what [`Object::make`] has made.
    pub(super) async fn is_shown(&self, session: &mut Session) -> Result<bool, Error> {
        match self.subject {
            Subject::Partitions => {
                let routes = session.routes(&self.name).await?;
                Ok(routes.leaders.len() == usize::from(GROWN_PARTITIONS))
            }
            Subject::TopicConfig => self.has_config(session, &TOPIC_CONFIG).await,
            Subject::GroupConfig => self.has_config(session, &GROUP_CONFIG).await,
            Subject::Quota => self.has_quota(session).await,
            Subject::User => self.has_password(session).await,
            Subject::Offset | Subject::Group => {
                let positions = committed_offsets(session, &self.name, &self.topic, &[0]).await?;
                Ok(positions.get(&0).is_some_and(|position| position.offset == 0))
            }
            Subject::Queue => Ok(queue_start(session, &self.name, &self.topic, 0).await? == 0),
        }
    }

    async fn add_partition(&self, session: &mut Session) -> Done {
        let topic = CreatePartitionsTopic::default()
            .with_name(topic_name(&self.name))
            .with_count(i32::from(GROWN_PARTITIONS))
            .with_assignments(None);
        let request =
            CreatePartitionsRequest::default().with_topics(vec![topic]).with_timeout_ms(5_000);
        let response = session.ask(Target::Any, 3, &request).await?;
        let about = "CreatePartitions";
        Error::check(only(about, &response.results)?.error_code, about)
    }

    async fn node_to_set(&mut self, session: &mut Session) -> Result<i32, Error> {
        let node = session.find(Target::Any).await?;
        self.set_through = Some(node);
        Ok(node)
    }

    /// Chooses a node that may not know the config yet.
    fn node_to_remove(&self, session: &mut Session) -> i32 {
        session.other_node(self.set_through.expect("a config is set before it is removed"))
    }

    /// AlterConfigs deletes a config by leaving it out.
    async fn replace_configs(
        &self,
        session: &mut Session,
        node: i32,
        config: &Config,
        operation: i8,
    ) -> Done {
        let entry = alter_configs_request::AlterableConfig::default()
            .with_name(text(config.key))
            .with_value(Some(text(config.value)));
        let resource = alter_configs_request::AlterConfigsResource::default()
            .with_resource_type(config.resource_type)
            .with_resource_name(text(&self.name))
            .with_configs(if operation == SET { vec![entry] } else { Vec::new() });
        let request = AlterConfigsRequest::default().with_resources(vec![resource]);
        let response = session.ask_node(node, 2, request, ANSWER_MAX).await?;
        let about = "AlterConfigs";
        Error::check(only(about, &response.responses)?.error_code, about)
    }

    async fn alter_config(
        &self,
        session: &mut Session,
        node: i32,
        config: &Config,
        operation: i8,
    ) -> Done {
        let entry = incremental_alter_configs_request::AlterableConfig::default()
            .with_config_operation(operation)
            .with_name(text(config.key))
            .with_value(Some(text(config.value)));
        let resource = incremental_alter_configs_request::AlterConfigsResource::default()
            .with_resource_type(config.resource_type)
            .with_resource_name(text(&self.name))
            .with_configs(vec![entry]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        let response = session.ask_node(node, 1, request, ANSWER_MAX).await?;
        let about = "IncrementalAlterConfigs";
        Error::check(only(about, &response.responses)?.error_code, about)
    }

    async fn has_config(&self, session: &mut Session, config: &Config) -> Result<bool, Error> {
        let resource = DescribeConfigsResource::default()
            .with_resource_type(config.resource_type)
            .with_resource_name(text(&self.name))
            .with_configuration_keys(Some(vec![text(config.key)]));
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let response = session.ask(Target::Any, 4, &request).await?;
        let about = "DescribeConfigs";
        let found = only(about, &response.results)?;
        Error::check(found.error_code, about)?;
        let shown = found.configs.iter().find(|shown| shown.name.as_str() == config.key);
        Ok(shown.is_some_and(|shown| shown.value.as_deref() == Some(config.value)))
    }

    async fn alter_quota(&self, session: &mut Session, operation: OpData) -> Done {
        let entity = EntityData::default()
            .with_entity_type(text(QUOTA_ENTITY))
            .with_entity_name(Some(text(&self.name)));
        let entry = EntryData::default()
            .with_entity(vec![entity])
            .with_ops(vec![operation.with_key(text(QUOTA_KEY))]);
        let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
        let response = session.ask(Target::Any, 1, &request).await?;
        let about = "AlterClientQuotas";
        Error::check(only(about, &response.entries)?.error_code, about)
    }

    async fn has_quota(&self, session: &mut Session) -> Result<bool, Error> {
        let component = ComponentData::default()
            .with_entity_type(text(QUOTA_ENTITY))
            .with_match(Some(text(&self.name)));
        let request = DescribeClientQuotasRequest::default().with_components(vec![component]);
        let response = session.ask(Target::Any, 1, &request).await?;
        Error::check(response.error_code, "DescribeClientQuotas")?;
        let mut quotas = response.entries.iter().flatten().flat_map(|entry| &entry.values);
        Ok(quotas.any(|quota| quota.key.as_str() == QUOTA_KEY && quota.value == QUOTA_RATE))
    }

    async fn set_password(&self, session: &mut Session) -> Done {
        let upsertion = ScramCredentialUpsertion::default()
            .with_name(text(&self.name))
            .with_mechanism(SCRAM_SHA_256)
            .with_iterations(SCRAM_ITERATIONS)
            .with_salt(Bytes::from_static(&[1; 16]))
            .with_salted_password(Bytes::from_static(&[2; 32]));
        let request = AlterUserScramCredentialsRequest::default().with_upsertions(vec![upsertion]);
        alter_user(session, &request).await
    }

    async fn delete_password(&self, session: &mut Session) -> Done {
        let deletion = ScramCredentialDeletion::default()
            .with_name(text(&self.name))
            .with_mechanism(SCRAM_SHA_256);
        let request = AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion]);
        alter_user(session, &request).await
    }

    async fn has_password(&self, session: &mut Session) -> Result<bool, Error> {
        let user = UserName::default().with_name(text(&self.name));
        let request = DescribeUserScramCredentialsRequest::default().with_users(Some(vec![user]));
        let response = session.ask(Target::Any, 0, &request).await?;
        let about = "DescribeUserScramCredentials";
        Error::check(response.error_code, about)?;
        let found = only(about, &response.results)?;
        Error::check(found.error_code, about)?;
        Ok(found.credential_infos.iter().any(|info| info.iterations == SCRAM_ITERATIONS))
    }

    async fn delete_offset(&self, session: &mut Session) -> Done {
        let topic = OffsetDeleteRequestTopic::default()
            .with_name(topic_name(&self.topic))
            .with_partitions(vec![OffsetDeleteRequestPartition::default()]);
        let request =
            OffsetDeleteRequest::default().with_group_id(self.group_id()).with_topics(vec![topic]);
        let response = session.ask(Target::Group(&self.name), 0, &request).await?;
        let about = "OffsetDelete";
        Error::check(response.error_code, about)?;
        Error::check(only(about, &only(about, &response.topics)?.partitions)?.error_code, about)
    }

    async fn delete_group(&self, session: &mut Session) -> Done {
        let request = DeleteGroupsRequest::default().with_groups_names(vec![self.group_id()]);
        let response = session.ask(Target::Group(&self.name), 2, &request).await?;
        let about = "DeleteGroups";
        Error::check(only(about, &response.results)?.error_code, about)
    }

    async fn reset_queue(&self, session: &mut Session) -> Done {
        let topic = AlterShareGroupOffsetsRequestTopic::default()
            .with_topic_name(topic_name(&self.topic))
            .with_partitions(vec![AlterShareGroupOffsetsRequestPartition::default()]);
        let request = AlterShareGroupOffsetsRequest::default()
            .with_group_id(self.group_id())
            .with_topics(vec![topic]);
        let response = session.ask(Target::Group(&self.name), 0, &request).await?;
        let about = "AlterShareGroupOffsets";
        Error::check(response.error_code, about)?;
        Error::check(only(about, &only(about, &response.responses)?.partitions)?.error_code, about)
    }

    async fn delete_queue(&self, session: &mut Session) -> Done {
        let topic =
            DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(topic_name(&self.topic));
        let request = DeleteShareGroupOffsetsRequest::default()
            .with_group_id(self.group_id())
            .with_topics(vec![topic]);
        let response = session.ask(Target::Group(&self.name), 0, &request).await?;
        let about = "DeleteShareGroupOffsets";
        Error::check(response.error_code, about)?;
        Error::check(only(about, &response.responses)?.error_code, about)
    }

    fn group_id(&self) -> GroupId {
        GroupId(text(&self.name))
    }
}

async fn alter_user(session: &mut Session, request: &AlterUserScramCredentialsRequest) -> Done {
    let response = session.ask(Target::Any, 0, request).await?;
    let about = "AlterUserScramCredentials";
    Error::check(only(about, &response.results)?.error_code, about)
}
