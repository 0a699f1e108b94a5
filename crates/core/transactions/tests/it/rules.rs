//! Kafka's rules for one transactional id, as scripts.
//!
//! ```text
//! init [e]      InitProducerId, by the producer with this epoch   add e      AddPartitionsToTxn
//! commit e      EndTxn without KIP-890; also abort                commit2 e  with it; also abort2
//! done          all markers are written                           wait ms    time passes
//! move          another node loads the log                        expire     unused ids expire
//! connect       the producer opens a connection                   on n       it uses the n-th one
//! reload        the same process loads the log again
//! ```
//!
//! An epoch of the second producer id is written `+0`.

use walrus_transactions::{
    At, Connection, Coordinator, Effect, IDS_MAX, Loader, Protocol, Record, Sender,
};
use walrus_types::{
    ProducerId, TimestampMs, UptimeMs,
    marker::{Ending, Producer},
};

struct Play {
    coordinator: Coordinator,
    log: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    now: i64,
    process: u64,
    connections: Vec<Connection>,
    connection: Option<Connection>,
}

impl Play {
    fn new() -> Self {
        let at = At { now: UptimeMs(0), wall: TimestampMs(0) };
        let coordinator = Loader::default().finish(1_000, Some(0), at, &mut Vec::new());
        Self {
            coordinator,
            log: Vec::new(),
            now: 0,
            process: 0,
            connections: Vec::new(),
            connection: None,
        }
    }

    fn at(&self) -> At {
        At { now: UptimeMs(self.now.unsigned_abs()), wall: TimestampMs(self.now) }
    }

    /// Returns the response, or the state for steps without one.
    fn step(&mut self, step: &str) -> String {
        let (verb, word) = step.split_once(' ').unwrap_or((step, ""));
        let given = word
            .parse()
            .ok()
            .map(|epoch| Producer::new(1 + i64::from(word.starts_with('+')), epoch));
        let connection = self.connection;
        let sender = || Sender { transactional_id: "x", producer: given.unwrap(), connection };
        let unused = Some(ProducerId(1 + i64::from(self.coordinator.describe("x").is_some())));
        let at = self.at();
        let mut out = Vec::new();
        let coordinator = &mut self.coordinator;
        let answer = match verb {
            "init" => Some(coordinator.init("x", given, 1_000, unused, at, &mut out)),
            "add" => Some(
                coordinator.add(sender(), &[("t".into(), 0)], at, &mut out).map(|_| given.unwrap()),
            ),
            "commit" | "abort" | "commit2" | "abort2" => {
                let protocol = if verb.ends_with('2') { Protocol::V2 } else { Protocol::V1 };
                Some(coordinator.end(
                    sender(),
                    Ending::of(verb.starts_with('c')),
                    protocol,
                    unused,
                    at,
                    &mut out,
                ))
            }
            _ => {
                self.event(verb, word, &mut out);
                None
            }
        };
        self.commit(out);
        match answer {
            Some(Ok(Producer { id, epoch })) => {
                format!("{}{epoch}", if id.0 > 1 { "+" } else { "" })
            }
            Some(Err(why)) => format!("{why:?}"),
            None => self
                .coordinator
                .describe("x")
                .map_or("gone", |transaction| transaction.state.name())
                .to_owned(),
        }
    }

    fn commit(&mut self, out: Vec<Effect>) {
        for effect in out {
            if let Effect::Append { id, record } = effect {
                self.log.push(record.encode());
                self.coordinator.committed(id, &mut Vec::new());
            }
        }
    }

