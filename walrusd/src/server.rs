//! Starts, runs and stops a node.
//!
//! The start locks the data directory first, so that a second process reports which node uses it.
//! Then it opens the admin port, so that the start can be observed, and the peer port, because
//! nodes that create a cluster wait for each other. `startup.rs` finds the cluster and opens
//! metadata and log, `assembly.rs` creates the other parts, `running.rs` serves and stops. Clients
//! are served last. A stop is the reverse: no new requests, the remaining responses, the last bytes
//! of the log, the mark of a clean stop. Requests of other nodes are answered until the end.

use std::{
    ops::ControlFlow,
    sync::Arc,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use tokio::runtime::{Handle, Runtime};
use tracing::{error, info, warn};
use walrus_broker::{
    clock::{Clock, Timekeeper},
    counters::Metrics,
    peer::PeerIdentity,
    runtimes::Runtimes,
    tasks::Tasks,
};
use walrus_config::{Config, PeerTrust};
use walrus_frontend::login::{Gate, Provider};
use walrus_host::process;
use walrus_metadata::FeatureLevel;
use walrus_operator::{Operator, certificates::Certificates};
use walrus_types::planted;

use crate::{
    admin::{AdminServer, Health, Hooks, Policy},
    assembly::{Process, assemble, gates},
    banner,
    data_dir::DataDir,
    dev, exposure, founding, key_set,
    listeners::Listeners,
    logging, lost_identity,
    notify::Systemd,
    reload::Reloader,
    running::Running,
    shutdown::Signals,
    startup::{Opened, PeerPort, Registration, Startup},
};

/// The time limit for closing the admin port.
const ADMIN_STOP: Duration = Duration::from_secs(1);
/// The time limit for blocked threads when the process ends.
const BLOCKED_MAX: Duration = Duration::from_secs(1);
/// How long the admin port stays open after a failed bootstrap, so that the operator can read the
/// reason.
const TELL_WHY: Duration = Duration::from_secs(2);
/// With a second thread, a probe of liveness need not wait for one long question.
const OPERATOR_THREADS: usize = 2;

/// Runs the node until it is stopped.
///
/// # Errors
/// The node could not start, or its log or metadata failed.
pub fn run(config: Config) -> Result<()> {
    logging::start(&config.log)?;
    for warning in &config.warnings {
        warn!("{warning}");
    }
    if let Some((bug, what)) = planted::of_node()? {
        warn!(bug, "this node has a bug planted for tests and may lose or repeat records: {what}");
    }
    let files_max = process::raise_open_files();
    let wanted =
        u64::from(config.client.connections_max) + 3 * u64::from(config.storage.open_files_max);
    if files_max.is_some_and(|max| max < wanted + 64) {
        warn!(
            files_max,
            wanted, "the limit of open files (ulimit -n) is lower than the settings may need"
        );
    }
    let runtime = walrus_host::runtime().build()?;
    // The directory is removed when this function returns, after the runtime has ended.
    let (config, _temporary_dir) = runtime.block_on(async { dev::prepare(config) })?;
    let ended = runtime.block_on(live(Arc::new(config), |_operator| {}));
    // A read that hangs on a failing disk must not keep the process alive.
    runtime.shutdown_timeout(BLOCKED_MAX);
    ended
}

/// Runs the node until it is stopped. A node that the controller fenced must not write any more
/// with its broker epoch, so it restarts inside the process with a new one.
///
/// `observer` is called each time the node has been assembled, before it serves.
///
/// # Errors
/// As [`run`].
pub async fn live(
    config: Arc<Config>,
    observer: impl Fn(&Arc<Operator>) + Send + Sync + 'static,
) -> Result<()> {
    let mut begun = Instant::now();
    let control = OwnRuntime::start("walrus-control", 1)?;
    let operator = OwnRuntime::start("walrus-operator", OPERATOR_THREADS)?;
    let runtimes = Runtimes {
        control: control.handle(),
        operator: operator.handle(),
        data: Handle::current(),
    };
    let systemd = Systemd::from_env();
    tokio::spawn(systemd.clone().feed_watchdog());
    let certificates = Certificates::load(&config)?;
    let gates = gates(&config, certificates.as_ref())?;
    let provider = key_set::start(&config.oauth).await?;
    let reloader = Reloader::new(&config, systemd.clone(), certificates.clone(), &provider);
    let signals = Signals::install().and_then(|all| all.with_hangup(reloader));
    let mut signals = signals.context("cannot install signal handlers")?;
    let metrics = Metrics::default();
    exposure::warn_of(&config);
    if let Some(certificates) = certificates.clone() {
        tokio::spawn(certificates.follow());
    }
    let lasting = Lasting {
        config: &config,
        metrics: &metrics,
        certificates: certificates.as_ref(),
        gates: &gates,
        provider: &provider,
        systemd: &systemd,
        runtimes: &runtimes,
        observer: &observer,
    };
    while serve(lasting, begun, &mut signals).await? == Ended::Fenced {
        info!("restarting within the process, with a new broker epoch");
        begun = Instant::now();
    }
    Ok(())
}

/// Runs until it is dropped, which a task of another runtime may do.
struct OwnRuntime(Option<Runtime>);

impl OwnRuntime {
    fn start(name: &str, threads: usize) -> Result<Self> {
        let built = walrus_host::runtime().worker_threads(threads).thread_name(name).build();
        Ok(Self(Some(built.with_context(|| format!("cannot start the threads {name}"))?)))
    }

    fn handle(&self) -> Handle {
        self.0.as_ref().expect("only the drop takes it").handle().clone()
    }
}

impl Drop for OwnRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// Why the node ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ended {
    /// It was stopped.
    Asked,
    /// It has to restart with a new broker epoch.
    Fenced,
}

