//! The coordinator: all transactional ids of one partition of `__transaction_state`.
//!
//! The caller has four duties. It carries out the effects in their order. It sends a response only
//! when [`Coordinator::uncommitted`] is `None` for its id, or that append is committed. It reports
//! appends and markers when they are committed. And it calls [`Coordinator::tick`] at
//! [`Coordinator::deadline`].

use std::collections::{BTreeMap, BTreeSet, BinaryHeap, VecDeque};

use walrus_types::{
    ProducerId, TimestampMs, UptimeMs,
    marker::{Ending, Producer},
    planted,
};

use crate::{
    connections::{Connection, Host},
    errors::TransactionError,
    history::{Divided, LogEnd, Logs, TransactionOutcome},
    limits::{EVICTED_MAX, ID_BYTES_MAX, IDS_MAX, IN_FLIGHT_MAX},
    record::Record,
    transaction::{NamedPartition, Protocol, State, Transaction},
};

/// The time of an event, by two clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct At {
    /// For timeouts.
    pub now: UptimeMs,
    /// For records.
    pub wall: TimestampMs,
}

/// Names an append. Later appends have greater numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct AppendId(pub u64);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Append this record, and call [`Coordinator::committed`] when it is committed.
    Append { id: AppendId, record: Record },
    /// Write markers until each partition has one, then call [`Coordinator::markers_written`].
    WriteMarkers(Markers),
    /// Report that ids were deleted before their time, to make room for a new one.
    Evicted { count: usize, last_used_at: TimestampMs },
}

/// The markers that end a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Markers {
    pub transactional_id: String,
    pub producer: Producer,
    /// The number of the transaction.
    pub serial: i64,
    pub ending: Ending,
    pub partitions: Vec<NamedPartition>,
}

/// Who sends a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sender<'a> {
    pub transactional_id: &'a str,
    pub producer: Producer,
    /// `None` if a broker sends the request, or if the producer has an epoch for each transaction.
    pub connection: Option<Connection>,
}

#[derive(Debug)]
struct Entry {
    transaction: Transaction,
    /// Its newest record, unless that was loaded.
    written: Option<AppendId>,
    /// When its open transaction is aborted.
    deadline: Option<UptimeMs>,
    /// The newest connection on which its producer has sent a request; `None` if that was to an
    /// earlier coordinator.
    connection: Option<u64>,
}

/// Invariant: `deadlines` has those of the entries, which have one exactly while they are `Ongoing`.
#[derive(Debug)]
pub struct Coordinator {
    timeout_ms_max: u32,
    host: Host,
    logs: Box<dyn Logs>,
    ids: BTreeMap<String, Entry>,
    deadlines: BTreeSet<(UptimeMs, String)>,
    next_append: u64,
    /// Appends that are not committed yet, with the markers that follow them.
    in_flight: VecDeque<(AppendId, Option<Markers>)>,
}

/// The state after the records that were read so far.
#[derive(Debug, Default)]
pub struct Loader(BTreeMap<String, Transaction>);

impl Loader {
    /// Applies the next record of the log.
    pub fn replay(&mut self, Record { transactional_id, value }: Record) {
        match value {
            Some(value) => self.0.insert(transactional_id, value),
            None => self.0.remove(&transactional_id),
        };
    }

    /// As [`Loader::replay`], for a record after which the log was cut.
    pub fn replay_before_cut(&mut self, record: Record) {
        self.replay(Record { value: record.value.map(Transaction::retired), ..record });
    }

    /// Creates the coordinator after all records were read. It writes the markers of all decided
    /// transactions again. `process` names this run of the node, if records may name connections.
    #[must_use]
    pub fn finish(
        self,
        timeout_ms_max: u32,
        process: Option<u64>,
        at: At,
        out: &mut Vec<Effect>,
    ) -> Coordinator {
        let mut coordinator = Coordinator {
            timeout_ms_max,
            host: Host { process, loaded_at: at.now },
            logs: Box::new(()),
            ids: BTreeMap::new(),
            deadlines: BTreeSet::new(),
            next_append: 0,
            in_flight: VecDeque::new(),
        };
        for (id, transaction) in self.0 {
            if !planted::is("markers-not-resumed") {
                out.extend(markers(&id, &transaction).map(Effect::WriteMarkers));
            }
            coordinator.keep(&id, transaction, None, at);
        }
        coordinator
    }
}

impl Coordinator {
    /// Sets where the coordinator learns of cuts.
    pub fn set_logs(&mut self, logs: Box<dyn Logs>) {
        self.logs = logs;
    }

