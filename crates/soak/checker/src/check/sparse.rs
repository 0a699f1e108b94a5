//! Checks topics in which offsets may have no record for a consumer: those with transactions or
//! compaction. For each jump of a consumer it decides whether the records between may be missing.
//!
//! A record may be missing if its transaction did not commit, if a later record of its key was sent
//! before the jump, if it is a tombstone older than `delete.retention.ms`, or if a plan has given it
//! up. This part keeps its records in memory.

mod divided;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

pub(super) use self::divided::Doubt;
use super::{
    clients::{Clients, PartitionKey},
    cuts::Cuts,
    error::EntryError,
    partitions::Partitions,
    tally::Tally,
    transactions::Transactions,
};
use crate::{
    entry::{Ending, Span},
    verdict::{Kind, Seen},
};

/// Sends, acknowledgements and reads together, at about 100 bytes each.
const ITEMS_MAX: u64 = 10_000_000;

/// A partition, a writer and the number of its record.
type Record = (PartitionKey, u32, u64);
/// A partition and an offset.
type Position = (PartitionKey, u64);
/// A record of a key, with its offset if any client knows it.
type Version = (Option<u64>, Sent);

/// What a writer said about a record before it sent it.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Sent {
    pub(super) t: u64,
    pub(super) key: Option<u64>,
    pub(super) is_tombstone: bool,
    pub(super) transaction: Option<u64>,
}

/// Offsets of which a reader received no record, although it continued behind them.
#[derive(Debug, Clone)]
pub(super) struct Jump {
    pub(super) place: PartitionKey,
    pub(super) reader: u32,
    pub(super) over: Range<u64>,
    /// When the reader started or sought last.
    pub(super) since: u64,
    pub(super) t: u64,
}

/// A record whose offset a transaction commits for the group of a reader.
#[derive(Debug, Clone, Copy)]
pub(super) struct Input {
    pub(super) t: u64,
    pub(super) reader: u32,
    pub(super) at: Position,
    pub(super) transaction: u64,
}

#[derive(Debug, Default)]
pub(super) struct Sparse {
    /// By topic: `delete.retention.ms` in microseconds, if it is compacted.
    topics: BTreeMap<u32, Option<u64>>,
    /// By topic: compaction may have seen all records that were sent until this time.
    compacted_until: BTreeMap<u32, u64>,
    /// Readers with `read_uncommitted`.
    uncommitted: BTreeSet<u32>,
    sent: BTreeMap<Record, Sent>,
    /// The records that were acknowledged at an offset, or read from it.
    log: BTreeMap<Position, Record>,
    /// Records that were acknowledged without an offset, and when.
    unplaced: BTreeMap<Record, u64>,
    /// What each reader received from an offset, and when it last did.
    reads: BTreeMap<(u32, Position), (u64, Record)>,
    inputs: Vec<Input>,
    /// The acknowledged records that cuts have given up.
    taken: Vec<divided::Taken>,
    doubts: Vec<Doubt>,
    pub(super) jumps: Vec<Jump>,
    items: u64,
}

impl Sparse {
    pub(super) fn declare(&mut self, topic: u32, tombstone_ms: Option<u64>) {
        self.topics.insert(topic, tombstone_ms.map(|ms| ms.saturating_mul(1_000)));
    }

    pub(super) fn compacted(&mut self, topic: u32, t: u64) {
        let until = self.compacted_until.entry(topic).or_default();
        *until = t.max(*until);
    }

    pub(super) fn has(&self, place: PartitionKey) -> bool {
        self.topics.contains_key(&place.topic())
    }

    /// How long a tombstone stays, if the topic is compacted.
    pub(super) fn tombstone_us(&self, place: PartitionKey) -> Option<u64> {
        self.topics.get(&place.topic()).copied().flatten()
    }

    pub(super) fn reads_uncommitted(&mut self, reader: u32) {
        self.uncommitted.insert(reader);
    }

