//! Finds the bytes for a fetch: the metadata names the segment, the store reads it.

use std::sync::Arc;

use walrus_host::spawn_blocking;
use walrus_metadata::{Chain, ReplicaId, Segment as Link};
use walrus_storage::{
    segment::{Chunk, Held, HeldFor, Purpose, ReadError},
    store::Stores,
};
use walrus_types::{Epoch, Offset, SegmentId, TopicPartition, planted};

use super::{Marks, registry::Unavailable};

/// Why a fetch returns no records of a partition.
#[derive(Debug, Clone, thiserror::Error)]
pub enum FetchFailure {
    /// Before the log start offset or past the log end.
    #[error("offset {given} is out of range: the log has {log_start} to {end}")]
    OutOfRange {
        /// The requested offset.
        given: Offset,
        log_start: Offset,
        /// The greatest valid offset.
        end: Offset,
    },
    /// The leader changed since the client's epoch, or records were lost: the client must refresh
    /// its metadata.
    #[error("leader epoch {given} is fenced: the current leader epoch is {current}")]
    EpochFenced {
        /// The client's epoch.
        given: i32,
        current: Epoch,
    },
    /// The client knows a newer epoch than this broker.
    #[error("unknown leader epoch {given}: the newest epoch that this broker knows is {current}")]
    EpochUnknown {
        /// The client's epoch.
        given: i32,
        current: Epoch,
    },
    /// A checksum on disk does not match.
    #[error("{0}")]
    Damaged(Arc<str>),
    #[error("{0}")]
    Storage(Arc<str>),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

/// A segment with the requested offset, and the end of what may be read from it.
#[derive(Debug, Clone)]
pub struct ReadSource {
    pub segment: Held,
    /// The end of the segment or the high watermark, whichever is lower.
    pub end: Offset,
    /// The replicas of an open segment, or the members of a sealed one.
    pub holders: Arc<[ReplicaId]>,
}

/// Finds the segment with offset `from` and keeps it open for `whose`. Returns `None` when there
/// are no committed records at `from`. `marks` must be read before `chain`: the chain then has all
/// segments below the high watermark.
///
/// # Errors
/// [`FetchFailure::OutOfRange`].
pub fn locate(
    store: &Stores,
    chain: &Chain,
    partition: TopicPartition,
    marks: Marks,
    from: Offset,
    whose: &HeldFor,
) -> Result<Option<ReadSource>, FetchFailure> {
    if chain.is_reopened_since(marks.epoch) {
        return Err(Unavailable::NotLeader.into());
    }
    let log_start = chain.log_start().max(marks.log_start);
    // A consumer that comes from the source may be ahead of the mirror.
    if from < log_start || (from > marks.log_end && !chain.is_mirror()) {
        return Err(FetchFailure::OutOfRange { given: from, log_start, end: marks.log_end });
    }
    if from >= marks.high_watermark {
        return Ok(None);
    }
    let link = chain.segment_at(from).ok_or(FetchFailure::OutOfRange {
        given: from,
        log_start,
        end: marks.log_end,
    })?;
    let id = segment_id(partition, link);
    let end = link.end().unwrap_or(marks.high_watermark).min(marks.high_watermark);
    let holders = holders(chain, link);
    let segment = store.segment_for(id, Purpose::Read, Some(Arc::clone(whose)));
    Ok(Some(ReadSource { segment, end, holders }))
}

/// The nodes that may have the records of a segment, for [`ReadSource::holders`].
pub fn holders(chain: &Chain, link: Link<'_>) -> Arc<[ReplicaId]> {
    match link {
        Link::Open(_) if planted::is("open-damage-stops-readers") => Arc::default(),
        Link::Open(open) => Arc::clone(&open.replicas),
        Link::Sealed(key, _) => chain.members(key).into(),
    }
}

pub fn segment_id(partition: TopicPartition, link: Link<'_>) -> SegmentId {
    link.key().of(partition)
}

impl ReadSource {
    /// Reads from memory; `None` when the disk is needed.
    pub fn try_read(&self, from: Offset, bytes_max: usize) -> Result<Option<Chunk>, FetchFailure> {
        self.segment.try_read(from, self.end, bytes_max).map_err(FetchFailure::from)
    }

    /// Reads, and may block on the disk.
    pub fn read(&self, from: Offset, bytes_max: usize) -> Result<Chunk, FetchFailure> {
        self.segment.read(from, self.end, bytes_max).map_err(FetchFailure::from)
    }

    /// Reads from memory if possible, otherwise on a blocking thread.
    pub async fn read_async(&self, from: Offset, bytes_max: usize) -> Result<Chunk, FetchFailure> {
        if let Some(chunk) = self.try_read(from, bytes_max)? {
            return Ok(chunk);
        }
        let place = self.clone();
        blocking(move || place.read(from, bytes_max)).await
    }
}

/// Runs `work` on a blocking thread.
///
/// # Errors
/// Those of `work`, or [`FetchFailure::Storage`] during shutdown.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, FetchFailure> + Send + 'static,
) -> Result<T, FetchFailure> {
    match spawn_blocking(work).await {
        Ok(outcome) => outcome,
        Err(stopped) => Err(FetchFailure::Storage(stopped.to_string().into())),
    }
}

impl From<ReadError> for FetchFailure {
    fn from(error: ReadError) -> Self {
        let text: Arc<str> = error.to_string().into();
        match error {
            ReadError::Damaged { .. } => {
                walrus_types::rare::Branch::FetchFindsDamage.reached();
                // A consumer repeats its fetch without end. The scrubber reports the damage once.
                tracing::debug!(why = %text, "corrupt data on disk; it is not served to consumers");
                Self::Damaged(text)
            }
            ReadError::Below { .. } | ReadError::Pruned(_) | ReadError::Io { .. } => {
                Self::Storage(text)
            }
        }
    }
}
