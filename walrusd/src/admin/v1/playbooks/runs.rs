//! Decides which playbook runs are kept. Pure.

use std::{cmp::Reverse, collections::BTreeMap};

use walrus_admin_api::{
    ApiError, Code,
    playbook::{LOST_AFTER_MS, PlaybookRun, RUNS_MAX, RunState, StopWanted},
};
use walrus_types::{TimestampMs, UptimeMs};

/// Runs by number, [`RUNS_MAX`] at most.
#[derive(Debug, Default)]
pub(super) struct Runs(BTreeMap<u64, Known>);

#[derive(Debug)]
struct Known {
    run: PlaybookRun,
    reported: UptimeMs,
}

impl Known {
    /// The run for a response. Without recent reports its state is `lost`.
    fn shown(&self, now: UptimeMs) -> PlaybookRun {
        let mut run = self.run.clone();
        if run.state == RunState::Running && now.since(self.reported) > LOST_AFTER_MS {
            (run.state, run.left_ms) = (RunState::Lost, None);
        }
        run
    }
}

/// The previous report.
#[derive(Debug)]
pub(super) struct Taken {
    pub(super) before: Option<PlaybookRun>,
    /// As it is kept now.
    pub(super) run: PlaybookRun,
}

impl Taken {
    /// Whether the run started or ended with this report.
    pub(super) fn is_other_state(&self) -> bool {
        self.before.as_ref().is_none_or(|before| before.state != self.run.state)
    }
}

impl Runs {
    /// Loads runs from the file. They count as reported now, so that their runners have time to
    /// report again.
    pub(super) fn known(runs: Vec<PlaybookRun>, now: UptimeMs) -> Self {
        let runs = runs.into_iter().take(RUNS_MAX);
        Self(runs.map(|run| (run.run, Known { run, reported: now })).collect())
    }

    /// Takes a report. A report that arrives after the run's last one changes nothing.
    pub(super) fn report(
        &mut self,
        run: PlaybookRun,
        (now, wall): (UptimeMs, TimestampMs),
    ) -> Result<Taken, ApiError> {
        let before = self.0.get(&run.run).map(|known| known.run.clone());
        if let Some(ended) = before.as_ref().filter(|before| !before.state.is_open())
            && run.state.is_open()
        {
            return Ok(Taken { run: ended.clone(), before });
        }
        if before.is_none() {
            self.make_room(now)?;
        }
        let mut run = run.within_limits();
        run.stop = before.as_ref().and_then(|before| before.stop.clone()).or(run.stop);
        run.reported_at_ms = Some(wall);
        self.0.insert(run.run, Known { run: run.clone(), reported: now });
        Ok(Taken { before, run })
    }

    /// Removes the oldest run that has ended, if there are too many.
    fn make_room(&mut self, now: UptimeMs) -> Result<(), ApiError> {
        if self.0.len() < RUNS_MAX {
            return Ok(());
        }
        let over = self.0.values().map(|known| known.shown(now));
        let over = over.filter(|run| run.state != RunState::Running);
        let Some(oldest) = over.min_by_key(|run| run.began_at_ms) else {
            let why =
                format!("{RUNS_MAX} playbook runs are in progress, which is the limit of a node");
            return Err(ApiError::new(Code::Busy, why).hint("stop one: walrusctl playbook list"));
        };
        self.0.remove(&oldest.run);
        Ok(())
    }

    /// Records that a run should stop. The first request is kept.
    pub(super) fn stop(
        &mut self,
        run: u64,
        wanted: StopWanted,
        now: UptimeMs,
    ) -> Result<PlaybookRun, ApiError> {
        let Some(known) = self.0.get_mut(&run) else {
            let why = format!("run {run} is unknown to this node");
            return Err(ApiError::new(Code::NotFound, why).hint("walrusctl playbook list"));
        };
        if !known.run.state.is_open() {
            let why = format!("run {run} has ended: it is {}", known.run.state.name());
            return Err(ApiError::new(Code::Ended, why));
        }
        known.run.stop.get_or_insert(wanted);
        known.run = std::mem::take(&mut known.run).within_limits();
        Ok(known.shown(now))
    }

