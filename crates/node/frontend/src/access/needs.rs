//! The right that each request needs: Kafka's table.
//!
//! The match is exhaustive, so a new API does not compile until somebody has decided who may use it.
//! The tables of `docs/security.md` are generated from here.

use walrus_security::Operation::{self, self as O};
use walrus_wire::Api;

/// The operations that a request needs, by what it names. `None`: it names no such resource, or
/// everybody may do it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Needs {
    /// For each topic.
    pub topic: Option<Operation>,
    /// For each group.
    pub group: Option<Operation>,
    /// For each transactional id.
    pub transactional_id: Option<Operation>,
    /// For the whole request.
    pub cluster: Option<Operation>,
    /// Whether the permission on the cluster replaces that on each topic, instead of being needed too.
    pub either: bool,
}

impl Needs {
    /// Whether the permission on the cluster decides alone.
    pub(crate) const fn is_only_cluster(self) -> bool {
        matches!(
            self,
            Self { cluster: Some(_), topic: None, group: None, transactional_id: None, .. }
        )
    }
}

const NOTHING: Needs =
    Needs { topic: None, group: None, transactional_id: None, cluster: None, either: false };

const fn topic(operation: Operation) -> Needs {
    Needs { topic: Some(operation), ..NOTHING }
}

const fn group(operation: Operation) -> Needs {
    Needs { group: Some(operation), ..NOTHING }
}

const fn group_and_topic(of_group: Operation, of_topic: Operation) -> Needs {
    Needs { topic: Some(of_topic), ..group(of_group) }
}

/// The resource of a config is a topic, a group, or a node, which counts as the cluster.
const fn config(operation: Operation) -> Needs {
    Needs { cluster: Some(operation), ..group_and_topic(operation, operation) }
}

const fn cluster(operation: Operation) -> Needs {
    Needs { cluster: Some(operation), ..NOTHING }
}

/// What `api` needs.
pub(crate) const fn needs(api: Api) -> Needs {
    match api {
        Api::Produce => Needs { transactional_id: Some(O::Write), ..topic(O::Write) },
        Api::Fetch | Api::DescribeProducers => topic(O::Read),
        Api::ListOffsets | Api::OffsetForLeaderEpoch | Api::DescribeTopicPartitions => {
            topic(O::Describe)
        }
        // Creating a missing topic is checked like CreateTopics.
        Api::Metadata => topic(O::Describe),
        Api::ShareFetch | Api::ShareAcknowledge => group_and_topic(O::Read, O::Read),
        Api::AlterShareGroupOffsets | Api::OffsetCommit => group_and_topic(O::Read, O::Read),
        // The versions for brokers need the permission on the cluster, and no other.
        Api::AddPartitionsToTxn => Needs {
            transactional_id: Some(O::Write),
            cluster: Some(O::ClusterAction),
            ..topic(O::Write)
        },
        Api::AddOffsetsToTxn => Needs { transactional_id: Some(O::Write), ..group(O::Read) },
        Api::EndTxn => Needs { transactional_id: Some(O::Write), ..NOTHING },
        Api::TxnOffsetCommit => {
            Needs { transactional_id: Some(O::Write), topic: Some(O::Read), ..group(O::Read) }
        }
        Api::OffsetFetch => group_and_topic(O::Describe, O::Describe),
        Api::FindCoordinator => Needs { transactional_id: Some(O::Describe), ..group(O::Describe) },
        Api::JoinGroup | Api::SyncGroup | Api::Heartbeat | Api::LeaveGroup => group(O::Read),
        Api::StreamsGroupTopologyDescriptionUpdate => group(O::Read),
        Api::ShareGroupHeartbeat | Api::StreamsGroupHeartbeat | Api::ConsumerGroupHeartbeat => {
            group_and_topic(O::Read, O::Describe)
        }
        Api::ShareGroupDescribe
        | Api::StreamsGroupDescribe
        | Api::DescribeShareGroupOffsets
        | Api::ConsumerGroupDescribe => group_and_topic(O::Describe, O::Describe),
        Api::DescribeGroups => group(O::Describe),
        // Who may describe the cluster sees every group.
        Api::ListGroups => Needs { cluster: Some(O::Describe), either: true, ..group(O::Describe) },
        Api::DeleteGroups => group(O::Delete),
        Api::DeleteShareGroupOffsets | Api::OffsetDelete => group_and_topic(O::Delete, O::Read),
        Api::CreateTopics => Needs { cluster: Some(O::Create), either: true, ..topic(O::Create) },
        Api::DeleteTopics => Needs { cluster: Some(O::Delete), either: true, ..topic(O::Delete) },
        Api::DeleteRecords => topic(O::Delete),
        Api::CreatePartitions => topic(O::Alter),
        // Also allowed to who may write to any topic (KIP-679).
        Api::InitProducerId => {
            Needs { transactional_id: Some(O::Write), ..cluster(O::IdempotentWrite) }
        }
        Api::DescribeConfigs => config(O::DescribeConfigs),
        Api::AlterConfigs | Api::IncrementalAlterConfigs => config(O::AlterConfigs),
        Api::ListConfigResources | Api::DescribeClientQuotas => cluster(O::DescribeConfigs),
        Api::AlterClientQuotas => cluster(O::AlterConfigs),
        Api::DescribeAcls | Api::DescribeUserScramCredentials => cluster(O::Describe),
        Api::ListPartitionReassignments | Api::DescribeLogDirs => cluster(O::Describe),
        Api::DescribeQuorum => cluster(O::Describe),
        Api::CreateAcls | Api::DeleteAcls | Api::AlterUserScramCredentials => cluster(O::Alter),
        Api::AlterPartitionReassignments | Api::AlterReplicaLogDirs => cluster(O::Alter),
        Api::ElectLeaders | Api::UpdateFeatures | Api::WriteTxnMarkers => cluster(O::Alter),
        Api::AddRaftVoter | Api::RemoveRaftVoter => cluster(O::Alter),
        Api::UnregisterController | Api::UnregisterBroker => cluster(O::Alter),
        Api::InitializeShareGroupState
        | Api::ReadShareGroupState
        | Api::WriteShareGroupState
        | Api::DeleteShareGroupState
        | Api::ReadShareGroupStateSummary => cluster(O::ClusterAction),
        Api::DescribeTransactions => {
            Needs { transactional_id: Some(O::Describe), ..topic(O::Describe) }
        }
        Api::ListTransactions => Needs { transactional_id: Some(O::Describe), ..NOTHING },
        Api::ApiVersions | Api::SaslHandshake | Api::SaslAuthenticate => NOTHING,
        Api::DescribeCluster | Api::GetTelemetrySubscriptions | Api::PushTelemetry => NOTHING,
        Api::CreateDelegationToken | Api::DescribeDelegationToken => NOTHING,
        Api::RenewDelegationToken | Api::ExpireDelegationToken => NOTHING,
    }
}
