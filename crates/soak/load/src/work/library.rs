//! Clients of other libraries than librdkafka. A small program around the library exchanges lines
//! with this module, which makes the records and writes the history.
//!
//! The program gets `produce` or `consume`, the topic, and properties with the names of the Java
//! client as `KEY=VALUE`. It ends with its standard input. Values are hexadecimal.
//!
//! ```text
//! to a producer      PARTITION TOKEN KEY|- record|tombstone VALUE
//! from a producer    acked PARTITION TOKEN OFFSET     failed PARTITION TOKEN WHY
//! from a consumer    starts PARTITION OFFSET          stops PARTITION
//!                    record|tombstone PARTITION OFFSET TIMESTAMP VALUE
//!                    committed PARTITION OFFSET
//! ```

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use walrus_checker::entry::{Promise, Span};
use walrus_playbook::spec::{Consume, Produce};

use super::produce::Source;
use super::reader::{Reader, Received};
use super::shared::Work;
use super::writer::{Key, Outcomes, Sent};
use crate::verify::ValueId;

/// Runs a producer until the workload ends.
pub(super) fn produce(work: &Arc<Work>, produce: &Produce, source: &mut Source<'_>) -> Result<()> {
    let child = start(work, ["produce", &produce.topic], produce.client_config.clone())?;
    let outcomes = Outcomes::start(work, &produce.topic, Promise::Once);
    let send = |input: &mut ChildStdin| {
        let mut next_seq = BTreeMap::new();
        let mut value = Vec::new();
        while source.wait(u64::MAX) {
            let record = source.take();
            let partition = record.partition;
            let due_us = record.due_us;
            let client = record.client;
            let next: &mut u64 = next_seq.entry(partition).or_default();
            let seq = std::mem::replace(next, *next + 1);
            let id = ValueId { run: outcomes.id, partition, seq };
            id.encode_over(
                &mut value,
                source.filling.next_value(),
                usize::try_from(record.value_bytes)?,
            );
            outcomes.sends(&record, seq, None);
            work.tally.sent(partition, due_us);
            let key = record.key.map_or_else(|| "-".to_owned(), Key::text);
            let kind =
                if let Some(Key::Tombstone(_)) = record.key { "tombstone" } else { "record" };
            let line =
                format!("{partition} {seq},{due_us},{client} {key} {kind} {}\n", hex(&value));
            input.write_all(line.as_bytes()).context("the producer has ended")?;
        }
        Ok(())
    };
    exchange(work, child, send, |words| {
        let [verb, partition, token, rest @ ..] = words else { bail!("it is too short") };
        let [seq, due_us, client] = token.split(',').collect::<Vec<_>>()[..] else {
            bail!("it has another token than was sent")
        };
        let partition = partition.parse()?;
        let seq = seq.parse()?;
        match (*verb, rest) {
            ("acked", [offset]) => {
                let client = Some(client.parse()?);
                let sent = Sent { partition, seq, due_us: due_us.parse()?, client, schema: None };
                outcomes.acked(&sent, offset.parse()?);
            }
            ("failed", why) => {
                outcomes
                    .unknown(Span { writer: outcomes.id, partition, seq, count: 1 }, why.join(" "));
            }
            _ => bail!("it is not a result"),
        }
        Ok(())
    })
}

/// Runs a consumer of all partitions until the workload ends, or until a new one takes its place.
pub(super) fn consume(work: &Arc<Work>, consume: &Consume) -> Result<()> {
    let mut properties = consume.client_config.clone();
    properties.extend(consume.group.clone().map(|group| ("group.id".to_owned(), group)));
    let child = start(work, ["consume", &consume.topic], properties)?;
    let reader = Reader::of(work, consume);
    // Its time counts from its first record, because some libraries take seconds to start.
    let stay = |_: &mut ChildStdin| {
        while !work.ending.has_begun() && !reader.has_received() {
            work.ending.wait(Duration::from_millis(100));
        }
        work.ending.wait(consume.churn.unwrap_or(Duration::MAX));
        Ok(())
    };
    exchange(work, child, stay, |words| {
        match *words {
            ["starts", p, offset] => reader.starts(p.parse()?, offset.parse()?),
            ["stops", p] => reader.stops(p.parse()?),
            ["committed", p, offset] => reader.committed(p.parse()?, offset.parse()?),
            [kind @ ("record" | "tombstone"), p, offset, made_ms, value] => reader.take(Received {
                partition: p.parse()?,
                offset: offset.parse()?,
                made_ms: made_ms.parse().ok(),
                value: unhex(value).as_deref(),
                is_tombstone: kind == "tombstone",
            }),
            _ => bail!("it is not an event of a consumer"),
        }
        Ok(())
    })?;
    reader.next_offsets().into_keys().for_each(|partition| reader.stops(partition));
    Ok(())
}

fn start(work: &Work, task: [&str; 2], mut properties: BTreeMap<String, String>) -> Result<Child> {
    let program = work.library.as_ref().context("this workload needs --library-program")?;
    let config = work.cluster.admin()?;
    if config.get("security.protocol").is_some() {
        ensure!(
            config.get("security.protocol") == Some("sasl_plaintext")
                && config.get("sasl.mechanism") == Some("PLAIN"),
            "other libraries than librdkafka log in only at the local nodes of a playbook"
        );
        let user = config.get("sasl.username").unwrap_or_default();
        // The program inherits the variable with the password.
        properties.insert("sasl.username".to_owned(), user.to_owned());
    }
    properties.insert("bootstrap.servers".to_owned(), work.cluster.bootstrap.clone());
    let mut command = Command::new(program);
    command.args(task).args(properties.iter().map(|(key, value)| format!("{key}={value}")));
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    child.with_context(|| format!("cannot start {}", program.display()))
}

/// Runs `write` with the input of the program, and gives each line of its output to `read`, until
/// the program has ended.
fn exchange(
    work: &Work,
    mut child: Child,
    write: impl FnOnce(&mut ChildStdin) -> Result<()> + Send,
    mut read: impl FnMut(&[&str]) -> Result<()>,
) -> Result<()> {
    let (mut input, output) = child.stdin.take().zip(child.stdout.take()).context("no pipes")?;
    thread::scope(|scope| {
        let writing = scope.spawn(move || write(&mut input));
        let mut result = BufReader::new(output).lines().try_for_each(|line| {
            let line = line?;
            let words: Vec<&str> = line.split(' ').collect();
            read(&words)
                .with_context(|| format!("cannot use the line {line:?} of the library's program"))
        });
        // Its output is closed, so a program that still runs ends at its next line.
        let status = child.wait()?;
        if result.is_ok() && !status.success() {
            result = Err(anyhow::anyhow!("the library's program has ended with {status}"));
        }
        if result.is_err() {
            work.ending.begin();
        }
        result.and(writing.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        write!(text, "{byte:02x}").expect("a string takes any text");
        text
    })
}

fn unhex(text: &str) -> Option<Vec<u8>> {
    let byte = |at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
    (0..text.len()).step_by(2).map(byte).collect()
}
