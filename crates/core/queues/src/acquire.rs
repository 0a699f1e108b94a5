//! Gives records to a member, in three steps: the queue names offsets, the caller reads the log
//! there, and the queue acquires from what was read. The queue may have changed in between, so a
//! read can begin anywhere.

use std::{ops::Range, sync::Arc};

use walrus_types::{Offset, planted};

use crate::{
    now::Now,
    queue::Queue,
    rules::{Rules, UNFINISHED_MAX},
    run::{Run, State, absorb},
};

/// What one response can still take, over all its partitions.
#[derive(Debug, Clone)]
pub struct Demand {
    pub member: Arc<str>,
    /// How many more records the member wants.
    pub records: u64,
    /// Whether `records` is an exact limit (KIP-1206). Otherwise it is rounded up to a whole batch.
    pub is_strict: bool,
    /// Whether the response has records already.
    pub has_some: bool,
}

/// A part of the log that the caller has read.
#[derive(Debug, Clone)]
pub struct Read {
    pub offsets: Range<Offset>,
    /// The batches that have records for members, in their order. The other offsets are gaps:
    /// markers, aborted records, and offsets without a record.
    pub batches: Vec<Range<Offset>>,
}

/// Consecutive records that a member has acquired.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delivery {
    pub offsets: Range<Offset>,
    /// The number of their deliveries, including this one.
    pub count: u8,
}

/// How much of a run is delivered at once.
///
/// One bad record can crash its worker, and so use up the attempts of all records that came with
/// it. Therefore records that have failed often come in ever smaller portions, each in a response
/// of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Portion {
    Whole,
    /// The records have used up half of their attempts, and at least two.
    Half,
    /// The records have one attempt left.
    Single,
}

/// One call of [`Queue::acquire`], while it goes through its read.
struct Acquisition<'a> {
    read: &'a Read,
    demand: &'a mut Demand,
    deliveries: Vec<Delivery>,
    /// Whether it has records that must be alone in their response: see [`Portion`].
    is_exclusive: bool,
}

impl Queue {
    /// The offsets at which to read, the more urgent one first: that of the oldest record that is
    /// due, and that of the new records if the window has room. The second one is for a caller
    /// whose read of the first one is slow.
    pub fn wanted(&self, now: &Now<'_>) -> Vec<Offset> {
        let mut wanted = Vec::new();
        if let Some(run) = self.runs.iter().find(|run| run.is_due(now))
            && run.offsets.start < now.readable.end
            && !planted::is("released-not-read")
        {
            wanted.push(run.offsets.start);
        }
        if self.end < now.readable.end && self.unfinished() < now.rules.window.into() {
            wanted.push(self.end);
        }
        wanted
    }

    /// Acquires the lowest available records of `read`, and deducts them from `demand`. `others` is
    /// the number of further members that wait for records: each is left its part of the window.
    pub fn acquire(
        &mut self,
        read: &Read,
        demand: &mut Demand,
        others: u32,
        now: &Now<'_>,
    ) -> Vec<Delivery> {
        self.tick(now);
        // What exceeds the member's part of this window is kept for its other partitions.
        let fair_part = now.rules.window.div_ceil(others.saturating_add(1));
        let excess = demand.records.saturating_sub(fair_part.into());
        demand.records -= excess;

        let mut acquisition =
            Acquisition { read, demand, deliveries: Vec::new(), is_exclusive: false };
        self.go_through_read(&mut acquisition, now);
        let Acquisition { mut deliveries, is_exclusive, .. } = acquisition;

        if is_exclusive {
            demand.records = 0;
        } else {
            demand.records += excess;
        }
        deliveries.dedup_by(|next, delivery| {
            next.count == delivery.count && absorb(&mut delivery.offsets, &next.offsets)
        });
        self.tick(now);
        deliveries
    }

    /// Takes turns between the gaps and the records of the read, until the response is complete.
    fn go_through_read(&mut self, acquisition: &mut Acquisition<'_>, now: &Now<'_>) {
        let read = acquisition.read;
        let mut read_end = read.offsets.end;
        if !planted::is("unreadable-acquired") {
            read_end = read_end.min(now.readable.end);
        }
        let mut position = read.offsets.start.min(read_end);
        for span in read.spans() {
            let span = span.start.clamp(position, read_end)..span.end.clamp(position, read_end);
            self.finish_gap(position..span.start);
            if acquisition.is_complete() {
                return;
            }
            if span.contains(&self.end) {
                self.admit(span.end, acquisition, now);
            }
            self.deliver(&span, acquisition, now);
            position = span.end;
        }
        self.finish_gap(position..read_end);
    }

