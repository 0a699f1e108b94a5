//! Writes a record for each one that a member has received, and commits its offsets in the same
//! transaction.

use std::collections::BTreeMap;

use super::{
    drafts::Drafts,
    job::Job,
    transacting::{commit, commit_everywhere, recover},
};
use crate::{
    clients::{
        error::Error,
        offsets::{Committer, Position},
        producer::{Guarantee, Producer, Transactional},
        records::{Draft, Record},
        witness::Reader,
    },
    scenario::{Topic, workloads::Copying},
};

const BATCH_RECORDS_MAX: usize = 200;
const TIMEOUT_MS: i32 = 5_000;

pub(super) struct Copier {
    producer: Producer,
    drafts: Drafts,
    source: String,
    abort_percent: u64,
}

impl Copier {
    pub(super) async fn new(
        job: &Job,
        habits: &Copying,
        target: &Topic,
        seat: u32,
    ) -> Result<Self, Error> {
        let guarantee = Guarantee::Transactional(Transactional {
            id: format!("{}-{seat}", job.name),
            protocol: habits.protocol,
            timeout_ms: TIMEOUT_MS,
        });
        Ok(Self {
            producer: Producer::new(job.session(), &target.name, guarantee).await?.recorded(),
            drafts: Drafts::new(&job.run, target),
            source: job.topic.name.clone(),
            abort_percent: habits.abort_percent,
        })
    }

    /// Returns whether the transaction is known to be committed. If not, the member has to go back
    /// to the offsets of its group.
    pub(super) async fn copy(
        &mut self,
        records: &[Record],
        reader: &Reader,
        committer: &Committer,
        positions: &BTreeMap<i32, Position>,
    ) -> Result<bool, Error> {
        let producer = &mut self.producer;
        let transaction = producer.begin().await?;
        for inputs in records.chunks(BATCH_RECORDS_MAX) {
            let mut outputs: Vec<Draft> = Vec::new();
            for input in inputs {
                reader.consumed(input, transaction);
                outputs.push(self.drafts.small());
            }
            producer.enqueue(self.drafts.partition(), &outputs);
        }
        let mut sent = producer.flush().await;
        if sent.is_ok() {
            sent = producer.send_offsets(committer, &self.source, positions).await;
        }
        let is_wanted = producer.session.random.below(100) >= self.abort_percent;
        match sent {
            Ok(()) if is_wanted => return commit(producer).await,
            Err(why) if !why.is_outdated_member() => recover(producer, why).await?,
            Ok(()) | Err(_) => {
                producer.abort().await?;
                producer.session.count("aborted transactions");
            }
        }
        Ok(false)
    }

    /// Shows that each partition of the target takes records, also if there is nothing to copy.
    pub(super) async fn finish(mut self) -> Result<(), Error> {
        commit_everywhere(&mut self.producer, &mut self.drafts).await
    }
}