    fn event(&mut self, verb: &str, word: &str, out: &mut Vec<Effect>) {
        match verb {
            "done" => self.coordinator.markers_written("x", &[], self.at(), out),
            "expire" => assert!(self.coordinator.expire(TimestampMs(self.now), out)),
            "wait" => {
                self.now += word.parse::<i64>().unwrap();
                self.coordinator.tick(self.at(), out);
            }
            "connect" => {
                self.now += 1;
                let number = self.connections.len().try_into().unwrap();
                self.connection = Some(Connection { number, opened_at: self.at().now });
                self.connections.extend(self.connection);
            }
            "on" => self.connection = Some(self.connections[word.parse::<usize>().unwrap() - 1]),
            "move" | "reload" => {
                self.process += u64::from(verb == "move");
                let mut loader = Loader::default();
                for (key, value) in &self.log {
                    loader.replay(Record::decode(key, value.as_deref()).unwrap());
                }
                let next = loader.finish(1_000, Some(self.process), self.at(), out);
                assert!(next.list().eq(self.coordinator.list()), "the log lacks something");
                self.coordinator = next;
            }
            other => panic!("{other}?"),
        }
    }
}

/// Plays each script after `start`, with and without a move before each step, and compares the
/// results of its last step.
#[track_caller]
fn rule(start: &str, cases: &[(&str, &str)]) {
    for ((script, expected), moves) in cases.iter().flat_map(|case| [(case, false), (case, true)]) {
        let mut play = Play::new();
        let mut last = String::new();
        for step in start.split(", ") {
            play.step(step);
        }
        for step in script.split(", ") {
            if moves {
                play.step("move");
            }
            last = play.step(step);
        }
        assert_eq!(last, *expected, "{script}");
    }
}

#[test]
fn init_fences_earlier_producers_and_a_retry_gets_the_same_epoch() {
    rule(
        "wait 0",
        &[
            ("init", "0"),
            ("init, init", "1"),
            ("init, init, add 0", "Fenced"),
            ("init, init 0", "1"),
            ("init, init 0, init 0", "1"),
            ("init, init, init 0", "Fenced"),
            ("init, add 0, init", "Concurrent"),
            ("init, add 0, init, commit 0", "Fenced"),
            ("init, add 0, init, done", "CompleteAbort"),
            ("init, add 0, init, done, init", "2"),
            ("add 0", "UnknownProducer"),
            ("init, add +0", "UnknownProducer"),
        ],
    );
}

#[test]
fn an_end_without_kip_890_keeps_the_epoch_and_may_be_repeated() {
    rule(
        "init",
        &[
            ("commit 0", "InvalidState"),
            ("abort 0", "InvalidState"),
            ("add 0, commit 0", "0"),
            ("add 0, commit 0, commit 0", "Concurrent"),
            ("add 0, commit 0, abort 0", "InvalidState"),
            ("add 0, commit 0, add 0", "Concurrent"),
            ("add 0, commit 0, done, commit 0", "0"),
            ("add 0, commit 0, done, abort 0", "InvalidState"),
            ("add 0, commit 1", "Fenced"),
        ],
    );
}

#[test]
fn a_connection_that_the_producer_may_have_given_up_ends_no_transaction() {
    let second = "connect, init, add 0, connect, commit 0, done, add 0";
    for (script, expected) in [
        ("on 1, commit 0", "Overtaken"),
        ("reload, on 1, commit 0", "Overtaken"),
        ("reload, on 1, add 0", "Overtaken"),
        ("reload, on 2, commit 0", "0"),
        ("move, on 1, commit 0", "OldConnection"),
        ("move, on 2, commit 0", "OldConnection"),
        ("move, on 2, add 0", "OldConnection"),
        ("move, connect, commit 0", "0"),
        ("move, connect, add 0, on 2, commit 0", "Overtaken"),
        // The successor has connected before its predecessor.
        ("move, on 1, init, done, init, add 2", "2"),
        ("on 1, init, done, init, reload, add 2", "OldConnection"),
    ] {
        let mut play = Play::new();
        let results: Vec<_> =
            second.split(", ").chain(script.split(", ")).map(|step| play.step(step)).collect();
        assert_eq!(results.last().unwrap(), expected, "{script}");
    }
}