/// What outlasts a restart within the process.
#[derive(Clone, Copy)]
struct Lasting<'a> {
    config: &'a Arc<Config>,
    metrics: &'a Metrics,
    certificates: Option<&'a Certificates>,
    gates: &'a [Gate],
    provider: &'a Arc<Provider>,
    systemd: &'a Systemd,
    runtimes: &'a Runtimes,
    observer: &'a (dyn Fn(&Arc<Operator>) + Sync),
}

async fn serve(lasting: Lasting<'_>, begun: Instant, signals: &mut Signals) -> Result<Ended> {
    let Lasting { config, metrics, certificates, gates, provider, systemd, runtimes, observer } =
        lasting;
    if !config.cluster.expects_others() && !config.cluster.new {
        founding::check(&config.node.data_dir, config.node.id)?;
    }
    let mut data_dir = lost_identity::open_data_dir(config)?;
    let ports = Listeners::open(config).await?;
    log_start(config, &data_dir);
    let health = Health::new("reading the log").reported_to(systemd.clone());
    let tasks = Tasks::default();
    let admin = open_admin_port(lasting, &health, &tasks)?;
    if let Err(why) = data_dir.note_admin(banner::reachable(admin.address())) {
        warn!(%why, "health checks of containers will fail: cannot save the admin port");
    }

    let me = ports.peer(config);
    let addresses = ports.addresses(config, admin.address());
    let is_open = config.security.peer_trust == PeerTrust::Open;
    let peer_tls = if is_open { None } else { certificates.map(|all| Arc::clone(&all.peers)) };
    let peer_port = PeerPort::open(ports.peers, who(config, &data_dir), peer_tls, runtimes.clone());
    let clock = Clock::start();
    let time = Timekeeper::start(clock, data_dir.path());
    let mut startup = Startup::new(
        config,
        &mut data_dir,
        &peer_port,
        me,
        addresses,
        health.clone(),
        admin.bootstrap(),
    );
    let ended = match open(&mut startup, clock, signals).await {
        Ok(ControlFlow::Continue(opened)) => {
            let metrics = metrics.clone();
            let admin_port = admin.address().port();
            let process = Process {
                config,
                metrics,
                tasks: &tasks,
                admin_port,
                certificates,
                gates,
                provider,
            };
            let (operator, scheduled) = assemble(process, clock, time, opened, &peer_port);
            observer(&operator);
            let running = Running { operator, scheduled, data_dir, health, tasks, begun };
            running.serve(ports.clients, &peer_port, &admin, signals).await
        }
        Ok(ControlFlow::Break(ended)) => Ok(ended),
        Err(why) => {
            health.fail(format!("{why:#}"));
            if admin.bootstrap().was_chosen() {
                tell_why(&why, signals).await;
            }
            Err(why)
        }
    };
    peer_port.stop().await;
    admin.stop(ADMIN_STOP).await;
    ended
}

