//! Predicts when the segments of a partition are deleted if the current rates continue.
//!
//! Uses the rules of [`retention`](crate::retention), but computes what a segment still lacks to be
//! deleted. Segments are deleted whole and oldest first, so none before an older one. The open
//! segment must be rolled first: by its size, its age or, if nothing is appended any more, by
//! retention itself. A prediction is the earliest time, because retention runs every
//! `WALRUS_MONITOR_CHECK_MS`.

use std::sync::Arc;

use walrus_replication::RollLimits;
use walrus_types::{Offset, TimestampMs};

use super::{Known, Rate, Risk};
use crate::retention::{Keep, Segment, lacking_bytes, lacking_seals, too_old_from};

/// The setting that deletes a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// `retention.ms`.
    Age,
    /// `retention.bytes`.
    Bytes,
    /// `walrus.retention.generations`.
    Generations,
}

impl Cause {
    /// The name of the setting.
    #[must_use]
    pub const fn setting(self) -> &'static str {
        match self {
            Self::Age => "retention.ms",
            Self::Bytes => "retention.bytes",
            Self::Generations => "walrus.retention.generations",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeletionTime {
    In {
        /// Milliseconds from now; 0 if the next run of retention deletes it.
        ms: u64,
        /// The setting that deletes it, or that delays an older segment.
        cause: Cause,
    },
    /// It is never deleted with the current rates and settings.
    Never,
    Unknown(Arc<str>),
}

/// The rate of appends to a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Growth {
    pub records: Rate,
    pub bytes: Rate,
}

/// The input of a forecast.
#[derive(Debug, Clone)]
pub struct Partition<'a> {
    /// Oldest first.
    pub sealed: &'a [Segment],
    /// The open segment, up to the high watermark.
    pub open: Segment,
    /// Age of its first batch; 0 while it is empty.
    pub open_age_ms: u64,
    /// The log start offset.
    pub log_start: Offset,
    pub keep: Keep,
    pub roll: RollLimits,
    /// The rate of recent appends.
    pub growth: Known<Growth>,
}

/// The forecast for one segment.
#[derive(Debug, Clone)]
struct Fate {
    base: Offset,
    /// The end of the segment. For the open one, where it will probably be rolled.
    end: Offset,
    /// Its bytes and those of all later segments.
    bytes_from: u64,
    goes: DeletionTime,
}

/// The forecast for all segments of a partition, shared by all groups that read it.
///
/// Invariant: base offsets ascend, and no segment is deleted before an older one.
#[derive(Debug, Clone)]
pub struct Outlook {
    fates: Vec<Fate>,
    log_start: Offset,
    high_watermark: Offset,
}

impl Outlook {
    #[must_use]
    pub fn of(partition: &Partition<'_>, now: TimestampMs) -> Self {
        let Partition { sealed, open, log_start, .. } = partition;
        let filling = Filling::of(partition);
        let mut bytes_from: u64 =
            open.bytes + sealed.iter().map(|segment| segment.bytes).sum::<u64>();
        let mut goes = DeletionTime::In { ms: 0, cause: Cause::Age };
        let mut fates = Vec::with_capacity(sealed.len() + 1);
        for (at, segment) in sealed.iter().enumerate() {
            let rest = (sealed.len() - at, bytes_from.saturating_sub(segment.bytes));
            goes = later(goes, sealed_goes(segment, rest, partition, &filling, now));
            let base = segment.base;
            let end = segment.end;
            fates.push(Fate { base, end, bytes_from, goes: goes.clone() });
            bytes_from = rest.1;
        }
        goes = later(goes, open_goes(partition, &filling, now));
        fates.push(Fate { base: open.base, end: filling.end, bytes_from, goes });
        Self { fates, log_start: *log_start, high_watermark: open.end }
    }

    /// The log start offset.
    #[must_use]
    pub const fn log_start(&self) -> Offset {
        self.log_start
    }

