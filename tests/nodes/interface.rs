//! What programs and scripts rely on is still there: flags, settings, variables, routes and their
//! fields, metrics, Kafka keys and versions, the JSON of `walrusctl`. Names are only ever added.
//!
//! `tests/released/*/interface.json` has what each released version offered.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_testing::{process, wait::eventually};
use walrus_tests::{
    Node, NodeSettings, command, folder, raw::RawClient, released, text::TextClient,
};
use walrus_wire::kafka_protocol::messages::ApiVersionsRequest;

type Names = BTreeSet<String>;

/// Runs a program of this checkout; what it wrote to standard output.
fn run(name: &str, args: &[&str]) -> Result<String> {
    Ok(process::run(command(name)?.args(args))?.out)
}

/// The words of a text, as names of flags, settings and variables are written.
fn words(text: &str) -> Names {
    let is_between_words = |c: char| !(c.is_ascii_alphanumeric() || "-_.".contains(c));
    // A name may end a sentence.
    text.split(is_between_words).map(|word| word.trim_end_matches('.').to_owned()).collect()
}

/// The names that any released version has in one part of its interface.
fn released_names(part: &str) -> Result<Names> {
    let mut all = Names::new();
    for release in released::ALL {
        all.extend(names(&release.interface()?[part])?);
    }
    Ok(all)
}

/// As [`released_names`], for a part that has names for each command or route.
fn released_names_by_owner(part: &str) -> Result<BTreeMap<String, Names>> {
    let mut all: BTreeMap<String, Names> = BTreeMap::new();
    for release in released::ALL {
        for (owner, list) in release.interface()?[part].as_object().context("an object")? {
            all.entry(owner.clone()).or_default().extend(names(list)?);
        }
    }
    Ok(all)
}

fn names(list: &Value) -> Result<Names> {
    Ok(serde_json::from_value(list.clone())?)
}

/// The names of `before` that `now` lacks, each with its owner.
fn gone(owner: &str, before: &Names, now: &Names) -> Vec<String> {
    before.difference(now).map(|name| format!("{owner}: {name}")).collect()
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn every_flag_setting_and_variable_of_the_released_versions_is_there() -> Result<()> {
    let mut lost = Vec::new();
    for (line, flags) in released_names_by_owner("commands")? {
        let mut path: Vec<&str> = line.split(' ').collect();
        let name = path.remove(0);
        path.push("--help");
        lost.extend(gone(&line, &flags, &words(&run(name, &path)?)));
    }
    for (part, subcommand) in [("settings", "print"), ("variables", "keys")] {
        let now = words(&run("walrusd", &["config", subcommand])?);
        lost.extend(gone(part, &released_names(part)?, &now));
    }
    ensure!(lost.is_empty(), "programs relied on these: {lost:#?}");
    Ok(())
}

#[test]
fn every_route_field_metric_and_kafka_key_of_the_released_versions_is_there() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("n1"), NodeSettings::default())?;
    let mut text = TextClient::connect(node.client_address())?;
    ensure!(text.ask(b"REGISTER jobs")? == b"OK");
    // It stays connected, so that it is in the list of clients.
    let mut client = RawClient::connect(node.client_address())?;
    let mut lost = lost_route_fields(&node)?;
    for release in released::ALL {
        lost.extend(kafka_keys(&mut client, &release.interface()?["kafka"])?);
    }
    ensure!(lost.is_empty(), "programs relied on these: {lost:#?}");

    // Some metrics and fields appear only when the node has measured a client for a second.
    eventually("all metrics and fields", || {
        ensure!(text.ask(b"PUT jobs x")? == b"OK");
        let metrics = node.admin().get("/metrics")?.body.lines().filter_map(metric).collect();
        let mut lost = gone("metrics", &released_names("metrics")?, &metrics);
        lost.extend(lost_document_fields(&node)?);
        ensure!(lost.is_empty(), "programs relied on these: {lost:#?}");
        Ok(())
    })
}

