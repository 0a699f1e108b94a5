//! What members and operators do with records that were delivered.

use std::{ops::Range, sync::Arc};

use walrus_types::{Offset, planted};

use crate::{
    queue::{Now, Queue, Run, State, join},
    rules::UNFINISHED_MAX,
    saved::Cause,
};

/// Acknowledged ranges that can be repeated.
const RECENT_MAX: usize = 1_024;

/// With its code in Kafka's protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The offset has no record.
    Gap = 0,
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
}

/// The acknowledgements of one request for one partition.
#[derive(Debug, Clone, Default)]
pub struct Verdicts(Vec<(Range<Offset>, Verdict)>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    #[error(
        "acknowledgements must ascend, have one known type or one for each offset, and be {UNFINISHED_MAX} ranges at most"
    )]
    Malformed,
    #[error("the member does not hold offset {0}: its lock has ended, or the leader has changed")]
    NotHeld(Offset),
    #[error("share.renew.acknowledge.enable of the group is false")]
    NoRenewal,
    #[error("offset {0} is neither held nor delayed")]
    NotLocked(Offset),
    #[error("offset {0} is not in the log any more, or was never delivered")]
    Gone(Offset),
    #[error(
        "the queue would have more than {UNFINISHED_MAX} unfinished records; let its members work first"
    )]
    Full,
}

impl Verdicts {
    /// Adds a range as a client has sent it.
    pub fn push(&mut self, first: Offset, last: Offset, types: &[i8]) -> Result<(), Refused> {
        use Verdict::{Accept, Gap, Reject, Release, Renew};
        let least = self.0.last().map_or(Offset::ZERO, |(offsets, _)| offsets.end);
        if first < least
            || last < first
            || last.0 == i64::MAX
            || types.len() != 1 && types.len() as u64 != last.since(first) + 1
        {
            return Err(Refused::Malformed);
        }
        for (code, at) in types.iter().zip(first.0..=last.0) {
            let known =
                [Gap, Accept, Release, Reject, Renew].into_iter().find(|it| *it as i8 == *code);
            let verdict = known
                .filter(|_| self.0.len() <= UNFINISHED_MAX as usize)
                .ok_or(Refused::Malformed)?;
            let offsets = Offset(at)..if types.len() == 1 { last.plus(1) } else { Offset(at + 1) };
            if !self
                .0
                .last_mut()
                .is_some_and(|(before, its)| *its == verdict && join(before, &offsets))
            {
                self.0.push((offsets, verdict));
            }
        }
        Ok(())
    }

    pub fn renews(&self) -> bool {
        self.0.iter().any(|(_, verdict)| *verdict == Verdict::Renew)
    }
}

impl Queue {
    /// Applies all or nothing.
    pub fn acknowledge(
        &mut self,
        member: &Arc<str>,
        verdicts: &Verdicts,
        now: &Now<'_>,
    ) -> Result<(), Refused> {
        self.tick(now);
        if verdicts.renews() && !now.rules.may_renew {
            return Err(Refused::NoRenewal);
        }
        let checked = verdicts
            .0
            .iter()
            .try_for_each(|(offsets, verdict)| self.check(member, offsets, *verdict));
        if checked.is_ok() || planted::is("refused-but-applied") {
            for (offsets, verdict) in &verdicts.0 {
                for at in self.within(offsets) {
                    self.apply(at, member, *verdict, now);
                }
            }
            self.tick(now);
        }
        checked
    }

    /// A late acknowledgement counts if nobody has had the record since, and a repeated one succeeds.
    fn check(
        &self,
        member: &Arc<str>,
        offsets: &Range<Offset>,
        verdict: Verdict,
    ) -> Result<(), Refused> {
        let start = self.runs.first().map_or(self.end, |run| run.offsets.start);
        let is_renewal = verdict == Verdict::Renew;
        // As in Kafka, offsets before the start pass. But nobody is promised a lock on them.
        let mut at = if is_renewal { offsets.start } else { offsets.start.max(start) };
        while at < offsets.end {
            let run = self.runs[..self.runs.partition_point(|run| run.offsets.start <= at)].last();
            let passes_until = match run
                .filter(|run| at < run.offsets.end)
                .map(|run| (&run.state, run.offsets.end))
            {
                Some((State::Acquired { by, .. }, end)) => (by == member).then_some(end),
                _ if is_renewal => None,
                Some((State::Available { last, .. }, end)) => {
                    (last.as_ref() == Some(member)).then_some(end)
                }
                _ => self
                    .recent
                    .iter()
                    .rfind(|(its, by)| its.contains(&at) && by == member)
                    .map(|(its, _)| its.end),
            };
            at = passes_until.ok_or(Refused::NotHeld(at))?;
        }
        Ok(())
    }

