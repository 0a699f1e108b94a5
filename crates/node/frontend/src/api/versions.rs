//! ApiVersions: the supported APIs and the feature level (KIP-584). Stores the client's software
//! name (KIP-511), and tells a client that has reached another node than it wants (KIP-1242).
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
/// Kafka's features by which clients choose a protocol, with their level and what brings them.
pub(crate) const KAFKA_FEATURES: &[(&str, i16, Feature)] = &[
    ("transaction.version", 2, Feature::Transactions),
    ("group.version", 1, Feature::ConsumerGroups),
    ("share.version", 1, Feature::Queues),
    ("streams.version", 1, Feature::Queues),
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
    head.ready(&with_features(response, &frontend.broker.metadata()))
}

/// The feature level as a feature of Kafka, and Kafka's own features that come with it.
fn with_features(mut response: ApiVersionsResponse, metadata: &Metadata) -> ApiVersionsResponse {
    let level = |level: FeatureLevel| i16::try_from(level.0).unwrap_or(i16::MAX);
    let features = metadata.features();
    let own =
        (CONFIG, level(FeatureLevel::FIRST), level(FeatureLevel::NEWEST), level(features.level()));
    let of_kafka = KAFKA_FEATURES.iter().filter(|(_, _, feature)| features.allows(*feature));
    for (name, min, max, finalized) in
        of_kafka.map(|&(name, level, _)| (name, level, level, level)).chain([own])
    {
        let name = StrBytes::from_static_str(name);
        let supported = SupportedFeatureKey::default().with_name(name.clone());
        response.supported_features.push(supported.with_min_version(min).with_max_version(max));
        let key = FinalizedFeatureKey::default().with_name(name);
        let key = key.with_min_version_level(finalized).with_max_version_level(finalized);
        response.finalized_features.push(key);
    }
    response.with_finalized_features_epoch(i64::try_from(metadata.applied()).unwrap_or(i64::MAX))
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
    fn every_version_with_features_can_encode_them() {
        let metadata = Metadata::default();
        for version in FEATURES_SINCE..=4 {
            let response = with_features(api_versions(0), &metadata);
            response::encode(1, version, &response).unwrap();
            let [supported] = &response.supported_features[..] else { panic!("{response:?}") };
            assert_eq!((supported.min_version, supported.max_version), (1, 4));
            assert_eq!(response.finalized_features[0].max_version_level, 1);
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
