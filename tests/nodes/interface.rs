//! What programs and scripts rely on is still there: flags, settings, variables, routes and their
//! fields, metrics, Kafka keys and versions, the JSON of `walrusctl`. Names are only ever added.
//!
//! `tests/released/*/interface.json` has what the released version offered.

use std::{collections::BTreeSet, process::Command};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_tests::{
    Node, NodeSettings, folder, program, raw::RawClient, released, text::TextClient,
};
use walrus_wire::kafka_protocol::messages::ApiVersionsRequest;

/// Runs a program of this checkout; what it wrote to standard output.
fn run(name: &str, args: &[&str]) -> Result<String> {
    let output = Command::new(program(name)?).args(args).output()?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The words of a text, as names of flags, settings and variables are written.
fn words(text: &str) -> BTreeSet<&str> {
    text.split(|c: char| !(c.is_ascii_alphanumeric() || "-_.".contains(c))).collect()
}

fn names(of: &Value) -> Result<Vec<&str>> {
    let names = of.as_array().context("a list of names")?;
    names.iter().map(|name| name.as_str().context("a name")).collect()
}

/// Those of `before` that are not in `now`.
fn gone<'a>(what: &str, before: &[&'a str], now: impl Fn(&'a str) -> bool) -> Vec<String> {
    let gone = before.iter().filter(|name| !now(name));
    gone.map(|name| format!("{what}: {name}")).collect()
}

#[test]
fn every_flag_setting_and_variable_of_the_released_version_is_there() -> Result<()> {
    let released = released::interface()?;
    let mut lost = Vec::new();
    for (command, flags) in released["commands"].as_object().context("commands")? {
        let mut path: Vec<&str> = command.split(' ').collect();
        let name = path.remove(0);
        path.push("--help");
        let help = run(name, &path)?;
        let there = words(&help);
        lost.extend(gone(command, &names(flags)?, |flag| there.contains(flag)));
    }
    let print = run("walrusd", &["config", "print"])?;
    let keys = run("walrusd", &["config", "keys"])?;
    for (what, text) in [("settings", print), ("variables", keys)] {
        let there = words(&text);
        lost.extend(gone(what, &names(&released[what])?, |name| there.contains(name)));
    }
    ensure!(lost.is_empty(), "programs relied on these: {lost:#?}");
    Ok(())
}

#[test]
fn every_route_field_metric_and_kafka_key_of_the_released_version_is_there() -> Result<()> {
    let released = released::interface()?;
    let folder = folder()?;
    let node = Node::start(&folder.path().join("n1"), NodeSettings::default())?;
    let mut text = TextClient::connect(node.client_address())?;
    for command in ["REGISTER jobs", "PUT jobs x"] {
        ensure!(text.ask(command.as_bytes())? == b"OK", "{command}");
    }
    // Stays connected, so that it is in the list of clients.
    let mut client = RawClient::connect(node.client_address())?;
    let mut lost = kafka_keys(&mut client, &released["kafka"])?;

    let (_, page) = node.admin_get("/metrics")?;
    let there: BTreeSet<String> = page.lines().filter_map(metric).collect();
    lost.extend(gone("metrics", &names(&released["metrics"])?, |name| there.contains(name)));

    let (_, description) = node.admin_get("/v1/openapi.json")?;
    let description: Value = serde_json::from_str(&description)?;
    for (route, fields) in released["routes"].as_object().context("routes")? {
        let (method, path) = route.split_once(' ').context("a method and a path")?;
        let answer = &description["paths"][path][method]["responses"]["200"]["content"];
        let mut there = BTreeSet::new();
        for content in answer.as_object().into_iter().flat_map(|all| all.values()) {
            of_schema(&content["schema"], &description, "", &mut Vec::new(), &mut there);
        }
        ensure!(answer.is_object(), "{route} is gone");
        lost.extend(gone(route, &names(fields)?, |field| there.contains(field)));
    }

    let endpoint = node.admin_address().to_string();
    for (command, fields) in released["json"].as_object().context("commands")? {
        let mut args = vec!["--endpoint", &endpoint, "-o", "json"];
        args.extend(command.split(' '));
        let told: Value =
            serde_json::from_str(&run("walrusctl", &args)?).context(command.clone())?;
        let mut there = BTreeSet::new();
        of_document(&told, "", &mut there);
        lost.extend(gone(command, &names(fields)?, |field| there.contains(field)));
    }
    ensure!(lost.is_empty(), "programs relied on these: {lost:#?}");
    Ok(())
}

/// Keys and versions that are no longer advertised.
fn kafka_keys(client: &mut RawClient, released: &Value) -> Result<Vec<String>> {
    let served = client.ask(0, &ApiVersionsRequest::default())?.api_keys;
    let mut lost = Vec::new();
    for (key, versions) in released.as_object().context("keys")? {
        let now = served.iter().find(|one| one.api_key.to_string() == *key);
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
        for one in schema[some].as_array().into_iter().flatten() {
            of_schema(one, all, path, seen, out);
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
