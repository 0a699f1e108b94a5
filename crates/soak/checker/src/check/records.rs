//! Checks the fate of each record: everything that clients saw of it, in the order of its writer.

use std::io;

use super::{
    clients::{Clients, PartitionKey, Writer},
    offsets::{self, Offsets},
    partitions::{Missing, Partition, Partitions, below},
    sort::Sorter,
    sparse::Sparse,
    tally::Tally,
};
use crate::{
    entry::{Promise, Span},
    verdict::{Kind, Seen},
};

/// The number of observations that are kept of one record. A record with more has already been
/// reported.
const COVERS_MAX: usize = 1_000;

/// What a client saw of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum What {
    Acked,
    Refused,
    Unknown,
    /// By a reader after the run.
    ReadBack,
    /// By a consumer during the run.
    Read,
    /// By a GET of the text protocol.
    Delivered,
    /// By another GET.
    DeliveredAgain,
    /// Acknowledged, and beyond the end that the plan of a later cut gave.
    CutOff,
}

impl What {
    const ALL: [Self; 8] = [
        Self::Acked,
        Self::Refused,
        Self::Unknown,
        Self::ReadBack,
        Self::Read,
        Self::Delivered,
        Self::DeliveredAgain,
        Self::CutOff,
    ];
}

/// An observation of consecutive records.
#[derive(Debug, Clone, Copy)]
struct Cover {
    what: What,
    /// Offset minus number, if the offset is known.
    shift: Option<u64>,
    /// The number after the last record.
    end: u64,
    t: u64,
}

/// Adds an observation of `span` to `sorter`.
pub(super) fn add(
    sorter: &mut Sorter<5>,
    writer: u32,
    span: Span,
    what: What,
    offset: Option<u64>,
    t: u64,
) -> io::Result<()> {
    // Three bits are enough for `what`, the others for 70,000 years.
    let what = (t << 3) | u64::from(what as u8);
    let stream = PartitionKey::new(writer, span.partition).0;
    sorter.push([stream, span.seq, what, offset.unwrap_or(u64::MAX), span.count])
}

/// The records of a writer in a partition.
#[derive(Debug, Clone, Copy)]
struct Stream {
    writer: u32,
    place: PartitionKey,
    promise: Promise,
    partition: Partition,
}

/// Consecutive records with the same observations.
#[derive(Debug)]
struct Piece<'a> {
    stream: Stream,
    seq: u64,
    count: u64,
    covers: &'a [Cover],
}

impl Piece<'_> {
    fn all(&self, what: What) -> impl Iterator<Item = &Cover> {
        self.covers.iter().filter(move |cover| cover.what == what)
    }

    fn first(&self, what: What) -> Option<&Cover> {
        self.all(what).next()
    }

    fn offset(&self, cover: &Cover) -> Option<u64> {
        cover.shift.map(|shift| self.seq.wrapping_add(shift))
    }

    /// The lowest offset at which the first record was seen.
    fn lowest(&self, what: What) -> Option<u64> {
        self.all(what).filter_map(|cover| self.offset(cover)).min()
    }
}

/// Checks all records.
pub(super) struct Records<'a> {
    pub(super) clients: &'a mut Clients,
    pub(super) partitions: &'a Partitions,
    pub(super) seen: &'a mut Seen,
    pub(super) tally: &'a mut Tally,
    pub(super) offsets: &'a mut Offsets,
    /// It judges which records of its topics may be missing.
    pub(super) sparse: &'a Sparse,
}

