//! Checks share groups, as far as their members can see. It expects that no record runs out of attempts.

use std::{collections::BTreeMap, ops::Range};

use super::{
    clients::{Clients, Place},
    error::EntryError,
    tally::Tally,
};
use crate::{entry::InQueue, verdict::Kind};

const ITEMS_MAX: usize = 10_000_000;

/// From the request to the response.
type Events = Vec<(Range<u64>, InQueue)>;

#[derive(Debug, Default)]
pub(super) struct Queues {
    /// By group, partition and offset.
    all: BTreeMap<(Option<u32>, Place), BTreeMap<u64, Events>>,
    /// The offsets that had a record after the run.
    log: BTreeMap<Place, Vec<Range<u64>>>,
    items: usize,
}

impl Queues {
    pub(super) fn add(
        &mut self,
        queue: (Option<u32>, Place),
        offset: u64,
        during: Range<u64>,
        what: InQueue,
    ) -> Result<(), EntryError> {
        self.items += 1;
        if self.items > ITEMS_MAX {
            return Err(EntryError::TooMany { kind: "events of share groups", max: ITEMS_MAX });
        }
        self.all.entry(queue).or_default().entry(offset).or_default().push((during, what));
        Ok(())
    }

    pub(super) fn in_log(&mut self, place: Place, offsets: Range<u64>) {
        let all = self.log.entry(place).or_default();
        match all.last_mut().filter(|last| last.end == offsets.start) {
            Some(last) => last.end = offsets.end,
            None => all.push(offsets),
        }
    }

    pub(super) fn judge(&self, clients: &Clients, tally: &mut Tally) {
        for ((_, place), offsets) in &self.all {
            let mut report = |kind, t, offset: u64, what: &str| {
                tally.add(clients, kind, *place, 1, || {
                    (t, i64::try_from(offset).ok(), what.to_owned())
                });
            };
            // The greatest start, and when a greater one than the offset at hand was first seen.
            let mut start = 0;
            let mut passed_at = u64::MAX;
            for (&offset, events) in offsets.iter().rev() {
                let of = |what| events.iter().filter(move |it| it.1 == what).map(|it| &it.0);
                for (during, what) in events {
                    let t = Some(during.end);
                    let before = |what| of(what).filter(|it| it.end < during.start).count();
                    match *what {
                        InQueue::Start if passed_at < during.start => report(
                            Kind::CommitWentBack,
                            t,
                            offset,
                            "the start of the share group was greater before",
                        ),
                        InQueue::Acquired { .. } if before(InQueue::Finished) > 0 => report(
                            Kind::DeliveredAfterAccept,
                            t,
                            offset,
                            "it was finished before this fetch was sent",
                        ),
                        InQueue::Acquired { count, .. }
                            if usize::try_from(count).unwrap_or(0) <= before(InQueue::Released) =>
                        {
                            report(
                                Kind::AttemptForgotten,
                                t,
                                offset,
                                "it was released at least as often as its delivery count says",
                            );
                        }
                        _ => {}
                    }
                }
                for seen in of(InQueue::Start) {
                    start = start.max(offset);
                    passed_at = passed_at.min(seen.end);
                }
            }
            for offset in
                self.log.get(place).into_iter().flatten().flat_map(|it| it.start..it.end.min(start))
            {
                if !offsets.get(&offset).into_iter().flatten().any(|it| it.1 == InQueue::Finishing)
                {
                    report(
                        Kind::Unprocessed,
                        None,
                        offset,
                        "the start has passed it, and no member has finished it",
                    );
                }
            }
        }
    }
}
