//! The clients of a history. Writers, readers, topics and groups get numbers from 0, to keep the
//! data of each record small.

use std::collections::{BTreeMap, HashMap};

use super::{error::EntryError, tally::Tally};
use crate::{entry::Promise, verdict::Kind};

/// A history with more clients is refused, because all of them are kept in memory.
const CLIENTS_MAX: usize = 1_000_000;

/// A partition as one number, which sorts by topic and then by partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct PartitionKey(pub(super) u64);

impl PartitionKey {
    pub(super) fn new(topic: u32, partition: i32) -> Self {
        Self((u64::from(topic) << 32) | u64::from(partition.cast_unsigned()))
    }

    /// The number of the topic.
    pub(super) fn topic(self) -> u32 {
        u32::try_from(self.0 >> 32).unwrap_or_default()
    }

    pub(super) fn partition(self) -> i32 {
        u32::try_from(self.0 & u64::from(u32::MAX)).unwrap_or_default().cast_signed()
    }
}

#[derive(Debug)]
pub(super) struct Writer {
    pub(super) id: u64,
    pub(super) workload: String,
    pub(super) topic: u32,
    pub(super) promise: Promise,
}

#[derive(Debug)]
pub(super) struct Reader {
    pub(super) id: u64,
    pub(super) workload: String,
    pub(super) topic: u32,
    pub(super) group: Option<u32>,
    pub(super) last: bool,
}

/// All clients of a history. A reader may have read records of writers that are declared in a later
/// file.
#[derive(Debug, Default)]
pub(super) struct Clients {
    writer_numbers: HashMap<u64, u32>,
    /// `None` if records of the writer were read, but no line has declared it yet.
    pub(super) writers: Vec<Option<Writer>>,
    reader_numbers: HashMap<u64, u32>,
    pub(super) readers: Vec<Reader>,
    topic_numbers: HashMap<String, u32>,
    pub(super) topics: Vec<Topic>,
    group_numbers: BTreeMap<String, u32>,
    pub(super) strangers: Strangers,
}

/// Records that were read in a topic to which their writer is not known to write.
#[derive(Debug, Default)]
pub(super) struct Strangers(BTreeMap<(u32, PartitionKey), Stranger>);

#[derive(Debug)]
struct Stranger {
    t: u64,
    offset: Option<u64>,
    count: u64,
}

impl Strangers {
    pub(super) fn add(
        &mut self,
        writer: u32,
        place: PartitionKey,
        t: u64,
        offset: Option<u64>,
        count: u64,
    ) {
        let known = self.0.entry((writer, place)).or_insert(Stranger { t, offset, count: 0 });
        known.count = known.count.saturating_add(count);
    }
}

/// A topic, and the state of its queue in the text protocol.
#[derive(Debug)]
pub(super) struct Topic {
    pub(super) name: String,
    /// Records whose outcome is unknown.
    pub(super) unknown: u64,
    /// GET commands without a reply.
    pub(super) unanswered: u64,
    /// The queue was empty after all records were written.
    pub(super) emptied: bool,
    /// Acknowledged records that no GET returned.
    pub(super) undelivered: u64,
    /// The partition, time, writer and number of the first one.
    pub(super) first_undelivered: Option<(PartitionKey, u64, u32, u64)>,
}

impl Clients {
    /// The number of a writer, declared or not.
    pub(super) fn writer(&mut self, id: u64) -> Result<u32, EntryError> {
        if let Some(number) = self.writer_numbers.get(&id) {
            return Ok(*number);
        }
        let number = next(self.writers.len(), "writers")?;
        self.writers.push(None);
        self.writer_numbers.insert(id, number);
        Ok(number)
    }

    pub(super) fn add_writer(&mut self, writer: Writer) -> Result<(), EntryError> {
        let number = self.writer(writer.id)?;
        let id = writer.id;
        let known = &mut self.writers[number as usize];
        if known.is_some() {
            return Err(EntryError::DeclaredTwice { kind: "writer", id });
        }
        *known = Some(writer);
        Ok(())
    }

