//! One pass over all sealed segments. With millions of them it takes longer than a lease, so it
//! runs on a thread for blocking work.

use std::collections::{BTreeMap, BTreeSet};

use walrus_controller::repair::{Holders, Wish};
use walrus_metadata::{Assign, Assignment, Metadata, SetReplicas};
use walrus_replication::ReplicaId;
use walrus_types::{
    NodeId, SegmentId, internal_topics::is_internal, limits::CHANGES_PER_COMMAND_MAX,
};

use super::{followed_by, set_members};

/// Segments found by one survey; the others follow when these are copied.
const BACKLOG_MAX: usize = 4_096;
/// Segments that one survey takes from a tight disk, the oldest first.
const RELIEF_MAX: usize = 2;

/// What has to be done.
#[derive(Debug)]
pub(crate) struct Survey {
    /// Segments that need a copy which can be made now, the most urgent first. Then those that need
    /// a check before they lose a replica, and last those that follow their partitions.
    pub(crate) backlog: Vec<SegmentId>,
    /// Replicas that are no longer needed and can be dropped without a check, for one command.
    pub(crate) sets: Vec<SetReplicas>,
    pub(crate) arrived: Vec<Assign>,
}

/// What is to be done for the segments with one set of replicas.
struct Judgement {
    urgency: Option<usize>,
    kept: Vec<ReplicaId>,
    /// The node with a tight disk that can give them up.
    tight: Option<NodeId>,
    follows: bool,
}

impl Judgement {
    fn of(holders: &Holders, replicas: &[ReplicaId], wish: Wish<'_>, is_uploaded: bool) -> Self {
        Self {
            urgency: holders.urgency(replicas, wish, is_uploaded),
            kept: holders.regroup(replicas, None, wish),
            tight: holders.relief(replicas, wish).map(|(node, _)| node),
            follows: holders.follows(replicas, wish),
        }
    }
}

impl Survey {
    /// Segments in `paused` are left out, so that copies which fail do not fill the backlog.
    pub(super) fn take(
        metadata: &Metadata,
        holders: &Holders,
        paused: &BTreeSet<SegmentId>,
    ) -> Self {
        let mut by_urgency: BTreeMap<(usize, bool), Vec<SegmentId>> = BTreeMap::new();
        let mut sets = Vec::new();
        let mut to_check = Vec::new();
        let mut following = Vec::new();
        let mut oldest: BTreeMap<NodeId, BTreeSet<_>> = BTreeMap::new();
        // A cluster has far fewer sets of replicas than segments.
        let mut judged = BTreeMap::new();
        for (partition, chain) in metadata.partitions() {
            let Some(topic) = metadata.topic(partition.topic) else { continue };
            let assigned = metadata.assigned(chain);
            let factor = topic.factor_of(chain);
            let settled = metadata.settled_replicas(chain);
            // A judgement that depends on an assignment holds only for this partition.
            let mut judged_here = BTreeMap::new();
            let judged = if assigned.is_empty() { &mut judged } else { &mut judged_here };
            for (key, sealed) in
                chain.sealed().iter().filter(|(_, sealed)| !sealed.replicas.is_empty())
            {
                let id = key.of(partition);
                let replicas = &*sealed.replicas;
                let is_uploaded = sealed.folder > 0;
                let open = followed_by(sealed, settled);
                let wish = Wish { target: factor.into(), assigned: &assigned, open };
                let Judgement { urgency, kept, tight, follows } = judged
                    .entry((factor, replicas, is_uploaded, open))
                    .or_insert_with(|| Judgement::of(holders, replicas, wish, is_uploaded));
                if let Some(urgency) = *urgency
                    && !paused.contains(&id)
                {
                    // Among equally urgent segments, those of internal topics sort first.
                    let is_user_topic = !is_internal(&topic.name);
                    let equally_urgent = by_urgency.entry((urgency, is_user_topic)).or_default();
                    if equally_urgent.len() < BACKLOG_MAX {
                        equally_urgent.push(id);
                    }
                } else if let Some(node) = *tight
                    && !paused.contains(&id)
                {
                    let few = oldest.entry(node).or_default();
                    if few.insert((sealed.max_timestamp, id)) && few.len() > RELIEF_MAX {
                        few.pop_last();
                    }
                } else if *follows && !paused.contains(&id) && following.len() < BACKLOG_MAX {
                    following.push(id);
                }
                if holders.needs_check(replicas, kept) {
                    if urgency.is_none() && !paused.contains(&id) && to_check.len() < BACKLOG_MAX {
                        to_check.push(id);
                    }
                } else if kept != replicas && sets.len() < CHANGES_PER_COMMAND_MAX {
                    sets.extend(set_members(id, sealed, kept.clone(), None));
                }
            }
        }
        let relief = oldest.into_values().flatten().map(|(_, id)| id);
        let copies = by_urgency.into_values().flatten().chain(relief);
        let backlog = copies.chain(to_check).chain(following).take(BACKLOG_MAX).collect();
        Self { backlog, sets, arrived: arrived(metadata) }
    }
}

/// Completed reassignments, for one command. Returned again until the metadata has it.
pub fn arrived(metadata: &Metadata) -> Vec<Assign> {
    let done = metadata.partitions().filter_map(|(partition, chain)| {
        let expected = chain.assignment().map(|wish| Assignment::clone(wish))?;
        // If all assigned brokers left the cluster, there is nothing to wait for.
        let outstanding = metadata.outstanding(chain)?;
        let is_over = outstanding.is_done() || outstanding.to.is_empty();
        is_over.then_some(Assign { partition, expected: Some(expected), assignment: None })
    });
    done.take(CHANGES_PER_COMMAND_MAX).collect()
}
