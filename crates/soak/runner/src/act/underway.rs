//! An action that is in progress: its times, its lines in the run log, and the nodes that it holds.

use std::sync::Arc;

use tokio::{
    sync::MutexGuard,
    time::{Instant, sleep_until, timeout_at},
};
use walrus_playbook::run::RunEntry;

use crate::{cluster::Member, error::Error, node_process::NodeProcess, shared::Run};

/// An action that is in progress.
#[derive(Debug)]
pub(super) struct Act<'a> {
    pub(super) run: &'a Run,
    pub(super) id: u32,
    /// Seed of the action's random choices.
    pub(super) seed: u64,
    /// When the action is undone. `None` if it has no duration.
    pub(super) until: Option<Instant>,
    pub(super) phase_ends: Instant,
    pub(super) has_ended: bool,
}

impl Act<'_> {
    /// Logs that the action has taken effect, with the observed proof.
    pub(super) fn took_effect(&self, proof: impl Into<String>) {
        let t = self.run.log.now();
        let proof = proof.into();
        self.run.log.write(&RunEntry::Took { t, id: self.id, proof });
    }

    /// Logs the end of the action, once.
    pub(super) fn ended(&mut self) {
        if !self.has_ended {
            self.has_ended = true;
            self.run.log.write(&RunEntry::Ended { t: self.run.log.now(), id: self.id });
        }
    }

    /// Whether the action does not have to be undone yet.
    pub(super) fn lasts(&self) -> bool {
        Instant::now() < self.until.unwrap_or(self.phase_ends) && !self.run.is_stopped()
    }

    /// Waits until the action has to be undone.
    pub(super) async fn hold(&self) {
        if let Some(until) = self.until {
            tokio::select! {
                () = sleep_until(until) => {}
                () = self.run.stopped() => {}
            }
        }
    }

    /// Waits until the action has to be undone, and logs its effect. An action without a duration
    /// lasts until its phase ends.
    pub(super) async fn hold_and_watch(&self, effect: impl Future<Output = String>) {
        let until = self.until.unwrap_or(self.phase_ends);
        let over = async {
            tokio::select! {
                () = sleep_until(until) => {}
                () = self.run.stopped() => {}
            }
        };
        tokio::pin!(over);
        tokio::select! {
            proof = effect => self.took_effect(proof),
            () = &mut over => return,
        }
        over.await;
    }

    /// The result of `work`, or `None` if the run is stopped first.
    pub(super) async fn unless_stopped<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            done = work => Some(done),
            () = self.run.stopped() => None,
        }
    }

    /// Locks the processes of these nodes for this action.
    pub(super) async fn lock_processes<'m>(
        &self,
        members: &'m [Arc<Member>],
    ) -> Result<Vec<MutexGuard<'m, NodeProcess>>, Error> {
        let mut processes = Vec::new();
        // The locks are always taken in the order of node ids, so that two actions cannot deadlock.
        for member in members {
            let process = timeout_at(self.phase_ends, member.process.lock()).await;
            let process = process.map_err(|_elapsed| {
                let why = "another action used the node until the phase ended";
                Error::failed(member.id, why)
            })?;
            processes.push(process);
        }
        Ok(processes)
    }
}
