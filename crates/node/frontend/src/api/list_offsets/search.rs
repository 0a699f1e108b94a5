//! Finds records by timestamp: first the segment, by its greatest timestamp, then the batch, by the
//! segment's index, then the record.
//!
//! Producers write the headers of batches. If a header claims a later timestamp than its records
//! have, the search continues with the next batch. If records cannot be read, the first offset of
//! their batch is returned, so that a consumer that starts there misses nothing. A segment that
//! only other nodes have, or that is damaged here, is read batch by batch, as a fetch reads it.

use std::sync::Arc;

use tracing::debug;
use walrus_broker::partition::read::{FetchFailure, ReadSource, holders, segment_id};
use walrus_metadata::{Chain, Segment as Link};
use walrus_storage::{
    segment::{Chunk, Purpose, ReadError},
    store::Stores,
};
use walrus_types::{Offset, TimestampMs, TopicPartition, batch, batch::BatchHeader};
use walrus_wire::records::{Record, Records, RecordsError};

/// Most searches at once on a node, because each may hold a decompressed batch in memory.
pub(crate) const SEARCHES_MAX: usize = 4;
/// Bytes per read while all batches are searched.
const CHUNK_BYTES: usize = 1 << 20;
/// Most bytes of the decompressed records of a batch. For a larger batch the first offset is
/// returned. Together with [`SEARCHES_MAX`] it limits the memory of all searches.
const INFLATED_BYTES_MAX: usize = 32 << 20;

/// Offset and timestamp of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FoundOffset {
    pub(super) offset: Offset,
    pub(super) timestamp: TimestampMs,
}

impl FoundOffset {
    /// An offset without a timestamp.
    pub(super) const fn untimed(offset: Offset) -> Self {
        Self { offset, timestamp: TimestampMs::NONE }
    }
}

/// Reads this many bytes of a segment from an offset on, from any node that has them. It blocks.
pub(super) type Read =
    Box<dyn Fn(&ReadSource, Offset, usize) -> Result<Chunk, FetchFailure> + Send>;

/// The offset at which a search for a timestamp can begin in a segment that is elsewhere. It blocks.
pub(super) type SearchStart =
    Box<dyn Fn(&ReadSource, TimestampMs) -> Result<Offset, FetchFailure> + Send>;

/// The part of a partition that clients can read.
pub(super) struct Log {
    pub(super) store: Stores,
    pub(super) id: TopicPartition,
    pub(super) chain: Arc<Chain>,
    /// The log start offset.
    pub(super) start: Offset,
    /// The high watermark.
    pub(super) end: Offset,
    pub(super) read: Read,
    pub(super) search_start: SearchStart,
}

