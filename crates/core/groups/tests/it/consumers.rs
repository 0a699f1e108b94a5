//! Random tests of a group with the consumer protocol. Members join, leave and are slow to give up
//! partitions; responses are lost; appends are refused; the coordinator moves with records in flight.
//!
//! Checked for each seed: no two members read one partition, except as `Member::disowned` explains,
//! and when the faults end every member has its share.

use std::collections::{BTreeSet, VecDeque};

use walrus_groups::{
    Answer, AppendId, At, Coordinator, Effect, GroupError, GroupLimits, Heartbeat, Loader, Outcome,
    TopicShape, Topics, Waiter, records::Record,
};
use walrus_testing::{
    planted_bugs,
    seeds::{self, Reached},
};
use walrus_types::{TimestampMs, TopicId, TopicPartition, UptimeMs, chance::Chance};

const PARTITIONS: usize = 12;

#[derive(Debug)]
struct OneTopic;

impl Topics for OneTopic {
    fn find(&self, _: &str) -> Option<TopicShape> {
        Some(TopicShape {
            id: TopicId::from_bytes([1; 16]),
            partitions: PARTITIONS.try_into().ok()?,
        })
    }
}

#[derive(Debug, Default)]
struct Member {
    id: u64,
    epoch: i32,
    /// An assignment that it has not carried out and acknowledged yet.
    given: Option<BTreeSet<TopicPartition>>,
    reads: BTreeSet<TopicPartition>,
    /// Partitions of `given` that the heartbeat after a failure has left out, because the member did
    /// not read them yet. The protocol cannot tell that from giving them up, so another member may
    /// get them before this one gets its next assignment.
    disowned: BTreeSet<TopicPartition>,
    waits_for: Option<Waiter>,
    /// Whether its last request has succeeded, so that the next one may leave out what is unchanged.
    is_known: bool,
    is_leaving: bool,
}

struct World {
    chance: Chance,
    now: u64,
    coordinator: Coordinator,
    log: Vec<Record>,
    appends: VecDeque<(AppendId, Vec<Record>)>,
    members: Vec<Member>,
    has_faults: bool,
    reached: Reached,
}

fn at(now: u64) -> At {
    At { now: UptimeMs(now), wall: TimestampMs(now.try_into().unwrap()) }
}

fn load(log: &[Record], now: u64, out: &mut Vec<Effect>) -> Coordinator {
    let mut loader = Loader::default();
    for (key, value) in log.iter().map(Record::encode) {
        loader.replay(Record::decode(&key, value.as_deref()).unwrap().unwrap());
    }
    let mut coordinator = loader.finish(GroupLimits::default(), at(now), out);
    coordinator.set_topics(Box::new(OneTopic));
    coordinator
}

impl World {
    fn fault(&mut self, one_in: u64, name: &'static str) -> bool {
        let happens = self.has_faults && self.chance.one_in(one_in);
        if happens {
            self.reached.count(name);
        }
        happens
    }

    fn step(&mut self) {
        self.now += 50;
        let mut out = Vec::new();
        self.coordinator.tick(at(self.now), &mut out);
        if self.members.len() < 6 && self.fault(30, "joined") {
            self.members.push(Member { id: self.now, ..Member::default() });
        }
        if !self.members.is_empty() {
            let which = self.chance.index(self.members.len());
            self.members[which].is_leaving |= self.fault(50, "left");
            self.act(which, &mut out);
        }
        self.carry_out(std::mem::take(&mut out));
        if self.fault(100, "moved") {
            let kept = self.appends.drain(..).take(self.chance.index(2));
            self.log.extend(kept.flat_map(|(_, records)| records));
            let next = load(&self.log, self.now, &mut out);
            std::mem::replace(&mut self.coordinator, next).resign(&mut out);
        } else if let Some((id, records)) = self.appends.pop_front_if(|_| self.chance.one_in(2)) {
            let outcome =
                if self.fault(40, "refused") { Outcome::Refused } else { Outcome::Committed };
            if outcome == Outcome::Committed {
                self.log.extend(records);
            }
            self.coordinator.appended(id, outcome, at(self.now), &mut out);
        }
        self.carry_out(out);
        self.coordinator.check();
        let mut read: Vec<&TopicPartition> = Vec::new();
        for member in &self.members {
            read.extend(member.reads.difference(&member.disowned));
        }
        assert_eq!(
            read.iter().collect::<BTreeSet<_>>().len(),
            read.len(),
            "two members read one partition"
        );
    }

