//! Reads the entries one by one, counts them, and writes the items to sort.

use std::ops::Range;

use super::{
    clients::{Clients, PartitionKey, Reader, Topic, Writer},
    cuts::{Cut, Cuts, Restore},
    error::{EntryError, Refusal},
    event::{self, Event, When},
    joined::Joined,
    partitions::{Partitions, below},
    queues::{QueueEvent, Queues},
    records::{self, What},
    schemas::{SchemaEvent, Schemas},
    sort::Sorter,
    sparse::{Input, Sent, Sparse},
    tally::Tally,
    transactions::{Read, Transaction, Transactions},
};
use crate::{
    entry::{Entry, InQueue, Promise, Span, Undecided},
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
    pub(super) fn push(&mut self, entry: Entry) -> Result<(), Refusal> {
        self.seen.lines += 1;
        match entry {
            Entry::Writer { id, workload, topic, promise, .. } => {
                let topic = self.clients.topic(&topic)?;
                self.seen.writers += 1;
                Ok(self.clients.add_writer(Writer { id, workload, topic, promise })?)
            }
            Entry::Reader { id, workload, topic, group, last, .. } => {
                let topic = self.clients.topic(&topic)?;
                let group = group.map(|group| self.clients.group(&group)).transpose()?;
                self.seen.readers += 1;
                Ok(self.clients.add_reader(Reader { id, workload, topic, group, last })?)
            }
            Entry::Acked { t, span, o } => self.outcome(What::Acked, t, span, o),
            Entry::Refused { t, span, .. } => self.outcome(What::Refused, t, span, None),
            Entry::Unknown { t, span, .. } => self.outcome(What::Unknown, t, span, None),
            Entry::Read { t, r, span, o } => self.read(t, r, span, o),
            Entry::Foreign { t, r, p, o } => self.foreign(t, r, p, o),
            Entry::Starts { t, r, p, o } => self.starts(t, r, p, o),
            Entry::Lost { t, r, p } => {
                let (reader, when, _) = self.when(t, r, p)?;
                Ok(self.joined.lose(&mut self.events, reader, when.place)?)
            }
            Entry::Stops { t, r, p } => self.stops(t, r, p),
            Entry::Bounds { t, r, p, start, end, asked } => self.bounds(t, r, p, start..end, asked),
            Entry::Committed { t, r, p, o, asked } => self.committed(t, r, p, o, asked),
            Entry::Fetched { t, r, p, o, asked } => self.fetched(t, r, p, o, asked),
            Entry::Restored { t, topic, p, start, end, safe_until, lost_at } => {
                let place = self.place(&topic, p)?;
                self.restored(t, place, start..end, safe_until, lost_at)
            }
            Entry::Cut { t, topic, p, from, to, undecided } => {
                let place = self.place(&topic, p)?;
                self.cut(t, place, from, to, undecided)
            }
            Entry::Forked { topic, source, .. } => Ok(self.clients.add_fork(topic, &source)?),
            Entry::Retained { topic, .. } => self.retained(&topic),
            Entry::Stuck { t, r, p, o } => self.stuck(t, r, p, o),
            Entry::Blocked { t, topic, p, why } => self.blocked(t, &topic, p, &why),
            Entry::Committing { t, x } => Ok(self.transactions.committing(x, t)?),
            Entry::Transaction { t, x, topic, p, ending, records, inputs } => {
                let place = self.place(&topic, p)?;
                self.seen.transactions += 1;
                Ok(self.transactions.add(x, Transaction { t, ending, records, inputs, place })?)
            }
            Entry::ReadCommitted { t, r, p, o, x, n } => self.read_committed(t, r, p, o, (x, n)),
            Entry::Sparse { topic, tombstone_ms, .. } => self.declare_sparse(&topic, tombstone_ms),
            Entry::Uncommitted { r, .. } => self.reads_uncommitted(r),
            Entry::Sent { t, span, k, tombstone, x } => {
                self.sent(span, Sent { t, key: k, is_tombstone: tombstone, transaction: x })
            }
            Entry::Queue { t, asked, r, p, o, what } => self.in_queue(asked..t, r, p, o, what),
            Entry::Schema { t, topic, p, id, what } => {
                let place = self.place(&topic, p)?;
                Ok(self.schemas.add(id, SchemaEvent { t, place, what })?)
            }
            Entry::Consumed { t, r, p, o, x } => self.consumed(t, r, p, o, x),
            Entry::Unanswered { r, .. } => self.queue(r).map(|queue| queue.unanswered += 1),
            Entry::Emptied { r, .. } => self.queue(r).map(|queue| queue.emptied = true),
        }
    }

    fn place(&mut self, topic: &str, partition: i32) -> Result<PartitionKey, Refusal> {
        Ok(PartitionKey::new(self.clients.topic(topic)?, partition))
    }

    fn declare_sparse(&mut self, topic: &str, tombstone_ms: Option<u64>) -> Result<(), Refusal> {
        self.sparse.declare(self.clients.topic(topic)?, tombstone_ms);
        Ok(())
    }

    fn reads_uncommitted(&mut self, r: u64) -> Result<(), Refusal> {
        let (reader, _) = self.clients.reader(r)?;
        self.sparse.reads_uncommitted(reader);
        Ok(())
    }

    fn restored(
        &mut self,
        t: u64,
        place: PartitionKey,
        kept: Range<i64>,
        safe_until: u64,
        lost_at: Option<u64>,
    ) -> Result<(), Refusal> {
        let lost_at = lost_at.unwrap_or(t);
        let restore = Some(Restore { start: offset(kept.start)?, safe_until, lost_at });
        let cut = Cut { t, from: offset(kept.end)?, to: None, undecided: Undecided::Any, restore };
        self.seen.cuts += 1;
        Ok(self.cuts.add(place, cut)?)
    }

    fn cut(
        &mut self,
        t: u64,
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
        Ok(self.cuts.add(place, Cut { t, from: offset(from)?, to, undecided, restore: None })?)
    }

    fn retained(&mut self, topic: &str) -> Result<(), Refusal> {
        self.cuts.retain(self.clients.topic(topic)?);
        self.seen.witnessed += 1;
        Ok(())
    }

    fn stuck(&mut self, t: u64, r: u64, p: i32, o: i64) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(t, r, p)?;
        self.tally.add(&self.clients, Kind::Unreadable, when.place, 1, || {
            let who = self.clients.who_reads(reader);
            (Some(t), Some(o), format!("{who} has waited in vain for the next record"))
        });
        Ok(())
    }

    fn blocked(&mut self, t: u64, topic: &str, p: i32, why: &str) -> Result<(), Refusal> {
        let place = self.place(topic, p)?;
        self.tally.add(&self.clients, Kind::Unwritable, place, 1, || {
            (Some(t), None, format!("new producers have tried in vain to write: {why}"))
        });
        Ok(())
    }

    /// The topic of a reader of the text protocol.
    fn queue(&mut self, r: u64) -> Result<&mut Topic, Refusal> {
        let (_, reader) = self.clients.reader(r)?;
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
        r: u64,
        p: i32,
        o: i64,
        what: InQueue,
    ) -> Result<(), Refusal> {
        let (reader, When { place, t, .. }, _) = self.when(during.end, r, p)?;
        let left = self.cuts.after(place, t);
        // A cut lowers the start of a queue to the new end, and the offsets behind it are new.
        let at = offset(o)?.min(left.end);
        let is_cut_off = at == left.end && what != InQueue::Start;
        // A restore may lose any acknowledgement from before it.
        let may_be_forgotten = left.may_lose_positions() && what != InQueue::Finishing;
        if is_cut_off || may_be_forgotten {
            return Ok(());
        }
        if let InQueue::Acquired { writer, seq, .. } = what {
            self.seen.acquired += 1;
            let span = Span { writer, partition: p, seq, count: 1 };
            let writer = self.clients.writer(writer)?;
            checked(span, None)?;
            self.sparse.read(place, writer, span, t, at, reader)?;
            records::add(&mut self.records, writer, span, What::Read, Some(at), t)?;
        }
        let group = self.clients.readers[reader as usize].group;
        Ok(self.queues.add(group, place, at, QueueEvent { during, what })?)
    }

    fn consumed(&mut self, t: u64, r: u64, p: i32, o: i64, x: u64) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(t, r, p)?;
        let offset = offset(o)?;
        // A cut gives this offset to a new record, which another transaction may consume.
        if offset >= self.cuts.after(when.place, t).end {
            return Ok(());
        }
        Ok(self.sparse.input(Input { t, reader, at: (when.place, offset), transaction: x })?)
    }

    fn bounds(
        &mut self,
        t: u64,
        r: u64,
        p: i32,
        offsets: Range<i64>,
        asked: Option<u64>,
    ) -> Result<(), Refusal> {
        self.seen.bounds += 1;
        let (reader, when, _) = self.when(t, r, p)?;
        let left = self.cuts.after(when.place, t);
        let start = offset(offsets.start)?.min(left.start);
        let end = offset(offsets.end)?.min(left.end);
        self.check_log_start(t, when.place, start);
        let partition = self.partitions.at(when.place);
        partition.log_start = partition.log_start.max(start);
        Ok(event::write(&mut self.events, when, reader, Event::Bounds { start, end, asked })?)
    }

    /// In a topic without retention only a plan may raise the log start offset.
    fn check_log_start(&mut self, t: u64, place: PartitionKey, start: u64) {
        // The offsets before a start that was seen earlier are already reported.
        let seen = self.partitions.get(place).log_start;
        let accounted = seen.max(self.cuts.start_max(place, t));
        if start > accounted {
            self.tally.add(&self.clients, Kind::Lost, place, start - accounted, || {
                let what = format!("the log starts at {start}, and no plan has given up that much");
                (Some(t), i64::try_from(accounted).ok(), what)
            });
        }
    }

    fn committed(
        &mut self,
        t: u64,
        r: u64,
        p: i32,
        o: i64,
        asked: Option<u64>,
    ) -> Result<(), Refusal> {
        self.seen.commits += 1;
        let offset = offset(o)?;
        self.commit(t, r, p, |end| Event::Committed { offset: offset.min(end), asked })
    }

    fn fetched(
        &mut self,
        t: u64,
        r: u64,
        p: i32,
        o: Option<i64>,
        asked: Option<u64>,
    ) -> Result<(), Refusal> {
        self.seen.commits_fetched += 1;
        let fetched = o.map(offset).transpose()?;
        self.commit(t, r, p, |end| Event::Fetched {
            offset: fetched.map(|offset| offset.min(end)),
            asked,
        })
    }

    /// A cut lowers a commit to the end of its partition, and a restore may lose the newest ones.
    /// `event` gets that end.
    fn commit(
        &mut self,
        t: u64,
        r: u64,
        p: i32,
        event: impl FnOnce(u64) -> Event,
    ) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(t, r, p)?;
        let left = self.cuts.after(when.place, t);
        if t <= left.positions_until {
            event::write(&mut self.events, when, reader, event(left.end))?;
        }
        Ok(())
    }

    /// A writer received the outcome of its records, or none.
    fn outcome(
        &mut self,
        what: What,
        t: u64,
        mut span: Span,
        o: Option<i64>,
    ) -> Result<(), Refusal> {
        let offset = checked(span, o)?;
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
            self.sparse.note_taken(&self.cuts, place, number, span, t, offset)?;
            let cut_off = self.cut_off(place, span, t, offset);
            if cut_off.count > 0 {
                self.seen.lost_as_allowed += cut_off.count;
                records::add(&mut self.records, number, cut_off, What::CutOff, None, t)?;
                span.count -= cut_off.count;
                if span.count == 0 {
                    return Ok(());
                }
            }
        }
        if what == What::Acked && promise != Promise::Weak {
            self.sparse.acked(place, number, span, t, offset)?;
        }
        if promise != Promise::Weak
            && let Some(offset) = offset
        {
            let when = When { place, t, line: self.seen.lines };
            self.joined.acked(&mut self.events, when, offset + span.count)?;
        }
        Ok(records::add(&mut self.records, number, span, what, offset, t)?)
    }

    /// The last records of a span that later cuts are allowed to take. The span was acknowledged at
    /// the time `t`, from the offset `first` on.
    fn cut_off(&self, place: PartitionKey, span: Span, t: u64, first: u64) -> Span {
        let left = self.cuts.after(place, t);
        // The bucket was said to have these records, so they count as lost beyond the cut.
        let is_promised = t <= left.records_until;
        let kept = if is_promised { span.count } else { below(first, span.count, left.end) };
        Span { seq: span.seq + kept, count: span.count - kept, ..span }
    }

    fn read(&mut self, t: u64, r: u64, mut span: Span, o: Option<i64>) -> Result<(), Refusal> {
        let offset = checked(span, o)?;
        let (reader, when, last) = self.when(t, r, span.partition)?;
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
            span.count = below(offset, span.count, self.cuts.after(when.place, t).end);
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
            self.sparse.read(when.place, writer, span, t, offset, reader)?;
        }
        let known = &self.clients.writers[writer as usize];
        let is_known = known.as_ref().map(|writer| writer.topic == when.place.topic());
        if is_known != Some(true) {
            // The writer may be declared in a later file.
            self.clients.strangers.add(writer, when.place, t, offset, span.count);
        }
        if is_known != Some(false) {
            records::add(&mut self.records, writer, span, what, offset, t)?;
        }
        Ok(())
    }

    fn read_committed(
        &mut self,
        t: u64,
        r: u64,
        p: i32,
        o: i64,
        record: (u64, u64),
    ) -> Result<(), Refusal> {
        offset(o)?;
        let (reader, when, last) = self.when(t, r, p)?;
        if last {
            self.seen.read_back += 1;
        } else {
            self.seen.read += 1;
        }
        Ok(self.transactions.read(Read { t, reader, at: (when.place, o), record })?)
    }

    fn foreign(&mut self, t: u64, r: u64, p: i32, o: i64) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(t, r, p)?;
        // The text protocol returns no offsets.
        if let Ok(from) = u64::try_from(o) {
            self.joined.read(&mut self.events, when, reader, from, from + 1)?;
        }
        self.tally.add(&self.clients, Kind::Foreign, when.place, 1, || {
            let what = "no client of this run wrote this record, or its bytes are altered";
            (Some(t), Some(o).filter(|o| *o >= 0), what.to_owned())
        });
        Ok(())
    }

    fn starts(&mut self, t: u64, r: u64, p: i32, o: i64) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(t, r, p)?;
        let offset = offset(o)?.min(self.cuts.after(when.place, t).end);
        self.joined.end_read(&mut self.events, reader, when.place)?;
        Ok(event::write(&mut self.events, when, reader, Event::Starts { offset })?)
    }

    fn stops(&mut self, t: u64, r: u64, p: i32) -> Result<(), Refusal> {
        let (reader, when, _) = self.when(t, r, p)?;
        self.joined.end_read(&mut self.events, reader, when.place)?;
        Ok(event::write(&mut self.events, when, reader, Event::Stops)?)
    }

    /// The number of a reader, the partition and time of its entry, and whether it reads everything
    /// after the run.
    fn when(&self, t: u64, r: u64, partition: i32) -> Result<(u32, When, bool), Refusal> {
        let (number, reader) = self.clients.reader(r)?;
        let place = PartitionKey::new(reader.topic, partition);
        Ok((number, When { place, t, line: self.seen.lines }, reader.last))
    }
}

/// A writer with a million records per second needs 35,000 years for more.
const SEQ_MAX: u64 = 1 << 60;
/// The greatest number of records in a line.
const COUNT_MAX: u64 = 1 << 32;

/// The first offset of a span, after a check that the span is possible.
fn checked(span: Span, o: Option<i64>) -> Result<Option<u64>, Refusal> {
    let first = o.map(offset).transpose()?;
    if span.seq > SEQ_MAX || span.count > COUNT_MAX {
        return Err(EntryError::Span { seq: span.seq, count: span.count }.into());
    }
    Ok(first)
}

fn offset(o: i64) -> Result<u64, Refusal> {
    u64::try_from(o).map_err(|_negative| EntryError::Offset(o).into())
}
