//! Runs a playbook from its preparation to its verdict.

use std::{
    path::{Path, PathBuf},
    process::Child,
    sync::{Arc, atomic::AtomicU32},
    time::Duration,
};

use tokio::{
    signal::unix::{SignalKind, signal},
    sync::{Mutex, watch},
    task::LocalSet,
};
use walrus_admin_api::playbook::RunState;
use walrus_admin_client::Client;
use walrus_playbook::{
    run::{Begun, How, RunEntry},
    spec::Playbook,
    verdict::{Outcome, RunVerdict},
};

use crate::{
    cleanup, course,
    error::{Error, Kind},
    judge::judge,
    local::PORTS,
    log::{Log, now_ms},
    login, needs, programs,
    report::Reporter,
    rounds, setup,
    undo::{self, Undo, Undos},
    view::View,
};

pub use crate::shared::Run;

/// Options of a run.
#[derive(Debug, Clone)]
pub struct Options {
    /// The playbook, with the changes of the command line.
    pub playbook: Playbook,
    /// Seed of all random choices.
    pub seed: u64,
    /// The directory of the run, without an earlier run in it.
    pub report: PathBuf,
    /// The command line that repeats the run.
    pub again: String,
    /// The cluster, unless the playbook starts one.
    pub admin: Option<Client>,
    /// The first port for local nodes.
    pub first_port: Option<u16>,
    /// The command that starts the cleanup process. The undo file is added as its last argument.
    pub cleanup: Vec<String>,
    /// How progress is shown.
    pub view: View,
}

#[derive(Debug)]
pub struct Done {
    pub verdict: RunVerdict,
    /// The report as text.
    pub page: String,
    pub was_stopped: bool,
    pub report: PathBuf,
}

/// Runs a playbook.
///
/// # Errors
/// The run cannot start, or has no verdict.
pub fn run(options: Options) -> Result<Done, Error> {
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.map_err(|why| Error::failed("cannot start the run", why))?;
    // Actions run on this thread, the proxies on the others.
    let actions = LocalSet::new();
    let done = runtime.block_on(actions.run_until(async {
        let stop = watch::Sender::new(false);
        tokio::select! {
            done = Box::pin(whole(options, stop.clone())) => done,
            why = signals(stop) => Err(why),
        }
    }));
    drop(actions);
    runtime.shutdown_timeout(Duration::from_secs(10));
    done
}

/// The first signal stops the run and leads to a verdict, the second one ends it at once.
async fn signals(stop: watch::Sender<bool>) -> Error {
    let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()];
    let [Ok(mut interrupt), Ok(mut terminate), Ok(mut hangup)] = kinds.map(signal) else {
        return Error::failed("cannot start the run", "signals cannot be received");
    };
    for _ in 0..2 {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            _ = hangup.recv() => {}
        }
        stop.send_replace(true);
    }
    Error::new(Kind::Interrupted, "the run was interrupted twice", "there is no verdict")
        .next("its faults are being undone in the background")
}

#[derive(Debug)]
struct Ready {
    run: Arc<Run>,
    begun: Begun,
    report: PathBuf,
    load: PathBuf,
    cleanup: Child,
    view: View,
}

async fn whole(options: Options, stop: watch::Sender<bool>) -> Result<Done, Error> {
    match &options.playbook.rounds {
        Some(all) => rounds::run(&options, all, &stop).await,
        None => single(options, stop).await,
    }
}

/// Runs a playbook with phases.
pub(crate) async fn single(options: Options, stop: watch::Sender<bool>) -> Result<Done, Error> {
    let mut stopped = stop.subscribe();
    let ready = tokio::select! {
        ready = Box::pin(prepare(options, stop)) => ready?,
        _ = stopped.wait_for(|stop| *stop) => {
            let why = "the run was interrupted before the load began";
            return Err(Error::new(Kind::Interrupted, "there is no verdict", why));
        }
    };
    let Ready { run, begun, report, load, cleanup, view } = ready;
    let reporter = run.cluster.admin.as_ref().map(|admin| {
        let shown = report.display().to_string();
        Reporter::new(Arc::clone(&run.log), admin, &begun, shown).start(run.stop.clone())
    });
    let how = Box::pin(course::follow(&run, &begun, &report, load, view)).await?;
    let (verdict, page) = judged(report.clone()).await?;
    if let Some(reporter) = reporter
        && let Some(reporter) = reporter.stop().await
    {
        let state = match how {
            How::Finished => RunState::Finished,
            How::Stopped => RunState::Stopped,
            How::Broken(_) => RunState::Broken,
        };
        reporter.end(state, Some(&verdict)).await;
    }
    clear(run, &verdict, view).await?;
    // The cleanup process now ends, as there is nothing to undo.
    let mut cleanup = cleanup;
    drop(std::thread::spawn(move || cleanup.wait()));
    Ok(Done { verdict, page, was_stopped: how == How::Stopped, report })
}

