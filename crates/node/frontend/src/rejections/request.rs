//! The kinds of requests in the ledger, and what a client wants with each.

use walrus_admin_api::rejection::{Resource, ResourceKind};
use walrus_wire::{Api, Body};

/// The value of `key_type` with which FindCoordinator asks for a transactional id.
const TRANSACTION_KEY: i8 = 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Request {
    Kafka(Api),
    /// The node closed the connection, or did not accept it.
    Connection,
    Login,
    TextProtocol,
    SchemaRegistry,
}

impl Request {
    pub(super) fn name(self) -> String {
        match self {
            Self::Kafka(api) => format!("{api:?}"),
            other => format!("{other:?}"),
        }
    }

    /// The words that follow "cannot" in a sentence about the client.
    pub(super) fn action(self, resource: Option<&Resource>) -> String {
        let Some(resource) = resource else {
            return match self {
                Self::Connection | Self::Kafka(Api::ApiVersions) => "connect".to_owned(),
                Self::Login | Self::Kafka(Api::SaslHandshake | Api::SaslAuthenticate) => {
                    "log in".to_owned()
                }
                Self::TextProtocol => "use the text protocol".to_owned(),
                Self::SchemaRegistry => "use the schema registry".to_owned(),
                Self::Kafka(api) => format!("use {api:?}"),
            };
        };
        let Self::Kafka(api) = self else { return format!("use {resource}") };
        let verb = match api {
            Api::Produce => "write to",
            Api::Fetch | Api::ShareFetch | Api::ListOffsets => "read",
            Api::OffsetCommit | Api::TxnOffsetCommit => "commit offsets of",
            Api::CreateTopics => "create",
            Api::DeleteTopics | Api::DeleteGroups => "delete",
            Api::AlterConfigs | Api::IncrementalAlterConfigs => "change the configs of",
            Api::JoinGroup if resource.kind == ResourceKind::Group => "join",
            _ => "use",
        };
        format!("{verb} {resource}")
    }
}

/// The group or the transactional id of a request whose response does not repeat it.
pub(crate) fn resource_of(body: &Body) -> Option<Resource> {
    let group = |name: &str| Some(ResourceKind::Group.named(name));
    let transaction = |id: &str| Some(ResourceKind::TransactionalId.named(id));
    match body {
        Body::FindCoordinator(body) if body.key_type == TRANSACTION_KEY => transaction(&body.key),
        Body::FindCoordinator(body) => group(&body.key),
        Body::JoinGroup(body) => group(&body.group_id),
        Body::SyncGroup(body) => group(&body.group_id),
        Body::Heartbeat(body) => group(&body.group_id),
        Body::LeaveGroup(body) => group(&body.group_id),
        Body::OffsetCommit(body) => group(&body.group_id),
        Body::OffsetFetch(body) => group(&body.group_id),
        Body::OffsetDelete(body) => group(&body.group_id),
        Body::TxnOffsetCommit(body) => group(&body.group_id),
        Body::ConsumerGroupHeartbeat(body) => group(&body.group_id),
        Body::ShareGroupHeartbeat(body) => group(&body.group_id),
        Body::StreamsGroupHeartbeat(body) => group(&body.group),
        Body::StreamsGroupTopologyDescriptionUpdate(body) => group(&body.group_id),
        Body::ShareFetch(body) => group(body.group.as_ref()?),
        Body::ShareAcknowledge(body) => group(body.group.as_ref()?),
        Body::AlterShareGroupOffsets(body) => group(&body.group_id),
        Body::DeleteShareGroupOffsets(body) => group(&body.group_id),
        Body::InitProducerId(body) => transaction(body.transactional_id.as_ref()?),
        Body::AddPartitionsToTxn(body) => transaction(&body.v3_and_below_transactional_id),
        Body::AddOffsetsToTxn(body) => transaction(&body.transactional_id),
        Body::EndTxn(body) => transaction(&body.transactional_id),
        Body::Produce(body) => transaction(body.transactional_id.as_ref()?),
        _ => None,
    }
}
