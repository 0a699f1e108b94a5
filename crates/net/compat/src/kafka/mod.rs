//! Kafka's scripts: what they share, and which file has which.

mod acls;
mod brokers;
mod configs;
mod consumer;
mod first_topics;
mod groups;
mod producer;
mod topics;

use std::{path::PathBuf, time::Duration};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use clap::Parser;
use walrus_admin_api::properties::{Values, java_values};
use walrus_kafka_client::{Client, Limits, secret_file};

use crate::{
    cluster::{addresses, await_brokers},
    failure::{Failure, Result},
    output::{note, print},
};

/// Kafka's tools wait this long for a broker, and init containers rely on that.
const BROKER_WAIT: Duration = Duration::from_secs(60);

pub(crate) async fn run(tool: &str, words: &[String]) -> Result<()> {
    if words.iter().any(|word| word == "--version") {
        return print(concat!("Walrus ", env!("CARGO_PKG_VERSION"), "\n"));
    }
    match tool {
        "kafka-topics" => topics::run(parse(words)?).await,
        "kafka-configs" => configs::run(parse(words)?).await,
        "kafka-acls" => acls::run(parse(words)?).await,
        "kafka-consumer-groups" => groups::run(parse(words)?).await,
        "kafka-get-offsets" => topics::offsets(parse(words)?).await,
        "kafka-console-producer" => producer::run(parse(words)?).await,
        "kafka-console-consumer" => consumer::run(parse(words)?).await,
        "kafka-cluster" => brokers::cluster_id(parse(words)?).await,
        "kafka-broker-api-versions" => brokers::api_versions(parse(words)?).await,
        "kafka-metadata-quorum" => brokers::quorum(parse(words)?).await,
        "create-topics" => first_topics::run(crate::parse(words)?).await,
        "cub" | "ub" => brokers::ready(crate::parse(words)?).await,
        _ => Err(Failure::new("Walrus has no JVM, and does not have this tool").next(
            "run it from Kafka's own image with this broker as its bootstrap server, or see \
             walrusctl help kafka",
        )),
    }
}

fn parse<T: Parser>(words: &[String]) -> Result<T> {
    let words = with_two_dashes(&T::command(), words);
    if words.iter().any(|word| word.starts_with("--zookeeper") || word.starts_with("--authorizer"))
    {
        let failure = Failure::new("options for ZooKeeper are not supported: Walrus uses none");
        return Err(failure.next("name the broker instead: --bootstrap-server HOST:PORT"));
    }
    crate::parse(&words)
}

/// Kafka's parser also accepts a long option with one dash, like `-topic`.
fn with_two_dashes(command: &clap::Command, words: &[String]) -> Vec<String> {
    let is_short = |letter| command.get_arguments().any(|arg| arg.get_short() == Some(letter));
    let mut changed = Vec::new();
    for word in words {
        let name = word.strip_prefix('-').unwrap_or_default().split('=').next().unwrap_or_default();
        let first = name.chars().next().unwrap_or_default();
        let is_long = first.is_ascii_alphabetic()
            && name.len() > 1
            && (!is_short(first) || !name.contains(':'));
        changed.push(if is_long { format!("-{word}") } else { word.clone() });
    }
    changed
}

/// How a script reaches the cluster.
#[derive(Debug, clap::Args)]
struct Connection {
    /// Addresses of brokers
    #[arg(short, long, alias = "broker-list", value_name = "HOST:PORT,...")]
    bootstrap_server: String,
    /// File with the properties of a client, for TLS and SASL
    #[arg(long, value_name = "FILE")]
    command_config: Option<PathBuf>,
}

impl Connection {
    /// Waits for a broker.
    async fn open(&self) -> Result<Client> {
        self.open_with(&[]).await.map(|(client, _)| client)
    }

    /// The same with properties from the command line. It also returns all properties.
    async fn open_with(&self, overrides: &[(String, String)]) -> Result<(Client, Values)> {
        let (client, properties) = self.client(overrides)?;
        await_brokers(&client, 1, BROKER_WAIT).await?;
        Ok((client, properties))
    }

    fn client(&self, overrides: &[(String, String)]) -> Result<(Client, Values)> {
        let mut text = String::new();
        if let Some(file) = &self.command_config {
            text += secret_file::read(file).map_err(Failure::new)?.expose();
        }
        for (name, value) in overrides {
            // The empty line ends a value whose last line has a backslash.
            text += &format!("\n\n{name}={}", value.replace('\\', "\\\\"));
        }
        let client = Client::new(addresses(&self.bootstrap_server, None)?, Limits::default());
        let client = client.with_properties(&text).map_err(Failure::new)?;
        for warning in client.warnings() {
            note(format_args!("warning: {warning}"));
        }
        Ok((client, java_values(&text)))
    }
}

/// Fails for a property that would change the result. Others only tune Java's client.
fn reject_properties(properties: &Values, unsupported: &[&str]) -> Result<()> {
    match unsupported.iter().find(|name| properties.contains_key(**name)) {
        Some(name) => Err(Failure::new(format!("the property {name} is not supported"))),
        None => Ok(()),
    }
}

/// The values of `--property`, which say how lines and records correspond.
#[derive(Debug)]
struct LineProperties(Values);

impl LineProperties {
    fn of(given: &[(String, String)], known: &[&str]) -> Result<Self> {
        for (name, _) in given {
            if !known.contains(&name.as_str()) {
                let failure = Failure::new(format!("--property {name} is not supported"));
                return Err(failure.next(format!("use only {}", known.join(", "))));
            }
        }
        let values = given.iter().map(|(name, value)| (name.clone(), value.replace("\\t", "\t")));
        Ok(Self(values.collect()))
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    fn is_on(&self, name: &str) -> bool {
        self.text(name).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    }
}

/// Kafka reads a comma in a pattern of topics as "or", and drops spaces and quotes.
fn topic_pattern(given: Option<&str>) -> [String; 1] {
    [given.unwrap_or(".*").replace([' ', '"', '\''], "").replace(',', "|")]
}

/// An id as Kafka prints it.
fn id_text(id: uuid::Uuid) -> String {
    URL_SAFE_NO_PAD.encode(id.as_bytes())
}
