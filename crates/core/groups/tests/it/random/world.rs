//! The world of one group: its clients, the network, the log, the coordinator, and a former
//! coordinator that does not know yet that it was replaced.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use walrus_groups::{
    Answer, AppendId, At, Commit, Coordinator, Effect, GroupError, GroupLimits, Identity, Join,
    Leaver, Loader, NewOffset, Outcome, Protocol, Sync, Waiter, records::Record,
};
use walrus_types::{TimestampMs, UptimeMs, chance::Chance};

use super::{
    clients::{Client, ClientState},
    reached::Reached,
};

const GROUP: &str = "g";
const TOPIC: &str = "t";
const PARTITIONS: u8 = 6;
const CLIENTS: usize = 4;
const SESSION_MS: u64 = 6_000;
const REBALANCE_MS: u64 = 4_000;
const DELAY_MS: u32 = 1_000;
const PATIENCE_MS: u64 = 12_000;
/// The limit within which a group must be stable after the faults end.
const HEALED_MS: u64 = 4 * (SESSION_MS + REBALANCE_MS + PATIENCE_MS);

#[derive(Debug, Clone)]
enum Request {
    Join { member: String },
    Sync { member: String, generation: i32, assignments: Vec<(String, Bytes)> },
    Beat { member: String, generation: i32 },
    Leave { member: String },
    Commit { member: String, generation: i32, partition: u8, offset: i64 },
    Delete,
}

#[derive(Debug, Clone)]
struct Sent {
    client: usize,
    restarts: u64,
    /// Sent to the former coordinator, if there is one.
    to_old: bool,
    request: Request,
}

/// A request that waits for its response.
#[derive(Debug, Clone)]
struct Pending {
    sent: Sent,
    /// A commit of a generation that is older than the newest one with assignments.
    is_stale: bool,
}

/// A coordinator, current or former.
struct Node {
    coordinator: Coordinator,
    appends: VecDeque<(AppendId, Vec<Record>)>,
}

pub(crate) struct World {
    rng: Chance,
    now: u64,
    clients: Vec<Client>,
    requests: Vec<Sent>,
    answers: Vec<(Sent, Answer)>,
    pending: BTreeMap<Waiter, Pending>,
    leader: Node,
    old: Option<Node>,
    /// The records that a new coordinator loads.
    log: Vec<Record>,
    /// All committed records, also those that snapshots replaced.
    history: Vec<Record>,
    owners: BTreeMap<(i32, u8), String>,
    /// The newest generation with assignments.
    assigned: i32,
    acked: Vec<(u8, i64)>,
    count: u64,
    healing: bool,
    pub(crate) reached: Reached,
}

fn limits() -> GroupLimits {
    GroupLimits { initial_delay_ms: DELAY_MS, ..GroupLimits::default() }
}