    /// Finishes offsets that have no record for members.
    fn finish_gap(&mut self, gap: Range<Offset>) {
        // The end must not jump to a later gap: the records before that were never delivered.
        let jumps = planted::is("hole-skips-records") && !gap.is_empty() && gap.start > self.end;
        if gap.contains(&self.end) || jumps {
            self.end = gap.end;
            self.serial += 1;
        }
        // Compaction can remove a record that waits for its next delivery.
        for index in self.isolate(&gap) {
            if self.runs[index].is_available() {
                self.runs[index].state = State::Finished;
                self.serial += 1;
            }
        }
    }

    /// Takes new records from before `span_end` into the window.
    fn admit(&mut self, span_end: Offset, acquisition: &Acquisition<'_>, now: &Now<'_>) {
        let unfinished = self.unfinished();
        let window_room = u64::from(now.rules.window).saturating_sub(unfinished);
        let wanted_end = acquisition.end_of(self.end, acquisition.demand.records.min(window_room));
        // A whole batch may exceed the window, but never the limit of all queues.
        let room = u64::from(UNFINISHED_MAX).saturating_sub(unfinished);
        let end = wanted_end.min(exact_end(self.end, room)).min(span_end);
        if end > self.end {
            self.runs.push(Run::fresh(self.end..end));
            self.end = end;
            self.check_run(self.runs.len() - 1);
        }
    }

    /// Locks the records of `span` that are due, until the response is complete.
    fn deliver(&mut self, span: &Range<Offset>, acquisition: &mut Acquisition<'_>, now: &Now<'_>) {
        for index in self.isolate(span) {
            if acquisition.is_complete() {
                return;
            }
            let run = &self.runs[index];
            let is_stolen = planted::is("held-acquired") && run.holder().is_some();
            if !run.is_due(now) && !is_stolen {
                continue;
            }
            let portion = Portion::of(run, now.rules);
            if portion != Portion::Whole && acquisition.demand.has_some {
                continue;
            }
            let end = acquisition.end_of_portion(run, portion);
            // A split shifts the later indexes. That does no harm, because a run is only taken in
            // part if that completes the response.
            self.split(end);
            self.runs[index].lock(&acquisition.demand.member, now);
            self.check_run(index);
            acquisition.add(&self.runs[index], portion);
        }
    }
}

impl Read {
    /// The ranges of offsets that have records, without the borders between batches.
    fn spans(&self) -> Vec<Range<Offset>> {
        let mut spans = self.batches.clone();
        spans.dedup_by(|next, span| absorb(span, next));
        spans
    }

    /// Rounds `end` up to the end of the batch that has the offset before it.
    fn round_up(&self, end: Offset) -> Offset {
        let begun = self.batches.partition_point(|batch| batch.start < end);
        self.batches[..begun].last().map_or(end, |batch| batch.end.max(end))
    }
}

impl Portion {
    fn of(run: &Run, rules: &Rules) -> Self {
        if run.count >= rules.deliveries_max.saturating_sub(1) {
            Self::Single
        } else if run.count >= rules.deliveries_max.div_ceil(2).max(2) {
            Self::Half
        } else {
            Self::Whole
        }
    }
}

impl Acquisition<'_> {
    /// Whether the response takes no further record.
    const fn is_complete(&self) -> bool {
        self.demand.records == 0 || self.is_exclusive
    }

    /// The end of `records` records from `start` on. It is that of a batch unless the demand is strict.
    fn end_of(&self, start: Offset, records: u64) -> Offset {
        let end = exact_end(start, records);
        if self.demand.is_strict || records == 0 { end } else { self.read.round_up(end) }
    }

    /// The end of the records that the member gets of `run`.
    fn end_of_portion(&self, run: &Run, portion: Portion) -> Offset {
        let start = run.offsets.start;
        let wanted = self.demand.records;
        let end = match portion {
            Portion::Whole => self.end_of(start, run.records().min(wanted)),
            Portion::Half => exact_end(start, run.records().div_ceil(2).min(wanted)),
            Portion::Single => exact_end(start, 1),
        };
        end.min(run.offsets.end)
    }

    /// Adds a run that was just locked to the response.
    fn add(&mut self, run: &Run, portion: Portion) {
        self.demand.records = self.demand.records.saturating_sub(run.records());
        self.demand.has_some = true;
        self.deliveries.push(Delivery { offsets: run.offsets.clone(), count: run.count });
        self.is_exclusive = portion != Portion::Whole;
    }
}

/// The end of exactly `records` records from `start` on.
const fn exact_end(start: Offset, records: u64) -> Offset {
    Offset(start.0.saturating_add_unsigned(records))
}
