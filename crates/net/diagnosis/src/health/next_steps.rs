//! Next steps that several findings share.
//!
//! A next step never loses data. Where only giving up records would help, the finding names the
//! missing nodes, and `docs/health.md` describes what to do if they are lost for good.

use walrus_types::NodeId;

pub(super) const ADD_NODE: &str = "add a node: walrusd --join HOST:PEERPORT";

/// The next step for nodes that are down.
pub(super) fn start(nodes: impl IntoIterator<Item = NodeId>) -> String {
    start_or(nodes, "docs/health.md")
}

pub(super) fn start_or(nodes: impl IntoIterator<Item = NodeId>, if_lost: &str) -> String {
    let names: Vec<String> = nodes.into_iter().map(|node| node.to_string()).collect();
    let (them, disk) = match &names[..] {
        [one] => (one.clone(), "its disk is"),
        _ => (names.join(", "), "their disks are"),
    };
    format!("start walrusd on {them} again (if {disk} lost for good: {if_lost})")
}
