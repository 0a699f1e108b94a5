//! The supported APIs and their versions.
//!
//! The response to ApiVersions is made from this table, and the API keys of requests are checked
//! against it. An API is listed only if it works, or returns an error code that its clients can
//! handle. Some clients guess the version of Kafka from this list and stop at the first gap, so it
//! has every API that a broker of Kafka 4.4 lists.
//!
//! Produce is listed from version 0, although only version 3 and later are supported: older
//! versions of librdkafka compress only if the whole range is listed (KAFKA-18659). Versions 0 to 2
//! are refused with UNSUPPORTED_VERSION in their own format, see `legacy.rs`.

use kafka_protocol::messages::{ApiVersionsResponse, api_versions_response::ApiVersion};

/// A supported API, with its key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i16)]
pub enum Api {
    Produce = 0,
    Fetch = 1,
    /// Offsets by time, and the first and last ones.
    ListOffsets = 2,
    Metadata = 3,
    OffsetCommit = 8,
    OffsetFetch = 9,
    /// The coordinator of a group or transaction.
    FindCoordinator = 10,
    JoinGroup = 11,
    /// A group member renews its session.
    Heartbeat = 12,
    LeaveGroup = 13,
    /// The assignments of a group's members.
    SyncGroup = 14,
    DescribeGroups = 15,
    /// The groups that a node coordinates.
    ListGroups = 16,
    /// Chooses how to log in.
    SaslHandshake = 17,
    /// This table.
    ApiVersions = 18,
    CreateTopics = 19,
    DeleteTopics = 20,
    /// Raises the log start offset of partitions.
    DeleteRecords = 21,
    InitProducerId = 22,
    /// The end offset of a leader epoch.
    OffsetForLeaderEpoch = 23,
    AddPartitionsToTxn = 24,
    /// Adds the partition of a group to a transaction.
    AddOffsetsToTxn = 25,
    /// Commits or aborts a transaction.
    EndTxn = 26,
    /// Lets an operator abort a hanging transaction.
    WriteTxnMarkers = 27,
    /// Commits offsets as part of a transaction.
    TxnOffsetCommit = 28,
    DescribeAcls = 29,
    CreateAcls = 30,
    DeleteAcls = 31,
    DescribeConfigs = 32,
    /// Replaces all configs of a resource.
    AlterConfigs = 33,
    /// Moves partitions between the disks of a node.
    AlterReplicaLogDirs = 34,
    /// The partitions that a node stores, and their size.
    DescribeLogDirs = 35,
    /// Proves who the client is.
    SaslAuthenticate = 36,
    CreatePartitions = 37,
    CreateDelegationToken = 38,
    RenewDelegationToken = 39,
    ExpireDelegationToken = 40,
    DescribeDelegationToken = 41,
    DeleteGroups = 42,
    /// Makes the preferred replicas leaders.
    ElectLeaders = 43,
    IncrementalAlterConfigs = 44,
    AlterPartitionReassignments = 45,
    /// The reassignments that are not complete.
    ListPartitionReassignments = 46,
    OffsetDelete = 47,
    DescribeClientQuotas = 48,
    AlterClientQuotas = 49,
    DescribeUserScramCredentials = 50,
    AlterUserScramCredentials = 51,
    /// The state of the metadata quorum.
    DescribeQuorum = 55,
    /// Finalises feature levels.
    UpdateFeatures = 57,
    DescribeCluster = 60,
    /// The idempotent producers of partitions.
    DescribeProducers = 61,
    /// Removes a node from the cluster.
    UnregisterBroker = 64,
    DescribeTransactions = 65,
    ListTransactions = 66,
    /// A member with the consumer protocol joins, stays or leaves (KIP-848).
    ConsumerGroupHeartbeat = 68,
    ConsumerGroupDescribe = 69,
    /// Which metrics a client should send.
    GetTelemetrySubscriptions = 71,
    /// The metrics of a client.
    PushTelemetry = 72,
    /// The resources that have configs.
    ListConfigResources = 74,
    /// Topics with their partitions, page by page.
    DescribeTopicPartitions = 75,
    ShareGroupHeartbeat = 76,
    ShareGroupDescribe = 77,
    ShareFetch = 78,
    ShareAcknowledge = 79,
    AddRaftVoter = 80,
    RemoveRaftVoter = 81,
    /// This and the next four are the requests of brokers to Kafka's share coordinator.
    InitializeShareGroupState = 83,
    ReadShareGroupState = 84,
    WriteShareGroupState = 85,
    DeleteShareGroupState = 86,
    ReadShareGroupStateSummary = 87,
    StreamsGroupHeartbeat = 88,
    StreamsGroupDescribe = 89,
    DescribeShareGroupOffsets = 90,
    AlterShareGroupOffsets = 91,
    DeleteShareGroupOffsets = 92,
    StreamsGroupTopologyDescriptionUpdate = 93,
    UnregisterController = 94,
}

/// The versions of an API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Served {
    /// The first version in the response to ApiVersions.
    pub advertised_min: i16,
    /// The first version that is supported.
    pub min: i16,
    /// The last version.
    pub max: i16,
}

