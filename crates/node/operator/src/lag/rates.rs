//! How fast groups read and partitions grow, as observed by this node.
//!
//! Memory is limited: [`WATCHED_MAX`] pairs of group and partition, and as many partitions. Entries
//! without a new observation are removed after the window of the rates.

use std::{collections::HashMap, sync::Arc};

use walrus_controller::consumer_lag::{Growth, History, Known, Rate, pace};
use walrus_metadata::Chain;
use walrus_replication::UptimeMs;
use walrus_types::{Epoch, Offset, TopicPartition};

use super::log_end::End;

/// Pairs of group and partition that are observed, at most, and partitions. Further ones have no
/// rates, and so no forecast of losses. A pair needs 600 bytes at most.
pub(super) const WATCHED_MAX: usize = 20_000;

#[derive(Debug, Default)]
pub(super) struct Rates {
    reads: HashMap<(Arc<str>, TopicPartition), History>,
    appends: HashMap<TopicPartition, Appends>,
    /// The next record behind a committed offset at which there are transaction markers, and when that
    /// was last of use. Retention may delete the markers, and the group has lost nothing then.
    markers: HashMap<(TopicPartition, Offset), (Offset, UptimeMs)>,
}

/// The growth of a partition.
#[derive(Debug, Default)]
struct Appends {
    /// The open segment at the last observation, with its bytes.
    seen: Option<(Epoch, u64)>,
    /// Bytes appended since the first observation.
    appended: u64,
    records: History,
    bytes: History,
}

impl Rates {
    /// Records the committed offset of a group.
    pub(super) fn read(
        &mut self,
        group: &Arc<str>,
        id: TopicPartition,
        at: Offset,
        now: UptimeMs,
    ) -> Known<Rate> {
        let key = (Arc::clone(group), id);
        if self.reads.len() >= WATCHED_MAX && !self.reads.contains_key(&key) {
            return Err(
                format!("this node observes {WATCHED_MAX} partitions of groups at most").into()
            );
        }
        let history = self.reads.entry(key).or_default();
        history.note(now, at.since(Offset::ZERO));
        history.rate().ok_or_else(|| too_short("the group"))
    }

    /// Records the log end of a partition. `chain` has the same open segment.
    pub(super) fn appended(
        &mut self,
        id: TopicPartition,
        end: &End,
        chain: &Chain,
        now: UptimeMs,
    ) -> Known<Growth> {
        if self.appends.len() >= WATCHED_MAX && !self.appends.contains_key(&id) {
            return Err(format!("this node observes {WATCHED_MAX} partitions at most").into());
        }
        let appends = self.appends.entry(id).or_default();
        appends.appended += appends.seen.map_or(0, |seen| since(seen, end, chain));
        appends.seen = Some((end.epoch, end.bytes));
        appends.records.note(now, end.high_watermark.since(Offset::ZERO));
        appends.bytes.note(now, appends.appended);
        let rates = appends.records.rate().zip(appends.bytes.rate());
        let (records, bytes) = rates.ok_or_else(|| too_short("the partition"))?;
        Ok(Growth { records, bytes })
    }

    /// The offset of the first record from `at` on, as far as is known.
    pub(super) fn past_markers(
        &mut self,
        id: TopicPartition,
        mut at: Offset,
        now: UptimeMs,
    ) -> Offset {
        while let Some((next, used_at)) = self.markers.get_mut(&(id, at)) {
            (at, *used_at) = (*next, now);
        }
        at
    }

    /// There is no record from `at` to `next`.
    pub(super) fn note_markers(
        &mut self,
        id: TopicPartition,
        at: Offset,
        next: Offset,
        now: UptimeMs,
    ) {
        if next > at && self.markers.len() < 4 * WATCHED_MAX {
            self.markers.insert((id, at), (next, now));
        }
    }

    /// Removes entries without a recent observation.
    pub(super) fn forget(&mut self, now: UptimeMs) {
        let is_new = |history: &History| {
            history.last_at().is_some_and(|at| now.since(at) <= pace::WINDOW_MS)
        };
        self.markers.retain(|_, (_, used_at)| now.since(*used_at) <= 60_000);
        self.reads.retain(|_, history| is_new(history));
        self.appends.retain(|_, appends| is_new(&appends.records));
    }
}

fn too_short(what: &str) -> Arc<str> {
    format!("{what} has been observed for less than {} s", pace::RATE_OVER_MIN_MS / 1_000).into()
}

/// Bytes appended since the segment `epoch` was open with `bytes`. Segments that were deleted since
/// do not count.
fn since((epoch, bytes): (Epoch, u64), end: &End, chain: &Chain) -> u64 {
    if epoch == end.epoch {
        return end.bytes.saturating_sub(bytes);
    }
    let sealed = chain.sealed().iter().filter(|(key, _)| key.epoch >= epoch);
    let of = |key: Epoch, has: u64| if key == epoch { has.saturating_sub(bytes) } else { has };
    end.bytes + sealed.map(|(key, sealed)| of(key.epoch, sealed.bytes)).sum::<u64>()
}
