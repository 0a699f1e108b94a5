//! A `walrus-load witness`, and the steps that it takes before and after every fault.

use std::{
    fs::File,
    io::{BufRead as _, BufReader, Write as _},
    os::unix::process::CommandExt as _,
    path::PathBuf,
    process::{Child, Command, Stdio},
    thread,
    time::Duration,
};

use tokio::{
    sync::mpsc::{self, Receiver},
    time::timeout,
};
use walrus_playbook::witnessed::{Position, Reply, Step, Transactor};

use super::scene::Scene;
use crate::{
    error::{Error, Kind},
    local::{Node, last_lines},
    login, programs,
    shared::Run,
};

/// The witness gives a step up long before this time, so only one that hangs takes longer.
const STEP_MAX: Duration = Duration::from_secs(300);
const VALUE_BYTES: u32 = 100;
/// The records that are written at a time before a fault.
const RECORDS: u32 = 5;
/// The records that are written after a fault. They are more than any fault takes, so that a
/// position beyond the cut points at a new record.
const RECORDS_AFTER: u32 = 30;

/// Why a fault ends early.
#[derive(Debug)]
pub(super) enum Halt {
    /// The witness has waited in vain. The checker finds that in its history.
    Stuck(Step),
    Failed(Error),
}

impl<E: Into<Error>> From<E> for Halt {
    fn from(why: E) -> Self {
        Self::Failed(why.into())
    }
}

pub(super) struct Witness<'a> {
    run: &'a Run,
    child: Child,
    replies: Receiver<Reply>,
    log: PathBuf,
}

impl<'a> Witness<'a> {
    /// A client of the run's cluster.
    pub(super) fn start(scene: &Scene<'a>) -> Result<Self, Error> {
        let cluster = &scene.run.cluster;
        let mut command = command(&cluster.bootstrap.join(","))?;
        if let Some(password) = &cluster.password {
            login::pass_tunnelled(&mut command, password);
        }
        Self::spawn(scene, command, &scene.topic)
    }

    /// A client of the source of a mirror.
    pub(super) fn at_source(scene: &Scene<'a>, source: &Node) -> Result<Self, Error> {
        let command = command(&source.setup.addresses.client.to_string())?;
        Self::spawn(scene, command, &format!("{}-source", scene.topic))
    }

    fn spawn(scene: &Scene<'a>, mut command: Command, name: &str) -> Result<Self, Error> {
        let failed = |why| Error::failed("cannot start the witness", why);
        let log = scene.folder.join(format!("clients/{name}.log"));
        command.args(["-t", &scene.topic, "--origin-us", &scene.run.log.origin_us().to_string()]);
        command.arg("--history").arg(scene.folder.join(format!("history/{name}.jsonl")));
        // A backtrace would push the cause out of the last lines.
        command.env("RUST_LIB_BACKTRACE", "0");
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        command.stderr(File::create(&log).map_err(failed)?);
        let mut child = command.process_group(0).spawn().map_err(failed)?;
        let output = child.stdout.take().expect("its output is a pipe");
        let (sender, replies) = mpsc::channel(1);
        thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                let Ok(reply) = serde_json::from_str(&line) else { return };
                if sender.blocking_send(reply).is_err() {
                    return;
                }
            }
        });
        Ok(Self { run: scene.run, child, replies, log })
    }

    pub(super) async fn step(&mut self, step: Step) -> Result<(), Halt> {
        let what = format!("the witness cannot take the step {step:?}");
        if self.run.is_stopped() {
            return Err(Error::new(Kind::Interrupted, what, "the run was stopped").into());
        }
        let line = serde_json::to_string(&step).expect("a step is plain data");
        if let Some(input) = &mut self.child.stdin {
            // The write fails if the witness has ended, which the missing reply shows.
            drop(writeln!(input, "{line}"));
        }
        match timeout(STEP_MAX, self.replies.recv()).await {
            Ok(Some(Reply::Done)) => Ok(()),
            Ok(Some(Reply::Stuck)) => Err(Halt::Stuck(step)),
            Ok(None) | Err(_) => Err(Error::failed(what, last_lines(&self.log, 5)).into()),
        }
    }

    /// Writes a few records outside of a transaction.
    pub(super) async fn write(&mut self) -> Result<(), Halt> {
        self.step(Step::Write { records: RECORDS, value_bytes: VALUE_BYTES }).await
    }

    /// A group and a share group read all that was written.
    pub(super) async fn catch_up(&mut self, position: Position) -> Result<(), Halt> {
        self.step(Step::Consume(position)).await?;
        self.step(Step::Accept(position)).await
    }

    /// Writes the records that the fault leaves: some that the early readers get, and those of two
    /// transactions.
    pub(super) async fn prepare(&mut self) -> Result<(), Halt> {
        self.write().await?;
        self.catch_up(Position::Early).await?;
        self.begin_transactions().await
    }

    pub(super) async fn begin_transactions(&mut self) -> Result<(), Halt> {
        self.step(Step::Begin(Transactor::Aborting)).await?;
        self.step(Step::Begin(Transactor::Committing)).await
    }

    /// Ends both transactions. The fault may take their markers.
    pub(super) async fn end_transactions(&mut self) -> Result<(), Halt> {
        self.step(Step::Abort(Transactor::Aborting)).await?;
        self.step(Step::Commit(Transactor::Committing)).await
    }

    /// Writes the records that the fault may take: some that the late readers get, and those of a
    /// transaction that stays open.
    pub(super) async fn write_at_risk(&mut self) -> Result<(), Halt> {
        self.write().await?;
        self.catch_up(Position::Late).await?;
        self.step(Step::Begin(Transactor::Open)).await
    }

    /// The producer of the aborted transaction commits another one, which must not include the
    /// aborted records. Then a new producer writes.
    pub(super) async fn write_again(&mut self) -> Result<(), Halt> {
        self.step(Step::Begin(Transactor::Aborting)).await?;
        self.step(Step::Commit(Transactor::Aborting)).await?;
        self.step(Step::Write { records: RECORDS_AFTER, value_bytes: VALUE_BYTES }).await
    }

    /// All producers and readers continue after a cut.
    pub(super) async fn continue_after_cut(&mut self) -> Result<(), Halt> {
        self.write_again().await?;
        self.step(Step::Commit(Transactor::Open)).await?;
        self.catch_up(Position::Late).await?;
        self.catch_up(Position::Early).await
    }
}

impl Drop for Witness<'_> {
    /// At the end of its input the witness completes its history.
    fn drop(&mut self) {
        const POLL_EVERY: Duration = Duration::from_millis(10);
        const POLLS_MAX: u32 = 1_000;
        drop(self.child.stdin.take());
        for _ in 0..POLLS_MAX {
            if !matches!(self.child.try_wait(), Ok(None)) {
                return;
            }
            thread::sleep(POLL_EVERY);
        }
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

fn command(bootstrap: &str) -> Result<Command, Error> {
    let mut command = Command::new(programs::find("walrus-load")?);
    command.args(["witness", "-b", bootstrap]);
    Ok(command)
}