    /// Whether the log of this reader ends at the last stable offset.
    pub(super) fn waits_for_transactions(&self, place: PartitionKey, reader: u32) -> bool {
        self.has(place) && !self.uncommitted.contains(&reader)
    }

    pub(super) fn sent(
        &mut self,
        place: PartitionKey,
        writer: u32,
        span: Span,
        sent: Sent,
    ) -> Result<(), EntryError> {
        for seq in self.numbers(place, span)? {
            self.sent.insert((place, writer, seq), sent);
        }
        Ok(())
    }

    pub(super) fn acked(
        &mut self,
        place: PartitionKey,
        writer: u32,
        span: Span,
        t: u64,
        first: Option<u64>,
    ) -> Result<(), EntryError> {
        for seq in self.numbers(place, span)? {
            let record = (place, writer, seq);
            match first {
                Some(first) => {
                    self.log.insert((place, first + (seq - span.seq)), record);
                }
                None => {
                    self.unplaced.insert(record, t);
                }
            }
        }
        Ok(())
    }

    pub(super) fn read(
        &mut self,
        place: PartitionKey,
        writer: u32,
        span: Span,
        t: u64,
        first: u64,
        reader: u32,
    ) -> Result<(), EntryError> {
        for seq in self.numbers(place, span)? {
            let at = (place, first + (seq - span.seq));
            let record = (place, writer, seq);
            self.log.entry(at).or_insert(record);
            self.reads.insert((reader, at), (t, record));
        }
        Ok(())
    }

    pub(super) fn input(&mut self, input: Input) -> Result<(), EntryError> {
        self.count(1)?;
        self.inputs.push(input);
        Ok(())
    }

    /// The numbers of these records; none if the rest of the checker judges their topic.
    fn numbers(&mut self, place: PartitionKey, span: Span) -> Result<Range<u64>, EntryError> {
        let count = if self.has(place) { span.count } else { 0 };
        self.count(count)?;
        Ok(span.seq..span.seq + count)
    }

    fn count(&mut self, items: u64) -> Result<(), EntryError> {
        self.items += items;
        let kind = "records and reads in topics with transactions or compaction";
        let max = usize::try_from(ITEMS_MAX).unwrap_or(usize::MAX);
        if self.items > ITEMS_MAX { Err(EntryError::TooMany { kind, max }) } else { Ok(()) }
    }

    fn about(&self, record: &Record) -> Sent {
        self.sent.get(record).copied().unwrap_or_default()
    }
}

/// Checks the records of sparse topics.
pub(super) struct Judge<'a> {
    sparse: &'a Sparse,
    clients: &'a Clients,
    partitions: &'a Partitions,
    transactions: &'a Transactions,
    cuts: &'a Cuts,
    undecided: divided::UndecidedTransactions,
    /// Transactions that had lost a record when their producers asked for the commit.
    divided: BTreeSet<u64>,
    /// Transactions of which a `read_committed` consumer received a record.
    visible: BTreeSet<u64>,
    /// The records of each key.
    keys: BTreeMap<(PartitionKey, u64), Vec<Version>>,
}

impl<'a> Judge<'a> {
    pub(super) fn new(
        sparse: &'a Sparse,
        clients: &'a Clients,
        partitions: &'a Partitions,
        transactions: &'a Transactions,
        cuts: &'a Cuts,
    ) -> Self {
        let committed = sparse.reads.iter().filter(|((by, _), _)| !sparse.uncommitted.contains(by));
        let visible = committed.filter_map(|(_, (_, record))| sparse.about(record).transaction);
        let visible = visible.collect();
        let keys = BTreeMap::new();
        let undecided = divided::undecided(sparse, clients, transactions, cuts);
        let divided = divided::divided(sparse, transactions);
        let mut judge = Self {
            sparse,
            clients,
            partitions,
            transactions,
            cuts,
            undecided,
            divided,
            visible,
            keys,
        };
        let placed: BTreeSet<&Record> = sparse.log.values().collect();
        let unplaced = sparse.sent.keys().filter(|record| !placed.contains(record));
        let all = sparse.log.iter().map(|((_, offset), record)| (Some(*offset), record));
        for (offset, record) in all.chain(unplaced.map(|record| (None, record))) {
            let sent = sparse.about(record);
            if let Some(key) = sent.key
                && judge.fate(sent.transaction) != Ending::Aborted
            {
                judge.keys.entry((record.0, key)).or_default().push((offset, sent));
            }
        }
        judge
    }

