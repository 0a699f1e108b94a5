//! What follows from the batches of a partition, computed in the plainest way.
//!
//! This shares no logic with the node. It knows no segments, truncations or caches.

use std::collections::BTreeMap;

use walrus_types::{
    Offset, TimestampMs,
    marker::{Ending, Producer},
};

use super::batch::{Batch, Record};

/// The committed batches of a partition from `since` to `end`, as their leaders wrote them.
///
/// Invariants: the batches have no gaps, and no transaction is open at `since`.
#[derive(Debug, Default)]
pub(super) struct Log {
    since: Offset,
    batches: Vec<Batch>,
}

/// The producers and transactions of a partition after the batches before `end`.
#[derive(Debug, Default)]
pub(super) struct State {
    end: Offset,
    pub(super) producers: Producers,
    /// In the order of their markers.
    pub(super) ended: Vec<Ended>,
}

/// The key is the producer id.
pub(super) type Producers = BTreeMap<i64, ProducerState>;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct ProducerState {
    pub(super) epoch: i16,
    pub(super) last_sequence: Option<i32>,
    /// The first offset of its open transaction.
    pub(super) open_since: Option<Offset>,
}

/// A transaction that has its marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Ended {
    pub(super) producer: i64,
    /// The offset of its first record, or that of its marker if it has no records.
    pub(super) first: Offset,
    pub(super) marker: Offset,
    pub(super) ending: Ending,
}

/// What has become of the records of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    /// Also the records outside of transactions.
    Committed,
    Aborted {
        first: Offset,
    },
    Open,
}

impl Log {
    pub(super) const fn starting_at(since: Offset) -> Self {
        Self { since, batches: Vec::new() }
    }

    #[cfg(test)]
    pub(super) fn of_script(words: &str) -> Self {
        Self { since: Offset::ZERO, batches: super::batch::script(words) }
    }

    pub(super) const fn since(&self) -> Offset {
        self.since
    }

    pub(super) fn end(&self) -> Offset {
        self.batches.last().map_or(self.since, Batch::end)
    }

    pub(super) fn batches(&self) -> &[Batch] {
        &self.batches
    }

    pub(super) fn push(&mut self, batch: Batch) {
        assert_eq!(batch.base(), self.end(), "a batch follows the one before it");
        self.batches.push(batch);
    }

    /// The batch that has this offset, and all later ones.
    pub(super) fn batches_from(&self, offset: Offset) -> &[Batch] {
        &self.batches[self.batches.partition_point(|batch| batch.end() <= offset)..]
    }

    pub(super) fn batch_at(&self, offset: Offset) -> Option<&Batch> {
        self.batches_from(offset).first().filter(|batch| batch.base() <= offset)
    }

    pub(super) fn records(&self) -> impl Iterator<Item = &Record> {
        self.batches.iter().flat_map(|batch| &batch.records)
    }

    /// The first record or marker with this timestamp or a later one.
    pub(super) fn first_at(&self, time: TimestampMs) -> Option<&Record> {
        self.records().find(|record| record.timestamp >= time)
    }

    pub(super) fn state_at(&self, end: Offset) -> State {
        let mut state = State::default();
        self.advance(&mut state, end);
        state
    }

    /// Brings the state at an earlier offset to `end`.
    pub(super) fn advance(&self, state: &mut State, end: Offset) {
        for batch in self.batches_from(state.end) {
            if batch.end() > end {
                break;
            }
            state.add(batch);
        }
        state.end = state.end.max(end);
    }
}

impl State {
    fn add(&mut self, batch: &Batch) {
        let header = &batch.header;
        if let Some(marker) = header.marker
            && header.producer() == Producer::ALL
        {
            for (id, producer) in &mut self.producers {
                if let Some(first) = producer.open_since.take() {
                    let ending = marker.ending;
                    self.ended.push(Ended { producer: *id, first, marker: batch.base(), ending });
                }
            }
        }
        let id = header.producer_id.0;
        if id < 0 {
            return;
        }
        let producer = self.producers.entry(id).or_default();
        producer.epoch = producer.epoch.max(header.producer_epoch.0);
        if let Some(marker) = header.marker {
            let first = producer.open_since.take().unwrap_or(batch.base());
            let ending = marker.ending;
            self.ended.push(Ended { producer: id, first, marker: batch.base(), ending });
            return;
        }
        if header.base_sequence.0 >= 0 {
            // After the greatest sequence number comes 0.
            let last = header.base_sequence.0.wrapping_add(header.last_offset_delta) & i32::MAX;
            producer.last_sequence = Some(last);
        }
        if header.is_transactional() && producer.open_since.is_none() {
            producer.open_since = Some(batch.base());
        }
    }

    /// The last stable offset, if the high watermark is at the end of this state.
    pub(super) fn last_stable(&self) -> Offset {
        let open = self.producers.values().filter_map(|producer| producer.open_since);
        open.min().unwrap_or(self.end)
    }

    /// The transactions with an abort marker at `from` or later.
    pub(super) fn aborted_from(&self, from: Offset) -> impl Iterator<Item = &Ended> {
        self.ended_from(from).iter().filter(|ended| ended.ending == Ending::Abort)
    }

    fn ended_from(&self, from: Offset) -> &[Ended] {
        &self.ended[self.ended.partition_point(|ended| ended.marker < from)..]
    }

    /// The next marker of its producer decides about a batch.
    pub(super) fn fate(&self, batch: &Batch) -> Fate {
        if !batch.header.is_transactional() {
            return Fate::Committed;
        }
        let producer = batch.header.producer_id.0;
        match self.ended_from(batch.base()).iter().find(|ended| ended.producer == producer) {
            Some(Ended { ending: Ending::Commit, .. }) => Fate::Committed,
            Some(Ended { ending: Ending::Abort, first, .. }) => Fate::Aborted { first: *first },
            None => Fate::Open,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_open_transaction_holds_the_last_stable_offset() {
        let log = Log::of_script("key 1 2 1c key 2a 1");
        for (high_watermark, stable) in [(0, 0), (1, 1), (3, 1), (4, 2), (5, 2), (6, 6), (7, 6)] {
            assert_eq!(log.state_at(Offset(high_watermark)).last_stable(), Offset(stable));
        }
    }

    #[test]
    fn the_next_marker_of_its_producer_decides_about_a_batch() {
        let log = Log::of_script("key 1 2 1 1a 2c 1 1c 2");
        let state = log.state_at(log.end());
        let aborted = Fate::Aborted { first: Offset(1) };
        let committed = Fate::Committed;
        let cases = [(0, committed), (1, aborted), (2, committed), (3, aborted), (6, committed)];
        for (offset, fate) in cases.into_iter().chain([(8, Fate::Open)]) {
            assert_eq!(state.fate(log.batch_at(Offset(offset)).unwrap()), fate, "at {offset}");
        }
    }

    #[test]
    fn a_state_that_advances_in_steps_has_the_last_sequence_of_each_producer() {
        let log = Log::of_script("1 1 1c 2a 1");
        let mut state = log.state_at(Offset(2));
        log.advance(&mut state, log.end());
        let first = ProducerState { epoch: 0, last_sequence: Some(2), open_since: Some(Offset(4)) };
        assert_eq!(state.producers, Producers::from([(1, first), (2, ProducerState::default())]));
        assert_eq!(state.ended.len(), 2);
    }
}
