//! Nodes with the replicas that they have.

use std::sync::Arc;

use axum::{extract::State as Extract, http::Uri};
use walrus_admin::node::{Addresses, Node, NodeList, RaftPart};
use walrus_metadata::Metadata;
use walrus_raft::RaftId;
use walrus_types::NodeId;

use super::answer::{Answer, Live, Reply, admin_address, parameters, shown};
use crate::{
    admin::sources::Sources,
    events::node_state as state,
    operations::{Look, census::Census},
    operator::Operator,
};

pub(super) async fn list(
    Extract(sources): Extract<Sources>,
    Live(operator): Live,
    uri: Uri,
) -> Answer<NodeList> {
    parameters(&uri, &[])?;
    let Look { metadata, census, .. } = Look::take(&operator).await?;
    let items = all(&sources, &operator, &metadata, &census);
    Ok(Reply(NodeList { metadata_version: metadata.applied(), items }))
}

/// All nodes, including removed ones.
pub(super) fn all(
    sources: &Sources,
    operator: &Operator,
    metadata: &Metadata,
    census: &Census,
) -> Vec<Node> {
    let group = operator.raft.quorum();
    let (members, leader) = (group.members(), group.leader());
    let of = |(id, node): (&NodeId, &Arc<walrus_metadata::Node>)| {
        let member = members.iter().find(|member| member.id == RaftId::from(node.storage));
        Node {
            node: *id,
            state: state(node.state),
            drains: node.drains,
            storage: node.storage,
            incarnation: node.broker_epoch,
            rack: node.rack.clone(),
            addresses: Addresses {
                client: shown(&node.addresses.client),
                listeners: node.listeners().map(|(name, at)| (name.into(), shown(&at))).collect(),
                peer: shown(&node.addresses.peer),
                admin: admin_address(sources, operator.identity.node, metadata, *id),
            },
            raft: member.map(|member| RaftPart {
                leads: leader == Some(member.id),
                votes: member.votes,
                lag_entries: member.lag_entries,
            }),
            holding: census.holding(*id),
            fences: node.fences.count,
        }
    };
    metadata.nodes().iter().map(of).collect()
}
