//! What members get, on a log of batches of 100 records.

use walrus_queues::{
    AcknowledgeType, Delivery, Demand, Now, Queue, Read, Refused, Reset, Rules, Saved, Verdicts,
};
use walrus_types::{Epoch, Offset, TimestampMs, UptimeMs};

/// Plays steps that are separated by commas. A step such as `a takes 7 > 0..7#1` says who does what,
/// and after `>` the result unless that is plain success. `#1` is the delivery count.
///
/// | Step | Meaning |
/// |---|---|
/// | `a takes 7`, `a asks 7` | A member fetches with a strict limit, or with one that is rounded |
/// | `a takes 7 beside 2` | It fetches while two other members wait |
/// | `a accepts 0..7`, `releases`, `renews` | It acknowledges these offsets |
/// | `a vanishes` | Its records are taken back |
/// | `op frees 3`, `op revives 3` | An operator redelivers an unfinished record, or a finished one |
/// | `time is 10` | The clocks are set, in milliseconds |
/// | `leader keeps 5` | A new leader loads the queue, and its log is cut at this offset |
#[track_caller]
fn play(rules: &Rules, steps: &str) {
    let mut now = Now {
        uptime: UptimeMs(0),
        wall: TimestampMs(0),
        rules,
        readable: Offset(0)..Offset(1_000),
        epoch: Epoch(1),
    };
    let mut queue = Queue::load(&Saved::default(), &now);
    let read = Read {
        offsets: now.readable.clone(),
        batches: (0..10).map(|batch| Offset(batch * 100)..Offset(batch * 100 + 100)).collect(),
    };
    for step in steps.split(',').map(str::trim) {
        let (does, expected) = step.split_once(" > ").unwrap_or((step, ""));
        let words: Vec<&str> = does.split([' ', '.']).filter(|word| !word.is_empty()).collect();
        let member = words[0].into();
        let number = |at: usize| words.get(at).map_or(0, |word| word.parse::<i64>().unwrap());
        let first = Offset(number(2));
        let mut results = Vec::new();
        let mut acknowledge = |verdict: AcknowledgeType| {
            let mut verdicts = Verdicts::default();
            verdicts
                .push(first, Offset(number(3) - 1), &[verdict as i8])
                .and_then(|()| queue.acknowledge(&member, &verdicts, &now))
        };
        let done = match words[1] {
            "accepts" => acknowledge(AcknowledgeType::Accept),
            "releases" => acknowledge(AcknowledgeType::Release),
            "renews" => acknowledge(AcknowledgeType::Renew),
            "frees" | "revives" => queue.redeliver(&[first], words[1] == "revives", &now),
            "vanishes" => {
                queue.take_back(&member);
                Ok(())
            }
            "is" => {
                now.uptime = UptimeMs(first.0.unsigned_abs());
                now.wall = TimestampMs(first.0);
                Ok(())
            }
            "keeps" => {
                let mut saved = queue.save(&now);
                saved.cut(first);
                queue = Queue::load(&saved, &now);
                Ok(())
            }
            how => {
                let mut demand = Demand {
                    member,
                    records: first.0.unsigned_abs(),
                    is_strict: how == "takes",
                    has_some: false,
                };
                let given = queue.acquire(&read, &mut demand, number(4).try_into().unwrap(), &now);
                for Delivery { offsets, count } in given {
                    results.push(format!("{}..{}#{count}", offsets.start, offsets.end));
                }
                Ok(())
            }
        };
        if done.is_err() {
            results.push("refused".to_owned());
        }
        assert_eq!(results.join(" "), expected, "{step}");
    }
}

#[test]
fn a_limit_is_rounded_to_the_batch_unless_it_is_strict_and_leaves_waiting_members_their_part() {
    play(
        &Rules::default(),
        "a asks 7 > 0..100#1, a takes 7 > 100..107#1, b asks 7 > 107..200#1, a takes 500 beside 99 > 200..220#1",
    );
}

#[test]
fn one_held_record_takes_one_place_of_the_window() {
    play(
        &Rules { window: 100, ..Rules::default() },
        "a takes 1 > 0..1#1, b takes 500 > 1..100#1, b takes 1, b accepts 1..100, b takes 500 > 100..199#1",
    );
}

#[test]
fn the_delay_doubles_and_outlives_the_leader() {
    play(
        &Rules { window: 1, delay_ms: 10, ..Rules::default() },
        "a takes 1 > 0..1#1, a releases 0..1, time is 9, a takes 1, time is 10, a takes 1 > 0..1#2,
         a releases 0..1, leader keeps 1000, time is 29, a takes 1, time is 30, a takes 1 > 0..1#3",
    );
}

