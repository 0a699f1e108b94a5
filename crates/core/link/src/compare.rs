//! Compares two logs record by record, because compaction and the way back make other batches.
//!
//! Compacted logs are cleaned at different times. They are equal if they agree at each offset that
//! both have, and on the newest record of each key.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
    ops::Range,
};

use walrus_metadata::link::Stop;
use walrus_types::{Offset, TimestampMs, batch::BatchHeader, hash::hash_128, planted};

use crate::{
    back,
    records::{self, whole_batches},
};

/// The greatest number of keys that are compared in one partition. Each takes about 80 bytes.
pub const KEYS_MAX: usize = 50_000_000;

/// What a log has at one offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    pub offset: Offset,
    kind: Kind,
    /// The hash of key, value and headers.
    content: u128,
    /// `None` if the source has set it on the way back.
    timestamp: Option<TimestampMs>,
    /// The hash of the key. Only a committed record has one, because only it replaces others.
    key: Option<u128>,
    is_tombstone: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Record,
    Aborted,
    Marker,
    /// A marker of the way back. It stands for anything that consumers do not see.
    Padding,
}

/// The entries of a batch from an offset on.
///
/// # Errors
/// Its records cannot be decoded.
pub fn entries(
    (header, bytes): (BatchHeader, &[u8]),
    from: Offset,
    is_aborted: bool,
) -> Result<VecDeque<Entry>, Stop> {
    let is_sent_back = header.producer_id == back::PRODUCER_ID;
    let has_original_time = !(is_sent_back && header.is_log_append_time());
    let kind = match header.is_control() {
        true if is_sent_back => Kind::Padding,
        true => Kind::Marker,
        false if is_aborted => Kind::Aborted,
        false => Kind::Record,
    };
    let mut entries = VecDeque::new();
    let mut encoded = Vec::new();
    records::visit((header, bytes), from, |record| {
        encoded.clear();
        record.encode(&mut encoded, 0, 0);
        entries.push_back(Entry {
            offset: record.offset,
            kind,
            content: hash_128(&encoded),
            timestamp: has_original_time.then_some(record.timestamp),
            key: if kind == Kind::Record { record.key.map(hash_128) } else { None },
            is_tombstone: record.value.is_none(),
        });
    })?;
    Ok(entries)
}

impl Entry {
    /// How this entry differs from the one that the other log has at the same offset.
    fn difference(&self, other: &Self) -> Option<&'static str> {
        let times = self.timestamp.zip(other.timestamp);
        let is_same_time = times.is_none_or(|(time, other_time)| time == other_time);
        if self.content != other.content || !is_same_time {
            return Some("the records differ");
        }
        if self.kind != other.kind {
            return Some("the record is aborted in only one cluster");
        }
        None
    }
}

/// An offset at which two logs are not equal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Difference {
    pub offset: Offset,
    /// A sentence for the operator.
    pub what: &'static str,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {}: {}", self.offset, self.what)
    }
}

/// The comparison of one partition. Each pair has the source first, and then this cluster.
#[derive(Debug)]
pub struct Comparison {
    is_compacted: bool,
    /// The offset of each key's newest record, unless that is a tombstone.
    newest: BTreeMap<u128, [Option<Offset>; 2]>,
    /// Whether keys were left out, because there were more than [`KEYS_MAX`].
    pub lacks_keys: bool,
    /// The number of offsets so far at which either log has a committed record.
    pub records: u64,
    /// How many of them have a timestamp that the source has set itself, on the way back.
    pub without_timestamp: u64,
}

impl Comparison {
    pub const fn new(is_compacted: bool) -> Self {
        Self {
            is_compacted,
            newest: BTreeMap::new(),
            lacks_keys: false,
            records: 0,
            without_timestamp: 0,
        }
    }

