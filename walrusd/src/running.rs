//! Serves clients until the node has to end, then stops its parts in order.

use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use futures::future::join_all;
use tracing::{error, info, warn};
use walrus_broker::{
    Broker,
    history::Halt,
    partition::{hand_over::hand_over, resume::resume},
    tasks::Tasks,
};
use walrus_frontend::{
    Frontend, connection,
    net::{listener, local_endpoint::ListenerId},
};
use walrus_host::net::TcpListener;
use walrus_metadata::NodeState;
use walrus_operator::{Operator, State, metrics_source::MetricsSource, transactions};

use crate::{
    admin::{AdminServer, Health},
    assembly::Scheduled,
    banner,
    banner::Started,
    bootstrap::REMOVED_NEXT,
    data_dir::DataDir,
    dev, exposure, features,
    listeners::ClientListeners,
    removed,
    server::Ended,
    shutdown::Signals,
    startup::{PeerPort, close_store},
};

/// The interval of the checks whether the log or the metadata has failed.
const FAILURE_LOOK: Duration = Duration::from_millis(100);

/// Partitions on a failed disk wait this long at most for the others to get new leaders.
const HAND_OVER_MAX: Duration = Duration::from_millis(500);

/// A node that has joined its cluster.
pub(crate) struct Running {
    pub(crate) operator: Arc<Operator>,
    pub(crate) scheduled: Scheduled,
    pub(crate) data_dir: DataDir,
    pub(crate) health: Health,
    pub(crate) tasks: Tasks,
    pub(crate) begun: Instant,
}

impl Running {
    /// Serves clients until the node is stopped or fails, then stops in order.
    pub(crate) async fn serve(
        self,
        clients: ClientListeners,
        peer_port: &PeerPort,
        admin: &AdminServer,
        signals: &mut Signals,
    ) -> Result<Ended> {
        let Self { operator, scheduled, mut data_dir, health, tasks, begun } = self;
        let is_controller_only = operator.broker.config.node.controller_only;
        let clients = if is_controller_only { Vec::new() } else { clients.open()? };
        admin.plug(Arc::new(MetricsSource::new(&operator)));
        admin.serve(&operator);
        crate::logging::name_topics(operator.broker.raft.watch());
        tasks.spawn("settings", crate::reload::follow_metadata(Arc::clone(&operator.broker)));
        walrus_broker::start(&operator.broker, &tasks);
        operator.frontend.start_tasks(&tasks);
        walrus_operator::background::start(&operator);
        tasks.spawn("hanging transactions", transactions::run(Arc::clone(&operator)));
        // Not one of the stoppable tasks: appends that wait for a new segment while the node drains
        // need it.
        let rolls = scheduled.rolls.spawn(Arc::clone(&operator.broker));
        let ticks = scheduled.ticks.spawn(operator.broker.clock);
        // Clients that connect meanwhile wait in the backlog of the port.
        resume(&operator.broker).await;
        let mut ending = if let Err(why) = dev::prepare_for_clients(&operator.frontend).await {
            Ending::Failed(why)
        } else {
            exposure::warn_of_login_off(&operator.broker);
            health.ready();
            show(&operator, &data_dir, &clients, peer_port.address(), admin, begun);
            prepare_log(&operator.broker);
            tokio::select! {
                ending = until_it_ends(&clients, &operator, &tasks, peer_port, signals, &health) => ending,
                why = features::follow(&operator, &mut data_dir) => Ending::Failed(why),
            }
        };
        let stopping = Instant::now();
        let patience = operator.broker.config.live.stop();
        match &ending {
            Ending::Asked => {
                exit_on_next_signal(&operator.broker)?;
                ending = leave(&operator.broker, &health, patience / 2).await;
            }
            Ending::Disks(why) => step_back(&operator.broker, &health, why).await,
            Ending::Fenced => {
                fail_waiting_requests(&operator.broker);
                health.starting("restarting with a new broker epoch");
            }
            Ending::Removed => {
                fail_waiting_requests(&operator.broker);
                health.drain();
            }
            Ending::Failed(why) => {
                exit_on_next_signal(&operator.broker)?;
                report_failure(&health, why);
            }
        }
        operator.broker.drain();
        drop(clients);
        let late = tasks.stop(patience.saturating_sub(stopping.elapsed())).await;
        if !late.is_empty() {
            warn!(?late, "tasks did not end in time and were aborted");
        }
        operator.broker.streams.stop().await;
        operator.broker.replicas.stop().await;
        abort(ticks, "ticks of partitions").await;
        abort(rolls, "rolls of segments").await;
        finish(ending, operator, data_dir, &health).await
    }
}

