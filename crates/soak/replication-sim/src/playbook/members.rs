//! Members of consumer groups: they join, assign the partitions, read from the committed offsets,
//! and commit. Some leave and are replaced.

mod member;

use walrus_groups::{Answer, Commit, GroupError, Leaver, NewOffset, Sync};
use walrus_types::{Offset, batch::BatchHeader};

use self::member::{Doing, Fetch, Position, What};
pub(crate) use self::member::{GroupMember, PendingRequest};
use super::PlaybookEvent;
use crate::world::{Event, World};

const BEAT_EVERY_MS: u64 = 1_500;
const COMMIT_EVERY_MS: u64 = 1_000;
/// A request without a response is repeated after this time.
const PATIENCE_MS: u64 = 12_000;
/// The committed offset is requested again after this time.
const CONFIRMED_WITHIN_MS: u64 = 1_000;

impl World {
    fn group_member(&mut self, client: usize) -> &mut GroupMember {
        &mut self.playbook.as_mut().unwrap().members[client]
    }

    /// Does the next step of a member.
    pub(crate) fn member_acts(&mut self, client: usize) {
        let again = self.rng.between(50, 250);
        self.after(again, Event::Playbook(PlaybookEvent::Member(client)));
        let now = self.now;
        if self.group_member(client).leaves_at <= now {
            self.leave(client);
            return;
        }
        let member = self.group_member(client).clone();
        match member.doing {
            Doing::Waits { until } if until > now => {}
            Doing::Out | Doing::Waits { .. } => {
                let random = self.rng.draw();
                self.ask(client, What::Join, |coordinator, waiter, at, out| {
                    coordinator.join(&member.join(random), waiter, at, out);
                });
            }
            Doing::Joined { ref members } => {
                let sync = Sync {
                    group: member.group.clone(),
                    member: member.member.clone(),
                    instance: None,
                    generation: member.generation,
                    protocol_type: None,
                    protocol: None,
                    assignments: member.share(members),
                };
                let generation = member.generation;
                self.ask(client, What::Sync { generation }, |coordinator, waiter, at, out| {
                    coordinator.sync(sync, waiter, at, out);
                });
            }
            Doing::Works => self.member_works(client, &member),
        }
    }

    /// Sends a request to the coordinator, or to a node that considers itself the coordinator.
    fn ask(
        &mut self,
        client: usize,
        what: What,
        ask: impl FnOnce(
            &mut walrus_groups::Coordinator,
            walrus_groups::Waiter,
            walrus_groups::At,
            &mut Vec<walrus_groups::Effect>,
        ),
    ) {
        let now = self.now;
        let member = self.group_member(client);
        if !matches!(what, What::Commit { .. }) {
            member.doing = Doing::Waits { until: now + PATIENCE_MS };
        }
        let asked = PendingRequest { client, restarts: member.restarts, at: now, what };
        match self.some_coordinator() {
            Some(at) => self.ask_groups(at, asked, ask),
            // The connection is refused.
            None => self.group_member(client).patience_ends(now),
        }
    }

    fn some_coordinator(&mut self) -> Option<usize> {
        let part = self.playbook.as_ref()?.offsets.part?;
        let known = self.coordinator().filter(|at| self.nodes[*at].runs(self.now));
        if known.is_some() && !self.rng.one_in(8) {
            return known;
        }
        self.some_leader(part)
    }

    fn member_works(&mut self, client: usize, member: &GroupMember) {
        if member.beats_at <= self.now {
            self.group_member(client).beats_at = self.now + BEAT_EVERY_MS;
            let beat = self.some_coordinator().and_then(|at| {
                let beat = self.with_groups(at, |coordinator, now, _| {
                    coordinator.heartbeat(&member.group, member.identity(), now.now)
                })?;
                self.may_coordinate(at).then_some(beat)
            });
            if let Some(Err(why)) = beat {
                self.member_refused(client, why);
                return;
            }
        }
        for (part, position) in &member.reads {
            match position {
                None => self.fetch_committed(client, member, *part),
                Some(position) => self.member_reads(client, *part, *position),
            }
        }
        if member.commits_at <= self.now {
            self.group_member(client).commits_at = self.now + COMMIT_EVERY_MS;
            self.member_commits(client);
        }
    }

