//! A real node on a simulated machine, with a supervisor that starts it again, as systemd does.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    path::Path,
    rc::Rc,
    sync::{Arc, Weak},
    time::Duration,
};

use anyhow::Context as _;
use clap::Parser as _;
use parking_lot::Mutex;
use tokio::{
    runtime::Handle,
    sync::oneshot,
    task::spawn_local,
    time::{sleep, timeout},
};
use walrus_admin_api::Endpoint;
use walrus_config::{Args, Config};
use walrus_machines::{Machine, Process};
use walrus_operator::Operator;
use walrus_types::NodeId;

use crate::{first_failure::FirstFailure, outcome::Rule, scenario::ClusterPlan};

/// The mount point of the drive with the data directory.
pub(crate) const DATA: &str = "/data";
pub(crate) const DRIVE_BYTES: u64 = 16 << 30;
pub(crate) const CLIENT_PORT: u16 = 9091;
pub(crate) const PEER_PORT: u16 = 6001;
pub(crate) const ADMIN_PORT: u16 = 7071;

const SETTINGS_FILE: &str = "/walrus.yaml";
const SUPERVISE_EVERY: Duration = Duration::from_millis(100);
/// The pause before a node that has failed is started again.
const RESTART_AFTER: Duration = Duration::from_secs(1);
/// A node that does not let the simulation look at it within this time is paused or hangs.
const INSPECT_MAX: Duration = Duration::from_secs(5);

pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) machine: Machine,
    pub(crate) rack: Option<String>,
    /// The flags of its next start that name other nodes, such as `--peers`.
    pub(crate) flags: RefCell<Vec<String>>,
    plan: ClusterPlan,
    life: RefCell<Option<Life>>,
    last_error: RefCell<Option<String>>,
    /// Why it was unproven at a start, if it ever was. Its processes write this.
    doubt: Arc<Mutex<Option<String>>>,
    is_retired: Cell<bool>,
    holds: Rc<()>,
    pauses: Cell<u32>,
    excuses: Rc<()>,
}

/// One process of a node.
#[derive(Clone)]
struct Life {
    process: Process,
    inside: Arc<Mutex<Inside>>,
}

/// What a process shows to the simulation.
#[derive(Default)]
struct Inside {
    operator: Option<(Handle, Weak<Operator>)>,
    error: Option<String>,
}

/// Has its effect on a node until it is dropped. Faults overlap, so a node may have several.
#[must_use]
pub(crate) struct Guard {
    _counted: Rc<()>,
}

/// Keeps a node paused until it is dropped.
#[must_use]
pub(crate) struct Paused(Rc<Node>);

impl Node {
    /// A node with an empty data drive, which runs as soon as nothing holds it down.
    pub(crate) fn new(
        id: NodeId,
        machine: Machine,
        plan: ClusterPlan,
        flags: Vec<String>,
        failure: FirstFailure,
    ) -> Rc<Self> {
        machine.mount(Path::new("/"), DRIVE_BYTES);
        machine.mount(Path::new(DATA), DRIVE_BYTES);
        let node = Rc::new(Self {
            id,
            machine,
            rack: plan.rack_of(id),
            flags: RefCell::new(flags),
            plan,
            life: RefCell::default(),
            last_error: RefCell::default(),
            doubt: Arc::default(),
            is_retired: Cell::new(false),
            holds: Rc::default(),
            pauses: Cell::new(0),
            excuses: Rc::default(),
        });
        spawn_local(Rc::clone(&node).supervise(failure));
        node
    }

    pub(crate) fn name(&self) -> &str {
        self.machine.name()
    }

    pub(crate) fn endpoint(&self, port: u16) -> Endpoint {
        format!("{}:{port}", self.machine.address()).parse().expect("an address is an endpoint")
    }

    /// Its process, unless that has ended.
    pub(crate) fn process(&self) -> Option<Process> {
        let life = self.life.borrow().clone()?;
        if life.process.exit_status().is_some() { None } else { Some(life.process) }
    }

    /// Whether it has a process that is not paused.
    pub(crate) fn is_running(&self) -> bool {
        self.process().is_some() && self.pauses.get() == 0
    }

    /// The error with which its last process has ended.
    pub(crate) fn last_error(&self) -> Option<String> {
        self.last_error.borrow().clone()
    }

    pub(crate) fn doubt(&self) -> Option<String> {
        self.doubt.lock().clone()
    }

    pub(crate) fn is_retired(&self) -> bool {
        self.is_retired.get()
    }

    /// The supervisor does not start the node while the guard exists.
    pub(crate) fn hold_down(&self) -> Guard {
        Guard { _counted: Rc::clone(&self.holds) }
    }

    /// The node may end with an error while the guard exists, because its disk fails or it is removed.
    pub(crate) fn excuse(&self) -> Guard {
        Guard { _counted: Rc::clone(&self.excuses) }
    }

    /// `kill -9`. The node stays down while the guard exists.
    pub(crate) fn kill(&self) -> Guard {
        if let Some(process) = self.process() {
            process.kill();
        }
        self.hold_down()
    }

    /// Cuts the power of its machine, which stays off while the guard exists.
    pub(crate) fn cut_power(&self) -> Guard {
        self.machine.cut_power();
        self.hold_down()
    }

    /// Sends SIGTERM, and waits for the end. The node stays down while the guard exists.
    pub(crate) async fn stop(&self) -> Guard {
        let held = self.hold_down();
        if let Some(process) = self.process() {
            process.terminate();
            process.ended().await;
        }
        held
    }

