//! One file of the simulated disk: the bytes that the system sees, and those that are durable.
//!
//! After a power cut a sector that was not flushed is old, new, or new up to some byte.

mod pages;
mod sectors;

use std::ops::Range;

use walrus_types::chance::Chance;

use self::{pages::Pages, sectors::Sectors};

/// The unit that a power cut loses, keeps or tears.
const SECTOR_BYTES: u64 = 512;

/// The bytes of a file as the system sees them, and as the disk has them.
#[derive(Debug, Clone, Default)]
pub(super) struct SimFile {
    /// The bytes that a read returns.
    bytes: Pages,
    /// The flushed bytes.
    durable: Pages,
    /// Sectors that were written and not flushed.
    unflushed: Sectors,
    /// The positions of the bytes that take no space.
    holes: Sectors,
}

impl SimFile {
    pub(super) const fn len_bytes(&self) -> u64 {
        self.bytes.len_bytes()
    }

    /// The space that the file takes.
    pub(super) fn used_bytes(&self) -> u64 {
        self.len_bytes() - self.hole_bytes(&(0..self.len_bytes()))
    }

    /// The space that a write of `range` would add.
    pub(super) fn growth(&self, range: &Range<u64>) -> u64 {
        range.end.saturating_sub(self.len_bytes()) + self.hole_bytes(range)
    }

    fn hole_bytes(&self, range: &Range<u64>) -> u64 {
        let mut bytes = 0;
        for hole in self.holes.ranges() {
            bytes += hole.end.min(range.end).saturating_sub(hole.start.max(range.start));
        }
        bytes
    }

    pub(super) fn content(&self) -> Vec<u8> {
        self.bytes.to_vec()
    }

    pub(super) fn read(&self, buf: &mut [u8], at: u64) -> usize {
        self.bytes.read(buf, at)
    }

    pub(super) fn write(&mut self, bytes: &[u8], at: u64) {
        self.prepare_write(at..at + bytes.len() as u64);
        self.bytes.write(bytes, at);
    }

    pub(super) fn write_zeros(&mut self, range: Range<u64>) {
        self.prepare_write(range.clone());
        self.bytes.zero(range);
    }

    fn prepare_write(&mut self, range: Range<u64>) {
        if range.is_empty() {
            return;
        }
        if range.end > self.len_bytes() {
            self.set_len(range.end);
        }
        self.holes.remove(range.clone());
        self.unflushed.insert(sectors_of(range));
    }

    /// As [`SimFile::set_len`], but new bytes take no space until they are written.
    pub(super) fn set_len_sparse(&mut self, bytes: u64) {
        self.holes.insert(self.len_bytes()..bytes);
        self.set_len(bytes);
    }

    pub(super) fn set_len(&mut self, bytes: u64) {
        let old = self.len_bytes();
        self.holes.remove(bytes..old);
        self.bytes.set_len(bytes);
        self.unflushed.insert(sectors_of(old.min(bytes)..old.max(bytes)));
    }

    /// The sectors that a flush has to write if it begins now.
    pub(super) fn unflushed(&self) -> Sectors {
        self.unflushed.clone()
    }

    /// Ends a flush of the whole file, which has begun when `due` was not flushed.
    pub(super) fn flush_all(&mut self, due: &Sectors) {
        self.durable.set_len(self.len_bytes());
        for sectors in due.ranges() {
            self.flush_sectors(sectors);
        }
    }

    /// Flushes the range of one group write. Group writes never change the file's length.
    pub(super) fn flush(&mut self, at: u64, bytes: u64) {
        if self.durable.len_bytes() < self.len_bytes() {
            self.durable.set_len(self.len_bytes());
        }
        self.flush_sectors(sectors_of(at..at + bytes));
    }

    fn flush_sectors(&mut self, sectors: Range<u64>) {
        let end = self.len_bytes().min(sectors.end * SECTOR_BYTES);
        self.durable.copy_from(&self.bytes, sectors.start * SECTOR_BYTES..end);
        self.unflushed.remove(sectors);
    }