    fn fetch_committed(&mut self, client: usize, member: &GroupMember, part: usize) {
        let p = i32::try_from(part - member.parts.start).unwrap();
        if let Some(fetch) = member.fetches.get(&part) {
            if self.is_confirmed(fetch) {
                let at = Offset(fetch.offset.unwrap_or(0));
                self.saw_committed(member.reader, p, fetch.offset, fetch.at);
                let position = Position { at, committed: at };
                self.group_member(client).reads.insert(part, Some(position));
            } else if self.now < fetch.at + CONFIRMED_WITHIN_MS {
                return;
            }
            self.group_member(client).fetches.remove(&part);
            return;
        }
        let Some(from) = self.some_coordinator() else { return };
        let offset = self.with_groups(from, |coordinator, _, _| {
            coordinator.offset(&member.group, &member.topic, p).map(|offset| offset.offset)
        });
        let offsets = self.offsets_part().and_then(|part| {
            let lead = self.nodes[from].memory.leads.get(&part)?;
            Some(lead.seg(part))
        });
        if let (Some(offset), Some(seg)) = (offset, offsets) {
            let writer = self.nodes[from].memory.writer;
            let asked = self.clock(from);
            let at = self.now;
            let fetch = Fetch { from, writer, seg, asked, at, offset };
            self.group_member(client).fetches.insert(part, fetch);
        }
    }

    fn is_confirmed(&self, fetch: &Fetch) -> bool {
        let node = &self.nodes[fetch.from];
        let part = fetch.seg.part;
        let lead = node.memory.leads.get(&part).filter(|lead| lead.seg(part) == fetch.seg);
        node.runs(self.now)
            && node.memory.writer == fetch.writer
            && lead.is_some_and(|lead| node.memory.lease.led_after(&lead.lease, fetch.asked))
    }

    fn member_reads(&mut self, client: usize, part: usize, position: Position) {
        let from = self.rng.index(self.nodes.len());
        if !self.nodes[from].runs(self.now) {
            return;
        }
        let read = self.nodes[from].readable(part, position.at);
        if let Some(at) = read.last().map(BatchHeader::end) {
            self.truths[part].check_read(position.at, &read);
            let member = self.group_member(client);
            member.reads.insert(part, Some(Position { at, ..position }));
            let reader = member.reader;
            self.saw_read(part, reader, &read);
        }
    }

    fn member_commits(&mut self, client: usize) {
        let member = self.group_member(client).clone();
        let moved = |(part, position): (&usize, &Option<Position>)| {
            let Position { at, committed } = (*position)?;
            (at > committed).then_some((*part, at))
        };
        let offsets: Vec<(usize, Offset)> = member.reads.iter().filter_map(moved).collect();
        if offsets.is_empty() {
            return;
        }
        let new = |(part, offset): &(usize, Offset)| NewOffset {
            topic: member.topic.clone(),
            partition: i32::try_from(part - member.parts.start).unwrap(),
            offset: offset.0,
            leader_epoch: -1,
            metadata: String::new(),
        };
        let commit = Commit {
            group: member.group.clone(),
            member: member.member.clone(),
            instance: None,
            generation: member.generation,
            retention_ms: None,
            offsets: offsets.iter().map(new).collect(),
        };
        let what = What::Commit { generation: member.generation, offsets };
        self.ask(client, what, |coordinator, waiter, at, out| {
            coordinator.commit(commit, waiter, at, out);
        });
    }

