//! Checks a change of `cordoned.log.dirs` against the disks of this node.

use std::path::Path;

use walrus_broker::disks::CORDON_CONFIG;
use walrus_config::topic::list;
use walrus_storage::store::Member;
use walrus_types::NodeId;

use super::{change::Changes, this_node};
use crate::{Frontend, codes::Refusal};

/// The entry that stands for all disks.
const ALL: &str = "*";

/// `node` is the broker whose configs change, or `None` for all brokers.
pub(super) fn check(
    frontend: &Frontend,
    node: Option<NodeId>,
    changes: &Changes,
) -> Result<(), Refusal> {
    let Some((_, Some(paths))) = changes.iter().find(|(name, _)| name == CORDON_CONFIG) else {
        return Ok(());
    };
    let Some(node) = node else {
        let why = format!("{CORDON_CONFIG} names the disks of one broker: give its id");
        return Err(Refusal::invalid(why));
    };
    this_node(frontend, node)?;
    check_paths(node, paths, &frontend.broker.store.members())
}

fn check_paths(node: NodeId, paths: &str, disks: &[Member]) -> Result<(), Refusal> {
    let names = |entry: &str, disk: &Member| entry == ALL || disk.path == Path::new(entry);
    for entry in list(paths) {
        if !disks.iter().any(|disk| names(entry, disk)) {
            return Err(Refusal::invalid(format!(
                "{CORDON_CONFIG} names {entry}, which is no disk of {node}: see walrusctl disk list"
            )));
        }
    }
    if disks.iter().any(|disk| !disk.drains && !list(paths).any(|entry| names(entry, disk))) {
        return Ok(());
    }
    Err(Refusal::invalid(format!(
        "{CORDON_CONFIG} would leave {node} no disk, but its partitions need room for their next \
         segments: to take the node out of use, run walrusctl node drain {node}"
    )))
}
