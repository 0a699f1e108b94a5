//! `walrusctl produce`.

use std::{
    fs::File,
    io::{self, IsTerminal as _},
    path::Path,
    thread,
    time::{Duration, Instant, SystemTime},
};

use serde::Serialize;
use tokio::{signal::ctrl_c, sync::mpsc, time::timeout};
use walrus_admin_api::Kind;
use walrus_admin_client::Client;
use walrus_kafka_client::{Producer, Writing};
use walrus_schema_client::Part;

use super::kafka::connect;
use crate::{
    cli::{Produce, Versioned},
    failure::{Exit, Failure},
    lines::{BLOCKS_AHEAD, Block, Encoder, Encoders, LineFormat, SendError, Sender},
    out::Console,
    tally::{Tally, records},
};

/// How long a record waits for others of its batch while no request is in flight.
const LINGER: Duration = Duration::from_millis(5);

/// Result of `produce`.
#[derive(Debug, Serialize)]
pub(super) struct Produced {
    topic: String,
    records: u64,
    partitions: Vec<ProducedPartition>,
}

impl Kind for Produced {
    const KIND: &'static str = "Produced";
}

#[derive(Debug, Serialize)]
struct ProducedPartition {
    partition: i32,
    records: u64,
    last_offset: Option<i64>,
}

impl Produced {
    pub(super) fn of(topic: &str, producer: &Producer) -> Self {
        let written = producer.written();
        let partitions = written.iter().map(|(partition, written)| ProducedPartition {
            partition: *partition,
            records: written.records,
            last_offset: written.last_offset,
        });
        Self {
            topic: topic.to_owned(),
            records: written.values().map(|written| written.records).sum(),
            partitions: partitions.collect(),
        }
    }
}

/// Writes each line of the input as a record.
///
/// # Errors
/// The input cannot be read, or a record cannot be written. The message has the number of records
/// that were written.
pub(super) async fn run(
    mut what: Produce,
    client: &Client,
    console: &Console,
) -> Result<(), Failure> {
    if let Some((topic, index)) = what.topic.rsplit_once('/') {
        if what.partition.is_some() {
            return Err(Failure::new(
                Exit::Usage,
                "two partitions are named",
                "leave out --partition",
            ));
        }
        what.partition = index.parse().ok();
        what.topic = topic.to_owned();
    }
    if what.value.is_some() || what.tombstone {
        return Box::pin(super::produce_one::run(what, client, console)).await;
    }
    let encoders = Box::pin(encoders(&what, client, console)).await?;
    let mut blocks = open(what.file.as_deref())?;
    let kafka = connect(client, &what.bootstrap).await?;
    let topic = super::observed::topic_or_created(client, &kafka, &what.topic).await?;
    let writing = Writing { partition: what.partition, compression: what.compression.into() };
    let mut producer = Producer::new(&kafka, topic, writing).await?;
    let is_typed = what.file.is_none() && io::stdin().is_terminal();
    if is_typed {
        console.note(format_args!("each line becomes a record of {}; Ctrl-D ends", what.topic));
    }
    let tally = Tally::new(console, !is_typed);
    let sent = tokio::select! {
        sent = send(&what, encoders, &mut blocks, &mut producer, &tally) => sent,
        _ = ctrl_c() => Err(interrupted()),
    };
    // Lines that were read before an error or an interrupt are still written; a second interrupt
    // ends that too.
    let flushed = tokio::select! {
        flushed = producer.flush() => flushed.map_err(Failure::from),
        _ = ctrl_c() => Err(interrupted()),
    };
    drop(tally);
    let produced = Produced::of(&what.topic, &producer);
    match sent.and(flushed) {
        Ok(()) => {
            console.note(format_args!("{} written to {}", records(produced.records), what.topic));
            console.show(&produced, |_| String::new())
        }
        Err(mut failure) => {
            failure.message += &format!("; written before that: {}", records(produced.records));
            Err(failure)
        }
    }
}

