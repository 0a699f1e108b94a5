//! ApiVersions: the supported APIs and features (KIP-584). Stores the client's software
//! name (KIP-511), and rejects a client that has reached another node than it wants (KIP-1242).
//!
//! `walrus_wire::versions` has the table, and the response to unsupported versions of this request,
//! which always has version 0.

use tracing::debug;
use walrus_metadata::{Feature, FeatureLevel, Metadata, features::CONFIG};
use walrus_wire::{
    kafka_protocol::{
        error::ResponseError,
        messages::{
            ApiVersionsRequest, ApiVersionsResponse,
            api_versions_response::{FinalizedFeatureKey, SupportedFeatureKey},
        },
        protocol::StrBytes,
    },
    versions::api_versions,
};

use super::Head;
use crate::{
    codes::Refusal,
    frontend::Frontend,
    net::{client::Client, replies::Reply},
};

/// The first version with the client's software name.
const SOFTWARE_SINCE: i16 = 3;
/// The first version with features.
const FEATURES_SINCE: i16 = 3;
/// The node id in the request of a client that does not know which node it has reached.
const ANY_NODE: i32 = -1;
/// The first version in which the supported levels of a feature may begin at 0 (KAFKA-17011).
const LEVEL_0_SINCE: i16 = 4;

/// A feature of Kafka. Clients choose their protocols by these, and tools read the version there.
#[derive(Debug)]
pub(crate) struct KafkaFeature {
    pub name: &'static str,
    /// The lowest level that Kafka lists as supported.
    min: i16,
    /// The only level that can be finalised.
    pub level: i16,
    /// What brings that level. Until then the feature is off. `None` if every cluster has it.
    pub comes_with: Option<Feature>,
}

/// The features of Kafka 4.3, with the levels of a new cluster. Those of 4.4 would promise static
/// members in Streams groups, and older tools have no name for its `metadata.version`.
pub(crate) const KAFKA_FEATURES: &[KafkaFeature] = &[
    // The levels are 3.3-IV3 and 4.3-IV0.
    KafkaFeature { name: "metadata.version", min: 7, level: 30, comes_with: None },
    // The voters of the metadata quorum can change.
    KafkaFeature { name: "kraft.version", min: 0, level: 1, comes_with: None },
    // Any replica with all committed records can become the leader.
    KafkaFeature { name: "eligible.leader.replicas.version", min: 0, level: 1, comes_with: None },
    KafkaFeature {
        name: "transaction.version",
        min: 0,
        level: 2,
        comes_with: Some(Feature::Transactions),
    },
    KafkaFeature {
        name: "group.version",
        min: 0,
        level: 1,
        comes_with: Some(Feature::ConsumerGroups),
    },
    KafkaFeature { name: "share.version", min: 0, level: 1, comes_with: Some(Feature::Queues) },
    KafkaFeature { name: "streams.version", min: 0, level: 1, comes_with: Some(Feature::Queues) },
];

/// Returns the supported versions and stores the client's software name.
pub(crate) fn begin(
    frontend: &Frontend,
    client: &Client,
    client_id: Option<&str>,
    head: Head,
    request: &ApiVersionsRequest,
) -> Reply {
    let response = respond(client, client_id, head.version, request);
    if response.error_code != 0 {
        return head.ready(&response);
    }
    let identity = &frontend.broker.identity;
    if let Err(why) = check_target(request, &identity.cluster.to_string(), identity.node.0) {
        return head
            .ready_because(&ApiVersionsResponse::default().with_error_code(why.code.code()), &why);
    }
    if head.version < FEATURES_SINCE {
        return head.ready(&response);
    }
    head.ready(&with_features(response, head.version, &frontend.broker.metadata()))
}

/// Adds Kafka's features, and the feature level of Walrus as one more.
fn with_features(
    mut response: ApiVersionsResponse,
    version: i16,
    metadata: &Metadata,
) -> ApiVersionsResponse {
    let features = metadata.features();
    let lowest = i16::from(version < LEVEL_0_SINCE);
    for feature in KAFKA_FEATURES {
        let KafkaFeature { name, min, level, comes_with } = *feature;
        response.supported_features.push(supported(name, min.max(lowest), level));
        if comes_with.is_none_or(|needed| features.allows(needed)) {
            response.finalized_features.push(finalized(name, level));
        }
    }
    let number = |level: FeatureLevel| i16::try_from(level.0).unwrap_or(i16::MAX);
    response.supported_features.push(supported(
        CONFIG,
        number(FeatureLevel::FIRST),
        number(FeatureLevel::NEWEST),
    ));
    response.finalized_features.push(finalized(CONFIG, number(features.level())));
    response.with_finalized_features_epoch(i64::try_from(metadata.applied()).unwrap_or(i64::MAX))
}

fn supported(name: &'static str, min: i16, max: i16) -> SupportedFeatureKey {
    SupportedFeatureKey::default()
        .with_name(StrBytes::from_static_str(name))
        .with_min_version(min)
        .with_max_version(max)
}

fn finalized(name: &'static str, level: i16) -> FinalizedFeatureKey {
    FinalizedFeatureKey::default()
        .with_name(StrBytes::from_static_str(name))
        .with_min_version_level(level)
        .with_max_version_level(level)
}

