//! A share group with a dead letter topic, on a topic of its own. One client writes, and one works.
//!
//! The offset of a record decides its verdict at every delivery. So the rule in `judge.rs` holds
//! whichever acknowledgements have taken effect.

mod judge;

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
};

use futures::future::try_join;
use walrus_kafka_client::{Error as ClientError, ResponseError, Worker};
use walrus_types::{batch, limits::INFLATED_BYTES_MAX};
use walrus_wire::{
    kafka_protocol::messages::{
        FetchRequest,
        fetch_request::{FetchPartition, FetchTopic},
    },
    records::Records,
};

use self::judge::{ATTEMPTS_MAX, Evidence, Letter, PARTITION, verdict_for};
use super::{job::Job, queueing::tolerate};
use crate::{
    clients::{
        connection::topic_name,
        error::{Error, only},
        offsets::queue_start,
        producer::{Guarantee, Producer},
        reading::{known_bounds, read_all},
        session::{ANSWER_MAX, Session},
    },
    outcome::Rule,
    run::Phase,
    scenario::workloads::Isolation,
};

/// With two partitions, letters can pass one that is unavailable.
const LETTER_PARTITIONS: i32 = 2;
/// The worker needs a request for each record, so a long run must not leave it many.
const RECORDS_MAX: u32 = 100;
const FETCHED_MAX: i32 = 10;

struct Queue<'a> {
    job: &'a Job,
    /// The offsets that the worker has received.
    delivered: RefCell<BTreeSet<i64>>,
    /// The offsets whose first delivery has ended with a successful acknowledgement.
    settled_at_once: RefCell<BTreeSet<i64>>,
    is_done: Cell<bool>,
}

pub(super) async fn work(job: &Job) -> Result<(), Error> {
    let letter_topic = format!("dlq.{}", job.name);
    set_up(job, &letter_topic).await?;
    let queue = Queue {
        job,
        delivered: RefCell::default(),
        settled_at_once: RefCell::default(),
        is_done: Cell::new(false),
    };
    let (finished_below, ()) = try_join(Box::pin(queue.fill()), Box::pin(queue.occupy())).await?;

    let mut session = job.session();
    let letters = Box::pin(read_letters(&mut session, &letter_topic)).await?;
    // A delayed retry may still add a record, so the records are read after the letters.
    let records = read_all(&mut session, &job.name, PARTITION, Isolation::Uncommitted).await?;
    job.run.count("dead letters", letters.len() as u64);
    let evidence = Evidence {
        name: &job.name,
        records,
        letters,
        finished_below,
        settled_at_once: queue.settled_at_once.take(),
        has_events: !job.run.scenario.events.is_empty(),
    };
    if let Err(why) = evidence.judge() {
        job.run.fail(Rule::History.broken(format!("{}: {why}", job.name)));
    }
    Ok(())
}

/// The topic of the queue comes last, so that each node which knows it has the group's configs.
async fn set_up(job: &Job, letter_topic: &str) -> Result<(), Error> {
    let takes_letters = [("errors.deadletterqueue.group.enable", "true")];
    job.create_topic(letter_topic, LETTER_PARTITIONS, &takes_letters).await?;
    let attempts = ATTEMPTS_MAX.to_string();
    let configs = [
        ("share.auto.offset.reset", "earliest"),
        ("share.delivery.count.limit", attempts.as_str()),
        ("share.record.lock.duration.ms", "5000"),
        ("errors.deadletterqueue.topic.name", letter_topic),
        ("errors.deadletterqueue.copy.record.enable", "true"),
    ];
    let configs = BTreeMap::from(configs.map(|(key, value)| (key.to_owned(), value.to_owned())));
    let mut session = job.session();
    while let Err(why) = job.run.cluster.kafka().set_group_configs(&job.name, &configs).await {
        session.back_off(Error::Excused(why.to_string())).await?;
    }
    job.create_topic(&job.name, 1, &[("segment.ms", "5000")]).await
}

