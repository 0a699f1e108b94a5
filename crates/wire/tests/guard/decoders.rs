//! The decoders of `kafka-protocol` by their keys. The crate has such a table too, behind a feature
//! that makes it much slower to build.

use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::{Decodable, Encodable, Message as _, Request, VersionRange};

/// Our own replace those with the same name.
mod messages {
    pub(super) use walrus_wire::{
        kafka_protocol::messages::*,
        share::{DescribeOffsetsRequest, ShareAcknowledgeRequest, ShareFetchRequest},
        streams::{DescribeRequest, HeartbeatRequest as StreamsHeartbeatRequest},
    };
}

/// Decodes a message of a version. Encodes it again if it gets a buffer.
type Decode = fn(&mut Bytes, i16, Option<&mut BytesMut>) -> Result<(), String>;

pub(crate) struct Decoders {
    pub(crate) request: Decode,
    pub(crate) response: Decode,
    pub(crate) versions: VersionRange,
}

fn decode<M: Decodable + Encodable>(
    bytes: &mut Bytes,
    version: i16,
    again: Option<&mut BytesMut>,
) -> Result<(), String> {
    let message = M::decode(bytes, version).map_err(|why| why.to_string())?;
    again.map_or(Ok(()), |out| message.encode(out, version).map_err(|why| why.to_string()))
}

macro_rules! decoders {
    ($($request:ident)+) => {
        pub(crate) fn of(key: i16) -> Decoders {
            $(if key == messages::$request::KEY {
                return Decoders {
                    versions: messages::$request::VERSIONS,
                    request: decode::<messages::$request>,
                    response: decode::<<messages::$request as Request>::Response>,
                };
            })+
            panic!("add the request of {key:?} to the list below");
        }
    };
}

decoders! {
    ProduceRequest FetchRequest ListOffsetsRequest MetadataRequest OffsetCommitRequest
    OffsetFetchRequest FindCoordinatorRequest JoinGroupRequest HeartbeatRequest LeaveGroupRequest
    SyncGroupRequest DescribeGroupsRequest ListGroupsRequest SaslHandshakeRequest ApiVersionsRequest
    CreateTopicsRequest DeleteTopicsRequest DeleteRecordsRequest InitProducerIdRequest
    OffsetForLeaderEpochRequest AddPartitionsToTxnRequest AddOffsetsToTxnRequest EndTxnRequest
    WriteTxnMarkersRequest TxnOffsetCommitRequest DescribeAclsRequest CreateAclsRequest
    DeleteAclsRequest DescribeConfigsRequest AlterConfigsRequest AlterReplicaLogDirsRequest
    DescribeLogDirsRequest SaslAuthenticateRequest CreatePartitionsRequest DeleteGroupsRequest
    ElectLeadersRequest IncrementalAlterConfigsRequest AlterPartitionReassignmentsRequest
    ListPartitionReassignmentsRequest OffsetDeleteRequest DescribeClientQuotasRequest
    AlterClientQuotasRequest DescribeUserScramCredentialsRequest AlterUserScramCredentialsRequest
    DescribeQuorumRequest UpdateFeaturesRequest DescribeClusterRequest DescribeProducersRequest
    UnregisterBrokerRequest DescribeTransactionsRequest ListTransactionsRequest
    ConsumerGroupHeartbeatRequest ConsumerGroupDescribeRequest GetTelemetrySubscriptionsRequest
    PushTelemetryRequest ListConfigResourcesRequest DescribeTopicPartitionsRequest ShareGroupHeartbeatRequest
    ShareGroupDescribeRequest ShareFetchRequest ShareAcknowledgeRequest StreamsHeartbeatRequest
    DescribeRequest DescribeOffsetsRequest AlterShareGroupOffsetsRequest DeleteShareGroupOffsetsRequest
    CreateDelegationTokenRequest RenewDelegationTokenRequest ExpireDelegationTokenRequest
    DescribeDelegationTokenRequest AddRaftVoterRequest RemoveRaftVoterRequest
    InitializeShareGroupStateRequest ReadShareGroupStateRequest WriteShareGroupStateRequest
    DeleteShareGroupStateRequest ReadShareGroupStateSummaryRequest
    StreamsGroupTopologyDescriptionUpdateRequest UnregisterControllerRequest
}
