//! Decides when a segment is checked: at its own moment of every period, by the wall clock.
//!
//! So the checks are spread evenly, and a broker that restarts often needs no saved position to
//! reach all segments. A moment at which the broker is down is skipped until the next period.

use walrus_types::{NodeId, SegmentId, TimestampMs, hash::Hasher};

/// Whether the segment's moment lies after `since` and not after `now`.
pub(super) fn is_due(
    node: NodeId,
    id: SegmentId,
    period_ms: u64,
    (since, now): (TimestampMs, TimestampMs),
) -> bool {
    if period_ms == 0 {
        return false;
    }
    // With the node, so that the replicas of a segment are checked at different times.
    let mut hash = Hasher::default();
    hash.write(id.partition.topic.0.as_bytes());
    for number in [node.0, id.partition.partition.0, id.epoch.0] {
        hash.write(&number.to_le_bytes());
    }
    let moment = i128::try_from(hash.finish() % u128::from(period_ms)).unwrap_or(0);
    let periods = |at: TimestampMs| (i128::from(at.0) - moment).div_euclid(i128::from(period_ms));
    periods(now) > periods(since)
}

#[cfg(test)]
mod tests {
    use walrus_types::{Epoch, Offset, TopicPartition};

    use super::*;

    fn due(period_ms: u64, since: i64, now: i64) -> Vec<i32> {
        let id = |epoch| SegmentId::original(TopicPartition::default(), Offset(0), Epoch(epoch));
        let window = (TimestampMs(since), TimestampMs(now));
        (0..1000).filter(|epoch| is_due(NodeId(1), id(*epoch), period_ms, window)).collect()
    }

    #[test]
    fn every_segment_is_due_once_in_a_period_and_each_tenth_has_its_share() {
        let tenths: Vec<_> =
            (0..10).map(|at| due(1000, 5555 + at * 100, 5655 + at * 100)).collect();
        assert!(tenths.iter().all(|tenth| (60..140).contains(&tenth.len())), "{tenths:?}");
        let mut all = tenths.concat();
        all.sort_unstable();
        assert!(all.into_iter().eq(0..1000));
    }

    #[test]
    fn nothing_is_due_without_a_period_or_when_the_clock_goes_back() {
        assert_eq!((due(0, 0, 9999), due(1000, 9999, 0)), (vec![], vec![]));
    }
}
