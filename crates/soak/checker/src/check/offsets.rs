//! Checks that each offset has one record: everything that clients saw, in the order of offsets.

use std::io;

use super::{
    clients::{Clients, PartitionKey},
    sort::{Sorted, Sorter},
    tally::Tally,
};
use crate::verdict::Kind;

/// Records of one writer at consecutive offsets, as a client saw them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Seen {
    pub(super) place: PartitionKey,
    pub(super) offset: u64,
    pub(super) count: u64,
    pub(super) writer: u32,
    pub(super) seq: u64,
}

impl Seen {
    /// Offset minus number. It is the same for all records of a span.
    const fn shift(&self) -> u64 {
        self.offset.wrapping_sub(self.seq)
    }

    const fn end(&self) -> u64 {
        self.offset.saturating_add(self.count)
    }
}

/// Collects what clients saw. Consecutive records are joined.
#[derive(Debug)]
pub(super) struct Offsets {
    sorter: Sorter<5>,
    open: Option<Seen>,
}

impl Offsets {
    pub(super) const fn new(sorter: Sorter<5>) -> Self {
        Self { sorter, open: None }
    }

    pub(super) fn add(&mut self, seen: Seen) -> io::Result<()> {
        if let Some(open) = &mut self.open
            && (open.place, open.writer, open.shift(), open.end())
                == (seen.place, seen.writer, seen.shift(), seen.offset)
        {
            open.count = open.count.saturating_add(seen.count);
            return Ok(());
        }
        match self.open.replace(seen) {
            Some(before) => self.push(before),
            None => Ok(()),
        }
    }

    fn push(&mut self, Seen { place, offset, count, writer, seq }: Seen) -> io::Result<()> {
        self.sorter.push([place.0, offset, count, u64::from(writer), seq])
    }

    /// Finds offsets at which two records were seen.
    pub(super) fn judge(mut self, clients: &Clients, tally: &mut Tally) -> io::Result<()> {
        if let Some(open) = self.open.take() {
            self.push(open)?;
        }
        let mut sorted: Sorted<5> = self.sorter.finish()?;
        let mut known: Option<Seen> = None;
        while let Some([place, offset, count, writer, seq]) = sorted.next()? {
            let writer = u32::try_from(writer).unwrap_or_default();
            let seen = Seen { place: PartitionKey(place), offset, count, writer, seq };
            let Some(before) =
                known.filter(|known| known.place == seen.place && known.end() > seen.offset)
            else {
                known = Some(seen);
                continue;
            };
            if (before.writer, before.shift()) != (seen.writer, seen.shift()) {
                let both = before.end().min(seen.end()) - seen.offset;
                tally.add(clients, Kind::Inconsistent, seen.place, both, || {
                    let first = clients.record(before.writer, offset.wrapping_sub(before.shift()));
                    let other = clients.record(writer, seq);
                    let what = format!("{first} and {other} have the same offset");
                    (None, i64::try_from(offset).ok(), what)
                });
            }
            if seen.end() > before.end() {
                known = Some(seen);
            }
        }
        Ok(())
    }
}
