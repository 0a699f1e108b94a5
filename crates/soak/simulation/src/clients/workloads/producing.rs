//! A producer without transactions.

use std::time::Duration;

use tokio::time::timeout;

use super::{drafts::Drafts, job::Job};
use crate::{
    clients::{
        error::Error,
        producer::{Guarantee, Producer},
    },
    run::Phase,
    scenario::workloads::{Acks, Producing},
};

const LARGE_BYTES_MIN: usize = 100 << 10;
const LARGE_BYTES_MAX: usize = 600 << 10;

impl Producing {
    pub(super) async fn work(&self, job: &Job) -> Result<(), Error> {
        let guarantee = if self.idempotent { Guarantee::Idempotent } else { Guarantee::Plain };
        let mut producer = Producer::new(job.session(), &job.topic.name, guarantee).await?;
        if !self.idempotent {
            producer.acks = self.acks;
        }
        let mut producer = producer.recorded();
        producer.in_flight = self.in_flight;
        producer.compression = self.compression;
        let mut drafts = Drafts::new(&job.run, &job.topic);
        // A late second copy of a tombstone may delete a key and expire, and no client would see it.
        drafts.has_tombstones &= self.idempotent;
        let mut large_bytes_left = self.large_mib.unwrap_or(0) << 20;
        while !job.has_reached(Phase::Healed) {
            if large_bytes_left > 0 && producer.session.random.one_in(2) {
                let spread = producer.session.random.index(LARGE_BYTES_MAX - LARGE_BYTES_MIN);
                let bytes = LARGE_BYTES_MIN + spread;
                large_bytes_left = large_bytes_left.saturating_sub(bytes);
                producer.enqueue(drafts.partition(), &[drafts.of_size(bytes)]);
                job.run.count("large batches", 1);
            }
            let pause_ms = self.pause_ms * drafts.enqueue_some(&mut producer);
            self.deliver(&mut producer).await?;
            producer.session.pause(pause_ms / 2, pause_ms * 3 / 2).await;
        }
        // Only `acks=all` shows that each partition commits records again after the faults.
        producer.acks = Acks::All;
        drafts.enqueue_everywhere(&mut producer);
        producer.flush().await
    }

    async fn deliver(&self, producer: &mut Producer) -> Result<(), Error> {
        let Some(limit_ms) = self.gives_up_ms else { return producer.flush().await };
        if let Ok(flushed) = timeout(Duration::from_millis(limit_ms), producer.flush()).await {
            return flushed;
        }
        producer.give_up();
        producer.session.count("delivery timeouts");
        // The node that has not responded may have lost its partitions.
        producer.session.tolerate(Error::Unanswered(format!("no delivery within {limit_ms} ms")))
    }
}
