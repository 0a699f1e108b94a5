//! One `walrusd` on this machine.

use std::{
    fs::File,
    os::unix::process::{CommandExt as _, ExitStatusExt as _},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    sync::PoisonError,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, kill_process};
use tokio::time::sleep;
use walrus_admin_api::{
    Endpoint,
    cluster::{ProcessState, SelfStatus},
};
use walrus_admin_client::{Client, Credentials};
use walrus_types::NodeId;

use super::{ports::Addresses, settings::SettingsFiles};
use crate::{error::Error, net::Pids};

/// Time limit for a node to start or end, long enough for a busy machine.
const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_EVERY: Duration = Duration::from_millis(10);
/// Lines of a node's log that an error shows.
const LAST_LINES: usize = 12;

/// How to start a node.
#[derive(Debug, Clone)]
pub struct Setup {
    pub id: NodeId,
    pub addresses: Addresses,
    /// `walrusd`.
    pub program: PathBuf,
    pub data_dir: PathBuf,
    /// Its log file, to which restarted processes append.
    pub log: PathBuf,
    pub flags: Vec<String>,
    /// `None` for a node with the default settings.
    pub settings: Option<SettingsFiles>,
    /// Process IDs of all nodes.
    pub pids: Pids,
    /// The login for its admin port.
    pub credentials: Credentials,
}

impl Setup {
    /// The program, with its settings file and its flags.
    pub(crate) fn command(&self) -> Command {
        let mut command = crate::programs::without_settings(&self.program);
        if let Some(files) = &self.settings {
            command.arg("--config").arg(files.of(&self.program));
        }
        command.args(&self.flags);
        command
    }
}

/// A node, and its process while it runs.
#[derive(Debug)]
pub struct Node {
    /// For the next start.
    pub setup: Setup,
    /// In bytes, for the next start.
    pub memory_limit: Option<u64>,
    child: Option<Child>,
}

/// Describes how a process ended.
pub fn how(status: ExitStatus) -> String {
    match (status.signal(), status.code()) {
        (Some(signal), _) => format!("signal {signal}"),
        (None, Some(code)) => format!("status {code}"),
        (None, None) => status.to_string(),
    }
}

impl Node {
    /// A node that is not started yet.
    pub const fn new(setup: Setup) -> Self {
        Self { setup, memory_limit: None, child: None }
    }

    /// Starts the process, and does not wait until it is ready.
    ///
    /// # Errors
    /// The program cannot be started.
    pub fn spawn(&mut self) -> Result<(), Error> {
        let Setup { id, addresses: Addresses { client, peer, admin }, .. } = &self.setup;
        let what = format!("cannot start {id}");
        let failed = |why: std::io::Error| Error::failed(&what, why);
        let log =
            File::options().create(true).append(true).open(&self.setup.log).map_err(failed)?;
        let mut command = self.setup.command();
        command.args(["--node-id", &id.0.to_string()]).arg("--data-dir").arg(&self.setup.data_dir);
        for (port, at) in [("client", client), ("raft", peer), ("admin", admin)] {
            command.args([format!("--{port}-host"), at.ip().to_string()]);
            command.args([format!("--{port}-port"), at.port().to_string()]);
        }
        if let Some(bytes) = self.memory_limit {
            command.env("WALRUS_MEMORY_LIMIT_BYTES", bytes.to_string());
        }
        command.stdin(Stdio::null());
        command.stdout(log.try_clone().map_err(failed)?).stderr(log);
        // Ctrl+C at a terminal must only reach the runner.
        let child = command.process_group(0).spawn().map_err(failed)?;
        let mut pids = self.setup.pids.lock().unwrap_or_else(PoisonError::into_inner);
        pids.insert(self.setup.id, child.id());
        drop(pids);
        self.child = Some(child);
        Ok(())
    }

    /// Waits until the node is ready.
    ///
    /// # Errors
    /// It ends, or is not ready in time.
    pub async fn ready(&mut self) -> Result<(), Error> {
        let id = self.setup.id;
        let admin = self.admin();
        let client = Client::new(vec![admin.clone()], Duration::from_secs(2))
            .with_credentials(self.setup.credentials.clone());
        let began = Instant::now();
        while began.elapsed() < TIMEOUT {
            if let Some(status) = self.has_ended() {
                let why = format!("it ended with {}\n{}", how(status), self.last_log_lines());
                return Err(Error::failed(format_args!("{id} did not start"), why));
            }
            let status = client.get_at::<SelfStatus>(&admin, "/v1/self").await;
            if status.is_ok_and(|status| status.state == ProcessState::Ready) {
                return Ok(());
            }
            sleep(POLL_EVERY).await;
        }
        let why = format!("not ready after {TIMEOUT:?}\n{}", self.last_log_lines());
        Err(Error::failed(format_args!("{id} did not start"), why))
    }