impl Log {
    /// The first record with the timestamp `at` or a later one.
    pub(super) fn first_at(&self, at: TimestampMs) -> Result<Option<FoundOffset>, FetchFailure> {
        for link in self.chain.chain() {
            let old = matches!(link, Link::Sealed(_, sealed) if sealed.max_timestamp < at);
            if old || link.key().base >= self.end {
                continue;
            }
            let found = self.first_in(link, at)?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    fn first_in(
        &self,
        link: Link<'_>,
        at: TimestampMs,
    ) -> Result<Option<FoundOffset>, FetchFailure> {
        let (place, from) = self.open(link);
        let mut next = from;
        if let Some(indexed) = look_here(&place, || place.segment.find_timestamp(at, place.end)) {
            let Some(batch) = indexed else { return Ok(None) };
            let header = header(&batch)?;
            let found =
                if header.end() > from { first_of(&batch, &header, from, at) } else { None };
            if found.is_some() {
                return Ok(found);
            }
            // The batch lies below the log start, or has no such record: search those after it.
            next = from.max(header.end());
        } else {
            next = next.max((self.search_start)(&place, at)?);
        }
        let mut found = None;
        self.walk(&place, next, &mut |header, batch| {
            if header.max_timestamp >= at {
                found = first_of(batch, header, from, at);
            }
            found.is_none()
        })?;
        Ok(found)
    }

    /// The first of the records with the greatest timestamp.
    pub(super) fn youngest(&self) -> Result<Option<FoundOffset>, FetchFailure> {
        // In the segment that contains the log start, the greatest timestamp may belong to a
        // deleted record. So its records are read, if it can have the result at all.
        let mut whole = Vec::new();
        let mut cut = None;
        for link in self.chain.chain() {
            let Some(youngest) = self.youngest_claimed(link)? else { continue };
            if link.key().base < self.start {
                cut = Some((youngest, link));
            } else {
                whole.push((youngest, link));
            }
        }
        // The sort is stable, so the first of equal timestamps wins. A claimed timestamp may be
        // greater than those of the records.
        whole.sort_by_key(|(claimed, _)| std::cmp::Reverse(*claimed));
        let mut kept: Option<FoundOffset> = None;
        for (claimed, link) in whole {
            if kept.is_some_and(|kept| kept.timestamp >= claimed) {
                break;
            }
            let found = self.youngest_whole(link)?;
            kept = match (kept, found) {
                (Some(kept), Some(found)) if found.timestamp <= kept.timestamp => Some(kept),
                (kept, found) => found.or(kept),
            };
        }
        let Some((claimed, link)) = cut else { return Ok(kept) };
        if kept.is_some_and(|kept| kept.timestamp > claimed) {
            return Ok(kept);
        }
        let read = self.youngest_read(link)?;
        Ok(match (read, kept) {
            // The first of equal timestamps wins, and this segment is the first of the chain.
            (Some(read), Some(kept)) if kept.timestamp > read.timestamp => Some(kept),
            (read, kept) => read.or(kept),
        })
    }

    /// The greatest timestamp in the batch headers of a segment.
    fn youngest_claimed(&self, link: Link<'_>) -> Result<Option<TimestampMs>, FetchFailure> {
        let claimed = match link {
            Link::Sealed(_, sealed) => Some(sealed.max_timestamp),
            Link::Open(open) if open.key.base >= self.end => None,
            Link::Open(_) => {
                let (place, _) = self.open(link);
                place.segment.max_timestamp(place.end)?.map(|(claimed, _batch)| claimed)
            }
        };
        // Records without a timestamp cannot be the result.
        Ok(claimed.filter(|claimed| *claimed > TimestampMs::NONE))
    }

    fn youngest_whole(&self, link: Link<'_>) -> Result<Option<FoundOffset>, FetchFailure> {
        let (place, from) = self.open(link);
        let Some(indexed) = look_here(&place, || place.segment.max_timestamp(place.end)) else {
            return self.youngest_read(link);
        };
        let Some((_, batch)) = indexed else { return Ok(None) };
        Ok(youngest_of(&batch, &header(&batch)?, from))
    }

    /// A segment with the first offset that clients can read.
    fn open(&self, link: Link<'_>) -> (ReadSource, Offset) {
        let segment = self.store.segment_for(segment_id(self.id, link), Purpose::Lookup, None);
        let end = link.end().unwrap_or(self.end).min(self.end);
        (
            ReadSource { segment, end, holders: holders(&self.chain, link) },
            self.start.max(link.key().base),
        )
    }

    /// The record of a segment with the greatest timestamp, found by reading every batch.
    fn youngest_read(&self, link: Link<'_>) -> Result<Option<FoundOffset>, FetchFailure> {
        // The manifests lead to it, unless it is deleted or its timestamp was implausible.
        if let Link::Sealed(_, sealed) = link
            && sealed.is_folded()
            && let Some(found) = self.first_in(link, sealed.max_timestamp)?
        {
            return Ok(Some(found));
        }
        let (place, from) = self.open(link);
        let mut best = None::<FoundOffset>;
        self.walk(&place, from, &mut |header, batch| {
            if best.is_none_or(|best| header.max_timestamp > best.timestamp)
                && let Some(found) = youngest_of(batch, header, from)
                && best.is_none_or(|best| found.timestamp > best.timestamp)
                && found.timestamp > TimestampMs::NONE
            {
                best = Some(found);
            }
            true
        })?;
        Ok(best)
    }

    /// Calls `each` for the batches from `from` on in order, until it returns false.
    fn walk(
        &self,
        place: &ReadSource,
        mut from: Offset,
        each: &mut dyn FnMut(&BatchHeader, &[u8]) -> bool,
    ) -> Result<(), FetchFailure> {
        while from < place.end {
            let chunk = (self.read)(place, from, CHUNK_BYTES)?;
            if chunk.next <= from {
                break;
            }
            for bytes in &chunk.bytes {
                for item in batch::batches(bytes) {
                    let (header, batch) =
                        item.map_err(|why| FetchFailure::Damaged(why.to_string().into()))?;
                    if !each(&header, batch) {
                        return Ok(());
                    }
                }
            }
            from = chunk.next;
        }
        Ok(())
    }
}

/// The result of `look` in this node's copy of a segment; `None` if that is incomplete or cannot be
/// read. The caller then reads the batches, and gets the error if no other copy has them either.
fn look_here<T>(place: &ReadSource, look: impl FnOnce() -> Result<T, ReadError>) -> Option<T> {
    if !matches!(is_here(place), Ok(true)) {
        return None;
    }
    look().inspect_err(|why| debug!(%why, "cannot search a segment on this disk")).ok()
}

/// Whether this node has the segment up to its last batch.
fn is_here(place: &ReadSource) -> Result<bool, FetchFailure> {
    Ok(place.end <= place.segment.id().base || place.read(Offset(place.end.0 - 1), 1)?.total > 0)
}

fn header(batch: &[u8]) -> Result<BatchHeader, FetchFailure> {
    BatchHeader::parse(batch).map_err(|why| FetchFailure::Damaged(why.to_string().into()))
}

/// The first record of a batch at or after offset `from` with the timestamp `at` or a later one.
fn first_of(
    batch: &[u8],
    header: &BatchHeader,
    from: Offset,
    at: TimestampMs,
) -> Option<FoundOffset> {
    let mut first = None;
    let read = each_record(batch, from, |record| {
        if record.timestamp >= at {
            first = Some(FoundOffset { offset: record.offset, timestamp: record.timestamp });
        }
        first.is_none()
    });
    if read { first } else { Some(unreadable(header, from)) }
}

/// The record of a batch with the greatest timestamp at or after offset `from`.
fn youngest_of(batch: &[u8], header: &BatchHeader, from: Offset) -> Option<FoundOffset> {
    let mut best: Option<FoundOffset> = None;
    let read = each_record(batch, from, |record| {
        if best.is_none_or(|best| record.timestamp > best.timestamp) {
            best = Some(FoundOffset { offset: record.offset, timestamp: record.timestamp });
        }
        true
    });
    if read { best } else { Some(unreadable(header, from)) }
}

fn unreadable(header: &BatchHeader, from: Offset) -> FoundOffset {
    FoundOffset { offset: header.base_offset.max(from), timestamp: header.max_timestamp }
}

/// Calls `each` for the records at or after offset `from`, until it returns false. Returns false if
/// the records cannot be read.
fn each_record(batch: &[u8], from: Offset, mut each: impl FnMut(&Record<'_>) -> bool) -> bool {
    let mut walk = || -> Result<(), RecordsError> {
        let records = Records::decode(batch, INFLATED_BYTES_MAX)?;
        for record in &records {
            let record = record?;
            if record.offset >= from && !each(&record) {
                break;
            }
        }
        Ok(())
    };
    let walked = walk();
    if let Err(why) = &walked {
        debug!(%why, "a batch's records cannot be read");
    }
    walked.is_ok()
}

#[cfg(test)]
mod tests;
