//! The requests that this client sends, and their versions.
//!
//! The greatest versions are the last ones that name topics and groups one by one. Later versions
//! add fields for brokers and for members of groups. Only the survey chooses a later one.

use walrus_wire::{
    kafka_protocol::{
        messages::{
            AlterClientQuotasRequest, AlterPartitionReassignmentsRequest,
            AlterShareGroupOffsetsRequest, AlterUserScramCredentialsRequest, ApiVersionsRequest,
            ApiVersionsResponse, ConsumerGroupDescribeRequest, CreateAclsRequest,
            CreatePartitionsRequest, CreateTopicsRequest, DeleteAclsRequest, DeleteGroupsRequest,
            DeleteRecordsRequest, DeleteTopicsRequest, DescribeAclsRequest,
            DescribeClientQuotasRequest, DescribeConfigsRequest, DescribeGroupsRequest,
            DescribeLogDirsRequest, DescribeProducersRequest, DescribeQuorumRequest,
            DescribeTransactionsRequest, DescribeUserScramCredentialsRequest, ElectLeadersRequest,
            FetchRequest, FindCoordinatorRequest, IncrementalAlterConfigsRequest,
            InitProducerIdRequest, ListGroupsRequest, ListOffsetsRequest, ListTransactionsRequest,
            MetadataRequest, OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest,
            ProduceRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
            ShareGroupDescribeRequest, ShareGroupHeartbeatRequest, StreamsGroupDescribeRequest,
            WriteTxnMarkersRequest,
        },
        protocol::Request,
    },
    share::{DescribeOffsetsRequest, ShareAcknowledgeRequest, ShareFetchRequest},
};

use crate::error::Error;

/// A request that this client sends.
pub(crate) trait Ask: Request {
    /// The name in Kafka.
    const NAME: &'static str;
    /// The first version that this client supports.
    const MIN: i16;
    /// The last version that this client supports.
    const MAX: i16;
}

macro_rules! asks {
    ($($request:ident $name:literal $min:literal $max:literal)*) => {
        $(impl Ask for $request {
            const NAME: &'static str = $name;
            const MIN: i16 = $min;
            const MAX: i16 = $max;
        })*
        /// Key and versions of each request, for the tests.
        #[cfg(test)]
        pub(crate) const ALL: &[(i16, &str, i16, i16)] =
            &[$(($request::KEY, $name, $min, $max)),*];
    };
}

asks! {
    ProduceRequest "Produce" 3 11
    FetchRequest "Fetch" 4 12
    ListOffsetsRequest "ListOffsets" 1 7
    MetadataRequest "Metadata" 4 12
    OffsetCommitRequest "OffsetCommit" 2 8
    OffsetDeleteRequest "OffsetDelete" 0 0
    OffsetFetchRequest "OffsetFetch" 2 7
    FindCoordinatorRequest "FindCoordinator" 1 3
    ApiVersionsRequest "ApiVersions" 0 3
    CreateTopicsRequest "CreateTopics" 4 7
    DeleteTopicsRequest "DeleteTopics" 1 5
    InitProducerIdRequest "InitProducerId" 0 4
    DescribeConfigsRequest "DescribeConfigs" 1 4
    CreatePartitionsRequest "CreatePartitions" 0 3
    DeleteGroupsRequest "DeleteGroups" 0 2
    IncrementalAlterConfigsRequest "IncrementalAlterConfigs" 0 1
    ElectLeadersRequest "ElectLeaders" 1 2
    AlterPartitionReassignmentsRequest "AlterPartitionReassignments" 0 0
    AlterClientQuotasRequest "AlterClientQuotas" 0 1
    DeleteRecordsRequest "DeleteRecords" 0 2
    CreateAclsRequest "CreateAcls" 1 3
    DeleteAclsRequest "DeleteAcls" 1 3
    AlterUserScramCredentialsRequest "AlterUserScramCredentials" 0 0
    DescribeQuorumRequest "DescribeQuorum" 0 2
    DescribeAclsRequest "DescribeAcls" 1 3
    DescribeClientQuotasRequest "DescribeClientQuotas" 0 1
    DescribeUserScramCredentialsRequest "DescribeUserScramCredentials" 0 0
    DescribeGroupsRequest "DescribeGroups" 0 5
    ListGroupsRequest "ListGroups" 0 5
    DescribeLogDirsRequest "DescribeLogDirs" 1 4
    DescribeProducersRequest "DescribeProducers" 0 0
    ListTransactionsRequest "ListTransactions" 0 0
    DescribeTransactionsRequest "DescribeTransactions" 0 0
    ConsumerGroupDescribeRequest "ConsumerGroupDescribe" 0 1
    ShareGroupDescribeRequest "ShareGroupDescribe" 1 1
    StreamsGroupDescribeRequest "StreamsGroupDescribe" 0 0
    WriteTxnMarkersRequest "WriteTxnMarkers" 1 1
    ShareGroupHeartbeatRequest "ShareGroupHeartbeat" 1 1
    ShareFetchRequest "ShareFetch" 2 2
    ShareAcknowledgeRequest "ShareAcknowledge" 2 2
    DescribeOffsetsRequest "DescribeShareGroupOffsets" 0 1
    AlterShareGroupOffsetsRequest "AlterShareGroupOffsets" 0 0
    SaslHandshakeRequest "SaslHandshake" 1 1
    SaslAuthenticateRequest "SaslAuthenticate" 0 1
}