const fn from(min: i16, max: i16) -> Served {
    Served { advertised_min: min, min, max }
}

impl Api {
    /// All APIs, by key.
    pub const ALL: [Self; 79] = [
        Self::Produce,
        Self::Fetch,
        Self::ListOffsets,
        Self::Metadata,
        Self::OffsetCommit,
        Self::OffsetFetch,
        Self::FindCoordinator,
        Self::JoinGroup,
        Self::Heartbeat,
        Self::LeaveGroup,
        Self::SyncGroup,
        Self::DescribeGroups,
        Self::ListGroups,
        Self::SaslHandshake,
        Self::ApiVersions,
        Self::CreateTopics,
        Self::DeleteTopics,
        Self::DeleteRecords,
        Self::InitProducerId,
        Self::OffsetForLeaderEpoch,
        Self::AddPartitionsToTxn,
        Self::AddOffsetsToTxn,
        Self::EndTxn,
        Self::WriteTxnMarkers,
        Self::TxnOffsetCommit,
        Self::DescribeAcls,
        Self::CreateAcls,
        Self::DeleteAcls,
        Self::DescribeConfigs,
        Self::AlterConfigs,
        Self::AlterReplicaLogDirs,
        Self::DescribeLogDirs,
        Self::SaslAuthenticate,
        Self::CreatePartitions,
        Self::CreateDelegationToken,
        Self::RenewDelegationToken,
        Self::ExpireDelegationToken,
        Self::DescribeDelegationToken,
        Self::DeleteGroups,
        Self::ElectLeaders,
        Self::IncrementalAlterConfigs,
        Self::AlterPartitionReassignments,
        Self::ListPartitionReassignments,
        Self::OffsetDelete,
        Self::DescribeClientQuotas,
        Self::AlterClientQuotas,
        Self::DescribeUserScramCredentials,
        Self::AlterUserScramCredentials,
        Self::DescribeQuorum,
        Self::UpdateFeatures,
        Self::DescribeCluster,
        Self::DescribeProducers,
        Self::UnregisterBroker,
        Self::DescribeTransactions,
        Self::ListTransactions,
        Self::ConsumerGroupHeartbeat,
        Self::ConsumerGroupDescribe,
        Self::GetTelemetrySubscriptions,
        Self::PushTelemetry,
        Self::ListConfigResources,
        Self::DescribeTopicPartitions,
        Self::ShareGroupHeartbeat,
        Self::ShareGroupDescribe,
        Self::ShareFetch,
        Self::ShareAcknowledge,
        Self::AddRaftVoter,
        Self::RemoveRaftVoter,
        Self::InitializeShareGroupState,
        Self::ReadShareGroupState,
        Self::WriteShareGroupState,
        Self::DeleteShareGroupState,
        Self::ReadShareGroupStateSummary,
        Self::StreamsGroupHeartbeat,
        Self::StreamsGroupDescribe,
        Self::DescribeShareGroupOffsets,
        Self::AlterShareGroupOffsets,
        Self::DeleteShareGroupOffsets,
        Self::StreamsGroupTopologyDescriptionUpdate,
        Self::UnregisterController,
    ];

    /// The supported versions.
    #[must_use]
    pub const fn served(self) -> Served {
        match self {
            // With version 12 a batch can start a transaction (KIP-890). Version 13 names topics by
            // id.
            Self::Produce => Served { advertised_min: 0, min: 3, max: 13 },
            // Versions 15, 17 and 18 add fields that only followers in a Kafka cluster send.
            Self::Fetch => from(4, 18),
            // Version 7 adds the greatest timestamp, 8, 9 and 11 the offsets of tiered storage.
            Self::ListOffsets => from(1, 11),
            Self::Metadata => from(0, 13),
            // librdkafka uses LZ4 only if version 0 is listed.
            // Version 6 of TxnOffsetCommit names topics by id.
            Self::FindCoordinator | Self::DescribeGroups | Self::TxnOffsetCommit => from(0, 6),
            Self::AddOffsetsToTxn | Self::Heartbeat => from(0, 4),
            // Version 10 of both names topics by id.
            Self::OffsetCommit => from(2, 10),
            Self::OffsetFetch => from(1, 10),
            // Older versions of librdkafka disable Kerberos if version 0 is not listed.
            Self::JoinGroup => from(0, 9),
            Self::LeaveGroup | Self::SyncGroup | Self::ListGroups | Self::ApiVersions => from(0, 5),
            Self::InitProducerId | Self::AddPartitionsToTxn | Self::EndTxn => from(0, 5),
            Self::CreateTopics => from(2, 7),
            Self::DeleteTopics => from(1, 6),
            Self::DeleteRecords
            | Self::AlterConfigs
            | Self::ElectLeaders
            | Self::DescribeQuorum
            | Self::DescribeCluster
            | Self::SaslAuthenticate
            | Self::ListTransactions
            | Self::UpdateFeatures => from(0, 2),
            Self::OffsetForLeaderEpoch => from(2, 4),
            Self::DescribeAcls | Self::CreateAcls | Self::DeleteAcls => from(1, 3),
            Self::CreateDelegationToken | Self::DescribeDelegationToken => from(1, 3),
            Self::DescribeConfigs => from(1, 4),
            Self::DescribeLogDirs => from(1, 5),
            Self::CreatePartitions | Self::DeleteGroups => from(0, 3),
            Self::ShareGroupHeartbeat | Self::ShareGroupDescribe | Self::WriteTxnMarkers => {
                from(1, 1)
            }
            Self::ShareFetch | Self::ShareAcknowledge | Self::AlterReplicaLogDirs => from(1, 2),
            Self::RenewDelegationToken | Self::ExpireDelegationToken => from(1, 2),
            Self::IncrementalAlterConfigs
            | Self::AlterPartitionReassignments
            | Self::DescribeClientQuotas
            | Self::AlterClientQuotas
            | Self::ConsumerGroupHeartbeat
            | Self::ConsumerGroupDescribe
            | Self::SaslHandshake
            | Self::StreamsGroupHeartbeat
            | Self::StreamsGroupDescribe
            | Self::DescribeShareGroupOffsets
            | Self::AddRaftVoter
            | Self::WriteShareGroupState
            | Self::ReadShareGroupStateSummary
            | Self::ListConfigResources => from(0, 1),
            Self::OffsetDelete
            | Self::ListPartitionReassignments
            | Self::DescribeUserScramCredentials
            | Self::AlterUserScramCredentials
            | Self::DescribeProducers
            | Self::UnregisterBroker
            | Self::DescribeTransactions
            | Self::GetTelemetrySubscriptions
            | Self::PushTelemetry
            | Self::AlterShareGroupOffsets
            | Self::DeleteShareGroupOffsets
            | Self::RemoveRaftVoter
            | Self::InitializeShareGroupState
            | Self::ReadShareGroupState
            | Self::DeleteShareGroupState
            | Self::StreamsGroupTopologyDescriptionUpdate
            | Self::UnregisterController
            | Self::DescribeTopicPartitions => from(0, 0),
        }
    }

