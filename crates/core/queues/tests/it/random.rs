//! A queue beside a plain array of records. Reads are old, members are slow or lie, leaders fail, and
//! writes are late and repeated. The numbers are the invariants of `docs/internals/queues.md`.

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use walrus_queues::{
    AcknowledgeType, Delivery, Demand, Now, Queue, Read, Rules, Saved, State, Stored, Verdicts,
};
use walrus_testing::{
    planted_bugs,
    seeds::{self, Reached},
};
use walrus_types::{Epoch, Offset, TimestampMs, UptimeMs, chance::Chance};

const OFFSETS: usize = 150;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Free,
    Held { by: u64, until: u64 },
    Owed,
    Done,
}

/// The fate of each record, with its delivery count.
type Array = Vec<(Fate, u8)>;

/// A write of the queue, with the array that it should equal.
struct Write {
    claim: u64,
    serial: u64,
    saved: Saved,
    array: Array,
}

struct World<'a> {
    chance: Chance,
    now: Now<'a>,
    /// The batches that have records.
    batches: Vec<Range<Offset>>,
    queue: Queue,
    array: Array,
    claim: u64,
    /// What the coordinator has, and the same as an array.
    stored: Stored,
    stored_array: Array,
    /// The writes that are on their way to the coordinator.
    writes: Vec<Write>,
    /// The serial that the leader knows to be stored, and finished offsets that wait for theirs.
    saved: u64,
    unanswered: Vec<(u64, usize)>,
    answered: BTreeSet<usize>,
    delivered: Vec<(u64, Range<Offset>)>,
    reached: Reached,
}

fn indexes(offsets: &Range<Offset>) -> Range<usize> {
    offsets.start.0.try_into().unwrap()..offsets.end.0.try_into().unwrap()
}

fn offset(index: usize) -> Offset {
    Offset(index.try_into().unwrap())
}

fn name(member: u64) -> Arc<str> {
    member.to_string().into()
}