/// Creates the files of the log ahead of their use. This comes after the node is ready, because it
/// takes a second on a slow disk. Most nodes with `--dev` end before they need these files.
fn prepare_log(broker: &Broker) {
    if broker.config.dev.is_none() {
        broker.store.each().for_each(|store| store.make_all_files());
    }
}

fn exit_on_next_signal(broker: &Broker) -> Result<()> {
    let signals = Signals::install().context("cannot install signal handlers")?;
    let config = Arc::clone(&broker.config);
    signals.exit_on_next(move || dev::remove_temporary_dir(&config));
    Ok(())
}

/// Closes a node whose tasks have ended, unless it has failed.
async fn finish(
    ending: Ending,
    operator: Arc<Operator>,
    data_dir: DataDir,
    health: &Health,
) -> Result<Ended> {
    let me = operator.broker.identity;
    // A node that finds its removal in the metadata is fenced first. A new broker epoch would be
    // rejected too, after a search for other nodes.
    let knows_removal = operator.broker.metadata().disk_is_removed(me.storage);
    let ending = match ending {
        Ending::Fenced if knows_removal => Ending::Removed,
        other => other,
    };
    match ending {
        Ending::Failed(why) => Err(anyhow::anyhow!("{why}")),
        Ending::Removed => {
            close(operator, data_dir, health, Ended::Fenced).await?;
            Err(anyhow::anyhow!(
                "{} was removed from the cluster, by an operator or by walrusd recover\n  \
                 next: switch it off; {REMOVED_NEXT}",
                me.node
            ))
        }
        Ending::Asked => close(operator, data_dir, health, Ended::Asked).await,
        Ending::Fenced | Ending::Disks(_) => close(operator, data_dir, health, Ended::Fenced).await,
    }
}

async fn abort(task: tokio::task::JoinHandle<()>, name: &str) {
    task.abort();
    if let Err(why) = task.await
        && why.is_panic()
    {
        error!(%why, name, "a task panicked");
    }
}

/// Hands the partition leaders over before a stop, for `limit` at most.
///
/// A node whose log or metadata fails gives up, and the stop becomes a failure. It could not finish
/// its rolls, and its heartbeats would keep the controller from replacing it.
async fn leave(broker: &Arc<Broker>, health: &Health, limit: Duration) -> Ending {
    health.drain();
    let failed = async {
        while log_failure(broker).is_none() {
            tokio::time::sleep(FAILURE_LOOK).await;
        }
    };
    tokio::select! {
        () = hand_over(broker, limit) => {}
        () = failed => {}
    }
    let Some(why) = log_failure(broker) else { return Ending::Asked };
    report_failure(health, &why);
    Ending::Failed(why)
}

fn report_failure(health: &Health, why: &str) {
    error!(why, "the node failed and stops; all acknowledged records are on disk");
    health.fail(why);
}

/// Prepares a restart within the process.
async fn step_back(broker: &Arc<Broker>, health: &Health, why: &str) {
    warn!(why, "handing leaders over, and restarting with a new broker epoch");
    health.starting("restarting with other disks");
    hand_over(broker, HAND_OVER_MAX).await;
    broker.lease.set_fenced("a change of its disks");
    fail_waiting_requests(broker);
}

/// Nothing of this broker epoch can be committed any more. Requests that wait for a commit would
/// only delay the end.
fn fail_waiting_requests(broker: &Broker) {
    let now = broker.clock.uptime();
    for partition in &broker.partitions().all() {
        partition.fail_waiting(now);
    }
}

/// Why a node stops serving.
enum Ending {
    Asked,
    /// Its broker epoch was fenced.
    Fenced,
    /// It is no longer a member of the cluster.
    Removed,
    /// It has to open other disks than it has open.
    Disks(String),
    Failed(String),
}

/// Prints the addresses of the node to standard output.
fn show(
    operator: &Operator,
    data_dir: &DataDir,
    clients: &[ClientPort],
    peer: Option<SocketAddr>,
    admin: &AdminServer,
    begun: Instant,
) {
    let metadata = operator.broker.metadata();
    let listeners = operator.broker.config.client_listeners();
    let bound = listeners.iter().enumerate().filter_map(|(at, listener)| {
        let (_, port) = clients.iter().find(|(id, _)| *id == ListenerId(at))?;
        Some((listener, port.local_addr().ok()?))
    });
    let mut bound: Vec<_> = bound.collect();
    let client = (!bound.is_empty()).then(|| bound.remove(0).1);
    let here = metadata.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed);
    banner::show(
        &operator.broker.config,
        &Started {
            cluster: Some(operator.broker.identity.cluster),
            nodes: here.count(),
            broker_epoch: operator.broker.identity.broker_epoch,
            client,
            further: &bound,
            peer,
            admin: admin.address(),
            registry: admin.registry(),
            folder: data_dir.path(),
            backend: operator.broker.store_backend(),
            took: begun.elapsed(),
        },
    );
}

