//! The workloads of playbooks: clients that continue after any error, and write a history of what
//! they sent and received.
//!
//! ```text
//!  clients --> tally   --> statistics each second, on standard output
//!     |
//!     +------> journal --> history file, for `walrusctl history check`
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `produce` | producers with a steady rate |
//! | `consume`, `member` | consumers with assigned partitions, and members of groups |
//! | `queue` | members of share groups |
//! | `streams` | members of Streams groups |
//! | `registry`, `schema_ids`, `avro` | registers schemas, looks ids up, and puts them in values |
//! | `transaction`, `copy` | transactions of producers, and of members that copy records |
//! | `library` | producers and consumers of other client libraries |
//! | `followers` | counts reads from followers |
//! | `text`, `link` | clients of the text protocol |
//! | `churn` | creates and deletes topics |
//! | `read_back` | reads everything after the run |
//! | `witness` | single steps around a fault, which the runner asks for |
//! | `writer`, `reader` | one producer or consumer that writes the history |
//! | `shared`, `records` | what all clients share, and where the history is written |
//! | `tally`, `pauses` | statistics |
//! | `journal`, `clock` | the history file and its times |

mod avro;
mod churn;
mod clock;
mod consume;
mod copy;
mod ending;
mod followers;
mod journal;
mod library;
mod link;
mod member;
mod pauses;
mod produce;
mod queue;
mod read_back;
mod reader;
mod records;
mod registry;
mod schema_ids;
mod shared;
mod streams;
mod tally;
mod text;
mod transaction;
mod witness;
mod writer;

use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use walrus_playbook::run::RunEntry;
use walrus_playbook::spec::{Consume, Does, Produce, Workload};

use self::clock::RunClock;
use self::ending::Ending;
use self::journal::Journal;
use self::schema_ids::SchemaIds;
use self::shared::Work;
use self::tally::Tally;
use crate::client::Cluster;

pub use self::read_back::{ReadBackReport, ReadBackSettings, run as read_back};
pub use self::records::Records;
pub use self::registry::AdminPorts;
pub use self::witness::{WitnessSettings, run as witness};

const SAMPLE_EVERY: Duration = Duration::from_secs(1);
/// At the end, how long the workload waits for all clients.
const END_MAX: Duration = Duration::from_secs(27);

/// Settings of `work`.
#[derive(Debug, Clone, clap::Args)]
pub struct WorkSettings {
    /// The workload as JSON, like an entry of workloads in the playbook.json of a report
    #[arg(long, value_name = "JSON")]
    pub workload: String,
    /// The program of the workload's client library, if that is not librdkafka
    #[arg(long, value_name = "FILE")]
    pub library_program: Option<PathBuf>,
    #[command(flatten)]
    pub admin_ports: AdminPorts,
    #[command(flatten)]
    pub records: Records,
}

/// Runs a workload until standard input ends, or until SIGTERM or SIGINT. Producers rest from a
/// line `quiet` until the next line.
pub fn run(cluster: &Cluster, settings: &WorkSettings) -> Result<()> {
    let workload: Workload = serde_json::from_str(&settings.workload)
        .context("--workload is not a workload of a playbook")?;
    let clock = RunClock::new(settings.records.origin_us)?;
    let (journal, writing) = Journal::appending_to(&settings.records.history, clock)?;
    let work = Arc::new(Work {
        name: workload.name,
        cluster: cluster.clone(),
        clock,
        ending: Ending::of_this_process()?,
        tally: Tally::default(),
        journal,
        library: settings.library_program.clone(),
        schema_ids: SchemaIds::default(),
    });
    let mut clients = start_registry_client(&work, &workload.does, &settings.admin_ports)?;
    clients.extend(start(&work, &workload.does)?);
    let mut next_sample = Instant::now() + SAMPLE_EVERY;
    let mut failed = None;
    while !work.ending.has_begun() {
        work.ending.wait(next_sample.saturating_duration_since(Instant::now()));
        if Instant::now() >= next_sample {
            next_sample += SAMPLE_EVERY;
            // Standard output is closed: the caller has ended.
            if write_sample(&work).is_err() {
                break;
            }
        }
        failed = first_failure(&mut clients);
        if failed.is_some() || writing.is_broken() {
            break;
        }
    }
    work.ending.begin();
    let until = Instant::now() + END_MAX;
    while !clients.is_empty() && Instant::now() < until {
        thread::sleep(Duration::from_millis(20));
        failed = failed.or(first_failure(&mut clients));
        if Instant::now() >= next_sample {
            next_sample += SAMPLE_EVERY;
            drop(write_sample(&work));
        }
    }
    drop(write_sample(&work));
    writing.finish()?;
    failed.map_or(Ok(()), Err)
}