impl World<'_> {
    fn step(&mut self, has_faults: bool) {
        let member = self.chance.below(3);
        match self.chance.below(if has_faults { 21 } else { 18 }) {
            0..5 => self.fetch(member, has_faults),
            5..10 => self.acknowledge(has_faults),
            10 | 11 => self.send(),
            12..15 => self.store(),
            15 => self.letter(),
            16 => self.now.readable.end = self.now.readable.end.plus(9).min(offset(OFFSETS)),
            17 => self.now.uptime.0 += self.chance.below(60),
            18 => self.fail_over(),
            19 => {
                self.now.readable.start =
                    self.now.readable.start.plus(1).min(self.now.readable.end);
            }
            _ => {
                self.queue.release_all(&name(member), &self.now);
                for (fate, _) in &mut self.array {
                    if matches!(fate, Fate::Held { by, .. } if *by == member) {
                        *fate = Fate::Free;
                    }
                }
            }
        }
        self.now.wall = TimestampMs(self.now.uptime.0.cast_signed());
        self.queue.tick(&self.now);
        self.queue.check();
        self.compare();
    }

    fn compare(&mut self) {
        let saved = self.queue.save(&self.now);
        for (at, (fate, count)) in self.array.iter_mut().enumerate() {
            if matches!(fate, Fate::Held { until, .. } if *until <= self.now.uptime.0) {
                *fate = Fate::Free;
                self.reached.count("expired");
            }
            if *fate == Fate::Free && *count == self.now.rules.deliveries_max {
                *fate = Fate::Owed;
                self.reached.count("exhausted");
            }
            if *fate == Fate::Free && offset(at) < self.now.readable.start {
                *fate = Fate::Done;
                self.reached.count("deleted");
            }
            let is_unfinished = saved.lag(offset(at)..offset(at + 1)) == 1;
            assert!(is_unfinished || *fate != Fate::Free, "3: offset {at} was skipped");
            assert!(is_unfinished || *fate != Fate::Owed, "9: offset {at} has no letter");
        }
    }

    fn fetch(&mut self, member: u64, has_faults: bool) {
        let Some(&wanted) = self.queue.wanted(&self.now).first() else { return };
        let from = if has_faults && self.chance.one_in(4) {
            offset(self.chance.index(OFFSETS))
        } else {
            wanted
        };
        let offsets = from..from.plus(self.chance.between(1, 30).cast_signed());
        let batches = self
            .batches
            .iter()
            .filter(|batch| batch.end > from && batch.start < offsets.end)
            .cloned()
            .collect();
        let records = self.chance.between(1, 12);
        let is_strict = self.chance.one_in(2);
        let mut demand = Demand { member: name(member), records, is_strict, has_some: false };
        let given = self.queue.acquire(&Read { offsets, batches }, &mut demand, 0, &self.now);
        let given_records = given.iter().flat_map(|delivery| indexes(&delivery.offsets)).count();
        assert!(!is_strict || given_records as u64 <= records);
        let held = self.held_by(member);
        for Delivery { offsets, count } in given {
            for at in indexes(&offsets) {
                let (fate, before) = self.array[at];
                assert!(!self.answered.contains(&at), "1: offset {at} was acknowledged");
                assert!(!matches!(fate, Fate::Held { .. }), "2: offset {at} is held");
                let is_readable = fate == Fate::Free && self.now.readable.contains(&offset(at));
                assert!(is_readable, "6: offset {at} is not readable");
                assert!(count == before + 1, "5: offset {at} has count {count} after {before}");
                self.array[at] = (held, count);
            }
            self.delivered.push((member, offsets));
        }
    }

    /// The fate of a record whose lock begins now.
    fn held_by(&self, member: u64) -> Fate {
        Fate::Held { by: member, until: self.now.uptime.0 + u64::from(self.now.rules.lock_ms) }
    }

    fn acknowledge(&mut self, has_faults: bool) {
        if self.delivered.is_empty() {
            return;
        }
        let (member, mut offsets) =
            self.delivered.swap_remove(self.chance.index(self.delivered.len()));
        if has_faults && self.chance.one_in(5) {
            self.delivered.push((member, offsets.clone()));
            offsets.end = offsets.end.plus(2).min(offset(OFFSETS));
        }
        let kinds = [
            AcknowledgeType::Accept,
            AcknowledgeType::Accept,
            AcknowledgeType::Release,
            AcknowledgeType::Release,
            AcknowledgeType::Reject,
            AcknowledgeType::Renew,
        ];
        let each: Vec<_> = indexes(&offsets)
            .map(|_| kinds[self.chance.index(if has_faults { 6 } else { 1 })])
            .collect();
        let mut verdicts = Verdicts::default();
        let before = self.queue.runs().to_vec();
        let codes: Vec<i8> = each.iter().map(|verdict| *verdict as i8).collect();
        verdicts.push(offsets.start, offsets.end.plus(-1), &codes).unwrap();
        let is_own = |fate: Fate| matches!(fate, Fate::Held { by, .. } if by == member);
        if self.queue.acknowledge(&name(member), &verdicts, &self.now).is_err() {
            assert!(self.queue.runs() == before, "8: a refusal has changed {offsets:?}");
            assert!(
                !indexes(&offsets).all(|at| is_own(self.array[at].0)),
                "2: the lock of {offsets:?} ended early"
            );
            return self.reached.count("refused");
        }
        let renewed = self.held_by(member);
        for (at, verdict) in indexes(&offsets).zip(each) {
            let fate = &mut self.array[at].0;
            assert!(
                is_own(*fate) || !matches!(fate, Fate::Held { .. }),
                "2: offset {at} has another holder"
            );
            if *fate == Fate::Free {
                self.reached.count("late");
            }
            *fate = match (verdict, *fate) {
                (_, over @ (Fate::Done | Fate::Owed)) => over,
                (AcknowledgeType::Accept | AcknowledgeType::Gap, _) => Fate::Done,
                (AcknowledgeType::Reject, _) => Fate::Owed,
                (AcknowledgeType::Release, _) => Fate::Free,
                (AcknowledgeType::Renew, _) => renewed,
            };
            if matches!(verdict, AcknowledgeType::Accept | AcknowledgeType::Reject) {
                self.unanswered.push((self.queue.serial(), at));
            }
        }
    }

    fn letter(&mut self) {
        let Some(run) =
            self.queue.runs().iter().find(|run| matches!(run.state, State::Archiving(_)))
        else {
            return;
        };
        let all = indexes(&run.offsets);
        self.array[all.clone()].fill((Fate::Done, 0));
        self.queue.archive(&all.map(offset).collect::<Vec<_>>(), &self.now);
    }

    fn send(&mut self) {
        if self.queue.serial() > self.saved {
            let undone = self.array.iter().map(|&(fate, count)| {
                if let Fate::Held { .. } = fate { (Fate::Free, count - 1) } else { (fate, count) }
            });
            self.writes.push(Write {
                claim: self.claim,
                serial: self.queue.serial(),
                saved: self.queue.save(&self.now),
                array: undone.collect(),
            });
        }
    }

    fn store(&mut self) {
        if self.writes.is_empty() {
            return;
        }
        let Write { claim, serial, saved, array } =
            self.writes.swap_remove(self.chance.index(self.writes.len()));
        let before = self.stored.saved.start();
        let start = saved.start();
        if self.stored.write(claim, serial, saved).is_err() {
            return self.reached.count("fenced");
        }
        assert!(claim == self.claim, "7: claim {claim} is over");
        assert!(
            before <= start && indexes(&(before..start)).all(|at| array[at].0 == Fate::Done),
            "4: the start went from {before} to {start}"
        );
        self.stored_array = array;
        // Otherwise the response is lost.
        if !self.chance.one_in(4) {
            self.saved = serial;
        }
    }

    fn fail_over(&mut self) {
        let answered = self.unanswered.drain(..).filter(|(serial, _)| *serial <= self.saved);
        self.answered.extend(answered.map(|(_, at)| at));
        let old = self.now.epoch;
        self.claim += 1;
        self.saved = 0;
        self.now.epoch = old.next();
        self.stored.claim(self.claim, self.now.epoch).unwrap();
        assert!(self.stored.claim(0, old).is_err(), "7: the leader of {old} has claimed it");
        self.queue = Queue::load(&self.stored.saved, &self.now);
        self.array = self.stored_array.clone();
    }
}

