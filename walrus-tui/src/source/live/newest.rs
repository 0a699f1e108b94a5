//! Reads the newest records of all partitions of a topic. Each leader is asked on its own, so a node
//! that fails costs only its partitions.

use std::{
    cell::RefCell,
    cmp::Reverse,
    collections::{BTreeMap, VecDeque},
    ops::Range,
    time::Duration,
};

use futures::future::join_all;
use tokio::time::{Instant, timeout_at};
use walrus_admin_api::{escape, finding::count, topic::TopicStatus};
use walrus_admin_client::Client as Admin;
use walrus_kafka_client::{At, Client, Error, Isolation, Page as Batches, Reader, Record};
use walrus_schema_client::Decoder;
use walrus_types::PartitionIndex;

use crate::source::{
    latest::{Item, Page},
    newest::{Merged, NEWEST_RECORDS, Newest, Stamp, Tails},
    query::Cursor,
};

/// The most partitions whose records are fetched. A Fetch returns whole batches, so even the last
/// record of a partition may cost a megabyte.
const PARTITIONS_MAX: usize = 200;
/// The most looks at one partition.
const LOOKS_MAX: usize = 5;
/// The time for all looks, and again for the records. It is longer than the retries of the client,
/// whose error says more.
const READ_MAX: Duration = Duration::from_secs(5);
/// The most partitions that a note names.
const NAMED_MAX: usize = 20;

type Offsets = BTreeMap<i32, Range<i64>>;

/// One read of a topic.
struct TopicRead<'a> {
    kafka: &'a Client,
    topic: &'a str,
    /// The partitions of each leader.
    led: BTreeMap<i32, Vec<i32>>,
    /// The partitions that are left out, by the reason.
    unread: BTreeMap<String, Vec<i32>>,
    first_error: Option<Error>,
}

/// Reads a page.
///
/// # Errors
/// The topic cannot be described, or errors have left no record to show.
pub(super) async fn page(
    admin: &Admin,
    kafka: &Client,
    decoders: &mut [Decoder; 2],
    topic: &str,
    wanted: &Newest,
) -> Result<Page, Error> {
    let mut read = TopicRead::begin(kafka, topic, wanted.partition).await?;
    let mut cursor = match &wanted.older {
        Some(cursor) => cursor.clone(),
        None => read.bounds(wanted.until.map_or(At::End, |time| At::Time(time.0))).await,
    };
    let mut notes = Vec::from_iter(keep_last_written(admin, topic, &mut cursor).await);
    let mut tails = Tails::new(&cursor);
    let merged = read.select(&mut tails).await;
    let items = read.records(&merged, decoders).await;
    if items.is_empty()
        && let Some(error) = read.first_error
    {
        return Err(error);
    }
    notes.extend(read.unread.iter().map(|(why, partitions)| unread_note(partitions, why)));
    Ok(Page { items, cursor: Some(tails.left_after(&merged)), notes, ..Page::default() })
}

/// Drops the partitions without records, and those beyond [`PARTITIONS_MAX`]. Returns a note about
/// the latter.
async fn keep_last_written(admin: &Admin, topic: &str, cursor: &mut Cursor) -> Option<String> {
    let Cursor { next, until, .. } = cursor;
    next.retain(|partition, begin| until.get(partition).is_some_and(|end| *begin < *end));
    let total = next.len();
    if total <= PARTITIONS_MAX {
        return None;
    }
    let status = admin.get::<TopicStatus>(&format!("/v1/topics/{}", escape(topic))).await.ok();
    let written = |partition| status.as_ref()?.partition(PartitionIndex(partition))?.last_write_ms;
    let mut partitions = Vec::from_iter(next.keys().copied());
    partitions.sort_by_cached_key(|partition| Reverse(written(*partition)));
    let which = match written(partitions[0]) {
        Some(_) => "those that were written last",
        None => "the first ones",
    };
    for partition in &partitions[PARTITIONS_MAX..] {
        next.remove(partition);
    }
    Some(format!(
        "{PARTITIONS_MAX} of {total} partitions with records were read: {which}. A search reads all."
    ))
}

fn unread_note(partitions: &[i32], why: &str) -> String {
    let mut names = Vec::from_iter(partitions.iter().take(NAMED_MAX).map(i32::to_string));
    if partitions.len() > NAMED_MAX {
        names.push(format!("and {} more", partitions.len() - NAMED_MAX));
    }
    format!("{} not read ({}): {why}", count(partitions.len(), "partition"), names.join(", "))
}

impl<'a> TopicRead<'a> {
    async fn begin(kafka: &'a Client, topic: &'a str, only: Option<i32>) -> Result<Self, Error> {
        let mut read =
            Self { kafka, topic, led: BTreeMap::new(), unread: BTreeMap::new(), first_error: None };
        let mut partitions = kafka.topic(topic).await?.partitions;
        if let Some(only) = only {
            partitions.retain(|partition| partition.index == only);
            if partitions.is_empty() {
                read.leave_out(vec![only], "the topic has no such partition");
            }
        }
        for partition in partitions {
            match partition.leader {
                Some(leader) => read.led.entry(leader).or_default().push(partition.index),
                None => read.leave_out(vec![partition.index], "there is no leader"),
            }
        }
        Ok(read)
    }

    fn leave_out(&mut self, partitions: Vec<i32>, why: &str) {
        if !partitions.is_empty() {
            self.unread.entry(why.to_owned()).or_default().extend(partitions);
        }
    }

