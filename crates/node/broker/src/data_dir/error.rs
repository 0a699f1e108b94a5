//! Why a data directory cannot be used.

use std::{io, path::PathBuf};

use walrus_types::{ClusterId, NodeId};

use super::IDENTITY;

/// Why a data directory cannot be used. Nothing in it was changed.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// An error of the file system, where the node may have data.
    #[error(
        "cannot {what} {path:?}: {error}\n  next: {}; with another --data-dir, the node would \
         start without its data",
        remedy(error)
    )]
    Io { what: &'static str, path: PathBuf, error: io::Error },
    /// A directory does not exist, so it has no data, and cannot be created.
    #[error(
        "cannot create the directory {path:?}: {error}\n  next: set --data-dir to a directory \
         that this user can write to"
    )]
    NotCreated { path: PathBuf, error: io::Error },
    /// Another process uses the data directory.
    #[error(
        "{dir:?} is in use by another walrusd ({}): two processes must not write to one data directory\n  \
         next: stop that process, or give this one another --node-id or --data-dir",
        pid.map_or_else(|| "unknown pid".into(), |pid| format!("pid {pid}"))
    )]
    InUse {
        dir: PathBuf,
        /// Only if the lock file contains it.
        pid: Option<u32>,
    },
    /// Another node created the data directory.
    #[error(
        "{dir:?} belongs to {found}, but this node is {given}\n  \
         next: start with --node-id {}, or give {given} another --data-dir", found.0
    )]
    OtherNode { dir: PathBuf, found: NodeId, given: NodeId },
    /// The data directory belongs to another cluster.
    #[error(
        "{dir:?} belongs to cluster {found}, but this node belongs to cluster {expected}\n  \
         next: set --data-dir to the data directory of cluster {expected}, or to an empty one"
    )]
    OtherCluster { dir: PathBuf, found: ClusterId, expected: ClusterId },
    /// A newer version of walrusd wrote the file.
    #[error(
        "{path:?} has format {found}, but this walrusd ({version}) supports formats up to {known}\n  \
         next: start the version of walrusd that wrote the file",
        version = env!("CARGO_PKG_VERSION")
    )]
    Format {
        path: PathBuf,
        found: u64,
        /// The newest supported format.
        known: u32,
    },
    /// The contents of the file are damaged.
    #[error(
        "{path:?} is damaged: {why}\n  next: restore the file from a backup, or replace this node if others have its records (\"Replace a lost disk\" in docs/runbooks.md); the data of the node was not changed"
    )]
    Damaged { path: PathBuf, why: String },
    /// The node has registered in a cluster, but its metadata log is missing. Continuing would
    /// create another metadata quorum with the same cluster id.
    #[error(
        "{dir:?} belongs to cluster {cluster} but has no metadata log in raft_meta/: what this \
         node knew of its topics is gone"
    )]
    MetadataLost { dir: PathBuf, cluster: ClusterId },
    /// There is data without an identity: it is not from walrusd, or an incomplete copy.
    #[error(
        "{dir:?} has {found:?} but no {IDENTITY}: it is not a data directory of walrusd, or not \
         complete\n  next: set --data-dir to another directory, or restore the file from a backup, \
         or replace this node if others have its records (\"Replace a lost disk\" in \
         docs/runbooks.md)"
    )]
    Foreign {
        dir: PathBuf,
        /// The name of the data.
        found: String,
    },
}

/// What to do about an error of the file system, without leaving the data behind.
fn remedy(error: &io::Error) -> &'static str {
    if error.kind() == io::ErrorKind::PermissionDenied {
        "make this user the owner of the data directory (chown -R), or run walrusd as its owner"
    } else {
        "check the file system, its free space and how it is mounted"
    }
}
