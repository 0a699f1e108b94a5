//! The checker: may a log behave as its clients saw it?
//!
//! Entries become items, which are sorted three times: by time (`timeline`: positions of readers,
//! high watermarks, commits), by writer and number (`records`: lost, duplicate and moved records)
//! and by offset (`offsets`: two records at one offset). Items that do not fit in memory are sorted
//! in temporary files. So the memory depends on the number of clients and partitions, not on the
//! number of records. Only `transactions`, `sparse`, `queues` and `schemas` keep their records in
//! memory, up to a limit.

mod clients;
mod cuts;
mod error;
mod event;
mod group;
mod intake;
mod joined;
mod line;
mod offsets;
mod partitions;
mod queues;
mod records;
mod rising;
mod schemas;
mod sort;
mod sparse;
mod tally;
#[cfg(test)]
mod tests;
mod timeline;
mod transactions;

use std::{
    env,
    io::{self, BufRead, Read as _},
    path::PathBuf,
    time::Duration,
};

pub use self::error::Error;
use self::{
    clients::Clients, cuts::Cuts, error::Refusal, intake::Intake, joined::Joined, offsets::Offsets,
    partitions::Partitions, records::Records, sort::Sorter, sparse::Sparse, tally::Tally,
    timeline::Timeline, transactions::Transactions,
};
use crate::{
    entry::Entry,
    verdict::{HistoryCheck, Seen},
};

/// A longer line is not an entry.
const LINE_BYTES_MAX: u64 = 1 << 20;

/// Limits of the checker.
#[derive(Debug, Clone)]
pub struct Limits {
    /// Memory for sorting. The rest is sorted on disk.
    pub memory_bytes: usize,
    /// The directory for temporary files. They have no name and are deleted with the process.
    pub folder: PathBuf,
    /// How long two members of a group may read the same partition, because the previous owner
    /// learns about the rebalance late.
    pub handover: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        let handover = Duration::from_secs(30);
        Self { memory_bytes: 96 << 20, folder: env::temp_dir(), handover }
    }
}

/// Checks several files as one history. Each has a name, for errors.
///
/// # Errors
/// A file cannot be read or is not a history, or the temporary directory cannot be used.
pub fn check<R: BufRead>(
    inputs: impl IntoIterator<Item = (String, R)>,
    limits: &Limits,
) -> Result<HistoryCheck, Error> {
    let mut checker = Checker::new(limits);
    for (name, input) in inputs {
        checker.read(&name, input)?;
    }
    checker.finish()
}

/// Reads a history, file by file or entry by entry.
#[derive(Debug)]
pub struct Checker {
    limits: Limits,
    intake: Intake,
}

impl Checker {
    /// A checker with an empty history.
    pub fn new(limits: &Limits) -> Self {
        let sixth = limits.memory_bytes / 6;
        let intake = Intake {
            clients: Clients::default(),
            partitions: Partitions::default(),
            cuts: Cuts::default(),
            joined: Joined::default(),
            records: Sorter::new(&limits.folder, 3 * sixth),
            events: Sorter::new(&limits.folder, sixth),
            seen: Seen::default(),
            tally: Tally::default(),
            transactions: Transactions::default(),
            sparse: Sparse::default(),
            queues: queues::Queues::default(),
            schemas: schemas::Schemas::default(),
        };
        Self { limits: limits.clone(), intake }
    }

    /// Reads a file.
    ///
    /// # Errors
    /// See [`check`].
    pub fn read(&mut self, name: &str, mut input: impl BufRead) -> Result<(), Error> {
        let mut text = Vec::new();
        for line in 1.. {
            text.clear();
            let bytes = (&mut input).take(LINE_BYTES_MAX).read_until(b'\n', &mut text);
            if bytes.map_err(|why| Error::Read { name: name.to_owned(), why })? == 0 {
                break;
            }
            let is_whole = text.pop_if(|last| *last == b'\n').is_some();
            match line::parse(&text) {
                Ok(entry) => self.take(entry, name, line)?,
                Err(_) if text.trim_ascii().is_empty() => {}
                // The client was killed while it wrote the line.
                Err(_) if !is_whole && input.fill_buf().is_ok_and(<[u8]>::is_empty) => {
                    self.intake.seen.cut_off += 1;
                }
                Err(why) => {
                    // Serde sees a single line, so its line number is always 1.
                    let why = why.to_string().replace(" at line 1 column ", " at column ");
                    return Err(Error::Entry { name: name.to_owned(), line, why });
                }
            }
        }
        Ok(())
    }

    /// Adds one entry.
    ///
    /// # Errors
    /// See [`check`]. The file name is `memory`, and the line is the number of the entry.
    pub fn push(&mut self, entry: Entry) -> Result<(), Error> {
        let line = self.intake.seen.lines + 1;
        self.take(entry, "memory", line)
    }

    fn take(&mut self, entry: Entry, name: &str, line: u64) -> Result<(), Error> {
        self.intake.push(entry).map_err(|refusal| match refusal {
            Refusal::Entry(why) => {
                Error::Entry { name: name.to_owned(), line, why: why.to_string() }
            }
            Refusal::Folder(why) => self.folder(why),
        })
    }

    fn folder(&self, why: io::Error) -> Error {
        Error::Folder { folder: self.limits.folder.clone(), why }
    }

    /// The verdict on all entries.
    ///
    /// # Errors
    /// The temporary directory cannot be used.
    pub fn finish(self) -> Result<HistoryCheck, Error> {
        let Self { limits, intake } = self;
        let failed = |why| Error::Folder { folder: limits.folder.clone(), why };
        judge(intake, &limits).map_err(failed)
    }
}

fn judge(intake: Intake, limits: &Limits) -> io::Result<HistoryCheck> {
    let Intake {
        mut clients,
        mut partitions,
        cuts,
        mut joined,
        records,
        mut events,
        mut seen,
        mut tally,
        transactions,
        mut sparse,
        queues,
        schemas,
    } = intake;
    joined.write_all(&mut events)?;
    let handover_us = u64::try_from(limits.handover.as_micros()).unwrap_or(u64::MAX);
    Timeline {
        clients: &clients,
        partitions: &mut partitions,
        seen: &mut seen,
        tally: &mut tally,
        sparse: &mut sparse,
        handover_us,
    }
    .judge(events)?;
    let mut offsets = Offsets::new(Sorter::new(&limits.folder, limits.memory_bytes / 2));
    Records {
        clients: &mut clients,
        partitions: &partitions,
        seen: &mut seen,
        tally: &mut tally,
        offsets: &mut offsets,
        sparse: &sparse,
    }
    .judge(records)?;
    offsets.judge(&clients, &mut tally)?;
    transactions.judge(&clients, &mut tally);
    sparse::Judge::new(&sparse, &clients, &partitions, &transactions, &cuts)
        .judge(&mut seen, &mut tally);
    queues.judge(&clients, &mut tally);
    schemas.judge(&clients, &cuts, &mut seen, &mut tally);
    clients.report(&mut tally);
    seen.partitions = u64::try_from(partitions.written()).unwrap_or(u64::MAX);
    Ok(HistoryCheck { seen, anomalies: tally.finish() })
}
