//! The progress of [`Steer`].

use std::collections::BTreeSet;

use walrus_admin_api::{ApiError, Code, health::count};
use walrus_metadata::{Operation, Outcome, Steer};
use walrus_types::{NodeId, TimestampMs, size::Size};

use super::{Next, Progress, failed, moving, over};
use crate::operations::node_change::{Facts, leaders_of};

/// Leaders and votes move in seconds. After this time something is in their way.
const USUAL_MS: i64 = 60_000;

pub(super) fn progress(
    operation: &Operation,
    work: &Steer,
    facts: Facts<'_>,
    now: TimestampMs,
) -> Progress {
    let total = operation.segments;
    let metadata = facts.metadata;
    let (left, what, next) = match work {
        Steer::DrainLeaders(node) => {
            let (free, bound) = leaders_of(metadata, *node);
            (free as u64, format!("{node} leads {}", count(free + bound, "partition")), Next::Wait)
        }
        Steer::Relieve { node, bytes_left } => {
            let has = facts.census.sealed_bytes.get(node).copied().unwrap_or(0);
            let what = format!("{node} has {} of sealed segments", Size(has));
            (has.saturating_sub(*bytes_left), what, Next::Relieve(*node))
        }
        Steer::MoveLeader { partition, to } => {
            let Some(leader) = metadata.partition(*partition).map(|chain| chain.open().leader.node)
            else {
                return failed(total, "the partition was deleted".to_owned());
            };
            ((leader != *to).into(), format!("{leader} leads"), Next::MoveLeader(*partition, *to))
        }
        Steer::SetVoters(chosen) => {
            let voters = facts.members.iter().filter(|member| member.votes || member.is_changing);
            let voters: BTreeSet<NodeId> = voters.map(|member| member.peer.node).collect();
            let differs = !chosen.is_empty() && voters != chosen.iter().copied().collect();
            let names: Vec<String> = voters.iter().map(NodeId::to_string).collect();
            (differs.into(), format!("the voters are {}", names.join(", ")), Next::Wait)
        }
        Steer::GiveUp(_) => (0, "the records are given up".to_owned(), Next::Wait),
        Steer::UnsafeSealWithout { seals, .. } => {
            let mut left = seals.clone();
            left.retain(|(target, _)| {
                metadata
                    .partition(target.partition)
                    .is_some_and(|chain| chain.open().key.epoch == target.epoch)
            });
            let what = format!("{} left to seal", count(left.len(), "partition"));
            (left.len() as u64, what, Next::SealAllUnsafe(left))
        }
    };
    if left == 0 {
        return over(total, what, Outcome::Done);
    }
    let is_late = now.0.saturating_sub(operation.began_at.0) > USUAL_MS;
    let blocker = (is_late && !matches!(work, Steer::Relieve { .. })).then(|| {
        ApiError::new(Code::Unavailable, "the operation takes longer than it should")
            .hint("look for nodes that are down, cut off or full: walrusctl cluster health")
    });
    moving(total, left, what, blocker.into_iter().collect(), next)
}
