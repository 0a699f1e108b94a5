use std::{collections::BTreeSet, path::Path};

use super::{Draws, Proof, Round};
use crate::{
    parse::{load, parse},
    requires::Bucket,
    run::{How, RunEntry, Sample},
    spec::{Does, Playbook, Target},
    verdict::{Outcome, RunVerdict},
};

const SMALL: &str = "\
playbook: 1
topics: {orders: {partitions: 2}}
workloads:
  readers: {consume: orders}
rounds:
  lasts: 1m
  features:
    compaction:
      topics: {orders: {config: {cleanup.policy: compact}}}
      workloads: {readers: {clients: 2}, late: {clients: 3}}
      shown-by: [compactions, reads of readers]
    lag:
      workloads: {late: {consume: orders, lag: 5s}}
      not-with: compaction
      shown-by: late reads of late
  events:
    kill: {kill: leader of orders/1, for: 3s}
";

fn read(text: &str) -> Result<Playbook, String> {
    let read = |_: &Path| Ok(text.to_owned());
    parse(Path::new("p.yaml"), &[].into(), &read).map_err(|mistakes| mistakes.to_string())
}

fn everything() -> Playbook {
    let path = walrus_testing::docs::checkout().join("playbooks/everything.yaml");
    load(&path, &[].into()).unwrap()
}

#[test]
fn a_mistake_in_a_feature_is_found_before_any_round_has_it() {
    for (right, wrong, expected) in [
        ("late: {clients", "lat: {clients", "p.yaml:10:47: found a workload that does nothing"),
        ("lag: 5s", "lag: 5", "p.yaml:13:48: found `5`, expected a duration"),
        ("reads of readers", "reads of reader", "p.yaml:11:31: found `reads of reader`, expected"),
        ("      shown-by: late reads of late\n", "", "p.yaml:13:7: found a feature without"),
        ("not-with: compaction", "not-with: compact", "p.yaml:14:17: found `compact`, expected"),
        ("orders/1", "orders/2", "p.yaml:17:18: found `leader of orders/2`, expected a partition"),
        ("rounds:", "phases: {a: {lasts: 1s}}\nrounds:", "p.yaml:7:3: found `rounds` beside"),
    ] {
        let found = read(&SMALL.replace(right, wrong)).unwrap_err();
        assert!(found.starts_with(expected) && found.lines().count() == 1, "{wrong}: {found}");
    }
}

#[test]
fn a_feature_changes_only_the_workloads_that_its_round_has() {
    let whole = read(SMALL).unwrap();
    let clients = |round: super::Round<'_>| {
        let workloads = read(&round.text(&whole)).unwrap().workloads.into_iter();
        let clients = workloads.map(|workload| match workload.does {
            Does::Consume(load) => format!("{} {}", workload.name, load.clients),
            other => panic!("{other:?}"),
        });
        clients.collect::<Vec<_>>().join(", ")
    };
    let found: BTreeSet<String> =
        Draws::new(whole.rounds.as_ref().unwrap(), 1).take(2).map(clients).collect();
    assert_eq!(found, ["readers 2".to_owned(), "readers 1, late 1".to_owned()].into());
}

#[test]
fn the_rounds_of_a_seed_are_valid_subsets_that_soon_have_every_pair() {
    let whole = everything();
    let rounds = whole.rounds.as_ref().unwrap();
    for seed in 0..5 {
        let drawn: Vec<_> = Draws::new(rounds, seed).take(10).collect();
        assert_eq!(drawn[0], Draws::new(rounds, seed).next().unwrap());
        assert_ne!(drawn[0], Draws::new(rounds, seed + 1).next().unwrap());
        let mut pairs = BTreeSet::new();
        for round in drawn {
            let text = round.text(&whole);
            let playbook = read(&text).unwrap_or_else(|why| panic!("{why}\n{text}"));
            assert_eq!(playbook.seed, Some(round.seed));
            assert!(round.features.len() < rounds.features.len(), "{}", round.words());
            assert!(round.events.len() < rounds.events.len(), "{}", round.words());
            for feature in &round.features {
                let is_excluded = |other: &&super::Feature| feature.not_with.contains(&other.name);
                assert!(!round.features.iter().any(is_excluded), "{}", round.words());
                pairs.extend(round.events.iter().map(|event| (&feature.name, &event.name)));
            }
        }
        let all = Proof::new(rounds).verdict(None).pairs;
        assert_eq!(pairs.len(), all.iter().filter(|pair| !pair.excluded).count(), "seed {seed}");
    }
}

#[test]
fn a_round_has_the_bucket_and_the_nodes_that_its_events_need() {
    let whole = everything();
    for round in Draws::new(whole.rounds.as_ref().unwrap(), 1).take(20) {
        let playbook = read(&round.text(&whole)).unwrap();
        let Target::Local(local) = &playbook.cluster else { panic!("{playbook:?}") };
        let mut has_other_nodes = false;
        for event in &round.events {
            let fault = &event.action.fault;
            let context = format!("{} in {}", event.name, round.words());
            match fault.bucket() {
                Bucket::Any | Bucket::Folder => assert!(local.bucket.is_some(), "{context}"),
                Bucket::Absent => assert!(local.bucket.is_none(), "{context}"),
                Bucket::Optional => {}
            }
            assert!(!(fault.replaces_cluster() && has_other_nodes), "{context}");
            has_other_nodes |= fault.changes_members();
            for feature in round.features.iter().chain(&round.settings) {
                assert!(!feature.not_with.contains(&event.name), "{context}");
            }
        }
    }
}

