//! Sorts any number of entries in fixed memory: full buffers go to scratch files, which are merged
//! once at the end.

use std::{
    cmp::Reverse,
    collections::{BinaryHeap, binary_heap::PeekMut},
    fmt,
    io::{self, BufReader, BufWriter, Read, Seek, Write},
};

/// The two halves of a key's hash, and what is known of its record.
pub(crate) type Entry = [u64; 3];

const ENTRY_BYTES: usize = size_of::<Entry>();
/// The buffer of each scratch file.
const BUFFER_BYTES: usize = 32 << 10;

/// An empty file that disappears when it is dropped.
pub trait Scratch: Read + Write + Seek + Send {}

impl<T: Read + Write + Seek + Send> Scratch for T {}

/// Creates a scratch file.
pub type NewScratch = Box<dyn FnMut() -> io::Result<Box<dyn Scratch>> + Send>;

pub(crate) struct Sorter {
    entries: Vec<Entry>,
    entries_max: usize,
    /// Sorted runs, each with its number of entries.
    runs: Vec<(Box<dyn Scratch>, usize)>,
    new_scratch: NewScratch,
}

impl fmt::Debug for Sorter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sorter").field("runs", &self.runs.len()).finish_non_exhaustive()
    }
}

impl Sorter {
    pub(crate) fn new(memory_bytes: usize, new_scratch: NewScratch) -> Self {
        let entries_max = (memory_bytes / ENTRY_BYTES).max(1);
        // Pages that are never written cost nothing, and growing would need the memory twice.
        Self {
            entries: Vec::with_capacity(entries_max),
            entries_max,
            runs: Vec::new(),
            new_scratch,
        }
    }

    pub(crate) fn push(&mut self, entry: Entry) -> io::Result<()> {
        self.entries.push(entry);
        if self.entries.len() < self.entries_max {
            return Ok(());
        }
        self.keep_greatest();
        // With few keys the buffer is nearly empty again.
        if self.entries.len() > self.entries_max / 2 { self.spill() } else { Ok(()) }
    }

    /// Sorts the buffer and keeps the greatest entry of each hash.
    fn keep_greatest(&mut self) {
        self.entries
            .sort_unstable_by_key(|[high, low, _]| u128::from(*high) << 64 | u128::from(*low));
        self.entries.dedup_by(|later, kept| {
            let is_same = later[..2] == kept[..2];
            if is_same {
                kept[2] = kept[2].max(later[2]);
            }
            is_same
        });
    }

    fn spill(&mut self) -> io::Result<()> {
        let mut file = BufWriter::with_capacity(BUFFER_BYTES, (self.new_scratch)()?);
        for entry in &self.entries {
            file.write_all(entry.map(u64::to_le_bytes).as_flattened())?;
        }
        let mut file = file.into_inner().map_err(io::IntoInnerError::into_error)?;
        file.rewind()?;
        self.runs.push((file, self.entries.len()));
        self.entries.clear();
        Ok(())
    }

    /// Calls `each` with the last number of the greatest entry of every hash.
    pub(crate) fn finish(mut self, mut each: impl FnMut(u64)) -> io::Result<()> {
        self.keep_greatest();
        if self.runs.is_empty() {
            self.entries.into_iter().for_each(|entry| each(entry[2]));
            return Ok(());
        }
        self.spill()?;
        drop(self.entries);
        let open = |(file, left)| (BufReader::with_capacity(BUFFER_BYTES, file), left);
        let mut runs: Vec<_> = self.runs.into_iter().map(open).collect();
        let mut heads = BinaryHeap::new();
        for (at, run) in runs.iter_mut().enumerate() {
            heads.extend(next(run)?.map(|entry| Reverse((entry, at))));
        }
        let mut greatest: Option<Entry> = None;
        while let Some(mut head) = heads.peek_mut() {
            let Reverse((entry, at)) = *head;
            match next(&mut runs[at])? {
                Some(following) => *head = Reverse((following, at)),
                None => {
                    PeekMut::pop(head);
                }
            }
            if let Some(before) = greatest.replace(entry).filter(|before| before[..2] != entry[..2])
            {
                each(before[2]);
            }
        }
        if let Some(last) = greatest {
            each(last[2]);
        }
        Ok(())
    }
}

/// A file that ends early is an error, not the end of its run.
fn next((file, left): &mut (impl Read, usize)) -> io::Result<Option<Entry>> {
    let Some(rest) = left.checked_sub(1) else { return Ok(None) };
    *left = rest;
    let mut bytes = [[0; 8]; 3];
    file.read_exact(bytes.as_flattened_mut())?;
    Ok(Some(bytes.map(u64::from_le_bytes)))
}
