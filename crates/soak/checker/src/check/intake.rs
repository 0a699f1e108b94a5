//! Reads the entries one by one, counts them, and writes the items to sort.

mod entries;

use std::ops::Range;

use super::{
    clients::{Clients, PartitionKey, Topic},
    cuts::{Cut, Cuts, Restore},
    error::{EntryError, Refusal},
    event::{self, Event, When},
    joined::Joined,
    partitions::{Partitions, below},
    queues::{QueueEvent, Queues},
    records::{self, What},
    schemas::Schemas,
    sort::Sorter,
    sparse::{Doubt, Input, Sent, Sparse},
    tally::Tally,
    transactions::{Read, Transactions},
};
use crate::{
    entry::{InQueue, Promise, Span, Undecided},
    verdict::{Kind, Seen},
};

#[derive(Debug)]
pub(super) struct Intake {
    pub(super) clients: Clients,
    pub(super) partitions: Partitions,
    pub(super) cuts: Cuts,
    pub(super) joined: Joined,
    pub(super) records: Sorter<5>,
    pub(super) events: Sorter<7>,
    pub(super) seen: Seen,
    pub(super) tally: Tally,
    pub(super) transactions: Transactions,
    pub(super) sparse: Sparse,
    pub(super) queues: Queues,
    pub(super) schemas: Schemas,
}

impl Intake {
    fn place(&mut self, topic: &str, partition: i32) -> Result<PartitionKey, Refusal> {
        Ok(PartitionKey::new(self.clients.topic(topic)?, partition))
    }

    fn declare_sparse(&mut self, topic: &str, tombstone_ms: Option<u64>) -> Result<(), Refusal> {
        self.sparse.declare(self.clients.topic(topic)?, tombstone_ms);
        Ok(())
    }

    fn reads_uncommitted(&mut self, reader_id: u64) -> Result<(), Refusal> {
        let (reader, _) = self.clients.reader(reader_id)?;
        self.sparse.reads_uncommitted(reader);
        Ok(())
    }

    fn restored(
        &mut self,
        time: u64,
        place: PartitionKey,
        kept: Range<i64>,
        safe_until: u64,
        lost_at: Option<u64>,
    ) -> Result<(), Refusal> {
        let lost_at = lost_at.unwrap_or(time);
        let restore = Some(Restore { start: offset(kept.start)?, safe_until, lost_at });
        let cut =
            Cut { t: time, from: offset(kept.end)?, to: None, undecided: Undecided::Any, restore };
        self.seen.cuts += 1;
        Ok(self.cuts.add(place, cut)?)
    }

    fn cut(
        &mut self,
        time: u64,
        place: PartitionKey,
        from: i64,
        to: Option<i64>,
        undecided: Undecided,
    ) -> Result<(), Refusal> {
        let to = to.map(offset).transpose()?;
        if to.is_some() && !self.sparse.has(place) {
            // Consumers find offsets without a record in a gap.
            self.sparse.declare(place.topic(), None);
        }
        self.seen.cuts += 1;
        Ok(self
            .cuts
            .add(place, Cut { t: time, from: offset(from)?, to, undecided, restore: None })?)
    }

    fn undecided(
        &mut self,
        time: u64,
        place: PartitionKey,
        raw_offsets: Range<i64>,
    ) -> Result<(), Refusal> {
        let offsets = offset(raw_offsets.start)?..offset(raw_offsets.end)?;
        Ok(self.sparse.doubt(Doubt { t: time, place, offsets })?)
    }

    fn compacted(&mut self, time: u64, topic: &str) -> Result<(), Refusal> {
        self.sparse.compacted(self.clients.topic(topic)?, time);
        Ok(())
    }

    fn retained(&mut self, topic: &str) -> Result<(), Refusal> {
        self.cuts.retain(self.clients.topic(topic)?);
        self.seen.witnessed += 1;
        Ok(())
    }

