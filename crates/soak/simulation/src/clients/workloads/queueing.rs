//! Members of a share group, with the client of `walrusctl`. They accept most records, release or
//! reject some, and hold a few until the lock ends.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    time::Duration,
};

use futures::future::{try_join, try_join_all};
use tokio::time::sleep;
use walrus_checker::entry::InQueue;
use walrus_kafka_client::{
    AcknowledgeType, Delivered, Error as ClientError, ResponseError, Worker,
};
use walrus_types::chance::Chance;

use super::job::Job;
use crate::{
    clients::{
        error::Error,
        reading::read_range,
        records::Record,
        witness::{Purpose, Reader},
    },
    cluster::POLL_EVERY,
    scenario::workloads::{Isolation, Queueing},
};

/// The checker relies on these configs: each record is delivered, and none runs out of attempts.
const CONFIGS: [(&str, &str); 3] = [
    ("share.auto.offset.reset", "earliest"),
    ("share.delivery.count.limit", "100"),
    ("share.isolation.level", "read_committed"),
];
const RECORDS_MAX: i32 = 50;
const STARTS_EVERY: Duration = Duration::from_secs(1);

struct Queue<'a> {
    job: &'a Job,
    habits: &'a Queueing,
    /// The checker does not distinguish the members of a share group, so they are one reader.
    reader: Reader,
    random: RefCell<Chance>,
    /// By partition: the start offset that was seen last.
    starts: RefCell<BTreeMap<i32, i64>>,
    is_done: Cell<bool>,
}

impl Queueing {
    pub(super) async fn work(&self, job: &Job) -> Result<(), Error> {
        let purpose = Purpose::Member(&job.name);
        let queue = Queue {
            job,
            habits: self,
            reader: Reader::new(&job.session(), &job.topic.name, Isolation::Committed, purpose),
            random: RefCell::new(job.run.world.new_random()),
            starts: RefCell::default(),
            is_done: Cell::new(false),
        };
        queue.configure().await;
        let workers = try_join_all((0..self.workers).map(|_| queue.occupy()));
        try_join(workers, try_join(queue.watch_starts(), queue.await_end())).await?;
        Ok(())
    }
}

