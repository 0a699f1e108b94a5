//! One coordinator with one group `g`, and clients with one letter each as their name.
//!
//! A table has the events on the left and all their responses on the right, sorted and separated by
//! `; `. The events:
//!
//! ```text
//! join a [name=i] [can=range:x+sticky:y] [type=t] [session=ms] [rebalance=ms] [v3] [skip] [id=]
//! sync a [b=work ...] [gen=n] [type=t] [proto=p]      beat a [gen=n] [name=i]
//! leave a b ...  leave name=i                         wait ms
//! commit a t/0=5[:words] ... [gen=n] [keep=ms]        commit - t/0=5     (no member)
//! commit a t/0=5 in=7                                 end 7 commit       (7 is a producer id)
//! hb a [epoch=n] [to=t+u] [like=prefix] [has=t0+t1] [name=i]        topic t 4   (its partitions)
//! fetch                                               forget t/0 ...     delete
//! state                                               list
//! hold   go   refuse   too-large       appends stay pending; are committed; are refused
//! move                                 another node loads the log and coordinates
//! snapshot                             the log starts with a snapshot
//! half-snapshot                        only the first record of a snapshot is appended
//! expire                               gone t x<8    (a topic is deleted, or exists since a leader epoch)
//! ```

mod consumers;

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use walrus_groups::{
    Answer, AppendId, At, Commit, Coordinator, Effect, GroupLimits, Identity, Join, Joined, Leaver,
    Loader, Memory, NewOffset, Outcome, Protocol, Sync, Waiter, records::Record,
};
use walrus_types::{
    TimestampMs, UptimeMs,
    marker::{Ending, Marker, Producer},
};

/// The first wall clock time: a day after the epoch.
const WALL: i64 = 86_400_000;

#[derive(Debug, Default, Clone)]
struct Client {
    id: String,
    generation: i32,
    name: Option<String>,
}

pub(crate) struct Play {
    coordinator: Coordinator,
    limits: GroupLimits,
    topics: consumers::Catalog,
    clients: BTreeMap<String, Client>,
    /// The letter of each member id.
    letters: BTreeMap<String, String>,
    waiting: BTreeMap<Waiter, String>,
    appends: VecDeque<(AppendId, Vec<Record>)>,
    log: Vec<Record>,
    held: bool,
    now: u64,
    count: u64,
    /// Of the last response to a heartbeat of the consumer protocol.
    interval_ms: u32,
    responses: Vec<String>,
}

/// Runs the events of a table and compares the responses.
#[track_caller]
pub(crate) fn rule(table: &[(&str, &str)]) {
    rule_with(GroupLimits::default(), table);
}

/// Like [`rule`], with other limits.
#[track_caller]
pub(crate) fn rule_with(limits: GroupLimits, table: &[(&str, &str)]) {
    let mut play = Play::new(limits);
    for (at, (event, expected)) in table.iter().enumerate() {
        let response = play.run(event);
        assert_eq!(response, *expected, "line {at}: {event}");
    }
}

/// `key=value` among the words.
fn option<'a>(words: &[&'a str], key: &str) -> Option<&'a str> {
    words.iter().find_map(|word| word.strip_prefix(key)?.strip_prefix('='))
}

fn number<T: std::str::FromStr>(words: &[&str], key: &str, default: T) -> T {
    option(words, key).map_or(default, |text| text.parse().ok().expect("a number"))
}

/// `t/0`.
fn place(text: &str) -> (String, i32) {
    let (topic, partition) = text.split_once('/').expect("topic/partition");
    (topic.to_owned(), partition.parse().expect("a number"))
}

impl Play {
    pub(crate) fn new(limits: GroupLimits) -> Self {
        let mut out = Vec::new();
        let at = At { now: UptimeMs(0), wall: TimestampMs(WALL) };
        let mut coordinator = Loader::default().finish(limits, at, &mut out);
        let topics = consumers::Catalog::default();
        coordinator.set_topics(Box::new(topics.clone()));
        Self {
            coordinator,
            topics,
            limits,
            clients: BTreeMap::new(),
            letters: BTreeMap::new(),
            waiting: BTreeMap::new(),
            appends: VecDeque::new(),
            log: Vec::new(),
            held: false,
            now: 0,
            count: 0,
            interval_ms: 0,
            responses: Vec::new(),
        }
    }

    fn at(&self) -> At {
        let wall = TimestampMs(WALL + i64::try_from(self.now).expect("small"));
        At { now: UptimeMs(self.now), wall }
    }

