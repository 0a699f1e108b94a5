//! `walrusctl compat TOOL`: the tools of Kafka's and Redpanda's images, with their flags and output.
//!
//! Health checks and init containers call these tools and search what they print, so both keep the
//! form of the original. A tool needs only the Kafka port. A flag that is not declared is an error,
//! so none is ignored by accident. As with the originals, every failure has exit status 1.
//!
//! `kafka/` has one file for each of Kafka's scripts, and `rpk/` has Redpanda's. They share
//! `arguments.rs`, `cluster.rs`, `consume.rs` and `produce.rs`.

mod arguments;
mod cluster;
mod consume;
mod failure;
mod kafka;
mod output;
mod produce;
mod rpk;

use walrus_deps as _;

use std::process::{self, ExitCode};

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
