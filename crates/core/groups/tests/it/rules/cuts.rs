//! The positions of groups and queues follow cuts, deletions and undeletes.

use std::sync::{Arc, Mutex};

use walrus_groups::{
    At, Commit, Coordinator, Effect, GroupLimits, Heartbeat, Loader, NewOffset, Outcome, Position,
    QueueChange, TopicShape, Topics, UndeletedTopic, Waiter,
    records::{Record, StoredQueue},
};
use walrus_queues::{Saved, Stored};
use walrus_types::{
    Epoch, Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition, UptimeMs,
    marker::{Ending, Marker, Producer},
};

const KEPT_MS: u64 = 60_000;

/// A cluster with at most one topic, which has one partition.
#[derive(Debug)]
struct Cluster {
    topic: Option<(String, TopicShape)>,
    epoch: i32,
    /// Each with the first epoch after it.
    cuts: Vec<(Epoch, Offset)>,
    undeleted: Vec<UndeletedTopic>,
}

#[derive(Debug, Clone)]
struct Shared(Arc<Mutex<Cluster>>);

impl Topics for Shared {
    fn find(&self, name: &str) -> Option<TopicShape> {
        self.0
            .lock()
            .unwrap()
            .topic
            .clone()
            .filter(|(known, _)| known == name)
            .map(|(_, shape)| shape)
    }

    fn open_epoch(&self, _topic: &str, _partition: i32) -> Option<Epoch> {
        Some(Epoch(self.0.lock().unwrap().epoch))
    }

    fn lost_from(&self, _topic: &str, _partition: i32, epoch: Epoch) -> Option<Offset> {
        let cluster = self.0.lock().unwrap();
        cluster.cuts.iter().filter(|(after, _)| epoch < *after).map(|(_, at)| *at).min()
    }

    fn undelete_ms(&self) -> Option<u64> {
        Some(KEPT_MS)
    }

    fn undeleted(&self) -> Vec<UndeletedTopic> {
        self.0.lock().unwrap().undeleted.clone()
    }
}

const fn shape(number: u8) -> TopicShape {
    TopicShape { id: TopicId::from_bytes([number; 16]), partitions: 1 }
}

struct World {
    cluster: Shared,
    coordinator: Coordinator,
    log: Vec<Record>,
    /// Effects that are not carried out yet.
    out: Vec<Effect>,
    now: u64,
}

impl World {
    fn new() -> Self {
        let topic = Some(("t".to_owned(), shape(1)));
        let cluster = Cluster { topic, epoch: 5, cuts: Vec::new(), undeleted: Vec::new() };
        let at = At { now: UptimeMs(0), wall: TimestampMs(0) };
        let mut world = Self {
            cluster: Shared(Arc::new(Mutex::new(cluster))),
            coordinator: Loader::default().finish(GroupLimits::default(), at, &mut Vec::new()),
            log: Vec::new(),
            out: Vec::new(),
            now: 0,
        };
        world.load();
        world
    }

    fn at(&self) -> At {
        At { now: UptimeMs(self.now), wall: TimestampMs(self.now.try_into().unwrap()) }
    }

    /// Commits all appends, and lets the coordinator do what is due within a second.
    fn settle(&mut self) {
        for _ in 0..10 {
            let at = self.at();
            for effect in std::mem::take(&mut self.out) {
                if let Effect::Append { id, records } = effect {
                    self.log.extend(records);
                    self.coordinator.appended(id, Outcome::Committed, at, &mut self.out);
                }
            }
            self.coordinator.tick(at, &mut self.out);
            self.now += 100;
        }
    }

    /// Another node loads the log.
    fn load(&mut self) {
        let mut loader = Loader::default();
        for record in &self.log {
            let (key, value) = record.encode();
            loader.replay(match record {
                Record::Marker { .. } | Record::PendingOffset { .. } => record.clone(),
                _ => Record::decode(&key, value.as_deref()).unwrap().unwrap(),
            });
        }
        let topics = Box::new(self.cluster.clone());
        self.coordinator =
            loader.finish_with(topics, GroupLimits::default(), self.at(), &mut self.out);
        self.coordinator.note_cut(self.at().now);
        self.settle();
    }