    fn act(&mut self, which: usize, out: &mut Vec<Effect>) {
        let member = &mut self.members[which];
        if member.waits_for.is_some() {
            return;
        }
        if member.is_leaving {
            member.epoch = -1;
            member.given = None;
            member.reads = BTreeSet::new();
        }
        let given = member.given.take_if(|_| self.chance.one_in(3));
        let has_changed = given.is_some();
        if let Some(given) = given {
            member.reads = given;
        }
        if !member.is_known
            && let Some(pending) = &member.given
        {
            member.disowned.extend(pending.difference(&member.reads));
        }
        let request = Heartbeat {
            group: "g".into(),
            member: member.id.to_string(),
            epoch: member.epoch,
            rebalance_timeout_ms: (!member.is_known).then_some(300_000),
            topics: (!member.is_known).then(|| ["t".to_owned()].into()),
            has: (has_changed || !member.is_known).then(|| member.reads.clone()),
            ..Heartbeat::default()
        };
        member.waits_for = Some(Waiter(self.now));
        self.coordinator.consumer_heartbeat(
            &request,
            &|_| BTreeSet::new(),
            Waiter(self.now),
            at(self.now),
            out,
        );
    }

    fn carry_out(&mut self, out: Vec<Effect>) {
        for effect in out {
            let (waiter, answer) = match effect {
                Effect::Append { id, records } => {
                    self.appends.push_back((id, records));
                    continue;
                }
                Effect::Answer { waiter, answer } => (waiter, answer),
            };
            let Answer::Heartbeat(answer) = answer else { panic!("{answer:?}") };
            let answer =
                if self.fault(20, "lost") { Err(GroupError::NotAvailable) } else { answer };
            let which =
                self.members.iter().position(|member| member.waits_for == Some(waiter)).unwrap();
            let member = &mut self.members[which];
            member.waits_for = None;
            member.is_known = answer.is_ok();
            match answer {
                Err(GroupError::NotAvailable | GroupError::NotCoordinator) => {}
                _ if member.epoch == -1 => {
                    self.members.remove(which);
                }
                // It has missed two responses in a row, and joins again without partitions.
                Err(GroupError::FencedEpoch) => {
                    *member = Member { id: member.id, ..Member::default() }
                }
                Err(why) => panic!("{member:?} got {why:?}"),
                Ok(reconciled) => {
                    member.epoch = reconciled.epoch;
                    if let Some(given) = reconciled.assignment {
                        member.disowned.retain(|partition| !given.contains(partition));
                        member.given = Some(given.into_iter().collect());
                    }
                }
            }
        }
    }
}

fn run(seed: u64) -> Reached {
    let chance = Chance::seeded(seed);
    let coordinator = load(&[], 0, &mut Vec::new());
    let mut world = World {
        chance,
        now: 0,
        coordinator,
        log: Vec::new(),
        appends: VecDeque::new(),
        members: Vec::new(),
        has_faults: true,
        reached: Reached::default(),
    };
    // A member whose leave was lost stays until its session is over.
    for step in 0..2_300 {
        world.has_faults = step < 1_000;
        world.step();
    }
    let shares: Vec<usize> = world.members.iter().map(|member| member.reads.len()).collect();
    let is_even = shares.iter().all(|share| share.abs_diff(PARTITIONS / shares.len()) <= 1);
    assert!(
        shares.is_empty() || (is_even && shares.iter().sum::<usize>() == PARTITIONS),
        "{shares:?}"
    );
    world.reached
}

#[test]
fn no_two_members_read_one_partition_and_each_gets_its_share() {
    seeds::run(200, run, &["joined", "left", "moved", "refused", "lost"]);
    // In this seed, a member begins to read a partition that it has disowned.
    run(268_935_336_106_905);
}

// Planted bugs, and the number of seeds within which each must be caught.
planted_bugs!(run, [("revocation-assumed", 20)]);
