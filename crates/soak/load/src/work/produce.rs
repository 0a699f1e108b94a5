//! Producers with a steady rate, whatever the brokers do. If librdkafka's queue is full, records
//! are sent later and count as late.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use anyhow::{Result, bail};
use rdkafka::ClientConfig;
use walrus_checker::entry::Promise;
use walrus_playbook::counts;
use walrus_playbook::spec::{self, Codec, Keys, Produce, Sizes};
use walrus_types::chance::Chance;

use super::library;
use super::shared::{ASK_AGAIN, SETTLE_MAX, Work};
use super::transaction::{Ended, Transactor};
use super::writer::{FULL, Handed, Key, Planned, Writer};
use crate::client::{Acks, Compression, Producing};
use crate::pace::{Pace, micros};
use crate::payload::Payloads;
use crate::produce::as_f64;

/// Number of different keys of a skewed workload.
const KEYS: u32 = 1000;
/// The shortest sleep. Records that are scheduled within this time are sent together, because
/// waking up for each costs more than sending it.
const NAP_US: u64 = 1000;
/// The pause after a record that librdkafka rejected.
const BACK: Duration = Duration::from_millis(50);
/// The default of `delivery.timeout.ms` in the Java client.
const MESSAGE_TIMEOUT_MS: u32 = 120_000;
/// No timeout, for idempotent producers. After a timeout librdkafka starts a new producer epoch and
/// sends all records in flight again, so records that the brokers had already stored would be
/// duplicated.
const NEVER: u32 = 0;
/// Most records and KiB that all producers together buffer.
const QUEUE_RECORDS: u32 = 200_000;
const QUEUE_KBYTES: u32 = 262_144;
/// The default of `message.max.bytes` in librdkafka, and the most that a record has in addition to
/// its value.
const MESSAGE_BYTES: u32 = 1_000_000;
const BESIDE_VALUE: u32 = 2_000;
/// Properties that the playbook sets, because the check of the history depends on them.
const OF_THE_WORKLOAD: [&str; 4] =
    ["acks", "request.required.acks", "enable.idempotence", "compression.type"];

/// The number of producers: at least one for each compression type.
pub(super) fn clients(produce: &Produce) -> u32 {
    produce.clients.max(u32::try_from(produce.compression.len()).unwrap_or(u32::MAX))
}

/// Runs one of the producers.
pub(super) fn run(work: &Arc<Work>, produce: &Produce, number: u32) -> Result<()> {
    let config = config(work, produce, number)?;
    let Some(partitions) = work.partitions(&produce.topic)? else { return Ok(()) };
    work.tally.expects(number, partitions);
    while produce.new_schema.is_some() && work.schema_ids.newest().is_none() {
        if work.ending.has_begun() {
            return Ok(());
        }
        work.ending.wait(ASK_AGAIN);
    }
    let began_us = work.clock.now_us();
    let mut plan = RecordSchedule::new(produce, number, clients(produce), partitions, began_us);
    let filling = Payloads::new(usize::try_from(produce.value_bytes.most)?, 1);
    let mut source = Source { work, next: plan.next(began_us), plan, filling };
    if produce.library.is_some() {
        return library::produce(work, produce, &mut source);
    }
    let topic = (produce.topic.as_str(), partitions);
    let Some(transactions) = produce.transactions else {
        while !work.ending.has_begun() {
            let mut writer = Writer::start(work, &config, topic, promise(produce.acks))?;
            while source.wait(u64::MAX) && source.send(&mut writer)? != Handed::Dead {}
            writer.finish(SETTLE_MAX);
        }
        return Ok(());
    };
    let mut transactor = Transactor::new(work, config, transactions, number);
    while let Some(mut writer) = transactor.writer(topic)? {
        while source.wait(u64::MAX) && writer.begin().is_some() {
            let until_us = work.clock.now_us() + micros(transactions.lasts);
            let mut newest = BTreeMap::new();
            while source.wait(until_us) && writer.has_sent_all() {
                newest.insert(source.next.partition, source.next.due_us);
                source.send(&mut writer)?;
            }
            match transactor.end(&mut writer, None) {
                Ended::Committed => {
                    for (partition, made_us) in newest {
                        work.tally.goes_on(number, partition, made_us);
                    }
                }
                Ended::Aborted => {}
                Ended::Dead => break,
            }
        }
    }
    Ok(())
}

/// The records of a client, which outlive its producers.
pub(super) struct Source<'w> {
    work: &'w Work,
    plan: RecordSchedule,
    next: Planned,
    pub(super) filling: Payloads,
}