impl Queue<'_> {
    /// Sets the configs of the group, and waits until the running nodes have them. A node without
    /// them would start the queue at the end of the log.
    async fn configure(&self) {
        let Job { run, name, .. } = self.job;
        let mut configs: BTreeMap<String, String> =
            CONFIGS.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect();
        configs.insert("share.record.lock.duration.ms".to_owned(), self.habits.lock_ms.to_string());
        while let Err(why) = run.cluster.kafka().set_group_configs(name, &configs).await {
            run.note_trouble(name, why);
            sleep(POLL_EVERY).await;
        }
        let newest = loop {
            sleep(POLL_EVERY).await;
            if let Some(metadata) = run.cluster.metadata().await {
                break metadata.applied();
            }
        };
        for node in run.cluster.nodes() {
            while let Some(applied) =
                node.inspect(|operator| async move { operator.broker.metadata().applied() }).await
                && applied < newest
            {
                run.note_trouble(name, format!("{} lacks the configs of the group", node.name()));
                sleep(POLL_EVERY).await;
            }
        }
    }

    /// Waits until no record is left behind the start offsets. Those need not pass the last markers.
    async fn await_end(&self) -> Result<(), Error> {
        let job = self.job;
        let topic = &job.topic.name;
        let mut session = job.session();
        for (partition, end) in job.final_ends().await? {
            loop {
                let start = self.starts.borrow().get(&partition).copied().unwrap_or(0);
                let left =
                    read_range(&mut session, topic, partition, Isolation::Committed, start..end);
                let Some(first) = left.await?.into_iter().next() else { break };
                let why = format!("offset {} of {topic}/{partition} is not finished", first.offset);
                job.run.note_trouble(&job.name, why);
                sleep(2 * STARTS_EVERY).await;
            }
        }
        self.is_done.set(true);
        Ok(())
    }

    async fn watch_starts(&self) -> Result<(), Error> {
        let Job { run, name, .. } = self.job;
        let mut client = run.cluster.kafka();
        while !self.is_done.get() {
            sleep(STARTS_EVERY).await;
            let asked = run.micros();
            let found = client.group_offsets(name).await;
            match found {
                Ok(starts) => {
                    for start in starts.iter().filter(|start| start.offset >= 0) {
                        self.reader.in_queue(start.partition, start.offset, InQueue::Start, asked);
                        self.starts.borrow_mut().insert(start.partition, start.offset);
                    }
                }
                Err(why) => {
                    tolerate(self.job, &why)?;
                    // The nodes that the client began with may have been replaced.
                    client = run.cluster.kafka();
                }
            }
        }
        Ok(())
    }

    /// Runs one member after the other. Each ends at its first error.
    async fn occupy(&self) -> Result<(), Error> {
        while !self.is_done.get() {
            if let Err(why) = Box::pin(self.live()).await {
                tolerate(self.job, &why)?;
                self.pause().await;
            }
        }
        Ok(())
    }

    async fn live(&self) -> Result<(), ClientError> {
        let Job { run, name, topic } = self.job;
        let mut worker = Worker::join(&run.cluster.kafka(), name, &topic.name).await?;
        while !self.is_done.get() {
            let asked = run.micros();
            let deliveries = worker.fetch(RECORDS_MAX).await?;
            let mut records = 0;
            for delivered in &deliveries {
                delivered.page.visit(|record, _| {
                    let record = Record::of(delivered.page.partition, record);
                    self.reader.acquired(&record, delivered.count, asked);
                    run.count("redeliveries", u64::from(delivered.count > 1));
                    records += 1;
                    true
                })?;
            }
            for delivered in &deliveries {
                self.settle(&mut worker, delivered).await?;
            }
            if records < RECORDS_MAX / 2 {
                self.pause().await;
            }
        }
        worker.leave().await
    }

    async fn settle(&self, worker: &mut Worker, delivered: &Delivered) -> Result<(), ClientError> {
        let run = &self.job.run;
        let Some(verdict) = self.draw_verdict(delivered) else {
            run.count("locks left to expire", 1);
            return Ok(());
        };
        let asked = run.micros();
        let note = |what| {
            for offset in delivered.offsets.clone() {
                self.reader.in_queue(delivered.page.partition, offset, what, asked);
            }
        };
        let finishes = verdict != AcknowledgeType::Release;
        // The request may take effect even if it fails, so the checker has to know of it before.
        if finishes {
            note(InQueue::Finishing);
        }
        match worker.acknowledge(delivered, verdict).await {
            Ok(()) => {
                note(if finishes { InQueue::Finished } else { InQueue::Released });
                run.count("acknowledgements in queues", 1);
                Ok(())
            }
            // The lock has ended, and the member can continue.
            Err(why) if why.code() == Some(ResponseError::InvalidRecordState) => Ok(()),
            Err(why) => Err(why),
        }
    }

    fn draw_verdict(&self, delivered: &Delivered) -> Option<AcknowledgeType> {
        let mut random = self.random.borrow_mut();
        // Only a first delivery is held, so that a record delays the start offset only once.
        if delivered.count == 1 && random.below(100) < self.habits.hold_percent {
            None
        } else if random.below(100) < self.habits.release_percent {
            Some(AcknowledgeType::Release)
        } else if random.below(100) < self.habits.reject_percent {
            Some(AcknowledgeType::Reject)
        } else {
            Some(AcknowledgeType::Accept)
        }
    }

    async fn pause(&self) {
        let pause_ms = self.random.borrow_mut().between(100, 500);
        sleep(Duration::from_millis(pause_ms)).await;
    }
}

/// Fails for an error that would end a real worker.
pub(super) fn tolerate(job: &Job, why: &ClientError) -> Result<(), Error> {
    let is_unreadable = matches!(why, ClientError::Malformed { .. } | ClientError::Records { .. });
    let is_final = matches!(
        why.code(),
        Some(
            ResponseError::UnknownServerError
                | ResponseError::CorruptMessage
                | ResponseError::InvalidRequest
        )
    );
    let is_excused = job.run.damage_explains(why.code());
    if is_unreadable || (is_final && !is_excused) {
        return Err(Error::Invalid(why.to_string()));
    }
    job.run.note_trouble(&job.name, why);
    Ok(())
}
