//! The transactions of one partition: which are open, which were aborted, and the last stable
//! offset that follows.
//!
//! Like the rest of the producer table this is a function of the log. A truncation may remove a
//! marker, which opens its transaction again, so a marker is remembered until it is committed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use walrus_types::{
    Offset, ProducerEpoch, ProducerId, TimestampMs,
    batch::BatchHeader,
    limits::PRODUCERS_PER_PARTITION_MAX,
    marker::{Ending, Marker, Producer},
    planted,
};

use super::SequenceError;

/// A transaction that has records in the partition and no marker yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenTransaction {
    /// The offset of its first record.
    pub first: Offset,
    pub epoch: ProducerEpoch,
    /// The greatest timestamp of its first batch.
    pub timestamp: TimestampMs,
}

/// A transaction that is open at a cut of the log, with what its marker needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DividedTransaction {
    pub producer: Producer,
    /// The offset of its first record.
    pub first: Offset,
    /// The least coordinator epoch that the partition accepts from this producer.
    pub coordinator_epoch: i32,
}

/// The newest marker of a producer. It fences older producer epochs and coordinator epochs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LastMarker {
    pub offset: Offset,
    pub epoch: ProducerEpoch,
    pub coordinator_epoch: i32,
    pub timestamp: TimestampMs,
}

/// A transaction whose records `read_committed` consumers skip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Aborted {
    pub producer: ProducerId,
    /// The offset of its first record. A transaction without records has that of its marker:
    /// librdkafka takes one entry from its list for every abort marker.
    pub first: Offset,
    /// The offset of its marker.
    pub marker: Offset,
    /// All transactions that end later begin at this offset or after it.
    pub(super) stable: Offset,
}

/// What a marker that is not committed yet has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Undo {
    producer: ProducerId,
    marker: Offset,
    open: Option<OpenTransaction>,
    last: Option<LastMarker>,
}

/// Invariants: `unstable` has the first offsets of `open` and of the transactions in `undo`; `undo`
/// and `aborted` are in the order of their markers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transactions {
    pub(super) open: BTreeMap<ProducerId, OpenTransaction>,
    pub(super) markers: BTreeMap<ProducerId, LastMarker>,
    /// Has every abort marker from `aborted_since` on.
    pub(super) aborted: Vec<Aborted>,
    pub(super) aborted_since: Offset,
    undo: VecDeque<Undo>,
    unstable: BTreeSet<Offset>,
}

impl Transactions {
    pub(super) const fn none() -> Self {
        Self {
            open: BTreeMap::new(),
            markers: BTreeMap::new(),
            aborted: Vec::new(),
            aborted_since: Offset::ZERO,
            undo: VecDeque::new(),
            unstable: BTreeSet::new(),
        }
    }

    /// Completes a decoded table, whose markers are all committed.
    pub(super) fn index_open(&mut self) {
        self.unstable = self.open.values().map(|open| open.first).collect();
    }

    /// Checks a batch or a marker against the producer's transaction and its last marker.
    pub(super) fn check(&self, header: &BatchHeader) -> Result<(), SequenceError> {
        let Producer { id, epoch: given } = header.producer();
        let open = self.open.get(&id);
        let last = self.markers.get(&id);
        let current = open.map(|open| open.epoch).max(last.map(|last| last.epoch));
        if let Some(current) = current.filter(|current| given < *current) {
            return Err(SequenceError::InvalidEpoch { given, current });
        }
        if let Some(marker) = header.marker
            && let Some(last) = last
            && marker.coordinator_epoch < last.coordinator_epoch
            && !planted::is("old-coordinator-accepted")
        {
            walrus_types::rare::Branch::MarkerOfOldCoordinator.reached();
            let given = marker.coordinator_epoch;
            let current = last.coordinator_epoch;
            return Err(SequenceError::CoordinatorFenced { given, current });
        }
        if open.is_some() && !header.is_transactional() {
            return Err(SequenceError::OutsideTransaction { producer: id });
        }
        Ok(())
    }

    /// Adds a transactional batch or a marker of the log.
    pub(super) fn appended(&mut self, header: &BatchHeader) {
        if let Some(marker) = header.marker {
            if header.producer() != Producer::ALL {
                return self.end(header, marker);
            }
            for (producer_id, open) in self.open.clone() {
                self.end(
                    &BatchHeader { producer_id, producer_epoch: open.epoch, ..*header },
                    marker,
                );
            }
            return;
        }
        // A mirror has batches that Kafka's compaction has emptied. No marker may follow them.
        if (header.is_control() || header.record_count == 0)
            && !planted::is("empty-batch-opens-transaction")
        {
            return;
        }
        let first = header.base_offset;
        let epoch = header.producer_epoch;
        self.open.entry(header.producer_id).or_insert_with(|| {
            self.unstable.insert(first);
            OpenTransaction { first, epoch, timestamp: header.max_timestamp }
        });
    }

    fn end(&mut self, header: &BatchHeader, marker: Marker) {
        let producer = header.producer_id;
        let offset = header.base_offset;
        let Marker { ending, coordinator_epoch } = marker;
        if !self.markers.contains_key(&producer) {
            self.make_room();
        }
        let epoch = header.producer_epoch;
        let timestamp = header.max_timestamp;
        let newest = LastMarker { offset, epoch, coordinator_epoch, timestamp };
        let open = self.open.remove(&producer);
        let last = self.markers.insert(producer, newest);
        self.undo.push_back(Undo { producer, marker: offset, open, last });
        if ending == Ending::Abort {
            let first = open.map_or(offset, |open| open.first);
            let stable = self.oldest_open().unwrap_or(offset);
            self.aborted.push(Aborted { producer, first, marker: offset, stable });
        }
    }

