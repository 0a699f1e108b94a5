//! The process of a witness: a step goes to its input, and the reply comes from its output.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader, Write as _},
    os::unix::process::CommandExt as _,
    path::PathBuf,
    process::{Child, ChildStdout, Command, ExitStatus, Stdio},
    thread,
    time::Duration,
};

use tokio::{
    sync::mpsc::{self, Receiver, Sender},
    time::timeout,
};
use walrus_playbook::witnessed::{Reply, Step};

use crate::{error::Error, local::last_lines};

/// The witness gives a step up long before this time, so only one that hangs takes longer.
const STEP_MAX: Duration = Duration::from_secs(300);
/// The end of the process is awaited for ten seconds.
const POLL_EVERY: Duration = Duration::from_millis(10);
const POLLS_MAX: u32 = 1_000;

/// A running `walrus-load witness`.
pub(super) struct Program {
    child: Child,
    replies: Receiver<Reply>,
    /// The file with its standard error.
    log: PathBuf,
}

impl Program {
    pub(super) fn spawn(mut command: Command, log: PathBuf) -> io::Result<Self> {
        // A backtrace would push the cause out of the last lines.
        command.env("RUST_LIB_BACKTRACE", "0");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(File::create(&log)?);
        let mut child = command.process_group(0).spawn()?;
        let output = child.stdout.take().expect("its output is a pipe");
        let (sender, replies) = mpsc::channel(1);
        thread::spawn(move || pass_on(output, &sender));
        Ok(Self { child, replies, log })
    }

    /// Sends a step, and waits for the reply. Returns `None` if the process has ended or hangs.
    pub(super) async fn ask(&mut self, step: &Step) -> Option<Reply> {
        let line = serde_json::to_string(step).expect("a step is plain data");
        writeln!(self.child.stdin.as_mut()?, "{line}").ok()?;
        timeout(STEP_MAX, self.replies.recv()).await.ok()?
    }

    /// The end of its log, which has the cause of a failure.
    pub(super) fn last_lines(&self) -> String {
        last_lines(&self.log, 5)
    }

    /// Ends the process. It fails if it could not write its history, and a history without its
    /// last entries would pass every check.
    pub(super) fn finish(&mut self) -> Result<(), Error> {
        match self.stop() {
            Some(status) if !status.success() => Err(Error::failed(
                "the history of the witness may be incomplete",
                self.last_lines(),
            )),
            // A process that had to be killed has had ample time for its history, which it writes
            // ten times a second. Its client library is slow to close without a broker.
            Some(_) | None => Ok(()),
        }
    }

    /// Closes the input, at whose end the witness completes its history. Returns the exit status,
    /// unless the process had to be killed.
    fn stop(&mut self) -> Option<ExitStatus> {
        drop(self.child.stdin.take());
        for _ in 0..POLLS_MAX {
            match self.child.try_wait() {
                Ok(Some(status)) => return Some(status),
                Ok(None) => thread::sleep(POLL_EVERY),
                Err(_) => break,
            }
        }
        // Both calls fail only if the process is gone.
        drop(self.child.kill());
        drop(self.child.wait());
        None
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Passes replies on until the output ends or has another line. The receiver then finds no reply.
fn pass_on(output: ChildStdout, replies: &Sender<Reply>) {
    for line in BufReader::new(output).lines().map_while(Result::ok) {
        let Ok(reply) = serde_json::from_str(&line) else { return };
        if replies.blocking_send(reply).is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_witness_that_fails_after_its_last_step_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        for (status, expected) in [(0, None), (1, Some(true))] {
            let script = format!(r#"read step; echo '"done"'; echo disk full >&2; exit {status}"#);
            let mut command = Command::new("sh");
            command.args(["-c", &script]);
            let mut program = Program::spawn(command, folder.path().join("log")).unwrap();

            assert_eq!(program.ask(&Step::ReadBack).await, Some(Reply::Done));
            let error = program.finish().err();
            assert_eq!(error.map(|error| error.why.contains("disk full")), expected);
        }
    }
}
