//! The events of a partition, as items that are sorted by time.

use std::io;

use super::{clients::PartitionKey, sort::Sorter};

/// Represents an unknown number.
const NONE: u64 = u64::MAX;

/// Something that a client saw or did in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Event {
    /// Records below this offset were acknowledged.
    Acked { end: u64 },
    /// A broker returned the log's start and end.
    Bounds { start: u64, end: u64, asked: Option<u64> },
    /// The reader reads from here.
    Starts { offset: u64 },
    /// The reader has received all its records before this offset.
    Reached { offset: u64 },
    /// The reader no longer reads.
    Stops,
    /// The reader received all records between two offsets, until this time and without a pause.
    Read { from: u64, to: u64, until: u64 },
    /// The group's next offset was stored.
    Committed { offset: u64, asked: Option<u64> },
    /// The group's next offset was fetched.
    Fetched { offset: Option<u64>, asked: Option<u64> },
}

/// The partition and the time of an event. The line decides between events at the same time.
#[derive(Debug, Clone, Copy)]
pub(super) struct When {
    pub(super) place: PartitionKey,
    pub(super) t: u64,
    pub(super) line: u64,
}

pub(super) fn write(
    sorter: &mut Sorter<7>,
    When { place, t, line }: When,
    reader: u32,
    event: Event,
) -> io::Result<()> {
    let or_none = |number: Option<u64>| number.unwrap_or(NONE);
    let (kind, [a, b, c]) = match event {
        Event::Acked { end } => (0, [end, 0, 0]),
        Event::Bounds { start, end, asked } => (1, [start, end, or_none(asked)]),
        Event::Starts { offset } => (2, [offset, 0, 0]),
        Event::Stops => (3, [0; 3]),
        Event::Read { from, to, until } => (4, [from, to, until]),
        Event::Committed { offset, asked } => (5, [offset, or_none(asked), 0]),
        Event::Fetched { offset, asked } => (6, [or_none(offset), or_none(asked), 0]),
        Event::Reached { offset } => (7, [offset, 0, 0]),
    };
    sorter.push([place.0, t, line, (u64::from(reader) << 3) | kind, a, b, c])
}

pub(super) fn read([place, t, _, kind, a, b, c]: [u64; 7]) -> (PartitionKey, u64, u32, Event) {
    let some = |number: u64| (number != NONE).then_some(number);
    let event = match kind & 7 {
        0 => Event::Acked { end: a },
        1 => Event::Bounds { start: a, end: b, asked: some(c) },
        2 => Event::Starts { offset: a },
        3 => Event::Stops,
        4 => Event::Read { from: a, to: b, until: c },
        5 => Event::Committed { offset: a, asked: some(b) },
        6 => Event::Fetched { offset: some(a), asked: some(b) },
        _ => Event::Reached { offset: a },
    };
    (PartitionKey(place), t, u32::try_from(kind >> 3).unwrap_or_default(), event)
}
