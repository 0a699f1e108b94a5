//! Checks share groups, as far as their members can see. It expects that no record runs out of attempts.

use std::{collections::BTreeMap, ops::Range};

use super::{
    clients::{Clients, PartitionKey},
    error::EntryError,
    tally::Tally,
};
use crate::{entry::InQueue, verdict::Kind};

const ITEMS_MAX: usize = 10_000_000;

/// What a member has learnt about an offset from one request.
#[derive(Debug)]
pub(super) struct QueueEvent {
    /// From the request to the response.
    pub(super) during: Range<u64>,
    pub(super) what: InQueue,
}

/// The events of one queue, by offset.
type Events = BTreeMap<u64, Vec<QueueEvent>>;

#[derive(Debug, Default)]
pub(super) struct Queues {
    /// By group and partition.
    all: BTreeMap<(Option<u32>, PartitionKey), Events>,
    /// The offsets that had a record after the run.
    log: BTreeMap<PartitionKey, Vec<Range<u64>>>,
    items: usize,
}

impl Queues {
    pub(super) fn add(
        &mut self,
        group: Option<u32>,
        place: PartitionKey,
        offset: u64,
        event: QueueEvent,
    ) -> Result<(), EntryError> {
        self.items += 1;
        if self.items > ITEMS_MAX {
            return Err(EntryError::TooMany { kind: "events of share groups", max: ITEMS_MAX });
        }
        let queue = self.all.entry((group, place)).or_default();
        queue.entry(offset).or_default().push(event);
        Ok(())
    }

    pub(super) fn in_log(&mut self, place: PartitionKey, offsets: Range<u64>) {
        let all = self.log.entry(place).or_default();
        match all.last_mut().filter(|last| last.end == offsets.start) {
            Some(last) => last.end = offsets.end,
            None => all.push(offsets),
        }
    }

    pub(super) fn judge(&self, clients: &Clients, tally: &mut Tally) {
        for (&(_, place), queue) in &self.all {
            let mut findings = Findings { clients, tally, place };
            judge_events(queue, &mut findings);
            if let Some(log) = self.log.get(&place) {
                judge_passed(queue, log, &mut findings);
            }
        }
    }
}

/// Reports the anomalies of one queue.
struct Findings<'a> {
    clients: &'a Clients,
    tally: &'a mut Tally,
    place: PartitionKey,
}

impl Findings<'_> {
    fn add(&mut self, kind: Kind, t: Option<u64>, offset: u64, what: &str) {
        self.tally.add(self.clients, kind, self.place, 1, || {
            (t, i64::try_from(offset).ok(), what.to_owned())
        });
    }
}

/// No response contradicts one that had arrived before its request was sent.
fn judge_events(queue: &Events, findings: &mut Findings<'_>) {
    // The offsets are visited from the last one, so this is when a greater start was first seen.
    let mut passed_at = u64::MAX;
    for (&offset, events) in queue.iter().rev() {
        for event in events {
            if let Some((kind, what)) = contradiction(event, events, passed_at) {
                findings.add(kind, Some(event.during.end), offset, what);
            }
        }
        for start in of_kind(events, InQueue::Start) {
            passed_at = passed_at.min(start.during.end);
        }
    }
}

/// How an event contradicts the other `events` of its offset. `passed_at` is when a start beyond
/// that offset was first seen.
fn contradiction(
    event: &QueueEvent,
    events: &[QueueEvent],
    passed_at: u64,
) -> Option<(Kind, &'static str)> {
    let asked_at = event.during.start;
    if event.what == InQueue::Start && passed_at < asked_at {
        return Some((Kind::CommitWentBack, "the start of the share group was greater before"));
    }
    let InQueue::Acquired { count, .. } = event.what else { return None };
    let times_before =
        |what| of_kind(events, what).filter(|other| other.during.end < asked_at).count();
    if times_before(InQueue::Finished) > 0 {
        return Some((Kind::DeliveredAfterAccept, "it was finished before this fetch was sent"));
    }
    if usize::try_from(count).unwrap_or(0) <= times_before(InQueue::Released) {
        let what = "it was released at least as often as its delivery count says";
        return Some((Kind::AttemptForgotten, what));
    }
    None
}

/// A member has asked to finish each record of the `log` that the start offset has passed.
fn judge_passed(queue: &Events, log: &[Range<u64>], findings: &mut Findings<'_>) {
    let has = |events: &[QueueEvent], what| of_kind(events, what).next().is_some();
    let greatest_start = queue.iter().rfind(|(_, events)| has(events, InQueue::Start));
    let Some((&start, _)) = greatest_start else { return };
    for offsets in log {
        for offset in offsets.start..offsets.end.min(start) {
            let is_finished =
                queue.get(&offset).is_some_and(|events| has(events, InQueue::Finishing));
            if !is_finished {
                let what = "the start has passed it, and no member has finished it";
                findings.add(Kind::Unprocessed, None, offset, what);
            }
        }
    }
}

fn of_kind(events: &[QueueEvent], what: InQueue) -> impl Iterator<Item = &QueueEvent> {
    events.iter().filter(move |event| event.what == what)
}
