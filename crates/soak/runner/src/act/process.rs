//! Actions on the processes of nodes.

use std::{path::PathBuf, sync::Arc, time::Duration};

use futures::future::join_all;

use super::underway::Act;
use crate::{
    cluster::Member,
    error::Error,
    node_process::{NodeProcess, ProcessAction},
    undo::Undo,
};

/// How long a rolling restart waits for a healthy cluster after each node.
const HEALTHY_MAX: Duration = Duration::from_secs(300);

/// Ends or pauses nodes at the same time, and starts or resumes them at the end.
pub(super) async fn down(
    act: &mut Act<'_>,
    members: &[Arc<Member>],
    action: ProcessAction,
) -> Result<(), Error> {
    let mut processes = act.lock_processes(members).await?;
    let mut undos = Vec::new();
    for process in &processes {
        undos.extend(remember(act, process, action)?);
    }
    let done = join_all(processes.iter_mut().map(|process| process.carry_out(action))).await;
    let done: Result<Vec<String>, Error> = done.into_iter().collect();
    if let Ok(proofs) = &done {
        act.took_effect(proofs.join("; "));
        act.hold().await;
    }
    let back = join_all(processes.iter_mut().map(|process| process.undo(action))).await;
    let back: Result<Vec<()>, Error> = back.into_iter().collect();
    if done.is_ok() && back.is_ok() {
        act.ended();
    }
    // Nodes may only become ready once the others have started.
    let serve = join_all(processes.iter_mut().map(|process| process.ready())).await;
    let serve: Result<Vec<()>, Error> = serve.into_iter().collect();
    if back.is_ok() {
        for undo in undos {
            act.run.undos.done(undo);
        }
    }
    done.and(back).and(serve).map(drop)
}

/// Restarts nodes one after the other, each once the cluster is healthy; with another program for
/// an upgrade.
pub(super) async fn rolling(
    act: &mut Act<'_>,
    members: &[Arc<Member>],
    program: Option<&String>,
) -> Result<(), Error> {
    let mut proofs = Vec::new();
    for member in members {
        if act.run.is_stopped() {
            break;
        }
        let mut processes = act.lock_processes(std::slice::from_ref(member)).await?;
        let process = &mut processes[0];
        let undo = remember(act, process, ProcessAction::Stop)?;
        let done = process.carry_out(ProcessAction::Stop).await;
        if let (Some(program), NodeProcess::Local(node)) = (program, &mut **process) {
            node.setup.program = PathBuf::from(program);
        }
        process.undo(ProcessAction::Stop).await?;
        process.ready().await?;
        if let Some(undo) = undo {
            act.run.undos.done(undo);
        }
        proofs.push(done?);
        drop(processes);
        act.run.cluster.healthy(HEALTHY_MAX).await?;
    }
    // Nodes that join later have the new version.
    if let (Some(program), Some(place)) = (program, &act.run.cluster.place) {
        place.lock().await.program = PathBuf::from(program);
    }
    act.took_effect(proofs.join("; "));
    Ok(())
}

/// Saves how to undo the action before it begins. Local nodes do not need this: they end with the
/// run.
fn remember(
    act: &Act<'_>,
    process: &NodeProcess,
    action: ProcessAction,
) -> Result<Option<u32>, Error> {
    let NodeProcess::Remote(remote) = process else { return Ok(None) };
    let (_, undoes) = remote.commands(action)?;
    let undo = Undo::Shell { node: remote.id, command: undoes.to_owned() };
    act.run.undos.add(undo).map(Some)
}
