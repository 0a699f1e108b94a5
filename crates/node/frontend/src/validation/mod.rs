//! Checks the records of producers against the schema registry, in topics that ask for it.
//!
//! In other topics it only samples a record now and then, to show which schemas are in use.
//! `walk.rs` judges the records of a batch, with the parsed schemas of `cache.rs`.

mod cache;
mod walk;

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use bytes::Bytes;
use tokio::sync::Semaphore;
use walrus_broker::TopicView;
use walrus_config::Config;
use walrus_config::topic::validation::Depth;
use walrus_host::{PerProcess, spawn_blocking};
use walrus_metadata::{Metadata, schemas::Schemas};
use walrus_registry::SubjectName;
use walrus_types::batch::{BatchHeader, Codec};
use walrus_wire::kafka_protocol::error::ResponseError;

use self::{
    cache::Cache,
    walk::{BatchValidation, InvalidRecords, validations, walk},
};
use crate::{Frontend, Refusal, log_limit::LogLimit, net::tally::Tally};

/// Limits the batches that are decompressed or decoded at once, and with that their memory.
static COSTLY_WALKS: PerProcess<Semaphore> = PerProcess::new(|| Semaphore::new(4));

/// What the validation of all topics shares on a node.
#[derive(Debug)]
pub struct Validator {
    cache: Arc<Cache>,
    invalid_records: AtomicU64,
    log_limit: LogLimit,
}

/// Why a batch is not appended.
pub(crate) enum Rejected {
    /// The batch has failed the validation.
    Invalid(Refusal),
    /// The batch names a schema that this node lacks, and the node cannot tell whether others have
    /// it. The producer should retry.
    Undecided,
}

impl Validator {
    pub(crate) fn new(config: &Config) -> Self {
        let cache = Arc::new(Cache::new(config.cache_bytes(cache::MEMORY_BYTES_MAX)));
        Self { cache, invalid_records: AtomicU64::new(0), log_limit: LogLimit::default() }
    }

    /// The memory of the parsed schemas.
    pub(crate) fn cached_bytes(&self) -> usize {
        self.cache.bytes()
    }

    /// The number of records that have failed the validation since the node started.
    pub fn invalid(&self) -> u64 {
        self.invalid_records.load(Ordering::Relaxed)
    }

    /// Judges a batch by the schemas of `metadata`, on a blocking thread if that is costly.
    async fn judge(
        &self,
        metadata: Arc<Metadata>,
        topic: &TopicView,
        batch: &Bytes,
    ) -> Result<BatchValidation, Rejected> {
        if !needs_parsed_schemas(topic) && !is_compressed(batch) {
            return Ok(walk(metadata.schemas(), &self.cache, topic, batch));
        }
        // A sample is skipped while all permits are taken, so that no producer waits for one.
        let permit = if is_on(topic) {
            COSTLY_WALKS.acquire().await.ok()
        } else {
            COSTLY_WALKS.try_acquire().ok()
        };
        let Some(permit) = permit else { return Ok(BatchValidation::default()) };
        let cache = Arc::clone(&self.cache);
        let topic = topic.clone();
        let batch = batch.clone();
        // The thread has the permit, because it continues if the producer goes away.
        let walked = spawn_blocking(move || {
            let _permit = permit;
            walk(metadata.schemas(), &cache, &topic, &batch)
        });
        walked.await.map_err(|why| {
            Rejected::Invalid(Refusal::new(ResponseError::UnknownServerError, why.to_string()))
        })
    }
}

impl Frontend {
    /// Validates a batch, or samples it if its topic has no validation.
    ///
    /// `count` gets the schemas and the invalid records that the client has sent.
    pub(crate) async fn validate(
        &self,
        topic: &TopicView,
        batch: &Bytes,
        count: impl FnOnce(&Tally),
    ) -> Result<(), Rejected> {
        if is_mirror(topic) {
            return Ok(());
        }
        let metadata = self.broker.metadata();
        if !is_on(topic) && !is_worth_sampling(metadata.schemas(), topic, batch) {
            return Ok(());
        }
        let verdict = self.judge_by_current_schemas(metadata, topic, batch).await?;

        let mut tally = Tally::default();
        tally.used(verdict.used.into_iter().map(|(part, tag)| (topic.id(), part, tag)));
        if let Some(invalid) = verdict.invalid {
            self.report_invalid(topic, &invalid);
            tally.sent_invalid(topic.id(), invalid.count, invalid.first_reason.into());
        }
        count(&tally);
        match verdict.refusal {
            Some(refusal) => Err(Rejected::Invalid(refusal)),
            None => Ok(()),
        }
    }

    /// Judges a batch, and once more if it names a schema that only newer metadata may have. A
    /// producer can register a schema at another node and use it here a moment later.
    async fn judge_by_current_schemas(
        &self,
        metadata: Arc<Metadata>,
        topic: &TopicView,
        batch: &Bytes,
    ) -> Result<BatchValidation, Rejected> {
        let revision = metadata.schemas().revision();
        let verdict = self.validator.judge(metadata, topic, batch).await?;
        if !verdict.may_be_outdated {
            return Ok(verdict);
        }
        let current = match self.broker.raft.current().await {
            Ok(current) => current,
            // The batch is accepted either way, so it counts by what this node knows.
            Err(_) if verdict.refusal.is_none() => return Ok(verdict),
            Err(why) => {
                let now = self.broker.clock.uptime();
                if self.validator.log_limit.note(why.to_string(), now).is_some() {
                    let topic = &*topic.topic.name;
                    tracing::warn!(topic, %why, "schema ids cannot be checked; producers retry");
                }
                return Err(Rejected::Undecided);
            }
        };
        if current.schemas().revision() == revision {
            return Ok(verdict);
        }
        self.validator.judge(current, topic, batch).await
    }

    /// Counts invalid records for the metrics, and logs them once a minute for each topic.
    fn report_invalid(&self, topic: &TopicView, invalid: &InvalidRecords) {
        let name = &*topic.topic.name;
        self.validator.invalid_records.fetch_add(invalid.count, Ordering::Relaxed);
        let now = self.broker.clock.uptime();
        if let Some(batches) = self.validator.log_limit.note(name.to_owned(), now) {
            tracing::warn!(
                topic = name,
                why = invalid.first_reason,
                batches,
                "records fail the schema validation; walrusctl topic describe names their clients"
            );
        }
    }
}

/// Whether every batch of the topic is validated.
pub(crate) fn is_on(topic: &TopicView) -> bool {
    validations(topic).iter().any(|(_, validation)| validation.counts() > Depth::Nothing)
        && !is_mirror(topic)
}

/// A mirror is never validated, because its source decides which records it has.
fn is_mirror(topic: &TopicView) -> bool {
    topic.topic.mirrored_by().is_some()
}

/// A compressed batch is costly to sample, so that is done only for a topic with its own subject.
fn is_worth_sampling(schemas: &Schemas, topic: &TopicView, batch: &[u8]) -> bool {
    if schemas.versions().is_empty() {
        return false;
    }
    if !is_compressed(batch) {
        return true;
    }
    let subject = format!("{}-value", topic.topic.name);
    !SubjectName::new(schemas, &subject).homes().is_empty()
}

/// Whether payloads are checked, or subjects are named after the type of the record.
fn needs_parsed_schemas(topic: &TopicView) -> bool {
    validations(topic).iter().any(|(_, validation)| {
        validation.counts() == Depth::Payload || validation.record_prefix("").is_some()
    })
}

fn is_compressed(batch: &[u8]) -> bool {
    BatchHeader::parse_prefix(batch).is_ok_and(|header| header.codec() != Ok(Codec::None))
}