/// The versions that a node supports.
#[derive(Debug, Clone, Default)]
pub(crate) struct Supported(Vec<(i16, i16, i16)>);

impl Supported {
    /// Reads the response to ApiVersions.
    pub(crate) fn of(response: &ApiVersionsResponse) -> Self {
        let keys = response.api_keys.iter();
        Self(keys.map(|api| (api.api_key, api.min_version, api.max_version)).collect())
    }

    pub(crate) fn has<R: Ask>(&self, version: i16) -> bool {
        self.0.iter().any(|(key, min, max)| *key == R::KEY && (*min..=*max).contains(&version))
    }

    /// The newest version of a request that both sides support.
    pub(crate) fn newest<R: Ask>(
        &self,
        address: &walrus_admin_api::Endpoint,
    ) -> Result<i16, Error> {
        let theirs = self.0.iter().find(|(key, ..)| *key == R::KEY);
        let (min, max) = theirs.map_or((0, -1), |(_, min, max)| (*min, *max));
        let newest = max.min(R::MAX);
        if newest >= min.max(R::MIN) {
            return Ok(newest);
        }
        let theirs = theirs.map(|_| (min, max));
        Err(Error::version::<R>(address, theirs))
    }
}

#[cfg(test)]
mod tests {
    use walrus_wire::kafka_protocol::messages::{ApiKey, api_versions_response::ApiVersion};

    use super::*;

    fn supported(min: i16, max: i16) -> Supported {
        let fetch = ApiVersion::default().with_api_key(1).with_min_version(min);
        let keys = vec![fetch.with_max_version(max)];
        Supported::of(&ApiVersionsResponse::default().with_api_keys(keys))
    }

    #[test]
    fn the_newest_common_version_is_used() {
        let address = "a:1".parse().unwrap();
        for (min, max, expected) in
            [(0, 4, Some(4)), (4, 18, Some(12)), (12, 12, Some(12)), (0, 3, None), (13, 18, None)]
        {
            let newest = supported(min, max).newest::<FetchRequest>(&address);
            assert_eq!(newest.ok(), expected, "{min} to {max}");
        }
        let lacks = supported(4, 12).newest::<ProduceRequest>(&address).unwrap_err();
        assert!(lacks.to_string().contains("a:1 does not support Produce"), "{lacks}");
    }

    #[test]
    fn the_guard_knows_the_response_to_every_request() {
        for (key, name, min, max) in ALL {
            for version in *min..=*max {
                let checked = walrus_wire::guard::check_response(*key, version, &[]);
                assert!(checked.is_some(), "{name} {version}: see crates/wire/shapes");
            }
        }
    }

    #[test]
    fn every_version_that_is_used_can_be_encoded() {
        for (key, name, min, max) in ALL {
            let known = ApiKey::try_from(*key).unwrap().valid_versions();
            assert!(known.min <= *min && *max <= known.max, "{name}: {known}");
        }
    }
}
