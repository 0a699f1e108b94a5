//! Playbook runs of the simulated cluster: a running one and past ones. They depend only on the
//! time, so that they do not affect the rest of the simulation.

use walrus_admin_api::{
    ApiError, Code,
    playbook::{
        PlaybookList, PlaybookRun, PlaybookVerdict, RunFault, RunRates, RunState, RunTotals,
        StopWanted,
    },
};
use walrus_types::{NodeId, TimestampMs};

use super::{BEGAN, Simulated, node_id};

/// Time between the starts of two runs.
const EVERY_MS: u64 = 600_000;
/// Phases of a run, with their length in seconds.
const PHASES: [(&str, u64); 4] =
    [("warm-up", 30), ("faults", 420), ("recovery", 60), ("quiet", 50)];
/// Time between the starts of two faults. A fault lasts half as long.
const FAULT_EVERY_S: u64 = 24;
/// Playbooks in turn, with verdict and finding.
const RUNS: [(&str, PlaybookVerdict, &str); 4] = [
    ("smoke", PlaybookVerdict::Pass, ""),
    ("failover", PlaybookVerdict::Pass, ""),
    (
        "disk-full",
        PlaybookVerdict::NotProven,
        "full disk of n3 never took effect: 41 GiB stayed free",
    ),
    (
        "partitions",
        PlaybookVerdict::Fail,
        "orders/3: 2 acknowledged records are lost, offsets 81 204 and 81 205",
    ),
];
/// Kinds of faults in turn, with the text before and after the node.
const FAULTS: [(&str, &str, &str); 5] = [
    ("kill", "kill", ", the leader of orders/0"),
    ("isolate", "isolate", " from the others"),
    ("slow-disk", "every flush of", " takes 500 ms longer"),
    ("pause", "pause", ", a follower of clicks/1"),
    ("clock", "the clock of", " is an hour ahead"),
];
/// Records per second.
const PACE: u64 = 12_000;

impl Simulated {
    /// The current run and past ones, newest first.
    #[must_use]
    pub fn playbooks(&self) -> PlaybookList {
        let newest = self.now_ms / EVERY_MS;
        let items = (0..=newest).rev().take(RUNS.len() + 1).map(|number| self.playbook(number));
        PlaybookList { answered_by: node_id(self.controller), items: items.collect() }
    }

    /// Stops the current run.
    pub(super) fn stop_run(&mut self, run: u64) -> Result<PlaybookRun, ApiError> {
        let newest = self.now_ms / EVERY_MS;
        let told = self.playbook(newest);
        if told.run != run || told.state != RunState::Running {
            return Err(ApiError::new(Code::Ended, format!("run {run} has ended")));
        }
        self.stopped = Some((newest, self.now_ms));
        Ok(self.playbook(newest))
    }

    fn playbook(&self, number: u64) -> PlaybookRun {
        let began = number * EVERY_MS;
        let lasts: u64 = PHASES.iter().map(|(_, seconds)| seconds * 1_000).sum();
        let stopped = self.stopped.filter(|(run, _)| *run == number).map(|(_, at)| at);
        let end = stopped.unwrap_or(began + lasts);
        let now = self.now_ms.min(end);
        let state = match stopped {
            Some(_) => RunState::Stopped,
            None if self.now_ms >= end => RunState::Finished,
            None => RunState::Running,
        };
        let (name, verdict, finding) = RUNS[usize::try_from(number).unwrap_or(0) % RUNS.len()];
        let (verdict, finding) = if state == RunState::Finished {
            (verdict, finding)
        } else {
            (PlaybookVerdict::Pass, "")
        };
        let seconds = (now - began) / 1_000;
        let (phase, phase_number) = phase(seconds);
        let faults = self.run_faults(began, now);
        let acked = seconds * PACE;
        PlaybookRun {
            run: u64::try_from(at(began).0).unwrap_or(0),
            name: name.to_owned(),
            seed: 7_000 + number * 13,
            runner: "ana@build-7, pid 4711".to_owned(),
            state,
            began_at_ms: at(began),
            ended_at_ms: (state != RunState::Running).then(|| at(end)),
            phase: phase.to_owned(),
            phase_number,
            phases: u32::try_from(PHASES.len()).unwrap_or(0),
            left_ms: (state == RunState::Running).then(|| end - now),
            now: RunRates {
                acked: PACE - seconds % 7 * 31,
                read: PACE - seconds % 5 * 47,
                failed: 0,
                p50_us: 1_900 + seconds % 9 * 110,
                p99_us: 8_400 + seconds % 11 * 950,
                pause_ms: 40,
            },
            total: RunTotals {
                acked,
                read: acked.saturating_sub(210),
                refused: 0,
                unknown: 3,
                pause_ms: 1_340,
            },
            faults_total: faults.last().map_or(0, |fault| fault.id),
            faults,
            verdict,
            findings: (!finding.is_empty()).then(|| finding.to_owned()).into_iter().collect(),
            report: format!("walrus-reports/{name}-{number}"),
            stop: stopped.map(|stop| StopWanted { actor: "you".to_owned(), at_ms: at(stop) }),
            reported_at_ms: Some(at(now)),
        }
    }

    /// Faults of the run that started at `began`, up to `now`.
    fn run_faults(&self, began: u64, now: u64) -> Vec<RunFault> {
        let first = began + PHASES[0].1 * 1_000;
        let nodes = u64::try_from(self.nodes.len()).unwrap_or(1);
        let fault = |id: u64| {
            let begins = first + (id - 1) * FAULT_EVERY_S * 1_000;
            let ends = begins + FAULT_EVERY_S * 500;
            let (kind, before, after) = FAULTS[usize::try_from(id).unwrap_or(0) % FAULTS.len()];
            let node = NodeId(i32::try_from(id * 2 % nodes + 1).unwrap_or(1));
            RunFault {
                id: u32::try_from(id).unwrap_or(u32::MAX),
                kind: kind.to_owned(),
                what: format!("{before} {node}{after}"),
                nodes: vec![node],
                began_at_ms: at(begins),
                ended_at_ms: (ends <= now).then(|| at(ends)),
            }
        };
        let most = PHASES[1].1 / FAULT_EVERY_S;
        let so_far = now.checked_sub(first).map_or(0, |ms| ms / (FAULT_EVERY_S * 1_000) + 1);
        (1..=so_far.min(most)).map(fault).collect()
    }
}

/// Name and number of the phase after this many seconds.
fn phase(seconds: u64) -> (&'static str, u32) {
    let mut end = 0;
    for ((name, lasts), number) in PHASES.iter().zip(1..) {
        end += lasts;
        if seconds < end {
            return (name, number);
        }
    }
    (PHASES[PHASES.len() - 1].0, u32::try_from(PHASES.len()).unwrap_or(0))
}

fn at(ms: u64) -> TimestampMs {
    TimestampMs(BEGAN + i64::try_from(ms).unwrap_or(0))
}