    fn stuck(
        &mut self,
        time: u64,
        reader_id: u64,
        partition: i32,
        raw_offset: i64,
    ) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(time, reader_id, partition)?;
        self.tally.add(&self.clients, Kind::Unreadable, when.place, 1, || {
            let who = self.clients.who_reads(reader);
            (Some(time), Some(raw_offset), format!("{who} has waited in vain for the next record"))
        });
        Ok(())
    }

    fn blocked(
        &mut self,
        time: u64,
        topic: &str,
        partition: i32,
        why: &str,
    ) -> Result<(), Refusal> {
        let place = self.place(topic, partition)?;
        self.tally.add(&self.clients, Kind::Unwritable, place, 1, || {
            (Some(time), None, format!("new producers have tried in vain to write: {why}"))
        });
        Ok(())
    }

    /// The topic of a reader of the text protocol.
    fn queue(&mut self, reader_id: u64) -> Result<&mut Topic, Refusal> {
        let (_, reader) = self.clients.reader(reader_id)?;
        let topic = reader.topic;
        Ok(&mut self.clients.topics[topic as usize])
    }

    fn sent(&mut self, span: Span, sent: Sent) -> Result<(), Refusal> {
        checked(span, None)?;
        let (number, writer) = self.clients.declared_writer(span.writer)?;
        let place = PartitionKey::new(writer.topic, span.partition);
        Ok(self.sparse.sent(place, number, span, sent)?)
    }

    fn in_queue(
        &mut self,
        during: Range<u64>,
        reader_id: u64,
        partition: i32,
        raw_offset: i64,
        what: InQueue,
    ) -> Result<(), Refusal> {
        let (reader, When { place, t: time, .. }, _) =
            self.when(during.end, reader_id, partition)?;
        let left = self.cuts.after(place, time);
        // A cut lowers the start of a queue to the new end, and the offsets behind it are new.
        let at = offset(raw_offset)?.min(left.end);
        let is_cut_off = at == left.end && what != InQueue::Start;
        // A restore may lose any acknowledgement from before it.
        let may_be_forgotten = left.may_lose_positions() && what != InQueue::Finishing;
        if is_cut_off || may_be_forgotten {
            return Ok(());
        }
        if let InQueue::Acquired { writer, seq, .. } = what {
            self.seen.acquired += 1;
            let span = Span { writer, partition, seq, count: 1 };
            let writer = self.clients.writer(writer)?;
            checked(span, None)?;
            self.sparse.read(place, writer, span, time, at, reader)?;
            records::add(&mut self.records, writer, span, What::Read, Some(at), time)?;
        }
        let group = self.clients.readers[reader as usize].group;
        Ok(self.queues.add(group, place, at, QueueEvent { during, what })?)
    }

    fn consumed(
        &mut self,
        time: u64,
        reader_id: u64,
        partition: i32,
        raw_offset: i64,
        transaction: u64,
    ) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(time, reader_id, partition)?;
        let offset = offset(raw_offset)?;
        // A cut gives this offset to a new record, which another transaction may consume.
        if offset >= self.cuts.after(when.place, time).end {
            return Ok(());
        }
        Ok(self.sparse.input(Input { t: time, reader, at: (when.place, offset), transaction })?)
    }

    fn bounds(
        &mut self,
        time: u64,
        reader_id: u64,
        partition: i32,
        offsets: Range<i64>,
        asked: Option<u64>,
    ) -> Result<(), Refusal> {
        self.seen.bounds += 1;
        let (reader, when, _) = self.when(time, reader_id, partition)?;
        let left = self.cuts.after(when.place, time);
        let start = offset(offsets.start)?.min(left.start);
        let end = offset(offsets.end)?.min(left.end);
        self.check_log_start(time, when.place, start);
        let partition = self.partitions.at(when.place);
        partition.log_start = partition.log_start.max(start);
        Ok(event::write(&mut self.events, when, reader, Event::Bounds { start, end, asked })?)
    }

    /// In a topic without retention only a plan may raise the log start offset.
    fn check_log_start(&mut self, time: u64, place: PartitionKey, start: u64) {
        // The offsets before a start that was seen earlier are already reported.
        let seen = self.partitions.get(place).log_start;
        let accounted = seen.max(self.cuts.start_max(place, time));
        if start > accounted {
            self.tally.add(&self.clients, Kind::Lost, place, start - accounted, || {
                let what = format!("the log starts at {start}, and no plan has given up that much");
                (Some(time), i64::try_from(accounted).ok(), what)
            });
        }
    }

    fn committed(
        &mut self,
        time: u64,
        reader_id: u64,
        partition: i32,
        raw_offset: i64,
        asked: Option<u64>,
    ) -> Result<(), Refusal> {
        self.seen.commits += 1;
        let offset = offset(raw_offset)?;
        self.commit(time, reader_id, partition, |end| Event::Committed {
            offset: offset.min(end),
            asked,
        })
    }

    fn fetched(
        &mut self,
        time: u64,
        reader_id: u64,
        partition: i32,
        raw_offset: Option<i64>,
        asked: Option<u64>,
    ) -> Result<(), Refusal> {
        self.seen.commits_fetched += 1;
        let fetched = raw_offset.map(offset).transpose()?;
        self.commit(time, reader_id, partition, |end| Event::Fetched {
            offset: fetched.map(|offset| offset.min(end)),
            asked,
        })
    }

    /// A cut lowers a commit to the end of its partition, and a restore may lose the newest ones.
    /// `event` gets that end.
    fn commit(
        &mut self,
        time: u64,
        reader_id: u64,
        partition: i32,
        event: impl FnOnce(u64) -> Event,
    ) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(time, reader_id, partition)?;
        let left = self.cuts.after(when.place, time);
        if time <= left.positions_until {
            event::write(&mut self.events, when, reader, event(left.end))?;
        }
        Ok(())
    }

    /// A writer received the outcome of its records, or none.
    fn outcome(
        &mut self,
        what: What,
        time: u64,
        mut span: Span,
        raw_offset: Option<i64>,
    ) -> Result<(), Refusal> {
        let offset = checked(span, raw_offset)?;
        let (number, writer) = self.clients.declared_writer(span.writer)?;
        let topic = writer.topic;
        let promise = writer.promise;
        let place = PartitionKey::new(topic, span.partition);
        match what {
            What::Refused => self.seen.refused += span.count,
            What::Unknown => {
                self.seen.unknown += span.count;
                self.clients.topics[topic as usize].unknown += span.count;
            }
            _ => self.seen.acked += span.count,
        }
        self.partitions.at(place).is_written = true;
        if let Some(offset) = offset {
            self.sparse.note_taken(&self.cuts, place, number, span, time, offset)?;
            let cut_off = self.cut_off(place, span, time, offset);
            if cut_off.count > 0 {
                self.seen.lost_as_allowed += cut_off.count;
                records::add(&mut self.records, number, cut_off, What::CutOff, None, time)?;
                span.count -= cut_off.count;
                if span.count == 0 {
                    return Ok(());
                }
            }
        }
        if what == What::Acked && promise != Promise::Weak {
            self.sparse.acked(place, number, span, time, offset)?;
        }
        if promise != Promise::Weak
            && let Some(offset) = offset
        {
            let when = When { place, t: time, line: self.seen.lines };
            self.joined.acked(&mut self.events, when, offset + span.count)?;
        }
        Ok(records::add(&mut self.records, number, span, what, offset, time)?)
    }

    /// The last records of a span that later cuts are allowed to take. The span was acknowledged at
    /// the time `time`, from the offset `first` on.
    fn cut_off(&self, place: PartitionKey, span: Span, time: u64, first: u64) -> Span {
        let left = self.cuts.after(place, time);
        // The bucket was said to have these records, so they count as lost beyond the cut.
        let is_promised = time <= left.records_until;
        let kept = if is_promised { span.count } else { below(first, span.count, left.end) };
        Span { seq: span.seq + kept, count: span.count - kept, ..span }
    }

    fn read(
        &mut self,
        time: u64,
        reader_id: u64,
        mut span: Span,
        raw_offset: Option<i64>,
    ) -> Result<(), Refusal> {
        let offset = checked(span, raw_offset)?;
        let (reader, when, last) = self.when(time, reader_id, span.partition)?;
        let what = match offset {
            Some(_) if last => What::ReadBack,
            Some(_) => What::Read,
            None => What::Delivered,
        };
        match what {
            What::ReadBack => self.seen.read_back += span.count,
            What::Read => self.seen.read += span.count,
            _ => self.seen.delivered += span.count,
        }
        if let Some(offset) = offset {
            span.count = below(offset, span.count, self.cuts.after(when.place, time).end);
            if span.count == 0 {
                return Ok(());
            }
            let to = offset + span.count;
            if last {
                self.queues.in_log(when.place, offset..to);
            }
            self.joined.read(&mut self.events, when, reader, offset, to)?;
        }
        let writer = self.clients.writer(span.writer)?;
        if let Some(offset) = offset {
            self.sparse.read(when.place, writer, span, time, offset, reader)?;
        }
        let known = &self.clients.writers[writer as usize];
        let is_known = known.as_ref().map(|writer| writer.topic == when.place.topic());
        if is_known != Some(true) {
            // The writer may be declared in a later file.
            self.clients.strangers.add(writer, when.place, time, offset, span.count);
        }
        if is_known != Some(false) {
            records::add(&mut self.records, writer, span, what, offset, time)?;
        }
        Ok(())
    }

    fn read_committed(
        &mut self,
        time: u64,
        reader_id: u64,
        partition: i32,
        raw_offset: i64,
        transaction: u64,
        index: u64,
    ) -> Result<(), Refusal> {
        offset(raw_offset)?;
        let (reader, when, last) = self.when(time, reader_id, partition)?;
        if last {
            self.seen.read_back += 1;
        } else {
            self.seen.read += 1;
        }
        let record = (transaction, index);
        Ok(self.transactions.read(Read {
            t: time,
            reader,
            at: (when.place, raw_offset),
            record,
        })?)
    }

    fn foreign(
        &mut self,
        time: u64,
        reader_id: u64,
        partition: i32,
        raw_offset: i64,
    ) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(time, reader_id, partition)?;
        // The text protocol returns no offsets.
        if let Ok(from) = u64::try_from(raw_offset) {
            self.joined.read(&mut self.events, when, reader, from, from + 1)?;
        }
        self.tally.add(&self.clients, Kind::Foreign, when.place, 1, || {
            let what = "no client of this run wrote this record, or its bytes are altered";
            (Some(time), Some(raw_offset).filter(|offset| *offset >= 0), what.to_owned())
        });
        Ok(())
    }

    /// A reader has a new position, which a cut lowers to the end of its partition. `event` gets it.
    fn moves(
        &mut self,
        time: u64,
        reader_id: u64,
        partition: i32,
        raw_offset: i64,
        event: fn(u64) -> Event,
    ) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(time, reader_id, partition)?;
        let offset = offset(raw_offset)?.min(self.cuts.after(when.place, time).end);
        self.joined.end_read(&mut self.events, reader, when.place)?;
        Ok(event::write(&mut self.events, when, reader, event(offset))?)
    }

    fn stops(&mut self, time: u64, reader_id: u64, partition: i32) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(time, reader_id, partition)?;
        self.joined.end_read(&mut self.events, reader, when.place)?;
        Ok(event::write(&mut self.events, when, reader, Event::Stops)?)
    }

    /// The number of a reader, the partition and time of its entry, and whether it reads everything
    /// after the run.
    fn when(
        &self,
        time: u64,
        reader_id: u64,
        partition: i32,
    ) -> Result<(u32, When, bool), Refusal> {
        let (number, reader) = self.clients.reader(reader_id)?;
        let place = PartitionKey::new(reader.topic, partition);
        Ok((number, When { place, t: time, line: self.seen.lines }, reader.last))
    }
}

/// A writer with a million records per second needs 35,000 years for more.
const SEQ_MAX: u64 = 1 << 60;
/// The greatest number of records in a line.
const COUNT_MAX: u64 = 1 << 32;

/// The first offset of a span, after a check that the span is possible.
fn checked(span: Span, raw_offset: Option<i64>) -> Result<Option<u64>, Refusal> {
    let first = raw_offset.map(offset).transpose()?;
    if span.seq > SEQ_MAX || span.count > COUNT_MAX {
        return Err(EntryError::Span { seq: span.seq, count: span.count }.into());
    }
    Ok(first)
}

fn offset(raw_offset: i64) -> Result<u64, Refusal> {
    u64::try_from(raw_offset).map_err(|_negative| EntryError::Offset(raw_offset).into())
}