    /// The number of a writer that this file must have declared.
    pub(super) fn declared_writer(&self, id: u64) -> Result<(u32, &Writer), EntryError> {
        let number = self.writer_numbers.get(&id).copied();
        number
            .and_then(|number| Some((number, self.writers[number as usize].as_ref()?)))
            .ok_or(EntryError::Undeclared { kind: "writer", id })
    }

    pub(super) fn add_reader(&mut self, reader: Reader) -> Result<(), EntryError> {
        let number = next(self.readers.len(), "readers")?;
        if self.reader_numbers.insert(reader.id, number).is_some() {
            return Err(EntryError::DeclaredTwice { kind: "reader", id: reader.id });
        }
        self.readers.push(reader);
        Ok(())
    }

    pub(super) fn reader(&self, id: u64) -> Result<(u32, &Reader), EntryError> {
        let number = self.reader_numbers.get(&id);
        number
            .map(|number| (*number, &self.readers[*number as usize]))
            .ok_or(EntryError::Undeclared { kind: "reader", id })
    }

    pub(super) fn topic(&mut self, name: &str) -> Result<u32, EntryError> {
        if let Some(number) = self.topic_numbers.get(name) {
            return Ok(*number);
        }
        let number = next(self.topics.len(), "topics")?;
        self.topic_numbers.insert(name.to_owned(), number);
        self.topics.push(Topic {
            name: name.to_owned(),
            unknown: 0,
            unanswered: 0,
            emptied: false,
            undelivered: 0,
            first_undelivered: None,
        });
        Ok(number)
    }

    /// Makes a fork another name of its source.
    pub(super) fn add_fork(&mut self, fork: String, source: &str) -> Result<(), EntryError> {
        let number = self.topic(source)?;
        next(self.topic_numbers.len(), "topics")?;
        self.topics[number as usize].name.clone_from(&fork);
        self.topic_numbers.insert(fork, number);
        Ok(())
    }

    pub(super) fn group(&mut self, name: &str) -> Result<u32, EntryError> {
        if let Some(number) = self.group_numbers.get(name) {
            return Ok(*number);
        }
        let number = next(self.group_numbers.len(), "groups")?;
        self.group_numbers.insert(name.to_owned(), number);
        Ok(number)
    }

    /// Reports anomalies that can be found only when all clients are known.
    pub(super) fn report(&self, tally: &mut Tally) {
        for ((writer, place), Stranger { t, offset, count }) in &self.strangers.0 {
            let writer = self.writers[*writer as usize].as_ref();
            let what = match writer {
                Some(writer) if writer.topic == place.topic() => continue,
                Some(Writer { id, workload, topic, .. }) => {
                    let topic = &self.topics[*topic as usize].name;
                    format!("{workload}/{id} wrote this record to topic {topic}")
                }
                None => "no file declares the writer of this record: is a file missing?".to_owned(),
            };
            let offset = offset.and_then(|offset| i64::try_from(offset).ok());
            tally.add(self, Kind::Foreign, *place, *count, || (Some(*t), offset, what));
        }
        for topic in &self.topics {
            // Each GET without a reply may have taken a record.
            let missing = topic.undelivered.saturating_sub(topic.unanswered);
            if missing == 0 {
                continue;
            }
            let Some((place, t, writer, seq)) = topic.first_undelivered else { continue };
            tally.add(self, Kind::Undelivered, place, missing, || {
                let record = self.record(writer, seq);
                (Some(t), None, format!("{record} was acknowledged, and no GET returned it"))
            });
        }
    }

    /// A description of a record.
    pub(super) fn record(&self, writer: u32, seq: u64) -> String {
        match &self.writers[writer as usize] {
            Some(Writer { id, workload, .. }) => format!("record {seq} of {workload}/{id}"),
            None => format!("record {seq} of an unknown writer"),
        }
    }

    /// The name of a reader.
    pub(super) fn who_reads(&self, reader: u32) -> String {
        let Reader { id, workload, .. } = &self.readers[reader as usize];
        format!("{workload}/{id}")
    }
}

fn next(known: usize, kind: &'static str) -> Result<u32, EntryError> {
    match u32::try_from(known) {
        Ok(number) if known < CLIENTS_MAX => Ok(number),
        _ => Err(EntryError::TooMany { kind, max: CLIENTS_MAX }),
    }
}