#[test]
fn records_that_keep_failing_come_in_halves_and_then_alone() {
    play(&Rules { deliveries_max: 4, ..Rules::default() }, "a takes 8 > 0..8#1, a releases 0..8, a takes 8 > 0..8#2, a releases 0..8, a asks 8 > 0..4#3,
         a releases 0..4, a asks 8 > 0..1#4, a releases 0..1, a asks 8 > 1..2#4");
}

#[test]
fn a_record_that_crashes_its_worker_takes_no_other_with_it_whatever_the_limit_is() {
    let poison = Offset(7);
    let log = Offset(0)..Offset(100);
    let read = Read { offsets: log.clone(), batches: vec![log.clone()] };
    for deliveries_max in 1..=10 {
        let rules = Rules { deliveries_max, ..Rules::default() };
        let mut now = Now {
            uptime: UptimeMs(0),
            wall: TimestampMs(0),
            rules: &rules,
            readable: log.clone(),
            epoch: Epoch(1),
        };
        let mut queue = Queue::load(&Saved::default(), &now);
        while !queue.wanted(&now).is_empty() {
            let mut demand =
                Demand { member: "a".into(), records: 500, is_strict: false, has_some: false };
            let given = queue.acquire(&read, &mut demand, 0, &now);
            if !given.iter().any(|delivery| delivery.offsets.contains(&poison)) {
                let mut verdicts = Verdicts::default();
                for Delivery { offsets, .. } in given {
                    let last = Offset(offsets.end.0 - 1);
                    verdicts.push(offsets.start, last, &[AcknowledgeType::Accept as i8]).unwrap();
                }
                queue.acknowledge(&demand.member, &verdicts, &now).unwrap();
            }
            now.uptime.0 += u64::from(rules.lock_ms);
            queue.tick(&now);
        }
        let totals = queue.save(&now).totals;
        assert_eq!((totals.accepted, totals.exhausted), (99, 1), "{deliveries_max} attempts");
    }
}

#[test]
fn a_late_or_repeated_accept_succeeds_unless_another_member_has_had_the_record() {
    play(
        &Rules::default(),
        "a takes 3 > 0..3#1, time is 20000, a renews 0..1, time is 30000, b takes 1 > 1..2#2,
         a accepts 1..3 > refused, a renews 2..3 > refused, a accepts 2..3, a accepts 2..3,
         b accepts 2..3 > refused, a accepts 2..9000000000000000000 > refused",
    );
    play(
        &Rules { may_renew: false, ..Rules::default() },
        "a takes 1 > 0..1#1, a renews 0..1 > refused",
    );
}

#[test]
fn offsets_that_are_used_again_after_a_loss_are_delivered() {
    play(
        &Rules::default(),
        "a takes 9 > 0..9#1, a accepts 1..7, leader keeps 5, a takes 3 > 0..1#1 5..7#1",
    );
}

#[test]
fn an_operator_and_a_failing_broker_use_up_no_attempt() {
    play(&Rules::default(), "a takes 2 > 0..2#1, a accepts 0..1, op frees 0 > refused, op revives 2 > refused, op frees 1,
         a accepts 1..2 > refused, op revives 0, b takes 2 > 0..2#1, b vanishes, a takes 2 > 0..2#1");
}

#[test]
fn malformed_ranges_are_refused() {
    for (first, last, types) in [
        (4, 6, &[1][..]),
        (6, 5, &[1]),
        (5, 7, &[1, 1]),
        (5, 5, &[]),
        (5, 5, &[5]),
        (5, i64::MAX, &[1]),
        (5, 40_004, &[1, 2].repeat(20_000)),
    ] {
        let mut verdicts = Verdicts::default();
        verdicts.push(Offset(0), Offset(4), &[1]).unwrap();
        assert_eq!(
            verdicts.push(Offset(first), Offset(last), types),
            Err(Refused::Malformed),
            "{first} {last}"
        );
    }
}

#[test]
fn a_duration_is_iso_8601_without_months() {
    for (given, expected) in [
        ("PT1H", Some(3_600_000)),
        ("p1dt1m0.5s", Some(86_460_500)),
        ("P1M", None),
        ("1H", None),
        ("P", None),
    ] {
        let found = format!("by_duration:{given}").parse().ok();
        assert_eq!(found, expected.map(|ms| Reset::Before { ms, text: given.to_uppercase() }));
    }
}