/// The fields of responses that the OpenAPI description lacks.
fn lost_route_fields(node: &Node) -> Result<Vec<String>> {
    let description = node.admin().document("/v1/openapi.json")?;
    let mut lost = Vec::new();
    for (route, fields) in released_names_by_owner("routes")? {
        let (method, path) = route.split_once(' ').context("a method and a path")?;
        let contents =
            description["paths"][path][method]["responses"]["200"]["content"].as_object();
        let mut now = Names::new();
        for content in contents.with_context(|| format!("{route} is gone"))?.values() {
            of_schema(&content["schema"], &description, "", &mut Vec::new(), &mut now);
        }
        lost.extend(gone(&route, &fields, &now));
    }
    Ok(lost)
}

/// The fields that the JSON of `walrusctl` lacks.
fn lost_document_fields(node: &Node) -> Result<Vec<String>> {
    let mut lost = Vec::new();
    for (line, fields) in released_names_by_owner("json")? {
        let args: Vec<&str> = ["-o", "json"].into_iter().chain(line.split(' ')).collect();
        let document: Value = serde_json::from_str(&node.ctl(&args)?.out).context(line.clone())?;
        let mut now = Names::new();
        of_document(&document, "", &mut now);
        lost.extend(gone(&line, &fields, &now));
    }
    Ok(lost)
}

/// Keys and versions that are no longer advertised.
fn kafka_keys(client: &mut RawClient, released: &Value) -> Result<Vec<String>> {
    let served = client.ask(0, &ApiVersionsRequest::default())?.api_keys;
    let mut lost = Vec::new();
    for (key, versions) in released.as_object().context("keys")? {
        let now = served.iter().find(|api| api.api_key.to_string() == *key);
        let first = versions[0].as_i64();
        let last = versions[1].as_i64();
        let is_there = now.is_some_and(|now| {
            Some(now.min_version.into()) <= first && Some(now.max_version.into()) >= last
        });
        if !is_there {
            lost.push(format!("Kafka key {key}, versions {versions}: {now:?}"));
        }
    }
    Ok(lost)
}

/// The name of a metric with the names of its labels, as `name{label,label}`.
fn metric(line: &str) -> Option<String> {
    if line.starts_with('#') {
        return None;
    }
    let (name, _value) = line.rsplit_once(' ')?;
    let mut parts = name.split('"');
    // Every second part is a label's value.
    let mut named = parts.next()?.trim_end_matches('=').to_owned();
    while let (Some(_value), Some(next)) = (parts.next(), parts.next()) {
        named += next.trim_end_matches('=');
    }
    Some(named)
}

/// The paths of all fields that a schema describes.
fn of_schema(
    schema: &Value,
    all: &Value,
    path: &str,
    seen: &mut Vec<String>,
    out: &mut BTreeSet<String>,
) {
    if !schema.is_object() {
        return;
    }
    if let Some(reference) = schema["$ref"].as_str() {
        let name = reference.rsplit('/').next().unwrap_or_default().to_owned();
        if !seen.contains(&name) {
            seen.push(name.clone());
            of_schema(&all["components"]["schemas"][&name], all, path, seen, out);
            seen.pop();
        }
        return;
    }
    for (field, of) in schema["properties"].as_object().into_iter().flatten() {
        out.insert(format!("{path}{field}"));
        of_schema(of, all, &format!("{path}{field}."), seen, out);
    }
    for each in ["items", "additionalProperties"] {
        of_schema(&schema[each], all, &format!("{path}[]."), seen, out);
    }
    for some in ["allOf", "oneOf", "anyOf"] {
        for alternative in schema[some].as_array().into_iter().flatten() {
            of_schema(alternative, all, path, seen, out);
        }
    }
}

/// The paths of all fields that a document has.
fn of_document(document: &Value, path: &str, out: &mut BTreeSet<String>) {
    match document {
        Value::Object(fields) => {
            for (field, value) in fields {
                out.insert(format!("{path}{field}"));
                of_document(value, &format!("{path}{field}."), out);
            }
        }
        Value::Array(items) => {
            for item in items {
                of_document(item, &format!("{path}[]."), out);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
