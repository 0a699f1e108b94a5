//! Passes each entry to the function for its kind. The fields of an [`Entry`] have the short names
//! of the file format, and get their full names here.

use super::Intake;
use crate::{
    check::{
        clients::{Reader, Writer},
        error::Refusal,
        event::Event,
        records::What,
        schemas::SchemaEvent,
        sparse::Sent,
        transactions::Transaction,
    },
    entry::Entry,
};

impl Intake {
    pub(in crate::check) fn push(&mut self, entry: Entry) -> Result<(), Refusal> {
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
            Entry::Acked { t: time, span, o: offset } => {
                self.outcome(What::Acked, time, span, offset)
            }
            Entry::Refused { t: time, span, .. } => self.outcome(What::Refused, time, span, None),
            Entry::Unknown { t: time, span, .. } => self.outcome(What::Unknown, time, span, None),
            Entry::Restored { t: time, topic, p: partition, start, end, safe_until, lost_at } => {
                let place = self.place(&topic, partition)?;
                self.restored(time, place, start..end, safe_until, lost_at)
            }
            Entry::Cut { t: time, topic, p: partition, from, to, undecided } => {
                let place = self.place(&topic, partition)?;
                self.cut(time, place, from, to, undecided)
            }
            Entry::Undecided { t: time, topic, p: partition, from, to } => {
                let place = self.place(&topic, partition)?;
                self.undecided(time, place, from..to)
            }
            Entry::Compacted { t: time, topic } => self.compacted(time, &topic),
            Entry::Forked { topic, source, .. } => Ok(self.clients.add_fork(topic, &source)?),
            Entry::Retained { topic, .. } => self.retained(&topic),
            Entry::Blocked { t: time, topic, p: partition, why } => {
                self.blocked(time, &topic, partition, &why)
            }
            Entry::Committing { t: time, x: transaction } => {
                Ok(self.transactions.committing(transaction, time)?)
            }
            Entry::Transaction { t: time, x: id, topic, p: partition, ending, records, inputs } => {
                let place = self.place(&topic, partition)?;
                self.seen.transactions += 1;
                let transaction = Transaction { t: time, ending, records, inputs, place };
                Ok(self.transactions.add(id, transaction)?)
            }
            Entry::Sparse { topic, tombstone_ms, .. } => self.declare_sparse(&topic, tombstone_ms),
            Entry::Sent { t: time, span, k: key, tombstone, x: transaction } => {
                self.sent(span, Sent { t: time, key, is_tombstone: tombstone, transaction })
            }
            Entry::Schema { t: time, topic, p: partition, id, what } => {
                let place = self.place(&topic, partition)?;
                Ok(self.schemas.add(id, SchemaEvent { t: time, place, what })?)
            }
            Entry::Read { .. }
            | Entry::Foreign { .. }
            | Entry::Starts { .. }
            | Entry::Reached { .. }
            | Entry::Lost { .. }
            | Entry::Stops { .. }
            | Entry::Bounds { .. }
            | Entry::Committed { .. }
            | Entry::Fetched { .. }
            | Entry::Stuck { .. }
            | Entry::ReadCommitted { .. }
            | Entry::Uncommitted { .. }
            | Entry::Queue { .. }
            | Entry::Consumed { .. }
            | Entry::Unanswered { .. }
            | Entry::Emptied { .. } => self.push_of_reader(&entry),
        }
    }

    /// An entry in which a reader reports what it has seen or done.
    fn push_of_reader(&mut self, entry: &Entry) -> Result<(), Refusal> {
        match *entry {
            Entry::Read { t: time, r: reader, span, o: offset } => {
                self.read(time, reader, span, offset)
            }
            Entry::Foreign { t: time, r: reader, p: partition, o: offset } => {
                self.foreign(time, reader, partition, offset)
            }
            Entry::Starts { t: time, r: reader, p: partition, o: offset } => {
                self.moves(time, reader, partition, offset, |offset| Event::Starts { offset })
            }
            Entry::Reached { t: time, r: reader, p: partition, o: offset } => {
                self.moves(time, reader, partition, offset, |offset| Event::Reached { offset })
            }
            Entry::Lost { t: time, r: reader, p: partition } => {
                let (number, when, _) = self.when(time, reader, partition)?;
                Ok(self.joined.lose(&mut self.events, number, when.place)?)
            }
            Entry::Stops { t: time, r: reader, p: partition } => {
                self.stops(time, reader, partition)
            }
            Entry::Bounds { t: time, r: reader, p: partition, start, end, asked } => {
                self.bounds(time, reader, partition, start..end, asked)
            }
            Entry::Committed { t: time, r: reader, p: partition, o: offset, asked } => {
                self.committed(time, reader, partition, offset, asked)
            }
            Entry::Fetched { t: time, r: reader, p: partition, o: offset, asked } => {
                self.fetched(time, reader, partition, offset, asked)
            }
            Entry::Stuck { t: time, r: reader, p: partition, o: offset } => {
                self.stuck(time, reader, partition, offset)
            }
            Entry::ReadCommitted {
                t: time,
                r: reader,
                p: partition,
                o: offset,
                x: transaction,
                n: index,
            } => self.read_committed(time, reader, partition, offset, transaction, index),
            Entry::Uncommitted { r: reader, .. } => self.reads_uncommitted(reader),
            Entry::Queue { t: time, asked, r: reader, p: partition, o: offset, what } => {
                self.in_queue(asked..time, reader, partition, offset, what)
            }
            Entry::Consumed { t: time, r: reader, p: partition, o: offset, x: transaction } => {
                self.consumed(time, reader, partition, offset, transaction)
            }
            Entry::Unanswered { r: reader, .. } => {
                self.queue(reader).map(|queue| queue.unanswered += 1)
            }
            Entry::Emptied { r: reader, .. } => {
                self.queue(reader).map(|queue| queue.emptied = true)
            }
            _ => unreachable!("`push` handles the other entries"),
        }
    }
}
