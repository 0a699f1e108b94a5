//! The tools show a record with its own schema, and change neither records nor schemas.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use walrus_tests::Node;

use crate::tool::{World, done, expect, say, until_said};

const PERSON: &str = r#"{"type":"record","name":"Person","fields":[
    {"name":"name","type":"string"},{"name":"age","type":"int"}]}"#;
const ORDER: &str = r#"{"type":"record","name":"Order","fields":[
    {"name":"item","type":"string"},{"name":"amount","type":"int"}]}"#;
const TEA: &str = "{\"item\":\"tea\",\"amount\":3}\n";

fn register(node: &Node, arguments: &str, schema: &str) -> Result<String> {
    say(node, &format!("schema register -f /dev/stdin {arguments}"), schema)?.text()
}

fn produce(node: &Node, topic: &str, flags: &str, lines: &str) -> Result<()> {
    done(node, &format!("topic create {topic} --partitions 1"))?;
    say(node, &format!("produce {topic} {flags}"), lines)?.text().map(drop)
}

/// The stored bytes of the values of a topic.
fn stored(node: &Node, topic: &str) -> Result<Vec<String>> {
    let mut values = Vec::new();
    for line in done(node, &format!("consume {topic} --format json"))?.lines() {
        let record: Value = serde_json::from_str(line)?;
        ensure!(record["value_base64"].is_string(), "{line}");
        values.push(record["value_base64"].to_string());
    }
    Ok(values)
}

#[test]
fn a_record_and_its_references_are_read_in_the_context_of_its_subject() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    register(node, "part", &PERSON.replace("Person", "Order"))?;
    register(node, "other", "\"string\"")?;
    register(node, ":.shop:part", ORDER)?;
    register(node, ":.shop:orders-value --reference Order=part", r#"["null","Order"]"#)?;
    produce(node, "orders", "--schema orders-value", TEA)?;
    let ran = say(node, "consume orders", "")?;
    ensure!(!ran.err.contains("context"), "{ran:?}");
    assert_eq!(ran.text()?, TEA);
    assert_eq!(done(node, "consume orders --where @.amount==3")?, TEA);
    until_said(node, "topic describe orders", ":.shop:orders-value@1")
}

#[test]
fn an_id_of_several_contexts_is_reported_once_until_a_flag_or_an_alias_settles_it() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    register(node, "people-value", PERSON)?;
    register(node, ":.shop:orders-value", ORDER)?;
    produce(node, "dead", "--schema :.shop:orders-value", &TEA.repeat(3))?;
    let ran = say(node, "consume dead --format json", "")?;
    assert_eq!(ran.err.matches("several contexts have schema 1").count(), 1, "{ran:?}");
    let exported = ran.text()?;
    assert_eq!(exported.matches("\"value_doubt\"").count(), 3);
    ensure!(!exported.contains("\"age\""), "{exported}");
    expect(node, "consume dead --where @.amount==3", 0, "--schema-context")?;
    let copied = say(node, "produce dead --format json --schema people-value", &exported)?;
    ensure!(copied.status == 2 && copied.err.contains("value_doubt"), "{copied:?}");

    assert_eq!(done(node, "consume dead --schema-context shop")?, TEA.repeat(3));
    done(node, "schema config dead-value --set alias=:.shop:orders-value")?;
    assert_eq!(done(node, "consume dead")?, TEA.repeat(3));
    Ok(())
}

#[test]
fn the_default_context_does_not_win_an_id_that_a_subject_of_the_same_name_has() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    register(node, "o-value", PERSON)?;
    register(node, ":.shop:o-value", ORDER)?;
    done(node, "topic create o --partitions 1")?;
    let ran = say(node, "produce o --schema :.shop:o-value", TEA)?;
    ensure!(ran.status == 0 && ran.err.contains("get another schema for id 1"), "{ran:?}");
    expect(node, "consume o", 0, "several contexts have schema 1")?;
    done(node, "schema config o-value --set alias=:.shop:o-value")?;
    assert_eq!(done(node, "consume o")?, TEA);
    let ran = say(node, "produce o --schema :.shop:o-value", TEA)?;
    ensure!(ran.status == 0 && !ran.err.contains("warning"), "{ran:?}");
    Ok(())
}

#[test]
fn a_plan_names_the_subject_behind_an_alias() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    register(node, "real", ORDER)?;
    done(node, "schema config short --set alias=real")?;
    expect(node, "schema delete short --dry-run", 0, "delete real, with the ids 1 (short is")?;
    let ran = say(node, "schema register short -f /dev/stdin --dry-run", ORDER)?;
    ensure!(ran.printed().contains("register a schema in real (short is"), "{ran:?}");
    Ok(())
}