    fn apply(&mut self, at: usize, member: &Arc<str>, verdict: Verdict, now: &Now<'_>) {
        let run = &mut self.runs[at];
        let totals = &mut self.totals;
        let records = run.records();
        match (verdict, &mut run.state) {
            (Verdict::Renew, State::Acquired { until, .. }) => {
                *until = now.after(now.rules.lock_ms);
                return;
            }
            (Verdict::Release, State::Acquired { .. }) => {
                totals.released += records;
                run.release(now);
            }
            (Verdict::Renew | Verdict::Release, _) | (_, State::Archiving(_)) => return,
            (Verdict::Gap, state) => *state = State::Finished,
            (Verdict::Accept, state) => {
                totals.accepted += records;
                *state = State::Finished;
            }
            (Verdict::Reject, state) => {
                totals.rejected += records;
                *state = State::Archiving(Cause::Rejected);
            }
        }
        self.serial += u64::from(verdict != Verdict::Accept || !planted::is("accept-not-saved"));
        if verdict != Verdict::Release || run.count >= now.rules.deliveries_max {
            if self.recent.len() == RECENT_MAX {
                self.recent.pop_front();
            }
            self.recent.push_back((run.offsets.clone(), Arc::clone(member)));
        }
    }

    /// The session of a member has ended.
    pub fn release_all(&mut self, member: &Arc<str>, now: &Now<'_>) {
        for at in 0..self.runs.len() {
            if self.runs[at].holder() == Some(member) {
                self.apply(at, member, Verdict::Release, now);
            }
        }
        self.tick(now);
    }

    /// The same by a fault of the broker, which uses up no attempt.
    pub fn take_back(&mut self, member: &Arc<str>) {
        for run in self.runs.iter_mut().filter(|run| run.holder() == Some(member)) {
            *run = Run { count: run.count - 1, ..Run::fresh(run.offsets.clone()) };
        }
    }

    /// The dead letters of these records are committed.
    pub fn archive(&mut self, offsets: &[Offset], now: &Now<'_>) {
        for offset in offsets {
            let at = self.within(&(*offset..offset.plus(1)));
            if let [run @ Run { state: State::Archiving(_), .. }] = &mut self.runs[at] {
                run.state = State::Finished;
                self.totals.letters += 1;
                self.serial += 1;
            }
        }
        self.tick(now);
    }

    /// An operator ends the locks and delays of records. That uses up no attempt. With `revives`,
    /// finished records start again instead, and others stay as they are.
    pub fn redeliver(
        &mut self,
        offsets: &[Offset],
        revives: bool,
        now: &Now<'_>,
    ) -> Result<(), Refused> {
        let mut next = Self { recent: [].into(), serial: self.serial + 1, ..self.clone() };
        for &offset in offsets {
            if !(now.readable.start..self.end).contains(&offset) {
                return Err(Refused::Gone(offset));
            }
            let fresh = Run::fresh(offset..offset.plus(1));
            let at = next.within(&fresh.offsets);
            match (&mut next.runs[at.clone()], revives) {
                ([], true) => next.runs.insert(at.start, fresh),
                (_, true) => {}
                ([run @ Run { state: State::Acquired { .. }, .. }], false) => {
                    *run = Run { count: run.count - 1, ..fresh }
                }
                ([run @ Run { state: State::Available { .. }, .. }], false) => {
                    run.state = fresh.state;
                }
                (_, false) => return Err(Refused::NotLocked(offset)),
            }
        }
        if next.unfinished() > UNFINISHED_MAX.into() {
            return Err(Refused::Full);
        }
        *self = next;
        self.tick(now);
        Ok(())
    }
}
