//! Finds the batches of aborted and of open transactions.
//!
//! Below the last stable offset, a Fetch with `read_committed` lists the aborted transactions. From
//! there on only the markers in the log show how a transaction has ended.

use std::collections::{BTreeMap, BTreeSet};

use walrus_types::{
    batch::{BatchHeader, batches},
    marker::{Ending, Producer},
};
use walrus_wire::kafka_protocol::messages::fetch_response::AbortedTransaction;

/// Markers that are kept for one partition. A transaction that outlasts them counts as open.
const MARKERS_MAX: usize = 1 << 20;

/// Which records of transactions a reader returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Isolation {
    /// None of an aborted transaction, and nothing from the oldest open one on.
    Committed,
    /// All, and it says which of them are [`Uncommitted`].
    Uncommitted,
}

/// The state of a record's transaction when the record was read, unless it was committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Uncommitted {
    Aborted,
    Open,
}

impl Uncommitted {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Aborted => "aborted",
            Self::Open => "open",
        }
    }
}

/// The uncommitted batches by their base offsets.
pub(crate) type Outcomes = BTreeMap<i64, Uncommitted>;

fn transactional(bytes: &[u8]) -> impl Iterator<Item = BatchHeader> {
    let headers = batches(bytes).map_while(Result::ok).map(|(header, _)| header);
    headers.filter(BatchHeader::is_transactional)
}

/// Whether a batch has records of a transaction.
pub(crate) fn has_transactions(bytes: &[u8]) -> bool {
    transactional(bytes).any(|header| !header.is_control())
}

/// The aborted batches of a response to a Fetch with `read_committed`.
pub(crate) fn listed(bytes: &[u8], mut list: Vec<AbortedTransaction>) -> Outcomes {
    list.sort_by_key(|aborted| aborted.first_offset);
    let mut list = list.into_iter().peekable();
    let mut producers = BTreeSet::new();
    let mut outcomes = Outcomes::new();
    for header in transactional(bytes) {
        while let Some(begun) = list.next_if(|aborted| aborted.first_offset < header.end().0) {
            producers.insert(begun.producer_id.0);
        }
        if header.is_control() {
            producers.remove(&header.producer_id.0);
        } else if producers.contains(&header.producer_id.0) {
            outcomes.insert(header.base_offset.0, Uncommitted::Aborted);
        }
    }
    outcomes
}

/// The markers of a partition from a reader's position up to [`Markers::next`].
#[derive(Debug, Default)]
pub(crate) struct Markers {
    /// By producer id and offset.
    endings: BTreeMap<(i64, i64), Ending>,
    next: i64,
}

impl Markers {
    /// Where the search continues; `None` if no more markers can be kept.
    pub(crate) fn next(&self) -> Option<i64> {
        (self.endings.len() < MARKERS_MAX).then_some(self.next)
    }

    pub(crate) fn forget_before(&mut self, offset: i64) {
        self.endings.retain(|(_, at), _| *at >= offset);
    }

    /// Adds the markers of batches that begin at [`Markers::next`] or at the reader's position.
    pub(crate) fn add(&mut self, bytes: &[u8]) {
        for (header, _) in batches(bytes).map_while(Result::ok) {
            let at = (header.producer_id.0, header.base_offset.0);
            self.endings.extend(header.marker.map(|marker| (at, marker.ending)));
            self.next = self.next.max(header.end().0);
        }
    }

    /// The batches that these markers do not commit.
    pub(crate) fn outcomes(&self, bytes: &[u8]) -> Outcomes {
        let outcome = |header: BatchHeader| {
            let offset = header.base_offset.0;
            let next_marker = |producer: i64| {
                self.endings.range((producer, offset)..=(producer, i64::MAX)).next()
            };
            let ending = [header.producer_id.0, Producer::ALL.id.0]
                .into_iter()
                .filter_map(next_marker)
                .min_by_key(|((_, at), _)| *at);
            match ending {
                Some((_, Ending::Commit)) => None,
                Some((_, Ending::Abort)) => Some((offset, Uncommitted::Aborted)),
                None => Some((offset, Uncommitted::Open)),
            }
        };
        transactional(bytes).filter(|header| !header.is_control()).filter_map(outcome).collect()
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{
        ProducerId,
        batch::{self, TRANSACTIONAL},
    };

    use super::*;

    #[test]
    fn a_marker_that_aborts_all_transactions_counts_before_a_later_commit() {
        let header = BatchHeader {
            attributes: TRANSACTIONAL,
            producer_id: ProducerId(7),
            ..batch::plain_header(1)
        };
        let bytes = batch::build(&header, &[0; 8]);
        for (commit_at, expected) in [(1, None), (3, Some(&Uncommitted::Aborted))] {
            let endings = [((-1, 2), Ending::Abort), ((7, commit_at), Ending::Commit)];
            let markers = Markers { endings: endings.into(), next: 4 };
            assert_eq!(markers.outcomes(&bytes).get(&0), expected, "{commit_at}");
        }
    }
}