#[test]
fn the_next_round_has_the_pair_that_was_missed_and_no_other_event() {
    let rounds = everything().rounds.unwrap();
    let mut draws = Draws::new(&rounds, 1);
    let all = Proof::new(&rounds).verdict(None).pairs;
    let possible = all.iter().filter(|pair| !pair.excluded);
    let mut others: Vec<_> = possible.map(|pair| (&*pair.feature, &*pair.event)).collect();
    let has = |round: &Round<'_>, (feature, event): (&str, &str)| {
        round.features.iter().any(|own| own.name == feature)
            && round.events.iter().any(|own| own.name == event)
    };
    // The round that has the last new pairs misses one of them.
    let mut unplanned = others.clone();
    let (mut round, missed) = loop {
        let round = draws.next().unwrap();
        let first = unplanned[0];
        unplanned.retain(|pair| !has(&round, *pair));
        if unplanned.is_empty() {
            break (round, first);
        }
    };
    others.retain(|pair| *pair != missed);
    for _ in 0..2 {
        draws.learn(&round, &others);
        round = draws.next().unwrap();
        assert!(has(&round, missed) && round.events.len() == 1, "{}", round.words());
    }
    draws.learn(&round, &others);
    // A pair that cannot be reached does not keep all rounds small.
    assert!(draws.next().unwrap().events.len() > 1);
}

#[test]
fn a_run_goes_on_while_pairs_are_missing_unless_a_round_has_failed() {
    let mut rounds = read(SMALL).unwrap().rounds.unwrap();
    assert_eq!(rounds.limit, 6 * rounds.lasts);
    rounds.features.truncate(1);
    let round = Draws::new(&rounds, 1).next().unwrap();
    for (words, outcome, expected) in [
        ("read compacted kill began took after read compacted", Outcome::Pass, false),
        ("read compacted kill began took after read", Outcome::Pass, true),
        ("read compacted kill began took after read", Outcome::Fail, false),
    ] {
        let mut proof = Proof::new(&rounds);
        proof.add(&round, &RunVerdict::empty(outcome), &log(words), Default::default());
        assert_eq!(proof.needs_more(), expected, "{words}, {outcome:?}");
    }
}

#[test]
fn a_pair_that_no_round_may_have_is_not_missing() {
    let text = SMALL.replace("not-with: compaction", "not-with: kill");
    let pairs = Proof::new(&read(&text).unwrap().rounds.unwrap()).verdict(None).pairs;
    let missing: Vec<_> = pairs.iter().map(|pair| (&*pair.feature, pair.is_missing())).collect();
    assert_eq!(missing, [("compaction", true), ("lag", false)]);
}

/// A run log in words, one second apart.
fn log(words: &str) -> Vec<RunEntry> {
    let mut compactions = 0;
    let entry = |(t, word): (u64, &str)| match word {
        "kill" | "after" => RunEntry::Phase { t, name: word.into() },
        "began" | "next" => {
            let id = u32::from(word == "next");
            let kind = "kill".into();
            let what = String::new();
            RunEntry::Began { t, id, kind, what, nodes: Vec::new() }
        }
        "took" => RunEntry::Took { t, id: 0, proof: String::new() },
        "failed" => RunEntry::Failed { t, id: 0, why: String::new() },
        "read" => {
            let sample = Sample { read: 1, ..Sample::default() };
            RunEntry::Sample { t, workload: "readers".into(), sample }
        }
        _ => {
            compactions += u64::from(word == "compacted");
            RunEntry::Reached { t, counts: [("compactions".into(), compactions)].into() }
        }
    };
    (1..).zip(words.split(' ')).map(entry).collect()
}

#[test]
fn a_pair_is_reached_only_if_its_event_took_effect_and_its_feature_was_seen_around_it() {
    let mut rounds = read(SMALL).unwrap().rounds.unwrap();
    rounds.features.truncate(1);
    let round = Draws::new(&rounds, 1).next().unwrap();
    for (words, expected) in [
        ("read compacted kill began took after read compacted next", Outcome::Pass),
        ("read compacted kill began after read compacted", Outcome::NotProven),
        ("read compacted kill began took failed after read compacted", Outcome::NotProven),
        ("read compacted kill after began took read compacted", Outcome::NotProven),
        ("read counted kill began took after read compacted", Outcome::NotProven),
        ("read compacted kill began took after read counted", Outcome::NotProven),
        ("read compacted kill began read took after compacted", Outcome::NotProven),
        ("read compacted kill began took after read next compacted", Outcome::NotProven),
    ] {
        let mut proof = Proof::new(&rounds);
        proof.add(&round, &RunVerdict::empty(Outcome::Pass), &log(words), Default::default());
        let verdict = proof.verdict(Some(&How::Finished));
        assert_eq!(verdict.outcome, expected, "{words}");
        assert_eq!(verdict.pairs[0].reached, u32::from(expected == Outcome::Pass), "{words}");
    }
}
