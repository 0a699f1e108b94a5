//! Makes a stopped node the only voter of its quorum.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
    sync::Arc,
};

use openraft::{Membership, storage::RaftLogStorage as _};
use walrus_metadata::{Address, Metadata, NodeState};
use walrus_storage::disk::Disk;

use crate::{
    config::RaftConfig,
    identity::Identity,
    node::{OpenError, open_files},
    types::{LogId, RaftId, RaftPeer, SnapshotMeta, StoredMembership, Vote},
};

/// Above the terms that other nodes may have reached since this one stopped.
const TERM_JUMP: u64 = 1_000_000;

/// Replaces the metadata in `dir` by `metadata`, whose other nodes become learners. One file does
/// that, a snapshot beyond the end of the log, so a crash leaves the old quorum or the new one.
/// `term` is that of the last entry, which a directory that was set aside no longer has. Blocks on the
/// disk.
///
/// # Errors
/// The directory cannot be read or written.
pub async fn recover(
    disk: Arc<dyn Disk>,
    dir: &Path,
    identity: Identity,
    metadata: &Metadata,
    term: u64,
) -> Result<(), OpenError> {
    let at = |source| OpenError::Io { dir: dir.into(), source };
    let mut files = open_files(disk, dir, identity, &RaftConfig::default())?;
    let me = RaftId::from(identity.storage);
    let last = files.log.state().last_log_id;
    assert!(last.is_none_or(|last| last.index < metadata.applied()), "the log ends before it");
    let term = files.log.vote().map_or(term, |vote| vote.leader_id.term.max(term));
    let vote = Vote::new(term + TERM_JUMP, me);
    let saved = files.log.save_vote(&vote).await;
    files.log.close();
    saved.map_err(at)?;
    let mut members = BTreeMap::new();
    for (id, node) in metadata.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed) {
        let Address { host, port } = node.addresses.peer.clone();
        members.insert(RaftId::from(node.storage), RaftPeer { node: *id, host, port });
    }
    let membership = Membership::new(vec![BTreeSet::from([me])], members);
    let membership = membership.map_err(io::Error::other).map_err(at)?;
    let last_log_id = Some(LogId::new(vote.leader_id, metadata.applied()));
    let last_membership = StoredMembership::new(last_log_id, membership);
    let meta = SnapshotMeta { last_log_id, last_membership };
    files.snapshots.write(&meta, &metadata.encode()).map_err(at)
}
