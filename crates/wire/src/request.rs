//! Decodes a request: header, guard and body.
//!
//! No bytes cause a panic, and kafka-protocol's decoder gets only bytes that the guard has checked.
//! Strings and records in a body are slices of the frame. **Copy what is kept longer than the
//! request**, or it keeps the whole frame in memory. Where to read next: `produce.rs` for the
//! batches of a Produce request, `response.rs` and `fetch.rs` for responses.

use bytes::Bytes;
use kafka_protocol::{messages, protocol::Decodable};
use walrus_types::limits::CLIENT_ID_BYTES_MAX;

use crate::{
    guard::{self, GuardError},
    legacy, response, share, streams,
    versions::{Api, api_versions},
};

/// Kafka's error code UNSUPPORTED_VERSION.
pub(crate) const UNSUPPORTED_VERSION: i16 = 35;
/// The size of API key, version and correlation id.
const FIXED_BYTES: usize = 8;

/// A well-formed request.
#[derive(Debug, Clone, PartialEq)]
pub struct Request {
    pub api: Api,
    /// A version that is supported.
    pub version: i16,
    /// The response repeats it.
    pub correlation_id: i32,
    /// The first [`CLIENT_ID_BYTES_MAX`] bytes of the client id. A copy, so it can be kept.
    pub client_id: Option<Box<str>>,
    pub body: Body,
}

/// Why a frame cannot be handled.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    /// The API is not supported, and ApiVersions does not list it. Close the connection.
    #[error("API key {key} version {version} is not supported")]
    UnknownKey { key: i16, version: i16 },
    /// The API is supported, but not this version. Send `reply` if there is one, otherwise close
    /// the connection.
    #[error("{api:?} version {version} is not supported")]
    UnsupportedVersion {
        api: Api,
        version: i16,
        /// A response that the client can decode. Exists for ApiVersions (KIP-511) and for Produce
        /// versions 0 to 2. The client would misread a response in any other version than the
        /// requested one. So Kafka closes the connection for other APIs, and so does Walrus.
        reply: Option<Bytes>,
    },
    /// The bytes do not fit the API and version. Close the connection.
    #[error("malformed {api:?} version {version}: {why}")]
    Malformed { api: Api, version: i16, why: Malformed },
    /// The frame is too short for a header. Close the connection.
    #[error("a frame of {0} bytes is too short for a request header")]
    Headless(usize),
}

/// What is wrong with the bytes of a request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The header or its client id exceeds the frame.
    #[error("the header exceeds the frame")]
    Header,
    /// A length, count or tag is invalid.
    #[error(transparent)]
    Guard(#[from] GuardError),
    /// The lengths are valid but a value is not, such as a string that is not UTF-8.
    #[error("{0}")]
    Value(String),
}

/// Decodes `frame`, a whole request without its length field.
///
/// # Errors
/// [`RequestError`], which determines what to do with the connection.
pub fn decode(mut frame: Bytes) -> Result<Request, RequestError> {
    let Some(fixed) = frame.first_chunk::<FIXED_BYTES>() else {
        return Err(RequestError::Headless(frame.len()));
    };
    let [k0, k1, v0, v1, correlation @ ..] = *fixed;
    let key = i16::from_be_bytes([k0, k1]);
    let version = i16::from_be_bytes([v0, v1]);
    let correlation_id = i32::from_be_bytes(correlation);
    let api = Api::from_key(key).ok_or(RequestError::UnknownKey { key, version })?;
    if !api.serves(version) {
        let reply = match api {
            Api::ApiVersions => {
                response::encode(correlation_id, 0, &api_versions(UNSUPPORTED_VERSION)).ok()
            }
            Api::Produce => legacy::refuse_produce(version, correlation_id, &frame),
            _ => None,
        };
        return Err(RequestError::UnsupportedVersion { api, version, reply });
    }
    let malformed = |why: Malformed| RequestError::Malformed { api, version, why };
    let flexible = guard::is_flexible(key, version).unwrap_or(false);
    let (client_id, header_bytes) = header(&frame, flexible).map_err(malformed)?;
    let client_id = client_id.map(kept);
    let mut body = frame.split_off(header_bytes);
    match guard::check(key, version, &body) {
        None => return Err(RequestError::UnknownKey { key, version }),
        Some(Err(error)) => return Err(malformed(error.into())),
        // Bytes after the request are removed, so that the decoder cannot read them.
        Some(Ok(bytes)) => body.truncate(bytes),
    }
    let body = decode_body(api, version, body).map_err(malformed)?;
    Ok(Request { api, version, correlation_id, client_id, body })
}

