//! The coordinator with its log, used as a broker uses it.

use std::collections::{BTreeMap, VecDeque};

use walrus_transactions::{
    AppendId, At, Connection, Coordinator, Effect, Loader, Markers, Protocol, Record, Sender,
    TransactionError,
};
use walrus_types::{
    ProducerId, UptimeMs,
    marker::{Marker, Producer},
};

use super::message::{From, IDS, Message, Order, Parked, Request, TIMEOUT_MS};

#[derive(Debug)]
pub(crate) struct Shard {
    pub(crate) decider: Coordinator,
    pub(crate) epoch: i32,
    log: Vec<Record>,
    uncommitted: VecDeque<(AppendId, Record)>,
    /// Responses that wait for an append.
    held: Vec<(AppendId, Message)>,
    /// Markers with the partitions that lack them.
    marking: BTreeMap<&'static str, Markers>,
    next_producer: i64,
}

fn named(partition: usize) -> [(String, i32); 1] {
    [("t".to_owned(), i32::try_from(partition).unwrap())]
}

impl Shard {
    pub(crate) fn new(log: Vec<Record>, at: At) -> Self {
        let decider = Loader::default().finish(u32::MAX, None, at, &mut Vec::new());
        let mut shard = Self {
            decider,
            epoch: 0,
            log,
            uncommitted: VecDeque::new(),
            held: Vec::new(),
            marking: BTreeMap::new(),
            next_producer: 100,
        };
        shard.move_on(0, at);
        shard
    }

    /// Another node loads the log, which has `kept` of the appends in flight.
    pub(crate) fn move_on(&mut self, kept: usize, at: At) {
        self.log.extend(self.uncommitted.drain(..).take(kept).map(|(_, record)| record));
        let mut loader = Loader::default();
        let mut out = Vec::new();
        for (key, value) in self.log.iter().map(Record::encode) {
            loader.replay(Record::decode(&key, value.as_deref()).unwrap());
        }
        // A process has the coordinator twice in a row. Some are not allowed to record connections.
        let process =
            Some(u64::from(self.epoch.unsigned_abs() / 2)).filter(|process| process % 4 != 3);
        self.decider = loader.finish(u32::MAX, process, at, &mut out);
        self.epoch += 1;
        self.held = Vec::new();
        self.marking = BTreeMap::new();
        self.log = self.decider.snapshot().collect();
        self.carry_out(out);
    }

    pub(crate) fn carry_out(&mut self, out: Vec<Effect>) {
        for effect in out {
            match effect {
                Effect::Append { id, record } => self.uncommitted.push_back((id, record)),
                Effect::Evicted { .. } => panic!("two ids have filled the coordinator"),
                Effect::WriteMarkers(markers) => {
                    let id = IDS.into_iter().find(|id| *id == markers.transactional_id).unwrap();
                    self.marking.insert(id, markers);
                }
            }
        }
    }

    /// Commits the oldest append, and returns the responses that may leave.
    pub(crate) fn commit(&mut self) -> Vec<Message> {
        let Some((id, record)) = self.uncommitted.pop_front() else { return Vec::new() };
        let mut out = Vec::new();
        self.log.push(record);
        self.decider.committed(id, &mut out);
        self.carry_out(out);
        self.held.extract_if(.., |(append, _)| *append <= id).map(|(_, message)| message).collect()
    }

    fn respond(&mut self, id: &str, out: Vec<Effect>, message: Message) -> Vec<Message> {
        self.carry_out(out);
        let Some(append) = self.decider.uncommitted(id) else { return vec![message] };
        self.held.push((append, message));
        Vec::new()
    }

    pub(crate) fn request(&mut self, from: From, request: Request, at: At) -> Vec<Message> {
        self.next_producer += 1;
        let unused = Some(ProducerId(self.next_producer));
        let mut out = Vec::new();
        let connection =
            Connection { number: from.connection, opened_at: UptimeMs(from.connection) };
        let sender = |producer: Producer| Sender {
            transactional_id: from.id,
            producer,
            connection: (from.protocol == Protocol::V1).then_some(connection),
        };
        let decider = &mut self.decider;
        let result = match request {
            Request::Init(given) => {
                decider.init(from.id, given, TIMEOUT_MS, unused, at, &mut out).map(Some)
            }
            Request::Add(producer, partition) => {
                decider.add(sender(producer), &named(partition), at, &mut out).map(|_| None)
            }
            Request::End(producer, ending) => {
                decider.end(sender(producer), ending, from.protocol, unused, at, &mut out).map(Some)
            }
        };
        if result == Err(TransactionError::OldConnection) {
            return Vec::new();
        }
        self.respond(from.id, out, Message::Response(from, result))
    }

    pub(crate) fn confirm(&mut self, parked: Parked, at: At) -> Vec<Message> {
        let batch = parked.batch;
        let mut out = Vec::new();
        let sender =
            Sender { transactional_id: batch.from.id, producer: batch.producer, connection: None };
        let serial = match batch.from.protocol {
            Protocol::V2 => self.decider.add(sender, &named(batch.partition), at, &mut out),
            Protocol::V1 => (self.decider.verify(sender, &named(batch.partition)))
                .and_then(|serials| serials[0].ok_or(TransactionError::NotInTransaction)),
        };
        self.respond(batch.from.id, out, Message::Confirmed(parked, serial))
    }

    /// Sends the missing markers to the leaders of these epochs, and completes what lacks none.
    pub(crate) fn send_markers(&mut self, leader_epochs: &[i32], at: At) -> Vec<Message> {
        let mut out = Vec::new();
        for (id, _) in self.marking.extract_if(.., |_, markers| markers.partitions.is_empty()) {
            self.decider.markers_written(id, &[], at, &mut out);
        }
        self.carry_out(out);
        let mut sent = Vec::new();
        for (id, Markers { producer, serial, ending, partitions, .. }) in self.marking.clone() {
            let marker = Marker { ending, coordinator_epoch: self.epoch };
            sent.extend(partitions.iter().map(|(_, index)| {
                let partition = usize::try_from(*index).unwrap();
                let leader_epoch = leader_epochs[partition];
                Message::Marker(Order { id, producer, marker, serial, partition, leader_epoch })
            }));
        }
        sent
    }

    pub(crate) fn marked(&mut self, order: Order) {
        let is_own = order.marker.coordinator_epoch == self.epoch;
        let same = |pending: &&mut Markers| {
            is_own && (pending.producer, pending.serial) == (order.producer, order.serial)
        };
        if let Some(markers) = self.marking.get_mut(order.id).filter(same) {
            markers.partitions.retain(|partition| *partition != named(order.partition)[0]);
        }
    }
}