    #[must_use]
    pub const fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// Bytes from the start of the segment of `offset` to the log end.
    #[must_use]
    pub fn bytes_from(&self, offset: Offset) -> u64 {
        self.from(offset).first().map_or(0, |fate| fate.bytes_from)
    }

    /// When the segment of `offset` is deleted.
    #[must_use]
    pub fn goes(&self, offset: Offset) -> DeletionTime {
        self.from(offset).first().map_or(DeletionTime::Never, |fate| fate.goes.clone())
    }

    /// Whether a group with this next record and read rate reads every segment before it is
    /// deleted.
    pub(super) fn risk(&self, next: Offset, reads: &Known<Rate>) -> Risk {
        for fate in self.from(next) {
            let (ms, cause) = match &fate.goes {
                DeletionTime::In { ms, cause } => (*ms, *cause),
                // Later segments are not deleted either.
                DeletionTime::Never => return Risk::None,
                DeletionTime::Unknown(why) => return Risk::Unknown(Arc::clone(why)),
            };
            let reads = match reads {
                Ok(reads) => *reads,
                Err(why) => return Risk::Unknown(Arc::clone(why)),
            };
            let is_past = reads.time_for(fate.end.since(next)).is_some_and(|past| past <= ms);
            if !is_past {
                return Risk::Loses { in_ms: ms, from: next.max(fate.base), cause };
            }
        }
        Risk::None
    }

    /// The segment of `offset` and all later ones.
    fn from(&self, offset: Offset) -> &[Fate] {
        let after = self.fates.partition_point(|fate| fate.base <= offset);
        &self.fates[after.saturating_sub(1)..]
    }
}

/// How fast the open segment fills up.
#[derive(Debug)]
struct Filling {
    /// Time until it is rolled by size or age. `None` if never.
    roll_ms: Known<Option<u64>>,
    /// The same for each later segment.
    next_ms: Known<Option<u64>>,
    /// Whether anything is appended.
    grows: Known<bool>,
    /// Where it will end.
    end: Offset,
}

impl Filling {
    fn of(Partition { open, open_age_ms, roll, growth, .. }: &Partition<'_>) -> Self {
        let entries = open.end.since(open.base);
        let unknown = growth.as_ref().err();
        let rolls = |bytes: u64, entries: u64, age_ms: u64, begins_empty: bool| {
            let growth = growth.as_ref().ok();
            let by_bytes =
                growth.and_then(|growth| growth.bytes.time_for(roll.bytes.saturating_sub(bytes)));
            let by_entries = growth
                .and_then(|growth| growth.records.time_for(roll.entries.saturating_sub(entries)));
            // Age counts from the first batch, and an empty segment has none.
            let first = growth.and_then(|growth| growth.records.time_for(u64::from(begins_empty)));
            let left = roll.age_ms.saturating_sub(age_ms);
            let by_age = first.map(|first| first.saturating_add(left));
            by_bytes.into_iter().chain(by_entries).chain(by_age).min()
        };
        let known = |of: Option<u64>| unknown.map_or(Ok(of), |why| Err(Arc::clone(why)));
        let roll_ms = rolls(open.bytes, entries, *open_age_ms, entries == 0);
        let more = match (growth, roll_ms) {
            (Ok(growth), Some(ms)) => growth.records.within(ms),
            (Ok(_), None) | (Err(_), _) => 0,
        };
        Self {
            roll_ms: known(roll_ms),
            next_ms: known(rolls(0, 0, 0, true)),
            grows: growth.as_ref().map(|growth| growth.records.amount > 0).map_err(Arc::clone),
            end: open.end.plus(i64::try_from(more).unwrap_or(i64::MAX)),
        }
    }

    /// Time until this number of further segments is sealed.
    fn seals_ms(&self, count: usize) -> Known<Option<u64>> {
        let Some(more) = count.checked_sub(1) else { return Ok(Some(0)) };
        let first = self.roll_ms.clone()?;
        let next = self.next_ms.clone()?;
        let more = u64::try_from(more).unwrap_or(u64::MAX);
        Ok(first.and_then(|first| match more {
            0 => Some(first),
            more => Some(first.saturating_add(next?.saturating_mul(more))),
        }))
    }
}

