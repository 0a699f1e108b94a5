//! Findings that only the node itself can see.

use walrus_types::NodeId;

use crate::{
    finding::{Finding, warning},
};

/// `why` ends with the next step.
pub fn certificate_refused(id: NodeId, why: &str) -> Finding {
    let (why, next) = why.split_once("; next: ").unwrap_or((why, "replace it"));
    warning("certificate_refused", id, format!("{id} uses a certificate that others refuse: {why}"))
        .next(next)
}

/// Nodes in service to which `id` cannot open a connection, each with the cause.
pub fn peers_unreachable(id: NodeId, others: &[(NodeId, &str)]) -> Option<Finding> {
    let (_, why) = others.first()?;
    let names: Vec<_> = others.iter().map(|(node, _)| node.to_string()).collect();
    let what = format!("{id} cannot connect to {}: {why}", names.join(", "));
    let next = "restart no node before this is solved; check the network between the peer ports, \
                and peer.pem and node-ca.pem of these nodes";
    Some(warning("peer_unreachable", id, what).next(next))
}

