//! The crates of the broker use the map that is quick to compile.

use anyhow::Result;

use crate::sources::files;

/// The folders of the broker that the README's first command builds.
const FOLDERS: [&str; 17] = [
    "crates/admin/src/",
    "crates/background/src/",
    "crates/backup/src/",
    "crates/broker/src/",
    "crates/compaction/src/",
    "crates/controller/src/",
    "crates/frontend/src/",
    "crates/groups/src/",
    "crates/kafka-admin/src/",
    "crates/metadata/src/",
    "crates/operator/src/",
    "crates/quotas/src/",
    "crates/raft/src/",
    "crates/replication/src/",
    "crates/security/src/",
    "crates/transactions/src/",
    "storage/src/",
];

/// Files whose maps a library demands: utoipa and openraft.
const B_TREES: [&str; 2] = ["crates/admin/src/node.rs", "crates/raft/src/node.rs"];

#[test]
fn the_crates_of_the_broker_have_no_b_trees_of_their_own() -> Result<()> {
    let all = files(".rs")?;
    let found = all.iter().filter(|file| {
        FOLDERS.iter().any(|folder| file.path.starts_with(folder))
            && !file.path.ends_with("/tests.rs")
            && file.text.contains("BTree")
    });
    let found: Vec<&str> = found.map(|file| file.path.as_str()).collect();
    assert_eq!(found, B_TREES, "use SortedMap and SortedSet of walrus_types");
    Ok(())
}
