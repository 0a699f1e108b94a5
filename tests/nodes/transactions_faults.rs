//! Exactly once with librdkafka, while nodes are killed and segments are sealed within transactions.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed},
    thread,
};

use anyhow::{Context as _, Result, bail, ensure};
use rdkafka::{
    Offset, TopicPartitionList,
    consumer::{BaseConsumer, Consumer as _},
    error::{KafkaError, KafkaResult},
    producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer},
};
use walrus_load::{client, topic};
use walrus_testing::wait::{PATIENCE, eventually, until};
use walrus_tests::{
    Cluster, NodeSettings, folder,
    load::{Topics, whole},
    reading,
};

const TOPIC: &str = "ledger";
const PARTITIONS: i32 = 6;
const WORKERS: [&str; 2] = ["a", "b"];

/// Counts upwards. Each number goes to every partition, and the next one is the committed offset of
/// the worker's group, all in one transaction.
struct Worker<'a> {
    name: &'a str,
    cluster: &'a client::Cluster,
    done: &'a AtomicI64,
    stop: &'a AtomicBool,
}

/// Repeats a call as long as librdkafka says that this is right.
fn retried(mut call: impl FnMut() -> KafkaResult<()>) -> Result<()> {
    let last = eventually("a result", || match call() {
        Err(KafkaError::Transaction(why)) if why.is_retriable() => bail!("{why}"),
        last => Ok(last),
    })?;
    Ok(last?)
}

impl Worker<'_> {
    /// Returns the next number. After an error it begins again from the committed offset, as an
    /// application does.
    fn run(&self) -> Result<i64> {
        for _ in 0..20 {
            match self.until_error() {
                Ok(next) => return Ok(next),
                Err(why) => println!("worker {} begins again: {why:#}", self.name),
            }
        }
        bail!("worker {} failed too often", self.name)
    }

    fn until_error(&self) -> Result<i64> {
        let mut config = self.cluster.admin()?;
        config
            .set("transactional.id", self.name)
            .set("linger.ms", "0")
            .set("retry.backoff.ms", "20");
        let producer: ThreadedProducer<DefaultProducerContext> = config.create()?;
        retried(|| producer.init_transactions(PATIENCE))?;
        let consumer: BaseConsumer = self.cluster.member(self.name)?.create()?;
        let group = consumer.group_metadata().context("no group")?;
        let mut position = TopicPartitionList::new();
        position.add_partition(TOPIC, 0);
        let committed = consumer.committed_offsets(position.clone(), PATIENCE)?;
        committed.elements()[0].error()?;
        let mut next = committed.elements()[0].offset().to_raw().unwrap_or(0).max(0);
        for round in 0.. {
            if self.stop.load(Relaxed) {
                break;
            }
            let is_aborted = round % 3 == 1;
            producer.begin_transaction()?;
            let value = if is_aborted { "aborted".to_owned() } else { next.to_string() };
            for index in 0..PARTITIONS {
                let record = BaseRecord::to(TOPIC).partition(index).key(self.name).payload(&value);
                producer.send(record).map_err(|(why, _)| why)?;
            }
            position.set_all_offsets(Offset::Offset(if is_aborted {
                1 << 40
            } else {
                next + 1
            }))?;
            retried(|| producer.send_offsets_to_transaction(&position, &group, PATIENCE))?;
            if is_aborted {
                producer.flush(PATIENCE)?;
                retried(|| producer.abort_transaction(PATIENCE))?;
            } else {
                retried(|| producer.commit_transaction(PATIENCE))?;
                next += 1;
                self.done.store(next, Relaxed);
            }
        }
        Ok(next)
    }
}

/// Kills each node once, with progress of every worker before and after.
fn kill_each(cluster: &mut Cluster, done: &[AtomicI64]) -> Result<()> {
    let progress = || {
        let before: Vec<i64> = done.iter().map(|count| count.load(Relaxed)).collect();
        until("transactions", || {
            done.iter().zip(&before).all(|(now, before)| now.load(Relaxed) >= before + 3)
        })
    };
    for id in cluster.ids() {
        progress()?;
        cluster.node_mut(id).kill()?;
        progress()?;
        cluster.node_mut(id).restart()?;
        cluster.wait_until_all_are_shown()?;
    }
    progress().map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn records_and_offsets_of_a_transaction_appear_together_and_once() -> Result<()> {
    let folder = folder()?;
    let yaml = "transactions: { partitions: 3, spent-records-max: 50 }
\
                groups: { offsets-partitions: 3, spent-records-max: 50 }";
    let settings = NodeSettings::with(yaml);
    let mut cluster = Cluster::start(folder.path(), 3, &settings)?;
    let client = cluster.client();
    let configs = [("walrus.segment.entries".to_owned(), "15".to_owned())];
    topic::create(&client, &Topics::one(TOPIC, 6), 3, &configs)?;
    whole(&cluster, TOPIC, 3)?;
    let done = WORKERS.map(|_| AtomicI64::new(0));
    let stop = AtomicBool::new(false);
    let ends = thread::scope(|scope| {
        let start = |(name, done)| {
            let worker = Worker { name, cluster: &client, done, stop: &stop };
            scope.spawn(move || worker.run())
        };
        let workers: Vec<_> = WORKERS.into_iter().zip(&done).map(start).collect();
        let killed = kill_each(&mut cluster, &done);
        stop.store(true, Relaxed);
        let ends: Result<Vec<i64>> =
            workers.into_iter().map(|worker| worker.join().expect("no panic")).collect();
        killed.and(ends)
    })?;

    let mut expected = BTreeMap::new();
    for (name, end) in WORKERS.into_iter().zip(ends) {
        let numbers: Vec<String> = (0..end).map(|number| number.to_string()).collect();
        expected.extend((0..PARTITIONS).map(|index| ((name.to_owned(), index), numbers.clone())));
    }
    // The last markers follow the response to the last commit.

    let count = |of: &BTreeMap<_, Vec<String>>| of.values().map(Vec::len).sum::<usize>();
    let found = eventually("all records", || {
        let mut found: BTreeMap<(String, i32), Vec<String>> = BTreeMap::new();
        for record in reading::committed(&client, TOPIC, PARTITIONS)? {
            found.entry((record.key, record.partition)).or_default().extend(record.value);
        }
        ensure!(count(&found) >= count(&expected), "{found:?}");
        Ok(found)
    })?;
    ensure!(found == expected, "read {found:?}, committed {expected:?}");
    Ok(())
}
