//! One `walrusd` as a child process.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io,
    net::{Ipv4Addr, SocketAddr, TcpListener},
    ops::Range,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    sync::atomic::{AtomicBool, AtomicU32, Ordering},
};

use anyhow::{Context as _, Result, bail, ensure};
use walrus_load::client::Cluster;
use walrus_testing::{
    http::AdminPort,
    process::{self, Outcome},
    wait::eventually,
};

use crate::{NodeSettings, command, lab::Host};

/// Lines of a node's log that a failed test shows.
const LAST_LINES: usize = 30;

/// Where a node listens, the same over its restarts.
#[derive(Debug, Clone, Copy)]
pub struct Addresses {
    /// For clients.
    pub client: SocketAddr,
    /// For other nodes.
    pub peer: SocketAddr,
    /// For operators.
    pub admin: SocketAddr,
}

impl Addresses {
    /// Loopback addresses for so many nodes, all free now and all different: they are taken
    /// together.
    ///
    /// # Errors
    /// When there are none left.
    pub fn free(nodes: usize) -> Result<Vec<Self>> {
        let taken: Vec<TcpListener> = (0..3 * nodes).map(|_| listener()).collect::<Result<_>>()?;
        let addresses = taken.iter().map(TcpListener::local_addr);
        let addresses: Vec<SocketAddr> = addresses.collect::<io::Result<_>>()?;
        let of_node = |three: &[SocketAddr]| match three {
            [client, peer, admin] => Self { client: *client, peer: *peer, admin: *admin },
            _ => unreachable!("three for each node"),
        };
        Ok(addresses.chunks(3).map(of_node).collect())
    }
}

/// Ports of nodes. The system gives others, from 32768 on, to whoever connects: a client of another
/// test would have one between the look at it and the node's own start, or while a node is down.
const PORTS: Range<u16> = 10_240..32_000;

/// A listener at a port that nobody else of this process was given before the others ran out.
fn listener() -> Result<TcpListener> {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let count = u32::from(PORTS.end - PORTS.start);
    // Programs that run side by side begin at different places.
    let begin = std::process::id().wrapping_mul(331) % count;
    for _ in 0..count {
        let at = (begin + NEXT.fetch_add(1, Ordering::Relaxed) % count) % count;
        let port = PORTS.start + u16::try_from(at)?;

        match TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
            Ok(listener) => return Ok(listener),
            Err(why) if why.kind() == io::ErrorKind::AddrInUse => {}
            Err(why) => return Err(why.into()),
        }
    }
    bail!("no port of {PORTS:?} is free")
}

/// A node's process, its data directory and its ports. The ports stay the same over restarts. Its log
/// and its settings file lie beside the data directory.
#[derive(Debug)]
pub struct Node {
    id: i32,
    data_dir: PathBuf,
    settings: NodeSettings,
    addresses: Addresses,
    /// The machine that it runs on; `None` is this one.
    host: Option<Host>,
    child: Option<Child>,
    /// Whether it was stopped where it is.
    frozen: AtomicBool,
    /// What its earlier processes had counted when they were ended.
    counted: BTreeMap<String, u64>,
}

impl Node {
    /// Starts a node and waits until it is ready.
    ///
    /// # Errors
    /// When it cannot be built or started, or is not ready in time; its log is in the error.
    pub fn start(data_dir: &Path, settings: NodeSettings) -> Result<Self> {
        let addresses = Addresses::free(1)?.remove(0);
        let mut node = Self::new(1, data_dir, addresses, settings);
        node.restart()?;
        Ok(node)
    }

    /// A node that does not run yet.
    pub fn new(id: i32, data_dir: &Path, addresses: Addresses, settings: NodeSettings) -> Self {
        Self {
            id,
            data_dir: data_dir.into(),
            settings,
            addresses,
            host: None,
            child: None,
            frozen: AtomicBool::new(false),
            counted: BTreeMap::new(),
        }
    }

    /// The same on a machine of a lab.
    #[must_use]
    pub fn on(mut self, host: Host) -> Self {
        self.host = Some(host);
        self
    }

    /// Its number.
    pub fn id(&self) -> i32 {
        self.id
    }

    /// Is started with these settings from now on.
    pub fn configure(&mut self, settings: NodeSettings) {
        self.settings = settings;
    }

