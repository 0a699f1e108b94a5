//! Findings about nodes whose disks have gone back in time.

use walrus_admin_api::finding::{Finding, FindingCode, critical, warning};
use walrus_types::NodeId;

use super::next_steps::names;

/// What an unproven node waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lacks {
    Metadata,
    Records,
}

pub fn node(id: NodeId, why: &str, lacks: Lacks) -> Finding {
    let effect = match lacks {
        Lacks::Metadata => "it has no vote in the metadata quorum",
        Lacks::Records => "its replicas may lack records",
    };
    let what = format!("{id} is unproven, so {effect}: {why}");
    let next = format!(
        "keep all other nodes running: {id} catches up by itself; if nobody has restored or cloned \
         its volume, check its disks"
    );
    warning(FindingCode::NodeUnproven, id, what).next(next)
}

/// `absent` are the voters that do not run.
pub fn no_majority(unproven: &[NodeId], absent: &[NodeId]) -> Finding {
    let what = format!(
        "no proven majority: {} may have forgotten metadata, and too few other voters run to catch \
         up with",
        names(unproven)
    );
    let next = if absent.is_empty() {
        "start any node that is down; if the newer disks still exist, start the nodes with those"
            .into()
    } else {
        format!("start walrusd on {} again", names(absent))
    };
    critical(FindingCode::NoProvenMajority, "cluster", what).next(next).last_resort(
        "stop all nodes, and keep each of them with --export and --with: walrusd recover --help",
        "the records and metadata changes that no remaining disk has, and open transactions",
    )
}
