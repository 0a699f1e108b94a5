//! `walrusctl group reset` and `delete` against a real node, with and without a consumer.

use std::time::Duration;

use anyhow::{Context as _, Result};
use rdkafka::{
    ClientConfig,
    consumer::{BaseConsumer, Consumer as _},
};
use serde_json::Value;
use tempfile::TempDir;
use walrus_testing::{process::Outcome, wait::eventually};
use walrus_tests::{Node, NodeSettings, text::TextClient};

use crate::tool::say;

const RECORDS: i64 = 10;

/// A node with ten records in topic `orders`.
struct World {
    node: Node,
    _folder: TempDir,
}

impl World {
    fn new() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
        let mut client = TextClient::connect(node.client_address())?;
        client.ask(b"REGISTER orders")?;
        for _ in 0..RECORDS {
            client.ask(b"PUT orders x")?;
        }
        Ok(Self { node, _folder: folder })
    }

    /// Runs `walrusctl group`.
    fn group(&self, args: &str) -> Result<Outcome> {
        say(&self.node, &format!("group {args}"), "")
    }

    fn json(&self, args: &str) -> Result<Value> {
        self.group(&format!("{args} -o json"))?.json().context(args.to_owned())
    }

    fn committed(&self) -> Result<Value> {
        Ok(self.json("get readers")?["items"][0]["committed"].clone())
    }
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_reset_commits_what_its_plan_shows() -> Result<()> {
    let world = World::new()?;
    let Outcome { status, err, .. } = world.group("reset readers --to earliest --yes")?;
    assert_eq!(status, 3, "{err}");
    assert!(err.contains("--topic"), "{err}");

    // Where to, and then: the offset, records that are read again, records that are skipped.
    for (to, then, again, skipped) in [
        ("earliest", 0, 0, 0),
        ("latest", 10, 0, 10),
        ("-3", 7, 3, 0),
        ("+1", 8, 0, 1),
        ("2", 2, 6, 0),
        ("900", 10, 0, 8),
        ("1h", 0, 10, 0),
        ("2100-01-01", 10, 0, 10),
    ] {
        let before = world.committed().ok();
        let args = format!("reset readers --topic orders --to {to}");
        let planned = world.json(&format!("{args} --dry-run"))?;
        assert_eq!(world.committed().ok(), before, "{to}: a dry run changed something");
        let done = world.json(&format!("{args} --yes"))?;
        assert_eq!((&planned["done"], &done["done"]), (&false.into(), &true.into()), "{to}");
        assert_eq!(planned["items"], done["items"], "{to}");
        let item = &done["items"][0];
        let told = (&item["then"], &item["again"], &item["skipped"]);
        assert_eq!(told, (&then.into(), &again.into(), &skipped.into()), "{to}");
        assert_eq!(world.committed()?, then, "{to}");
    }
    let unchanged = "reset readers --to latest --dry-run";
    assert!(world.group(unchanged)?.text()?.contains("orders/0"));
    assert_eq!(world.json(unchanged)?["preview"]["changes"], Value::Array(Vec::new()));
    let Outcome { status, err, .. } = world.group("reset readers --to earliest")?;
    assert_eq!(status, 2, "{err}");
    assert!(err.contains("orders/0") && err.contains("--yes"), "{err}");
    let Outcome { status, err, .. } =
        world.group("reset readers --to earliest --topic orders/7")?;
    assert_eq!(status, 3, "{err}");
    assert_eq!(world.committed()?, RECORDS);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_group_in_use_is_left_alone_and_a_deleted_one_is_gone() -> Result<()> {
    let world = World::new()?;
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", world.node.client_address().to_string())
        .set("group.id", "readers")
        .set("client.id", "billing")
        .set("auto.offset.reset", "earliest")
        .create()?;
    consumer.subscribe(&["orders"])?;
    let poll = || consumer.poll(Duration::from_millis(100)).context("nothing has come");
    eventually("a record", poll)??;
    for args in ["reset readers --to earliest --yes", "delete readers --yes"] {
        let Outcome { status, err, .. } = world.group(args)?;
        assert_eq!(status, 6, "{args}: {err}");
        assert!(err.contains("billing at ") && err.contains("next: stop its consumers"), "{err}");
    }
    // It commits and leaves.
    drop(consumer);
    assert_eq!(world.json("delete readers --dry-run")?["items"][0]["topic"], "orders");
    let Outcome { status, out, err, .. } = world.group("delete readers --yes")?;
    assert_eq!((status, out.as_str()), (0, "group readers is deleted\n"), "{err}");
    let Outcome { status, err, .. } = world.group("delete readers --yes")?;
    assert_eq!(status, 3, "{err}");
    Ok(())
}
