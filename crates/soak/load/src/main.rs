//! `walrus-load`: the command line of this crate.
//!
//! Results are JSON on standard output (or `--json FILE`), everything else goes to standard error.
//! Exit status 0: success; 1: the workload failed; 2: invalid arguments; 3: `verify check` found
//! lost, duplicate or wrong records.

use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use clap::{Args, Parser, Subcommand};
use serde::Serialize;

use walrus_load::client::Cluster;
use walrus_load::consume::{self, ConsumeSettings};
use walrus_load::fetch::{self, FetchSettings};
use walrus_load::floor::{self, FloorSettings};
use walrus_load::follow::{self, FollowSettings};
use walrus_load::groups::commits::{self, CommitsSettings};
use walrus_load::groups::committing::{self, CommittingSettings};
use walrus_load::groups::heartbeats::{self, HeartbeatsSettings};
use walrus_load::groups::idle::{self, IdleGroupsSettings};
use walrus_load::groups::rebalance::{self, RebalanceSettings};
use walrus_load::pauses::{self, PausesSettings};
use walrus_load::produce::{self, ProduceSettings};
use walrus_load::requests::{self, RequestsSettings};
use walrus_load::roundtrip::{self, RoundtripSettings};
use walrus_load::simulate;
use walrus_load::topic::{self, Topics};
use walrus_load::verify::{History, VerifyProducer, VerifySettings, read_back};
use walrus_load::work::{self, ReadBackSettings, WitnessSettings, WorkSettings};

const EXAMPLES: &str = "\
Examples:
  walrus-load create-topic -b 127.0.0.1:9091 -t load -p 6
  walrus-load produce -t load -p 6 -s 1024 --warmup 10 --seconds 30
  walrus-load produce -t load -p 6 --rate 5000 --linger-ms 0 --broker-pid 4711
  walrus-load roundtrip -t load --seconds 10
  walrus-load consume -t load -p 6
  walrus-load fetch -t load --partition 0 --broker-pid 4711
  walrus-load follow -t load --rate 2000 --seconds 10
  sleep 10 | walrus-load pauses -t load -p 6 --rate 200
  walrus-load commits -t load -p 6 --consumers 64 --rate 10000
  walrus-load idle-groups --groups 1000 --members 3
  walrus-load verify produce -t check -p 6 --seconds 20 --history /tmp/check.jsonl
  walrus-load verify check   -t check -p 6 --history /tmp/check.jsonl";

const WORK_EXAMPLE: &str = r#"Prints one line of JSON with the clients' statistics each second.

Example: ten seconds of 1000 records per second
  sleep 10 | walrus-load work -b 127.0.0.1:9091 --history orders.jsonl --workload '{
    "name": "orders", "phases": [], "does": {"produce": {
      "topic": "orders", "clients": 1, "rate": 1000, "value_bytes": {"least": 100, "most": 1000},
      "compression": [], "acks": "idempotent", "client_config": {}}}}'
  walrusctl history check orders.jsonl"#;

const FLOOR_EXAMPLE: &str = "\
With --peers, a node sends the requests to both others, and responds when it and one of them have
flushed. All three end when one does.

Example: one node
  walrus-load floor --listen 127.0.0.1:9091 --file floor.log

Example: the honest floor, which also checks, numbers and keeps the batches
  walrus-load floor --listen 127.0.0.1:9091 --file floor.log --keep partitions

Example: three nodes
  for port in 9091 9092 9093; do
    walrus-load floor --listen 127.0.0.1:$port --file floor-$port.log \\
      --peers 127.0.0.1:9091,127.0.0.1:9092,127.0.0.1:9093 &
  done";

