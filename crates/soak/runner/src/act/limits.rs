//! Limits on the CPU time and the memory of local nodes. They need no control groups, and so no root.

use std::{sync::Arc, time::Duration};

use futures::future::join_all;
use rustix::process::Signal;
use tokio::time::{Instant, sleep};
use walrus_types::size::Size;

use super::underway::Act;
use crate::{
    cluster::Member,
    error::{Error, Kind},
    local::Node,
    node_process::{NodeProcess, ProcessAction},
};

const LOOK_EVERY: Duration = Duration::from_millis(10);
/// A process can save the CPU time of one such period, as under the kernel's quota.
const PERIOD: Duration = Duration::from_millis(100);

fn local(process: &mut NodeProcess) -> Result<&mut Node, Error> {
    let why = "it needs local nodes, which the runner starts";
    match process {
        NodeProcess::Local(node) => Ok(node),
        NodeProcess::Remote(_) => Err(Error::new(Kind::Refused, "cannot set a limit", why)),
    }
}

fn has_ended(node: &Node) -> Error {
    Error::failed(
        format_args!("{} has ended under its limit", node.setup.id),
        node.last_log_lines(),
    )
}

pub(super) async fn cpu(
    act: &Act<'_>,
    members: &[Arc<Member>],
    per_million: u64,
) -> Result<(), Error> {
    let mut processes = act.lock_processes(members).await?;
    let nodes = processes.iter_mut().map(|process| local(process));
    let nodes: Vec<&mut Node> = nodes.collect::<Result<_, _>>()?;
    let share = per_million as f64 / 1e6;
    act.took_effect(format!("the runner suspends a node beyond {share} cores"));
    let limited = join_all(nodes.iter().map(|node| keep_to_share(act, node, share))).await;
    for (node, suspended) in nodes.iter().zip(limited) {
        let seconds = suspended?.as_secs_f64();
        act.run.log.note(format!("{} was suspended for {seconds:.1} s in all", node.setup.id));
    }
    Ok(())
}

/// Returns for how long the process was suspended.
async fn keep_to_share(act: &Act<'_>, node: &Node, share: f64) -> Result<Duration, Error> {
    let cpu_time = || node.cpu_time().ok_or_else(|| has_ended(node));
    let mut allowed = cpu_time()?;
    let mut suspended = Duration::ZERO;
    let mut is_suspended = false;
    while act.lasts() {
        let began = Instant::now();
        sleep(LOOK_EVERY).await;
        if is_suspended {
            suspended += began.elapsed();
        }
        let used = cpu_time()?;
        allowed = (allowed + began.elapsed().mul_f64(share)).min(used + PERIOD.mul_f64(share));
        if is_suspended != (used > allowed) {
            is_suspended = used > allowed;
            node.signal(if is_suspended { Signal::STOP } else { Signal::CONT })?;
        }
    }
    node.signal(Signal::CONT)?;
    Ok(suspended)
}

pub(super) async fn memory(
    act: &Act<'_>,
    members: &[Arc<Member>],
    bytes: u64,
) -> Result<(), Error> {
    let mut processes = act.lock_processes(members).await?;
    for process in &mut processes {
        restart(process, Some(bytes)).await?;
    }
    act.took_effect(format!("the nodes have started with a limit of {}", Size(bytes)));
    let nodes = processes.iter_mut().map(|process| local(process));
    let nodes: Vec<&mut Node> = nodes.collect::<Result<_, _>>()?;
    let watched = join_all(nodes.iter().map(|node| check_memory(act, node, bytes))).await;
    for process in &mut processes {
        restart(process, None).await?;
    }
    watched.into_iter().collect()
}

async fn restart(process: &mut NodeProcess, memory_limit: Option<u64>) -> Result<(), Error> {
    local(process)?.memory_limit = memory_limit;
    process.carry_out(ProcessAction::Stop).await?;
    process.undo(ProcessAction::Stop).await?;
    process.ready().await
}

async fn check_memory(act: &Act<'_>, node: &Node, limit: u64) -> Result<(), Error> {
    let id = node.setup.id;
    let mut peak = 0;
    while act.lasts() {
        peak = peak.max(node.anonymous_bytes().ok_or_else(|| has_ended(node))?);
        sleep(LOOK_EVERY).await;
    }
    let used = format!("{id} has used up to {} of {}", Size(peak), Size(limit));
    if peak > limit {
        return Err(Error::failed(used, "the kernel would have killed it"));
    }
    act.run.log.note(used);
    Ok(())
}
