//! Ends, pauses and starts the process of a node: directly, or by the playbook's shell commands.

use std::{
    io::Read as _,
    os::unix::process::CommandExt as _,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use rustix::process::Signal;
use tokio::time::sleep;
use walrus_kafka_client::{Client, Endpoint, Limits, Security};
use walrus_playbook::spec::Commands;
use walrus_types::NodeId;

use crate::{
    error::{Error, Kind},
    local::{Node, how},
};

/// Timeout of a shell command, and of a node that is to start, end or pause.
const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_EVERY: Duration = Duration::from_millis(50);
/// A node that does not respond in this time counts as down.
const ANSWERS_MAX: Duration = Duration::from_secs(3);
/// Part of a command's output that an error contains.
const OUTPUT_BYTES_MAX: u64 = 2 << 10;

/// The process of a node.
#[derive(Debug)]
pub enum NodeProcess {
    /// Started by this runner.
    Local(Box<Node>),
    /// Controlled by shell commands.
    Remote(Box<Remote>),
}

/// A node that the runner did not start.
#[derive(Debug)]
pub struct Remote {
    pub id: NodeId,
    /// Its commands in the playbook.
    pub commands: Commands,
    /// Its port for Kafka clients.
    pub client: Endpoint,
    pub security: Security,
}

/// An action on a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProcessAction {
    /// SIGKILL.
    Kill,
    /// SIGTERM.
    Stop,
    /// SIGSTOP.
    Pause,
}

impl ProcessAction {
    /// The shell commands that carry it out and undo it.
    pub fn commands(self, commands: &Commands) -> Option<(&str, &str)> {
        let Commands { kill, stop, start, pause, resume } = commands;
        let (does, undoes) = match self {
            Self::Kill => (kill, start),
            Self::Stop => (stop, start),
            Self::Pause => (pause, resume),
        };
        Some((does.as_deref()?, undoes.as_deref()?))
    }

    /// The names of these commands in the playbook.
    pub const fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Kill => ("kill", "start"),
            Self::Stop => ("stop", "start"),
            Self::Pause => ("pause", "resume"),
        }
    }
}

impl NodeProcess {
    /// Carries out an action, and describes its observed effect.
    ///
    /// # Errors
    /// The action failed, or had no effect.
    pub async fn carry_out(&mut self, action: ProcessAction) -> Result<String, Error> {
        let node = match self {
            Self::Remote(remote) => return remote.carry_out(action).await,
            Self::Local(node) => node,
        };
        let id = node.setup.id;
        let signal = match action {
            ProcessAction::Kill => Signal::KILL,
            ProcessAction::Stop => Signal::TERM,
            ProcessAction::Pause => Signal::STOP,
        };
        node.signal(signal)?;
        if action != ProcessAction::Pause {
            return Ok(format!("{id} ended with {}", how(node.ended().await?)));
        }
        let began = Instant::now();
        while !node.is_stopped() {
            if began.elapsed() > TIMEOUT {
                return Err(Error::failed(
                    format_args!("cannot pause {id}"),
                    "its process is still running",
                ));
            }
            sleep(POLL_EVERY).await;
        }
        Ok(format!("{id} is stopped by SIGSTOP"))
    }

    /// Begins to undo an action. It does not wait until the node is ready, as this may need other
    /// nodes.
    ///
    /// # Errors
    /// The program cannot be started, or the command failed.
    pub async fn undo(&mut self, action: ProcessAction) -> Result<(), Error> {
        match (self, action) {
            (Self::Local(node), ProcessAction::Pause) => node.signal(Signal::CONT),
            (Self::Local(node), _) if node.pid().is_some() => Ok(()),
            (Self::Local(node), _) => node.spawn(),
            (Self::Remote(remote), _) => remote.undo(action).await,
        }
    }

    /// Waits until the node is ready again.
    ///
    /// # Errors
    /// It is not ready in time.
    pub async fn ready(&mut self) -> Result<(), Error> {
        match self {
            Self::Local(node) => node.ready().await,
            Self::Remote(remote) => remote.until(true).await,
        }
    }
}

impl Remote {
    async fn carry_out(&self, action: ProcessAction) -> Result<String, Error> {
        let (does, _) = self.commands(action)?;
        shell(self.id, does).await?;
        self.until(false).await?;
        Ok(format!("{} no longer responds at {}", self.id, self.client))
    }

    async fn undo(&self, action: ProcessAction) -> Result<(), Error> {
        let (_, undoes) = self.commands(action)?;
        shell(self.id, undoes).await
    }

    /// The shell commands for an action, or an error that names the missing ones.
    pub fn commands(&self, action: ProcessAction) -> Result<(&str, &str), Error> {
        action.commands(&self.commands).ok_or_else(|| {
            let (does, undoes) = action.names();
            let why = format!("the playbook needs the commands {does} and {undoes} for this node");
            Error::new(Kind::Refused, format_args!("cannot {does} {}", self.id), why)
        })
    }

    /// Waits until it responds to Kafka clients, or no longer does.
    async fn until(&self, answers: bool) -> Result<(), Error> {
        let limits = Limits { connect: ANSWERS_MAX, answer: ANSWERS_MAX, retry: ANSWERS_MAX };
        let began = Instant::now();
        loop {
            // A new client each time: an open connection may still work after the listener has
            // closed.
            let client =
                Client::new(vec![self.client.clone()], limits).secured(self.security.clone());
            if client.topics().await.is_ok() == answers {
                return Ok(());
            }
            if began.elapsed() > TIMEOUT {
                let what = if answers { "does not respond" } else { "still responds" };
                let what = format!("{} {what} at {}", self.id, self.client);
                return Err(Error::failed(what, format_args!("after {TIMEOUT:?}")));
            }
            sleep(POLL_EVERY).await;
        }
    }
}

/// Runs a shell command of the playbook.
///
/// # Errors
/// It failed or timed out.
pub async fn shell(node: NodeId, command: &str) -> Result<(), Error> {
    let failed = |why: &str| Error::failed(format_args!("{node}: `{command}` failed"), why);
    let mut sh = Command::new("sh");
    sh.args(["-c", command]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = sh.process_group(0).spawn().map_err(|why| failed(&why.to_string()))?;
    let output = child.stderr.take();
    let reader = std::thread::spawn(move || {
        let Some(mut output) = output else { return String::new() };
        let mut text = Vec::new();
        drop((&mut output).take(OUTPUT_BYTES_MAX).read_to_end(&mut text));
        // The rest is read too, as a full pipe would block the command.
        drop(std::io::copy(&mut output, &mut std::io::sink()));
        String::from_utf8_lossy(&text).trim().to_owned()
    });
    let began = Instant::now();
    loop {
        match child.try_wait() {
            Ok(Some(status)) if status.success() => return Ok(()),
            Ok(Some(status)) => {
                // Background processes of the command may still hold the pipe open.
                let message = if reader.is_finished() { reader.join().ok() } else { None };
                let message = message.filter(|text| !text.is_empty());
                let message = message.map_or_else(String::new, |text| format!(": {text}"));
                return Err(failed(&format!("{}{message}", how(status))));
            }
            Ok(None) if began.elapsed() > TIMEOUT => {
                drop(child.kill());
                drop(child.wait());
                return Err(failed(&format!("timed out after {TIMEOUT:?}")));
            }
            Ok(None) => sleep(POLL_EVERY).await,
            Err(why) => return Err(failed(&why.to_string())),
        }
    }
}