    pub(super) fn judge(&self, seen: &mut Seen, tally: &mut Tally) {
        self.forbidden_reads(tally);
        self.half_commits(tally);
        for jump in &self.sparse.jumps {
            self.jump(jump, tally);
        }
        self.inputs(tally);
        self.unplaced(tally);
        for (place, offset) in self.sparse.log.keys() {
            if self.cuts.is_in_gap(*place, *offset, u64::MAX) {
                seen.lost_as_allowed += 1;
                continue;
            }
            let partition = self.partitions.get(*place);
            seen.pruned += u64::from(*offset < partition.log_start);
            seen.unread += u64::from(*offset >= partition.log_start && !partition.is_read);
        }
        let is_checked = |place: PartitionKey| {
            self.sparse.tombstone_us(place).is_some() && self.partitions.get(place).is_read
        };
        seen.keys += self.keys.keys().map(|(place, _)| u64::from(is_checked(*place))).sum::<u64>();
    }

    /// What became of a transaction. A record without one counts as committed.
    fn fate(&self, transaction: Option<u64>) -> Ending {
        let Some(id) = transaction else { return Ending::Committed };
        match self.transactions.ending(id) {
            Ending::Unknown if self.divided.contains(&id) => Ending::Aborted,
            Ending::Unknown if self.visible.contains(&id) => Ending::Committed,
            known => known,
        }
    }

    /// Finds records that were read although they are aborted, or although a plan has given them up.
    fn forbidden_reads(&self, tally: &mut Tally) {
        for (&(reader, (place, offset)), (t, record)) in &self.sparse.reads {
            let is_aborted = self.fate(self.sparse.about(record).transaction) == Ending::Aborted;
            if is_aborted && !self.sparse.uncommitted.contains(&reader) {
                self.report(tally, Kind::AbortedRead, (place, offset), *t, || {
                    let who = self.clients.who_reads(reader);
                    let record = self.name(record);
                    format!("{who} received {record}, whose transaction was aborted")
                });
            }
            // A consumer during the run may have fetched the record before the cut.
            let is_last = self.clients.readers[reader as usize].last;
            if is_last && self.cuts.is_in_gap(place, offset, *t) {
                self.report(tally, Kind::RefusedButRead, (place, offset), *t, || {
                    let record = self.name(record);
                    format!("{record} is in a gap in the plan of a cut, but is in the log")
                });
            }
        }
    }

    fn jump(&self, jump: &Jump, tally: &mut Tally) {
        let Jump { place, reader, ref over, t, .. } = *jump;
        let who = || self.clients.who_reads(reader);
        for (&at, record) in self.sparse.log.range((place, over.start)..(place, over.end)) {
            let sent = self.sparse.about(record);
            match self.absence(jump, at.1, sent) {
                Absence::Allowed => {}
                Absence::KeyIsBack(older) => self.report(tally, Kind::Resurrected, at, t, || {
                    let who = who();
                    let record = self.name(record);
                    format!(
                        "{who} received the key at offset {older}, but not its tombstone, {record}"
                    )
                }),
                Absence::Wrong if self.clients.readers[reader as usize].last => {
                    let is_torn = sent.transaction.is_some_and(|id| self.visible.contains(&id));
                    let kind = if is_torn { Kind::Torn } else { Kind::Lost };
                    self.report(tally, kind, at, t, || {
                        format!(
                            "{} was in the log, but was missing after the run",
                            self.name(record)
                        )
                    });
                }
                Absence::Wrong => self.report(tally, Kind::Skipped, at, t, || {
                    let who = who();
                    let Range { start, end } = over;
                    format!(
                        "{who} was at offset {start} and continued at {end}, without {}",
                        self.name(record)
                    )
                }),
            }
        }
    }

