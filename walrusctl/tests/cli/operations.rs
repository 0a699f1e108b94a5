//! Plans and operations on three nodes: what was told is what is done, whoever is the controller.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_testing::wait::eventually;
use walrus_tests::{Cluster, Node, NodeSettings, text::TextClient};

use crate::tool;

/// Exit status, and the document or error that is shown.
fn ctl(cluster: &Cluster, through: i32, args: &[&str]) -> Result<(i32, Value)> {
    tool::shown(cluster.node(through), args)
}

fn done(cluster: &Cluster, through: i32, args: &[&str]) -> Result<Value> {
    tool::document(cluster.node(through), args)
}

fn started(topics: usize) -> Result<(tempfile::TempDir, Cluster)> {
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    done(&cluster, 1, &["cluster", "health", "--wait", "--timeout", "1m"])?;
    let mut client = TextClient::connect(cluster.node(1).client_address())?;
    for topic in 0..topics {
        ensure!(client.ask(format!("REGISTER t{topic}").as_bytes())? == b"OK");
    }
    Ok((folder, cluster))
}

fn controller(cluster: &Cluster, through: i32) -> Result<i32> {
    let raft = done(cluster, through, &["raft", "status"])?;
    Ok(i32::try_from(raft["leader"].as_i64().context("a leader")?)?)
}

