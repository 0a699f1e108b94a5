//! Decides which transaction markers stand in for those that damaged batches may have had.
//!
//! A transaction without its marker joins the next one of its producer, and gets that outcome. So it
//! needs a marker only if the next one in the log says something else. Most need none, which matters
//! because a gap has room for one marker for each offset.

use std::ops::Range;

use walrus_metadata::Gap;
use walrus_replication::{DividedTransaction, Transactions};
use walrus_types::{
    Offset, ProducerEpoch,
    marker::{Ending, Marker, Producer},
    planted,
};

/// A transaction that is open where the damage begins.
#[derive(Debug, Clone, Copy)]
pub(super) struct Interrupted {
    pub(super) transaction: DividedTransaction,
    /// `None` if its marker is known to come after the damage.
    pub(super) ending: Option<Ending>,
    /// The next marker of its producer, if one comes before further damage and the segment's end.
    pub(super) next_marker: Option<Ending>,
}

/// Whether a transaction was committed in the segment at whose end `stored` was saved.
pub(super) fn is_committed(stored: &Transactions, transaction: &DividedTransaction) -> bool {
    let DividedTransaction { producer, first, .. } = *transaction;
    let is_open = stored.open().get(&producer.id).is_some_and(|open| open.first <= first);
    let mut aborted = stored.aborted().iter().filter(|aborted| aborted.producer == producer.id);
    !is_open && !aborted.any(|aborted| (aborted.first..aborted.marker).contains(&first))
}

/// The abort markers that `offsets` had, by the state that was saved at the end of their segment.
/// All are written again: a consumer that was sent that state waits for each of them.
pub(super) fn stored_aborts(
    stored: &Transactions,
    offsets: &Range<Offset>,
) -> Vec<(Producer, Marker)> {
    let mut markers = Vec::new();
    for aborted in stored.aborted().iter().filter(|aborted| offsets.contains(&aborted.marker)) {
        let last = stored.last_markers().get(&aborted.producer);
        let epoch = last.map_or(ProducerEpoch(0), |last| last.epoch);
        let coordinator_epoch = last.map_or(0, |last| last.coordinator_epoch);
        let marker = Marker { ending: Ending::Abort, coordinator_epoch };
        markers.push((Producer { id: aborted.producer, epoch }, marker));
    }
    markers
}

/// The gap for damaged `offsets` that had the markers `aborts`, and perhaps others.
pub(super) fn gap(
    offsets: Range<Offset>,
    interrupted: &[Interrupted],
    aborts: Vec<(Producer, Marker)>,
) -> Gap {
    let mut needy = interrupted.to_vec();
    needy.retain(|open| open.needs_marker(&aborts) && !planted::is("damaged-marker-ignored"));
    // If not all have room, those come first whose outcome would surely change.
    needy.sort_by_key(|open| open.next_marker.is_none());
    let mut markers = Vec::new();
    for Interrupted { transaction, ending, .. } in needy {
        let coordinator_epoch = transaction.coordinator_epoch;
        let marker = ending.map(|ending| Marker { ending, coordinator_epoch });
        markers.extend(marker.map(|marker| (transaction.producer, marker)));
    }
    markers.extend(aborts);
    let room = offsets.end.since(offsets.start);
    if markers.len() as u64 > room {
        markers = Gap::markers_within(room, markers);
    }
    Gap { from: offsets.start, to: offsets.end, markers }
}

impl Interrupted {
    fn needs_marker(&self, aborts: &[(Producer, Marker)]) -> bool {
        let is_own =
            |(producer, _): &(Producer, Marker)| producer.id == self.transaction.producer.id;
        let next_marker =
            if aborts.iter().any(is_own) { Some(Ending::Abort) } else { self.next_marker };
        self.ending.is_some() && self.ending != next_marker
    }

    /// Whether it passes the gap without the marker that it needs, so that later records of its
    /// producer may belong to another transaction.
    pub(super) fn joins_the_next(&self, gap: &Gap) -> bool {
        self.needs_marker(&gap.markers)
            && gap.markers.iter().all(|(producer, _)| producer.id != self.transaction.producer.id)
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Ending::{Abort, Commit},
        *,
    };

    fn interrupted(id: i64, ending: Option<Ending>, next_marker: Option<Ending>) -> Interrupted {
        let producer = Producer::new(id, 0);
        let transaction = DividedTransaction { producer, first: Offset(0), coordinator_epoch: 0 };
        Interrupted { transaction, ending, next_marker }
    }

    fn markers_of(gap: &Gap) -> Vec<(i64, Ending)> {
        gap.markers.iter().map(|(producer, marker)| (producer.id.0, marker.ending)).collect()
    }

    #[test]
    fn a_transaction_gets_a_marker_only_if_the_next_one_would_change_its_outcome() {
        for (ending, next_marker, expected) in [
            (Some(Abort), Some(Commit), Some(Abort)),
            (Some(Commit), Some(Abort), Some(Commit)),
            (Some(Abort), None, Some(Abort)),
            (Some(Commit), None, Some(Commit)),
            (Some(Abort), Some(Abort), None),
            (Some(Commit), Some(Commit), None),
            (None, None, None),
        ] {
            let gap = gap(Offset(5)..Offset(6), &[interrupted(1, ending, next_marker)], Vec::new());
            let expected = Vec::from_iter(expected.map(|ending| (1, ending)));
            assert_eq!(markers_of(&gap), expected, "{ending:?} before {next_marker:?}");
        }
    }

    #[test]
    fn a_commit_comes_before_the_abort_of_its_producers_next_transaction() {
        let abort = (Producer::new(1, 0), Marker { ending: Abort, coordinator_epoch: 0 });
        let committed = interrupted(1, Some(Commit), Some(Commit));
        let gap = gap(Offset(5)..Offset(8), &[committed], vec![abort]);
        assert_eq!(markers_of(&gap), [(1, Commit), (1, Abort)]);
    }

    #[test]
    fn the_only_offset_goes_to_the_transaction_whose_outcome_would_surely_change() {
        let open = [
            interrupted(1, Some(Commit), None),
            interrupted(2, Some(Commit), Some(Abort)),
            interrupted(3, Some(Abort), Some(Abort)),
        ];
        let gap = gap(Offset(5)..Offset(6), &open, Vec::new());
        assert_eq!(markers_of(&gap), [(2, Commit)]);
        assert_eq!(open.map(|open| open.joins_the_next(&gap)), [true, false, false]);
    }
}