/// Serves clients until the node has to end, and returns the reason.
async fn until_it_ends(
    clients: &[ClientPort],
    operator: &Arc<Operator>,
    tasks: &Tasks,
    peer_port: &PeerPort,
    signals: &mut Signals,
    health: &Health,
) -> Ending {
    let is_cut_off = || operator.state() == State::NoQuorum;
    tokio::select! {
        () = accept(clients, &operator.frontend, tasks) => Ending::Asked,
        signal = signals.next() => {
            info!(signal, "stop signal received: draining");
            Ending::Asked
        }
        () = operator.broker.lease.fenced() => Ending::Fenced,
        ending = failure(&operator.broker) => ending,
        () = removed::wait(&operator.broker.raft, &peer_port.peers, is_cut_off) => Ending::Removed,
        why = health.failed() => Ending::Failed(why),
        task = tasks.panicked() => Ending::Failed(format!("the task {task:?} panicked")),
        task = peer_port.panicked() => Ending::Failed(format!("the task {task:?} panicked")),
        task = operator.broker.streams.panicked() => Ending::Failed(format!("the task {task:?} panicked")),
    }
}

/// A listener for clients.
type ClientPort = (ListenerId, TcpListener);

/// Accepts clients on all listeners, with common limits.
async fn accept(clients: &[ClientPort], frontend: &Arc<Frontend>, tasks: &Tasks) {
    // A node that only votes has no such listener, and must run all the same.
    if clients.is_empty() {
        return frontend.broker.draining().await;
    }
    if frontend.awaits_restore(&frontend.broker.metadata()) {
        info!("clients wait for walrusctl cluster restore");
        drop(
            frontend
                .broker
                .raft
                .watch()
                .wait_for(|metadata| !frontend.awaits_restore(metadata))
                .await,
        );
    }
    let admission = listener::Admission::new(Arc::clone(&frontend.broker.config.live));
    join_all(clients.iter().map(|port| connection::accept(port, &admission, frontend, tasks)))
        .await;
}

/// Waits until a disk or the metadata has failed.
async fn failure(broker: &Broker) -> Ending {
    loop {
        if let Some(why) = log_failure(broker) {
            return Ending::Failed(why);
        }
        match broker.history.halt() {
            Some(Halt::Restart(why)) => return Ending::Disks(why),
            Some(Halt::Failed(why)) => return Ending::Failed(why),
            Some(Halt::Twin(twin)) => {
                return Ending::Failed(format!("{twin} runs with a copy of this data directory"));
            }
            None => {}
        }
        if let Some(why) = broker.disks.restart_reason() {
            return Ending::Disks(why);
        }
        tokio::time::sleep(FAILURE_LOOK).await;
    }
}

/// Why the log on the first disk or the metadata log has failed, if one has.
fn log_failure(broker: &Broker) -> Option<String> {
    if let Some(why) = broker.store.first().failed() {
        return Some(format!("the log failed: {why}"));
    }
    let why = broker.raft.fatal().borrow().clone()?;
    Some(format!("the metadata log failed: {why}"))
}

/// Writes the last bytes of the log and marks the stop as clean, unless a log has failed during it.
async fn close(
    operator: Arc<Operator>,
    mut data_dir: DataDir,
    health: &Health,
    ended: Ended,
) -> Result<Ended> {
    operator.frontend.text_cursors.commit(&operator.frontend).await;
    if let Err(why) = operator.broker.time.save(0, operator.broker.metadata().features()) {
        warn!(%why, "cannot save the time, which the next start compares with the clock");
    }
    // This comes before the shutdown of Raft, which must not be taken for a failure. A node that
    // restarts needs no such check, because it opens both logs again.
    if ended == Ended::Asked
        && let Some(why) = log_failure(&operator.broker)
    {
        report_failure(health, &why);
        return Err(anyhow::anyhow!("{why}"));
    }
    operator.broker.history.close().await;
    // Also if a request still uses the node: a fenced one opens both logs again in this process.
    operator.broker.raft.shutdown().await;
    close_store(Arc::clone(&operator.broker.disks)).await?;
    data_dir.mark_clean()?;
    info!("stopped");
    Ok(ended)
}