fn run(seed: u64) -> Reached {
    let mut chance = Chance::seeded(seed);
    let mut below = |end: u8| u8::try_from(chance.below(end.into())).unwrap();
    let rules = Rules {
        lock_ms: 40,
        deliveries_max: 1 + below(5),
        window: (3 + below(40)).into(),
        delay_ms: below(4).into(),
        letters: Some("dlq".into()),
        ..Rules::default()
    };
    let mut array = Array::new();
    let mut batches = Vec::new();
    while array.len() < OFFSETS {
        let end = (array.len() + 1 + usize::from(below(7))).min(OFFSETS);
        let is_hole = below(4) == 0;
        if !is_hole {
            batches.push(offset(array.len())..offset(end));
        }
        array.resize(end, (if is_hole { Fate::Done } else { Fate::Free }, 0));
    }
    let now = Now {
        uptime: UptimeMs(0),
        wall: TimestampMs(0),
        rules: &rules,
        readable: Offset(0)..Offset(9),
        epoch: Epoch(1),
    };
    let queue = Queue::load(&Saved::default(), &now);
    let mut world = World {
        chance,
        now,
        batches,
        queue,
        stored: Stored::unclaimed(Saved::default()),
        stored_array: array.clone(),
        array,
        claim: 0,
        writes: Vec::new(),
        saved: 0,
        unanswered: Vec::new(),
        answered: BTreeSet::new(),
        delivered: Vec::new(),
        reached: Reached::default(),
    };
    world.fail_over();
    for _ in 0..400 {
        world.step(true);
    }
    let is_worked_off = (0..20_000).any(|_| {
        world.step(false);
        world.stored.saved.start() == offset(OFFSETS)
    });
    assert!(is_worked_off, "10: {:?} stay", world.queue.runs().first());
    world.reached
}

#[test]
fn a_queue_keeps_its_ten_invariants() {
    seeds::run(300, run, &["expired", "exhausted", "deleted", "refused", "late", "fenced"]);
}

// Planted bugs, and the number of seeds within which each must be caught.
planted_bugs!(
    run,
    [
        ("accept-not-saved", 100),
        ("held-acquired", 100),
        ("hole-skips-records", 100),
        ("held-not-saved", 100),
        ("acquisition-saved", 100),
        ("unreadable-acquired", 100),
        ("old-claim-writes", 100),
        ("refused-but-applied", 100),
        ("archived-before-letter", 100),
        ("released-not-read", 100)
    ]
);
