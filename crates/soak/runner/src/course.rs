//! Carries out a run: starts the clients, injects the faults at their times, and reads all records
//! back.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use tokio::{
    task::JoinSet,
    time::{Instant, sleep, sleep_until},
};
use walrus_playbook::{
    run::{Begun, How, RunEntry},
    spec::Target,
    spec::{Does, Playbook, Until},
    timeline::{Scheduled, Timeline},
};

use crate::{
    act,
    counts::Counting,
    error::Error,
    load::Clients,
    local::how,
    node_process::NodeProcess,
    progress::Wait,
    shared::Run,
    view::{View, Watcher},
};

/// Time between two checks that clients and nodes still run.
const POLL_EVERY: Duration = Duration::from_millis(200);
/// How long to wait for a healthy cluster after the run.
const HEALTHY_MAX: Duration = Duration::from_secs(180);

/// The same after a run that was stopped or has failed.
const HEALTHY_IN_A_HURRY: Duration = Duration::from_secs(5);
/// A run whose first record is not acknowledged in this time proves nothing.
const FIRST_RECORD_MS_MAX: u64 = 20_000;
/// How long reading back waits for a record, and how long after a run that has already failed.
const PATIENCE: Duration = Duration::from_secs(60);
const PATIENCE_AFTER_FAILURE: Duration = Duration::from_secs(15);

/// Restarts of crashed nodes in a run.
const CRASHES_MAX: u32 = 20;

/// Runs load and faults, and reads all records back. Failures of actions are only logged.
///
/// # Errors
/// The log cannot be written.
pub async fn follow(
    run: &Arc<Run>,
    begun: &Begun,
    report: &Path,
    load: PathBuf,
    view: View,
) -> Result<How, Error> {
    let playbook = &begun.playbook;
    let timeline = Timeline::new(playbook, begun.seed);
    let watcher = Watcher::start(view, Arc::clone(&run.log), timeline.phases.clone());
    let admin = run.cluster.admin.clone();
    let counting = admin.map(|admin| Counting::start(admin, Arc::clone(&run.log)));
    let mut clients = Clients::new(load, &run.cluster, report, Arc::clone(&run.log))?;
    clients.declare_topics(playbook)?;
    let mut actions = JoinSet::new();
    let driven = Box::pin(drive(run, playbook, timeline, &mut clients, &mut actions));
    let mut result = with_schemas(run, playbook, driven).await;
    let mut was_stopped = run.is_stopped();
    if was_stopped {
        run.log.note("stopping: faults are undone and records read back; a second signal ends the run at once");
    }
    // All faults are undone while the load still runs.
    while !actions.is_empty() {
        if result.is_err() {
            run.stop.send_replace(true);
        }
        tokio::select! {
            ended = actions.join_next() => if let Some(Err(why)) = ended {
                result = result.and(Err(Error::failed("an action panicked", why)));
            },
            () = sleep(POLL_EVERY), if result.is_ok() => result = check_all(run, &mut clients).await,
        }
    }
    was_stopped |= result.is_ok() && run.is_stopped();
    if let Err(why) = &result {
        run.log.note(format!("stopping: {why}"));
    }
    let finished = finish(run, playbook, &mut clients, result.is_err()).await;
    drop(counting);
    let how = match result.and(finished) {
        Err(why) => How::Broken(why.to_string()),
        Ok(()) if was_stopped => How::Stopped,
        Ok(()) => How::Finished,
    };
    run.log.write(&RunEntry::Over { t: run.log.now(), how: how.clone() });
    watcher.end().await;
    match run.log.lost() {
        None => Ok(how),
        Some(why) => {
            let what = format!("the run log {} is incomplete", report.join("run.jsonl").display());
            Err(Error::failed(what, why))
        }
    }
}

async fn with_schemas(
    run: &Run,
    playbook: &Playbook,
    driven: impl Future<Output = Result<(), Error>>,
) -> Result<(), Error> {
    if !matches!(&playbook.cluster, Target::Local(local) if local.schemas) {
        return driven.await;
    }
    let mut checked = 0;
    tokio::select! {
        result = driven => result?,
        why = Box::pin(crate::schemas::register(run.cluster.admin()?, &mut checked)) => return Err(why),
    }
    run.log.note(format!("schemas were read back {checked} times"));
    if checked == 0 && !run.is_stopped() {
        return Err(Error::failed(
            "no schema was read back",
            "no node has responded to these requests",
        ));
    }
    Ok(())
}