/// Checks the playbook, and starts or finds the cluster.
async fn prepare(options: Options, stop: watch::Sender<bool>) -> Result<Ready, Error> {
    let Options { mut playbook, seed, report, again, admin, first_port, cleanup, view } = options;
    programs::resolve(&mut playbook)?;
    needs::check(&playbook)?;
    let mut notes = needs::fit(&mut playbook);
    let states = undo::folder()?;
    cleanup::undo_earlier_runs(&states, &mut |what| view.note(what)).await?;
    let load = programs::find("walrus-load")?;
    let login = login::of(admin.as_ref());
    login::check(&load, &login)?;
    let report = folder(&report)?;
    write_json(&report.join("playbook.json"), &playbook)?;
    let number = now_ms().unsigned_abs();
    let undos = Undos::create(&states, number, login.settings())?;
    let cleanup = cleanup::start(&cleanup, undos.path())?;
    undos.add(Undo::Local { folder: report.clone() })?;

    view.note(&format!("run {number}, seed {seed}, report in {}", report.display()));
    let ports = first_port.map(|first| first..=*PORTS.end());
    let cluster = setup::cluster(&playbook, &report, admin, ports).await?;
    for trouble in cluster.ignore_findings().await? {
        notes.push(format!("before the run: {trouble}"));
    }
    setup::topics(&cluster, &undos, &playbook).await?;

    let log = Arc::new(Log::create(&report.join("run.jsonl"))?);
    let begun = Begun {
        at_ms: now_ms(),
        run: number,
        seed,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        nodes: setup::versions(&cluster).await,
        again,
        playbook,
    };
    log.write(&RunEntry::Begun(Box::new(begun.clone())));
    for note in notes {
        log.note(note);
    }
    let random = Mutex::new(());
    let crashes = AtomicU32::new(0);
    let run = Arc::new(Run { log, cluster, undos, random, stop, crashes });
    Ok(Ready { run, begun, report, load, cleanup, view })
}

/// Makes the verdict on the run in this directory, and its report as text.
async fn judged(folder: PathBuf) -> Result<(RunVerdict, String), Error> {
    let written = tokio::task::spawn_blocking(move || -> Result<_, Error> {
        let verdict = judge(&folder)?;
        write_json(&folder.join(walrus_report::VERDICT), &verdict)?;
        let written = walrus_report::write(&folder);
        let written = written.map_err(|why| Error::failed("cannot write the report", why))?;
        Ok((verdict, written.text))
    });
    written.await.map_err(|why| Error::failed("cannot judge the run", why))?
}

/// Stops local nodes. Deletes data and topics of the run, unless it failed.
async fn clear(run: Arc<Run>, verdict: &RunVerdict, view: View) -> Result<(), Error> {
    let is_local = run.cluster.place.is_some();
    let login = login::of(run.cluster.admin.as_ref());
    // All actions have ended, so this is the only reference. Dropping it ends the nodes.
    let Some(Run { undos, .. }) = Arc::into_inner(run) else {
        return Err(Error::failed("cannot end the run", "an action is still in progress"));
    };
    if verdict.outcome == Outcome::Fail {
        let kept = if is_local { "the data of the nodes is" } else { "the topics of the run are" };
        view.note(&format!("{kept} kept because the run failed"));
    } else {
        for undo in undos.left() {
            cleanup::undo_with_progress(&undo, &login, |what| view.note(what)).await?;
        }
    }
    undos.finish();
    Ok(())
}

/// Creates the directory of a run.
pub(crate) fn folder(report: &Path) -> Result<PathBuf, Error> {
    let what = format!("cannot use {} for the report", report.display());
    let failed = |why: std::io::Error| Error::failed(&what, why);
    std::fs::create_dir_all(report).map_err(failed)?;
    let report = report.canonicalize().map_err(failed)?;
    if report.join("run.jsonl").try_exists().map_err(failed)? {
        let why = "it contains the report of another run";
        return Err(
            Error::new(Kind::Usage, what, why).next("choose another directory with --report")
        );
    }
    Ok(report)
}

pub(crate) fn write_json(path: &Path, what: &impl serde::Serialize) -> Result<(), Error> {
    let json = serde_json::to_vec_pretty(what).expect("it has only plain data");
    let failed = |why| Error::failed(format_args!("cannot write {}", path.display()), why);
    std::fs::write(path, json).map_err(failed)
}