impl Source<'_> {
    /// Waits until the next record is due. Returns false at `until_us`, or if the workload ends.
    pub(super) fn wait(&mut self, until_us: u64) -> bool {
        let Work { clock, ending, tally, .. } = self.work;
        loop {
            let now_us = clock.now_us();
            if ending.has_begun() || now_us >= until_us {
                return false;
            }
            if self.next.due_us > now_us {
                let wait_us = self.next.due_us.min(until_us) - now_us;
                ending.wait(Duration::from_micros(wait_us.max(NAP_US)));
            } else if ending.is_quiet() {
                tally.count(counts::WITHHELD, 1);
                // A workload without a rate would spin.
                self.next = self.plan.next(now_us + NAP_US);
            } else {
                return true;
            }
        }
    }

    /// The record that is due.
    pub(super) fn take(&mut self) -> Planned {
        std::mem::replace(&mut self.next, self.plan.next(self.work.clock.now_us()))
    }

    fn send(&mut self, writer: &mut Writer) -> Result<Handed> {
        let handed = writer.send(&self.next, &mut self.filling)?;
        match handed {
            Handed::Over => {
                self.take();
            }
            Handed::Full => thread::sleep(FULL),
            Handed::Back => {
                self.take();
                self.work.ending.wait(BACK);
            }
            Handed::Dead => {}
        }
        Ok(handed)
    }
}

const fn promise(acks: spec::Acks) -> Promise {
    match acks {
        spec::Acks::Idempotent => Promise::Once,
        spec::Acks::All => Promise::AtLeastOnce,
        spec::Acks::One | spec::Acks::Zero => Promise::Weak,
    }
}

fn config(work: &Work, produce: &Produce, number: u32) -> Result<ClientConfig> {
    if let Some(key) = OF_THE_WORKLOAD.iter().find(|key| produce.client_config.contains_key(**key))
    {
        bail!(
            "client-config cannot set {key}: use `acks` and `compression` of the workload instead"
        );
    }
    let clients = clients(produce);
    let codecs = &produce.compression;
    let codec = match codecs.len() {
        0 => Codec::None,
        count => codecs[usize::try_from(number)? % count],
    };
    let message_bytes = produce.value_bytes.most.saturating_add(BESIDE_VALUE).max(MESSAGE_BYTES);
    let producing = Producing {
        acks: match produce.acks {
            spec::Acks::Idempotent | spec::Acks::All => Acks::All,
            spec::Acks::One => Acks::Leader,
            spec::Acks::Zero => Acks::None,
        },
        idempotence: produce.acks == spec::Acks::Idempotent,
        compression: match codec {
            Codec::None => Compression::None,
            Codec::Gzip => Compression::Gzip,
            Codec::Snappy => Compression::Snappy,
            Codec::Lz4 => Compression::Lz4,
            Codec::Zstd => Compression::Zstd,
        },
        queue_records: (QUEUE_RECORDS / clients).max(1000),
        queue_kbytes: (QUEUE_KBYTES / clients).max(message_bytes / 256),
        message_timeout_ms: match produce.acks {
            spec::Acks::Idempotent => NEVER,
            spec::Acks::All | spec::Acks::One | spec::Acks::Zero => MESSAGE_TIMEOUT_MS,
        },
        ..Producing::default()
    };
    let cluster = work.cluster.with(&produce.client_config);
    let mut config = cluster.producer(&producing)?;
    for (key, value) in
        [("message.max.bytes", message_bytes.to_string()), ("retry.backoff.ms", "50".to_owned())]
    {
        if config.get(key).is_none() {
            config.set(key, value);
        }
    }
    Ok(config)
}

/// The records of a producer and their schedule. Pure.
#[derive(Debug)]
struct RecordSchedule {
    pace: Pace,
    began_us: u64,
    /// Index of the next record in the schedule, which all producers share.
    index: u64,
    clients: u64,
    partitions: i32,
    next_partition: i32,
    sizes: Sizes,
    /// Cumulative frequencies of the keys.
    keys: Vec<f64>,
    /// Keys without a skew.
    even_keys: Option<Keys>,
    client: u32,
    chance: Chance,
}

impl RecordSchedule {
    fn new(produce: &Produce, number: u32, clients: u32, partitions: i32, began_us: u64) -> Self {
        let pace = match produce.rate {
            0 => Pace::AsFastAsPossible,
            rate => Pace::PerSecond(rate),
        };
        let mut sum = 0.0;
        let keys = produce.skew.map_or_else(Vec::new, |skew| {
            let used = (1..=KEYS).map(|key| f64::from(key).powf(-skew));
            let sums = used.map(|used| {
                sum += used;
                sum
            });
            sums.collect()
        });
        Self {
            pace,
            began_us,
            index: u64::from(number),
            clients: u64::from(clients),
            partitions,
            next_partition: i32::try_from(number).unwrap_or_default() % partitions,
            sizes: produce.value_bytes,
            keys,
            even_keys: produce.keys,
            client: number,
            // Workloads of one topic must not draw the same series of keys.
            chance: Chance::seeded(u64::from(number) + produce.keys.map_or(0, |_| began_us)),
        }
    }

