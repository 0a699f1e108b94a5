//! Reports the run to the cluster every second, so that each console shows it, and receives
//! requests to stop it.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::{sync::watch, task::JoinHandle, time::sleep};
use walrus_admin_api::playbook::{
    PlaybookRun, PlaybookVerdict, RunFault, RunRates, RunState, RunTotals, StopWanted,
};
use walrus_admin_client::{Client, actor};
use walrus_playbook::{
    run::Begun,
    verdict::{Outcome, RunVerdict},
};
use walrus_types::TimestampMs;

use crate::{
    log::Log,
    state::{Fault, State},
};

const EVERY: Duration = Duration::from_secs(1);
/// Short, so that nodes that are down do not delay the others.
const ANSWER_MAX: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub struct Reporter {
    log: Arc<Log>,
    admin: Client,
    /// The fields that do not change.
    run: PlaybookRun,
    phases: BTreeMap<String, u32>,
    lasts_ms: u64,
    stop: Option<StopWanted>,
}

impl Reporter {
    pub fn new(log: Arc<Log>, admin: &Client, begun: &Begun, report: String) -> Self {
        let phases = begun.playbook.phases.iter();
        let lasts: Duration = phases.clone().map(|phase| phase.lasts).sum();
        let run = PlaybookRun {
            run: begun.run,
            name: begun.playbook.name.clone(),
            seed: begun.seed,
            runner: format!("{}, pid {}", actor(), std::process::id()),
            began_at_ms: TimestampMs(begun.at_ms),
            phases: u32::try_from(phases.len()).unwrap_or(u32::MAX),
            report,
            ..PlaybookRun::default()
        };
        Self {
            log,
            admin: Client::new(admin.endpoints().to_vec(), ANSWER_MAX)
                .with_credentials(admin.credentials().clone()),
            run,
            phases: phases.map(|phase| phase.name.clone()).zip(1..).collect(),
            lasts_ms: u64::try_from(lasts.as_millis()).unwrap_or(u64::MAX),
            stop: None,
        }
    }

    /// Reports until [`Reporting::stop`]. Sends true to `stop` when a user stops the run.
    pub fn start(mut self, stop: watch::Sender<bool>) -> Reporting {
        let (over, mut is_over) = watch::channel(false);
        let task = tokio::task::spawn_local(async move {
            while !*is_over.borrow() {
                self.send(self.now(RunState::Running)).await;
                if let Some(who) = &self.stop
                    && !stop.send_replace(true)
                {
                    self.log.note(format!("{} has stopped the run", who.actor));
                }
                tokio::select! {
                    () = sleep(EVERY) => {}
                    _ = is_over.changed() => {}
                }
            }
            self
        });
        Reporting { over, task }
    }

    /// Reports the end of the run.
    pub async fn end(mut self, state: RunState, verdict: Option<&RunVerdict>) {
        let mut run = self.now(state);
        run.left_ms = None;
        run.ended_at_ms = Some(self.at(self.log.now()));
        if let Some(judged) = verdict {
            run.verdict = match judged.outcome {
                Outcome::Pass => PlaybookVerdict::Pass,
                Outcome::Fail => PlaybookVerdict::Fail,
                Outcome::NotProven => PlaybookVerdict::NotProven,
            };
            run.findings = judged.findings.iter().map(|finding| finding.what.clone()).collect();
        }
        self.send(run).await;
    }

    fn at(&self, t: u64) -> TimestampMs {
        TimestampMs(self.run.began_at_ms.0.saturating_add(i64::try_from(t).unwrap_or(i64::MAX)))
    }

    fn now(&self, state: RunState) -> PlaybookRun {
        let seen = self.log.state();
        let fault = |(id, fault): (&u32, &Fault)| RunFault {
            id: *id,
            kind: fault.kind.clone(),
            what: fault.what.clone(),
            nodes: fault.nodes.clone(),
            began_at_ms: self.at(fault.began),
            ended_at_ms: fault.ended.map(|t| self.at(t)),
        };
        PlaybookRun {
            state,
            phase_number: self.phases.get(&seen.phase).copied().unwrap_or(0),
            left_ms: Some(self.lasts_ms.saturating_sub(self.log.now())),
            now: rates(&seen),
            total: RunTotals {
                acked: seen.acked,
                read: seen.read,
                refused: seen.refused,
                unknown: seen.unknown,
                pause_ms: seen.longest_pause_ms,
            },
            faults: seen.faults.iter().map(fault).collect(),
            faults_total: seen.begun,
            verdict: if seen.crashes > 0 { PlaybookVerdict::Fail } else { PlaybookVerdict::Open },
            findings: seen.crashed.clone(),
            phase: seen.phase,
            stop: self.stop.clone(),
            ..self.run.clone()
        }
        .within_limits()
    }

    /// Sends the state to every node. Nodes that do not respond receive a later one.
    async fn send(&mut self, run: PlaybookRun) {
        let path = format!("/v1/playbooks/{}", run.run);
        let nodes = self.admin.endpoints().iter();
        let sent = nodes.map(|at| self.admin.put_at::<PlaybookRun>(at, &path, &run));
        let kept = join_all(sent).await.into_iter().flatten();
        let wanted = kept.filter_map(|kept| kept.stop).next();
        self.stop = self.stop.take().or(wanted);
    }
}

/// The last second of all workloads.
fn rates(seen: &State) -> RunRates {
    let last = || seen.last.values();
    RunRates {
        acked: last().map(|sample| sample.acked).sum(),
        read: last().map(|sample| sample.read).sum(),
        failed: last().map(|sample| sample.refused + sample.unknown).sum(),
        p50_us: last().map(|sample| sample.p50_us).max().unwrap_or(0),
        p99_us: last().map(|sample| sample.p99_us).max().unwrap_or(0),
        pause_ms: last().map(|sample| sample.pause_ms).max().unwrap_or(0),
    }
}

/// A run that is being reported.
#[derive(Debug)]
pub struct Reporting {
    over: watch::Sender<bool>,
    task: JoinHandle<Reporter>,
}

impl Reporting {
    /// Stops the reports. The returned reporter can report the end of the run.
    pub async fn stop(self) -> Option<Reporter> {
        self.over.send_replace(true);
        self.task.await.ok()
    }
}
