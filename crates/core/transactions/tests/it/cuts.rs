//! What a coordinator says about the transactions that a cut of a partition divides.

use std::sync::{Arc, Mutex};

use walrus_testing::{
    planted_bugs,
    seeds::{self, Reached},
};
use walrus_transactions::{
    At, Coordinator, Divided, Effect, Loader, LogEnd, Logs, NamedPartition, Protocol, Record,
    Sender, TransactionError, TransactionOutcome,
};
use walrus_types::{
    Epoch, Offset, ProducerId, TimestampMs, TopicPartition, UptimeMs,
    chance::Chance,
    marker::{Ending, Producer},
};

const ID: &str = "writer";
const AT: At = At { now: UptimeMs(0), wall: TimestampMs(0) };

/// The offsets at which one partition was cut. The cut with number `n` ends epoch `n`.
#[derive(Debug, Clone, Default)]
struct Cuts(Arc<Mutex<Vec<Offset>>>);

impl Cuts {
    fn epoch(&self) -> Epoch {
        Epoch(self.0.lock().unwrap().len().try_into().unwrap())
    }
}

impl Logs for Cuts {
    fn find(&self, _partition: &NamedPartition) -> Option<(TopicPartition, Epoch)> {
        Some((TopicPartition::default(), self.epoch()))
    }

    fn lost_from(&self, _partition: TopicPartition, epoch: Epoch) -> Option<Offset> {
        self.0.lock().unwrap().iter().skip(epoch.0.try_into().unwrap()).copied().min()
    }

    fn has_lost_records_since(&self, _partition: TopicPartition, epoch: Epoch) -> bool {
        epoch < self.epoch()
    }
}

/// A transaction as the partition has it.
#[derive(Debug, Clone, Copy)]
struct Written {
    divided: Divided,
    /// `None` while it has no marker in the log.
    marker: Option<Offset>,
    /// `None` until its producer has ended it.
    ending: Option<Ending>,
}

/// One producer, which writes to one partition.
struct World {
    coordinator: Coordinator,
    records: Vec<Record>,
    cuts: Cuts,
    producer: Producer,
    protocol: Protocol,
    log_end: Offset,
    written: Vec<Written>,
}

impl World {
    fn new(protocol: Protocol) -> Self {
        let mut world = Self {
            coordinator: Loader::default().finish(1_000, None, AT, &mut Vec::new()),
            records: Vec::new(),
            cuts: Cuts::default(),
            producer: Producer::new(0, 0),
            protocol,
            log_end: Offset::ZERO,
            written: Vec::new(),
        };
        world.load(0);
        world.init();
        world
    }

    fn decide<T>(&mut self, event: impl FnOnce(&mut Coordinator, &mut Vec<Effect>) -> T) -> T {
        let mut out = Vec::new();
        let result = event(&mut self.coordinator, &mut out);
        for effect in out {
            if let Effect::Append { id, record } = effect {
                let (key, value) = record.encode();
                self.records.push(Record::decode(&key, value.as_deref()).unwrap());
                self.coordinator.committed(id, &mut Vec::new());
            }
        }
        result
    }

    /// Another node loads the coordinator's log, which was cut after `before_cut` records. Returns the
    /// markers that it writes again.
    fn load(&mut self, before_cut: usize) -> Vec<Ending> {
        let mut loader = Loader::default();
        for (number, record) in self.records.iter().cloned().enumerate() {
            if number < before_cut {
                loader.replay_before_cut(record);
            } else {
                loader.replay(record);
            }
        }
        let mut out = Vec::new();
        self.coordinator = loader.finish(1_000, None, AT, &mut out);
        self.coordinator.set_logs(Box::new(self.cuts.clone()));
        let mut endings = Vec::new();
        for effect in out {
            if let Effect::WriteMarkers(markers) = effect {
                endings.push(markers.ending);
            }
        }
        endings
    }

    fn init(&mut self) {
        let unused = Some(ProducerId(self.producer.id.0 + 1));
        self.producer = self
            .decide(|coordinator, out| coordinator.init(ID, None, 1_000, unused, AT, out))
            .unwrap();
    }

    const fn sender(&self) -> Sender<'static> {
        Sender { transactional_id: ID, producer: self.producer, connection: None }
    }

    /// Begins a transaction with two records.
    fn begin(&mut self) -> Result<Divided, TransactionError> {
        let sender = self.sender();
        self.decide(|coordinator, out| coordinator.add(sender, &[("t".into(), 0)], AT, out))?;
        let partition = TopicPartition::default();
        let divided = Divided { partition, producer: self.producer, first: self.log_end };
        self.written.push(Written { divided, marker: None, ending: None });
        self.log_end = self.log_end.plus(2);
        Ok(divided)
    }

    fn end(&mut self, ending: Ending) -> Result<(), TransactionError> {
        let sender = self.sender();
        let protocol = self.protocol;
        self.producer = self
            .decide(|coordinator, out| coordinator.end(sender, ending, protocol, None, AT, out))?;
        self.written.last_mut().unwrap().ending = Some(ending);
        Ok(())
    }

    fn write_marker(&mut self) {
        if let Some(open) = self.written.last_mut().filter(|last| last.marker.is_none()) {
            open.marker = Some(self.log_end);
        }
        self.log_end = self.log_end.plus(1);
        let partition = TopicPartition::default();
        let end = LogEnd { partition, offset: self.log_end, epoch: self.cuts.epoch() };
        self.decide(|coordinator, out| coordinator.markers_written(ID, &[end], AT, out));
    }

    fn whole(&mut self, ending: Ending) -> Divided {
        let divided = self.begin().unwrap();
        self.end(ending).unwrap();
        self.write_marker();
        divided
    }

    /// Returns the transaction that the cut divides. The leader gives it a marker at the cut.
    fn cut(&mut self, at: Offset) -> Option<Written> {
        self.cuts.0.lock().unwrap().push(at);
        self.written.retain(|written| written.divided.first < at);
        self.log_end = at;
        let last =
            self.written.last_mut().filter(|last| last.marker.is_none_or(|marker| marker >= at))?;
        last.marker = Some(at);
        self.log_end = at.plus(1);
        Some(*last)
    }

    fn verdict(&self, divided: Divided) -> TransactionOutcome {
        self.coordinator.verdict(ID, divided)
    }
}

