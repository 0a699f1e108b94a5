//! The schema registry of real nodes. `tests/interop/schemas` has real serializers, logins and kills.

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use walrus_testing::{process::Outcome, wait::eventually};
use walrus_tests::{
    Addresses, Cluster, Node, NodeSettings, folder, program, terminal::Terminal, text::TextClient,
};

use crate::tool::{World, done, expect, say, until_said};

const AVRO: &str = r#"{"type":"record","name":"Order","fields":[{"name":"amount","type":"int"}]}"#;
const PROTOBUF: &str = "\u{feff}syntax = 'proto3';\r\nmessage Order { int32 amount = 1; }\r\n";
const JSON: &str = r#"{"type":"object","properties":{"amount":{"type":"integer"}}}"#;
const LINES: &str = "{\"amount\":5}\n{\"amount\":500}\n";

pub(crate) fn register(node: &Node, subject: &str, schema: &str) -> Result<Value> {
    Ok(say(node, &format!("schema register {subject} --file /dev/stdin -o json"), schema)?
        .json()?["id"]
        .take())
}

fn refused(ran: Outcome, status: i32, part: &str) -> Result<()> {
    ensure!(ran.status == status && ran.err.contains(part), "{ran:?}");
    Ok(())
}

fn with_records(node: &Node, topic: &str, schema: &str) -> Result<()> {
    done(node, &format!("topic create {topic} --partitions 1"))?;
    register(node, &format!("{topic}-value"), schema)?;
    say(node, &format!("produce {topic} --schema {topic}-value"), LINES)?.text().map(drop)
}

/// A node with these further settings, and the URL of its registry.
pub(crate) fn with_registry(yaml: &str) -> Result<(World, String)> {
    let at = Addresses::free(1)?[0].admin;
    let port = format!("registry: {{host: '{}', port: {}}}\n", at.ip(), at.port());
    Ok((World::with(&(port + yaml))?, format!("http://{at}")))
}

/// A node with Avro records in `t`, and the URL of its registry.
fn source() -> Result<(World, String)> {
    let (world, url) = with_registry("")?;
    register(&world.node, "t-key", "\"string\"")?;
    with_records(&world.node, "t", AVRO).map(|()| (world, url))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn records_of_each_format_are_written_read_searched_and_copied_as_json() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    for (topic, schema) in [("a", AVRO), ("p", PROTOBUF), ("j", JSON)] {
        with_records(node, topic, schema)?;
        assert_eq!(
            done(node, &format!("consume {topic} --where @.amount>100"))?,
            "{\"amount\":500}\n"
        );
        let produce = format!("produce {topic} --schema {topic}-value");
        let exported = done(node, &format!("consume {topic} --format json"))?;
        ensure!(
            exported.contains(&format!("\"subject\":\"{topic}-value\",\"version\":1")),
            "{exported}"
        );
        say(node, &format!("produce {topic} --format json"), &exported)?.text()?;
        say(node, &format!("{produce} --format json"), &exported)?.text()?;
        assert_eq!(done(node, &format!("consume {topic}"))?, LINES.repeat(3));
        refused(say(node, &produce, "\n{\"amount\":true}\n")?, 2, "line 2: /amount: ")?;
    }
    assert_eq!(done(node, "consume a -n 1 --format raw")?, "\0\0\0\0\x01\x0a");
    say(node, "produce a", "\0\0\0\0\x09x\n")?.text()?;
    expect(node, "consume a", 0, "offset 6 is not decoded: cannot get schema 9")?;
    refused(
        say(node, "schema check a-value -f /dev/stdin", &AVRO.replace("amount", "sum"))?,
        6,
        "/sum: only the reader",
    )?;
    register(node, "a-value", &AVRO.replace("int", "long"))?;
    expect(node, "schema diff a-value", 0, "+      \"type\": \"long\"")?;
    expect(node, "schema delete a-value@1 --yes", 0, "Topic a has 7 records")?;
    expect(node, "consume a -n 1", 0, "{\"amount\":5}")?;
    until_said(node, "event list", "id 1, deleted")?;
    until_said(node, "topic describe p", "p-value@1 (id 2) by ")
}

