//! Checks what `read_committed` consumers have seen of transactions, by the rules of Elle and Adya.
//!
//! Write cycles (G0) are not reported: Kafka's transactions may interleave their records in a
//! partition, by design. Unlike the rest of the checker, this part keeps its records in memory.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    clients::{Clients, PartitionKey},
    error::EntryError,
    tally::Tally,
};
use crate::{entry::Ending, verdict::Kind};

/// Transactions, inputs and reads together, at about 100 bytes each.
const ITEMS_MAX: usize = 10_000_000;

/// A transaction and the number of one of its records.
type Record = (u64, u64);
/// A partition and an offset.
type Position = (PartitionKey, i64);

#[derive(Debug)]
pub(super) struct Transaction {
    /// When it ended.
    pub(super) t: u64,
    pub(super) ending: Ending,
    pub(super) records: u64,
    pub(super) inputs: Vec<Record>,
    /// The partition of its first record.
    pub(super) place: PartitionKey,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Read {
    pub(super) t: u64,
    pub(super) reader: u32,
    pub(super) at: Position,
    pub(super) record: Record,
}

#[derive(Debug, Default)]
pub(super) struct Transactions {
    all: BTreeMap<u64, Transaction>,
    /// When the producers asked for their commits.
    commits: BTreeMap<u64, u64>,
    reads: Vec<Read>,
    items: usize,
}

/// Reports anomalies.
struct Findings<'a>(&'a Clients, &'a mut Tally);

impl Findings<'_> {
    fn of_read(&mut self, kind: Kind, read: &Read, what: &str) {
        let Read { t, at: (place, offset), record: (id, number), .. } = *read;
        let what = format!("record {number} of transaction {id} {what}");
        self.1.add(self.0, kind, place, 1, || (Some(t), Some(offset), what));
    }

    fn of_transaction(&mut self, kind: Kind, id: u64, transaction: &Transaction, what: &str) {
        self.1.add(self.0, kind, transaction.place, 1, || {
            (None, None, format!("transaction {id} {what}"))
        });
    }
}

impl Transactions {
    pub(super) fn add(&mut self, id: u64, transaction: Transaction) -> Result<(), EntryError> {
        self.count(1 + transaction.inputs.len())?;
        let known = self.all.insert(id, transaction);
        known.map_or(Ok(()), |_| Err(EntryError::DeclaredTwice { kind: "transaction", id }))
    }

    pub(super) fn read(&mut self, read: Read) -> Result<(), EntryError> {
        self.count(1)?;
        self.reads.push(read);
        Ok(())
    }

    pub(super) fn committing(&mut self, id: u64, t: u64) -> Result<(), EntryError> {
        self.count(1)?;
        self.commits.insert(id, t);
        Ok(())
    }

    /// Whether the commit was first requested after the time `t`.
    pub(super) fn is_committing_after(&self, id: u64, t: u64) -> bool {
        self.commits.get(&id).is_some_and(|asked| *asked > t)
    }

    /// Whether the coordinator has acknowledged a commit that was first requested after the time `t`.
    pub(super) fn is_committed_after(&self, id: u64, t: u64) -> bool {
        self.ending(id) == Ending::Committed && self.is_committing_after(id, t)
    }

    /// When a transaction ended; `u64::MAX` if it never did.
    pub(super) fn ended(&self, id: u64) -> u64 {
        self.all.get(&id).map_or(u64::MAX, |transaction| transaction.t)
    }

    pub(super) fn ending(&self, id: u64) -> Ending {
        self.all.get(&id).map_or(Ending::Unknown, |transaction| transaction.ending)
    }

    /// The partition of its first record.
    pub(super) fn place(&self, id: u64) -> Option<PartitionKey> {
        self.all.get(&id).map(|transaction| transaction.place)
    }

    fn count(&mut self, items: usize) -> Result<(), EntryError> {
        self.items += items;
        let too_many =
            EntryError::TooMany { kind: "transactions and reads of them", max: ITEMS_MAX };
        if self.items > ITEMS_MAX { Err(too_many) } else { Ok(()) }
    }

    pub(super) fn judge(&self, clients: &Clients, tally: &mut Tally) {
        let is_last = |read: &&Read| clients.readers[read.reader as usize].last;
        let log: BTreeMap<Position, Record> =
            self.reads.iter().filter(is_last).map(|read| (read.at, read.record)).collect();
        let is_read_back = clients.readers.iter().any(|reader| reader.last);
        let mut findings = Findings(clients, tally);
        self.judge_reads(is_read_back.then_some(&log), &mut findings);
        if is_read_back {
            self.judge_wholeness(&log.into_values().collect(), &mut findings);
        }
        self.judge_inputs(&mut findings);
    }

