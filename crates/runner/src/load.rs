//! The clients of a run: one `walrus-load` for each workload.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{BufRead as _, BufReader, Read as _},
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Child, ChildStdout, Command, ExitStatus, Stdio},
    sync::Arc,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use tokio::time::sleep;
use walrus_client::Credentials;
use walrus_playbook::{run::RunEntry, spec::Workload};

use crate::{
    cluster::Cluster,
    error::Error,
    local::{how, last_lines},
    log::Log,
    login,
};

/// Longest line that is read from a client.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// Time limit for clients to end. They wait for the outcome of all records first.
const ENDS_MAX: Duration = Duration::from_secs(180);
/// Time limit for reading all records back.
const READ_BACK_MAX: Duration = Duration::from_secs(1_800);
const POLL_EVERY: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub struct Clients {
    program: PathBuf,
    bootstrap: String,
    login: Credentials,
    folder: PathBuf,
    log: Arc<Log>,
    running: BTreeMap<String, Client>,
    /// Clients started so far.
    started: u32,
}

#[derive(Debug)]
struct Client {
    child: Child,
    /// The file with its standard error.
    stderr_file: PathBuf,
    reader: Option<JoinHandle<()>>,
}

impl Drop for Client {
    fn drop(&mut self) {
        // Does nothing after `stopped`.
        drop(self.child.kill());
        drop(self.child.wait());
        if let Some(reader) = self.reader.take() {
            drop(reader.join());
        }
    }
}

impl Clients {
    /// Without any clients.
    ///
    /// # Errors
    /// The folder of the histories cannot be created.
    pub fn new(
        program: PathBuf,
        cluster: &Cluster,
        folder: &Path,
        log: Arc<Log>,
    ) -> Result<Self, Error> {
        for name in ["history", "clients"] {
            let made = std::fs::create_dir_all(folder.join(name));
            made.map_err(|why| Error::failed("cannot create the folder of the clients", why))?;
        }
        let (bootstrap, folder) = (cluster.bootstrap.join(","), folder.to_path_buf());
        let login = login::of(cluster.admin.as_ref());
        Ok(Self { program, bootstrap, login, folder, log, running: BTreeMap::new(), started: 0 })
    }

    /// Starts and stops workloads for the next phase.
    ///
    /// # Errors
    /// A client cannot be started, or failed.
    pub async fn enter(&mut self, phase: &str, workloads: &[Workload]) -> Result<(), Error> {
        for workload in workloads {
            let wanted = workload.phases.is_empty() || workload.phases.iter().any(|at| at == phase);
            match (wanted, self.running.contains_key(&workload.name)) {
                (true, false) => self.start(workload)?,
                (false, true) => {
                    if let Some(client) = self.running.remove(&workload.name) {
                        stopped(&workload.name, client, ENDS_MAX).await?;
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn start(&mut self, workload: &Workload) -> Result<(), Error> {
        self.started += 1;
        let name = file_name(&workload.name, self.started);
        let json = serde_json::to_string(workload).expect("a workload has only plain data");
        let mut command = Command::new(&self.program);
        command.args(["work", "-b", &self.bootstrap, "--workload", &json]);
        let client = self.spawn(command, &name, Stdio::piped())?;
        self.running.insert(workload.name.clone(), client);
        Ok(())
    }

    fn spawn(&self, mut command: Command, name: &str, input: Stdio) -> Result<Client, Error> {
        let failed = |why: std::io::Error| {
            let what = format!("cannot start {} for {name}", self.program.display());
            Error::failed(what, why)
        };
        let stderr_file = self.folder.join("clients").join(format!("{name}.log"));
        let history = self.folder.join("history").join(format!("{name}.jsonl"));
        command.args(["--origin-us", &self.log.origin_us().to_string()]);
        command.arg("--history").arg(history);
        login::pass_to(&mut command, &self.login);
        command.stdin(input).stdout(Stdio::piped());
        command.stderr(File::create(&stderr_file).map_err(failed)?);
        let mut child = command.process_group(0).spawn().map_err(failed)?;
        let (log, output) = (Arc::clone(&self.log), child.stdout.take());
        let reader = output.map(|output| thread::spawn(move || pass_on(output, &log)));
        Ok(Client { child, stderr_file, reader })
    }

    /// Checks that all clients still run.
    ///
    /// # Errors
    /// One has ended.
    pub fn check(&mut self) -> Result<(), Error> {
        for (name, client) in &mut self.running {
            if let Ok(Some(status)) = client.child.try_wait() {
                return Err(ended(name, client, status));
            }
        }
        Ok(())
    }

    /// Stops all clients, and waits until they know the outcomes of their records.
    ///
    /// # Errors
    /// A client failed.
    pub async fn stop(&mut self) -> Result<(), Error> {
        let mut running = std::mem::take(&mut self.running);
        // All stop sending at the same time, then each is waited for.
        for client in running.values_mut() {
            drop(client.child.stdin.take());
        }
        let mut result = Ok(());
        for (name, client) in running {
            result = result.and(stopped(&name, client, ENDS_MAX).await);
        }
        result
    }

    /// Reads these topics from start to end with new consumers.
    ///
    /// # Errors
    /// The topics cannot be read.
    pub async fn read_back(&self, topics: &[String]) -> Result<(), Error> {
        if topics.is_empty() {
            return Ok(());
        }
        let mut command = Command::new(&self.program);
        command.args(["read-back", "-b", &self.bootstrap]);
        for topic in topics {
            command.args(["-t", topic]);
        }
        let client = self.spawn(command, "read-back", Stdio::null())?;
        stopped("reading all records back", client, READ_BACK_MAX).await
    }
}

/// Stops a client by closing its input.
async fn stopped(name: &str, mut client: Client, within: Duration) -> Result<(), Error> {
    drop(client.child.stdin.take());
    let began = Instant::now();
    while began.elapsed() < within {
        match client.child.try_wait() {
            Ok(Some(status)) if status.success() => return Ok(()),
            Ok(Some(status)) => return Err(ended(name, &client, status)),
            Ok(None) => sleep(POLL_EVERY).await,
            Err(why) => return Err(Error::failed(format_args!("cannot wait for {name}"), why)),
        }
    }
    let why = format!("still running after {within:?}; {}", last_lines(&client.stderr_file, 5));
    Err(Error::failed(format_args!("{name} does not stop"), why))
}

fn ended(name: &str, client: &Client, status: ExitStatus) -> Error {
    let why = format!("it ended with {}; {}", how(status), last_lines(&client.stderr_file, 5));
    Error::failed(format_args!("the clients of {name} failed"), why)
}

/// Copies samples to the run log until the client ends.
fn pass_on(output: ChildStdout, log: &Log) {
    let mut output = BufReader::new(output);
    let mut line = Vec::new();
    loop {
        line.clear();
        match (&mut output).take(LINE_BYTES_MAX).read_until(b'\n', &mut line) {
            Ok(0) | Err(_) => return,
            Ok(_) => {}
        }
        if let Ok(entry @ RunEntry::Sample { .. }) = serde_json::from_slice::<RunEntry>(&line) {
            log.write(&entry);
        }
    }
}

/// A unique file name for a workload, whose own name may contain any characters.
fn file_name(workload: &str, number: u32) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() || c == '-' { c } else { '_' };
    let name: String = workload.chars().take(60).map(plain).collect();
    format!("{number:02}-{name}")
}
