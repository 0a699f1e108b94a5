//! Chooses the features, settings and events of each round by the seed.

use std::{cmp::Reverse, collections::BTreeMap};

use walrus_types::chance::Chance;

use super::{Event, Feature, Rounds};

/// Random subsets that are improved and compared for each round.
const CANDIDATES: u32 = 24;
/// A pair that rounds have missed this often counts like one that was reached once, so that it
/// cannot keep all further rounds small.
const MISSES_MAX: u32 = 3;
/// A pair that was reached this much more often than the rarest one has the least worth.
const SURPLUS_MAX: u32 = 10;
/// A pair that was never reached is worth more than thousands of others together. Otherwise the last
/// one would wait while rounds repeat those that were reached once.
const MISSING_WORTH: u64 = 8_u64.pow(SURPLUS_MAX + 4);

/// The choices of a round.
#[derive(Debug, Clone, PartialEq)]
pub struct Round<'r> {
    pub(super) rounds: &'r Rounds,
    /// From 1.
    pub number: u32,
    /// Seed of the round's playbook.
    pub seed: u64,
    pub features: Vec<&'r Feature>,
    pub settings: Vec<&'r Feature>,
    /// In the order in which they happen.
    pub events: Vec<&'r Event>,
}

/// The endless series of rounds of a seed. Each has about half of the features and half of the
/// events: those whose pairs earlier rounds have reached least often. While pairs are missing, a
/// round has only the events that add one of them.
#[derive(Debug)]
pub struct Draws<'r> {
    rounds: &'r Rounds,
    chance: Chance,
    number: u32,
    /// By the names of feature and event: all pairs that a round may have.
    pairs: BTreeMap<(&'r str, &'r str), Tries>,
}

/// The earlier rounds with a pair.
#[derive(Debug, Clone, Copy, Default)]
struct Tries {
    planned: u32,
    missed: u32,
}

impl Tries {
    /// How often the pair counts as reached.
    const fn reached(self) -> u32 {
        self.planned - self.missed + self.missed / MISSES_MAX
    }
}

impl<'r> Draws<'r> {
    #[must_use]
    pub fn new(rounds: &'r Rounds, seed: u64) -> Self {
        let mut pairs = BTreeMap::new();
        for feature in &rounds.features {
            for event in rounds.events.iter().filter(|event| feature.allows(event)) {
                pairs.insert((&*feature.name, &*event.name), Tries::default());
            }
        }
        Self { rounds, chance: Chance::seeded(seed), number: 0, pairs }
    }

    /// Learns which pairs a round has reached. Until then it counts as having reached all of its
    /// own.
    pub fn learn(&mut self, round: &Round<'r>, reached: &[(&str, &str)]) {
        for pair in round.pairs().iter().filter(|pair| !reached.contains(pair)) {
            self.pairs.entry(*pair).or_default().missed += 1;
        }
    }

    /// `u32::MAX` for a pair that no round may have, so that it is never wanted.
    fn reached(&self, feature: &'r Feature, event: &'r Event) -> u32 {
        self.pairs.get(&(&*feature.name, &*event.name)).map_or(u32::MAX, |tries| tries.reached())
    }

    /// The sum of the worths of all pairs. Each time that a pair was reached more often than the
    /// rarest one, which was reached `least` times, divides its worth by eight.
    fn worth(&self, features: &[&'r Feature], events: &[&'r Event], least: u32) -> u64 {
        let mut worth = 0;
        for feature in features {
            for event in events {
                let reached = self.reached(feature, event);
                let surplus = (reached - least).min(SURPLUS_MAX);
                worth +=
                    if reached == 0 { MISSING_WORTH } else { 8_u64.pow(SURPLUS_MAX - surplus) };
            }
        }
        worth
    }

    /// The features that add most to these events. Chance decides between equal ones.
    fn best_features(
        &mut self,
        events: &[&'r Event],
        count: usize,
        least: u32,
    ) -> Vec<&'r Feature> {
        let mut all = shuffled(&self.rounds.features, &mut self.chance);
        all.retain(|feature| events.iter().all(|event| feature.allows(event)));
        all.sort_by_cached_key(|feature| Reverse(self.worth(&[feature], events, least)));
        first_fitting(all, count, Feature::fits)
    }

    /// The events that add most to these features.
    fn best_events(
        &mut self,
        features: &[&'r Feature],
        count: usize,
        least: u32,
    ) -> Vec<&'r Event> {
        let mut all = shuffled(&self.rounds.events, &mut self.chance);
        all.retain(|event| features.iter().all(|feature| feature.allows(event)));
        all.sort_by_cached_key(|event| Reverse(self.worth(features, &[event], least)));
        first_fitting(all, count, Event::fits)
    }

