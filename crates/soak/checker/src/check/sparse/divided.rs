//! Transactions that a cut divides. One whose marker is lost may be aborted if the plan says so,
//! and none may be committed after it has lost records.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use super::{Judge, Jump, Position, Record, Sent, Sparse};
use crate::{
    check::{
        clients::{Clients, PartitionKey},
        cuts::{Cut, Cuts},
        error::EntryError,
        tally::Tally,
        transactions::Transactions,
    },
    entry::{Span, Undecided},
    verdict::Kind,
};

/// A transaction in one partition.
#[derive(Debug, Clone, Copy)]
struct Begun {
    id: u64,
    /// The offset of its first record.
    first: u64,
}

/// An acknowledged record that a cut has given up.
#[derive(Debug, Clone, Copy)]
pub(super) struct Taken {
    record: Record,
    at: Position,
    /// When the cut began.
    cut_at: u64,
}

/// See `Entry::Undecided`.
#[derive(Debug)]
pub(in crate::check) struct Doubt {
    pub(in crate::check) t: u64,
    pub(in crate::check) place: PartitionKey,
    pub(in crate::check) offsets: Range<u64>,
}

/// The transactions that a cut may have aborted, by partition and number.
pub(super) type UndecidedTransactions = BTreeMap<(PartitionKey, u64), UndecidedTransaction>;

#[derive(Debug)]
pub(super) struct UndecidedTransaction {
    /// The time of the first such cut.
    since: u64,
    /// Its records at these offsets may be aborted.
    offsets: Range<u64>,
    /// By `read_committed` reader: the offsets of those records that were read after the run.
    read_back: BTreeMap<u32, Vec<u64>>,
}

impl UndecidedTransaction {
    const fn new(since: u64, offsets: Range<u64>) -> Self {
        Self { since, offsets, read_back: BTreeMap::new() }
    }
}

impl Sparse {
    pub(in crate::check) fn doubt(&mut self, doubt: Doubt) -> Result<(), EntryError> {
        self.count(1)?;
        self.doubts.push(doubt);
        Ok(())
    }

    /// Notes which of these records, acknowledged at the time `t`, a later cut gives up.
    pub(in crate::check) fn note_taken(
        &mut self,
        cuts: &Cuts,
        place: PartitionKey,
        writer: u32,
        span: Span,
        t: u64,
        first: u64,
    ) -> Result<(), EntryError> {
        if cuts.of(place).is_empty() {
            return Ok(());
        }
        for seq in self.numbers(place, span)? {
            let offset = first + (seq - span.seq);
            if let Some(cut) = cuts.taking(place, offset, t) {
                let record = (place, writer, seq);
                self.taken.push(Taken { record, at: (place, offset), cut_at: cut.began() });
            }
        }
        Ok(())
    }

    /// The last transaction of each writer before an offset. A writer ends one before it begins the
    /// next, so the markers of all others are before that offset too.
    fn last_transactions(&self, place: PartitionKey, before: u64) -> Vec<Begun> {
        let mut last: BTreeMap<u32, Begun> = BTreeMap::new();
        for (&(_, offset), record) in self.log.range((place, 0)..(place, before)) {
            let Some(id) = self.about(record).transaction else { continue };
            let (_, writer, _) = *record;
            if last.get(&writer).is_none_or(|known| known.id != id) {
                last.insert(writer, Begun { id, first: offset });
            }
        }
        last.into_values().collect()
    }

    /// By transaction: the offsets of the records that a plan has put in doubt.
    fn doubted(&self, doubt: &Doubt) -> BTreeMap<u64, Range<u64>> {
        let mut doubted: BTreeMap<u64, Range<u64>> = BTreeMap::new();
        let from_first = (doubt.place, doubt.offsets.start)..(doubt.place, u64::MAX);
        for (&(_, offset), record) in self.log.range(from_first) {
            let sent = self.about(record);
            let Some(id) = sent.transaction else { continue };
            if sent.t >= doubt.t {
                continue;
            }
            if let Some(offsets) = doubted.get_mut(&id) {
                offsets.end = offset + 1;
            } else if doubt.offsets.contains(&offset) {
                doubted.insert(id, offset..offset + 1);
            }
        }
        doubted
    }
}

