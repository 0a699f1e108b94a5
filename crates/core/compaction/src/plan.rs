//! Decides when a partition is compacted, up to where, and which segments are joined.

use std::ops::Range;

use walrus_metadata::{Chain, Cleaned, Sealed, SegmentKey, limits::TOMBSTONE_RANGES_MAX};
use walrus_types::{Offset, TimestampMs, limits::CHANGES_PER_COMMAND_MAX, planted};

use crate::mark::Marked;

/// A run takes no further segments when it has this many records, each of which costs one bit.
pub const RECORDS_PER_RUN_MAX: u64 = 1 << 29;

/// Retention deletes whole segments, so a joined one covers this part of a limit at most.
const RETENTION_PARTS: u64 = 10;

/// Which neighbours may become one segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Joining {
    /// About the greatest size of the result.
    pub bytes_max: u64,
    /// `retention.ms` and `retention.bytes`, if retention deletes segments of the topic.
    pub retention_ms: Option<u64>,
    pub retention_bytes: Option<u64>,
    /// Whether retention counts segments. Joined ones would never reach the limit.
    pub is_counted: bool,
}

impl Joining {
    /// Whether neighbours with these greatest timestamps may become a segment of `bytes`.
    fn allows(&self, [previous, next]: [TimestampMs; 2], bytes: u64) -> bool {
        // Fixed periods, because a segment does not show how old its oldest record is: by their
        // distance alone, each run could join one more.
        let period = |newest: TimestampMs| {
            let period_ms = (self.retention_ms? / RETENTION_PARTS).max(1);
            Some(u64::try_from(newest.0).unwrap_or(0) / period_ms)
        };
        !self.is_counted
            && period(previous) == period(next)
            && bytes <= self.bytes_max
            && self.retention_bytes.is_none_or(|limit| bytes <= limit / RETENTION_PARTS)
    }
}

/// The configs of a topic that decide about compaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Policy {
    /// `min.cleanable.dirty.ratio`, in millionths.
    pub dirty_ppm: u32,
    /// `min.compaction.lag.ms`.
    pub lag_ms_min: i64,
    /// `max.compaction.lag.ms`.
    pub lag_ms_max: i64,
    /// `delete.retention.ms`.
    pub tombstone_ms: i64,
    /// Whether markers stay as long as tombstones. A mirror that has copied a part of a transaction
    /// needs its marker, but nodes of older versions cannot serve one from a compacted segment.
    pub keeps_markers: bool,
}

/// One run over a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompactionPlan {
    /// The segments from the log start on. Never empty.
    pub inputs: Vec<(SegmentKey, Sealed)>,
    pub log_start: Offset,
    /// What earlier runs have done.
    pub before: Cleaned,
    /// Tombstones below are removed. An earlier run has removed all older records of their keys.
    pub tombstones_expired_to: Offset,
    /// See [`Policy::keeps_markers`].
    pub keeps_markers: bool,
}

impl CompactionPlan {
    /// The run that is due, if one is. No record at or after `last_stable` takes part: it may
    /// still be aborted, and then it must not have replaced an older one.
    #[must_use]
    pub fn due(
        chain: &Chain,
        policy: Policy,
        last_stable: Offset,
        now: TimestampMs,
    ) -> Option<Self> {
        let before = chain.cleaned();
        let age_ms = |at: TimestampMs| now.0.saturating_sub(at.0);
        let is_old_enough = |segment: &Sealed| {
            policy.lag_ms_min == 0 || age_ms(segment.max_timestamp) >= policy.lag_ms_min
        };
        let is_decided =
            |segment: &Sealed| segment.end <= last_stable || planted::is("undecided-compacted");
        let may = |segment: &Sealed| {
            segment.end <= before.to || (is_decided(segment) && is_old_enough(segment))
        };
        let inputs = || chain.sealed().iter().take_while(|(_, sealed)| may(sealed));
        let mut clean = 0_u128;
        let mut dirty = 0_u128;
        // The dirty records are not older than the newest clean one.
        let mut dirty_since = TimestampMs(0);
        for (_, sealed) in inputs() {
            if sealed.end <= before.to {
                clean += u128::from(sealed.bytes);
                dirty_since = dirty_since.max(sealed.max_timestamp);
            } else {
                dirty += u128::from(sealed.bytes);
            }
        }
        let expired = before.tombstones.iter().take_while(|(_, kept_at)| {
            age_ms(*kept_at) >= policy.tombstone_ms || planted::is("tombstone-removed-early")
        });
        let tombstones_expired_to = expired.last().map_or(Offset::ZERO, |(to, _)| *to);
        let is_dirty = dirty * 1_000_000 >= (clean + dirty) * u128::from(policy.dirty_ppm);
        let is_due = (dirty > 0 && (is_dirty || age_ms(dirty_since) >= policy.lag_ms_max))
            || tombstones_expired_to > chain.log_start();
        let plan = is_due.then(|| Self {
            inputs: inputs().map(|(key, sealed)| (*key, sealed.clone())).collect(),
            log_start: chain.log_start(),
            before: before.clone(),
            tombstones_expired_to,
            keeps_markers: policy.keeps_markers,
        })?;
        plan.check(last_stable);
        Some(plan)
    }

