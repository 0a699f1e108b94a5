//! Nodes with the replicas that they have.

use std::sync::Arc;

use walrus_admin_api::node::{Addresses, Node, RaftPart};
use walrus_metadata::{Address, Metadata};
use walrus_raft::RaftId;
use walrus_types::NodeId;

use crate::{events::node_state as state, operations::census::Census, operator::Operator};

/// All nodes, including removed ones.
pub fn all(operator: &Operator, metadata: &Metadata, census: &Census) -> Vec<Node> {
    let stale_ms = operator.silent_ms();
    let group = operator.broker.raft.quorum();
    let members = group.members();
    let leader = if stale_ms.is_none() { group.leader() } else { None };
    let unproven = crate::unproven::nodes(operator, metadata);
    let of = |(id, node): (&NodeId, &Arc<walrus_metadata::Node>)| {
        let member = members.iter().find(|member| member.id == RaftId::from(node.storage));
        Node {
            node: *id,
            state: state(node.state),
            drains: node.drains,
            leaders_drained: node.has_leaders_drained(),
            unproven: unproven.contains(id),
            storage: node.storage,
            incarnation: node.broker_epoch,
            rack: node.rack.clone(),
            addresses: Addresses {
                client: if node.is_controller_only() {
                    "none".into()
                } else {
                    shown(&node.addresses.client)
                },
                listeners: node.listeners().map(|(name, at)| (name.into(), shown(&at))).collect(),
                peer: shown(&node.addresses.peer),
                admin: admin_address(operator, metadata, *id),
            },
            raft: member.map(|member| RaftPart {
                leads: leader == Some(member.id),
                votes: member.votes,
                lag_entries: member.lag_entries,
            }),
            holding: census.holding(*id),
            fences: node.fences.count,
            fenced_because: fence_cause(metadata, *id, node),
            stale_ms,
        }
    };
    metadata.nodes().iter().map(of).collect()
}

fn fence_cause(metadata: &Metadata, id: NodeId, node: &walrus_metadata::Node) -> Option<String> {
    if node.state != walrus_metadata::NodeState::Fenced {
        return None;
    }
    metadata.journal().fence_cause(id, node.broker_epoch).map(str::to_owned)
}

/// The address as host:port.
pub(crate) fn shown(at: &Address) -> String {
    let Address { host, port } = at;
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

/// The address of a node's admin port, from its registration. A wildcard address is replaced by the
/// host of the peer port.
pub fn admin_address(operator: &Operator, metadata: &Metadata, id: NodeId) -> String {
    let Some(node) = metadata.node(id) else { return String::new() };
    let Address { host, port } = &node.addresses.admin;
    let is_wildcard =
        |host: &str| host.parse::<std::net::IpAddr>().is_ok_and(|ip| ip.is_unspecified());
    let host = if is_wildcard(host) { &node.addresses.peer.host } else { host };
    // The system chose the port, and only the node itself knows it.
    let port =
        if *port == 0 && id == operator.broker.identity.node { operator.admin_port } else { *port };
    shown(&Address { host: host.clone(), port })
}