    /// The API key.
    #[must_use]
    pub const fn key(self) -> i16 {
        self as i16
    }

    /// The API with this key, if it is supported.
    #[must_use]
    pub fn from_key(key: i16) -> Option<Self> {
        let at = Self::ALL.binary_search_by_key(&key, |api| api.key()).ok()?;
        Some(Self::ALL[at])
    }

    /// Whether this version is supported.
    #[must_use]
    pub const fn serves(self, version: i16) -> bool {
        let Served { min, max, .. } = self.served();
        min <= version && version <= max
    }
}

/// The response to ApiVersions with `error_code`. The caller adds the features.
#[must_use]
pub fn api_versions(error_code: i16) -> ApiVersionsResponse {
    let keys = Api::ALL.iter().map(|api| {
        let Served { advertised_min, max, .. } = api.served();
        ApiVersion::default()
            .with_api_key(api.key())
            .with_min_version(advertised_min)
            .with_max_version(max)
    });
    ApiVersionsResponse::default().with_error_code(error_code).with_api_keys(keys.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::guard;
    use kafka_protocol::messages::ApiKey;

    #[test]
    fn only_api_keys_with_a_schema_and_a_decoder_are_advertised() {
        for api in Api::ALL {
            let Served { advertised_min, min, max } = api.served();
            assert!(advertised_min <= min && min <= max, "{api:?}");
            let decoded = ApiKey::try_from(api.key()).unwrap().valid_versions();
            assert!(decoded.min <= min && max <= decoded.max, "{api:?}: decoder {decoded}");
            for version in min..=max {
                assert!(guard::knows(api.key(), version), "{api:?} v{version} has no shape");
            }
        }
    }

    #[test]
    fn keys_are_found_by_number_and_no_others_are() {
        let mut found = 0;
        for key in i16::MIN..=i16::MAX {
            if let Some(api) = Api::from_key(key) {
                assert_eq!(api.key(), key);
                found += 1;
            }
        }
        assert_eq!(found, Api::ALL.len());
    }

    #[test]
    fn every_api_of_a_kafka_broker_is_listed() {
        // Only Kafka's controllers list these.
        let of_controllers = [52, 53, 54, 56, 58, 59, 62, 63, 67, 70, 73, 82];
        for key in ApiKey::iter() {
            let is_listed = Api::from_key(key as i16).is_some();
            assert_eq!(is_listed, !of_controllers.contains(&(key as i16)), "{key:?}");
        }
    }

    #[test]
    fn librdkafka_finds_the_versions_that_its_features_need() {
        // Produce from 0: compression at all. FindCoordinator 0: LZ4. Produce 7 with Fetch 10:
        // zstd. OffsetForLeaderEpoch 2: KIP-320. Its feature map requires overlapping version ranges.
        let table = api_versions(0).api_keys;
        let advertised = |key: i16, version: i16| {
            table.iter().any(|api| {
                api.api_key == key && (api.min_version..=api.max_version).contains(&version)
            })
        };
        for (key, version) in [(0, 0), (0, 7), (1, 10), (10, 0), (18, 0), (23, 2), (3, 0)] {
            assert!(advertised(key, version), "key {key} version {version}");
        }
    }
}