/// The registry's port stays on the runtime of the clients, because applications use it.
fn open_admin_port(lasting: Lasting<'_>, health: &Health, tasks: &Tasks) -> Result<AdminServer> {
    let Lasting { config, metrics, certificates, runtimes, .. } = lasting;
    let hooks = config.node.test_hooks.then(|| Hooks {
        tasks: tasks.clone(),
        disk_reserve_bytes: config.storage.disk_reserve_bytes,
    });
    let operator_runtime = runtimes.operator.enter();
    let mut admin = AdminServer::start(
        &config.admin,
        Policy::new(config),
        certificates.map(|all| Arc::clone(&all.server)),
        health.clone(),
        metrics.clone(),
        hooks,
    )?;
    admin.watch_for_hangs(runtimes.data.clone());
    drop(operator_runtime);
    Ok(admin.with_registry(config)?)
}

fn log_start(config: &Config, data_dir: &DataDir) {
    info!(
        version = env!("CARGO_PKG_VERSION"),
        node = %config.node.id,
        storage = %data_dir.identity().storage_id,
        broker_epoch = %data_dir.broker_epoch(),
        folder = %data_dir.path().display(),
        "starting"
    );
}

/// The identity that other nodes see. The cluster is added when it is known for certain.
fn who(config: &Config, data_dir: &DataDir) -> PeerIdentity {
    PeerIdentity {
        cluster: data_dir.identity().cluster_id,
        node: config.node.id,
        storage: data_dir.identity().storage_id,
        broker_epoch: data_dir.broker_epoch(),
        level: FeatureLevel::NEWEST,
    }
}

/// Opens the node, until it has joined its cluster. Ends early when the node is stopped.
async fn open(
    startup: &mut Startup<'_>,
    clock: Clock,
    signals: &mut Signals,
) -> Result<ControlFlow<Ended, Opened>> {
    let log_stop = |signal| info!(signal, "stop signal received during the start");
    let formed = tokio::select! {
        formed = startup.form() => formed?,
        signal = signals.next() => {
            log_stop(signal);
            return Ok(ControlFlow::Break(Ended::Asked));
        }
    };
    let opened = startup.open(formed).await?;
    let mut fatal = opened.raft.fatal();
    let taking_part = tokio::select! {
        part = startup.join_cluster(&opened, clock) => part.map(|part| match part {
            Registration::Done => None,
            Registration::NeedsNewEpoch => Some(Ended::Fenced),
        }),
        signal = signals.next() => {
            log_stop(signal);
            Ok(Some(Ended::Asked))
        }
        why = fatal.wait_for(Option::is_some) => {
            let why = why.ok().and_then(|why| why.clone());
            let why = why.as_deref().unwrap_or("it stopped");
            Err(anyhow::anyhow!("the metadata log failed: {why}"))
        }
    };
    let Some(ended) = taking_part? else { return Ok(ControlFlow::Continue(opened)) };
    opened.close().await?;
    startup.data_dir.mark_clean()?;
    Ok(ControlFlow::Break(ended))
}

/// Keeps the admin port open for a moment, so that the operator who chose the cluster can read the
/// error.
async fn tell_why(why: &anyhow::Error, signals: &mut Signals) {
    error!(why = format!("{why:#}"), "the node cannot join the cluster and stops");
    tokio::select! {
        () = tokio::time::sleep(TELL_WHY) => {}
        signal = signals.next() => info!(signal, "stop signal received"),
    }
}