    /// Its admin port.
    pub fn admin(&self) -> Endpoint {
        let at = self.setup.addresses.admin.to_string();
        at.parse().expect("a socket address is an endpoint")
    }

    /// Its process ID while it runs.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// How the process ended, if it has since the last call.
    pub fn has_ended(&mut self) -> Option<ExitStatus> {
        let status = self.child.as_mut()?.try_wait().ok().flatten()?;
        self.child = None;
        Some(status)
    }

    ///
    /// # Errors
    /// The process is not running.
    pub fn signal(&self, signal: Signal) -> Result<(), Error> {
        let id = self.setup.id;
        let not = |why: &str| Error::failed(format_args!("cannot send a signal to {id}"), why);
        let pid = self.pid().and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?));
        let pid = pid.ok_or_else(|| not("its process is not running"))?;
        kill_process(pid, signal).map_err(|why| not(&why.to_string()))
    }

    /// Waits until the process has ended.
    ///
    /// # Errors
    /// It does not end in time.
    pub async fn ended(&mut self) -> Result<ExitStatus, Error> {
        let began = Instant::now();
        while began.elapsed() < TIMEOUT {
            if let Some(status) = self.has_ended() {
                return Ok(status);
            }
            sleep(POLL_EVERY).await;
        }
        let what = format!("{} does not stop", self.setup.id);
        Err(Error::failed(what, format_args!("still running after {TIMEOUT:?}")))
    }

    /// Whether the process is stopped by SIGSTOP.
    pub fn is_stopped(&self) -> bool {
        self.stat().is_some_and(|stat| stat.starts_with('T'))
    }

    /// The CPU time that the process has used.
    pub fn cpu_time(&self) -> Option<Duration> {
        const USER_TIME_FIELD: usize = 11;
        let stat = self.stat()?;
        let mut fields = stat.split(' ').skip(USER_TIME_FIELD);
        let user_ticks: u64 = fields.next()?.parse().ok()?;
        let system_ticks: u64 = fields.next()?.parse().ok()?;
        let ticks_per_second = rustix::param::clock_ticks_per_second();
        Some(Duration::from_millis((user_ticks + system_ticks) * 1_000 / ticks_per_second))
    }

    /// The memory of the process that the kernel cannot take back.
    pub fn anonymous_bytes(&self) -> Option<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid()?)).ok()?;
        let size = status.lines().find_map(|line| line.strip_prefix("RssAnon:"))?;
        let kib: u64 = size.split_whitespace().next()?.parse().ok()?;
        Some(kib << 10)
    }

    /// The fields of `/proc/PID/stat` after the name, which may contain any character.
    fn stat(&self) -> Option<String> {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.pid()?)).ok()?;
        stat.rsplit_once(") ").map(|(_, fields)| fields.to_owned())
    }

    /// The last lines of its log.
    pub fn last_log_lines(&self) -> String {
        last_lines(&self.setup.log, LAST_LINES)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            // Fails if it has already ended.
            drop(child.kill());
            drop(child.wait());
        }
    }
}

/// The end of a text file, with its path.
pub fn last_lines(path: &Path, count: usize) -> String {
    use std::io::{Read as _, Seek as _, SeekFrom};
    const BYTES_MAX: u64 = 8 << 10;
    let mut text = Vec::new();
    let read = File::open(path).and_then(|mut file| {
        let length = file.seek(SeekFrom::End(0))?;
        file.seek(SeekFrom::Start(length.saturating_sub(BYTES_MAX)))?;
        file.take(BYTES_MAX).read_to_end(&mut text)
    });
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<&str> = text.lines().collect();
    let last = lines[lines.len().saturating_sub(count)..].join("\n  ");
    match read {
        Ok(_) => format!("the end of {}:\n  {last}", path.display()),
        Err(why) => format!("cannot read {}: {why}", path.display()),
    }
}
