//! What a node has lost with a disk: all that the metadata gives it and that its other disks lack.
//!
//! | segment | what follows |
//! |---|---|
//! | sealed, with other replicas | the node leaves its replicas, and repair makes the copy |
//! | open | the node neither stores nor votes: its empty file could seal off committed records |
//! | the only replica | it cannot be read until the disk is back, or an operator gives it up |

use std::collections::{BTreeMap, BTreeSet};

use tracing::warn;
use walrus_metadata::{Command, Metadata, Segment as Link, SetReplicas};
use walrus_raft::MetadataNode;
use walrus_storage::store::Loss;
use walrus_types::{ReplicaId, SegmentId, limits::CHANGES_PER_COMMAND_MAX};

use super::{DiskError, Disks, list::List};

pub(super) fn of(list: &List) -> BTreeMap<SegmentId, Loss> {
    let failed = list.disks.iter().flat_map(|entry| entry.lost.iter().flatten());
    let given_up = list.given_up.iter().map(|id| (*id, Loss::GivenUp));
    given_up.chain(failed.map(|id| (*id, Loss::Failed))).collect()
}

impl Disks {
    /// Call it after the registration and before any segment is used.
    ///
    /// # Errors
    /// The first disk has failed.
    pub async fn count_losses(&self, raft: &MetadataNode, me: ReplicaId) -> Result<(), DiskError> {
        let metadata = raft.state();
        let members = self.stores.members();
        let mut list = self.list();
        list.given_up.retain(|id| link(&metadata, *id).is_some());
        let missing = list
            .disks
            .iter_mut()
            .filter(|disk| members.iter().all(|member| member.path != disk.path));
        let newly: Vec<_> = missing.filter(|entry| entry.lost.is_none()).collect();
        if !newly.is_empty() {
            // What was opened for this broker epoch has had no batches yet.
            let is_new = |id| matches!(link(&metadata, id), Some(Link::Open(open)) if open.leader.node == me.node && metadata.may_lead(open.leader));
            let lacks = |id| self.stores.holder(id).is_none() && !is_new(id);
            let (lost, sets) = sort_out(&metadata, me, lacks);
            warn!(
                copied_again = sets.len(),
                open_or_only_replica = lost.len(),
                "segments are missing with a disk"
            );
            for some in sets.chunks(CHANGES_PER_COMMAND_MAX) {
                if let Err(why) = raft.propose(&Command::SetReplicas(some.to_vec())).await {
                    warn!(%why, "cannot hand missing segments to the repair; this node copies them itself");
                }
            }
            for disk in newly {
                disk.lost = Some(lost.clone());
            }
        }
        self.update(|saved| *saved = list)
    }
}

/// The segments that stay the node's although it `lacks` them, and the changes for the others.
fn sort_out(
    metadata: &Metadata,
    me: ReplicaId,
    lacks: impl Fn(SegmentId) -> bool,
) -> (Vec<SegmentId>, Vec<SetReplicas>) {
    let mut lost = Vec::new();
    let mut sets = Vec::new();
    for (partition, link) in metadata.held_by(me.node) {
        let segment = link.key();
        let expected = link.replicas().to_vec();
        if !expected.contains(&me) || !lacks(segment.of(partition)) {
            continue;
        }
        let replicas = others(metadata, link, me);
        if matches!(link, Link::Open(_)) || replicas.is_empty() {
            lost.push(segment.of(partition));
        } else {
            sets.push(SetReplicas { partition, segment, expected, replicas, digest: None });
        }
    }
    (lost, sets)
}

fn others(metadata: &Metadata, link: Link<'_>, me: ReplicaId) -> Vec<ReplicaId> {
    let is_other =
        |replica: &ReplicaId| *replica != me && !metadata.disk_is_removed(replica.storage);
    link.replicas().iter().copied().filter(is_other).collect()
}

pub(super) fn link(metadata: &Metadata, id: SegmentId) -> Option<Link<'_>> {
    metadata.partition(id.partition)?.segment_at(id.base).filter(|link| link.key() == id.into())
}

/// Those of the `lost` segments that neither another node nor the bucket has.
pub fn only_here(
    metadata: &Metadata,
    me: ReplicaId,
    lost: impl IntoIterator<Item = SegmentId>,
) -> Vec<SegmentId> {
    let is_only = |link: Link<'_>| {
        !matches!(link, Link::Sealed(_, sealed) if sealed.folder > 0)
            && others(metadata, link, me).is_empty()
    };
    lost.into_iter().filter(|id| link(metadata, *id).is_some_and(is_only)).collect()
}

/// The partitions, as `topic/0`, of the segments of [`only_here`].
pub fn only_replicas(
    metadata: &Metadata,
    me: ReplicaId,
    lost: impl IntoIterator<Item = SegmentId>,
) -> Vec<String> {
    let mut named = BTreeSet::new();
    for id in only_here(metadata, me, lost) {
        if let Some(topic) = metadata.topic(id.partition.topic) {
            named.insert((&topic.name, id.partition.partition));
        }
    }
    named.iter().map(|(topic, index)| format!("{topic}/{index}")).collect()
}