    /// InitProducerId: fences earlier producers of the id. `unused` is a producer id that nobody
    /// has, if the last call asked for one.
    ///
    /// # Errors
    /// [`TransactionError`]. With `Concurrent`, an open transaction may just have been aborted.
    pub fn init(
        &mut self,
        id: &str,
        given: Option<Producer>,
        timeout_ms: i32,
        unused: Option<ProducerId>,
        at: At,
        out: &mut Vec<Effect>,
    ) -> Result<Producer, TransactionError> {
        self.admit(id)?;
        let max_ms = self.timeout_ms_max;
        let timeout_ms = u32::try_from(timeout_ms).ok().filter(|ms| (1..=max_ms).contains(ms));
        let timeout_ms = timeout_ms.ok_or(TransactionError::InvalidTimeout { max_ms })?;
        let mut next = match self.ids.get(id) {
            Some(entry) => entry.transaction.init(given, timeout_ms, unused)?,
            None => {
                let producer = unused.ok_or(TransactionError::NeedsProducerId)?;
                self.make_room(out)?;
                Transaction::new(producer, timeout_ms)
            }
        };
        let answer = if next.state.is_open() {
            Err(TransactionError::Concurrent)
        } else {
            // A repeated request returns an epoch in which the producer may have written already.
            if self.describe(id).is_none_or(|before| before.producer != next.producer) {
                next.history.begin_epoch(next.producer);
            }
            Ok(next.producer)
        };
        self.change(id, next, at, out);
        answer
    }

    /// Adds partitions to the producer's transaction. Returns the number of the transaction.
    ///
    /// # Errors
    /// [`TransactionError`].
    pub fn add(
        &mut self,
        sender: Sender<'_>,
        partitions: &[NamedPartition],
        at: At,
        out: &mut Vec<Effect>,
    ) -> Result<i64, TransactionError> {
        let mut next = self.of_sender(sender)?.add(sender.producer, partitions, at.wall)?;
        next.history.add(partitions, &*self.logs);
        let serial = next.started_at.0;
        self.change_for(sender, next, at, out);
        Ok(serial)
    }

    /// For each of `partitions`, the number of the open transaction if that includes it.
    ///
    /// # Errors
    /// [`TransactionError`].
    pub fn verify(
        &mut self,
        sender: Sender<'_>,
        partitions: &[NamedPartition],
    ) -> Result<Vec<Option<i64>>, TransactionError> {
        let transaction = self.of_sender(sender)?;
        transaction.check_current(sender.producer)?;
        let serial =
            |partition| transaction.includes(partition).then_some(transaction.started_at.0);
        Ok(partitions.iter().map(serial).collect())
    }

    /// EndTxn. Returns the id and epoch for the next transaction.
    ///
    /// # Errors
    /// [`TransactionError`].
    pub fn end(
        &mut self,
        sender: Sender<'_>,
        ending: Ending,
        protocol: Protocol,
        unused: Option<ProducerId>,
        at: At,
        out: &mut Vec<Effect>,
    ) -> Result<Producer, TransactionError> {
        if ending == Ending::Commit && self.is_cut(sender.transactional_id) {
            self.abort(sender.transactional_id, at, out);
        }
        let transaction = self.of_sender(sender)?;
        let next = match protocol {
            Protocol::V1 => transaction.end_v1(sender.producer, ending)?,
            Protocol::V2 => transaction.end_v2(sender.producer, ending, unused)?,
        };
        let producer = next.next_producer();
        self.change_for(sender, next, at, out);
        Ok(producer)
    }

    /// Aborts the open transaction of an id as its timeout would. Returns whether there was one.
    pub fn abort(&mut self, id: &str, at: At, out: &mut Vec<Effect>) -> bool {
        let Some(open) =
            self.describe(id).filter(|transaction| transaction.state == State::Ongoing)
        else {
            return false;
        };
        self.change(id, open.fenced(Some(open.producer)), at, out);
        true
    }

    /// Aborts the open transactions that may have lost records, and returns their ids.
    pub fn obey_cuts(&mut self, at: At, out: &mut Vec<Effect>) -> Vec<String> {
        let ongoing = self.deadlines.iter().map(|(_, id)| id);
        let cut: Vec<String> = ongoing.filter(|id| self.is_cut(id)).cloned().collect();
        for id in &cut {
            self.abort(id, at, out);
        }
        cut
    }

    fn is_cut(&self, id: &str) -> bool {
        self.describe(id).is_some_and(|transaction| transaction.history.is_cut(&*self.logs))
    }