    /// After a failed flush the kernel treats the pages as clean: they can be read, no later flush
    /// writes them, and a power cut loses them.
    pub(super) fn forget(&mut self, at: u64, bytes: u64) {
        self.unflushed.remove(sectors_of(at..at + bytes));
    }

    pub(super) fn forget_all(&mut self) {
        self.unflushed = Sectors::default();
    }

    pub(super) fn flip(&mut self, at: u64, mask: u8) -> Option<()> {
        self.bytes.flip(at, mask)?;
        self.durable.flip(at, mask);
        Some(())
    }

    /// Frees the bytes of a file that nobody can read again. A power cut still draws the same random
    /// numbers for it, so the moment of this call does not change what a seed does.
    pub(super) fn discard(&mut self) {
        self.bytes.discard();
        self.durable.discard();
    }

    /// The file as it is after a power cut.
    pub(super) fn after_cut(&self, random: &mut Chance) -> Self {
        let mut found = self.durable.clone();
        if found.len_bytes() != self.len_bytes() && random.one_in(2) {
            found.set_len(self.len_bytes());
        }
        let end = found.len_bytes().min(self.len_bytes());
        for sector in self.unflushed.ranges().flatten() {
            let start = sector * SECTOR_BYTES;
            if start >= end {
                break;
            }
            let bytes = SECTOR_BYTES.min(end - start);
            let written = match random.below(3) {
                0 => 0,
                1 => bytes,
                _ => random.below(bytes),
            };
            found.copy_from(&self.bytes, start..start + written);
        }
        let mut holes = self.holes.clone();
        holes.remove(end..u64::MAX);
        Self { bytes: found.clone(), durable: found, unflushed: Sectors::default(), holes }
    }
}

fn sectors_of(bytes: Range<u64>) -> Range<u64> {
    bytes.start / SECTOR_BYTES..bytes.end.div_ceil(SECTOR_BYTES)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Flushes 4 sectors of 1, overwrites them with 2, and cuts the power.
    fn cut(seed: u64) -> Vec<u8> {
        let mut file = SimFile::default();
        file.write(&[1; 2048], 0);
        file.flush_all(&file.unflushed());
        file.write(&[2; 2048], 0);
        file.after_cut(&mut Chance::seeded(seed)).content()
    }

    #[test]
    fn a_sector_that_was_not_flushed_is_lost_kept_or_torn() {
        let mut seen = BTreeSet::new();
        for seed in 0..200 {
            for sector in cut(seed).chunks(512) {
                let new = sector.iter().take_while(|byte| **byte == 2).count();
                assert!(sector[new..].iter().all(|byte| *byte == 1), "old behind new, seed {seed}");
                seen.insert(match new {
                    0 => "lost",
                    512 => "kept",
                    _ => "torn",
                });
            }
        }
        assert!(seen.into_iter().eq(["kept", "lost", "torn"]));
    }

    #[test]
    fn what_was_flushed_survives() {
        let mut file = SimFile::default();
        file.write(&[1; 3000], 0);
        file.flush_all(&file.unflushed());
        file.write(&[2; 600], 1024);
        file.flush(1024, 600);
        for seed in 0..20 {
            let found = file.after_cut(&mut Chance::seeded(seed)).content();
            assert_eq!(found, file.content(), "seed {seed}");
        }
    }

    #[test]
    fn what_a_failed_flush_left_can_be_read_until_the_power_goes() {
        let mut file = SimFile::default();
        file.write(&[1; 512], 0);
        file.flush_all(&file.unflushed());
        file.write(&[2; 512], 0);
        file.forget_all();
        file.flush_all(&file.unflushed());
        assert_eq!(file.content(), [2; 512]);
        assert_eq!(file.after_cut(&mut Chance::seeded(1)).content(), [1; 512]);
    }
}