    /// Judges that a reader did not receive the record at this offset.
    fn absence(&self, jump: &Jump, offset: u64, sent: Sent) -> Absence {
        let Jump { place, reader, since, t, .. } = *jump;
        let tombstone_us = self.sparse.tombstone_us(place);
        if self.cuts.is_in_gap(place, offset, t) {
            return Absence::Allowed;
        }
        if self.fate(sent.transaction) != Ending::Committed
            || self.may_be_aborted(jump, offset, sent)
        {
            let is_served = self.sparse.uncommitted.contains(&reader) && tombstone_us.is_none();
            return if is_served { Absence::Wrong } else { Absence::Allowed };
        }
        let of_key = sent.key.and_then(|key| self.keys.get(&(place, key)));
        let (Some(tombstone_us), Some(of_key)) = (tombstone_us, of_key) else {
            return Absence::Wrong;
        };
        if of_key.iter().any(|other| self.may_replace(jump, offset, sent, other)) {
            return Absence::Allowed;
        }
        if !sent.is_tombstone || t.saturating_sub(sent.t) < tombstone_us {
            return Absence::Wrong;
        }
        // A consumer that takes longer than a tombstone stays may miss it, as on Kafka.
        let was_received = |at: &u64| {
            let read = self.sparse.reads.get(&(reader, (place, *at)));
            *at < offset && read.is_some_and(|(when, _)| *when >= since)
        };
        let newest = of_key.iter().filter(|(at, _)| at.as_ref().is_some_and(was_received));
        match newest.max_by_key(|(at, _)| *at) {
            Some((Some(older), record))
                if !record.is_tombstone && t.saturating_sub(since) < tombstone_us =>
            {
                Absence::KeyIsBack(*older)
            }
            _ => Absence::Allowed,
        }
    }

    /// Whether another record of its key explains that a jump has missed the record at this offset.
    fn may_replace(&self, jump: &Jump, offset: u64, sent: Sent, version: &Version) -> bool {
        let (other_offset, other) = *version;
        if other.t > jump.t {
            return false;
        }
        let compacted_until = self.sparse.compacted_until.get(&jump.place.topic());
        if compacted_until.is_some_and(|until| other.t <= *until) {
            return other_offset.map_or(other.t > sent.t, |other_offset| other_offset > offset);
        }
        // After the run the newest record of a key is read, unless it is an old tombstone. That
        // shows its offset, and that its transaction is committed.
        let may_be_unread = other.is_tombstone || !self.clients.readers[jump.reader as usize].last;
        let Some(other_offset) = other_offset else { return may_be_unread };
        let may_be_committed = may_be_unread
            || !self.partitions.get(jump.place).is_read
            || self.fate(other.transaction) == Ending::Committed;
        other_offset > offset && may_be_committed
    }