#[test]
fn a_deletion_does_not_preview_the_version_of_another_context() -> Result<()> {
    let world = World::new()?;
    register(&world.node, ":.shop:orders", AVRO)?;
    let ran = say(&world.node, "schema delete orders@1 --dry-run", "")?;
    ensure!(ran.status != 0 && ran.err.contains("not found"), "{ran:?}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn validation_counts_then_refuses_by_id_then_by_payload() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    register(node, "other", "\"int\"")?;
    // No id, an unknown one, that of another subject, a wrong payload, a right one.
    let lines = [
        "plain",
        "\0\0\0\0\x09\x02",
        "\0\0\0\0\x01\x02",
        "\0\0\0\0\x02\x02\x02",
        "\0\0\0\0\x02\x02",
    ];
    for (level, expected) in [
        ("warn", [true; 5]),
        ("id", [false, false, false, true, true]),
        ("payload", [false, false, false, false, true]),
    ] {
        done(node, &format!("topic create {level} --partitions 1"))?;
        done(
            node,
            &format!("topic alter {level} --yes --set walrus.value.schema.validation={level}"),
        )?;
        register(node, &format!("{level}-value"), AVRO)?;
        for ((line, passes), codec) in
            lines.iter().zip(expected).zip(["lz4", "none"].iter().cycle())
        {
            let ran = say(node, &format!("produce {level} -z {codec}"), line)?;
            ensure!(
                if passes {
                    ran.status == 0
                } else {
                    ran.err.contains("record 0 of the batch fails")
                },
                "{level}, {line:?}: {ran:?}"
            );
        }
        say(node, &format!("produce {level} --format json"), "{\"key\":\"k\",\"value\":null}")?
            .text()?;
    }
    assert_eq!(node.metric("walrus_schema_invalid_records_total")?, 11);

    done(node, "topic create keys --set confluent.key.schema.validation=true")?;
    say(node, "produce keys", "no key")?.text()?;
    ensure!(say(node, "produce keys -k =", "k=v")?.err.contains("the key has no schema id"));
    let mut text = TextClient::connect(node.client_address())?;
    ensure!(String::from_utf8(text.ask(b"PUT id plain")?)?.contains("has no schema id"));
    assert_eq!(text.ask(b"PUT keys plain")?, b"OK");
    let strategy = "confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.RecordNameStrategy";
    done(node, &format!("topic alter id --yes --set {strategy}"))?;
    ensure!(say(node, "produce id", lines[4])?.err.contains("no version of Order"));
    register(node, "Order", AVRO)?;
    say(node, "produce id", lines[4])?.text()?;
    until_said(node, "cluster health", "fail the schema validation of payload")?;
    until_said(node, "topic describe warn", "4 records of ")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn an_import_and_an_applied_export_keep_ids_and_never_replace_one() -> Result<()> {
    let (source, url) = source()?;
    let imported = World::new()?;
    let applied = World::new()?;
    let a = &source.node;
    let b = &imported.node;
    let c = &applied.node;
    register(a, "both --reference Order=t-value", "[\"null\",\"Order\"]")?;
    register(a, ":.x:p", PROTOBUF)?;
    done(a, "schema config --set compatibility=full")?;
    done(a, "schema delete t-key --yes")?;
    expect(b, &format!("schema import {url} --yes"), 0, "compared 4 versions")?;
    say(c, "apply -f - --yes", &done(a, "export")?)?.text()?;
    let schemas = |node| anyhow::Ok(say(node, "export -o json", "")?.json()?["schemas"].take());
    assert_eq!([schemas(b)?, schemas(c)?], [schemas(a)?, schemas(a)?]);
    assert_eq!([register(a, "new", "\"int\"")?, register(b, "more", JSON)?], [4, 100_004]);
    let file = "schemas: {own: {versions: [{version: 1, schema: '\"long\"'}]}}";
    for expected in ["done: 1 change\n", "nothing to change\n"] {
        assert_eq!(say(c, "apply -f - --yes", file)?.text()?, expected);
    }
    refused(say(c, "apply -f - --yes", &file.replace("long", "int"))?, 6, "has another schema")?;
    expect(c, &format!("schema import {url} --yes"), 6, "the id 4 belongs to another schema")?;
    say(c, "apply -f - --prune --confirm delete-5", "schemas: {}")?.text()?;
    assert_eq!(done(c, "schema list")?.lines().count(), 1);
    Ok(())
}

#[test]
fn a_link_serves_each_id_of_its_source_at_once_and_gives_out_none_until_the_promotion() -> Result<()>
{
    let (source, url) = source()?;
    let site = World::new()?;
    let a = &source.node;
    let b = &site.node;
    done(b, &format!("link create l {} --topics t --registry {url}", a.bootstrap()))?;
    until_said(b, "consume t", LINES)?;
    let id = register(a, "late", JSON)?;
    ensure!(
        b.admin().get(&format!("/v1/schemas?path=/schemas/ids/{id}"))?.body.contains("integer")
    );
    assert_eq!(register(b, "t-value", AVRO)?, 2);
    refused(say(b, "schema register p -f /dev/stdin", PROTOBUF)?, 6, "link l copies the schemas")?;
    done(b, "link promote t --yes --idle 100ms --timeout 60s")?;
    check_own_id(b)
}

#[test]
fn schemas_can_also_be_registered_when_the_last_mirror_is_deleted() -> Result<()> {
    let (source, url) = source()?;
    let site = World::new()?;
    let a = &source.node;
    let b = &site.node;
    with_records(a, "t2", AVRO)?;
    done(b, &format!("link create l {} --topics t* --registry {url}", a.bootstrap()))?;
    until_said(b, "consume t2", LINES)?;
    done(b, "link promote t --yes --idle 100ms --timeout 60s")?;
    done(a, "topic delete t2 --yes")?;
    done(b, "topic delete t2 --yes")?;
    check_own_id(b)
}

/// A new schema gets an id that a source which counts from 1 cannot have given out.
fn check_own_id(node: &Node) -> Result<()> {
    let id = register(node, "p", PROTOBUF)?;
    ensure!(id.as_i64() >= Some(1 << 24), "the id is {id}");
    Ok(())
}

#[test]
fn a_binary_key_that_only_looks_like_a_record_of_another_subject_gets_a_doubt() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    register(node, "other-key", "\"long\"")?;
    done(node, "topic create t --partitions 1")?;
    // The number 25,224,514 as `LongSerializer` writes it.
    let record = json!({"key_base64": "AAAAAAGA5UI=", "value": "v"});
    say(node, "produce t --format json", &format!("{record}\n"))?.text()?;
    expect(node, "consume t --format json", 0, "t-key does not have")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_restore_has_the_schemas_and_gives_no_later_id_again() -> Result<()> {
    let bucket = folder()?;
    let mut old = World::new()?;
    let new = World::new()?;
    let reader = World::with("bucket: {snapshot-ms: 200}")?;
    let url = format!("file://{}", bucket.path().display());
    done(&old.node, &format!("bucket add {url}"))?;
    until_said(&reader.node, &format!("cluster restore {url} --read-only --yes"), "")?;
    register(&old.node, "t-value", AVRO)?;
    until_said(&reader.node, "schema list", "t-value")?;
    old.node.kill()?;
    done(&new.node, &format!("cluster restore {url} --take-over --yes"))?;
    assert_eq!(
        [register(&new.node, "t-value", AVRO)?, register(&new.node, "j", JSON)?],
        [1, 100_002]
    );
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_node_denies_no_id_that_it_may_only_have_missed() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    let read = |node: &Node, id| node.admin().get(&format!("/v1/schemas?path=/schemas/ids/{id}"));
    for id in 1..=30 {
        let body = json!({ "schema": json!({ "type": "int", "n": id }).to_string() }).to_string();
        let request =
            json!({ "method": "POST", "path": "/subjects/a/versions", "body": body }).to_string();
        eventually("a registration", || {
            cluster.node(id % 3 + 1).admin().post("/v1/schemas", &request)?.document()
        })?;
        let said = read(cluster.node((id + 1) % 3 + 1), id)?.body;
        ensure!(said.contains("\"status\":200"), "{said}");
    }
    cluster.node_mut(2).kill()?;
    cluster.node_mut(3).kill()?;
    assert_eq!([read(cluster.node(1), 1)?.status, read(cluster.node(1), 31)?.status], [200, 503]);
    Ok(())
}

#[test]
fn the_console_decodes_the_records_of_a_node() -> Result<()> {
    let (world, _) = source()?;
    let arguments = ["--endpoint", &world.node.admin_address().to_string(), "--partition", "t/0"]
        .map(str::to_owned);
    let mut console = Terminal::start(&program("walrus-tui")?, &arguments, (120, 40))?;
    console.until("the segments", |shows| shows.contains("open"))?;
    console.types("R")?;
    console
        .until("the records", |shows| {
            shows.contains("{\"amount\":5}") && shows.contains("AVRO t-value@1 (id 2)")
        })
        .map(drop)
}
