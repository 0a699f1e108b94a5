//! Clients of the schema registry. One registers new versions for producers, and the other looks up
//! the ids that consumers have received. Both write the responses to the history.
//!
//! They use the admin ports, which every node has.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};
use walrus_admin_api::Endpoint;
use walrus_admin_api::schema::{RegistryRequest, RegistryResponse};
use walrus_admin_client::{Client, Credentials, LoginSettings};
use walrus_checker::entry::{Entry, OfSchema};
use walrus_playbook::counts;

use super::avro;
use super::journal::Book;
use super::schema_ids::{IDS_MAX, UsedId};
use super::shared::{ASK_AGAIN, METADATA_TIMEOUT, Work};
use crate::verify::fresh_run;

const OK: u16 = 200;
const NOT_FOUND: u16 = 404;
/// The pause between two lookups of ids that were looked up before.
const REPEAT_EVERY: Duration = Duration::from_millis(200);
/// How often a client looks for nodes that have joined.
const FIND_NODES_EVERY: Duration = Duration::from_secs(5);

/// Where the schema registry is.
#[derive(Debug, Clone, clap::Args)]
pub struct AdminPorts {
    /// Admin port of a node, for a workload with schemas; repeatable
    #[arg(long = "admin", value_name = "HOST:PORT")]
    pub addresses: Vec<String>,
    /// Files for TLS at the admin ports as JSON, with the keys ca, certificate, key and exec
    #[arg(long = "admin-login", value_name = "JSON")]
    pub login: Option<String>,
}

impl AdminPorts {
    pub(super) fn client(&self) -> Result<Client> {
        ensure!(!self.addresses.is_empty(), "a workload with schemas needs --admin");
        let endpoints = self.addresses.iter().map(|address| address.parse::<Endpoint>());
        let client = Client::new(endpoints.collect::<Result<_, _>>()?, METADATA_TIMEOUT);
        let Some(login) = &self.login else { return Ok(client) };
        let login: LoginSettings = serde_json::from_str(login).context("--admin-login")?;
        Ok(client.with_credentials(Credentials::load(&login)?))
    }
}

/// Registers a new version of the topic's subject after each `every`, at one node after the other.
/// Each attempt has a new schema, so one with an unknown result is never used.
pub(super) fn register(work: &Work, admin: &Client, topic: &str, every: Duration) -> Result<()> {
    let mut registry = Registry::new(work, admin, topic)?;
    let mut registered = 0;
    while !work.ending.has_begun() && registered < IDS_MAX {
        let node = registry.next_node();
        match registry.register(&node) {
            Ok(()) => {
                registered += 1;
                work.ending.wait(every);
            }
            Err(why) => {
                work.log(&format_args!("cannot register a schema at {node}: {why:#}"));
                work.ending.wait(ASK_AGAIN);
            }
        }
    }
    Ok(())
}

/// Looks each new id up at all nodes, because one of them may be behind. In between it repeats the
/// older ids, which a fault may have taken from a node.
pub(super) fn resolve(work: &Work, admin: &Client, topic: &str) -> Result<()> {
    let mut registry = Registry::new(work, admin, topic)?;
    while !work.ending.has_begun() {
        if let Some(used) = work.schema_ids.take_new() {
            let nodes = registry.nodes().to_vec();
            for node in &nodes {
                registry.look_up(node, used);
            }
            continue;
        }
        if let Some(used) = work.schema_ids.next_to_repeat() {
            let node = registry.next_node();
            registry.look_up(&node, used);
        }
        work.ending.wait(REPEAT_EVERY);
    }
    Ok(())
}

struct Registry<'a> {
    work: &'a Work,
    topic: &'a str,
    book: Arc<Book>,
    runtime: Runtime,
    /// It has the nodes of the command line, and those that have joined since.
    admin: Client,
    found_nodes_at: Instant,
    /// The number of requests so far, by which the nodes take turns.
    turn: usize,
}

impl<'a> Registry<'a> {
    fn new(work: &'a Work, admin: &Client, topic: &'a str) -> Result<Self> {
        Ok(Self {
            work,
            topic,
            book: work.journal.book(),
            runtime: Builder::new_current_thread().enable_all().build()?,
            admin: admin.clone(),
            found_nodes_at: Instant::now(),
            turn: 0,
        })
    }

    fn nodes(&mut self) -> &[Endpoint] {
        if self.found_nodes_at.elapsed() >= FIND_NODES_EVERY {
            self.admin = self.runtime.block_on(self.admin.with_registered());
            self.found_nodes_at = Instant::now();
        }
        self.admin.endpoints()
    }

    fn next_node(&mut self) -> Endpoint {
        self.turn += 1;
        let turn = self.turn;
        let nodes = self.nodes();
        nodes[turn % nodes.len()].clone()
    }

    fn register(&self, node: &Endpoint) -> Result<()> {
        let schema = avro::schema(fresh_run());
        let request = RegistryRequest {
            method: "POST".to_owned(),
            path: format!("/subjects/{}-value/versions", self.topic),
            body: json!({ "schema": schema }).to_string(),
        };
        let id = body(&self.send(node, &request)?)?["id"].as_i64();
        let id = i32::try_from(id.context("the response has no id")?)?;
        self.note(UsedId { id, partition: 0 }, OfSchema::Registered(avro::fingerprint(&schema)));
        self.work.schema_ids.registered(id);
        self.work.tally.count(counts::REGISTERED_SCHEMAS, 1);
        Ok(())
    }

    /// A node may fail to respond. That proves nothing, so the history does not have it.
    fn look_up(&self, node: &Endpoint, used: UsedId) {
        let id = used.id;
        match self.schema_of(node, id) {
            Ok(Some(fingerprint)) => {
                self.note(used, OfSchema::Resolved(fingerprint));
                self.work.tally.count(counts::RESOLVED_SCHEMAS, 1);
            }
            Ok(None) => {
                self.note(used, OfSchema::Unknown);
                self.work.log(&format_args!("{node} does not know schema id {id}"));
            }
            Err(why) => {
                self.work.log(&format_args!("cannot look up schema id {id} at {node}: {why:#}"));
            }
        }
    }

    /// The fingerprint of the schema that a node has for an id. `None` if it denies the id.
    fn schema_of(&self, node: &Endpoint, id: i32) -> Result<Option<u64>> {
        let path = format!("/schemas/ids/{id}");
        let request = RegistryRequest { method: "GET".to_owned(), path, body: String::new() };
        let response = self.send(node, &request)?;
        if response.status == NOT_FOUND {
            return Ok(None);
        }
        let body = body(&response)?;
        let schema = body["schema"].as_str().context("the response has no schema")?;
        Ok(Some(avro::fingerprint(schema)))
    }

    fn send(&self, node: &Endpoint, request: &RegistryRequest) -> Result<RegistryResponse> {
        Ok(self.runtime.block_on(self.admin.send_at(node, "/v1/schemas", request))?)
    }

    fn note(&self, UsedId { id, partition }: UsedId, what: OfSchema) {
        let topic = self.topic.to_owned();
        self.book.note(|t| Entry::Schema { t, topic, p: partition, id, what });
    }
}

/// The body of a response that reports success.
fn body(response: &RegistryResponse) -> Result<Value> {
    if response.status != OK {
        bail!("status {}: {}", response.status, response.body);
    }
    serde_json::from_str(&response.body).context("the response is not JSON")
}
