//! Actions: each is carried out, its effect is checked, and it is undone.

mod careless;
mod hooks;
mod limits;
mod membership;
mod network;
mod process;
mod recover;
mod restore;
mod retry;
mod underway;
mod witnessed;

use std::{sync::Arc, time::Duration};

use tokio::time::Instant;
use walrus_playbook::{
    run::RunEntry,
    spec::{Action, Fault, Who},
    timeline::Scheduled,
};
use walrus_types::NodeId;

use self::underway::Act;
use crate::{cluster::Member, error::Error, node_process::ProcessAction, shared::Run};

/// How long the cluster may take to be healthy after an action; a budget may be stricter.
const RECOVERS_MAX: Duration = Duration::from_secs(300);

/// Carries out an action, and waits until the cluster is healthy again.
pub async fn carry_out(run: Arc<Run>, id: u32, scheduled: Scheduled, phase_ends: Instant) {
    let _turn = if scheduled.is_random { Some(run.random.lock().await) } else { None };
    if run.is_stopped() || Instant::now() >= phase_ends {
        return run.log.note(format!(
            "{}: skipped, no time was left in the phase",
            words(&scheduled.action, &[])
        ));
    }
    let Action { fault, on, .. } = &scheduled.action;
    let found = match on {
        Some(who) => run.cluster.resolve(who, scheduled.seed).await,
        None => Ok(Vec::new()),
    };
    let nodes = found.as_deref().unwrap_or_default().to_vec();
    run.log.write(&RunEntry::Began {
        t: run.log.now(),
        id,
        kind: fault.name().to_owned(),
        what: words(&scheduled.action, &nodes),
        nodes: nodes.clone(),
    });
    let until = scheduled.lasts.map(|lasts| (Instant::now() + lasts).min(phase_ends));
    let mut act = Act { run: &run, id, seed: scheduled.seed, until, phase_ends, has_ended: false };
    let result = match found.and_then(|nodes| run.cluster.find(&nodes)) {
        Ok(members) => act.carry_out(fault, &members).await,
        Err(why) => Err(why),
    };
    match result {
        Ok(()) => act.ended(),
        Err(why) => {
            run.log.write(&RunEntry::Failed { t: run.log.now(), id, why: why.to_string() });
        }
    }
    match run.cluster.healthy(RECOVERS_MAX).await {
        Ok(()) => run.log.write(&RunEntry::Recovered { t: run.log.now(), id }),
        Err(why) => run.log.note(why.to_string()),
    }
}

impl Act<'_> {
    async fn carry_out(&mut self, fault: &Fault, members: &[Arc<Member>]) -> Result<(), Error> {
        match fault {
            Fault::Kill => process::down(self, members, ProcessAction::Kill).await,
            Fault::Restart => process::down(self, members, ProcessAction::Stop).await,
            Fault::Pause => process::down(self, members, ProcessAction::Pause).await,
            Fault::RollingRestart => process::rolling(self, members, None).await,
            Fault::Upgrade { walrusd } => process::rolling(self, members, Some(walrusd)).await,
            Fault::FinishUpgrade => membership::finish_upgrade(self).await,
            Fault::Isolate { .. }
            | Fault::Cut
            | Fault::Unreachable
            | Fault::Delay { .. }
            | Fault::Reset { .. }
            | Fault::Loss { .. }
            | Fault::Throttle { .. } => network::inject(self, members, fault).await,
            Fault::SlowDisk { .. } | Fault::FullDisk | Fault::FailingDisk | Fault::Clock { .. } => {
                hooks::inject(self, members, fault).await
            }
            Fault::AddDisk | Fault::ReplaceDisk => {
                Box::pin(hooks::disks(self, members, fault)).await
            }
            Fault::LimitCpu { per_million } => limits::cpu(self, members, *per_million).await,
            Fault::LimitMemory { bytes } => limits::memory(self, members, *bytes).await,
            Fault::CarelessClients { habit } => Box::pin(careless::run(self, *habit)).await,
            Fault::Join => membership::join(self).await.map(drop),
            Fault::Drain => membership::drain(self, members).await,
            Fault::Remove => membership::remove(self, members).await,
            Fault::Replace => membership::replace(self, members).await,
            Fault::Rollover { per_second } => membership::rollover(self, *per_second).await,
            Fault::TransferController => membership::transfer_controller(self).await,
            Fault::MoveLeaders { topic } => membership::move_leaders(self, topic).await,
            Fault::Retention { topic, bytes } => membership::retention(self, topic, *bytes).await,
            Fault::Configure { key, value } => membership::configure(self, key, value).await,
            Fault::Recover => Box::pin(restore::from_survivor(self, members)).await,
            Fault::Restore { case } => Box::pin(restore::carry_out(self, *case)).await,
            Fault::Witnessed(fault) => Box::pin(witnessed::carry_out(self, fault)).await,
        }
    }
}

/// Describes an action with the nodes that were chosen for it.
fn words(Action { fault, on, .. }: &Action, nodes: &[NodeId]) -> String {
    let nodes: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    let nodes = nodes.join(", ");
    let whom = match on {
        None => nodes,
        Some(who) if nodes.is_empty() => who.to_string(),
        Some(Who::Nodes(_) | Who::Random(_) | Who::All) => nodes,
        Some(who) => format!("{nodes}, {who}"),
    };
    fault.in_words(&whom)
}