impl Records<'_> {
    pub(super) fn judge(mut self, sorter: Sorter<5>) -> io::Result<()> {
        let mut sorted = sorter.finish()?;
        let mut front: Option<(u64, Front)> = None;
        while let Some([key, seq, what, offset, count]) = sorted.next()? {
            if front.as_ref().is_none_or(|(known, _)| *known != key) {
                if let Some((_, mut last)) = front.take() {
                    self.advance(&mut last, u64::MAX)?;
                }
                front = self.stream(PartitionKey(key)).map(|stream| (key, Front::new(stream)));
            }
            // Records of an undeclared writer are reported as foreign elsewhere.
            let Some((_, front)) = &mut front else { continue };
            self.advance(front, seq)?;
            let kind = usize::try_from(what & 7).unwrap_or_default().min(What::ALL.len() - 1);
            front.add(Cover {
                what: What::ALL[kind],
                shift: (offset != u64::MAX).then(|| offset.wrapping_sub(seq)),
                end: seq.saturating_add(count),
                t: what >> 3,
            });
        }
        if let Some((_, mut last)) = front {
            self.advance(&mut last, u64::MAX)?;
        }
        Ok(())
    }

    fn stream(&self, key: PartitionKey) -> Option<Stream> {
        let writer = key.topic();
        let Writer { topic, promise, .. } = self.clients.writers[writer as usize].as_ref()?;
        let place = PartitionKey::new(*topic, key.partition());
        Some(Stream { writer, place, promise: *promise, partition: self.partitions.get(place) })
    }

    /// Checks all records before `seq`.
    fn advance(&mut self, front: &mut Front, seq: u64) -> io::Result<()> {
        while front.seq < seq
            && let Some(end) = front.covers.iter().map(|cover| cover.end).min()
        {
            let end = end.min(seq);
            let stream = front.stream;
            let count = end - front.seq;
            let piece = Piece { stream, seq: front.seq, count, covers: &front.covers };
            self.outcome(&piece);
            self.copies(&piece);
            self.delivery(&piece);
            self.order(&piece, &mut front.offset_end);
            self.note_offsets(&piece)?;
            front.seq = end;
            front.covers.retain(|cover| cover.end > end);
        }
        front.seq = seq;
        Ok(())
    }

    /// Compares the outcome that the writer received with the log.
    fn outcome(&mut self, piece: &Piece<'_>) {
        let read_back = piece.first(What::ReadBack);
        let read = piece.first(What::Read);
        let any = read_back.or(read).or_else(|| piece.first(What::Delivered));
        let is_missing = read_back.is_none() && !self.sparse.has(piece.stream.place);
        if let Some(acked) = piece.first(What::Acked) {
            if is_missing {
                self.acked_and_missing(piece, acked);
            }
        } else if let Some(any) = any {
            if piece.first(What::Refused).is_some() {
                self.report(piece, Kind::RefusedButRead, piece.count, any, |record| {
                    format!("{record} was rejected, but is in the log")
                });
                return;
            }
            if piece.first(What::CutOff).is_some() {
                self.report(piece, Kind::RefusedButRead, piece.count, any, |record| {
                    format!("{record} is beyond the end in the plan of a cut, but is in the log")
                });
                return;
            }
            self.seen.unknown_read += piece.count;
            if is_missing && let Some(read) = read {
                let missing = piece.stream.partition.missing(piece.offset(read), piece.count);
                if missing.gone > 0 {
                    self.report(piece, Kind::Vanished, missing.gone, read, |record| {
                        format!("{record} was read, but was missing after the run")
                    });
                }
            }
        }
    }

    fn acked_and_missing(&mut self, piece: &Piece<'_>, acked: &Cover) {
        let offset = piece.offset(acked);
        let missing = piece.stream.partition.missing(offset, piece.count);
        let Missing { pruned, unread, gone, first_gone } = missing;
        self.seen.pruned += pruned;
        self.seen.unread += unread;
        if gone == 0 {
            return;
        }
        if piece.stream.promise == Promise::Weak {
            self.seen.lost_as_allowed += gone;
            return;
        }
        // The first missing record is the example.
        let seq =
            first_gone.zip(offset).map_or(piece.seq, |(gone, first)| piece.seq + (gone - first));
        let first = Piece { seq, ..*piece };
        let is_read = piece.first(What::Read).is_some();
        self.report(&first, Kind::Lost, gone, acked, |record| {
            let read = if is_read { " and read" } else { "" };
            format!("{record} was acknowledged{read}, but was missing after the run")
        });
    }

    /// Finds records that are in the log twice, or at another offset than before.
    fn copies(&mut self, piece: &Piece<'_>) {
        let Stream { promise, partition, .. } = piece.stream;
        let (final_reads, known) = match piece.first(What::ReadBack) {
            Some(first) => (true, Some(first)),
            None => (false, piece.first(What::Read)),
        };
        let Some(known) = known.filter(|known| known.shift.is_some()) else { return };
        let is_once = promise == Promise::Once;
        if let Some(again) = piece.all(known.what).find(|cover| cover.shift != known.shift)
            && is_once
        {
            self.twice(piece, known, again);
        }
        let is_there =
            |cover: &Cover| piece.all(known.what).any(|there| there.shift == cover.shift);
        let other = piece.covers.iter().find(|cover| match cover.what {
            What::Acked => promise != Promise::Weak && cover.shift.is_some() && !is_there(cover),
            What::Read => cover.shift.is_some() && !is_there(cover),
            _ => false,
        });
        let Some((other, offset)) = other.and_then(|other| Some((other, piece.offset(other)?)))
        else {
            return;
        };
        let is_compacted = self.sparse.tombstone_us(piece.stream.place).is_some();
        if offset < partition.log_start || (is_compacted && !is_once) {
            // Retention or compaction has deleted the first copy.
            if is_once {
                self.twice(piece, other, known);
            }
        } else if final_reads || is_once {
            let now = piece.offset(known).unwrap_or_default();
            let before = if other.what == What::Acked { "acknowledged" } else { "read" };
            self.report(piece, Kind::Moved, piece.count, other, |record| {
                format!("{record} was {before} at offset {offset}, and was read at offset {now}")
            });
        }
    }

    fn twice(&mut self, piece: &Piece<'_>, first: &Cover, again: &Cover) {
        let offsets = [first, again].map(|cover| piece.offset(cover).unwrap_or_default());
        self.report(piece, Kind::Duplicate, piece.count, again, |record| {
            format!("{record} is at offset {} and at offset {}", offsets[0], offsets[1])
        });
    }

    /// Finds records that are in the log before earlier ones. `end` is the offset after the last
    /// record of the earlier ones.
    fn order(&mut self, piece: &Piece<'_>, end: &mut u64) {
        if piece.stream.promise != Promise::Once {
            return;
        }
        let offset = match piece.stream.partition.read_to {
            Some(_) => piece.lowest(What::ReadBack),
            None => piece.lowest(What::Read).or_else(|| piece.lowest(What::Acked)),
        };
        let Some(offset) = offset else { return };
        let behind = below(offset, piece.count, *end);
        if behind > 0
            && let Some(at) = piece.covers.iter().find(|cover| piece.offset(cover) == Some(offset))
        {
            self.report(piece, Kind::Reordered, behind, at, |record| {
                format!("{record} is before an earlier record of the same writer")
            });
        }
        *end = (*end).max(offset.saturating_add(piece.count));
    }

    /// Checks what the text protocol returned.
    fn delivery(&mut self, piece: &Piece<'_>) {
        let topic = &mut self.clients.topics[piece.stream.place.topic() as usize];
        if let (Some(acked), None) = (piece.first(What::Acked), piece.first(What::Delivered))
            && topic.emptied
            && piece.stream.partition.log_start == 0
        {
            topic.undelivered += piece.count;
            let Stream { place, writer, .. } = piece.stream;
            topic.first_undelivered.get_or_insert((place, acked.t, writer, piece.seq));
        }
        if let Some(again) = piece.first(What::DeliveredAgain)
            && topic.unknown == 0
            && topic.unanswered == 0
        {
            self.report(piece, Kind::DeliveredTwice, piece.count, again, |record| {
                format!("{record} was delivered twice")
            });
        }
    }

    /// Adds the offsets of the records, for the check that each offset has one record.
    fn note_offsets(&mut self, piece: &Piece<'_>) -> io::Result<()> {
        let Stream { writer, place, promise, .. } = piece.stream;
        // With acks=1 the leader's acknowledgement does not fix the offset.
        let counts = |cover: &&Cover| cover.what != What::Acked || promise != Promise::Weak;
        for (at, cover) in piece.covers.iter().enumerate() {
            let is_known =
                piece.covers[..at].iter().filter(counts).any(|before| before.shift == cover.shift);
            if is_known || !counts(&cover) {
                continue;
            }
            let Some(offset) = piece.offset(cover) else { continue };
            let seq = piece.seq;
            let count = piece.count;
            self.offsets.add(offsets::Seen { place, offset, count, writer, seq })?;
        }
        Ok(())
    }

    /// Reports `count` records of a piece, with the observation `cover`.
    fn report(
        &mut self,
        piece: &Piece<'_>,
        kind: Kind,
        count: u64,
        cover: &Cover,
        what: impl FnOnce(String) -> String,
    ) {
        let clients = &*self.clients;
        self.tally.add(clients, kind, piece.stream.place, count, || {
            let offset = piece.offset(cover).and_then(|offset| i64::try_from(offset).ok());
            (Some(cover.t), offset, what(clients.record(piece.stream.writer, piece.seq)))
        });
    }
}

/// The observations of the records from `seq` on.
#[derive(Debug)]
struct Front {
    stream: Stream,
    seq: u64,
    covers: Vec<Cover>,
    offset_end: u64,
}

impl Front {
    const fn new(stream: Stream) -> Self {
        Self { stream, seq: 0, covers: Vec::new(), offset_end: 0 }
    }

    fn add(&mut self, cover: Cover) {
        let known = self
            .covers
            .iter_mut()
            .find(|known| known.what == cover.what && known.shift == cover.shift);
        let Some(known) = known else {
            if self.covers.len() < COVERS_MAX {
                self.covers.push(cover);
            }
            return;
        };
        let both = known.end.min(cover.end);
        known.end = known.end.max(cover.end);
        if cover.what == What::Delivered {
            self.add(Cover { what: What::DeliveredAgain, end: both, ..cover });
        }
    }
}