    fn waiter(&mut self, letter: &str) -> Waiter {
        self.count += 1;
        self.waiting.insert(Waiter(self.count), letter.to_owned());
        Waiter(self.count)
    }

    pub(crate) fn run(&mut self, event: &str) -> String {
        let words: Vec<&str> = event.split_whitespace().collect();
        let (verb, words) = words.split_first().expect("a verb");
        let mut out = Vec::new();
        match *verb {
            "join" => self.join(words, &mut out),
            "sync" => self.sync(words, &mut out),
            "beat" => self.beat(words),
            "leave" => self.leave(words, &mut out),
            "commit" => self.commit(words, &mut out),
            "forget" => {
                let waiter = self.waiter("-");
                let places = words.iter().map(|word| place(word)).collect();
                self.coordinator.delete_offsets("g", places, waiter, self.at(), &mut out);
            }
            "delete" => {
                let waiter = self.waiter("-");
                self.coordinator.delete("g", waiter, self.at(), &mut out);
            }
            "hb" => self.consumer_heartbeat(words, &mut out),
            "topic" => self.topics.set(words[0], words[1].parse().expect("partitions")),
            "end" => self.end(words, &mut out),
            "wait" => self.wait(words[0].parse().expect("ms")),
            "memory" => self.coordinator.set_memory(match words[0] {
                "enough" => Memory::Enough,
                "short" => Memory::Short,
                "exhausted" => Memory::Exhausted,
                other => panic!("unknown memory {other}"),
            }),
            "bytes" => self.responses.push(self.coordinator.content_bytes().to_string()),
            "interval" => self.responses.push(self.interval_ms.to_string()),
            "expire" => self.coordinator.expire(self.at(), &mut out),
            "gone" => {
                let is_gone = |topic: &str, leader_epoch: i32| {
                    words.iter().any(|word| match word.split_once('<') {
                        Some((name, first)) => {
                            name == topic && leader_epoch < first.parse().expect("an epoch")
                        }
                        None => *word == topic,
                    })
                };
                self.coordinator.forget_topics(&is_gone, self.at(), &mut out);
            }
            "hold" => self.held = true,
            "go" => self.settle(Outcome::Committed),
            "refuse" => self.settle(Outcome::Refused),
            "too-large" => self.settle(Outcome::TooLarge),
            "move" => self.moves(),
            "half-snapshot" => {
                let state: Vec<Record> = self.coordinator.snapshot().collect();
                self.log.extend(state.into_iter().take(1));
            }
            "snapshot" => self.log = self.coordinator.snapshot().collect(),
            "fetch" => self.fetch(),
            "state" => self.state(),
            "list" => {
                for listed in self.coordinator.list() {
                    self.responses.push(format!(
                        "{} {:?} {}",
                        listed.group,
                        listed.protocol_type,
                        listed.state.name()
                    ));
                }
            }
            other => panic!("what is {other:?}?"),
        }
        self.carry_out(out);
        self.responses.sort();
        std::mem::take(&mut self.responses).join("; ")
    }

    fn carry_out(&mut self, out: Vec<Effect>) {
        for effect in out {
            match effect {
                Effect::Append { id, records } => {
                    self.appends.push_back((id, records));
                }
                Effect::Answer { waiter, answer } => self.answered(waiter, answer),
            }
        }
        if !self.held && !self.appends.is_empty() {
            self.settle(Outcome::Committed);
        }
    }

    fn settle(&mut self, outcome: Outcome) {
        while let Some((id, records)) = self.appends.pop_front() {
            if outcome == Outcome::Committed {
                self.log.extend(records);
            }
            let mut out = Vec::new();
            self.coordinator.appended(id, outcome, self.at(), &mut out);
            self.carry_out(out);
        }
        self.held = false;
    }

    fn wait(&mut self, ms: u64) {
        let until = self.now + ms;
        while let Some(due) = self.coordinator.deadline().filter(|due| due.0 <= until) {
            self.now = self.now.max(due.0);
            let mut out = Vec::new();
            self.coordinator.tick(self.at(), &mut out);
            self.carry_out(out);
        }
        self.now = until;
    }

    fn moves(&mut self) {
        self.appends.clear();
        self.held = false;
        let mut loader = Loader::default();
        for record in &self.log {
            let (key, value) = record.encode();
            let decoded = || Record::decode(&key, value.as_deref()).expect("ours").expect("known");
            loader.replay(match record {
                Record::Marker { .. } => record.clone(),
                Record::PendingOffset { producer, .. } => decoded().in_transaction(*producer),
                _ => decoded(),
            });
        }
        let mut out = Vec::new();
        let mut next = loader.finish(self.limits, self.at(), &mut out);
        next.set_topics(Box::new(self.topics.clone()));
        let old = std::mem::replace(&mut self.coordinator, next);
        let mut last = Vec::new();
        old.resign(&mut last);
        self.carry_out(last);
        self.carry_out(out);
    }