#[test]
fn an_end_with_kip_890_raises_the_epoch_once() {
    rule(
        "init",
        &[
            ("abort2 0", "1"),
            ("commit2 0", "InvalidState"),
            ("add 0, commit2 0", "1"),
            ("add 0, commit2 0, commit2 0", "Concurrent"),
            ("add 0, commit2 0, abort2 0", "InvalidState"),
            ("add 0, commit2 0, done, commit2 0", "1"),
            ("add 0, commit2 0, done, abort2 0", "InvalidState"),
            ("add 0, commit2 0, done, commit2 1", "InvalidState"),
            ("add 0, commit2 0, done, abort2 1", "2"),
            ("add 0, abort2 0, done, abort2 0", "1"),
            ("add 0, abort2 0, done, commit2 0", "Fenced"),
            ("add 0, commit2 0, done, add 0", "Fenced"),
            ("add 0, commit2 0, done, add 1, commit2 0", "Fenced"),
        ],
    );
}

#[test]
fn a_transaction_is_aborted_at_its_timeout_and_its_producer_may_recover() {
    rule(
        "init, add 0",
        &[
            ("wait 999", "Ongoing"),
            ("wait 500, add 0, wait 500", "PrepareAbort"),
            ("wait 1000, done, commit 0", "Fenced"),
            ("wait 1000, commit2 0", "Fenced"),
            ("wait 1000, done, commit2 0", "Fenced"),
            ("wait 1000, done, init 0", "1"),
            ("commit 0, wait 1000", "PrepareCommit"),
        ],
    );
}

#[test]
fn only_ids_without_an_open_transaction_expire() {
    rule(
        "init",
        &[
            ("expire", "gone"),
            ("add 0, expire", "Ongoing"),
            ("add 0, commit 0, expire", "PrepareCommit"),
            ("add 0, commit 0, done, expire, move", "gone"),
        ],
    );
}

#[test]
fn no_producer_gets_the_last_epoch_but_a_new_id() {
    rule(
        &["init"; 32_767].join(", "),
        &[
            ("init 32766, init 32766", "+0"),
            ("add 32766, commit2 32766, done, commit2 32766", "+0"),
            ("add 32766, wait 1000, done, init 32766, add +0", "+0"),
        ],
    );
}

/// A coordinator after a job has used a new id in each of `count` milliseconds. The names fall, and
/// the first id has an open transaction.
fn after_checkpoints(count: usize) -> Play {
    let mut play = Play::new();
    play.step("init");
    play.step("add 0");
    for number in (0..count).rev() {
        play.now += 1;
        let at = play.at();
        let mut out = Vec::new();
        let unused = Some(ProducerId(play.now + 1));
        let given =
            play.coordinator.init(&format!("{number:06}"), None, 1_000, unused, at, &mut out);
        assert_eq!(given.unwrap().epoch.0, 0);
        play.commit(out);
    }
    play
}

#[test]
fn a_new_id_replaces_those_that_were_unused_longest_and_never_an_open_one() {
    let mut play = after_checkpoints(IDS_MAX + 1_000);
    let kept = play.coordinator.list().len();
    assert!((IDS_MAX - 1_000..=IDS_MAX).contains(&kept), "{kept}");
    let newest = (0..kept - 1).map(|number| format!("{number:06}")).chain(["x".to_owned()]);
    assert!(play.coordinator.list().map(|(id, _)| id.to_owned()).eq(newest));
    assert_eq!(play.step("move"), "Ongoing");
}

#[test]
fn expiry_says_when_it_has_left_ids_for_the_next_call() {
    let mut play = after_checkpoints(5_000);
    for is_last in [false, false, true] {
        let mut out = Vec::new();
        assert_eq!(play.coordinator.expire(TimestampMs(play.now), &mut out), is_last);
        play.commit(out);
    }
    assert_eq!(play.coordinator.list().len(), 1);
}
