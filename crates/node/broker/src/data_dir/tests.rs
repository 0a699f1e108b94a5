use uuid::Uuid;

use super::{
    file::{Sealed, checksum},
    *,
};

const NODE: NodeId = NodeId(1);

fn open(root: &Path) -> Result<DataDir, DataDirError> {
    DataDir::open(root, NODE, None)
}

#[test]
fn a_folder_keeps_its_identity_and_counts_its_starts() {
    let root = tempfile::tempdir().unwrap();
    let root = &root.path().join("a/b");
    let mut first = open(root).unwrap();
    let identity = first.identity().clone();
    assert_eq!((first.broker_epoch(), first.previous_run()), (BrokerEpoch(1), None));
    assert!(fs::is_dir(first.user_data()) && fs::is_dir(first.raft_meta()));
    let mode = fs::metadata(first.path()).unwrap().mode;
    assert_eq!(mode & 0o777, 0o700);
    first.mark_clean().unwrap();
    drop(first);
    for (incarnation, clean) in [(2, true), (3, false)] {
        let again = open(root).unwrap();
        assert_eq!(*again.identity(), identity);
        assert_eq!(again.broker_epoch(), BrokerEpoch(incarnation));
        let previous = again.previous_run().unwrap();
        assert_eq!(previous.incarnation, BrokerEpoch(incarnation - 1));
        assert_eq!((previous.clean, previous.same_boot), (clean, true));
    }
}

#[test]
fn the_next_start_is_past_the_lives_of_a_disk_that_was_replaced() {
    let root = tempfile::tempdir().unwrap();
    let mut dir = open(root.path()).unwrap();
    dir.count_on_from(BrokerEpoch(7)).unwrap();
    dir.mark_clean().unwrap();
    drop(dir);
    let mut again = open(root.path()).unwrap();
    assert_eq!(again.broker_epoch(), BrokerEpoch(8));
    assert!(again.previous_run().unwrap().clean);
    again.count_on_from(BrokerEpoch(7)).unwrap();
    assert_eq!(again.broker_epoch(), BrokerEpoch(8), "never back");
}

#[test]
fn a_folder_has_the_released_format_until_its_cluster_uses_a_later_level() {
    let root = tempfile::tempdir().unwrap();
    let path = root.path().join("node_1").join(IDENTITY);
    for (level, format) in [(1, 1), (2, 2), (1, 2)] {
        let mut dir = open(root.path()).unwrap();
        dir.require(FeatureLevel(level)).unwrap();
        assert_eq!(dir.level(), FeatureLevel(format));
        let text = fs::read_to_string(&path).unwrap();
        assert!(text.contains(&format!("\"format\": {format}")), "{text}");
    }
    let released = read::<Identity>(&path, 1).unwrap_err().to_string();
    assert!(released.contains("has format 2") && released.contains("\n  next: "), "{released}");
}

#[test]
fn a_folder_in_use_is_refused_with_the_pid_of_its_holder() {
    let root = tempfile::tempdir().unwrap();
    let held = open(root.path()).unwrap();
    let error = open(root.path()).unwrap_err();
    assert!(
        matches!(error, DataDirError::InUse { pid: Some(pid), .. } if pid == walrus_host::process::id()),
        "{error}"
    );
    drop(held);
    assert!(open(root.path()).is_ok());
}

#[test]
fn a_folder_is_bound_to_one_cluster() {
    let root = tempfile::tempdir().unwrap();
    let one = ClusterId(Uuid::from_u128(1));
    let other = ClusterId(Uuid::from_u128(2));
    let mut dir = open(root.path()).unwrap();
    dir.bind_cluster(one, FeatureLevel::FIRST).unwrap();
    dir.bind_cluster(one, FeatureLevel::FIRST).unwrap();
    // A node that was stopped before it had a metadata log creates it now.
    dir.expect_metadata(false).unwrap();
    dir.mark_registered().unwrap();
    dir.mark_registered().unwrap();
    let refused = dir.bind_cluster(other, FeatureLevel::FIRST);
    assert!(matches!(refused, Err(DataDirError::OtherCluster { .. })));
    drop(dir);
    let error = DataDir::open(root.path(), NODE, Some(other)).unwrap_err().to_string();
    assert!(error.contains(&one.to_string()) && error.contains(&other.to_string()), "{error}");
    let dir = DataDir::open(root.path(), NODE, Some(one)).unwrap();
    assert_eq!(dir.identity().cluster_id, Some(one));
    dir.expect_metadata(true).unwrap();
    let lost = dir.expect_metadata(false).unwrap_err().to_string();
    assert!(lost.contains(&one.to_string()), "{lost}");
}

#[test]
fn a_folder_that_is_not_ours_is_refused_and_left_as_it_is() {
    let facts = |format: u32, node: i32| {
        let facts = serde_json::json!({ "format": format, "node_id": node,
            "storage_id": Uuid::nil(), "cluster_id": null, "created_ms": 0 });
        serde_json::to_string(&Sealed { crc32c: checksum(&facts), facts }).unwrap()
    };
    for (name, text, expected) in [
        ("identity.json", facts(1, 2), "belongs to n2, but this node is n1"),
        ("identity.json", facts(99, 1), "has format 99"),
        ("identity.json", facts(0, 1), "has format 0"),
        ("identity.json", facts(1, 1).replace("\"node_id\":1", "\"node_id\":3"), "checksum"),
        ("identity.json", "{".into(), "invalid JSON"),
        ("identity.json", String::new(), "invalid JSON"),
        ("identity.json", facts(1, 1), "run.json\" is damaged: it is missing"),
        ("user_data/data_plane", "x".into(), "no identity.json"),
        ("raft_meta/log", "x".into(), "no identity.json"),
    ] {
        let root = tempfile::tempdir().unwrap();
        let path = root.path().join("node_1").join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, &text).unwrap();
        let error = open(root.path()).unwrap_err().to_string();
        assert!(error.contains(expected), "{name} {text}: {error}");
        assert!(error.contains("\n  next: "), "{error}");
        assert_eq!(fs::read_to_string(&path).unwrap(), text);
    }
}

#[test]
fn another_data_directory_is_advised_only_if_there_is_no_data() {
    let root = tempfile::tempdir().unwrap();
    let file = root.path().join("file");
    fs::write(&file, "").unwrap();
    let text = open(&file).unwrap_err().to_string();
    assert!(text.contains("next: set --data-dir"), "{text}");

    for (kind, advice) in [
        (io::ErrorKind::PermissionDenied, "run walrusd as its owner"),
        (io::ErrorKind::StorageFull, "free space"),
    ] {
        let text = failed("open", Path::new("node_1/lock"))(kind.into()).to_string();
        assert!(text.contains(advice) && !text.contains("set --data-dir"), "{text}");
    }
}
