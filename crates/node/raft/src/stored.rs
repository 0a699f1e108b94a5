//! Reads the metadata of a directory without starting Raft, for tools.

use std::{fmt::Display, path::Path, sync::Arc};

use openraft::{EntryPayload, entry::RaftEntry as _};
use walrus_metadata::{Command, Metadata};
use walrus_storage::disk::{Disk, UntouchedDisk};

use crate::{
    config::RaftConfig,
    identity,
    node::{OpenError, open_files},
};

/// What a node's metadata log and snapshot have. Its last entries may not be committed.
#[derive(Debug)]
pub struct Stored {
    /// The state after all entries.
    pub metadata: Metadata,
    /// The term of the last entry. Of two logs, that with the greater term and index is newer.
    pub term: u64,
    /// The index of the last entry in the snapshot, if there is one.
    pub snapshot: Option<u64>,
    /// The commands after it, with their indexes and without their authors.
    pub commands: Vec<(u64, Command)>,
}

impl Stored {
    /// Reads `dir`; `None` if it has no metadata log.
    ///
    /// # Errors
    /// As [`MetadataNode::open`](crate::MetadataNode::open).
    pub fn read(disk: &UntouchedDisk, dir: &Path) -> Result<Option<Self>, OpenError> {
        let disk: Arc<dyn Disk> = Arc::new(disk.clone());
        let Some(identity) = identity::find(&disk, dir)? else { return Ok(None) };
        let files = open_files(disk, dir, identity, &RaftConfig::default())?;
        files.log.close();
        let unreadable =
            |what: &str, why: &dyn Display| OpenError::Raft(format!("cannot decode {what}: {why}"));
        let mut stored =
            Self { metadata: Metadata::default(), term: 0, snapshot: None, commands: Vec::new() };
        if let Some(newest) = files.snapshots.newest()? {
            stored.snapshot = newest.meta.last_log_id.map(|log_id| log_id.index);
            stored.term = newest.meta.last_log_id.map_or(0, |id| id.committed_leader_id().term);
            let metadata = Metadata::decode(&newest.snapshot);
            stored.metadata = metadata.map_err(|why| unreadable("the snapshot", &why))?;
        }
        for entry in files.log.entries_after(stored.snapshot.unwrap_or(0)) {
            let index = entry.index();
            stored.term = entry.log_id().committed_leader_id().term;
            let EntryPayload::Normal(proposal) = entry.payload else {
                stored.metadata.skip(index);
                continue;
            };
            let decode = |bytes: &[u8]| {
                Command::decode(bytes).map_err(|why| unreadable(&format!("entry {index}"), &why))
            };
            let mut command = decode(&proposal.0)?;
            stored.metadata.apply(index, &command);
            if let Command::Signed(_, inner) = &command {
                command = decode(inner)?;
            }
            stored.commands.push((index, command));
        }
        Ok(Some(stored))
    }
}
