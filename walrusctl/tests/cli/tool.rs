//! Runs the real `walrusctl` against nodes of a test.

use std::{
    net::SocketAddr,
    process::{Child, Command},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use tempfile::TempDir;
use walrus_testing::{
    process::{self, Outcome},
    wait::eventually,
};
use walrus_tests::{Node, NodeSettings};

/// The path of the program under test.
pub(crate) const WALRUSCTL: &str = env!("CARGO_BIN_EXE_walrusctl");

/// A command that knows no cluster.
pub(crate) fn walrusctl() -> Command {
    process::command(WALRUSCTL)
}

/// A command against this admin port.
pub(crate) fn command(admin: SocketAddr, args: &[&str]) -> Command {
    let mut command = walrusctl();
    command.args(["--endpoint", &admin.to_string()]).args(args);
    command
}

/// Starts a command. [`process::finish`] waits for its end.
pub(crate) fn begin(admin: SocketAddr, args: &[&str]) -> Result<Child> {
    process::begin(&mut command(admin, args))
}

/// Runs a command with this input.
pub(crate) fn run(admin: SocketAddr, args: &[&str], input: &[u8]) -> Result<Outcome> {
    process::feed(&mut command(admin, args), input)
}

/// Runs a command with `-o json`, and returns its exit status and the document or error that it shows.
pub(crate) fn shown(node: &Node, args: &[&str]) -> Result<(i32, Value)> {
    let mut command = command(node.admin_address(), &["-q", "-o", "json"]);
    // The journal and operations name this user as their author.
    let Outcome { status, out, err, .. } = process::run(command.args(args).env("USER", "ann"))?;
    let shown = if out.is_empty() { err } else { out };
    let shown = serde_json::from_str(&shown).with_context(|| format!("{args:?}: {shown}"))?;
    Ok((status, shown))
}

/// The document of such a command, which has to succeed.
pub(crate) fn document(node: &Node, args: &[&str]) -> Result<Value> {
    let (status, shown) = shown(node, args)?;
    ensure!(status == 0, "{args:?} ends with {status}: {shown}");
    Ok(shown)
}

/// Runs a command whose words have no blanks.
pub(crate) fn say(node: &Node, line: &str, input: &str) -> Result<Outcome> {
    run(node.admin_address(), &line.split(' ').collect::<Vec<_>>(), input.as_bytes())
}

/// The output of such a command, which has to succeed.
pub(crate) fn done(node: &Node, line: &str) -> Result<String> {
    say(node, line, "")?.text().context(line.to_owned())
}

/// Checks the exit status of such a command, and a part of what it prints.
pub(crate) fn expect(node: &Node, line: &str, status: i32, part: &str) -> Result<()> {
    let ran = say(node, line, "")?;
    ensure!(ran.status == status && ran.printed().contains(part), "{line}: {ran:?}");
    Ok(())
}

/// Waits until such a command prints this.
pub(crate) fn until_said(node: &Node, line: &str, part: &str) -> Result<()> {
    eventually(part, || expect(node, line, 0, part))
}

/// A node, and its folder.
pub(crate) struct World {
    pub(crate) node: Node,
    _folder: TempDir,
}

impl World {
    pub(crate) fn new() -> Result<Self> {
        Self::with("")
    }

    /// With these lines in its settings file.
    pub(crate) fn with(yaml: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let node = Node::start(&folder.path().join("data"), NodeSettings::with(yaml))?;
        Ok(Self { node, _folder: folder })
    }

    pub(crate) fn ctl(&self, args: &[&str]) -> Result<Outcome> {
        self.feed(args, b"")
    }

    pub(crate) fn feed(&self, args: &[&str], input: &[u8]) -> Result<Outcome> {
        run(self.node.admin_address(), args, input)
    }
}
