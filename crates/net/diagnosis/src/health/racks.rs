//! What the loss of one rack would stop.

use std::collections::BTreeMap;

use super::{Finding, count};
use walrus_admin_api::{
    cluster::ClusterStatus,
    finding::{FindingCode, note, warning},
};

/// From this level on the controller gives up voters to outlive a rack.
const FEWER_VOTERS_LEVEL: u16 = 3;

/// Nothing for a cluster in one rack.
pub(super) fn of(status: &ClusterStatus) -> Vec<Finding> {
    let mut voters: BTreeMap<&str, u64> = BTreeMap::new();
    for node in status.members() {
        if let Some(rack) = &node.rack {
            *voters.entry(rack).or_default() +=
                u64::from(node.raft.as_ref().is_some_and(|it| it.votes));
        }
    }
    if voters.len() < 2 {
        return Vec::new();
    }
    let all = status.group.voters;
    let quorum = status.group.quorum;
    let needed = voters.iter().find(|(_, here)| all.saturating_sub(**here) < quorum);
    let of_quorum = needed.map(|(rack, here)| {
        let what =
            format!("rack {rack} has {here} of the {all} voters: its loss would stop the cluster");
        let code = FindingCode::RackHasQuorum;
        if voters.len() < 3 {
            note(code, "cluster", what).next("add a node in a third rack: walrusd --rack")
        } else if status.feature_level < FEWER_VOTERS_LEVEL {
            note(code, "cluster", what).next("finish the upgrade: the controller then spreads them")
        } else {
            let next = "wait: the controller spreads the voters when all of them run";
            warning(code, "cluster", what).next(next)
        }
    });
    let worst = status.affected.needing_rack.iter().max_by_key(|(_, partitions)| **partitions);
    let of_partitions = worst.map(|(rack, partitions)| {
        let what = format!("the loss of rack {rack} would stop {}", count(partitions, "partition"));
        note(FindingCode::RackHasPartitions, "cluster", what)
            .next("give their topics three replicas, in three racks")
    });
    of_quorum.into_iter().chain(of_partitions).collect()
}
