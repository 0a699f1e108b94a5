//! Runs the real `walrusctl` against nodes of a test.

use std::{
    io::Write as _,
    net::SocketAddr,
    process::{Child, Command, Output, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use tempfile::TempDir;
use walrus_tests::{Node, NodeSettings};

/// How a command ended.
#[derive(Debug)]
pub(crate) struct Ran {
    pub(crate) status: i32,
    pub(crate) out: Vec<u8>,
    pub(crate) err: String,
}

impl Ran {
    pub(crate) fn of(output: Output) -> Result<Self> {
        let status = output.status.code().context("it was killed")?;
        Ok(Self { status, out: output.stdout, err: String::from_utf8(output.stderr)? })
    }

    /// Its output as text, if it succeeded.
    pub(crate) fn text(self) -> Result<String> {
        ensure!(self.status == 0, "status {}: {}", self.status, self.err);
        Ok(String::from_utf8(self.out)?)
    }

    /// Its output as JSON, if it succeeded.
    pub(crate) fn json(self) -> Result<Value> {
        Ok(serde_json::from_str(&self.text()?)?)
    }
}

/// A command that has begun.
pub(crate) fn begin(admin: SocketAddr, args: &[&str]) -> Result<Child> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_walrusctl"));
    command.env_remove("WALRUS_ENDPOINTS").env_remove("XDG_CONFIG_HOME").env_remove("HOME");
    command.args(["--endpoint", &admin.to_string()]).args(args);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    Ok(command.spawn()?)
}

/// Runs a command with this input.
pub(crate) fn run(admin: SocketAddr, args: &[&str], input: &[u8]) -> Result<Ran> {
    let mut child = begin(admin, args)?;
    let mut stdin = child.stdin.take().context("it has an input")?;
    let input = input.to_vec();
    // The command may end before it has read everything.
    let writer = std::thread::spawn(move || drop(stdin.write_all(&input)));
    let output = child.wait_with_output()?;
    writer.join().expect("the writer does not panic");
    Ran::of(output)
}

/// Runs a command whose words have no blanks.
pub(crate) fn say(node: &Node, line: &str, input: &str) -> Result<Ran> {
    run(node.admin_address(), &line.split(' ').collect::<Vec<_>>(), input.as_bytes())
}

/// The output of such a command, which has to succeed.
pub(crate) fn done(node: &Node, line: &str) -> Result<String> {
    say(node, line, "")?.text().context(line.to_owned())
}

/// Checks the exit status of such a command, and a part of what it prints.
pub(crate) fn expect(node: &Node, line: &str, status: i32, part: &str) -> Result<()> {
    let ran = say(node, line, "")?;
    let said = String::from_utf8(ran.out)? + &ran.err;
    ensure!(ran.status == status && said.contains(part), "{line}: status {}: {said}", ran.status);
    Ok(())
}

/// Waits until such a command prints this.
pub(crate) fn until_said(node: &Node, line: &str, part: &str) -> Result<()> {
    let waited = walrus_tests::load::until(line, || expect(node, line, 0, part).is_ok());
    waited.map(drop).or_else(|_| expect(node, line, 0, part))
}

/// A node, and its folder.
pub(crate) struct World {
    pub(crate) node: Node,
    _folder: TempDir,
}

impl World {
    pub(crate) fn new() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
        Ok(Self { node, _folder: folder })
    }

    /// With these lines in its settings file.
    pub(crate) fn with(yaml: &str) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let node = Node::start(
            &folder.path().join("data"),
            walrus_tests::configured(folder.path(), yaml)?,
        )?;
        Ok(Self { node, _folder: folder })
    }

    pub(crate) fn ctl(&self, args: &[&str]) -> Result<Ran> {
        self.feed(args, b"")
    }

    pub(crate) fn feed(&self, args: &[&str], input: &[u8]) -> Result<Ran> {
        run(self.node.admin_address(), args, input)
    }
}