type Client = JoinHandle<Result<()>>;

/// Removes the clients that have ended. Returns the first error.
fn first_failure(clients: &mut Vec<Client>) -> Option<anyhow::Error> {
    let mut failed = None;
    for ended in clients.extract_if(.., |client| client.is_finished()) {
        match ended.join() {
            Ok(Ok(())) => {}
            Ok(Err(why)) => failed = failed.or(Some(why)),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }
    failed
}

fn start(work: &Arc<Work>, does: &Does) -> Result<Vec<Client>> {
    match does.clone() {
        Does::Produce(produce) => spawn(work, "producer", produce::clients(&produce), {
            move |work, number| produce::run(work, &produce, number)
        }),
        Does::Consume(consume) if consume.is_streams() => spawn(work, "member", consume.clients, {
            move |work, number| streams::run(work, &consume, number)
        }),
        Does::Consume(consume) => spawn(work, "consumer", consume.clients, {
            move |work, number| consume::run(work, &consume, number)
        }),
        Does::Text(text) => {
            let putting = Arc::new(AtomicU32::new(text.clients));
            let more = text.clone();
            let also = Arc::clone(&putting);
            let mut clients = spawn(work, "PUT", text.clients, move |work, number| {
                text::put(work, &text, number, &putting)
            })?;
            clients.extend(spawn(work, "GET", more.clients, move |work, number| {
                text::get(work, &more, number, &also)
            })?);
            Ok(clients)
        }
        Does::Churn(churn) => {
            let numbers = churn::Numbers::new();
            spawn(work, "churn", churn.topics, move |work, _| churn::run(work, &churn, &numbers))
        }
    }
}

/// Starts the client that registers schemas or looks them up, if the workload has one.
fn start_registry_client(work: &Arc<Work>, does: &Does, ports: &AdminPorts) -> Result<Vec<Client>> {
    match does.clone() {
        Does::Produce(Produce { topic, new_schema: Some(every), .. }) => {
            let admin = ports.client()?;
            spawn(work, "registry", 1, move |work, _| {
                registry::register(work, &admin, &topic, every)
            })
        }
        Does::Consume(Consume { topic, resolve_schemas: true, .. }) => {
            let admin = ports.client()?;
            spawn(work, "registry", 1, move |work, _| registry::resolve(work, &admin, &topic))
        }
        Does::Produce(_) | Does::Consume(_) | Does::Text(_) | Does::Churn(_) => Ok(Vec::new()),
    }
}

/// Starts clients, numbered from 0.
fn spawn(
    work: &Arc<Work>,
    name: &str,
    clients: u32,
    run: impl Fn(&Arc<Work>, u32) -> Result<()> + Send + Sync + 'static,
) -> Result<Vec<Client>> {
    let run = Arc::new(run);
    let client = |number| {
        let work = Arc::clone(work);
        let run = Arc::clone(&run);
        let thread = thread::Builder::new().name(name.to_owned());
        thread.spawn(move || run(&work, number)).context("cannot start a thread for a client")
    };
    (0..clients).map(client).collect()
}

fn write_sample(work: &Work) -> Result<()> {
    let now_us = work.clock.now_us();
    let sample = work.tally.take(now_us);
    let entry = RunEntry::Sample { t: now_us / 1000, workload: work.name.clone(), sample };
    let mut line = serde_json::to_vec(&entry)?;
    line.push(b'\n');
    let mut out = std::io::stdout().lock();
    out.write_all(&line).and_then(|()| out.flush()).context("cannot write to standard output")
}
