//! Checks the records of producers against the schema registry, in topics that ask for it. In the
//! others it only looks at a record now and then, to show which schemas are in use.

mod cache;
mod walk;

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use bytes::Bytes;
use tokio::{sync::Semaphore, task::spawn_blocking};
use walrus_broker::TopicView;
use walrus_config::topic::validation::Depth;
use walrus_metadata::Metadata;
use walrus_types::batch::{BatchHeader, Codec};
use walrus_wire::kafka_protocol::error::ResponseError;

use self::{
    cache::Cache,
    walk::{Verdict, parts, walk},
};
use crate::{Frontend, Refusal, log_limit::LogLimit, net::tally::Tally};

/// Batches that are decompressed or decoded at once.
static WALKS: Semaphore = Semaphore::const_new(4);

#[derive(Debug, Default)]
pub struct Validator {
    cache: Arc<Cache>,
    invalid: AtomicU64,
    logged: LogLimit,
}

/// Why a batch is not appended.
pub(crate) enum Rejected {
    Invalid(Refusal),
    /// It names a schema that this node lacks, and the node cannot tell whether others have it.
    Undecided,
}

impl Validator {
    /// Records that have failed since the start.
    pub fn invalid(&self) -> u64 {
        self.invalid.load(Ordering::Relaxed)
    }

    async fn walk(
        &self,
        metadata: Arc<Metadata>,
        topic: &TopicView,
        batch: &Bytes,
    ) -> Result<Verdict, Rejected> {
        let parses = parts(topic)
            .iter()
            .any(|(_, it)| it.counts() == Depth::Payload || it.record_prefix("").is_some());
        if !parses && !is_compressed(batch) {
            return Ok(walk(metadata.schemas(), &self.cache, topic, batch));
        }
        // No producer waits in line for a sample.
        let permit =
            if is_on(topic) { WALKS.acquire().await.ok() } else { WALKS.try_acquire().ok() };
        let Some(_permit) = permit else { return Ok(Verdict::default()) };
        let cache = Arc::clone(&self.cache);
        let topic = topic.clone();
        let batch = batch.clone();
        let walked = spawn_blocking(move || walk(metadata.schemas(), &cache, &topic, &batch)).await;
        walked.map_err(|why| {
            Rejected::Invalid(Refusal::new(ResponseError::UnknownServerError, why.to_string()))
        })
    }
}

/// The source decides what a mirror has.
pub(crate) fn is_on(topic: &TopicView) -> bool {
    parts(topic).iter().any(|(_, it)| it.counts() > Depth::Nothing)
        && topic.topic.mirrored_by().is_none()
}

fn is_compressed(batch: &[u8]) -> bool {
    BatchHeader::parse_prefix(batch).is_ok_and(|it| it.codec() != Ok(Codec::None))
}

impl Frontend {
    /// `count` gets what the client has sent.
    pub(crate) async fn validate(
        &self,
        topic: &TopicView,
        batch: &Bytes,
        count: impl FnOnce(&Tally),
    ) -> Result<(), Rejected> {
        let validator = &self.validator;
        let metadata = self.broker.metadata();
        let name = &*topic.topic.name;
        let schemas = metadata.schemas();
        let has_subject = || schemas.versions_of(&format!("{name}-value")).next().is_some();
        if topic.topic.mirrored_by().is_some()
            || !is_on(topic)
                && (schemas.versions().is_empty() || is_compressed(batch) && !has_subject())
        {
            return Ok(());
        }
        let seen = schemas.revision();
        let mut verdict = validator.walk(metadata, topic, batch).await?;
        if verdict.may_be_outdated {
            match self.broker.raft.current().await {
                Ok(newer) if newer.schemas().revision() != seen => {
                    verdict = validator.walk(newer, topic, batch).await?;
                }
                Ok(_) => {}
                Err(why) if verdict.refusal.is_some() => {
                    if validator.logged.note(why.to_string(), self.broker.clock.uptime()).is_some()
                    {
                        tracing::warn!(topic = name, %why, "schema ids cannot be checked; producers retry");
                    }
                    return Err(Rejected::Undecided);
                }
                // Nothing is refused, so the batch counts by what this node knows.
                Err(_) => {}
            }
        }
        let mut tally = Tally::default();
        tally.used(verdict.used.into_iter().map(|(part, id)| (topic.id(), part, id)));
        if let Some((records, why)) = verdict.invalid {
            validator.invalid.fetch_add(records, Ordering::Relaxed);
            if let Some(batches) =
                validator.logged.note(name.to_owned(), self.broker.clock.uptime())
            {
                tracing::warn!(
                    topic = name,
                    why,
                    batches,
                    "records fail the schema validation; walrusctl topic describe names their clients"
                );
            }
            tally.sent_invalid(topic.id(), records, why.into());
        }
        count(&tally);
        verdict.refusal.map_or(Ok(()), |it| Err(Rejected::Invalid(it)))
    }
}
