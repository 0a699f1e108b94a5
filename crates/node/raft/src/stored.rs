//! Reads the metadata of a directory without starting Raft, for tools.

use std::{fmt::Display, path::Path, sync::Arc};

use openraft::{EntryPayload, entry::RaftEntry as _};
use walrus_metadata::{Command, Metadata};
use walrus_storage::disk::{Disk, UntouchedDisk};

use crate::{
    config::RaftConfig,
    identity, log,
    node::{OpenError, WAL_FOLDER, open_files},
    snapshots::Snapshots,
    types::{Entry, Snapshot},
};

/// What a node's metadata log and snapshot have. Its last entries may not be committed.
#[derive(Debug, Default)]
pub struct Stored {
    /// The state after all entries.
    pub metadata: Metadata,
    /// The term of the last entry. Of two logs, that with the greater term and index is newer.
    pub term: u64,
    /// The index of the last entry in the snapshot, if there is one.
    pub snapshot: Option<u64>,
    /// The commands after it, with their indexes and without their authors.
    pub commands: Vec<(u64, Command)>,
    /// What [`Stored::salvage`] has left out.
    pub gaps: Option<Gaps>,
}

/// The entries of a damaged log that are missing before its last intact one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gaps {
    /// The term and the index of the last entry before the first gap.
    pub after: (u64, u64),
    pub entries: u64,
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
        let mut stored = Self::of(files.snapshots.newest()?)?;
        for entry in files.log.entries_after(stored.snapshot.unwrap_or(0)) {
            stored.add(entry)?;
        }
        Ok(Some(stored))
    }

    /// Reads a damaged directory: the newest intact snapshot, and every intact entry after it.
    /// A command names the state that it expects, so one that needs a lost command has no effect.
    ///
    /// # Errors
    /// The directory cannot be listed, or this program cannot decode what is intact.
    pub fn salvage(disk: &UntouchedDisk, dir: &Path) -> Result<Self, OpenError> {
        let mut stored = Self::of(Snapshots::new(Arc::new(disk.clone()), dir).newest_intact()?)?;
        let mut entries = log::salvage(disk, &dir.join(WAL_FOLDER));
        for (index, entry) in entries.split_off(&(stored.metadata.applied() + 1)) {
            let applied = stored.metadata.applied();
            let missing = index - applied - 1;
            if missing > 0 {
                let none = Gaps { after: (stored.term, applied), entries: 0 };
                stored.gaps.get_or_insert(none).entries += missing;
            }
            stored.add(entry)?;
        }
        Ok(stored)
    }

    fn of(snapshot: Option<Snapshot>) -> Result<Self, OpenError> {
        let Some(Snapshot { meta, snapshot: state }) = snapshot else { return Ok(Self::default()) };
        Ok(Self {
            metadata: Metadata::decode(&state).map_err(|why| unreadable("the snapshot", &why))?,
            term: meta.last_log_id.map_or(0, |id| id.committed_leader_id().term),
            snapshot: meta.last_log_id.map(|log_id| log_id.index),
            ..Self::default()
        })
    }

    fn add(&mut self, entry: Entry) -> Result<(), OpenError> {
        let index = entry.index();
        self.term = entry.log_id().committed_leader_id().term;
        let EntryPayload::Normal(proposal) = entry.payload else {
            self.metadata.skip(index);
            return Ok(());
        };
        let decode = |bytes: &[u8]| {
            Command::decode(bytes).map_err(|why| unreadable(&format!("entry {index}"), &why))
        };
        let whole = decode(&proposal.0)?;
        let command = match &whole {
            Command::Signed(_, inner) => decode(inner)?,
            unsigned => unsigned.clone(),
        };
        // Schemas get their ids in order, so after a gap one could get the id of another.
        if self.gaps.is_some() && matches!(command, Command::Schemas(..)) {
            self.metadata.skip(index);
            return Ok(());
        }
        self.metadata.apply(index, &whole);
        self.commands.push((index, command));
        Ok(())
    }
}

fn unreadable(what: &str, why: &dyn Display) -> OpenError {
    OpenError::Raft(format!("cannot decode {what}: {why}"))
}