    /// Asserts the rules of `docs/internals/compaction.md`.
    fn check(&self, last_stable: Offset) {
        let clean = self.before.to;
        let expired = self.tombstones_expired_to;
        assert!(
            expired <= clean,
            "tombstones go up to {expired}, but older records only to {clean}"
        );
        for (_, Sealed { end, .. }) in &self.inputs {
            assert!(*end <= clean.max(last_stable), "{end} is past the last stable offset");
        }
    }

    /// What is clean after the segments of `marked` were rewritten at the time `now`.
    #[must_use]
    pub fn after(&self, marked: &Marked, now: TimestampMs) -> Cleaned {
        let read = self.inputs.iter().take(marked.segments.len());
        let to = read.map(|(_, sealed)| sealed.end).fold(self.before.to, Offset::max);
        let gone_to = self.tombstones_expired_to.max(self.log_start);
        let mut tombstones = self.before.tombstones.clone();
        tombstones.retain(|(end, _)| *end > gone_to);
        if marked.has_new_tombstones {
            tombstones.push((to, now));
        }
        if tombstones.len() > TOMBSTONE_RANGES_MAX {
            // The range with the nearest successor joins it. Its tombstones stay a little longer.
            let later_ms = |at: &usize| tombstones[at + 1].1.0.saturating_sub(tombstones[*at].1.0);
            let nearest = (0..TOMBSTONE_RANGES_MAX).min_by_key(later_ms).unwrap_or(0);
            tombstones.remove(nearest);
        }
        assert!(tombstones.iter().all(|(end, _)| *end <= to), "{tombstones:?} are not below {to}");
        Cleaned { to, tombstones }
    }
}

/// The inputs that are rewritten, by their places in the plan. Each range becomes one segment.
/// Segments between which records were lost are never joined: clients
/// find a truncation by their epochs.
#[must_use]
pub fn groups(
    plan: &CompactionPlan,
    chain: &Chain,
    marked: &Marked,
    joining: Joining,
) -> Vec<Range<usize>> {
    let mut groups: Vec<(Range<usize>, u64, bool)> = Vec::new();
    for (at, ((key, sealed), counted)) in plan.inputs.iter().zip(&marked.segments).enumerate() {
        let all = counted.records.end - counted.records.start;
        let kept = marked.survivors.among(counted.records.clone());
        let bytes = u128::from(sealed.bytes) * u128::from(kept) / u128::from(all.max(1));
        let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
        match groups.last_mut() {
            Some((range, sum, is_changed))
                if joining.allows(
                    [plan.inputs[at - 1].1.max_timestamp, sealed.max_timestamp],
                    sum.saturating_add(bytes),
                ) && range.len() < CHANGES_PER_COMMAND_MAX
                    && !chain.is_lost_between(plan.inputs[at - 1].0, *key) =>
            {
                range.end = at + 1;
                *sum += bytes;
                *is_changed = true;
            }
            Some(_) | None => {
                // A compacted segment has only markers, and those alone are no reason to rewrite it.
                let has_transactions = counted.has_transactions && key.revision == 0;
                groups.push((at..at + 1, bytes, kept < all || has_transactions));
            }
        }
    }
    groups.into_iter().filter(|(_, _, is_changed)| *is_changed).map(|(range, ..)| range).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joined_segment_covers_a_tenth_of_what_retention_keeps() {
        let all = Joining {
            bytes_max: 500,
            retention_ms: None,
            retention_bytes: None,
            is_counted: false,
        };
        let by_time = Joining { retention_ms: Some(1_000), ..all };
        let by_size = Joining { retention_bytes: Some(1_000), ..all };
        for (joining, newest, bytes, expected) in [
            (all, [0, 9_000], 500, true),
            (all, [0, 0], 501, false),
            (by_time, [100, 199], 500, true),
            (by_time, [199, 200], 1, false),
            (Joining { retention_ms: Some(0), ..all }, [1, 2], 1, false),
            (by_size, [0, 9_000], 100, true),
            (by_size, [0, 0], 101, false),
            (Joining { is_counted: true, ..all }, [0, 0], 1, false),
        ] {
            let found = joining.allows(newest.map(TimestampMs), bytes);
            assert_eq!(found, expected, "{joining:?} {newest:?} {bytes}");
        }
    }
}
