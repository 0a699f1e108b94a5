//! One transactional producer after the other. They commit, abort, or die in a transaction.

use super::{drafts::Drafts, job::Job};
use crate::{
    clients::{
        error::Error,
        producer::{Guarantee, Producer, Transactional},
    },
    run::Phase,
    scenario::workloads::Transacting,
};

impl Transacting {
    pub(super) async fn work(&self, job: &Job) -> Result<(), Error> {
        let mut random = job.run.world.new_random();
        let mut drafts = Drafts::new(&job.run, &job.topic);
        let mut generation = 0;
        let mut producer = self.producer(job, generation).await?;
        while !job.has_reached(Phase::Healed) {
            producer.begin().await?;
            let is_long = random.below(100) < self.long_percent;
            let waves = if is_long { random.between(8, 25) } else { random.between(1, 3) };
            if let Err(why) = self.fill(&mut producer, &mut drafts, waves).await {
                recover(&mut producer, why).await?;
            } else if random.below(100) < self.abort_percent {
                producer.abort().await?;
                job.run.count("aborted transactions", 1);
            } else if random.below(100) >= self.death_percent {
                commit(&mut producer).await?;
            } else if random.one_in(3) {
                // The successor has another id, so only the timeout ends the transaction.
                producer.abandon();
                generation += 1;
                producer = self.producer(job, generation).await?;
                job.run.count("transactions left to their timeout", 1);
            } else {
                let successor = self.producer(job, generation).await?;
                haunt(producer, &mut drafts).await?;
                producer = successor;
            }
        }
        commit_everywhere(&mut producer, &mut drafts).await
    }

    async fn producer(&self, job: &Job, generation: u32) -> Result<Producer, Error> {
        let guarantee = Guarantee::Transactional(Transactional {
            id: format!("{}-{generation}", job.name),
            protocol: self.protocol,
            timeout_ms: self.timeout_ms,
        });
        let mut producer = Producer::new(job.session(), &job.topic.name, guarantee).await?;
        producer.in_flight = self.in_flight;
        producer.compression = self.compression;
        Ok(producer.recorded())
    }

    async fn fill(
        &self,
        producer: &mut Producer,
        drafts: &mut Drafts,
        waves: u64,
    ) -> Result<(), Error> {
        for _ in 0..waves {
            let pause_ms = self.pause_ms * drafts.enqueue_some(producer);
            producer.flush().await?;
            producer.session.pause(pause_ms / 2, pause_ms * 3 / 2).await;
        }
        Ok(())
    }
}

/// Lets a producer continue whose successor has its transactional id. Nothing may succeed.
async fn haunt(mut zombie: Producer, drafts: &mut Drafts) -> Result<(), Error> {
    let (what, result) = if zombie.session.random.one_in(2) {
        ("commit", zombie.commit().await)
    } else {
        drafts.enqueue_some(&mut zombie);
        ("write", zombie.flush().await)
    };
    zombie.abandon();
    match result {
        Ok(()) => Err(Error::Invalid(format!("a producer could {what} after it was fenced"))),
        Err(why) if why.is_fenced() => {
            zombie.session.count("fenced zombies");
            Ok(())
        }
        Err(why) => Err(why),
    }
}

/// Commits a transaction with a record in each partition, however many attempts that takes.
pub(super) async fn commit_everywhere(
    producer: &mut Producer,
    drafts: &mut Drafts,
) -> Result<(), Error> {
    loop {
        producer.begin().await?;
        drafts.enqueue_everywhere(producer);
        if commit(producer).await? {
            return Ok(());
        }
    }
}

/// Ends the open transaction. Returns whether it is known to be committed.
pub(super) async fn commit(producer: &mut Producer) -> Result<bool, Error> {
    if let Err(why) = producer.commit().await {
        recover(producer, why).await?;
        return Ok(false);
    }
    producer.session.count("committed transactions");
    Ok(true)
}

/// Continues after the coordinator has aborted a transaction. That may happen before its timeout,
/// because a new coordinator takes the age of a transaction from the wall clock.
pub(super) async fn recover(producer: &mut Producer, why: Error) -> Result<(), Error> {
    if !why.is_fenced() {
        return Err(why);
    }
    let session = &producer.session;
    session.run.note_trouble(&session.name, why);
    session.count("transactions that the coordinator aborted");
    producer.abort().await
}