/// `rest` is how many segments are sealed from this one on, and the bytes after it.
fn sealed_goes(
    segment: &Segment,
    rest: (usize, u64),
    partition: &Partition<'_>,
    filling: &Filling,
    now: TimestampMs,
) -> DeletionTime {
    let keep = &partition.keep;
    let by_age = too_old_from(segment, keep).map(|from| until(from, now));
    let by_bytes = lacking_bytes(rest.1, keep).map_or(Ok(None), |lacking| match lacking {
        0 => Ok(Some(0)),
        lacking => partition.growth.clone().map(|growth| growth.bytes.time_for(lacking)),
    });
    let by_seals = lacking_seals(rest.0, keep).map_or(Ok(None), |count| filling.seals_ms(count));
    soonest([(Ok(by_age), Cause::Age), (by_bytes, Cause::Bytes), (by_seals, Cause::Generations)])
}

fn open_goes(partition: &Partition<'_>, filling: &Filling, now: TimestampMs) -> DeletionTime {
    let keep = &partition.keep;
    let open = &partition.open;
    let after_roll = |more: u64| filling.roll_ms.clone().map(|ms| Some(ms?.saturating_add(more)));
    let by_age = match (keep.ms, &filling.grows) {
        (None, _) => Ok(None),
        // It is too old already, and new records are as old as the present ones.
        (Some(_), _) if too_old_from(open, keep).is_some_and(|from| from <= now) => Ok(Some(0)),
        (Some(_), Ok(false)) => Ok(too_old_from(open, keep).map(|from| until(from, now))),
        // Its newest record will be as old as its roll.
        (Some(keep_ms), Ok(true)) => after_roll(keep_ms.saturating_add(1)),
        (Some(_), Err(why)) => Err(Arc::clone(why)),
    };
    let by_bytes = match lacking_bytes(0, keep) {
        None => Ok(None),
        Some(0) => Ok(Some(0)),
        Some(lacking) => partition
            .growth
            .clone()
            .and_then(|growth| growth.bytes.time_for(lacking).map_or(Ok(None), after_roll)),
    };
    let by_seals = lacking_seals(0, keep).map_or(Ok(None), |count| filling.seals_ms(count));
    soonest([(by_age, Cause::Age), (by_bytes, Cause::Bytes), (by_seals, Cause::Generations)])
}

fn until(moment: TimestampMs, now: TimestampMs) -> u64 {
    u64::try_from(moment.0.saturating_sub(now.0)).unwrap_or(0)
}

/// The first rule that applies. An unknown rule may apply before all others, except before one that
/// applies now.
fn soonest(rules: [(Known<Option<u64>>, Cause); 3]) -> DeletionTime {
    let known = rules.iter().filter_map(|(known, cause)| Some(((*known.as_ref().ok()?)?, *cause)));
    let first = known.min();
    let unknown = rules.iter().find_map(|(known, _)| known.as_ref().err());
    match (first, unknown) {
        (Some((ms, cause)), None) | (Some((ms @ 0, cause)), Some(_)) => {
            DeletionTime::In { ms, cause }
        }
        (None, None) => DeletionTime::Never,
        (_, Some(why)) => DeletionTime::Unknown(Arc::clone(why)),
    }
}

/// The later of the two times. It is unknown if either is unknown, unless one of them is never.
fn later(before: DeletionTime, own: DeletionTime) -> DeletionTime {
    match (before, own) {
        (DeletionTime::Never, _) | (_, DeletionTime::Never) => DeletionTime::Never,
        (DeletionTime::Unknown(why), _) | (_, DeletionTime::Unknown(why)) => {
            DeletionTime::Unknown(why)
        }
        (DeletionTime::In { ms: before, .. }, own @ DeletionTime::In { ms, .. })
            if ms >= before =>
        {
            own
        }
        (before @ DeletionTime::In { .. }, DeletionTime::In { .. }) => before,
    }
}