    /// A member receives a response, unless it has restarted since its request.
    pub(crate) fn member_answered(&mut self, asked: PendingRequest, answer: Answer) {
        let PendingRequest { client, restarts, at, what } = asked;
        let member = self.group_member(client);
        if member.restarts != restarts {
            return;
        }
        match (what, answer) {
            (What::Join, Answer::Join(Ok(joined))) => {
                member.member = joined.member;
                member.generation = joined.generation;
                member.doing = Doing::Joined { members: joined.members };
            }
            (What::Join, Answer::Join(Err(refusal))) => {
                if refusal.error == GroupError::MemberIdRequired {
                    member.member = refusal.member;
                }
                self.member_refused(client, refusal.error);
            }
            (What::Sync { generation }, Answer::Sync(synced))
                if generation == member.generation =>
            {
                match synced {
                    Ok(synced) => {
                        let start = member.parts.start;
                        let parts = synced.assignment.iter().map(|at| start + usize::from(*at));
                        member.reads = parts.map(|part| (part, None)).collect();
                        member.doing = Doing::Works;
                        let now = self.now;
                        let member = self.group_member(client);
                        member.commits_at = now + COMMIT_EVERY_MS;
                        if member.leaves_at == u64::MAX
                            && let Some(ms) = member.churn_ms
                        {
                            member.leaves_at = now + ms;
                        }
                    }
                    Err(why) => self.member_refused(client, why),
                }
            }
            (What::Commit { generation, offsets }, Answer::Commit(done)) => match done {
                Ok(_) => self.member_committed(client, generation, &offsets, at),
                Err(why) if generation == member.generation => self.member_refused(client, why),
                Err(_) => {}
            },
            _ => {}
        }
    }

    fn member_committed(
        &mut self,
        client: usize,
        generation: i32,
        offsets: &[(usize, Offset)],
        asked: u64,
    ) {
        let member = self.group_member(client);
        let reader = member.reader;
        let start = member.parts.start;
        for (part, offset) in offsets {
            if member.generation == generation
                && let Some(Some(position)) = member.reads.get_mut(part)
            {
                position.committed = position.committed.max(*offset);
            }
        }
        for (part, offset) in offsets {
            self.saw_commit(reader, i32::try_from(part - start).unwrap(), *offset, asked);
        }
    }

    /// Handles an error like a real client.
    fn member_refused(&mut self, client: usize, why: GroupError) {
        let member = self.group_member(client);
        match why {
            GroupError::UnknownMember => member.member.clear(),
            GroupError::IllegalGeneration
            | GroupError::Rebalancing
            | GroupError::MemberIdRequired => {}
            // Sends the next request to the current coordinator, and keeps the assignment.
            _ if matches!(member.doing, Doing::Works) => return,
            _ => {}
        }
        member.doing = Doing::Out;
        self.stop_reading(client);
    }

    fn stop_reading(&mut self, client: usize) {
        let member = self.group_member(client);
        let reader = member.reader;
        let start = member.parts.start;
        member.fetches.clear();
        for (part, position) in std::mem::take(&mut member.reads) {
            if position.is_some() {
                self.saw_stop(reader, i32::try_from(part - start).unwrap());
            }
        }
    }

    /// Leaves the group. A new member replaces it.
    fn leave(&mut self, client: usize) {
        self.stop_reading(client);
        let member = self.group_member(client).clone();
        if let Some(at) = self.some_coordinator() {
            let leaver = Leaver { member: member.member.clone(), instance: None };
            self.with_groups(at, |coordinator, now, out| {
                drop(coordinator.leave(&member.group, &[leaver], now, out));
            });
        }
        let member = self.group_member(client);
        let names = (member.group.clone(), member.topic.clone());
        let parts = member.parts.clone();
        let reader = member.reader;
        let churn_ms = member.churn_ms;
        let restarts = member.restarts + 1;
        *member = GroupMember {
            restarts,
            ..GroupMember::new(&names.0, &names.1, parts, reader, churn_ms)
        };
    }
}