/// The client id, and the size of the header. The client id has a length of two bytes in every
/// version. In flexible versions tagged fields follow, none of which is known.
pub(crate) fn header(frame: &[u8], flexible: bool) -> Result<(Option<&[u8]>, usize), Malformed> {
    let rest = frame.get(FIXED_BYTES..).ok_or(Malformed::Header)?;
    let (length, rest) = rest.split_first_chunk::<2>().ok_or(Malformed::Header)?;
    let (client_id, rest) = match i16::from_be_bytes(*length) {
        -1 => (None, rest),
        length => {
            let length = usize::try_from(length).map_err(|_negative| Malformed::Header)?;
            let (id, rest) = rest.split_at_checked(length).ok_or(Malformed::Header)?;
            (Some(id), rest)
        }
    };
    let tags = if flexible { guard::header_tags(rest)? } else { 0 };
    Ok((client_id, frame.len() - rest.len() + tags))
}

/// A copy of the client id, cut to the limit. Invalid UTF-8 is replaced.
fn kept(id: &[u8]) -> Box<str> {
    let cut = id.get(..CLIENT_ID_BYTES_MAX).unwrap_or(id);
    String::from_utf8_lossy(cut).into()
}

fn read<T: Decodable>(mut body: Bytes, version: i16) -> Result<T, Malformed> {
    let decoded = T::decode(&mut body, version);
    let decoded = decoded.map_err(|error| Malformed::Value(format!("{error:#}")))?;
    debug_assert!(body.is_empty(), "guard and decoder disagree by {} bytes", body.len());
    Ok(decoded)
}

/// Generates the enum of bodies and their decoding, from one line for each [`Api`].
macro_rules! bodies {
    ($($api:ident($request:ident)),+; $($own:ident($type:ty)),+) => {
        /// The body of a request. There is one variant for each [`Api`], so that the compiler checks
        /// that each one is handled.
        #[derive(Debug, Clone, PartialEq)]
        pub enum Body {
            $($api(messages::$request),)+
            $($own($type),)+
        }

        fn decode_body(api: Api, version: i16, bytes: Bytes) -> Result<Body, Malformed> {
            Ok(match api {
                $(Api::$api => Body::$api(read(bytes, version)?),)+
                $(Api::$own => Body::$own(read(bytes, version)?),)+
            })
        }
    };
}

