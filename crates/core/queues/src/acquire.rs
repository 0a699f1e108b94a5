//! Gives records to a member. The queue names offsets, the caller reads there, and the queue
//! acquires from what was read. It may have changed in between.

use std::{ops::Range, sync::Arc};

use walrus_types::{Offset, planted};

use crate::{
    queue::{Now, Queue, Run, State, join},
    rules::UNFINISHED_MAX,
};

/// What one response can still take, over all its partitions.
#[derive(Debug, Clone)]
pub struct Demand {
    pub member: Arc<str>,
    pub records: u64,
    /// Whether `records` also holds within a batch (KIP-1206).
    pub is_strict: bool,
    pub has_some: bool,
}

/// A part of the log.
#[derive(Debug, Clone)]
pub struct Read {
    pub offsets: Range<Offset>,
    /// Those that have records for members. Markers, aborted records and holes are between them.
    pub batches: Vec<Range<Offset>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delivery {
    pub offsets: Range<Offset>,
    pub count: u8,
}

impl Read {
    /// The end of `records` records from `from` on, or that of the batch with the last of them.
    fn end_of(&self, from: Offset, records: u64, is_strict: bool) -> Offset {
        let end = Offset(from.0.saturating_add_unsigned(records));
        let last = self.batches[..self.batches.partition_point(|it| it.start < end)].last();
        last.filter(|_| !is_strict && records > 0).map_or(end, |batch| batch.end.max(end))
    }
}

impl Queue {
    /// Where to read: for a redelivery, and for new records if that is slow.
    pub fn wanted(&self, now: &Now<'_>) -> Vec<Offset> {
        let old = self.runs.iter().find(|run| run.is_due(now)).map(|run| run.offsets.start);
        let old = old.filter(|_| !planted::is("released-not-read"));
        let new = (self.unfinished() < now.rules.window.into()).then_some(self.end);
        old.into_iter().chain(new).filter(|at| *at < now.readable.end).collect()
    }

    /// Acquires the lowest available records. `others` members wait, and are left their part.
    pub fn acquire(
        &mut self,
        read: &Read,
        demand: &mut Demand,
        others: u32,
        now: &Now<'_>,
    ) -> Vec<Delivery> {
        self.tick(now);
        let end = if planted::is("unreadable-acquired") {
            read.offsets.end
        } else {
            read.offsets.end.min(now.readable.end)
        };
        let mut spans = read.batches.clone();
        spans.dedup_by(|next, span| join(span, next));
        let fair = now.rules.window.div_ceil(others.saturating_add(1));
        let spare = demand.records.saturating_sub(fair.into());
        demand.records -= spare;
        let mut at = read.offsets.start.min(end);
        let mut given = Vec::new();
        let mut is_alone = false;
        for span in spans.into_iter().chain(Some(end..end)) {
            let span = span.start.clamp(at, end)..span.end.clamp(at, end);
            self.pass_over(at..span.start);
            at = span.end;
            if demand.records == 0 || is_alone {
                break;
            }
            if span.contains(&self.end) {
                self.admit(read, span.end, demand, now);
            }
            is_alone = self.deliver(read, &span, demand, &mut given, now);
        }
        demand.records = if is_alone { 0 } else { demand.records + spare };
        given
            .dedup_by(|next, one| next.count == one.count && join(&mut one.offsets, &next.offsets));
        self.tick(now);
        given
    }

    /// Finishes offsets without a record for members.
    fn pass_over(&mut self, hole: Range<Offset>) {
        if hole.contains(&self.end)
            || !hole.is_empty() && hole.start > self.end && planted::is("hole-skips-records")
        {
            self.end = hole.end;
            self.serial += 1;
        }
        for at in self.within(&hole) {
            if let State::Available { .. } = self.runs[at].state {
                self.runs[at].state = State::Finished;
                self.serial += 1;
            }
        }
    }

    /// Takes new records before `limit` into the window.
    fn admit(&mut self, read: &Read, limit: Offset, demand: &Demand, now: &Now<'_>) {
        let room = |of: u32| u64::from(of).saturating_sub(self.unfinished());
        let wished =
            read.end_of(self.end, demand.records.min(room(now.rules.window)), demand.is_strict);
        let end = wished.min(read.end_of(self.end, room(UNFINISHED_MAX), true)).min(limit);
        self.runs.extend((end > self.end).then(|| Run::fresh(self.end..end)));
        self.end = end;
    }

    /// Returns whether the response must have nothing else. Records that have failed often come in
    /// halves. Whatever the limit is, a record comes alone at its last attempt, so that one bad
    /// record takes no others with it.
    fn deliver(
        &mut self,
        read: &Read,
        span: &Range<Offset>,
        demand: &mut Demand,
        given: &mut Vec<Delivery>,
        now: &Now<'_>,
    ) -> bool {
        let limit = now.rules.deliveries_max;
        for at in self.within(span) {
            let run = &self.runs[at];
            let is_last_attempt = run.count >= limit.saturating_sub(1);
            let is_suspect = is_last_attempt || run.count >= limit.div_ceil(2).max(2);
            if demand.records == 0 {
                break;
            }
            let is_free = run.is_due(now) || run.holder().is_some() && planted::is("held-acquired");
            if !is_free || is_suspect && demand.has_some {
                continue;
            }
            let most = if is_last_attempt {
                1
            } else if is_suspect {
                run.records().div_ceil(2)
            } else {
                run.records()
            };
            let end = read.end_of(
                run.offsets.start,
                most.min(demand.records),
                demand.is_strict || is_suspect,
            );
            // Where this adds a run, the loop ends.
            self.split(end.min(run.offsets.end));
            let run = &mut self.runs[at];
            run.count += 1;
            run.state = State::Acquired {
                by: Arc::clone(&demand.member),
                since: now.uptime,
                until: now.after(now.rules.lock_ms),
            };
            (demand.records, demand.has_some) =
                (demand.records.saturating_sub(run.records()), true);
            given.push(Delivery { offsets: run.offsets.clone(), count: run.count });
            if is_suspect {
                return true;
            }
        }
        false
    }
}