    /// The next record. Without a rate it is scheduled now.
    fn next(&mut self, now_us: u64) -> Planned {
        let due_us = self.pace.due_ns(self.index).map_or(now_us, |due| self.began_us + due / 1000);
        self.index += self.clients;
        let Sizes { least, most } = self.sizes;
        let value_bytes = if least < most {
            let drawn = self.chance.between(least.into(), most.into());
            u32::try_from(drawn).unwrap_or(most)
        } else {
            least
        };
        let key = self.next_key();
        let partition = match key {
            Some(key) => i32::try_from(key).unwrap_or_default() % self.partitions,
            None => {
                let partition = self.next_partition;
                self.next_partition = (partition + 1) % self.partitions;
                partition
            }
        };
        let key = key.map(|key| Key::Skewed(key as u64)).or_else(|| self.key_of(partition));
        Planned { partition, due_us, value_bytes, key, client: self.client }
    }

    /// One of the keys that belong to this partition.
    fn key_of(&mut self, partition: i32) -> Option<Key> {
        let Keys { count, tombstones_per_million } = self.even_keys?;
        let partitions = u64::from(self.partitions.unsigned_abs());
        let key = self.chance.below(u64::from(count).div_ceil(partitions)) * partitions
            + u64::from(partition.unsigned_abs());
        let is_tombstone = self.chance.below(1_000_000) < tombstones_per_million;
        Some(if is_tombstone { Key::Tombstone(key) } else { Key::Value(key) })
    }

    fn next_key(&mut self) -> Option<usize> {
        let all = *self.keys.last()?;
        let drawn = as_f64(self.chance.draw() >> 11) / as_f64(1 << 53) * all;
        Some(self.keys.partition_point(|sum| *sum <= drawn).min(self.keys.len() - 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn produce(clients: u32, rate: u64) -> Produce {
        Produce {
            topic: "t".to_owned(),
            clients,
            rate,
            value_bytes: Sizes { least: 100, most: 100 },
            skew: None,
            compression: Vec::new(),
            acks: spec::Acks::Idempotent,
            client_config: BTreeMap::new(),
            keys: None,
            transactions: None,
            library: None,
            new_schema: None,
        }
    }

    #[test]
    fn producers_share_the_rate_and_each_partition_receives_the_same() {
        let given = produce(3, 600);
        let mut due = Vec::new();
        for number in 0..3 {
            let mut plan = RecordSchedule::new(&given, number, 3, 4, 5_000_000);
            let mut partitions = [0; 4];
            for _ in 0..200 {
                let next = plan.next(0);
                due.push(next.due_us);
                partitions[usize::try_from(next.partition).expect("a partition")] += 1;
                assert_eq!((next.value_bytes, next.key), (100, None));
            }
            assert_eq!(partitions, [50; 4]);
        }
        due.sort_unstable();
        let timetable: Vec<u64> = (0..600).map(|at| 5_000_000 + at * 1_000_000 / 600).collect();
        assert_eq!(due, timetable);
    }

    #[test]
    fn a_skewed_key_stays_in_its_partition_and_the_first_is_used_most() {
        let given = Produce { skew: Some(1.0), ..produce(1, 0) };
        let mut plan = RecordSchedule::new(&given, 0, 1, 6, 0);
        let mut partitions = BTreeMap::new();
        let mut first = 0;
        for now_us in 0..10_000 {
            let next = plan.next(now_us);
            assert_eq!(next.due_us, now_us);
            let key = next.key.expect("a skewed workload has keys");
            first += u32::from(key == Key::Skewed(0));
            assert_eq!(*partitions.entry(key).or_insert(next.partition), next.partition);
        }
        // One of the sum of 1/n up to 1000, which is 7.5.
        assert!((1_200..1_500).contains(&first), "{first}");
    }

    #[test]
    fn sizes_are_drawn_from_the_least_to_the_most() {
        let given = Produce { value_bytes: Sizes { least: 40, most: 43 }, ..produce(1, 0) };
        let mut plan = RecordSchedule::new(&given, 0, 1, 1, 0);
        let mut seen = [0; 4];
        for _ in 0..400 {
            seen[usize::try_from(plan.next(0).value_bytes).expect("a size") - 40] += 1;
        }
        assert!(seen.iter().all(|count| *count > 50), "{seen:?}");
    }

    #[test]
    fn every_codec_has_a_producer() {
        let compression = vec![Codec::Gzip, Codec::Lz4, Codec::Zstd];
        assert_eq!(clients(&Produce { compression, ..produce(2, 0) }), 3);
        assert_eq!(clients(&produce(2, 0)), 2);
    }
}
