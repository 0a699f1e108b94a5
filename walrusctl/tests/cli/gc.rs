//! What is unlinked, and who holds what is pruned, as a node and the real `walrusctl` tell it.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_testing::wait::eventually;
use walrus_tests::{Node, NodeSettings, text::TextClient};

use crate::tool::{document, done};

/// What the only node says.
fn gc(node: &Node) -> Result<Value> {
    let status = document(node, &["gc", "status"])?;
    Ok(status["items"][0]["gc"].clone())
}

/// Waits until the status meets a condition, and returns it.
fn until_gc(node: &Node, what: &str, is_right: impl Fn(&Value) -> bool) -> Result<Value> {
    eventually(what, || {
        let gc = gc(node)?;
        ensure!(is_right(&gc), "{gc:#}");
        Ok(gc)
    })
}

/// The files below a folder that end so.
fn files(folder: &Path, end: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        if entry.path().is_dir() {
            found.extend(files(&entry.path(), end));
        } else if name.ends_with(end) {
            found.push(entry.path());
        }
    }
    found
}

/// A node that keeps one sealed segment and looks for more of them all the time.
fn node() -> Result<(Node, tempfile::TempDir)> {
    let folder = tempfile::tempdir()?;
    let settings = NodeSettings::default()
        .env("WALRUS_MONITOR_CHECK_MS", 50)
        .env("WALRUS_PRUNED_KEEP_MS", 0)
        .env("WALRUS_RETENTION_GENERATIONS", 1)
        .switch("--enable-test-hooks");
    Ok((Node::start(&folder.path().join("data"), settings)?, folder))
}

fn say(client: &mut TextClient, command: &str) -> Result<()> {
    let answer = client.ask(command.as_bytes())?;
    ensure!(answer == b"OK", "{command}: {}", String::from_utf8_lossy(&answer));
    Ok(())
}

#[test]
fn what_could_not_be_removed_is_told_and_removed_once_it_can_be() -> Result<()> {
    let (node, _folder) = node()?;
    let mut client = TextClient::connect(node.client_address())?;
    for command in ["REGISTER t", "PUT t one"] {
        say(&mut client, command)?;
    }
    done(&node, "rollover t --yes --wait")?;
    // The writer is done with it when its index says where it ends.
    let data = node.data_dir().join("node_1");
    until_gc(&node, "the files", |_| !files(&data, ".1.index").is_empty())?;
    let log = files(&data, ".1.log").pop().context("its log")?;
    // A folder in the place of a file cannot be unlinked.
    std::fs::remove_file(&log)?;
    std::fs::create_dir(&log)?;
    say(&mut client, "PUT t two")?;
    done(&node, "rollover t --yes --wait")?;

    let told = until_gc(&node, "what is left", |gc| gc["leftovers"][0].is_object())?;
    let leftover = &told["leftovers"][0];
    assert_eq!(leftover["what"], "t/0 epoch 1", "{told:#}");
    assert!(leftover["why"].as_str().is_some_and(|why| !why.is_empty()), "{told:#}");
    assert!(done(&node, "gc status")?.contains("removal failing for"));
    std::fs::remove_dir(&log)?;
    until_gc(&node, "the end of it", |gc| gc.get("leftovers").is_none())?;
    Ok(())
}

/// A roll must end while a reader holds its segment for four seconds.
mod timing {
    use super::*;

    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn a_reader_that_holds_a_pruned_segment_is_named_until_it_lets_go() -> Result<()> {
        let (node, _folder) = node()?;
        let mut client = TextClient::connect(node.client_address())?;
        let mut put =
            |commands: &[&str]| commands.iter().try_for_each(|command| say(&mut client, command));
        put(&["REGISTER t", "PUT t one", "PUT t two"])?;
        // One sealed segment is kept, and then there are two.
        done(&node, "rollover t --yes --wait")?;
        // A segment that is pruned before the background writer has come to it frees no file.
        let data = node.data_dir().join("node_1");
        until_gc(&node, "the files", |_| !files(&data, ".1.index").is_empty())?;
        put(&["PUT t three"])?;
        let held = node.admin().send("POST", "/test/hold/t/0/1/4000", &[], "")?;
        ensure!(held.status == 202, "{held:?}");
        done(&node, "rollover t --yes --wait")?;

        let told = until_gc(&node, "a held segment", |gc| {
            let holders = gc["held"][0]["holders"].as_array();
            gc["freed_segments"].as_u64() >= Some(1) && holders.is_some_and(|all| all.len() == 1)
        })?;
        let held = &told["held"][0];
        assert_eq!((&held["topic"], &held["partition"]), (&"t".into(), &0.into()), "{told:#}");
        assert_eq!((&held["epoch"], &held["base"]), (&1.into(), &0.into()), "{told:#}");
        let holder = &held["holders"][0];
        let named = (&holder["purpose"], &holder["whose"]);
        assert_eq!(named, (&"read".into(), &"a test".into()), "{told:#}");
        assert!(held["bytes"].as_u64() > Some(0) && held["since_ms"].is_u64(), "{told:#}");
        assert_eq!(files(&data, ".1.log"), Vec::<PathBuf>::new(), "it is unlinked at once");
        let shown = done(&node, "gc status")?;
        assert!(shown.contains("t/0 epoch 1") && shown.contains("read by a test"), "{shown}");

        until_gc(&node, "the end of it", |gc| gc.get("held").is_none())?;
        // What goes next is told before it goes.
        let told = until_gc(&node, "what goes next", |gc| gc["look"]["next"][0].is_object())?;
        let next = &told["look"]["next"][0];
        assert_eq!((&next["topic"], &next["epoch"]), (&"t".into(), &2.into()), "{told:#}");
        assert_eq!(next["lacking_segments"], 1, "{told:#}");
        Ok(())
    }
}