pub(super) async fn encoders(
    what: &Produce,
    client: &Client,
    console: &Console,
) -> Result<Encoders, Failure> {
    let fetch = async |part: Part, which: Option<&Versioned>, message| {
        let Some(which) = which else { return Ok::<_, Failure>(None) };
        let unnamed = || {
            Failure::new(Exit::Usage, "--schema", "the registry of these brokers is not known")
                .next("name it in the context: registry = \"URL\"")
        };
        let registry = super::schema::of_records(client, &what.bootstrap)?.ok_or_else(unnamed)?;
        let encoder = Encoder::fetch(&registry, &which.subject, which.version, message).await?;
        let subject = format!("{}-{}", what.topic, part.name());
        if let Some(warning) = encoder.warning(&registry, &subject).await {
            console.note(format_args!("warning: {warning}"));
        }
        Ok(Some(encoder))
    };
    let key = fetch(Part::Key, what.key_schema.as_ref(), None).await?;
    let value = fetch(Part::Value, what.schema.as_ref(), what.message.clone()).await?;
    Ok(Encoders { key, value })
}

fn interrupted() -> Failure {
    Failure::new(Exit::Interrupted, "interrupted", "the rest of the input was not read")
}

/// Starts to read the input, on a thread of its own: a read cannot be interrupted.
fn open(file: Option<&Path>) -> Result<mpsc::Receiver<io::Result<Block>>, Failure> {
    let (sender, blocks) = mpsc::channel(BLOCKS_AHEAD);
    let file = file.map(|path| {
        let failed = |why| Failure::new(Exit::Usage, path.display(), why);
        File::open(path).map_err(failed)
    });
    let file = file.transpose()?;
    thread::spawn(move || match file {
        Some(file) => crate::lines::read(file, &sender),
        None => crate::lines::read(io::stdin().lock(), &sender),
    });
    Ok(blocks)
}

async fn send(
    what: &Produce,
    encoders: Encoders,
    blocks: &mut mpsc::Receiver<io::Result<Block>>,
    producer: &mut Producer,
    tally: &Tally,
) -> Result<(), Failure> {
    let is_json = what.format.as_ref().is_some_and(|format| format.eq_ignore_ascii_case("json"));
    let format = if is_json { LineFormat::Json } else { LineFormat::Text };
    let mut sender = Sender::new(format, what.key_separator.as_deref(), &what.headers, encoders);
    let mut bytes = 0_u64;
    let mut pushed = Instant::now();
    while let Some(block) = next(blocks, producer).await? {
        let block =
            block.map_err(|why| Failure::new(Exit::Failed, "cannot read the input", why))?;
        sender.send(&block, SystemTime::now().into(), producer).await.map_err(|why| match why {
            SendError::NoSeparator => no_key(sender.line(), what),
            SendError::NotARecord(why) => {
                Failure::new(Exit::Usage, format_args!("line {}", sender.line()), why)
            }
            SendError::Kafka(why) => why.into(),
        })?;
        bytes += u64::try_from(block.len()).unwrap_or(0);
        tally.at(sender.line(), bytes);
        // An input can be slow without ever pausing for LINGER.
        if producer.is_settled() && pushed.elapsed() >= LINGER {
            producer.push().await?;
            pushed = Instant::now();
        }
    }
    Ok(())
}

/// Returns the next block. If the input pauses, the pending records are sent as soon as no request
/// is in flight. So a slow input makes few batches, and a record waits for at most one response.
async fn next(
    blocks: &mut mpsc::Receiver<io::Result<Block>>,
    producer: &mut Producer,
) -> Result<Option<io::Result<Block>>, Failure> {
    if let Ok(block) = timeout(LINGER, blocks.recv()).await {
        return Ok(block);
    }
    tokio::select! {
        block = blocks.recv() => return Ok(block),
        () = producer.settled() => {}
    }
    producer.push().await?;
    tokio::select! {
        block = blocks.recv() => Ok(block),
        why = producer.failure() => Err(why.into()),
    }
}

fn no_key(line: u64, what: &Produce) -> Failure {
    let separator = what.key_separator.as_deref().unwrap_or_default();
    Failure::new(
        Exit::Usage,
        format_args!("line {line}"),
        format_args!("it does not contain {separator:?}"),
    )
    .next("add a key and the separator to every line, or omit --key-separator")
}
