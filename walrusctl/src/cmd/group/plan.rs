//! Computes the new offset of each partition in a reset. No I/O.

use serde::Serialize;
use walrus_admin_api::{Kind, printable};

use crate::{
    cli::Position,
    out::{Flush, table},
};

/// The stored offsets of a partition, and the group's committed offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Bounds {
    /// Log start offset.
    pub(super) begin: i64,
    /// Log end offset.
    pub(super) end: i64,
    /// Committed offset of the group.
    pub(super) now: Option<i64>,
    /// First offset at or after the requested time.
    pub(super) at_time: Option<i64>,
}

impl Bounds {
    /// Returns the offset to commit, limited to the stored offsets. `None` for a shift without a
    /// committed offset.
    pub(super) fn target(self, position: Position) -> Option<i64> {
        let Self { begin, end, now, at_time } = self;
        let target = match position {
            Position::Earliest => begin,
            Position::Latest => end,
            Position::Offset(offset) => offset,
            Position::Shift(by) => now?.saturating_add(by),
            Position::Time(_) => at_time.unwrap_or(end),
        };
        Some(target.clamp(begin, end.max(begin)))
    }
}

/// The change of one partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct Move {
    pub(super) topic: String,
    pub(super) partition: i32,
    /// The committed offset; missing where there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) now: Option<i64>,
    /// The offset to commit.
    pub(super) then: i64,
    /// Number of records that the group reads a second time.
    pub(super) again: u64,
    /// Number of records that the group will not read.
    pub(super) skipped: u64,
}

impl Move {
    pub(super) fn new(topic: &str, partition: i32, bounds: Bounds, then: i64) -> Self {
        // Deleted records cannot be read again, so they do not count.
        let from =
            bounds.now.map_or(then, |now| now.clamp(bounds.begin, bounds.end.max(bounds.begin)));
        let count = |records: i64| u64::try_from(records).unwrap_or(0);
        Self {
            topic: topic.to_owned(),
            partition,
            now: bounds.now,
            then,
            again: count(from - then),
            skipped: count(then - from),
        }
    }

    /// Whether the committed offset changes.
    pub(super) fn changes(&self) -> bool {
        self.now != Some(self.then)
    }
}

/// Reset of a group, as a plan or as a result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct Reset {
    pub(super) group: String,
    /// False for a plan.
    pub(super) done: bool,
    pub(super) items: Vec<Move>,
}

impl Kind for Reset {
    const KIND: &'static str = "GroupReset";
}

impl Reset {
    /// The plan as a table.
    pub(super) fn text(&self) -> String {
        let head = [
            ("TOPIC/P", Flush::Left),
            ("OLD OFFSET", Flush::Right),
            ("NEW OFFSET", Flush::Right),
            ("READ AGAIN", Flush::Right),
            ("SKIPPED", Flush::Right),
        ];
        let count = |records: u64| if records == 0 { String::new() } else { records.to_string() };
        let row = |one: &Move| {
            vec![
                format!("{}/{}", one.topic, one.partition),
                one.now.map_or_else(String::new, |offset| offset.to_string()),
                one.then.to_string(),
                count(one.again),
                count(one.skipped),
            ]
        };
        table(&head, &self.items.iter().map(row).collect::<Vec<_>>())
    }

    /// Formats the total over all partitions.
    pub(super) fn summary(&self) -> String {
        let sum =
            |count: fn(&Move) -> u64| self.items.iter().map(count).fold(0, u64::saturating_add);
        let (again, skipped) = (sum(|one| one.again), sum(|one| one.skipped));
        let group = printable(&self.group);
        format!("group {group} will read {again} records again and skip {skipped}")
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::TimestampMs;

    use super::*;

    #[test]
    fn a_group_goes_on_at_an_offset_that_can_be_read() {
        let bounds = |now, at_time| Bounds { begin: 10, end: 20, now, at_time };
        let time = Position::Time(TimestampMs(0));
        for (position, now, at_time, expected) in [
            (Position::Earliest, Some(15), None, Some(10)),
            (Position::Latest, None, None, Some(20)),
            (Position::Offset(12), None, None, Some(12)),
            (Position::Offset(5), Some(15), None, Some(10)),
            (Position::Offset(50), Some(15), None, Some(20)),
            (Position::Shift(-3), Some(15), None, Some(12)),
            (Position::Shift(i64::MAX), Some(15), None, Some(20)),
            (Position::Shift(-3), None, None, None),
            (time, Some(15), Some(13), Some(13)),
            (time, Some(15), None, Some(20)),
        ] {
            assert_eq!(bounds(now, at_time).target(position), expected, "{position:?} {now:?}");
        }
    }

    #[test]
    fn what_is_read_again_or_skipped_counts_only_what_is_stored() {
        for (now, then, again, skipped) in [
            (Some(15), 10, 5, 0),
            (Some(15), 20, 0, 5),
            (Some(15), 15, 0, 0),
            (Some(2), 20, 0, 10),
            (Some(90), 10, 10, 0),
            (None, 10, 0, 0),
        ] {
            let bounds = Bounds { begin: 10, end: 20, now, at_time: None };
            let planned = Move::new("a", 0, bounds, then);
            assert_eq!((planned.again, planned.skipped), (again, skipped), "{now:?} to {then}");
            assert_eq!(planned.changes(), now != Some(then));
        }
    }
}
