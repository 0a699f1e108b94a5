//! `walrusctl compat TOOL`: the tools of Kafka's and Redpanda's images, with their flags and output.
//!
//! Health checks and init containers call these tools and search what they print, so both keep the
//! form of the original. A tool needs only the Kafka port. A flag that is not declared is an error,
//! so none is ignored by accident. As with the originals, every failure has exit status 1.
//!
//! `kafka/` has one file for each of Kafka's scripts, and `rpk/` has Redpanda's. They share
//! `cluster.rs`, `consume.rs` and `produce.rs`.

mod cluster;
mod consume;
mod failure;
mod kafka;
mod output;
mod produce;
mod rpk;

use std::process::{self, ExitCode};

use clap::{
    Parser,
    error::{ContextKind, ErrorKind},
};
use tokio::signal::unix::{SignalKind, signal};

use crate::{
    failure::{Failure, Result},
    output::{note, print},
};

const USAGE: &str = "\
Run a tool of Kafka's or Redpanda's image against a Kafka port.

Usage: walrusctl compat TOOL [ARGUMENT]...

Tools: kafka-topics kafka-configs kafka-acls kafka-consumer-groups kafka-get-offsets
       kafka-console-producer kafka-console-consumer kafka-cluster kafka-broker-api-versions
       kafka-metadata-quorum cub create-topics rpk

Example:
  walrusctl compat kafka-cluster cluster-id --bootstrap-server localhost:9092
";

/// Runs a tool. The first word is its name.
pub fn run(words: &[String]) -> ExitCode {
    let tool = words.first().map_or("--help", String::as_str);
    match run_to_end(tool, words) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            note(format_args!("{tool}: {failure}"));
            ExitCode::FAILURE
        }
    }
}

fn run_to_end(tool: &str, words: &[String]) -> Result<()> {
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime = builder.worker_threads(1).enable_all().build();
    let runtime = runtime.map_err(|why| Failure::new(format!("cannot start: {why}")))?;
    for kind in [SignalKind::interrupt(), SignalKind::terminate()] {
        runtime.spawn(exit_at(kind));
    }
    let ended = runtime.block_on(async {
        match tool {
            "--help" | "-h" => print(USAGE),
            "rpk" => Box::pin(rpk::run(words)).await,
            _ => Box::pin(kafka::run(tool, words)).await,
        }
    });
    // Does not wait for a DNS lookup that hangs.
    runtime.shutdown_background();
    ended
}

/// The first process of a container gets only the signals that it listens for.
async fn exit_at(kind: SignalKind) {
    /// A shell adds the number of the signal to this.
    const SIGNALLED: i32 = 128;
    if let Ok(mut signals) = signal(kind) {
        signals.recv().await;
        process::exit(SIGNALLED + kind.as_raw_value());
    }
}

/// Parses a command line. After `--help` or `--version` the program ends here.
fn parse<T: Parser>(words: &[String]) -> Result<T> {
    T::try_parse_from(words).map_err(|error| {
        if !error.use_stderr() {
            error.exit();
        }
        let tool = words.first().map_or("", String::as_str);
        Failure::new(mistake(&error)).next(format!("see what Walrus supports: {tool} --help"))
    })
}

fn mistake(error: &clap::Error) -> String {
    let named = error.get(ContextKind::InvalidArg).map(ToString::to_string);
    let command = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string);
    match (error.kind(), named, command) {
        (ErrorKind::UnknownArgument, Some(flag), _) if flag.starts_with('-') => {
            format!("the option {flag} is not supported: Walrus has only a part of this tool")
        }
        (ErrorKind::InvalidSubcommand, _, Some(command)) => {
            format!("the command {command} is not supported: Walrus has only a part of this tool")
        }
        (ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand, ..) => "a command is required".into(),
        _ => {
            // The usage and the tips follow after an empty line.
            let rendered = error.to_string();
            let cause = rendered.split("\n\n").next().unwrap_or_default();
            cause.trim_start_matches("error: ").split_whitespace().collect::<Vec<_>>().join(" ")
        }
    }
}

/// Parses the value of a flag like `--config NAME=VALUE`.
fn pair(given: &str) -> Result<(String, String), String> {
    match given.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.trim().to_owned(), value.to_owned())),
        _ => Err("it must have the form NAME=VALUE".into()),
    }
}
