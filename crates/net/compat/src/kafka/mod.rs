//! Kafka's scripts: which file has which, and how their options are written.

mod acls;
mod brokers;
mod common;
mod configs;
mod consumer;
mod controller;
mod first_topics;
mod groups;
mod producer;
mod topics;

use clap::Parser;

use crate::{
    arguments,
    failure::{Failure, Result},
    output::print,
};

pub(crate) async fn run(tool: &str, words: &[String]) -> Result<()> {
    if words.iter().any(|word| word == "--version") {
        return print(concat!("Walrus ", env!("CARGO_PKG_VERSION"), "\n"));
    }
    let names_controller = words.iter().any(|word| word.starts_with(controller::FLAG));
    match tool {
        "kafka-cluster" | "kafka-metadata-quorum" if names_controller => {
            controller::run(parse(words)?).await
        }
        "kafka-topics" => topics::run(parse(words)?).await,
        "kafka-configs" => configs::run(parse(words)?).await,
        "kafka-acls" => acls::run(parse(words)?).await,
        "kafka-consumer-groups" => groups::run(parse(words)?).await,
        "kafka-get-offsets" => topics::offsets(parse(words)?).await,
        "kafka-console-producer" => producer::run(parse(words)?).await,
        "kafka-console-consumer" => consumer::run(parse(words)?).await,
        "kafka-cluster" => brokers::cluster(parse(words)?).await,
        "kafka-broker-api-versions" => brokers::api_versions(parse(words)?).await,
        "kafka-metadata-quorum" => brokers::quorum(parse(words)?).await,
        "create-topics" => first_topics::run(arguments::parse(words)?).await,
        "cub" | "ub" => brokers::ready(arguments::parse(words)?).await,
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
    arguments::parse(&words)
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
