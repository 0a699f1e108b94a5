//! The network, the faults and the checks.

use std::collections::{BTreeMap, BTreeSet};

use walrus_checker::{
    check::{Checker, Limits},
    entry::{Ending, Entry},
    verdict::Anomaly,
};
use walrus_testing::seeds::Reached;
use walrus_transactions::{At, History, Protocol, Record, State, Transaction, TransactionError};
use walrus_types::{
    Offset, ProducerEpoch, ProducerId, TimestampMs, UptimeMs, chance::Chance, marker::Producer,
};

use super::{
    client::{Attempt, Client},
    coordinator::Shard,
    message::{From, IDS, Message, PARTITIONS, TIMEOUT_MS},
    partition::Partition,
};

pub(crate) struct World {
    chance: Chance,
    now: u64,
    /// Messages with the time of their arrival.
    network: Vec<(u64, Message)>,
    clients: Vec<Client>,
    attempts: Vec<Attempt>,
    shard: Shard,
    partitions: Vec<Partition>,
    /// The newest epoch that a producer was told, by its id.
    told: BTreeMap<ProducerId, ProducerEpoch>,
    is_healed: bool,
    reached: Reached,
}

fn at(now: u64) -> At {
    At { now: UptimeMs(now), wall: TimestampMs(i64::try_from(now).unwrap()) }
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        let mut chance = Chance::seeded(seed);
        // The first id has few epochs left.
        let nearly_spent = Transaction {
            producer: Producer::new(1, i16::MAX - i16::try_from(chance.between(1, 6)).unwrap()),
            previous: None,
            next_id: None,
            timeout_ms: 1,
            state: State::Empty,
            partitions: BTreeSet::new(),
            updated_at: TimestampMs(0),
            started_at: TimestampMs::NONE,
            protocol: Protocol::V1,
            connection: None,
            history: History::default(),
        };
        let log = vec![Record { transactional_id: IDS[0].to_owned(), value: Some(nearly_spent) }];
        let partitions = (0..PARTITIONS).map(|_| Partition::new()).collect();
        let shard = Shard::new(log, at(0));
        Self {
            chance,
            now: 0,
            network: Vec::new(),
            clients: Vec::new(),
            attempts: Vec::new(),
            shard,
            partitions,
            told: BTreeMap::new(),
            is_healed: false,
            reached: Reached::default(),
        }
    }

    fn send(&mut self, messages: Vec<Message>) {
        for message in messages {
            let is_lost = self.chance.one_in(60);
            let is_slow = self.chance.one_in(15);
            let delay = self.chance.below(if is_slow && !self.is_healed { 150 } else { 3 });
            if !is_lost || self.is_healed {
                self.network.push((self.now + delay, message));
            }
        }
    }

    pub(crate) fn step(&mut self) {
        self.now += 1;
        if !self.is_healed {
            self.faults();
            self.clients();
        }
        let now = self.now;
        let due: Vec<_> = self.network.extract_if(.., |(arrival, _)| *arrival <= now).collect();
        for (_, message) in due {
            let sent = self.deliver(message);
            self.send(sent);
        }
        let mut sent = Vec::new();
        let mut out = Vec::new();
        if !self.shard.decider.tick(at(now), &mut out).is_empty() {
            self.reached.count("timed out");
        }
        self.shard.carry_out(out);
        if self.chance.one_in(4) {
            sent.extend(self.shard.commit());
        }
        if self.chance.one_in(4) {
            let epochs: Vec<i32> = self.partitions.iter().map(Partition::epoch).collect();
            sent.extend(self.shard.send_markers(&epochs, at(now)));
        }
        for partition in &mut self.partitions {
            if self.chance.one_in(3) {
                sent.extend(partition.commit());
            }
            if self.chance.one_in(8) {
                partition.fetch(i64::try_from(self.chance.between(1, 9)).unwrap());
            }
        }
        self.send(sent);
    }

    fn faults(&mut self) {
        if self.chance.one_in(150) {
            self.shard.move_on(self.chance.index(3), at(self.now));
        }
        if self.chance.one_in(150) {
            let kept = i64::try_from(self.chance.below(3)).unwrap();
            self.partitions[self.chance.index(PARTITIONS)].move_on(kept);
        }
        let running = self.clients.iter().filter(|client| !client.is_stopped()).count();
        if self.chance.one_in(if running < 2 { 20 } else { 400 }) {
            let protocol = if self.chance.one_in(2) { Protocol::V1 } else { Protocol::V2 };
            let client = self.clients.len();
            let id = IDS[self.chance.index(IDS.len())];
            self.clients.push(Client::new(From { client, id, connection: 0, protocol }));
        }
    }

    fn clients(&mut self) {
        let mut sent = Vec::new();
        for (number, client) in
            (0..).zip(&mut self.clients).filter(|(_, client)| !client.is_stopped())
        {
            // Each one pauses now and then, for longer than its timeout.
            if !(self.now / 700 + number).is_multiple_of(5) && self.chance.one_in(3) {
                sent.extend(client.act(&mut self.chance, self.now, &mut self.attempts));
            }
        }
        self.send(sent);
    }

    fn deliver(&mut self, message: Message) -> Vec<Message> {
        let at = at(self.now);
        match message {
            Message::Request(from, request) => self.shard.request(from, request, at),
            Message::Confirm(parked) => self.shard.confirm(parked, at),
            Message::Produce(batch) => self.partitions[batch.partition].produce(batch),
            Message::Confirmed(parked, serial) => {
                self.partitions[parked.batch.partition].confirmed(parked, serial)
            }
            Message::Marker(order) => self.partitions[order.partition].mark(order),
            Message::Marked(order) => {
                self.shard.marked(order);
                Vec::new()
            }
            Message::Response(to, result) => {
                self.note(result);
                self.clients[to.client].receive(&mut self.chance, to, result, &mut self.attempts);
                Vec::new()
            }
        }
    }

    fn note(&mut self, result: Result<Option<Producer>, TransactionError>) {
        match result {
            Err(TransactionError::Fenced) => self.reached.count("fenced"),
            Ok(Some(Producer { id, epoch })) => {
                assert!(epoch.0 < i16::MAX, "a producer got the last epoch");
                if self.told.insert(id, epoch).is_none() && self.told.len() > IDS.len() {
                    self.reached.count("new producer id");
                }
            }
            Ok(None) | Err(_) => {}
        }
    }

    pub(crate) fn heal_and_check(mut self) -> Reached {
        self.is_healed = true;
        for _ in 0..TIMEOUT_MS + 600 {
            self.step();
        }
        let open: Vec<_> = self
            .shard
            .decider
            .list()
            .filter(|(_, transaction)| transaction.state.is_open())
            .collect();
        assert!(open.is_empty(), "the coordinator has not ended {open:?}");
        let mut checker = Checker::new(&Limits::default());
        for (r, last) in [(0, false), (1, true)] {
            let workload = "read".to_owned();
            let topic = "t".to_owned();
            checker
                .push(Entry::Reader { t: 0, id: r, workload, topic, group: None, last })
                .unwrap();
            for (p, partition) in (0..).zip(&mut self.partitions) {
                assert!((0..10_000).any(|_| partition.fetch(100)), "a transaction hangs");
                partition.check_markers();
                for (Offset(o), (x, n)) in partition.read_again() {
                    let x = x.try_into().unwrap();
                    let n = n.try_into().unwrap();
                    checker.push(Entry::ReadCommitted { t: 0, r, p, o, x, n }).unwrap();
                }
            }
        }
        for (x, attempt) in (0..).zip(&self.attempts) {
            let (event, ending) = match (attempt.committed, attempt.asked_to_commit) {
                (true, _) => ("committed", Ending::Committed),
                (false, true) => ("unknown", Ending::Unknown),
                (false, false) => ("aborted", Ending::Aborted),
            };
            self.reached.count(event);
            let topic = "t".to_owned();
            let records = attempt.records.try_into().unwrap();
            let inputs = Vec::new();
            checker
                .push(Entry::Transaction { t: 0, x, topic, p: 0, ending, records, inputs })
                .unwrap();
        }
        if let Some(Anomaly { kind, examples, .. }) = checker.finish().unwrap().anomalies.first() {
            panic!("{}: {}", kind.code(), examples[0].what);
        }
        self.reached
    }
}