fn load(log: &[Record], at: At, out: &mut Vec<Effect>) -> Node {
    let mut loader = Loader::default();
    for record in log {
        let (key, value) = record.encode();
        loader.replay(Record::decode(&key, value.as_deref()).unwrap().unwrap());
    }
    Node { coordinator: loader.finish(limits(), at, out), appends: VecDeque::new() }
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        let at = At { now: UptimeMs(0), wall: TimestampMs(0) };
        // Every second client is a static member.
        let instance = |n: usize| (n % 2 == 1).then(|| format!("i{n}"));
        Self {
            rng: Chance::seeded(seed),
            now: 0,
            clients: (0..CLIENTS).map(|n| Client::new(instance(n))).collect(),
            requests: Vec::new(),
            answers: Vec::new(),
            pending: BTreeMap::new(),
            leader: load(&[], at, &mut Vec::new()),
            old: None,
            log: Vec::new(),
            history: Vec::new(),
            owners: BTreeMap::new(),
            assigned: 0,
            acked: Vec::new(),
            count: 0,
            healing: false,
            reached: Reached::default(),
        }
    }

    fn at(&self) -> At {
        let wall = TimestampMs(i64::try_from(self.now).unwrap());
        At { now: UptimeMs(self.now), wall }
    }

    pub(crate) fn step(&mut self) {
        match self.rng.index(100) {
            0..=19 => self.pass(),
            20..=44 => self.act(),
            45..=66 => self.deliver_request(),
            67..=84 => self.deliver_answer(),
            85..=93 => self.commit_next(),
            94 => self.refuse_next(),
            95 if self.rng.one_in(4) => self.move_leader(),
            96 => self.resign_old(),
            97 => self.write_snapshot(),
            98 => self.client_fault(),
            _ => {}
        }
        self.leader.coordinator.check();
        self.check_offsets();
    }

    fn pass(&mut self) {
        self.now += u64::try_from(self.rng.index(300)).unwrap();
        let at = self.at();
        for is_old in [false, true] {
            let mut out = Vec::new();
            let node = if is_old { self.old.as_mut() } else { Some(&mut self.leader) };
            let Some(node) = node else { continue };
            if node.coordinator.deadline().is_some_and(|due| due <= at.now) {
                node.coordinator.tick(at, &mut out);
                assert!(
                    node.coordinator.deadline().is_none_or(|due| due > at.now),
                    "after a tick no deadline is in the past"
                );
            }
            self.carry_out(is_old, out);
        }
    }

    fn carry_out(&mut self, is_old: bool, out: Vec<Effect>) {
        for effect in out {
            match effect {
                Effect::Append { id, records } => {
                    let node = if is_old { self.old.as_mut() } else { Some(&mut self.leader) };
                    // Appends of the former coordinator never reach the log.
                    node.expect("it has just returned this effect")
                        .appends
                        .push_back((id, records));
                }
                Effect::Answer { waiter, answer } => {
                    let pending =
                        self.pending.remove(&waiter).expect("each waiter is answered once");
                    self.check_answer(&pending, &answer);
                    self.answers.push((pending.sent, answer));
                }
            }
        }
    }

    fn check_answer(&mut self, pending: &Pending, answer: &Answer) {
        match (&pending.sent.request, answer) {
            (Request::Sync { generation, member, .. }, Answer::Sync(Ok(synced))) => {
                let client = &self.clients[pending.sent.client];
                let owner = client.instance.clone().unwrap_or_else(|| member.clone());
                for partition in &synced.assignment {
                    let first_owner = self.owners.entry((*generation, *partition));
                    let first_owner = first_owner.or_insert_with(|| owner.clone());
                    assert_eq!(
                        *first_owner, owner,
                        "partition {partition} has two owners in generation {generation}"
                    );
                }
                if *generation > self.assigned {
                    self.assigned = *generation;
                    self.reached.generations += 1;
                }
            }
            (Request::Commit { partition, offset, .. }, Answer::Commit(Ok(judged))) => {
                assert!(
                    !pending.is_stale,
                    "a commit of an old generation was accepted: {pending:?}"
                );
                assert_eq!(judged.as_slice(), &[Ok(())]);
                self.acked.push((*partition, *offset));
                self.reached.commits += 1;
            }
            (Request::Commit { .. }, Answer::Commit(Err(_))) if pending.is_stale => {
                self.reached.stale_commits_refused += 1;
            }
            (Request::Join { member }, Answer::Join(Ok(joined))) if member.is_empty() => {
                let is_static = self.clients[pending.sent.client].instance.is_some();
                self.reached.replaced += u64::from(is_static && joined.generation == self.assigned);
            }
            (Request::Delete, Answer::DeleteGroup(Ok(()))) => self.reached.deleted += 1,
            _ => {}
        }
    }

    /// A random client sends its next request.
    fn act(&mut self) {
        let n = self.rng.index(CLIENTS);
        let now = self.now;
        let healing = self.healing;
        let client = &mut self.clients[n];
        if now < client.paused_until && !healing {
            return;
        }
        let member = client.member.clone();
        let generation = client.generation;
        let until = now + PATIENCE_MS;
        let state = std::mem::replace(&mut client.state, ClientState::Waiting { until });
        match state {
            ClientState::Fenced => client.crash(),
            ClientState::Waiting { until } if until > now => client.state = state,
            ClientState::Out | ClientState::Waiting { .. } => {
                self.send(n, Request::Join { member });
            }
            ClientState::Joined { members } => {
                let assignments = self.assign(&members);
                self.send(n, Request::Sync { member, generation, assignments });
            }
            ClientState::Stable { ref partitions } => {
                let partitions = partitions.clone();
                client.state = state;
                if now >= client.heartbeat_at {
                    client.heartbeat_at = now + 1_500;
                    self.send(n, Request::Beat { member, generation });
                } else if !partitions.is_empty() {
                    let partition = partitions[self.rng.index(partitions.len())];
                    self.count += 1;
                    let offset = i64::try_from(self.count).unwrap();
                    self.send(n, Request::Commit { member, generation, partition, offset });
                }
            }
        }
    }

    /// A random assignment by the group's leader, different each time.
    fn assign(&mut self, members: &[walrus_groups::JoinedMember]) -> Vec<(String, Bytes)> {
        let mut work: BTreeMap<String, Vec<u8>> = BTreeMap::new();
        if members.is_empty() {
            return Vec::new();
        }
        for partition in 0..PARTITIONS {
            let owner = &members[self.rng.index(members.len())].member;
            work.entry(owner.clone()).or_default().push(partition);
        }
        work.into_iter().map(|(member, work)| (member, Bytes::from(work))).collect()
    }

    fn send(&mut self, client: usize, request: Request) {
        let to_old = self.old.is_some() && self.rng.one_in(3);
        let sent = Sent { client, restarts: self.clients[client].restarts, to_old, request };
        if !self.healing && self.rng.one_in(40) {
            self.requests.push(sent.clone());
        }
        if self.healing || !self.rng.one_in(40) {
            self.requests.push(sent);
        }
    }

    fn deliver_request(&mut self) {
        if self.requests.is_empty() {
            return;
        }
        let at = self.rng.index(self.requests.len());
        let sent = self.requests.swap_remove(at);
        let is_old = sent.to_old && self.old.is_some();
        self.count += 1;
        let waiter = Waiter(self.count);
        let is_stale = match &sent.request {
            Request::Commit { generation, .. } => *generation < self.assigned,
            _ => false,
        };
        let now = self.at();
        let name = self.clients[sent.client].instance.clone();
        let mut out = Vec::new();
        let pending = Pending { sent, is_stale };
        let direct = self.request(is_old, &pending.sent, waiter, name, now, &mut out);
        if let Some(answer) = direct {
            self.answers.push((pending.sent, answer));
        } else {
            self.pending.insert(waiter, pending);
        }
        self.carry_out(is_old, out);
    }

    /// Sends a request to a coordinator. An immediate error is returned as that of a SyncGroup,
    /// because the client treats all errors alike.
    fn request(
        &mut self,
        is_old: bool,
        sent: &Sent,
        waiter: Waiter,
        name: Option<String>,
        at: At,
        out: &mut Vec<Effect>,
    ) -> Option<Answer> {
        let node = if is_old { self.old.as_mut() } else { Some(&mut self.leader) };
        let coordinator = &mut node.expect("`is_old` only if there is one").coordinator;
        match sent.request.clone() {
            Request::Join { member } => {
                let join = join(member, name, sent.client, waiter);
                coordinator.join(&join, waiter, at, out);
            }
            Request::Sync { member, generation, assignments } => {
                let protocol_type = None;
                let protocol = None;
                let group = GROUP.to_owned();
                let instance = name;
                let sync = Sync {
                    group,
                    member,
                    instance,
                    generation,
                    protocol_type,
                    protocol,
                    assignments,
                };
                coordinator.sync(sync, waiter, at, out);
            }
            Request::Beat { member, generation } => {
                let who = Identity { member: &member, instance: name.as_deref(), generation };
                let beat = coordinator.heartbeat(GROUP, who, at.now);
                return beat
                    .err()
                    .map(|why| Answer::Sync(Err(why)))
                    .or(Some(Answer::Commit(Ok(Vec::new()))));
            }
            Request::Leave { member } => {
                let leaver = Leaver { member, instance: None };
                drop(coordinator.leave(GROUP, &[leaver], at, out));
                return Some(Answer::Sync(Err(GroupError::UnknownMember)));
            }
            Request::Commit { member, generation, partition, offset } => {
                let new = NewOffset {
                    topic: TOPIC.into(),
                    partition: i32::from(partition),
                    offset,
                    leader_epoch: -1,
                    metadata: String::new(),
                };
                let commit = Commit {
                    group: GROUP.into(),
                    member,
                    instance: name,
                    generation,
                    retention_ms: None,
                    offsets: vec![new],
                };
                coordinator.commit(commit, waiter, at, out);
            }
            Request::Delete => coordinator.delete(GROUP, waiter, at, out),
        }
        None
    }

    fn deliver_answer(&mut self) {
        if self.answers.is_empty() {
            return;
        }
        let at = self.rng.index(self.answers.len());
        let (sent, answer) = self.answers.swap_remove(at);
        let client = &mut self.clients[sent.client];
        let is_lost = !self.healing && self.rng.one_in(40);
        if client.restarts != sent.restarts || is_lost || client.state == ClientState::Fenced {
            return;
        }
        match (sent.request, answer) {
            (Request::Join { member }, Answer::Join(result)) if member == client.member => {
                match result {
                    Ok(joined) => {
                        client.member = joined.member;
                        client.generation = joined.generation;
                        let skips = joined.skip_assignment;
                        let members = if skips { Vec::new() } else { joined.members };
                        client.state = ClientState::Joined { members };
                    }
                    Err(refusal) => {
                        if refusal.error == GroupError::MemberIdRequired {
                            client.member = refusal.member;
                        }
                        client.refused(refusal.error);
                    }
                }
            }
            (Request::Sync { member, generation, .. }, Answer::Sync(result))
                if member == client.member && generation == client.generation =>
            {
                match result {
                    Ok(synced) => {
                        let partitions = synced.assignment.to_vec();
                        client.state = ClientState::Stable { partitions };
                    }
                    Err(why) => client.refused(why),
                }
            }
            (
                Request::Beat { member, generation } | Request::Commit { member, generation, .. },
                Answer::Sync(Err(why)) | Answer::Commit(Err(why)),
            ) if member == client.member && generation == client.generation => {
                if matches!(client.state, ClientState::Stable { .. }) {
                    client.refused(why);
                }
            }
            _ => {}
        }
    }

    /// The oldest append of the leader is committed.
    fn commit_next(&mut self) {
        self.settle(Outcome::Committed);
    }

    fn refuse_next(&mut self) {
        if !self.leader.appends.is_empty() {
            self.reached.appends_refused += 1;
        }
        self.settle(Outcome::Refused);
    }

    fn settle(&mut self, outcome: Outcome) {
        let Some((id, records)) = self.leader.appends.pop_front() else { return };
        if outcome == Outcome::Committed {
            self.committed(records);
        }
        let mut out = Vec::new();
        self.leader.coordinator.appended(id, outcome, self.at(), &mut out);
        self.carry_out(false, out);
    }

    fn committed(&mut self, records: Vec<Record>) {
        for record in &records {
            if let Record::Group { value: None, .. } = record {
                // The next group with this name starts with generation 1 again.
                self.owners.clear();
                self.assigned = 0;
            }
        }
        self.log.extend(records.iter().cloned());
        self.history.extend(records);
    }

    /// Another node becomes the coordinator. Some of the pending appends are in the log, and the
    /// former coordinator does not know yet that it was replaced.
    fn move_leader(&mut self) {
        self.resign_old();
        self.reached.moves += 1;
        let kept = self.rng.index(self.leader.appends.len() + 1);
        let kept: Vec<_> = self.leader.appends.iter().take(kept).cloned().collect();
        for (_, records) in kept {
            self.committed(records);
        }
        let mut out = Vec::new();
        let next = load(&self.log, self.at(), &mut out);
        self.old = Some(std::mem::replace(&mut self.leader, next));
        self.carry_out(false, out);
    }

    fn resign_old(&mut self) {
        let Some(old) = self.old.take() else { return };
        let mut out = Vec::new();
        old.coordinator.resign(&mut out);
        self.carry_out(true, out);
    }

    /// Replaces the log with a snapshot.
    fn write_snapshot(&mut self) {
        if self.leader.coordinator.is_settled() {
            self.reached.snapshots += 1;
            self.log = self.leader.coordinator.snapshot().collect();
        }
    }

    /// A random fault of a client.
    fn client_fault(&mut self) {
        let n = self.rng.index(CLIENTS);
        match self.rng.index(5) {
            0 => self.clients[n].crash(),
            1 => {
                let pause = u64::try_from(self.rng.index(20_000)).unwrap();
                self.clients[n].paused_until = self.now + pause;
            }
            2 => {
                let member = self.clients[n].member.clone();
                self.send(n, Request::Leave { member });
                self.clients[n].crash();
            }
            3 => self.send(n, Request::Delete),
            // All clients pause for so long that the group becomes empty.
            _ if self.rng.one_in(3) => {
                for client in &mut self.clients {
                    client.paused_until = self.now + 15_000;
                }
            }
            _ => {}
        }
    }

    /// The coordinator must have the same offsets as the log.
    fn check_offsets(&self) {
        let mut log: BTreeMap<i32, i64> = BTreeMap::new();
        for record in &self.history {
            if let Record::Offset { key, value } = record {
                match value {
                    Some(value) => log.insert(key.partition, value.offset),
                    None => log.remove(&key.partition),
                };
            }
        }
        let offsets = self.leader.coordinator.offsets(GROUP);
        let offsets: BTreeMap<i32, i64> =
            offsets.map(|(_, at, value)| (at, value.offset)).collect();
        assert_eq!(offsets, log, "the coordinator and its log disagree on what is committed");
    }

    /// Ends the faults. Within the limit all clients must be stable and each partition owned.
    pub(crate) fn heal_and_check(&mut self) {
        self.healing = true;
        self.resign_old();
        self.requests.clear();
        let until = self.now + HEALED_MS;
        while self.now < until {
            for _ in 0..8 {
                self.act();
                self.deliver_request();
                self.commit_next();
                self.deliver_answer();
            }
            self.pass();
        }
        self.check_offsets();
        let generation = self.clients[0].generation;
        let mut work = Vec::new();
        for client in &self.clients {
            let ClientState::Stable { partitions } = &client.state else {
                panic!("{} is not stable after {HEALED_MS} ms: {client:?}", client.owner());
            };
            assert_eq!(client.generation, generation, "two generations are stable");
            work.extend(partitions.iter().copied());
        }
        work.sort_unstable();
        assert_eq!(work, (0..PARTITIONS).collect::<Vec<_>>(), "each partition has an owner");
        let logged = self.history.iter().filter_map(|record| match record {
            Record::Offset { key, value: Some(value) } => Some((key.partition, value.offset)),
            _ => None,
        });
        let logged: BTreeSet<(i32, i64)> = logged.collect();
        for (partition, offset) in &self.acked {
            let is_logged = logged.contains(&(i32::from(*partition), *offset));
            assert!(is_logged, "an acknowledged commit is in no log: {partition} at {offset}");
        }
    }
}

fn join(member: String, instance: Option<String>, client: usize, waiter: Waiter) -> Join {
    Join {
        group: GROUP.into(),
        member,
        instance,
        client_id: format!("c{client}"),
        client_host: "/h".into(),
        session_timeout_ms: i32::try_from(SESSION_MS).unwrap(),
        rebalance_timeout_ms: i32::try_from(REBALANCE_MS).unwrap(),
        protocol_type: "consumer".into(),
        protocols: vec![Protocol {
            name: "range".into(),
            metadata: Bytes::from_static(b"\0\0\0\0\0\x01\0\x01t\0\0\0\0"),
        }],
        id_required: client.is_multiple_of(3),
        can_skip_assignment: client > 1,
        random: waiter.0.to_string(),
    }
}
