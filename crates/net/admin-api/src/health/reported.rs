//! Findings that only the node itself can see.

use walrus_types::NodeId;

use crate::{
    bucket::UnreadableSegment,
    finding::{Finding, critical, warning},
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

/// The worst first.
pub fn unreadable(id: NodeId, all: &[UnreadableSegment]) -> Option<Finding> {
    const CODE: &str = "bucket_segment_unreadable";
    let first = all.first()?;
    let more = if all.len() > 1 { format!(" (and {} more)", all.len() - 1) } else { String::new() };
    let what = format!("{first}{more}");
    Some(if first.has_replica {
        warning(CODE, id, what).next("it is uploaded again; find the cause: walrusctl bucket check")
    } else {
        critical(CODE, id, what).next(format!(
            "consumers wait there: make the object readable again in the store; if it is lost for \
             good: walrusctl bucket skip {}/{}",
            first.topic, first.partition
        ))
    })
}
