//! DescribeCluster: the brokers and the cluster id.

use std::sync::Arc;

use walrus_metadata::NodeState;
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        BrokerId, DescribeClusterRequest, DescribeClusterResponse,
        describe_cluster_response::DescribeClusterBroker,
    },
    protocol::StrBytes,
};

use crate::{
    Frontend,
    api::{Head, metadata::CLUSTER_OPERATIONS},
    codes::Refusal,
    net::{client::Client, replies::Reply},
};

const BROKERS: i8 = 1;
const CONTROLLERS: i8 = 2;

/// Returns the brokers with the addresses that this client can reach.
pub(crate) fn begin(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: &DescribeClusterRequest,
) -> Reply {
    if let Err(refusal) = check(request.endpoint_type) {
        return head.ready(
            &DescribeClusterResponse::default()
                .with_error_code(refusal.code.code())
                .with_error_message(refusal.words()),
        );
    }
    // Since version 2 (KIP-1073).
    let metadata = frontend.broker.metadata();
    let mut fenced = Vec::new();
    if request.include_fenced_brokers {
        let nodes = metadata.nodes().iter().filter(|(_, node)| node.state == NodeState::Fenced);
        fenced.extend(nodes.map(|(id, _)| *id));
    }
    let brokers = frontend.endpoints_with(client.local, &fenced).into_iter().map(|node| {
        DescribeClusterBroker::default()
            .with_is_fenced(fenced.contains(&node.id))
            .with_broker_id(BrokerId(node.id.0))
            .with_host(StrBytes::from_string(node.host))
            .with_port(i32::from(node.port))
            .with_rack(node.rack.map(StrBytes::from_string))
    });
    let mut response = DescribeClusterResponse::default()
        .with_cluster_id(StrBytes::from_string(frontend.broker.identity.cluster.to_string()))
        .with_controller_id(BrokerId(frontend.controller_id().0))
        .with_brokers(brokers.collect());
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = head.access.cluster_operations(CLUSTER_OPERATIONS);
    }
    head.ready(&response)
}

/// Walrus has no controller listeners: any broker accepts any request.
fn check(endpoint_type: i8) -> Result<(), Refusal> {
    match endpoint_type {
        BROKERS => Ok(()),
        CONTROLLERS => Err(Refusal::new(
            ResponseError::MismatchedEndpointType,
            "this is a broker, not a controller: use --bootstrap-server instead of \
             --bootstrap-controller; any broker accepts this request",
        )),
        other => Err(Refusal::new(
            ResponseError::UnsupportedEndpointType,
            format!("unknown endpoint type {other}: use 1 (brokers)"),
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_brokers_are_described() {
        for (endpoint_type, expected) in [
            (1, None),
            (2, Some(ResponseError::MismatchedEndpointType)),
            (0, Some(ResponseError::UnsupportedEndpointType)),
            (3, Some(ResponseError::UnsupportedEndpointType)),
        ] {
            let refused = check(endpoint_type).err().map(|refusal| refusal.code);
            assert_eq!(refused, expected, "type {endpoint_type}");
        }
    }
}
