//! What the clients of a run have seen, for the checker of the playbooks.

use std::cell::{Cell, RefCell};

use walrus_checker::{
    check::{Checker, Limits},
    entry::Entry,
    verdict::{Example, HistoryCheck, Seen},
};

use crate::outcome::{Failure, Rule};

#[derive(Debug, Default)]
pub(crate) struct History {
    /// Entries that the checker needs before all others of their topic.
    preface: RefCell<Vec<Entry>>,
    entries: RefCell<Vec<Entry>>,
    last_id: Cell<u64>,
}

impl History {
    /// A number for a writer, a reader or a transaction.
    pub(crate) fn new_id(&self) -> u64 {
        self.last_id.set(self.last_id.get() + 1);
        self.last_id.get()
    }

    pub(crate) fn record(&self, entry: Entry) {
        tracing::trace!(?entry);
        self.entries.borrow_mut().push(entry);
    }

    /// Records an entry that has to come before earlier ones, such as a cut.
    pub(crate) fn record_first(&self, entry: Entry) {
        tracing::trace!(?entry);
        self.preface.borrow_mut().push(entry);
    }

    /// Checks all entries, and returns how much they contain.
    pub(crate) fn judge(&self) -> Result<Seen, Failure> {
        let verdict = check(self.preface.take().into_iter().chain(self.entries.take()))?;
        if verdict.is_clean() {
            return Ok(verdict.seen);
        }
        let place = |example: &Example| format!("{}/{}", example.topic, example.partition);
        Err(Rule::History.broken(describe(&verdict, place)))
    }
}

/// The checker's verdict on a history.
pub(crate) fn check(entries: impl IntoIterator<Item = Entry>) -> Result<HistoryCheck, Failure> {
    let unusable = |why| Rule::History.broken(format!("the history is not valid: {why}"));
    // With less memory the checker would sort in real files, which a simulated thread must not use.
    let mut checker = Checker::new(&Limits { memory_bytes: usize::MAX, ..Limits::default() });
    for entry in entries {
        checker.push(entry).map_err(unusable)?;
    }
    checker.finish().map_err(unusable)
}

/// A line for each kind of anomaly, and one for each example, which begins with its `place`.
pub(crate) fn describe(verdict: &HistoryCheck, place: impl Fn(&Example) -> String) -> String {
    let mut lines = Vec::new();
    for anomaly in &verdict.anomalies {
        lines.push(format!("{}: {}", anomaly.kind.words(), anomaly.count));
        for example in &anomaly.examples {
            lines.push(format!("  {}: {}", place(example), example.what));
        }
    }
    lines.join("\n")
}