/// Run workloads and benchmarks against a Kafka-compatible cluster
#[derive(Debug, Parser)]
#[command(name = "walrus-load", version, after_help = EXAMPLES)]
struct Cli {
    #[command(flatten)]
    cluster: Cluster,
    /// Write the result to this file instead of standard output
    #[arg(long, global = true)]
    json: Option<PathBuf>,
    /// Include every bucket of the latency histogram in the result
    #[arg(long, global = true)]
    buckets: bool,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create topics and wait until every partition has a leader
    CreateTopic(CreateTopic),
    /// Delete topics
    DeleteTopic(Topics),
    /// Measure throughput and latency of a producer
    Produce(Box<ProduceSettings>),
    /// Send Produce requests of a fixed shape, with a client that costs almost nothing
    #[command(after_help = "Example:\n  walrus-load requests -t load -p 1000 --batches 50 -s 100")]
    Requests(RequestsSettings),
    /// Measure the latency of a producer with one record in flight
    Roundtrip(RoundtripSettings),
    /// Record the time of every acknowledgement until standard input ends
    Pauses(PausesSettings),
    /// Measure latency and pauses of a consumer behind a steady producer
    Follow(FollowSettings),
    /// Measure the throughput of a consumer that reads whole topics
    Consume(ConsumeSettings),
    /// Measure how fast brokers serve Fetch, with a client that reads only batch headers
    #[command(after_help = "Example:\n  walrus-load fetch -t load -p 6 --partition 0")]
    Fetch(FetchSettings),
    /// Measure throughput and latency of offset commits, and check that they are stored
    Commits(CommitsSettings),
    /// Measure the cost of many consumer groups that only send heartbeats
    IdleGroups(IdleGroupsSettings),
    /// Record the time of every heartbeat of a consumer group until standard input ends
    Heartbeats(HeartbeatsSettings),
    /// Record the time of every offset commit of a consumer group until standard input ends
    Committing(CommittingSettings),
    /// Measure how long partitions stop when members join and leave a large consumer group
    Rebalance(RebalanceSettings),
    /// Run a workload of a playbook until standard input ends
    #[command(after_help = WORK_EXAMPLE)]
    Work(WorkSettings),
    /// Read topics into the history of a playbook after its run
    ReadBack(ReadBackSettings),
    /// Carry out the steps on standard input around a fault of a playbook
    Witness(WitnessSettings),
    /// Simulate the playbook on standard input, for walrusctl playbook run --against sim
    Simulate,
    /// Serve producers with nothing but a write and a flush, as the floor of a benchmark
    #[command(after_help = FLOOR_EXAMPLE)]
    Floor(FloorSettings),
    /// Check that librdkafka accepts the properties of -X, without connecting
    CheckProperties,
    /// Check that acknowledged records are stored
    #[command(subcommand)]
    Verify(Verify),
}

#[derive(Debug, Args)]
struct CreateTopic {
    #[command(flatten)]
    topics: Topics,
    /// Replicas of each partition; -1: the cluster's default
    #[arg(long, default_value_t = 1, allow_negative_numbers = true)]
    replication_factor: i32,
    /// Set a topic config; repeatable
    #[arg(long, value_name = "KEY=VALUE", value_parser = key_value)]
    config: Vec<(String, String)>,
}

#[derive(Debug, Subcommand)]
enum Verify {
    /// Produce records and write the result of each to a history file
    Produce(VerifyProduce),
    /// Read the topic and compare it with the history files
    Check(VerifyCheck),
}

#[derive(Debug, Args)]
struct VerifyProduce {
    #[command(flatten)]
    settings: VerifySettings,
    /// Stop after this many seconds
    #[arg(long, default_value_t = 30.0)]
    seconds: f64,
    /// History file to append to
    #[arg(long)]
    history: PathBuf,
}

#[derive(Debug, Args)]
struct VerifyCheck {
    #[command(flatten)]
    topics: Topics,
    /// History file of verify produce; repeatable
    #[arg(long, required = true)]
    history: Vec<PathBuf>,
    /// Fail if no record arrives for this many seconds
    #[arg(long, default_value_t = 30)]
    patience: u64,
}

fn key_value(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}

