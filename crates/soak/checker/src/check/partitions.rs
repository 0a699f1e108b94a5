//! The state of a partition: its log start offset, and how far it was read after the run.

use std::collections::BTreeMap;

use super::clients::PartitionKey;

/// All partitions of the history.
#[derive(Debug, Default)]
pub(super) struct Partitions(BTreeMap<PartitionKey, Partition>);

impl Partitions {
    pub(super) fn get(&self, place: PartitionKey) -> Partition {
        self.0.get(&place).copied().unwrap_or_default()
    }

    pub(super) fn at(&mut self, place: PartitionKey) -> &mut Partition {
        self.0.entry(place).or_default()
    }

    /// The number of partitions to which records were written.
    pub(super) fn written(&self) -> usize {
        self.0.values().filter(|partition| partition.is_written).count()
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Partition {
    pub(super) is_written: bool,
    /// The greatest log start offset that was seen. Records below it may be deleted.
    pub(super) log_start: u64,
    /// The offset after the last record that was read after the run; `None` if the partition was
    /// not read.
    pub(super) read_to: Option<u64>,
    /// A reader stopped after the run, which it does only at the end of the log.
    pub(super) is_read: bool,
    /// The high watermark after the run.
    pub(super) end: u64,
}

/// Why records were not read after the run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Missing {
    /// Deleted by retention.
    pub(super) pruned: u64,
    /// The partition was not read that far.
    pub(super) unread: u64,
    /// Not in the log.
    pub(super) gone: u64,
    /// The offset of the first one that is not in the log.
    pub(super) first_gone: Option<u64>,
}

impl Partition {
    /// Why `count` records, beginning at this offset, were not read after the run.
    pub(super) fn missing(&self, offset: Option<u64>, count: u64) -> Missing {
        let Some(offset) = offset else {
            return match (self.is_read, self.log_start) {
                (false, _) => Missing { unread: count, ..Missing::default() },
                (true, 0) => Missing { gone: count, ..Missing::default() },
                // Any of them may have been deleted, because their offsets are unknown.
                (true, _) => Missing { pruned: count, ..Missing::default() },
            };
        };
        let pruned = below(offset, count, self.log_start);
        let Some(read_to) = self.read_to else {
            return Missing { pruned, unread: count - pruned, ..Missing::default() };
        };
        let read_to = read_to.max(self.log_start);
        let inside = below(offset, count, read_to) - pruned;
        let unread = below(offset, count, self.end.max(read_to)) - pruned - inside;
        let gone = count - pruned - unread;
        let first_gone =
            if inside > 0 { offset.max(self.log_start) } else { offset.max(self.end).max(read_to) };
        Missing { pruned, unread, gone, first_gone: (gone > 0).then_some(first_gone) }
    }
}

/// How many of `count` offsets, beginning at `offset`, are below a limit.
pub(super) fn below(offset: u64, count: u64, limit: u64) -> u64 {
    limit.saturating_sub(offset).min(count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_record_is_deleted_or_unread_or_lost() {
        let partition =
            Partition { log_start: 10, read_to: Some(20), end: 30, ..Partition::default() };
        let cases = [
            ((0, 10), (10, 0, 0, None)),
            ((5, 10), (5, 0, 5, Some(10))),
            ((15, 10), (0, 5, 5, Some(15))),
            ((20, 10), (0, 10, 0, None)),
            ((25, 10), (0, 5, 5, Some(30))),
            ((40, 1), (0, 0, 1, Some(40))),
        ];
        for ((offset, count), (pruned, unread, gone, first_gone)) in cases {
            let expected = Missing { pruned, unread, gone, first_gone };
            assert_eq!(partition.missing(Some(offset), count), expected, "{offset}");
        }
        let nobody = Partition { read_to: None, ..partition };
        assert_eq!(nobody.missing(Some(5), 10).unread, 5);
        assert_eq!(partition.missing(None, 7).unread, 7);
        let all = Partition { log_start: 0, is_read: true, ..partition };
        assert_eq!(all.missing(None, 7).gone, 7);
    }
}
