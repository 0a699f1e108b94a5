//! What a node reports about disks that have gone back in time: its own, and those that it witnesses.

use std::collections::BTreeSet;

use walrus_admin_api::finding::{Finding, FindingCode};
use walrus_broker::history::{History, Unproven};
use walrus_diagnosis::health::unproven::{self, Lacks};
use walrus_metadata::Metadata;
use walrus_types::NodeId;

use crate::Operator;

/// The worst comes first. A node that still starts has these findings too.
pub fn findings(history: &History) -> Vec<Finding> {
    let mut all = Vec::new();
    if let Some(lack) = history.no_proven_majority() {
        all.push(unproven::no_majority(&lack.unproven, &lack.absent));
    }
    for Unproven { node, doubt } in history.unproven() {
        let lacks = if doubt.metadata { Lacks::Metadata } else { Lacks::Records };
        all.push(unproven::node(node, &doubt.why, lacks));
    }
    all
}

/// The unproven nodes. A node that is no voter witnesses only the voters, so it takes the others from
/// their own last reports.
pub(crate) fn nodes(operator: &Operator, metadata: &Metadata) -> BTreeSet<NodeId> {
    let witnessed = operator.broker.history.unproven();
    let mut all: BTreeSet<NodeId> = witnessed.iter().map(|unproven| unproven.node).collect();
    for (id, node) in metadata.nodes() {
        let Some((stats, _)) = operator.node_stats.of(*id).stats else { continue };
        let is_own = |finding: &Finding| {
            finding.code == FindingCode::NodeUnproven && finding.subject == id.to_string()
        };
        if node.state.serves()
            && stats.status.iter().flat_map(|status| &status.findings).any(is_own)
        {
            all.insert(*id);
        }
    }
    all
}
