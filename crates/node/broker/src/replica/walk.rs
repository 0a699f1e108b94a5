//! Adds the batches of a damaged segment to a producer state, and passes each damaged part as if it
//! were a gap.
//!
//! The outcomes of the transactions that are open at a damaged part come from the state that was saved
//! at the segment's end. If there is none, the coordinators are asked.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use walrus_metadata::Gap;
use walrus_replication::{DividedTransaction, ProducerTable, Transactions};
use walrus_storage::segment::{CHUNK_BYTES_MAX, DamagedPart, ReadError, Segment};
use walrus_types::{Offset, ProducerId, batch, marker::Ending};

use super::{
    Replicas,
    jobs::blocking,
    lost_markers::{self, Interrupted},
    read::read_failure,
    table::feed,
};
use crate::peer::PeerError;

/// The size of a batch with a marker.
const MARKER_BYTES: u64 = 78;
/// The timestamp delta that Kafka's compaction gives a marker makes it longer by this much at most.
const MIRRORED_MARKER_EXTRA_BYTES: u64 = 9;

/// A walk through one segment.
pub(super) struct Walk<'a> {
    replicas: &'a Replicas,
    segment: Arc<Segment>,
    table: ProducerTable,
    /// The transactions at the end of the segment, if they were saved.
    stored: Option<Transactions>,
    /// The first offsets of the transactions that have [joined](Interrupted::joins_the_next) another.
    joined: BTreeSet<Offset>,
}

/// A damaged part that a walk has passed.
#[derive(Debug)]
pub(super) struct Passed {
    pub(super) gap: Gap,
    /// The transactions whose marker in the gap is by the word of the coordinators.
    pub(super) asked: Vec<DividedTransaction>,
}

impl<'a> Walk<'a> {
    /// `table` is the state before the segment.
    pub(super) fn new(
        replicas: &'a Replicas,
        segment: Arc<Segment>,
        mut table: ProducerTable,
        stored: Option<Transactions>,
    ) -> Self {
        table.begin_segment(segment.id().base);
        Self { replicas, segment, table, stored, joined: BTreeSet::new() }
    }

    pub(super) const fn offset(&self) -> Offset {
        self.table.end()
    }

    pub(super) fn into_table(mut self) -> ProducerTable {
        self.table.all_committed();
        self.table
    }

    /// Adds the intact batches before `end`.
    pub(super) async fn read_to(&mut self, end: Offset) -> Result<(), PeerError> {
        let segment = Arc::clone(&self.segment);
        let mut table = std::mem::take(&mut self.table);
        let fed = blocking(move || feed(&mut table, &segment, end, end).map(|()| table));
        self.table = fed.await?.map_err(read_failure)?;
        if self.offset() != end {
            return Err(PeerError::Failed(format!("its batches end at {}", self.offset())));
        }
        Ok(())
    }

    /// Adds batches from elsewhere, as far as they are intact, continue the log and end by `end`.
    pub(super) fn add(&mut self, batches: &[u8], end: Offset) {
        for (header, batch) in batch::batches(batches).flatten() {
            let fits = header.base_offset == self.offset()
                && header.base_offset < header.end()
                && header.end() <= end;
            if !fits || batch::check_crc(batch).is_err() {
                return;
            }
            self.table.appended(&header);
        }
    }

    /// Passes the rest of a damaged part, which the walk has reached.
    pub(super) async fn pass(&mut self, part: DamagedPart) -> Result<Passed, PeerError> {
        let offsets = self.offset()..part.to.offset;
        let mut interrupted = Vec::new();
        let mut aborts = Vec::new();
        if self.replicas.may_have_marker(&self.segment, part).await? {
            interrupted = self.interrupted(&offsets).await?;
            if let Some(stored) = &self.stored {
                aborts = lost_markers::stored_aborts(stored, &offsets);
            }
        }
        let gap = lost_markers::gap(offsets, &interrupted, aborts);
        let mut asked = Vec::new();
        for open in &interrupted {
            let is_asked = self.stored.is_none() || self.joined.contains(&open.transaction.first);
            if is_asked && open.ending.is_some() && open.ending != open.next_marker {
                asked.push(open.transaction);
            }
            if open.joins_the_next(&gap) {
                self.joined.insert(open.transaction.first);
            }
        }
        let id = self.segment.id();
        self.add(&gap.batches(id.epoch, self.replicas.max_timestamp_of(id)), gap.to);
        assert_eq!(self.offset(), gap.to, "the batches of a gap take all its offsets");
        Ok(Passed { gap, asked })
    }

