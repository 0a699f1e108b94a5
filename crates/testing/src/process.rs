//! Runs a program to its end, and keeps its exit status and output.

use std::{
    ffi::OsStr,
    fmt,
    io::Write as _,
    process::{Child, Command, ExitStatus, Stdio},
    thread,
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::wait::eventually;

/// Through these variables a program would find the clusters of the person who runs the tests.
const PERSONAL: [&str; 4] = ["WALRUS_ENDPOINTS", "WALRUS_CONTEXT", "XDG_CONFIG_HOME", "HOME"];

/// How a program has ended.
pub struct Outcome {
    pub status: i32,
    /// Standard output. Bytes that are not UTF-8 are replaced.
    pub out: String,
    /// Standard output, byte for byte.
    pub out_bytes: Vec<u8>,
    /// Standard error.
    pub err: String,
}

impl Outcome {
    /// Standard output, if the program has succeeded.
    ///
    /// # Errors
    /// When it has failed, or its output is not UTF-8.
    pub fn text(self) -> Result<String> {
        ensure!(self.status == 0, "status {}: {}{}", self.status, self.err, self.out);
        Ok(String::from_utf8(self.out_bytes)?)
    }

    /// Standard output as JSON, if the program has succeeded.
    ///
    /// # Errors
    /// When it has failed, or its output is not JSON.
    pub fn json(self) -> Result<Value> {
        let text = self.text()?;
        serde_json::from_str(&text).with_context(|| format!("not JSON: {text}"))
    }

    /// Standard output, followed by standard error.
    pub fn printed(&self) -> String {
        format!("{}{}", self.out, self.err)
    }
}

impl fmt::Debug for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "status {}\n-- output:\n{}\n-- errors:\n{}", self.status, self.out, self.err)
    }
}

/// A command that knows no cluster and no context, until the test gives it one.
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    for variable in PERSONAL {
        command.env_remove(variable);
    }
    command
}

/// Runs a command with an empty input.
///
/// # Errors
/// When it does not start, or a signal ends it.
pub fn run(command: &mut Command) -> Result<Outcome> {
    feed(command, b"")
}

/// Runs a command with this input.
///
/// # Errors
/// When it does not start, or a signal ends it.
pub fn feed(command: &mut Command, input: &[u8]) -> Result<Outcome> {
    let mut child = begin(command)?;
    let mut stdin = child.stdin.take().context("the input is a pipe")?;
    thread::scope(|scope| {
        // The program may end before it has read everything.
        scope.spawn(move || drop(stdin.write_all(input)));
        finish(child)
    })
}

/// Starts a command with pipes for its input and both outputs.
///
/// # Errors
/// When it does not start.
pub fn begin(command: &mut Command) -> Result<Child> {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command.spawn().with_context(|| format!("{} did not start", command.get_program().display()))
}

/// Reads the output of a program until it ends.
///
/// # Errors
/// When a signal ends it.
pub fn finish(child: Child) -> Result<Outcome> {
    let output = child.wait_with_output()?;
    let err = String::from_utf8_lossy(&output.stderr).into_owned();
    let status = output.status.code().with_context(|| format!("{}: {err}", output.status))?;
    let out = String::from_utf8_lossy(&output.stdout).into_owned();
    Ok(Outcome { status, out, out_bytes: output.stdout, err })
}

/// Waits until a program has ended, without reading its output.
///
/// # Errors
/// When it does not end.
pub fn ended(child: &mut Child) -> Result<ExitStatus> {
    eventually("the end of a process", || child.try_wait()?.context("it still runs"))
}

/// Sends a signal such as `TERM` to a process that the test has started.
///
/// # Errors
/// When the process is gone.
pub fn signal(pid: u32, name: &str) -> Result<()> {
    let sent = run(Command::new("kill").arg(format!("-{name}")).arg(pid.to_string()))?;
    ensure!(sent.status == 0, "kill -{name} {pid}: {}", sent.err);
    Ok(())
}
