//! The disk and the cluster that a metadata log belongs to. A log on another disk could vote twice,
//! and a log of another cluster would mix two histories. So the identity is written when the log is
//! created and checked at every start.

use std::{path::Path, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_metadata::Malformed;
use walrus_storage::disk::Disk;
use walrus_types::{ClusterId, StorageId};

use crate::file::{self, FileError, Kind};

const KIND: Kind = Kind { magic: *b"WALRUSID", version: 1 };
const NAME: &str = "identity";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The disk, which is also the node's id in Raft.
    pub storage: StorageId,
    pub cluster: ClusterId,
}

#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The log was copied from another disk.
    #[error(
        "the metadata log in this directory was copied from storage {found}, but this is storage {ours}"
    )]
    Storage { ours: StorageId, found: StorageId },
    #[error("the metadata log in this directory belongs to cluster {found}, not to {ours}")]
    Cluster { ours: ClusterId, found: ClusterId },
    /// The directory has a log but no identity file.
    #[error(
        "this directory has a metadata log but no `identity` file, so the log may belong to another cluster"
    )]
    Unnamed,
    #[error(transparent)]
    File(#[from] FileError),
}

/// The identity of the log in `dir`, if there is one.
pub(crate) fn find(disk: &Arc<dyn Disk>, dir: &Path) -> Result<Option<Identity>, FileError> {
    let path = dir.join(NAME);
    let Some(body) = file::read(disk, &path, KIND)? else { return Ok(None) };
    let identity = postcard::from_bytes(&body).map_err(Malformed::from);
    identity.map(Some).map_err(|error| FileError::Damaged { path, what: error.to_string() })
}

/// Writes the identity of a new log, or checks that an existing one is `ours`.
pub(crate) fn check_or_create(
    disk: &Arc<dyn Disk>,
    dir: &Path,
    ours: Identity,
    log_is_there: bool,
) -> Result<(), IdentityError> {
    match find(disk, dir)? {
        Some(found) if found.storage != ours.storage => {
            Err(IdentityError::Storage { ours: ours.storage, found: found.storage })
        }
        Some(found) if found.cluster != ours.cluster => {
            Err(IdentityError::Cluster { ours: ours.cluster, found: found.cluster })
        }
        Some(_) => Ok(()),
        None if log_is_there => Err(IdentityError::Unnamed),
        None => Ok(write(disk, dir, ours)?),
    }
}

pub(crate) fn write(disk: &Arc<dyn Disk>, dir: &Path, ours: Identity) -> Result<(), FileError> {
    let body = postcard::to_vec(&ours).expect("two ids are plain data");
    let written = file::replace(disk, dir, NAME, KIND, &[&body]);
    written.map_err(|source| FileError::Io { path: dir.join(NAME), source })
}