fn id_of(operation: &Value) -> Result<String> {
    Ok(operation["id"].as_u64().with_context(|| operation.to_string())?.to_string())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn an_operation_goes_on_when_its_controller_is_killed() -> Result<()> {
    let (_folder, mut cluster) = started(10)?;
    let leader = controller(&cluster, 1)?;
    let through = leader % 3 + 1;
    let plan = done(&cluster, through, &["rollover", "--all", "--rate", "2/s", "--dry-run"])?;
    assert_eq!((&plan["made_by"], &plan["changes"]), (&leader.into(), &true.into()), "{plan}");
    let order = ["rollover", "--all", "--rate", "2/s", "--yes", "--reason", "a trial"];
    let begun = done(&cluster, through, &order)?;
    let id = id_of(&begun)?;
    cluster.node_mut(leader).kill()?;
    let ended = done(&cluster, through, &["op", "wait", &id, "--timeout", "2m"])?;
    assert_eq!((&ended["state"], &ended["done"]), (&"done".into(), &10.into()), "{ended}");
    assert_eq!(ended["reason"], "a trial");
    assert!(ended["actor"].as_str().is_some_and(|actor| actor.starts_with("ann@")), "{ended}");
    for topic in 0..10 {
        let chain = done(&cluster, through, &["segment", "chain", &format!("t{topic}/0")])?;
        let epoch = chain["items"].as_array().and_then(|all| all.last()?["epoch"].as_i64());
        assert!(epoch.context("an epoch")? > 1, "{chain}");
    }
    // What the dead one had told is not guessed at.
    let stale = plan["id"].as_str().context("an id")?;
    let args = ["rollover", "--all", "--rate", "2/s", "--plan", stale, "--yes"];
    let (status, error) = ctl(&cluster, through, &args)?;
    assert_eq!((status, &error["error"]["code"]), (6, &"expired".into()), "{error}");
    Ok(())
}

/// A node may find its removal in the metadata, or learn of it from another node while it serves or
/// while it restarts. Its last message has the cause and the next step in each case.
fn ends_as_removed(node: &mut Node) -> Result<()> {
    let status = node.ended()?;
    let log = node.log();
    let (_, message) = log.rsplit_once("\nwalrusd: ").with_context(|| log.clone())?;
    ensure!(!status.success() && message.contains("was removed from the cluster"), "{log}");
    ensure!(message.contains("start it with an empty --data-dir"), "{log}");
    ensure!(!log.contains("the node failed"), "{log}");
    Ok(())
}

/// The node that is asked ends itself when it is removed; another node reports how that ended.
#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_removal_is_followed_to_its_end_through_the_node_that_goes() -> Result<()> {
    let (_folder, mut cluster) = started(4)?;
    let gone = done(&cluster, 1, &["node", "remove", "1", "--confirm=1", "--wait"])?;
    assert_eq!(gone["state"], "done", "{gone}");
    ends_as_removed(cluster.node_mut(1))?;
    let nodes = done(&cluster, 2, &["node", "list"])?;
    assert_eq!(nodes["items"].as_array().map(Vec::len), Some(2), "{nodes}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_node_that_has_missed_its_removal_ends_like_one_that_has_seen_it() -> Result<()> {
    let (_folder, mut cluster) = started(0)?;
    let leader = controller(&cluster, 1)?;
    let slow = leader % 3 + 1;
    cluster.node(slow).freeze()?;
    eventually("the paused node is fenced", || {
        let why = done(&cluster, leader, &["why", "node", &slow.to_string()])?;
        ensure!(why["cause"]["code"] == "node_fenced", "{why}");
        Ok(())
    })?;
    let confirm = format!("--confirm={slow}");
    done(&cluster, leader, &["node", "remove", &slow.to_string(), &confirm, "--wait"])?;
    cluster.node(slow).thaw()?;
    ends_as_removed(cluster.node_mut(slow))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_plan_that_was_looked_at_is_carried_out_once_and_only_as_it_was() -> Result<()> {
    let (_folder, cluster) = started(3)?;
    let plan = done(&cluster, 1, &["node", "drain", "2", "--dry-run"])?;
    let id = plan["id"].as_str().context("an id")?.to_owned();
    assert_eq!((&plan["subject"], &plan["danger"]), (&"n2".into(), &"severe".into()));
    assert_eq!((&plan["impact"]["bytes_copy"], &plan["impact"]["voters"]), (&0.into(), &3.into()));
    let (status, error) = ctl(&cluster, 1, &["node", "drain", "3", "--plan", &id, "--yes"])?;
    assert_eq!(status, 2, "it is of another node: {error}");
    let first = done(&cluster, 3, &["node", "drain", "2", "--plan", &id, "--yes", "--wait"])?;
    assert_eq!((&first["state"], &first["plan"]), (&"done".into(), &id.as_str().into()));
    let again = done(&cluster, 1, &["node", "drain", "2", "--plan", &id, "--yes", "--wait"])?;
    assert_eq!(again["id"], first["id"], "not another one");

    // When it is done by then, it would come to something else.
    let plan = done(&cluster, 1, &["node", "undrain", "2", "--dry-run"])?;
    done(&cluster, 1, &["node", "undrain", "2", "--yes"])?;
    let id = plan["id"].as_str().context("an id")?;
    let (status, error) = ctl(&cluster, 1, &["node", "undrain", "2", "--plan", id, "--yes"])?;
    assert_eq!((status, &error["error"]["code"]), (6, &"changed".into()), "{error}");
    Ok(())
}

#[test]
fn what_is_cancelled_stops_and_says_by_whom() -> Result<()> {
    let (_folder, cluster) = started(2)?;
    // The second is due in a minute.
    let begun = done(&cluster, 2, &["rollover", "--all", "--rate", "1/m", "--yes"])?;
    let id = id_of(&begun)?;
    let rolled = || -> Result<usize> {
        let mut rolled = 0;
        for topic in ["t0/0", "t1/0"] {
            let chain = done(&cluster, 3, &["segment", "chain", topic])?;
            let last = chain["items"].as_array().and_then(|all| all.last()?["epoch"].as_i64());
            rolled += usize::from(last.context("an epoch")? > 1);
        }
        Ok(rolled)
    };
    eventually("the first roll", || {
        ensure!(rolled()? > 0, "nothing is rolled over");
        Ok(())
    })?;
    let running = done(&cluster, 3, &["op", "list"])?;
    let one = &running["items"][0];
    assert_eq!(
        (&one["state"], &one["done"], &one["total"]),
        (&"running".into(), &1.into(), &2.into())
    );
    let (status, error) = ctl(&cluster, 3, &["op", "wait", &id, "--timeout", "500ms"])?;
    assert_eq!((status, &error["error"]["code"]), (8, &"under_way".into()), "{error}");

    let taken = done(&cluster, 1, &["op", "cancel", &id, "--yes"])?;
    assert_eq!(taken["state"], "cancelled", "{taken}");
    assert!(taken["now"].as_str().is_some_and(|now| now.contains("by ann@")), "{taken}");
    let (status, error) = ctl(&cluster, 1, &["op", "wait", &id])?;
    assert_eq!((status, &error["error"]["code"]), (1, &"failed".into()), "{error}");
    let (status, error) = ctl(&cluster, 1, &["op", "cancel", &id, "--yes"])?;
    assert_eq!((status, &error["error"]["code"]), (6, &"ended".into()), "{error}");
    assert_eq!(rolled()?, 1);
    assert_eq!(done(&cluster, 3, &["op", "list"])?["items"], serde_json::json!([]));
    assert_eq!(done(&cluster, 3, &["op", "list", "--all"])?["items"][0]["state"], "cancelled");
    Ok(())
}