    /// Leaves the commit in flight.
    fn send_commit(&mut self, offset: i64, leader_epoch: i32, transaction: Option<Producer>) {
        let new = NewOffset {
            topic: "t".into(),
            partition: 0,
            offset,
            leader_epoch,
            metadata: String::new(),
        };
        let commit = Commit {
            group: "g".into(),
            member: String::new(),
            instance: None,
            generation: -1,
            retention_ms: None,
            offsets: vec![new],
        };
        self.coordinator.commit_in(commit, transaction, Waiter(0), self.at(), &mut self.out);
    }

    fn commit(&mut self, offset: i64, leader_epoch: i32) {
        self.send_commit(offset, leader_epoch, None);
        self.settle();
    }

    fn queue_at(&mut self, offset: i64) {
        let id = TopicPartition { topic: shape(1).id, partition: PartitionIndex(0) };
        let stored = Stored::unclaimed(Saved::starting(Offset(offset), Epoch(5), TimestampMs(0)));
        let reset = QueueChange::Reset(vec![(id, StoredQueue { topic: "t".into(), stored })]);
        self.coordinator.change_queues("q", reset, Waiter(0), self.at(), &mut self.out);
        self.settle();
    }

    fn join(&mut self) {
        let request = Heartbeat {
            group: "g".into(),
            member: "member".into(),
            rebalance_timeout_ms: Some(60_000),
            topics: Some(["t".to_owned()].into()),
            has: Some([].into()),
            ..Heartbeat::default()
        };
        let at = self.at();
        self.coordinator.consumer_heartbeat(&request, &|_| [].into(), Waiter(0), at, &mut self.out);
        self.settle();
        assert_eq!(self.members(), 1);
    }

    fn members(&self) -> usize {
        self.coordinator.describe("g").unwrap().members.len()
    }

    fn cut(&mut self, offset: i64) {
        let mut cluster = self.cluster.0.lock().unwrap();
        cluster.epoch += 1;
        let after = Epoch(cluster.epoch);
        cluster.cuts.push((after, Offset(offset)));
        drop(cluster);
        let at = self.at();
        self.coordinator.note_cut(at.now);
        self.coordinator.tick(at, &mut self.out);
        self.settle();
    }

    fn delete(&mut self) {
        self.cluster.0.lock().unwrap().topic = None;
        self.coordinator.forget_topics(&|topic, _| topic == "t", self.at(), &mut self.out);
        self.settle();
    }

    /// Brings back a topic that had `epochs`, with the records before offset 7.
    fn undelete(&mut self, name: &str, epochs: std::ops::Range<i32>) {
        let mut cluster = self.cluster.0.lock().unwrap();
        cluster.topic = Some((name.to_owned(), shape(2)));
        cluster.undeleted.push(UndeletedTopic {
            name: name.to_owned(),
            shape: shape(2),
            deleted_name: "t".into(),
            epochs: Epoch(epochs.start)..Epoch(epochs.end),
        });
        drop(cluster);
        self.cut(7);
    }

    /// As `group topic offset`.
    fn positions(&self) -> Vec<String> {
        let all = self.coordinator.positions(|_| true);
        all.iter()
            .map(|cut| format!("{} {} {}", cut.group, cut.topic, cut.position.start()))
            .collect()
    }
}

#[test]
fn no_position_lies_beyond_a_cut_also_when_the_cut_is_forgotten() {
    for (leader_epoch, committed, expected) in
        [(5, 9, 7), (-1, 9, 7), (0, 9, 7), (5, 3, 3), (-1, 3, 3)]
    {
        let mut world = World::new();
        world.commit(committed, leader_epoch);
        world.queue_at(committed);
        world.cut(7);
        let expected = [format!("g t {expected}"), format!("q t {expected}")];
        assert_eq!(world.positions(), expected, "epoch {leader_epoch}");
        world.cluster.0.lock().unwrap().cuts.clear();
        world.load();
        assert_eq!(world.positions(), expected, "epoch {leader_epoch}");
    }
}

