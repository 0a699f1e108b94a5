//! The coordinator of the consumer groups, on the leader of the partition with the committed
//! offsets: carries out what `Coordinator` decides. `crates/node/frontend/src/groups/shard.rs` does the
//! same in a real node.

mod shard;

use std::collections::{BTreeMap, VecDeque};

use walrus_groups::{
    Answer, AppendId, At, Coordinator, Effect, GroupLimits, Loader, Outcome, Waiter,
    records::Record,
};
use walrus_replication::{AppendFailure, Stored};
use walrus_types::{
    Offset, ProducerId, TimestampMs,
    batch::{BatchHeader, plain_header},
};

pub(crate) use self::shard::{Offsets, Shard};
use super::{PendingRequest, PlaybookEvent};
use crate::{
    message::{Key, number},
    world::{Event, World},
};

impl World {
    pub(crate) fn offsets_part(&self) -> Option<usize> {
        self.playbook.as_ref()?.offsets.part
    }

    fn groups_at(&self, at: usize) -> At {
        let wall = TimestampMs(i64::try_from(self.now).unwrap());
        At { now: self.clock(at), wall }
    }

    /// The coordinator according to the metadata.
    pub(crate) fn coordinator(&self) -> Option<usize> {
        self.slot_of(self.raft.open(self.offsets_part()?).writer.node)
    }

    /// Runs an event of the groups on a node. `None` if it is not their coordinator, or not ready.
    pub(crate) fn with_groups<T>(
        &mut self,
        at: usize,
        act: impl FnOnce(&mut Coordinator, At, &mut Vec<Effect>) -> T,
    ) -> Option<T> {
        let now = self.groups_at(at);
        if self.nodes[at].memory.groups.is_none() {
            self.load_groups(at);
        }
        let mut out = Vec::new();
        let shard = self.nodes[at].memory.groups.as_mut()?;
        let done = act(&mut shard.coordinator, now, &mut out);
        self.carry_out_groups(at, out);
        Some(done)
    }

    /// A group member sends a request. The response comes later.
    pub(crate) fn ask_groups(
        &mut self,
        at: usize,
        asked: PendingRequest,
        ask: impl FnOnce(&mut Coordinator, Waiter, At, &mut Vec<Effect>),
    ) {
        if self.nodes[at].memory.groups.is_none() {
            self.load_groups(at);
        }
        let offsets = &mut self.playbook.as_mut().unwrap().offsets;
        offsets.waiters += 1;
        let waiter = Waiter(offsets.waiters);
        let Some(shard) = &mut self.nodes[at].memory.groups else { return };
        shard.waiting.insert(waiter, asked);
        self.with_groups(at, |coordinator, now, out| ask(coordinator, waiter, now, out));
    }

    /// Loads the groups from the log after all of it is committed and can be read.
    fn load_groups(&mut self, at: usize) {
        let Some(part) = self.offsets_part() else { return };
        let Some(lead) = self.nodes[at].memory.leads.get(&part) else { return };
        let cursors = lead.leader.cursors();
        let end = cursors.log_end();
        if cursors.high_watermark() < end {
            return;
        }
        let mut loader = Loader::default();
        let mut from = Offset::ZERO;
        while from < end {
            let near =
                (0..self.nodes.len()).filter(|other| *other == at || self.linked(at, *other));
            let mut read = near.map(|other| self.nodes[other].readable(part, from));
            let Some(batches) = read.find(|batches| !batches.is_empty()) else { return };
            from = batches.last().map_or(from, BatchHeader::end);
            let known = &self.playbook.as_ref().unwrap().offsets.records;
            for record in batches.iter().flat_map(|batch| &known[&number(batch).0]) {
                loader.replay(record.clone());
            }
        }
        let now = self.groups_at(at);
        let mut out = Vec::new();
        let limits = GroupLimits { initial_delay_ms: 500, ..GroupLimits::default() };
        let coordinator = loader.finish(limits, now, &mut out);
        self.nodes[at].memory.groups = Some(Box::new(Shard {
            coordinator,
            appends: VecDeque::new(),
            outcomes: BTreeMap::new(),
            waiting: BTreeMap::new(),
        }));
        self.carry_out_groups(at, out);
    }