    pub(crate) fn pause(self: &Rc<Self>) -> Paused {
        self.pauses.set(self.pauses.get() + 1);
        if let Some(process) = self.process() {
            process.pause();
        }
        Paused(Rc::clone(self))
    }

    /// Kills the node for good. Its drives stay as they are.
    pub(crate) fn retire(&self) {
        self.is_retired.set(true);
        drop(self.kill());
    }

    /// Runs `look` as a task of the node itself, so that it waits for the node's locks and disks like
    /// any other. `None` means that the node does not serve now, or has ended meanwhile.
    pub(crate) async fn inspect<T, Look>(
        &self,
        look: impl FnOnce(Arc<Operator>) -> Look + Send + 'static,
    ) -> Option<T>
    where
        T: Send + 'static,
        Look: Future<Output = T> + Send,
    {
        if !self.is_running() {
            return None;
        }
        let life = self.life.borrow().clone()?;
        let (runtime, operator) = life.inside.lock().operator.clone()?;
        let (sender, seen) = oneshot::channel();
        runtime.spawn(async move {
            if let Some(operator) = operator.upgrade() {
                // The simulation may have stopped waiting.
                let _sent = sender.send(look(operator).await);
            }
        });
        timeout(INSPECT_MAX, seen).await.ok()?.ok()
    }

    /// Runs a command on its machine with the node's settings, as `walrusd recover` does.
    pub(crate) async fn run_tool<T: Send + 'static>(
        &self,
        tool: impl FnOnce(Config) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let launch = self.launch();
        let (sender, mut result) = oneshot::channel();
        let process = self.machine.start(move || {
            let _sent = sender.send(launch.config().and_then(tool));
            0
        });
        process.ended().await;
        result.try_recv().context("the command was killed")?
    }

    async fn supervise(self: Rc<Self>, failure: FirstFailure) {
        while !self.is_retired() {
            if Rc::strong_count(&self.holds) > 1 || self.pauses.get() > 0 {
                sleep(SUPERVISE_EVERY).await;
                continue;
            }
            let life = self.start();
            life.process.ended().await;
            let error = life.inside.lock().error.take();
            self.last_error.replace(error.clone());
            let Some(error) = error else { continue };
            if Rc::strong_count(&self.excuses) == 1 {
                let what = format!("{} has ended: {error}", self.name());
                failure.report(Rule::NodesKeepRunning.broken(what));
            }
            sleep(RESTART_AFTER).await;
        }
    }

    fn start(&self) -> Life {
        let launch = self.launch();
        let inside = Arc::new(Mutex::new(Inside::default()));
        let shown = Arc::clone(&inside);
        let process = self.machine.start(move || {
            let Err(error) = launch.serve(Arc::clone(&shown)) else { return 0 };
            tracing::error!("the process ends: {error:#}");
            shown.lock().error = Some(format!("{error:#}"));
            1
        });
        let life = Life { process, inside };
        self.life.replace(Some(life.clone()));
        life
    }

    fn launch(&self) -> Launch {
        let address = self.machine.address().to_string();
        let id = self.id.0.to_string();
        let mut arguments = vec!["walrusd", "--config", SETTINGS_FILE, "--insecure"];
        arguments.extend(["--node-id", &id, "--data-dir", DATA]);
        for flag in ["--client-host", "--raft-host", "--admin-host"] {
            arguments.extend([flag, &address]);
        }
        if let Some(rack) = &self.rack {
            arguments.extend(["--rack", rack]);
        }
        let mut arguments: Vec<String> = arguments.into_iter().map(str::to_owned).collect();
        arguments.extend(self.flags.borrow().iter().cloned());
        Launch { arguments, plan: self.plan.clone(), doubt: Arc::clone(&self.doubt) }
    }
}

impl Drop for Paused {
    fn drop(&mut self) {
        let node = &self.0;
        node.pauses.set(node.pauses.get() - 1);
        if node.pauses.get() == 0
            && let Some(process) = node.process()
        {
            process.resume();
        }
    }
}

/// How a process of a node is started. Its methods run in that process.
struct Launch {
    arguments: Vec<String>,
    plan: ClusterPlan,
    doubt: Arc<Mutex<Option<String>>>,
}

impl Launch {
    fn config(&self) -> anyhow::Result<Config> {
        walrus_host::fs::write(Path::new(SETTINGS_FILE), self.plan.settings_file()?)?;
        let flags = Args::try_parse_from(&self.arguments)?.flags;
        let mut config = Config::load(&flags, &BTreeMap::new())?;
        // This is below the least value of the setting, so that the ring wraps within a run.
        config.storage.wal_ring_bytes = self.plan.wal_ring_kib << 10;
        config.metadata_ring_bytes = self.plan.metadata_ring_kib.map(|kib| kib << 10);
        Ok(config)
    }

    fn serve(&self, inside: Arc<Mutex<Inside>>) -> anyhow::Result<()> {
        let config = Arc::new(self.config()?);
        let runtime = walrus_host::runtime().worker_threads(self.plan.workers).build()?;
        let noted = Arc::clone(&self.doubt);
        let show = move |operator: &Arc<Operator>| {
            // A node that gets a doubt restarts, so none escapes this.
            let doubt = operator.broker.history.doubt();
            if doubt.is_any() {
                *noted.lock() = Some(doubt.why);
            }
            inside.lock().operator = Some((Handle::current(), Arc::downgrade(operator)));
        };
        let ended = runtime.block_on(walrusd::server::live(config, show));
        runtime.shutdown_background();
        ended
    }
}
