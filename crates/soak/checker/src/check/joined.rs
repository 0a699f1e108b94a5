//! Joins consecutive events. So a consumer that reads a partition for hours causes one event.

use std::{collections::HashMap, io};

use super::{
    clients::PartitionKey,
    event::{self, Event, When},
    sort::Sorter,
};

/// A consumer that receives nothing for this long may have stopped, and does not share its
/// partition.
const PAUSE_US: u64 = 10_000_000;
/// Acknowledgements within this time are one event, at its end.
const ACKS_US: u64 = 100_000;
/// The number of events that can still continue. Above it all of them are written.
const HELD_MAX: usize = 100_000;

/// Records that a reader received, until `until`.
#[derive(Debug, Clone, Copy)]
struct Read {
    when: When,
    from: u64,
    to: u64,
    until: u64,
}

/// Records that were acknowledged since `since`, until `when`.
#[derive(Debug, Clone, Copy)]
struct Acked {
    since: u64,
    when: When,
    end: u64,
}

/// The events that may continue.
#[derive(Debug, Default)]
pub(super) struct Joined {
    reads: HashMap<(u32, PartitionKey), Read>,
    acked: HashMap<PartitionKey, Acked>,
}

impl Joined {
    /// A reader received the records between two offsets.
    pub(super) fn read(
        &mut self,
        events: &mut Sorter<7>,
        when: When,
        reader: u32,
        from: u64,
        to: u64,
    ) -> io::Result<()> {
        let held = self.reads.get_mut(&(reader, when.place));
        if let Some(held) = held
            && held.to == from
            && (held.until..held.until.saturating_add(PAUSE_US)).contains(&when.t)
        {
            held.to = to;
            held.until = when.t;
            return Ok(());
        }
        if self.reads.len() >= HELD_MAX {
            self.write_all(events)?;
        }
        let read = Read { when, from, to, until: when.t };
        match self.reads.insert((reader, when.place), read) {
            Some(before) => write_read(events, reader, before),
            None => Ok(()),
        }
    }

    /// A reader starts or stops, so its next read is a new event.
    pub(super) fn end_read(
        &mut self,
        events: &mut Sorter<7>,
        reader: u32,
        place: PartitionKey,
    ) -> io::Result<()> {
        self.reads.remove(&(reader, place)).map_or(Ok(()), |read| write_read(events, reader, read))
    }

    /// A reader learns that it lost the partition. Another member may have read it since this
    /// reader's event began.
    pub(super) fn lose(
        &mut self,
        events: &mut Sorter<7>,
        reader: u32,
        place: PartitionKey,
    ) -> io::Result<()> {
        let Some(read) = self.reads.remove(&(reader, place)) else { return Ok(()) };
        write_read(events, reader, Read { until: read.when.t, ..read })
    }

    /// Records below `end` were acknowledged.
    pub(super) fn acked(&mut self, events: &mut Sorter<7>, when: When, end: u64) -> io::Result<()> {
        if let Some(held) = self.acked.get_mut(&when.place)
            && (held.since..held.since.saturating_add(ACKS_US)).contains(&when.t)
        {
            held.end = held.end.max(end);
            held.when.t = held.when.t.max(when.t);
            return Ok(());
        }
        if self.acked.len() >= HELD_MAX {
            self.write_all(events)?;
        }
        match self.acked.insert(when.place, Acked { since: when.t, when, end }) {
            Some(before) => write_acked(events, before),
            None => Ok(()),
        }
    }

    #[expect(clippy::iter_over_hash_type, reason = "the events are sorted later")]
    pub(super) fn write_all(&mut self, events: &mut Sorter<7>) -> io::Result<()> {
        for ((reader, _), read) in self.reads.drain() {
            write_read(events, reader, read)?;
        }
        for (_, acked) in self.acked.drain() {
            write_acked(events, acked)?;
        }
        Ok(())
    }
}

fn write_read(events: &mut Sorter<7>, reader: u32, read: Read) -> io::Result<()> {
    let Read { when, from, to, until } = read;
    event::write(events, when, reader, Event::Read { from, to, until })
}

fn write_acked(events: &mut Sorter<7>, Acked { when, end, .. }: Acked) -> io::Result<()> {
    event::write(events, when, 0, Event::Acked { end })
}