    /// The transactional id of a transaction at a cut. Looks at all ids.
    #[must_use]
    pub fn id_of(&self, divided: Divided) -> Option<&str> {
        let mut all = self.list();
        all.find(|(_, known)| known.verdict(divided, &*self.logs).is_some()).map(|(id, _)| id)
    }

    /// What is known of the outcome of a transaction at a cut.
    #[must_use]
    pub fn verdict(&self, id: &str, divided: Divided) -> TransactionOutcome {
        let known = self.describe(id).and_then(|known| known.verdict(divided, &*self.logs));
        known.unwrap_or(TransactionOutcome::Unknown)
    }

    fn admit(&self, id: &str) -> Result<(), TransactionError> {
        if !(1..=ID_BYTES_MAX).contains(&id.len()) {
            return Err(TransactionError::InvalidId);
        }
        if self.in_flight.len() >= IN_FLIGHT_MAX {
            return Err(TransactionError::Busy);
        }
        Ok(())
    }

    fn of_sender(&mut self, sender: Sender<'_>) -> Result<&Transaction, TransactionError> {
        self.admit(sender.transactional_id)?;
        let entry = self.ids.get_mut(sender.transactional_id);
        let entry = entry.ok_or(TransactionError::UnknownProducer)?;
        if let Some(connection) = sender.connection
            && sender.producer == entry.transaction.producer
        {
            self.host.check(connection, entry.connection, entry.transaction.connection)?;
            entry.connection = Some(connection.number);
        }
        Ok(&entry.transaction)
    }

    /// As [`Self::change`], and the record names the connection of the request.
    fn change_for(
        &mut self,
        sender: Sender<'_>,
        mut next: Transaction,
        at: At,
        out: &mut Vec<Effect>,
    ) {
        if let Some(connection) = sender.connection {
            next.connection = self.host.record(connection);
        }
        self.change(sender.transactional_id, next, at, out);
    }

    /// Makes `next` the state of the id and writes it, unless it is the same.
    fn change(&mut self, id: &str, next: Transaction, at: At, out: &mut Vec<Effect>) {
        match self.describe(id) {
            Some(now) if *now == next => return,
            Some(now) => now.check_step(&next),
            None => {}
        }
        let next = Transaction { updated_at: at.wall, ..next };
        let mut then = markers(id, &next);
        let written = self.append(id, Some(next.clone()), out);
        if planted::is("markers-before-decision") {
            out.extend(then.take().map(Effect::WriteMarkers));
        }
        self.in_flight.push_back((written, then));
        self.keep(id, next, Some(written), at);
    }

    fn append(&mut self, id: &str, value: Option<Transaction>, out: &mut Vec<Effect>) -> AppendId {
        self.next_append += 1;
        let record = Record { transactional_id: id.to_owned(), value };
        out.push(Effect::Append { id: AppendId(self.next_append), record });
        AppendId(self.next_append)
    }

    fn keep(&mut self, id: &str, transaction: Transaction, written: Option<AppendId>, at: At) {
        let old = self.ids.remove(id);
        let same = old.as_ref().filter(|old| old.transaction.producer == transaction.producer);
        // No request with an epoch that begins here can have been sent earlier.
        let connection = same.map_or(written.map(|_| 0), |old| old.connection);
        let before = old.and_then(|old| old.deadline);
        let deadline = (transaction.state == State::Ongoing).then(|| {
            let age_ms = u64::try_from(at.wall.0.saturating_sub(transaction.started_at.0));
            let left_ms = u64::from(transaction.timeout_ms).saturating_sub(age_ms.unwrap_or(0));
            before.unwrap_or(UptimeMs(at.now.0.saturating_add(left_ms)))
        });
        if deadline != before {
            if let Some(before) = before {
                self.deadlines.remove(&(before, id.to_owned()));
            }
            self.deadlines.extend(deadline.map(|deadline| (deadline, id.to_owned())));
        }
        self.ids.insert(id.to_owned(), Entry { transaction, written, deadline, connection });
    }

    /// The append that a response about this id has to wait for.
    #[must_use]
    pub fn uncommitted(&self, id: &str) -> Option<AppendId> {
        let oldest = self.in_flight.front()?.0;
        match self.ids.get(id) {
            Some(entry) => entry.written.filter(|written| *written >= oldest),
            // It may just have expired.
            None => self.in_flight.back().map(|(newest, _)| *newest),
        }
    }

    /// All appends up to `id` are committed.
    pub fn committed(&mut self, id: AppendId, out: &mut Vec<Effect>) {
        while let Some((_, then)) = self.in_flight.pop_front_if(|(append, _)| *append <= id) {
            out.extend(then.map(Effect::WriteMarkers));
        }
    }