    /// Each record has one offset, each offset one record, and each reader gets them in order.
    fn judge_reads(&self, log: Option<&BTreeMap<Position, Record>>, findings: &mut Findings<'_>) {
        let mut offsets = BTreeMap::new();
        let mut records = BTreeMap::new();
        let mut positions = BTreeMap::new();
        for read in &self.reads {
            let Read { reader, at: (place, offset), record, .. } = *read;
            match self.all.get(&record.0) {
                None => findings.of_read(
                    Kind::Foreign,
                    read,
                    "was read, and no file has that transaction",
                ),
                Some(transaction) if transaction.ending == Ending::Aborted => {
                    findings.of_read(Kind::AbortedRead, read, "was read, although it was aborted");
                }
                Some(transaction) if record.1 >= transaction.records => {
                    findings.of_read(Kind::Foreign, read, "was read, but never acknowledged");
                }
                Some(_) => {}
            }
            if *offsets.entry(record).or_insert(read.at) != read.at {
                findings.of_read(Kind::Duplicate, read, "is at another offset too");
            }
            if *records.entry(read.at).or_insert(record) != record {
                findings.of_read(Kind::Inconsistent, read, "has the offset of another record");
            }
            if log.is_some_and(|log| !log.contains_key(&read.at)) {
                findings.of_read(Kind::Vanished, read, "was read, but was missing after the run");
            }
            let Some(before) = positions.insert((reader, place), offset) else { continue };
            if offset <= before {
                findings.of_read(Kind::Repeated, read, &format!("was read after offset {before}"));
            } else if log
                .is_some_and(|log| log.range((place, before + 1)..read.at).next().is_some())
            {
                findings.of_read(
                    Kind::Skipped,
                    read,
                    &format!("was read directly after offset {before}"),
                );
            }
        }
    }

    /// A committed transaction is whole; one with an unknown result is whole or absent (G1b).
    fn judge_wholeness(&self, log: &BTreeSet<Record>, findings: &mut Findings<'_>) {
        for (id, transaction) in
            self.all.iter().filter(|(_, transaction)| transaction.ending != Ending::Aborted)
        {
            let found = log.range((*id, 0)..(*id, transaction.records)).count();
            if found == 0 && transaction.records > 0 && transaction.ending == Ending::Committed {
                findings.of_transaction(
                    Kind::Lost,
                    *id,
                    transaction,
                    "was committed, and none of its records is there",
                );
            } else if found > 0 && u64::try_from(found) != Ok(transaction.records) {
                let what = format!("has {found} of its {} records in the log", transaction.records);
                findings.of_transaction(Kind::Torn, *id, transaction, &what);
            }
        }
    }

    /// No record is the input of two transactions that took effect, and no transaction depends on
    /// its own output (G1c).
    fn judge_inputs(&self, findings: &mut Findings<'_>) {
        let read: BTreeSet<u64> = self.reads.iter().map(|read| read.record.0).collect();
        let mut left: BTreeMap<u64, usize> = BTreeMap::new();
        let mut consumers: BTreeMap<Record, Vec<u64>> = BTreeMap::new();
        let effective = self.all.iter().filter(|(id, transaction)| {
            transaction.ending == Ending::Committed || read.contains(id)
        });
        for (id, transaction) in effective {
            left.insert(*id, 0);
            for input in &transaction.inputs {
                let others = consumers.entry(*input).or_default();
                if let Some(other) = others.first() {
                    let what = format!(
                        "has consumed record {} of transaction {}, as {other} has",
                        input.1, input.0
                    );
                    findings.of_transaction(Kind::ProcessedTwice, *id, transaction, &what);
                }
                others.push(*id);
            }
        }
        // Takes away transactions whose inputs are all taken away. What stays is on or behind a cycle.
        consumers.retain(|(producer, _), _| left.contains_key(producer));
        for id in consumers.values().flatten() {
            *left.entry(*id).or_default() += 1;
        }
        let mut free: Vec<u64> =
            left.iter().filter(|(_, inputs)| **inputs == 0).map(|(id, _)| *id).collect();
        while let Some(id) = free.pop() {
            left.remove(&id);
            for next in consumers.range((id, 0)..=(id, u64::MAX)).flat_map(|(_, ids)| ids) {
                let inputs = left.entry(*next).or_default();
                *inputs -= 1;
                if *inputs == 0 {
                    free.push(*next);
                }
            }
        }
        for id in left.into_keys() {
            findings.of_transaction(
                Kind::Circular,
                id,
                &self.all[&id],
                "depends on a transaction that has read its own result",
            );
        }
    }
}