    /// Is started as that `walrusd` from now on; `None` is the one of this checkout.
    pub fn becomes(&mut self, walrusd: Option<PathBuf>) {
        self.settings = self.settings.clone().walrusd(walrusd);
    }

    /// Changes these settings in its file at once, as an operator does with an editor.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn edit_settings(&mut self, yaml: &str) -> Result<()> {
        self.settings = self.settings.clone().yaml(yaml);
        self.write_settings()
    }

    fn write_settings(&self) -> Result<()> {
        Ok(fs::write(self.settings_path(), self.settings.file()?)?)
    }

    /// Starts the process, the first time or again, on the same directory and ports.
    ///
    /// # Errors
    /// As [`Node::start`].
    pub fn restart(&mut self) -> Result<()> {
        self.spawn()?;
        self.wait_ready()
    }

    /// Starts the process and waits for nothing.
    ///
    /// # Errors
    /// When it runs, or cannot be built or started.
    pub fn spawn(&mut self) -> Result<()> {
        if self.child.is_some() {
            bail!("the node is running");
        }
        let Addresses { client, peer, admin } = self.addresses;
        let log = File::options().create(true).append(true).open(self.log_path())?;
        self.write_settings()?;
        let words = self.settings.program_words()?;
        let (first, words) = words.split_first().context("a command has a program")?;
        let mut command = match &self.host {
            Some(host) => host.command(first),
            None => Command::new(first),
        };
        let child = command
            .args(words)
            .args(["--node-id", &self.id.to_string()])
            .arg("--data-dir")
            .arg(&self.data_dir)
            .args(listening("client", client))
            .args(listening("raft", peer))
            .args(listening("admin", admin))
            .arg("--config")
            .arg(self.settings_path())
            .args(self.settings.flags())
            .env("NO_PROXY", "*")
            .envs(self.settings.variables().iter().cloned())
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("walrusd did not start")?;
        self.child = Some(child);
        Ok(())
    }

    /// Waits until it serves.
    ///
    /// # Errors
    /// When it ends or does not serve in time; its log is in the error.
    pub fn wait_ready(&mut self) -> Result<()> {
        let admin = self.admin();
        let child = self.child()?;
        let waited = eventually("a node that serves", || {
            if let Some(status) = child.try_wait()? {
                return Ok(Some(status));
            }
            let probe = admin.get("/readyz")?;
            ensure!(probe.status == 200, "{}", probe.body);
            Ok(None)
        });
        if let Some(status) = waited.with_context(|| self.log())? {
            self.child = None;
            bail!("walrusd ended with {status}:\n{}", self.log());
        }
        Ok(())
    }

    fn child(&mut self) -> Result<&mut Child> {
        self.child.as_mut().context("the node is not running")
    }

    /// Its process id.
    ///
    /// # Errors
    /// When it is not running.
    pub fn pid(&self) -> Result<u32> {
        Ok(self.child.as_ref().context("the node is not running")?.id())
    }

    /// Ends the process as a crash would.
    ///
    /// # Errors
    /// When it was not running.
    pub fn kill(&mut self) -> Result<()> {
        self.keep_counts();
        let child = self.child()?;
        child.kill()?;
        child.wait()?;
        self.child = None;
        Ok(())
    }

    /// Asks the process to end (SIGTERM) and waits for it.
    ///
    /// # Errors
    /// When it does not end.
    pub fn terminate(&mut self) -> Result<ExitStatus> {
        self.keep_counts();
        self.signal("TERM")?;
        self.ended()
    }

    /// Stops the process where it is (SIGSTOP): it does nothing, and nobody is told.
    ///
    /// # Errors
    /// When it is not running.
    pub fn freeze(&self) -> Result<()> {
        self.frozen.store(true, Ordering::Relaxed);
        self.signal("STOP")?;
        // Its other threads continue until the first one has received the signal: on a busy machine for
        // long enough to acknowledge a batch.
        let status = format!("/proc/{}/status", self.pid()?);
        eventually("a stopped process", || {
            let status = fs::read_to_string(&status)?;
            ensure!(status.to_lowercase().contains("state:\tt"), "{status}");
            Ok(())
        })
    }

    /// Lets a frozen process continue (SIGCONT).
    ///
    /// # Errors
    /// When it is not running.
    pub fn thaw(&self) -> Result<()> {
        self.signal("CONT")?;
        self.frozen.store(false, Ordering::Relaxed);
        Ok(())
    }

    /// Sends the process a signal, like `HUP`.
    ///
    /// # Errors
    /// When it is not running.
    pub fn signal(&self, signal: &str) -> Result<()> {
        process::signal(self.pid()?, signal)
    }

    /// Whether the process was started and has not been ended by the test.
    pub fn is_running(&self) -> bool {
        self.child.is_some()
    }

    /// Waits until the process has ended by itself.
    ///
    /// # Errors
    /// When it does not end.
    pub fn ended(&mut self) -> Result<ExitStatus> {
        let status = process::ended(self.child()?).with_context(|| self.log())?;
        self.child = None;
        Ok(status)
    }

    /// For Kafka clients: host:port.
    pub fn bootstrap(&self) -> String {
        self.addresses.client.to_string()
    }

    /// For the load program.
    pub fn cluster(&self) -> Cluster {
        Cluster::at(self.bootstrap())
    }

    /// Where clients connect.
    pub fn client_address(&self) -> SocketAddr {
        self.addresses.client
    }

    /// Where other nodes connect.
    pub fn peer_address(&self) -> SocketAddr {
        self.addresses.peer
    }

    /// Where operators connect.
    pub fn admin_address(&self) -> SocketAddr {
        self.addresses.admin
    }

    /// Its directory.
    pub fn data_dir(&self) -> &Path {
        &self.data_dir
    }

    /// A client of its admin port.
    pub fn admin(&self) -> AdminPort {
        AdminPort(self.addresses.admin)
    }

    /// Runs `walrusctl` against it.
    ///
    /// # Errors
    /// When that program does not start.
    pub fn ctl(&self, words: &[&str]) -> Result<Outcome> {
        let endpoint = self.addresses.admin.to_string();
        process::run(command("walrusctl")?.args(["--endpoint", &endpoint]).args(words))
    }

    /// One of the numbers that it tells to Prometheus, without labels.
    ///
    /// # Errors
    /// When it does not answer, or has no such number.
    pub fn metric(&self, name: &str) -> Result<u64> {
        let page = self.admin().get("/metrics")?.body;
        let line = page.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        let number = line.with_context(|| format!("node {} tells no {name}", self.id))?;
        number.trim().parse().with_context(|| format!("{name} {number}"))
    }

    /// A counter, with what its earlier processes had counted.
    ///
    /// # Errors
    /// As [`Node::metric`].
    pub fn counted(&self, name: &str) -> Result<u64> {
        Ok(self.metric(name)? + self.counted.get(name).copied().unwrap_or(0))
    }

    /// Keeps what a process has counted that is about to end.
    fn keep_counts(&mut self) {
        if self.frozen.swap(false, Ordering::Relaxed) {
            return;
        }
        let Ok(metrics) = self.admin().get("/metrics") else { return };
        for line in metrics.body.lines() {
            if let Some((name, number)) = line.split_once(' ')
                && name.ends_with("_total")
                && let Ok(number) = number.trim().parse::<u64>()
            {
                *self.counted.entry(name.to_owned()).or_default() += number;
            }
        }
    }

    /// What it has logged.
    pub fn log(&self) -> String {
        fs::read_to_string(self.log_path()).unwrap_or_default()
    }

    /// The last lines that it has logged, for whoever wonders why a test failed.
    pub fn last_words(&self) -> String {
        let log = self.log();
        let lines: Vec<&str> = log.lines().collect();
        let last = lines[lines.len().saturating_sub(LAST_LINES)..].join("\n");
        format!("-- node {}:\n{last}\n", self.id)
    }

    fn settings_path(&self) -> PathBuf {
        self.data_dir.with_extension("yaml")
    }

    fn log_path(&self) -> PathBuf {
        self.data_dir.with_extension("log")
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // Benchmarks run on the main thread, and nothing hides their output.
        if std::thread::current().name() != Some("main") {
            println!("{}", self.last_words());
        }
        if let Some(mut child) = self.child.take() {
            // It may have ended by itself; either way it is gone after this.
            drop(child.kill());
            drop(child.wait());
        }
    }
}

/// The flags of a port.
fn listening(port: &str, at: SocketAddr) -> [String; 4] {
    let host = at.ip().to_string();
    let number = at.port().to_string();
    [format!("--{port}-host"), host, format!("--{port}-port"), number]
}