fn main() -> Result<ExitCode> {
    let cli = Cli::parse();
    let output = Output { json: cli.json.as_deref() };
    let keep = |latency: walrus_load::latency::LatencySummary| {
        if cli.buckets { latency } else { latency.summary_only() }
    };
    match cli.command {
        Command::CreateTopic(create) => {
            let configs = &create.config;
            topic::create(&cli.cluster, &create.topics, create.replication_factor, configs)?;
        }
        Command::DeleteTopic(topics) => topic::delete(&cli.cluster, &topics)?,
        Command::Produce(settings) => {
            let mut report = produce::run(&cli.cluster, &settings)?;
            report.latency = keep(report.latency);
            output.write(&report)?;
        }
        Command::Requests(settings) => {
            let mut report = requests::run(&cli.cluster, &settings)?;
            report.latency = keep(report.latency);
            output.write(&report)?;
        }
        Command::Roundtrip(settings) => {
            let mut report = roundtrip::run(&cli.cluster, &settings)?;
            report.latency = keep(report.latency);
            output.write(&report)?;
        }
        Command::Pauses(settings) => output.write(&pauses::run(&cli.cluster, &settings)?)?,
        Command::Follow(settings) => {
            let mut report = follow::run(&cli.cluster, &settings)?;
            report.latency = keep(report.latency);
            output.write(&report)?;
        }
        Command::Consume(settings) => output.write(&consume::run(&cli.cluster, &settings)?)?,
        Command::Fetch(settings) => output.write(&fetch::run(&cli.cluster, &settings)?)?,
        Command::Commits(settings) => {
            let mut report = commits::run(&cli.cluster, &settings)?;
            report.latency = keep(report.latency);
            output.write(&report)?;
        }
        Command::IdleGroups(settings) => output.write(&idle::run(&cli.cluster, &settings)?)?,
        Command::Heartbeats(settings) => {
            output.write(&heartbeats::run(&cli.cluster, &settings)?)?;
        }
        Command::Committing(settings) => {
            output.write(&committing::run(&cli.cluster, &settings)?)?;
        }
        Command::Rebalance(settings) => output.write(&rebalance::run(&cli.cluster, &settings)?)?,
        Command::Work(settings) => work::run(&cli.cluster, &settings)?,
        Command::ReadBack(settings) => output.write(&work::read_back(&cli.cluster, &settings)?)?,
        Command::Witness(settings) => work::witness(&cli.cluster, &settings)?,
        Command::Simulate => output.write(&simulate::run()?)?,
        Command::Floor(settings) => floor::run(&settings)?,
        Command::CheckProperties => {
            cli.cluster.admin()?.create_native_config()?;
        }
        Command::Verify(Verify::Produce(verify)) => {
            output.write(&verify_produce(&cli.cluster, verify)?)?;
        }
        Command::Verify(Verify::Check(check)) => {
            return verify_check(&cli.cluster, &check, &output);
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn verify_check(cluster: &Cluster, check: &VerifyCheck, output: &Output<'_>) -> Result<ExitCode> {
    let mut history = History::default();
    for path in &check.history {
        history.merge(History::load(path)?);
    }
    let patience = Duration::from_secs(check.patience);
    let verdict = read_back(cluster, &check.topics, &history, patience)?;
    output.write(&verdict)?;
    Ok(if verdict.is_clean() { ExitCode::SUCCESS } else { ExitCode::from(3) })
}

#[derive(Debug, Serialize)]
struct Produced {
    run: u64,
    acked: u64,
    outcomes: usize,
}

fn verify_produce(cluster: &Cluster, verify: VerifyProduce) -> Result<Produced> {
    let time = Duration::try_from_secs_f64(verify.seconds).context("--seconds")?;
    let history = History::appending_to(&verify.history)?;
    let producer = VerifyProducer::start(cluster, verify.settings, history)?;
    let end = Instant::now() + time;
    while Instant::now() < end && !producer.is_finished() {
        std::thread::sleep(Duration::from_millis(20));
    }
    let run = producer.run();
    let history = producer.stop()?;
    let acked = history
        .sent
        .iter()
        .filter(|sent| matches!(sent.outcome, walrus_load::verify::Outcome::Acked { .. }));
    Ok(Produced { run, acked: u64::try_from(acked.count())?, outcomes: history.sent.len() })
}

/// The destination of results.
struct Output<'a> {
    json: Option<&'a Path>,
}

impl Output<'_> {
    fn write(&self, result: &impl Serialize) -> Result<()> {
        let mut text = serde_json::to_string_pretty(result)?;
        text.push('\n');
        match self.json {
            Some(path) => File::create(path)
                .and_then(|mut file| file.write_all(text.as_bytes()))
                .with_context(|| format!("cannot write {}", path.display())),
            None => std::io::stdout()
                .write_all(text.as_bytes())
                .context("cannot write to standard output"),
        }
    }
}