/// Follows the timeline until its end, or until the run is stopped.
async fn drive(
    run: &Arc<Run>,
    playbook: &Playbook,
    timeline: Timeline,
    clients: &mut Clients,
    tasks: &mut JoinSet<()>,
) -> Result<(), Error> {
    let mut began = Instant::now();
    let mut actions = timeline.actions.into_iter().zip(1..).peekable();
    for (index, (span, phase)) in timeline.phases.iter().zip(&playbook.phases).enumerate() {
        if run.is_stopped() {
            break;
        }
        run.log.write(&RunEntry::Phase { t: run.log.now(), name: phase.name.clone() });
        let entered = Instant::now();
        clients.enter(phase, &playbook.workloads).await?;
        if phase.until.is_some() {
            // Clients that are slow to stop must not use up the time of the phase's faults.
            began += entered.elapsed();
        }
        let ends = began + span.ends;
        while let Some((scheduled, id)) =
            actions.next_if(|(scheduled, _): &(Scheduled, u32)| scheduled.phase == index)
        {
            until(run, clients, began + scheduled.at).await?;
            if run.is_stopped() {
                break;
            }
            tasks.spawn_local(act::carry_out(Arc::clone(run), id, scheduled, ends));
        }
        until(run, clients, ends).await?;
        let Some(wanted) = phase.until else { continue };
        while !tasks.is_empty() && !run.is_stopped() {
            match tasks.try_join_next() {
                Some(ended) => ended.map_err(|why| Error::failed("an action panicked", why))?,
                None => until(run, clients, Instant::now() + POLL_EVERY).await?,
            }
        }
        let mut wait = Wait::new(playbook, phase, run.log.now());
        while wanted == Until::Progress && !run.is_stopped() && !wait.is_over(run).await? {
            until(run, clients, Instant::now() + POLL_EVERY).await?;
        }
        began += ends.elapsed();
    }
    Ok(())
}

/// Waits until this time, or until the run is stopped.
async fn until(run: &Run, clients: &mut Clients, then: Instant) -> Result<(), Error> {
    while Instant::now() < then && !run.is_stopped() {
        check_all(run, clients).await?;
        tokio::select! {
            () = sleep_until(then.min(Instant::now() + POLL_EVERY)) => {}
            () = run.stopped() => {}
        }
    }
    Ok(())
}

/// Checks that clients and nodes still run, and restarts crashed nodes, as a service manager would.
async fn check_all(run: &Run, clients: &mut Clients) -> Result<(), Error> {
    clients.check()?;
    if run
        .log
        .state()
        .in_vain_since
        .is_some_and(|since| run.log.now() > since + FIRST_RECORD_MS_MAX)
    {
        let what = format!("no record was acknowledged in {} s", FIRST_RECORD_MS_MAX / 1_000);
        let why = run.cluster.trouble().await?.or_else(|| clients.first_error());
        return Err(Error::failed(
            what,
            why.unwrap_or_else(|| "the directory clients of the report has their logs".into()),
        ));
    }
    for member in run.cluster.members() {
        // A locked process belongs to an action, which checks it.
        let Ok(mut process) = member.process.try_lock() else { continue };
        let NodeProcess::Local(node) = &mut *process else { continue };
        if let Some(status) = node.has_ended() {
            let t = run.log.now();
            let how = how(status);
            run.log.write(&RunEntry::Crashed { t, node: member.id, how });
            if run.crashes.fetch_add(1, Ordering::Relaxed) >= CRASHES_MAX {
                let what = format!("{} crashes repeatedly", member.id);
                return Err(Error::failed(what, node.last_log_lines()));
            }
            node.spawn()?;
        }
    }
    Ok(())
}

/// Stops the clients, waits until the cluster is healthy, and reads all records back.
async fn finish(
    run: &Run,
    playbook: &Playbook,
    clients: &mut Clients,
    has_failed: bool,
) -> Result<(), Error> {
    let stopped = clients.stop().await;
    let healthy = tokio::select! {
        healthy = run.cluster.healthy(if has_failed { HEALTHY_IN_A_HURRY } else { HEALTHY_MAX }) => healthy,
        () = run.stopped() => run.cluster.healthy(HEALTHY_IN_A_HURRY).await,
    };
    let patience = if has_failed { PATIENCE_AFTER_FAILURE } else { PATIENCE };
    if let Err(why) = healthy {
        run.log.note(why.to_string());
    }
    let topics = playbook.topics.iter().map(|topic| topic.name.clone());
    let text = playbook.workloads.iter().filter_map(|workload| match &workload.does {
        Does::Text(text) => Some(text.topic.clone()),
        _ => None,
    });
    clients.read_back(&topics.chain(text).collect::<Vec<_>>(), patience).await?;
    stopped
}