fn run(seed: u64) -> Reached {
    let mut chance = Chance::seeded(seed);
    let mut world = World::new(if chance.one_in(2) { Protocol::V1 } else { Protocol::V2 });
    let mut reached = Reached::default();
    for _ in 0..200 {
        let ending = if chance.one_in(4) { Ending::Abort } else { Ending::Commit };
        if chance.one_in(10) {
            world.init();
        }
        if chance.one_in(5) {
            world.load(0);
        }
        if !chance.one_in(8) {
            world.whole(ending);
            continue;
        }
        // The cut finds the last transaction ongoing, decided, or complete.
        let steps = chance.index(3);
        world.begin().unwrap();
        if steps > 0 {
            world.end(ending).unwrap();
        }
        if steps > 1 {
            world.write_marker();
        }
        let lost = i64::try_from(chance.index(12)).unwrap();
        if let Some(Written { divided, ending, .. }) =
            world.cut(world.log_end.plus(-lost).max(Offset::ZERO))
        {
            match world.verdict(divided) {
                TransactionOutcome::Decided(said) => {
                    assert_eq!(said, ending.unwrap_or(Ending::Abort), "{divided:?}");
                    reached.count(if said == Ending::Commit { "committed" } else { "aborted" });
                }
                TransactionOutcome::Ongoing => {
                    assert_eq!(ending, None, "{divided:?}");
                    reached.count("ongoing");
                }
                TransactionOutcome::Unknown => reached.count("unknown"),
            }
        }
        if steps == 0 {
            // The same refusal as after a timeout.
            assert_eq!(world.end(Ending::Commit), Err(TransactionError::Fenced));
        }
        if steps < 2 {
            world.write_marker();
            world.init();
        }
    }
    reached
}

#[test]
fn no_verdict_changes_an_outcome() {
    seeds::run(300, run, &["committed", "aborted", "ongoing", "unknown"]);
}

#[test]
fn commits_are_known_back_to_the_abort_before_them_and_while_the_producer_goes_on() {
    for protocol in [Protocol::V1, Protocol::V2] {
        let mut world = World::new(protocol);
        let endings =
            [Ending::Commit, Ending::Abort, Ending::Commit, Ending::Commit, Ending::Abort];
        let mut all = endings.map(|ending| world.whole(ending)).to_vec();
        all.push(world.begin().unwrap());
        world.load(0);
        let verdicts: Vec<TransactionOutcome> =
            all.into_iter().map(|transaction| world.verdict(transaction)).collect();
        let [commit, abort] = [Ending::Commit, Ending::Abort].map(TransactionOutcome::Decided);
        assert_eq!(
            verdicts,
            [
                TransactionOutcome::Unknown,
                TransactionOutcome::Unknown,
                commit,
                commit,
                abort,
                TransactionOutcome::Ongoing
            ]
        );
    }
}

#[test]
fn a_commit_is_known_before_its_marker_is_written() {
    let mut world = World::new(Protocol::V1);
    let divided = world.begin().unwrap();
    world.end(Ending::Commit).unwrap();
    assert_eq!(world.verdict(divided), TransactionOutcome::Decided(Ending::Commit));
}

#[test]
fn a_cut_aborts_only_the_transactions_that_had_its_partition() {
    let mut world = World::new(Protocol::V1);
    world.cut(Offset::ZERO);
    world.begin().unwrap();
    assert!(world.decide(|coordinator, out| coordinator.obey_cuts(AT, out)).is_empty());
    world.cut(Offset::ZERO);
    assert_eq!(world.decide(|coordinator, out| coordinator.obey_cuts(AT, out)), [ID]);
}

#[test]
fn after_a_cut_of_its_own_log_a_coordinator_commits_nothing_that_it_may_not_know() {
    for kept in 0..3 {
        let mut world = World::new(Protocol::V1);
        let first = world.whole(Ending::Commit);
        // The records of the second transaction: ongoing, decided, complete.
        let before_cut = world.records.len() + kept;
        world.whole(Ending::Commit);
        let third = world.begin().unwrap();
        world.records.truncate(before_cut);
        // Such a marker would end the third transaction.
        assert!(!world.load(before_cut).contains(&Ending::Commit), "{kept}");
        assert_eq!(world.verdict(first), TransactionOutcome::Decided(Ending::Commit), "{kept}");
        assert_eq!(world.verdict(third), TransactionOutcome::Unknown, "{kept}");
        world.write_marker();
        assert_eq!(world.end(Ending::Commit), Err(TransactionError::UnknownProducer), "{kept}");
        world.init();
        assert_ne!(world.producer.id, third.producer.id, "{kept}");
        assert_eq!(world.verdict(third), TransactionOutcome::Unknown, "{kept}");
        world.whole(Ending::Commit);
    }
}

// Planted bugs, and the number of seeds within which each must be caught.
planted_bugs!(run, [("abort-forgotten", 20), ("cut-transaction-committed", 20)]);