#[test]
fn a_coordinator_that_has_missed_a_cut_follows_it_when_it_is_loaded() {
    let mut world = World::new();
    world.commit(9, -1);
    world.cluster.0.lock().unwrap().cuts.push((Epoch(6), Offset(7)));
    world.cluster.0.lock().unwrap().epoch = 6;
    world.load();
    assert_eq!(world.positions(), ["g t 7"]);
}

#[test]
fn a_commit_after_a_cut_stays_unless_its_record_is_lost() {
    for (leader_epoch, expected) in [(6, "g t 20"), (-1, "g t 20"), (5, "g t 7")] {
        let mut world = World::new();
        world.cut(7);
        world.commit(20, leader_epoch);
        world.load();
        assert_eq!(world.positions(), [expected], "epoch {leader_epoch}");
    }
}

#[test]
fn a_commit_that_is_in_flight_at_a_cut_is_neither_overwritten_nor_left_beyond_it() {
    for (before, in_flight, expected) in [(9, 2, "g t 2"), (2, 9, "g t 7")] {
        let mut world = World::new();
        world.commit(before, 5);
        world.send_commit(in_flight, 5, None);
        world.cut(7);
        assert_eq!(world.positions(), [expected]);
        world.load();
        assert_eq!(world.positions(), [expected]);
    }
}

#[test]
fn the_offset_of_an_open_transaction_is_kept_and_lowered() {
    for (before, pending, expected) in [(9, 2, "g t 2"), (2, 9, "g t 7")] {
        let mut world = World::new();
        let producer = Producer::new(1, 0);
        world.commit(before, 5);
        world.send_commit(pending, 5, Some(producer));
        world.settle();
        world.cut(7);
        let marker = Marker { ending: Ending::Commit, coordinator_epoch: 0 };
        world.coordinator.end_transaction(producer, marker, Waiter(0), world.at(), &mut world.out);
        world.settle();
        assert_eq!(world.positions(), [expected]);
        world.load();
        assert_eq!(world.positions(), [expected]);
    }
}

#[test]
fn members_that_may_be_beyond_a_cut_join_again_once() {
    for (leader_epoch, committed, stays) in [(5, 9, false), (-1, 3, false), (5, 3, true)] {
        let mut world = World::new();
        world.commit(committed, leader_epoch);
        world.join();
        world.cut(7);
        assert_eq!(world.members(), usize::from(stays), "{committed} in epoch {leader_epoch}");
        world.join();
        world.load();
        assert_eq!(world.members(), 1, "{committed} in epoch {leader_epoch}");
    }
}

#[test]
fn a_topic_that_is_brought_back_has_the_positions_of_its_readers() {
    for (name, moves) in [("t", false), ("t", true), ("other", true)] {
        let mut world = World::new();
        world.commit(3, -1);
        world.queue_at(9);
        world.delete();
        if moves {
            world.log = world.coordinator.snapshot().collect();
            world.load();
        }
        assert_eq!(world.positions(), [""; 0]);
        world.undelete(name, 1..6);
        let expected = [format!("g {name} 3"), format!("q {name} 7")];
        assert_eq!(world.positions(), expected);
        world.load();
        assert_eq!(
            (world.positions(), world.coordinator.shelved("t")),
            (expected.to_vec(), Vec::new())
        );
    }
}

#[test]
fn positions_in_another_topic_of_that_name_do_not_come_back() {
    let mut world = World::new();
    world.commit(3, 5);
    world.delete();
    world.undelete("t", 6..9);
    assert_eq!(world.positions(), [""; 0]);
    assert!(matches!(world.coordinator.shelved("t")[0].position, Position::Offset(_)));
}

#[test]
fn positions_in_a_deleted_topic_expire_when_it_cannot_come_back() {
    let mut world = World::new();
    world.commit(3, 5);
    world.delete();
    for (wait_ms, kept) in [(0, 1), (KEPT_MS, 0)] {
        world.now += wait_ms;
        world.coordinator.expire(world.at(), &mut world.out);
        world.settle();
        world.load();
        assert_eq!(world.coordinator.shelved("t").len(), kept);
    }
}
