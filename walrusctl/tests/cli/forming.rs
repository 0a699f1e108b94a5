//! Nodes that wait to be told what to form, and `walrusctl` that tells them.

use anyhow::Result;
use walrus_tests::{Addresses, Node, NodeSettings};

use crate::tool::shown;

/// Starts a node that is to wait, and waits until it does.
fn waiting(node: &mut Node) -> Result<()> {
    node.spawn()?;
    node.admin().until_contains("/v1/self", "\"awaits_bootstrap\":true")
}

#[test]
#[ignore = "takes seconds: .ci/run runs it"]
fn a_bootstrap_with_wait_succeeds_if_its_node_starts_a_moment_later() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let late = ["sh", "-c", "sleep 1; exec \"$@\"", "sh"];
    let settings = NodeSettings::default().switch("--await-bootstrap").wrapped_in(late);
    let mut node = Node::new(1, &folder.path().join("n1"), Addresses::free(1)?[0], settings);
    node.spawn()?;
    let (status, answer) = shown(&node, &["cluster", "bootstrap", "--yes", "--wait"])?;
    assert_eq!((status, &answer["told"]), (0, &true.into()), "{answer}");
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/run runs it"]
fn a_node_that_waits_founds_or_joins_as_it_is_told() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings = NodeSettings::default().switch("--await-bootstrap");
    let addresses = Addresses::free(2)?;
    let node =
        |id: i32, at| Node::new(id, &folder.path().join(format!("n{id}")), at, settings.clone());
    let mut first = node(1, addresses[0]);
    let mut second = node(2, addresses[1]);
    waiting(&mut first)?;
    waiting(&mut second)?;

    let (status, error) = shown(&first, &["cluster", "status"])?;
    assert_eq!((status, &error["error"]["code"]), (6, &"no_cluster".into()), "{error}");
    let (status, told) = shown(&first, &["node", "ready"])?;
    assert_eq!((status, &told["state"]), (7, &"starting".into()), "{told}");
    let (status, error) = shown(&first, &["cluster", "bootstrap"])?;
    assert_eq!(status, 2, "nobody agreed: {error}");
    // After a dry run that had sent its request, the node would not accept the next one.
    let (status, plan) = shown(&first, &["cluster", "bootstrap", "--yes", "--dry-run"])?;
    assert_eq!(status, 0, "{plan}");
    let (status, told) = shown(&first, &["cluster", "bootstrap", "--yes", "--wait"])?;
    assert_eq!((status, &told["told"]), (0, &true.into()), "{told}");
    let (status, again) = shown(&first, &["cluster", "bootstrap", "--yes"])?;
    assert_eq!((status, &again["told"], &again["cluster"]), (0, &false.into(), &told["cluster"]));

    let peer = first.peer_address().to_string();
    let (status, plan) = shown(&second, &["cluster", "join", &peer, "--yes", "--dry-run"])?;
    assert_eq!(status, 0, "{plan}");
    let (status, joined) = shown(&second, &["cluster", "join", &peer, "--yes", "--wait"])?;
    assert_eq!((status, &joined["cluster"]), (0, &told["cluster"]), "{joined}");
    assert_eq!(joined["told"], true, "the dry run has sent its request: {joined}");
    let (_, list) = shown(&first, &["node", "list"])?;
    assert_eq!(list["items"].as_array().map(Vec::len), Some(2), "{list}");

    // A folder that belongs to a cluster waits for nobody.
    second.kill()?;
    second.restart()?;
    Ok(())
}
