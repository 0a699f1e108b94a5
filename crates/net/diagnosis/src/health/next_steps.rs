//! Next steps that several findings share.
//!
//! These steps never lose data. Where only giving up records would help, they name the missing
//! nodes, and `docs/runbooks.md` describes what to do if those are lost for good.

use walrus_types::NodeId;

pub(super) const ADD_NODE: &str = "add a node: walrusd --join HOST:PEERPORT";

/// The next step for nodes that are down.
pub(super) fn start(nodes: &[NodeId]) -> String {
    let disks_are = if nodes.len() == 1 { "its disk is" } else { "their disks are" };
    format!(
        "start walrusd on {} again (if {disks_are} lost for good: see \"Replace a lost disk\" in \
         docs/runbooks.md)",
        names(nodes)
    )
}

/// `n1, n3`.
pub(super) fn names(nodes: &[NodeId]) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")
}
