//! `walrusd storage` and `recover`: measure a disk, and work on the files of a node.

mod dump;
mod export;
mod folder;
pub mod recover;
mod report;
mod selftest;

use std::{
    fmt::Display,
    io::{self, Write as _},
    time::{Duration, Instant},
};

use anyhow::Result;
use serde::Serialize;
use walrus_config::{Config, StorageCommand, StorageOutput};
use walrus_host::process;

use self::folder::Folder;

/// Whether a command has found damage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Integrity {
    Intact,
    Damaged,
}

/// Runs a command and prints its result to `out`.
///
/// # Errors
/// The directory or the disk cannot be used, or `out` is closed.
pub fn run(
    command: &StorageCommand,
    config: &Config,
    output: StorageOutput,
    out: &mut dyn io::Write,
) -> Result<Integrity> {
    let mut out = Out { output, out };
    let verdict = match command {
        StorageCommand::Selftest { seconds, mib } => {
            let time = Duration::from_secs(u64::from(*seconds));
            out.show(&selftest::run(config, time, u64::from(*mib) << 20)?)
                .map(|()| Integrity::Intact)?
        }
        StorageCommand::Inspect | StorageCommand::Verify => {
            let reads_all = matches!(command, StorageCommand::Verify);
            let report = report::of(&Folder::lock(config)?, reads_all)?;
            out.show(&report)?;
            report.verdict()
        }
        StorageCommand::Dump { what, from, records } => {
            dump::run(&Folder::lock(config)?, what, *from, *records, &mut out)?
        }
        StorageCommand::Export { file, to } => export::run(file, to.as_deref(), &mut out)?,
    };
    out.out.flush()?;
    Ok(verdict)
}

struct Out<'a> {
    output: StorageOutput,
    out: &'a mut dyn io::Write,
}

impl Out<'_> {
    fn show(&mut self, document: &(impl Serialize + Display)) -> io::Result<()> {
        match self.output {
            StorageOutput::Text => writeln!(self.out, "{document}"),
            StorageOutput::Json => writeln!(self.out, "{}", serde_json::to_string(document)?),
        }
    }
}

/// Progress on standard error: one line on a terminal, otherwise a line every ten seconds.
struct Progress {
    is_terminal: bool,
    shown: Instant,
}

impl Progress {
    fn new() -> Self {
        Self { is_terminal: process::is_terminal(&io::stderr()), shown: Instant::now() }
    }

    fn now(&mut self, what: impl Display) {
        let (before, after) = if self.is_terminal { ("\r\x1b[K", "") } else { ("", "\n") };
        drop(write!(process::stderr(), "{before}{what}{after}"));
        self.shown = Instant::now();
    }

    fn sometimes(&mut self, what: impl Display) {
        if self.shown.elapsed()
            >= Duration::from_millis(if self.is_terminal { 200 } else { 10_000 })
        {
            self.now(what);
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.is_terminal {
            self.now("");
        }
    }
}

/// Bytes in the unit that fits.
fn size(bytes: u64) -> String {
    walrus_types::size::Size(bytes).to_string()
}
