//! What the loss of one rack would stop.

use std::collections::BTreeMap;

use walrus_admin_api::{
    cluster::{ClusterStatus, MetadataQuorum},
    finding::{Finding, FindingCode, count, note, warning},
};

/// From this level on the controller gives up voters to outlive a rack.
const FEWER_VOTERS_LEVEL: u16 = 3;

/// A cluster in one rack has no such findings.
pub(super) fn of(status: &ClusterStatus) -> Vec<Finding> {
    let mut voters_by_rack: BTreeMap<&str, u64> = BTreeMap::new();
    for node in status.members() {
        if let Some(rack) = &node.rack {
            *voters_by_rack.entry(rack).or_default() += u64::from(node.is_voter());
        }
    }
    if voters_by_rack.len() < 2 {
        return Vec::new();
    }
    let mut findings = Vec::new();
    findings.extend(has_quorum(status, &voters_by_rack));
    findings.extend(has_partitions(status));
    findings
}

/// A rack without which the other voters are no majority.
fn has_quorum(status: &ClusterStatus, voters_by_rack: &BTreeMap<&str, u64>) -> Option<Finding> {
    const CODE: FindingCode = FindingCode::RackHasQuorum;
    let MetadataQuorum { voters, quorum, .. } = status.group;
    let (rack, in_rack) =
        voters_by_rack.iter().find(|(_, in_rack)| voters.saturating_sub(**in_rack) < quorum)?;
    let what = format!(
        "rack {rack} has {in_rack} of the {voters} voters: its loss would stop the cluster"
    );
    // Where waiting does not help, a warning would keep the cluster degraded.
    if voters_by_rack.len() < 3 {
        return Some(
            note(CODE, "cluster", what).next("add a node in a third rack: walrusd --rack"),
        );
    }
    if status.feature_level < FEWER_VOTERS_LEVEL {
        let next = "finish the upgrade: the controller then spreads the voters";
        return Some(note(CODE, "cluster", what).next(next));
    }
    let next = "wait: the controller spreads the voters when all of them run";
    Some(warning(CODE, "cluster", what).next(next))
}

/// The rack that most partitions cannot do without.
fn has_partitions(status: &ClusterStatus) -> Option<Finding> {
    let (rack, partitions) =
        status.affected.needing_rack.iter().max_by_key(|(_, partitions)| **partitions)?;
    let what = format!("the loss of rack {rack} would stop {}", count(partitions, "partition"));
    let next = "give their topics three replicas, in three racks";
    Some(note(FindingCode::RackHasPartitions, "cluster", what).next(next))
}