/// Checks that this is the node which the client wants. A client that bootstraps names none, and
/// neither does a request before version 5.
fn check_target(request: &ApiVersionsRequest, cluster: &str, node: i32) -> Result<(), Refusal> {
    let wanted_node = request.node_id;
    let why = match (request.cluster_id.as_deref(), wanted_node) {
        (None, ANY_NODE) => return Ok(()),
        (None, _) | (Some(_), ANY_NODE) => {
            let why = "the request has only one of the cluster id and the node id";
            return Err(Refusal::new(ResponseError::InvalidRequest, why));
        }
        (Some(wanted_cluster), _) if wanted_cluster != cluster => {
            format!("the client wants a node of another cluster, and has reached n{node}")
        }
        _ if wanted_node != node => {
            format!("the client wants n{wanted_node}, and has reached n{node}")
        }
        _ => return Ok(()),
    };
    Err(Refusal::new(ResponseError::RebootstrapRequired, why))
}

fn respond(
    client: &Client,
    client_id: Option<&str>,
    version: i16,
    request: &ApiVersionsRequest,
) -> ApiVersionsResponse {
    if version >= SOFTWARE_SINCE {
        let name = &request.client_software_name;
        let version = &request.client_software_version;
        if !(is_software(name) && is_software(version)) {
            let code = ResponseError::InvalidRequest.code();
            return ApiVersionsResponse::default().with_error_code(code);
        }
        client.connection.set_software(name, version);
        let software = client.connection.software();
        debug!(peer = %client.peer, client_id, software, "client software");
    }
    api_versions(0)
}

/// KIP-511's rule for name and version: `[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?`.
fn is_software(given: &str) -> bool {
    let bytes = given.as_bytes();
    let ends = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
    ends(bytes.first())
        && ends(bytes.last())
        && bytes.iter().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.'))
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, SocketAddr};

    use walrus_config::Logins;
    use walrus_wire::{Api, response};

    use super::*;
    use crate::{
        login::Session,
        net::{
            clients::Connection,
            local_endpoint::{ListenerId, LocalEndpoint},
        },
    };

    fn ask(version: i16, name: &'static str, software: &'static str) -> (i16, usize, Client) {
        let here = SocketAddr::from((Ipv4Addr::LOCALHOST, 9091));
        let local = LocalEndpoint { listener: ListenerId::default(), at: here };
        let session = Session::new(Logins::default(), false, None);
        let connection = Connection::outside_list(here);
        let client =
            Client { peer: here, local, connection, session, end_fetch_waits: Default::default() };
        let request = ApiVersionsRequest::default()
            .with_client_software_name(StrBytes::from_static_str(name))
            .with_client_software_version(StrBytes::from_static_str(software));
        let response = respond(&client, Some("test"), version, &request);
        response::encode(1, version, &response).unwrap();
        (response.error_code, response.api_keys.len(), client)
    }

    #[test]
    fn every_version_gets_the_whole_table() {
        for version in 0..=5 {
            let (code, keys, client) = ask(version, "librdkafka", "2.12.1");
            assert_eq!((code, keys), (0, Api::ALL.len()), "version {version}");
            let said = (version >= SOFTWARE_SINCE).then(|| "librdkafka 2.12.1".to_owned());
            assert_eq!(client.connection.software(), said, "version {version}");
        }
    }

    #[test]
    fn a_feature_is_supported_at_once_and_finalised_only_when_the_upgrade_brings_it() {
        let response = with_features(api_versions(0), 5, &Metadata::default());
        assert!(response.supported_features.contains(&supported("transaction.version", 0, 2)));
        assert!(response.supported_features.contains(&supported(CONFIG, 1, 5)));
        let expected = [
            finalized("metadata.version", 30),
            finalized("kraft.version", 1),
            finalized("eligible.leader.replicas.version", 1),
            finalized(CONFIG, 1),
        ];
        assert_eq!(response.finalized_features, expected);
    }

    #[test]
    fn clients_that_fail_at_a_supported_level_of_0_get_none() {
        for (version, lowest) in [(3, 1), (4, 0), (5, 0)] {
            let response = with_features(api_versions(0), version, &Metadata::default());
            response::encode(1, version, &response).unwrap();
            let levels = response.supported_features.iter().map(|feature| feature.min_version);
            assert_eq!(levels.min(), Some(lowest), "version {version}");
        }
    }

    #[test]
    fn invalid_names_of_client_software_are_refused() {
        for (name, version, sound) in [
            ("a", "1", true),
            ("apache-kafka-java", "4.1.0-SNAPSHOT", true),
            ("", "1", false),
            ("a", "", false),
            ("-a", "1", false),
            ("a-", "1", false),
            ("a b", "1", false),
            ("a", "1.", false),
            ("a\nb", "1", false),
            ("ä", "1", false),
        ] {
            let (code, _, client) = ask(3, name, version);
            assert_eq!(code == 0, sound, "{name:?} {version:?}");
            assert_eq!(client.connection.software().is_some(), sound, "{name:?} {version:?}");
        }
    }
}
