//! The first pass: finds the newest record of every key.
//!
//! Keys are compared by a hash of 128 bits under a random key of this run, so that nobody can craft
//! two keys of which one would delete the other.
//!
//! A marker has no key that could replace it. It stays as long as a tombstone at its offset would.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher as _, Hasher as _, RandomState},
    ops::Range,
};

use walrus_types::{
    Offset, ProducerId, batch, batch::BatchHeader, limits::INFLATED_BYTES_MAX, planted,
};
use walrus_wire::records::Records;

use crate::{
    error::CompactionError,
    plan::CompactionPlan,
    sort::{NewScratch, Sorter},
    survivors::Survivors,
};

/// What an entry says about its record, in the two lowest bits.
const VALUE: u64 = 0;
/// A tombstone that an earlier run has kept, and that stays.
const OLD_TOMBSTONE: u64 = 1;
const NEW_TOMBSTONE: u64 = 2;
/// A tombstone whose time is over.
const EXPIRED: u64 = 3;

/// What the first pass has counted in one segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Counted {
    /// The numbers of its records.
    pub records: Range<u64>,
    /// Whether it has transactional batches or markers.
    pub has_transactions: bool,
}

/// The result of the first pass.
#[derive(Debug)]
pub struct Marked {
    pub survivors: Survivors,
    /// For each segment that was read.
    pub segments: Vec<Counted>,
    /// Whether tombstones or markers stay that no earlier run has seen.
    pub has_new_tombstones: bool,
}

#[derive(Debug)]
pub struct Marking {
    log_start: Offset,
    cleaned_to: Offset,
    tombstones_expired_to: Offset,
    keeps_markers: bool,
    /// The markers that stay. The other survivors are known only when all keys are sorted.
    survivors: Survivors,
    has_new_markers: bool,
    hashers: [RandomState; 2],
    sorter: Sorter,
    segments: Vec<Counted>,
    /// The aborted transactions of the current segment: the marker by producer and first offset.
    aborted: BTreeMap<(ProducerId, Offset), Offset>,
}

impl Marking {
    /// Uses `memory_bytes` for keys, and scratch files if there are more.
    #[must_use]
    pub fn new(plan: &CompactionPlan, memory_bytes: usize, new_scratch: NewScratch) -> Self {
        Self {
            log_start: plan.log_start,
            cleaned_to: plan.before.to,
            tombstones_expired_to: plan.tombstones_expired_to,
            keeps_markers: plan.keeps_markers,
            survivors: Survivors::none_of(0),
            has_new_markers: false,
            hashers: [RandomState::new(), RandomState::new()],
            sorter: Sorter::new(memory_bytes, new_scratch),
            segments: Vec::new(),
            aborted: BTreeMap::new(),
        }
    }

    /// The number of records so far.
    #[must_use]
    pub fn records(&self) -> u64 {
        self.segments.last().map_or(0, |last| last.records.end)
    }

    /// The next segment begins. `aborted` has producer, first offset and marker of each aborted
    /// transaction with records in it.
    pub fn begin_segment(&mut self, aborted: impl Iterator<Item = (ProducerId, Offset, Offset)>) {
        let first = self.records();
        self.segments.push(Counted { records: first..first, has_transactions: false });
        self.aborted =
            aborted.map(|(producer, first, marker)| ((producer, first), marker)).collect();
    }

    /// Reads the next whole batches of the segment.
    ///
    /// # Errors
    /// [`CompactionError`].
    ///
    /// # Panics
    /// Before [`Marking::begin_segment`].
    pub fn read(&mut self, batches: &[u8]) -> Result<(), CompactionError> {
        for batch in batch::batches(batches) {
            let (header, batch) = batch?;
            let segment = self.segments.last_mut().expect("a segment has begun");
            let first = segment.records.end;
            segment.records.end += u64::try_from(header.record_count).unwrap_or(0);
            segment.has_transactions |= header.is_transactional();
            if header.end() <= self.log_start {
                continue;
            }
            if header.is_control() {
                self.read_control(&header, first);
            } else if !self.is_aborted(&header) {
                self.read_records(batch, &header, first)?;
            }
        }
        Ok(())
    }

    /// A mirror also has control batches that Kafka's compaction has emptied. They end no
    /// transaction, so they are removed.
    fn read_control(&mut self, header: &BatchHeader, number: u64) {
        let is_marker = header.marker.is_some() && header.record_count == 1;
        let is_expired =
            header.base_offset < self.tombstones_expired_to || planted::is("marker-removed-early");
        if is_marker && self.keeps_markers && !is_expired {
            self.survivors.grow_to(number + 1);
            self.survivors.keep(number);
            self.has_new_markers |= header.base_offset >= self.cleaned_to;
        }
    }

    fn is_aborted(&self, header: &BatchHeader) -> bool {
        let producer = header.producer_id;
        let at = header.base_offset;
        let latest = self.aborted.range((producer, Offset(i64::MIN))..=(producer, at)).next_back();
        header.is_transactional()
            && latest.is_some_and(|(_, marker)| at < *marker)
            && !planted::is("aborted-record-kept")
    }

    fn read_records(
        &mut self,
        batch: &[u8],
        header: &BatchHeader,
        first: u64,
    ) -> Result<(), CompactionError> {
        let undecodable = |why| CompactionError::Records(header.base_offset, why);
        let records = Records::decode(batch, INFLATED_BYTES_MAX).map_err(undecodable)?;
        let mut next = header.base_offset;
        for (number, record) in (first..).zip(&records) {
            let record = record.map_err(undecodable)?;
            if record.offset < std::mem::replace(&mut next, record.offset.plus(1)) {
                return Err(CompactionError::Unordered(header.base_offset));
            }
            if record.offset < self.log_start {
                continue;
            }
            // Records without a key are from before the topic was compacted. Kafka drops them too.
            let Some(key) = record.key else { continue };
            let kind = match record.value {
                Some(_) => VALUE,
                None if record.offset < self.tombstones_expired_to => EXPIRED,
                None if record.offset < self.cleaned_to => OLD_TOMBSTONE,
                None => NEW_TOMBSTONE,
            };
            let [high, low] = self.hashers.each_ref().map(|keys| {
                let mut hasher = keys.build_hasher();
                hasher.write(key);
                hasher.finish()
            });
            self.sorter.push([high, low, number << 2 | kind])?;
        }
        Ok(())
    }

    /// Decides which records stay.
    ///
    /// # Errors
    /// [`CompactionError::Scratch`].
    pub fn finish(self) -> Result<Marked, CompactionError> {
        let records = self.records();
        let mut survivors = self.survivors;
        survivors.grow_to(records);
        let mut has_new_tombstones = self.has_new_markers;
        self.sorter.finish(|newest| {
            has_new_tombstones |= newest & 3 == NEW_TOMBSTONE;
            if newest & 3 != EXPIRED {
                survivors.keep(newest >> 2);
            }
        })?;
        Ok(Marked { survivors, segments: self.segments, has_new_tombstones })
    }
}
