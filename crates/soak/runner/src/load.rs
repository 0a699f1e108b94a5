//! The clients of a run: one `walrus-load` for each workload.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Child, ChildStdout, Command, ExitStatus, Stdio},
    sync::Arc,
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use tokio::time::sleep;
use walrus_admin_client::Credentials;
use walrus_checker::entry::Entry;
use walrus_login::Secret;
use walrus_playbook::{
    run::RunEntry,
    spec::{Phase, Playbook, Topic, Workload},
};

use crate::{
    cluster::Cluster,
    error::Error,
    local::{how, last_lines},
    log::Log,
    login, programs,
};

/// Longest line that is read from a client.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// Time limit for clients to end. They wait for the outcome of all records first.
const ENDS_MAX: Duration = Duration::from_secs(180);
/// Time limit for reading all records back.
const READ_BACK_MAX: Duration = Duration::from_secs(1_800);
/// Kafka's default of `delete.retention.ms`.
const DELETE_RETENTION_MS: u64 = 86_400_000;
const POLL_EVERY: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub struct Clients {
    program: PathBuf,
    bootstrap: String,
    /// For workloads with schemas.
    admin_ports: Vec<String>,
    login: Credentials,
    /// In place of that login, for secured local nodes.
    password: Option<Secret>,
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
    history: PathBuf,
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
    /// The directory of the histories cannot be created.
    pub fn new(
        program: PathBuf,
        cluster: &Cluster,
        folder: &Path,
        log: Arc<Log>,
    ) -> Result<Self, Error> {
        for name in ["history", "clients"] {
            let made = std::fs::create_dir_all(folder.join(name));
            made.map_err(|why| Error::failed("cannot create the directory of the clients", why))?;
        }
        let bootstrap = cluster.bootstrap.join(",");
        let folder = folder.to_path_buf();
        let login = login::of(cluster.admin.as_ref());
        let password = cluster.password.clone();
        let admin_ports = cluster.admin.iter().flat_map(|admin| admin.endpoints());
        let admin_ports = admin_ports.map(ToString::to_string).collect();
        let running = BTreeMap::new();
        Ok(Self {
            program,
            bootstrap,
            admin_ports,
            login,
            password,
            folder,
            log,
            running,
            started: 0,
        })
    }

    /// Begins the history with the topics that have transactions or are compacted.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn declare_topics(&self, playbook: &Playbook) -> Result<(), Error> {
        let entries = playbook.topics.iter().filter_map(|topic| sparse(topic, &playbook.workloads));
        let line = |entry| serde_json::to_string(&entry).expect("it has only plain data") + "\n";
        let lines: String = entries.map(line).collect();
        let path = self.folder.join("history/00-topics.jsonl");
        if lines.is_empty() {
            return Ok(());
        }
        let failed = |why| Error::failed(format_args!("cannot write {}", path.display()), why);
        std::fs::write(&path, lines).map_err(failed)
    }

    /// Starts and stops workloads for the next phase.
    ///
    /// # Errors
    /// A client cannot be started, or failed.
    pub async fn enter(&mut self, phase: &Phase, workloads: &[Workload]) -> Result<(), Error> {
        // All clients that end are asked to stop first, so that their waits below overlap.
        for workload in workloads.iter().filter(|workload| !workload.runs_in(&phase.name)) {
            if let Some(client) = self.running.get_mut(&workload.name) {
                drop(client.child.stdin.take());
            }
        }
        for workload in workloads {
            match (workload.runs_in(&phase.name), self.running.contains_key(&workload.name)) {
                (true, false) => self.start(workload)?,
                (false, true) => {
                    if let Some(client) = self.running.remove(&workload.name) {
                        stopped(&workload.name, client, ENDS_MAX).await?;
                    }
                }
                _ => {}
            }
        }
        for input in self.running.values_mut().filter_map(|client| client.child.stdin.as_mut()) {
            // Fails if the client has ended, which `check` reports.
            drop(input.write_all(if phase.quiet { b"quiet\n" } else { b"\n" }));
        }
        Ok(())
    }

    fn start(&mut self, workload: &Workload) -> Result<(), Error> {
        self.started += 1;
        let name = file_name(&workload.name, self.started);
        let json = serde_json::to_string(workload).expect("a workload has only plain data");
        let mut command = Command::new(&self.program);
        command.args(["work", "-b", &self.bootstrap, "--workload", &json]);
        if let Some(library) = workload.does.library() {
            command.arg("--library-program").arg(programs::find(library.program())?);
        }
        if workload.does.uses_registry() {
            command.args(self.admin_ports.iter().map(|port| format!("--admin={port}")));
            // The settings only name files, so no secret is on the command line.
            let login = serde_json::to_string(self.login.settings()).expect("they are plain data");
            command.args(["--admin-login", &login]);
        }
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
        command.arg("--history").arg(&history);
        match &self.password {
            Some(password) => login::pass_tunnelled(&mut command, password),
            None => login::pass_to(&mut command, &self.login),
        }
        command.stdin(input).stdout(Stdio::piped());
        // A backtrace would push the cause out of the last lines.
        command.env("RUST_LIB_BACKTRACE", "0");
        command.stderr(File::create(&stderr_file).map_err(failed)?);
        let mut child = command.process_group(0).spawn().map_err(failed)?;
        let log = Arc::clone(&self.log);
        let output = child.stdout.take();
        let reader = output.map(|output| thread::spawn(move || pass_on(output, &log)));
        Ok(Client { child, stderr_file, history, reader })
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

    /// The first error that the histories of the running clients have.
    pub fn first_error(&self) -> Option<String> {
        self.running.iter().find_map(|(name, client)| {
            let lines =
                BufReader::new(File::open(&client.history).ok()?).lines().map_while(Result::ok);
            let mut entries = lines.filter_map(|line| serde_json::from_str::<Entry>(&line).ok());
            entries.find_map(|entry| match entry {
                Entry::Refused { why, .. } | Entry::Unknown { why, .. } => {
                    Some(format!("{name}: {why}"))
                }
                _ => None,
            })
        })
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

    /// Reads these topics from start to end with new consumers, which give up after `patience`
    /// without a record.
    ///
    /// # Errors
    /// The topics cannot be read.
    pub async fn read_back(&self, topics: &[String], patience: Duration) -> Result<(), Error> {
        if topics.is_empty() {
            return Ok(());
        }
        let mut command = Command::new(&self.program);
        command.args([
            "read-back",
            "-b",
            &self.bootstrap,
            "--patience",
            &patience.as_secs().to_string(),
        ]);
        for topic in topics {
            command.args(["-t", topic]);
        }
        let client = self.spawn(command, "read-back", Stdio::null())?;
        stopped("reading all records back", client, READ_BACK_MAX).await
    }
}

/// The entry of a topic in which consumers may find offsets without a record.
fn sparse(Topic { name, config, .. }: &Topic, workloads: &[Workload]) -> Option<Entry> {
    let is_compacted =
        config.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"));
    let stays = config.get("delete.retention.ms").and_then(|ms| ms.parse().ok());
    let tombstone_ms = is_compacted.then(|| stays.unwrap_or(DELETE_RETENTION_MS));
    let mut writes = workloads.iter().filter_map(|workload| workload.does.writes());
    let has_transactions = writes.any(|(to, transactions)| to == name && transactions.is_some());
    (is_compacted || has_transactions).then(|| Entry::Sparse {
        t: 0,
        topic: name.clone(),
        tombstone_ms,
    })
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