    /// The best of several rounds, each of which has begun as a random one.
    fn best_round(&mut self, least: u32) -> Option<Round<'r>> {
        let rounds = self.rounds;
        let feature_count = about_half(rounds.features.len(), &mut self.chance);
        let event_count = about_half(rounds.events.len(), &mut self.chance);
        let mut candidates = Vec::new();
        for candidate in 0..CANDIDATES {
            // What is chosen first keeps out all that does not fit it, so both get their turn.
            let mut events = Vec::new();
            if candidate % 2 == 0 {
                events = self.best_events(&[], event_count, least);
            }
            // Each side is fitted to the other one, twice.
            let mut features = Vec::new();
            for _ in 0..2 {
                features = self.best_features(&events, feature_count, least);
                events = self.best_events(&features, event_count, least);
            }
            let number = self.number;
            let settings = Vec::new();
            candidates.push(Round { rounds, number, seed: 0, features, settings, events });
        }
        candidates.into_iter().max_by_key(|round| self.worth(&round.features, &round.events, least))
    }

    /// The events of a round that add a missing pair; all of them if none does. A smaller round
    /// leaves time for more attempts at those pairs.
    fn events_worth_running(&self, round: &Round<'r>) -> Vec<&'r Event> {
        let mut events = round.events.clone();
        events
            .retain(|event| round.features.iter().any(|feature| self.reached(feature, event) == 0));
        if events.is_empty() { round.events.clone() } else { events }
    }

    /// About half of the settings that fit a round and each other.
    fn settings(&mut self, round: &Round<'r>) -> Vec<&'r Feature> {
        let mut chosen: Vec<&Feature> = Vec::new();
        for setting in shuffled(&self.rounds.settings, &mut self.chance) {
            let fits = round.features.iter().chain(&chosen).all(|other| setting.fits(other))
                && round.events.iter().all(|event| setting.allows(event));
            if self.chance.one_in(2) && fits {
                chosen.push(setting);
            }
        }
        in_order(&self.rounds.settings, &chosen)
    }
}

impl<'r> Iterator for Draws<'r> {
    type Item = Round<'r>;

    fn next(&mut self) -> Option<Round<'r>> {
        self.number = self.number.checked_add(1)?;
        let least = self.pairs.values().map(|tries| tries.reached()).min().unwrap_or(0);
        let mut round = self.best_round(least)?;
        round.features = in_order(&self.rounds.features, &round.features);
        round.events = sequence(&self.events_worth_running(&round), &mut self.chance);
        for pair in round.pairs() {
            self.pairs.entry(pair).or_default().planned += 1;
        }
        round.settings = self.settings(&round);
        round.seed = self.chance.below(1_000_000);
        Some(round)
    }
}

impl<'r> Round<'r> {
    /// The names of its pairs of feature and event, without the events of `first`.
    fn pairs(&self) -> Vec<(&'r str, &'r str)> {
        let mut pairs = Vec::new();
        for feature in &self.features {
            pairs.extend(self.events.iter().map(|event| (&*feature.name, &*event.name)));
        }
        pairs
    }
}

/// A random order in which the cluster is replaced only while it has its first nodes.
fn sequence<'r>(events: &[&'r Event], chance: &mut Chance) -> Vec<&'r Event> {
    let mut events: Vec<&Event> = shuffled(events, chance).into_iter().copied().collect();
    if let Some(first) = events.iter().position(|event| event.action.fault.changes_members()) {
        // The sort is stable, so it only moves the replacements in front of the first change.
        events[first..].sort_by_key(|event| !event.action.fault.replaces_cluster());
    }
    events
}

fn about_half(all: usize, chance: &mut Chance) -> usize {
    all.div_ceil(2) + chance.index(all / 5 + 1)
}

/// The first `count` of these that fit those before them.
fn first_fitting<T>(all: Vec<&T>, count: usize, fits: fn(&T, &T) -> bool) -> Vec<&T> {
    let mut chosen: Vec<&T> = Vec::new();
    for candidate in all {
        if chosen.len() < count && chosen.iter().all(|other| fits(candidate, other)) {
            chosen.push(candidate);
        }
    }
    chosen
}

/// The chosen ones in the order of the playbook, in which later ones change earlier ones.
fn in_order<'r>(all: &'r [Feature], chosen: &[&Feature]) -> Vec<&'r Feature> {
    all.iter().filter(|feature| chosen.iter().any(|other| other.name == feature.name)).collect()
}

fn shuffled<'r, T>(all: &'r [T], chance: &mut Chance) -> Vec<&'r T> {
    let mut all: Vec<&T> = all.iter().collect();
    for end in (1..all.len()).rev() {
        all.swap(end, chance.index(end + 1));
    }
    all
}