    /// All runs, newest first.
    pub(super) fn list(&self, now: UptimeMs) -> Vec<PlaybookRun> {
        let mut runs: Vec<PlaybookRun> = self.0.values().map(|known| known.shown(now)).collect();
        runs.sort_by_key(|run| Reverse((run.began_at_ms, run.run)));
        runs
    }

    /// All runs as they were reported.
    pub(super) fn all(&self) -> Vec<PlaybookRun> {
        self.0.values().map(|known| known.run.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(run: u64, state: RunState) -> PlaybookRun {
        let began_at_ms = TimestampMs(i64::try_from(run).unwrap());
        PlaybookRun { run, state, began_at_ms, ..PlaybookRun::default() }
    }

    fn at(now: u64) -> (UptimeMs, TimestampMs) {
        (UptimeMs(now), TimestampMs(0))
    }

    fn states(runs: &Runs, now: u64) -> Vec<(u64, RunState)> {
        runs.list(UptimeMs(now)).iter().map(|run| (run.run, run.state)).collect()
    }

    #[test]
    fn a_run_that_is_not_reported_any_more_is_lost_until_it_is() {
        use RunState::{Finished, Lost, Running};
        let mut runs = Runs::known(vec![run(1, Finished), run(2, Running)], UptimeMs(0));
        assert_eq!(states(&runs, LOST_AFTER_MS), [(2, Running), (1, Finished)]);
        assert_eq!(states(&runs, LOST_AFTER_MS + 1), [(2, Lost), (1, Finished)]);
        runs.report(run(2, Running), at(LOST_AFTER_MS + 1)).unwrap();
        assert_eq!(states(&runs, LOST_AFTER_MS + 1)[0], (2, Running));
        runs.report(run(2, Finished), at(LOST_AFTER_MS + 2)).unwrap();
        let late = runs.report(run(2, Running), at(LOST_AFTER_MS + 3)).unwrap();
        assert_eq!(late.run.state, Finished, "a late report does not bring it back");
        assert!(!late.is_other_state());
    }

    #[test]
    fn the_runner_learns_who_wants_it_to_stop() {
        let mut runs = Runs::default();
        let by = |actor: &str| StopWanted { actor: actor.into(), at_ms: TimestampMs(0) };
        let refused = runs.stop(1, by("ana"), UptimeMs(0)).unwrap_err();
        assert_eq!(refused.code, Code::NotFound);
        runs.report(run(1, RunState::Running), at(0)).unwrap();
        runs.stop(1, by("ana"), UptimeMs(0)).unwrap();
        runs.stop(1, by("ben"), UptimeMs(0)).unwrap();
        let answer = runs.report(run(1, RunState::Running), at(1)).unwrap().run;
        assert_eq!(answer.stop, Some(by("ana")));
        runs.report(run(1, RunState::Stopped), at(2)).unwrap();
        assert_eq!(runs.stop(1, by("ben"), UptimeMs(2)).unwrap_err().code, Code::Ended);
    }

    #[test]
    fn the_oldest_run_that_ended_makes_room() {
        let most = u64::try_from(RUNS_MAX).unwrap();
        let mut runs = Runs::default();
        for number in 0..most {
            let state = if number == 5 { RunState::Broken } else { RunState::Running };
            runs.report(run(number, state), at(0)).unwrap();
        }
        runs.report(run(most, RunState::Running), at(0)).unwrap();
        assert!(runs.list(UptimeMs(0)).iter().all(|run| run.run != 5));
        let refused = runs.report(run(most + 1, RunState::Running), at(0)).unwrap_err();
        assert_eq!(refused.code, Code::Busy, "all of them go on");
        runs.report(run(most + 1, RunState::Running), at(LOST_AFTER_MS + 1)).unwrap();
        assert_eq!(runs.all().len(), RUNS_MAX, "a lost run makes room too");
    }
}