    fn fail(&mut self, partitions: Vec<i32>, error: Error) {
        self.leave_out(partitions, &error.to_string());
        self.first_error.get_or_insert(error);
    }

    /// The offsets of each partition, from its beginning up to `end`.
    async fn bounds(&mut self, end: At) -> Cursor {
        let kafka = self.kafka;
        let topic = self.topic;
        let ask = |partitions: Vec<i32>| async move {
            let bounds = async {
                let begins = kafka.offsets(topic, &partitions, At::Beginning).await?;
                Ok::<_, Error>((begins, kafka.offsets(topic, &partitions, end).await?))
            };
            let bounds = bounds.await;
            (partitions, bounds)
        };
        let mut cursor = Cursor::default();
        for (partitions, bounds) in join_all(self.led.values().cloned().map(ask)).await {
            match bounds {
                Ok((begins, ends)) => {
                    cursor.next.extend(begins);
                    cursor.until.extend(ends);
                }
                Err(error) => self.fail(partitions, error),
            }
        }
        cursor
    }

    /// Looks at the ends of the partitions until it is known which records are the newest.
    async fn select(&mut self, tails: &mut Tails) -> Merged {
        let deadline = Instant::now() + READ_MAX;
        for _ in 0..LOOKS_MAX {
            let merged = tails.merge();
            if merged.to_look_at.is_empty() {
                return merged;
            }
            let mut found = BTreeMap::<i32, VecDeque<Stamp>>::new();
            let keep = |batches: &Batches| {
                let stamps = found.entry(batches.partition).or_default();
                batches.visit(|record, _| {
                    if stamps.len() == NEWEST_RECORDS {
                        stamps.pop_front();
                    }
                    stamps.push_back(stamp(record));
                    true
                })
            };
            let whole = self.fetch(&merged.to_look_at, None, deadline, keep).await;
            for (partition, offsets) in merged.to_look_at {
                if whole.contains(&partition) {
                    let stamps = found.remove(&partition).unwrap_or_default();
                    tails.add(partition, offsets.start, stamps.into());
                } else {
                    tails.remove(partition);
                }
            }
        }
        let merged = tails.merge();
        let unfinished = merged.to_look_at.keys().copied().collect();
        self.leave_out(unfinished, "further records lie behind a long gap; a search finds them");
        merged
    }

    /// The selected records, oldest first.
    async fn records(&mut self, merged: &Merged, decoders: &mut [Decoder; 2]) -> Vec<Item> {
        let mut items = BTreeMap::new();
        let keep = |batches: &Batches| {
            batches.visit(|record, uncommitted| {
                let decoded = decoders.each_mut().map(|decoder| decoder.decode(record));
                let item = Item {
                    partition: batches.partition,
                    uncommitted,
                    producer_id: batches.producer_at(record.offset.0),
                    ..Item::decoded(record, decoded)
                };
                items.insert((item.partition, item.offset), item);
                true
            })
        };
        let deadline = Instant::now() + READ_MAX;
        self.fetch(&merged.offsets(), Some(Isolation::Uncommitted), deadline, keep).await;
        merged.records.iter().rev().filter_map(|record| items.remove(record)).collect()
    }

    /// Passes the batches at some offsets to `keep`. Returns the partitions that were read whole.
    async fn fetch(
        &mut self,
        offsets: &Offsets,
        isolation: Option<Isolation>,
        deadline: Instant,
        keep: impl FnMut(&Batches) -> Result<(), Error>,
    ) -> Vec<i32> {
        let keep = &RefCell::new(keep);
        let read_led = async |led: &Vec<i32>| {
            let mut from = BTreeMap::new();
            let mut until = BTreeMap::new();
            for (partition, offsets) in led.iter().filter_map(|at| offsets.get_key_value(at)) {
                from.insert(*partition, offsets.start);
                until.insert(*partition, offsets.end);
            }
            let mut reader = Reader::new(self.kafka, self.topic, &from, Some(&until), isolation);
            let reading = async {
                while let Some(batches) = reader.next().await? {
                    (keep.borrow_mut())(&batches)?;
                    if until.get(&batches.partition) == Some(&batches.next) {
                        from.remove(&batches.partition);
                    }
                }
                Ok::<(), Error>(())
            };
            let ended = timeout_at(deadline, reading).await;
            (ended, from, until)
        };
        let mut whole = Vec::new();
        let ends = join_all(self.led.values().map(read_led)).await;
        for (ended, unfinished, mut asked) in ends {
            if !matches!(ended, Ok(Ok(()))) {
                asked.retain(|partition, _| !unfinished.contains_key(partition));
            }
            whole.extend(asked.into_keys());
            let unfinished = unfinished.into_keys().collect();
            match ended {
                Ok(Ok(())) => {}
                Ok(Err(error)) => self.fail(unfinished, error),
                Err(_late) => self.leave_out(unfinished, "the leader has not responded in time"),
            }
        }
        whole
    }
}

fn stamp(record: &Record<'_>) -> Stamp {
    let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
    let headers = record.headers().flatten().map(|(name, value)| name.len() + length(value));
    let bytes = length(record.key) + length(record.value) + headers.sum::<usize>();
    Stamp { offset: record.offset.0, timestamp: record.timestamp, bytes }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_note_names_the_unread_partitions_up_to_a_limit() {
        assert_eq!(unread_note(&[3, 7], "no leader"), "2 partitions not read (3, 7): no leader");
        let note = unread_note(&Vec::from_iter(0..10_000), "no leader");
        assert!(note.ends_with("18, 19, and 9980 more): no leader"), "{note}");
    }
}