#[test]
fn a_saved_response_is_not_taken_for_a_json_schema() -> Result<()> {
    let world = World::new()?;
    let response = json!({ "subject": "s", "id": 1, "schema": ORDER }).to_string();
    let ran = say(&world.node, "schema register s -f /dev/stdin", &response)?;
    ensure!(ran.status == 2 && ran.err.contains("jq -r .schema"), "{ran:?}");
    register(&world.node, "s --type json", &response).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn produce_writes_back_the_bytes_that_consume_has_shown() -> Result<()> {
    let avro = r#"{"type":"record","name":"All","fields":[
        {"name":"sum","type":{"type":"bytes","logicalType":"decimal","precision":38,"scale":2}},
        {"name":"tags","type":{"type":"map","values":"long"}},
        {"name":"either","type":["int","long"]}]}"#;
    let avro_line =
        r#"{"sum":"1234567890123456.78","tags":{"z":9007199254740993,"a":1},"either":{"long":1}}"#;
    let protobuf = "syntax = 'proto3'; message All { uint64 id = 1; double rate = 2; }";
    let protobuf_line = r#"{"id":18446744073709551615,"rate":0.1}"#;
    let json_line = r#"{"z":99999999999999999999.99,"a":1.10}"#;
    let world = World::new()?;
    let node = &world.node;
    for (topic, schema, line) in [
        ("a", avro, avro_line),
        ("p", protobuf, protobuf_line),
        ("j", r#"{"type":"object"}"#, json_line),
    ] {
        register(node, &format!("{topic}-value"), schema)?;
        let flag = format!("--schema {topic}-value");
        produce(node, topic, &flag, line)?;
        assert_eq!(done(node, &format!("consume {topic}"))?, format!("{line}\n"));
        for format in ["text", "json"] {
            let shown = done(node, &format!("consume {topic} --format {format}"))?;
            let flags =
                if format == "json" { format!("{flag} --format json") } else { flag.clone() };
            let copy = format!("{topic}-{format}");
            produce(node, &copy, &flags, &shown)?;
            assert_eq!(stored(node, &copy)?, stored(node, topic)?, "{copy}");
        }
    }
    Ok(())
}

#[test]
fn a_copy_keeps_the_protobuf_message_of_a_record_or_a_note_names_it() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    let file =
        "syntax = 'proto3'; message Opened { int32 id = 1; } message Closed { int32 id = 1; }";
    register(node, "t-value", file)?;
    produce(node, "t", "--schema t-value --message Closed", "{\"id\":7}\n")?;
    expect(node, "consume t", 0, "is a Closed")?;
    produce(
        node,
        "copy",
        "--schema t-value --format json",
        &done(node, "consume t --format json")?,
    )?;
    assert_eq!(stored(node, "copy")?, stored(node, "t")?);
    Ok(())
}

#[test]
fn a_schema_keeps_its_digits_and_its_order_through_get_export_and_apply() -> Result<()> {
    let source = World::new()?;
    let target = World::new()?;
    register(&source.node, "s", r#"{"title":"z","maximum":99999999999999999999.99}"#)?;
    say(&target.node, "apply -f - --yes", &done(&source.node, "export")?)?.text()?;
    let expected = "{\n  \"title\": \"z\",\n  \"maximum\": 99999999999999999999.99\n}\n";
    assert_eq!(done(&target.node, "schema get s")?, expected);
    Ok(())
}

#[test]
fn comments_and_indentation_decide_neither_the_format_nor_the_size() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    ensure!(register(node, "a", &format!("/* A */\n// B\n{ORDER}"))?.contains("AVRO"));
    ensure!(register(node, "p", "// A\nsyntax = 'proto3'; message M {}")?.contains("PROTOBUF"));
    register(node, "indented", &ORDER.replace('\n', &" ".repeat(2 << 20)))?;
    let large = json!({ "type": "int", "doc": "x".repeat(1 << 20) }).to_string();
    let ran = say(node, "schema register large -f /dev/stdin", &large)?;
    ensure!(ran.status == 6 && ran.err.contains("the limit is 1000000"), "{ran:?}");
    Ok(())
}

#[test]
fn only_a_rollback_makes_an_old_schema_the_latest_version() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    done(node, "schema config --set compatibility=NONE")?;
    for schema in [ORDER, PERSON, ORDER] {
        register(node, "s", schema)?;
    }
    let ran = say(node, "schema register s -f /dev/stdin", ORDER)?;
    ensure!(ran.err.contains("nothing has changed") && ran.err.contains("--rollback"), "{ran:?}");
    expect(node, "schema get s", 0, "Person")?;
    register(node, "s --rollback", ORDER)?;
    expect(node, "schema get s@3", 0, "Order")?;
    done(node, "schema config --set compatibility=BACKWARD")?;
    let ran = say(node, "schema register s -f /dev/stdin --rollback --dry-run", PERSON)?;
    ensure!(ran.status == 6 && ran.err.contains("incompatible"), "{ran:?}");
    Ok(())
}

#[test]
fn check_and_register_name_the_rules_that_validation_cannot_check() -> Result<()> {
    let world = World::new()?;
    register(&world.node, "s", r#"{"type":"object"}"#)?;
    done(&world.node, "schema config --set compatibility=NONE")?;
    let schema = r#"{"type":"object","properties":{"a":{"pattern":"("}}}"#;
    for verb in ["check", "register"] {
        let ran = say(&world.node, &format!("schema {verb} s -f /dev/stdin"), schema)?;
        ensure!(ran.status == 0 && ran.err.contains("warning: "), "{ran:?}");
    }
    Ok(())
}
