//! A consumer without a group, which reads all partitions from their start.

use std::time::Duration;

use tokio::time::Instant;

use super::job::Job;
use crate::{
    clients::{
        consumer::Consumer,
        error::Error,
        offsets::{Position, bounds, list_offset},
        reading::known_bounds,
        records::Record,
        session::Session,
        witness::{Purpose, Reader},
    },
    run::Phase,
    scenario::workloads::{Consuming, Isolation},
};

/// After one poll in this many, the consumer requests offsets.
const LOOK_EVERY: u64 = 8;

impl Consuming {
    pub(super) async fn work(&self, job: &Job) -> Result<(), Error> {
        let topic = &job.topic.name;
        let mut session = job.session();
        let reader = Reader::new(&session, topic, self.fetching.isolation, Purpose::Alone);
        let mut consumer = Consumer::new(topic, self.fetching.clone(), Some(reader.clone()));
        self.rewind(job, &mut session, &mut consumer).await?;
        let mut rewound_at = Instant::now();
        while !job.has_reached(Phase::Written) {
            let records = consumer.poll(&mut session).await?;
            if let Some(record) = records.first()
                && session.random.one_in(LOOK_EVERY)
                && let Err(why) = self.look(job, &mut session, &reader, record).await
            {
                session.back_off(why).await?;
            }
            let age = rewound_at.elapsed();
            if self.reread_ms.is_some_and(|every_ms| age >= Duration::from_millis(every_ms))
                && !consumer.is_catching_up()
            {
                self.rewind(job, &mut session, &mut consumer).await?;
                rewound_at = Instant::now();
                session.count("reads from the start again");
            }
            session.pause(self.pause_ms / 4, self.pause_ms).await;
        }
        let ends = job.final_ends().await?;
        while ends.iter().any(|(partition, end)| consumer.is_before(*partition, *end)) {
            consumer.poll(&mut session).await?;
        }
        Ok(())
    }

    async fn rewind(
        &self,
        job: &Job,
        session: &mut Session,
        consumer: &mut Consumer,
    ) -> Result<(), Error> {
        let isolation = self.fetching.isolation;
        for partition in 0..job.topic.partitions {
            let offsets = known_bounds(session, &job.topic.name, partition, isolation).await?;
            consumer.seek(partition, Position::at(offsets.start));
        }
        Ok(())
    }

    /// Requests the bounds of a record's partition, and searches for the record by its timestamp.
    async fn look(
        &self,
        job: &Job,
        session: &mut Session,
        reader: &Reader,
        record: &Record,
    ) -> Result<(), Error> {
        let topic = &job.topic.name;
        let Record { partition, offset, timestamp, .. } = *record;
        let asked = job.run.micros();
        let offsets = bounds(session, topic, partition, self.fetching.isolation).await?;
        reader.bounds(partition, &offsets, asked);
        // Compaction may have removed the record meanwhile.
        if job.topic.is_compacted() {
            return Ok(());
        }
        let found =
            list_offset(session, topic, partition, Isolation::Uncommitted, timestamp).await?;
        if !(0..=offset).contains(&found) {
            return Err(Error::Invalid(format!(
                "offset {offset} of {topic}/{partition} has the timestamp {timestamp}, but a search \
                 for that time returns offset {found}"
            )));
        }
        session.count("searches by time");
        Ok(())
    }
}
