//! What a node does with contexts, aliases, large requests and rules that it cannot check.

use std::{
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
};

use anyhow::{Result, ensure};
use serde_json::json;
use walrus_testing::http::AdminPort;
use walrus_tests::{Addresses, Node};

use crate::tool::{World, done, expect, say, until_said};

/// A node, and the address of its registry port.
fn with_registry_port() -> Result<(World, SocketAddr)> {
    let at = Addresses::free(1)?[0].admin;
    let world = World::with(&format!("registry: {{host: '{}', port: {}}}\n", at.ip(), at.port()))?;
    Ok((world, at))
}

fn register(node: &Node, subject: &str, schema: &str) -> Result<()> {
    say(node, &format!("schema register {subject} --file /dev/stdin"), schema)?.text().map(drop)
}

#[test]
fn validation_reads_an_id_in_the_context_or_the_alias_of_its_subject() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    // Both schemas have the id 1, and neither reads the records of the other.
    let number = "\0\0\0\0\x01\x02";
    let text = "\0\0\0\0\x01\x02x";
    register(node, "numbers", "\"int\"")?;
    register(node, ":.shop:t-value", "\"string\"")?;
    done(node, "topic create t --partitions 1 --set walrus.value.schema.validation=payload")?;
    say(node, "produce t", text)?.text()?;
    ensure!(say(node, "produce t", number)?.err.contains("does not fit schema 1"));
    until_said(node, "topic describe t", ":.shop:t-value@1 (id 1)")?;

    register(node, ":.test:t-value", "\"long\"")?;
    ensure!(say(node, "produce t", text)?.err.contains("alias=:.CONTEXT:t-value"));
    done(node, "schema config t-value --set alias=numbers --yes")?;
    say(node, "produce t", number)?.text()?;
    ensure!(say(node, "produce t", text)?.err.contains("does not fit schema 1"));
    Ok(())
}

#[test]
fn a_client_that_sends_too_much_before_it_reads_gets_its_refusal_at_both_ports() -> Result<()> {
    // This is more than the buffers of the two sockets hold.
    const BODY_BYTES: usize = 32 << 20;
    let (world, registry) = with_registry_port()?;
    for (address, path, expected) in [
        (registry, "/subjects/a/versions", "42209"),
        (world.node.admin_address(), "/v1/schemas", "too_large"),
    ] {
        let mut stream = TcpStream::connect(address)?;
        write!(
            stream,
            "POST {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
             Content-Type: application/json\r\nContent-Length: {BODY_BYTES}\r\n\r\n"
        )?;
        stream.write_all(&vec![b' '; BODY_BYTES])?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        ensure!(response.contains(expected), "{response}");
    }
    Ok(())
}

#[test]
fn a_rule_that_validation_cannot_check_is_named_at_registration_and_in_the_plan() -> Result<()> {
    let (world, registry) = with_registry_port()?;
    let node = &world.node;
    let schema = json!({ "type": "string", "format": "email" }).to_string();
    let body = json!({ "schemaType": "JSON", "schema": schema }).to_string();
    let path = "/subjects/t-value/versions";
    let response = AdminPort(registry).post(path, &body)?;
    ensure!(response.status == 200 && response.head.contains("warning: 299"), "{response:?}");
    let request = json!({ "method": "POST", "path": path, "body": body }).to_string();
    ensure!(node.admin().post("/v1/schemas", &request)?.body.contains("warnings"));

    done(node, "topic create t --partitions 1")?;
    let alter = "topic alter t --dry-run --set walrus.value.schema.validation=payload";
    expect(node, alter, 0, "t-value@1 cannot be validated in full")
}