    /// The transactions of a group that took effect have consumed each record exactly once.
    fn inputs(&self, tally: &mut Tally) {
        let mut groups: BTreeMap<(Option<u32>, PartitionKey), Vec<&Input>> = BTreeMap::new();
        for input in &self.sparse.inputs {
            let group = self.clients.readers[input.reader as usize].group;
            groups.entry((group, input.at.0)).or_default().push(input);
        }
        for ((_, place), mut inputs) in groups {
            inputs.sort_by_key(|input| (input.at, input.t));
            let mut next = self.partitions.get(place).log_start;
            let mut before = None;
            for &Input { t, reader, at, transaction } in inputs {
                match self.consumption(transaction, place, t) {
                    Consumption::Done => {}
                    Consumption::NotDone => continue,
                    Consumption::Unknown => {
                        next = next.max(at.1 + 1);
                        continue;
                    }
                }
                if let Some((_, other)) = before.filter(|(known, _)| *known == at) {
                    self.report(tally, Kind::ProcessedTwice, at, t, || {
                        format!("the transactions {other} and {transaction} have both consumed it")
                    });
                }
                if next < at.1 {
                    self.unprocessed(&Jump { place, reader, over: next..at.1, since: 0, t }, tally);
                }
                next = next.max(at.1 + 1);
                before = Some((at, transaction));
            }
        }
    }

    /// Whether a transaction has consumed the record of `place` that it read at the time `t`.
    fn consumption(&self, transaction: u64, place: PartitionKey, t: u64) -> Consumption {
        // A restore may keep the offsets of a recent transaction without its records, or its
        // records without its offsets.
        let is_recent =
            self.transactions.ended(transaction) > self.cuts.after(place, t).positions_until;
        match self.fate(Some(transaction)) {
            Ending::Aborted => Consumption::NotDone,
            _ if is_recent => Consumption::Unknown,
            Ending::Committed => Consumption::Done,
            // Its records would have been read after the run.
            Ending::Unknown if self.is_read_back(transaction) => Consumption::NotDone,
            Ending::Unknown => Consumption::Unknown,
        }
    }

    fn unprocessed(&self, jump: &Jump, tally: &mut Tally) {
        let Jump { place, reader, ref over, t, .. } = *jump;
        if self.sparse.has(place) {
            return self.jump(jump, tally);
        }
        tally.add(self.clients, Kind::Skipped, place, over.end - over.start, || {
            let who = self.clients.who_reads(reader);
            let what =
                format!("no transaction has consumed it, and {who} continued at {}", over.end);
            (Some(t), i64::try_from(over.start).ok(), what)
        });
    }

    /// Whether the first partition of a transaction was read after the run, and keeps every record.
    fn is_read_back(&self, transaction: u64) -> bool {
        self.transactions.place(transaction).is_some_and(|place| self.is_whole(place))
    }

    fn is_whole(&self, place: PartitionKey) -> bool {
        let partition = self.partitions.get(place);
        partition.is_read && partition.log_start == 0 && self.sparse.tombstone_us(place).is_none()
    }

    /// Finds lost records among those whose acknowledgement had no offset.
    fn unplaced(&self, tally: &mut Tally) {
        let placed: BTreeSet<&Record> = self.sparse.log.values().collect();
        for (record, t) in &self.sparse.unplaced {
            let is_committed =
                self.fate(self.sparse.about(record).transaction) == Ending::Committed;
            if is_committed && self.is_whole(record.0) && !placed.contains(record) {
                tally.add(self.clients, Kind::Lost, record.0, 1, || {
                    let record = self.name(record);
                    (
                        Some(*t),
                        None,
                        format!("{record} was acknowledged, but was missing after the run"),
                    )
                });
            }
        }
    }

    fn name(&self, (_, writer, seq): &Record) -> String {
        self.clients.record(*writer, *seq)
    }

    fn report(
        &self,
        tally: &mut Tally,
        kind: Kind,
        (place, offset): Position,
        t: u64,
        what: impl FnOnce() -> String,
    ) {
        tally.add(self.clients, kind, place, 1, || (Some(t), i64::try_from(offset).ok(), what()));
    }
}

/// Whether a transaction has consumed a record.
enum Consumption {
    Done,
    NotDone,
    /// The record counts neither as skipped nor as consumed twice.
    Unknown,
}

/// The verdict on a record that a reader did not receive.
enum Absence {
    Allowed,
    Wrong,
    /// It is a tombstone, and the reader received the value at this offset.
    KeyIsBack(u64),
}
