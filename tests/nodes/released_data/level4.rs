//! What feature level 4 has added to the data: kept files, pins, reasons and cuts.

use std::{fs, os::unix::fs::symlink, path::Path, process::Command};

use anyhow::{Result, ensure};
use serde_json::json;
use walrus_testing::process;
use walrus_tests::{NodeSettings, released::V0_4};

use super::{Data, in_own_network, prints};

/// The metadata of `cuts` names its bucket by a path in this directory.
const CUTS_DIRECTORY: &str = "/tmp/walrus-level4";

/// Unpacks data whose description has other names for its fields than the other descriptions.
fn unpack(name: &str, nodes: u64) -> Result<Data> {
    let mut data = Data::unpack(V0_4, name)?;
    let groups = data.description.get("offsets").cloned().unwrap_or_else(|| json!({}));
    let partitions = &data.description["records"];
    data.description =
        json!({ "nodes": nodes, "partitions": partitions, "groups": groups, "configs": {} });
    Ok(data)
}

/// Makes `directory` appear at `path` in `/tmp`, for this mount namespace alone.
fn show_in_tmp(directory: &Path, path: &str) -> Result<()> {
    // The lab has its own /run. The real /tmp stays reachable, because it may hold the programs.
    const REAL: &str = "/run/tmp";
    fs::create_dir(REAL)?;
    process::run(Command::new("mount").args(["--rbind", "/tmp", REAL]))?.text()?;
    process::run(Command::new("mount").args(["-t", "tmpfs", "tmpfs", "/tmp"]))?.text()?;
    symlink(directory, path)?;
    for entry in fs::read_dir(REAL)? {
        let entry = entry?;
        let link = Path::new("/tmp").join(entry.file_name());
        if link != Path::new(path) {
            symlink(entry.path(), link)?;
        }
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn kept_files_pins_and_reasons_of_version_0_4_open_whole() -> Result<()> {
    in_own_network(|| {
        let data = unpack("kept", 3)?;
        let cluster = data.open(NodeSettings::default())?;
        for (line, part) in [
            ("segment pins", "pinned/0"),
            ("segment pins", "pinned/1"),
            ("export", "zone-1"),
            ("event list --kind operation -o json", "near the producers"),
        ] {
            let printed = prints(&cluster, line)?;
            ensure!(printed.contains(part), "{line}: {printed}");
        }
        Ok(())
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_fork_and_an_undeleted_topic_of_version_0_4_keep_their_transactions_aborted() -> Result<()> {
    in_own_network(|| {
        let data = unpack("cuts", 1)?;
        // A bind mount would need a directory in the real /tmp, which other tests share.
        show_in_tmp(data.path(), CUTS_DIRECTORY)?;
        let opened = data.open(NodeSettings::default()).map(drop);
        // The data can only be deleted by its real path.
        process::run(Command::new("umount").args(["--lazy", "/tmp"]))?.text()?;
        opened
    })
}
