//! Prevents that a node creates a cluster by mistake beside the data of another node.
//!
//! A node that starts with another `--node-id`, for example because a variable is missing, has no
//! data directory for that id. It would create a new cluster beside the old one, and clients would
//! write there.

use std::path::{Path, PathBuf};

use walrus_host::fs;
use walrus_types::{ClusterId, NodeId};

use crate::data_dir::{self, DataDirError, Identity};

/// Why no cluster is created. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum FoundingError {
    /// There is a data directory of another node that is not running.
    #[error(
        "{dir:?} has the data of {found} of cluster {cluster}, which is not running, and there is no \
         data of {given}: it would create a new, empty cluster\n  next: to use that data, start \
         with --node-id {}; to add {given} to a cluster, give --join or --peers; to create a \
         second cluster, give --new-cluster", .found.0
    )]
    Beside { dir: PathBuf, found: NodeId, cluster: ClusterId, given: NodeId },
    /// `--data-dir` names the directory of a single node.
    #[error(
        "--data-dir names {dir:?}, which is the directory of {found} itself: this node would \
         create a new, empty cluster inside it\n  next: give its parent directory; or, to create a \
         second cluster, --new-cluster"
    )]
    Inside { dir: PathBuf, found: NodeId },
    /// A data directory cannot be read.
    #[error(transparent)]
    Unreadable(#[from] DataDirError),
}

/// Rejects a start that would create a cluster by mistake. Only for nodes whose settings name no
/// others. [`DataDir::open`](data_dir::DataDir::open) makes further checks.
///
/// # Errors
/// [`FoundingError`].
pub fn check(data_dir: &Path, given: NodeId) -> Result<(), FoundingError> {
    if !is_empty(&data_dir::folder_of(data_dir, given))? {
        return Ok(());
    }
    if let Some(Identity { node_id: found, .. }) = data_dir::identity_in(data_dir)? {
        return Err(FoundingError::Inside { dir: data_dir.into(), found });
    }
    // If the directory cannot be listed, creating this node's own one fails with a better error.
    let beside = fs::read_dir(data_dir).into_iter().flatten().flatten();
    let mut beside: Vec<PathBuf> = beside
        .filter(|entry| entry.file_name().to_string_lossy().starts_with("node_"))
        .map(|entry| entry.path())
        .collect();
    beside.sort();
    for dir in beside {
        // A damaged data directory is not this node's problem.
        let Ok(Some(Identity { node_id: found, cluster_id: Some(cluster), .. })) =
            data_dir::identity_in(&dir)
        else {
            continue;
        };
        if found != given && !data_dir::is_in_use(&dir) {
            return Err(FoundingError::Beside { dir, found, cluster, given });
        }
    }
    Ok(())
}

/// Whether a node's data directory has no cluster and no data.
fn is_empty(own: &Path) -> Result<bool, DataDirError> {
    let in_cluster = match data_dir::identity_in(own) {
        // The start restores the file, or says why it cannot.
        Err(DataDirError::Damaged { .. }) => true,
        identity => identity?.is_some_and(|identity| identity.cluster_id.is_some()),
    };
    let holds =
        |part: &str| fs::read_dir(own.join(part)).is_ok_and(|mut entries| entries.next().is_some());
    Ok(!in_cluster && !holds("raft_meta") && !holds("user_data"))
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use walrus_metadata::FeatureLevel;

    use super::*;
    use crate::data_dir::DataDir;

    fn bound(root: &Path, node: i32) -> DataDir {
        let mut dir = DataDir::open(root, NodeId(node), None).unwrap();
        dir.bind_cluster(ClusterId(Uuid::from_u128(9)), FeatureLevel::FIRST).unwrap();
        dir
    }

    /// The error message, or nothing.
    fn refusal(root: &Path, given: i32) -> String {
        let refused = check(root, NodeId(given)).err().map(|why| why.to_string());
        if let Some(why) = &refused {
            assert!(why.contains("\n  next: "), "{why}");
        }
        refused.unwrap_or_default()
    }

    #[test]
    fn no_cluster_is_founded_beside_the_folder_of_another_node_that_is_not_running() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        assert_eq!(refusal(&root.join("not there"), 1), "");
        assert_eq!(refusal(root, 1), "");
        let running = bound(root, 1);
        assert_eq!(refusal(root, 1), "", "its own folder");
        assert_eq!(refusal(root, 2), "", "two nodes of one machine");
        drop(running);
        assert_eq!(refusal(root, 1), "");
        let why = refusal(root, 2);
        assert!(why.contains("node_1") && why.contains("--node-id 1;"), "{why}");
        assert!(!fs::try_exists(root.join("node_2")).unwrap(), "nothing is made");
        // A data directory that never had a cluster prevents nothing.
        drop(DataDir::open(root, NodeId(3), None).unwrap());
        assert!(refusal(root, 3).contains("node_1"));
        drop(bound(root, 3));
        assert_eq!(refusal(root, 3), "");
    }

    #[test]
    fn no_cluster_is_founded_inside_the_folder_of_a_node() {
        let root = tempfile::tempdir().unwrap();
        drop(bound(root.path(), 1));
        let why = refusal(&root.path().join("node_1"), 1);
        assert!(why.contains("the directory of n1 itself"), "{why}");
    }
}