impl Queue<'_> {
    /// Writes records, and waits until the group has finished them. Returns their end.
    async fn fill(&self) -> Result<i64, Error> {
        let job = self.job;
        let mut producer = Producer::new(job.session(), &job.name, Guarantee::Plain).await?;
        let mut end = 0;
        for number in 0..RECORDS_MAX {
            let key = format!("key {number}");
            let value = format!("value {number}");
            end = producer.send(PARTITION, Some(&key), Some(value.as_bytes())).await? + 1;
            if job.has_reached(Phase::Healed) {
                break;
            }
            producer.session.pause(0, 1_000).await;
        }
        job.run.reached(Phase::Healed).await;
        let mut session = job.session();
        loop {
            let why = match queue_start(&mut session, &job.name, &job.name, PARTITION).await {
                Ok(start) if start >= end => break,
                Ok(start) => format!("the queue is finished below offset {start}, not {end}"),
                Err(why @ Error::Invalid(_)) => return Err(why),
                Err(why) => why.to_string(),
            };
            session.back_off(Error::Excused(why)).await?;
        }
        self.is_done.set(true);
        Ok(end)
    }

    /// Runs one member after the other. Each ends at its first error.
    async fn occupy(&self) -> Result<(), Error> {
        let mut session = self.job.session();
        while !self.is_done.get() {
            if let Err(why) = Box::pin(self.live(&mut session)).await {
                tolerate(self.job, &why)?;
                session.pause(100, 500).await;
            }
        }
        Ok(())
    }

    async fn live(&self, session: &mut Session) -> Result<(), ClientError> {
        let Job { run, name, .. } = self.job;
        let mut worker = Worker::join(&run.cluster.kafka(), name, name).await?;
        while !self.is_done.get() {
            let deliveries = worker.fetch(FETCHED_MAX).await?;
            if deliveries.is_empty() {
                session.pause(300, 1_000).await;
            }
            // All are noted before the first acknowledgement, because that may end the member.
            let offsets = deliveries.iter().flat_map(|delivery| delivery.offsets.clone());
            let new: Vec<i64> =
                offsets.filter(|offset| self.delivered.borrow_mut().insert(*offset)).collect();
            for mut delivery in deliveries {
                for offset in delivery.offsets.clone() {
                    delivery.offsets = offset..offset + 1;
                    match worker.acknowledge(&delivery, verdict_for(offset)).await {
                        Ok(()) if delivery.count == 1 && new.contains(&offset) => {
                            self.settled_at_once.borrow_mut().insert(offset);
                        }
                        Ok(()) => {}
                        // The lock has ended, and the member can continue.
                        Err(why) if why.code() == Some(ResponseError::InvalidRecordState) => {}
                        Err(why) => return Err(why),
                    }
                }
            }
        }
        worker.leave().await
    }
}

async fn read_letters(session: &mut Session, topic: &str) -> Result<Vec<Letter>, Error> {
    let mut letters = Vec::new();
    for partition in 0..LETTER_PARTITIONS {
        let mut left = known_bounds(session, topic, partition, Isolation::Uncommitted).await?;
        while !left.is_empty() {
            match fetch_letters(session, topic, partition, left.start, &mut letters).await {
                Ok(next) => left.start = next,
                Err(why) => session.back_off(why).await?,
            }
        }
    }
    Ok(letters)
}

/// Fetches once, and returns the next offset. The ordinary consumer would drop the headers.
async fn fetch_letters(
    session: &mut Session,
    topic: &str,
    partition: i32,
    offset: i64,
    letters: &mut Vec<Letter>,
) -> Result<i64, Error> {
    let leader = session.leader(topic, partition).await?;
    let wanted = FetchPartition::default()
        .with_partition(partition)
        .with_fetch_offset(offset)
        .with_partition_max_bytes(1 << 20);
    let wanted = FetchTopic::default().with_topic(topic_name(topic)).with_partitions(vec![wanted]);
    let request = FetchRequest::default().with_topics(vec![wanted]);
    let response = session.ask_node(leader.node, 12, request, ANSWER_MAX).await?;
    let about = format!("Fetch of {topic}/{partition} from offset {offset}");
    Error::check(response.error_code, &about)?;
    let data = only(&about, &only(&about, &response.responses)?.partitions)?;
    Error::check(data.error_code, &about)?;

    let invalid = |why: String| Error::Invalid(format!("{about}: {why}"));
    let mut next = offset;
    // A response may end within a batch. The next one has the whole batch.
    let batches = batch::batches(data.records.as_deref().unwrap_or_default());
    for (header, bytes) in batches.map_while(Result::ok) {
        let records =
            Records::decode(bytes, INFLATED_BYTES_MAX).map_err(|why| invalid(why.to_string()))?;
        for record in &records {
            letters.push(Letter::of(&record.map_err(|why| invalid(why.to_string()))?));
        }
        next = header.end().0;
    }
    if next <= offset {
        return Err(Error::Excused(format!("{about}: the response has no batch")));
    }
    Ok(next)
}