/// The transactions that had lost a record when their producers asked for the commit.
pub(super) fn divided(sparse: &Sparse, transactions: &Transactions) -> BTreeSet<u64> {
    let mut divided = BTreeSet::new();
    for Taken { record, cut_at, .. } in &sparse.taken {
        if let Some(id) = sparse.about(record).transaction
            && transactions.is_committing_after(id, *cut_at)
        {
            divided.insert(id);
        }
    }
    divided
}

pub(super) fn undecided(
    sparse: &Sparse,
    clients: &Clients,
    transactions: &Transactions,
    cuts: &Cuts,
) -> UndecidedTransactions {
    let places: BTreeSet<PartitionKey> = sparse.log.keys().map(|(place, _)| *place).collect();
    let mut undecided = UndecidedTransactions::new();
    for place in places {
        for cut in cuts.of(place) {
            for begun in sparse.last_transactions(place, cut.from) {
                if may_abort(cut, transactions, begun) {
                    let whole = UndecidedTransaction::new(cut.t, 0..u64::MAX);
                    undecided.entry((place, begun.id)).or_insert(whole);
                }
            }
        }
    }
    for doubt in &sparse.doubts {
        for (id, offsets) in sparse.doubted(doubt) {
            if transactions.is_committed_after(id, doubt.t) {
                continue;
            }
            let new = UndecidedTransaction::new(doubt.t, offsets.clone());
            let known = undecided.entry((doubt.place, id)).or_insert(new);
            known.since = known.since.min(doubt.t);
            known.offsets.start = known.offsets.start.min(offsets.start);
            known.offsets.end = known.offsets.end.max(offsets.end);
        }
    }
    for (&(reader, (place, offset)), (_, record)) in &sparse.reads {
        if clients.readers[reader as usize].last
            && !sparse.uncommitted.contains(&reader)
            && let Some(id) = sparse.about(record).transaction
            && let Some(transaction) = undecided.get_mut(&(place, id))
            && transaction.offsets.contains(&offset)
        {
            transaction.read_back.entry(reader).or_default().push(offset);
        }
    }
    undecided
}

/// Whether a cut may abort a transaction, even if the coordinator has acknowledged its commit.
fn may_abort(cut: &Cut, transactions: &Transactions, Begun { id, first }: Begun) -> bool {
    // The bucket was said to have its marker.
    if cut.restore.is_some_and(|restore| transactions.ended(id) <= restore.safe_until) {
        return false;
    }
    // Its marker was written after the cut, so the cut cannot have taken it.
    if transactions.is_committed_after(id, cut.began()) {
        return false;
    }
    match &cut.undecided {
        Undecided::Any => true,
        Undecided::Named(offsets) => offsets.contains(&first.cast_signed()),
    }
}

impl Judge<'_> {
    /// Whether a cut before this jump may have aborted the record at this offset.
    pub(super) fn may_be_aborted(&self, jump: &Jump, offset: u64, sent: Sent) -> bool {
        let Some(id) = sent.transaction else { return false };
        let Some(undecided) = self.undecided.get(&(jump.place, id)) else { return false };
        if jump.t < undecided.since || !undecided.offsets.contains(&offset) {
            return false;
        }
        // An abort hides all records of the transaction that no cut separates. So a reader that has
        // received one of them must receive the others.
        let Some(received) = undecided.read_back.get(&jump.reader) else { return true };
        received.iter().all(|other| self.cuts.separates(jump.place, offset, *other))
    }

    /// Finds commits that succeeded although a cut had taken records of their transactions.
    pub(super) fn half_commits(&self, tally: &mut Tally) {
        for Taken { record, at, cut_at } in &self.sparse.taken {
            let Some(id) = self.sparse.about(record).transaction else { continue };
            if self.transactions.is_committed_after(id, *cut_at) {
                self.report(tally, Kind::HalfCommitted, *at, self.transactions.ended(id), || {
                    let record = self.name(record);
                    format!("a cut took {record}, and its producer then committed its transaction")
                });
            }
        }
    }
}