    fn join(&mut self, words: &[&str], out: &mut Vec<Effect>) {
        let letter = words[0];
        let client = self.clients.entry(letter.to_owned()).or_default();
        client.name = option(words, "name").map(str::to_owned).or(client.name.take());
        let member = option(words, "id").map_or(client.id.clone(), str::to_owned);
        let instance = client.name.clone();
        let n = self.count;
        let protocols = option(words, "can").unwrap_or("range:x").split('+').map(|protocol| {
            let (name, metadata) = protocol.split_once(':').expect("name:metadata");
            Protocol { name: name.into(), metadata: subscription(metadata) }
        });
        let join = Join {
            group: "g".into(),
            member,
            instance,
            client_id: letter.into(),
            client_host: "/h".into(),
            session_timeout_ms: number(words, "session", 10_000),
            rebalance_timeout_ms: number(words, "rebalance", 60_000),
            protocol_type: option(words, "type").unwrap_or("consumer").into(),
            protocols: protocols.filter(|protocol| !protocol.name.is_empty()).collect(),
            id_required: !words.contains(&"v3"),
            can_skip_assignment: words.contains(&"skip"),
            random: n.to_string(),
        };
        let waiter = self.waiter(letter);
        self.coordinator.join(&join, waiter, self.at(), out);
    }

    fn sync(&mut self, words: &[&str], out: &mut Vec<Effect>) {
        let letter = words[0];
        let client = self.clients[letter].clone();
        let work = words[1..].iter().filter_map(|word| word.split_once('='));
        let assignments = work.filter_map(|(other, work)| {
            let id = self.clients.get(other)?.id.clone();
            Some((id, Bytes::copy_from_slice(work.as_bytes())))
        });
        let sync = Sync {
            group: "g".into(),
            member: client.id.clone(),
            instance: client.name.clone(),
            generation: number(words, "gen", client.generation),
            protocol_type: option(words, "type").map(str::to_owned),
            protocol: option(words, "proto").map(str::to_owned),
            assignments: assignments.collect(),
        };
        let waiter = self.waiter(letter);
        self.coordinator.sync(sync, waiter, self.at(), out);
    }

    fn beat(&mut self, words: &[&str]) {
        let client = self.clients[words[0]].clone();
        let who = Identity {
            member: &client.id,
            instance: option(words, "name").or(client.name.as_deref()),
            generation: number(words, "gen", client.generation),
        };
        let response = match self.coordinator.heartbeat("g", who, UptimeMs(self.now)) {
            Ok(()) => "ok".to_owned(),
            Err(why) => format!("{why:?}"),
        };
        self.responses.push(response);
    }

    fn leave(&mut self, words: &[&str], out: &mut Vec<Effect>) {
        let leaver = |word: &&str| match word.strip_prefix("name=") {
            Some(name) => Leaver { member: String::new(), instance: Some(name.to_owned()) },
            None => Leaver { member: self.clients[*word].id.clone(), instance: None },
        };
        let leavers: Vec<Leaver> = words.iter().map(leaver).collect();
        let response = match self.coordinator.leave("g", &leavers, self.at(), out) {
            Ok(each) => each.iter().map(outcome).collect::<Vec<_>>().join(" "),
            Err(why) => format!("{why:?}"),
        };
        self.responses.push(response);
    }

    fn commit(&mut self, words: &[&str], out: &mut Vec<Effect>) {
        let letter = words[0];
        let nobody = Client { generation: -1, ..Client::default() };
        let client = self.clients.get(letter).cloned().unwrap_or(nobody);
        let offsets = words[1..].iter().filter(|word| word.contains('/')).map(|word| {
            let (at, offset) = word.split_once('=').expect("topic/partition=offset");
            let (topic, partition) = place(at);
            let (offset, words) = offset.split_once(':').unwrap_or((offset, ""));
            let offset = offset.parse().expect("a number");
            let metadata = words.to_owned();
            NewOffset { topic, partition, offset, leader_epoch: 7, metadata }
        });
        let commit = Commit {
            group: "g".into(),
            member: client.id.clone(),
            instance: client.name.clone(),
            generation: number(words, "gen", client.generation),
            retention_ms: option(words, "keep").map(|ms| ms.parse().expect("ms")),
            offsets: offsets.collect(),
        };
        let waiter = self.waiter(letter);
        let transaction = option(words, "in").map(|_| Producer::new(number(words, "in", 0), 0));
        self.coordinator.commit_in(commit, transaction, waiter, self.at(), out);
    }