    /// At the limit, forgets the sixteenth of the producers whose markers are oldest.
    fn make_room(&mut self) {
        if self.markers.len() < PRODUCERS_PER_PARTITION_MAX {
            return;
        }
        let mut offsets: Vec<Offset> = self.markers.values().map(|last| last.offset).collect();
        let threshold = *offsets.select_nth_unstable(PRODUCERS_PER_PARTITION_MAX / 16).1;
        self.markers.retain(|_, last| last.offset > threshold);
    }

    /// The markers below `high_watermark` are final.
    pub(super) fn committed(&mut self, high_watermark: Offset) {
        while let Some(undo) = self.undo.pop_front_if(|undo| undo.marker < high_watermark) {
            if let Some(open) = undo.open {
                self.unstable.remove(&open.first);
            }
        }
    }

    /// Removes the batches and markers from `end` on.
    pub(super) fn undo_from(&mut self, end: Offset) {
        while let Some(undo) = self.undo.pop_back_if(|undo| undo.marker >= end) {
            walrus_types::rare::Branch::MarkerUndone.reached();
            restore(&mut self.open, undo.producer, undo.open);
            restore(&mut self.markers, undo.producer, undo.last);
        }
        self.aborted.truncate(self.aborted.partition_point(|aborted| aborted.marker < end));
        self.open.retain(|_, open| open.first < end);
        self.unstable.retain(|first| *first < end);
    }

    /// Forgets the producers without an open transaction whose last marker is committed and not
    /// newer than `quiet_since`.
    pub(super) fn expire(&mut self, quiet_since: TimestampMs, high_watermark: Offset) {
        self.markers.retain(|producer, last| {
            last.timestamp > quiet_since
                || last.offset >= high_watermark
                || self.open.contains_key(producer)
        });
    }

    /// Forgets the aborted transactions with markers before `base`. The state of their own segment
    /// has them.
    pub(super) fn forget_aborted_before(&mut self, base: Offset) {
        if !self.is_unused() {
            self.aborted = self.aborted.split_off(self.first_aborted_from(base));
            self.aborted_since = self.aborted_since.max(base);
        }
    }

    /// Whether nothing is known of any transaction.
    pub(super) fn is_unused(&self) -> bool {
        self.open.is_empty()
            && self.markers.is_empty()
            && self.aborted.is_empty()
            && self.aborted_since == Offset::ZERO
    }

    fn first_aborted_from(&self, from: Offset) -> usize {
        self.aborted.partition_point(|aborted| aborted.marker < from)
    }

    /// Everything below is committed and belongs to no undecided transaction.
    #[must_use]
    pub fn last_stable(&self, high_watermark: Offset) -> Offset {
        if planted::is("open-transaction-served") {
            return high_watermark;
        }
        self.unstable.first().map_or(high_watermark, |first| high_watermark.min(*first))
    }

    /// The first offset of the oldest open transaction.
    #[must_use]
    pub fn oldest_open(&self) -> Option<Offset> {
        self.open.values().map(|open| open.first).min()
    }

    /// The open transactions that began before `offset`.
    #[must_use]
    pub fn open_before(&self, offset: Offset) -> Vec<DividedTransaction> {
        let mut found = Vec::new();
        for (id, open) in self.open.iter().filter(|(_, open)| open.first < offset) {
            found.push(DividedTransaction {
                producer: Producer { id: *id, epoch: open.epoch },
                first: open.first,
                coordinator_epoch: self.markers.get(id).map_or(0, |last| last.coordinator_epoch),
            });
        }
        found
    }

    /// The aborted transactions that begin before `to` and whose marker is at `from` or later.
    /// `None` if markers from `from` on may have been forgotten.
    #[must_use]
    pub fn aborted_between(&self, from: Offset, to: Offset) -> Option<Vec<Aborted>> {
        if from < self.aborted_since {
            return None;
        }
        let mut found = Vec::new();
        for aborted in &self.aborted[self.first_aborted_from(from)..] {
            if aborted.first < to {
                found.push(*aborted);
            }
            if aborted.stable >= to {
                break;
            }
        }
        Some(found)
    }

    /// The aborted transactions that are remembered, in the order of their markers.
    #[must_use]
    pub fn aborted(&self) -> &[Aborted] {
        &self.aborted
    }

    /// The number of aborted transactions that are remembered.
    #[must_use]
    pub fn aborted_count(&self) -> usize {
        self.aborted.len()
    }

    #[must_use]
    pub const fn open(&self) -> &BTreeMap<ProducerId, OpenTransaction> {
        &self.open
    }

    #[must_use]
    pub const fn last_markers(&self) -> &BTreeMap<ProducerId, LastMarker> {
        &self.markers
    }

    /// Whether this producer epoch has an open transaction.
    #[must_use]
    pub fn is_open(&self, producer: Producer) -> bool {
        self.open.get(&producer.id).is_some_and(|open| open.epoch == producer.epoch)
    }
}

fn restore<T>(map: &mut BTreeMap<ProducerId, T>, producer: ProducerId, was: Option<T>) {
    match was {
        Some(was) => map.insert(producer, was),
        None => map.remove(&producer),
    };
}