    /// Removes and compares the entries with the least offset. A side without entries has ended.
    /// Returns false when both sides have ended.
    ///
    /// # Errors
    /// The entries differ.
    pub fn step(&mut self, sides: [&mut VecDeque<Entry>; 2]) -> Result<bool, Difference> {
        let Some(offset) = sides.iter().filter_map(|side| Some(side.front()?.offset)).min() else {
            return Ok(false);
        };
        let pair = sides.map(|side| side.pop_front_if(|entry| entry.offset == offset));
        if let Some(what) = self.difference(pair) {
            return Err(Difference { offset, what });
        }
        if has_kind(pair, Kind::Record) {
            self.records += 1;
            if pair.iter().flatten().any(|entry| entry.timestamp.is_none()) {
                self.without_timestamp += 1;
            }
        }
        if self.is_compacted {
            self.note_keys(pair);
        }
        Ok(true)
    }

    fn difference(&self, pair: [Option<Entry>; 2]) -> Option<&'static str> {
        if has_kind(pair, Kind::Padding) && !has_kind(pair, Kind::Record) {
            return None;
        }
        match pair {
            [Some(theirs), Some(ours)] => theirs.difference(&ours),
            // Compaction may have removed the record on one side. `of_keys` checks whether it could.
            _ if self.is_compacted => None,
            [Some(_), None] => Some("only the source has a record"),
            [None, _] => Some("only this cluster has a record"),
        }
    }

    /// Remembers each entry as the newest of its key on its side.
    fn note_keys(&mut self, pair: [Option<Entry>; 2]) {
        for (side, entry) in pair.into_iter().enumerate() {
            let Some(Entry { key: Some(key), offset, is_tombstone, .. }) = entry else { continue };
            if self.newest.len() < KEYS_MAX || self.newest.contains_key(&key) {
                self.newest.entry(key).or_default()[side] = (!is_tombstone).then_some(offset);
            } else {
                self.lacks_keys = true;
            }
        }
    }

    /// Takes an entry past the compared offsets. Its key is not compared, because compaction may
    /// have removed the older records of that key.
    pub fn later(&mut self, entry: &Entry) {
        if let Some(key) = entry.key {
            self.newest.remove(&key);
        }
    }

    /// The first record that is the newest of its key in only one log.
    pub fn of_keys(&self) -> Option<Difference> {
        let differing = self.newest.values().filter(|[theirs, ours]| theirs != ours);
        let offset = differing.filter_map(|[theirs, ours]| *theirs.max(ours)).min()?;
        Some(Difference { offset, what: "the record is the newest of its key in only one cluster" })
    }
}

fn has_kind(pair: [Option<Entry>; 2], kind: Kind) -> bool {
    pair.iter().flatten().any(|entry| entry.kind == kind)
}

/// Compares what the source and this cluster have returned for a Fetch from `from`, as far as both
/// responses reach. Returns the end of the compared offsets.
///
/// # Errors
/// The responses differ, or cannot be read.
pub fn overlap(
    [theirs, ours]: [&[u8]; 2],
    from: Offset,
    is_compacted: bool,
) -> Result<Offset, Stop> {
    let end = readable_end(theirs, from)?.min(readable_end(ours, from)?);
    let mut sides = [entries_within(theirs, from..end)?, entries_within(ours, from..end)?];
    if planted::is("divergence-ignored") {
        return Ok(end);
    }
    let mut comparison = Comparison::new(is_compacted);
    let diverged = |difference: Difference| Stop::Diverged(difference.offset);
    while comparison.step(sides.each_mut()).map_err(diverged)? {}
    Ok(end)
}

/// The end of the last readable batch of a response. Only an unreadable first batch is an error,
/// because a later one is the first of the next response.
fn readable_end(response: &[u8], from: Offset) -> Result<Offset, Stop> {
    let mut batches = whole_batches(response, from);
    let Some((first, _)) = batches.next().transpose()? else { return Ok(from) };
    let last = batches.map_while(Result::ok).last();
    Ok(last.map_or(first.end(), |(header, _)| header.end()))
}

/// The entries that a response has at these offsets.
fn entries_within(response: &[u8], offsets: Range<Offset>) -> Result<VecDeque<Entry>, Stop> {
    let mut within = VecDeque::new();
    let mut next = offsets.start;
    for (header, bytes) in whole_batches(response, offsets.start).map_while(Result::ok) {
        if header.base_offset >= offsets.end {
            break;
        }
        let of_batch = entries((header, bytes), next, false)?;
        within.extend(of_batch.into_iter().filter(|entry| entry.offset < offsets.end));
        next = next.max(header.end());
    }
    Ok(within)
}
