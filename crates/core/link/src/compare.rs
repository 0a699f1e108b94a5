//! Compares two logs record by record, because compaction and the way back make other batches.
//!
//! Compacted logs are cleaned at different times. They are equal if they agree at each offset that
//! both have, and on the newest record of each key.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt,
};

use walrus_metadata::link::Stop;
use walrus_types::{Offset, TimestampMs, batch::BatchHeader, hash::hash_128, planted};

use crate::{
    back,
    records::{self, whole_batches},
};

/// The keys of one partition that are compared. Each takes about 80 bytes.
pub const KEYS_MAX: usize = 50_000_000;

/// What a log has at one offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    pub offset: Offset,
    kind: Kind,
    /// Of key, value and headers.
    content: u128,
    /// `None` if the source has set it on the way back.
    timestamp: Option<TimestampMs>,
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
    batch: (BatchHeader, &[u8]),
    from: Offset,
    is_aborted: bool,
) -> Result<VecDeque<Entry>, Stop> {
    let is_sent_back = batch.0.producer_id == back::PRODUCER_ID;
    let kind = match (batch.0.is_control(), is_sent_back, is_aborted) {
        (true, true, _) => Kind::Padding,
        (true, false, _) => Kind::Marker,
        (false, _, true) => Kind::Aborted,
        (false, _, false) => Kind::Record,
    };
    let mut all = VecDeque::new();
    let mut bytes = Vec::new();
    records::visit(batch, from, |record| {
        bytes.clear();
        record.encode(&mut bytes, 0, 0);
        all.push_back(Entry {
            offset: record.offset,
            kind,
            content: hash_128(&bytes),
            timestamp: Some(record.timestamp)
                .filter(|_| !(is_sent_back && batch.0.is_log_append_time())),
            key: record.key.filter(|_| kind == Kind::Record).map(hash_128),
            is_tombstone: record.value.is_none(),
        });
    })?;
    Ok(all)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Difference {
    pub offset: Offset,
    pub what: &'static str,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "offset {}: {}", self.offset, self.what)
    }
}

/// Pairs are those of the source and of this cluster.
#[derive(Debug)]
pub struct Comparison {
    is_compacted: bool,
    /// The offset of each key's newest record, unless that is a tombstone.
    newest: BTreeMap<u128, [Option<Offset>; 2]>,
    /// Whether there were more than [`KEYS_MAX`].
    pub lacks_keys: bool,
    pub records: u64,
}

impl Comparison {
    pub const fn new(is_compacted: bool) -> Self {
        Self { is_compacted, newest: BTreeMap::new(), lacks_keys: false, records: 0 }
    }

    /// Takes the entries of the least offset. A side without entries has ended. Returns false when
    /// both have.
    ///
    /// # Errors
    /// They differ.
    pub fn step(&mut self, sides: [&mut VecDeque<Entry>; 2]) -> Result<bool, Difference> {
        let Some(offset) = sides.iter().filter_map(|it| Some(it.front()?.offset)).min() else {
            return Ok(false);
        };
        let pair = sides.map(|side| side.pop_front_if(|it| it.offset == offset));
        if let Some(what) = self.differs(pair) {
            return Err(Difference { offset, what });
        }
        self.records += u64::from(pair.iter().flatten().any(|it| it.kind == Kind::Record));
        for (side, entry) in pair.into_iter().enumerate().filter(|_| self.is_compacted) {
            let Some(Entry { key: Some(key), is_tombstone, .. }) = entry else { continue };
            if self.newest.len() < KEYS_MAX || self.newest.contains_key(&key) {
                self.newest.entry(key).or_default()[side] = (!is_tombstone).then_some(offset);
            } else {
                self.lacks_keys = true;
            }
        }
        Ok(true)
    }

    fn differs(&self, pair: [Option<Entry>; 2]) -> Option<&'static str> {
        let has = |kind| pair.iter().flatten().any(|it| it.kind == kind);
        match pair {
            _ if has(Kind::Padding) && !has(Kind::Record) => None,
            [Some(one), Some(other)] => {
                let is_same_time = one.timestamp.zip(other.timestamp).is_none_or(|(a, b)| a == b);
                if one.content != other.content || !is_same_time {
                    Some("the records differ")
                } else {
                    (one.kind != other.kind).then_some("the record is aborted in only one cluster")
                }
            }
            _ if self.is_compacted => None,
            [Some(_), None] => Some("only the source has a record"),
            [None, _] => Some("only this cluster has a record"),
        }
    }

    /// An entry past the compared offsets: compaction may have removed older records for it.
    pub fn later(&mut self, entry: &Entry) {
        if let Some(key) = entry.key {
            self.newest.remove(&key);
        }
    }

    /// The first record that is the newest of its key in only one log.
    pub fn of_keys(&self) -> Option<Difference> {
        let differing = self.newest.values().filter(|[one, other]| one != other);
        let offset = differing.filter_map(|[one, other]| *one.max(other)).min()?;
        Some(Difference { offset, what: "the record is the newest of its key in only one cluster" })
    }
}

/// Compares what both clusters have returned for a Fetch from `from`, as far as both reach. Returns
/// the end of that.
///
/// # Errors
/// They differ, or cannot be read.
pub fn overlap(responses: [&[u8]; 2], from: Offset, is_compacted: bool) -> Result<Offset, Stop> {
    let mut end = Offset(i64::MAX);
    for response in responses {
        whole_batches(response, from).next().transpose()?;
        let last = whole_batches(response, from).map_while(Result::ok).last();
        end = end.min(last.map_or(from, |(header, _)| header.end()));
    }
    let mut sides = [VecDeque::new(), VecDeque::new()];
    for (side, response) in sides.iter_mut().zip(responses) {
        let mut next = from;
        for batch in whole_batches(response, from)
            .map_while(Result::ok)
            .take_while(|it| it.0.base_offset < end)
        {
            side.extend(entries(batch, next, false)?.into_iter().filter(|it| it.offset < end));
            next = next.max(batch.0.end());
        }
    }
    let mut comparison = Comparison::new(is_compacted);
    while !planted::is("divergence-ignored")
        && comparison.step(sides.each_mut()).map_err(|it| Stop::Diverged(it.offset))?
    {}
    Ok(end)
}