    fn carry_out_groups(&mut self, at: usize, out: Vec<Effect>) {
        for effect in out {
            match effect {
                Effect::Append { id, records } => self.append_groups(at, id, records),
                Effect::Answer { waiter, answer } => {
                    let shard = self.nodes[at].memory.groups.as_mut();
                    let asked = shard.and_then(|shard| shard.waiting.remove(&waiter));
                    // A response that depends on this node's memory is valid only with a lease (L6).
                    let is_valid = matches!(answer, Answer::Commit(_)) || self.may_coordinate(at);
                    if is_valid && let Some(asked) = asked {
                        let ms = self.rng.between(1, 5);
                        self.after(
                            ms,
                            Event::Playbook(PlaybookEvent::Answered(Box::new((asked, answer)))),
                        );
                    }
                }
            }
        }
    }

    pub(crate) fn may_coordinate(&self, at: usize) -> bool {
        let memory = &self.nodes[at].memory;
        let now = self.clock(at);
        let lead = self.offsets_part().and_then(|part| memory.leads.get(&part));
        lead.is_some_and(|lead| memory.lease.may_read(&lead.lease, now))
    }

    fn append_groups(&mut self, at: usize, id: AppendId, records: Vec<Record>) {
        let Some(part) = self.offsets_part() else { return };
        let known = &mut self.playbook.as_mut().unwrap().offsets.records;
        let number = known.last_key_value().map_or(0, |(last, _)| last + 1);
        let count = i32::try_from(records.len()).unwrap();
        known.insert(number, records);
        let Some(shard) = &mut self.nodes[at].memory.groups else { return };
        shard.appends.push_back((id, number));
        let base_timestamp = TimestampMs(number.into());
        if self.may_append(at, part) {
            self.request(at, part, BatchHeader { base_timestamp, ..plain_header(count) });
        } else {
            self.groups_settled(at, number, Some(Outcome::Refused));
        }
    }

    /// A batch of the groups is committed.
    pub(crate) fn groups_committed(&mut self, at: usize, (producer, number): Key) {
        if producer == ProducerId::NONE {
            self.groups_settled(at, number.0, Some(Outcome::Committed));
        }
    }

    /// A batch of the groups is refused.
    pub(crate) fn groups_refused(&mut self, at: usize, batch: &BatchHeader, why: &AppendFailure) {
        if batch.producer_id == ProducerId::NONE {
            let is_known = !matches!(why, AppendFailure::NotLeader | AppendFailure::Deleted)
                && why.stored() == Stored::No;
            let outcome = is_known.then_some(Outcome::Refused);
            self.groups_settled(at, number(batch).0, outcome);
        }
    }

    /// The coordinator gets the outcomes in the order of the appends. After an unknown outcome it
    /// resigns, and the next one loads the log.
    fn groups_settled(&mut self, at: usize, number: i32, outcome: Option<Outcome>) {
        let Some(shard) = &mut self.nodes[at].memory.groups else { return };
        let Some(outcome) = outcome else {
            return self.resign_groups(at);
        };
        shard.outcomes.insert(number, outcome);
        self.after(0, Event::Playbook(PlaybookEvent::Settles(at)));
    }

    pub(crate) fn groups_settle(&mut self, at: usize) {
        let next = |world: &mut Self| {
            let shard = world.nodes[at].memory.groups.as_mut()?;
            let outcome = shard.outcomes.remove(&shard.appends.front()?.1)?;
            shard.appends.pop_front().map(|(id, _)| (id, outcome))
        };
        while let Some((id, outcome)) = next(self) {
            self.with_groups(at, |coordinator, now, out| {
                coordinator.appended(id, outcome, now, out);
            });
        }
    }

    /// This node is no longer the coordinator.
    pub(crate) fn resign_groups(&mut self, at: usize) {
        let Some(shard) = self.nodes[at].memory.groups.take() else { return };
        let mut out = Vec::new();
        let mut waiting = shard.waiting;
        shard.coordinator.resign(&mut out);
        for effect in out {
            if let Effect::Answer { waiter, answer } = effect
                && let Some(asked) = waiting.remove(&waiter)
            {
                self.after(2, Event::Playbook(PlaybookEvent::Answered(Box::new((asked, answer)))));
            }
        }
    }

    /// Ends sessions and rebalances whose time is over.
    pub(crate) fn tick_groups(&mut self, at: usize) {
        let now = self.clock(at);
        let deadline = |shard: &Shard| shard.coordinator.deadline().is_some_and(|due| due <= now);
        if self.nodes[at].memory.groups.as_deref().is_some_and(deadline) {
            self.with_groups(at, |coordinator, now, out| coordinator.tick(now, out));
        }
    }
}
