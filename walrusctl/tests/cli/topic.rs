//! Topics from their creation to their end, by the real `walrusctl`.

use anyhow::Result;
use serde_json::json;

use crate::tool::World;

#[test]
fn a_topic_is_created_changed_and_deleted() -> Result<()> {
    let world = World::new()?;
    let create = ["topic", "create", "orders", "--partitions", "2", "--set", "retention.ms=77"];
    let created = world.ctl(&create)?.text()?;
    assert_eq!(created, "topic orders created: partitions 2, replication factor 1\n");

    let list = world.ctl(&["topic", "list", "-o", "json"])?.json()?;
    let status = &list["items"][0]["status"];
    assert_eq!(status["keeps"]["ms"], 77);
    let expected = json!([{
        "topic": "orders", "internal": false, "partitions": 2, "replication_factor": 1,
        "leaderless": 0, "under_replicated": 0, "status": status,
    }]);
    assert_eq!((&list["kind"], &list["items"]), (&json!("TopicList"), &expected));

    world.ctl(&["topic", "alter", "orders", "--set", "retention.ms=99", "--yes"])?.text()?;
    world.ctl(&["topic", "add-partitions", "orders", "--to", "3", "--yes"])?.text()?;
    world.feed(&["produce", "orders", "--partition", "2"], b"a\nb\n")?.text()?;
    let described = world.ctl(&["topic", "describe", "orders", "-o", "json"])?.json()?;
    let last = json!({
        "partition": 2, "leader": 1, "replicas": [1], "in_sync": [1], "begin": 0, "end": 2,
    });
    assert_eq!(described["partitions"][2], last);
    let set = described["configs"].as_array().into_iter().flatten();
    let set: Vec<_> = set.filter(|config| config["default"] == false).collect();
    assert_eq!(set, [&json!({"name": "retention.ms", "value": "99", "default": false})]);

    world.ctl(&["topic", "alter", "orders", "--unset", "retention.ms", "--yes"])?.text()?;
    let text = world.ctl(&["topic", "describe", "orders"])?.text()?;
    assert!(!text.contains("retention.ms"), "{text}");

    let deleted = world.ctl(&["topic", "delete", "orders", "--yes"])?;
    assert!(deleted.err.contains("partitions 3, records 2"), "{}", deleted.err);
    assert_eq!(deleted.text()?, "topic orders deleted: partitions 3, records 2\n");
    let gone = world.ctl(&["topic", "describe", "orders"])?;
    assert_eq!(gone.status, 3, "{}", gone.err);
    Ok(())
}

#[test]
fn nothing_is_changed_without_consent_or_with_dry_run() -> Result<()> {
    let world = World::new()?;
    world.ctl(&["topic", "create", "audit"])?.text()?;
    let before = world.ctl(&["topic", "describe", "audit", "-o", "json"])?.json()?;
    let changes: [&[&str]; 3] = [
        &["topic", "delete", "audit"],
        &["topic", "alter", "audit", "--set", "retention.ms=1"],
        &["topic", "add-partitions", "audit", "--to", "9"],
    ];
    for change in changes {
        let asked = world.ctl(change)?;
        assert_eq!((asked.status, asked.err.contains("--yes")), (2, true), "{}", asked.err);
        let dry = world.ctl(&[change, &["--dry-run"]].concat())?;
        assert_eq!(dry.status, 0, "{}", dry.err);
    }
    world.ctl(&["topic", "create", "other", "--dry-run"])?.text()?;
    let after = world.ctl(&["topic", "describe", "audit", "-o", "json"])?.json()?;
    assert_eq!(before, after);
    assert_eq!(world.ctl(&["topic", "describe", "other"])?.status, 3);
    Ok(())
}

#[test]
fn a_refusal_says_what_is_wrong_and_has_its_exit_status() -> Result<()> {
    let world = World::new()?;
    world.ctl(&["topic", "create", "orders"])?.text()?;
    let cases: [(&[&str], i32, &str); 9] = [
        (&["topic", "create", "orders"], 6, "TOPIC_ALREADY_EXISTS"),
        (&["topic", "create", "orders", "--if-not-exists"], 0, ""),
        (&["topic", "create", "a b"], 2, "not allowed in a topic name"),
        (&["topic", "create", "x", "--set", "retention.ms=soon"], 1, "INVALID_CONFIG"),
        (&["topic", "create", "x", "--replication-factor", "3"], 1, "INVALID_REPLICATION_FACTOR"),
        (
            &["topic", "alter", "orders", "--set", "retention=1", "--yes"],
            2,
            "no config \"retention\"",
        ),
        (&["topic", "add-partitions", "orders", "--to", "1", "--yes"], 1, "INVALID_PARTITIONS"),
        (&["topic", "delete", "order", "--yes"], 3, "walrusctl topic list"),
        (&["topic", "list", "--bootstrap", "127.0.0.1:1"], 5, "127.0.0.1:1"),
    ];
    for (args, status, text) in cases {
        let ran = world.ctl(args)?;
        assert_eq!(ran.status, status, "{args:?}: {}", ran.err);
        assert!(ran.err.contains(text), "{args:?}: {}", ran.err);
    }
    Ok(())
}