bodies! {
    Produce(ProduceRequest),
    Fetch(FetchRequest),
    ListOffsets(ListOffsetsRequest),
    Metadata(MetadataRequest),
    FindCoordinator(FindCoordinatorRequest),
    OffsetCommit(OffsetCommitRequest),
    OffsetFetch(OffsetFetchRequest),
    JoinGroup(JoinGroupRequest),
    Heartbeat(HeartbeatRequest),
    LeaveGroup(LeaveGroupRequest),
    SyncGroup(SyncGroupRequest),
    ConsumerGroupHeartbeat(ConsumerGroupHeartbeatRequest),
    SaslHandshake(SaslHandshakeRequest),
    SaslAuthenticate(SaslAuthenticateRequest),
    ApiVersions(ApiVersionsRequest),
    InitProducerId(InitProducerIdRequest),
    AddPartitionsToTxn(AddPartitionsToTxnRequest),
    AddOffsetsToTxn(AddOffsetsToTxnRequest),
    EndTxn(EndTxnRequest),
    TxnOffsetCommit(TxnOffsetCommitRequest),
    OffsetForLeaderEpoch(OffsetForLeaderEpochRequest),
    DescribeGroups(DescribeGroupsRequest),
    ListGroups(ListGroupsRequest),
    ConsumerGroupDescribe(ConsumerGroupDescribeRequest),
    DeleteGroups(DeleteGroupsRequest),
    OffsetDelete(OffsetDeleteRequest),
    CreateTopics(CreateTopicsRequest),
    DeleteTopics(DeleteTopicsRequest),
    CreatePartitions(CreatePartitionsRequest),
    DeleteRecords(DeleteRecordsRequest),
    DescribeConfigs(DescribeConfigsRequest),
    AlterConfigs(AlterConfigsRequest),
    IncrementalAlterConfigs(IncrementalAlterConfigsRequest),
    DescribeCluster(DescribeClusterRequest),
    DescribeAcls(DescribeAclsRequest),
    CreateAcls(CreateAclsRequest),
    DeleteAcls(DeleteAclsRequest),
    DescribeLogDirs(DescribeLogDirsRequest),
    ElectLeaders(ElectLeadersRequest),
    AlterPartitionReassignments(AlterPartitionReassignmentsRequest),
    ListPartitionReassignments(ListPartitionReassignmentsRequest),
    DescribeClientQuotas(DescribeClientQuotasRequest),
    AlterClientQuotas(AlterClientQuotasRequest),
    DescribeUserScramCredentials(DescribeUserScramCredentialsRequest),
    AlterUserScramCredentials(AlterUserScramCredentialsRequest),
    DescribeQuorum(DescribeQuorumRequest),
    UpdateFeatures(UpdateFeaturesRequest),
    DescribeProducers(DescribeProducersRequest),
    UnregisterBroker(UnregisterBrokerRequest),
    DescribeTransactions(DescribeTransactionsRequest),
    ListTransactions(ListTransactionsRequest),
    WriteTxnMarkers(WriteTxnMarkersRequest),
    GetTelemetrySubscriptions(GetTelemetrySubscriptionsRequest),
    PushTelemetry(PushTelemetryRequest),
    ListConfigResources(ListConfigResourcesRequest),
    DescribeTopicPartitions(DescribeTopicPartitionsRequest),
    ShareGroupHeartbeat(ShareGroupHeartbeatRequest),
    ShareGroupDescribe(ShareGroupDescribeRequest),
    AlterReplicaLogDirs(AlterReplicaLogDirsRequest),
    CreateDelegationToken(CreateDelegationTokenRequest),
    RenewDelegationToken(RenewDelegationTokenRequest),
    ExpireDelegationToken(ExpireDelegationTokenRequest),
    DescribeDelegationToken(DescribeDelegationTokenRequest),
    AddRaftVoter(AddRaftVoterRequest),
    RemoveRaftVoter(RemoveRaftVoterRequest),
    InitializeShareGroupState(InitializeShareGroupStateRequest),
    ReadShareGroupState(ReadShareGroupStateRequest),
    WriteShareGroupState(WriteShareGroupStateRequest),
    DeleteShareGroupState(DeleteShareGroupStateRequest),
    ReadShareGroupStateSummary(ReadShareGroupStateSummaryRequest),
    StreamsGroupTopologyDescriptionUpdate(StreamsGroupTopologyDescriptionUpdateRequest),
    UnregisterController(UnregisterControllerRequest),
    AlterShareGroupOffsets(AlterShareGroupOffsetsRequest),
    DeleteShareGroupOffsets(DeleteShareGroupOffsetsRequest);
    ShareFetch(share::ShareFetchRequest),
    ShareAcknowledge(share::ShareAcknowledgeRequest),
    DescribeShareGroupOffsets(share::DescribeOffsetsRequest),
    StreamsGroupHeartbeat(streams::HeartbeatRequest),
    StreamsGroupDescribe(streams::DescribeRequest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::{ApiVersionsResponse, MetadataRequest, RequestHeader};
    use kafka_protocol::protocol::Encodable as _;

    /// A frame without its length.
    fn frame(key: i16, version: i16, header_version: i16, client: &str, body: &[u8]) -> Bytes {
        let mut bytes = Vec::new();
        RequestHeader::default()
            .with_request_api_key(key)
            .with_request_api_version(version)
            .with_correlation_id(77)
            .with_client_id(Some(client.to_owned().into()))
            .encode(&mut bytes, header_version)
            .unwrap();
        bytes.extend_from_slice(body);
        bytes.into()
    }

    #[test]
    fn a_request_round_trips() {
        for version in 0..=13 {
            let flexible = version >= 9;
            let mut body = Vec::new();
            MetadataRequest::default().encode(&mut body, version).unwrap();
            let request =
                decode(frame(3, version, 1 + i16::from(flexible), "rdkafka", &body)).unwrap();
            assert_eq!((request.api, request.version), (Api::Metadata, version));
            assert_eq!(request.correlation_id, 77);
            assert_eq!(request.client_id.as_deref(), Some("rdkafka"));
            assert!(matches!(request.body, Body::Metadata(_)));
        }
    }

    #[test]
    fn a_missing_or_long_client_id_is_accepted() {
        let none = Bytes::from_static(&[0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff]);
        assert_eq!(decode(none).unwrap().client_id, None);
        let long = decode(frame(18, 0, 1, &"x".repeat(30_000), b"")).unwrap();
        assert_eq!(long.client_id.unwrap().len(), CLIENT_ID_BYTES_MAX);
    }

    #[test]
    fn five_bytes_of_metadata_do_not_allocate_309_gb() {
        let hostile = frame(3, 12, 2, "x", &[0xff, 0xff, 0xff, 0xff, 0x0f, 0, 0, 0]);
        let error = decode(hostile).unwrap_err();
        assert!(matches!(error, RequestError::Malformed { api: Api::Metadata, .. }), "{error}");
        let hostile = frame(3, 4, 1, "x", &[0x7f, 0xff, 0xff, 0xff, 0]);
        assert!(decode(hostile).is_err());
    }

    #[test]
    fn every_truncated_frame_is_an_error_and_never_a_panic() {
        let mut body = Vec::new();
        MetadataRequest::default().encode(&mut body, 12).unwrap();
        let whole = frame(3, 12, 2, "client", &body);
        for end in 0..whole.len() {
            assert!(decode(whole.slice(..end)).is_err(), "cut at {end}");
        }
        assert!(decode(whole).is_ok());
    }

    #[test]
    fn bytes_after_the_request_are_ignored() {
        let mut bytes = frame(18, 0, 1, "x", b"").to_vec();
        bytes.extend_from_slice(b"trailing");
        assert!(decode(bytes.into()).is_ok());
    }

    #[test]
    fn an_unknown_version_of_api_versions_is_answered_in_version_0_with_the_table() {
        // The rest of the frame has an unknown version and is not read.
        let unknown = Bytes::from_static(&[0, 18, 0, 99, 0, 0, 0, 5, 0xee]);
        let Err(RequestError::UnsupportedVersion { reply: Some(reply), .. }) = decode(unknown)
        else {
            panic!("must be answered")
        };
        assert_eq!(reply[4..8], [0, 0, 0, 5]);
        let answer = ApiVersionsResponse::decode(&mut reply.slice(8..), 0).unwrap();
        assert_eq!(answer.error_code, UNSUPPORTED_VERSION);
        assert_eq!(answer.api_keys.len(), Api::ALL.len());
    }

    #[test]
    fn unknown_keys_and_unknown_versions_are_different_errors() {
        for key in [-1, 4, 82, 9999] {
            let error = decode(frame(key, 0, 1, "x", b"")).unwrap_err();
            assert_eq!(error, RequestError::UnknownKey { key, version: 0 });
        }
        for (key, version) in [(1, 3), (1, 19), (3, 14), (3, -1), (0, 14)] {
            let error = decode(frame(key, version, 1, "x", b"")).unwrap_err();
            assert!(
                matches!(error, RequestError::UnsupportedVersion { reply: None, .. }),
                "{key} v{version}: {error}"
            );
        }
    }

    #[test]
    fn a_string_that_is_not_utf8_is_malformed() {
        let error = decode(frame(3, 1, 1, "x", &[0, 0, 0, 1, 0, 1, 0xff])).unwrap_err();
        assert!(
            matches!(error, RequestError::Malformed { why: Malformed::Value(_), .. }),
            "{error}"
        );
    }
}
