//! Sorts more items than fit in memory. Full buffers are sorted and written to temporary files,
//! which are merged at the end.
//!
//! An item is a row of numbers, compared from left to right. A file stores the difference of each
//! number to the one in the row above. In a sorted list most differences have one byte.

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, binary_heap::PeekMut},
    fs::File,
    io::{self, BufRead as _, BufReader, BufWriter, Seek as _, Write as _},
    path::{Path, PathBuf},
    vec,
};

/// The number of files that are merged at once. Before there are more, they are merged into one.
const FILES_MAX: usize = 32;
const FILE_BUFFER_BYTES: usize = 64 << 10;

/// Accepts items in any order.
#[derive(Debug)]
pub(super) struct Sorter<const N: usize> {
    folder: PathBuf,
    items_max: usize,
    items: Vec<[u64; N]>,
    /// Sorted files, by how often their items were merged. Each level has fewer than [`FILES_MAX`].
    files: Vec<Vec<File>>,
}

impl<const N: usize> Sorter<N> {
    /// Keeps up to `memory_bytes` of items in memory, and the other ones in unnamed files in
    /// `folder`.
    pub(super) fn new(folder: &Path, memory_bytes: usize) -> Self {
        let items_max = (memory_bytes / size_of::<[u64; N]>()).max(2);
        Self { folder: folder.to_owned(), items_max, items: Vec::new(), files: Vec::new() }
    }

    pub(super) fn push(&mut self, item: [u64; N]) -> io::Result<()> {
        if self.items.len() == self.items_max {
            self.write_items()?;
        }
        self.items.push(item);
        Ok(())
    }

    fn write_items(&mut self) -> io::Result<()> {
        self.items.sort_unstable();
        let mut file = Writer::<N>::new(&self.folder)?;
        for item in &self.items {
            file.write(item)?;
        }
        self.items.clear();
        let mut sorted = file.finish()?;
        for level in 0.. {
            if level == self.files.len() {
                self.files.push(Vec::new());
            }
            self.files[level].push(sorted);
            if self.files[level].len() < FILES_MAX {
                break;
            }
            let mut merged = Writer::<N>::new(&self.folder)?;
            let mut items = Merge::<N>::new(std::mem::take(&mut self.files[level]))?;
            while let Some(item) = items.next()? {
                merged.write(&item)?;
            }
            sorted = merged.finish()?;
        }
        Ok(())
    }

    /// All items in order.
    pub(super) fn finish(mut self) -> io::Result<Sorted<N>> {
        if self.files.is_empty() {
            self.items.sort_unstable();
            return Ok(Sorted::Memory(self.items.into_iter()));
        }
        self.write_items()?;
        Ok(Sorted::Files(Merge::<N>::new(self.files.into_iter().flatten().collect())?))
    }
}

/// Items in order.
#[derive(Debug)]
pub(super) enum Sorted<const N: usize> {
    Memory(vec::IntoIter<[u64; N]>),
    Files(Merge<N>),
}

impl<const N: usize> Sorted<N> {
    pub(super) fn next(&mut self) -> io::Result<Option<[u64; N]>> {
        match self {
            Self::Memory(items) => Ok(items.next()),
            Self::Files(files) => files.next(),
        }
    }
}

/// Sorted files as one.
#[derive(Debug)]
pub(super) struct Merge<const N: usize> {
    files: Vec<Reader<N>>,
    /// The next item of each file.
    next: BinaryHeap<Reverse<([u64; N], usize)>>,
}

impl<const N: usize> Merge<N> {
    fn new(files: Vec<File>) -> io::Result<Self> {
        let mut merge = Self { files: Vec::new(), next: BinaryHeap::new() };
        for file in files {
            let mut reader = Reader::<N>::new(file);
            if let Some(item) = reader.next()? {
                merge.next.push(Reverse((item, merge.files.len())));
            }
            merge.files.push(reader);
        }
        Ok(merge)
    }

    fn next(&mut self) -> io::Result<Option<[u64; N]>> {
        let Some(mut first) = self.next.peek_mut() else { return Ok(None) };
        let Reverse((item, file)) = *first;
        match self.files[file].next()? {
            Some(next) => *first = Reverse((next, file)),
            None => {
                PeekMut::pop(first);
            }
        }
        Ok(Some(item))
    }
}

struct Writer<const N: usize> {
    file: BufWriter<File>,
    above: [u64; N],
}

impl<const N: usize> Writer<N> {
    fn new(folder: &Path) -> io::Result<Self> {
        let file = BufWriter::with_capacity(FILE_BUFFER_BYTES, tempfile::tempfile_in(folder)?);
        Ok(Self { file, above: [0; N] })
    }

    fn write(&mut self, item: &[u64; N]) -> io::Result<()> {
        for (number, above) in item.iter().zip(&mut self.above) {
            let difference = number.wrapping_sub(*above).cast_signed();
            // The sign is the last bit, so that small negative numbers are short as well.
            let mut rest = ((difference << 1) ^ (difference >> 63)).cast_unsigned();
            while rest >= 0x80 {
                self.file.write_all(&[rest.to_le_bytes()[0] | 0x80])?;
                rest >>= 7;
            }
            self.file.write_all(&[rest.to_le_bytes()[0]])?;
            *above = *number;
        }
        Ok(())
    }

    fn finish(self) -> io::Result<File> {
        let mut file = self.file.into_inner().map_err(io::IntoInnerError::into_error)?;
        file.rewind()?;
        Ok(file)
    }
}

#[derive(Debug)]
struct Reader<const N: usize> {
    file: BufReader<File>,
    above: [u64; N],
}

impl<const N: usize> Reader<N> {
    fn new(file: File) -> Self {
        Self { file: BufReader::with_capacity(FILE_BUFFER_BYTES, file), above: [0; N] }
    }

    fn next(&mut self) -> io::Result<Option<[u64; N]>> {
        if self.file.fill_buf()?.is_empty() {
            return Ok(None);
        }
        for above in &mut self.above {
            let mut number = 0_u64;
            let mut shift = 0;
            loop {
                let Some(&byte) = self.file.fill_buf()?.first() else {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                };
                self.file.consume(1);
                number |= u64::from(byte & 0x7f) << shift;
                shift += 7;
                if byte < 0x80 || shift > 63 {
                    break;
                }
            }
            let difference = (number >> 1) ^ (number & 1).wrapping_neg();
            *above = above.wrapping_add(difference);
        }
        Ok(Some(self.above))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_come_in_order_however_many_files_they_need() {
        let folder = tempfile::tempdir().unwrap();
        let extremes = [0, 1, 127, 128, u64::MAX / 2, u64::MAX - 1, u64::MAX];
        for (items, memory_bytes) in [(0, 16), (5, 1 << 20), (100, 64), (5_000, 64)] {
            let mut sorter = Sorter::<2>::new(folder.path(), memory_bytes);
            let mut expected = Vec::new();
            for n in 0..items {
                let item = [extremes[n % extremes.len()], n as u64 * 7_919 % 1_000];
                sorter.push(item).unwrap();
                expected.push(item);
            }
            expected.sort_unstable();
            let mut sorted = sorter.finish().unwrap();
            let mut found = Vec::new();
            while let Some(item) = sorted.next().unwrap() {
                found.push(item);
            }
            assert!(found == expected, "{items} items in {memory_bytes} bytes");
        }
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 0, "files have no names");
    }
}
