//! The admin addresses of the nodes.

use walrus_admin_api::node::{NodeList, NodeState};
use walrus_admin_client::Client;
use walrus_types::NodeId;

use crate::failure::Failure;

/// Admin addresses by node ID. Nodes whose address cannot be reached from here are left out.
pub(super) async fn addresses(
    client: &Client,
) -> Result<Vec<(NodeId, walrus_admin_api::Endpoint)>, Failure> {
    client.meet().await;
    let list: NodeList = client.get("/v1/nodes").await?;
    let there = list.items.iter().filter(|node| node.state != NodeState::Removed);
    let known = there
        .filter_map(|node| Some((node.node, client.address(node.node, &node.addresses.admin)?)));
    Ok(known.collect())
}
