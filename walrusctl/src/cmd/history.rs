//! `walrusctl history`: checks what clients recorded about a log. Sends no requests.

use std::{
    cell::RefCell,
    fs::{self, File},
    io::{self, BufRead, BufReader, Read},
    path::PathBuf,
};

use serde::Serialize;
use walrus_admin_api::Kind;
use walrus_checker::{
    check::{Checker, Error, Limits},
    files,
    verdict::{Anomaly, Example, HistoryCheck, Seen},
};

use crate::{
    cli::History,
    failure::{Exit, Failure},
    out::Console,
    progress::Progress,
};

/// Examples that are shown of each kind; `-o json` has more.
const SHOWN_MAX: usize = 3;
const READ_BYTES: usize = 256 << 10;
/// A history of this size takes seconds, so a progress line is shown.
const LONG_BYTES: u64 = 64 << 20;

/// The verdict as a JSON document.
#[derive(Debug, Serialize)]
struct Checked {
    #[serde(flatten)]
    verdict: HistoryCheck,
}

impl Kind for Checked {
    const KIND: &'static str = "HistoryVerdict";
}

/// Runs `walrusctl history check`.
///
/// # Errors
/// The history has anomalies, or the files cannot be checked.
pub(crate) fn run(verb: &History, console: &Console) -> Result<(), Failure> {
    let History::Check { files: named, handover } = verb;
    let limits = Limits { handover: *handover, ..Limits::default() };
    let mut inputs = Vec::new();
    for file in named {
        let found = files::find(file).map_err(|why| {
            Failure::new(Exit::Usage, format_args!("cannot read {}", file.display()), why)
        })?;
        if found.is_empty() {
            let what = format!("no history in {}", file.display());
            return Err(Failure::new(Exit::Usage, what, "it contains no .jsonl file")
                .next("give the files, or the report directory of a playbook run"));
        }
        inputs.extend(found);
    }
    let verdict = check(&inputs, &limits, console)?;
    let kinds: Vec<_> = verdict.anomalies.iter().map(|found| found.kind.code()).collect();
    console.show(&Checked { verdict }, |checked| text(&checked.verdict))?;
    if kinds.is_empty() {
        return Ok(());
    }
    Err(Failure::new(Exit::Failed, "the history has anomalies", kinds.join(", ")))
}

fn check(inputs: &[PathBuf], limits: &Limits, console: &Console) -> Result<HistoryCheck, Failure> {
    let sizes = inputs.iter().map(|file| fs::metadata(file).map_or(0, |found| found.len()));
    let bytes: u64 = sizes.sum();
    let progress =
        (bytes >= LONG_BYTES).then(|| Progress::new(console, "history, MiB", bytes >> 20));
    let read = RefCell::new((0, progress));
    let failed = |why: Error| Failure::new(Exit::Usage, "cannot check the history", why);
    let mut checker = Checker::new(limits);
    for path in inputs {
        let name = path.display().to_string();
        let file = File::open(path)
            .map_err(|why| Failure::new(Exit::Usage, format_args!("cannot read {name}"), why))?;
        let file = Counted { file: BufReader::with_capacity(READ_BYTES, file), read: &read };
        checker.read(&name, file).map_err(failed)?;
    }
    if let (bytes, Some(progress)) = &mut *read.borrow_mut() {
        progress.at(*bytes >> 20, "sorting");
    }
    checker.finish().map_err(failed)
}

/// A file that counts the bytes read, over all files.
struct Counted<'a, 'console> {
    file: BufReader<File>,
    read: &'a RefCell<(u64, Option<Progress<'console>>)>,
}

impl Read for Counted<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read(buffer)
    }
}

impl BufRead for Counted<'_, '_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.file.buffer().is_empty() {
            let found = self.file.fill_buf()?.len();
            let (bytes, progress) = &mut *self.read.borrow_mut();
            *bytes += u64::try_from(found).unwrap_or(0);
            if let Some(progress) = progress {
                progress.at(*bytes >> 20, "");
            }
        }
        self.file.fill_buf()
    }

    fn consume(&mut self, amount: usize) {
        self.file.consume(amount);
    }
}

fn text(HistoryCheck { seen, anomalies }: &HistoryCheck) -> String {
    let Seen { acked, refused, unknown, unknown_read, read, read_back, unread, pruned, .. } = seen;
    let mut text = format!(
        "acknowledged  {}, in {}\n\
         rejected      {refused}\n\
         unknown       {unknown}; unknown and in the log: {unknown_read}\n\
         read          {read}; after the run: {read_back}\n",
        walrus_admin_api::finding::count(acked, "record"),
        walrus_admin_api::finding::count(seen.partitions, "partition")
    );
    if seen.transactions > 0 {
        text += &format!("transactions  {}\n", seen.transactions);
    }
    if *pruned > 0 {
        text += &format!("deleted       {pruned} by retention\n");
    }
    if *unread > 0 {
        text += &format!(
            "not checked   {unread}: no consumer read them after the run, so they may be lost\n"
        );
    }
    if anomalies.is_empty() {
        text += "anomalies     none\n";
    }
    for Anomaly { kind, count, examples } in anomalies {
        text += &format!("\n{}: {}: {count}\n", kind.code(), kind.words());
        for example in examples.iter().take(SHOWN_MAX) {
            text += &format!("  {}\n", one(example));
        }
        text += &format!("  next: {}\n", kind.next());
    }
    text
}

/// Formats an example as a line: partition, offset, time, finding.
fn one(Example { topic, partition, offset, t, what }: &Example) -> String {
    let offset = offset.map(|offset| format!(" offset {offset}")).unwrap_or_default();
    let t = t.map(|us| format!(", {}.{:03} s", us / 1_000_000, us / 1_000 % 1_000));
    format!("{topic}/{partition}{offset}{}: {what}", t.unwrap_or_default())
}