    async fn interrupted(&self, offsets: &Range<Offset>) -> Result<Vec<Interrupted>, PeerError> {
        let open = self.table.transactions().open_before(offsets.start);
        if open.is_empty() {
            return Ok(Vec::new());
        }
        let endings = self.endings(&open).await?;
        let segment = Arc::clone(&self.segment);
        let producers = open.iter().map(|transaction| transaction.producer.id).collect();
        let from = offsets.end;
        let found = blocking(move || next_markers(&segment, from, &producers));
        let next_markers = found.await?.map_err(read_failure)?;
        let mut interrupted = Vec::new();
        for (transaction, ending) in open.into_iter().zip(endings) {
            // The outcome of its first records says nothing about those that have joined it.
            let has_joined = self.joined.contains(&transaction.first);
            let next_marker = next_markers.get(&transaction.producer.id).copied();
            let ending = if has_joined { Some(Ending::Abort) } else { ending };
            interrupted.push(Interrupted { transaction, ending, next_marker });
        }
        Ok(interrupted)
    }

    async fn endings(&self, open: &[DividedTransaction]) -> Result<Vec<Option<Ending>>, PeerError> {
        if let Some(stored) = &self.stored {
            let commit = |open| lost_markers::is_committed(stored, open).then_some(Ending::Commit);
            return Ok(open.iter().map(commit).collect());
        }
        let coordinators = self.replicas.coordinators.get().and_then(std::sync::Weak::upgrade);
        let coordinators =
            coordinators.ok_or_else(|| PeerError::not_ready("this broker is starting"))?;
        let endings = coordinators.endings(self.segment.id().partition, open.to_vec()).await;
        endings.map_err(|why| {
            PeerError::NotReady(format!("a transaction is open at damaged records: {why}"))
        })
    }
}

impl Replicas {
    /// A single batch of another size than a marker cannot have ended a transaction.
    pub(super) async fn may_have_marker(
        &self,
        segment: &Arc<Segment>,
        part: DamagedPart,
    ) -> Result<bool, PeerError> {
        let bytes = part.to.position.saturating_sub(part.from.position);
        let is_linked =
            self.chain(segment.id().partition).is_some_and(|chain| chain.linked().is_some());
        let marker_bytes_max =
            MARKER_BYTES + if is_linked { MIRRORED_MARKER_EXTRA_BYTES } else { 0 };
        if bytes < MARKER_BYTES {
            return Ok(false);
        }
        if part.to.offset.since(part.from.offset) == 1 {
            return Ok(bytes <= marker_bytes_max);
        }
        let segment = Arc::clone(segment);
        Ok(!blocking(move || segment.is_one_batch(part)).await?)
    }
}

/// The first marker of each of the `producers` from `from` on, up to the next damage. Blocks on the
/// disk.
fn next_markers(
    segment: &Segment,
    mut from: Offset,
    producers: &BTreeSet<ProducerId>,
) -> Result<BTreeMap<ProducerId, Ending>, ReadError> {
    let mut found = BTreeMap::new();
    while found.len() < producers.len() {
        let chunk = match segment.read(from, Offset(i64::MAX), CHUNK_BYTES_MAX) {
            Ok(chunk) if chunk.total > 0 => chunk,
            Ok(_) | Err(ReadError::Damaged { .. }) => break,
            Err(why) => return Err(why),
        };
        for (header, _) in chunk.bytes.iter().flat_map(|bytes| batch::batches(bytes)).flatten() {
            if let Some(marker) = header.marker
                && producers.contains(&header.producer_id)
            {
                found.entry(header.producer_id).or_insert(marker.ending);
            }
        }
        from = chunk.next;
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use walrus_types::{
        TimestampMs,
        marker::{self, Marker, Producer},
    };

    use super::*;

    #[test]
    fn damage_of_the_size_of_a_marker_may_have_been_one() {
        let marker = Marker { ending: Ending::Abort, coordinator_epoch: i32::MAX };
        let built = marker::build(Producer::new(5, 2), marker, TimestampMs(9));
        assert_eq!(built.len() as u64, MARKER_BYTES);
    }
}
