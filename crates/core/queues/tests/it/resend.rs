//! The record of a dead letter is delivered again once, whatever operators and leaders do.

use std::{collections::BTreeMap, sync::LazyLock};

use walrus_queues::{
    AcknowledgeType, Candidate, Demand, Identity, LetterId, Now, Overrides, Queue, Read, Refused,
    Resend, ResendPlan, Rules, Saved, SkipReason, Skipped, Stored, Verdicts,
};
use walrus_types::{Epoch, Offset, TimestampMs, UptimeMs, chance::Chance};

static WITH_LETTERS: LazyLock<Rules> =
    LazyLock::new(|| Rules { letters: Some("dlq".into()), window: 20_000, ..Rules::default() });

/// A queue with its dead letter topic.
struct Site {
    queue: Queue,
    now: Now<'static>,
    letters: Vec<LetterId>,
    /// The records that are not [`Identity::Same`].
    identities: BTreeMap<Offset, Identity>,
}

impl Site {
    fn new() -> Self {
        let now = Now {
            uptime: UptimeMs(0),
            wall: TimestampMs(1_000_000),
            rules: &WITH_LETTERS,
            readable: Offset(0)..Offset(0),
            epoch: Epoch(1),
        };
        let queue = Queue::load(&Saved::default(), &now);
        Self { queue, now, letters: Vec::new(), identities: BTreeMap::new() }
    }

    /// Gives the same verdict for all available records, and returns their offsets.
    fn work(&mut self, verdict: AcknowledgeType) -> Vec<Offset> {
        let log = self.now.readable.clone();
        let read = Read { offsets: log.clone(), batches: vec![log] };
        let mut demand =
            Demand { member: "a".into(), records: 20_000, is_strict: true, has_some: false };
        let mut verdicts = Verdicts::default();
        let mut offsets = Vec::new();
        for delivery in self.queue.acquire(&read, &mut demand, 0, &self.now) {
            let range = delivery.offsets;
            verdicts.push(range.start, range.end.plus(-1), &[verdict as i8]).unwrap();
            offsets.extend((range.start.0..range.end.0).map(Offset));
        }
        self.queue.acknowledge(&demand.member, &verdicts, &self.now).unwrap();
        offsets
    }

    fn write_letters(&mut self, offsets: &[Offset]) {
        let at_ms = self.queue.stamp_letters(&self.now);
        self.letters.extend(offsets.iter().map(|&offset| LetterId { at_ms, offset }));
    }

    /// Appends `records` to the log. They fail, and so does every record that was sent again.
    fn fail(&mut self, records: i64) -> Vec<Offset> {
        self.now.readable.end = self.now.readable.end.plus(records);
        let offsets = self.work(AcknowledgeType::Reject);
        self.write_letters(&offsets);
        self.queue.archive(&offsets, &self.now);
        offsets
    }

    /// What a tool plans after it has read the letters from the index `first` on.
    fn plan(&self, first: usize, overrides: Overrides) -> ResendPlan {
        let read = &self.letters[first..];
        let newest: BTreeMap<_, _> = read.iter().map(|letter| (letter.offset, *letter)).collect();
        let mut candidates = Vec::new();
        for (offset, letter) in newest {
            let identity = self.identities.get(&offset).copied().unwrap_or(Identity::Same);
            candidates.push(Candidate { letter, identity });
        }
        candidates.sort_by_key(|candidate| candidate.letter);
        let resent = self.queue.save(&self.now).resent;
        ResendPlan::new(read[0], &candidates, Some(&resent), overrides)
    }

    fn send(&mut self, request: &Resend) -> Vec<Skipped> {
        self.queue.resend(request, &self.now).unwrap()
    }