    fn end(&mut self, words: &[&str], out: &mut Vec<Effect>) {
        let producer = Producer::new(words[0].parse().expect("a producer id"), 0);
        let marker = Marker { ending: Ending::of(words[1] == "commit"), coordinator_epoch: 1 };
        let waiter = self.waiter("-");
        self.coordinator.end_transaction(producer, marker, waiter, self.at(), out);
    }

    fn fetch(&mut self) {
        for (topic, partition) in self.coordinator.unstable("g") {
            self.responses.push(format!("{topic}/{partition} unstable"));
        }
        for (topic, partition, offset) in self.coordinator.offsets("g") {
            let words = &offset.metadata;
            let colon = if words.is_empty() { "" } else { ":" };
            self.responses.push(format!("{topic}/{partition}={}{colon}{words}", offset.offset));
        }
    }

    fn state(&mut self) {
        let response = match self.coordinator.describe("g") {
            Some(group) => {
                let state = group.state.name();
                let members = group.members.iter().map(|member| self.letter(&member.member));
                let members: Vec<_> = members.collect();
                format!("{state} {} {}", group.generation, members.join(" ")).trim().to_owned()
            }
            None => "none".to_owned(),
        };
        self.responses.push(response);
    }

    fn letter(&self, id: &str) -> String {
        // Without a response so far, the letter is the start of the member id.
        let begins = || id.split('-').next().unwrap_or_default().to_owned();
        self.letters.get(id).cloned().unwrap_or_else(begins)
    }

    fn answered(&mut self, waiter: Waiter, answer: Answer) {
        let letter = self.waiting.remove(&waiter).expect("each waiter is answered once");
        let text = match answer {
            Answer::Join(Ok(joined)) => self.joined(&letter, &joined),
            Answer::Join(Err(refusal)) => {
                if refusal.error == walrus_groups::GroupError::MemberIdRequired {
                    self.letters.insert(refusal.member.clone(), letter.clone());
                    self.clients.get_mut(&letter).expect("it sent a request").id = refusal.member;
                }
                format!("{:?}", refusal.error)
            }
            Answer::Sync(Ok(synced)) => {
                let work = consumers::shown(synced.assignment);
                format!("does {work}").trim_end().to_owned()
            }
            Answer::Sync(Err(why)) | Answer::Commit(Err(why)) => format!("{why:?}"),
            Answer::DeleteOffsets(Err(why)) | Answer::DeleteGroup(Err(why)) => format!("{why:?}"),
            Answer::Commit(Ok(each)) | Answer::DeleteOffsets(Ok(each)) => {
                each.iter().map(outcome).collect::<Vec<_>>().join(" ")
            }
            Answer::DeleteGroup(Ok(())) => "ok".to_owned(),
            Answer::Marker(written) => outcome(&written),
            Answer::Heartbeat(reconciled) => self.reconciled(&letter, reconciled),
            Answer::Streams(_) | Answer::Queues(_) => panic!("no play asks for {answer:?}"),
        };
        self.responses.push(format!("{letter}: {text}"));
    }

    fn joined(&mut self, letter: &str, joined: &Joined) -> String {
        self.letters.insert(joined.member.clone(), letter.to_owned());
        let client = self.clients.get_mut(letter).expect("it sent a request");
        client.id.clone_from(&joined.member);
        client.generation = joined.generation;
        let Joined { generation, protocol, leader, skip_assignment, members, .. } = joined;
        let skips = if *skip_assignment { " and assigned before" } else { "" };
        if *leader == joined.member {
            format!("{generation} {protocol} leads {}{skips}", members.len())
        } else {
            assert!(members.is_empty(), "only the leader gets the list of members");
            format!("{generation} {protocol}{skips}")
        }
    }
}

fn outcome<E: std::fmt::Debug>(result: &Result<(), E>) -> String {
    match result {
        Ok(()) => "ok".to_owned(),
        Err(why) => format!("{why:?}"),
    }
}

/// A consumer's subscription to one topic.
fn subscription(topic: &str) -> Bytes {
    let length = u8::try_from(topic.len()).expect("short");
    Bytes::from([b"\0\x01\0\0\0\x01\0", &[length][..], topic.as_bytes(), b"\0\0\0\0"].concat())
}
