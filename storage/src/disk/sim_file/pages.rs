//! The bytes of a simulated file. Zeros take no memory, and copies share their pages.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

const PAGE_BYTES: usize = 4096;
const PAGE: u64 = PAGE_BYTES as u64;

static ZEROS: [u8; PAGE_BYTES] = [0; PAGE_BYTES];

#[derive(Debug, Clone, Default)]
pub(super) struct Pages {
    len_bytes: u64,
    /// By their numbers. A missing page is zeros, and so is everything after `len_bytes`.
    stored: BTreeMap<u64, Arc<[u8; PAGE_BYTES]>>,
}

impl Pages {
    pub(super) const fn len_bytes(&self) -> u64 {
        self.len_bytes
    }

    pub(super) fn set_len(&mut self, bytes: u64) {
        self.zero(bytes..self.len_bytes);
        self.len_bytes = bytes;
    }

    /// Reads until `buf` is full or the bytes end, and returns their number.
    pub(super) fn read(&self, buf: &mut [u8], at: u64) -> usize {
        let read = index(self.len_bytes.saturating_sub(at)).min(buf.len());
        let mut done = 0;
        while done < read {
            let position = at + done as u64;
            let page = self.stored.get(&(position / PAGE)).map_or(&ZEROS, |page| &**page);
            let rest = &page[index(position % PAGE)..];
            let bytes = rest.len().min(read - done);
            buf[done..done + bytes].copy_from_slice(&rest[..bytes]);
            done += bytes;
        }
        read
    }

    /// Overwrites bytes below the length.
    pub(super) fn write(&mut self, bytes: &[u8], at: u64) {
        let mut done = 0;
        while done < bytes.len() {
            let position = at + done as u64;
            let number = position / PAGE;
            let start = index(position % PAGE);
            let piece = &bytes[done..bytes.len().min(done + PAGE_BYTES - start)];
            let is_zeros = *piece == ZEROS[..piece.len()];
            if is_zeros && piece.len() == PAGE_BYTES {
                self.stored.remove(&number);
            } else if !is_zeros || self.stored.contains_key(&number) {
                let page = self.stored.entry(number).or_insert_with(|| Arc::new([0; PAGE_BYTES]));
                Arc::make_mut(page)[start..start + piece.len()].copy_from_slice(piece);
            }
            done += piece.len();
        }
    }

    pub(super) fn zero(&mut self, range: Range<u64>) {
        self.copy_from(&Self::default(), range);
    }

    /// Overwrites a range below the length with the same range of `source`. The cost grows with the
    /// stored pages in the range, and not with its size.
    pub(super) fn copy_from(&mut self, source: &Self, range: Range<u64>) {
        if range.is_empty() {
            return;
        }
        let whole_start = range.start.next_multiple_of(PAGE).min(range.end);
        let whole_end = (range.end - range.end % PAGE).max(whole_start);
        for edge in [range.start..whole_start, whole_end..range.end] {
            let mut bytes = vec![0; index(edge.end - edge.start)];
            source.read(&mut bytes, edge.start);
            self.write(&bytes, edge.start);
        }
        let numbers = whole_start / PAGE..whole_end / PAGE;
        while let Some((&number, _)) = self.stored.range(numbers.clone()).next() {
            self.stored.remove(&number);
        }
        for (number, page) in source.stored.range(numbers) {
            self.stored.insert(*number, Arc::clone(page));
        }
    }

    /// Flips the bits `mask` of a byte. `None` means that there is no such byte.
    pub(super) fn flip(&mut self, at: u64, mask: u8) -> Option<()> {
        let mut byte = [0];
        if self.read(&mut byte, at) == 0 {
            return None;
        }
        self.write(&[byte[0] ^ mask], at);
        Some(())
    }

    pub(super) fn to_vec(&self) -> Vec<u8> {
        let mut bytes = vec![0; index(self.len_bytes)];
        for number in self.stored.keys() {
            let start = index(number * PAGE).min(bytes.len());
            let end = (start + PAGE_BYTES).min(bytes.len());
            self.read(&mut bytes[start..end], number * PAGE);
        }
        bytes
    }

    /// Frees the memory. The length stays.
    pub(super) fn discard(&mut self) {
        self.stored.clear();
    }
}

fn index(at: u64) -> usize {
    usize::try_from(at).expect("a simulated file fits in memory")
}

#[cfg(test)]
mod tests {
    use walrus_types::chance::Chance;

    use super::*;

    #[test]
    fn pages_hold_the_same_bytes_as_a_vector() {
        let mut random = Chance::seeded(1);
        let mut pages = Pages::default();
        let mut plain = Vec::new();
        for step in 0..2000 {
            let end = random.below(pages.len_bytes() + 1);
            let start = random.below(end + 1);
            let range = index(start)..index(end);
            let before = pages.clone();
            let plain_before = plain.clone();
            match random.below(4) {
                0 => {
                    pages.set_len(random.below(5 * PAGE));
                    plain.resize(index(pages.len_bytes()), 0);
                }
                1 => {
                    pages.zero(start..end);
                    plain[range].fill(0);
                }
                2 => {
                    plain[range.clone()].fill(u8::try_from(random.below(3)).unwrap());
                    pages.write(&plain[range], start);
                }
                _ => {
                    pages.write(&vec![9; range.len()], start);
                    pages.copy_from(&before, start..end);
                }
            }
            assert!(pages.to_vec() == plain, "step {step}");
            assert!(before.to_vec() == plain_before, "a copy has changed in step {step}");
        }
    }

    #[test]
    fn zeros_take_no_memory() {
        let mut pages = Pages::default();
        pages.set_len(1 << 40);
        pages.write(&[0; 10_000], 100);
        pages.write(&[1; 10_000], 1 << 30);
        assert_eq!(pages.stored.len(), 3);
        pages.zero(0..1 << 40);
        assert!(pages.stored.is_empty());
    }
}