    /// Carries a plan out, and accepts what is delivered then. Returns that, and the reasons for
    /// the records that are left out.
    fn carry_out(&mut self, plan: &ResendPlan) -> String {
        let mut skipped = plan.skipped.clone();
        for request in &plan.requests {
            skipped.extend(self.send(request));
        }
        let delivered = self.work(AcknowledgeType::Accept);
        let mut words: Vec<String> = delivered.iter().map(Offset::to_string).collect();
        words.extend(skipped.iter().map(|record| format!("{}:{:?}", record.offset, record.reason)));
        words.join(" ")
    }

    fn resend(&mut self, first: usize) -> String {
        self.carry_out(&self.plan(first, Overrides::default()))
    }

    /// Another leader loads the queue from its stored bytes.
    fn fail_over(&mut self) {
        let stored = Stored::unclaimed(self.queue.save(&self.now));
        let bytes = postcard::to_vec(&stored).unwrap();
        let loaded: Stored = postcard::from_bytes(&bytes).unwrap();
        assert_eq!(loaded, stored);
        self.queue = Queue::load(&loaded.saved, &self.now);
    }
}

#[test]
fn a_letter_is_resent_once_unless_the_operator_asks_again() {
    let mut site = Site::new();
    site.fail(2);
    assert_eq!(site.resend(1), "1");
    site.fail_over();
    site.fail(1);
    assert_eq!(site.resend(0), "0 2 1:SentBefore");
    let again = site.plan(0, Overrides { again: true, unverified: false });
    assert_eq!(site.carry_out(&again), "0 1 2");
}

#[test]
fn a_resent_record_that_fails_again_can_be_resent_even_if_the_clock_has_gone_back() {
    let mut site = Site::new();
    site.fail(1);
    site.send(&site.plan(0, Overrides::default()).requests[0]);
    site.now.wall.0 -= 60_000;
    site.fail_over();
    site.fail(0);
    assert_eq!([site.resend(0), site.resend(0)], ["0", "0:SentBefore"]);
}

#[test]
fn of_two_operators_with_the_same_plan_only_the_first_sends() {
    let mut site = Site::new();
    site.fail(1);
    let plan = site.plan(0, Overrides::default());
    assert_eq!([site.carry_out(&plan), site.carry_out(&plan)], ["0", "0:SentBefore"]);
}

#[test]
fn an_interrupted_resend_continues_with_the_other_records() {
    let mut site = Site::new();
    site.fail(1_001);
    site.send(&site.plan(0, Overrides::default()).requests[0]);
    site.fail_over();
    assert_eq!(site.work(AcknowledgeType::Accept).len(), 1_000);
    assert!(site.resend(0).starts_with("1000 0:SentBefore"));
}

#[test]
fn a_letter_that_is_written_twice_sends_its_record_once() {
    let mut site = Site::new();
    site.now.readable.end = Offset(1);
    let offsets = site.work(AcknowledgeType::Reject);
    site.write_letters(&offsets);
    assert_eq!(site.resend(0), "0:Archiving");
    site.write_letters(&offsets);
    site.queue.archive(&offsets, &site.now);
    assert_eq!([site.resend(1), site.resend(0)], ["0", "0:SentBefore"]);
}

#[test]
fn a_record_that_was_left_out_in_doubt_can_be_sent_later_and_a_replaced_one_never() {
    let mut site = Site::new();
    site.fail(5);
    let doubts = [(1, Identity::Unverified), (2, Identity::Replaced), (3, Identity::Gone)];
    site.identities = doubts.map(|(offset, identity)| (Offset(offset), identity)).into();
    assert_eq!(site.resend(0), "0 4 1:Unverified 2:Replaced 3:Gone");
    let plan = site.plan(0, Overrides { again: false, unverified: true });
    assert_eq!(site.carry_out(&plan), "1 0:SentBefore 2:Replaced 3:Gone 4:SentBefore");
    let plan = site.plan(0, Overrides { again: true, unverified: true });
    assert_eq!(site.carry_out(&plan), "0 1 4 2:Replaced 3:Gone");
}