    /// Every partition of an [`Effect::WriteMarkers`] has its marker, or was deleted. `ends` has
    /// those whose leaders have said where.
    pub fn markers_written(&mut self, id: &str, ends: &[LogEnd], at: At, out: &mut Vec<Effect>) {
        let Some(transaction) = self.describe(id) else { return };
        if let State::Prepare(ending) = transaction.state {
            let mut next = transaction.completed(ending);
            let partitions = transaction.partitions.len();
            next.history.end(transaction.producer, ending, partitions, ends, &*self.logs);
            self.change(id, next, at, out);
        }
    }

    /// Aborts the transactions whose time is over, and returns their ids.
    pub fn tick(&mut self, at: At, out: &mut Vec<Effect>) -> Vec<String> {
        let over = self.deadlines.iter().take_while(|(deadline, _)| *deadline <= at.now);
        let over: Vec<String> = over.map(|(_, id)| id.clone()).collect();
        for id in &over {
            self.abort(id, at, out);
        }
        over
    }

    /// When [`Coordinator::tick`] has to be called.
    #[must_use]
    pub fn deadline(&self) -> Option<UptimeMs> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    /// Deletes ids without an open transaction that have not changed since `quiet_since`. Returns
    /// whether that were all; if not, call it again when the appends are committed.
    pub fn expire(&mut self, quiet_since: TimestampMs, out: &mut Vec<Effect>) -> bool {
        let is_over = |transaction: &Transaction| {
            !transaction.state.is_open() && transaction.updated_at <= quiet_since
        };
        let room = (IN_FLIGHT_MAX / 2).saturating_sub(self.in_flight.len());
        let over = self.list().filter(|(_, transaction)| is_over(transaction)).take(room);
        let over: Vec<String> = over.map(|(id, _)| id.to_owned()).collect();
        let is_done = over.len() < room;
        self.delete(over, out);
        is_done
    }

    /// If there is no room for another id, lets those expire that were unused longest.
    fn make_room(&mut self, out: &mut Vec<Effect>) -> Result<(), TransactionError> {
        if self.ids.len() < IDS_MAX {
            return Ok(());
        }
        let mut oldest: BinaryHeap<(TimestampMs, _)> = BinaryHeap::with_capacity(EVICTED_MAX);
        for (id, transaction) in self.list() {
            if transaction.state.is_open() {
                continue;
            }
            let used_at = transaction.updated_at;
            if oldest.len() < EVICTED_MAX {
                oldest.push((used_at, id));
            } else if let Some(mut newest) = oldest.peek_mut()
                && used_at < newest.0
            {
                *newest = (used_at, id);
            }
        }
        let &(last_used_at, _) = oldest.peek().ok_or(TransactionError::TooManyIds)?;
        out.push(Effect::Evicted { count: oldest.len(), last_used_at });
        let ids = oldest.into_iter().map(|(_, id)| id.to_owned()).collect();
        self.delete(ids, out);
        Ok(())
    }

    fn delete(&mut self, ids: Vec<String>, out: &mut Vec<Effect>) {
        for id in ids {
            let was_open = self.ids.remove(&id).is_some_and(|old| old.transaction.state.is_open());
            assert!(!was_open, "{id:?} is deleted with an open transaction");
            let written = self.append(&id, None, out);
            self.in_flight.push_back((written, None));
        }
    }

    /// The whole state as records. A log that begins with them needs no earlier records.
    pub fn snapshot(&self) -> impl Iterator<Item = Record> {
        self.list().map(|(id, transaction)| Record {
            transactional_id: id.to_owned(),
            value: Some(transaction.clone()),
        })
    }

    #[must_use]
    pub fn describe(&self, id: &str) -> Option<&Transaction> {
        self.ids.get(id).map(|entry| &entry.transaction)
    }

    /// The number of transactions that producers have begun and not ended.
    #[must_use]
    pub fn open_count(&self) -> usize {
        self.deadlines.len()
    }

    /// All transactional ids, in their order.
    pub fn list(&self) -> impl ExactSizeIterator<Item = (&str, &Transaction)> {
        self.ids.iter().map(|(id, entry)| (id.as_str(), &entry.transaction))
    }
}

/// The markers of a transaction whose result is decided.
fn markers(id: &str, transaction: &Transaction) -> Option<Markers> {
    let State::Prepare(ending) = transaction.state else { return None };
    Some(Markers {
        transactional_id: id.to_owned(),
        producer: transaction.producer,
        serial: transaction.started_at.0,
        ending,
        partitions: transaction.partitions.iter().cloned().collect(),
    })
}
