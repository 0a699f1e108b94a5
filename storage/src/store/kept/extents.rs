//! Which parts of a segment's log lie in kept files. Nothing here locks or does I/O.

use std::{collections::BTreeMap, ops::Range};

use crate::wal::{KeptId, Place};

/// A part of a log that lies in a kept file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Extent {
    /// Its position in the log.
    pub(crate) position: u64,
    pub(crate) place: Place,
}

impl Extent {
    pub(crate) fn range(&self) -> Range<u64> {
        self.position..self.position + u64::from(self.place.bytes)
    }

    /// Its part within `range` of the log, if it has one.
    fn within(&self, range: &Range<u64>) -> Option<Self> {
        let start = self.position.max(range.start);
        let end = self.range().end.min(range.end);
        let bytes = u32::try_from(end.checked_sub(start)?).ok()?;
        let at = self.place.at + u32::try_from(start - self.position).ok()?;
        (bytes > 0).then_some(Self { position: start, place: Place { at, bytes, ..self.place } })
    }

    /// The extents of consecutive batches from `position` on. Batches that lie together share one.
    pub(crate) fn of_batches(mut position: u64, places: &[Place]) -> Vec<Self> {
        let mut extents: Vec<Self> = Vec::new();
        for place in places {
            match extents.last_mut().map(|last| &mut last.place) {
                Some(last) if last.file == place.file && last.at + last.bytes == place.at => {
                    last.bytes += place.bytes;
                }
                Some(_) | None => extents.push(Self { position, place: *place }),
            }
            position += u64::from(place.bytes);
        }
        extents
    }
}

/// The extents of one log. All its other bytes are in its own file.
///
/// Invariant: they are sorted by position, and none is empty or overlaps another.
#[derive(Debug, Default)]
pub(super) struct Extents(Vec<Extent>);

impl Extents {
    pub(super) fn all(&self) -> &[Extent] {
        &self.0
    }

    fn overlapping(&self, range: &Range<u64>) -> Range<usize> {
        let first = self.0.partition_point(|extent| extent.range().end <= range.start);
        let end = self.0.partition_point(|extent| extent.position < range.end);
        first..end.max(first)
    }

    /// Those in `range`, cut to it.
    pub(super) fn within(&self, range: &Range<u64>) -> Vec<Extent> {
        self.0[self.overlapping(range)].iter().filter_map(|extent| extent.within(range)).collect()
    }

    /// Adds one, in place of what its range had.
    pub(super) fn insert(&mut self, extent: Extent) {
        assert!(extent.place.bytes > 0, "an extent has bytes");
        if self.0.last().is_none_or(|last| last.range().end <= extent.position) {
            return self.0.push(extent);
        }
        self.remove(&extent.range());
        let index = self.0.partition_point(|other| other.position < extent.position);
        self.0.insert(index, extent);
    }

    /// Leaves `range` to the log's own file. Returns whether it had an extent.
    pub(super) fn remove(&mut self, range: &Range<u64>) -> bool {
        let overlapping = self.overlapping(range);
        if overlapping.is_empty() || range.is_empty() {
            return false;
        }
        let before = self.0[overlapping.start].within(&(0..range.start));
        let after = self.0[overlapping.end - 1].within(&(range.end..u64::MAX));
        self.0.splice(overlapping, before.into_iter().chain(after));
        true
    }

    /// Removes those in the files that `keeps` does not select.
    pub(super) fn keep_files(&mut self, keeps: impl Fn(KeptId) -> bool) {
        self.0.retain(|extent| keeps(extent.place.file));
        self.0.shrink_to_fit();
    }

    /// The bytes that the log has in each kept file.
    pub(super) fn bytes_by_file(&self) -> BTreeMap<KeptId, u64> {
        let mut bytes = BTreeMap::new();
        for extent in &self.0 {
            *bytes.entry(extent.place.file).or_default() += u64::from(extent.place.bytes);
        }
        bytes
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

    use super::*;

    const LOG_BYTES: usize = 60;

    /// Where each byte of the log is.
    type Bytes = [Option<(KeptId, u32)>; LOG_BYTES];

    fn put(bytes: &mut Bytes, extent: Extent) {
        let start = usize::try_from(extent.position).unwrap();
        for (byte, step) in bytes[start..].iter_mut().zip(0..extent.place.bytes) {
            *byte = Some((extent.place.file, extent.place.at + step));
        }
    }

    #[test]
    fn each_byte_is_where_the_last_change_of_its_range_has_put_it() {
        let mut random = StdRng::seed_from_u64(1);
        let mut extents = Extents::default();
        let mut expected: Bytes = [None; LOG_BYTES];
        for number in 1..2_000 {
            let start = random.random_range(0..50_usize);
            let bytes = random.random_range(1..10_u8);
            let end = start + usize::from(bytes);
            if random.random_ratio(2, 3) {
                let at = random.random_range(0..99);
                let place = Place { file: KeptId(number), at, bytes: bytes.into() };
                let extent = Extent { position: start as u64, place };
                extents.insert(extent);
                put(&mut expected, extent);
            } else {
                let had_extent = expected[start..end].iter().any(Option::is_some);
                assert_eq!(extents.remove(&(start as u64..end as u64)), had_extent);
                expected[start..end].fill(None);
            }
            let mut found: Bytes = [None; LOG_BYTES];
            for range in [0..25, 25..LOG_BYTES as u64] {
                for extent in extents.within(&range) {
                    assert!(range.start <= extent.position && extent.range().end <= range.end);
                    put(&mut found, extent);
                }
            }
            assert_eq!(found, expected);
        }
    }

    #[test]
    fn batches_share_an_extent_only_if_they_lie_together_in_one_file() {
        let place = |file, at| Place { file: KeptId(file), at, bytes: 10 };
        let places = [place(1, 0), place(1, 10), place(1, 30), place(2, 40)];
        let ranges: Vec<_> = Extent::of_batches(100, &places).iter().map(Extent::range).collect();
        assert_eq!(ranges, [100..120, 120..130, 130..140]);
    }
}