#[test]
fn a_record_that_the_queue_delivers_anyway_is_not_sent_afterwards() {
    let mut site = Site::new();
    site.fail(2);
    // A second site has only the start offset of the queue.
    site.queue = Queue::load(&Saved::starting(Offset(1), Epoch(9), site.now.wall), &site.now);
    assert_eq!(site.resend(0), "0 1 1:Unfinished");
    assert_eq!(site.resend(0), "0:SentBefore 1:SentBefore");
}

#[test]
fn a_letter_beyond_the_memory_is_not_sent_and_not_called_sent() {
    let mut site = Site::new();
    for index in 0..65 {
        site.fail(1);
        site.resend(index);
    }
    assert!(site.resend(0).starts_with("0:Forgotten 1:SentBefore"));

    let future = LetterId { at_ms: TimestampMs(i64::MAX), offset: Offset(0) };
    let mut request = Resend { from: future, letters: vec![future], again: false };
    assert_eq!(site.send(&request)[0].reason, SkipReason::Forgotten);
    request.again = true;
    assert_eq!(site.send(&request), []);
    assert!(site.queue.stamp_letters(&site.now).0 < site.now.wall.0 + 1_000);
}

#[test]
fn a_full_queue_remembers_nothing_of_a_refused_request() {
    let mut site = Site::new();
    site.fail(1);
    site.now.readable.end = Offset(20_001);
    site.work(AcknowledgeType::Release);
    let plan = site.plan(0, Overrides::default());
    assert_eq!(site.queue.resend(&plan.requests[0], &site.now), Err(Refused::Full));
    site.work(AcknowledgeType::Accept);
    assert_eq!(site.resend(0), "0");
}

#[test]
fn each_failure_is_resent_exactly_once_in_any_order_of_plans_and_failovers() {
    for seed in 0..200 {
        let mut chance = Chance::seeded(seed);
        let mut site = Site::new();
        let mut failures = site.fail(3);
        let mut sent = Vec::new();
        let mut requests: Vec<Resend> = Vec::new();
        let mut send = |site: &mut Site, request: &Resend| {
            let skipped = site.send(request);
            let offsets = request.letters.iter().map(|letter| letter.offset);
            sent.extend(offsets.filter(|offset| skipped.iter().all(|left| left.offset != *offset)));
        };
        for _ in 0..60 {
            site.now.wall.0 += chance.below(5).cast_signed() - 2;
            match chance.below(5) {
                0 => failures.extend(site.fail(chance.below(3).cast_signed())),
                1 => drop(site.work(AcknowledgeType::Accept)),
                2 => site.fail_over(),
                3 => {
                    let first = chance.index(site.letters.len());
                    requests.extend(site.plan(first, Overrides::default()).requests);
                }
                _ if requests.is_empty() => {}
                _ => send(&mut site, &requests[chance.index(requests.len())]),
            }
        }
        for request in site.plan(0, Overrides::default()).requests {
            send(&mut site, &request);
        }
        failures.sort();
        sent.sort();
        assert_eq!(sent, failures, "seed {seed}");
    }
}

#[test]
fn a_queue_without_resent_letters_keeps_the_bytes_of_released_versions() {
    let stored = Stored::unclaimed(Saved::starting(Offset(5), Epoch(3), TimestampMs(4)));
    let released = [6, 8, 10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
    assert_eq!(postcard::to_vec(&stored).unwrap(), released);
    assert_eq!(postcard::from_bytes(&released), Ok(stored));
}

#[test]
fn only_records_that_get_no_letter_count_as_dropped() {
    static WITHOUT_LETTERS: LazyLock<Rules> = LazyLock::new(Rules::default);
    let mut site = Site::new();
    site.fail(1);
    site.now.readable.end = Offset(3);
    site.work(AcknowledgeType::Reject);
    assert_eq!(site.queue.save(&site.now).dropped(), 0);
    site.now.rules = &WITHOUT_LETTERS;
    site.queue.tick(&site.now);
    assert_eq!(site.queue.save(&site.now).dropped(), 2);
}
