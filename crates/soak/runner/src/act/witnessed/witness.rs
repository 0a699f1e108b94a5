//! A `walrus-load witness`, and the steps that it takes before and after every fault.

use std::process::Command;

use walrus_checker::entry::Entry;
use walrus_playbook::witnessed::{Position, Reply, Step, Transactor};

use super::{program::Program, scene::Scene};
use crate::{
    error::{Error, Kind},
    local::Node,
    login, plans, programs,
    shared::Run,
};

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
    program: Program,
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
        let program = Program::spawn(command, log).map_err(failed)?;
        Ok(Self { run: scene.run, program })
    }

    pub(super) async fn step(&mut self, step: Step) -> Result<(), Halt> {
        let what = format!("the witness cannot take the step {step:?}");
        if self.run.is_stopped() {
            return Err(Error::new(Kind::Interrupted, what, "the run was stopped").into());
        }
        match self.program.ask(&step).await {
            Some(Reply::Done) => Ok(()),
            // Only the transaction that is open at a cut has a reason to fail.
            Some(Reply::Failed) if step == Step::Commit(Transactor::Open) => Ok(()),
            Some(Reply::Stuck) => {
                // Only the history makes the run fail, so it has to be complete.
                self.program.finish()?;
                Err(Halt::Stuck(step))
            }
            Some(Reply::Failed) | None => {
                Err(Error::failed(what, self.program.last_lines()).into())
            }
        }
    }

    /// Reads the whole log as the last step, and ends the witness.
    pub(super) async fn read_back(mut self) -> Result<(), Halt> {
        self.step(Step::ReadBack).await?;
        self.finish()
    }

    /// Ends the witness. Its open transactions stay open.
    pub(super) fn finish(mut self) -> Result<(), Halt> {
        Ok(self.program.finish()?)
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
        self.step(Step::Transact(Transactor::Aborting)).await?;
        self.step(Step::Write { records: RECORDS_AFTER, value_bytes: VALUE_BYTES }).await
    }

    /// Turns to a fork of the topic, which the checker then takes for the same log.
    pub(super) async fn follow(&mut self, scene: &Scene<'_>, fork: &str) -> Result<(), Halt> {
        let source = scene.topic.clone();
        let forked = Entry::Forked { t: scene.now_us(), topic: fork.to_owned(), source };
        plans::record(&scene.folder, &[forked])?;
        self.step(Step::Follow { fork: fork.to_owned() }).await
    }

    /// All producers and readers continue after a cut.
    pub(super) async fn continue_after_cut(&mut self) -> Result<(), Halt> {
        self.write_again().await?;
        self.step(Step::Commit(Transactor::Open)).await?;
        self.catch_up(Position::Late).await?;
        self.catch_up(Position::Early).await
    }
}

fn command(bootstrap: &str) -> Result<Command, Error> {
    let mut command = Command::new(programs::find("walrus-load")?);
    command.args(["witness", "-b", bootstrap]);
    Ok(command)
}
