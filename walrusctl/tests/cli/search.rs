//! Searches, exports, and the figures of topics.

use anyhow::Result;
use serde_json::{Value, json};
use walrus_testing::{process::Outcome, wait::until};
use walrus_tests::transactions::RawProducer;

use crate::tool::World;

const RECORDS: &str = r#"{"key": "a", "value": "{\"n\": 1}", "timestamp": 1797000000000}
{"key": "b", "value": "{\"n\": 200}", "headers": [{"name": "from", "value": "shop"}]}
{"key": "a", "value": "new", "headers": [{"name": "from", "value": null}]}

{"key": "b", "value": null}
{"key_base64": "/w==", "value": "binary"}
"#;

fn filled() -> Result<World> {
    let world = World::new()?;
    world.ctl(&["topic", "create", "t", "--partitions", "3"])?.text()?;
    let saved = format!("\u{feff}{}", RECORDS.replace('\n', "\r\n"));
    world.feed(&["produce", "t", "--format", "JSON", "-p", "0"], saved.as_bytes())?.text()?;
    Ok(world)
}

#[test]
fn a_search_finds_what_meets_all_its_conditions_in_any_partition() -> Result<()> {
    let world = filled()?;
    for (flags, expected) in [
        ("t --key a", "{\"n\": 1}\nnew\n"),
        ("t --key a -n 1", "{\"n\": 1}\n"),
        ("t/1 --key a", ""),
        ("t --grep shop", "{\"n\": 200}\n"),
        ("t --grep n --key b", "{\"n\": 200}\n"),
        ("t --header from", "{\"n\": 200}\nnew\n"),
        ("t --header from=shop", "{\"n\": 200}\n"),
        ("t --where @.n>100", "{\"n\": 200}\n"),
        ("t --latest", "new\nbinary\n"),
        ("t --latest --where @.n", ""),
    ] {
        let args: Vec<&str> = ["consume"].into_iter().chain(flags.split(' ')).collect();
        assert_eq!(world.ctl(&args)?.text()?, expected, "{flags}");
    }
    world.feed(&["produce", "t", "-k", ":"], b"a:by its hash")?.text()?;
    assert_eq!(world.ctl(&["consume", "t", "--key", "a", "-n", "1"])?.text()?, "by its hash\n");
    Ok(())
}

#[test]
fn an_export_is_written_back_as_it_was_and_nothing_else_becomes_a_tombstone() -> Result<()> {
    let world = filled()?;
    let export = |topic| world.ctl(&["consume", topic, "--format", "json"])?.text();
    let import = |lines: &str| {
        world.feed(&["produce", "copy", "--format", "json", "-p", "0"], lines.as_bytes())
    };
    import(&export("t")?)?.text()?;
    for (line, words) in [
        (r#"{"key": "a", "valeu": "1"}"#, "has no \"value\""),
        (r#"{"value": "1", "transaction": "aborted"}"#, "read_committed"),
        (r#"{"value": 1}"#, "as a string"),
        ("text", "not JSON"),
    ] {
        let ran = import(line)?;
        assert!(ran.status == 2 && ran.err.contains(words), "{line}: {}", ran.err);
    }
    assert_eq!(export("copy")?.replace("\"copy\"", "\"t\""), export("t")?);
    Ok(())
}

#[test]
fn a_topic_has_the_size_of_its_open_segments_and_markers_are_not_lag() -> Result<()> {
    let mut world = filled()?;
    let mut producer =
        RawProducer::init(world.node.client_address(), "writer", "t", false, 60_000)?;
    assert_eq!([producer.add()?, producer.send("k", "v")?, producer.end(true)?], [0; 3]);
    world.ctl(&["consume", "t/0", "--group", "g", "-n", "6"])?.text()?;
    let status = |world: &World| {
        let list = world.ctl(&["topic", "list", "-o", "json"]).and_then(Outcome::json);
        list.map_or(Value::Null, |list| list["items"][0]["status"].clone())
    };
    let is_whole = |status: Value| {
        status["records"] == 7
            && status["bytes"].as_u64() > Some(100)
            && status["groups"]["g"]["lag_records"] == 0
    };
    until("the writers", || status(&world)["writers"] == json!(["walrus", "walrus-tests"]))?;
    until("size and lag", || is_whole(status(&world)))?;
    world.node.kill()?;
    world.node.restart()?;
    until("size and lag after a restart", || is_whole(status(&world))).map(drop)
}
