//! Writes a record for each line of standard input.

use std::{
    collections::BTreeMap,
    io::{self, BufRead as _, Read as _},
    thread,
    time::SystemTime,
};

use memchr::memmem;
use tokio::sync::mpsc;
use walrus_kafka_client::{Codec, NewRecord, Producer, Written};
use walrus_types::{TimestampMs, limits::BATCH_BYTES_MAX};

use crate::{
    failure::{Failure, Result},
    output::print,
};

/// The most lines that wait to be sent, and so the most that share a flush.
const LINES_AHEAD: usize = 64;
/// No more lines join a flush after this many bytes. So it has one batch for each partition, and
/// their offsets follow from the last one.
const FLUSH_BYTES: usize = 16 << 10;

/// How a line becomes a record.
#[derive(Debug, Default)]
pub(crate) struct LineFormat<'a> {
    /// The text before it is the key.
    pub(crate) separator: Option<&'a str>,
    /// Whether a line without the separator is a value, and not an error.
    pub(crate) may_lack_key: bool,
    /// The key of a line that has none.
    pub(crate) key: Option<&'a str>,
    /// A key or a value with this text is null.
    pub(crate) null: Option<&'a str>,
    pub(crate) headers: &'a [(&'a str, Option<&'a [u8]>)],
    /// Whether the place of each record is printed, as rpk does.
    pub(crate) prints_offsets: bool,
}

impl<'a> LineFormat<'a> {
    /// Returns when all lines are stored.
    pub(crate) async fn send_input(&self, mut producer: Producer) -> Result<()> {
        let (sender, mut lines) = mpsc::channel(LINES_AHEAD);
        // A read cannot be interrupted, so it has a thread of its own.
        thread::spawn(move || read_lines(&sender));
        let mut number = 0_u64;
        while let Some(first) = lines.recv().await {
            let before = producer.written();
            let timestamp = SystemTime::now().into();
            let mut bytes = 0;
            let mut next = Some(first);
            let mut added = Ok(());
            while let (Some(line), true) = (next.take(), added.is_ok()) {
                number += 1;
                bytes += line.as_ref().map_or(0, Vec::len);
                added = self.add(&mut producer, line, timestamp).await;
                if bytes < FLUSH_BYTES {
                    next = lines.try_recv().ok();
                }
            }
            // The lines before a wrong one are stored too.
            producer.flush().await?;
            if self.prints_offsets {
                print(places(&before, &producer.written(), timestamp))?;
            }
            added.map_err(|why| Failure::new(format!("line {number}: {}", why.message)))?;
        }
        Ok(())
    }

    async fn add(
        &self,
        producer: &mut Producer,
        line: io::Result<Vec<u8>>,
        timestamp: TimestampMs,
    ) -> Result<()> {
        let line = line.map_err(|why| Failure::new(format!("it cannot be read: {why}")))?;
        let (key, value) = self.split(&line)?;
        let null = self.null.map(str::as_bytes);
        let key = if key == null { None } else { key };
        let value = if Some(value) == null { None } else { Some(value) };
        Ok(producer.send(&NewRecord { timestamp, key, value, headers: self.headers }).await?)
    }

    fn split(&self, line: &'a [u8]) -> Result<(Option<&'a [u8]>, &'a [u8])> {
        let whole = (self.key.map(str::as_bytes), line);
        let Some(separator) = self.separator else { return Ok(whole) };
        match memmem::find(line, separator.as_bytes()) {
            Some(at) => Ok((Some(&line[..at]), &line[at + separator.len()..])),
            None if self.may_lack_key => Ok(whole),
            None => Err(Failure::new(format!("it does not have the key separator {separator:?}"))),
        }
    }
}

/// Sends the lines without their ends, until the input ends or fails.
fn read_lines(lines: &mpsc::Sender<io::Result<Vec<u8>>>) {
    let mut input = io::stdin().lock();
    let bytes_max = u64::try_from(BATCH_BYTES_MAX).unwrap_or(u64::MAX);
    loop {
        let mut line = Vec::new();
        let read = match input.by_ref().take(bytes_max).read_until(b'\n', &mut line) {
            Ok(0) => return,
            Ok(BATCH_BYTES_MAX) => Err(io::Error::other("it is longer than any record may be")),
            Ok(_) => {
                if line.pop_if(|last| *last == b'\n').is_some() {
                    line.pop_if(|last| *last == b'\r');
                }
                Ok(line)
            }
            Err(why) => Err(why),
        };
        let has_failed = read.is_err();
        if lines.blocking_send(read).is_err() || has_failed {
            return;
        }
    }
}

/// One line for each record that was stored between two counts.
fn places(
    before: &BTreeMap<i32, Written>,
    after: &BTreeMap<i32, Written>,
    timestamp: TimestampMs,
) -> String {
    let mut text = String::new();
    for (partition, written) in after {
        let new = written.records - before.get(partition).map_or(0, |earlier| earlier.records);
        for back in (0..new).rev() {
            let offset = written.last_offset.map_or(-1, |last| last.saturating_sub_unsigned(back));
            let timestamp = timestamp.0;
            text += &format!(
                "Produced to partition {partition} at offset {offset} with timestamp {timestamp}.\n"
            );
        }
    }
    text
}

/// Parses the name of a compression.
pub(crate) fn codec(name: &str) -> Result<Codec, String> {
    match name {
        "none" => Ok(Codec::None),
        "gzip" => Ok(Codec::Gzip),
        "snappy" => Ok(Codec::Snappy),
        "lz4" => Ok(Codec::Lz4),
        _ => Err("this tool compresses with none, gzip, snappy or lz4".into()),
    }
}
